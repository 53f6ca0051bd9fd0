//! Reads a collection as columns, one segment after the other, through the store's cache.
//!
//! Invariant: a segment joins the read set and counts against the limit like a scan of its range, cached or not.

use super::Transaction;
use super::cluster_snapshot::ReadPurpose;
use super::read_budget::{KEYS_AT_ONCE, PIECE_BYTES, ROWS_AT_ONCE};
use crate::Result;
use std::sync::Arc;
use vivarium_storage::document::{IdRange, Projection, Segment, SegmentBuilder};
use vivarium_storage::engine::{ReadAhead, Scan, SegmentLookup};
use vivarium_storage::runtime::{BoxFuture, buggify_setting, mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, Document, DocumentId, FieldId, Space, key};

/// A reader that stops early has still read a whole segment. Its limit must allow so many that this hardly matters.
const SEGMENTS_MIN: u64 = 100;
/// An estimate of a row with its id and a few columns, and of how much larger its stored form may be.
const ROW_BYTES: u64 = 64;
const STORED_FACTOR: u64 = 4;
/// Lookups use segments if they are at least this part of a segment, and one in so many of all records. Building the
/// segments then costs a few times as much as fetching those records once.
const LOOKUPS_SHARE: usize = 16;
const ROWS_FOR_EACH_LOOKUP: u64 = 32;

type Collection = (DatabaseId, CollectionId);

impl Transaction {
    /// The rows of a full segment; `None` if this transaction cannot read segments.
    pub fn segment_rows(&self) -> Option<usize> {
        let rows = self.snapshot.segments().segment_rows();
        let can_read = (self.sees_newest_documents() || !self.is_historical() && mutant("segment-lacks-own-writes"))
            && self.snapshot.segments().bytes_max() > 0
            && self.routed(Space::Document).is_none_or(|reader| reader.uses_caches())
            && self.budget.rows_max() >= SEGMENTS_MIN * rows as u64
            && !buggify_setting("buggify: scans use no columns");
        can_read.then_some(rows)
    }

    /// Whether the segments of so many records are cheaper to read than a whole index. They must stay cached, the store
    /// must be small enough to build them quickly, and their wider read set must not matter.
    pub fn prefers_segments(&self, records: u64) -> bool {
        let usage = self.node.store.usage();
        self.keeps_segments(records) && self.builds_segments_quickly(usage.disk_bytes - usage.journal_bytes)
    }

    /// Whether so many records are worth segments, which stay cached, and whose wider read set does not matter.
    pub fn keeps_segments(&self, records: u64) -> bool {
        let cache = self.snapshot.segments();
        let worthwhile = cache.segment_rows() as u64 / 4..cache.bytes_max() as u64 / ROW_BYTES;
        !self.recording && worthwhile.contains(&records)
    }

    /// Whether segments are quickly built from documents of this total size.
    pub fn builds_segments_quickly(&self, bytes: u64) -> bool {
        bytes <= STORED_FACTOR * self.snapshot.segments().bytes_max() as u64
    }

    /// Whether segments stay cached that hold half of the bytes of documents of this total size.
    pub fn keeps_wide_segments(&self, bytes: u64) -> bool {
        bytes / 2 <= self.snapshot.segments().bytes_max() as u64
    }

    /// The segment that covers the id `from`, with at least the wanted parts. Requires [`Transaction::segment_rows`],
    /// and a collection without sealed documents.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn segment<'f>(
        &'f mut self,
        of: Collection,
        from: DocumentId,
        wanted: Projection<'f>,
        ahead: &'f mut ReadAhead,
    ) -> BoxFuture<'f, Result<Arc<Segment>>> {
        Box::pin(async move {
            let segment = self.covering_segment(of, from, wanted, ahead).await?;
            if self.recording && !mutant("read-ranges-not-checked") {
                self.read_set.range(Space::Document, IdRange { start: from, ..segment.range() }.keys(of));
            }
            self.budget.charge(segment.rows() - segment.rows_before(from)).await?;
            Ok(segment)
        })
    }

    /// Whether so many of a collection's `records` are cheaper to look up in all its segments than to fetch.
    pub fn prefers_segments_for(&self, lookups: usize, records: u64) -> bool {
        let records_max = self.snapshot.segments().bytes_max() as u64 / ROW_BYTES;
        lookups as u64 >= self.lookups_like_segments(records) && records <= records_max
    }

    /// How many lookups among so many records are worth as much as all their segments.
    pub fn lookups_like_segments(&self, records: u64) -> u64 {
        let lookups_min = self.snapshot.segments().segment_rows() / LOOKUPS_SHARE;
        records.div_ceil(ROWS_FOR_EACH_LOOKUP).max(lookups_min as u64)
    }

    /// As [`Transaction::segment`], for a caller that uses only the rows of some ascending ids, none of which is before
    /// `from`. Returns how many of them it covers. Only those join the read set and count against the limit.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn segment_for<'f>(
        &'f mut self,
        of: Collection,
        (from, ids): (DocumentId, &'f [DocumentId]),
        fields: &'f [FieldId],
        ahead: &'f mut ReadAhead,
    ) -> BoxFuture<'f, Result<(Arc<Segment>, usize)>> {
        Box::pin(async move {
            let segment = self.covering_segment(of, from, Projection::with_ids(fields), ahead).await?;
            let covered = ids.partition_point(|id| segment.range().covers(*id));
            if self.recording {
                ids[..covered]
                    .iter()
                    .for_each(|id| self.read_set.key(Space::Document, &key::document(of.0, of.1, *id)));
            }
            self.budget.charge(covered).await?;
            Ok((segment, covered))
        })
    }

    fn covering_segment<'f>(
        &'f mut self,
        of: Collection,
        from: DocumentId,
        wanted: Projection<'f>,
        ahead: &'f mut ReadAhead,
    ) -> BoxFuture<'f, Result<Arc<Segment>>> {
        Box::pin(async move {
            self.node.progress.check_reads()?;
            self.batches += 1;
            let segment = self.current_segment(of, from, wanted, ahead).await?;
            // One that has grown may end before `from`.
            if segment.range().covers(from) {
                return Ok(segment);
            }
            Ok(Arc::new(self.build_segment(of, IdRange { start: from, end: None }, wanted.fields).await?))
        })
    }

    async fn current_segment(
        &mut self,
        of: Collection,
        id: DocumentId,
        wanted: Projection<'_>,
        ahead: &mut ReadAhead,
    ) -> Result<Arc<Segment>> {
        let segment = Arc::new(match self.snapshot.segments().find(of, id, wanted, self.version) {
            SegmentLookup::Cached(segment, stale) if stale.is_empty() => return Ok(segment),
            SegmentLookup::Cached(segment, stale) => {
                sometimes("cached columns are patched");
                self.patch_segment(of, &segment, &stale).await?
            }
            SegmentLookup::Missing(range, fields) => {
                let built = self.build_segment(of, range, &fields).await?;
                ahead.advance(&self.snapshot, of, &built, range);
                // Simulated cores share one thread, on which the scan would end before any worker begins.
                #[cfg(madsim)]
                if built.range().end.is_some() {
                    tokio::task::yield_now().await;
                }
                built
            }
        });
        self.snapshot.segments().add(of, &segment, self.version);
        Ok(segment)
    }

    /// Fetches the documents in pieces, because they may be much larger than their columns.
    async fn patch_segment(&mut self, of: Collection, segment: &Segment, mut stale: &[DocumentId]) -> Result<Segment> {
        let is_routed = self.routed(Space::Document).is_some();
        let mut patch = segment.patch();
        let mut count = if is_routed { KEYS_AT_ONCE } else { 1 };
        while !stale.is_empty() {
            let (ids, rest) = stale.split_at(count.min(stale.len()));
            let keys = Vec::from_iter(ids.iter().map(|id| key::document(of.0, of.1, *id)));
            let cells = self.get_piece(Space::Document, &keys, usize::MAX).await?;
            for (id, cell) in ids.iter().zip(&cells) {
                patch.change(*id, cell.as_ref().map(|cell| Document::trusted(&cell.value)));
            }
            // A piece from replicas costs a round trip, so it grows while the documents are short.
            if is_routed {
                let longest = cells.iter().flatten().map(|cell| cell.value.len()).max().unwrap_or(0);
                count = (PIECE_BYTES / (longest + 1)).clamp(1, 4 * count);
            }
            stale = rest;
            self.budget.charge(0).await?;
        }
        Ok(patch.finish())
    }

    async fn build_segment(&mut self, of: Collection, range: IdRange, fields: &[FieldId]) -> Result<Segment> {
        let rows_max = self.snapshot.segments().segment_rows();
        let mut builder = SegmentBuilder::new(range, fields, rows_max);
        let (mut scan, mut read) = (Scan { range: range.keys(of), reverse: false, limit: 0 }, 0);
        let purpose = Some(ReadPurpose::Columns(fields));
        loop {
            // One more row shows where the next segment begins. Replicas would send rows that long values leave no room
            // for, so pieces grow with the segment.
            scan.limit = (rows_max + 1 - read).min(ROWS_AT_ONCE).min(4 * (read + 4));
            let last = match self.routed(Space::Document) {
                Some(_) => builder.push_rows(self.stored_rows(Space::Document, &scan, purpose).await?, scan.limit),
                None => builder.push_range(&self.snapshot, &scan.range, scan.limit),
            };
            let Some(last) = last.map_err(|error| self.read_error(error))? else { return Ok(builder.finish()) };
            (scan.range.start, read) = (key::successor(&last), read + scan.limit);
            self.budget.charge(0).await?;
        }
    }
}
