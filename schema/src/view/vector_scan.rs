//! Scans of a collection that skip the records whose vectors are too far to pass a filter.
//!
//! Invariant: such a scan yields every record of its range that may match, in the order of the ids.

use super::scan::RowBatch;
use super::vector_bounds::{Extent, FINE_STEPS, VectorBounds};
use super::{RangeScan, ScanSource, View};
use crate::TransactionError;
use crate::filter::Filter;
use std::collections::VecDeque;
use vivarium_storage::meter;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, KeyRange, key};

/// The position of such a scan. It goes through the cache as far as its caller reads.
pub(super) struct NearScan {
    bounds: VectorBounds,
    /// No bound of a matching record exceeds it.
    limit: f32,
    range: KeyRange,
    /// The first part that has not been looked at.
    next_part: usize,
    /// What remains of those before it: ids, and after them perhaps records that are not cached.
    ids: VecDeque<DocumentId>,
    uncached: Option<RangeScan>,
}

impl NearScan {
    /// `None` if the filter bounds no distance, or the cache cannot tell.
    pub(super) async fn open(
        view: &mut View<'_>,
        collection: CollectionId,
        range: &KeyRange,
        filter: &Filter,
    ) -> Option<NearScan> {
        let (path, ball) = filter.root.ball()?;
        let bounds = view.vector_bounds((collection, &path), &ball.target, Extent::Collection).await?;
        sometimes("the vector cache serves a bound on the distance");
        let (limit, database) = (bounds.probe.key(ball.distance_max), view.database);
        let parts = &bounds.generation.parts;
        let begun = parts.partition_point(|part| key::document(database, collection, part.start) <= range.start);
        let (range, next_part) = (range.clone(), begun.saturating_sub(1));
        Some(NearScan { bounds, limit, range, next_part, ids: VecDeque::new(), uncached: None })
    }

    /// As [`RangeScan::next_piece`].
    pub(super) async fn next(&mut self, view: &mut View<'_>, limit: usize) -> Result<RowBatch, TransactionError> {
        let (collection, database) = (self.bounds.collection, view.database);
        loop {
            while self.ids.len() < limit && self.uncached.is_none() && self.has_parts() {
                let (generation, part) = (&self.bounds.generation, self.next_part);
                if generation.parts[part].segment.is_some() {
                    view.compute(|| self.add_part(database, part))?;
                    view.pause().await?;
                } else {
                    let own = view.documents_between(collection, generation.parts[part].start, generation.end_of(part));
                    let (start, end) = (own.start.max(self.range.start.clone()), own.end.min(self.range.end.clone()));
                    self.uncached = Some(view.scan(ScanSource::Collection(collection), KeyRange { start, end }, false));
                }
                self.next_part += 1;
            }
            let Some(scan) = self.uncached.as_mut().filter(|_| self.ids.is_empty()) else {
                let count = limit.min(self.ids.len());
                return Ok(RowBatch::of_ids(collection, self.ids.drain(..count).collect()));
            };
            let rows = scan.next_rows(view, limit).await?;
            if !rows.is_empty() {
                return Ok(rows);
            }
            self.uncached = None;
        }
    }

    fn has_parts(&self) -> bool {
        self.next_part < self.bounds.generation.parts.len()
    }

    fn add_part(&mut self, database: DatabaseId, part: usize) {
        let NearScan { bounds, limit, range, .. } = &*self;
        let Some(segment) = bounds.generation.parts[part].segment.as_deref() else { return };
        let mut scanned = Vec::with_capacity(segment.slots());
        let mut ids = bounds.scan(part, segment, &mut scanned).to_vec();
        if mutant("near-scan-skips-changed-records") {
            ids.clear();
        }
        for (slot, _) in scanned.iter().enumerate().filter(|(_, bound)| *bound <= limit) {
            meter::charge(FINE_STEPS);
            ids.extend(bounds.fine(segment, slot).is_none_or(|bound| bound <= *limit).then(|| segment.id(slot)));
        }
        ids.retain(|id| {
            let key = key::document(database, bounds.collection, *id);
            range.start <= key && key < range.end
        });
        ids.sort_unstable();
        self.ids.extend(ids);
    }
}
