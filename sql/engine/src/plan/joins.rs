//! Turns `FROM` and `WHERE` into joins, and places each condition: as early as possible, unless it runs a subquery for
//! each row.

use std::{ops::Range, sync::Arc};

use super::{
    Expr, JoinKind, Node, Plan, Slots,
    composite::Composite,
    condition::{Access, access, implied, normalize},
    order::{Graph, Step, bit},
    part::Part,
    search::Term,
};
use crate::{DataSource, Table, deeper};

/// The assumed row count of a table without statistics.
const ROWS_UNKNOWN: u64 = 100_000;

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

/// What is known about the `SELECT` whose `FROM` is planned.
pub(crate) struct Planner<'a> {
    /// The source of the sizes of tables, unless the statement reads only one.
    pub sizes: Option<&'a dyn DataSource>,
    /// The slot of each field that is used.
    pub fields: Vec<Option<usize>>,
    /// The slot by which the rows should be ordered, if only the first rows are needed.
    pub first: Option<usize>,
    /// The same, if they should be ordered by the distance of its positions.
    pub measured: Option<usize>,
    /// Whether a computed relation may call a volatile function.
    pub is_volatile: bool,
    /// Whether the statement locks rows. It would conflict with every writer of a table that it scans, however small.
    pub avoids_scans: bool,
}

impl Planner<'_> {
    /// Plans `from` under `conditions`.
    pub fn plan(&self, from: From, conditions: Vec<Expr>) -> Plan {
        let (volatile, conditions): (Vec<_>, _) = conditions.into_iter().partition(Expr::is_volatile);
        self.part(from, normalize(conditions)).plan.filtered(volatile)
    }

    fn part(&self, from: From, mut conditions: Vec<Expr>) -> Part {
        deeper(|| match from {
            From::Leaf(leaf, fields) => {
                let may_be_refused = matches!(leaf, Leaf::Table(_)) && self.sizes.is_some_and(|it| it.refuses_scans());
                let part = self.leaf(leaf, fields);
                let ways = conditions.iter().map(|condition| access(condition, &part.indexed));
                let is_refused = may_be_refused && ways.min() == Some(Access::Scan);
                Part { is_refused, ..part }.restricted(conditions)
            }
            From::Inner(mut pending, on) => {
                conditions.extend(normalize(on));
                let mut items = Vec::new();
                while let Some(item) = pending.pop() {
                    if let From::Inner(inner, on) = item {
                        pending.extend(inner);
                        conditions.splice(0..0, normalize(on));
                    } else {
                        items.insert(0, item);
                    }
                }
                self.inner(items, conditions)
            }
            From::Outer(kind, sides, on) => {
                let ([left, right], mut on) = (*sides, normalize(on));
                let (mut of_left, mut of_right) = (Vec::new(), Vec::new());
                if kind == JoinKind::Left {
                    of_left = take_within(&mut conditions, &self.slots(&left));
                    of_right = take_within(&mut on, &self.slots(&right));
                }
                let parts = [self.part(left, of_left), self.part(right, of_right)];
                let graph = Graph::new(&parts, &on);
                let step = graph.step(bit(0), &graph.start(0), 1);
                let [left, right] = parts;
                left.join(right, kind, on, &step).restricted(conditions)
            }
        })
    }

    fn leaf(&self, leaf: Leaf, fields: Range<usize>) -> Part {
        let (present, columns) = (self.fields[fields.end - 1], &self.fields[fields.start..fields.end - 1]);
        let used = columns.iter().enumerate().filter_map(|(column, slot)| Some((column, (*slot)?)));
        let mut places: Vec<(usize, usize)> = used.collect();
        let slots = places.iter().map(|place| place.1).chain(present).collect();
        let table = match leaf {
            Leaf::Table(table) => table,
            Leaf::Computed(input, needs) => {
                let is_correlated = self.is_volatile || input.is_correlated();
                return Part {
                    needs,
                    is_computed: true,
                    is_correlated,
                    ..Part::new(Node::Place(input, places.into(), present).plan(), slots)
                };
            }
        };
        let indexed = table.indexed.iter().filter_map(|column| columns[*column]).collect();
        let composites = table.indexes.iter().filter_map(|index| Composite::of(index, columns)).collect();
        let key = if let [column] = table.key[..] { columns[column] } else { None };
        let rows =
            table.rows.or_else(|| self.sizes.filter(|_| !self.avoids_scans)?.estimate(&table)).unwrap_or(ROWS_UNKNOWN);
        let read = places.iter_mut().enumerate().map(|(at, place)| std::mem::replace(&mut place.0, at)).collect();
        let scan = Node::Scan(table, read).plan().estimated(rows as f64);
        Part { indexed, composites, key, ..Part::new(Node::Place(scan, places.into(), present).plan(), slots) }
    }

    /// The first part is streamed; each further one is looked up, hashed or searched.
    fn inner(&self, items: Vec<From>, mut conditions: Vec<Expr>) -> Part {
        let fixed: Vec<Expr> = conditions.extract_if(.., |condition| condition.is_fixed()).collect();
        let (mut parts, mut deferred, is_join) = (Vec::new(), Vec::new(), items.len() > 1);
        for item in items {
            let slots = self.slots(&item);
            let mut own = take_within(&mut conditions, &slots);
            own.extend(conditions.iter().filter_map(|condition| implied(condition, &slots)));
            deferred.push(Vec::from_iter(own.extract_if(.., |condition| is_join && condition.runs_subquery_per_row())));
            parts.push(self.part(item, own));
        }
        // If only the joined rows can be compared with the outer query, they are searched as one relation.
        let all: Slots = parts.iter().flat_map(|part| part.slots.iter().copied()).collect();
        let is_search = |condition: &mut Expr| {
            condition.is_correlated()
                && !parts.iter().any(|part| part.is_correlated)
                && Term::of(condition, &all).is_some()
        };
        let searched: Vec<Expr> = conditions.extract_if(.., is_search).collect();
        let graph = Graph::new(&parts, &conditions);
        let steps = graph.order(self.first, self.measured);
        assert_eq!(steps.len(), parts.len(), "a lateral relation reads only those before it");
        let equalities: Vec<Vec<Expr>> = (0..steps.len()).map(|at| graph.implied(&steps[..=at])).collect();
        let mut after: Vec<Vec<Expr>> = vec![Vec::new(); steps.len()];
        for (at, step) in steps.iter().enumerate() {
            after[at + fewest_rows(&steps[at..])].append(&mut deferred[step.part]);
        }
        let (mut parts, mut joined) = (Vec::from_iter(parts.into_iter().map(Some)), None::<Part>);
        for ((step, mut on), after) in steps.iter().zip(equalities).zip(after) {
            let mut next = parts[step.part].take().expect("an order has each part once");
            if let Some(left) = joined {
                on.extend(take_within(&mut conditions, &(&left.slots | &next.slots)));
                next = left.join(next, JoinKind::Inner, on, step);
            }
            joined = Some(next.filtered(after));
        }
        let joined = joined.unwrap_or_else(|| Part::new(Node::Unit.plan(), Slots::new()));
        joined.restricted(searched).filtered(conditions).filtered(fixed)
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

/// Returns the position of the first step that leaves the fewest rows.
fn fewest_rows(steps: &[Step]) -> usize {
    (0..steps.len()).min_by(|left, right| steps[*left].rows.total_cmp(&steps[*right].rows)).unwrap_or(0)
}

/// Removes and returns the conditions that read only these slots.
fn take_within(conditions: &mut Vec<Expr>, slots: &Slots) -> Vec<Expr> {
    conditions.extract_if(.., |condition| condition.slots().is_subset(slots) && !condition.is_volatile()).collect()
}
