//! Empties large collections with a marker for each collection and index, in a time that does not depend on their size.

use super::{Interactive, Mode};
use crate::catalog::{Catalog, Collection, FieldKind, foreign_keys};
use crate::{TransactionError, feature_level};
use vivarium_consensus::FeatureLevel;
use vivarium_storage::CollectionId;
use vivarium_storage::engine::KeyPrefix;
use vivarium_storage::runtime::BoxFuture;

impl Interactive {
    /// Deletes all records of the collections at once. Returns false, and writes nothing, if the caller has to delete
    /// them one by one: they are few, or something needs each record.
    ///
    /// # Errors
    /// `FORBIDDEN`; transaction errors.
    pub fn truncate<'f>(
        &'f mut self,
        collections: &'f [CollectionId],
    ) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move {
            let catalog = self.whole_catalog().clone();
            let database = self.database.id();
            let is_unrestricted = self.mode == Mode::ReadWrite && self.caller.policy().is_none();
            if !is_unrestricted || self.change.is_some() || !can_skip_records(&catalog, collections) {
                return Ok(false);
            }

            let mut is_large = false;
            let mut prefixes = Vec::new();
            for collection in collections.iter().filter_map(|id| catalog.collection(*id)) {
                let documents = KeyPrefix::documents(database, collection.id);
                is_large = is_large || self.transaction.is_worth_marking(documents).await?;
                prefixes.push(documents);
                prefixes.extend(collection.indexes.iter().map(|index| KeyPrefix::index(database, index.id)));
            }
            if !is_large || !prefixes.iter().all(|prefix| self.transaction.may_retire(*prefix)) {
                return Ok(false);
            }

            for id in collections {
                self.offering(*id, "delete", |collection| collection.operations.delete)?;
                // After a restore, deleting an expired record fails for a day.
                let now_micros = self.now_micros;
                if self.view().may_hide_expired(*id) && self.view().is_on_hold(now_micros)? {
                    return Ok(false);
                }
            }
            if !feature_level::try_require(self.database.node(), &mut self.transaction, FeatureLevel::RELEASE_0_6)
                .await?
            {
                return Ok(false);
            }

            self.has_used_records = true;
            prefixes.into_iter().for_each(|prefix| self.transaction.retire(prefix));
            Ok(true)
        })
    }
}

/// Whether deleting all records of the collections changes only their documents and index entries.
fn can_skip_records(catalog: &Catalog, emptied: &[CollectionId]) -> bool {
    let has_links = |collection: &Collection| {
        collection.fields.iter().any(|field| match field.kind {
            FieldKind::ManyToMany { target, .. } => emptied.contains(&target) || emptied.contains(&collection.id),
            _ => false,
        })
    };
    let has_other_data = |collection: &Collection| {
        emptied.contains(&collection.id) && (collection.has_large_cascade || collection.first_chunks().next().is_some())
    };
    let references = foreign_keys(catalog);

    catalog.pending.is_none()
        && !catalog.collections.iter().any(|collection| has_links(collection) || has_other_data(collection))
        && !catalog.logic.triggers.iter().any(|trigger| emptied.contains(&trigger.collection))
        && !catalog.account.as_ref().is_some_and(|account| emptied.contains(&account.collection))
        && !references.iter().any(|key| emptied.contains(&key.target) && !emptied.contains(&key.collection.id))
}
