//! Statistics: how many entries lie in ranges of an index, looked up where a guess would decide how to read.
//!
//! A look is bounded for each range and for each operation. It joins no footprint, because no answer depends on it.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use vivarium_consensus::Node;
use vivarium_storage::engine::Scan;
use vivarium_storage::{CollectionId, DatabaseId, KeyRange, Snapshot, Space, key};

/// Entries that one look counts: beyond, a list is long whatever its number. About a tenth of a millisecond.
const PROBE_ENTRIES_MAX: usize = 512;
/// Ranges of one access that are looked at: of more the guess is as good.
const RANGES_MAX: usize = 16;
/// Entries that are looked at for one operation.
const ENTRIES_MAX: usize = 4_096;
/// Records that a collection is thought to have at least. With fewer every plan is cheap, so that none has to be the best.
const RECORDS_MIN: f64 = 10_000.0;
/// What opening a range costs, in entries.
const SEEK_COST: usize = 8;

/// What a look has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryCount {
    Exactly(usize),
    MoreThan(usize),
}

/// Sizes of ranges as of one snapshot, and how much may still be looked at.
pub struct Statistics<'n> {
    node: &'n Node,
    snapshot: OnceCell<Option<Arc<Snapshot>>>,
    left: Cell<usize>,
}

impl<'n> Statistics<'n> {
    /// Of the newest snapshot that a node has, taken when it is needed first.
    pub fn of(node: &'n Node) -> Statistics<'n> {
        Statistics { node, snapshot: OnceCell::new(), left: Cell::new(ENTRIES_MAX) }
    }

    /// How many records a collection has, as far as a look counts.
    pub(crate) fn records(&self, database: DatabaseId, collection: CollectionId) -> Option<EntryCount> {
        let known = self.snapshot()?.known_count(database, collection).and_then(|count| usize::try_from(count).ok());
        known.map(EntryCount::Exactly).or_else(|| self.count(Space::Document, &[key::documents(database, collection)]))
    }

    /// How many entries lie in the ranges; `None` where that is not looked up.
    pub(crate) fn entries(&self, ranges: &[KeyRange]) -> Option<EntryCount> {
        self.count(Space::Index, ranges)
    }

    /// How many records a collection is thought to have: as many as all together, where they were not counted.
    pub(crate) fn estimated_records(&self, database: DatabaseId, collection: CollectionId) -> f64 {
        let Some(snapshot) = self.snapshot() else { return RECORDS_MIN };
        let known = snapshot.known_count(database, collection);
        RECORDS_MIN.max(known.unwrap_or_else(|| snapshot.documents()) as f64)
    }

    fn snapshot(&self) -> Option<&Arc<Snapshot>> {
        self.snapshot.get_or_init(|| Some(self.node.store().ok()?.snapshot())).as_ref()
    }

    fn count(&self, space: Space, ranges: &[KeyRange]) -> Option<EntryCount> {
        if ranges.len() > RANGES_MAX || self.left.get() < PROBE_ENTRIES_MAX + SEEK_COST * ranges.len() {
            return None;
        }
        let snapshot = self.snapshot()?;
        let mut found = 0;
        for range in ranges {
            let limit = PROBE_ENTRIES_MAX + 1 - found;
            let scan = Scan { range: range.clone(), reverse: false, limit };
            // What cannot be read is told when it is read for the answer.
            snapshot.visit_keys(space, &scan, snapshot.version(), &mut |_| found += 1).ok()?;
            if found > PROBE_ENTRIES_MAX {
                break;
            }
        }
        self.left.set(self.left.get() - found.min(PROBE_ENTRIES_MAX) - SEEK_COST * ranges.len());
        Some(if found > PROBE_ENTRIES_MAX {
            EntryCount::MoreThan(PROBE_ENTRIES_MAX)
        } else {
            EntryCount::Exactly(found)
        })
    }
}
