//! Positions and their text form. A point is an array of two floats, neither of them null.

use sqlparser::ast::TypeModifier;

use vivarium_pattern::half;

use super::text::{float_text, parse_float};
use crate::{Error, NO_MODIFIER, Result, SqlState, Type, Value};

/// What a field holds.
const DIMENSIONS_MAX: usize = 4_096;

impl Value {
    /// Returns a point.
    pub fn position(coordinates: impl IntoIterator<Item = f64>) -> Value {
        Value::array(coordinates.into_iter().map(Value::Float))
    }

    /// Returns the coordinates of a point.
    pub fn coordinates(&self) -> impl Iterator<Item = f64> {
        let items = if let Value::Array(array) = self { &array.items[..] } else { &[] };
        items.iter().filter_map(|item| if let Value::Float(float) = item { Some(*float) } else { None })
    }

    /// Returns the components of a vector; none for any other value.
    pub fn components(&self) -> &[f32] {
        if let Value::Vector(components) = self { components } else { &[] }
    }
}

/// Reads `(x,y)` or `x,y`.
pub(super) fn parse_point(text: &str) -> Result<Value> {
    let bare = text.trim().strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(text);
    let both = |(x, y)| Some([parse_float(x, Type::Float8).ok()?, parse_float(y, Type::Float8).ok()?]);
    bare.split_once(',').and_then(both).map(Value::array).ok_or_else(|| Error::invalid_text(Type::Point, text))
}

pub(super) fn point_text(point: &Value) -> String {
    format!("({})", joined(point.coordinates(), Type::Float8))
}

/// Reads `[1,2,3]`.
pub(super) fn parse_vector(text: &str, ty: Type) -> Result<Value> {
    let bare = text.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let bare = bare.ok_or_else(|| Error::invalid_text(ty, text))?;
    let component = |item: &str| item.trim().parse::<f32>().map_err(|_| Error::invalid_text(ty, text));
    vector(bare.split(',').filter(|_| !bare.trim().is_empty()).map(component), ty)
}

/// Checks the components of a vector, and rounds those of a `halfvec`.
pub(super) fn vector(components: impl Iterator<Item = Result<f32>>, ty: Type) -> Result<Value> {
    let components = components.take(DIMENSIONS_MAX + 1).collect::<Result<Vec<f32>>>()?;
    let (code, message) = match components.len() {
        0 => (SqlState::DATA_EXCEPTION, format!("{ty} must have at least 1 dimension")),
        length if length > DIMENSIONS_MAX => {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, format!("{ty} cannot have more than {DIMENSIONS_MAX} dimensions"))
        }
        _ if !components.iter().all(|it| it.is_finite()) => {
            (SqlState::DATA_EXCEPTION, format!("NaN and infinite values are not allowed in {ty}"))
        }
        _ if ty == Type::HalfVec => return halves(components),
        _ => return Ok(Value::Vector(components.into())),
    };
    Err(Error::new(code, message))
}

pub(super) fn vector_text(components: &[f32]) -> String {
    format!("[{}]", joined(components.iter().copied().map(f64::from), Type::Float4))
}

/// Reads the `n` of `vector(n)` or `halfvec(n)`.
pub(crate) fn vector_modifier(ty: Type, modifiers: &[TypeModifier]) -> Result<i32> {
    let dimensions = match modifiers {
        [] => return Ok(NO_MODIFIER),
        [TypeModifier::Number(dimensions, _) | TypeModifier::String(dimensions)] => {
            dimensions.parse::<u16>().ok().filter(|it| (1..=DIMENSIONS_MAX).contains(&usize::from(*it)))
        }
        _ => None,
    };
    let refusal = || Error::invalid_argument(format!("dimensions for type {ty} must be from 1 to {DIMENSIONS_MAX}"));
    dimensions.map(i32::from).ok_or_else(refusal)
}

pub(super) fn fit_vector(vector: Value, dimensions: i32) -> Result<Value> {
    match vector.components().len() {
        found if i32::try_from(found) == Ok(dimensions) => Ok(vector),
        found => Err(Error::new(SqlState::DATA_EXCEPTION, format!("expected {dimensions} dimensions, not {found}"))),
    }
}

fn halves(mut components: Vec<f32>) -> Result<Value> {
    for component in &mut components {
        *component = half::nearest(*component).ok_or_else(|| {
            Error::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("\"{component}\" is out of range for type halfvec"),
            )
        })?;
    }
    Ok(Value::Vector(components.into()))
}

fn joined(floats: impl Iterator<Item = f64>, ty: Type) -> String {
    Vec::from_iter(floats.map(|float| float_text(float, ty))).join(",")
}
