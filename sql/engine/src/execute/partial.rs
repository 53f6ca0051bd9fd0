//! Partial aggregation: the source groups the table that the aggregates read, before any join.
//!
//! It groups by all columns of that table that joins, conditions and keys use, so that those treat the rows of a group
//! alike. One row then stands for each group, and has the group's number in the slot of the grouping set.

use std::{collections::BTreeSet, sync::Arc};

use super::{Env, Pushdown, Reservation, optional};
use crate::{
    GroupSummary, MEMORY_BYTES_MAX, Measure, Result, Summarized, Summary, Table, Value, deeper,
    function::{Body, Fold},
    plan::{Aggregate, Aggregation, Expr, Join, JoinKind, JoinMethod, Node, Plan},
};

/// The groups of the first attempt, which needs little memory, and the factor by which each further one allows more.
const FEW_GROUPS: usize = 256;
const GROWTH: usize = 64;
/// Leaves some of a statement's memory to its other operators.
const GROUPS_BYTES_MAX: usize = MEMORY_BYTES_MAX / 8 * 7;
/// With smaller groups, making them costs more than it saves.
const GROUP_ROWS_MIN: usize = 4;
/// An estimate of what the source holds for the keys of a group, and for each of its measures.
const PART_BYTES: usize = 768;

type Slots = BTreeSet<usize>;

/// The input of an aggregation, in which groups have replaced a table.
pub(super) struct Partial {
    pub input: Plan,
    groups: Vec<Vec<(i64, Value)>>,
    _memory: Reservation,
}

/// A scan of a table with the conditions on it.
struct Leaf<'p> {
    table: &'p Table,
    columns: &'p [usize],
    places: &'p [(usize, usize)],
    conditions: Vec<&'p [Expr]>,
}

impl Partial {
    /// Returns the measures of the group with this number; `None` for a row that an outer join has padded.
    pub fn measures(&self, number: &Value) -> Option<&[(i64, Value)]> {
        if let Value::Int(number) = number { Some(&self.groups[*number as usize]) } else { None }
    }

    fn below(self, parent: impl FnOnce(Plan) -> Node) -> Partial {
        Partial { input: parent(self.input).plan(), ..self }
    }
}

impl Env {
    pub(super) fn partial(&self, input: &Plan, plan: &Aggregation) -> Result<Option<Partial>> {
        with_slots(&Slots::new(), &plan.keys).map_or(Ok(None), |used| self.replace_table(input, plan, &used))
    }

    /// Descends only into inputs that would be read completely. The operators above `input` read the `used` slots.
    fn replace_table(&self, input: &Plan, plan: &Aggregation, used: &Slots) -> Result<Option<Partial>> {
        if let Some(leaf) = Leaf::of(input) {
            return self.summarize(&leaf, plan, used);
        }
        deeper(|| match &**input {
            Node::Filter(input, conditions) if !conditions.iter().any(Expr::is_fixed) => {
                let Some(used) = with_slots(used, conditions.iter()) else { return Ok(None) };
                let partial = self.replace_table(input, plan, &used)?;
                Ok(partial.map(|partial| partial.below(|input| Node::Filter(input, conditions.clone()))))
            }
            Node::Join(join) if join.method != JoinMethod::Lateral && join.kind != JoinKind::Full => {
                let read = join.left_keys.iter().chain(&join.right_keys).chain(&join.conditions);
                let Some(used) = with_slots(used, read) else { return Ok(None) };
                if let Some(partial) = self.replace_table(&join.left, plan, &used)? {
                    return Ok(Some(partial.below(|left| Node::Join(Arc::new(Join { left, ..Join::clone(join) })))));
                }
                let partial =
                    if join.method == JoinMethod::Hash { self.replace_table(&join.right, plan, &used)? } else { None };
                let slots = [&join.slots[..], &[plan.slot]].concat();
                Ok(partial.map(|it| it.below(|right| Node::Join(Arc::new(Join { right, slots, ..Join::clone(join) })))))
            }
            _ => Ok(None),
        })
    }

    fn summarize(&self, leaf: &Leaf<'_>, plan: &Aggregation, used: &Slots) -> Result<Option<Partial>> {
        let (slots, keys): (Vec<_>, Vec<_>) = used.iter().filter_map(|slot| Some((*slot, leaf.column(*slot)?))).unzip();
        let Some(summary) = leaf.summary(self, keys, &plan.aggregates) else { return Ok(None) };
        let Some(found) = self.groups(leaf.table, summary)? else { return Ok(None) };
        let (mut rows, mut groups, mut memory) = (Vec::new(), Vec::new(), self.context.reserve());
        for (number, GroupSummary { keys, measures }) in (0..).zip(found) {
            let values = keys.iter().chain(measures.iter().map(|(_, value)| value));
            memory.grow(values.map(|value| size_of::<Expr>() + value.size()).sum())?;
            rows.push(keys.into_iter().chain([Value::Int(number)]).map(Expr::constant).collect());
            groups.push(measures);
        }
        let places = slots.into_iter().chain([plan.slot]).enumerate().collect();
        let input = Node::Place(Node::Values(rows.into()).plan(), places, None).plan();
        Ok(Some(Partial { input, groups, _memory: memory }))
    }

    fn groups(&self, table: &Table, mut summary: Summary) -> Result<Option<Vec<GroupSummary>>> {
        let (source, group_bytes) = (&self.context.source, (1 + summary.measures.len()) * PART_BYTES);
        loop {
            let mut memory = self.context.reserve();
            if optional(memory.grow(summary.groups_max * group_bytes))?.is_none() {
                return Ok(None);
            }
            let rows = match source.summarize(table, &summary)? {
                Summarized::Groups(groups) => return Ok(Some(groups)),
                Summarized::TooMany if !summary.keys.is_empty() => source.estimate(table).unwrap_or(0),
                Summarized::TooMany | Summarized::Unsupported => return Ok(None),
            };
            let useful = (GROUPS_BYTES_MAX / group_bytes).min(rows as usize / GROUP_ROWS_MIN);
            if useful <= summary.groups_max {
                return Ok(None);
            }
            summary.groups_max = useful.min(GROWTH * summary.groups_max);
        }
    }
}

impl<'p> Leaf<'p> {
    fn of(mut plan: &'p Plan) -> Option<Leaf<'p>> {
        let mut conditions = Vec::new();
        while let Node::Filter(input, own) = &**plan {
            conditions.push(&own[..]);
            plan = input;
        }
        let Node::Place(input, places, None) = &**plan else { return None };
        let Node::Scan(table, columns) = &**input else { return None };
        Some(Leaf { table, columns, places, conditions })
    }

    fn column(&self, slot: usize) -> Option<usize> {
        Some(self.columns[self.places.iter().find(|place| place.1 == slot)?.0])
    }

    fn summary(&self, env: &Env, keys: Vec<usize>, aggregates: &[Aggregate]) -> Option<Summary> {
        // Groups of one row gain nothing, and the query may show their other columns.
        if !self.table.key.is_empty() && self.table.key.iter().all(|column| keys.contains(column)) {
            return None;
        }
        let measures = aggregates.iter().map(|aggregate| self.measure(aggregate)).collect::<Option<_>>()?;
        // A limit is pushed down only with filters that are exact.
        let mut pushdown = Pushdown { limit: Some(u64::MAX), ..Pushdown::default() };
        for conditions in &self.conditions {
            pushdown = pushdown.through_filter(conditions, env).filter(|pushdown| pushdown.limit.is_some())?;
        }
        let scan = pushdown.through_place(self.places).scan(self.table, self.columns);
        let groups_max = if keys.is_empty() { 1 } else { FEW_GROUPS };
        scan.limit.map(|_| Summary { filter: scan.filter, keys, measures, groups_max })
    }

    fn measure(&self, aggregate: &Aggregate) -> Option<Measure> {
        let is_plain = !aggregate.distinct && aggregate.order.is_empty() && aggregate.filter.is_none();
        let (Body::Aggregate(fold), true) = (&aggregate.call.callee.body, is_plain) else { return None };
        let args = &aggregate.call.args;
        let column = || self.column(args.first()?.as_slot()?);
        Some(match fold {
            Fold::Count if args.iter().all(|arg| arg.as_constant().is_some_and(|it| !it.is_null())) => Measure::Rows,
            Fold::Count => Measure::Count(column()?),
            Fold::Sum | Fold::Average => Measure::Sum(column()?),
            Fold::Least => Measure::Least(column()?),
            Fold::Greatest => Measure::Greatest(column()?),
            Fold::Bits | Fold::Spread | Fold::Rows(_) => return None,
        })
    }
}

/// Returns `slots` and those that the expressions read, or `None` if one of these must be evaluated for each row.
fn with_slots<'e>(slots: &Slots, exprs: impl IntoIterator<Item = &'e Expr>) -> Option<Slots> {
    exprs.into_iter().try_fold(slots.clone(), |slots, expr| (!expr.is_volatile()).then(|| &slots | &expr.slots()))
}
