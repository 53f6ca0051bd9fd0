//! An engine in which a module's top-level code has run. It serves one call at a time, and is reset after each.
//!
//! Invariant: between steps, Rust holds no value that a call has made, except in `Kept::unhandled`. Native functions are
//! made while the module loads, where no code can free them.

use crate::engine::{Engine, settle};
use crate::heap::Heap;
use crate::module::Loaded;
use crate::{Host, Module, Thrown, lock, numbers};
use rquickjs::convert::List;
use rquickjs::function::IntoArgs;
use rquickjs::runtime::UserDataGuard;
use rquickjs::{Ctx, Function, JsLifetime, Value};
use std::cell::RefCell;
use std::sync::{Arc, Mutex};

/// What a call may allocate before the first search for cycles, which visits all objects of the module.
const UNCOLLECTED_BYTES_MIN: usize = 2 << 20;

/// A loaded module. Its call may be waiting for the answer to an operation.
pub struct Instance {
    engine: Engine,
    heap: Heap,
    host: Arc<CurrentHost>,
    /// False once an exception has passed the prelude. The binding may then keep it, outside the heap.
    can_reset: bool,
    /// The memory that the heap takes beside its image, once it is reset.
    reset_bytes: Option<usize>,
    /// Declared after the engine, so that it is dropped later.
    _module: Module,
}

/// Passes everything on to the host that is attached, and refuses it if there is none.
struct CurrentHost {
    attached: Mutex<Option<Arc<dyn Host>>>,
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

/// The values that an instance keeps between its steps, where code cannot reach them.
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

impl Instance {
    /// Makes an engine, and runs the module's top-level code in it. `host` stays attached, and grants that code at most
    /// `heap_bytes_max`.
    ///
    /// # Errors
    /// What that code throws, or a refusal of the host.
    pub fn new(module: &Module, host: &Arc<dyn Host>, heap_bytes_max: usize) -> Result<Instance, Thrown> {
        let unmapped = |error: std::io::Error| Thrown::new(format!("the system has no memory for an engine: {error}"));
        let current = Arc::new(CurrentHost { attached: Mutex::new(Some(host.clone())) });
        let host: Arc<dyn Host> = current.clone();
        let heap = Heap::in_arena(host.clone(), heap_bytes_max).map_err(unmapped)?;
        let engine = Engine::with_heap(&host, heap.clone())?;
        engine.run(|context| {
            let stored =
                context.store_userdata(Kept { loaded: module.load(context, &host)?, unhandled: RefCell::default() });
            assert!(stored.is_ok(), "nothing else uses the data of a new engine");
            context.run_gc();
            Ok(())
        })?;
        // Code may have caught it, and so have left a heap that no other engine has.
        if heap.is_stopped() {
            return Err(Thrown::new("the top-level code was stopped"));
        }
        engine.runtime().set_host_promise_rejection_tracker(Some(Box::new(track_rejection)));
        let live = heap.live_bytes();
        let uncollected = (live / 2).max(UNCOLLECTED_BYTES_MIN).min(heap_bytes_max.saturating_sub(live) / 4);
        engine.runtime().set_gc_threshold(live + uncollected);
        // SAFETY: the engine runs only inside `Engine::run`, and a stopped heap has returned above.
        #[expect(unsafe_code, reason = "the heap cannot see its engine")]
        let taken = unsafe { heap.take_image() };
        taken.map_err(unmapped)?;
        Ok(Instance { engine, heap, host: current, can_reset: true, reset_bytes: None, _module: module.clone() })
    }

    /// Gives the next steps to this host, and asks it for the heap that there is already.
    pub fn attach(&mut self, host: &Arc<dyn Host>) {
        *lock(&self.host.attached) = Some(host.clone());
        // A host that refuses ignores what follows.
        host.may_grow(self.heap.granted_bytes());
    }

    /// Drops the host. The call can go on after [`Instance::attach`].
    pub fn detach(&mut self) {
        *lock(&self.host.attached) = None;
    }

    /// Undoes all that has happened since the top-level code, wherever the call has stopped. `None` if it cannot.
    pub fn reset(mut self) -> Option<Instance> {
        if !self.can_reset {
            return None;
        }
        let forgotten = self.engine.run(|context| {
            kept(context).unhandled.take();
            Ok(())
        });
        forgotten.ok()?;
        // SAFETY: the engine runs only inside `Engine::run`, and this file's invariant gives the rest.
        #[expect(unsafe_code, reason = "the heap cannot see what Rust holds")]
        let restored_bytes = unsafe { self.heap.restore() };
        self.reset_bytes = Some(restored_bytes);
        Some(self)
    }

    /// The memory that its image takes, beside the heap.
    pub fn image_bytes(&self) -> usize {
        self.heap.image_bytes()
    }

    /// The memory that it takes, with its image.
    pub fn bytes(&self) -> usize {
        self.image_bytes() + self.reset_bytes.unwrap_or_else(|| self.image_bytes().max(self.heap.live_bytes()))
    }

    /// Calls an export with the JSON value `argument`, and `tx`.
    pub fn start(&mut self, export: &str, argument: &str) -> Step {
        self.step(|context| {
            let function = kept(context).loaded.exports.get::<_, Function<'_>>(export);
            call_prelude(context, "start", (function?, argument, numbers::has_inexact(argument)))
        })
    }

    /// Continues after [`Step::Ask`], with `{ data }` or `{ errors }`. `{ abort }` fails the call with that message.
    pub fn resume(&mut self, answer: &str) -> Step {
        self.step(|context| call_prelude(context, "resume", (answer, numbers::has_inexact(answer))))
    }

    fn step(&mut self, enter: impl for<'js> FnOnce(&Ctx<'js>) -> rquickjs::Result<()>) -> Step {
        self.reset_bytes = None;
        // It stays false if the step panics.
        let could_reset = std::mem::take(&mut self.can_reset);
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
        self.can_reset = could_reset && stepped.is_ok();
        stepped.unwrap_or_else(Step::Threw)
    }
}

impl CurrentHost {
    fn allows(&self, ask: impl FnOnce(&dyn Host) -> bool) -> bool {
        lock(&self.attached).as_deref().is_some_and(ask)
    }
}

impl Host for CurrentHost {
    fn answer(&self, question: &str) -> Option<String> {
        lock(&self.attached).as_ref()?.answer(question)
    }

    fn may_continue(&self) -> bool {
        self.allows(|host| host.may_continue())
    }

    fn may_grow(&self, heap_bytes: usize) -> bool {
        self.allows(|host| host.may_grow(heap_bytes))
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
    context.userdata().expect("an instance stores it first")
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
