//! The allocator, and how much freed memory it may keep.

use std::ffi::{c_int, c_long};

/// Requests allocate many small buffers on many threads, which is what mimalloc is made for.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Under a flood of large requests the allocator keeps some 600 MiB that are free. Less memory than this has no room for them.
const ROOMY_BYTES_MIN: u64 = 2 << 30;
/// `mi_option_purge_delay` of `mimalloc.h`: the milliseconds before free pages go back to the system.
const PURGE_DELAY: c_int = 15;

#[expect(unsafe_code, reason = "the crate has no constant for this option")]
// SAFETY: the signatures are those of `mimalloc.h`. The options may change at any time, and unknown ones are ignored.
unsafe extern "C" {
    safe fn mi_option_set(option: c_int, value: c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: c_int) -> c_long;
}

/// With little memory, returns free pages to the system at once, and uses no huge pages. That costs some speed.
pub fn fit(memory_bytes: u64) {
    if memory_bytes >= ROOMY_BYTES_MIN {
        return;
    }
    mi_option_set(PURGE_DELAY, 0);
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::debug!(%error, "cannot turn huge pages off");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_small_machine_returns_free_pages_at_once() {
        fit(ROOMY_BYTES_MIN);
        assert_eq!(mi_option_get(PURGE_DELAY), 1_000, "the default of this option, and of none of its neighbours");
        fit(512 << 20);
        assert_eq!(mi_option_get(PURGE_DELAY), 0);
    }
}
