//! The running sum of one field's numbers, for the aggregates of a select and for those of a record's relatives.
//!
//! Invariant: it is exact, so its total does not depend on the order of the values.

use crate::exact_sum::{DecimalSum, FloatSum};
use std::cmp::Ordering;
use vivarium_storage::value::Decimal;
use vivarium_storage::{Value, ValueRef};

/// A sum in the smallest form that holds it.
#[derive(Debug)]
pub(crate) enum Sum {
    Whole(i128),
    /// Durations.
    Micros(i128),
    /// Decimals that all have this scale.
    Scaled(i128, u32),
    /// Other Decimals, and their greatest scale.
    Mixed(Box<DecimalSum>, u32),
    Float(FloatSum),
}

/// A sum or an average.
#[derive(Clone, Debug)]
pub(crate) enum Total {
    /// There were no values, or it was not requested.
    Nothing,
    Value(Value),
    /// Has more decimal places than fit a Decimal: the rounded sum, and the exact one.
    Rounded(Value, Box<DecimalSum>),
    /// Overflowed its type; this is an approximation.
    Overflow(Value),
    /// Overflowed a Decimal: an approximation, and the exact sum.
    DecimalOverflow(Value, Box<DecimalSum>),
}

impl Sum {
    /// Adds a number. A sum of whole numbers takes on the type of any other.
    #[inline]
    pub(crate) fn add(&mut self, value: &ValueRef<'_>) {
        match (&mut *self, value) {
            (Sum::Whole(sum) | Sum::Micros(sum), ValueRef::Int(number) | ValueRef::Duration(number)) => {
                *sum += i128::from(*number);
            }
            (Sum::Scaled(..) | Sum::Mixed(..), ValueRef::Decimal(number)) => {
                self.add_scaled(number.mantissa(), number.scale());
            }
            (Sum::Scaled(..) | Sum::Mixed(..), ValueRef::Int(number)) => self.add_scaled(i128::from(*number), 0),
            (Sum::Float(sum), value) => sum.add(float(value)),
            _ => self.retype(value),
        }
    }

    /// Adds `mantissa / 10^scale` to a sum that is not of Floats. A mantissa has 96 bits, and no request reads 2^31 records.
    #[inline]
    pub(crate) fn add_scaled(&mut self, mantissa: i128, scale: u32) {
        match self {
            Sum::Whole(sum) | Sum::Micros(sum) if scale == 0 => *sum += mantissa,
            Sum::Scaled(sum, own) if *own == scale => *sum += mantissa,
            Sum::Mixed(sum, greatest) => {
                sum.add_scaled(mantissa, scale);
                *greatest = scale.max(*greatest);
            }
            _ => self.rescale(mantissa, scale),
        }
    }

    /// The memory that it has allocated.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Sum::Whole(_) | Sum::Micros(_) | Sum::Scaled(..) => 0,
            Sum::Mixed(..) => size_of::<DecimalSum>(),
            Sum::Float(_) => FloatSum::BYTES,
        }
    }

    /// The sum. That of Decimals has their greatest scale, as far as it fits.
    pub(crate) fn total(&self) -> Total {
        let whole = |sum: i128, typed: fn(i64) -> Value| {
            i64::try_from(sum).map_or_else(|_| Total::Overflow(wide(sum)), |sum| Total::Value(typed(sum)))
        };
        match self {
            Sum::Whole(sum) => whole(*sum, Value::Int),
            Sum::Micros(sum) => whole(*sum, Value::Duration),
            Sum::Scaled(sum, scale) => Decimal::try_from_i128_with_scale(*sum, *scale)
                .map_or_else(|_| Total::of_digits(self.digits(), *scale), |total| Total::Value(Value::Decimal(total))),
            Sum::Mixed(_, scale) => Total::of_digits(self.digits(), *scale),
            Sum::Float(sum) => Total::of_float(sum.total()),
        }
    }

    /// The average of so many values, at least one.
    #[allow(clippy::cast_precision_loss, reason = "an average of whole numbers is the nearest double")]
    pub(crate) fn average(&self, count: u64) -> Total {
        match self {
            Sum::Whole(sum) | Sum::Micros(sum) => Total::Value(Value::Float(*sum as f64 / count as f64)),
            Sum::Scaled(..) | Sum::Mixed(..) => {
                let digits = self.digits();
                match digits.average(count) {
                    Some(average) => Total::Value(Value::Decimal(average)),
                    None => Total::Overflow(Value::Float(digits.double() / count as f64)),
                }
            }
            Sum::Float(sum) => Total::of_float(sum.total() / count as f64),
        }
    }

    #[cold]
    #[allow(clippy::cast_precision_loss, reason = "a Float is the nearest double")]
    fn retype(&mut self, value: &ValueRef<'_>) {
        *self = match (&*self, value) {
            (Sum::Whole(sum), ValueRef::Decimal(_)) => Sum::Scaled(*sum, 0),
            (Sum::Whole(sum), ValueRef::Float(_)) => {
                let mut floats = FloatSum::default();
                floats.add(*sum as f64);
                Sum::Float(floats)
            }
            (sum, value) => unreachable!("{value:?} is nothing to add to {sum:?}"),
        };
        self.add(value);
    }

    /// Adds a number of another scale than all so far.
    #[cold]
    fn rescale(&mut self, mantissa: i128, scale: u32) {
        *self = match &*self {
            Sum::Scaled(0, own) if *own < scale => Sum::Scaled(0, scale),
            Sum::Scaled(_, own) => Sum::Mixed(Box::new(self.digits()), *own),
            other => unreachable!("a number of scale {scale} is nothing to add to {other:?}"),
        };
        self.add_scaled(mantissa, scale);
    }

    fn digits(&self) -> DecimalSum {
        match self {
            Sum::Scaled(sum, scale) => {
                let mut digits = DecimalSum::default();
                digits.add_scaled(*sum, *scale);
                digits
            }
            Sum::Mixed(digits, _) => (**digits).clone(),
            other => unreachable!("{other:?} is no sum of Decimals"),
        }
    }
}

impl Total {
    /// Normalizes negative zero, and treats infinity as overflow.
    pub(crate) fn of_float(value: f64) -> Total {
        if value.is_finite() {
            Total::Value(Value::Float(if value == 0.0 { 0.0 } else { value }))
        } else {
            Total::Overflow(Value::Float(if value > 0.0 { f64::MAX } else { f64::MIN }))
        }
    }

    /// The value, unless it was rounded or overflowed.
    pub(crate) fn exact(&self) -> Option<ValueRef<'static>> {
        matches!(self, Total::Nothing | Total::Value(_)).then(|| self.compared())
    }

    /// The value used for comparisons.
    pub(crate) fn compared(&self) -> ValueRef<'static> {
        let (Total::Value(value)
        | Total::Rounded(value, _)
        | Total::Overflow(value)
        | Total::DecimalOverflow(value, _)) = self
        else {
            return ValueRef::Null;
        };
        match value {
            Value::Int(number) => ValueRef::Int(*number),
            Value::Float(number) => ValueRef::Float(*number),
            Value::Decimal(number) => ValueRef::Decimal(*number),
            Value::Duration(micros) => ValueRef::Duration(*micros),
            other => unreachable!("{other:?} is no number"),
        }
    }

    /// Compares two totals that are not null.
    pub(crate) fn compare(&self, other: &Total) -> Ordering {
        match (self, other) {
            (Total::Rounded(_, one) | Total::DecimalOverflow(_, one), other) => one.compare(&other.digits()),
            (one, Total::Rounded(_, other) | Total::DecimalOverflow(_, other)) => one.digits().compare(other),
            (one, other) => one.compared().compare(&other.compared()),
        }
    }

    fn of_digits(digits: DecimalSum, scale: u32) -> Total {
        if let Some(mut total) = digits.total() {
            total.rescale(scale);
            return Total::Value(Value::Decimal(total));
        }
        match digits.rounded() {
            Some(rounded) => Total::Rounded(Value::Decimal(rounded), Box::new(digits)),
            None => Total::DecimalOverflow(Value::Float(digits.double()), Box::new(digits)),
        }
    }

    /// The exact value of a decimal sum.
    fn digits(&self) -> DecimalSum {
        let mut sum = DecimalSum::default();
        match self {
            Total::Rounded(_, digits) | Total::DecimalOverflow(_, digits) => return (**digits).clone(),
            Total::Value(Value::Decimal(value)) => sum.add(*value),
            other => unreachable!("{other:?} is no sum of Decimals"),
        }
        sum
    }
}

/// An integer beyond `i64` as a value that compares like it.
fn wide(sum: i128) -> Value {
    #[allow(clippy::cast_precision_loss, reason = "only compared")]
    let nearly = sum as f64;
    Decimal::try_from_i128_with_scale(sum, 0).map_or(Value::Float(nearly), Value::Decimal)
}

/// A number as a double. Index keys store floats as integers or decimals when these are equal.
pub(crate) fn float(value: &ValueRef<'_>) -> f64 {
    match value {
        ValueRef::Float(value) => *value,
        #[allow(clippy::cast_precision_loss, reason = "the key of a double is exact")]
        ValueRef::Int(value) => *value as f64,
        // The shortest decimal form of a double round-trips.
        ValueRef::Decimal(value) => value.to_string().parse().expect("the digits of a Decimal are a number"),
        other => unreachable!("{other:?} is no number"),
    }
}
