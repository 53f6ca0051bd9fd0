//! One call of an export. It owns an engine, which ends with it, so that no global outlives the call.

use crate::engine::{Engine, settle};
use crate::module::Loaded;
use crate::{Host, Module, Thrown};
use rquickjs::convert::List;
use rquickjs::function::IntoArgs;
use rquickjs::runtime::UserDataGuard;
use rquickjs::{Ctx, Function, JsLifetime, Value};
use std::cell::RefCell;
use std::sync::Arc;

/// A call that may be waiting for the answer to an operation.
pub struct Call {
    engine: Engine,
    /// Declared after the engine, so that it is dropped later.
    _module: Module,
}

/// Where a call has stopped.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// It waits for an operation: `{ document, variables, isAdmin }`.
    Ask(String),
    /// It has returned this value.
    Done(String),
    /// It has failed.
    Threw(Thrown),
}

/// The values that a call keeps between its steps, where code cannot reach them.
struct Kept<'js> {
    loaded: Loaded<'js>,
    /// The rejected promises that have no handler, with their reasons.
    unhandled: RefCell<Vec<(Value<'js>, Value<'js>)>>,
}

// SAFETY: `'js` is the type's only lifetime, and `Changed` replaces exactly that.
#[expect(unsafe_code, reason = "the derive macro would add a crate")]
unsafe impl<'js> JsLifetime<'js> for Kept<'js> {
    type Changed<'to> = Kept<'to>;
}

impl Call {
    /// Makes an engine, and runs the module's top-level code in it.
    ///
    /// # Errors
    /// What that code throws, or a refusal of the host.
    pub fn new(module: &Module, host: &Arc<dyn Host>) -> Result<Call, Thrown> {
        let engine = Engine::new(host)?;
        engine.run(|context| {
            let stored =
                context.store_userdata(Kept { loaded: module.load(context, host)?, unhandled: RefCell::default() });
            assert!(stored.is_ok(), "nothing else uses the data of a new engine");
            Ok(())
        })?;
        engine.runtime().set_host_promise_rejection_tracker(Some(Box::new(track_rejection)));
        Ok(Call { engine, _module: module.clone() })
    }

    /// Calls an export with the JSON value `argument`, and `tx`.
    pub fn start(&mut self, export: &str, argument: &str) -> Step {
        self.step(|context| {
            let function = kept(context).loaded.exports.get::<_, Function<'_>>(export);
            call_prelude(context, "start", (function?, argument))
        })
    }

    /// Continues after [`Step::Ask`], with `{ data }` or `{ errors }`. `{ abort }` fails the call with that message.
    pub fn resume(&mut self, answer: &str) -> Step {
        self.step(|context| call_prelude(context, "resume", (answer,)))
    }

    fn step(&mut self, enter: impl for<'js> FnOnce(&Ctx<'js>) -> rquickjs::Result<()>) -> Step {
        let stepped = self.engine.run(|context| {
            enter(context)?;
            settle(context)?;
            let unhandled = Vec::from_iter(kept(context).unhandled.borrow().first().map(|(_, reason)| reason.clone()));
            let List((kind, text, stack, operation)): List<(String, String, String, Option<usize>)> =
                call_prelude(context, "next", (unhandled,))?;
            Ok(match kind.as_str() {
                "ask" => Step::Ask(text),
                "done" => Step::Done(text),
                _ => Step::Threw(Thrown { operation, ..Thrown::new(text).with_stack(&stack) }),
            })
        });
        stepped.unwrap_or_else(Step::Threw)
    }
}

fn call_prelude<'js, T: rquickjs::FromJs<'js>>(
    context: &Ctx<'js>,
    name: &str,
    arguments: impl IntoArgs<'js>,
) -> rquickjs::Result<T> {
    let function: Function<'js> = kept(context).loaded.prelude.get(name)?;
    function.call(arguments)
}

fn kept<'a, 'js>(context: &'a Ctx<'js>) -> UserDataGuard<'a, Kept<'js>> {
    context.userdata().expect("a call stores it first")
}

/// It must call no JavaScript: each call from Rust moves the base of the stack limit to the current depth.
fn track_rejection<'js>(context: Ctx<'js>, promise: Value<'js>, reason: Value<'js>, is_handled: bool) {
    let kept = kept(&context);
    let mut unhandled = kept.unhandled.borrow_mut();
    if !is_handled {
        unhandled.push((promise, reason));
    } else if let Some(at) = unhandled.iter().rposition(|(each, _)| *each == promise) {
        unhandled.remove(at);
    }
}
