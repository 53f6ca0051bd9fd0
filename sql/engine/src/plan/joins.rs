//! Turns `FROM` and `WHERE` into joins: pushes each condition down as far as possible, and chooses each join's method.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use super::{Expr, Join, JoinKind, JoinMethod, Node, Op, Plan};
use crate::{Comparison, Table, deeper};

/// The assumed row count of a relation without statistics.
const ROWS_UNKNOWN: u64 = 100_000;
/// A lookup by key costs about as much as scanning this many rows.
const LOOKUP_ROWS: u64 = 4;
/// Up to this many keys are always looked up: a prepared query may have been planned when the table was empty.
const LOOKUPS_MIN: u64 = 200;

type Slots = BTreeSet<usize>;

/// `FROM` as it was written.
pub(crate) enum From {
    /// A relation, and which of the scope's fields are its columns. The last is true in each of its rows.
    Leaf(Leaf, Range<usize>),
    Inner(Vec<From>, Vec<Expr>),
    Outer(JoinKind, Box<[From; 2]>, Vec<Expr>),
}

pub(crate) enum Leaf {
    Table(Arc<Table>),
    /// Any other relation, and the slots of its neighbours that it reads.
    Computed(Plan, Slots),
}

/// A planned part of `FROM`.
struct Part {
    plan: Plan,
    slots: Slots,
    /// The slots of other parts that must be filled before it runs.
    needs: Slots,
    /// The slots that support an index lookup.
    indexed: Slots,
    rows: u64,
    /// Whether a condition on an indexed column narrows it.
    narrowed: bool,
}

/// Plans `from` under `conditions`. `fields` has the slot of each field that is used. `first` is the slot by which the
/// rows should be ordered, if only the first rows are needed.
pub(crate) fn plan_joins(from: From, conditions: Vec<Expr>, fields: &[Option<usize>], first: Option<usize>) -> Plan {
    let (volatile, conditions): (Vec<_>, _) = conditions.into_iter().partition(Expr::is_volatile);
    Planner { fields, first }.part(from, conditions).plan.filtered(volatile)
}

struct Planner<'a> {
    fields: &'a [Option<usize>],
    first: Option<usize>,
}

impl Planner<'_> {
    fn part(&self, from: From, mut conditions: Vec<Expr>) -> Part {
        deeper(|| match from {
            From::Leaf(leaf, fields) => self.leaf(leaf, fields, conditions),
            From::Inner(mut pending, on) => {
                conditions.extend(on);
                let mut items = Vec::new();
                while let Some(item) = pending.pop() {
                    if let From::Inner(inner, on) = item {
                        pending.extend(inner);
                        conditions.splice(0..0, on);
                    } else {
                        items.insert(0, item);
                    }
                }
                self.inner(items, conditions)
            }
            From::Outer(kind, sides, mut on) => {
                let [left, right] = *sides;
                let (mut of_left, mut of_right) = (Vec::new(), Vec::new());
                if kind == JoinKind::Left {
                    of_left = take_within(&mut conditions, &self.slots(&left));
                    of_right = take_within(&mut on, &self.slots(&right));
                }
                let joined = join(self.part(left, of_left), self.part(right, of_right), kind, on);
                Part { plan: joined.plan.filtered(conditions), ..joined }
            }
        })
    }

    fn leaf(&self, leaf: Leaf, fields: Range<usize>, conditions: Vec<Expr>) -> Part {
        let present = self.fields[fields.end - 1];
        let used = self.fields[fields.start..fields.end - 1]
            .iter()
            .enumerate()
            .filter_map(|(column, slot)| Some((column, (*slot)?)));
        let mut places: Vec<(usize, usize)> = used.collect();
        let (input, needs, indexed, rows) = match leaf {
            Leaf::Computed(plan, needs) => (plan, needs, Slots::new(), None),
            Leaf::Table(table) => {
                let indexed =
                    places.iter().filter(|place| table.indexed.contains(&place.0)).map(|place| place.1).collect();
                let columns =
                    places.iter_mut().enumerate().map(|(at, place)| std::mem::replace(&mut place.0, at)).collect();
                (Node::Scan(table.clone(), columns).plan(), Slots::new(), indexed, table.rows)
            }
        };
        let (mut rows, mut narrowed) = (rows.unwrap_or(ROWS_UNKNOWN), false);
        for condition in &conditions {
            let equal = matches!(condition.op, Op::Compare(Comparison::Equal) | Op::In(_) | Op::Quantified(_));
            let by_index = condition.args.iter().any(|arg| arg.as_slot().is_some_and(|slot| indexed.contains(&slot)));
            rows /= if equal && by_index {
                1000
            } else if equal {
                10
            } else {
                2
            };
            narrowed |= equal && by_index;
        }
        let slots = places.iter().map(|place| place.1).chain(present).collect();
        Part {
            plan: Node::Place(input, places.into(), present).plan().filtered(conditions),
            slots,
            needs,
            indexed,
            rows,
            narrowed,
        }
    }

    /// Joins greedily. The first part is streamed; each further one is looked up or hashed.
    fn inner(&self, items: Vec<From>, mut conditions: Vec<Expr>) -> Part {
        let fixed: Vec<Expr> = conditions.extract_if(.., |condition| condition.is_fixed()).collect();
        let plan = |item: From| {
            let own = take_within(&mut conditions, &self.slots(&item));
            self.part(item, own)
        };
        let mut parts: Vec<Part> = items.into_iter().map(plan).collect();
        let all: Slots = parts.iter().flat_map(|part| part.slots.iter().copied()).collect();
        let is_ready = |part: &Part, filled: &Slots| part.needs.intersection(&all).all(|slot| filled.contains(slot));
        let rank = |part: &Part| match part.narrowed {
            true => (0, part.rows),
            false if self.first.is_some_and(|slot| part.indexed.contains(&slot)) => (1, 0),
            false if conditions.is_empty() => (2, 0),
            // A subquery is usually the smaller side, and does not support lookups.
            false if part.indexed.is_empty() && part.rows == ROWS_UNKNOWN => (3, 0),
            false => (4, u64::MAX - part.rows),
        };
        let start =
            (0..parts.len()).filter(|at| is_ready(&parts[*at], &Slots::new())).min_by_key(|at| rank(&parts[*at]));
        let mut joined = start.map_or_else(Part::unit, |at| parts.remove(at));
        while !parts.is_empty() {
            let reads: Vec<Slots> = conditions.iter().map(Expr::slots).collect();
            let is_linked = |part: &Part| {
                let within =
                    |slots: &Slots| slots.iter().all(|slot| joined.slots.contains(slot) || part.slots.contains(slot));
                !part.needs.is_empty() || reads.iter().any(|slots| !slots.is_disjoint(&part.slots) && within(slots))
            };
            let ready = (0..parts.len()).filter(|at| is_ready(&parts[*at], &joined.slots));
            let next =
                parts.remove(ready.min_by_key(|at| (!is_linked(&parts[*at]), !parts[*at].narrowed)).unwrap_or(0));
            let on = take_within(&mut conditions, &(&joined.slots | &next.slots));
            joined = join(joined, next, JoinKind::Inner, on);
        }
        Part { plan: joined.plan.filtered(conditions).filtered(fixed), ..joined }
    }

    fn slots(&self, from: &From) -> Slots {
        let (mut pending, mut slots) = (vec![from], Slots::new());
        while let Some(from) = pending.pop() {
            match from {
                From::Leaf(_, fields) => slots.extend(self.fields[fields.clone()].iter().flatten()),
                From::Inner(items, _) => pending.extend(items),
                From::Outer(_, sides, _) => pending.extend(sides.iter()),
            }
        }
        slots
    }
}

impl Part {
    fn unit() -> Self {
        let none = Slots::new;
        Self { plan: Node::Unit.plan(), slots: none(), needs: none(), indexed: none(), rows: 1, narrowed: false }
    }
}

/// Removes and returns the conditions that read only these slots.
fn take_within(conditions: &mut Vec<Expr>, slots: &Slots) -> Vec<Expr> {
    conditions.extract_if(.., |condition| condition.slots().is_subset(slots) && !condition.is_volatile()).collect()
}

fn join(left: Part, right: Part, kind: JoinKind, on: Vec<Expr>) -> Part {
    let lateral = !right.needs.is_disjoint(&left.slots);
    let (mut left_keys, mut right_keys, mut conditions) = (Vec::new(), Vec::new(), Vec::new());
    for mut condition in on {
        let reads = |at: usize, part: &Part| {
            !condition.args[at].is_fixed() && condition.args[at].slots().is_subset(&part.slots)
        };
        let equates = condition.op == Op::Compare(Comparison::Equal) && condition.args.len() == 2;
        match (0..2).find(|at| equates && !lateral && reads(*at, &left) && reads(1 - at, &right)) {
            Some(at) if !condition.is_volatile() => {
                left_keys.push(condition.args.remove(at));
                right_keys.append(&mut condition.args);
            }
            _ => conditions.push(condition),
        }
    }
    let indexed = right_keys.iter().enumerate().find_map(|(key, expr)| {
        Some((key, expr.as_slot().filter(|slot| right.indexed.contains(slot) && kind != JoinKind::Full)?))
    });
    let method = match indexed {
        _ if lateral => JoinMethod::Lateral,
        Some((key, slot)) => JoinMethod::Index { key, slot, keys_max: (right.rows / LOOKUP_ROWS).max(LOOKUPS_MIN) },
        None => JoinMethod::Hash,
    };
    let (slots, filled) = (&left.slots | &right.slots, right.slots.into_iter().collect());
    let join =
        Join { left: left.plan, right: right.plan, kind, slots: filled, left_keys, right_keys, conditions, method };
    Part {
        plan: Node::Join(Arc::new(join)).plan(),
        needs: &(&left.needs | &right.needs) - &slots,
        slots,
        indexed: if kind == JoinKind::Full { Slots::new() } else { left.indexed },
        ..left
    }
}
