//! Window functions. Each sorts all rows by its keys, then processes one partition at a time.

use std::ops::Range;

use super::{Env, Reservation, Stream, frame::MovingAggregate, sort::compare_rows};
use crate::{
    Error, Result, Row, SqlState, Value,
    function::{Body, WindowFunction},
    plan::{FrameBound, FrameUnit, Window},
};

/// The values of a row's window keys, and the row.
type Keyed = (Row, Row);

impl Env {
    pub(super) fn windows(&self, input: Stream, windows: &[Window]) -> Result<Stream> {
        let mut memory = self.context.reserve();
        let mut rows =
            input.map(|row| row.and_then(|row| memory.hold(&row).map(|()| row))).collect::<Result<Vec<Row>>>()?;
        for window in windows {
            let mut scratch = self.context.reserve();
            let keyed = rows.into_iter().map(|row| {
                let keys = self.evaluate_all(&window.keys, &row)?;
                scratch.hold(&keys).map(|()| (keys, row))
            });
            let mut keyed = keyed.collect::<Result<Vec<Keyed>>>()?;
            keyed.sort_by(|left, right| compare_rows(&window.order, &left.0, &right.0));
            for rows in
                keyed.chunk_by_mut(|left, right| left.0[..window.partition_keys] == right.0[..window.partition_keys])
            {
                let values = Partition::new(self, window, rows)?.values(&mut memory)?;
                rows.iter_mut().zip(values).for_each(|(row, value)| row.1[window.function.call.slot] = value);
            }
            rows = keyed.into_iter().map(|keyed| keyed.1).collect();
        }
        Ok(Stream::new(rows.into_iter().map(Ok)).holding(memory))
    }
}

struct Partition<'a> {
    env: &'a Env,
    window: &'a Window,
    rows: &'a [Keyed],
    /// The function's operands in each row that its `FILTER` keeps.
    operands: Vec<Option<Row>>,
    /// The start of each peer group, followed by the end of the last.
    groups: Vec<usize>,
    _memory: Reservation,
}

impl<'a> Partition<'a> {
    fn new(env: &'a Env, window: &'a Window, rows: &'a [Keyed]) -> Result<Self> {
        let mut memory = env.context.reserve();
        let operands = rows.iter().map(|row| {
            let operands = env.operands(&window.function, &row.1)?;
            memory.hold(operands.as_deref().unwrap_or_default()).map(|()| operands)
        });
        Ok(Self {
            env,
            window,
            rows,
            operands: operands.collect::<Result<_>>()?,
            groups: (0..=rows.len())
                .filter(|at| *at == 0 || *at == rows.len() || rows[at - 1].0 != rows[*at].0)
                .collect(),
            _memory: memory,
        })
    }

    fn values(self, memory: &mut Reservation) -> Result<Row> {
        let (count, callee) = (self.rows.len(), &*self.window.function.call.callee);
        let mut moving = MovingAggregate::new(&self.env.context, callee);
        let value = |at| {
            self.env.context.step()?;
            let value = match callee.body {
                Body::Window(function) => self.position(function, at)?,
                _ => moving.over(self.frame(at)?, &self.operands)?,
            };
            memory.grow(value.size()).map(|()| value)
        };
        (0..count).map(value).collect()
    }

    fn position(&self, function: WindowFunction, at: usize) -> Result<Value> {
        let (count, group) = (self.rows.len(), self.group(at));
        let operand =
            |row: usize, index: usize| self.operands.get(row).and_then(|operands| operands.as_ref()?.get(index));
        let first_of = |row: Option<usize>| row.and_then(|row| operand(row, 0)).cloned();
        let positive = |index, code| match operand(at, index) {
            Some(Value::Int(number @ 1..)) => Ok(Some(*number as usize)),
            Some(Value::Null) => Ok(None),
            _ => Err(Error::new(code, "the argument of a window function must be greater than zero")),
        };
        Ok(match function {
            WindowFunction::RowNumber => Value::Int(at as i64 + 1),
            WindowFunction::Rank => Value::Int(self.groups[group] as i64 + 1),
            WindowFunction::DenseRank => Value::Int(group as i64 + 1),
            WindowFunction::PercentRank => Value::Float(self.groups[group] as f64 / (count - 1).max(1) as f64),
            WindowFunction::CumeDist => Value::Float(self.groups[group + 1] as f64 / count as f64),
            WindowFunction::Ntile => positive(0, SqlState::INVALID_ARGUMENT_FOR_NTILE_FUNCTION)?
                .map(|tiles| tile(at, count, tiles) as i64 + 1)
                .into(),
            WindowFunction::Shift(direction) => match operand(at, 1).unwrap_or(&Value::Int(1)) {
                Value::Int(rows) => {
                    first_of((at as i64 + rows * direction).try_into().ok()).or(operand(at, 2).cloned()).into()
                }
                _ => Value::Null,
            },
            WindowFunction::First => first_of(self.frame(at)?.next()).into(),
            WindowFunction::Last => first_of(self.frame(at)?.next_back()).into(),
            WindowFunction::Nth => match positive(1, SqlState::INVALID_ARGUMENT_FOR_NTH_VALUE_FUNCTION)? {
                Some(nth) => first_of(self.frame(at)?.nth(nth - 1)).into(),
                None => Value::Null,
            },
        })
    }

    fn group(&self, at: usize) -> usize {
        self.groups.partition_point(|start| *start <= at) - 1
    }

    fn frame(&self, at: usize) -> Result<Range<usize>> {
        let start = self.bound(&self.window.start, at, 0)?;
        Ok(start..self.bound(&self.window.end, at, 1)?.max(start))
    }

    /// Returns the row at which a frame begins if `past` is 0, or before which it ends if `past` is 1.
    fn bound(&self, bound: &FrameBound, at: usize, past: usize) -> Result<usize> {
        let (value, sign) = match bound {
            FrameBound::Unbounded => return Ok(self.rows.len() * past),
            FrameBound::Current if self.window.unit == FrameUnit::Rows => return Ok(at + past),
            FrameBound::Current => return Ok(self.groups[self.group(at) + past]),
            FrameBound::Preceding(expr) => (self.env.evaluate(expr, &self.rows[at].1)?, -1),
            FrameBound::Following(expr) => (self.env.evaluate(expr, &self.rows[at].1)?, 1),
        };
        let moved = |from: usize, last: usize| match value {
            Value::Int(offset @ 0..) => {
                Ok(((from + past) as i64).saturating_add(sign * offset).clamp(0, last as i64) as usize)
            }
            Value::Null => Err(Error::new(SqlState::NULL_VALUE_NOT_ALLOWED, "a frame offset must not be null")),
            _ => Err(Error::new(SqlState::INVALID_PRECEDING_OR_FOLLOWING_SIZE, "a frame offset must not be negative")),
        };
        Ok(match self.window.unit {
            FrameUnit::Rows => moved(at, self.rows.len())?,
            FrameUnit::Groups => self.groups[moved(self.group(at), self.groups.len() - 1)?],
            FrameUnit::Range => {
                let key = self.window.order[self.window.partition_keys];
                self.rows.partition_point(|row| (key.compare(&row.0[key.column], &value) as i64) < past as i64)
            }
        })
    }
}

/// Returns the tile of a row, from 0. The first tiles take the rows that are left over.
fn tile(at: usize, count: usize, tiles: usize) -> usize {
    let (size, larger) = (count / tiles, count % tiles);
    if at < larger * (size + 1) { at / (size + 1) } else { larger + (at - larger * (size + 1)) / size }
}
