//! The JSON scalar: native JSON in inputs and outputs, stored as a tree of values.
//!
//! Numbers keep their digits where 64 bits or a Decimal hold them; others become the nearest double, or in a `jsonb`
//! column `Bytes` with their digits. An empty `Record` is a `null` that SQL wrote, which is a value there.

use super::{found, number};
use crate::Input;
use crate::input::CoercedScalar;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::{Value, ValueRef};

/// Maximum nesting of lists and objects, because readers recurse.
pub const JSON_DEPTH_MAX: usize = 64;

/// Maximum values in one JSON field. A 1 MiB body has fewer unless it consists of empty lists.
pub const JSON_VALUES_MAX: usize = 200_000;

pub(super) fn coerce_json(input: &Input) -> Result<Value, String> {
    let mut left = JSON_VALUES_MAX;
    coerce_at(input, coerce_number, JSON_DEPTH_MAX, &mut left)
}

/// As the JSON scalar coerces, but every number keeps its digits.
pub(crate) fn coerce_exact_json(input: &Input) -> Result<Value, String> {
    let exact = |digits: &str| match number::exact(digits) {
        Some(value) => Some(Value::Decimal(value)),
        None => digits.parse::<serde_json::Number>().ok().map(|_| Value::Bytes(digits.as_bytes().to_vec())),
    };
    let mut left = JSON_VALUES_MAX;
    match input {
        Input::Coerced(null) if null.source == Input::Null => Ok(null.value.clone()),
        _ => coerce_at(input, exact, JSON_DEPTH_MAX, &mut left),
    }
}

/// JSON's `null` as the whole value of a field, which then is not null itself.
pub fn json_null() -> Input {
    let (scalar, value) = (super::Scalar::Json.name(), Value::Record(Vec::new()));
    Input::Coerced(Arc::new(CoercedScalar { scalar, value, source: Input::Null }))
}

fn coerce_at(
    input: &Input,
    number: fn(&str) -> Option<Value>,
    depth_left: usize,
    left: &mut usize,
) -> Result<Value, String> {
    *left = left.checked_sub(1).ok_or_else(|| format!("JSON takes at most {JSON_VALUES_MAX} values in one field."))?;
    let deeper = || depth_left.checked_sub(1).ok_or_else(|| format!("JSON nests at most {JSON_DEPTH_MAX} deep."));
    match input.source() {
        Input::Coerced(_) => unreachable!("a source is not coerced"),
        Input::Null => Ok(Value::Null),
        Input::Bool(value) => Ok(Value::Bool(*value)),
        Input::Int(value) => Ok(Value::Int(*value)),
        Input::Number(digits) => number(digits).ok_or_else(|| format!("JSON has no number {}.", found(input))),
        Input::String(text) => Ok(Value::String(text.clone())),
        Input::Enum(name) => Err(format!("JSON has no enum values: write {name} as a string.")),
        Input::List(items) => {
            let depth_left = deeper()?;
            items
                .iter()
                .map(|item| coerce_at(item, number, depth_left, left))
                .collect::<Result<_, _>>()
                .map(Value::List)
        }
        Input::Object(fields) => {
            let depth_left = deeper()?;
            let mut seen = BTreeSet::new();
            let mut entries = Vec::with_capacity(fields.len());
            for (name, value) in fields {
                if !seen.insert(name.as_str()) {
                    return Err(format!("A JSON object names each field once, but {name} appears twice."));
                }
                entries.push((name.clone(), coerce_at(value, number, depth_left, left)?));
            }
            Ok(Value::Map(entries))
        }
    }
}

fn coerce_number(digits: &str) -> Option<Value> {
    match number::exact(digits) {
        Some(value) => Some(Value::Decimal(value)),
        None => digits.parse().ok().and_then(number::finite).map(Value::Float),
    }
}

/// An input as JSON text, with its numbers as they were written.
///
/// # Errors
/// Those of the JSON scalar.
pub fn json_text(input: &Input) -> Result<Vec<u8>, String> {
    coerce_json(input)?;
    let mut text = Vec::new();
    write_input(input, &mut text);
    Ok(text)
}

fn write_input(input: &Input, out: &mut Vec<u8>) {
    match input {
        Input::Coerced(coerced) => write_input(&coerced.source, out),
        Input::Null => write(ValueRef::Null, out),
        Input::Bool(value) => write(ValueRef::Bool(*value), out),
        Input::Int(value) => number::write_int(*value, out),
        Input::Number(digits) => out.extend_from_slice(digits.as_bytes()),
        Input::String(text) | Input::Enum(text) => super::write_string(text, out),
        Input::List(items) => write_items(*b"[]", items.iter(), out, write_input),
        Input::Object(members) => write_items(*b"{}", members.iter(), out, |(name, value), out| {
            super::write_string(name, out);
            out.push(b':');
            write_input(value, out);
        }),
    }
}

/// Appends items between brackets, separated by commas.
fn write_items<T>(
    [open, close]: [u8; 2],
    items: impl Iterator<Item = T>,
    out: &mut Vec<u8>,
    write: impl Fn(T, &mut Vec<u8>),
) {
    out.push(open);
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(item, out);
    }
    out.push(close);
}

/// Appends a stored tree as JSON.
pub(super) fn write(value: ValueRef<'_>, out: &mut Vec<u8>) {
    match value {
        ValueRef::Decimal(value) => number::write_decimal(value, out),
        ValueRef::List(items) => write_items(*b"[]", items.iter(), out, write),
        ValueRef::Map(entries) => write_items(*b"{}", entries.iter(), out, |(name, value), out| {
            super::write_string(name, out);
            out.push(b':');
            write(value, out);
        }),
        ValueRef::Bytes(digits) => out.extend_from_slice(digits),
        ValueRef::Record(_) => out.extend_from_slice(b"null"),
        value => super::write_json(super::Scalar::String, value, out),
    }
}
