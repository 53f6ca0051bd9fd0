//! One field of many documents: a code for each, and the value of each code.
//!
//! Invariant: code 0 is null, and a code gives back exactly the stored value. The codes of numbers and times ascend with
//! their values, so a comparison is a range of codes.

use super::{encode, view};
use crate::{Value, ValueRef};
use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// After so many collisions a value gets a code of its own, so that chosen values cannot make building slow.
const PROBES_MAX: usize = 16;

/// A dictionary-encoded column. Equal values usually have the same code.
#[derive(Debug)]
pub struct Column {
    pub(super) codes: Vec<u32>,
    pub(super) values: Values,
}

/// The values of the codes from 1 on.
#[derive(Debug)]
pub(super) enum Values {
    /// `count` consecutive integers.
    Span {
        unit: Unit,
        first: i64,
        count: u32,
    },
    /// Ascending integers.
    Sorted(Unit, Vec<i64>),
    Encoded(EncodedValues),
}

/// The type of the values that integers stand for, in their order.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Unit {
    Int,
    Float,
    Decimal { scale: u32 },
    DateTime,
    Date,
    Duration,
}

/// Values as documents encode them. Null has no bytes.
#[derive(Debug, Default, PartialEq)]
pub(super) struct EncodedValues {
    pub(super) bytes: Vec<u8>,
    pub(super) ends: Vec<u32>,
}

impl Column {
    pub(super) fn of(rows: &EncodedValues) -> Column {
        let column = Column::of_integers(rows).unwrap_or_else(|| Column::of_any(rows));
        debug_assert!(column.decodes_last_of(rows), "a code gives back the stored value");
        column
    }

    /// The column of some numbers, times or booleans.
    pub fn of_values(values: &[Value]) -> Column {
        let mut rows = EncodedValues::default();
        for value in values {
            if !value.is_null() {
                encode::push(value, 0, &mut rows.bytes).expect("a number is short and flat");
            }
            rows.end_value();
        }
        Column::of(&rows)
    }

    /// The code of each row.
    #[inline]
    pub fn codes(&self) -> &[u32] {
        &self.codes
    }

    /// All codes are below this number. It may far exceed the rows if the column is sorted.
    pub fn code_count(&self) -> u32 {
        1 + match &self.values {
            Values::Span { count, .. } => *count,
            Values::Sorted(_, integers) => integers.len() as u32,
            Values::Encoded(values) => values.ends.len() as u32,
        }
    }

    /// Whether a greater code never has a lesser value.
    pub fn is_sorted(&self) -> bool {
        !matches!(self.values, Values::Encoded(_))
    }

    /// The value of a code.
    #[inline]
    pub fn value(&self, code: u32) -> ValueRef<'_> {
        let Some(nth) = code.checked_sub(1) else { return ValueRef::Null };
        match &self.values {
            Values::Span { unit, first, .. } => unit.value(first + i64::from(nth)),
            Values::Sorted(unit, integers) => unit.value(integers[nth as usize]),
            Values::Encoded(values) => view::value(values.get(nth as usize)),
        }
    }

    /// For a sorted column, an integer for each of `rows`, which ascend: the digits of a decimal, the bits of a float, or the number
    /// that another value holds. All have the type and the scale of code 1. That of a null is arbitrary.
    pub fn integers(&self, rows: &[u32]) -> Option<Vec<i64>> {
        let (unit, mut integers) = match &self.values {
            Values::Span { unit, first, .. } if rows.len() == self.codes.len() => {
                (unit, Vec::from_iter(self.codes.iter().map(|code| first.wrapping_add(i64::from(*code) - 1))))
            }
            Values::Span { unit, first, .. } => (unit, self.map_rows(rows, |nth| first + i64::from(nth))),
            Values::Sorted(unit, sorted) => (unit, self.map_rows(rows, |nth| sorted[nth as usize])),
            Values::Encoded(_) => return None,
        };
        if *unit == Unit::Float {
            integers.iter_mut().for_each(|integer| *integer = in_float_order(*integer));
        }
        Some(integers)
    }

    /// An origin and a scale, if each value is exactly `(origin + code) / 10^scale`. Codes can then be added up.
    pub fn origin(&self) -> Option<(i128, u32)> {
        match self.values {
            Values::Span { unit: Unit::Int | Unit::Duration, first, .. } => Some((i128::from(first) - 1, 0)),
            Values::Span { unit: Unit::Decimal { scale }, first, .. } => Some((i128::from(first) - 1, scale)),
            _ => None,
        }
    }

    /// The first code after null for which `is_before` fails, as [`slice::partition_point`]. For a sorted column.
    pub fn partition_point(&self, mut is_before: impl FnMut(ValueRef<'_>) -> bool) -> u32 {
        let (mut low, mut high) = (1, self.code_count());
        while low < high {
            let middle = low.midpoint(high);
            if is_before(self.value(middle)) { low = middle + 1 } else { high = middle }
        }
        low
    }

    pub(super) fn bytes(&self) -> usize {
        let values = match &self.values {
            Values::Span { .. } => 0,
            Values::Sorted(_, integers) => size_of_val(&integers[..]),
            Values::Encoded(values) => values.size(),
        };
        size_of::<Column>() + size_of_val(&self.codes[..]) + values
    }

    /// Appends the value of a code to `out`.
    pub(super) fn copy(&self, code: u32, out: &mut EncodedValues) {
        match (code, &self.values) {
            (0, _) => out.push(&[]),
            (code, Values::Encoded(values)) => out.push(values.get(code as usize - 1)),
            (code, _) => {
                encode::push(&self.value(code).to_value(), 0, &mut out.bytes).expect("a number is short and flat");
                out.end_value();
            }
        }
    }

    /// Applies a function to the position of each row's value, which is 0 for a null.
    fn map_rows(&self, rows: &[u32], function: impl Fn(u32) -> i64) -> Vec<i64> {
        rows.iter().map(|row| function(self.codes[*row as usize].saturating_sub(1))).collect()
    }

    /// Checks one row, since all would double the cost of a column.
    fn decodes_last_of(&self, rows: &EncodedValues) -> bool {
        self.codes.last().is_none_or(|code| match rows.get(self.codes.len() - 1) {
            [] => *code == 0,
            bytes => *code != 0 && Unit::of(self.value(*code)) == Unit::of(view::value(bytes)),
        })
    }

    /// `None` unless all values have one unit.
    fn of_integers(rows: &EncodedValues) -> Option<Column> {
        let (unit, _) = Unit::of(view::value(rows.iter().find(|bytes| !bytes.is_empty())?))?;
        let mut integers = Vec::with_capacity(rows.ends.len());
        for bytes in rows.iter() {
            integers.push(match bytes {
                [] => None,
                _ => Some(Unit::of(view::value(bytes)).filter(|(own, _)| *own == unit)?.1),
            });
        }
        let present = integers.iter().flatten().copied();
        let (first, last) = (present.clone().min()?, present.clone().max()?);
        if let Ok(distance) = i32::try_from(last.abs_diff(first)) {
            let codes = integers.iter().map(|integer| integer.map_or(0, |it| (it - first) as u32 + 1)).collect();
            return Some(Column { codes, values: Values::Span { unit, first, count: distance.cast_unsigned() + 1 } });
        }
        let mut sorted = Vec::from_iter(present);
        sorted.sort_unstable();
        sorted.dedup();
        sorted.shrink_to_fit();
        let code = |integer| sorted.partition_point(|other| *other <= integer) as u32;
        let codes = integers.iter().map(|integer| integer.map_or(0, code)).collect();
        Some(Column { codes, values: Values::Sorted(unit, sorted) })
    }

    fn of_any(rows: &EncodedValues) -> Column {
        let (mut values, mut slots) = (EncodedValues::default(), vec![0; (2 * rows.ends.len()).next_power_of_two()]);
        let mut code = |bytes: &[u8]| {
            let (mut slot, mask) = (xxh3_64(bytes) as usize, slots.len() - 1);
            for _ in 0..PROBES_MAX {
                match slots[slot & mask] {
                    0 => break,
                    code if values.get(code as usize - 1) == bytes => return code,
                    _ => slot = slot.wrapping_add(1),
                }
            }
            values.push(bytes);
            slots[slot & mask] = values.ends.len() as u32;
            slots[slot & mask]
        };
        let codes = rows.iter().map(|bytes| if bytes.is_empty() { 0 } else { code(bytes) }).collect();
        values.bytes.shrink_to_fit();
        values.ends.shrink_to_fit();
        Column { codes, values: Values::Encoded(values) }
    }
}

impl Unit {
    #[inline]
    pub(super) fn of(value: ValueRef<'_>) -> Option<(Unit, i64)> {
        Some(match value {
            ValueRef::Int(int) => (Unit::Int, int),
            ValueRef::Float(float) => (Unit::Float, in_float_order(float.to_bits().cast_signed())),
            ValueRef::Decimal(decimal) => {
                (Unit::Decimal { scale: decimal.scale() }, decimal.mantissa().try_into().ok()?)
            }
            ValueRef::DateTime(micros) => (Unit::DateTime, micros),
            ValueRef::Date(days) => (Unit::Date, days.into()),
            ValueRef::Duration(micros) => (Unit::Duration, micros),
            _ => return None,
        })
    }

    #[inline]
    fn value(self, integer: i64) -> ValueRef<'static> {
        match self {
            Unit::Int => ValueRef::Int(integer),
            Unit::Float => ValueRef::Float(f64::from_bits(in_float_order(integer).cast_unsigned())),
            Unit::Decimal { scale } => ValueRef::Decimal(Decimal::new(integer, scale)),
            Unit::DateTime => ValueRef::DateTime(integer),
            Unit::Date => ValueRef::Date(integer as i32),
            Unit::Duration => ValueRef::Duration(integer),
        }
    }
}

/// Turns the bits of a float into an integer that sorts like it, and back.
#[inline]
fn in_float_order(bits: i64) -> i64 {
    if bits < 0 { bits ^ i64::MAX } else { bits }
}

impl EncodedValues {
    #[inline]
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        self.end_value();
    }

    pub(super) fn size(&self) -> usize {
        self.bytes.len() + size_of_val(&self.ends[..])
    }

    #[inline]
    fn end_value(&mut self) {
        self.ends.push(u32::try_from(self.bytes.len()).expect("a segment ends after a few megabytes"));
    }

    #[inline]
    pub(super) fn get(&self, nth: usize) -> &[u8] {
        let start = if nth == 0 { 0 } else { self.ends[nth - 1] };
        &self.bytes[start as usize..self.ends[nth] as usize]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &[u8]> {
        (0..self.ends.len()).map(|nth| self.get(nth))
    }
}
