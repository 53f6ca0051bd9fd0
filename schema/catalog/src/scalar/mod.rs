//! Scalars: from input to stored value, from stored value to JSON.
//!
//! `write_json` prints every value in a canonical form that `coerce` accepts.

mod bucket;
mod json;
mod number;
mod place;
mod shape;
mod table;
mod text;
mod time;
mod vector;

use crate::Input;
use crate::input::CoercedScalar;
use crate::search::point::Point;
use std::sync::Arc;
use vivarium_storage::{Value, ValueRef, Version};

pub use bucket::{Bucket, Zone};
pub(crate) use json::coerce_exact_json;
pub use json::{JSON_DEPTH_MAX, JSON_VALUES_MAX};
pub use json::{json_null, json_text};
pub use number::Precision;
pub use number::{exact, is_integer as is_whole};
pub(crate) use place::has_height;
pub use place::point;
pub(crate) use shape::shape;
pub use table::{Definition, Operators};
pub use table::{Representation, Scalar};
pub use text::write_utf8;

/// Coerces an input to a scalar's stored type. The caller handles null.
///
/// # Errors
/// A message that says what was expected and what was found.
pub fn coerce(scalar: Scalar, precision: Option<Precision>, input: &Input) -> Result<Value, String> {
    let value = match input {
        Input::Coerced(coerced) if coerced.scalar == scalar.name() => coerced.value.clone(),
        input => (scalar.info().coerce)(input.source())?,
    };
    match (value, precision) {
        (Value::Decimal(value), Some(precision)) => number::fit(value, precision, input).map(Value::Decimal),
        (value, _) => Ok(value),
    }
}

/// Validates a variable's value and returns it in a form that [`coerce`] need not parse again.
///
/// # Errors
/// As [`coerce`].
pub fn coerce_variable(scalar: Scalar, input: Input) -> Result<Input, String> {
    if matches!((scalar, &input), (Scalar::String | Scalar::Id, Input::String(_))) {
        return Ok(input);
    }
    let value = coerce(scalar, None, &input)?;
    // Arguments such as `first` read GraphQL's own scalars directly, and those are cheaper to check again than to allocate.
    if matches!(scalar.info().definition, table::Definition::BuiltIn) {
        return Ok(input);
    }
    Ok(Input::Coerced(Arc::new(CoercedScalar { scalar: scalar.name(), value, source: input })))
}

fn coerce_boolean(input: &Input) -> Result<Value, String> {
    match input {
        Input::Bool(value) => Ok(Value::Bool(*value)),
        other => Err(format!("A Boolean is true or false, not {}.", found(other))),
    }
}

/// Appends a stored value as JSON, as clients see that scalar.
pub fn write_json(scalar: Scalar, value: ValueRef<'_>, out: &mut Vec<u8>) {
    match value {
        value if scalar == Scalar::Json => json::write(value, out),
        ValueRef::Null => out.extend_from_slice(b"null"),
        ValueRef::Bool(true) => out.extend_from_slice(b"true"),
        ValueRef::Bool(false) => out.extend_from_slice(b"false"),
        ValueRef::String(value) => write_string(value, out),
        ValueRef::Int(value) if scalar.representation().is_quoted_number() => {
            out.push(b'"');
            number::write_int(value, out);
            out.push(b'"');
        }
        ValueRef::Int(value) => number::write_int(value, out),
        ValueRef::Float(value) => number::write_float(value, out),
        ValueRef::Decimal(value) => {
            out.push(b'"');
            number::write_decimal(value, out);
            out.push(b'"');
        }
        ValueRef::DateTime(micros) => {
            out.push(b'"');
            time::write_date_time(micros, out);
            out.push(b'"');
        }
        ValueRef::Date(days) => {
            out.push(b'"');
            time::write_date(days, out);
            out.push(b'"');
        }
        ValueRef::Duration(micros) => {
            out.push(b'"');
            time::write_duration(micros, out);
            out.push(b'"');
        }
        ValueRef::Uuid(value) => {
            out.push(b'"');
            text::write_uuid(value.0, out);
            out.push(b'"');
        }
        ValueRef::Bytes(_) if scalar == Scalar::GeoPoint => match Point::of(value) {
            Some(point) => place::write_point(point, out),
            None => out.extend_from_slice(b"null"),
        },
        ValueRef::Bytes(bytes) if scalar == Scalar::Vector => vector::write(bytes, out),
        ValueRef::Bytes(value) => {
            out.push(b'"');
            text::write_bytes(value, out);
            out.push(b'"');
        }
        // Only JSON holds these. A mismatch with the catalog is reported by verification, not by readers.
        value @ (ValueRef::List(_) | ValueRef::Record(_) | ValueRef::Map(_)) => json::write(value, out),
    }
}

/// A stored value as the input that a client would write for it.
pub fn to_input(scalar: Scalar, value: ValueRef<'_>) -> Input {
    let mut json = Vec::new();
    write_json(scalar, value, &mut json);
    serde_json::from_slice(&json).map_or(Input::Null, |mut json| Input::from_json(&mut json))
}

/// Appends a string as JSON.
pub fn write_string(text: &str, out: &mut Vec<u8>) {
    write_utf8(text.as_bytes(), out);
}

/// Appends a commit version as clients see it: 16 digits, so that text order is commit order.
pub fn write_version(version: Version, out: &mut Vec<u8>) {
    number::write_padded(version.0, VERSION_DIGITS, out);
}

/// Parses a commit version as clients write it.
pub fn parse_version(text: &str) -> Option<Version> {
    let canonical = text.len() == VERSION_DIGITS || (text.len() > VERSION_DIGITS && !text.starts_with('0'));
    if !canonical || !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    text.parse().ok().map(Version)
}

/// Appends an instant as RFC 3339 in UTC, with microseconds where there are any.
pub fn write_date_time(micros: i64, out: &mut Vec<u8>) {
    time::write_date_time(micros, out);
}

/// Microseconds since 1970 fit 16 digits until the year 2286; from then on a version has one more.
const VERSION_DIGITS: usize = 16;

/// Maximum characters of an invalid value quoted in a message.
const FOUND_CHARS_MAX: usize = 60;

/// Describes an input for an error message.
pub fn found(input: &Input) -> String {
    match input {
        Input::Coerced(coerced) => found(&coerced.source),
        Input::Null => "null".to_owned(),
        Input::Bool(value) => value.to_string(),
        Input::Int(value) => value.to_string(),
        Input::Number(digits) => shortened(digits),
        Input::String(text) => quoted(text),
        Input::Enum(name) => format!("the enum value {}", shortened(name)),
        Input::List(_) => "a list".to_owned(),
        Input::Object(_) => "an object".to_owned(),
    }
}

/// Quotes a string for an error message: escaped, and truncated if long.
fn quoted(text: &str) -> String {
    let mut out = Vec::new();
    write_string(&shortened(text), &mut out);
    String::from_utf8_lossy(&out).into_owned()
}

fn shortened(text: &str) -> String {
    match text.char_indices().nth(FOUND_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests;
