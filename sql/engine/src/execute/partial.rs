//! Partial aggregation: the source groups the table that the aggregates read, before any join.
//!
//! It groups by all columns of that table that joins, conditions and keys use, so that those treat the rows of a group
//! alike. One row then stands for each group, and has the group's number in the slot of the grouping set.

use std::{collections::BTreeSet, sync::Arc};

use super::{Env, Pushdown, Reservation, aggregate::Group, columnar::Pipeline, optional};
use crate::{
    BatchOrder, GroupSummary, MEMORY_BYTES_MAX, Measure, Reads, Result, Summarized, Summary, Table, Value, deeper,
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
    plan: &'p Plan,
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
        let Some(used) = with_slots(&Slots::new(), &plan.keys) else { return Ok(None) };
        match Leaf::of(input) {
            // Without a join, the caller groups the columns itself.
            Some(leaf) => match self.summarize(&leaf, plan, &used)? {
                Summarized::Groups(found) => self.stand_in(found, &leaf, plan, &used).map(Some),
                Summarized::TooMany | Summarized::Unsupported => Ok(None),
            },
            None => self.replace_table(input, plan, &used),
        }
    }

    /// Descends only into inputs that would be read completely. The operators above `input` read the `used` slots.
    fn replace_table(&self, input: &Plan, plan: &Aggregation, used: &Slots) -> Result<Option<Partial>> {
        if let Some(leaf) = Leaf::of(input) {
            let found = match self.summarize(&leaf, plan, used)? {
                Summarized::Groups(found) => Some(found),
                Summarized::TooMany => None,
                Summarized::Unsupported => self.summarize_columns(&leaf, plan, used)?,
            };
            return found.map(|found| self.stand_in(found, &leaf, plan, used)).transpose();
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

    fn summarize(&self, leaf: &Leaf<'_>, plan: &Aggregation, used: &Slots) -> Result<Summarized> {
        let keys = used.iter().filter_map(|slot| leaf.column(*slot)).collect();
        let summary = leaf.summary(self, keys, &plan.aggregates);
        summary.map_or(Ok(Summarized::Unsupported), |summary| self.groups(leaf.table, summary))
    }

    /// Makes the groups that the source cannot, of expressions or under conditions, from its columns.
    fn summarize_columns(
        &self,
        leaf: &Leaf<'_>,
        plan: &Aggregation,
        used: &Slots,
    ) -> Result<Option<Vec<GroupSummary>>> {
        let is_measure = |aggregate: &Aggregate| {
            let body = aggregate.call.callee.body;
            matches!(body, Body::Aggregate(Fold::Count | Fold::Sum | Fold::Average | Fold::Least | Fold::Greatest))
                && !aggregate.distinct
                && aggregate.order.is_empty()
        };
        let operands = plan.aggregates.iter().flat_map(|aggregate| aggregate.call.args.iter().chain(&aggregate.filter));
        let read = with_slots(&Slots::new(), operands.chain(leaf.conditions.iter().copied().flatten()));
        if !plan.aggregates.iter().all(is_measure) || read.is_none_or(|read| leaf.own(&read).count() < read.len()) {
            return Ok(None);
        }
        let width = leaf.places.iter().map(|place| place.1 + 1).max().unwrap_or(0);
        let early = Aggregation::by(leaf.own(used), width, plan.aggregates.clone());
        let pipeline = Pipeline::of(self, leaf.plan, &early.empty_row(), Pushdown::default())
            .filter(|pipeline| !pipeline.has_key_in(&early.keys) && pipeline.order_for(&early) == BatchOrder::Any);
        let Some(pipeline) = pipeline else { return Ok(None) };
        let groups_max = self.useful_groups(leaf.table, plan.aggregates.len()).max(FEW_GROUPS);
        let Some(found) = self.group_batches(&pipeline, &early, groups_max)? else { return Ok(None) };
        let summary = |Group { mut row, states }: Group| {
            let measures = states.iter().zip(&plan.aggregates);
            let measures = measures.map(|(state, aggregate)| state.accumulator.summary(&aggregate.call.callee));
            Some(GroupSummary { keys: row.split_off(width + 1), measures: measures.collect::<Option<_>>()? })
        };
        Ok(found.groups.into_iter().map(summary).collect())
    }

    /// Replaces a table with one row for each of its groups.
    fn stand_in(&self, found: Vec<GroupSummary>, leaf: &Leaf<'_>, plan: &Aggregation, used: &Slots) -> Result<Partial> {
        let (mut rows, mut groups, mut memory) = (Vec::new(), Vec::new(), self.context.reserve());
        for (number, GroupSummary { keys, measures }) in (0..).zip(found) {
            let values = keys.iter().chain(measures.iter().map(|(_, value)| value));
            memory.grow(values.map(|value| size_of::<Expr>() + value.size()).sum())?;
            rows.push(keys.into_iter().chain([Value::Int(number)]).map(Expr::constant).collect());
            groups.push(measures);
        }
        let places = leaf.own(used).chain([plan.slot]).enumerate().collect();
        let input = Node::Place(Node::Values(rows.into()).plan(), places, None).plan();
        Ok(Partial { input, groups, _memory: memory })
    }

    fn groups(&self, table: &Table, mut summary: Summary) -> Result<Summarized> {
        loop {
            let mut memory = self.context.reserve();
            if optional(memory.grow(summary.groups_max * group_bytes(summary.measures.len())))?.is_none() {
                return Ok(Summarized::TooMany);
            }
            // Too many groups may show only at the end of the table.
            let answer = self.attempt(Reads::Needed, || match self.context.source.summarize(table, &summary)? {
                Summarized::TooMany => Ok(None),
                answer => Ok(Some(answer)),
            })?;
            if let Some(answer) = answer {
                return Ok(answer);
            }
            let useful = if summary.keys.is_empty() { 0 } else { self.useful_groups(table, summary.measures.len()) };
            if useful <= summary.groups_max {
                return Ok(Summarized::TooMany);
            }
            summary.groups_max = useful.min(GROWTH * summary.groups_max);
        }
    }

    /// Returns the most groups of a table that fit in memory and are worth making.
    fn useful_groups(&self, table: &Table, measures: usize) -> usize {
        let rows = self.context.source.estimate(table).unwrap_or(0);
        (GROUPS_BYTES_MAX / group_bytes(measures)).min(rows as usize / GROUP_ROWS_MIN)
    }
}

impl<'p> Leaf<'p> {
    fn of(whole: &'p Plan) -> Option<Leaf<'p>> {
        let (mut plan, mut conditions) = (whole, Vec::new());
        while let Node::Filter(input, own) = &**plan {
            conditions.push(&own[..]);
            plan = input;
        }
        let Node::Place(input, places, None) = &**plan else { return None };
        let Node::Scan(table, columns) = &**input else { return None };
        Some(Leaf { plan: whole, table, columns, places, conditions })
    }

    fn column(&self, slot: usize) -> Option<usize> {
        Some(self.columns[self.places.iter().find(|place| place.1 == slot)?.0])
    }

    /// Returns those of `slots` that it fills.
    fn own(&self, slots: &Slots) -> impl Iterator<Item = usize> {
        slots.iter().copied().filter(|slot| self.column(*slot).is_some())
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

fn group_bytes(measures: usize) -> usize {
    (1 + measures) * PART_BYTES
}

/// Returns `slots` and those that the expressions read, or `None` if one of these must be evaluated for each row.
fn with_slots<'e>(slots: &Slots, exprs: impl IntoIterator<Item = &'e Expr>) -> Option<Slots> {
    exprs.into_iter().try_fold(slots.clone(), |slots, expr| (!expr.is_volatile()).then(|| &slots | &expr.slots()))
}
