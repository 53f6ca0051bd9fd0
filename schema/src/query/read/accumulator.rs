//! Accumulators: count, distinct count, sum, minimum and maximum of one field's values.

use super::deviation::Moments;
use super::memory::MemoryBudget;
use crate::catalog::{Aggregation, Scalar};
use crate::exact_sum::FloatSum;
use crate::query::aggregate::FieldAggregate;
use crate::running_sum::{Sum, Total, float};
use crate::scalar::Representation;
use crate::{ApiError, Code, TransactionError};
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::value::Decimal;
use vivarium_storage::{Value, ValueRef};

/// The most distinct values that the aggregates of one select keep: about 100 MB.
const DISTINCT_MAX: usize = 1_000_000;
/// The most groups that the aggregates of one select keep.
const GROUPS_MAX: usize = 100_000;
/// Bytes of the keys of these groups.
const GROUP_BYTES_MAX: usize = 64 << 20;
/// Longer values are represented by their hash.
const DISTINCT_BYTES_MAX: usize = 32;

/// The remaining memory budget of one select's aggregates.
#[derive(Debug)]
pub(super) struct AggregateBudget {
    distinct: usize,
    groups: usize,
    group_bytes: usize,
    /// A copy of the operation's budget, in which the keys of the groups count too.
    memory: MemoryBudget,
    /// What records that are in several groups have cost, and the view has not been told yet.
    pub(super) owed: Owed,
    /// The memory of their groups that the view has been told.
    pub(super) held_bytes: usize,
}

/// Work and memory that have been used, but not yet charged and claimed.
#[derive(Debug, Default)]
pub(super) struct Owed {
    pub(super) steps: usize,
    pub(super) bytes: usize,
}

impl AggregateBudget {
    /// The budget for as many groups as the caller has reserved memory for. Default: those of a GraphQL operation.
    pub(super) fn new(groups_max: Option<usize>, memory: MemoryBudget) -> AggregateBudget {
        let groups = groups_max.unwrap_or(GROUPS_MAX);
        let group_bytes = GROUP_BYTES_MAX * groups / GROUPS_MAX;
        AggregateBudget { distinct: DISTINCT_MAX, groups, group_bytes, memory, owed: Owed::default(), held_bytes: 0 }
    }

    /// Counts what one more group of a record has cost.
    pub(super) fn owe(&mut self, more: Owed) -> Result<(), TransactionError> {
        self.owed.steps += more.steps;
        self.owed.bytes += more.bytes;
        Ok(self.memory.keep_bytes(more.bytes)?)
    }

    fn take_distinct(&mut self) -> Result<(), TransactionError> {
        let left = self.distinct.checked_sub(1);
        self.distinct = left.ok_or_else(|| {
            let message = format!("More than {DISTINCT_MAX} different values would be kept: filter to fewer records.");
            ApiError::new(Code::QueryTooComplex, message).with("limit", DISTINCT_MAX)
        })?;
        Ok(())
    }

    pub(super) fn take_group(&mut self, bytes: usize) -> Result<(), TransactionError> {
        let left = self.groups.checked_sub(1).zip(self.group_bytes.checked_sub(bytes));
        (self.groups, self.group_bytes) = left.ok_or_else(|| {
            let message =
                format!("More than {GROUPS_MAX} groups would be kept: filter, or group by something coarser.");
            ApiError::new(Code::QueryTooComplex, message).with("limit", GROUPS_MAX)
        })?;
        Ok(self.memory.keep_bytes(bytes)?)
    }
}

/// The values of one field in one group.
#[derive(Debug)]
pub(super) struct Accumulator {
    pub(super) count: u64,
    distinct: Distinct,
    /// `None` unless it is wanted.
    sum: Option<Sum>,
    moments: Option<Box<Moments>>,
    /// The minimum and maximum, in key encoding.
    extremes: Option<(Vec<u8>, Vec<u8>)>,
}

#[derive(Debug)]
enum Distinct {
    Unused,
    /// Duplicates are adjacent, so the last value and a counter suffice.
    Sorted {
        last: Vec<u8>,
        count: u64,
    },
    Kept {
        last: Vec<u8>,
        seen: BTreeSet<Box<[u8]>>,
    },
}

impl Accumulator {
    pub(super) fn new(plan: &FieldAggregate, sorted: bool) -> Accumulator {
        let distinct = match (plan.wants.distinct, sorted) {
            (false, _) => Distinct::Unused,
            (true, true) => Distinct::Sorted { last: Vec::new(), count: 0 },
            (true, false) => Distinct::Kept { last: Vec::new(), seen: BTreeSet::new() },
        };
        // Index keys do not keep the type of a number.
        let sum = plan.wants.sum.then(|| match plan.aggregation {
            Aggregation::Decimal => Sum::Scaled(0, 0),
            Aggregation::Float => Sum::Float(FloatSum::default()),
            Aggregation::Duration => Sum::Micros(0),
            _ => Sum::Whole(0),
        });
        let is_float = plan.aggregation == Aggregation::Float;
        let moments = plan.wants.deviation.then(if is_float { Moments::binary } else { Moments::decimal });
        Accumulator { count: 0, distinct, sum, moments: moments.map(Box::new), extremes: None }
    }

    /// Adds an encoded, non-null value to the distinct count.
    pub(super) fn count_distinct(
        &mut self,
        encoded: &[u8],
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        match &mut self.distinct {
            Distinct::Unused => {}
            Distinct::Sorted { last, count } => {
                if *last != encoded {
                    *count += 1;
                    last.clear();
                    last.extend_from_slice(encoded);
                }
            }
            Distinct::Kept { last, seen } => {
                if *last == encoded {
                    return Ok(());
                }
                last.clear();
                last.extend_from_slice(encoded);
                let hash;
                let kept = if encoded.len() > DISTINCT_BYTES_MAX {
                    // One byte longer than any unhashed value, so that the two cannot collide.
                    hash = [&[0], Sha256::digest(encoded).as_slice()].concat();
                    hash.as_slice()
                } else {
                    encoded
                };
                if !seen.contains(kept) {
                    budget.take_distinct()?;
                    seen.insert(kept.into());
                }
            }
        }
        Ok(())
    }

    /// Adds a value that is not null to the distinct count and the extremes. `encoded` is a buffer.
    pub(super) fn rank(
        &mut self,
        plan: &FieldAggregate,
        value: ValueRef<'_>,
        encoded: &mut Vec<u8>,
        budget: &mut AggregateBudget,
    ) -> Result<(), TransactionError> {
        encoded.clear();
        key::encode(value, Direction::Ascending, encoded);
        if plan.wants.extremes {
            self.compare(encoded);
        }
        self.count_distinct(encoded, budget)
    }

    /// The memory of the values that it has copied, approximately.
    pub(super) fn copied_bytes(&self) -> usize {
        let extremes = self.extremes.as_ref().map_or(0, |(least, greatest)| least.capacity() + greatest.capacity());
        let distinct = match &self.distinct {
            Distinct::Kept { last, seen } => last.capacity() + seen.len() * 2 * DISTINCT_BYTES_MAX,
            Distinct::Unused | Distinct::Sorted { .. } => 0,
        };
        extremes + distinct
    }

    /// Compares a value by its encoding, which is not null.
    pub(super) fn compare(&mut self, encoded: &[u8]) {
        match &mut self.extremes {
            Some((least, greatest)) => {
                let (beaten, kept) =
                    if encoded < least.as_slice() { (true, least) } else { (encoded > greatest.as_slice(), greatest) };
                if beaten {
                    kept.clear();
                    kept.extend_from_slice(encoded);
                }
            }
            none => *none = Some((encoded.to_vec(), encoded.to_vec())),
        }
    }

    /// Adds a value by its encoding, which is not null.
    pub(super) fn add_encoded(&mut self, mut encoded: &[u8], direction: Direction) -> Result<(), TransactionError> {
        match (&mut self.sum, key::short_number(encoded, direction)) {
            (Some(sum @ (Sum::Whole(_) | Sum::Scaled(..) | Sum::Mixed(..))), Some((mantissa, scale))) => {
                sum.add_scaled(mantissa.into(), scale);
            }
            _ => {
                let value = key::decode(&mut encoded, direction)?;
                self.add(&value.scalar().expect("what is added up is a scalar"));
            }
        }
        Ok(())
    }

    /// Adds a value that is not null.
    #[inline]
    pub(super) fn add(&mut self, value: &ValueRef<'_>) {
        if let Some(sum) = &mut self.sum {
            sum.add(value);
        }
    }

    /// Adds a value that is not null to the standard deviation.
    pub(super) fn spread(&mut self, plan: &FieldAggregate, value: &ValueRef<'_>) {
        let Some(moments) = &mut self.moments else { return };
        match value {
            _ if plan.aggregation == Aggregation::Float => moments.add_float(float(value)),
            ValueRef::Int(value) => moments.add(i128::from(*value), 0),
            ValueRef::Decimal(value) => moments.add(value.mantissa(), -value.scale().cast_signed()),
            other => unreachable!("{other:?} is no number"),
        }
    }

    pub(super) fn deviation(&self) -> Total {
        self.moments.as_ref().and_then(|moments| moments.deviation(self.count)).map_or(Total::Nothing, Total::of_float)
    }

    /// Adds `mantissa / 10^scale`, a sum of integers or decimals.
    pub(super) fn add_scaled(&mut self, mantissa: i128, scale: u32) {
        if let Some(sum) = &mut self.sum {
            sum.add_scaled(mantissa, scale);
        }
    }

    /// The number of distinct values.
    pub(super) fn distinct(&self) -> u64 {
        match &self.distinct {
            Distinct::Unused => 0,
            Distinct::Sorted { count, .. } => *count,
            Distinct::Kept { seen, .. } => seen.len() as u64,
        }
    }

    /// The minimum and maximum, in the field's type. `direction` is that of the encodings.
    pub(super) fn extremes(
        &self,
        plan: &FieldAggregate,
        direction: Direction,
    ) -> Result<Option<(Value, Value)>, TransactionError> {
        let (Some((first, last)), Some(scalar)) = (&self.extremes, plan.scalar()) else { return Ok(None) };
        let value = |encoded: &Vec<u8>| {
            let value = key::decode(&mut encoded.as_slice(), direction)?;
            Ok::<Value, TransactionError>(typed(scalar, plan.scale, &value))
        };
        let (first, last) = (value(first)?, value(last)?);
        Ok(Some(if direction == Direction::Ascending { (first, last) } else { (last, first) }))
    }

    pub(super) fn sum(&self, plan: &FieldAggregate) -> Total {
        match self.sum.as_ref().filter(|_| self.count > 0).map_or(Total::Nothing, Sum::total) {
            Total::Value(Value::Decimal(total)) => Total::Value(Value::Decimal(scaled(total, plan.scale))),
            total => total,
        }
    }

    pub(super) fn average(&self) -> Total {
        self.sum.as_ref().filter(|_| self.count > 0).map_or(Total::Nothing, |sum| sum.average(self.count))
    }
}

/// Restores the field's type of a value that was decoded from a key. Keys do not keep a Decimal's scale, so it gets the
/// declared one, or else no trailing zeros.
pub(super) fn typed(scalar: Scalar, scale: Option<u32>, value: &Value) -> Value {
    use Representation as R;
    match scalar.representation() {
        R::Decimal => match value {
            Value::Decimal(value) => Value::Decimal(scaled(*value, scale)),
            Value::Int(value) => Value::Decimal(scaled(Decimal::from(*value), scale)),
            null => null.clone(),
        },
        R::Float => match value.scalar() {
            Some(number) if !number.is_null() => Value::Float(float(&number)),
            _ => Value::Null,
        },
        R::String
        | R::Boolean
        | R::Int32
        | R::Int64
        | R::DateTime
        | R::Date
        | R::Duration
        | R::Uuid
        | R::Bytes
        | R::Json
        | R::GeoPoint
        | R::Vector => value.clone(),
    }
}

fn scaled(value: Decimal, scale: Option<u32>) -> Decimal {
    let shortest = value.normalize();
    let Some(scale) = scale.filter(|scale| *scale > shortest.scale()) else { return shortest };
    let grown = 10i128.checked_pow(scale - shortest.scale()).and_then(|factor| shortest.mantissa().checked_mul(factor));
    grown.and_then(|mantissa| Decimal::try_from_i128_with_scale(mantissa, scale).ok()).unwrap_or(shortest)
}
