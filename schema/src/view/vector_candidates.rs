//! The records that may be among the nearest, about in the order of their bounds.
//!
//! Invariant: each record in scope is handed out at most once, and all are whose bounds stay within the reach.

use super::View;
use super::vector_bounds::{FINE_STEPS, VectorBounds};
use super::vector_generation::Segment;
use crate::TransactionError;
use vivarium_storage::meter;
use vivarium_storage::{DocumentId, Space, key};

/// The scanned bounds that are refined for each wanted record: enough to find nearly the right ones first.
const REFINED_EACH: usize = 24;
/// The same once a page is full. Nearly all that are within its reach then have to be.
const REFINED_EACH_WITHIN_REACH: usize = 128;
/// The records whose fine codes are loaded from memory side by side.
const REFINED_AT_ONCE: usize = 16;
/// A segment is not scanned for less than this share of its records: looking them up is quicker.
const SCANNED_SHARE_MIN: usize = 12;
/// Bounds that are skipped together if none of them is low enough.
const LANES: usize = 32;

pub(crate) struct VectorCandidates<'b> {
    bounds: &'b VectorBounds,
    /// No record beyond it is wanted.
    distance_max: f64,
    /// For each slot of the scanned segments its bound, or NaN if it is out of scope or has been refined. Four bytes
    /// a record are cheaper than a heap, whose threshold is loose for most of the scan.
    scanned: Vec<f32>,
    /// Each of those segments, after the position of its first slot.
    segments: Vec<(usize, &'b Segment)>,
    /// No scanned bound is within the reach any more.
    is_drained: bool,
    refined: Vec<(f32, DocumentId)>,
    /// The records that have no bound.
    unbounded: Vec<DocumentId>,
}

impl<'b> VectorCandidates<'b> {
    /// Of `scope`, which ascends. Without one, of the collection except what is [not cached](VectorBounds::uncached).
    pub(crate) async fn new(
        view: &mut View<'_>,
        bounds: &'b VectorBounds,
        scope: Option<&[DocumentId]>,
        distance_max: f64,
    ) -> Result<VectorCandidates<'b>, TransactionError> {
        let generation = &*bounds.generation;
        let (scanned, segments, refined, unbounded) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let mut all =
            VectorCandidates { bounds, distance_max, scanned, segments, is_drained: false, refined, unbounded };
        let Some(mut scope) = scope else {
            let records = generation.records();
            view.hold_documents(records * size_of::<f32>()).await?;
            all.scanned.reserve_exact(records);
            view.repeat(generation.parts.len(), |part| all.add_part(part)).await?;
            return Ok(all);
        };
        if !bounds.is_recorded {
            for id in scope {
                view.transaction.depend_on(Space::Document, &key::document(view.database, bounds.collection, *id));
            }
        }
        let mut groups = Vec::new();
        while let Some(first) = scope.first() {
            let part = generation.part_of(*first);
            let (own, rest) = scope.split_at(generation.within(part, scope).len());
            groups.push((part, own));
            scope = rest;
        }
        view.repeat(groups.len(), |at| all.add_listed(groups[at].0, groups[at].1)).await?;
        Ok(all)
    }

    /// The next records, ascending by id: about `count`, or none if a larger count will find some. `None` once all within
    /// `reach` have been handed out. The reach never grows.
    pub(crate) async fn next(
        &mut self,
        view: &mut View<'_>,
        count: usize,
        reach: f64,
    ) -> Result<Option<Vec<DocumentId>>, TransactionError> {
        let limit = self.bounds.probe.key(reach.min(self.distance_max));
        self.refined.retain(|(bound, _)| *bound <= limit);
        if !self.is_drained {
            let wanted = count.saturating_mul(if reach.is_finite() { REFINED_EACH_WITHIN_REACH } else { REFINED_EACH });
            let least = least(&self.scanned, wanted, limit);
            self.is_drained = least.len() < wanted;
            let groups = Vec::from_iter(least.chunks(REFINED_AT_ONCE));
            view.repeat(groups.len(), |at| self.refine(groups[at], limit)).await?;
        }
        let rest = self.refined.len().saturating_sub(count);
        if rest > 0 {
            self.refined.select_nth_unstable_by(rest - 1, |(one, _), (other, _)| other.total_cmp(one));
        }
        let mut ids = std::mem::take(&mut self.unbounded);
        ids.extend(self.refined.drain(rest..).map(|(_, id)| id));
        ids.sort_unstable();
        Ok((!ids.is_empty() || !self.is_drained).then_some(ids))
    }

    fn add_part(&mut self, part: usize) {
        let bounds = self.bounds;
        if let Some(segment) = bounds.generation.parts[part].segment.as_deref() {
            self.segments.push((self.scanned.len(), segment));
            self.unbounded.extend(bounds.scan(part, segment, &mut self.scanned));
        }
    }

    /// Adds some of a part's records, which ascend.
    fn add_listed(&mut self, part: usize, ids: &[DocumentId]) {
        let bounds = self.bounds;
        let Some(segment) = bounds.generation.parts[part].segment.as_deref() else {
            return self.unbounded.extend(ids);
        };
        let changed = bounds.generation.within(part, &bounds.changed);
        let is_current = |id: &DocumentId| changed.binary_search(id).is_err();
        if ids.len() * SCANNED_SHARE_MIN < segment.slots() && !segment.is_coarse() {
            meter::charge(ids.len() * FINE_STEPS);
            let slot_of =
                |id| segment.slot(id).filter(|_| is_current(&id)).inspect(|slot| bounds.prefetch(segment, *slot));
            for (id, slot) in ids.iter().zip(Vec::from_iter(ids.iter().copied().map(slot_of))) {
                match slot.and_then(|slot| bounds.fine(segment, slot)) {
                    Some(bound) => self.refined.push((bound, *id)),
                    None => self.unbounded.push(*id),
                }
            }
            return;
        }
        let (first, mut all, mut row) = (self.scanned.len(), Vec::with_capacity(segment.slots()), 0);
        bounds.scan(part, segment, &mut all);
        self.segments.push((first, segment));
        self.scanned.resize(first + all.len(), f32::NAN);
        for id in ids {
            while segment.ids.get(row).is_some_and(|it| it < id) {
                row += 1;
            }
            let slot = if segment.ids.get(row) == Some(id) { Some(row) } else { segment.slot(*id) };
            match slot.filter(|_| is_current(id)) {
                Some(slot) => self.scanned[first + slot] = all[slot],
                None => self.unbounded.push(*id),
            }
        }
    }

    /// Refines some scanned bounds, each of which comes with its position.
    fn refine(&mut self, scanned: &[(f32, usize)], limit: f32) {
        meter::charge(scanned.len() * FINE_STEPS);
        let slots = Vec::from_iter(scanned.iter().map(|(_, position)| {
            let (first, segment) = self.segments[self.segments.partition_point(|(first, _)| first <= position) - 1];
            self.bounds.prefetch(segment, position - first);
            (segment, position - first)
        }));
        for (&(scanned, position), (segment, slot)) in scanned.iter().zip(slots) {
            self.scanned[position] = f32::NAN;
            let bound = self.bounds.fine(segment, slot).unwrap_or(scanned);
            if bound <= limit {
                self.refined.push((bound, segment.id(slot)));
            }
        }
    }
}

/// The least `count` bounds up to `limit` and perhaps some more, with their positions. If there are fewer, all of them.
fn least(bounds: &[f32], count: usize, mut limit: f32) -> Vec<(f32, usize)> {
    let mut found = Vec::new();
    for (first, lanes) in (0..).step_by(LANES).zip(bounds.chunks(LANES)) {
        if !lanes.iter().fold(false, |any, bound| any | (*bound <= limit)) {
            continue;
        }
        found.extend(lanes.iter().copied().zip(first..).filter(|(bound, _)| *bound <= limit));
        // Pruning takes linear time, so wait until it drops half.
        if found.len() / 2 >= count {
            let (_, last, _) =
                found.select_nth_unstable_by(count - 1, |(one, _): &(f32, usize), (other, _)| one.total_cmp(other));
            limit = last.0.next_down();
            found.truncate(count);
        }
    }
    found
}
