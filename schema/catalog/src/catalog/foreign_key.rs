//! The references between collections, and where their cascades lead.

use super::{Catalog, Collection, Field, FieldKind, Index, OnDelete};
use crate::Input;
use vivarium_storage::{CollectionId, Document, FieldId, ValueRef};

/// A reference from documents to the records of a collection.
pub struct ForeignKey<'c> {
    /// The collection of the documents.
    pub collection: &'c Collection,
    /// The path from the document to the reference.
    pub path: Vec<FieldId>,
    /// The index over it.
    pub index: &'c Index,
    /// The collection referred to.
    pub target: CollectionId,
    /// What happens to the documents when the target is deleted.
    pub on_delete: OnDelete,
}

impl Catalog {
    /// Whether records of the collection can expire, which hides them until the sweeper deletes them: by `@ttl` or
    /// `@largeCascade`, or by a cascade from a collection that has one of these.
    pub fn may_expire(&self, collection: CollectionId) -> bool {
        self.collections.has_swept() && self.cascades_from(collection, Collection::is_swept)
    }

    /// Whether a deletion in a source can set a reference of the collection's records to null.
    pub fn loses_reference_by(&self, collection: CollectionId, is_source: impl Fn(&Collection) -> bool) -> bool {
        let mut targets = Vec::new();
        self.add_targets(self.collection(collection).map_or(&[], |it| &it.fields), OnDelete::SetNull, &mut targets);
        targets.into_iter().any(|target| self.cascades_from(target, &is_source))
    }

    /// Whether the collection is a source, or a chain of `CASCADE` references leads from it to one.
    pub fn cascades_from(&self, collection: CollectionId, is_source: impl Fn(&Collection) -> bool) -> bool {
        let (mut targets, mut visited, mut next) = (Vec::new(), 0, Some(collection));
        while let Some(id) = next {
            match self.collection(id) {
                Some(collection) if is_source(collection) => return true,
                Some(collection) => self.add_targets(&collection.fields, OnDelete::Cascade, &mut targets),
                None => {}
            }
            next = targets.get(visited).copied();
            visited += 1;
        }
        false
    }

    fn add_targets(&self, fields: &[Field], rule: OnDelete, targets: &mut Vec<CollectionId>) {
        for field in fields {
            match field.kind {
                FieldKind::ToOne { target, on_delete, .. } if on_delete == rule && !targets.contains(&target) => {
                    targets.push(target);
                }
                FieldKind::Embedded(id) => {
                    self.add_targets(self.embedded(id).map_or(&[], |embedded| &embedded.fields), rule, targets);
                }
                _ => {}
            }
        }
    }
}

impl Collection {
    /// Whether it has `@ttl` or `@largeCascade`, which leave deletions to the sweeper.
    pub fn is_swept(&self) -> bool {
        self.ttl.is_some() || self.has_large_cascade
    }

    /// Whether `DISABLE TRIGGER ALL` holds for its table.
    pub fn has_disabled_keys(&self) -> bool {
        self.table.as_ref().is_some_and(|table| table.has_disabled_keys)
    }

    /// Whether a check tests the key that one of its references shows.
    pub fn checks_key_of(&self, field: &Field) -> bool {
        matches!(field.kind, FieldKind::ToOne { .. })
            && self.checks.iter().any(|check| check.field.is_none() && tests_key(&check.predicate, &field.name))
    }

    /// Those references, each with its target.
    pub fn checked_references(&self) -> Vec<(FieldId, CollectionId)> {
        let checked = self.fields.iter().filter(|field| self.checks_key_of(field));
        checked.filter_map(|field| Some((field.id, field.relation()?.0))).collect()
    }

    /// Whether a reference by value is looked up by this field, or is this field.
    pub fn looks_up_by(&self, field: &Field) -> bool {
        let reads = |other: &Field| other.foreign_key().is_some_and(|key| key.fields.contains(&field.id));
        field.is_by_value() || self.fields.iter().any(reads)
    }

    /// The plain values of a reference by value that no constraint keeps from being null. While one is, the record
    /// needs no target.
    pub fn optional_sources(&self, catalog: &Catalog, reference: &Field) -> Vec<&Field> {
        let is_constrained = |field: &Field| field.required || self.is_checked_at(catalog, &[field.id]);
        let is_needed = |source: &Field| {
            let reads_it = |field: &&Field| self.sources(field).iter().any(|each| each.id == source.id);
            self.fields.iter().filter(reads_it).any(is_constrained)
        };
        let sources = reference.key_sources().into_iter().filter_map(|(id, _)| self.field(id));
        sources.filter(|source| source.relation().is_none() && !is_needed(source)).collect()
    }

    /// When a record expires by the collection's `@ttl`, in microseconds since 1970.
    pub fn expiry(&self, document: Document<'_>) -> Option<i64> {
        let ttl = self.ttl.as_ref()?;
        let ValueRef::DateTime(time) = document.field(ttl.field) else { return None };
        Some(time.saturating_add(ttl.after_micros))
    }
}

impl Field {
    /// The fields of the target whose values this reference shows in SQL; empty for the id.
    pub fn referenced_key<'c>(&'c self, catalog: &'c Catalog) -> &'c [FieldId] {
        let given = self.column.as_ref().map(|column| &column.references[..]).filter(|key| !key.is_empty());
        given.or_else(|| catalog.collection(self.relation()?.0)?.table_key()).unwrap_or_default()
    }
}

/// Whether the filter of a type tests more of a reference than whether it is null.
pub fn tests_key(filter: &Input, reference: &str) -> bool {
    match filter {
        Input::List(parts) => parts.iter().any(|part| tests_key(part, reference)),
        Input::Object(members) => members.iter().any(|(name, inner)| match inner {
            Input::Object(tests) if name == reference => tests.iter().any(|(test, _)| test != "isNull"),
            _ => matches!(name.as_str(), "and" | "or" | "not") && tests_key(inner, reference),
        }),
        _ => false,
    }
}

/// The fields that hold the values of a key, through the references in it; `None` for an id. The SDL's checks bound
/// the recursion.
pub fn key_values<'c>(catalog: &'c Catalog, collection: CollectionId, key: &[FieldId]) -> Vec<Option<&'c Field>> {
    let fields = key.iter().filter_map(|id| catalog.collection(collection)?.field(*id));
    let values = |field: &'c Field| match field.relation() {
        Some((target, _)) => key_values(catalog, target, field.referenced_key(catalog)),
        None => vec![Some(field)],
    };
    if key.is_empty() { vec![None] } else { fields.flat_map(values).collect() }
}

/// Every reference to a record of any collection, inside embedded values too.
pub fn foreign_keys(catalog: &Catalog) -> Vec<ForeignKey<'_>> {
    let mut found = Vec::new();
    for collection in &catalog.collections {
        holders_below(catalog, collection, &collection.fields, &mut Vec::new(), &mut found);
    }
    found
}

fn holders_below<'c>(
    catalog: &'c Catalog,
    collection: &'c Collection,
    fields: &'c [Field],
    path: &mut Vec<FieldId>,
    found: &mut Vec<ForeignKey<'c>>,
) {
    for field in fields {
        path.push(field.id);
        match field.kind {
            FieldKind::ToOne { target, on_delete, index, .. } => {
                let over = |each: &&Index| each.elements.len() == 1 && each.elements[0].path == *path;
                let index = match index {
                    Some(index) => collection.index(index),
                    None => collection.indexes.iter().filter(over).min_by_key(|index| !index.relation),
                };
                let index = index.expect("every reference has an index");
                found.push(ForeignKey { collection, path: path.clone(), index, target, on_delete });
            }
            FieldKind::Embedded(id) => {
                let embedded = catalog.embedded(id).expect("a field's type is in the catalog");
                holders_below(catalog, collection, &embedded.fields, path, found);
            }
            _ => {}
        }
        path.pop();
    }
}
