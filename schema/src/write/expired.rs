//! Deleting expired records: for the sweeper, and for a write that needs the id or a unique key of one.

use super::working_set::WorkingSet;
use super::{Writer, delete};
use crate::catalog::{OnDelete, foreign_keys};
use crate::input_path::InputPath;
use crate::view::IndexRef;
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeMap;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{CollectionId, DocumentId};

/// One step towards deleting a record whose cascade does not fit into a commit.
pub(crate) enum Dependents {
    /// Some `SET_NULL` references to it were cleared.
    Detached,
    /// These records have to be deleted first.
    Cascading(CollectionId, Vec<DocumentId>),
    None,
}

impl Writer<'_> {
    /// Processes the next records, at most `limit`, that refer to an expired one.
    pub(crate) async fn next_dependents(
        &mut self,
        collection: CollectionId,
        id: DocumentId,
        limit: usize,
    ) -> Result<Dependents, TransactionError> {
        let mut working_set = self.working_set();
        for reference in foreign_keys(working_set.catalog).into_iter().filter(|key| key.target == collection) {
            let holder = reference.collection.id;
            let index = IndexRef::new(reference.index.id, holder);
            let mut ids = working_set.view.including_hidden().relatives(index, &[id], limit + 1).await?.concat();
            ids.retain(|other| (holder, *other) != (collection, id));
            ids.truncate(limit);
            match reference.on_delete {
                _ if ids.is_empty() => {}
                OnDelete::Cascade => return Ok(Dependents::Cascading(holder, ids)),
                OnDelete::SetNull => {
                    let (paths, gone) = ([reference.path].into(), [(collection, [id].into())].into());
                    for other in ids {
                        delete::clear_references(&mut working_set, holder, other, &paths, &gone, &InputPath::Root(&[]))
                            .await?;
                    }
                    return Ok(Dependents::Detached);
                }
                OnDelete::Restrict => {}
            }
        }
        Ok(Dependents::None)
    }
}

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

    /// Deletes expired records as the sweeper would: without rules.
    async fn evict(&mut self, collection: CollectionId, mut ids: Vec<DocumentId>) -> Result<(), TransactionError> {
        sometimes("a write deletes an expired record that has its key");
        self.load_documents(collection, ids.clone()).await?;
        ids.retain(|id| self.exists(collection, *id));
        let (collection, mark) = (self.collection(collection), self.deferred.mark());
        let policy = self.view.replace_policy(None);
        let deleted = delete::delete_checked(self, collection, &ids, &InputPath::Root(&[])).await;
        self.view.replace_policy(policy);
        // The real cause may quote hidden records. The sweeper logs it.
        let obstacle = || {
            let message =
                format!("An expired {} has this key and is not deleted yet: try again later.", collection.name);
            ApiError::new(Code::UniqueViolation, message)
        };
        self.deferred.since(mark, |failure| *failure = obstacle());
        deleted.map_err(|abort| if matches!(abort, TransactionError::Failed(_)) { obstacle().into() } else { abort })
    }
}
