//! Evaluates expressions over a row, with SQL's three truth values.

use std::borrow::Cow;

use super::Env;
use crate::{
    Comparison, Error, Result, Row, SqlState, Value, deeper,
    plan::{Constant, Expr, Op, Quantified, Test},
    value::cast,
};

impl Env {
    pub fn evaluate(&self, expr: &Expr, row: &[Value]) -> Result<Value> {
        self.borrow(expr, row).map(Cow::into_owned)
    }

    pub fn evaluate_all(&self, exprs: &[Expr], row: &[Value]) -> Result<Row> {
        let mut values = Row::with_capacity(exprs.len());
        self.evaluate_into(exprs, row, &mut values).map(|()| values)
    }

    /// Replaces the contents of `values`, which saves an allocation for each row.
    pub(super) fn evaluate_into(&self, exprs: &[Expr], row: &[Value], values: &mut Row) -> Result<()> {
        let mut bytes = 0;
        values.clear();
        for expr in exprs {
            let value = self.borrow(expr, row)?;
            if let Cow::Owned(computed) = &value {
                bytes += computed.size();
                self.context.make_room(bytes)?;
            }
            values.push(value.into_owned());
        }
        Ok(())
    }

    /// Whether all conditions are true.
    pub fn holds<'a>(&self, conditions: impl IntoIterator<Item = &'a Expr>, row: &[Value]) -> Result<bool> {
        for condition in conditions {
            let holds = match (&condition.op, &condition.args[..]) {
                (Op::Compare(comparison), [left, right]) => {
                    self.compare_pair(*comparison, left, right, row)? == Some(true)
                }
                (Op::Subquery(subquery), args) if subquery.is_set() => {
                    self.is_member(subquery, &self.evaluate_all(args, row)?)?
                }
                _ => self.borrow(condition, row)?.is_true(),
            };
            if !holds {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Tests values against each row, as `ANY` and `ALL` do.
    pub(super) fn quantify<'a>(
        &self,
        Quantified { test, all }: &Quantified,
        left: &[Value],
        rows: impl Iterator<Item = &'a [Value]>,
    ) -> Result<Value> {
        let results = rows.map(|right| {
            self.context.step()?;
            match test {
                Test::Compare(comparison) => Ok(compare(*comparison, left, right).into()),
                Test::Call(callee) => callee.call(&[left, right].concat(), &self.context),
            }
        });
        decide(results, &Value::Bool(!all))
    }

    fn compare_pair(&self, comparison: Comparison, left: &Expr, right: &Expr, row: &[Value]) -> Result<Option<bool>> {
        let (left, right) = (self.borrow(left, row)?, self.borrow(right, row)?);
        Ok((!left.is_null() && !right.is_null()).then(|| comparison.holds(&left, &right)))
    }

    #[inline]
    fn borrow<'a>(&'a self, expr: &'a Expr, row: &'a [Value]) -> Result<Cow<'a, Value>> {
        let found = match &expr.op {
            Op::Constant(Constant(value)) => Some(value),
            Op::Slot(slot) => row.get(*slot),
            Op::Outer(at) => self.outer.get(*at),
            Op::Parameter(at) => self.context.parameters.get(*at),
            _ => return deeper(|| self.compute(expr, row)).map(Cow::Owned),
        };
        found
            .map(Cow::Borrowed)
            .ok_or_else(|| Error::new(SqlState::PROTOCOL_VIOLATION, "a parameter or a column has no value"))
    }

    fn compute(&self, expr: &Expr, row: &[Value]) -> Result<Value> {
        let args = &expr.args[..];
        let arg = |at: usize| self.borrow(&args[at], row);
        let each = || args.iter().map(|arg| self.evaluate(arg, row));
        Ok(match &expr.op {
            Op::And => decide(each(), &Value::Bool(false))?,
            Op::Or => decide(each(), &Value::Bool(true))?,
            Op::Not => arg(0).map(|value| (!value.is_null()).then(|| !value.is_true()))?.into(),
            Op::IsNull => fields(&*arg(0)?).iter().all(Value::is_null).into(),
            Op::IsNotNull => (!fields(&*arg(0)?).iter().any(Value::is_null)).into(),
            Op::IsDistinct => (arg(0)? != arg(1)?).into(),
            Op::Compare(comparison) if args.len() == 2 => {
                self.compare_pair(*comparison, &args[0], &args[1], row)?.into()
            }
            Op::Compare(comparison) => {
                let values = self.evaluate_all(args, row)?;
                compare(*comparison, &values[..args.len() / 2], &values[args.len() / 2..]).into()
            }
            Op::In(sorted) => is_in(&*arg(0)?, sorted),
            Op::Quantified(quantified) => match (arg(0)?, &*arg(1)?) {
                (left, Value::Array(array)) => {
                    self.quantify(quantified, &[left.into_owned()], array.items.chunks(1))?
                }
                _ => Value::Null,
            },
            Op::Cast(from, to) => cast::convert(arg(0)?.into_owned(), *from, *to, &*self.context.source)?,
            Op::Fit(ty, modifier, coercion) => cast::fit(arg(0)?.into_owned(), *ty, *modifier, *coercion)?,
            Op::Case => self.choose(&Value::Bool(true), args, row)?,
            Op::Switch => self.choose(&*arg(0)?, &args[1..], row)?,
            Op::Coalesce => each().find(|value| !matches!(value, Ok(Value::Null))).transpose()?.into(),
            Op::Array => Value::array(self.evaluate_all(args, row)?),
            Op::Record(columns) if !self.holds(&args[columns.len()..], row)? => Value::Null,
            Op::Record(columns) => Value::record(columns.clone(), self.evaluate_all(&args[..columns.len()], row)?)?,
            Op::Field(at) => fields(&*arg(0)?).get(*at).cloned().into(),
            Op::Call(callee) if args.len() == 2 => {
                callee.call(&[arg(0)?.into_owned(), arg(1)?.into_owned()], &self.context)?
            }
            Op::Call(callee) => callee.call(&self.evaluate_all(args, row)?, &self.context)?,
            Op::Subquery(subquery) => self.subquery(subquery, &self.evaluate_all(args, row)?)?,
            Op::Grouping => return Err(Error::new(SqlState::GROUPING_ERROR, "GROUPING is not allowed here")),
            Op::Constant(_) | Op::Slot(_) | Op::Outer(_) | Op::Parameter(_) => self.evaluate(expr, row)?,
        })
    }

    fn choose(&self, wanted: &Value, branches: &[Expr], row: &[Value]) -> Result<Value> {
        for branch in branches.chunks(2) {
            if branch.len() == 1 || (!wanted.is_null() && *self.borrow(&branch[0], row)? == *wanted) {
                return self.evaluate(&branch[branch.len() - 1], row);
            }
        }
        Ok(Value::Null)
    }
}

/// `IN` over sorted values; a null sorts last.
fn is_in(value: &Value, sorted: &[Value]) -> Value {
    let found = !value.is_null() && sorted.binary_search(value).is_ok();
    let unknown = sorted.last().is_some_and(|last| last.is_null() || value.is_null());
    (found || !unknown).then_some(found).into()
}

/// Returns `decisive` as soon as a result equals it; otherwise null if any result was null, or else the opposite.
fn decide(results: impl Iterator<Item = Result<Value>>, decisive: &Value) -> Result<Value> {
    let mut answer = Value::Bool(!decisive.is_true());
    for result in results {
        match result? {
            Value::Null => answer = Value::Null,
            result if result == *decisive => return Ok(result),
            _ => {}
        }
    }
    Ok(answer)
}

/// Compares two rows. For equality any differing pair decides; for order, the first unequal pair.
fn compare(comparison: Comparison, left: &[Value], right: &[Value]) -> Option<bool> {
    let mut unknown = false;
    for (left, right) in left.iter().zip(right) {
        if left.is_null() || right.is_null() {
            if !matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
                return None;
            }
            unknown = true;
        } else if left != right {
            return Some(comparison.holds(left, right));
        }
    }
    (!unknown).then_some(matches!(comparison, Comparison::Equal | Comparison::LessOrEqual | Comparison::GreaterOrEqual))
}

fn fields(value: &Value) -> &[Value] {
    if let Value::Record(record) = value { &record.values } else { std::slice::from_ref(value) }
}
