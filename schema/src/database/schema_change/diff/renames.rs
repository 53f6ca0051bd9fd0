//! Guesses which removals and additions are really renames.
//!
//! The plan only suggests them, and matches each addition with at most one removal.

use super::fields::sdl_type;
use crate::Catalog;
use crate::catalog::{Conversion, EnumType, Field, FieldKind, Owner};
use std::collections::{BTreeMap, BTreeSet};

/// A removed or added type, field or enum value.
struct Candidate {
    name: String,
    /// Its position among its siblings.
    position: usize,
    /// Its structure: a field's type, or a type's fields.
    shape: BTreeSet<String>,
}

impl Candidate {
    fn new(position: usize, name: &str, shape: impl IntoIterator<Item = impl Into<String>>) -> Candidate {
        Candidate { name: name.to_owned(), position, shape: shape.into_iter().map(Into::into).collect() }
    }

    /// Whether at least half of their structure matches.
    fn resembles(&self, other: &Candidate) -> bool {
        self.shape.intersection(&other.shape).count() * 2 >= self.shape.len().max(other.shape.len())
    }
}

/// Maps removed collections to their probable new names.
pub(super) fn collections(previous: &Catalog, next: &Catalog) -> BTreeMap<String, String> {
    let of = |catalog: &Catalog, other: &Catalog| {
        let each = catalog.collections.iter().enumerate().filter(|(_, each)| other.collection(each.id).is_none());
        each.map(|(position, each)| Candidate::new(position, &each.name, names(&each.fields))).collect()
    };
    paired(of(previous, next), of(next, previous))
}

/// Maps removed embedded types to their probable new names.
pub(super) fn embedded(previous: &Catalog, next: &Catalog) -> BTreeMap<String, String> {
    let of = |catalog: &Catalog, other: &Catalog| {
        let each = catalog.embedded.iter().enumerate().filter(|(_, each)| other.embedded(each.id).is_none());
        each.map(|(position, each)| Candidate::new(position, &each.name, names(&each.fields))).collect()
    };
    paired(of(previous, next), of(next, previous))
}

/// Maps removed enums to their probable new names.
pub(super) fn enums(previous: &Catalog, next: &Catalog) -> BTreeMap<String, String> {
    let of = |catalog: &Catalog, other: &Catalog| {
        let each = catalog.enums.iter().enumerate().filter(|(_, each)| other.enum_type(each.id).is_none());
        let values = |each: &EnumType| each.values.iter().map(|value| value.name.clone()).collect::<Vec<_>>();
        each.map(|(position, each)| Candidate::new(position, &each.name, values(each))).collect()
    };
    paired(of(previous, next), of(next, previous))
}

/// Maps removed enum values to their probable new names.
pub(super) fn values(known: &EnumType, each: &EnumType) -> BTreeMap<String, String> {
    let of = |one: &EnumType, other: &EnumType| {
        let values = one.values.iter().enumerate().filter(|(_, value)| other.value(value.number).is_none());
        values.map(|(position, value)| Candidate::new(position, &value.name, [""; 0])).collect()
    };
    paired(of(known, each), of(each, known))
}

/// The fields of a type in one of the catalogs.
pub(super) type Fields<'a> = (&'a Catalog, &'a [Field]);

/// Maps removed fields to added ones of the same type, ignoring nullability.
pub(super) fn fields(owner: Option<Owner>, (before, after): (Fields<'_>, Fields<'_>)) -> BTreeMap<String, String> {
    let of = |(catalog, fields): Fields<'_>, (_, others): Fields<'_>| {
        let alone = |field: &Field| others.iter().all(|other| other.id != field.id && other.name != field.name);
        // The target of a conversion is not an addition.
        let made = |field: &Field| owner.is_some_and(|owner| is_made(catalog, owner, field));
        let each = fields.iter().enumerate();
        let each = each.filter(|(_, field)| alone(field) && field.computed.is_none() && !made(field));
        // A relation may have changed its shape with its name.
        let target = |field: &Field| catalog.collection(field.relation()?.0).map(|target| target.name.clone());
        let shape =
            |field| [target(field).unwrap_or_else(|| sdl_type(catalog, field).trim_end_matches('!').to_owned())];
        each.map(|(position, field)| Candidate::new(position, &field.name, shape(field))).collect()
    };
    paired(of(before, after), of(after, before))
}

/// Whether a field of the next catalog is the target of a conversion.
fn is_made(catalog: &Catalog, owner: Owner, field: &Field) -> bool {
    // The field that stores this relation's reference.
    let held = match field.kind {
        FieldKind::OneToOne { target, field, .. } | FieldKind::OneToMany { target, field, .. } => {
            (Owner::Collection(target), field)
        }
        _ => (owner, field.id),
    };
    catalog.conversions.iter().any(|conversion| match (conversion, field.kind) {
        (Conversion::Values { owner: at, to, .. }, _) => (*at, *to) == (owner, field.id),
        (Conversion::References { holder, field, .. }, _) => (Owner::Collection(*holder), *field) == held,
        (Conversion::Keys(keys), _) => matches!(owner, Owner::Collection(id) if keys.fills(id, field)),
        (Conversion::Links { links: one, inverse_links: other, .. }, FieldKind::ManyToMany { links, .. }) => {
            links == *one || links == *other
        }
        _ => false,
    })
}

fn names(fields: &[Field]) -> impl Iterator<Item = &str> {
    fields.iter().map(|field| field.name.as_str())
}

/// Pairs each removal with the nearest similar addition.
fn paired(gone: Vec<Candidate>, mut added: Vec<Candidate>) -> BTreeMap<String, String> {
    let mut pairs = BTreeMap::new();
    for old in gone {
        let alike = added.iter().enumerate().filter(|(_, new)| old.resembles(new));
        if let Some((at, _)) = alike.min_by_key(|(_, new)| new.position.abs_diff(old.position)) {
            pairs.insert(old.name, added.remove(at).name);
        }
    }
    pairs
}
