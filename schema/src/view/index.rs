//! Batched reads of indexes: by unique key, by range, and by the parent of a relation.
//!
//! Invariant: a read stays inside the index that it names.

use super::scan::ScanSource;
use super::{EntryCount, Statistics, View};
use crate::TransactionError;
use crate::catalog::{AccessOperation, Catalog, Field, FieldKind};
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::key::Direction;
use vivarium_storage::{
    Cell, CollectionId, DatabaseId, DocumentId, IndexId, Key, KeyRange, Space, ValueRef, Version, key,
};

/// Entries that are held in memory at once.
const BATCH_ENTRIES_MAX: usize = 100_000;
/// The minimum entries per range in the first batch.
const RANGE_ENTRIES_MIN: usize = 100;
/// The hidden records that are expected among the first ones of a parent.
const HIDDEN_EXPECTED: usize = 16;

/// An index, or one direction of a relation's links, with the collection that its entries point to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IndexRef {
    pub(crate) id: IndexId,
    pub(crate) target: CollectionId,
}

impl IndexRef {
    pub(crate) fn new(id: IndexId, target: CollectionId) -> IndexRef {
        IndexRef { id, target }
    }

    /// Whether the catalog agrees that the entries point to `target`.
    pub(super) fn is_declared(self, catalog: &Catalog) -> bool {
        catalog.collections.iter().any(|collection| {
            let is_links = |field: &Field| match field.kind {
                FieldKind::ManyToMany { target, links, inverse_links, .. } => {
                    self == IndexRef::new(links, target) || self == IndexRef::new(inverse_links, collection.id)
                }
                _ => false,
            };
            collection.id == self.target && collection.index(self.id).is_some()
                || collection.fields.iter().any(is_links)
        })
    }
}

/// One entry of an index.
pub(crate) struct IndexEntry((Bytes, Cell));

impl IndexEntry {
    /// The index's prefix, then the encoded values.
    pub(crate) fn key(&self) -> &[u8] {
        &self.0.0
    }

    /// The record that it points to.
    pub(crate) fn id(&self) -> Result<DocumentId, TransactionError> {
        entry_id(self.key(), &self.0.1)
    }
}

impl View<'_> {
    /// The record that holds each key of a unique index.
    pub(crate) async fn unique(
        &mut self,
        index: IndexRef,
        keys: &[Key],
    ) -> Result<Vec<Option<DocumentId>>, TransactionError> {
        debug_assert!(index.is_declared(self.catalog), "{index:?} is in the catalog");
        assert!(keys.iter().all(|key| key::index_id(key).is_ok_and(|id| id == index.id)), "keys lie in their index");
        self.transaction.expect_documents(index.id, (self.database, index.target));
        let cells = self.transaction.get_many(Space::Index, keys).await?;
        let holders = cells.into_iter().map(|cell| cell.map(|cell| key::document_id(&cell.value)).transpose());
        let mut found = holders.collect::<Result<Vec<_>, _>>()?;
        if self.screens(index.target).await? {
            let ids: Vec<DocumentId> = found.iter().flatten().copied().collect();
            let passing = self.passing(index.target, &ids).await?;
            found.iter_mut().for_each(|id| *id = id.filter(|id| passing.contains(id)));
        }
        if self.may_hide_keys(index) {
            let ids: Vec<DocumentId> = found.iter().flatten().copied().collect();
            let keyless = Box::pin(self.with_hidden_keys(index, &ids)).await?;
            found.iter_mut().for_each(|id| *id = id.filter(|id| !keyless.contains(id)));
        }
        Ok(found)
    }

    /// The visible record that refers to each parent in a one-to-one relation.
    pub(crate) async fn referrers(
        &mut self,
        index: IndexRef,
        parents: &[DocumentId],
    ) -> Result<Vec<Option<DocumentId>>, TransactionError> {
        let key = |parent: &DocumentId| Key::from(relation_prefix(self.database, index.id, *parent));
        let keys: Vec<Key> = parents.iter().map(key).collect();
        let mut found = self.unique(index, &keys).await?;
        if self.rules_hide(index.target) {
            let ids = found.iter().flatten().copied().collect();
            let visible = self.permitted(index.target, AccessOperation::Read, ids).await?;
            found.iter_mut().for_each(|id| *id = id.filter(|id| visible.binary_search(id).is_ok()));
        }
        Ok(found)
    }

    /// The first `limit` visible records that are related to each parent, in index order.
    pub(crate) async fn relatives(
        &mut self,
        index: IndexRef,
        parents: &[DocumentId],
        limit: usize,
    ) -> Result<Vec<Vec<DocumentId>>, TransactionError> {
        if !self.rules_hide(index.target) {
            return self.first_related(index, parents, limit).await;
        }
        // The first entries are usually visible. Parents that have too few such among them are read to their end.
        let portion = limit.saturating_add(HIDDEN_EXPECTED);
        let mut found = self.first_related(index, parents, portion).await?;
        let mut visible = self.permitted(index.target, AccessOperation::Read, found.concat()).await?;
        let count_visible = |ids: &[DocumentId]| ids.iter().filter(|id| visible.binary_search(id).is_ok()).count();
        let is_short = |at: &usize| found[*at].len() == portion && count_visible(&found[*at]) < limit;
        let short = Vec::from_iter((0..found.len()).filter(is_short));
        if !short.is_empty() {
            let parents = Vec::from_iter(short.iter().map(|at| parents[*at]));
            let whole = self.first_related(index, &parents, usize::MAX).await?;
            visible.extend(self.permitted(index.target, AccessOperation::Read, whole.concat()).await?);
            visible.sort_unstable();
            short.into_iter().zip(whole).for_each(|(at, ids)| found[at] = ids);
        }
        for ids in &mut found {
            ids.retain(|id| visible.binary_search(id).is_ok());
            ids.truncate(limit);
        }
        Ok(found)
    }

    /// The first `limit` records that are related to each parent, in index order. Rules may hide them.
    pub(super) async fn first_related(
        &mut self,
        index: IndexRef,
        parents: &[DocumentId],
        limit: usize,
    ) -> Result<Vec<Vec<DocumentId>>, TransactionError> {
        let ranges = parents.iter().map(|parent| self.relation_range(index, *parent)).collect();
        self.ids_in_ranges(index, ranges, limit).await
    }

    /// Whether a parent has gained or lost related records after a version; `None` if it has more than `limit`.
    pub(crate) async fn relatives_changed(
        &mut self,
        index: IndexRef,
        parent: DocumentId,
        since: Version,
        limit: usize,
    ) -> Result<Option<bool>, TransactionError> {
        let range = self.relation_range(index, parent);
        Ok(self.transaction.has_changed(&range, since, limit).await?)
    }

    /// The ids of the first `each` entries of each range, in index order. Entries take more memory than ids, so long ranges are read in
    /// several batches.
    pub(crate) async fn ids_in_ranges(
        &mut self,
        index: IndexRef,
        ranges: Vec<KeyRange>,
        each: usize,
    ) -> Result<Vec<Vec<DocumentId>>, TransactionError> {
        let mut scans = Vec::from_iter(ranges.into_iter().map(|range| Scan { range, reverse: false, limit: 0 }));
        self.next_ids(index, &mut scans, each).await
    }

    /// As [`View::ids_in_ranges`]. Each scan then has the rest of its range.
    pub(super) async fn next_ids(
        &mut self,
        index: IndexRef,
        scans: &mut [Scan],
        each: usize,
    ) -> Result<Vec<Vec<DocumentId>>, TransactionError> {
        let limit = (BATCH_ENTRIES_MAX / scans.len().max(1)).max(RANGE_ENTRIES_MIN).min(each);
        scans.iter_mut().for_each(|scan| scan.limit = limit);
        let first = self.next_entries(index, scans).await?;
        let mut found = Vec::with_capacity(scans.len());
        let mut held = 0;
        for (mut entries, scan) in first.into_iter().zip(scans) {
            let mut ids = Vec::with_capacity(entries.len());
            loop {
                self.hold_bytes(&mut held, entries.len() * size_of::<DocumentId>()).await?;
                for entry in &entries {
                    ids.push(entry.id()?);
                }
                if scan.range.is_empty() || ids.len() >= each {
                    break;
                }
                scan.limit = BATCH_ENTRIES_MAX.min(each - ids.len());
                entries = self.next_entries(index, std::slice::from_mut(scan)).await?.pop().unwrap_or_default();
            }
            found.push(ids);
        }
        Ok(found)
    }

    /// The entries of several ranges of one index.
    pub(crate) async fn entries(
        &mut self,
        index: IndexRef,
        scans: &[Scan],
    ) -> Result<Vec<Vec<IndexEntry>>, TransactionError> {
        self.assert_within(ScanSource::Index(index), scans.iter().map(|scan| &scan.range));
        let found = self.rows(index, scans).await?;
        Ok(found.into_iter().map(|rows| rows.into_iter().map(IndexEntry).collect()).collect())
    }

    /// The cursor over many ranges of one index: reads the next entries of each scan in one batch, and leaves the scan
    /// with the rest of its range, which is empty at the end.
    pub(crate) async fn next_entries(
        &mut self,
        index: IndexRef,
        scans: &mut [Scan],
    ) -> Result<Vec<Vec<IndexEntry>>, TransactionError> {
        self.assert_within(ScanSource::Index(index), scans.iter().map(|scan| &scan.range));
        let found = self.rows(index, scans).await?;
        for (scan, rows) in scans.iter_mut().zip(&found) {
            #[expect(clippy::disallowed_methods, reason = "this is the cursor")]
            scan.advance_over(rows);
        }
        Ok(found.into_iter().map(|rows| rows.into_iter().map(IndexEntry).collect()).collect())
    }

    /// For a planted bug: whether a range has no entry, by a look that the transaction does not record.
    pub(crate) fn seems_empty(&self, range: &KeyRange) -> bool {
        Statistics::of(self.node).entries(std::slice::from_ref(range)) == Some(EntryCount::Exactly(0))
    }

    pub(super) fn relation_range(&self, index: IndexRef, parent: DocumentId) -> KeyRange {
        KeyRange::prefix(&relation_prefix(self.database, index.id, parent))
    }
}

/// The prefix of a parent's entries in an index over references or links.
pub(crate) fn relation_prefix(database: DatabaseId, index: IndexId, parent: DocumentId) -> Vec<u8> {
    let mut prefix = key::index(database, index);
    key::encode(ValueRef::Uuid(parent), Direction::Ascending, &mut prefix);
    prefix
}

/// Unique entries have the record's id in their value, others at the end of their key.
pub(super) fn entry_id(key: &[u8], cell: &Cell) -> Result<DocumentId, TransactionError> {
    Ok(key::document_id(if cell.value.is_empty() { key } else { &cell.value })?)
}
