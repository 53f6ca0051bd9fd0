//! A module as bytecode, from which each engine starts.
//!
//! Invariant: bytecode is made by this process, and is never stored or received. QuickJS does not validate it.

use crate::engine::{Engine, settle};
use crate::{Host, Thrown};
use rquickjs::module::WriteOptions;
use rquickjs::{Ctx, Function, Object, Value};
use std::sync::Arc;

pub(crate) const PRELUDE_NAME: &str = "<prelude>";
const PRELUDE: &str = concat!(
    include_str!("prelude.js"),
    include_str!("providers.js"),
    include_str!("action.js"),
    include_str!("numbers.js")
);

/// A compiled module. Cheap to clone.
#[derive(Clone)]
pub struct Module {
    prelude: Arc<[u8]>,
    own: Arc<[u8]>,
}

/// The exports of a module and of its prelude, after their top-level code has run.
pub(crate) struct Loaded<'js> {
    pub(crate) prelude: Object<'js>,
    pub(crate) exports: Object<'js>,
    /// Code can import the prelude and drop its reference. The image must not bring back a closure that has been freed.
    _answer: Function<'js>,
}

impl Module {
    /// Compiles an ES module, without running it. `name` is its file's name in stack traces.
    ///
    /// # Errors
    /// A syntax error, an `import`, or a refusal of the host.
    pub fn compile(name: &str, source: &str, host: &Arc<dyn Host>) -> Result<Module, Thrown> {
        if let Some(at) = source.find('\0') {
            return Err(thrown_at("SyntaxError: the text has a NUL character", (name, source), at));
        }
        let compiled = Engine::new(host)?.run(|context| {
            let compile = |name: &str, source: &str| {
                let declared = rquickjs::Module::declare(context.clone(), name, source)?;
                declared.write(WriteOptions { strip_source: true, ..WriteOptions::default() }).map(Arc::from)
            };
            Ok(Module { prelude: compile(PRELUDE_NAME, PRELUDE)?, own: compile(name, source)? })
        });
        compiled.map_err(|thrown| explain_import(thrown, (name, source)))
    }

    /// Runs the top-level code, and returns the names of the exported functions, ascending.
    ///
    /// # Errors
    /// What that code throws, or a refusal of the host.
    pub fn exports(&self, host: &Arc<dyn Host>) -> Result<Vec<String>, Thrown> {
        Engine::new(host)?.run(|context| {
            let mut names = Vec::new();
            for export in self.load(context, host)?.exports.props::<String, Value<'_>>() {
                let (name, value) = export?;
                names.extend(value.is_function().then_some(name));
            }
            names.sort_unstable();
            Ok(names)
        })
    }

    /// The caller must keep `self` for as long as the engine, which may point into the bytecode.
    pub(crate) fn load<'js>(&self, context: &Ctx<'js>, host: &Arc<dyn Host>) -> rquickjs::Result<Loaded<'js>> {
        let (prelude, host) = (evaluate(context, &self.prelude)?, host.clone());
        let answer = Function::new(context.clone(), move |question: String| host.answer(&question))?;
        prelude.get::<_, Function<'_>>("connect")?.call::<_, ()>((answer.clone(),))?;
        crate::globals::install(context, prelude.get("ask")?)?;
        Ok(Loaded { prelude, exports: evaluate(context, &self.own)?, _answer: answer })
    }
}

fn evaluate<'js>(context: &Ctx<'js>, bytecode: &[u8]) -> rquickjs::Result<Object<'js>> {
    // SAFETY: `Module::compile` has written these bytes, with this build of the engine.
    #[expect(unsafe_code, reason = "parsing the source for each engine takes ten times as long")]
    let (module, finished) = unsafe { rquickjs::Module::load(context.clone(), bytecode) }?.eval()?;
    settle(context)?;
    let unsettled = || Err(rquickjs::Exception::throw_message(context, "the top-level code awaits for ever"));
    finished.result::<()>().unwrap_or_else(unsettled)?;
    module.namespace()
}

/// The engine reports an import as a module that it cannot load, without a place.
fn explain_import(thrown: Thrown, (name, source): (&str, &str)) -> Thrown {
    let Some((_, quoted)) = thrown.message.split_once("could not load module '") else { return thrown };
    let imported = quoted.trim_end_matches('\'');
    let at = ['"', '\''].into_iter().filter_map(|quote| source.find(&format!("{imported}{quote}"))).min();
    let message = format!("cannot import \"{imported}\": bundle all code into one file");
    thrown_at(&message, (name, source), at.unwrap_or(0))
}

fn thrown_at(message: &str, (name, source): (&str, &str), offset: usize) -> Thrown {
    let before = &source[..offset];
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    Thrown::new(message).with_stack(&format!("at {name}:{line}:{column}"))
}
