//! The rights of recent callers, whose rules are compiled as their operations reach them.
//!
//! An entry grows after it was inserted, so the cache cannot weigh it. Instead it counts all that is inserted or compiled,
//! and starts over at its limit. Invariant: it holds at most the limit, and what the operations since the last `get` add.

use super::restriction::Restriction;
use crate::cache::{BoundedCache, bounded_cache};
use crate::plan::Limits;
use quick_cache::UnitWeighter;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Recompiling the rules of an evicted caller takes microseconds.
const CALLERS_MAX: usize = 4_096;
const BYTES_MAX: usize = 16 << 20;
/// On a small node, the limit is the size of the memory budget divided by this.
const BUDGET_SHARE: usize = 16;

/// Restrictions by the principal's name. An entry must be checked against the principal and its record on every use.
pub(in crate::database) struct CallerCache {
    entries: BoundedCache<String, Arc<Restriction>, UnitWeighter>,
    /// The bytes that were added since the cache was last empty. The policies of the entries add what they compile.
    pub(in crate::database) added_bytes: Arc<AtomicUsize>,
    bytes_max: usize,
}

impl CallerCache {
    pub(in crate::database) fn new(limits: &Limits) -> CallerCache {
        CallerCache {
            entries: bounded_cache(CALLERS_MAX, UnitWeighter),
            added_bytes: Arc::default(),
            bytes_max: BYTES_MAX.min(limits.node_memory_bytes_max / BUDGET_SHARE),
        }
    }

    pub(in crate::database) fn get(&self, name: &str) -> Option<Arc<Restriction>> {
        let reset_if_full = |bytes: usize| (bytes > self.bytes_max).then_some(0);
        if self.added_bytes.try_update(Relaxed, Relaxed, reset_if_full).is_ok() {
            self.entries.clear();
        }
        self.entries.get(name)
    }

    pub(in crate::database) fn insert(&self, name: String, restriction: Arc<Restriction>) {
        self.added_bytes.fetch_add(name.len() + restriction.bytes(), Relaxed);
        self.entries.insert(name, restriction);
    }

    /// An estimate of its memory, which still includes the entries that were evicted or replaced.
    pub(in crate::database) fn bytes(&self) -> usize {
        self.added_bytes.load(Relaxed)
    }

    pub(in crate::database) fn count(&self) -> usize {
        self.entries.len()
    }
}
