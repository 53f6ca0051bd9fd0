//! Positions and their text form. A value is an array of floats, none of them null.

use super::text::{float_text, parse_float};
use crate::{Error, NO_MODIFIER, Result, SqlState, Type, Value};

/// What a field holds.
const DIMENSIONS_MAX: usize = 4_096;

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

/// Reads `[1,2,3]`.
pub(super) fn parse_vector(text: &str) -> Result<Value> {
    let bare = text.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let bare = bare.ok_or_else(|| Error::invalid_text(Type::Vector, text))?;
    let component = |item: &str| item.trim().parse::<f32>().map_err(|_| Error::invalid_text(Type::Vector, text));
    vector(bare.split(',').filter(|_| !bare.trim().is_empty()).map(component))
}

/// Checks the components of a vector.
pub(super) fn vector(components: impl Iterator<Item = Result<f32>>) -> Result<Value> {
    let components = components.take(DIMENSIONS_MAX + 1).collect::<Result<Vec<f32>>>()?;
    let (code, message) = match components.len() {
        0 => (SqlState::DATA_EXCEPTION, "vector must have at least 1 dimension".to_owned()),
        length if length > DIMENSIONS_MAX => {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, format!("vector cannot have more than {DIMENSIONS_MAX} dimensions"))
        }
        _ if components.iter().all(|it| it.is_finite()) => {
            return Ok(Value::position(components.into_iter().map(f64::from)));
        }
        _ => (SqlState::DATA_EXCEPTION, "NaN and infinite values are not allowed in vector".to_owned()),
    };
    Err(Error::new(code, message))
}

pub(super) fn vector_text(vector: &Value) -> String {
    format!("[{}]", joined(vector, Type::Float4))
}

/// Reads the `n` of `vector(n)`.
pub(crate) fn vector_modifier(modifiers: &[String]) -> Result<i32> {
    let dimensions = match modifiers {
        [] => return Ok(NO_MODIFIER),
        [dimensions] => dimensions.parse::<u16>().ok().filter(|it| (1..=DIMENSIONS_MAX).contains(&usize::from(*it))),
        _ => None,
    };
    let refusal = || Error::invalid_argument(format!("dimensions for type vector must be from 1 to {DIMENSIONS_MAX}"));
    dimensions.map(i32::from).ok_or_else(refusal)
}

pub(super) fn fit_vector(vector: Value, dimensions: i32) -> Result<Value> {
    match vector.coordinates().count() {
        found if i32::try_from(found) == Ok(dimensions) => Ok(vector),
        found => Err(Error::new(SqlState::DATA_EXCEPTION, format!("expected {dimensions} dimensions, not {found}"))),
    }
}

fn joined(position: &Value, ty: Type) -> String {
    Vec::from_iter(position.coordinates().map(|float| float_text(float, ty))).join(",")
}
