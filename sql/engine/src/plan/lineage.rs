//! Follows the values of some columns, which are called marked, through the parts of a statement.
//!
//! Invariant: a value counts as unmarked only if all operators on its way are understood. Which rows a query returns, in
//! which order, and which of their values are null, may depend on marked columns.

use std::collections::{BTreeMap, BTreeSet};

use super::{Aggregate, Expr, Invocation, Node, Op, Plan, Recursive, Slots, SubqueryKind};
use crate::{
    Expression, Query, Supplied, Type, deeper,
    function::{Body, Callee},
};

/// The sources of the values that a caller wants to follow.
pub trait Marks {
    /// Whether the column at a position of a table is marked. The position may be beyond the table's columns.
    fn has_column(&self, schema: &str, table: &str, position: usize) -> bool;
}

/// How often the step of a recursive query is followed, while it passes marked values on to further columns.
const ROUNDS_MAX: usize = 4;

/// Finds the values of one statement that may derive from marked columns. It may find too many.
pub struct Lineage<'a> {
    marks: &'a dyn Marks,
    /// The unmarked columns of the `WITH` queries that have been visited.
    commons: BTreeMap<usize, Slots>,
    /// The unmarked columns of the working table, inside the step of a recursive query.
    working: Option<Slots>,
    /// The unmarked ones of the values that the current subquery has captured.
    outer: Slots,
    /// The names of the functions that get a marked argument.
    receivers: BTreeSet<String>,
}

impl<'a> Lineage<'a> {
    /// Begins a statement.
    pub fn new(marks: &'a dyn Marks) -> Lineage<'a> {
        Lineage { marks, commons: BTreeMap::new(), working: None, outer: Slots::new(), receivers: BTreeSet::new() }
    }

    /// Returns the positions of the marked columns of a query.
    pub fn marked_columns(&mut self, query: &Query) -> BTreeSet<usize> {
        let unmarked = self.of_plan(&query.plan);
        (0..query.columns.len()).filter(|at| !unmarked.contains(at)).collect()
    }

    /// Whether an expression is marked, if these positions of its row are.
    pub fn is_marked(&mut self, expression: &Expression, marked: &BTreeSet<usize>) -> bool {
        !self.is_unmarked(&expression.expr, &(&expression.expr.slots() - marked))
    }

    /// Whether an expression only edits the `jsonb` at the position `own`: it adds, replaces or removes parts, and all
    /// that it adds is unmarked. So no marked member gets another name.
    pub fn only_edits(&mut self, expression: &Expression, own: usize, marked: &BTreeSet<usize>) -> bool {
        self.is_edit(&expression.expr, own, &(&expression.expr.slots() - marked))
    }

    /// As [`Lineage::is_marked`], for one field of a [`Binder::row_assignment`](crate::Binder::row_assignment).
    pub fn is_field_marked(&mut self, record: &Expression, field: usize, marked: &BTreeSet<usize>) -> bool {
        if let Op::Subquery(subquery) = &record.expr.op
            && let Node::Project(fields, ..) = &*subquery.plan
        {
            return !self.of_nested(fields, &record.expr.args, &(&record.expr.slots() - marked)).contains(&field);
        }
        self.is_marked(record, marked)
    }

    /// Sets the unmarked columns of a `WITH` query that the host computes. Until then, all of them are marked.
    pub fn supply(&mut self, supplied: &Supplied, unmarked: BTreeSet<usize>) {
        self.commons.insert(supplied.0.id, unmarked);
    }

    /// Returns the functions that get a marked argument in the queries and expressions that have been followed.
    pub fn receivers(&self) -> impl Iterator<Item = &str> {
        self.receivers.iter().map(String::as_str)
    }

    /// The unmarked positions in the rows of a plan.
    fn of_plan(&mut self, plan: &Plan) -> Slots {
        self.of_lateral(plan, &Slots::new())
    }

    /// `left` has the unmarked slots of the relations that are joined before this one.
    fn of_lateral(&mut self, plan: &Plan, left: &Slots) -> Slots {
        deeper(|| match &**plan {
            Node::Scan(table, columns) => (0..columns.len())
                .filter(|at| !self.marks.has_column(&table.schema, &table.name, columns[*at]))
                .collect(),
            Node::Place(input, places, present) => {
                let unmarked = self.of_lateral(input, left);
                places.iter().filter(|(at, _)| unmarked.contains(at)).map(|(_, slot)| *slot).chain(*present).collect()
            }
            Node::Project(input, _, outputs) => {
                let unmarked = self.of_plan(input);
                self.of_list(outputs.iter(), &unmarked)
            }
            Node::Aggregate(input, aggregation) => {
                let mut unmarked = self.of_plan(input);
                let keys = self.of_list(&aggregation.keys, &unmarked);
                self.add_results(&aggregation.aggregates, &mut unmarked);
                unmarked.extend(keys.into_iter().map(|at| aggregation.slot + 1 + at).chain([aggregation.slot]));
                unmarked
            }
            Node::Window(input, windows) => {
                let mut unmarked = self.of_plan(input);
                self.of_list(windows.iter().flat_map(|window| &window.keys), &unmarked);
                self.add_results(windows.iter().map(|window| &window.function), &mut unmarked);
                unmarked
            }
            Node::Expand(input, calls) => {
                let mut unmarked = self.of_plan(input);
                for call in calls.iter() {
                    if self.has_unmarked_arguments(&call.callee, &call.args, &unmarked) {
                        unmarked.insert(call.slot);
                    }
                }
                unmarked
            }
            Node::Common(common) => {
                if !self.commons.contains_key(&common.id) {
                    let unmarked = self.of_plan(&common.plan);
                    self.commons.insert(common.id, unmarked);
                }
                self.commons[&common.id].clone()
            }
            Node::Nested(input, captured) => self.of_nested(input, captured, left),
            Node::Values(rows) => {
                let rows = rows.iter().map(|row| self.of_list(row, &Slots::new()));
                rows.reduce(|all, row| &all & &row).unwrap_or_default()
            }
            Node::Functions(calls) => self.of_functions(calls, left),
            Node::Join(join) => {
                let mut unmarked = self.of_lateral(&join.left, left);
                unmarked.extend(self.of_lateral(&join.right, &(&unmarked | left)));
                let tests = join.left_keys.iter().chain(&join.right_keys).chain(&join.conditions);
                self.of_list(tests, &(&unmarked | left));
                unmarked
            }
            Node::Filter(input, conditions) => {
                let unmarked = self.of_lateral(input, left);
                self.of_list(conditions.iter(), &(&unmarked | left));
                unmarked
            }
            Node::Limit(input, limit) => {
                self.of_list(limit.count.iter().chain(&limit.offset), &Slots::new());
                self.of_plan(input)
            }
            Node::Append(first, second) => &self.of_plan(first) & &self.of_plan(second),
            Node::Intersect(input, other) | Node::Except(input, other) => {
                self.of_plan(other);
                self.of_plan(input)
            }
            Node::Point(point) => self.of_plan(&point.general),
            // The conditions of a search are also applied after it.
            Node::Search(search) => self.of_lateral(&search.input, left),
            Node::Sort(input, _) | Node::Distinct(input, _) | Node::Lock(input, _) => self.of_plan(input),
            Node::Recursive(recursive) => self.of_recursive(recursive),
            // A constant stands for the rows that a write returns.
            Node::Working(table) if table.as_constant().is_none() => self.working.clone().unwrap_or_default(),
            Node::Unit | Node::Working(_) => Slots::new(),
        })
    }

    /// The unmarked columns of a subquery, which captures values from a row with these unmarked slots.
    fn of_nested(&mut self, plan: &Plan, captured: &[Expr], unmarked: &Slots) -> Slots {
        let inner = self.of_list(captured, unmarked);
        let outer = std::mem::replace(&mut self.outer, inner);
        let columns = self.of_plan(plan);
        self.outer = outer;
        columns
    }

    /// The unmarked columns of the anchor that stay so in every step.
    fn of_recursive(&mut self, recursive: &Recursive) -> Slots {
        let mut unmarked = self.of_plan(&recursive.anchor);
        // Inside another step, a working table could be that of either query.
        let mut rounds_left = if self.working.is_none() { ROUNDS_MAX } else { 0 };
        loop {
            match rounds_left.checked_sub(1) {
                Some(fewer) => rounds_left = fewer,
                None => unmarked.clear(),
            }

            let commons = self.commons.clone();
            let around = self.working.replace(unmarked.clone());
            // The step's row has one slot, which is the working table.
            let kept = &self.of_lateral(&recursive.step, &Slots::from([0])) & &unmarked;
            self.working = around;
            if kept == unmarked {
                return kept;
            }

            // The step's own `WITH` queries may read the working table, so the next round follows them again.
            self.commons = commons;
            unmarked = kept;
        }
    }

    /// The unmarked columns of the functions in `FROM`.
    fn of_functions(&mut self, calls: &[Invocation], left: &Slots) -> Slots {
        let mut unmarked = Slots::new();
        let mut first = 0;
        for call in calls {
            let width = call.callee.columns.len();
            if self.has_unmarked_arguments(&call.callee, &call.args, left) {
                unmarked.extend((0..width).filter(|at| !self.returns_marked_column(call, *at)).map(|at| first + at));
            }
            first += width;
        }

        // The number of the row follows the columns.
        unmarked.insert(first);
        unmarked
    }

    /// Only `search` returns the columns of a table. Its first arguments are the schema and the name of that table.
    fn returns_marked_column(&self, call: &Invocation, position: usize) -> bool {
        if !matches!(call.callee.body, Body::Search) {
            return false;
        }
        let name = |at: usize| call.args[at].as_constant().and_then(|name| name.as_text().ok());
        name(0).zip(name(1)).is_none_or(|(schema, table)| self.marks.has_column(schema, table, position))
    }

    /// Adds the slots of the aggregates and window functions whose results are unmarked.
    fn add_results<'p>(&mut self, calls: impl IntoIterator<Item = &'p Aggregate>, unmarked: &mut Slots) {
        for Aggregate { call, filter, .. } in calls {
            let (operands, sort_keys) = call.args.split_at(call.callee.types.len());
            self.of_list(sort_keys.iter().chain(filter), unmarked);
            if self.has_unmarked_arguments(&call.callee, operands, unmarked) || call.callee.name == "count" {
                unmarked.insert(call.slot);
            }
        }
    }

    /// The positions of the unmarked ones among expressions. It follows all of them, so that no call is missed.
    fn of_list<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>, unmarked: &Slots) -> Slots {
        exprs.into_iter().enumerate().filter(|(_, expr)| self.is_unmarked(expr, unmarked)).map(|(at, _)| at).collect()
    }

    fn are_unmarked(&mut self, exprs: &[Expr], unmarked: &Slots) -> bool {
        self.of_list(exprs, unmarked).len() == exprs.len()
    }

    fn has_unmarked_arguments(&mut self, callee: &Callee, arguments: &[Expr], unmarked: &Slots) -> bool {
        let are_unmarked = self.are_unmarked(arguments, unmarked);
        if !are_unmarked {
            self.receivers.insert(callee.name.clone());
        }
        are_unmarked
    }

    fn is_edit(&mut self, expr: &Expr, own: usize, unmarked: &Slots) -> bool {
        let is_call = |names: &[&str]| matches!(&expr.op, Op::Call(callee) if callee.result == Type::Jsonb && names.contains(&callee.name.as_str()));
        deeper(|| {
            if is_call(&["jsonb_set", "-", "#-"]) {
                self.is_edit(&expr.args[0], own, unmarked) && self.are_unmarked(&expr.args[1..], unmarked)
            } else if is_call(&["||"]) || matches!(expr.op, Op::Coalesce) {
                expr.args.iter().all(|operand| self.is_edit(operand, own, unmarked))
            } else {
                expr.as_slot() == Some(own) || self.is_unmarked(expr, unmarked)
            }
        })
    }

    fn is_unmarked(&mut self, expr: &Expr, unmarked: &Slots) -> bool {
        deeper(|| match &expr.op {
            Op::Slot(slot) => unmarked.contains(slot),
            Op::Outer(at) => self.outer.contains(at),
            Op::Call(callee) => self.has_unmarked_arguments(callee, &expr.args, unmarked),
            Op::Subquery(subquery) => {
                let (tested, captured) = expr.args.split_at(subquery.tested);
                let columns = self.of_nested(&subquery.plan, captured, unmarked);
                let has_unmarked_columns = (0..tested.len().max(1)).all(|at| columns.contains(&at));
                self.are_unmarked(tested, unmarked) && (has_unmarked_columns || subquery.kind == SubqueryKind::Exists)
            }
            op => self.are_unmarked(&expr.args, unmarked) || matches!(op, Op::IsNull | Op::IsNotNull),
        })
    }
}
