//! `@foreignKey(fields:)`: a reference that the writer looks up by the values of other fields of its record.
//!
//! Invariant: a stored one leads to the record that has those values as its key. So it is filled when it is added, and a
//! later schema may only store the same values in other fields.

use super::directive::DirectiveUse;
use super::ids::Ids;
use super::key_conversion::is_stored_alike;
use super::report::Report;
use super::shape::Shapes;
use super::table::field_mut;
use crate::catalog::{
    Catalog, Collection, Conversion, Field, FieldKind, KeyConversion, KeyDirection, OnDelete, ReferentialAction,
    key_values,
};
use vivarium_storage::{CollectionId, FieldId};

/// Adds the fields of each such reference to a catalog that has its keys and its other conversions.
pub(super) fn resolve(
    catalog: &mut Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    for at in shapes.places() {
        let Some(each) = shapes.field(at).uses.one("foreignKey") else { continue };
        if each.value("fields").or(each.value("parts")).is_none() {
            continue;
        }
        let holder = ids.collection(at.0);
        let declared = sources(catalog, holder, each).and_then(|fields| {
            let field = field_mut(catalog, shapes, ids, at);
            if let Some(key) = field.column.as_mut().and_then(|column| column.foreign_key.as_mut()) {
                (key.fields, key.parts) = (fields, each.numbers("parts"));
            }
            let field = field.clone();
            check(catalog, holder, &field)?;
            previous.map_or(Ok(None), |previous| conversion(previous, catalog, holder, &field))
        });
        match declared {
            Ok(conversion) => catalog.conversions.extend(conversion.map(Conversion::Keys)),
            Err(reason) => {
                let message = format!("{} cannot be a reference by value: {reason}.", shapes.coordinate(at));
                report.add(each.place("fields"), "foreign-key", message);
            }
        }
    }
}

fn collection(catalog: &Catalog, id: CollectionId) -> &Collection {
    catalog.collection(id).expect("the catalog has what was declared")
}

fn sources(catalog: &Catalog, holder: CollectionId, each: DirectiveUse<'_>) -> Result<Vec<FieldId>, &'static str> {
    let names = each.texts("fields").filter(|names| !names.is_empty()).ok_or("name its fields")?;
    let ids = names.iter().map(|(name, _)| collection(catalog, holder).field_named(name).map(|field| field.id));
    ids.collect::<Option<_>>().ok_or("\"fields\" must name fields of its own type")
}

fn check(catalog: &Catalog, holder: CollectionId, field: &Field) -> Result<(), &'static str> {
    let FieldKind::ToOne { target, on_delete, inverse: None, .. } = field.kind else {
        return Err("remove the other side of its relation");
    };
    if !field.hidden || field.is_written() || field.required || field.default.is_some() {
        return Err("make it optional, @hidden and @readOnly, without a default");
    }
    let is_match_full = field.foreign_key().is_some_and(|key| key.is_match_full);
    if on_delete == OnDelete::SetNull || field.on_update() == ReferentialAction::SetNull || is_match_full {
        return Err("remove SET_NULL and matchFull");
    }
    let is_plain = |it: &Field| it.list.is_none() && it.computed.is_none() && !it.encrypted && !it.hidden;
    let value = |(id, part): (FieldId, usize)| {
        collection(catalog, holder).field(id).filter(|source| is_plain(source) && source.is_stored())?;
        key_values(catalog, holder, &[id]).get(part).copied()?
    };
    let own = Vec::from_iter(field.key_sources().into_iter().map(value));
    let key = key_values(catalog, target, field.referenced_key(catalog));
    let fits = |pair: (&Option<&Field>, &Option<&Field>)| match pair {
        (Some(own), Some(key)) => is_plain(own) && is_plain(key) && is_stored_alike(own.kind, key.kind),
        _ => false,
    };
    if own.len() != key.len() || !own.iter().zip(&key).all(fits) {
        return Err("its fields must have the types of the key, and none may be encrypted, computed or hidden");
    }
    Ok(())
}

/// What fills it, if it is new in a collection that may have records.
fn conversion(
    previous: &Catalog,
    catalog: &Catalog,
    holder: CollectionId,
    field: &Field,
) -> Result<Option<KeyConversion>, &'static str> {
    let (Some(known), Some((target, _))) = (previous.collection(holder), field.relation()) else { return Ok(None) };
    let (sources, key) = (field.key_sources(), field.referenced_key(catalog));
    let Some(old) = known.field(field.id) else {
        let index = previous.collection(target).and_then(|target| target.unique_index(key));
        if !index.is_some_and(|index| index.ready) || sources.iter().any(|(id, _)| known.field(*id).is_none()) {
            return Err("its fields or the key that it refers to are new: add those first");
        }
        let (values, key, direction) = (Vec::new(), key.to_vec(), KeyDirection::ToReference);
        return Ok(Some(KeyConversion { holder, reference: field.id, values, target, key, direction }));
    };
    let is_filled = |(old, new): (&(FieldId, usize), &(FieldId, usize))| {
        let has_default = |new: &Field| new.required && new.default.is_some();
        known.field(old.0).is_some_and(|old| !old.required)
            && collection(catalog, holder).field(new.0).is_some_and(has_default)
    };
    if old.key_sources().iter().zip(&sources).any(is_filled) {
        return Err("a default would fill one of its fields unchecked: make that required first, without the default");
    }
    let is_converted = |owner: CollectionId, id: &FieldId| {
        let mut conversions = catalog.conversions.iter().filter_map(Conversion::of_keys);
        conversions.any(|each| each.holder == owner && each.new_fields().contains(id))
    };
    let (old_sources, old_key) = (old.key_sources(), old.referenced_key(previous));
    let keeps_values = old_sources.len() == sources.len()
        && old_sources.iter().zip(&sources).all(|(old, new)| old == new || is_converted(holder, &new.0));
    let keeps_key = old_key == key
        || key.iter().any(|id| is_converted(target, id))
            && key.iter().all(|id| old_key.contains(id) || is_converted(target, id));
    if keeps_values && keeps_key { Ok(None) } else { Err("its fields or its key change: remove it first") }
}
