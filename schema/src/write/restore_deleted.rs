//! The fields of a deleted record that the caller who restores it can neither read nor write.
//!
//! They get the values that they had last, as they keep their values in a record that still exists. So the caller
//! neither learns them, nor picks older ones.

use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::catalog::{AccessOperation, Collection};
use crate::view::Record;
use vivarium_storage::{DocumentBuilder, DocumentId, FieldId, Version};

/// The version of a deleted record to bring back.
pub(super) struct Revived {
    /// The old version, with the last values of the kept fields.
    pub(super) document: Vec<u8>,
    /// The fields that the caller does not write.
    pub(super) kept: Vec<FieldId>,
}

impl WorkingSet<'_> {
    /// `None` if the caller writes all fields. It does so in a user's record, whose fields decide rights.
    pub(super) async fn revive(
        &mut self,
        collection: &Collection,
        old: &Record,
        unreadable: &[FieldId],
    ) -> Result<Option<Revived>, TransactionError> {
        let is_user = self.catalog.users().is_some_and(|users| users.id == collection.id);
        let Some(policy) = self.view.policy().filter(|_| !is_user) else { return Ok(None) };
        let closed = collection.fields.iter().filter(|field| {
            let has_value = field.is_stored() && field.computed.is_none();
            has_value && unreadable.contains(&field.id) && !policy.writes(collection, field, AccessOperation::Create)
        });
        let kept: Vec<FieldId> = closed.map(|field| field.id).collect();
        if kept.is_empty() {
            return Ok(None);
        }
        let Some(last) = self.last_version(collection, old.id).await? else { return Ok(None) };
        let old = old.document();
        let mut fields = DocumentBuilder::from_document(old);
        kept.iter().for_each(|field| fields.set(*field, last.document().field(*field).to_value()));
        Ok(Some(Revived { document: fields.finish(old.schema(), old.created())?, kept }))
    }

    /// Where a deleted record was last: in the snapshot, or before the commit that last changed it.
    pub(super) async fn last_versions(
        &mut self,
        collection: &Collection,
        id: DocumentId,
    ) -> Result<Vec<Version>, TransactionError> {
        let newest = self.view.version();
        let changes = self.view.versions(collection.id, id, newest, 1).await?;
        Ok([newest].into_iter().chain(changes.first().map(|change| Version(change.version.0 - 1))).collect())
    }

    /// A record just before its deletion, which may be one of this transaction.
    async fn last_version(
        &mut self,
        collection: &Collection,
        id: DocumentId,
    ) -> Result<Option<Record>, TransactionError> {
        for version in self.last_versions(collection, id).await? {
            let mut fork = self.view.fork(version)?;
            let mut past = self.view.through(&mut fork);
            if let Some(record) =
                past.without_rules().including_expired().records(collection.id, &[id]).await?.pop().flatten()
            {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }
}
