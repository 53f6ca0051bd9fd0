//! `@convert`: a new reference is found by the key values of removed fields, or new fields take the key values of a
//! removed reference.
//!
//! Like `@rename`, it has no effect unless the previous catalog has what it names.

use super::ids::Ids;
use super::report::Report;
use super::shape::Shapes;
use crate::catalog::{
    Catalog, Collection, Conversion, Field, FieldKind, KeyConversion, KeyDirection, Owner, Scalar, key_values,
};
use crate::scalar::Representation;
use vivarium_storage::FieldId;

/// Adds the conversions to a catalog that is otherwise complete.
pub(super) fn resolve(
    catalog: &mut Catalog,
    (shapes, ids): (&Shapes<'_>, &Ids),
    previous: &Catalog,
    report: &mut Report<'_>,
) {
    for (object, shape) in shapes.objects.iter().enumerate().filter(|(_, shape)| shape.collection.is_some()) {
        let holder = ids.collection(object);
        let (Some(known), Some(collection)) = (previous.collection(holder), catalog.collection(holder)) else {
            continue;
        };
        let sources = |place: usize| -> Option<Vec<&Field>> {
            let names = shape.fields[place].uses.one("convert")?.texts("from")?;
            let removed = |name: &str| known.field_named(name).filter(|old| collection.field(old.id).is_none());
            let found: Vec<&Field> = names.iter().map(|(name, _)| removed(name)).collect::<Option<_>>()?;
            (known.field(collection.fields[place].id).is_none() && !found.is_empty()).then_some(found)
        };
        let mut conversions: Vec<KeyConversion> = Vec::new();
        for (place, field) in collection.fields.iter().enumerate() {
            let Some(from) = sources(place) else { continue };
            if conversions.iter().any(|each| each.new_fields().contains(&field.id)) {
                continue;
            }
            let siblings = (place..collection.fields.len()).filter(|other| sources(*other).as_ref() == Some(&from));
            let new = Vec::from_iter(siblings.map(|other| &collection.fields[other]));
            match conversion(previous, catalog, collection, (&from, &new)) {
                Ok(conversion) => conversions.push(conversion),
                Err(reason) => {
                    let message = format!("{} cannot be converted: {reason}.", shapes.coordinate((object, place)));
                    report.add(shape.fields[place].name.location(), "convert", message);
                }
            }
        }
        // A field that keeps the name of a reference would otherwise get its ids.
        let is_replaced = |to: &FieldId| conversions.iter().any(|each| each.new_fields().contains(to));
        catalog.conversions.retain(|each| {
            !matches!(each, Conversion::Values { owner, to, .. } if *owner == Owner::Collection(holder) && is_replaced(to))
        });
        catalog.conversions.extend(conversions.into_iter().map(Conversion::Keys));
    }
}

fn conversion(
    previous: &Catalog,
    catalog: &Catalog,
    holder: &Collection,
    (old, new): (&[&Field], &[&Field]),
) -> Result<KeyConversion, &'static str> {
    let (direction, reference, values, with_reference) = match (old, new) {
        (_, [reference]) if reference.relation().is_some() => (KeyDirection::ToReference, reference, old, catalog),
        ([reference], _) => (KeyDirection::ToValues, reference, new, previous),
        _ => return Err("values become one reference, or one reference becomes values"),
    };
    let FieldKind::ToOne { target, .. } = reference.kind else { return Err("one side must be a to-one reference") };
    let key = reference.referenced_key(with_reference).to_vec();
    let known = previous.collection(target).ok_or("the collection that it refers to is new: add that first")?;
    if !key.is_empty() && !known.unique_index(&key).is_some_and(|index| index.ready) {
        return Err("the key that it refers to is new: add that first");
    }
    let parts = key_values(previous, target, &key);
    let fits = |(part, value): (&Option<&Field>, &&Field)| {
        let kind = part.map_or(FieldKind::Scalar(Scalar::String), |part| part.kind);
        value.list.is_none() && value.computed.is_none() && is_stored_alike(kind, value.kind)
    };
    if parts.len() != values.len() || !parts.iter().zip(values).all(fits) {
        return Err("the fields do not have the types of the key that it refers to");
    }
    let values = values.iter().map(|field| field.id).collect();
    Ok(KeyConversion { holder: holder.id, reference: reference.id, values, target, key, direction })
}

pub(super) fn is_stored_alike(one: FieldKind, other: FieldKind) -> bool {
    let is_whole = |scalar: Scalar| matches!(scalar.representation(), Representation::Int32 | Representation::Int64);
    match (one, other) {
        (FieldKind::Scalar(one), FieldKind::Scalar(other)) => {
            one.representation() == other.representation() || is_whole(one) && is_whole(other)
        }
        (FieldKind::Enum(one), FieldKind::Enum(other)) => one == other,
        _ => false,
    }
}
