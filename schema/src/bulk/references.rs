//! Tells an id from a key that looks like one, as a slug of 27 letters can.

use super::batch::BulkBatch;
use crate::catalog::{Catalog, Collection, FieldKind, Scalar, natural_key};
use crate::{GlobalId, TransactionError};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use vivarium_consensus::Transaction;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, Space, key};

/// The batch with a key in place of each bare reference that is the id of no record; `None` if there is none.
pub(super) async fn with_keys(
    transaction: &mut Transaction,
    (database, catalog, collection): (DatabaseId, &Catalog, &Collection),
    batch: &BulkBatch,
) -> Result<Option<BulkBatch>, TransactionError> {
    let mut changed: Option<BulkBatch> = None;
    for field in &collection.fields {
        let Some(target) = field.relation().and_then(|(target, _)| catalog.collection(target)) else { continue };
        let is_text = |kind: FieldKind| matches!(kind, FieldKind::Scalar(Scalar::String | Scalar::Id));
        let Some(natural) = natural_key(catalog, target).filter(|natural| is_text(natural.kind)) else { continue };
        let values = batch.rows.iter().filter_map(|row| row.record.get(&field.name));
        let values = values.flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        let mut missing: BTreeSet<DocumentId> = values.filter_map(|value| foreign_id(value, target.id)).collect();
        if missing.is_empty() {
            continue;
        }
        for own in batch.rows.iter().filter_map(|row| foreign_id(row.record.get("id")?, target.id)) {
            missing.remove(&own);
        }
        let keys: Vec<Key> = missing.iter().map(|id| key::document(database, target.id, *id)).collect();
        let mut cells = transaction.get_many(Space::Document, &keys).await?.into_iter();
        missing.retain(|_| cells.next().flatten().is_none());
        if missing.is_empty() {
            continue;
        }
        let rows = changed.get_or_insert_with(|| batch.clone()).rows.iter_mut();
        for value in rows.filter_map(|row| row.record.get_mut(&field.name)) {
            let values = match value {
                Value::Array(items) => items.as_mut_slice(),
                value => std::slice::from_mut(value),
            };
            for value in values {
                if foreign_id(value, target.id).is_some_and(|id| missing.contains(&id)) {
                    *value = Value::Object(Map::from_iter([(natural.name.clone(), value.take())]));
                }
            }
        }
    }
    Ok(changed)
}

/// The document of an id that does not name this collection: it is from another server, or no id at all.
fn foreign_id(value: &Value, target: CollectionId) -> Option<DocumentId> {
    GlobalId::parse(value.as_str()?).filter(|id| id.collection != target).map(|id| id.document)
}
