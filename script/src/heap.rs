//! The allocator of an engine, which asks the host before it grows.
//!
//! QuickJS has a limit of its own, but code can catch that one, and the host would not learn of it.

use crate::Host;
use rquickjs::allocator::{Allocator, RustAllocator};
use std::ptr::null_mut;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A new engine fits into the first step, so its set-up, which ignores failed allocations, never meets one.
pub const HEAP_STEP_BYTES: usize = 1 << 20;
/// More than an error with its stack trace takes.
const LARGE_BYTES: usize = 64 << 10;

pub(crate) struct Heap {
    host: Arc<dyn Host>,
    bytes: usize,
    granted: usize,
    /// Set by an interrupt that ends the call. Its error cannot be caught only if there is room to allocate it.
    needs_spare: Arc<AtomicBool>,
}

impl Heap {
    pub(crate) fn new(host: Arc<dyn Host>, needs_spare: Arc<AtomicBool>) -> Heap {
        Heap { host, bytes: 0, granted: HEAP_STEP_BYTES, needs_spare }
    }

    fn has_room(&mut self, more: usize) -> bool {
        if self.needs_spare.swap(false, Ordering::Relaxed) {
            self.granted = self.granted.max(self.bytes + LARGE_BYTES);
        }
        let wanted = self.bytes.saturating_add(more);
        // Large blocks ask too: a built-in that loops over long strings is not interrupted otherwise.
        if wanted <= self.granted && more < LARGE_BYTES {
            return true;
        }
        let wanted = wanted.checked_next_multiple_of(HEAP_STEP_BYTES).unwrap_or(usize::MAX).max(self.granted);
        let is_granted = self.host.may_grow(wanted);
        if is_granted {
            self.granted = wanted;
        }
        is_granted
    }
}

// SAFETY: every block comes from `RustAllocator` and returns to it; a refusal is a null pointer, which the trait allows.
#[expect(unsafe_code, reason = "the engine's allocator is an unsafe trait")]
unsafe impl Allocator for Heap {
    fn alloc(&mut self, size: usize) -> *mut u8 {
        self.counted(size, || RustAllocator.alloc(size))
    }

    fn calloc(&mut self, count: usize, size: usize) -> *mut u8 {
        self.counted(count.saturating_mul(size), || RustAllocator.calloc(count, size))
    }

    unsafe fn dealloc(&mut self, block: *mut u8) {
        unsafe {
            self.bytes -= RustAllocator::usable_size(block);
            RustAllocator.dealloc(block);
        }
    }

    unsafe fn realloc(&mut self, block: *mut u8, size: usize) -> *mut u8 {
        let before = unsafe { RustAllocator::usable_size(block) };
        let moved = self.counted(size.saturating_sub(before), || unsafe { RustAllocator.realloc(block, size) });
        if !moved.is_null() {
            self.bytes -= before;
        }
        moved
    }

    unsafe fn usable_size(block: *mut u8) -> usize {
        unsafe { RustAllocator::usable_size(block) }
    }
}

impl Heap {
    /// Allocates a block if there is room for `more` bytes, and counts all of it.
    #[expect(unsafe_code, reason = "reads the size of a block")]
    fn counted(&mut self, more: usize, allocate: impl FnOnce() -> *mut u8) -> *mut u8 {
        let block = if self.has_room(more) { allocate() } else { null_mut() };
        if !block.is_null() {
            // SAFETY: `RustAllocator` has just returned the block.
            self.bytes += unsafe { RustAllocator::usable_size(block) };
        }
        block
    }
}
