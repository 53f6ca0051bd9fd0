//! Rejects two fields that lead to each other's collections, or to their own, and do not say whether they are one
//! relation. Other products pair such fields, and here one of them would stay empty.

use super::ids::Ids;
use super::report::Report;
use super::shape::{FieldAt, Shape, Shapes};
use crate::catalog::{Catalog, Collection, Field};

/// Reports each field that has such a counterpart later in the text.
pub(super) fn check(catalog: &Catalog, shapes: &Shapes<'_>, ids: &Ids, report: &mut Report<'_>) {
    let undecided = |at: FieldAt| {
        shapes.objects[at.0].collection.as_ref().filter(|_| !is_kept_apart(shapes, at))?;
        let owner = catalog.collection(ids.collection(at.0))?;
        Some((owner, owner.field(ids.field(at)).filter(|field| is_unpaired(field))?))
    };
    for at in shapes.places() {
        let Shape::Record(target) = shapes.field(at).kind else { continue };
        let Some((owner, field)) = undecided(at) else { continue };
        let is_counterpart =
            |other: &FieldAt| *other > at && undecided(*other).is_some_and(|(_, other)| leads_back(owner, other));
        let mut others = (0..shapes.objects[target].fields.len()).map(|place| (target, place));
        let Some(other) = others.find(is_counterpart) else { continue };

        let here = shapes.coordinate(at);
        let there = shapes.coordinate(other);
        let message = format!(
            "{here} and {there} do not specify whether they are one relation. If they are, add @relation(inverse: \
             \"{}\") to {here} and @relation(inverse: \"{}\") to {there}. To keep them separate, add \
             @relation(inverse: null) to {here}.",
            shapes.field(other).name,
            field.name
        );
        report.add_recent(shapes.field(at).name.location(), "relation-unpaired", here, message);
    }
}

/// Whether a field has `inverse: null`.
pub(super) fn is_kept_apart(shapes: &Shapes<'_>, at: FieldAt) -> bool {
    let inverse = shapes.field(at).uses.one("relation").and_then(|relation| relation.value("inverse"));
    inverse.is_some_and(|value| value.is_null())
}

/// Whether any two fields could be one relation.
pub(super) fn has_counterparts(catalog: &Catalog) -> bool {
    let has_counterpart = |owner: &Collection, field: &Field| {
        let far = field.relation().and_then(|(target, _)| catalog.collection(target));
        far.is_some_and(|far| {
            far.fields.iter().any(|other| (far.id, other.id) != (owner.id, field.id) && leads_back(owner, other))
        })
    };
    let has_any = |owner: &Collection| owner.fields.iter().any(|it| is_unpaired(it) && has_counterpart(owner, it));
    catalog.collections.iter().any(has_any)
}

/// A reference by value cannot have another side.
fn is_unpaired(field: &Field) -> bool {
    matches!(field.relation(), Some((_, None))) && !field.is_by_value()
}

/// Whether a field of a target of `owner` could be the other side of an unpaired relation to that target.
fn leads_back(owner: &Collection, other: &Field) -> bool {
    is_unpaired(other) && other.relation() == Some((owner.id, None))
}
