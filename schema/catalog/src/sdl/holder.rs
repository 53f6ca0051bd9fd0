//! `@relation(holdsReference:)`: the side of a one-to-one relation that holds the reference. `onDelete` applies to the
//! records of that side, so it decides who is deleted.
//!
//! The catalog stores the side like any other reference. Only the text says whether the schema has named it.

use super::ids::Ids;
use super::report::Report;
use super::shape::{FieldAt, Shape, Shapes};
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

/// Reports each one-to-one relation that must name its holder, and does not.
pub(super) fn check_named(
    catalog: &Catalog,
    shapes: &Shapes<'_>,
    ids: &Ids,
    previous: Option<&Catalog>,
    report: &mut Report<'_>,
) {
    for at in shapes.places().filter(|at| shapes.objects[at.0].collection.is_some()) {
        let Shape::Record(target) = shapes.field(at).kind else { continue };
        let holder = catalog.collection(ids.collection(at.0)).expect("the catalog has what was declared");
        let relation = holder.field(ids.field(at)).and_then(|reference| OneToOne::of(catalog, holder, reference));
        let Some(relation) = relation.filter(|relation| relation.needs_name(catalog)) else { continue };
        let other = relation.other.map(|other| shapes.field_named(target, &other.name).expect("it was declared"));
        if other.map_or(stated(shapes, at) == Some(true), |other| named(shapes, at, other).is_some()) {
            continue;
        }

        let sides = BTreeSet::from_iter(other.into_iter().chain([at]).map(|side| shapes.coordinate(side)));
        let subject = Vec::from_iter(sides).join(" ");
        report.add_recent(shapes.field(at).name.location(), "relation-holder", subject, relation.message(previous));
    }
}

/// Whether any relation must name its holder.
pub(super) fn may_need_name(catalog: &Catalog) -> bool {
    catalog.collections.iter().any(|holder| {
        let mut relations = holder.fields.iter().filter_map(|reference| OneToOne::of(catalog, holder, reference));
        relations.any(|relation| relation.needs_name(catalog))
    })
}

/// What deleting the target of a reference does, as a clause. `None` if the field is no reference.
pub fn delete_rule_in_words(catalog: &Catalog, holder: &Collection, reference: &Field) -> Option<String> {
    let FieldKind::ToOne { target, on_delete, .. } = reference.kind else { return None };
    Some(in_words(on_delete, holder, reference, catalog.collection(target)?))
}

fn in_words(on_delete: OnDelete, holder: &Collection, reference: &Field, target: &Collection) -> String {
    let outcome = match on_delete {
        OnDelete::Cascade => format!("also deletes the {} that refers to it", holder.name),
        OnDelete::Restrict => format!("fails while any {} refers to it", holder.name),
        OnDelete::SetNull => format!("sets {}.{} to null", holder.name, reference.name),
    };
    format!("deleting the {} {outcome}", target.name)
}

/// A one-to-one relation, from the side that holds the reference.
struct OneToOne<'c> {
    holder: &'c Collection,
    reference: &'c Field,
    target: &'c Collection,
    /// `None` if only a unique key over the reference makes the relation one to one.
    other: Option<&'c Field>,
    on_delete: OnDelete,
}

impl<'c> OneToOne<'c> {
    fn of(catalog: &'c Catalog, holder: &'c Collection, reference: &'c Field) -> Option<OneToOne<'c>> {
        let FieldKind::ToOne { target, inverse, on_delete, .. } = reference.kind else { return None };
        let target = catalog.collection(target)?;
        let inverse = inverse.and_then(|inverse| target.field(inverse));
        let other = inverse.filter(|other| matches!(other.kind, FieldKind::OneToOne { .. }));
        let mut keys = holder.indexes.iter().filter(|index| index.unique);
        let is_unique = keys.any(|key| matches!(&key.elements[..], [only] if only.path == [reference.id]));
        (other.is_some() || is_unique).then_some(OneToOne { holder, reference, target, other, on_delete })
    }

    /// Whether either side could hold the reference, or its cascade deletes users, also through further cascades.
    fn needs_name(&self, catalog: &Catalog) -> bool {
        let deletes_users = |users: &Collection| catalog.cascades_from(users.id, |each| each.id == self.holder.id);
        let is_ambiguous = self.other.is_some() && !self.reference.required;
        is_ambiguous || self.on_delete == OnDelete::Cascade && catalog.users().is_some_and(deletes_users)
    }

    /// Only `previous` can tell which side an existing database has stored.
    fn message(&self, previous: Option<&Catalog>) -> String {
        let here = format!("{}.{}", self.holder.name, self.reference.name);
        let rule = in_words(self.on_delete, self.holder, self.reference, self.target);
        let Some(other) = self.other else {
            return format!(
                "{here} is unique and holds the reference, so {rule}. This cascade deletes users. To confirm it, add \
                 {ARGUMENT}: true to the @relation of {here}. Otherwise remove onDelete: CASCADE, or reverse it by \
                 moving the reference to {}.",
                self.target.name
            );
        };

        let there = format!("{}.{}", self.target.name, other.name);
        let reversed = in_words(self.on_delete, self.target, other, self.holder);
        if self.reference.required {
            return format!(
                "{here} is required and therefore holds the reference, so {rule}. This cascade deletes users. To \
                 confirm it, add {ARGUMENT}: true to the @relation of {here}. To reverse it, make {here} optional and \
                 add {ARGUMENT}: true to {there}: then {reversed}."
            );
        }

        let known = previous.and_then(|previous| previous.collection(self.holder.id)?.field(self.reference.id));
        let today = match known {
            Some(_) => format!("In this database, {here} holds it."),
            None => {
                "If a database already has this relation, the server's log reports the side that holds it.".to_owned()
            }
        };
        format!(
            "{here} and {there} are both optional, so add {ARGUMENT}: true to the @relation of one of them. On {here}, \
             {rule}. On {there}, {reversed}. {today}"
        )
    }
}
