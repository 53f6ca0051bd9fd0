//! Range scans: one range of an index or a collection, read batch by batch in one direction.

use super::View;
use super::index::{IndexEntry, IndexRef, entry_id};
use super::record::Record;
use super::vector_scan::NearScan;
use crate::TransactionError;
use crate::filter::Filter;
use vivarium_consensus::RangeCursor;
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, DocumentId, KeyRange, Space, key};

/// Rows that one batch skips or counts.
const SKIP_BATCH: usize = 10_000;

/// What a scan reads.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScanSource {
    Collection(CollectionId),
    Index(IndexRef),
}

/// A scan in progress.
pub(crate) struct RangeScan {
    source: ScanSource,
    cursor: RangeCursor,
    /// See [`RangeScan::narrow`].
    near: Option<Box<NearScan>>,
}

/// Rows of a scan. Their documents are only accessible as records.
pub(crate) struct RowBatch {
    source: ScanSource,
    rows: Vec<(Bytes, Cell)>,
    /// In place of rows: the ids of records that may exist.
    ids: Vec<DocumentId>,
}

impl View<'_> {
    /// Opens a scan of `range`, which must lie within `source`.
    pub(crate) fn scan(&self, source: ScanSource, range: KeyRange, reverse: bool) -> RangeScan {
        self.assert_within(source, [&range].into_iter());
        RangeScan { source, cursor: source.cursor(range, reverse), near: None }
    }

    /// Opens an ascending scan of a whole index or collection.
    pub(crate) fn full_scan(&self, source: ScanSource) -> RangeScan {
        RangeScan { source, cursor: RangeCursor::new(source.space(), source.range(self.database)), near: None }
    }

    /// Continues a scan of [`View::entries`] after its last entry.
    pub(crate) fn scan_after(&self, index: IndexRef, scan: &Scan, last: &IndexEntry) -> RangeScan {
        let mut rest = self.scan(ScanSource::Index(index), scan.range.clone(), scan.reverse);
        rest.skip_through(last.key());
        rest
    }

    pub(super) fn assert_within<'r>(&self, source: ScanSource, mut ranges: impl Iterator<Item = &'r KeyRange>) {
        if let ScanSource::Index(index) = source {
            debug_assert!(index.is_declared(self.catalog), "{index:?} is in the catalog");
        }
        let all = source.range(self.database);
        let is_within = |range: &KeyRange| all.start <= range.start && range.end <= all.end || range.is_empty();
        assert!(ranges.all(is_within), "a scan stays within {source:?}");
    }
}

impl ScanSource {
    pub(super) fn collection(self) -> CollectionId {
        match self {
            ScanSource::Collection(collection) => collection,
            ScanSource::Index(index) => index.target,
        }
    }

    /// The id of a row's record.
    pub(super) fn id(self, key: &[u8], cell: &Cell) -> Result<DocumentId, TransactionError> {
        match self {
            ScanSource::Collection(_) => Ok(key::document_id(key)?),
            ScanSource::Index(_) => entry_id(key, cell),
        }
    }

    pub(super) fn space(self) -> Space {
        match self {
            ScanSource::Collection(_) => Space::Document,
            ScanSource::Index(_) => Space::Index,
        }
    }

    pub(super) fn cursor(self, range: KeyRange, reverse: bool) -> RangeCursor {
        let cursor = RangeCursor::new(self.space(), range);
        if reverse { cursor.descending() } else { cursor }
    }

    fn range(self, database: DatabaseId) -> KeyRange {
        match self {
            ScanSource::Collection(collection) => key::documents(database, collection),
            ScanSource::Index(index) => KeyRange::prefix(&key::index(database, index.id)),
        }
    }
}

impl RangeScan {
    /// The next rows, at most `limit`; none at the end.
    pub(crate) async fn next(&mut self, view: &mut View<'_>, limit: usize) -> Result<RowBatch, TransactionError> {
        let mut batch = self.next_rows(view, limit).await?;
        while !self.has_ended() && batch.len() < limit {
            view.hold_documents(batch.rows.iter().map(|(_, cell)| cell.value.len()).sum()).await?;
            let left = limit - batch.len();
            batch.rows.extend(Box::pin(self.next_rows(view, left)).await?.rows);
        }
        Ok(batch)
    }

    /// As [`RangeScan::next`], for a caller that reads on: long documents make the rows fewer.
    pub(crate) async fn next_piece(&mut self, view: &mut View<'_>, limit: usize) -> Result<RowBatch, TransactionError> {
        match &mut self.near {
            Some(near) => Box::pin(near.next(view, limit)).await,
            None => self.next_rows(view, limit).await,
        }
    }

    /// Lets an ascending scan of a collection skip the records whose vectors are too far for a filter, or not null
    /// as it demands. It is then read only by [`RangeScan::next_piece`].
    pub(crate) async fn narrow(&mut self, view: &mut View<'_>, filter: Option<&Filter>) {
        if let (ScanSource::Collection(collection), false) = (self.source, self.cursor.is_descending())
            && let Some(rest) = self.cursor.rest()
            && let Some(filter) =
                filter.filter(|filter| filter.root.has_ball() || !filter.root.null_fields().is_empty())
        {
            self.near = Box::pin(NearScan::open(view, collection, rest, filter)).await.map(Box::new);
        }
    }

    /// As [`RangeScan::next_piece`], with every row of the range.
    pub(super) async fn next_rows(&mut self, view: &mut View<'_>, limit: usize) -> Result<RowBatch, TransactionError> {
        let source = self.source;
        if self.has_ended() || limit == 0 {
            return Ok(RowBatch { source, rows: Vec::new(), ids: Vec::new() });
        }
        let rows = if view.screens(source.collection()).await? {
            Box::pin(view.screened_rows(source, &mut self.cursor, limit)).await?
        } else {
            self.cursor.next(view.transaction, limit).await?.unwrap_or_default()
        };
        Ok(RowBatch { source, rows, ids: Vec::new() })
    }

    /// Calls `visit` with the keys of the next rows, at most `limit`, without copying them.
    pub(crate) async fn visit_keys(
        &mut self,
        view: &mut View<'_>,
        limit: usize,
        visit: &mut (impl FnMut(&[u8]) + Send),
    ) -> Result<(), TransactionError> {
        if view.screens(self.source.collection()).await? {
            Box::pin(self.next(view, limit)).await?.rows.iter().for_each(|(key, _)| visit(key));
            return Ok(());
        }
        Ok(self.cursor.visit_keys(view.transaction, limit, visit).await?)
    }

    /// Skips the rows up to and including a key, without reading them.
    pub(crate) fn skip_through(&mut self, key: &[u8]) {
        self.cursor.skip_through(key);
    }

    /// Skips up to `count` rows and returns how many there were.
    pub(crate) async fn skip(&mut self, view: &mut View<'_>, count: usize) -> Result<usize, TransactionError> {
        let mut skipped = 0;
        while skipped < count && !self.has_ended() {
            self.visit_keys(view, (count - skipped).min(SKIP_BATCH), &mut |_| skipped += 1).await?;
        }
        Ok(skipped)
    }

    /// Counts the remaining rows.
    pub(crate) async fn count(mut self, view: &mut View<'_>) -> Result<u64, TransactionError> {
        Ok(self.skip(view, usize::MAX).await? as u64)
    }

    /// Whether it has yet to read the rest of a collection, in the order of the ids.
    pub(crate) fn reads_collection_to_its_end(&self, view: &View<'_>) -> bool {
        let is_forward = matches!(self.source, ScanSource::Collection(_)) && !self.cursor.is_descending();
        let reaches_end = |rest: &KeyRange| rest.end == self.source.range(view.database).end;
        is_forward && self.near.is_none() && self.cursor.rest().is_some_and(reaches_end)
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.cursor.has_ended()
    }
}

impl RowBatch {
    pub(super) fn of_ids(collection: CollectionId, ids: Vec<DocumentId>) -> RowBatch {
        RowBatch { source: ScanSource::Collection(collection), rows: Vec::new(), ids }
    }

    pub(crate) fn len(&self) -> usize {
        self.rows.len() + self.ids.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether [`RowBatch::records`] has no documents to fetch.
    pub(crate) fn has_documents(&self) -> bool {
        matches!(self.source, ScanSource::Collection(_)) && self.ids.is_empty()
    }

    pub(crate) fn truncate(&mut self, len: usize) {
        self.rows.truncate(len);
        self.ids.truncate(len);
    }

    /// The id of each row's record.
    pub(crate) fn ids(&self) -> impl DoubleEndedIterator<Item = Result<DocumentId, TransactionError>> {
        self.rows.iter().map(|(key, cell)| self.source.id(key, cell)).chain(self.ids.iter().copied().map(Ok))
    }

    /// The rows' records. Those of index entries are fetched in one batch.
    pub(crate) async fn records(self, view: &mut View<'_>) -> Result<Vec<Record>, TransactionError> {
        match self.source {
            ScanSource::Collection(collection) if self.ids.is_empty() => {
                let mut stored = Vec::with_capacity(self.rows.len());
                for (key, cell) in self.rows {
                    // The store validates documents that are read by key, but not those of a scan.
                    Document::open(&cell.value)?;
                    stored.push((key::document_id(&key)?, cell));
                }
                let collection = view.collection(collection);
                view.unless_mutant(mutant("scan-returns-hidden-records")).admit(collection, stored).await
            }
            ScanSource::Collection(collection) | ScanSource::Index(IndexRef { target: collection, .. }) => {
                let ids = self.ids().collect::<Result<Vec<_>, TransactionError>>()?;
                view.unless_mutant(mutant("scan-returns-hidden-records")).visible(collection, &ids).await
            }
        }
    }
}
