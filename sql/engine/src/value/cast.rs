//! Casts: which exist, in which contexts each applies, and how it converts.

use std::sync::Arc;

use super::{
    Array, bounded,
    datetime::{self, DAY},
    json, spatial, unpadded,
};
use crate::{Column, Error, Interval, Numeric, Result, Session, SqlState, Type, Value};

/// The context in which a cast applies. Each context also allows the casts of the previous ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Coercion {
    Implicit,
    Assignment,
    Explicit,
}

impl Value {
    /// Converts as `CAST` does.
    ///
    /// # Errors
    /// 42846 if there is no such cast; a data error (class 22) if this value does not convert.
    pub fn cast(self, from: Type, to: Type, session: &dyn Session) -> Result<Value> {
        coercion(from, to).ok_or_else(|| no_cast(from, to))?;
        convert(self, from, to, session)
    }

    /// Converts as storing in a column does, which also applies the column's modifier.
    ///
    /// # Errors
    /// 42804 if the type is not assignable to the column's; a data error (class 22) if this value does not fit.
    pub fn assign(self, from: Type, column: &Column, session: &dyn Session) -> Result<Value> {
        check_assignable(from, column)?;
        fit(convert(self, from, column.ty, session)?, column.ty, column.modifier, Coercion::Assignment)
    }
}

pub(crate) fn no_cast(from: Type, to: Type) -> Error {
    Error::new(SqlState::CANNOT_COERCE, format!("cannot cast type {from} to {to}"))
}

pub(crate) fn check_assignable(from: Type, column: &Column) -> Result<()> {
    if coercion(from, column.ty).is_some_and(|coercion| coercion <= Coercion::Assignment) {
        return Ok(());
    }
    let message = format!("column \"{}\" is of type {} but expression is of type {from}", column.name, column.ty);
    Err(Error::new(SqlState::DATATYPE_MISMATCH, message).with_hint("Cast the expression."))
}

/// Returns the most implicit context in which `from` converts to `to`, if any.
pub(crate) fn coercion(from: Type, to: Type) -> Option<Coercion> {
    use {Coercion::*, Type::*};
    let width = |ty| [Int2, Int4, Int8, Numeric, Float4, Float8].iter().position(|number| *number == ty);
    Some(match (from, to) {
        _ if from == to => Implicit,
        (Unknown, _) | (Numbered(_), Record) | (Char, Text) | (Time, Interval) => Implicit,
        (Enum(from), Enum(to)) if from.oid == to.oid || from.is_text && to.is_text => Implicit,
        (Enum(id), _) if id.is_text => coercion(Text, to)?,
        (_, Enum(id)) if id.is_text => coercion(from, Text)?.max(Assignment),
        (Date, Timestamp | TimestampTz) | (Timestamp, TimestampTz) | (Text | Varchar, RegClass) => Implicit,
        _ if from.is_number() && to.is_number() => {
            if width(from) < width(to) {
                Implicit
            } else {
                Assignment
            }
        }
        _ if from.is_integer() && to.is_oid() => Implicit,
        _ if from.is_oid() && to.is_oid() && (from == Oid || to == Oid) => Implicit,
        (RegProc, RegProcedure) | (RegProcedure, RegProc) => Implicit,
        (_, Int4 | Int8) if from.is_oid() => Assignment,
        (Name, Varchar | Bpchar) => Assignment,
        _ if from.is_string() && to.is_string() => Implicit,
        (TimestampTz, Timestamp) | (Timestamp | TimestampTz, Date | Time) | (Interval, Time) => Assignment,
        (Json, Jsonb) | (Jsonb, Json) | (Text | Varchar | Bpchar, Char) => Assignment,
        (Bool | Char, Int4) | (Int4, Bool | Char) | (Jsonb, Bool) => Explicit,
        (Array(Int4 | Float4 | Float8 | Numeric), Vector | HalfVec) | (HalfVec, Vector | Array(Float4)) => Assignment,
        (Vector, Array(Float4) | HalfVec) => Implicit,
        (Jsonb, _) if to.is_number() => Explicit,
        (Array(_) | Int2Vector | OidVector, Array(element)) => coercion(from.element()?, *element)?,
        _ if to.is_string() => Assignment,
        _ if from.is_string() => Explicit,
        _ => return None,
    })
}

/// Whether a cast leaves every value as it is.
pub(crate) fn is_free(from: Type, to: Type) -> bool {
    use Type::*;
    match (from, to) {
        (Int2, Int4 | Int8) | (Int4, Int8) | (Float4, Float8) | (Text | Varchar | Name | Char, Text | Varchar) => true,
        (HalfVec, Vector) => true,
        (Enum(from), Enum(to)) => from.oid == to.oid,
        (Array(_) | Int2Vector | OidVector, Array(to)) => from.element().is_some_and(|from| is_free(from, *to)),
        _ => from == to || (from.is_oid() && (to.is_oid() || to == Int8)),
    }
}

pub(crate) fn checked_int(int: i128, ty: Type) -> Result<Value> {
    let fitted = match ty {
        Type::Int2 => i16::try_from(int).ok().map(i64::from),
        Type::Int4 => i32::try_from(int).ok().map(i64::from),
        Type::Int8 => i64::try_from(int).ok(),
        _ => u32::try_from(int).or_else(|_| i32::try_from(int).map(i32::cast_unsigned)).ok().map(i64::from),
    };
    fitted.map(Value::Int).ok_or_else(|| Error::out_of_range(ty))
}

/// Converts between two types that have a [`coercion`].
pub(crate) fn convert(value: Value, from: Type, to: Type, session: &dyn Session) -> Result<Value> {
    if value.is_null() || is_free(from, to) {
        return Ok(value);
    }
    Ok(match (value, to) {
        (Value::Text(text), Type::Int4) if from == Type::Char => match *text.as_bytes() {
            [] => Value::Int(0),
            [byte] => Value::Int(byte.into()),
            _ => return Err(Error::unsupported("the number of a \"char\" beyond ASCII")),
        },
        (Value::Int(int), Type::Char) => match int {
            0 => "".into(),
            1..=127 => char::from(int as u8).to_string().into(),
            -128..=-1 => return Err(Error::unsupported("a \"char\" beyond ASCII")),
            _ => return Err(Error::out_of_range(to)),
        },
        (Value::Padded(text), _) if to != Type::Bytea => Value::from_text(unpadded(&text), to, session)?,
        (Value::Text(text) | Value::Padded(text) | Value::Enum(_, text), _) => Value::from_text(&text, to, session)?,
        (Value::Bool(bool), _) if to.without_enum().is_string() => Value::from_text(&bool.to_string(), to, session)?,
        // Unlike its text form, the cast always shows the prefix.
        (Value::Inet(inet), Type::Text | Type::Varchar | Type::Bpchar) => {
            Value::from_text(&format!("{}/{}", inet.host(), inet.prefix()), to, session)?
        }
        (value, _) if to.without_enum().is_string() || to == Type::Json => {
            Value::from_text(&value.to_text(from, session)?, to, session)?
        }
        (Value::Bool(bool), _) => Value::Int(bool.into()),
        (Value::Int(int), Type::Bool) => Value::Bool(int != 0),
        (Value::Int(int), Type::Float4) => Value::Float((int as f32).into()),
        (Value::Int(int), Type::Float8) => Value::Float(int as f64),
        (Value::Int(int), Type::Numeric) => Numeric::from(int).into(),
        (Value::Int(oid), Type::Int4) if from.is_oid() => (oid as i32).into(),
        (Value::Int(int), _) => checked_int(int.into(), to)?,
        (Value::Float(float), Type::Numeric) if from == Type::Float4 => {
            format!("{float:.5e}").parse::<Numeric>()?.trimmed().into()
        }
        (Value::Float(float), Type::Numeric) => Numeric::from_f64(float)?.into(),
        (Value::Float(float), Type::Float4) => match f64::from(float as f32) {
            narrow if narrow.is_finite() == float.is_finite() && (narrow == 0.0) == (float == 0.0) => narrow.into(),
            _ => return Err(Error::out_of_range("value")),
        },
        (Value::Float(float), _) if float.is_nan() => return Err(Error::out_of_range(to)),
        (Value::Float(float), _) => checked_int(float.round_ties_even() as i128, to)?,
        (Value::Numeric(number), Type::Float4 | Type::Float8) => Value::from_text(&number.to_string(), to, session)?,
        (Value::Numeric(number), _) => checked_int(number.to_i64().map_or(i128::MAX, i128::from), to)?,
        (Value::Date(days), _) => convert(Value::Timestamp(datetime::midnight(days)), Type::Timestamp, to, session)?,
        (Value::Timestamp(local), Type::TimestampTz) => {
            Value::Timestamp(datetime::from_local(local, &session.time_zone())?)
        }
        (Value::Timestamp(micros), _) if from == Type::TimestampTz => {
            convert(Value::Timestamp(datetime::to_local(micros, &session.time_zone())), Type::Timestamp, to, session)?
        }
        (Value::Timestamp(local), Type::Date) => Value::Date(datetime::date_of(local)),
        (Value::Timestamp(local), _) if datetime::is_infinite(local) => Value::Null,
        (Value::Timestamp(micros) | Value::Interval(Interval { micros, .. }), _) => Value::Time(micros.rem_euclid(DAY)),
        (Value::Time(micros), _) => Interval { micros, ..Interval::default() }.into(),
        (Value::Jsonb(value), _) => match (value.as_bool(), json::number(&value)) {
            (Some(bool), _) if to == Type::Bool => bool.into(),
            (_, Some(number)) if to != Type::Bool => convert(number.into(), Type::Numeric, to, session)?,
            _ => return Err(Error::invalid_argument(format!("cannot cast jsonb {} to type {to}", json::kind(&value)))),
        },
        (Value::Vector(components), Type::HalfVec) => spatial::vector(components.iter().copied().map(Ok), to)?,
        (Value::Vector(components), _) => Value::array(components.iter().map(|it| Value::Float((*it).into()))),
        (Value::Array(array), Type::Vector | Type::HalfVec) => spatial::vector(array.items.iter().map(component), to)?,
        (Value::Array(array), Type::Int2Vector | Type::OidVector) => {
            let invalid = |_| Error::new(SqlState::DATATYPE_MISMATCH, format!("array is not a valid {to}"));
            Value::vector(array.items.iter().map(Value::as_int).collect::<Result<Vec<_>>>().map_err(invalid)?)
        }
        (Value::Array(array), Type::Array(element)) => {
            let from = from.element().ok_or_else(|| Error::mistyped(from))?;
            map_items(&array, |item| convert(item, from, *element, session))?
        }
        (record @ Value::Record(_), Type::Record) => record,
        _ => return Err(no_cast(from, to)),
    })
}

/// Applies a type's modifier. A text that is too long is truncated by an explicit cast, and rejected otherwise.
pub(crate) fn fit(value: Value, ty: Type, modifier: i32, coercion: Coercion) -> Result<Value> {
    let rounded = |micros: i64| {
        let unit = 10i64.pow(6 - (modifier & 0xffff).min(6) as u32);
        micros.saturating_add(unit / 2).div_euclid(unit) * unit
    };
    Ok(match (value, ty) {
        (value, _) if modifier < 0 => value,
        (vector @ Value::Vector(_), _) => spatial::fit_vector(vector, modifier)?,
        (Value::Array(array), Type::Array(element)) => {
            map_items(&array, |item| fit(item, *element, modifier, coercion))?
        }
        (Value::Numeric(number), _) if modifier >= 4 => {
            number.fit((modifier - 4) as u32 >> 16, (modifier - 4) as u32 & 0xffff)?.into()
        }
        (Value::Text(text) | Value::Padded(text), Type::Varchar | Type::Bpchar) if modifier >= 4 => {
            let fitted = fit_text(text, ty, modifier, coercion)?;
            if ty == Type::Bpchar { Value::Padded(fitted) } else { Value::Text(fitted) }
        }
        (Value::Time(micros), _) => Value::Time(rounded(micros)),
        (Value::Interval(interval), _) => {
            let micros = interval.micros.signum() * rounded(interval.micros.saturating_abs());
            Interval { micros, ..interval }.into()
        }
        (Value::Timestamp(micros), _) if !datetime::is_infinite(micros) => {
            Value::Timestamp(datetime::checked(rounded(micros).into())?)
        }
        (value, _) => value,
    })
}

fn component(item: &Value) -> Result<f32> {
    match item {
        Value::Int(int) => Ok(*int as f32),
        Value::Float(float) => Ok(*float as f32),
        Value::Numeric(number) => Ok(number.to_f64() as f32),
        _ => Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "array must not contain nulls")),
    }
}

fn fit_text(text: Arc<str>, ty: Type, modifier: i32, coercion: Coercion) -> Result<Arc<str>> {
    let length = (modifier - 4) as usize;
    Ok(match text.char_indices().nth(length) {
        Some((end, _)) if coercion == Coercion::Explicit || text[end..].bytes().all(|byte| byte == b' ') => {
            text[..end].into()
        }
        Some(_) => {
            return Err(Error::new(
                SqlState::STRING_DATA_RIGHT_TRUNCATION,
                format!("value too long for type {}", ty.with_modifier(modifier)),
            ));
        }
        None if ty == Type::Bpchar => match length - text.chars().count() {
            0 => text,
            spaces => [&*text, &" ".repeat(spaces)].concat().into(),
        },
        None => text,
    })
}

fn map_items(array: &Array, map: impl Fn(Value) -> Result<Value>) -> Result<Value> {
    Ok(Value::Array(Arc::new(Array { items: bounded(array.items.iter().cloned().map(map))?, lower: array.lower })))
}
