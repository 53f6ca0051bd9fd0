//! The peak of the memory that one thread has allocated and that no thread has freed yet.
//!
//! A large block ends with one more byte, the number of the measurement that it counts for. So a block that another
//! thread frees is subtracted, and tests that run at the same time do not disturb each other.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};

/// Smaller blocks are not counted. The documents of these tests are far larger.
const BLOCK_BYTES_MIN: usize = 16 << 10;
/// The number of the blocks that are allocated outside any measurement.
const UNMEASURED: u8 = 0;

static HELD_BYTES: [AtomicUsize; 256] = [const { AtomicUsize::new(0) }; 256];
static NEXT_MEASUREMENT: AtomicU8 = AtomicU8::new(UNMEASURED + 1);

thread_local! {
    static MEASUREMENT: Cell<u8> = const { Cell::new(UNMEASURED) };
    static PEAK_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// Runs `work`, which must stay on this thread, and returns its result and its peak.
pub async fn peak_bytes<T>(work: impl Future<Output = T>) -> (T, usize) {
    PEAK_BYTES.set(0);
    MEASUREMENT.set(NEXT_MEASUREMENT.fetch_add(1, Ordering::Relaxed));
    let result = work.await;
    MEASUREMENT.set(UNMEASURED);
    (result, PEAK_BYTES.get())
}

fn with_number(layout: Layout) -> Layout {
    Layout::from_size_align(layout.size() + 1, layout.align()).unwrap()
}

/// As [`GlobalAlloc::alloc`].
#[allow(unsafe_code, reason = "it is a part of an allocator")]
pub unsafe fn alloc(layout: Layout) -> *mut u8 {
    if layout.size() < BLOCK_BYTES_MIN {
        // SAFETY: the caller upholds the same contract.
        return unsafe { System.alloc(layout) };
    }
    // SAFETY: the size is not zero.
    let pointer = unsafe { System.alloc(with_number(layout)) };
    if !pointer.is_null() {
        let number = MEASUREMENT.get();
        // SAFETY: the block has one byte after the caller's part.
        unsafe { pointer.add(layout.size()).write(number) };
        let before = HELD_BYTES[usize::from(number)].fetch_add(layout.size(), Ordering::Relaxed);
        PEAK_BYTES.set(PEAK_BYTES.get().max(before + layout.size()));
    }
    pointer
}

/// As [`GlobalAlloc::dealloc`], for a block from [`alloc`].
#[allow(unsafe_code, reason = "it is a part of an allocator")]
pub unsafe fn dealloc(pointer: *mut u8, layout: Layout) {
    if layout.size() < BLOCK_BYTES_MIN {
        // SAFETY: the caller upholds the same contract.
        return unsafe { System.dealloc(pointer, layout) };
    }
    // SAFETY: `alloc` has written this byte.
    let number = unsafe { pointer.add(layout.size()).read() };
    HELD_BYTES[usize::from(number)].fetch_sub(layout.size(), Ordering::Relaxed);
    // SAFETY: `alloc` has allocated the block with this layout.
    unsafe { System.dealloc(pointer, with_number(layout)) }
}
