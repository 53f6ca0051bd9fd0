//! Executes plans. Opening an operator returns an iterator that pulls from its inputs.

mod aggregate;
mod attempt;
mod columnar;
mod common;
pub(crate) mod context;
mod distance;
mod evaluate;
mod explain;
mod filter;
mod frame;
mod group_filters;
mod hash_table;
mod join;
mod locking;
mod partial;
mod point;
mod prefetch;
mod project;
mod pushdown;
mod scan;
mod search;
mod sort;
mod sorted;
mod subquery;
mod window;

use std::{
    collections::{HashMap, HashSet},
    iter,
    sync::Arc,
};

pub(crate) use context::{Context, Env, Reservation, lock};
use project::Projection;
pub(crate) use pushdown::Pushdown;

use crate::{
    Result, Row, Rows, Value, deeper,
    plan::{Invocation, Node, Plan},
};

/// The rows of an operator.
pub(crate) struct Stream {
    rows: Rows,
    /// Whether the rows are in the requested order.
    ordered: bool,
}

impl Env {
    /// Opens an operator. It fills slots of `seed`, which holds nulls, or the left row of a lateral join.
    pub fn open(&self, plan: &Plan, seed: &[Value], pushdown: Pushdown) -> Result<Stream> {
        self.context.step()?;
        let (env, wants_order) = (self.clone(), !pushdown.order.is_empty());
        let plain = |input: &Plan| self.open(input, seed, Pushdown::default());
        let mut stream = deeper(|| match &**plan {
            Node::Unit => Ok(Stream::new(iter::once(Ok(seed.to_vec())))),
            Node::Scan(table, columns) => self.scan(table, &pushdown.scan(table, columns)),
            Node::Values(rows) => {
                let rows = rows.clone();
                Ok(Stream::new((0..rows.len()).map(move |at| env.evaluate_all(&rows[at], &[]))))
            }
            Node::Functions(calls) => {
                let mut rows = self.functions(calls, seed)?;
                rows.ordered = calls[0].callee.has_order(&pushdown.order);
                Ok(rows)
            }
            Node::Working(table) => self.working(table, seed),
            Node::Nested(input, captured) => {
                self.with_outer(&self.evaluate_all(captured, seed)?).open(input, &[], pushdown)
            }
            Node::Common(common) => self.common(common, pushdown),
            Node::Place(input, places, present) => {
                let mut filled = seed.to_vec();
                present.iter().for_each(|slot| filled[*slot] = Value::Bool(true));
                Ok(self.place(self.open(input, seed, pushdown.through_place(places))?, places.clone(), filled))
            }
            Node::Join(join) => self.join(join, seed, &pushdown),
            Node::Search(search) => self.search(search, seed, pushdown),
            Node::Filter(input, conditions) => self.filter(input, conditions, seed, pushdown),
            Node::Aggregate(input, aggregation) => {
                self.aggregate(input, aggregation, seed, self.through_column_groups(plan, input, &pushdown)?)
            }
            Node::Window(input, windows) => {
                self.windows(self.open(input, seed, self.through_groups(plan, &pushdown))?, windows)
            }
            Node::Expand(input, calls) => {
                let calls = calls.clone();
                Ok(plain(input)?.expand(move |row| env.expand(&calls, row)))
            }
            Node::Project(input, width, outputs) => {
                let rows = self.open(input, &vec![Value::Null; *width], pushdown.through_project(outputs, self))?;
                let (rows, outputs) = (self.prefetching(rows, outputs), outputs.clone());
                let projection = Projection::new(outputs);
                Ok(rows.select(move |row| projection.apply(&env, row).map(Some)))
            }
            Node::Point(point) => self.point(point, pushdown),
            Node::Sort(input, order) => self.sort(input, order, &pushdown),
            Node::Distinct(input, columns) => {
                let below = self.through_column_groups(plan, input, &pushdown)?;
                match self.column_distinct(input, columns, &pushdown, &below)? {
                    Some(rows) => Ok(rows),
                    None => Ok(self.distinct(self.open(input, seed, below)?, columns.clone())),
                }
            }
            Node::Lock(input, locking) => self.lock_rows(input, locking, pushdown),
            Node::Limit(input, limit) => self.limit(input, limit),
            Node::Append(first, second) => {
                let (second, pushdown) = (second.clone(), pushdown.unordered());
                let first = self.open(first, &[], pushdown.clone())?;
                Ok(Stream::new(first.chain(
                    Stream::new(iter::once(Ok(Row::new()))).expand(move |_| env.open(&second, &[], pushdown.clone())),
                )))
            }
            Node::Intersect(first, second) => self.pair_off(plain(first)?, plain(second)?, |paired| paired),
            Node::Except(first, second) => self.pair_off(plain(first)?, plain(second)?, |paired| !paired),
            Node::Recursive(recursive) => self.recursive(recursive),
        })?;
        stream.ordered &= wants_order;
        Ok(stream)
    }

    fn place(&self, input: Stream, places: Arc<[(usize, usize)]>, seed: Row) -> Stream {
        let context = self.context.clone();
        input.select(move |mut row| {
            let mut placed = seed.clone();
            places.iter().for_each(|(column, slot)| placed[*slot] = std::mem::take(&mut row[*column]));
            context.step().map(|()| Some(placed))
        })
    }

    /// Zips the rows of set-returning functions. An exhausted function contributes nulls.
    fn side_by_side(
        &self,
        calls: &[Invocation],
        row: &[Value],
    ) -> Result<impl FnMut() -> Result<Option<Vec<Option<Row>>>> + use<>> {
        let start =
            |call: &Invocation| Ok(call.callee.rows(&self.evaluate_all(&call.args, row)?, &self.context)?.fuse());
        let (mut running, context) = (calls.iter().map(start).collect::<Result<Vec<_>>>()?, self.context.clone());
        Ok(move || {
            context.step()?;
            let rows = running.iter_mut().map(|rows| rows.next().transpose()).collect::<Result<Vec<_>>>()?;
            Ok(rows.iter().any(Option::is_some).then_some(rows))
        })
    }

    fn functions(&self, calls: &[Invocation], seed: &[Value]) -> Result<Stream> {
        let widths: Vec<usize> = calls.iter().map(|call| call.callee.columns.len()).collect();
        let (mut next, mut number) = (self.side_by_side(calls, seed)?, 0);
        Ok(Stream::from_fn(move || {
            number += 1;
            Ok(next()?.map(|rows| {
                let padded = |(row, width): (Option<Row>, &usize)| {
                    row.into_iter().flatten().chain(iter::repeat(Value::Null)).take(*width)
                };
                rows.into_iter().zip(&widths).flat_map(padded).chain([Value::Int(number)]).collect()
            }))
        }))
    }

    fn expand(&self, calls: &Arc<[Invocation]>, row: Row) -> Result<Stream> {
        let (mut next, calls) = (self.side_by_side(calls, &row)?, calls.clone());
        Ok(Stream::from_fn(move || {
            let Some(results) = next()? else { return Ok(None) };
            let mut row = row.clone();
            for (call, result) in calls.iter().zip(results) {
                row[call.slot] = match result {
                    Some(result) if result.len() > 1 => Value::record(call.callee.columns.clone(), result)?,
                    result => result.and_then(|mut result| result.pop()).into(),
                };
            }
            Ok(Some(row))
        }))
    }

    fn distinct(&self, input: Stream, columns: Arc<[usize]>) -> Stream {
        let (mut seen, mut memory) = (HashSet::new(), self.context.reserve());
        input.select(move |row| {
            let key: Row = columns.iter().map(|column| row[*column].clone()).collect();
            if seen.contains(&key) {
                return Ok(None);
            }
            memory.hold(&key)?;
            seen.insert(key);
            Ok(Some(row))
        })
    }

    fn pair_off(&self, first: Stream, second: Stream, keep: fn(bool) -> bool) -> Result<Stream> {
        let (mut counts, mut memory) = (HashMap::<Row, usize>::new(), self.context.reserve());
        for row in second {
            let row = row?;
            if !counts.contains_key(&row) {
                memory.hold(&row)?;
            }
            *counts.entry(row).or_default() += 1;
        }
        Ok(first.holding(memory).select(move |row| {
            let paired = counts.get_mut(&row).filter(|count| **count > 0).map(|count| *count -= 1).is_some();
            Ok(keep(paired).then_some(row))
        }))
    }
}

/// Returns the result of work that only makes a statement quicker, or `None` if a value or a limit has stopped it.
fn optional<T>(result: Result<T>) -> Result<Option<T>> {
    const CODES: [&str; 7] = ["0A", "21", "22", "3F", "42", "53200", "54"];
    match result {
        Err(error) if CODES.iter().any(|prefix| error.code.as_str().starts_with(prefix)) => Ok(None),
        result => result.map(Some),
    }
}

impl Stream {
    fn new(rows: impl Iterator<Item = Result<Row>> + Send + 'static) -> Self {
        Self { rows: Box::new(rows), ordered: false }
    }

    fn from_fn(mut next: impl FnMut() -> Result<Option<Row>> + Send + 'static) -> Self {
        Self::new(iter::from_fn(move || next().transpose()).fuse())
    }

    /// Changes or drops each row, and keeps their order.
    fn select(self, mut select: impl FnMut(Row) -> Result<Option<Row>> + Send + 'static) -> Self {
        Self {
            ordered: self.ordered,
            rows: Box::new(self.filter_map(move |row| row.and_then(&mut select).transpose())),
        }
    }

    /// Replaces each row with any number of rows, and keeps their order.
    fn expand(self, mut expand: impl FnMut(Row) -> Result<Stream> + Send + 'static) -> Self {
        let ordered = self.ordered;
        let rows = self
            .flat_map(move |row| row.and_then(&mut expand).unwrap_or_else(|error| Self::new(iter::once(Err(error)))));
        Self { ordered, rows: Box::new(rows) }
    }

    /// Keeps memory reserved for as long as the stream lives.
    fn holding(self, memory: Reservation) -> Self {
        self.select(move |row| {
            let _held = &memory;
            Ok(Some(row))
        })
    }
}

impl Iterator for Stream {
    type Item = Result<Row>;

    fn next(&mut self) -> Option<Result<Row>> {
        deeper(|| self.rows.next())
    }
}

impl Drop for Stream {
    /// Streams nest as deep as their plan.
    fn drop(&mut self) {
        deeper(|| self.rows = Box::new(iter::empty()));
    }
}
