//! `@relation(holdsReference:)`: the side of a one-to-one relation that holds the reference. `onDelete` applies to the
//! records of that side, so it decides who is deleted.
//!
//! The catalog stores the side like any other reference. Whether the schema has named it is read from its text.

use super::outline::Outline;
use super::report::Report;
use super::shape::{FieldAt, Shapes};
use super::without_extensions;
use crate::catalog::{Catalog, Collection, Field, FieldKind, OnDelete};
use std::collections::BTreeSet;

const ARGUMENT: &str = "holdsReference";

/// What a field says of itself.
fn stated(shapes: &Shapes<'_>, at: FieldAt) -> Option<bool> {
    shapes.field(at).uses.one("relation")?.value(ARGUMENT)?.to_bool()
}

/// The one of two sides that the schema names. `None` if it names neither, or both.
pub(super) fn named(shapes: &Shapes<'_>, one: FieldAt, other: FieldAt) -> Option<FieldAt> {
    match (stated(shapes, one), stated(shapes, other)) {
        (Some(true), None | Some(false)) | (None, Some(false)) => Some(one),
        (None | Some(false), Some(true)) | (Some(false), None) => Some(other),
        (None, None) | (Some(true), Some(true)) | (Some(false), Some(false)) => None,
    }
}

/// Reports a field that says the opposite of what its relation allows. `holder` is the field that holds the reference,
/// which a many-to-many relation lacks.
pub(super) fn check(shapes: &Shapes<'_>, at: FieldAt, holder: Option<FieldAt>, report: &mut Report<'_>) {
    let Some(says_it_holds) = stated(shapes, at) else { return };
    if says_it_holds == (holder == Some(at)) {
        return;
    }

    let here = shapes.coordinate(at);
    let problem = match holder {
        Some(holder) if holder == at => format!("{here} must hold the reference, because no other field can"),
        Some(holder) if shapes.field(at).list.is_none() => {
            let reason = if shapes.field(holder).required { "is required" } else { "says the same" };
            format!("{here} cannot hold the reference, because {} {reason}", shapes.coordinate(holder))
        }
        _ => format!("{here} is a list, which holds no reference"),
    };
    let place = shapes.field(at).uses.one("relation").and_then(|relation| relation.place(ARGUMENT));
    report.add(place, "relation-holder", format!("{problem}: remove {ARGUMENT} here."));
}

/// The coordinates of the fields that have the argument.
pub(crate) fn fields_with_argument(catalog: &Catalog) -> BTreeSet<String> {
    let mut coordinates = BTreeSet::new();
    if !catalog.sdl.contains(ARGUMENT) {
        return coordinates;
    }
    let outline = Outline::parse(&without_extensions(&catalog.sdl)).unwrap_or_default();
    for item in outline.items() {
        let members = item.members.iter().filter(|member| member.argument("relation", ARGUMENT).is_some());
        coordinates.extend(members.map(|member| format!("{}.{}", item.name, member.name)));
    }
    coordinates
}

/// One warning for each one-to-one relation whose holder follows only from the order of the text, or from its history.
pub fn holder_warnings(catalog: &Catalog) -> Vec<String> {
    let named = fields_with_argument(catalog);
    let warning = |far: &Collection, other: &Field| {
        let FieldKind::OneToOne { target, field, .. } = other.kind else { return None };
        let holder = catalog.collection(target)?;
        let reference = holder.field(field).filter(|reference| !reference.required)?;
        let here = format!("{}.{}", holder.name, reference.name);
        let there = format!("{}.{}", far.name, other.name);
        if named.contains(&here) || named.contains(&there) {
            return None;
        }
        let rule = delete_rule_in_words(catalog, holder, reference)?;
        Some(format!(
            "{here} and {there} do not say which of them holds the reference. In this database it is {here}, so {rule}. \
             Add {ARGUMENT}: true to the @relation of the side that you mean."
        ))
    };
    let fields = catalog.collections.iter().flat_map(|each| each.fields.iter().map(move |field| (each, field)));
    fields.filter_map(|(collection, field)| warning(collection, field)).collect()
}

/// What deleting the target of a reference does, as a clause. `None` if the field is no reference.
pub fn delete_rule_in_words(catalog: &Catalog, holder: &Collection, reference: &Field) -> Option<String> {
    let FieldKind::ToOne { target, on_delete, .. } = reference.kind else { return None };
    let outcome = match on_delete {
        OnDelete::Cascade => format!("also deletes the {} that refers to it", holder.name),
        OnDelete::Restrict => format!("is refused while any {} refers to it", holder.name),
        OnDelete::SetNull => format!("sets {}.{} to null", holder.name, reference.name),
    };
    Some(format!("deleting the {} {outcome}", catalog.collection(target)?.name))
}
