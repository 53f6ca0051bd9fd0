//! What a fold keeps of one value of a record's relatives. Sums are exact, whatever the order of the values.

use crate::catalog::{ListAggregate, Statistic};
use crate::compute;
use crate::exact_sum::{DecimalSum, FloatSum};
use crate::filter::{Measure, Wants};
use vivarium_storage::value::Decimal;
use vivarium_storage::{Value, ValueRef};

/// The values of one measure that are not null.
#[derive(Debug)]
pub(super) struct Tally {
    count: u64,
    sum: Sum,
    /// Also a single value.
    least: Value,
    greatest: Value,
    texts: Vec<String>,
    /// Why one of the values could not be computed.
    pub(super) failure: Option<String>,
}

#[derive(Debug)]
enum Sum {
    Empty,
    Whole(i128),
    /// Decimals that all have this scale.
    Scaled(i128, u32),
    /// Other Decimals, and their greatest scale.
    Mixed(Box<DecimalSum>, u32),
    Float(Box<FloatSum>),
}

impl Tally {
    pub(super) fn new() -> Tally {
        Tally { count: 0, sum: Sum::Empty, least: Value::Null, greatest: Value::Null, texts: Vec::new(), failure: None }
    }

    /// Adds a value, and returns the bytes that it keeps of texts.
    #[inline]
    pub(super) fn add(&mut self, wants: Wants, value: ValueRef<'_>) -> usize {
        if value.is_null() {
            return 0;
        }
        self.count += 1;
        if wants.sum {
            self.sum.add(value);
        }
        let is_first = self.count == 1;
        let mut kept = 0;
        if wants.only || wants.extremes && (is_first || self.least.compare_ref(&value).is_gt()) {
            self.least = value.to_value();
            kept += if is_first { value.size() } else { 0 };
        }
        if wants.extremes && (is_first || self.greatest.compare_ref(&value).is_lt()) {
            self.greatest = value.to_value();
        }
        if let (true, ValueRef::String(text)) = (wants.texts, value) {
            self.texts.push(text.to_owned());
            kept += size_of::<String>() + text.len();
        }
        kept
    }

    /// The value of a measure that has at most one.
    pub(super) fn only(&self) -> Value {
        self.least.clone()
    }

    /// A statistic as `aggregate` has it, for comparisons: one that overflows its type is approximated.
    #[allow(clippy::cast_precision_loss, reason = "an average of whole numbers is the nearest double")]
    pub(super) fn statistic(&self, statistic: Statistic) -> ValueRef<'_> {
        let count = self.count as f64;
        let float = |number: f64| ValueRef::Float(number.clamp(f64::MIN, f64::MAX) + 0.0);
        match (statistic, &self.sum) {
            (Statistic::Min, _) => self.least.scalar().expect("extremes are scalars"),
            (Statistic::Max, _) => self.greatest.scalar().expect("extremes are scalars"),
            (_, Sum::Empty) => ValueRef::Null,
            (Statistic::Sum, Sum::Float(sum)) => float(sum.total()),
            (Statistic::Sum, Sum::Whole(sum)) => {
                match (i64::try_from(*sum), Decimal::try_from_i128_with_scale(*sum, 0)) {
                    (Ok(sum), _) => ValueRef::Int(sum),
                    (_, Ok(sum)) => ValueRef::Decimal(sum),
                    _ => float(*sum as f64),
                }
            }
            (Statistic::Sum, sum) => sum.decimal().map_or_else(|| float(sum.digits().double()), ValueRef::Decimal),
            (Statistic::Average, Sum::Float(sum)) => float(sum.total() / count),
            (Statistic::Average, Sum::Whole(sum)) => float(*sum as f64 / count),
            (Statistic::Average, sum) => {
                let digits = sum.digits();
                digits.average(self.count).map_or_else(|| float(digits.double() / count), ValueRef::Decimal)
            }
        }
    }

    /// An aggregate as an expression has it; the value itself without one.
    ///
    /// # Errors
    /// A message fragment that names an overflow.
    pub(super) fn aggregate(&self, measure: &Measure, aggregate: Option<&ListAggregate>) -> Result<Value, String> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        match aggregate {
            None | Some(ListAggregate::Least) => Ok(self.least.clone()),
            Some(ListAggregate::Greatest) => Ok(self.greatest.clone()),
            Some(ListAggregate::Count) => Ok(Value::Int(i64::try_from(self.count).unwrap_or(i64::MAX))),
            Some(ListAggregate::Join(between)) => Ok(Value::String(self.texts.join(between))),
            Some(ListAggregate::Sum) => self.sum.exact(measure.scale),
            Some(ListAggregate::Average) => compute::average(&self.sum.exact(measure.scale)?, self.count),
        }
    }
}

impl Sum {
    #[inline]
    fn add(&mut self, value: ValueRef<'_>) {
        match (&mut *self, value) {
            (Sum::Whole(sum), ValueRef::Int(number)) => *sum += i128::from(number),
            // A mantissa has 96 bits, and no request reads 2^31 records.
            (Sum::Scaled(sum, scale), ValueRef::Decimal(number)) if *scale == number.scale() => {
                *sum += number.mantissa()
            }
            (Sum::Mixed(sum, scale), ValueRef::Decimal(number)) => {
                sum.add(number);
                *scale = number.scale().max(*scale);
            }
            (Sum::Float(sum), ValueRef::Float(number)) => sum.add(number),
            _ => self.widen(value),
        }
    }

    /// Adds a value that its form cannot hold. A field that was an Int may have those beside Decimals or Floats.
    #[cold]
    #[allow(clippy::cast_precision_loss, reason = "a Float is the nearest double")]
    fn widen(&mut self, value: ValueRef<'_>) {
        *self = match (&*self, value) {
            (Sum::Empty, ValueRef::Int(_)) => Sum::Whole(0),
            (Sum::Empty, ValueRef::Decimal(number)) => Sum::Scaled(0, number.scale()),
            (Sum::Empty, ValueRef::Float(_)) => Sum::Float(Box::new(FloatSum::new())),
            (Sum::Whole(sum), ValueRef::Float(_)) => {
                let mut floats = FloatSum::new();
                floats.add(*sum as f64);
                Sum::Float(Box::new(floats))
            }
            (Sum::Whole(_), ValueRef::Decimal(_)) => Sum::Mixed(Box::new(self.digits()), 0),
            (Sum::Scaled(_, scale), ValueRef::Decimal(_)) => Sum::Mixed(Box::new(self.digits()), *scale),
            (Sum::Float(_), ValueRef::Int(number)) => return self.add(ValueRef::Float(number as f64)),
            (_, ValueRef::Int(number)) => return self.add(ValueRef::Decimal(Decimal::from(number))),
            (sum, value) => unreachable!("{value:?} is nothing to add to {sum:?}"),
        };
        self.add(value);
    }

    fn digits(&self) -> DecimalSum {
        let mut digits = DecimalSum::new();
        match self {
            Sum::Whole(sum) => digits.add_scaled(*sum, 0),
            Sum::Scaled(sum, scale) => digits.add_scaled(*sum, *scale),
            Sum::Mixed(sum, _) => digits.clone_from(sum),
            Sum::Empty | Sum::Float(_) => unreachable!("{self:?} has no digits"),
        }
        digits
    }

    /// A sum of Decimals at their greatest scale, or rounded to as many places as fit; `None` if its whole part does not.
    fn decimal(&self) -> Option<Decimal> {
        let (Sum::Scaled(_, scale) | Sum::Mixed(_, scale)) = self else { unreachable!("{self:?} is no Decimal") };
        if let Sum::Scaled(sum, _) = self
            && let Ok(total) = Decimal::try_from_i128_with_scale(*sum, *scale)
        {
            return Some(total);
        }
        let digits = self.digits();
        let mut total = digits.total().or_else(|| digits.rounded())?;
        total.rescale(*scale);
        Some(total)
    }

    /// The sum of nothing is 0, at the declared scale.
    fn exact(&self, scale: Option<u32>) -> Result<Value, String> {
        let total = match self {
            Sum::Empty => Some(scale.map_or(Value::Int(0), |scale| Value::Decimal(Decimal::new(0, scale)))),
            Sum::Whole(sum) => i64::try_from(*sum).ok().map(Value::Int),
            Sum::Float(sum) => Some(sum.total() + 0.0).filter(|total| total.is_finite()).map(Value::Float),
            Sum::Scaled(..) | Sum::Mixed(..) => self.decimal().map(Value::Decimal),
        };
        total.ok_or_else(|| "a sum has too many digits".to_owned())
    }
}
