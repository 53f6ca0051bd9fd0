//! Deleting an expired record for a write that needs its id or one of its unique keys, unless a restore holds it.

use super::delete::{self, Records};
use super::working_set::WorkingSet;
use crate::horizon::Horizons;
use crate::input_path::InputPath;
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeMap;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{CollectionId, DocumentId};

impl WorkingSet<'_> {
    /// Whether a stored record is hidden by an expiry horizon.
    pub(super) async fn is_expired(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<bool, TransactionError> {
        Ok(self.view.may_hide_expired(collection) && !Box::pin(self.view.expired(collection, &[id])).await?.is_empty())
    }

    /// Frees an id if an expired record has it.
    pub(super) async fn evict_if_expired(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
    ) -> Result<(), TransactionError> {
        if self.is_expired(collection, id).await? {
            Box::pin(self.evict(collection, vec![id])).await?;
        }
        Ok(())
    }

    /// Deletes the expired records whose unique keys were taken. This must be the last step of a call: otherwise their
    /// `SET_NULL` could rewrite a record whose next revision is already prepared.
    pub(super) async fn evict_superseded(&mut self) -> Result<(), TransactionError> {
        let mut by_collection: BTreeMap<CollectionId, Vec<DocumentId>> = BTreeMap::new();
        for (collection, id) in std::mem::take(&mut self.superseded) {
            by_collection.entry(collection).or_default().push(id);
        }
        for (collection, ids) in by_collection {
            Box::pin(self.evict(collection, ids)).await?;
        }
        Ok(())
    }

    /// Fails if the hold of a restore keeps one of the records that a write is about to delete.
    pub(super) async fn check_not_held(&mut self, records: &Records) -> Result<(), TransactionError> {
        for (collection, ids) in records {
            let Some(horizons) = self.held_under(*collection).await? else { continue };
            let ids = Vec::from_iter(ids.iter().copied());
            if !self.view.expired_under(&horizons, *collection, &ids).await?.is_empty() {
                return Err(held().into());
            }
        }
        Ok(())
    }

    /// As [`WorkingSet::check_not_held`], for a cascade that is too large to compute. Any held collection in it counts.
    pub(super) async fn check_cascade_not_held(&mut self, root: CollectionId) -> Result<(), TransactionError> {
        let catalog = self.catalog;
        for collection in &catalog.collections {
            if catalog.cascades_from(collection.id, |each| each.id == root)
                && let Some(horizons) = self.held_under(collection.id).await?
                && catalog.cascades_from(collection.id, |each| horizons.concerns(each.id))
            {
                return Err(held().into());
            }
        }
        Ok(())
    }

    /// The horizons of expired data, if they may hide records of the collection and the hold of a restore lasts.
    async fn held_under(&mut self, collection: CollectionId) -> Result<Option<Horizons>, TransactionError> {
        let Some(horizons) = self.view.backlog(collection).await? else { return Ok(None) };
        Ok(self.view.is_on_hold(self.now_micros)?.then(|| horizons.of_expired()))
    }

    /// Deletes expired records as the sweeper would: without rules.
    async fn evict(&mut self, collection: CollectionId, mut ids: Vec<DocumentId>) -> Result<(), TransactionError> {
        sometimes("a write deletes an expired record that has its key");
        self.load_documents(collection, ids.clone()).await?;
        ids.retain(|id| self.exists(collection, *id));
        self.check_not_held(&Records::from([(collection, ids.iter().copied().collect())])).await?;
        let (collection, mark) = (self.collection(collection), self.deferred.mark());
        let policy = self.view.replace_policy(None);
        let may_expire = self.catalog.cascades_from(collection.id, |each| each.ttl.is_some());
        // Every retry would otherwise load as much of a large cascade as a request may.
        let deleted = if may_expire {
            delete::delete_checked(self, collection, &ids, &InputPath::Root(&[])).await
        } else {
            delete::delete_step(self, collection, &ids, delete::Size::STEP).await
        };
        self.view.replace_policy(policy);
        // The real cause may quote hidden records. The sweeper logs it.
        let obstacle = || {
            let message = if may_expire {
                format!("An expired {} has this key and is not deleted yet: try again later.", collection.name)
            } else {
                format!(
                    "A deleted {} keeps its id and its unique values until its cascade has finished. Commit that \
                     delete by itself, and try again later.",
                    collection.name
                )
            };
            ApiError::new(Code::UniqueViolation, message)
        };
        self.deferred.since(mark, |failure| *failure = obstacle());
        deleted.map_err(|abort| if matches!(abort, TransactionError::Failed(_)) { obstacle().into() } else { abort })
    }
}

/// It names no record, because the caller may not be allowed to read it.
fn held() -> ApiError {
    let message = "This write would delete an expired record, which a restored database keeps for a day so that a wrong \
                   @ttl can be corrected. To release that hold, an admin runs `vivarium jobs resume`.";
    ApiError::new(Code::PreconditionFailed, message)
}
