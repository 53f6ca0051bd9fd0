//! Scans of a collection that skip the records whose vectors are too far to pass a filter, or are not null as it demands.
//!
//! Invariant: such a scan yields every record of its range that may match, in the order of the ids.

use super::scan::RowBatch;
use super::vector_bounds::{Extent, FINE_STEPS, VectorBounds};
use super::vector_generation::{Generation, Segment};
use super::{RangeScan, ScanSource, View};
use crate::TransactionError;
use crate::filter::Filter;
use crate::search::vector::Ball;
use std::collections::VecDeque;
use std::sync::Arc;
use vivarium_storage::meter;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, KeyRange, key};

/// Each alternative scans the codes, and has a copy of the changed ids.
const BALLS_MAX: usize = 8;

/// The position of such a scan. It goes through the cache as far as its caller reads.
pub(super) struct NearScan {
    collection: CollectionId,
    generation: Arc<Generation>,
    wanted: Wanted,
    range: KeyRange,
    /// The first part that has not been looked at.
    next_part: usize,
    /// What remains of those before it: ids, and after them perhaps records that are not cached.
    ids: VecDeque<DocumentId>,
    uncached: Option<RangeScan>,
}

enum Wanted {
    /// A matching record has a bound that does not exceed its number.
    Near(Vec<(VectorBounds, f32)>),
    /// The nulls, and these records, which have changed.
    Null(Vec<DocumentId>),
}

impl NearScan {
    /// `None` if the filter demands neither a distance nor a null, or the cache cannot tell.
    pub(super) async fn open(
        view: &mut View<'_>,
        collection: CollectionId,
        range: &KeyRange,
        filter: &Filter,
    ) -> Option<NearScan> {
        let (generation, wanted) = if let Some((path, balls)) = filter.root.balls().filter(|it| it.1.len() <= BALLS_MAX)
        {
            let first = view.vector_bounds((collection, &path), &balls[0].target, Extent::Collection).await?;
            let (generation, mut all) = (first.generation.clone(), Vec::new());
            for ball in &balls[1..] {
                all.push(limited(first.with_target(&ball.target)?, ball));
            }
            all.push(limited(first, balls[0]));
            sometimes("the vector cache serves a bound on the distance");
            (generation, Wanted::Near(all))
        } else {
            // A search for nulls alone is no reason to fill the cache.
            let cache = view.vectors?;
            let field = filter.root.null_fields().into_iter().find(|field| cache.has(collection, &[*field]))?;
            let (generation, changed) = view.cached_vectors((collection, &[field]), Extent::Collection).await?;
            (generation, Wanted::Null(changed))
        };
        let (database, parts) = (view.database, &generation.parts);
        let begun = parts.partition_point(|part| key::document(database, collection, part.start) <= range.start);
        let (range, next_part) = (range.clone(), begun.saturating_sub(1));
        Some(NearScan { collection, generation, wanted, range, next_part, ids: VecDeque::new(), uncached: None })
    }

    /// As [`RangeScan::next_piece`].
    pub(super) async fn next(&mut self, view: &mut View<'_>, limit: usize) -> Result<RowBatch, TransactionError> {
        let (collection, database) = (self.collection, view.database);
        loop {
            while self.ids.len() < limit && self.uncached.is_none() && self.has_parts() {
                let (generation, part) = (&self.generation, self.next_part);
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
        self.next_part < self.generation.parts.len()
    }

    fn add_part(&mut self, database: DatabaseId, part: usize) {
        let Some(segment) = self.generation.parts[part].segment.as_deref() else { return };
        let mut ids = match &self.wanted {
            Wanted::Near(all) => {
                Vec::from_iter(all.iter().flat_map(|(bounds, limit)| near_ids(bounds, (part, segment), *limit)))
            }
            Wanted::Null(changed) => {
                meter::charge(segment.uncoded.len());
                let nulls = segment.uncoded.iter().filter(|(_, bound)| *bound == f32::INFINITY).map(|(id, _)| id);
                nulls.chain(self.generation.within(part, changed)).copied().collect()
            }
        };
        ids.retain(|id| {
            let key = key::document(database, self.collection, *id);
            self.range.start <= key && key < self.range.end
        });
        ids.sort_unstable();
        ids.dedup();
        self.ids.extend(ids);
    }
}

fn limited(bounds: VectorBounds, ball: &Ball) -> (VectorBounds, f32) {
    let limit = bounds.probe.key(ball.distance_max);
    (bounds, limit)
}

/// The records of a part whose bounds are within a limit, or that have changed.
fn near_ids(bounds: &VectorBounds, (part, segment): (usize, &Segment), limit: f32) -> Vec<DocumentId> {
    let mut scanned = Vec::with_capacity(segment.slots());
    let mut ids = bounds.scan(part, segment, &mut scanned).to_vec();
    if mutant("near-scan-skips-changed-records") {
        ids.clear();
    }
    for (slot, _) in scanned.iter().enumerate().filter(|(_, bound)| **bound <= limit) {
        meter::charge(FINE_STEPS);
        ids.extend(bounds.fine(segment, slot).is_none_or(|bound| bound <= limit).then(|| segment.id(slot)));
    }
    ids
}
