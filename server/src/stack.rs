//! Keeps the unused part of a thread's stack from counting against a limit on the data segment (`ulimit -d`).
//!
//! Linux counts the whole stack of a thread as data, and so 30 idle SQL sessions would use up 512 MiB. It does not count a
//! mapping that is marked as a stack, such as that of the main thread.

/// Marks the calling thread's stack as a stack, except for its top. The thread must have just started.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "the standard library has no way to choose how a stack is mapped")]
pub fn exempt_from_data_limit() {
    /// What stays as it is at each end: the guard at the bottom, and the frames that are in use at the top.
    const MARGIN_BYTES: usize = 256 << 10;

    let mut attributes = std::mem::MaybeUninit::<libc::pthread_attr_t>::uninit();
    let mut bottom = std::ptr::null_mut();
    let mut stack_bytes = 0;
    // SAFETY: the attributes are read and destroyed only after `pthread_getattr_np` has initialised them.
    unsafe {
        if libc::pthread_getattr_np(libc::pthread_self(), attributes.as_mut_ptr()) != 0 {
            return;
        }
        libc::pthread_attr_getstack(attributes.as_ptr(), &raw mut bottom, &raw mut stack_bytes);
        libc::pthread_attr_destroy(attributes.as_mut_ptr());
    }
    let frame = (&raw const stack_bytes).addr();
    // The margin is a multiple of every page size.
    let start = (bottom.addr() + MARGIN_BYTES).next_multiple_of(MARGIN_BYTES);
    let end = frame.saturating_sub(MARGIN_BYTES) / MARGIN_BYTES * MARGIN_BYTES;
    if start >= end || frame > bottom.addr() + stack_bytes {
        return;
    }
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED | libc::MAP_GROWSDOWN | libc::MAP_STACK;
    // SAFETY: the range lies within this thread's own stack, and below all its frames, so it holds nothing. It is
    // replaced by memory with the same protection.
    let mapped = unsafe { libc::mmap(bottom.with_addr(start), end - start, protection, flags, -1, 0) };
    // A mapping that fails may have removed the old one.
    assert!(mapped != libc::MAP_FAILED, "a thread's stack can be mapped again");
}

/// Other systems do not count stacks.
#[cfg(not(target_os = "linux"))]
pub fn exempt_from_data_limit() {}
