//! The memory of an engine: an allocator that asks the host before it grows, and an image that undoes a call.
//!
//! Invariants: all of QuickJS's state is in blocks of this allocator. Until the image is taken they lie in one arena,
//! which never moves. Later blocks lie outside it, and the arena's are no longer freed. So restoring the arena's bytes and
//! freeing the outside blocks gives exactly the engine of the image. See docs/decisions/functions.md#heap-images.
//!
//! Once the host has refused, the heap is stopped: its engine can call nothing, and ends on a [`Reserve`].

#![expect(unsafe_code, reason = "an allocator, and the mappings of its arena")]

use crate::brake::Brake;
use crate::extents::Extents;
use crate::reserve::{LARGE_BYTES, Reserve};
use crate::{Host, lock};
use rquickjs::allocator::Allocator;
use std::alloc::{self, Layout};
use std::io;
use std::ops::Range;
use std::ptr::null_mut;
use std::sync::{Arc, Mutex};

/// A new engine fits into the first step, so its set-up, which ignores failed allocations, never meets one.
pub const HEAP_STEP_BYTES: usize = 1 << 20;
/// The arena is so many times the heap's limit, to leave room for gaps.
const ARENA_FACTOR: usize = 4;
const ARENA_BYTES_MAX: usize = 1 << 34;
/// The index of a block in the arena.
const IN_ARENA: usize = usize::MAX;
const WRITABLE: i32 = libc::PROT_READ | libc::PROT_WRITE;

/// A handle of an engine's memory. QuickJS has a limit of its own, but code can catch that one unnoticed.
#[derive(Clone)]
pub(crate) struct Heap(Arc<Mutex<State>>);

struct State {
    host: Arc<dyn Host>,
    /// The sizes of all live blocks.
    bytes: usize,
    granted: usize,
    /// Present once the heap is stopped.
    reserve: Option<Reserve>,
    /// `None` while the engine is set up or freed.
    brake: Option<Brake>,
    arena: Arena,
    /// The live blocks of the process's allocator, each at the index that its header has.
    outside: Vec<*mut Header>,
}

// SAFETY: it owns all that it points to.
unsafe impl Send for State {}

enum Arena {
    /// The engine only compiles.
    None,
    Filling(Filling),
    Frozen(Image),
}

struct Filling {
    mapping: Mapping,
    free: Extents,
    /// The rest is only addresses, which no limit on memory counts.
    writable_bytes: usize,
}

/// Precedes each block.
#[derive(Clone, Copy)]
#[repr(C)]
struct Header {
    size: usize,
    index: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Fill {
    Anything,
    Zeros,
}

impl Heap {
    /// A heap that can have no image.
    pub(crate) fn new(host: Arc<dyn Host>) -> Heap {
        let granted = HEAP_STEP_BYTES;
        let outside = Vec::new();
        let state = State { host, bytes: 0, granted, reserve: None, brake: None, arena: Arena::None, outside };
        Heap(Arc::new(Mutex::new(state)))
    }

    /// A heap whose host grants at most `bytes_max` until the image is taken.
    pub(crate) fn in_arena(host: Arc<dyn Host>, bytes_max: usize) -> io::Result<Heap> {
        let wanted = bytes_max.max(HEAP_STEP_BYTES).saturating_mul(ARENA_FACTOR).min(ARENA_BYTES_MAX);
        let mapping = Mapping::anonymous(wanted.next_multiple_of(HEAP_STEP_BYTES), libc::PROT_NONE)?;
        let free = Extents::new(mapping.length);
        let heap = Heap::new(host);
        lock(&heap.0).arena = Arena::Filling(Filling { mapping, free, writable_bytes: 0 });
        Ok(heap)
    }

    /// Sets the brake of the engine that allocates from this heap.
    pub(crate) fn set_brake(&self, brake: Option<Brake>) {
        lock(&self.0).brake = brake;
    }

    /// Stops the heap for an interrupt that ends the call.
    pub(crate) fn interrupt(&self) {
        let state = &mut *lock(&self.0);
        let live_bytes = state.bytes;
        state.stop().make_room_for_error(live_bytes);
    }

    /// Whether the host has refused anything since the heap was made or restored.
    pub(crate) fn is_stopped(&self) -> bool {
        lock(&self.0).reserve.is_some()
    }

    /// What counts against the heap's limit.
    pub(crate) fn live_bytes(&self) -> usize {
        lock(&self.0).bytes
    }

    /// What the host has granted.
    pub(crate) fn granted_bytes(&self) -> usize {
        lock(&self.0).granted
    }

    /// 0 until the image is taken.
    pub(crate) fn image_bytes(&self) -> usize {
        match &lock(&self.0).arena {
            Arena::Frozen(image) => image.saved.length,
            Arena::None | Arena::Filling(..) => 0,
        }
    }

    /// Saves the heap as it is now.
    ///
    /// # Safety
    /// The engine is not running, and the heap is not stopped.
    pub(crate) unsafe fn take_image(&self) -> io::Result<()> {
        let state = &mut *lock(&self.0);
        let Arena::Filling(arena) = &mut state.arena else { panic!("an image is taken once, of an arena") };
        let length = arena.free.used_end().next_multiple_of(page_bytes());
        // SAFETY: no block lies beyond `length`, and nothing writes to the arena.
        let image = unsafe { Image::take(&mut arena.mapping, length, state.bytes) }?;
        state.arena = Arena::Frozen(image);
        state.granted = state.bytes.next_multiple_of(HEAP_STEP_BYTES);
        Ok(())
    }

    /// Puts the heap back to its image. No finalizer runs. Returns the memory that the arena takes now, beside the image.
    ///
    /// # Safety
    /// The engine is not running, and Rust holds exactly the values that it held when the image was taken. None of the
    /// engine's values that owns memory of Rust has been made or freed since.
    pub(crate) unsafe fn restore(&self) -> usize {
        let state = &mut *lock(&self.0);
        state.free_outside();
        let Arena::Frozen(image) = &mut state.arena else { panic!("the image has been taken") };
        // SAFETY: nothing else uses the arena.
        let restored_bytes = unsafe { image.restore() };
        state.bytes = image.live_bytes;
        state.granted = state.bytes.next_multiple_of(HEAP_STEP_BYTES);
        state.reserve = None;
        restored_bytes
    }
}

// SAFETY: blocks are aligned as their headers, do not overlap, and have the size that these state. A refusal is a null
// pointer, which the trait allows. The callers pass only live blocks of this heap.
unsafe impl Allocator for Heap {
    fn alloc(&mut self, size: usize) -> *mut u8 {
        lock(&self.0).allocate_if_granted(size, Fill::Anything)
    }

    fn calloc(&mut self, count: usize, size: usize) -> *mut u8 {
        lock(&self.0).allocate_if_granted(count.saturating_mul(size), Fill::Zeros)
    }

    unsafe fn dealloc(&mut self, block: *mut u8) {
        unsafe { lock(&self.0).free(header_of(block)) }
    }

    unsafe fn realloc(&mut self, block: *mut u8, size: usize) -> *mut u8 {
        let state = &mut *lock(&self.0);
        let before = unsafe { Heap::usable_size(block) };
        if size.checked_next_multiple_of(align_of::<Header>()) == Some(before) {
            return block;
        }
        let has_room = state.has_room(size.saturating_sub(before));
        let Some(moved) = has_room.then(|| state.allocate(size, Fill::Anything)).flatten() else { return null_mut() };
        unsafe {
            moved.copy_from_nonoverlapping(block, before.min(size));
            state.free(header_of(block));
        }
        moved
    }

    unsafe fn usable_size(block: *mut u8) -> usize {
        unsafe { (*header_of(block)).size }
    }
}

impl State {
    fn has_room(&mut self, more: usize) -> bool {
        (self.reserve.is_none() && self.is_granted(more)) || self.take_from_reserve(more)
    }

    fn is_granted(&mut self, more: usize) -> bool {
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

    fn take_from_reserve(&mut self, more: usize) -> bool {
        if let Some(brake) = &self.brake {
            brake.request_interrupt();
        }
        let live_bytes = self.bytes;
        self.stop().take(live_bytes, more)
    }

    /// Forbids calls, and opens the reserve unless it is open.
    fn stop(&mut self) -> &mut Reserve {
        if let Some(brake) = &self.brake {
            brake.forbid_calls();
        }
        self.reserve.get_or_insert(Reserve::above(self.bytes))
    }

    fn allocate_if_granted(&mut self, size: usize, fill: Fill) -> *mut u8 {
        self.has_room(size).then(|| self.allocate(size, fill)).flatten().unwrap_or(null_mut())
    }

    fn allocate(&mut self, size: usize, fill: Fill) -> Option<*mut u8> {
        let layout = layout(size)?;
        let (start, index) = if let Arena::Filling(arena) = &mut self.arena
            && self.reserve.is_none()
        {
            let Some(start) = arena.take(layout.size()) else {
                // The host must learn that the heap is at its limit.
                self.host.may_grow(usize::MAX);
                return if self.take_from_reserve(size) { self.allocate(size, fill) } else { None };
            };
            if fill == Fill::Zeros {
                // SAFETY: the range lies in the arena, and was free.
                unsafe { start.write_bytes(0, layout.size()) };
            }
            (start, IN_ARENA)
        } else {
            // SAFETY: the layout has a header, and so is not empty.
            let start = unsafe { if fill == Fill::Zeros { alloc::alloc_zeroed(layout) } else { alloc::alloc(layout) } };
            self.outside.push((!start.is_null()).then_some(start.cast())?);
            (start, self.outside.len() - 1)
        };
        let size = layout.size() - size_of::<Header>();
        // SAFETY: the memory has the layout.
        unsafe { start.cast::<Header>().write(Header { size, index }) };
        self.bytes += size;
        Some(start.wrapping_add(size_of::<Header>()))
    }

    /// # Safety
    /// The header is that of a live block of this heap.
    unsafe fn free(&mut self, header: *mut Header) {
        let Header { size, index } = unsafe { *header };
        let layout = layout(size).expect("the block was allocated with it");
        self.bytes -= size;
        if index != IN_ARENA {
            self.outside.swap_remove(index);
            if let Some(&moved) = self.outside.get(index) {
                unsafe { (*moved).index = index };
            }
            unsafe { alloc::dealloc(header.cast(), layout) };
        } else if let Arena::Filling(arena) = &mut self.arena {
            arena.free.give_back(header.addr() - arena.mapping.start.addr(), layout.size());
        }
    }

    fn free_outside(&mut self) {
        while let Some(&last) = self.outside.last() {
            // SAFETY: the list has only live blocks.
            unsafe { self.free(last) };
        }
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.free_outside();
    }
}

impl Filling {
    fn take(&mut self, length: usize) -> Option<*mut u8> {
        let offset = self.free.take(length)?;
        let end = (offset + length).next_multiple_of(HEAP_STEP_BYTES);
        // SAFETY: the mapping has whole steps, and this only allows more.
        if end > self.writable_bytes && unsafe { libc::mprotect(self.mapping.start.cast(), end, WRITABLE) } != 0 {
            self.free.give_back(offset, length);
            return None;
        }
        self.writable_bytes = self.writable_bytes.max(end);
        Some(self.mapping.start.wrapping_add(offset))
    }
}

/// Of a block with its header.
fn layout(size: usize) -> Option<Layout> {
    Some(Layout::from_size_align(size.checked_add(size_of::<Header>())?, align_of::<Header>()).ok()?.pad_to_align())
}

fn header_of(block: *mut u8) -> *mut Header {
    block.cast::<Header>().wrapping_sub(1)
}

/// An arena, and the bytes that it had.
struct Image {
    arena: Mapping,
    saved: Mapping,
    live_bytes: usize,
    /// Without it, all pages are restored.
    tracker: Option<tracking::Tracker>,
}

impl Image {
    /// Takes over the first `length` bytes of an arena, unless it fails.
    ///
    /// # Safety
    /// Nothing writes to the arena, and nothing uses the rest of it.
    unsafe fn take(arena: &mut Mapping, length: usize, live_bytes: usize) -> io::Result<Image> {
        let (saved, tracker) = match unsafe { tracking::Tracker::start(arena, length) } {
            Some((saved, tracker)) => (saved, Some(tracker)),
            None => {
                let saved = Mapping::anonymous(length, WRITABLE)?;
                unsafe { saved.copy_from(arena, 0..length) };
                (saved, None)
            }
        };
        Ok(Image { arena: arena.split_off_front(length), saved, live_bytes, tracker })
    }

    /// Returns how much it has copied.
    ///
    /// # Safety
    /// Nothing else uses the arena.
    unsafe fn restore(&mut self) -> usize {
        let pages = self.tracker.as_mut().and_then(|tracker| unsafe { tracker.pages_to_restore(&self.arena) });
        let ranges = pages.unwrap_or_else(|| Vec::from_iter(std::iter::once(0..self.saved.length)));
        for range in &ranges {
            unsafe { self.arena.copy_from(&self.saved, range.clone()) };
        }
        ranges.iter().map(Range::len).sum()
    }
}

/// Whole pages, which are unmapped on drop.
struct Mapping {
    start: *mut u8,
    length: usize,
}

impl Mapping {
    fn anonymous(length: usize, protection: i32) -> io::Result<Mapping> {
        Mapping::new(length, protection, libc::MAP_PRIVATE | libc::MAP_ANON, -1)
    }

    fn new(length: usize, protection: i32, flags: i32, file: i32) -> io::Result<Mapping> {
        // SAFETY: the system chooses addresses that are free.
        let start = unsafe { libc::mmap(null_mut(), length, protection, flags, file, 0) };
        if start == libc::MAP_FAILED {
            Err(io::Error::last_os_error())
        } else {
            Ok(Mapping { start: start.cast(), length })
        }
    }

    fn split_off_front(&mut self, length: usize) -> Mapping {
        let front = Mapping { start: self.start, length };
        self.start = self.start.wrapping_add(length);
        self.length -= length;
        front
    }

    /// # Safety
    /// This mapping is writable, and nothing else uses the range.
    unsafe fn copy_from(&self, other: &Mapping, range: Range<usize>) {
        assert!(range.end <= self.length.min(other.length), "both mappings have the range");
        unsafe { self.start.add(range.start).copy_from_nonoverlapping(other.start.add(range.start), range.len()) };
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        // SAFETY: it owns these pages, and the engine that used them is gone.
        unsafe { libc::munmap(self.start.cast(), self.length) };
    }
}

fn page_bytes() -> usize {
    // SAFETY: it only reads a constant.
    usize::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).expect("every system has a page size")
}

/// The arena becomes a private mapping of a file in memory, and Linux tells which pages it has copied for a write.
#[cfg(all(target_os = "linux", not(madsim)))]
mod tracking {
    use super::{Layout, Mapping, Range, WRITABLE, alloc, page_bytes};
    use std::fs::File;
    use std::io::Write;
    use std::os::fd::{AsRawFd, FromRawFd};
    use std::os::unix::fs::FileExt;
    use std::sync::LazyLock;

    /// A smaller image is copied in less time than the system call takes.
    const IMAGE_BYTES_MIN: usize = 512 << 10;
    /// A copied page stays one, which saves the next call a fault. So that they do not add up, all go after so many calls.
    const RESTORES_MAX: u32 = 256;
    /// Bits of an entry of the page map.
    const PRESENT_OR_SWAPPED: u64 = 0b11 << 62;
    const OF_FILE: u64 = 1 << 61;

    static PAGE_MAP: LazyLock<Option<File>> = LazyLock::new(|| File::open("/proc/self/pagemap").ok());

    pub(super) struct Tracker {
        page_map: &'static File,
        restores: u32,
    }

    impl Tracker {
        /// Saves the first `length` bytes of an arena. `None` leaves it as it was.
        ///
        /// # Safety
        /// Nothing writes to the arena.
        pub(super) unsafe fn start(arena: &Mapping, length: usize) -> Option<(Mapping, Tracker)> {
            if length < IMAGE_BYTES_MIN {
                return None;
            }
            let page_map = PAGE_MAP.as_ref()?;
            // SAFETY: the name is a C string, and nothing else owns the new descriptor.
            let mut file = unsafe {
                let descriptor = libc::memfd_create(c"function-heap".as_ptr(), libc::MFD_CLOEXEC);
                (descriptor >= 0).then(|| File::from_raw_fd(descriptor))?
            };
            file.write_all(unsafe { std::slice::from_raw_parts(arena.start, length) }).ok()?;
            let saved = Mapping::new(length, libc::PROT_READ, libc::MAP_SHARED, file.as_raw_fd()).ok()?;
            let flags = libc::MAP_PRIVATE | libc::MAP_FIXED;
            // SAFETY: the new pages have the bytes of those that they replace.
            let mapped = unsafe { libc::mmap(arena.start.cast(), length, WRITABLE, flags, file.as_raw_fd(), 0) };
            if mapped == libc::MAP_FAILED {
                // The old pages may be gone, so the engine cannot even be freed.
                alloc::handle_alloc_error(Layout::array::<u8>(length).expect("so much was mapped"));
            }
            Some((saved, Tracker { page_map, restores: 0 }))
        }

        /// The pages that may differ from the file; `None` if that is unknown.
        ///
        /// # Safety
        /// Nothing else uses the arena, which it may restore by itself.
        pub(super) unsafe fn pages_to_restore(&mut self, arena: &Mapping) -> Option<Vec<Range<usize>>> {
            self.restores = (self.restores + 1) % RESTORES_MAX;
            if self.restores == 0
                && unsafe { libc::madvise(arena.start.cast(), arena.length, libc::MADV_DONTNEED) } == 0
            {
                return Some(Vec::new());
            }
            let page = page_bytes();
            let mut entries = vec![[0; 8]; arena.length / page];
            self.page_map.read_exact_at(entries.as_flattened_mut(), (arena.start.addr() / page * 8) as u64).ok()?;
            let is_copy = |entry: u64| entry & PRESENT_OR_SWAPPED != 0 && entry & OF_FILE == 0;
            let copies = (0..entries.len()).filter(|number| is_copy(u64::from_ne_bytes(entries[*number])));
            let pages = Vec::from_iter(copies.map(|number| number * page..(number + 1) * page));
            // The first block is QuickJS's runtime, which every call writes to. A sandbox may only pretend to have the map.
            (pages.first()?.start == 0).then_some(pages)
        }
    }
}

#[cfg(not(all(target_os = "linux", not(madsim))))]
mod tracking {
    use super::{Mapping, Range};

    pub(super) enum Tracker {}

    impl Tracker {
        pub(super) unsafe fn start(_: &Mapping, _: usize) -> Option<(Mapping, Tracker)> {
            None
        }

        pub(super) unsafe fn pages_to_restore(&mut self, _: &Mapping) -> Option<Vec<Range<usize>>> {
            match *self {}
        }
    }
}
