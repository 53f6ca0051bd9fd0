//! A count for the whole process, by which tests measure a server from outside.
//!
//! It is off until [`watch`] is called, and an optimised build has none of it.

use std::sync::atomic::{AtomicBool, AtomicIsize, Ordering::Relaxed};

static IS_WATCHED: AtomicBool = AtomicBool::new(false);
static BYTES: AtomicIsize = AtomicIsize::new(0);
static PEAK_BYTES: AtomicIsize = AtomicIsize::new(0);
/// The value of `BYTES` at the meter's last look.
static SEEN_BYTES: AtomicIsize = AtomicIsize::new(0);
static UNSEEN_BYTES: AtomicIsize = AtomicIsize::new(0);

/// The memory of the process, counted from the call of [`watch`].
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// Allocated minus freed.
    pub bytes: isize,
    /// The highest value that `bytes` has had since the previous reading.
    pub peak_bytes: isize,
    /// The most that `bytes` has grown between two looks of the meter, since the previous reading.
    pub unseen_bytes: isize,
}

/// Starts the count.
pub fn watch() {
    IS_WATCHED.store(true, Relaxed);
}

/// Reads the count, and starts its peaks again.
pub fn take_reading() -> Reading {
    let bytes = BYTES.load(Relaxed);
    SEEN_BYTES.store(bytes, Relaxed);
    Reading { bytes, peak_bytes: PEAK_BYTES.swap(bytes, Relaxed), unseen_bytes: UNSEEN_BYTES.swap(0, Relaxed) }
}

/// Notes that the meter looks at the memory of an operation.
#[inline]
pub fn note_look() {
    if is_watched() {
        SEEN_BYTES.store(BYTES.load(Relaxed), Relaxed);
    }
}

#[inline]
pub(crate) fn add(more: isize) {
    if is_watched() {
        let bytes = BYTES.fetch_add(more, Relaxed).wrapping_add(more);
        PEAK_BYTES.fetch_max(bytes, Relaxed);
        UNSEEN_BYTES.fetch_max(bytes.wrapping_sub(SEEN_BYTES.load(Relaxed)), Relaxed);
    }
}

#[inline]
fn is_watched() -> bool {
    cfg!(debug_assertions) && IS_WATCHED.load(Relaxed)
}
