//! A QuickJS runtime with one context, under the limits of its host.

use crate::heap::Heap;
use crate::{Host, Thrown};
use rquickjs::context::intrinsic::{Date, Eval, Json, MapSet, Promise, Proxy, RegExp, RegExpCompiler, TypedArrays};
use rquickjs::{Context, Ctx, Runtime};
use std::sync::Arc;

/// Some hundred nested calls. The threads that run engines have several times as much.
const STACK_BYTES_MAX: usize = 256 << 10;

/// Without `WeakRef` and `performance`, which would show the garbage collector and a clock.
type BuiltIns = (Date, Eval, RegExpCompiler, RegExp, Json, Proxy, MapSet, TypedArrays, Promise);

pub(crate) struct Engine(Context);

impl Engine {
    pub(crate) fn new(host: &Arc<dyn Host>) -> Result<Engine, Thrown> {
        Engine::with_heap(host, Heap::new(host.clone()))
    }

    pub(crate) fn with_heap(host: &Arc<dyn Host>, heap: Heap) -> Result<Engine, Thrown> {
        let failed = |error: rquickjs::Error| Thrown::new(error.to_string());
        let runtime = Runtime::new_with_alloc(heap.clone()).map_err(failed)?;
        runtime.set_max_stack_size(STACK_BYTES_MAX);
        let context = Context::custom::<BuiltIns>(&runtime).map_err(failed)?;
        heap.connect(Stack(context.get_runtime_ptr()));
        let host = host.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || {
            let is_stopped = !host.may_continue() || heap.is_stopped();
            if is_stopped {
                heap.interrupt();
            }
            is_stopped
        })));
        Ok(Engine(context))
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        self.0.runtime()
    }

    /// Runs code, and describes what it throws.
    pub(crate) fn run<T>(&self, work: impl for<'js> FnOnce(&Ctx<'js>) -> rquickjs::Result<T>) -> Result<T, Thrown> {
        self.0.with(|context| work(&context).map_err(|error| Thrown::caught(&context, &error)))
    }
}

/// Runs the callbacks of settled promises until none is left.
pub(crate) fn settle(context: &Ctx<'_>) -> rquickjs::Result<()> {
    context.drain_jobs().map_err(|error| error.into_value(context).map_or_else(|error| error, |it| context.throw(it)))
}

/// The stack limit of a runtime, for its heap.
pub(crate) struct Stack(*mut rquickjs::qjs::JSRuntime);

// SAFETY: the heap uses it only when the runtime allocates or is interrupted, which happens under the runtime's lock.
#[expect(unsafe_code, reason = "the heap moves with its runtime")]
unsafe impl Send for Stack {}

impl Stack {
    /// Some built-ins turn an interrupt into a rejected promise, so a loop around them would go on for ever. Without
    /// calls, the next interrupt reaches that loop itself.
    #[expect(unsafe_code, reason = "the safe setter would take the lock that the caller holds")]
    pub(crate) fn forbid_calls(&self) {
        // SAFETY: the runtime is running, on this thread.
        unsafe { rquickjs::qjs::JS_SetMaxStackSize(self.0, 1) }
    }
}
