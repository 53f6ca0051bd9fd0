//! The allocator, and how much memory it may keep that is not in use.

use crate::resources::listed_bytes;
use rustix::process::{Resource, getrlimit};
use std::ffi::{c_int, c_long};
use std::ops::Range;
use std::sync::OnceLock;
use std::time::Duration;

/// Requests allocate many small buffers on many threads, which is what mimalloc is made for. The count
/// lets the meter see what an operation really holds.
#[global_allocator]
static ALLOCATOR: vivarium_allocator::CountingAllocator = vivarium_allocator::CountingAllocator;

/// Under a flood of large requests the allocator keeps some 600 MiB that are free. Smaller budgets than this have no room for them.
const ROOMY_BYTES_MIN: u64 = 2 << 30;
/// A larger limit on the data segment has room for unused pages, and Linux might allow too few mappings to fill it.
const TIGHT_DATA_BYTES_MAX: u64 = 8 << 30;
/// The part of such a limit that allows for one further thread, whose stack and pages count against it.
const DATA_BYTES_PER_THREAD: u64 = 64 << 20;
/// A process is full when less than this part of its memory is free, since its code and the kernel need room too.
const MARGIN_PARTS: u64 = 10;
/// That room does not grow with the machine.
const MARGIN_BYTES_MAX: u64 = 128 << 20;
/// How long free pages stay with an idle process.
const PURGE_INTERVAL: Duration = Duration::from_secs(5);
/// How long they stay with a small process. Without a delay, each request would fault its pages in again.
const SMALL_PURGE_DELAY_MS: c_long = 100;

// The positions in `mi_option_e` of `mimalloc.h`.
/// Whether an arena is writable as a whole from the start.
const ARENA_EAGER_COMMIT: c_int = 4;
/// The milliseconds before free pages go back to the system.
const PURGE_DELAY: c_int = 15;
/// Whether a page becomes writable only as it fills.
const PAGE_COMMIT_ON_DEMAND: c_int = 40;
/// The KiB of the smallest free range that goes back to the system. With huge pages, the default is a whole one.
const ARENA_PURGE_MIN_SIZE: c_int = 44;
/// The KiB of the largest page in an arena. Larger ones are mapped one by one, and unmapped when they are free.
const ARENA_MAX_OBJECT_SIZE: c_int = 45;
/// The size of the pages for the smallest objects.
const SMALL_PAGE_KIB: c_long = 64;
/// From `MI_HINT_BASE` to beyond `MI_HINT_MAX` of mimalloc's `os.c`.
const HINTED_ADDRESSES: Range<u64> = (2 << 40)..(31 << 40);

#[expect(unsafe_code, reason = "the crate has no constants for these options")]
// SAFETY: the signatures are those of `mimalloc.h`. The options may change at any time, and unknown ones are ignored.
unsafe extern "C" {
    safe fn mi_option_set(option: c_int, value: c_long);
    safe fn mi_collect(force: bool);
    #[cfg(test)]
    safe fn mi_option_get(option: c_int) -> c_long;
}

/// Rust allocates before `main`, and the first allocation maps an arena.
#[used]
#[cfg_attr(target_os = "linux", expect(unsafe_code, reason = "nothing else runs early enough"))]
// SAFETY: the function neither allocates nor needs Rust's runtime.
#[cfg_attr(target_os = "linux", unsafe(link_section = ".init_array"))]
static BEFORE_MAIN: extern "C" fn() = map_only_what_is_used;

/// Each thread takes a page of up to 4 MiB for each size of object, of which it may touch little. That costs nothing,
/// except under `ulimit -d`, which counts all that is writable.
extern "C" fn map_only_what_is_used() {
    if tight_data_limit().is_none() {
        return;
    }

    mi_option_set(ARENA_EAGER_COMMIT, 0);
    mi_option_set(PAGE_COMMIT_ON_DEMAND, 1);
    if occupy_hinted_addresses() {
        mi_option_set(ARENA_MAX_OBJECT_SIZE, SMALL_PAGE_KIB);
    }
}

/// mimalloc asks for each page outside its arenas at a new address, and never frees its table of 32 KiB for that address.
/// If those addresses are taken, the system chooses others, which it reuses. Returns whether they are now taken. The mapping
/// is not writable, so it counts against no limit on memory except `ulimit -v`.
#[expect(unsafe_code, reason = "mimalloc has only a build option for this, which `cargo install --git` cannot set")]
fn occupy_hinted_addresses() -> bool {
    let (Ok(start), Ok(end)) = (usize::try_from(HINTED_ADDRESSES.start), usize::try_from(HINTED_ADDRESSES.end)) else {
        return false;
    };
    let wanted = std::ptr::without_provenance_mut(start);
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE;

    // SAFETY: without `MAP_FIXED`, the call replaces no mapping.
    let mapped = unsafe { libc::mmap(wanted, end - start, libc::PROT_NONE, flags, -1, 0) };
    if mapped != wanted && mapped != libc::MAP_FAILED {
        // SAFETY: nothing refers to this new mapping.
        unsafe { libc::munmap(mapped, end - start) };
    }
    mapped == wanted
}

fn tight_data_limit() -> Option<u64> {
    getrlimit(Resource::Data).current.filter(|bytes| cfg!(target_os = "linux") && *bytes < TIGHT_DATA_BYTES_MAX)
}

/// Whether the process has a limit on its data segment that leaves no room for unused memory.
pub fn has_tight_data_limit() -> bool {
    tight_data_limit().is_some()
}

/// The further threads for which a limit on the data segment has room, if there is one.
pub fn threads_max() -> Option<usize> {
    usize::try_from(tight_data_limit()?.div_ceil(DATA_BYTES_PER_THREAD)).ok()
}

/// Makes the meter end growing operations before an allocation fails, or the system kills the process.
pub fn watch_process(memory_bytes: u64) {
    static MEMORY_BYTES: OnceLock<u64> = OnceLock::new();
    MEMORY_BYTES.get_or_init(|| memory_bytes);

    vivarium_storage::meter::watch_process(|more_bytes| {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        if MEMORY_BYTES.get().is_some_and(|memory_bytes| has_used_up(&status, memory_bytes.saturating_sub(more_bytes)))
        {
            return 100;
        }
        tight_data_limit().and_then(|limit| Some(fill_percent(&status, limit)? + more_bytes * 100 / limit)).unwrap_or(0)
    });
}

/// Whether the resident memory that the system cannot reclaim leaves less than the margin.
fn has_used_up(status: &str, memory_bytes: u64) -> bool {
    let margin_bytes = (memory_bytes / MARGIN_PARTS).min(MARGIN_BYTES_MAX);
    listed_bytes(status, "RssAnon:").is_some_and(|resident_bytes| resident_bytes + margin_bytes > memory_bytes)
}

/// Small free pages stay in the data segment for good, and can be used again. So that they cannot make an idle process
/// look full, the segment counts with at most twice its resident part.
fn fill_percent(status: &str, limit_bytes: u64) -> Option<u64> {
    let data_bytes = listed_bytes(status, "VmData:")?;
    let resident_bytes = listed_bytes(status, "RssAnon:")?;
    (data_bytes.min(2 * resident_bytes) * 100).checked_div(limit_bytes)
}

/// Lets small free pages go back to the system. With little memory they go sooner, and no huge pages are used, which
/// costs some speed.
pub fn fit(memory_bytes: u64) {
    mi_option_set(ARENA_PURGE_MIN_SIZE, SMALL_PAGE_KIB);
    if memory_bytes >= ROOMY_BYTES_MIN {
        return;
    }
    mi_option_set(PURGE_DELAY, SMALL_PURGE_DELAY_MS);
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "cannot turn huge pages off");
    }
}

/// Returns free pages to the system, until it is dropped. The allocator does that only while it allocates, so an idle
/// node would keep all that its last load has freed.
pub async fn purge_periodically() {
    loop {
        tokio::time::sleep(PURGE_INTERVAL).await;
        mi_collect(true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_pages_fill_a_process_only_while_it_is_busy() {
        let status = |resident_mib: u64| format!("RssAnon:\t{} kB\nVmData:\t  460800 kB\n", resident_mib << 10);
        assert_eq!(fill_percent(&status(300), 500 << 20), Some(90));
        assert_eq!(fill_percent(&status(100), 500 << 20), Some(40));
    }

    #[test]
    fn the_margin_of_the_memory_is_a_tenth_and_at_most_128_mib() {
        let is_full = |resident_mib: u64, memory_mib: u64| {
            has_used_up(&format!("RssAnon:\t{} kB\n", resident_mib << 10), memory_mib << 20)
        };
        assert!(!is_full(460, 512) && is_full(461, 512));
        assert!(!is_full(16_256, 16_384) && is_full(16_257, 16_384));
        assert!(!has_used_up("", 512 << 20), "a system without /proc is never full");
    }

    #[test]
    fn only_a_small_machine_returns_free_pages_early() {
        fit(ROOMY_BYTES_MIN);
        assert_eq!(mi_option_get(PURGE_DELAY), 1_000, "the default of this option, and of none of its neighbours");
        fit(512 << 20);
        assert_eq!(mi_option_get(PURGE_DELAY), 100);
    }
}
