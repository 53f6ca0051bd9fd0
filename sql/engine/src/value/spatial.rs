//! Positions and their text form. A value is an array of floats, none of them null.

use super::text::{float_text, parse_float};
use crate::{Error, Result, Type, Value};

impl Value {
    /// Returns a position.
    pub fn position(coordinates: impl IntoIterator<Item = f64>) -> Value {
        Value::array(coordinates.into_iter().map(Value::Float))
    }

    /// Returns the coordinates of a position.
    pub fn coordinates(&self) -> impl Iterator<Item = f64> {
        let items = if let Value::Array(array) = self { &array.items[..] } else { &[] };
        items.iter().filter_map(|item| if let Value::Float(float) = item { Some(*float) } else { None })
    }
}

/// Reads `(x,y)` or `x,y`.
pub(super) fn parse_point(text: &str) -> Result<Value> {
    let bare = text.trim().strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(text);
    let both = |(x, y)| Some([parse_float(x, Type::Float8).ok()?, parse_float(y, Type::Float8).ok()?]);
    bare.split_once(',').and_then(both).map(Value::array).ok_or_else(|| Error::invalid_text(Type::Point, text))
}

pub(super) fn point_text(point: &Value) -> String {
    format!("({})", joined(point, Type::Float8))
}

fn joined(position: &Value, ty: Type) -> String {
    Vec::from_iter(position.coordinates().map(|float| float_text(float, ty))).join(",")
}
