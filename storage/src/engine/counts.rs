//! Exact document counts per collection, maintained incrementally.
//!
//! Each snapshot has the deltas since the store was opened. The base count follows from the first full count at any
//! snapshot.

use super::Snapshot;
use super::shared_map::SharedMap;
use crate::runtime::mutant;
use crate::{CollectionId, DatabaseId, key};
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

/// The key prefix of a collection's documents.
type Prefix = [u8; 8];

/// The change in each collection's count between opening the store and one snapshot.
#[derive(Clone, Debug, Default)]
pub(super) struct CountDeltas(SharedMap<Prefix, Delta>);

#[derive(Clone, Copy, Debug, Default)]
struct Delta {
    change: i64,
    /// The change counts from a retirement, and so from zero.
    is_from_zero: bool,
}

/// Document counts at the time of opening, where known.
#[derive(Debug, Default)]
pub(super) struct BaseCounts(Mutex<BTreeMap<Prefix, i64>>);

impl CountDeltas {
    /// Accounts for the write of one record. Keys too short for a document are ignored.
    pub fn record(&mut self, key: &[u8], was_there: bool, is_there: bool) {
        let Some(prefix) = key.first_chunk::<8>().filter(|_| was_there != is_there) else { return };
        // A planted bug: deleted documents are still counted.
        if was_there && mutant("deleted-record-still-counted") {
            return;
        }
        let change = if is_there { 1 } else { -1 };
        self.0.update(*prefix, |delta| delta.change += change);
    }

    /// Accounts for the retirement of a collection.
    pub fn retire(&mut self, prefix: Prefix) {
        self.0.update(prefix, |delta| *delta = Delta { change: 0, is_from_zero: true });
    }

    fn of(&self, prefix: &Prefix) -> Delta {
        self.0.get(prefix).copied().unwrap_or_default()
    }
}

impl Snapshot {
    /// A collection's document count at this snapshot, if known. Always `None` in a store that lacks shards.
    pub fn known_count(&self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        if !self.holdings.is_complete() {
            return None;
        }
        let prefix = prefix(database, collection);
        let delta = self.count_deltas.of(&prefix);
        let base = || self.engine.base_counts.0.lock().unwrap_or_else(PoisonError::into_inner).get(&prefix).copied();
        u64::try_from(if delta.is_from_zero { 0 } else { base()? } + delta.change).ok()
    }

    /// Records the result of a full count at this snapshot.
    pub fn cache_count(&self, database: DatabaseId, collection: CollectionId, count: u64) {
        let prefix = prefix(database, collection);
        let delta = self.count_deltas.of(&prefix);
        let is_needed = self.holdings.is_complete() && !delta.is_from_zero;
        let Some(count) = i64::try_from(count).ok().filter(|_| is_needed) else { return };
        let base_counts = count - delta.change;
        self.engine.base_counts.0.lock().unwrap_or_else(PoisonError::into_inner).insert(prefix, base_counts);
    }
}

fn prefix(database: DatabaseId, collection: CollectionId) -> Prefix {
    key::pair(database.0, collection.0)
}
