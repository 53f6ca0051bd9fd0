//! Prepares the references of imported lines for the writer.
//!
//! It tells an id from a key that looks like one, as a slug of 27 letters can. It also resolves nested keys: the writer
//! takes only an id for a part of a key that is itself a reference, whereas a line may have that record's key there.

use super::batch::BulkBatch;
use super::line::member_mut;
use super::row;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Scalar, natural_key};
use crate::view::View;
use crate::{GlobalId, Input, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::BoxFuture;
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
        let values = batch.rows.iter().filter_map(|row| row.record.0.field(&field.name));
        let values = values.flat_map(|value| match value {
            Input::List(items) => items.as_slice(),
            value => std::slice::from_ref(value),
        });
        let mut missing: BTreeSet<DocumentId> = values.filter_map(|value| foreign_id(value, target.id)).collect();
        if missing.is_empty() {
            continue;
        }
        for own in batch.rows.iter().filter_map(|row| foreign_id(row.record.0.field("id")?, target.id)) {
            missing.remove(&own);
        }
        let keys: Vec<Key> = missing.iter().map(|id| key::document(database, target.id, *id)).collect();
        let mut cells = transaction.get_many(Space::Document, &keys).await?.into_iter();
        missing.retain(|_| cells.next().flatten().is_none());
        if missing.is_empty() {
            continue;
        }
        let rows = changed.get_or_insert_with(|| batch.clone()).rows.iter_mut();
        for value in rows.filter_map(|row| member_mut(&mut row.record.0, &field.name)) {
            let values = match value {
                Input::List(items) => items.as_mut_slice(),
                value => std::slice::from_mut(value),
            };
            for value in values {
                if foreign_id(value, target.id).is_some_and(|id| missing.contains(&id)) {
                    *value = Input::Object(vec![(natural.name.clone(), value.clone())]);
                }
            }
        }
    }
    Ok(changed)
}

/// The batch with an id in place of each nested key; `None` if there is none.
pub(super) async fn with_nested_ids(
    mut view: View<'_>,
    collection: &Collection,
    batch: &BulkBatch,
) -> Result<Option<BulkBatch>, TransactionError> {
    let catalog = view.catalog();
    if !batch.rows.iter().any(|row| has_nested_keys(catalog, collection, &row.record.0)) {
        return Ok(None);
    }

    let mut batch = batch.clone();
    for row in &mut batch.rows {
        resolve_nested_keys(&mut view, collection, &mut row.record.0).await?;
    }
    Ok(Some(batch))
}

/// Whether a reference of a record has a nested key.
fn has_nested_keys(catalog: &Catalog, collection: &Collection, record: &Input) -> bool {
    collection.fields.iter().any(|field| {
        let FieldKind::ToOne { target, .. } = field.kind else { return false };
        let key = record.field(&field.name).zip(catalog.collection(target));
        key.is_some_and(|(key, target)| !nested_keys(catalog, target, key).is_empty())
    })
}

/// Replaces each nested key in the references of a record with the id of its record.
pub(super) async fn resolve_nested_keys(
    view: &mut View<'_>,
    collection: &Collection,
    record: &mut Input,
) -> Result<(), TransactionError> {
    for field in &collection.fields {
        if let FieldKind::ToOne { target, .. } = field.kind
            && let Some(key) = member_mut(record, &field.name)
        {
            resolve_parts(view, target, key).await?;
        }
    }
    Ok(())
}

/// The depth of the line's JSON bounds the recursion.
fn resolve_parts<'f>(
    view: &'f mut View<'_>,
    target: CollectionId,
    key: &'f mut Input,
) -> BoxFuture<'f, Result<(), TransactionError>> {
    Box::pin(async move {
        for (names, inner) in nested_keys(view.catalog(), view.collection(target), key) {
            let Some(part) = names.iter().try_fold(&mut *key, |key, name| member_mut(key, name)) else { continue };
            resolve_parts(view, inner, part).await?;

            // No record has this id, so the writer reports that the target is missing, and the line waits for it.
            let absent = DocumentId([0; 16]);
            let document = match view.find(view.collection(inner), part, &[]).await {
                Ok(found) => found.unwrap_or(absent),
                // The writer rejects the line.
                Err(TransactionError::Failed(_)) => continue,
                Err(abort) => return Err(abort),
            };
            *part = Input::String(GlobalId { collection: inner, document }.to_string());
        }
        Ok(())
    })
}

/// The parts of a key of `target` that are keys themselves, each as the names of its path and the collection that it refers to.
fn nested_keys(catalog: &Catalog, target: &Collection, key: &Input) -> Vec<(Vec<String>, CollectionId)> {
    let is_object = |value: &Input| matches!(value, Input::Object(_));
    let member = if let Input::Object(members) = key { members.first() } else { None };
    let Some((name, _)) = member.filter(|(_, value)| is_object(value) && !row::names_none(value)) else {
        return Vec::new();
    };
    let Some(index) = target.key_named(catalog, name) else { return Vec::new() };

    let mut nested = Vec::new();
    for (element, part) in index.elements.iter().zip(target.key_parts(catalog, index)) {
        let names = if index.elements.len() == 1 { vec![name.clone()] } else { vec![name.clone(), part] };
        let value = names.iter().try_fold(key, |key, name| key.field(name));
        let relation = target.field_at(catalog, &element.path).and_then(Field::relation);
        if let Some((inner, _)) = relation.filter(|_| value.is_some_and(is_object)) {
            nested.push((names, inner));
        }
    }
    nested
}

/// The document of an id that does not name this collection: it is from another server, or no id at all.
fn foreign_id(value: &Input, target: CollectionId) -> Option<DocumentId> {
    let Input::String(text) = value else { return None };
    GlobalId::parse(text).filter(|id| id.collection != target).map(|id| id.document)
}
