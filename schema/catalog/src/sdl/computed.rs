//! Resolves the names in `@computed` expressions to field IDs.

use super::ids::Ids;
use super::relation::Relation;
use super::report::Report;
use super::shape::{FieldAt, ObjectAt, Shape, Shapes};
use crate::catalog::{Computed, Scalar};
use crate::compute::{self, PathTarget, ResolvedPath};
use std::collections::BTreeMap;

/// Resolves the expression of every computed field. Invalid ones are reported and omitted.
pub(super) fn resolve(
    (shapes, relations): (&Shapes<'_>, &BTreeMap<FieldAt, Relation>),
    numbers: &Ids,
    report: &mut Report<'_>,
) -> BTreeMap<FieldAt, Computed> {
    let mut found = BTreeMap::new();
    for at in shapes.places() {
        let field = shapes.field(at);
        let Some(each) = field.uses.one("computed") else { continue };
        let (Some(text), Shape::Scalar(scalar)) = (each.text("expr"), field.kind) else { continue };
        // A check may compare references through such a field, which shows no id.
        let sees_references = scalar == Scalar::Boolean && field.uses.one("hidden").is_some();
        let names = |path: &[String]| {
            let reference = shapes.field_named(at.0, &path[0]).filter(|_| sees_references && path.len() == 1);
            match reference.filter(|it| matches!(relations.get(it), Some(Relation::Reference { .. }))) {
                Some(it) => Ok(ResolvedPath {
                    path: vec![numbers.field(it)],
                    holds: PathTarget::Scalar(Scalar::Uuid),
                    nullable: !shapes.field(it).required,
                    listed: false,
                }),
                None if sees_references && each.is_true("stored") => {
                    enum_test(shapes, numbers, at.0, path).map_or_else(|| follow(shapes, numbers, at.0, path), Ok)
                }
                None => follow(shapes, numbers, at.0, path),
            }
        };
        match compute::resolve(text, scalar, field.required, &names) {
            Ok(expression) => {
                found.insert(at, Computed { expression, stored: each.is_true("stored") });
            }
            Err(fragment) => {
                let name = shapes.coordinate(at);
                report.add(each.place("expr"), "computed", format!("{name} cannot be computed: {fragment}."));
            }
        }
    }
    found
}

/// Resolves `state.OPEN`, by which a constraint of SQL tests an enum of the record itself for a value.
fn enum_test(shapes: &Shapes<'_>, numbers: &Ids, object: ObjectAt, path: &[String]) -> Option<ResolvedPath> {
    let [name, value] = path else { return None };
    let at = shapes.field_named(object, name).filter(|_| shapes.objects[object].collection.is_some())?;
    let field = shapes.field(at);
    let Shape::Enum(of) = field.kind else { return None };
    let position = shapes.enums[of].definition.values.iter().position(|each| each.value.as_str() == value)?;
    Some(ResolvedPath {
        path: vec![numbers.field(at)],
        holds: PathTarget::EnumValue(numbers.enums[of].values[position]),
        nullable: !field.required,
        listed: field.list.is_some(),
    })
}

/// Resolves a path from an object.
fn follow(shapes: &Shapes<'_>, numbers: &Ids, object: ObjectAt, path: &[String]) -> Result<ResolvedPath, String> {
    let mut found = ResolvedPath { path: Vec::new(), holds: PathTarget::Embedded, nullable: false, listed: false };
    let mut inside = object;
    for (depth, name) in path.iter().enumerate() {
        let owner = shapes.objects[inside].name;
        let Some(at) = shapes.field_named(inside, name) else {
            return Err(match name.as_str() {
                "id" => format!("{owner}.id identifies the record and cannot be used in an expression"),
                _ => format!("{owner} has no field \"{name}\""),
            });
        };
        let (field, last) = (shapes.field(at), depth + 1 == path.len());
        let name = shapes.coordinate(at);
        if field.uses.one("computed").is_some() {
            return Err(format!("{name} is itself computed: inline its expression"));
        }
        found.path.push(numbers.field(at));
        found.nullable |= !field.required;
        found.listed |= field.list.is_some();
        match field.kind {
            Shape::Embedded(inner) => inside = inner,
            Shape::Scalar(Scalar::Json) => return Err(format!("{name} is JSON, whose types are not known in advance")),
            Shape::Scalar(scalar) if scalar.is_spatial() => {
                return Err(format!("{name} is a {}, which cannot be used in an expression", scalar.name()));
            }
            Shape::Scalar(_) if !last => return Err(format!("{name} has no fields inside")),
            Shape::Scalar(scalar) => found.holds = PathTarget::Scalar(scalar),
            Shape::Enum(_) => return Err(format!("{name} is an enum, which cannot be used in an expression")),
            Shape::Record(_) => {
                return Err(format!("{name} leads to another record, and a computed field sees its own record only"));
            }
        }
    }
    Ok(found)
}
