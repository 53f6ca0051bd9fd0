//! The exports and the hooks of a module that no seed has run. A run says nothing about their code.

use crate::application::file::Application;
use crate::application::record::Record;

/// The exports and the hooks that have not run so far.
#[derive(Default)]
pub struct ExportCoverage {
    /// All exports, which `--allow coverage:` may name.
    names: Vec<String>,
    unrun: Vec<Unrun>,
}

/// An export or a hook.
struct Unrun {
    export: String,
    /// The name of the hook that no step calls. Another hook may run the same export.
    hook: Option<String>,
    /// False if the workload has no way to run it.
    is_required: bool,
}

impl ExportCoverage {
    /// Begins with what one run has left out. A workload with `@guessed` must call only the root fields.
    pub fn new(first: &Record, workload: &Application) -> ExportCoverage {
        let is_guessed = workload.is_guessed;
        let logic = &workload.catalog.logic;
        let called = Vec::from_iter(workload.steps().filter_map(|step| Some(&step.webhook.as_ref()?.hook)));
        let mut unrun = Vec::new();
        for hook in logic.hooks.iter().filter(|hook| !called.contains(hook)) {
            unrun.push(Unrun { export: hook.run.clone(), hook: Some(hook.name.clone()), is_required: !is_guessed });
        }
        for (export, has_run) in &first.exports {
            if !has_run && unrun.iter().all(|known| known.export != *export) {
                let is_mail = logic.mail.as_ref() == Some(export);
                let is_required = if is_guessed { logic.function(export).is_some() } else { !is_mail };
                unrun.push(Unrun { export: export.clone(), hook: None, is_required });
            }
        }
        ExportCoverage { names: first.exports.keys().cloned().collect(), unrun }
    }

    /// Adds one seed.
    pub fn add(&mut self, record: &Record) {
        self.unrun.retain(|unrun| unrun.hook.is_some() || record.exports.get(&unrun.export) != Some(&true));
    }

    /// The names of all exports.
    pub fn names(&self) -> Vec<&str> {
        self.names.iter().map(String::as_str).collect()
    }

    /// Each that never ran, as in `the hook payments`.
    pub fn unrun(&self) -> impl Iterator<Item = String> {
        self.unrun.iter().map(|Unrun { export, hook, .. }| match hook {
            Some(hook) => format!("the hook {hook}"),
            None => format!("the export {export}"),
        })
    }

    /// Each that should have run, in words, with its export.
    pub fn gaps(&self) -> impl Iterator<Item = (String, &str)> {
        self.unrun.iter().filter(|unrun| unrun.is_required).map(|Unrun { export, hook, .. }| {
            let words = match hook {
                Some(hook) => format!("the hook {hook} never ran: add a step with @webhook(name: \"{hook}\")"),
                None => format!("the export {export} never ran: no step, job, trigger or request led to it"),
            };
            (words, export.as_str())
        })
    }
}
