//! What a watch shares with its table. Firing and waking are two steps, so that many watches can be woken gradually.

use futures_util::task::AtomicWaker;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

/// A flag that is set once, and the one task that waits for it.
#[derive(Default)]
pub(super) struct Signal {
    has_fired: AtomicBool,
    waiter: AtomicWaker,
}

impl Signal {
    /// Sets the flag. The caller must also call [`Signal::wake`].
    pub fn fire(&self) {
        self.has_fired.store(true, Ordering::Release);
    }

    pub fn has_fired(&self) -> bool {
        self.has_fired.load(Ordering::Acquire)
    }

    pub fn wake(&self) {
        self.waiter.wake();
    }

    /// Waits for the flag.
    pub fn fired(&self) -> impl Future<Output = ()> {
        poll_fn(|context| {
            self.waiter.register(context.waker());
            if self.has_fired() { Poll::Ready(()) } else { Poll::Pending }
        })
    }
}
