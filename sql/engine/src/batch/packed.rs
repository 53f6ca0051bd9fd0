//! Numbers, times and booleans as one 64-bit integer for each row, over which loops need no branches.
//!
//! Invariant: the number of a null is 0.

use std::{borrow::Cow, sync::Arc};

use super::take;
use crate::{Numeric, Value};

/// The greatest scale whose power of ten fits in 64 bits.
pub(crate) const SCALE_MAX: u8 = 18;

/// What the integers of a column stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// 0 or 1.
    Bool,
    /// [`Value::Int`].
    Int,
    /// The bits of a [`Value::Float`].
    Float,
    /// The digits of a [`Value::Numeric`] with this scale.
    Numeric(u8),
    /// [`Value::Date`].
    Date,
    /// [`Value::Timestamp`].
    Timestamp,
}

#[derive(Clone)]
pub(crate) struct Packed {
    pub unit: Unit,
    pub numbers: Vec<i64>,
    /// Empty if no row is null.
    pub nulls: Vec<bool>,
    /// The scale that each numeric shows, as 0 in `coalesce(price, 0)`. Empty if all show that of the unit.
    pub scales: Vec<u8>,
}

impl Packed {
    pub fn new(unit: Unit, mut numbers: Vec<i64>, mut nulls: Vec<bool>) -> Self {
        if nulls.iter().fold(false, |any, is_null| any | is_null) {
            numbers.iter_mut().zip(&nulls).for_each(|(number, is_null)| *number &= i64::from(*is_null) - 1);
        } else {
            nulls.clear();
        }
        Self { unit, numbers, nulls, scales: Vec::new() }
    }

    /// `None` unless the values have one unit and fit, and one is not null.
    pub fn of(values: &[Value]) -> Option<Self> {
        let mut units = values.iter().filter(|value| !value.is_null()).map(|value| Some(split(value)?.0));
        let first = units.next()??;
        let unit = units.try_fold(first, |unit, next| unit.common(next?))?;
        let (mut numbers, mut scales) = (Vec::with_capacity(values.len()), Vec::with_capacity(values.len()));
        for value in values {
            let (own, number) = split(value).unwrap_or((unit, 0));
            numbers.push(number.checked_mul(power_of_ten(unit.scale() - own.scale()))?);
            scales.push(own.scale());
        }
        Some(Self::new(unit, numbers, values.iter().map(Value::is_null).collect()).showing(scales))
    }

    /// As [`ColumnValues::merged`](super::ColumnValues::merged); `None` unless the parts fit one unit.
    pub fn merged(rows: usize, parts: &[(&[u32], Arc<Packed>)]) -> Option<Self> {
        let unit = parts.iter().try_fold(parts.first()?.1.unit, |unit, (_, part)| unit.common(part.unit))?;
        let (mut numbers, mut nulls, mut scales) = (vec![0; rows], vec![true; rows], vec![unit.scale(); rows]);
        for (own, part) in parts {
            for (at, (row, number)) in own.iter().zip(part.numbers_in(unit)?.iter()).enumerate() {
                let row = *row as usize;
                (numbers[row], nulls[row], scales[row]) = (*number, part.is_null(at), part.scale(at));
            }
        }
        Some(Self::new(unit, numbers, nulls).showing(scales))
    }

    /// Gives each numeric the scale that it shows.
    pub fn showing(self, scales: Vec<u8>) -> Self {
        let is_uniform = scales.iter().fold(true, |all, scale| all & (*scale == self.unit.scale()));
        Self { scales: if is_uniform { Vec::new() } else { scales }, ..self }
    }

    pub fn value(&self, row: usize) -> Value {
        if self.is_null(row) {
            return Value::Null;
        }
        match self.scales.get(row) {
            Some(own) => Unit::Numeric(*own).value(self.numbers[row] / power_of_ten(self.unit.scale() - own)),
            None => self.unit.value(self.numbers[row]),
        }
    }

    #[inline]
    pub fn is_null(&self, row: usize) -> bool {
        self.nulls.get(row) == Some(&true)
    }

    #[inline]
    pub fn scale(&self, row: usize) -> u8 {
        self.scales.get(row).copied().unwrap_or(self.unit.scale())
    }

    pub fn take(&self, rows: &[u32]) -> Self {
        let Self { unit, numbers, nulls, scales } = self;
        Self { unit: *unit, numbers: take(numbers, rows), nulls: take(nulls, rows), scales: take(scales, rows) }
    }

    /// Applies a function to each number.
    pub fn map(&self, unit: Unit, function: impl Fn(i64) -> i64) -> Self {
        Self::new(unit, self.numbers.iter().map(|number| function(*number)).collect(), self.nulls.clone())
    }

    /// Returns the least `bits` for which all numbers are in `-2^bits..2^bits`.
    pub fn bits(&self) -> u32 {
        i64::BITS - self.numbers.iter().fold(0, |all, number| all | (number ^ (number >> 63))).leading_zeros()
    }

    /// Returns its numbers in a unit that is its own or has more places; `None` if they may not fit.
    pub fn numbers_in(&self, unit: Unit) -> Option<Cow<'_, [i64]>> {
        if unit == self.unit {
            return Some(Cow::Borrowed(&self.numbers));
        }
        let factor = power_of_ten(unit.scale() - self.unit.scale());
        (self.bits() + factor.ilog2() < 62).then(|| self.numbers.iter().map(|number| number * factor).collect())
    }
}

impl Unit {
    pub(crate) fn scale(self) -> u8 {
        if let Unit::Numeric(scale) = self { scale } else { 0 }
    }

    /// Returns the unit that can stand for the values of both.
    pub(crate) fn common(self, other: Unit) -> Option<Unit> {
        match (self, other) {
            _ if self == other => Some(self),
            (Unit::Numeric(one), Unit::Numeric(other)) if one.max(other) <= SCALE_MAX => {
                Some(Unit::Numeric(one.max(other)))
            }
            _ => None,
        }
    }

    pub(crate) fn value(self, number: i64) -> Value {
        match self {
            Unit::Bool => Value::Bool(number != 0),
            Unit::Int => Value::Int(number),
            Unit::Float => Value::Float(f64::from_bits(number.cast_unsigned())),
            Unit::Numeric(scale) => Numeric::scaled(number.into(), scale.into()).into(),
            Unit::Date => Value::Date(number as i32),
            Unit::Timestamp => Value::Timestamp(number),
        }
    }
}

/// The inverse of [`Unit::value`].
fn split(value: &Value) -> Option<(Unit, i64)> {
    Some(match value {
        Value::Bool(bool) => (Unit::Bool, (*bool).into()),
        Value::Int(int) => (Unit::Int, *int),
        Value::Float(float) => (Unit::Float, float.to_bits().cast_signed()),
        Value::Numeric(number) => (Unit::Numeric(number.scale().try_into().ok()?), number.small()? as i64),
        Value::Date(days) => (Unit::Date, (*days).into()),
        Value::Timestamp(micros) => (Unit::Timestamp, *micros),
        _ => return None,
    })
}

/// The exponent is at most [`SCALE_MAX`].
pub(crate) fn power_of_ten(exponent: u8) -> i64 {
    10_i64.pow(exponent.into())
}
