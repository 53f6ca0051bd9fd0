//! Fetches candidates and filters them, batch by batch: the loop behind every page, count and aggregate that reads records.
//!
//! Invariant: a batch ends at a number of records or of bytes, so the size of the candidates refuses no operation.

use super::index_ids::CandidateIds;
use super::sort::SortKeys;
use super::top_k::TopK;
use super::{BATCH, Reader};
use crate::filter::Filter;
use crate::query::order::Order;
use crate::query::planner::access_path::AccessPath;
use crate::view::{RangeScan, Record, ScanSource};
use crate::{ApiError, TransactionError};
use std::borrow::Cow;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId};

/// After long documents have ended a batch early, later batches ask for fewer candidates, but not for fewer than this.
const SHORTENED_MIN: usize = 64;

/// Candidates that have yet to be fetched, and the filter that they must pass. They keep their order.
pub(super) struct Fetch<'a> {
    collection: CollectionId,
    filter: Option<&'a Filter>,
    /// All candidates, or those of the last index entries that the scan has returned.
    ids: Cow<'a, [DocumentId]>,
    /// How many of `ids` have been fetched.
    fetched: usize,
    scan: Option<PathScan<'a>>,
    /// The candidates of the next batch. Each batch doubles the size, up to `size_max`.
    size: usize,
    size_max: usize,
}

/// The scan of an access path, and how far it has come.
pub(super) struct PathScan<'a> {
    pub(super) range: RangeScan,
    path: &'a AccessPath,
    /// Whether `EXPLAIN ANALYZE` gets the time of its reads from here, and not from the caller.
    is_timed: bool,
    /// The rows that it has returned, and the id of the last.
    pub(super) rows: usize,
    pub(super) last: Option<DocumentId>,
}

impl<'a> Fetch<'a> {
    /// The records with these ids.
    pub(super) fn of_ids(collection: CollectionId, ids: &'a [DocumentId], filter: Option<&'a Filter>) -> Fetch<'a> {
        Fetch { collection, filter, ids: Cow::Borrowed(ids), fetched: 0, scan: None, size: BATCH, size_max: BATCH }
    }

    /// The records whose ids an access path has collected.
    pub(super) fn of_candidates(path: &'a AccessPath, candidates: CandidateIds) -> Fetch<'a> {
        let filter = path.remaining_filter(candidates.complete);
        Fetch { ids: Cow::Owned(candidates.ids), ..Fetch::of_ids(path.collection, &[], filter) }
    }

    /// The records of all rows in a range of an access path.
    pub(super) fn of_range(path: &'a AccessPath, range: RangeScan) -> Fetch<'a> {
        let scan = PathScan { range, path, is_timed: false, rows: 0, last: None };
        Fetch { scan: Some(scan), ..Fetch::of_ids(path.collection, &[], path.residual.as_ref()) }
    }

    /// Makes its batches double from one size to another.
    pub(super) fn sized(self, size: usize, size_max: usize) -> Fetch<'a> {
        Fetch { size, size_max, ..self }
    }

    /// Makes its scan a step of its own in `EXPLAIN ANALYZE`.
    pub(super) fn timed(self) -> Fetch<'a> {
        Fetch { scan: self.scan.map(|scan| PathScan { is_timed: true, ..scan }), ..self }
    }

    pub(super) fn scan(&self) -> Option<&PathScan<'a>> {
        self.scan.as_ref()
    }
}

impl Reader<'_> {
    /// As [`Fetch::of_range`], without the rows that the vector cache shows not to match.
    pub(super) async fn fetch_range<'p>(&mut self, path: &'p AccessPath, mut range: RangeScan) -> Fetch<'p> {
        range.narrow(&mut self.view, path.residual.as_ref()).await;
        Fetch::of_range(path, range)
    }

    /// The records of an access path that scans its whole collection.
    pub(super) async fn fetch_collection<'p>(&mut self, path: &'p AccessPath) -> Fetch<'p> {
        let range = self.view.full_scan(ScanSource::Collection(path.collection));
        self.fetch_range(path, range).await
    }

    /// The visible, matching records of the next batch, which may be none; `None` after the last batch.
    pub(super) async fn fetch_matching(
        &mut self,
        fetch: &mut Fetch<'_>,
    ) -> Result<Option<Vec<Record>>, TransactionError> {
        let size = fetch.size;
        fetch.size = fetch.size_max.min(2 * size);
        let Some(mut found) = self.fetch_batch(fetch, size).await? else { return Ok(None) };
        if mutant("filtered-batch-loses-last-row") && fetch.scan.is_some() && found.len() == size {
            found.pop();
        }
        self.matching(fetch.filter, found).await.map(Some)
    }

    /// As [`Reader::fetch_matching`], for a caller that keeps only ids between batches. Takes at most `count` of them
    /// from the end of `stack`, the last one first.
    pub(super) async fn fetch_last(
        &mut self,
        collection: CollectionId,
        stack: &mut Vec<DocumentId>,
        filter: Option<&Filter>,
        count: usize,
    ) -> Result<Vec<Record>, TransactionError> {
        let ids = Vec::from_iter(stack.iter().rev().take(count).copied());
        let mut fetch = Fetch::of_ids(collection, &ids, filter).sized(count, count);
        let records = self.fetch_matching(&mut fetch).await?;
        stack.truncate(stack.len() - fetch.fetched);
        Ok(records.unwrap_or_default())
    }

    /// Offers the matching records of the next batch to a top-k sort. Returns false after the last batch.
    pub(super) async fn offer(
        &mut self,
        fetch: &mut Fetch<'_>,
        order: &Order,
        top_k: &mut TopK<'_>,
    ) -> Result<bool, TransactionError> {
        let Some(records) = self.fetch_matching(fetch).await? else { return Ok(false) };
        let keys = self.sort_keys(order, &records).await?;
        self.keep_best(top_k, records, keys)?;
        Ok(true)
    }

    /// Adds records to a top-k sort. If their documents do not fit in memory, it keeps only their ids and sort keys.
    pub(super) fn keep_best(&self, top_k: &mut TopK<'_>, records: Vec<Record>, keys: SortKeys) -> Result<(), ApiError> {
        top_k.add(records, keys);
        if self.memory.check(top_k.bytes()).is_err() {
            top_k.discard_documents();
        }
        self.memory.check(top_k.bytes())
    }

    /// The records that match a filter.
    pub(super) async fn matching(
        &mut self,
        filter: Option<&Filter>,
        mut records: Vec<Record>,
    ) -> Result<Vec<Record>, TransactionError> {
        let Some(filter) = filter.filter(|filter| !filter.is_trivial()) else { return Ok(records) };
        let matches = self.view.matches(filter, &records).await?;
        let mut matches = matches.into_iter();
        records.retain(|_| matches.next().unwrap_or(false));
        Ok(records)
    }

    /// The visible records among at most `size` further candidates; `None` if there are no more candidates.
    async fn fetch_batch(
        &mut self,
        fetch: &mut Fetch<'_>,
        size: usize,
    ) -> Result<Option<Vec<Record>>, TransactionError> {
        if fetch.fetched < fetch.ids.len() {
            self.check_deadline()?;
        } else {
            // Each read of a scan checks the deadline itself.
            let Some(scan) = &mut fetch.scan else { return Ok(None) };
            let began = if scan.is_timed { self.start_step() } else { None };
            let rows = scan.range.next_piece(&mut self.view, size).await?;
            self.record_step(scan.path, rows.len(), began);
            let Some(last) = rows.ids().next_back().transpose()? else { return Ok(None) };
            scan.rows += rows.len();
            scan.last = Some(last);
            if rows.has_documents() {
                return rows.records(&mut self.view).await.map(Some);
            }
            fetch.ids = Cow::Owned(rows.ids().collect::<Result<Vec<DocumentId>, TransactionError>>()?);
            fetch.fetched = 0;
        }
        let ids = &fetch.ids[fetch.fetched..fetch.ids.len().min(fetch.fetched + size)];
        let shows_hidden = mutant("scan-returns-hidden-records") && fetch.scan.is_some();
        let (found, count) = self.view.unless_mutant(shows_hidden).first_visible(fetch.collection, ids).await?;
        if count < ids.len() {
            fetch.size_max = count.max(SHORTENED_MIN);
            fetch.size = fetch.size.min(fetch.size_max);
        }
        fetch.fetched += count;
        Ok(Some(found))
    }
}
