//! API types for positions: their filters, and the order by distance.
//!
//! Invariant: a schema without positions gets none of them, so they take no name from it.

use super::definition::{Definition, Form, Member, TypeNames};
use super::filter;
use crate::catalog::{Catalog, Collection, Field, FieldKind, Scalar};
use crate::search::fusion::DEPTH_DEFAULT;

/// The filters of the positions that the catalog has, and their operands.
pub(super) fn filters(catalog: &Catalog) -> Vec<Definition> {
    let has = |scalar: &Scalar| catalog.all_fields().any(|field| field.kind == FieldKind::Scalar(*scalar));
    let scalars = Scalar::ALL.into_iter().filter(|scalar| scalar.is_spatial()).filter(has);
    let of = |scalar| Definition::new(Form::Input, filter::single_type(scalar), filter::single(scalar));
    let mut definitions = Vec::from_iter(scalars.map(of));
    if has(&Scalar::GeoPoint) {
        let circle = vec![Member::new("point", "GeoPoint!"), Member::new("meters", "Float!")];
        definitions.push(Definition::new(Form::Input, "GeoNear", circle).described("At most so far from a point."));
        let shape = Definition::new(Form::Scalar(Some("https://www.rfc-editor.org/rfc/rfc7946")), "GeoShape", vec![]);
        let description = "A GeoJSON Polygon or MultiPolygon, a Feature or a collection of those, or a box of west, south, \
                           east and north. Positions are [longitude, latitude].";
        definitions.push(shape.described(description));
    }
    definitions
}

/// Adds `near` to the filter of vectors. Its type is named last, so that it gives way to every other name.
pub(super) fn add_vector_near(catalog: &Catalog, mut definitions: Vec<Definition>) -> Vec<Definition> {
    if catalog.all_fields().all(|field| field.vector.is_none()) {
        return definitions;
    }
    let (name, filter) = (TypeNames::of(&definitions).unused("VectorNear"), filter::single_type(Scalar::Vector));
    for definition in definitions.iter_mut().filter(|definition| definition.name == filter) {
        definition.members.push(Member::new("near", &name).described("Only for a field with `@vector`."));
    }
    let ball = vec![Member::new("vector", "Vector!"), Member::new("distance", "Float!")];
    definitions.push(Definition::new(Form::Input, name, ball).described("At most so far from a vector."));
    definitions
}

/// `PostDistanceOrder`, if one of the type's fields has distances.
pub(super) fn order(catalog: &Catalog, owner: &str, fields: &[Field]) -> Option<Definition> {
    let member = |field: &Field| Member::of_field(field, super::collection::value_type(catalog, field));
    let members = Vec::from_iter(fields.iter().filter(|field| field.has_distances()).map(member));
    (!members.is_empty()).then(|| Definition::new(Form::OneOf, order_type(owner), members).by(owner))
}

/// The sort key of that type.
pub(super) fn order_key(owner: &str, fields: &[Field]) -> Option<Member> {
    let key = || Member::new(Field::distance_key(fields), order_type(owner)).described("Nearest first, nulls last.");
    fields.iter().any(Field::has_distances).then(key)
}

/// The members of the collection's `search`.
pub(super) fn search_members(collection: &Collection) -> Vec<Member> {
    if !collection.fields.iter().any(Field::has_distances) {
        return Vec::new();
    }
    let near = Member::new("near", order_type(&collection.name));
    let depth = Member::new("depth", "Int").or(DEPTH_DEFAULT.to_string());
    let weight = |name: &str| Member::new(name, "Float").or("1");
    vec![
        near.described("Ranks the best by text and the nearest in one list."),
        depth.described("With `near`: the records that each of the two rankings contributes."),
        weight("textWeight").described("With `near`: the factor of the rank by text."),
        weight("nearWeight").described("With `near`: the factor of the rank by distance."),
    ]
}

/// The field of edges. Any list may be sorted by the distance of a related record.
pub(super) fn edge_field(catalog: &Catalog) -> Option<Member> {
    let description =
        "The value of the first `distance` in `orderBy`, or else from the `near` of `search`: metres for a place.";
    catalog.has_distances().then(|| Member::new("distance", "Float").described(description))
}

fn order_type(owner: &str) -> String {
    format!("{owner}DistanceOrder")
}
