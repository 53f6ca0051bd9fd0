//! `GROUP BY` by hashing. Groups are returned in order of first appearance.

use std::collections::HashMap;

use super::{Env, Pushdown, Reservation, Stream, optional, sort::compare_rows};
use crate::{
    Order, Result, Row, Value,
    function::{Accumulator, Body, Fold},
    plan::{Aggregate, Aggregation, Expr, Node, Plan, equated},
};

/// The most scans with which `min` and `max` replace one.
const EXTREMES_MAX: usize = 8;

struct Group {
    row: Row,
    states: Vec<AggregateState>,
}

#[derive(Default)]
struct AggregateState {
    accumulator: Accumulator,
    /// The operands of an aggregate with `ORDER BY` or `DISTINCT`, which must be sorted first.
    pending: Vec<Row>,
    /// The length of `pending` after the last deduplication.
    distinct: usize,
}

impl Env {
    pub(super) fn aggregate(&self, input: &Plan, plan: &Aggregation, seed: &[Value]) -> Result<Stream> {
        let (mut groups, mut memory) = (Vec::<Group>::new(), self.context.reserve());
        let mut positions = vec![HashMap::<Row, usize>::new(); plan.sets.len()];
        let (mut keys, mut key, mut operands, mut own) = (Row::new(), Row::new(), Row::new(), Vec::new());
        let partial = if extremes(input, plan).is_none() { self.partial(input, plan)? } else { None };
        let mut rows = self.aggregated_rows(partial.as_ref().map_or(input, |partial| &partial.input), plan, seed)?;
        rows = plan.aggregates.iter().fold(rows, |rows, aggregate| self.prefetching(rows, &aggregate.call.args));
        for row in rows {
            let row = row?;
            self.evaluate_into(&plan.keys, &row, &mut keys)?;
            own.clear();
            for (number, (set, positions)) in plan.sets.iter().zip(&mut positions).enumerate() {
                key.clear();
                key.extend(set.iter().map(|at| keys[*at].clone()));
                let at = positions.get(&key).copied().unwrap_or(groups.len());
                if at == groups.len() {
                    memory.grow(size_of::<Group>() + plan.aggregates.len() * size_of::<AggregateState>())?;
                    memory.hold(&key).and_then(|()| memory.hold(&row))?;
                    groups.push(Group::new(plan, number, &key, row.clone()));
                    positions.insert(key.clone(), at);
                }
                own.push(at);
            }
            let measures = partial.as_ref().and_then(|partial| partial.measures(&row[plan.slot]));
            for (number, aggregate) in plan.aggregates.iter().enumerate() {
                if let Some(measures) = measures {
                    for at in &own {
                        let accumulator = &mut groups[*at].states[number].accumulator;
                        accumulator.add_summary(&aggregate.call.callee, &measures[number], &mut memory)?;
                    }
                } else if self.holds(&aggregate.filter, &row)? {
                    self.evaluate_into(&aggregate.call.args, &row, &mut operands)?;
                    own.iter().try_for_each(|at| groups[*at].states[number].add(aggregate, &operands, &mut memory))?;
                }
            }
        }
        // An empty grouping set produces a group even if there are no rows.
        let missing = (0..plan.sets.len()).filter(|set| plan.sets[*set].is_empty() && positions[*set].is_empty());
        groups.extend(missing.map(|set| Group::new(plan, set, &[], seed.to_vec())));
        let rows = groups.into_iter().map(|Group { mut row, states }| {
            self.context.step()?;
            for (aggregate, mut state) in plan.aggregates.iter().zip(states) {
                let (callee, mut scratch) = (&aggregate.call.callee, self.context.reserve());
                state.sort(aggregate);
                for operands in state.pending {
                    state.accumulator.add(callee, &operands[..callee.types.len()], &mut scratch)?;
                }
                row[aggregate.call.slot] = state.accumulator.finish(callee, &self.context)?;
            }
            Ok(row)
        });
        Ok(Stream::new(rows.collect::<Result<Vec<Row>>>()?.into_iter().map(Ok)).holding(memory))
    }

    /// Returns all rows of `input`, or only those with the least and greatest values if nothing else is asked for.
    fn aggregated_rows(&self, input: &Plan, plan: &Aggregation, seed: &[Value]) -> Result<Stream> {
        let Some(ends) = extremes(input, plan) else { return self.open(input, seed, Pushdown::default()) };
        let mut rows = Stream::new(std::iter::empty());
        for pushdown in ends {
            // A source may refuse an order for which it has no index.
            let Some(found) = optional(self.open(input, seed, pushdown))? else {
                return self.open(input, seed, Pushdown::default());
            };
            let count = if found.ordered { 1 } else { usize::MAX };
            rows = Stream::new(rows.chain(found.take(count)));
        }
        Ok(rows)
    }

    /// Returns an aggregate's operands for a row, unless its `FILTER` excludes the row.
    pub(super) fn operands(&self, aggregate: &Aggregate, row: &[Value]) -> Result<Option<Row>> {
        self.holds(&aggregate.filter, row)?.then(|| self.evaluate_all(&aggregate.call.args, row)).transpose()
    }
}

/// If all aggregates are `min` or `max` of columns of one table, returns the request for the first row of each.
pub(super) fn extremes(input: &Plan, plan: &Aggregation) -> Option<Vec<Pushdown>> {
    let (mut node, mut fixed) = (input, Vec::new());
    let (table, columns, places) = loop {
        node = match &**node {
            Node::Filter(input, conditions) if !conditions.iter().any(Expr::is_volatile) => {
                fixed.extend(conditions.iter().filter_map(equated).map(|(slot, _)| slot));
                input
            }
            Node::Search(search) => &search.input,
            Node::Place(input, places, _) => match &**input {
                Node::Scan(table, columns) => break (table, columns, places),
                _ => return None,
            },
            _ => return None,
        };
    };
    let is_fixed = |column: &&usize| places.iter().any(|(at, slot)| columns[*at] == **column && fixed.contains(slot));
    let is_indexed = |column: usize| {
        let mut firsts = table.indexes.iter().filter_map(|index| index.columns.iter().find(|it| !is_fixed(it)));
        table.indexed.contains(&column) || firsts.any(|first| *first == column)
    };
    let request = |aggregate: &Aggregate| {
        let descending = match aggregate.call.callee.body {
            Body::Aggregate(Fold::Least) => false,
            Body::Aggregate(Fold::Greatest) => true,
            _ => return None,
        };
        let slot = aggregate.call.args[0].as_slot().filter(|_| aggregate.filter.is_none())?;
        let column = columns[places.iter().find(|place| place.1 == slot)?.0];
        // Without an index, each request reads the whole table.
        (plan.aggregates.len() == 1 || is_indexed(column)).then(|| Pushdown {
            filters: Vec::new(),
            order: vec![Order { column: slot, descending, nulls_first: false }],
            nearest: None,
            limit: Some(1),
        })
    };
    let is_whole = plan.keys.is_empty() && (1..=EXTREMES_MAX).contains(&plan.aggregates.len());
    is_whole.then(|| plan.aggregates.iter().map(request).collect()).flatten()
}

impl Group {
    fn new(plan: &Aggregation, set: usize, key: &[Value], mut row: Row) -> Self {
        row[plan.slot] = Value::Int(set as i64);
        plan.sets[set].iter().zip(key).for_each(|(at, value)| row[plan.slot + 1 + at] = value.clone());
        Self { row, states: plan.aggregates.iter().map(|_| AggregateState::default()).collect() }
    }
}

impl AggregateState {
    fn add(&mut self, aggregate: &Aggregate, operands: &Row, memory: &mut Reservation) -> Result<()> {
        if aggregate.distinct || !aggregate.order.is_empty() {
            self.defer(aggregate, operands, memory)
        } else {
            self.accumulator.add(&aggregate.call.callee, operands, memory)
        }
    }

    /// Buffers operands. For `DISTINCT`, those already in the sorted part use no extra memory.
    fn defer(&mut self, aggregate: &Aggregate, operands: &Row, memory: &mut Reservation) -> Result<()> {
        if self.pending[..self.distinct].binary_search(operands).is_ok() {
            return Ok(());
        }
        self.pending.push(operands.clone());
        if aggregate.distinct && self.pending.len() > 2 * self.distinct {
            self.drop_repeats();
        }
        memory.hold(operands)
    }

    fn drop_repeats(&mut self) {
        self.pending.sort();
        self.pending.dedup();
        self.distinct = self.pending.len();
    }

    fn sort(&mut self, aggregate: &Aggregate) {
        if aggregate.distinct {
            self.drop_repeats();
        }
        self.pending.sort_by(|left, right| compare_rows(&aggregate.order, left, right));
    }
}
