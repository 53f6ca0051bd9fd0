//! What a fold keeps of one value of a record's relatives. Sums are exact, whatever the order of the values.

use super::outcome::{Failure, Fallback, Outcome, value_bytes};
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
    /// The memory that it points to.
    pub(super) bytes: usize,
    /// The worst failure of a derived value. The other members have the fallbacks of such values.
    pub(super) failure: Option<Failure>,
}

impl Tally {
    pub(super) fn new() -> Tally {
        Tally {
            count: 0,
            sum: Sum::Whole(0),
            least: Value::Null,
            greatest: Value::Null,
            texts: Vec::new(),
            bytes: 0,
            failure: None,
        }
    }

    /// Adds a value, and returns the bytes that it keeps for it.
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
            kept += value.size().saturating_sub(value_bytes(&self.least));
            self.least = value.to_value();
        }
        if wants.extremes && (is_first || self.greatest.compare_ref(&value).is_lt()) {
            kept += value.size().saturating_sub(value_bytes(&self.greatest));
            self.greatest = value.to_value();
        }
        if let (true, ValueRef::String(text)) = (wants.texts, value) {
            self.texts.push(text.to_owned());
            kept += size_of::<String>() + text.len();
        }
        self.bytes += kept;
        kept
    }

    /// As [`Tally::add`], for a derived value.
    pub(super) fn add_outcome(&mut self, wants: Wants, outcome: &Outcome) -> usize {
        if let Some(failure) = &outcome.failure {
            // An approximation may have another type than the other values of a sum.
            let is_unusable = wants.sum && failure.fallback == Fallback::Approximate;
            let fallback = if is_unusable { Fallback::Missing } else { failure.fallback };
            if self.failure.as_ref().is_none_or(|known| known.fallback < fallback) {
                self.failure = Some(Failure { fragment: failure.fragment.clone(), fallback });
            }
        }
        match outcome.compared() {
            Some(value) if !self.is_incomplete() => self.add(wants, value),
            _ => 0,
        }
    }

    /// Whether it lacks a value that cannot be computed.
    pub(super) fn is_incomplete(&self) -> bool {
        self.failure.as_ref().is_some_and(|failure| failure.fallback == Fallback::Missing)
    }

    /// The value of a measure that has at most one.
    pub(super) fn only(&self) -> &Value {
        &self.least
    }

    /// The most that [`Tally::aggregate`] copies.
    pub(super) fn copied_bytes(&self, aggregate: Option<&ListAggregate>) -> usize {
        match aggregate {
            None | Some(ListAggregate::Least) => value_bytes(&self.least),
            Some(ListAggregate::Greatest) => value_bytes(&self.greatest),
            Some(ListAggregate::Join(between)) => self.bytes + self.texts.len() * between.len(),
            Some(ListAggregate::Count | ListAggregate::Sum | ListAggregate::Average) => 0,
        }
    }

    /// An aggregate of numbers as `having` compares it.
    pub(super) fn approximation(&self, aggregate: Option<&ListAggregate>) -> Option<Value> {
        let statistic = match aggregate {
            None | Some(ListAggregate::Least) => Statistic::Min,
            Some(ListAggregate::Greatest) => Statistic::Max,
            Some(ListAggregate::Sum) => Statistic::Sum,
            Some(ListAggregate::Average) => Statistic::Average,
            Some(ListAggregate::Count | ListAggregate::Join(_)) => return None,
        };
        Some(self.statistic(statistic).to_value())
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
