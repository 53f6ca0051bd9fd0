//! `ORDER BY` and `LIMIT`. A sort under a limit holds little more than the rows that it will return.

use std::cmp::Ordering;

use super::{Env, Pushdown, Stream, distance::FirstKey};
use crate::{
    Ascent, Error, Order, Result, Row, SqlState, Value,
    plan::{Expr, Limit, Plan},
};

/// How many rows beyond twice its limit a sort gathers before it drops the surplus.
const SURPLUS_ROWS: usize = 256;

impl Env {
    pub(super) fn sort(&self, input: &Plan, order: &[Order], pushdown: &Pushdown) -> Result<Stream> {
        let pushdown = pushdown.through_sort(order);
        let limit = pushdown.limit.map_or(usize::MAX, |limit| limit as usize);
        let ascent = if let Some(FirstKey::Column(_, demand)) = &pushdown.first_key {
            Some(demand.ascent.clone())
        } else {
            None
        };
        let mut input = self.open(input, &[], pushdown)?;
        if std::mem::take(&mut input.ordered) {
            return Ok(input);
        }
        if let Some(ascent) = ascent.filter(Ascent::holds) {
            input = leading(input, order, limit, ascent);
        }
        self.sort_rows(input, order, limit)
    }

    /// Returns at least the first `limit` rows in that order.
    pub(super) fn sort_rows(&self, input: Stream, order: &[Order], limit: usize) -> Result<Stream> {
        let (mut rows, mut memory) = (Vec::<Row>::new(), self.context.reserve());
        for row in input {
            let row = row?;
            memory.hold(&row)?;
            rows.push(row);
            if rows.len() > limit.saturating_mul(2).saturating_add(SURPLUS_ROWS) {
                rows.sort_by(|left, right| compare_rows(order, left, right));
                rows.truncate(limit);
                memory.release();
                rows.iter().try_for_each(|row| memory.hold(row))?;
            }
        }
        rows.sort_by(|left, right| compare_rows(order, left, right));
        Ok(Stream::new(rows.into_iter().map(Ok)).holding(memory))
    }

    pub(super) fn limit(&self, input: &Plan, limit: &Limit) -> Result<Stream> {
        let (mut count, mut offset, pushdown) = self.bounds(limit)?;
        if count == Some(0) {
            return Ok(Stream::new(std::iter::empty()));
        }
        let (mut input, ties, mut last) = (self.open(input, &[], pushdown)?, limit.ties.clone(), Row::new());
        Ok(Stream::from_fn(move || {
            while offset > 0 && input.next().transpose()?.is_some() {
                offset -= 1;
            }
            match (&mut count, &ties) {
                (Some(0), None) => Ok(None),
                (Some(0), Some(columns)) => {
                    Ok(input.next().transpose()?.filter(|row| columns.iter().all(|at| row.get(*at) == last.get(*at))))
                }
                (count, _) => {
                    let row = input.next().transpose()?;
                    *count = count.map(|count| count - 1);
                    if *count == Some(0) && ties.is_some() {
                        last = row.clone().unwrap_or_default();
                    }
                    Ok(row)
                }
            }
        }))
    }

    /// Returns the count and offset of a limit, and the pushdown for its input.
    pub(super) fn bounds(&self, limit: &Limit) -> Result<(Option<u64>, u64, Pushdown)> {
        let number =
            |expr: &Option<Expr>, clause, code| match expr.as_ref().map(|expr| self.evaluate(expr, &[])).transpose()? {
                Some(Value::Int(..0)) => Err(Error::new(code, format!("{clause} must not be negative"))),
                Some(Value::Int(number)) => Ok(Some(number as u64)),
                _ => Ok(None),
            };
        let (offset, count) = (
            number(&limit.offset, "OFFSET", SqlState::INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE)?.unwrap_or(0),
            number(&limit.count, "LIMIT", SqlState::INVALID_ROW_COUNT_IN_LIMIT_CLAUSE)?,
        );
        let needed = count.filter(|_| limit.ties.is_none()).map(|count| count + offset);
        Ok((count, offset, Pushdown { limit: needed, ..Pushdown::default() }))
    }
}

/// Ends rows that come in the order of the first key, as soon as no later one can be among the first `limit`.
fn leading(mut input: Stream, order: &[Order], limit: usize, ascent: Ascent) -> Stream {
    let (key, has_more_keys) = (order[0], order.len() > 1);
    let (mut count, mut last) = (0, Value::Null);
    Stream::from_fn(move || {
        if count >= limit && !has_more_keys && ascent.holds() {
            return Ok(None);
        }
        let Some(row) = input.next().transpose()? else { return Ok(None) };
        count += 1;
        if count == limit {
            last = row[key.column].clone();
        }
        Ok((count <= limit || !ascent.holds() || row[key.column] == last).then_some(row))
    })
}

pub(super) fn compare_rows(order: &[Order], left: &[Value], right: &[Value]) -> Ordering {
    let mut orderings = order.iter().map(|key| key.compare(&left[key.column], &right[key.column]));
    orderings.find(|ordering| ordering.is_ne()).unwrap_or(Ordering::Equal)
}
