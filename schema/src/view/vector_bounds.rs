//! Lower bounds of the distances of a view's records, from the vector cache.
//!
//! Invariant: every record in scope gets a bound that holds for the view's version and its own writes, and joins the
//! read set as if it had been read. Ids of hidden and deleted records may be among them.

use super::View;
use super::vector_cache::{Entry, VectorCache};
use crate::search::code::TargetCode;
use crate::search::vector::Target;
use std::collections::BTreeSet;
use vivarium_storage::runtime::{buggify_setting, mutant, sometimes};
use vivarium_storage::{CollectionId, DocumentId, FieldId, Space, Version, key};

/// Changed records are read by every query, until so many have the cache refreshed.
const CHANGES_TO_REFRESH: usize = 128;
/// Beyond so many changes the cache is read anew.
const CHANGES_MAX: usize = 50_000;
/// An older generation is refreshed too, long before its change rows are gone.
const AGE_MICROS_MAX: u64 = 60_000_000;
/// The bounds that are computed between two yields.
const BATCH: usize = 4_096;

impl<'a> View<'a> {
    /// The same view with the cache of its catalog.
    pub(crate) fn with_vectors(self, vectors: Option<&'a VectorCache>) -> View<'a> {
        View { vectors, ..self }
    }

    /// A bound for each record of the collection, or for each of `scope`, which ascends. `None` if the cache cannot tell.
    pub(crate) async fn vector_bounds(
        &mut self,
        (collection, path): (CollectionId, &[FieldId]),
        target: &Target,
        scope: Option<&[DocumentId]>,
    ) -> Option<Vec<(f64, DocumentId)>> {
        if self.upgrades.is_some() || self.includes_erased() || self.collection(collection).sealed.is_some() {
            return None;
        }
        let field = self.vectors?.field(collection, path);
        let Some(generation) = field.generation(self.version()) else {
            field.refresh(self.node, self.database, None);
            return None;
        };
        // Only a planted bug makes the generation the newer.
        let since = generation.version.min(self.version());
        let changed = self.changed_since(collection, since, scope.is_none()).await;
        let is_old = self.version().0 - since.0 > AGE_MICROS_MAX;
        let changes_max =
            if buggify_setting("buggify: one change refreshes the vector cache") { 1 } else { CHANGES_TO_REFRESH };
        if is_old || changed.as_ref().is_none_or(|changed| changed.len() >= changes_max) {
            field.refresh(self.node, self.database, Some(generation.version));
        }
        let unknown = BTreeSet::from_iter(changed?.into_iter().chain(self.written_ids(collection)));
        if !unknown.is_empty() {
            sometimes("the vector cache serves a query after a change");
        }
        let (target, entries) = (TargetCode::of(target), generation.entries.as_slice());
        let bound = |(_, code): &Entry| code.as_ref().map_or(f64::INFINITY, |code| target.bound(code));
        let mut bounds = Vec::new();
        let Some(scope) = scope else {
            for entries in entries.chunks(BATCH) {
                bounds.extend(entries.iter().filter(|(id, _)| !unknown.contains(id)).map(|it| (bound(it), it.0)));
                tokio::task::yield_now().await;
            }
            bounds.extend(unknown.into_iter().map(|id| (f64::NEG_INFINITY, id)));
            return Some(bounds);
        };
        for ids in scope.chunks(BATCH) {
            for id in ids {
                self.transaction.depend_on(Space::Document, &key::document(self.database, collection, *id));
                let known = entries.binary_search_by_key(id, |(id, _)| *id).ok().filter(|_| !unknown.contains(id));
                bounds.push((known.map_or(f64::NEG_INFINITY, |at| bound(&entries[at])), *id));
            }
            tokio::task::yield_now().await;
        }
        Some(bounds)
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
