//! Bound expressions: names are resolved to row slots, and operands have the types that their operation requires.

use std::{collections::BTreeSet, sync::Arc};

use super::Plan;
use crate::{
    Column, Comparison, Type, Value, deeper,
    function::{Body, Callee},
    value::cast::Coercion,
};

/// An operation and its operands.
#[derive(Debug, PartialEq)]
pub(crate) struct Expr {
    pub op: Op,
    pub args: Vec<Expr>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Op {
    Constant(Constant),
    /// A value of the current row.
    Slot(usize),
    /// A value that the subquery has captured from the query around it.
    Outer(usize),
    Parameter(usize),
    And,
    Or,
    Not,
    IsNull,
    IsNotNull,
    IsDistinct,
    /// Compares the first half of the operands with the second: two values, or two rows.
    Compare(Comparison),
    /// `IN` with constants, which are sorted.
    In(Arc<[Value]>),
    /// Tests a value against the elements of an array.
    Quantified(Quantified),
    Cast(Type, Type),
    /// Applies a type's modifier.
    Fit(Type, i32, Coercion),
    /// Pairs of a condition and its result, then the `ELSE`.
    Case,
    /// A value, pairs of a candidate and its result, then the `ELSE`.
    Switch,
    Coalesce,
    Array,
    /// An extra operand, if present, tells whether the record is non-null.
    Record(Arc<[Column]>),
    Field(usize),
    Call(Arc<Callee>),
    /// The operands are the values to test, if any, and then what the subquery captures.
    Subquery(Arc<Subquery>),
    /// `GROUPING(...)`, until the binder has seen the grouping sets.
    Grouping,
}

/// A value that equals only values with the identical representation.
#[derive(Clone, Debug)]
pub(crate) struct Constant(pub Value);

/// `ANY` or `ALL`.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Quantified {
    pub test: Test,
    pub all: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Test {
    Compare(Comparison),
    Call(Arc<Callee>),
}

#[derive(Debug)]
pub(crate) struct Subquery {
    /// The key of its cached result in an execution.
    pub id: usize,
    pub plan: Plan,
    pub kind: SubqueryKind,
    /// How many operands are tested against its rows.
    pub tested: usize,
    pub volatile: bool,
}

#[derive(Debug, PartialEq)]
pub(crate) enum SubqueryKind {
    Scalar,
    Exists,
    Array,
    Quantified(Quantified),
}

impl Expr {
    pub fn new(op: Op, args: impl Into<Vec<Expr>>) -> Self {
        Self { op, args: args.into() }
    }

    pub fn constant(value: impl Into<Value>) -> Self {
        Self::new(Op::Constant(Constant(value.into())), [])
    }

    pub fn slot(slot: usize) -> Self {
        Self::new(Op::Slot(slot), [])
    }

    pub fn not(self) -> Self {
        Self::new(Op::Not, [self])
    }

    pub fn equals(self, other: Expr) -> Self {
        Self::new(Op::Compare(Comparison::Equal), [self, other])
    }

    pub fn as_constant(&self) -> Option<&Value> {
        if let Op::Constant(Constant(value)) = &self.op { Some(value) } else { None }
    }

    pub fn as_slot(&self) -> Option<usize> {
        if let Op::Slot(slot) = self.op { Some(slot) } else { None }
    }

    /// Returns the slot that it compares like: the slot itself, or a `character(n)` without its padding.
    pub fn as_column(&self) -> Option<usize> {
        if self.op == Op::Cast(Type::Bpchar, Type::Text) { self.args[0].as_slot() } else { self.as_slot() }
    }

    /// Returns the one slot that it reads, if it measures a distance.
    pub fn measured_slot(&self) -> Option<usize> {
        let measures = self.ops().any(|op| matches!(op, Op::Call(callee) if crate::is_distance(&callee.name)));
        measures.then(|| self.slots()).filter(|slots| slots.len() == 1)?.first().copied()
    }

    /// Returns its operations, itself first.
    pub fn ops(&self) -> impl Iterator<Item = &Op> {
        let mut pending = vec![self];
        std::iter::from_fn(move || {
            let expr = pending.pop()?;
            pending.extend(&expr.args);
            Some(&expr.op)
        })
    }

    pub fn slots(&self) -> BTreeSet<usize> {
        self.ops().filter_map(|op| if let Op::Slot(slot) = op { Some(*slot) } else { None }).collect()
    }

    /// Returns a copy that reads other slots, unless `moved` has none for one of its own.
    pub fn with_slots(&self, mut moved: impl FnMut(usize) -> Option<usize>) -> Option<Expr> {
        let mut mapped = self.clone();
        let mut pending = vec![&mut mapped];
        while let Some(Expr { op, args }) = pending.pop() {
            if let Op::Slot(slot) = op {
                *slot = moved(*slot)?;
            }
            pending.extend(args);
        }
        Some(mapped)
    }

    pub fn is_volatile(&self) -> bool {
        self.ops().any(|op| match op {
            Op::Call(callee) => callee.is_volatile(),
            Op::Subquery(subquery) => subquery.volatile,
            _ => false,
        })
    }

    /// Whether it calls a function that changes the session or the database, such as one that takes a lock.
    pub fn has_effect(&self) -> bool {
        self.ops().any(|op| matches!(op, Op::Call(callee) if matches!(callee.body, Body::Host { volatile: true })))
    }

    /// Whether it has the same value for every row.
    pub fn is_fixed(&self) -> bool {
        !self.ops().any(|op| matches!(op, Op::Slot(_))) && !self.is_volatile()
    }

    /// Whether it reads a value of a query around this one.
    pub fn is_correlated(&self) -> bool {
        self.ops().any(|op| matches!(op, Op::Outer(_)))
    }

    /// Returns each subquery in it that reads the current row, with the operands that it captures.
    pub fn subqueries_per_row(&self) -> Vec<(&Arc<Subquery>, &[Expr])> {
        let (mut pending, mut found) = (Vec::from_iter(self.args.first().map(|_| self)), Vec::new());
        while let Some(expr) = pending.pop() {
            pending.extend(&expr.args);
            if let Op::Subquery(subquery) = &expr.op
                && expr.args[subquery.tested..].iter().any(|captured| !captured.is_fixed())
            {
                found.push((subquery, &expr.args[subquery.tested..]));
            }
        }
        found
    }

    pub fn runs_subquery_per_row(&self) -> bool {
        !self.subqueries_per_row().is_empty()
    }

    /// As [`Expr::conjuncts`], borrowed.
    pub fn terms(&self) -> Vec<&Expr> {
        let (mut pending, mut terms) = (vec![self], Vec::new());
        while let Some(expr) = pending.pop() {
            if expr.op == Op::And { pending.extend(expr.args.iter().rev()) } else { terms.push(expr) }
        }
        terms
    }

    /// Returns the conditions that `AND` joins.
    pub fn conjuncts(self) -> Vec<Expr> {
        let (mut pending, mut conjuncts) = (vec![self], Vec::new());
        while let Some(expr) = pending.pop() {
            if expr.op == Op::And { pending.extend(expr.args.into_iter().rev()) } else { conjuncts.push(expr) }
        }
        conjuncts
    }
}

impl Clone for Expr {
    fn clone(&self) -> Self {
        deeper(|| Self { op: self.op.clone(), args: self.args.clone() })
    }
}

impl PartialEq for Constant {
    fn eq(&self, other: &Self) -> bool {
        self.0.is_identical(&other.0)
    }
}

impl PartialEq for Subquery {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Subquery {
    /// Whether it is the right side of `IN`.
    pub fn is_set(&self) -> bool {
        self.kind == SubqueryKind::Quantified(Quantified::IN)
    }
}

impl Quantified {
    /// `= ANY`, which is equivalent to `IN`.
    pub const IN: Self = Self { test: Test::Compare(Comparison::Equal), all: false };
}
