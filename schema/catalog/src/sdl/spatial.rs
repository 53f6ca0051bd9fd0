//! Fields that hold positions, and their indexes.

use super::directive::DirectiveUse;
use super::index::IndexDeclaration;
use super::report::Report;
use super::shape::{FieldAt, FieldShape, Shape, Shapes};
use crate::catalog::Scalar;
use crate::search::vector::{DIMENSIONS_MAX, Metric, VectorSpace};

/// Checks what a field of positions may be.
pub(super) fn check(shapes: &Shapes<'_>, at: FieldAt, report: &mut Report<'_>) {
    let (field, name) = (shapes.field(at), shapes.coordinate(at));
    match field.uses.one("vector") {
        Some(each) if field.kind != Shape::Scalar(Scalar::Vector) => {
            let message = format!("@vector is for a Vector, but {name} is not one: change its type.");
            report.add(each.place(""), "behaviour-type", message);
        }
        Some(each) if vector(field).is_none() => {
            let message = format!("\"dimensions\" of {name} must be from 1 to {DIMENSIONS_MAX}.");
            report.add(each.place("dimensions"), "limit", message);
        }
        _ => {}
    }
    let Some(scalar) = scalar_of(shapes, at) else { return };
    if field.list.is_some() {
        let message = format!("{name} is a list of {}: use a list of an embedded type that has one.", scalar.name());
        report.add(field.name.location(), "behaviour-type", message);
    }
    if let Some(each) = field.uses.one("computed") {
        report.add(each.place(""), "behaviour-type", format!("@computed cannot give a {}.", scalar.name()));
    }
}

/// A field's `@vector`, if it is valid.
pub(super) fn vector(field: &FieldShape<'_>) -> Option<VectorSpace> {
    let each = field.uses.one("vector")?;
    let dimensions = usize::try_from(each.number("dimensions")?).ok().filter(|it| (1..=DIMENSIONS_MAX).contains(it))?;
    let named = Metric::ALL.into_iter().find(|(_, name)| each.name("metric") == Some(*name));
    let metric = named.map_or(Metric::Cosine, |(metric, _)| metric);
    Some(VectorSpace { dimensions, metric, approximate: each.is_true("approximate") })
}

pub(super) fn is_geo(each: DirectiveUse<'_>) -> bool {
    each.name("kind") == Some("GEO")
}

/// Checks that a `GeoPoint` ends each `GEO` index, and that no index has a position elsewhere.
pub(super) fn check_index(
    shapes: &Shapes<'_>,
    index: &IndexDeclaration,
    each: DirectiveUse<'_>,
    report: &mut Report<'_>,
) {
    let mut fields = Vec::from_iter(index.elements.iter().filter_map(|element| element.path.last().copied()));
    if let Some(last) = fields.pop_if(|_| is_geo(each))
        && scalar_of(shapes, last) != Some(Scalar::GeoPoint)
    {
        let message = format!("{} is not a GeoPoint, which a GEO index ends with.", shapes.coordinate(last));
        report.add(each.place("kind"), "index-kind", message);
    }
    for at in fields {
        let advice = match scalar_of(shapes, at) {
            Some(Scalar::GeoPoint) => "a GeoPoint, which can only be the last field of an @index(kind: GEO)",
            Some(_) => "a Vector, which no index holds: @vector is enough to find the nearest",
            None => continue,
        };
        report.add(each.place(""), "index-kind", format!("{} is {advice}.", shapes.coordinate(at)));
    }
}

fn scalar_of(shapes: &Shapes<'_>, at: FieldAt) -> Option<Scalar> {
    match shapes.field(at).kind {
        Shape::Scalar(scalar) if scalar.is_spatial() => Some(scalar),
        _ => None,
    }
}
