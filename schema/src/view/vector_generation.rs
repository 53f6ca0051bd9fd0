//! The codes of one field at one version, in segments that later versions share.
//!
//! Invariant: the parts of a generation divide all ids among them. A segment holds its memory in the budget until the last
//! generation and reader have let go of it.

use super::{RangeScan, ScanSource, View};
use crate::memory::Reservation;
use crate::search::code::{Codes, Frame};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use vivarium_storage::{CollectionId, DocumentId, KeyRange, ValueRef, Version, key};

/// A segment's own size, those of its allocations, and its place in two generations.
const SEGMENT_BYTES: usize = 512;

pub(super) struct Generation {
    pub(super) version: Version,
    pub(super) basis: Arc<Basis>,
    /// Ascending. The first starts at the least id, and each ends where the next starts.
    pub(super) parts: Vec<Part>,
}

/// The frame that all codes of a generation are in.
pub(super) struct Basis {
    pub(super) frame: Frame,
    /// The vectors that its centre was taken from.
    pub(super) sampled: usize,
    pub(super) _memory: Reservation,
}

pub(super) struct Part {
    pub(super) start: DocumentId,
    /// `None` if its records are not cached.
    pub(super) segment: Option<Arc<Segment>>,
}

/// Consecutive records. Its *slots* are the rows of its codes, and after those the records without a code.
pub(super) struct Segment {
    /// Of each row, ascending.
    pub(super) ids: Vec<DocumentId>,
    /// Ascending, each with its bound: infinite for null, and the opposite for a vector that does not fit the frame.
    pub(super) uncoded: Vec<(DocumentId, f32)>,
    /// Written only to make the codes coarse, which leaves every bound valid.
    stored: RwLock<Stored>,
}

pub(super) struct Stored {
    pub(super) codes: Codes,
    memory: Reservation,
}

/// A segment that is being written, by ascending id.
pub(super) struct Draft {
    ids: Vec<DocumentId>,
    uncoded: Vec<(DocumentId, f32)>,
    pub(super) codes: Codes,
}

impl Generation {
    /// The position of the part that an id belongs to.
    pub(super) fn part_of(&self, id: DocumentId) -> usize {
        self.parts.partition_point(|part| part.start <= id) - 1
    }

    /// The first id after a part, if there is one.
    pub(super) fn end_of(&self, part: usize) -> Option<DocumentId> {
        self.parts.get(part + 1).map(|next| next.start)
    }

    /// Those of some ascending ids that belong to a part.
    pub(super) fn within<'i>(&self, part: usize, ids: &'i [DocumentId]) -> &'i [DocumentId] {
        let (start, end) = (self.parts[part].start, self.end_of(part));
        &ids[ids.partition_point(|id| *id < start)..ids.partition_point(|id| end.is_none_or(|end| *id < end))]
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = &Arc<Segment>> {
        self.parts.iter().filter_map(|part| part.segment.as_ref())
    }

    /// The number of cached records.
    pub(super) fn records(&self) -> usize {
        self.segments().map(|segment| segment.slots()).sum()
    }

    /// Whether it would hold more, given more memory.
    pub(super) fn is_short(&self) -> bool {
        self.parts.iter().any(|part| part.segment.as_ref().is_none_or(|segment| segment.is_coarse()))
    }
}

impl View<'_> {
    /// The keys of the documents from one id up to another, or to the end.
    pub(super) fn documents_between(&self, of: CollectionId, start: DocumentId, end: Option<DocumentId>) -> KeyRange {
        let key = |id| key::document(self.database, of, id);
        KeyRange { start: key(start), end: end.map_or_else(|| key::documents(self.database, of).end, key) }
    }

    /// Opens an ascending scan of the records of a part.
    pub(super) fn scan_part(&self, collection: CollectionId, generation: &Generation, part: usize) -> RangeScan {
        let range = self.documents_between(collection, generation.parts[part].start, generation.end_of(part));
        self.scan(ScanSource::Collection(collection), range, false)
    }
}

impl Segment {
    pub(super) fn slots(&self) -> usize {
        self.ids.len() + self.uncoded.len()
    }

    pub(super) fn id(&self, slot: usize) -> DocumentId {
        self.ids.get(slot).copied().unwrap_or_else(|| self.uncoded[slot - self.ids.len()].0)
    }

    pub(super) fn slot(&self, id: DocumentId) -> Option<usize> {
        let uncoded = || self.uncoded.binary_search_by_key(&id, |(id, _)| *id).ok().map(|at| self.ids.len() + at);
        self.ids.binary_search(&id).ok().or_else(uncoded)
    }

    pub(super) fn stored(&self) -> RwLockReadGuard<'_, Stored> {
        self.stored.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_coarse(&self) -> bool {
        self.stored().codes.is_coarse()
    }

    /// Gives the memory of its fine codes back to the budget, in all generations at once.
    pub(super) fn coarsen(&self) {
        let mut stored = self.stored.write().unwrap_or_else(PoisonError::into_inner);
        let others = stored.memory.bytes() - stored.codes.heap_bytes();
        stored.codes.coarsen();
        let bytes = others + stored.codes.heap_bytes();
        stored.memory.set(bytes);
    }
}

impl Draft {
    /// With room for so many records.
    pub(super) fn new(frame: &Frame, records: usize) -> Draft {
        Draft { ids: Vec::with_capacity(records), uncoded: Vec::new(), codes: Codes::with_capacity(frame, records) }
    }

    /// Adds a record with this value of the field.
    pub(super) fn push(&mut self, frame: &Frame, id: DocumentId, value: ValueRef<'_>) {
        match value {
            ValueRef::Bytes(vector) if frame.fits(vector) => {
                self.ids.push(id);
                self.codes.push(frame, vector);
            }
            ValueRef::Bytes(_) => self.uncoded.push((id, f32::NEG_INFINITY)),
            _ => self.uncoded.push((id, f32::INFINITY)),
        }
    }

    /// Adds a record as another segment has it, if that has it.
    pub(super) fn push_from(&mut self, frame: &Frame, id: DocumentId, old: &Segment) {
        match old.slot(id) {
            Some(row) if row < old.ids.len() => {
                self.ids.push(id);
                self.codes.push_row(frame, &old.stored().codes, row);
            }
            Some(slot) => self.uncoded.push(old.uncoded[slot - old.ids.len()]),
            None => {}
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ids.is_empty() && self.uncoded.is_empty()
    }

    /// The memory of its segment.
    pub(super) fn bytes(&self) -> usize {
        SEGMENT_BYTES + size_of_val(&*self.ids) + size_of_val(&*self.uncoded) + self.codes.heap_bytes()
    }

    /// `memory` has its [`Draft::bytes`].
    pub(super) fn finish(self, memory: Reservation) -> Segment {
        let Draft { mut ids, mut uncoded, mut codes } = self;
        ids.shrink_to_fit();
        uncoded.shrink_to_fit();
        codes.shrink_to_fit();
        Segment { ids, uncoded, stored: RwLock::new(Stored { codes, memory }) }
    }
}
