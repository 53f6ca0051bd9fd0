//! mimalloc, with a count of the bytes that each thread has allocated and not freed.
//!
//! A task swaps its own count in while it is polled, so the count follows one operation from thread to thread.
//! This code is a crate of its own so that debug builds can optimise it: every allocation runs it.

pub mod process;

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

/// The allocator of a program that counts. In any other program, every [`Count`] stays zero.
pub struct CountingAllocator;

/// What has been allocated and freed under one count.
#[derive(Clone, Copy, Debug, Default)]
pub struct Count {
    /// Allocated minus freed. Freeing memory that was allocated under another count can make it negative.
    pub bytes: isize,
    /// The highest value that `bytes` has had.
    pub peak_bytes: isize,
}

thread_local! {
    // It has no destructor, so the allocator can use it at any time, also while its thread ends.
    static COUNT: Cell<Count> = const { Cell::new(Count { bytes: 0, peak_bytes: 0 }) };
}

/// Makes `count` the count of this thread, and returns the previous one.
pub fn replace_count(count: Count) -> Count {
    COUNT.replace(count)
}

/// The count of this thread.
pub fn count() -> Count {
    COUNT.get()
}

#[inline]
fn add(bytes: isize) {
    process::add(bytes);
    let count = COUNT.get();
    // Between operations, a thread's count is arbitrary and may wrap.
    let bytes = count.bytes.wrapping_add(bytes);
    COUNT.set(Count { bytes, peak_bytes: count.peak_bytes.max(bytes) });
}

#[inline]
fn subtract(bytes: isize) {
    process::add(bytes.wrapping_neg());
    let count = COUNT.get();
    COUNT.set(Count { bytes: count.bytes.wrapping_sub(bytes), ..count });
}

// In a debug build, an inlined method would be compiled in the program's crate, without optimisation.
#[expect(unsafe_code, reason = "an allocator implements an unsafe trait")]
// SAFETY: each method passes its arguments on to mimalloc unchanged, and counting neither allocates nor panics.
unsafe impl GlobalAlloc for CountingAllocator {
    #[cfg_attr(not(debug_assertions), inline)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        add(layout.size().cast_signed());
        // SAFETY: the caller upholds the same contract.
        unsafe { MiMalloc.alloc(layout) }
    }

    #[cfg_attr(not(debug_assertions), inline)]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        add(layout.size().cast_signed());
        // SAFETY: the caller upholds the same contract.
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[cfg_attr(not(debug_assertions), inline)]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        subtract(layout.size().cast_signed());
        // SAFETY: the caller upholds the same contract.
        unsafe { MiMalloc.dealloc(pointer, layout) }
    }

    #[cfg_attr(not(debug_assertions), inline)]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        add(bytes.cast_signed().wrapping_sub(layout.size().cast_signed()));
        // SAFETY: the caller upholds the same contract.
        unsafe { MiMalloc.realloc(pointer, layout, bytes) }
    }
}
