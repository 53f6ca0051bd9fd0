//! Gives a thread the block that it has freed last, which the processor still has in its cache. mimalloc first hands out
//! all other free blocks of the page.
//!
//! Invariant: the block of a layout with a [`Class`] has the full size of that class, so it fits every such layout.

#![expect(unsafe_code, reason = "an allocator works on raw memory")]

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ffi::c_void;
use std::ptr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

/// What `mi_malloc` guarantees for the sizes of the classes, which are its multiples.
const ALIGNMENT: usize = 16;
/// mimalloc has blocks of 8 bytes for smaller layouts.
const BLOCK_BYTES_MIN: usize = 9;
/// The futures of a short request fit.
const BLOCK_BYTES_MAX: usize = 16 << 10;
const CLASSES: usize = Class::of_size(BLOCK_BYTES_MAX).index + 1;
/// A list is full with this many blocks, each of which keeps its page from going back to the system.
const LIST_BLOCKS_MAX: usize = 32;
/// It is also full once it has reached this size.
const LIST_BYTES_MAX: usize = 16 << 10;

static IS_ENABLED: AtomicBool = AtomicBool::new(false);

thread_local! {
    static LISTS: [FreeList; CLASSES] = const { [const { FreeList::new() }; CLASSES] };
}

// SAFETY: the signatures are those of `mimalloc.h`.
unsafe extern "C" {
    /// `MiMalloc` calls `mi_malloc_aligned`, which often takes the next larger class for a size that fills its own.
    safe fn mi_malloc(bytes: usize) -> *mut c_void;
    fn mi_free(block: *mut c_void);
}

/// mimalloc behind a few free blocks for each thread.
pub struct ThreadCache;

/// A size class of mimalloc: steps of 16 bytes up to 128, and then four for each doubling.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Class {
    index: usize,
    bytes: usize,
}

/// Owns free blocks of one class. Each begins with the address of the next.
struct FreeList {
    first: Cell<*mut u8>,
    length: Cell<usize>,
}

impl ThreadCache {
    /// Lets threads keep blocks from now on.
    pub fn enable(&self) {
        IS_ENABLED.store(true, Relaxed);
    }
}

// SAFETY: a block belongs to one caller or to one list, and fits its layout by the invariant above. Thread-local storage
// does not use the global allocator. A thread that has dropped its lists uses mimalloc alone.
unsafe impl GlobalAlloc for ThreadCache {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the contracts are the same.
        let Some(class) = Class::of(layout) else { return unsafe { MiMalloc.alloc(layout) } };
        let kept = LISTS.try_with(|lists| lists[class.index].pop()).ok().flatten();
        kept.unwrap_or_else(|| mi_malloc(class.bytes).cast())
    }

    #[inline(never)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller gives up a block of this class.
        let keep = |class: Class| LISTS.try_with(|lists| unsafe { lists[class.index].push(block, class) }) == Ok(true);
        if !(IS_ENABLED.load(Relaxed) && Class::of(layout).is_some_and(keep)) {
            // SAFETY: every block comes from mimalloc, and no list has this one.
            unsafe { mi_free(block.cast()) };
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the contracts are the same, and a new block has the size of its layout.
        unsafe {
            if Class::of(layout).is_none() {
                return MiMalloc.alloc_zeroed(layout);
            }
            let block = self.alloc(layout);
            if !block.is_null() {
                block.write_bytes(0, layout.size());
            }
            block
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller owns the block, and guarantees a valid size. Both blocks hold the bytes that are copied.
        unsafe {
            let wanted = Layout::from_size_align_unchecked(bytes, layout.align());
            match (Class::of(layout), Class::of(wanted)) {
                (None, None) => MiMalloc.realloc(block, layout, bytes),
                (old, new) if old == new => block,
                _ => {
                    let moved = self.alloc(wanted);
                    if !moved.is_null() {
                        moved.copy_from_nonoverlapping(block, layout.size().min(bytes));
                        self.dealloc(block, layout);
                    }
                    moved
                }
            }
        }
    }
}

impl Class {
    fn of(layout: Layout) -> Option<Class> {
        let has_class = (BLOCK_BYTES_MIN..=BLOCK_BYTES_MAX).contains(&layout.size()) && layout.align() <= ALIGNMENT;
        has_class.then(|| Class::of_size(layout.size()))
    }

    const fn of_size(bytes: usize) -> Class {
        let units = (bytes - 1) / ALIGNMENT;
        let doublings = (units | 4).ilog2() as usize - 2;
        let steps = units >> doublings;
        Class { index: 4 * doublings + steps, bytes: ((steps + 1) << doublings) * ALIGNMENT }
    }
}

impl FreeList {
    const fn new() -> FreeList {
        FreeList { first: Cell::new(ptr::null_mut()), length: Cell::new(0) }
    }

    fn pop(&self) -> Option<*mut u8> {
        self.length.set(self.length.get().checked_sub(1)?);
        // SAFETY: the list has a first block, into which `push` has written an address.
        Some(self.first.replace(unsafe { self.first.get().cast::<*mut u8>().read() }))
    }

    /// Takes a block, unless it is full.
    ///
    /// # Safety
    /// The block must be unused, and of this list's class.
    unsafe fn push(&self, block: *mut u8, class: Class) -> bool {
        let length = self.length.get();
        let has_room = length < LIST_BLOCKS_MAX && length * class.bytes < LIST_BYTES_MAX;
        if has_room {
            // SAFETY: every class has the size and the alignment for an address.
            unsafe { block.cast::<*mut u8>().write(self.first.replace(block)) };
            self.length.set(length + 1);
        }
        has_room
    }
}

impl Drop for FreeList {
    fn drop(&mut self) {
        while let Some(block) = self.pop() {
            // SAFETY: it comes from mimalloc, and only this list had it.
            unsafe { mi_free(block.cast()) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // SAFETY: the signatures are those of `mimalloc.h`.
    unsafe extern "C" {
        safe fn mi_good_size(bytes: usize) -> usize;
        fn mi_usable_size(block: *const c_void) -> usize;
    }

    #[test]
    fn each_list_has_one_size_class_of_mimalloc() {
        let mut sizes = [None; CLASSES];
        for size in BLOCK_BYTES_MIN..=BLOCK_BYTES_MAX {
            let Class { index, bytes } = Class::of_size(size);
            assert_eq!(bytes, mi_good_size(size), "{size}");
            assert_eq!(bytes, *sizes[index].get_or_insert(bytes), "{size}");
        }
    }

    #[test]
    fn a_thread_gets_the_block_that_it_freed_last_even_from_a_thread_that_has_ended() {
        ThreadCache.enable();
        let block = std::thread::scope(|scope| scope.spawn(|| vec![1_u8; 2_600]).join().unwrap());
        let address = block.as_ptr();
        drop(block);
        let again = vec![0_u8; 3_000];
        assert_eq!((again.as_ptr(), again.iter().max()), (address, Some(&0)));
    }

    #[test]
    fn a_thread_keeps_less_than_half_a_mebibyte() {
        ThreadCache.enable();
        let mut classes = Vec::from_iter((BLOCK_BYTES_MIN..=BLOCK_BYTES_MAX).map(Class::of_size));
        classes.dedup();
        classes.iter().for_each(|class| drop(vec![vec![1_u8; class.bytes]; 100]));
        let kept = |class: &Class| class.bytes * LISTS.with(|lists| lists[class.index].length.get());
        let bytes: usize = classes.iter().map(kept).sum();
        assert!((400 << 10..512 << 10).contains(&bytes), "{bytes}");
    }

    #[test]
    fn a_resized_block_keeps_its_bytes_and_its_alignment() {
        ThreadCache.enable();
        let sizes = [1, 8, 9, 16, 17, 48, 129, 160, 1_025, 10_000, BLOCK_BYTES_MAX, BLOCK_BYTES_MAX + 1, 100_000];
        for alignment in [1, 8, 16, 32, 4_096] {
            for (from, to) in sizes.into_iter().flat_map(|from| sizes.map(|to| (from, to))) {
                let [old, new] = [from, to].map(|size| Layout::from_size_align(size, alignment).unwrap());
                // SAFETY: each block is used within its layout, and freed once.
                unsafe {
                    let block = ThreadCache.alloc_zeroed(old);
                    assert_eq!(std::slice::from_raw_parts(block, from), vec![0; from]);
                    block.write_bytes(7, from);
                    let moved = ThreadCache.realloc(block, old, to);
                    assert_eq!((block.addr() % alignment, moved.addr() % alignment), (0, 0));
                    assert!(mi_usable_size(moved.cast()) >= Class::of(new).map_or(to, |class| class.bytes));
                    assert_eq!(std::slice::from_raw_parts(moved, from.min(to)), vec![7; from.min(to)]);
                    ThreadCache.dealloc(moved, new);
                }
            }
        }
    }
}
