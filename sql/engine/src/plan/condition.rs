//! Rewrites the conditions of `WHERE` and `ON` into forms that the planner can use, and estimates their selectivity.
//! A rewritten list is true for the same rows; it may be false where the original is null.

use super::{Expr, Op, Slots};
use crate::{Comparison, Type, Value};

/// The most conditions of an `OR`'s first arm that are looked for in its other arms.
const FACTORS_MAX: usize = 32;
/// The assumed share of rows that satisfy an equality, a pattern, one bound of a range, and anything else.
const EQUAL_SHARE: f64 = 0.01;
const PATTERN_SHARE: f64 = 0.05;
pub(super) const BOUND_SHARE: f64 = 0.3;
pub(super) const OTHER_SHARE: f64 = 0.5;
/// The assumed share of rows with one value of an indexed column.
const INDEXED_SHARE: f64 = 0.001;
/// The assumed length of an array that is not a constant.
const ARRAY_ITEMS: f64 = 10.0;

/// Splits equalities of rows, and moves the conditions that all arms of an `OR` share out of it.
pub(super) fn normalize(conditions: Vec<Expr>) -> Vec<Expr> {
    conditions.into_iter().flat_map(factor).flat_map(split_row).collect()
}

/// Returns a condition on `slots` alone that follows from an `OR`, each of whose arms restricts them.
pub(super) fn implied(condition: &Expr, slots: &Slots) -> Option<Expr> {
    let own = |arm: &Expr| {
        let is_own = |term: &&Expr| !term.is_fixed() && term.slots().is_subset(slots) && cannot_fail(term);
        let terms: Vec<Expr> = arm.terms().into_iter().filter(is_own).cloned().collect();
        (!terms.is_empty()).then(|| Expr::new(Op::And, terms))
    };
    let arms = (condition.op == Op::Or).then_some(&condition.args)?;
    Some(Expr::new(Op::Or, arms.iter().map(own).collect::<Option<Vec<_>>>()?))
}

/// Estimates the share of a relation's rows that satisfy a condition.
pub(super) fn share(condition: &Expr) -> f64 {
    crate::deeper(|| match &condition.op {
        Op::And => condition.args.iter().map(share).product(),
        Op::Or => condition.args.iter().map(share).sum::<f64>().min(1.0),
        Op::Not => (1.0 - share(&condition.args[0])).max(OTHER_SHARE),
        Op::Compare(Comparison::Equal) if condition.args.iter().filter_map(Expr::as_constant).any(is_flag) => {
            BOUND_SHARE
        }
        Op::Compare(Comparison::Equal) => EQUAL_SHARE,
        Op::IsNull => BOUND_SHARE,
        Op::Compare(Comparison::NotEqual) | Op::IsNotNull => 1.0 - EQUAL_SHARE,
        Op::Compare(_) => BOUND_SHARE,
        Op::In(values) => (values.len() as f64 * EQUAL_SHARE).min(OTHER_SHARE),
        Op::Call(callee) if matches!(callee.name.as_str(), "~~" | "@@") => PATTERN_SHARE,
        _ => OTHER_SHARE,
    })
}

/// If a condition lists the values of a slot, returns the slot and about how many they are.
pub(super) fn listed(condition: &Expr) -> Option<(usize, f64)> {
    let (first, rest) = condition.args.split_first()?;
    let count = match &condition.op {
        Op::Compare(Comparison::Equal) if first.is_fixed() => return Some((rest.first()?.as_column()?, 1.0)),
        Op::Compare(Comparison::Equal) => 1.0,
        Op::In(values) => values.len() as f64,
        Op::Quantified(quantified) if *quantified == super::Quantified::IN => ARRAY_ITEMS,
        Op::Subquery(subquery) if subquery.is_set() => subquery.plan.rows,
        _ => return None,
    };
    rest.iter().all(Expr::is_fixed).then_some((first.as_column()?, count))
}

/// How a source finds the rows of a table that satisfy a condition, from the best way to the worst.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Access {
    Index,
    /// It tests every row.
    Scan,
    /// It is not told of the condition.
    Unfiltered,
}

/// Predicts that for a table with indexes on these slots.
pub(super) fn access(condition: &Expr, indexed: &Slots) -> Access {
    let of = |operand: &Expr| match operand.as_column() {
        Some(slot) if indexed.contains(&slot) => Access::Index,
        Some(_) => Access::Scan,
        None => Access::Unfiltered,
    };
    let inner = || condition.args.iter().map(|operand| access(operand, indexed));
    crate::deeper(|| match (&condition.op, &condition.args[..]) {
        (Op::And, _) => inner().min().unwrap_or(Access::Unfiltered),
        (Op::Or, _) => inner().max().unwrap_or(Access::Unfiltered),
        (Op::Not, [operand]) => access(operand, indexed).max(Access::Scan),
        (Op::Slot(_), _) => of(condition),
        (Op::Compare(comparison), [operand, value] | [value, operand]) if value.is_fixed() => {
            of(operand).max(if *comparison == Comparison::NotEqual { Access::Scan } else { Access::Index })
        }
        (Op::IsNull | Op::IsNotNull | Op::In(_) | Op::Quantified(_), [operand, ..]) => of(operand),
        (Op::Subquery(subquery), [operand, ..]) if subquery.is_set() => of(operand),
        (Op::Call(callee), [text, pattern]) if matches!(callee.name.as_str(), "~~" | "~~*") => {
            let is_open =
                pattern.as_constant().is_some_and(|it| it.as_text().is_ok_and(|it| it.starts_with(['%', '_'])));
            of(text).max(if is_open || callee.name == "~~*" { Access::Scan } else { Access::Index })
        }
        (Op::Call(callee), _) if callee.name == "@@" => Access::Index,
        _ => Access::Unfiltered,
    })
}

/// Estimates the rows with one value of an indexed column that is not a key.
pub(super) fn rows_per_value(rows: f64) -> f64 {
    (rows * INDEXED_SHARE).max(1.0)
}

/// Whether a value is of a kind of which a column has only a few.
fn is_flag(value: &Value) -> bool {
    matches!(value, Value::Bool(_) | Value::Enum(..)) || value.as_text().is_ok_and(|text| text.len() == 1)
}

fn factor(condition: Expr) -> Vec<Expr> {
    let (Op::Or, [first, others @ ..]) = (&condition.op, &condition.args[..]) else { return vec![condition] };
    let others: Vec<Vec<&Expr>> = others.iter().map(Expr::terms).collect();
    let is_shared = |term: &&Expr| others.iter().all(|terms| terms.contains(term));
    let mut shared: Vec<Expr> = first.terms().into_iter().take(FACTORS_MAX).filter(is_shared).cloned().collect();
    if shared.is_empty() || condition.is_volatile() {
        return vec![condition];
    }
    let rest = |arm: Expr| {
        let terms: Vec<Expr> = arm.conjuncts().into_iter().filter(|term| !shared.contains(term)).collect();
        (!terms.is_empty()).then(|| Expr::new(Op::And, terms))
    };
    // An arm with nothing left is true wherever the shared conditions are.
    let arms: Option<Vec<Expr>> = condition.args.into_iter().map(rest).collect();
    shared.extend(arms.map(|arms| Expr::new(Op::Or, arms)));
    shared
}

fn split_row(mut condition: Expr) -> Vec<Expr> {
    if condition.op != Op::Compare(Comparison::Equal) || condition.args.len() == 2 {
        return vec![condition];
    }
    let rights = condition.args.split_off(condition.args.len() / 2);
    condition.args.into_iter().zip(rights).map(|(left, right)| left.equals(right)).collect()
}

/// Whether a condition may be evaluated for rows that other conditions would have removed first.
pub(super) fn cannot_fail(condition: &Expr) -> bool {
    condition.ops().all(|op| {
        matches!(op, Op::Constant(_) | Op::Slot(_) | Op::Outer(_) | Op::Parameter(_))
            || matches!(op, Op::And | Op::Or | Op::Not | Op::IsNull | Op::IsNotNull | Op::Compare(_) | Op::In(_))
            || matches!(op, Op::Cast(Type::Bpchar, Type::Text))
    })
}
