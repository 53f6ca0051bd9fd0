//! Finds the columns of a query whose values may derive from some columns and functions, which are called marked.
//!
//! Invariant: a column counts as unmarked only if all operators on its way are understood. Which rows a query returns, and
//! in which order, may depend on marked columns.

use std::collections::BTreeMap;

use super::{Aggregate, Expr, Invocation, Node, Op, Plan, Recursive, Slots, SubqueryKind};
use crate::{Table, deeper, function::Body};

/// The sources of the values that a caller wants to follow.
pub trait Marks {
    /// Whether the column at a position of a table is marked.
    fn has_column(&self, table: &Table, position: usize) -> bool;

    /// Whether the result of a function is marked, whatever its arguments are.
    fn has_function(&self, name: &str) -> bool;
}

/// How often the step of a recursive query is followed, while it passes marked values on to further columns.
const ROUNDS_MAX: usize = 4;

struct Lineage<'a> {
    marks: &'a dyn Marks,
    /// The unmarked columns of the `WITH` queries that have been visited.
    commons: BTreeMap<usize, Slots>,
    /// The unmarked columns of the working table, inside the step of a recursive query.
    working: Option<Slots>,
}

impl Plan {
    /// The positions in its rows that cannot derive from marked columns.
    pub fn unmarked(&self, marks: &dyn Marks) -> Slots {
        Lineage::new(marks).of_plan(self)
    }
}

impl Expr {
    /// Whether its value cannot derive from marked columns, if that is so for these slots of its row.
    pub fn is_unmarked(&self, marks: &dyn Marks, unmarked: &Slots) -> bool {
        Lineage::new(marks).is_unmarked(self, unmarked)
    }
}

impl<'a> Lineage<'a> {
    fn new(marks: &'a dyn Marks) -> Lineage<'a> {
        Lineage { marks, commons: BTreeMap::new(), working: None }
    }

    /// It visits a subquery only if all that it captures is unmarked.
    fn of_plan(&mut self, plan: &Plan) -> Slots {
        self.of_lateral(plan, &Slots::new())
    }

    /// `left` has the unmarked slots of the relations that are joined before this one.
    fn of_lateral(&mut self, plan: &Plan, left: &Slots) -> Slots {
        deeper(|| match &**plan {
            Node::Scan(table, columns) => {
                (0..columns.len()).filter(|at| !self.marks.has_column(table, columns[*at])).collect()
            }
            Node::Place(input, places, present) => {
                let unmarked = self.of_lateral(input, left);
                places.iter().filter(|(at, _)| unmarked.contains(at)).map(|(_, slot)| *slot).chain(*present).collect()
            }
            Node::Project(input, _, outputs) => {
                let unmarked = self.of_plan(input);
                (0..outputs.len()).filter(|at| self.is_unmarked(&outputs[*at], &unmarked)).collect()
            }
            Node::Aggregate(input, aggregation) => {
                let mut unmarked = self.of_plan(input);
                let keys = (aggregation.slot + 1..).zip(&aggregation.keys);
                let keys = Vec::from_iter(keys.filter(|(_, key)| self.is_unmarked(key, &unmarked)));
                self.add_results(&aggregation.aggregates, &mut unmarked);
                unmarked.extend(keys.into_iter().map(|(slot, _)| slot).chain([aggregation.slot]));
                unmarked
            }
            Node::Window(input, windows) => {
                let mut unmarked = self.of_plan(input);
                self.add_results(windows.iter().map(|window| &window.function), &mut unmarked);
                unmarked
            }
            Node::Common(common) => {
                if !self.commons.contains_key(&common.id) {
                    let unmarked = self.of_plan(&common.plan);
                    self.commons.insert(common.id, unmarked);
                }
                self.commons[&common.id].clone()
            }
            Node::Nested(input, captured) if captured.iter().all(|each| self.is_unmarked(each, left)) => {
                self.of_plan(input)
            }
            Node::Values(rows) => {
                let width = rows.first().map_or(0, Vec::len);
                (0..width).filter(|at| rows.iter().all(|row| self.is_unmarked(&row[*at], &Slots::new()))).collect()
            }
            Node::Functions(calls) if calls.iter().all(|call| self.gives_unmarked_rows(call, left)) => {
                let width: usize = calls.iter().map(|call| call.callee.columns.len()).sum();
                // The number of the row follows the columns.
                (0..=width).collect()
            }
            Node::Join(join) => {
                let unmarked = self.of_lateral(&join.left, left);
                &self.of_lateral(&join.right, &(&unmarked | left)) | &unmarked
            }
            Node::Filter(input, _) => self.of_lateral(input, left),
            Node::Append(left, right) => &self.of_plan(left) & &self.of_plan(right),
            Node::Point(point) => self.of_plan(&point.general),
            Node::Search(search) => self.of_plan(&search.input),
            Node::Sort(input, _)
            | Node::Distinct(input, _)
            | Node::Lock(input, _)
            | Node::Limit(input, _)
            | Node::Expand(input, _)
            | Node::Intersect(input, _)
            | Node::Except(input, _) => self.of_plan(input),
            // Inside another step, a working table could be that of either query.
            Node::Recursive(recursive) if self.working.is_none() => self.of_recursive(recursive),
            // A constant stands for the rows that a write returns.
            Node::Working(table) if table.as_constant().is_none() => self.working.clone().unwrap_or_default(),
            Node::Unit | Node::Functions(_) | Node::Working(_) | Node::Nested(..) | Node::Recursive(_) => Slots::new(),
        })
    }

    /// The unmarked columns of the anchor that stay so in every step.
    fn of_recursive(&mut self, recursive: &Recursive) -> Slots {
        let Node::Nested(step, captured) = &*recursive.step else { return Slots::new() };
        let working_table = Slots::from([0]);
        if !captured.iter().all(|each| self.is_unmarked(each, &working_table)) {
            return Slots::new();
        }

        let mut unmarked = self.of_plan(&recursive.anchor);
        for _ in 0..ROUNDS_MAX {
            // The step's own `WITH` queries may read the working table, so a round remembers none of them.
            let mut round =
                Lineage { marks: self.marks, commons: self.commons.clone(), working: Some(unmarked.clone()) };
            let kept = &round.of_plan(step) & &unmarked;
            if kept == unmarked {
                return kept;
            }
            unmarked = kept;
        }
        Slots::new()
    }

    /// Adds the slots of the calls that read nothing marked.
    fn add_results<'p>(&mut self, calls: impl IntoIterator<Item = &'p Aggregate>, unmarked: &mut Slots) {
        for Aggregate { call, filter, .. } in calls {
            if call.args.iter().chain(filter).all(|operand| self.is_unmarked(operand, unmarked)) {
                unmarked.insert(call.slot);
            }
        }
    }

    /// Whether a function in `FROM` reads nothing but its arguments, and those are unmarked.
    fn gives_unmarked_rows(&mut self, call: &Invocation, left: &Slots) -> bool {
        matches!(call.callee.body, Body::Set(_)) && call.args.iter().all(|arg| self.is_unmarked(arg, left))
    }

    fn is_unmarked(&mut self, expr: &Expr, unmarked: &Slots) -> bool {
        expr.slots().is_subset(unmarked)
            && expr.ops().all(|op| match op {
                Op::Subquery(subquery) if subquery.kind == SubqueryKind::Exists => true,
                Op::Subquery(subquery) => subquery.tested <= 1 && self.of_plan(&subquery.plan).contains(&0),
                Op::Call(callee) => !self.marks.has_function(&callee.name),
                _ => true,
            })
    }
}
