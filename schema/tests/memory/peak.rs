//! The most memory that the process holds while some work runs, on any thread. It knows nothing of the meter.

use std::alloc::{GlobalAlloc, Layout};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Mutex, PoisonError};
use vivarium_allocator::CountingAllocator;

struct Watching;

#[global_allocator]
static ALLOCATOR: Watching = Watching;
static BYTES: AtomicUsize = AtomicUsize::new(0);
static PEAK_BYTES: AtomicUsize = AtomicUsize::new(0);

/// Runs a test while no other test of this process runs.
pub fn run_alone(test: impl Future<Output = ()>) {
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
    crate::server::run(test);
}

/// What the process holds now.
pub fn held_bytes() -> usize {
    BYTES.load(Relaxed)
}

/// The result of `work`, and how far the memory of the process has risen meanwhile.
pub async fn peak_during<T>(work: impl Future<Output = T>) -> (T, usize) {
    let before = BYTES.load(Relaxed);
    PEAK_BYTES.store(before, Relaxed);
    let result = work.await;
    (result, PEAK_BYTES.load(Relaxed).saturating_sub(before))
}

#[allow(unsafe_code, reason = "an allocator implements an unsafe trait")]
// SAFETY: each method passes its arguments on to the server's allocator unchanged.
unsafe impl GlobalAlloc for Watching {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let bytes = BYTES.fetch_add(layout.size(), Relaxed) + layout.size();
        PEAK_BYTES.fetch_max(bytes, Relaxed);
        // SAFETY: the caller upholds the same contract.
        unsafe { CountingAllocator.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        BYTES.fetch_sub(layout.size(), Relaxed);
        // SAFETY: the caller upholds the same contract.
        unsafe { CountingAllocator.dealloc(pointer, layout) }
    }
}
