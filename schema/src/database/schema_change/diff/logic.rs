//! Changes of functions, their inputs, triggers, hooks, schedules and the module.

use super::{Differ, Difference, Effect, Safety};
use crate::api::{argument_type, broken_operations, result_type};
use crate::catalog::{Argument, Catalog, Field, FieldKind, RootFunction, Schedule, Trigger};
use crate::counted;
use crate::database::jobs;
use crate::sdl::SchemaError;
use vivarium_consensus::{Node, Result};
use vivarium_storage::DatabaseId;

impl Differ<'_> {
    pub(super) fn logic(&mut self) {
        let (previous, next) = (&self.previous.logic, &self.next.logic);
        for known in &previous.functions {
            match next.function(&known.field.name).filter(|new| new.is_mutation == known.is_mutation) {
                Some(new) => self.function(known, new),
                None => self.add(known.coordinate(), Safety::Breaking, format!("Removes the {}.", known.kind())),
            }
        }
        for known in &previous.inputs {
            if let Some(new) = next.inputs.iter().find(|new| new.name == known.name) {
                self.arguments(&known.name, &known.fields, &new.fields);
            }
        }
        for known in previous.hooks.iter().filter(|known| next.hooks.iter().all(|new| new.name != known.name)) {
            self.add(format!("hooks.{}", known.name), Safety::Breaking, "Removes the hook. Its sender will get 404.");
        }
        for known in &previous.hooks {
            let Some(new) = next.hooks.iter().find(|new| new.name == known.name) else { continue };
            for method in known.accepted_methods().iter().filter(|method| !new.accepted_methods().contains(method)) {
                let sentence = format!("No longer accepts {method}. Its sender will get 405.");
                self.add(format!("hooks.{}", known.name), Safety::Breaking, sentence);
            }
        }
        for (verb, catalog, other) in [("Removes", self.previous, next), ("Adds", self.next, previous)] {
            for trigger in catalog.logic.triggers.iter().filter(|each| !other.triggers.contains(each)) {
                let name = &catalog.collection(trigger.collection).expect("a catalog resolves its triggers").name;
                self.add(name, Safety::Safe, format!("{verb} {}.", describe_trigger(trigger)));
            }
            for schedule in catalog.logic.schedules.iter().filter(|each| !other.schedules.contains(each)) {
                let Schedule { run, times } = schedule;
                self.add("schema", Safety::Safe, format!("{verb} the schedule of {run}, {times}."));
                let added = self.differences.last_mut().expect("it was just added");
                added.started = next.schedules.contains(schedule).then(|| schedule.clone());
            }
        }
        for sentence in broken_module(self.previous, self.next) {
            self.add("functions", Safety::Breaking, sentence);
        }
        self.fields_of_triggers();
    }

    /// Warns of the fields that leave the records of a trigger.
    fn fields_of_triggers(&mut self) {
        let (previous, next) = (self.previous, self.next);
        let Some(module) = &next.logic.module else { return };
        let has_trigger = |id| next.logic.triggers.iter().any(|trigger| trigger.collection == id);
        for new in next.collections.iter().filter(|new| has_trigger(new.id)) {
            let Some(known) = previous.collection(new.id) else { continue };
            let lost = lost_names((previous, &known.fields), (next, &new.fields));
            for warning in lost.into_iter().filter_map(|name| module.warn_of_lost_field(name)) {
                self.add(&new.name, Safety::Safe, format!("Warning: {warning}."));
            }
        }
    }

    fn function(&mut self, known: &RootFunction, new: &RootFunction) {
        let (before, after) = (result_type(self.previous, &known.field), result_type(self.next, &new.field));
        if before != after {
            let safety = if is_narrower(&after, &before) { Safety::Safe } else { Safety::Breaking };
            self.add(new.coordinate(), safety, format!("Changes the result from {before} to {after}."));
        }
        match (known.is_action, new.is_action) {
            (false, true) => {
                let what = "Makes the function an action: it is no longer one transaction, and must be sent alone.";
                self.add(new.coordinate(), Safety::Breaking, what);
            }
            (true, false) => self.add(new.coordinate(), Safety::Safe, "Makes the action a function."),
            _ => {}
        }
        if known.clock_micros != new.clock_micros {
            let sentence = match (known.clock_micros, new.clock_micros) {
                (None, _) => "Adds a clock: live queries run again at each of its steps.",
                (_, None) => "Removes its clock: tx.now and Date.now() throw in it.",
                _ => "Changes the step of its clock.",
            };
            self.add(new.coordinate(), Safety::Safe, sentence);
        }
        self.arguments(&new.coordinate(), &known.arguments, &new.arguments);
    }

    fn arguments(&mut self, owner: &str, known: &[Argument], new: &[Argument]) {
        let must_be_given = |argument: &Argument| argument.required && argument.default.is_none();
        for gone in known.iter().filter(|known| new.iter().all(|new| new.name != known.name)) {
            self.add(owner, Safety::Breaking, format!("Removes \"{}\".", gone.name));
        }
        for argument in new {
            let (name, after) = (&argument.name, argument_type(self.next, argument));
            let Some(old) = known.iter().find(|old| old.name == *name) else {
                let safety = if must_be_given(argument) { Safety::Breaking } else { Safety::Safe };
                self.add(owner, safety, format!("Adds \"{name}\" of the type {after}."));
                continue;
            };
            let before = argument_type(self.previous, old);
            if before != after {
                let safety = if is_narrower(&before, &after) { Safety::Safe } else { Safety::Breaking };
                self.add(owner, safety, format!("Changes \"{name}\" from {before} to {after}."));
            } else if old.default != argument.default {
                let safety = if must_be_given(argument) { Safety::Breaking } else { Safety::Safe };
                self.add(owner, safety, format!("Changes the default of \"{name}\"."));
            }
        }
    }
}

/// The names that records no longer have, also within embedded values.
fn lost_names<'c>((previous, known): (&'c Catalog, &'c [Field]), (next, new): (&Catalog, &[Field])) -> Vec<&'c str> {
    let is_shown = |field: &&Field| !field.hidden && !field.is_to_many();
    let mut lost = Vec::new();
    for old in known.iter().filter(is_shown) {
        match (old.kind, new.iter().filter(is_shown).find(|field| field.name == old.name).map(|field| field.kind)) {
            (_, None) => lost.push(old.name.as_str()),
            (FieldKind::Embedded(before), Some(FieldKind::Embedded(after))) => {
                if let Some((before, after)) = previous.embedded(before).zip(next.embedded(after)) {
                    lost.extend(lost_names((previous, &before.fields), (next, &after.fields)));
                }
            }
            _ => {}
        }
    }
    lost
}

/// A sentence for each operation of the module that `next` makes invalid.
pub(in crate::database) fn broken_module(previous: &Catalog, next: &Catalog) -> Vec<String> {
    let Some(module) = &next.logic.module else { return Vec::new() };
    let sentence =
        |SchemaError { message, line, column, .. }: SchemaError| format!("{}: {message}", module.locate(line, column));
    broken_operations(previous, next).into_iter().map(sentence).collect()
}

/// The changes of who can run which code: each with its coordinate, and a description. They are audited.
pub(super) fn access_changes(previous: &Catalog, next: &Catalog) -> Vec<(String, String)> {
    let (previous, next, mut changes) = (&previous.logic, &next.logic, Vec::new());
    for function in &next.functions {
        let roles = function.rule.roles.join(", ");
        changes.extend(
            match previous.function(&function.field.name).filter(|old| old.is_mutation == function.is_mutation) {
                None => Some((function.coordinate(), format!("Adds the {}, for {roles}.", function.kind()))),
                Some(old) if old.rule != function.rule => Some((
                    function.coordinate(),
                    format!("Changes its callers from {} to {roles}.", old.rule.roles.join(", ")),
                )),
                Some(_) => None,
            },
        );
    }
    for hook in next.hooks.iter().filter(|hook| !previous.hooks.contains(hook)) {
        let (name, run, secret) = (&hook.name, &hook.run, &hook.secret);
        let methods = hook.accepted_methods().join(" or ");
        changes.push((
            format!("hooks.{name}"),
            format!("{methods} /hooks/{name} runs {run}, with the secret \"{secret}\"."),
        ));
    }
    if previous.mail != next.mail {
        let sender = next.mail.as_deref().unwrap_or("the mail hook");
        changes.push(("schema".to_owned(), format!("Account emails go to {sender}.")));
    }
    let sentence = match (&previous.module, &next.module) {
        (Some(old), None) => Some(format!("Removes the module {}.", old.name)),
        (old, Some(new)) if old.as_ref() != Some(new) => {
            let verb = if old.is_some() { "Replaces the module by" } else { "Adds the module" };
            Some(format!("{verb} {} ({}).", new.name, &new.digest[..12]))
        }
        _ => None,
    };
    changes.extend(sentence.map(|sentence| ("functions".to_owned(), sentence)));
    changes
}

/// A breaking change for each export that goes, and that jobs still name.
pub(in crate::database) async fn stranded_jobs(
    (node, database): (&Node, DatabaseId),
    previous: &Catalog,
    next: &Catalog,
) -> Result<Vec<Difference>> {
    let exports = previous.logic.module.iter().flat_map(|module| &module.exports);
    let removed = Vec::from_iter(exports.filter(|name| !next.logic.exports(name)));
    if removed.is_empty() {
        return Ok(Vec::new());
    }
    let queued = jobs::queued_calls(node, database, &previous.logic).await?;
    let need = |name: &String| match (queued.by_export.get(name), queued.unreadable) {
        (Some(count), _) => Some(format!("is still needed by {}", counted(*count, "job"))),
        (None, 0) => None,
        (None, count) => Some(format!("may be needed by {}", counted(count, "unreadable job"))),
    };
    let stranded = |name: &String, need: String| Difference {
        is_warning: false,
        coordinate: format!("functions.{name}"),
        safety: Safety::Breaking,
        what: format!("Removes an export that {need}: see `vivarium jobs list`, also with `--failed`."),
        effect: Effect::None,
        successor: None,
        opposite: None,
        started: None,
    };
    Ok(removed.into_iter().filter_map(|name| Some(stranded(name, need(name)?))).collect())
}

/// Whether two types differ only in that `one` is non-null in more places.
fn is_narrower(one: &str, other: &str) -> bool {
    let mut wanted = other.chars().peekable();
    one.chars().all(|letter| wanted.next_if_eq(&letter).is_some() || letter == '!') && wanted.next().is_none()
}

fn describe_trigger(trigger: &Trigger) -> String {
    let kinds = Vec::from_iter(trigger.on.iter().map(|kind| kind.name()));
    format!("the trigger {} on {}", trigger.run, kinds.join(", "))
}
