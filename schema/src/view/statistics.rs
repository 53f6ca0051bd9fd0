//! Planner statistics: sizes of collections and index ranges, probed on demand. They reveal counts, never records.
//!
//! Each probe is bounded, and so is their total for an operation. Probes join no read set, because no result of the
//! present depends on them.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use vivarium_consensus::Node;
use vivarium_storage::engine::{ErasedIndexes, ErasedRecord, PostingListBuilder, PostingLookup, Scan, ShardSet};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, KeyRange, Snapshot, Space, key};

/// The most entries that one probe counts: about a tenth of a millisecond.
const PROBE_ENTRIES_MAX: usize = 512;
/// Of an access with more ranges, only a sample is probed.
const RANGES_MAX: usize = 16;
/// A sample ends once it has used this much of the budget: after two long ranges, not after one.
const SAMPLE_ENTRIES_MAX: usize = 2 * PROBE_ENTRIES_MAX;
/// Coprime to [`RANGES_MAX`], so that a sample repeats no range, and is spread over the list even if it ends early.
const SAMPLE_STRIDE: usize = 7;
/// The probe budget of one operation, in entries.
const ENTRIES_MAX: usize = 4_096;
/// The minimum assumed size of a collection. Below it every plan is cheap.
const RECORDS_MIN: f64 = 10_000.0;
/// The most records that are counted to learn a collection's size: less than a second, once after a start.
pub(crate) const COUNTED_MAX: usize = 2_000_000;
/// The documents whose sizes stand for those of their collection. Fewer do so if they exceed the bytes.
const SAMPLE_DOCUMENTS: usize = 16;
const SAMPLE_BYTES_MAX: u64 = 1 << 20;
/// The cost of opening a range, in entries.
const SEEK_COST: usize = 8;

/// Counts the keys of a scan. `None` after an error, which the reader will report when it reads the same range.
type Probe = fn(&Snapshot, Space, &Scan) -> Option<usize>;

/// The result of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryCount {
    Exactly(usize),
    MoreThan(usize),
}

/// What a sample says about all ranges of an access.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// Their entries, at least one for each. A long range counts only as far as its probe went.
    pub entries: f64,
    /// The share of the ranges that are longer than a probe.
    pub long_share: f64,
}

/// Sizes as of one snapshot, and the remaining probe budget.
pub struct Statistics<'n> {
    node: Option<&'n Node>,
    snapshot: OnceCell<Option<Arc<Snapshot>>>,
    left: Cell<usize>,
}

impl<'n> Statistics<'n> {
    /// Statistics from the node's newest snapshot, which is taken on first use.
    pub fn of(node: &'n Node) -> Statistics<'n> {
        Statistics { node: Some(node), ..Statistics::unknown() }
    }

    /// Statistics that know no size, for plans that are never read.
    pub(crate) fn unknown() -> Statistics<'n> {
        Statistics { node: None, snapshot: OnceCell::new(), left: Cell::new(ENTRIES_MAX) }
    }

    /// The size of a collection, cached or probed.
    pub(crate) fn records(&self, database: DatabaseId, collection: CollectionId) -> Option<EntryCount> {
        let known = self.snapshot()?.known_count(database, collection).and_then(|count| usize::try_from(count).ok());
        known.map(EntryCount::Exactly).or_else(|| self.count(Space::Document, &[key::documents(database, collection)]))
    }

    /// The number of entries in the ranges; `None` if probing is over budget or fails.
    pub(crate) fn entries(&self, ranges: &[KeyRange]) -> Option<EntryCount> {
        self.count(Space::Index, ranges)
    }

    /// As [`Statistics::entries`] for one trigram. A short range becomes its posting list, so that it is read only once.
    pub(crate) fn listed_entries(&self, range: &KeyRange) -> Option<EntryCount> {
        self.count_by(Space::Index, std::slice::from_ref(range), probe_into_list)
    }

    /// Extrapolates from some of the ranges; `None` if they are few, or if probing is over budget or fails.
    pub(crate) fn sample(&self, ranges: &[KeyRange]) -> Option<Sample> {
        if ranges.len() <= RANGES_MAX {
            return None;
        }
        let (left, mut probed, mut entries, mut long) = (self.left.get(), 0, 0, 0);
        // Each range has its own probe, so that one common value does not hide that the others are rare.
        while probed < RANGES_MAX && left - self.left.get() < SAMPLE_ENTRIES_MAX {
            let at = probed * SAMPLE_STRIDE % RANGES_MAX * ranges.len() / RANGES_MAX;
            let Some(count) = self.entries(&ranges[at..=at]) else { break };
            let (EntryCount::Exactly(found) | EntryCount::MoreThan(found)) = count;
            entries += found;
            long += usize::from(matches!(count, EntryCount::MoreThan(_)));
            probed += 1;
        }
        (probed > 0).then(|| Sample {
            entries: (entries.max(probed) * ranges.len()) as f64 / probed as f64,
            long_share: long as f64 / probed as f64,
        })
    }

    /// The cached size of a collection, or else that of all collections together.
    pub(crate) fn estimated_records(&self, database: DatabaseId, collection: CollectionId) -> f64 {
        let Some(snapshot) = self.snapshot() else { return RECORDS_MIN };
        let known = snapshot.known_count(database, collection);
        RECORDS_MIN.max(known.unwrap_or_else(|| snapshot.documents()) as f64)
    }

    /// The size of a collection, if it is cached.
    pub(crate) fn known_records(&self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        self.snapshot()?.known_count(database, collection)
    }

    /// The size of a collection, counted unless it is cached. The store then keeps a complete count up to date.
    pub(crate) fn counted_records(&self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        let (snapshot, mut found) = (self.snapshot()?, 0);
        if let Some(known) = snapshot.known_count(database, collection) {
            return Some(known);
        }
        let scan = Scan { range: key::documents(database, collection), reverse: false, limit: COUNTED_MAX };
        // The local shards are a sample of the others.
        let shards = ShardSet::of_range(Space::Document, &scan.range);
        let held = (shards & snapshot.holdings().held).len() as u64;
        let rest = snapshot.visit_keys(Space::Document, &scan, snapshot.version(), &mut |_| found += 1).ok()?;
        let records = (found * shards.len() as u64).checked_div(held)?;
        if rest.is_some() {
            return Some(records.max(snapshot.documents()));
        }
        snapshot.cache_count(database, collection, records);
        Some(records)
    }

    /// The mean size of a collection's last documents; `None` if this node cannot read any.
    pub(crate) fn document_bytes(&self, database: DatabaseId, collection: CollectionId) -> Option<u64> {
        let snapshot = self.snapshot()?;
        let scan = Scan { range: key::documents(database, collection), reverse: true, limit: SAMPLE_DOCUMENTS };

        let mut documents = 0;
        let mut bytes = 0;
        for row in snapshot.scan(Space::Document, &scan, snapshot.version()).ok()? {
            let (_, cell) = row.ok()?;
            documents += 1;
            bytes += cell.value.len() as u64;
            if bytes > SAMPLE_BYTES_MAX {
                break;
            }
        }
        bytes.checked_div(documents)
    }

    /// Whether one of `ids` was ever erased; without them, any record of the collection. True if that is not known.
    pub(crate) fn has_erased(
        &self,
        database: DatabaseId,
        collection: CollectionId,
        ids: Option<&[DocumentId]>,
    ) -> bool {
        let Some(snapshot) = self.snapshot() else { return true };
        match ids {
            Some(ids) => {
                ids.iter().any(|&id| !matches!(snapshot.erased_at(ErasedRecord { database, collection, id }), Ok(None)))
            }
            None => {
                let cell =
                    snapshot.get_many(Space::Meta, &[ErasedIndexes::key(database, collection)], snapshot.version());
                !matches!(cell.as_deref(), Ok([None]))
            }
        }
    }

    fn snapshot(&self) -> Option<&Arc<Snapshot>> {
        self.snapshot.get_or_init(|| Some(self.node?.store().ok()?.snapshot())).as_ref()
    }

    fn count(&self, space: Space, ranges: &[KeyRange]) -> Option<EntryCount> {
        self.count_by(space, ranges, probe)
    }

    fn count_by(&self, space: Space, ranges: &[KeyRange], probe: Probe) -> Option<EntryCount> {
        if ranges.len() > RANGES_MAX || self.left.get() < PROBE_ENTRIES_MAX + SEEK_COST * ranges.len() {
            return None;
        }
        let snapshot = self.snapshot()?;
        let (held, mut found, mut scale) = (snapshot.holdings().held, 0, 1);
        for range in ranges {
            // The local shards are a sample of the others.
            let shards = ShardSet::of_range(space, range);
            if !(shards - held).is_empty() {
                scale = shards.len().checked_div((shards & held).len())?;
            }
            let limit = PROBE_ENTRIES_MAX + 1 - found;
            // A list gives what the probe would, so that a plan does not depend on earlier queries.
            let is_whole = space == Space::Index && (shards - held).is_empty();
            if let Some(count) = is_whole.then(|| snapshot.postings().count(range, limit)).flatten() {
                found += count;
            } else {
                found += probe(snapshot, space, &Scan { range: range.clone(), reverse: false, limit })?;
            }
            if found > PROBE_ENTRIES_MAX {
                break;
            }
        }
        self.left.set(self.left.get() - found.min(PROBE_ENTRIES_MAX) - SEEK_COST * ranges.len());
        Some(if found > PROBE_ENTRIES_MAX {
            EntryCount::MoreThan(PROBE_ENTRIES_MAX * scale)
        } else {
            EntryCount::Exactly(found * scale)
        })
    }
}

fn probe(snapshot: &Snapshot, space: Space, scan: &Scan) -> Option<usize> {
    let mut found = 0;
    snapshot.visit_keys(space, scan, snapshot.version(), &mut |_| found += 1).ok()?;
    Some(found)
}

fn probe_into_list(snapshot: &Snapshot, space: Space, scan: &Scan) -> Option<usize> {
    let (lists, at) = (snapshot.postings(), snapshot.version());
    if !snapshot.holdings().is_complete()
        || !matches!(lists.find(&scan.range, at, scan.limit), PostingLookup::Missing(_))
    {
        return probe(snapshot, space, scan);
    }
    let mut list = PostingListBuilder::default();
    let mut is_intact = true;
    let rest =
        snapshot.visit_keys(space, scan, at, &mut |key| is_intact &= list.push(&key[scan.range.start.len()..])).ok()?;
    let found = is_intact.then_some(list.count())?;
    if rest.is_none() {
        lists.add(&scan.range, &Arc::new(list.finish()), at);
    }
    Some(found)
}
