//! What a fold keeps of one value of a record's relatives. Sums are exact, whatever the order of the values.

use crate::catalog::{ListAggregate, Statistic};
use crate::compute;
use crate::filter::{Measure, Wants};
use crate::running_sum::{Sum, Total};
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

impl Tally {
    pub(super) fn new() -> Tally {
        Tally {
            count: 0,
            sum: Sum::Whole(0),
            least: Value::Null,
            greatest: Value::Null,
            texts: Vec::new(),
            failure: None,
        }
    }

    /// Adds a value, and returns the bytes that it keeps of texts and for a sum.
    #[inline]
    pub(super) fn add(&mut self, wants: Wants, value: ValueRef<'_>) -> usize {
        if value.is_null() {
            return 0;
        }
        self.count += 1;
        let is_first = self.count == 1;
        let mut kept = 0;
        if wants.sum {
            let before = self.sum.bytes();
            self.sum.add(&value);
            kept += self.sum.bytes() - before;
        }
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
    pub(super) fn statistic(&self, statistic: Statistic) -> ValueRef<'_> {
        match statistic {
            _ if self.count == 0 => ValueRef::Null,
            Statistic::Min => self.least.scalar().expect("extremes are scalars"),
            Statistic::Max => self.greatest.scalar().expect("extremes are scalars"),
            Statistic::Sum => self.sum.total().compared(),
            Statistic::Average => self.sum.average(self.count).compared(),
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
            // The sum of nothing is 0, at the declared scale.
            Some(ListAggregate::Sum) if self.count == 0 => {
                Ok(measure.scale.map_or(Value::Int(0), |scale| Value::Decimal(Decimal::new(0, scale))))
            }
            Some(ListAggregate::Sum) => fitting(self.sum.total()),
            Some(ListAggregate::Average) => match self.sum.total() {
                // Whole numbers are divided as Decimals, so their sum may exceed 64 bits.
                Total::Overflow(sum @ Value::Decimal(_)) => compute::average(&sum, self.count),
                total => compute::average(&fitting(total)?, self.count),
            },
        }
    }
}

fn fitting(total: Total) -> Result<Value, String> {
    match total {
        Total::Value(sum) | Total::Rounded(sum, _) => Ok(sum),
        _ => Err("a sum has too many digits".to_owned()),
    }
}
