//! Lower bounds of the distances of a view's records, from the vector cache.
//!
//! Invariant: every record has a bound that holds for the view's version and its own writes, or is known to have none.
//! Ids of hidden and deleted records may be among them.

use super::vector_cache::VectorCache;
use super::vector_generation::{Generation, Segment};
use super::{RangeScan, View};
use crate::search::code::Probe;
use crate::search::vector::Target;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::engine::KeyPrefix;
use vivarium_storage::meter;
use vivarium_storage::runtime::{buggify_setting, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Space, Version, key};

/// Changed records are read by every query, until so many have the cache refreshed.
const CHANGES_TO_REFRESH: usize = 128;
/// Beyond so many changes the cache is read anew.
const CHANGES_MAX: usize = 50_000;
/// An older generation is refreshed too, long before its change rows are gone.
const AGE_MICROS_MAX: u64 = 60_000_000;
/// What the meter is charged for a bound that is scanned, and for one that is looked up.
const SCANNED_STEPS: usize = 16;
pub(super) const FINE_STEPS: usize = 128;

/// What the cache knows of the distances from one target.
pub(crate) struct VectorBounds {
    pub(super) collection: CollectionId,
    pub(super) generation: Arc<Generation>,
    pub(super) probe: Probe,
    /// The records that have changed since the generation, ascending. What it has of them is void.
    pub(super) changed: Vec<DocumentId>,
    /// The whole collection is in the read set.
    pub(super) is_recorded: bool,
}

/// The records that a search may look at.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    /// All of them join the read set at once.
    Collection,
    /// Each joins it when it is named.
    Listed,
}

impl VectorBounds {
    /// The number of cached records.
    pub(crate) fn records(&self) -> usize {
        self.generation.records()
    }

    /// The same records, seen from another target. `None` if that has another length.
    pub(super) fn with_target(&self, target: &Target) -> Option<VectorBounds> {
        let probe = Probe::new(&self.generation.basis.frame, target)?;
        Some(VectorBounds { generation: self.generation.clone(), probe, changed: self.changed.clone(), ..*self })
    }

    /// Scans of the records that are not cached.
    pub(crate) fn uncached(&self, view: &View<'_>) -> Vec<RangeScan> {
        let parts = self.generation.parts.iter().enumerate().filter(|(_, part)| part.segment.is_none());
        let parts = parts.filter(|_| !mutant("uncached-vectors-are-not-read"));
        parts.map(|(at, _)| view.scan_part(self.collection, &self.generation, at)).collect()
    }

    /// Appends the bound of each slot of a part's segment: NaN for a changed record. Returns the part's changed records.
    pub(super) fn scan(&self, part: usize, segment: &Segment, out: &mut Vec<f32>) -> &[DocumentId] {
        meter::charge(segment.slots() * SCANNED_STEPS);
        let (first, changed) = (out.len(), self.generation.within(part, &self.changed));
        self.probe.push_bounds(&segment.stored().codes, out);
        out.extend(segment.uncoded.iter().map(|(_, bound)| *bound));
        changed.iter().filter_map(|id| segment.slot(*id)).for_each(|slot| out[first + slot] = f32::NAN);
        changed
    }

    /// Announces a call of [`VectorBounds::fine`].
    pub(super) fn prefetch(&self, segment: &Segment, slot: usize) {
        if slot < segment.ids.len() {
            self.probe.prefetch(&segment.stored().codes, slot);
        }
    }

    /// The tightest bound of a slot; `None` if that is the one of [`VectorBounds::scan`], and takes a scan.
    pub(super) fn fine(&self, segment: &Segment, slot: usize) -> Option<f32> {
        match slot.checked_sub(segment.ids.len()) {
            Some(at) => Some(segment.uncoded[at].1),
            None => self.probe.fine_bound(&segment.stored().codes, slot),
        }
    }
}

impl<'a> View<'a> {
    /// The same view with the cache of its catalog.
    pub(crate) fn with_vectors(self, vectors: Option<&'a VectorCache>) -> View<'a> {
        View { vectors, ..self }
    }

    /// `None` if the cache cannot tell.
    pub(crate) async fn vector_bounds(
        &mut self,
        (collection, path): (CollectionId, &[FieldId]),
        target: &Target,
        extent: Extent,
    ) -> Option<VectorBounds> {
        let (generation, changed) = self.cached_vectors((collection, path), extent).await?;
        let probe = Probe::new(&generation.basis.frame, target)?;
        Some(VectorBounds { collection, generation, probe, changed, is_recorded: extent == Extent::Collection })
    }

    /// Whether the cache has codes for all records, with the length of this target.
    pub(crate) fn caches_all_vectors(&self, (collection, path): (CollectionId, &[FieldId]), target: &Target) -> bool {
        let cache = self.vectors.filter(|cache| cache.has(collection, path) && self.upgrades.is_none());
        cache.and_then(|cache| cache.field(collection, path).generation(self.version())).is_some_and(|generation| {
            generation.basis.frame.fits(target.bytes()) && generation.segments().count() == generation.parts.len()
        })
    }

    /// The generation for this view, and the records that have changed since, ascending.
    pub(super) async fn cached_vectors(
        &mut self,
        (collection, path): (CollectionId, &[FieldId]),
        extent: Extent,
    ) -> Option<(Arc<Generation>, Vec<DocumentId>)> {
        if self.upgrades.is_some() || self.includes_erased() || self.collection(collection).sealed.is_some() {
            return None;
        }
        if self.transaction.has_retired(KeyPrefix::documents(self.database, collection)) {
            return None;
        }
        let field = self.vectors?.field(collection, path);
        let Some(generation) = field.generation(self.version()) else {
            field.refresh(self.node, self.database, None);
            return None;
        };
        // Only a planted bug makes the generation the newer.
        let since = generation.version.min(self.version());
        let is_recorded = extent == Extent::Collection;
        let changed = self.changed_since(collection, since, is_recorded).await;
        let is_old = self.version().0 - since.0 > AGE_MICROS_MAX;
        let changes_max =
            if buggify_setting("buggify: one change refreshes the vector cache") { 1 } else { CHANGES_TO_REFRESH };
        if is_old || field.may_grow() || changed.as_ref().is_none_or(|changed| changed.len() >= changes_max) {
            field.refresh(self.node, self.database, Some(generation.version));
        }
        let changed = Vec::from_iter(BTreeSet::from_iter(changed?.into_iter().chain(self.written_ids(collection))));
        if !changed.is_empty() {
            sometimes("the vector cache serves a query after a change");
        }
        Some((generation, changed))
    }

    /// The records that commits after a version changed, ascending; `None` if they are too many or cannot be told. With
    /// `is_recorded`, the collection joins the read set.
    pub(super) async fn changed_since(
        &mut self,
        collection: CollectionId,
        after: Version,
        is_recorded: bool,
    ) -> Option<Vec<DocumentId>> {
        let (version, mut unrecorded) = (self.version(), self.transaction.at(self.version()).ok()?);
        let transaction = if is_recorded { &mut *self.transaction } else { &mut unrecorded };
        // An error that is not about change rows also meets the scan that follows.
        let page = transaction.changes(self.database, collection, after, CHANGES_MAX).await.ok()?;
        let changes = page.commits.iter().flat_map(|commit| &commit.changes);
        let ids = changes.skip(usize::from(mutant("vector-cache-skips-a-change"))).map(|change| change.id);
        (page.through >= version).then(|| Vec::from_iter(BTreeSet::from_iter(ids)))
    }

    fn written_ids(&self, collection: CollectionId) -> Vec<DocumentId> {
        if mutant("vector-cache-ignores-own-writes") {
            return Vec::new();
        }
        let (keys, documents) = (self.transaction.written(Space::Document), key::documents(self.database, collection));
        let keys = keys.iter().filter(|key| documents.start <= **key && **key < documents.end);
        keys.map(|key| key::document_id(key).expect("a view writes the keys of documents")).collect()
    }
}
