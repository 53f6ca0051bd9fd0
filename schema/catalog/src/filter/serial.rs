//! Serial numbers of compiled objects, under which an operation remembers their results.
//!
//! Invariant: a number is drawn once in a process, so only the copies of an object share it. No result depends on its value.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

static NEXT: AtomicU64 = AtomicU64::new(0);

/// Identifies a compiled object and its copies. The object must keep its meaning once it has been evaluated.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Serial(u64);

impl Default for Serial {
    /// A new number.
    fn default() -> Serial {
        Serial(NEXT.fetch_add(1, Ordering::Relaxed))
    }
}

impl fmt::Debug for Serial {
    /// Leaves the number out, because it differs between runs.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Serial")
    }
}
