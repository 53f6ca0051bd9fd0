//! `GROUP BY` by hashing. Groups are returned in order of first appearance.

use std::collections::HashMap;

use super::{Env, Stream, sort::compare_rows};
use crate::{
    Result, Row, Value,
    function::Accumulator,
    plan::{Aggregate, Aggregation},
};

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
    pub(super) fn aggregate(&self, input: Stream, plan: &Aggregation, seed: &[Value]) -> Result<Stream> {
        let (mut groups, mut memory) = (Vec::new(), self.context.reserve());
        let mut positions = vec![HashMap::<Row, usize>::new(); plan.sets.len()];
        for row in input {
            let row = row?;
            let keys = self.evaluate_all(&plan.keys, &row)?;
            let operands =
                plan.aggregates.iter().map(|aggregate| self.operands(aggregate, &row)).collect::<Result<Vec<_>>>()?;
            for (number, (set, positions)) in plan.sets.iter().zip(&mut positions).enumerate() {
                let key: Row = set.iter().map(|at| keys[*at].clone()).collect();
                let at = positions.get(&key).copied().unwrap_or(groups.len());
                if at == groups.len() {
                    memory.grow(size_of::<Group>() + plan.aggregates.len() * size_of::<AggregateState>())?;
                    memory.hold(&key).and_then(|()| memory.hold(&row))?;
                    groups.push(Group::new(plan, number, &key, row.clone()));
                    positions.insert(key, at);
                }
                for ((aggregate, state), operands) in plan.aggregates.iter().zip(&mut groups[at].states).zip(&operands)
                {
                    let Some(operands) = operands else { continue };
                    if aggregate.distinct || !aggregate.order.is_empty() {
                        state.defer(aggregate, operands, &mut memory)?;
                    } else {
                        state.accumulator.add(&aggregate.call.callee, operands, &mut memory)?;
                    }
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

    /// Returns an aggregate's operands for a row, unless its `FILTER` excludes the row.
    pub(super) fn operands(&self, aggregate: &Aggregate, row: &[Value]) -> Result<Option<Row>> {
        self.holds(&aggregate.filter, row)?.then(|| self.evaluate_all(&aggregate.call.args, row)).transpose()
    }
}

impl Group {
    fn new(plan: &Aggregation, set: usize, key: &[Value], mut row: Row) -> Self {
        row[plan.slot] = Value::Int(set as i64);
        plan.sets[set].iter().zip(key).for_each(|(at, value)| row[plan.slot + 1 + at] = value.clone());
        Self { row, states: plan.aggregates.iter().map(|_| AggregateState::default()).collect() }
    }
}

impl AggregateState {
    /// Buffers operands. For `DISTINCT`, those already in the sorted part use no extra memory.
    fn defer(&mut self, aggregate: &Aggregate, operands: &Row, memory: &mut super::Reservation) -> Result<()> {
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
