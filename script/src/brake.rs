//! Stops a running engine from within its allocator or its interrupt handler.
//!
//! QuickJS has no function that brings the next interrupt forward, so this module writes the counter of the context.

#![expect(unsafe_code, reason = "the safe interface would take the lock that the running engine holds")]

use rquickjs::Context;
use rquickjs::qjs::{self, JSValue};
use std::ffi::c_int;

/// The beginning of `struct JSContext` in `quickjs.c`.
#[repr(C)]
struct ContextHead {
    _links: [usize; 5],
    _flags: [u32; 2],
    _shapes: [usize; 6],
    _intrinsics: [JSValue; 25],
    global_object: JSValue,
    _global_variables: JSValue,
    _time_origin: f64,
    _random_state: u64,
    /// Each call and each jump lowers it, and the interrupt handler runs when it reaches zero.
    interrupt_counter: c_int,
}

/// The brake of one engine, which must outlive it.
pub(crate) struct Brake {
    runtime: *mut qjs::JSRuntime,
    context: *mut ContextHead,
}

// SAFETY: the heap uses it only when the runtime allocates or is interrupted, which happens under the runtime's lock.
unsafe impl Send for Brake {}

impl Brake {
    /// # Panics
    /// If a new version of QuickJS has moved the members of its context.
    pub(crate) fn of(context: &Context) -> Brake {
        let head = context.as_raw().as_ptr().cast::<ContextHead>();
        let has_known_layout = context.with(|context| {
            // SAFETY: a context is larger than its head, and the addresses are only compared.
            unsafe { qjs::JS_VALUE_GET_PTR((*head).global_object) == qjs::JS_VALUE_GET_PTR(context.globals().as_raw()) }
        });
        assert!(has_known_layout, "ContextHead follows the version of QuickJS");
        Brake { runtime: context.get_runtime_ptr(), context: head }
    }

    /// Some built-ins turn an interrupt into a rejected promise, so a loop around them would go on for ever. Without
    /// calls, the next interrupt reaches that loop itself.
    pub(crate) fn forbid_calls(&self) {
        // SAFETY: the runtime is running, on this thread.
        unsafe { qjs::JS_SetMaxStackSize(self.runtime, 1) }
    }

    /// Lets the next call or the next turn of a loop run the interrupt handler.
    pub(crate) fn request_interrupt(&self) {
        // SAFETY: the context is running on this thread, and `Brake::of` has checked its layout.
        unsafe { (*self.context).interrupt_counter = 0 }
    }
}
