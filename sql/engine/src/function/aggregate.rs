//! Aggregates, and the signatures of window functions.

use std::cmp::Ordering::{self, Greater, Less};

use super::{Body, Body::*, Call, Callee, Definition, WindowFunction as W, float, numeric, spread::Spread};
use crate::{
    Error, Numeric, Result, Row, SqlState, Type, Value,
    execute::{Context, Reservation},
    value::{
        cast::{checked_int, convert},
        check_size, json,
        text::join,
    },
};

pub(super) static FUNCTIONS: &[Definition] = &[
    ("count(any?) int8", Aggregate(Fold::Count)),
    ("sum(int2) int8; sum(int4) int8; sum(int8) numeric", Aggregate(Fold::Sum)),
    ("sum(T) T for numeric float4 float8 interval", Aggregate(Fold::Sum)),
    ("avg(T) numeric for int2 int4 int8 numeric", Aggregate(Fold::Average)),
    ("avg(T) T for float8 interval", Aggregate(Fold::Average)),
    ("min(E) E; min(text) text; min(bpchar) bpchar; bool_and every(bool) bool", Aggregate(Fold::Least)),
    ("max(E) E; max(text) text; max(bpchar) bpchar; bool_or(bool) bool", Aggregate(Fold::Greatest)),
    ("bit_and bit_or(T) T for int2 int4 int8", Aggregate(Fold::Bits)),
    ("array_agg(E) _E", Aggregate(Fold::Rows(|_, rows| Ok(Value::array(rows.iter().map(|row| row[0].clone())))))),
    ("string_agg(text, text) text", Aggregate(Fold::Rows(string_agg))),
    ("jsonb_agg(any) jsonb; jsonb_object_agg(any, any) jsonb", Aggregate(Fold::Rows(jsonb_agg))),
    (
        "variance var_samp var_pop stddev stddev_samp stddev_pop(T) numeric for int2 int4 int8 numeric",
        Aggregate(Fold::Spread),
    ),
    ("variance var_samp var_pop stddev stddev_samp stddev_pop(float8) float8", Aggregate(Fold::Spread)),
    ("corr covar_samp covar_pop regr_slope regr_intercept(float8, float8) float8", Aggregate(Fold::Spread)),
    (
        "percentile_cont(float8, T) T; percentile_cont(_float8, T) _T for float8 interval",
        Aggregate(Fold::Rows(percentile)),
    ),
    ("percentile_disc(float8, E) E; percentile_disc(_float8, E) _E", Aggregate(Fold::Rows(percentile))),
    ("mode(E) E", Aggregate(Fold::Rows(mode))),
    ("row_number() int8", Window(W::RowNumber)),
    ("rank() int8", Window(W::Rank)),
    ("dense_rank() int8", Window(W::DenseRank)),
    ("percent_rank() float8", Window(W::PercentRank)),
    ("cume_dist() float8", Window(W::CumeDist)),
    ("ntile(int4) int4", Window(W::Ntile)),
    ("lag(E, int4?, E?) E", Window(W::Shift(-1))),
    ("lead(E, int4?, E?) E", Window(W::Shift(1))),
    ("first_value(E) E", Window(W::First)),
    ("last_value(E) E", Window(W::Last)),
    ("nth_value(E, int4) E", Window(W::Nth)),
];

#[derive(Clone, Copy, Debug)]
pub enum Fold {
    Count,
    Sum,
    Average,
    Least,
    Greatest,
    Bits,
    Spread,
    /// Buffers the operands of all rows, including nulls. With no rows it is not called and the result is null.
    Rows(fn(&Call, &[Row]) -> Result<Value>),
}

/// The state of one aggregate in one group.
#[derive(Default)]
pub struct Accumulator {
    count: i64,
    /// The sum of integer operands. Other sums are in `value`.
    integers: i128,
    value: Value,
    rows: Vec<Row>,
    spread: Option<Box<Spread>>,
}

impl Accumulator {
    /// Adds the operands of one row.
    pub fn add(&mut self, callee: &Callee, operands: &[Value], memory: &mut Reservation) -> Result<()> {
        match (fold(callee)?, operands.first()) {
            (Fold::Rows(_), _) => {
                memory.hold(operands)?;
                self.rows.push(operands.to_vec());
            }
            _ if operands.iter().any(Value::is_null) => return Ok(()),
            (Fold::Spread, _) => {
                memory.grow(if self.spread.is_none() { size_of::<Spread>() } else { 0 })?;
                self.spread.get_or_insert_with(|| Box::new(Spread::new(callee))).add(operands)?;
            }
            (Fold::Count, _) | (_, None) => {}
            (Fold::Sum | Fold::Average, Some(Value::Int(int))) => self.integers += i128::from(*int),
            (_, Some(value)) if self.count == 0 => self.keep(value, memory)?,
            (Fold::Average, Some(value @ Value::Float(float))) => {
                check_deviation(*float, self.count, self.float_sum())?;
                self.value = sum(&self.value, value, callee.result)?;
            }
            (Fold::Sum | Fold::Average, Some(value)) => self.value = sum(&self.value, value, callee.result)?,
            (Fold::Bits, Some(value)) => self.value = bits(&self.value, value, callee)?,
            (Fold::Least, Some(value)) if replaces(value, &self.value, Less) => self.keep(value, memory)?,
            (Fold::Greatest, Some(value)) if replaces(value, &self.value, Greater) => self.keep(value, memory)?,
            _ => {}
        }
        self.count += 1;
        Ok(())
    }

    /// Adds `count` operands by their sum or extreme.
    pub(crate) fn add_summary(
        &mut self,
        callee: &Callee,
        (count, value): &(i64, Value),
        memory: &mut Reservation,
    ) -> Result<()> {
        let total = self.count + count;
        self.add(callee, std::slice::from_ref(value), memory)?;
        self.count = total;
        Ok(())
    }

    /// Adds `count` integers by their sum.
    pub(crate) fn add_integers(&mut self, count: i64, sum: i128) {
        self.count += count;
        self.integers += sum;
    }

    /// Returns the sum of its floats. Adding to -0 changes no number.
    pub(crate) fn float_sum(&self) -> f64 {
        if let Value::Float(sum) = self.value { sum } else { -0.0 }
    }

    /// Adds `count` floats, with which [`Accumulator::float_sum`] has become `sum`.
    pub(crate) fn add_floats(&mut self, count: i64, sum: f64) {
        self.count += count;
        self.value = Value::Float(sum);
    }

    /// Returns its state for [`Accumulator::add_summary`]; `None` if a sum of integers is too large for that.
    pub(crate) fn summary(&self, callee: &Callee) -> Option<(i64, Value)> {
        let sums_integers = self.count > 0 && matches!(fold(callee), Ok(Fold::Sum | Fold::Average));
        Some(match &self.value {
            Value::Null if sums_integers => (self.count, Value::Int(self.integers.try_into().ok()?)),
            value => (self.count, value.clone()),
        })
    }

    /// Whether [`Accumulator::merged`] equals adding the rows one by one. Sums of floats depend on their order.
    pub(crate) fn can_merge(callee: &Callee) -> bool {
        match fold(callee) {
            Ok(Fold::Count | Fold::Least | Fold::Greatest | Fold::Bits) => true,
            Ok(Fold::Sum | Fold::Average | Fold::Spread) => !matches!(callee.result, Type::Float4 | Type::Float8),
            _ => false,
        }
    }

    /// Returns the state after its own rows and then those of `later`.
    pub(crate) fn merged(&self, later: &Self, callee: &Callee) -> Result<Self> {
        let value = match (fold(callee)?, &self.value, &later.value) {
            (_, value, Value::Null) | (_, Value::Null, value) => value.clone(),
            (Fold::Sum | Fold::Average, first, second) => sum(first, second, callee.result)?,
            (Fold::Bits, first, second) => bits(first, second, callee)?,
            (Fold::Least, first, second) if !replaces(second, first, Less) => first.clone(),
            (Fold::Greatest, first, second) if !replaces(second, first, Greater) => first.clone(),
            (.., second) => second.clone(),
        };
        let spread = match (&self.spread, &later.spread) {
            (Some(first), Some(second)) => Some(Box::new(first.merged(second)?)),
            (spread, None) | (None, spread) => spread.clone(),
        };
        let (count, integers) = (self.count + later.count, self.integers + later.integers);
        Ok(Self { count, integers, value, rows: Vec::new(), spread })
    }

    /// Returns the value of the aggregate over the rows so far.
    pub fn finish(&self, callee: &Callee, context: &Context) -> Result<Value> {
        let total = || if self.value.is_null() { Ok(Numeric::scaled(self.integers, 0)) } else { numeric(&self.value) };
        Ok(match (fold(callee)?, &self.value) {
            (Fold::Count, _) => Value::Int(self.count),
            _ if self.count == 0 => Value::Null,
            (Fold::Spread, _) => {
                self.spread.as_ref().map_or(Ok(Value::Null), |spread| spread.finish(self.count, callee))?
            }
            (Fold::Rows(body), _) => {
                let value = body(&Call { args: &self.rows[0], callee, context }, &self.rows)?;
                check_size(value.size()).map(|()| value)?
            }
            (Fold::Sum, Value::Null) if callee.result == Type::Int8 => checked_int(self.integers, Type::Int8)?,
            (Fold::Sum, Value::Null) => total()?.into(),
            (Fold::Average, Value::Float(sum)) => Value::Float(sum / self.count as f64),
            (Fold::Average, Value::Interval(sum)) => sum.scaled(|part| part / self.count as f64)?.into(),
            (Fold::Average, _) => total()?.divide(&self.count.into())?.into(),
            (_, value) => value.clone(),
        })
    }

    fn keep(&mut self, value: &Value, memory: &mut Reservation) -> Result<()> {
        // Only growth is counted, so the reservation errs on the high side.
        memory.grow(value.size().saturating_sub(self.value.size()))?;
        self.value = value.clone();
        Ok(())
    }
}

fn fold(callee: &Callee) -> Result<Fold> {
    if let Body::Aggregate(fold) = callee.body { Ok(fold) } else { Err(Error::mistyped("aggregate")) }
}

/// Whether a later value replaces an extreme. Of equal values, PostgreSQL keeps the first `char(n)`, and the last of others.
fn replaces(later: &Value, extreme: &Value, direction: Ordering) -> bool {
    match later.cmp(extreme) {
        Ordering::Equal => !matches!(later, Value::Padded(_)),
        order => order == direction,
    }
}

/// For an average too, PostgreSQL sums the squares of deviations. That sum overflows only if one of the squares does.
fn check_deviation(float: f64, earlier_count: i64, earlier_sum: f64) -> Result<()> {
    let deviation = float * (earlier_count + 1) as f64 - (earlier_sum + float);
    if (deviation * deviation).is_infinite() && float.is_finite() && earlier_sum.is_finite() {
        return Err(Error::out_of_range("value"));
    }
    Ok(())
}

fn sum(left: &Value, right: &Value, ty: Type) -> Result<Value> {
    match (left, right) {
        (Value::Float(left), Value::Float(right))
            if (left + right).is_infinite() && left.is_finite() && right.is_finite() =>
        {
            Err(Error::out_of_range("value"))
        }
        (Value::Float(left), Value::Float(right)) => convert(Value::Float(left + right), Type::Float8, ty, &crate::Utc),
        (Value::Interval(left), Value::Interval(right)) => left.plus(*right).map(Value::Interval),
        (Value::Numeric(left), Value::Numeric(right)) => left.plus(right).map(Value::Numeric),
        _ => Err(Error::mistyped(ty)),
    }
}

/// Returns the last operand of each row, unless it is null.
fn values(rows: &[Row]) -> impl Iterator<Item = &Value> {
    rows.iter().filter_map(|row| row.last().filter(|value| !value.is_null()))
}

fn bits(left: &Value, right: &Value, callee: &Callee) -> Result<Value> {
    let (left, right) = (left.as_int()?, right.as_int()?);
    Ok(Value::Int(if callee.name == "bit_and" { left & right } else { left | right }))
}

fn string_agg(_: &Call, rows: &[Row]) -> Result<Value> {
    let mut pieces = rows.iter().filter(|row| !row[0].is_null()).flat_map(|row| [&row[1], &row[0]]).skip(1).peekable();
    Ok(pieces
        .peek()
        .is_some()
        .then(|| join(pieces.map(|piece| Ok(piece.as_text().unwrap_or_default())), ""))
        .transpose()?
        .into())
}

fn jsonb_agg(call: &Call, rows: &[Row]) -> Result<Value> {
    let calls = rows.iter().map(|args| Call { args, ..*call });
    let json = match call.args.len() {
        1 => calls.map(|call| Ok(json::Json::clone(&*call.json(0)?))).collect::<Result<_>>()?,
        _ => json::Json::Object(calls.map(|call| super::json::member(&call, 0)).collect::<Result<_>>()?),
    };
    Value::jsonb(json)
}

/// The rows come sorted by `WITHIN GROUP`.
fn percentile(call: &Call, rows: &[Row]) -> Result<Value> {
    let sorted: Vec<&Value> = values(rows).collect();
    let at = |fraction: &Value| {
        let Value::Float(fraction) = *fraction else { return Ok(Value::Null) };
        if !(0.0..=1.0).contains(&fraction) {
            return Err(Error::new(
                SqlState::NUMERIC_VALUE_OUT_OF_RANGE,
                format!("percentile value {fraction} is not between 0 and 1"),
            ));
        }
        if call.name() == "percentile_disc" {
            return Ok(sorted[((fraction * sorted.len() as f64).ceil() as usize).max(1) - 1].clone());
        }
        let position = fraction * (sorted.len() - 1) as f64;
        match (sorted[position.floor() as usize], sorted[position.ceil() as usize]) {
            (low, high) if low == high => Ok(low.clone()),
            (Value::Interval(low), Value::Interval(high)) => {
                Ok(high.plus(low.negated()?)?.scaled(|part| part * position.fract())?.plus(*low)?.into())
            }
            (low, high) => Ok(Value::Float(float(low)? + position.fract() * (float(high)? - float(low)?))),
        }
    };
    match &call.args[0] {
        _ if sorted.is_empty() => Ok(Value::Null),
        Value::Array(fractions) => fractions.items.iter().map(at).collect::<Result<Row>>().map(Value::array),
        fraction => at(fraction),
    }
}

fn mode(_: &Call, rows: &[Row]) -> Result<Value> {
    let runs = rows.chunk_by(|left, right| left == right).filter(|run| !run[0][0].is_null());
    Ok(runs.rev().max_by_key(|run| run.len()).map(|run| run[0][0].clone()).into())
}
