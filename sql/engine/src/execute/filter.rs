//! Filters. One that sees many rows computes the operands that are the same for all of them once.

use std::{iter, sync::Arc};

use super::{Env, Pushdown, Stream, optional};
use crate::{
    Comparison, Order, Result, Value, deeper,
    function::Body,
    plan::{Expr, Op, Plan, Quantified, Test},
};

/// The rows after which a filter folds its conditions. For fewer, copying them costs more than it saves.
const UNFOLDED_ROWS: usize = 64;
/// A larger value is computed for each row, because constants do not count against the statement's memory.
const CONSTANT_BYTES_MAX: usize = 1024;

impl Env {
    pub(super) fn filter(
        &self,
        input: &Plan,
        conditions: &Arc<[Expr]>,
        seed: &[Value],
        pushdown: Pushdown,
    ) -> Result<Stream> {
        let none = || Ok(Stream::new(iter::empty()));
        if conditions.iter().all(Expr::is_fixed) {
            return if self.holds(conditions.iter(), seed)? { self.open(input, seed, pushdown) } else { none() };
        }
        let has_effects = pushdown.limit.is_some() && conditions.iter().any(Expr::has_effect);
        let order = if has_effects { pushdown.order.clone() } else { Vec::new() };
        let Some(pushdown) = pushdown.through_filter(conditions, self) else { return none() };
        let input = self.prefetching(self.open(input, seed, pushdown)?, conditions);
        if !order.is_empty() && !input.ordered {
            return self.filter_in_order(input, conditions, &order);
        }
        let (env, mut conditions, mut rows) = (self.clone(), conditions.clone(), 0);
        Ok(input.select(move |row| {
            rows += 1;
            if rows == UNFOLDED_ROWS {
                let mut folded = conditions.to_vec();
                folded.iter_mut().try_for_each(|condition| env.fold(condition).map(drop))?;
                conditions = folded.into();
            }
            Ok(env.holds(conditions.iter(), &row)?.then_some(row))
        }))
    }

    /// Sorts before it evaluates the conditions with effects, so that a limit spares the later rows: a worker that
    /// claims the first free job with an advisory lock must not lock all others too.
    fn filter_in_order(&self, input: Stream, conditions: &[Expr], order: &[Order]) -> Result<Stream> {
        let (late, early): (Vec<Expr>, Vec<Expr>) = conditions.iter().cloned().partition(Expr::has_effect);
        let matching = |rows: Stream, conditions: Vec<Expr>| {
            let env = self.clone();
            rows.select(move |row| Ok(env.holds(conditions.iter(), &row)?.then_some(row)))
        };
        let mut sorted = self.sort_rows(matching(input, early), order, usize::MAX)?;
        sorted.ordered = true;
        Ok(matching(sorted, late))
    }

    /// Replaces the operations that do not depend on the row with their values. Returns whether `expr` is known.
    pub(super) fn fold(&self, expr: &mut Expr) -> Result<bool> {
        let mut is_known = true;
        for arg in &mut expr.args {
            is_known &= deeper(|| self.fold(arg))?;
        }
        match &expr.op {
            Op::Constant(_) | Op::Outer(_) | Op::Parameter(_) => return Ok(true),
            Op::Slot(_) | Op::Subquery(_) => return Ok(false),
            Op::Call(callee) if !matches!(callee.body, Body::Strict(_) | Body::Lax(_)) => return Ok(false),
            Op::Quantified(_) if !is_known => return self.sort_array(expr).map(|()| false),
            _ if !is_known => return Ok(false),
            _ => {}
        }
        // An error is raised only if a row reaches the operation.
        let Some(value) = optional(self.evaluate(expr, &[]))? else { return Ok(false) };
        let is_small = value.size() <= CONSTANT_BYTES_MAX;
        if is_small {
            *expr = Expr::constant(value);
        }
        Ok(is_small)
    }

    /// Turns `= ANY` and `<> ALL` over a fixed array into a binary search.
    fn sort_array(&self, expr: &mut Expr) -> Result<()> {
        let negated = Op::Quantified(Quantified { test: Test::Compare(Comparison::NotEqual), all: true });
        let is_list = expr.args[1]
            .ops()
            .all(|op| matches!(op, Op::Constant(_) | Op::Outer(_) | Op::Parameter(_) | Op::Array | Op::Cast(..)));
        if is_list
            && (expr.op == negated || expr.op == Op::Quantified(Quantified::IN))
            && let Some(Value::Array(array)) = optional(self.evaluate(&expr.args[1], &[]))?
        {
            let mut values = array.items.clone();
            values.sort_unstable();
            let found = Expr::new(Op::In(values.into()), [expr.args.swap_remove(0)]);
            *expr = if expr.op == negated { found.not() } else { found };
        }
        Ok(())
    }
}
