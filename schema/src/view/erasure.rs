//! The view's part in erasures.

use super::{Record, View};
use crate::catalog::FieldKind;
use crate::erasure::Erasure;
use crate::{TransactionError, feature_level};
use vivarium_consensus::FeatureLevel;
use vivarium_storage::engine::ErasedRecord;
use vivarium_storage::{CollectionId, DocumentId, FieldId, ValueRef, Version};

/// Whether the forks of a view have the records that were erased after their version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErasedRecords {
    Omitted,
    /// Only to evaluate the filter and the rules of a stream.
    Included,
}

impl<'a> View<'a> {
    pub(crate) fn with_erased(self, erased: ErasedRecords) -> View<'a> {
        View { erased, ..self }
    }

    pub(crate) fn includes_erased(&self) -> bool {
        self.erased == ErasedRecords::Included
    }

    /// Whether the commit `version` or a later one has erased a record.
    pub(crate) fn is_erased_since(&mut self, collection: CollectionId, id: DocumentId, version: Version) -> bool {
        self.transaction.erased_at(ErasedRecord { database: self.database, collection, id }) >= Some(version)
    }

    /// Whether a record of this version was erased later. A reference to it reads as one to a hidden record.
    pub(super) fn is_erased_later(&mut self, collection: CollectionId, id: DocumentId) -> bool {
        let next = Version(self.version().0 + 1);
        self.transaction.last_erasure() >= next && self.is_erased_since(collection, id, next)
    }

    /// Makes those of `fields` null that refer to records which were erased later.
    pub(crate) fn mask_erased_references(
        &mut self,
        collection: CollectionId,
        fields: &[FieldId],
        records: &mut [Record],
    ) -> Result<(), TransactionError> {
        if self.transaction.last_erasure() <= self.version() {
            return Ok(());
        }
        for field in self.collection(collection).fields.iter().filter(|field| fields.contains(&field.id)) {
            let FieldKind::ToOne { target, .. } = field.kind else { continue };
            for record in records.iter_mut() {
                if matches!(record.document().field(field.id), ValueRef::Uuid(id) if self.is_erased_later(target, id)) {
                    record.clear_fields(std::iter::once(field.id))?;
                }
            }
        }
        Ok(())
    }

    /// Fails while a member runs a release without erasures.
    pub(crate) async fn require_erasures(&mut self) -> Result<(), TransactionError> {
        assert!(self.policy.is_none(), "only the API of admins has erasures");
        let reason = "Older releases would keep the history of erased records.";
        feature_level::require(self.node, self.transaction, FeatureLevel::PRIVACY, reason).await
    }

    pub(crate) async fn put_erasure(&mut self, erasure: Erasure<'_>) -> Result<(), TransactionError> {
        erasure.write(self.transaction, self.database, self.catalog).await
    }
}
