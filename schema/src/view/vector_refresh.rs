//! Reads the next generation of a field's codes, within the budget.
//!
//! Invariant: a lack of memory first costs the fine codes, segment by segment, and then whole segments. Each refresh
//! takes back what has room again.

use super::vector_generation::{Basis, Draft, Generation, Part, Segment};
use super::{ScanSource, View};
use crate::TransactionError;
use crate::field_path::value_at;
use crate::memory::{MemoryBudget, Reservation};
use crate::search::code::Sample;
use std::sync::Arc;
use vivarium_storage::runtime::{buggify, buggify_setting, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, ValueRef};

/// A changed record has its whole segment copied, and a scan is no faster with longer ones.
const SEGMENT_RECORDS_MAX: usize = 256;
/// A centre is the mean of the first so many vectors.
const SAMPLE_MAX: usize = 16_384;
/// A centre of fewer is taken anew whenever the vectors have grown by this factor.
const SAMPLE_MIN: usize = 1_024;
const SAMPLE_GROWTH: usize = 4;
/// A fill leaves this share of the budget free, for the copies of changed segments.
const HEADROOM_SHARE: usize = 16;
/// Or this share of its own field, if that is less. So a small field finds room beside one that takes all it can.
const OWN_HEADROOM_SHARE: usize = 4;

/// A field, and the budget for its codes.
#[derive(Clone, Copy)]
pub(super) struct Refresh<'r> {
    pub(super) collection: CollectionId,
    pub(super) path: &'r [FieldId],
    pub(super) memory: &'r MemoryBudget,
}

/// The parts of a generation so far.
struct Builder<'r> {
    of: Refresh<'r>,
    basis: Arc<Basis>,
    parts: Vec<Part>,
    /// The segments that may still have fine codes to give up.
    spare: Vec<Arc<Segment>>,
    /// A fill has found no room, so no other is tried.
    is_full: bool,
}

impl Refresh<'_> {
    /// Reads all records. `None` if the budget has no room for a frame.
    pub(super) async fn fill(self, view: &mut View<'_>) -> Result<Option<Generation>, TransactionError> {
        let Some(basis) = self.basis(view).await? else { return Ok(None) };
        let parts = vec![Part { start: DocumentId::MIN, segment: None }];
        self.build(view, &Generation { version: view.version(), basis: Arc::new(basis), parts }, &[]).await.map(Some)
    }

    /// Reads the records that have changed since `base`, which ascend, and those that it lacks.
    pub(super) async fn patch(
        self,
        view: &mut View<'_>,
        base: &Generation,
        changed: &[DocumentId],
    ) -> Result<Option<Generation>, TransactionError> {
        let (next, sampled) = (self.build(view, base, changed).await?, base.basis.sampled);
        let vectors = |it: &Arc<Segment>| it.ids.len() + it.uncoded.iter().filter(|(_, bound)| *bound < 0.0).count();
        if sampled >= SAMPLE_MIN || next.segments().map(vectors).sum::<usize>() <= SAMPLE_GROWTH * sampled {
            return Ok(Some(next));
        }
        drop(next);
        self.fill(view).await
    }

    async fn basis(self, view: &mut View<'_>) -> Result<Option<Basis>, TransactionError> {
        let field = view.collection(self.collection).field_at(view.catalog, self.path);
        let (mut sample, mut sampled) = (Sample::new(field.and_then(|field| field.vector)), 0);
        let mut scan = view.full_scan(ScanSource::Collection(self.collection));
        while !scan.has_ended() && sampled < SAMPLE_MAX {
            for record in scan.next(view, SEGMENT_RECORDS_MAX).await?.records(view).await? {
                if let ValueRef::Bytes(vector) = value_at(record.document(), self.path) {
                    sample.add(vector);
                    sampled += 1;
                }
            }
            tokio::task::yield_now().await;
        }
        let (frame, mut memory) = (sample.into_frame(), self.memory.reserve());
        Ok(memory.resize(frame.heap_bytes()).is_ok().then_some(Basis { frame, sampled, _memory: memory }))
    }

    async fn build(
        self,
        view: &mut View<'_>,
        base: &Generation,
        changed: &[DocumentId],
    ) -> Result<Generation, TransactionError> {
        let (parts, spare) = (Vec::with_capacity(base.parts.len()), Vec::from_iter(base.segments().cloned()));
        let mut builder = Builder { of: self, basis: base.basis.clone(), parts, spare, is_full: false };
        for (at, Part { start, segment }) in base.parts.iter().enumerate() {
            // With twice the headroom, so that a refresh does not refine what the next one coarsens.
            let has_room = || !builder.is_full && self.memory.shortage(2 * self.headroom()).is_none();
            let kept = segment.as_ref().filter(|segment| !(segment.is_coarse() && has_room()));
            match (kept, base.within(at, changed)) {
                (Some(segment), []) => builder.parts.push(Part { start: *start, segment: Some(segment.clone()) }),
                (Some(segment), changed) => builder.patch(view, *start, segment, changed).await?,
                (None, _) => builder.fill(view, base, at).await?,
            }
        }
        Ok(Generation { version: view.version(), basis: builder.basis, parts: builder.parts })
    }

    fn headroom(self) -> usize {
        self.memory.bytes_max() / HEADROOM_SHARE
    }
}

impl Builder<'_> {
    /// Adds a part of `base` from its records, as far as there is room.
    async fn fill(&mut self, view: &mut View<'_>, base: &Generation, part: usize) -> Result<(), TransactionError> {
        let (mut scan, mut start) = (view.scan_part(self.of.collection, base, part), Some(base.parts[part].start));
        if self.is_full {
            self.push_uncached(base.parts[part].start);
        }
        while !self.is_full && !scan.has_ended() {
            let records = scan.next(view, segment_records_max()).await?.records(view).await?;
            let Some(start) = start.take().or(records.first().map(|record| record.id)) else { continue };
            let mut draft = Draft::new(&self.basis.frame, records.len());
            for record in &records {
                draft.push(&self.basis.frame, record.id, value_at(record.document(), self.of.path));
            }
            let own = base.parts.len().max(self.parts.len()) * draft.bytes() / OWN_HEADROOM_SHARE;
            self.is_full = !self.push(start, draft, self.of.headroom().min(own));
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Adds a copy of a segment with some records read anew. If it grows too long, it becomes several of one size.
    async fn patch(
        &mut self,
        view: &mut View<'_>,
        start: DocumentId,
        old: &Segment,
        changed: &[DocumentId],
    ) -> Result<(), TransactionError> {
        sometimes("a segment of vectors is patched");
        let mut ids = Vec::from_iter((0..old.slots()).map(|slot| old.id(slot)).chain(changed.iter().copied()));
        ids.sort();
        ids.dedup();
        let size = ids.len().div_ceil(ids.len().div_ceil(segment_records_max()));
        let is_changed = |id: &DocumentId| {
            changed.binary_search(id).is_ok() && !(mutant("vector-patch-keeps-old-codes") && old.slot(*id).is_some())
        };
        for (at, ids) in ids.chunks(size).enumerate() {
            let wanted = Vec::from_iter(ids.iter().copied().filter(is_changed));
            let mut records = view.visible(self.of.collection, &wanted).await?.into_iter().peekable();
            let (frame, mut draft) = (&self.basis.frame, Draft::new(&self.basis.frame, ids.len()));
            for id in ids {
                if !is_changed(id) {
                    draft.push_from(frame, *id, old);
                } else if let Some(record) = records.next_if(|record| record.id == *id) {
                    draft.push(frame, *id, value_at(record.document(), self.of.path));
                }
            }
            self.push(if at == 0 { start } else { ids[0] }, draft, 0);
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Adds a part. False if it is not cached, because that would leave the budget less than `headroom`.
    fn push(&mut self, start: DocumentId, mut draft: Draft, headroom: usize) -> bool {
        // The part before it takes its range.
        if draft.is_empty() && !self.parts.is_empty() {
            return true;
        }
        let Some(memory) = self.make_room(&mut draft, headroom) else {
            self.push_uncached(start);
            return false;
        };
        let segment = Arc::new(draft.finish(memory));
        self.spare.push(segment.clone());
        self.parts.push(Part { start, segment: Some(segment) });
        true
    }

    fn push_uncached(&mut self, start: DocumentId) {
        if self.parts.last().is_none_or(|last| last.segment.is_some()) {
            self.parts.push(Part { start, segment: None });
        }
    }

    /// The memory for a draft, for which it and then other segments may become coarse.
    fn make_room(&mut self, draft: &mut Draft, headroom: usize) -> Option<Reservation> {
        if buggify("buggify: the vector cache has no room for a segment") {
            return None;
        }
        if buggify("buggify: the vector cache has no room for fine codes") {
            draft.codes.coarsen();
        }
        loop {
            let mut memory = self.of.memory.reserve();
            if memory.resize(draft.bytes() + headroom).is_ok() {
                memory.set(draft.bytes());
                return Some(memory);
            }
            if draft.codes.is_coarse() {
                self.spare.pop()?.coarsen();
            } else {
                draft.codes.coarsen();
            }
        }
    }
}

fn segment_records_max() -> usize {
    if buggify_setting("buggify: a segment of vectors has four records") { 4 } else { SEGMENT_RECORDS_MAX }
}
