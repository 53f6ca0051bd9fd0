//! A QuickJS runtime with one context, under the limits of its host.

use crate::brake::Brake;
use crate::heap::Heap;
use crate::{Host, Thrown};
use rquickjs::context::intrinsic::{Date, Eval, Json, MapSet, Promise, Proxy, RegExp, RegExpCompiler, TypedArrays};
use rquickjs::{Context, Ctx, Runtime};
use std::sync::Arc;

/// Some hundred nested calls. The threads that run engines have several times as much.
const STACK_BYTES_MAX: usize = 256 << 10;

/// Without `WeakRef` and `performance`, which would show the garbage collector and a clock.
type BuiltIns = (Date, Eval, RegExpCompiler, RegExp, Json, Proxy, MapSet, TypedArrays, Promise);

pub(crate) struct Engine {
    context: Context,
    heap: Heap,
}

impl Engine {
    pub(crate) fn new(host: &Arc<dyn Host>) -> Result<Engine, Thrown> {
        Engine::with_heap(host, Heap::new(host.clone()))
    }

    pub(crate) fn with_heap(host: &Arc<dyn Host>, heap: Heap) -> Result<Engine, Thrown> {
        let failed = |error: rquickjs::Error| Thrown::new(error.to_string());
        let runtime = Runtime::new_with_alloc(heap.clone()).map_err(failed)?;
        runtime.set_max_stack_size(STACK_BYTES_MAX);
        let context = Context::custom::<BuiltIns>(&runtime).map_err(failed)?;
        heap.set_brake(Some(Brake::of(&context)));
        let engine = Engine { context, heap: heap.clone() };

        let host = host.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || {
            let is_stopped = !host.may_continue() || heap.is_stopped();
            if is_stopped {
                heap.interrupt();
            }
            is_stopped
        })));
        Ok(engine)
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        self.context.runtime()
    }

    /// Runs code, and describes what it throws.
    pub(crate) fn run<T>(&self, work: impl for<'js> FnOnce(&Ctx<'js>) -> rquickjs::Result<T>) -> Result<T, Thrown> {
        self.context.with(|context| work(&context).map_err(|error| Thrown::caught(&context, &error)))
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // The runtime may still allocate after it has freed the context.
        self.heap.set_brake(None);
    }
}

/// Runs the callbacks of settled promises until none is left.
pub(crate) fn settle(context: &Ctx<'_>) -> rquickjs::Result<()> {
    context.drain_jobs().map_err(|error| error.into_value(context).map_or_else(|error| error, |it| context.throw(it)))
}
