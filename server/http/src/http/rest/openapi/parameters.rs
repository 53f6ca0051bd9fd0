//! The query parameters and request headers in the OpenAPI document.

use super::schemas::{Schemas, scalar};
use super::{deprecated, described};
use crate::http::rest::filter::{Operand, operators_of, takes_search};
use crate::http::rest::parameters::{RESERVED, SEARCH};
use crate::http::rest::shape::Shape;
use serde_json::{Map, Value, json};
use vivarium_schema::api::operators;
use vivarium_schema::catalog::{Collection, Field, FieldKind, Scalar};

/// The parameters that do not depend on the catalog, by name.
pub fn shared() -> Map<String, Value> {
    let (text, count) = (|| scalar(Scalar::String), || json!({ "type": "integer", "minimum": 0 }));
    let one_of = |values: &[&str]| json!({ "type": "string", "enum": values });
    let like = |pattern: &str| json!({ "type": "string", "pattern": pattern });
    let paths = || like("^[^.,]+([.,][^.,]+)*$");
    let parameters = [
        ("path", "id", like("^[A-Za-z0-9_-]+$"), "The record's id."),
        ("query", "fields", paths(), "Paths of fields, separated by commas: `*,a,b.c,_meta`."),
        ("query", "where", text(), "GraphQL's `where`, as JSON."),
        ("query", "filter", text(), "Filters as a JSON object, with typed values."),
        ("query", "orderBy", paths(), "Paths of fields, separated by commas. `-` in front sorts descending."),
        ("query", "first", count(), "The size of the page."),
        ("query", "after", text(), "Begins behind this cursor."),
        ("query", "last", count(), "The page size, from the end. Replaces `first`."),
        ("query", "before", text(), "Ends before this cursor."),
        ("query", "offset", count(), "Skips so many records."),
        ("query", "totalCount", scalar(Scalar::Boolean), "Also counts all records that match."),
        ("query", "consistency", one_of(&["strong", "stale", "snapshot"]), "How fresh the read is."),
        ("query", "maxStaleness", scalar(Scalar::Duration), "The greatest age of a stale read: `PT5S`."),
        ("query", "maxAffected", count(), "Nothing is written if more records match."),
        ("header", "If-Match", like(r#"^(\*|(W/)?"[0-9]+(-[0-9a-f]+)?")$"#), "Only at the version of this `ETag`."),
        ("header", "If-None-Match", text(), "With GET, an `ETag` that the client has. With PUT, `*` only creates."),
        (
            "header",
            "Idempotency-Key",
            like("^[ -~]{1,255}$"),
            "A retry with the same key returns the response to the first request.",
        ),
        ("header", "Prefer", text(), "`return=minimal` returns a response without a body."),
        ("header", "Prefer-Version", like("^[0-9]+$"), "A stale read waits for this `Vivarium-Version`."),
        (
            "header",
            "Prefer-Staleness",
            scalar(Scalar::Duration),
            "The `maxStaleness` of a read that does not specify a consistency level.",
        ),
    ];
    let define = |(place, name, schema, description): (&str, &str, Value, &str)| {
        let required = place == "path";
        let parameter =
            json!({ "name": name, "in": place, "required": required, "description": description, "schema": schema });
        (name.to_owned(), parameter)
    };
    parameters.into_iter().map(define).collect()
}

/// References to shared parameters.
pub fn named(names: &[&str]) -> Vec<Value> {
    names.iter().map(|name| json!({ "$ref": format!("#/components/parameters/{name}") })).collect()
}

/// The parameter `search`, if the collection's lists take it.
pub fn search(schemas: &Schemas<'_>, collection: &Collection) -> Vec<Value> {
    let description = "Only records with any of these words: the best first, unless `orderBy` is given.";
    Vec::from_iter(
        takes_search(schemas.catalog, collection)
            .then(|| described(query(SEARCH, scalar(Scalar::String)), Some(description))),
    )
}

/// The filters of a collection's own fields, and of those of its embedded values, one level deep.
pub fn filters<'a>(schemas: &mut Schemas<'a>, collection: &'a Collection) -> Vec<Value> {
    let mut filters = with_operators("id", &operators(Scalar::Id), &scalar(Scalar::Id));
    for field in collection.all_fields().filter(|field| field.is_queryable()) {
        let (name, first) = (&field.name, filters.len());
        match Shape::of(schemas.catalog, field) {
            Shape::Plain => filters.extend(plain(schemas, name, field)),
            _ if field.list.is_some() || field.is_to_many() => {}
            shape => {
                if let Shape::Embedded(embedded) = shape {
                    for member in embedded.fields.iter().filter(|member| member.is_queryable()) {
                        let own = plain(schemas, &format!("{name}.{}", member.name), member).into_iter();
                        filters.extend(own.map(|filter| deprecated(filter, member.deprecated.as_deref())));
                    }
                } else {
                    let name = if RESERVED.contains(&name.as_str()) { format!("{name}.id") } else { name.clone() };
                    filters.push(query(&name, scalar(Scalar::Id)));
                }
                if !field.is_non_null() {
                    filters.push(query(&format!("{name}.isNull"), scalar(Scalar::Boolean)));
                }
            }
        }
        for filter in &mut filters[first..] {
            *filter = deprecated(filter.take(), field.deprecated.as_deref());
        }
    }
    filters
}

fn plain(schemas: &mut Schemas<'_>, name: &str, field: &Field) -> Vec<Value> {
    let operand = match field.kind {
        FieldKind::Scalar(Scalar::Json) => return Vec::new(),
        FieldKind::Scalar(Scalar::GeoPoint) => scalar(Scalar::String),
        FieldKind::Scalar(kind) => scalar(kind.filtered_as()),
        FieldKind::Enum(_) => schemas.plain(field),
        _ => return Vec::new(),
    };
    with_operators(name, &operators_of(field), &operand)
}

fn with_operators(field: &str, operators: &[String], operand: &Value) -> Vec<Value> {
    let parameter = |operator: &String| {
        let is_implied = operator == "eq" && !RESERVED.contains(&field);
        let name = if is_implied { field.to_owned() } else { format!("{field}.{operator}") };
        match Operand::of(operator) {
            Operand::Value => query(&name, operand.clone()),
            Operand::Boolean => query(&name, scalar(Scalar::Boolean)),
            Operand::Count => query(&name, scalar(Scalar::Int)),
            // A string, not an array: common generators ignore `explode: false` and would repeat the parameter.
            Operand::Values => described(query(&name, scalar(Scalar::String)), Some("Values, separated by commas.")),
        }
    };
    operators.iter().map(parameter).collect()
}

fn query(name: &str, schema: Value) -> Value {
    json!({ "name": name, "in": "query", "schema": schema })
}
