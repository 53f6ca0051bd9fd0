//! The import order of collections: referenced collections come first.

use crate::Catalog;
use crate::catalog::{Collection, Field, FieldKind};
use vivarium_storage::CollectionId;

/// All collections, each after those that it refers to. A cycle is broken at a collection whose required references are
/// satisfied, or else at the one declared first.
pub fn in_import_order(catalog: &Catalog) -> Vec<&Collection> {
    let mut waiting: Vec<&Collection> = catalog.collections.iter().collect();
    let mut ordered: Vec<&Collection> = Vec::with_capacity(waiting.len());
    while !waiting.is_empty() {
        let is_there = |id: CollectionId| ordered.iter().any(|collection| collection.id == id);
        let ready = |required_only: bool| {
            waiting.iter().position(|collection| {
                let needs =
                    collection.fields.iter().filter(|field| !required_only || is_needed(catalog, collection, field));
                needs.filter_map(refers_to).all(|target| target == collection.id || is_there(target))
            })
        };
        let next = ready(false).or_else(|| ready(true)).unwrap_or(0);
        ordered.push(waiting.remove(next));
    }
    ordered
}

/// Whether a record may be refused without this field.
pub(super) fn is_needed(catalog: &Catalog, collection: &Collection, field: &Field) -> bool {
    if field.is_by_value() {
        return collection.optional_sources(catalog, field).is_empty();
    }
    field.required || collection.is_checked_at(catalog, &[field.id])
}

/// The collection that a field refers to, if the exported line includes the field.
fn refers_to(field: &Field) -> Option<CollectionId> {
    match field.kind {
        FieldKind::ToOne { target, .. } => Some(target),
        FieldKind::ManyToMany { target, inverse: None, .. } => Some(target),
        _ => None,
    }
}
