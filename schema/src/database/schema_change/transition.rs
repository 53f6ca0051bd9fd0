//! Derives from two catalogs which collections need migrating, what is dropped, and which catalog is served during the
//! change or after a rollback.

use super::sealing::with_sealed_writes;
use crate::Catalog;
use crate::catalog::{Check, Collection, Conversion, Field, FieldKind, Owner, PendingCatalog, TypeId};
use crate::migrate::Migration;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::{CollectionId, IndexId};

/// The collections whose existing documents may be invalid under the target, or need rewriting.
pub fn tightened(previous: &Catalog, target: &Catalog) -> Vec<CollectionId> {
    let mut embedded = BTreeMap::new();
    let login = |catalog: &Catalog, collection: &Collection| catalog.encrypted_login(collection).map(|field| field.id);
    let is_tighter = |collection: &&Collection| {
        previous.collection(collection.id).is_some_and(|known| {
            let computed = collection.fields.iter().filter(|field| field.computed.is_some());
            converts(target, collection.id)
                || Migration { previous, target, lossy: false }.reseals(collection)
                || login(target, collection).is_some_and(|id| login(previous, known) != Some(id))
                || gaining_sequences(previous, target, collection).next().is_some()
                || checks_differ((&known.checks, &known.fields), (&collection.checks, &collection.fields))
                || computed.into_iter().any(|field| known.field(field.id).is_none())
                || fields_tighter(previous, target, &known.fields, &collection.fields, &mut embedded)
        })
    };
    target.differing_from(previous).into_iter().filter(is_tighter).map(|collection| collection.id).collect()
}

/// Whether a type has a new check, or one that now reads another field by the same name.
fn checks_differ((old_checks, old_fields): (&[Check], &[Field]), (checks, fields): (&[Check], &[Field])) -> bool {
    let has_taken_name = |field: &&Field| old_fields.iter().any(|old| old.name == field.name && old.id != field.id);
    checks.iter().any(|check| {
        !old_checks.contains(check)
            || fields.iter().filter(has_taken_name).any(|field| check.predicate.names(&field.name))
    })
}

/// Whether records have to be read before the target can be served.
pub(super) fn needs_backfill(previous: &Catalog, target: &Catalog) -> bool {
    !target.conversions.is_empty()
        || target.collections.iter().flat_map(|each| &each.indexes).any(|index| !index.ready)
        || !tightened(previous, target).is_empty()
}

/// Existing fields that gain `@autoIncrement`. Their sequences must start after the stored values.
pub(super) fn gaining_sequences<'c>(
    previous: &'c Catalog,
    target: &'c Catalog,
    collection: &'c Collection,
) -> impl Iterator<Item = &'c Field> {
    let known = previous.collection(collection.id);
    let had_none = move |field: &&Field| {
        let from = target.converted_from(Owner::Collection(collection.id), field.id).unwrap_or(field.id);
        known.and_then(|known| known.any_field(from)).is_some_and(|known| known.auto_increment.is_none())
    };
    collection.fields.iter().filter(|field| field.auto_increment.is_some()).filter(had_none)
}

/// Whether a conversion writes values or references into the collection's documents.
fn converts(target: &Catalog, id: CollectionId) -> bool {
    target.conversions.iter().any(|conversion| match conversion {
        Conversion::Values { owner, .. } => *owner == Owner::Collection(id),
        Conversion::References { holder, .. } => *holder == id,
        Conversion::Keys(keys) => keys.holder == id,
        Conversion::Links { .. } => false,
    })
}

/// Whether a document of the old fields may violate the new ones.
fn fields_tighter(
    previous: &Catalog,
    target: &Catalog,
    known: &[Field],
    fields: &[Field],
    embedded: &mut BTreeMap<TypeId, bool>,
) -> bool {
    fields.iter().filter(|field| field.is_stored()).any(|field| {
        let Some(old) = known.iter().find(|old| old.id == field.id) else {
            return field.required;
        };
        let elements = |field: &Field| field.list.is_some_and(|list| list.element_required);
        let narrower = field.precision.is_some_and(|new| {
            old.precision.is_none_or(|old| new.scale != old.scale || new.digits - new.scale < old.digits - old.scale)
        });
        let inside = match field.kind {
            FieldKind::Enum(id) => {
                let (old, new) = (previous.enum_type(id), target.enum_type(id));
                let gone = |old: &crate::catalog::EnumType| {
                    old.values.iter().any(|value| new.is_none_or(|new| new.value(value.number).is_none()))
                };
                old.is_some_and(gone)
            }
            FieldKind::Embedded(id) => embedded_tighter(previous, target, id, embedded),
            _ => false,
        };
        (field.required && !old.required) || (elements(field) && !elements(old)) || narrower || inside
    })
}

fn embedded_tighter(previous: &Catalog, target: &Catalog, id: TypeId, seen: &mut BTreeMap<TypeId, bool>) -> bool {
    if let Some(known) = seen.get(&id) {
        return *known;
    }
    let tighter = match (previous.embedded(id), target.embedded(id)) {
        (Some(known), Some(embedded)) => {
            target
                .conversions
                .iter()
                .any(|each| matches!(each, Conversion::Values { owner, .. } if *owner == Owner::Embedded(id)))
                || checks_differ((&known.checks, &known.fields), (&embedded.checks, &embedded.fields))
                || fields_tighter(previous, target, &known.fields, &embedded.fields, seen)
        }
        _ => false,
    };
    seen.insert(id, tighter);
    tighter
}

/// The collections that the target drops, and the first chunks of the `File` fields that it drops.
pub(super) fn dropped_collections(previous: &Catalog, target: &Catalog) -> Vec<CollectionId> {
    let replaced = previous.collections.not_in(&target.collections);
    replaced.into_iter().flat_map(document_owners).filter(|id| !stores(target, *id)).collect()
}

/// Whether a catalog has a collection, or the field of these first chunks.
pub(super) fn stores(catalog: &Catalog, id: CollectionId) -> bool {
    catalog.collection(id.owner()).is_some_and(|owner| document_owners(owner).any(|each| each == id))
}

fn document_owners(collection: &Collection) -> impl Iterator<Item = CollectionId> {
    std::iter::once(collection.id).chain(collection.first_chunks())
}

/// The indexes and links that the target drops.
pub(super) fn dropped_indexes(previous: &Catalog, target: &Catalog) -> Vec<IndexId> {
    let of_changed = |one: &Catalog, other: &Catalog| {
        BTreeSet::from_iter(one.collections.not_in(&other.collections).into_iter().flat_map(index_ids))
    };
    let gone = &of_changed(previous, target) - &of_changed(target, previous);
    // The other end of a relation may keep its links.
    let kept = if gone.is_empty() { BTreeSet::new() } else { entry_owners(target) };
    gone.into_iter().filter(|id| !kept.contains(id)).collect()
}

/// The IDs of all indexes and links of a catalog.
pub(super) fn entry_owners(catalog: &Catalog) -> BTreeSet<IndexId> {
    catalog.collections.iter().flat_map(index_ids).collect()
}

/// The IDs of a collection's indexes, and of both directions of its links.
pub(crate) fn index_ids(collection: &Collection) -> impl Iterator<Item = IndexId> {
    let links = collection.fields.iter().filter_map(|field| match field.kind {
        FieldKind::ManyToMany { links, inverse_links, .. } => Some([links, inverse_links]),
        _ => None,
    });
    collection.indexes.iter().map(|index| index.id).chain(links.flatten())
}

/// The catalog served during the backfill: the previous one, with the target attached.
pub fn transitional(migration: Migration<'_>) -> Catalog {
    let pending = PendingCatalog { target: migration.target.clone(), lossy: migration.lossy, closed: Vec::new() };
    Catalog { pending: Some(Box::new(pending)), ..with_sealed_writes(migration.previous.clone(), migration.target) }
}

/// Marks every index as ready.
pub(super) fn ready(mut catalog: Catalog) -> Catalog {
    for at in 0..catalog.collections.len() {
        // The others stay shared.
        if catalog.collections[at].indexes.iter().any(|index| !index.ready) {
            catalog.collections[at].indexes.iter_mut().for_each(|index| index.ready = true);
        }
    }
    catalog
}

/// The previous catalog with the target's IDs marked as used, because a failed change leaves data under them.
pub(super) fn rolled_back(previous: &Catalog, target: &Catalog) -> Catalog {
    let mut catalog = with_sealed_writes(previous.clone(), target);
    catalog.next_collection = target.next_collection;
    catalog.next_type = target.next_type;
    catalog.next_index = target.next_index;
    for collection in &mut catalog.collections {
        if let Some(tried) = target.collection(collection.id) {
            collection.next_field = tried.next_field;
        }
    }
    for embedded in &mut catalog.embedded {
        if let Some(tried) = target.embedded(embedded.id) {
            embedded.next_field = tried.next_field;
        }
    }
    for each in &mut catalog.enums {
        if let Some(tried) = target.enum_type(each.id) {
            each.next_value = tried.next_value;
        }
    }
    catalog
}

/// The previous catalog for rolling back a legacy change. Writes did not maintain all its indexes, so they are rebuilt
/// under new IDs.
pub(super) fn restoration(previous: &Catalog, target: &Catalog) -> Catalog {
    let mut catalog = rolled_back(previous, target);
    let mut renumbered = BTreeMap::new();
    for index in catalog.collections.iter_mut().flat_map(|collection| &mut collection.indexes) {
        let new = IndexId(catalog.next_index);
        catalog.next_index += 1;
        renumbered.insert(index.id, new);
        (index.id, index.ready) = (new, false);
    }
    for field in catalog.collections.iter_mut().flat_map(|collection| &mut collection.fields) {
        let index = match &mut field.kind {
            FieldKind::ToOne { index: Some(index), .. }
            | FieldKind::OneToOne { index, .. }
            | FieldKind::OneToMany { index, .. } => index,
            _ => continue,
        };
        *index = renumbered.get(index).copied().unwrap_or(*index);
    }
    catalog
}

/// Whether every write that is valid under `target` also maintains `previous`, so that a rollback has nothing to repair.
pub(super) fn is_additive(previous: &Catalog, target: &Catalog) -> bool {
    let keeps = |before: &[Field], after: &[Field]| {
        before.iter().all(|old| after.iter().any(|new| new.id == old.id && has_same_type(old, new)))
    };
    previous.collections.iter().all(|old| target.collection(old.id).is_some_and(|new| keeps(&old.fields, &new.fields)))
        && previous
            .embedded
            .iter()
            .all(|old| target.embedded(old.id).is_some_and(|new| keeps(&old.fields, &new.fields)))
        && dropped_indexes(previous, target).is_empty()
        && tightened(target, previous).is_empty()
}

/// Compares two versions of one field. Only scalars can change their type and keep their field ID.
fn has_same_type(old: &Field, new: &Field) -> bool {
    !matches!(old.kind, FieldKind::Scalar(_)) || (old.kind, old.precision) == (new.kind, new.precision)
}
