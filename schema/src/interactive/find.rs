//! Reads records by whole keys of a unique index. That needs no plan, because the path does not depend on the values.
//!
//! Invariant: it finds the records that a scan for the same values finds.

use super::Interactive;
use crate::catalog::{Index, IndexElement};
use crate::view::{IndexRef, Record};
use crate::{ApiError, Code, TransactionError};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, IndexId, Key, Value, key};

impl Interactive {
    /// The visible records that have one of some keys, in the order of their ids. `values` has those of each key in
    /// turn, and no null. The records hold hidden fields too, as those of [`Interactive::next`] do.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller may list the collection and filter by each field of the index; transaction errors.
    pub fn find<'f>(
        &'f mut self,
        collection: CollectionId,
        index: IndexId,
        values: &'f [Value],
    ) -> BoxFuture<'f, Result<Vec<Record>, TransactionError>> {
        Box::pin(async move {
            let keys = self.keys(self.unique_index(collection, index)?, values)?;
            self.database.note_use(&[index]);
            // Between two calls all constraints hold, so even with own writes no two records share a key.
            let mut view = self.view();
            let found = view.unique(IndexRef::new(index, collection), &keys).await?;
            let mut ids: Vec<_> = found.into_iter().flatten().collect();
            ids.sort_unstable();
            ids.dedup();
            view.visible(collection, &ids).await
        })
    }

    fn unique_index(&self, collection: CollectionId, index: IndexId) -> Result<&Index, ApiError> {
        let offered = self.offering(collection, "list", |collection| collection.operations.list)?;
        let is_queryable = |element: &IndexElement| {
            element.kind.is_value()
                && element.json.is_empty()
                && offered.queryable_field(self.catalog(), &element.path).is_some()
        };
        let index = offered.index(index).filter(|it| it.unique && it.ready && it.elements.iter().all(is_queryable));
        index.ok_or_else(|| ApiError::new(Code::Forbidden, format!("You may not find {} by this key.", offered.plural)))
    }

    fn keys(&self, index: &Index, values: &[Value]) -> Result<Vec<Key>, ApiError> {
        let mut keys = Vec::with_capacity(values.len() / index.elements.len());
        for values in values.chunks(index.elements.len()) {
            let mut bytes = key::index(self.database.id(), index.id);
            for (value, element) in values.iter().zip(&index.elements) {
                element.encoder()?.encode_value(value, &mut bytes);
            }
            // No record has a key that is too long.
            keys.extend(key::finish(bytes).ok());
        }
        Ok(keys)
    }
}
