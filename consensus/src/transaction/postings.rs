//! Reads ranges of an index as posting lists, through the store's cache.
//!
//! Invariant: a list joins the read set and counts against the limit like the scan that it replaces, cached or not.

use super::Transaction;
use super::cluster_snapshot::Rows;
use super::read_budget::{ROWS_AT_ONCE, SCANS_AT_ONCE};
use crate::Result;
use std::sync::Arc;
use vivarium_storage::engine::{PostingList, PostingListBuilder, PostingLookup, Scan};
use vivarium_storage::runtime::{BoxFuture, buggify_setting, mutant, sometimes};
use vivarium_storage::{Key, KeyRange, Space};

/// What a list is worth to a reader, in entries: so many for each that it needs, and about two probes of the planner.
const CREDIT_FACTOR: usize = 4;
const CREDIT_MIN: usize = 1_024;

impl Transaction {
    /// The list of each range, of which the caller needs at most `most` entries; `None` where it must scan. The ranges
    /// are those of prefixes, in an index whose keys end with ids and that has no links.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn posting_lists<'f>(
        &'f mut self,
        ranges: &'f [KeyRange],
        most: usize,
    ) -> BoxFuture<'f, Result<Vec<Option<Arc<PostingList>>>>> {
        Box::pin(async move {
            let mut lists = Vec::with_capacity(ranges.len());
            for ranges in ranges.chunks(SCANS_AT_ONCE) {
                lists.append(&mut self.current_lists(ranges, most).await?);
            }
            for (range, _) in ranges.iter().zip(&lists).filter(|(_, list)| list.is_some()) {
                self.record_list(range);
            }
            Ok(lists)
        })
    }

    /// As [`Transaction::posting_lists`] for one range, in which the caller looks up `count` records. Only `span` joins
    /// the read set, which has all entries that those may have.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn posting_list_for<'f>(
        &'f mut self,
        range: &'f KeyRange,
        span: &'f KeyRange,
        count: usize,
    ) -> BoxFuture<'f, Result<Option<Arc<PostingList>>>> {
        Box::pin(async move {
            let list = self.current_lists(std::slice::from_ref(range), count).await?.pop().flatten();
            Ok(list.inspect(|_| self.record_list(span)))
        })
    }

    fn record_list(&mut self, range: &KeyRange) {
        if self.recording && !mutant("read-ranges-not-checked") {
            self.read_set.range(Space::Index, range.clone());
        }
    }

    fn reads_lists(&self) -> bool {
        !self.is_historical()
            && (self.writes.is_untouched(Space::Index) || mutant("posting-list-lacks-own-writes"))
            && self.routed(Space::Index).is_none_or(|reader| reader.uses_caches())
            && !buggify_setting("buggify: searches use no posting lists")
    }

    async fn current_lists(&mut self, ranges: &[KeyRange], most: usize) -> Result<Vec<Option<Arc<PostingList>>>> {
        if !self.reads_lists() {
            return Ok(vec![None; ranges.len()]);
        }
        self.node.progress.check_reads()?;
        let (snapshot, at) = (self.snapshot.clone(), self.version.min(self.snapshot.version()));
        let rows_max = usize::try_from(self.budget.rows_max()).unwrap_or(usize::MAX);
        let credit = most.saturating_mul(CREDIT_FACTOR).saturating_add(CREDIT_MIN).min(rows_max);
        let lookups = Vec::from_iter(ranges.iter().map(|range| snapshot.postings().find(range, at, credit)));
        self.batches += u64::from(lookups.iter().any(|lookup| !matches!(lookup, PostingLookup::Unavailable)));
        // Most lists end within their first piece, and those of all ranges are one batch.
        let missing = ranges.iter().zip(&lookups).filter(|(_, lookup)| matches!(lookup, PostingLookup::Missing(_)));
        let limit = ROWS_AT_ONCE.min(SCANS_AT_ONCE * SCANS_AT_ONCE / missing.clone().count().max(1));
        let scans = Vec::from_iter(missing.map(|(range, _)| Scan { range: range.clone(), reverse: false, limit }));
        let pieces = self.stored_entries(&scans).await?;
        let (mut pieces, mut lists) = (scans.into_iter().zip(pieces), Vec::with_capacity(ranges.len()));
        for (range, lookup) in ranges.iter().zip(lookups) {
            let (list, is_new) = match lookup {
                PostingLookup::Unavailable => (None, false),
                PostingLookup::Cached(list, stale) if stale.is_empty() => {
                    sometimes("a posting list is answered from the cache");
                    (Some(list), false)
                }
                PostingLookup::Cached(list, stale) => (self.patch_list(range, &list, &stale).await?, true),
                PostingLookup::Missing(entries_max) => {
                    let (scan, rows) = pieces.next().expect("each missing list has a first piece");
                    (self.build_list(range, (scan, rows), entries_max).await?, true)
                }
            };
            if let Some(list) = &list {
                if is_new {
                    snapshot.postings().add(range, list, at);
                }
                self.budget.charge(list.count().min(most)).await?;
            }
            lists.push(list);
        }
        Ok(lists)
    }

    async fn patch_list(
        &mut self,
        range: &KeyRange,
        list: &PostingList,
        stale: &[Key],
    ) -> Result<Option<Arc<PostingList>>> {
        sometimes("a cached posting list is patched");
        let mut changes = Vec::with_capacity(stale.len());
        for keys in stale.chunks(self.keys_at_once(Space::Index)) {
            let cells = self.get_piece(Space::Index, keys, usize::MAX).await?;
            changes.extend(keys.iter().zip(cells).map(|(key, cell)| (&key[range.start.len()..], cell.is_some())));
            self.budget.charge(0).await?;
        }
        Ok(list.patched(&changes).map(Arc::new))
    }

    /// Continues after the first piece. `None` if there are too many entries, or a damaged one, which a scan reports.
    async fn build_list(
        &mut self,
        range: &KeyRange,
        (mut scan, mut rows): (Scan, Rows),
        entries_max: usize,
    ) -> Result<Option<Arc<PostingList>>> {
        let mut builder = PostingListBuilder::default();
        while rows.iter().all(|(key, _)| builder.push(&key[range.start.len()..])) {
            let Some((last, _)) = rows.last().filter(|_| rows.len() == scan.limit) else {
                return Ok(Some(Arc::new(builder.finish())));
            };
            if builder.count() > entries_max {
                break;
            }
            scan.advance_past(last);
            scan.limit = ROWS_AT_ONCE;
            self.budget.charge(0).await?;
            rows = self.stored_entries(std::slice::from_ref(&scan)).await?.pop().unwrap_or_default();
        }
        self.snapshot.postings().note_too_long(range, entries_max);
        Ok(None)
    }

    async fn stored_entries(&self, scans: &[Scan]) -> Result<Vec<Rows>> {
        match self.routed(Space::Index) {
            _ if scans.is_empty() => Ok(Vec::new()),
            Some(reader) => reader.scan_many(Space::Index, scans).await.map_err(|error| self.routed_error(error)),
            None => self.snapshot.scan_many(Space::Index, scans, self.version).map_err(|error| self.read_error(error)),
        }
    }
}
