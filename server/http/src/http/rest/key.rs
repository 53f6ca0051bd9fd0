//! The value of `@table(key:)` in a record's path. An id is accepted too, and takes precedence if a segment could be
//! both.

use super::filter::typed;
use serde_json::Value;
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::{Catalog, Input, scalar};

/// The field whose value identifies a record, if the key is one scalar or enum that the caller can look up.
pub fn key_field(collection: &Collection) -> Option<&Field> {
    let key @ [only] = collection.table_key()? else { return None };
    let is_plain = |field: &&Field| matches!(field.kind, FieldKind::Scalar(_) | FieldKind::Enum(_));
    collection.field(*only).filter(is_plain).filter(|_| collection.unique_index(key).is_some_and(|index| index.ready))
}

/// A segment of a path as a value of the key; `None` if no record can have it.
pub fn parse(catalog: &Catalog, field: &Field, text: &str) -> Option<Value> {
    let value = if let FieldKind::Scalar(scalar) = field.kind { typed(scalar, text) } else { text.into() };
    stored(catalog, field, &value).map(|_| value)
}

/// Whether two values are the same key, such as `7` and `"7"` for a BigInt.
pub fn is_same(catalog: &Catalog, field: &Field, one: &Value, other: &Value) -> bool {
    let both = stored(catalog, field, one).zip(stored(catalog, field, other));
    both.is_some_and(|(one, other)| one.compare(&other).is_eq())
}

fn stored(catalog: &Catalog, field: &Field, value: &Value) -> Option<vivarium_storage::Value> {
    let input = match value {
        Value::Bool(value) => Input::Bool(*value),
        Value::Number(number) => Input::Number(number.to_string()),
        Value::String(text) => Input::String(text.clone()),
        _ => return None,
    };
    match field.kind {
        FieldKind::Scalar(scalar) => scalar::coerce(scalar, field.precision, &input).ok(),
        FieldKind::Enum(id) => {
            Some(vivarium_storage::Value::Int(catalog.enum_type(id)?.value_named(value.as_str()?)?.number))
        }
        _ => None,
    }
}
