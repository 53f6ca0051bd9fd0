//! Evaluates an expression for a batch, one operation after the other.
//!
//! An operation that has no loop of its own runs in the evaluator of rows, once for each combination of its operands.
//! Invariant: `AND`, `OR`, `CASE` and `COALESCE` evaluate an operand only for the rows that earlier ones leave open.

use std::collections::HashMap;

use super::{arithmetic, numbering::Numbering, time};
use crate::{
    ColumnBatch, ColumnValues, Result, Row, Unit, Value,
    batch::take,
    deeper,
    execute::{Env, Reservation},
    plan::{Expr, Op},
};

/// The most operations of one expression. Each may hold a column.
const OPERATIONS_MAX: usize = 1_000;
/// The most results that an operation keeps for later batches: 90 years of days.
const KEPT_MAX: usize = 1 << 15;
/// Larger results are not kept.
const KEPT_BYTES_MAX: usize = 256;
/// An estimate of what an operation holds for each row.
const ROW_BYTES: usize = 16;

/// An expression, prepared for batches.
pub(super) struct Program {
    /// Its operation, on the slots from 0. Without `args`, it is the whole expression.
    operation: Expr,
    args: Vec<Program>,
    /// The value of an expression that reads no column, once a row has reached it.
    fixed: Option<Value>,
    /// The results of an operation on one column, by the numbers of that column in the unit.
    kept: Option<(Unit, HashMap<i64, Value>)>,
}

/// Some rows of a batch, ascending.
#[derive(Clone, Copy)]
pub(super) struct Selection<'b> {
    batch: &'b ColumnBatch,
    /// `None` for all.
    rows: Option<&'b [u32]>,
}

/// Runs programs, and counts their memory.
pub(super) struct Evaluator<'e> {
    pub env: &'e Env,
    /// For hashes.
    pub seed: u64,
    /// What the current batch has used, and room for the largest so far.
    batch_bytes: usize,
    batch_memory: Reservation,
    kept_memory: Reservation,
}

impl Program {
    /// `None` if an expression has to be evaluated row by row.
    pub fn all<'x>(env: &Env, exprs: impl IntoIterator<Item = &'x Expr>) -> Result<Option<Vec<Program>>> {
        let program = |expr: &Expr| {
            if expr.is_volatile() || expr.runs_subquery_per_row() || expr.ops().nth(OPERATIONS_MAX).is_some() {
                return Ok(None);
            }
            let (mut folded, mut operations_left) = (expr.clone(), OPERATIONS_MAX);
            env.fold(&mut folded)?;
            Ok(Program::of(&folded, &mut operations_left))
        };
        exprs.into_iter().map(program).collect()
    }

    fn of(expr: &Expr, operations_left: &mut usize) -> Option<Program> {
        *operations_left = operations_left.checked_sub(1)?;
        if expr.args.is_empty() || expr.is_fixed() {
            return Some(Program { operation: expr.clone(), args: Vec::new(), fixed: None, kept: None });
        }
        let mut compile = |arg: &Expr| deeper(|| Program::of(arg, operations_left));
        let (op, args): (Op, Vec<Program>) = match (&expr.op, &expr.args[..]) {
            (Op::Switch, [value, branches @ ..]) => {
                let branch = |(at, arg): (usize, &Expr)| {
                    let is_candidate = at % 2 == 0 && at + 1 < branches.len();
                    if is_candidate { compile(&value.clone().equals(arg.clone())) } else { compile(arg) }
                };
                (Op::Case, branches.iter().enumerate().map(branch).collect::<Option<_>>()?)
            }
            (op, args) => (op.clone(), args.iter().map(compile).collect::<Option<_>>()?),
        };
        let operation = Expr::new(op, Vec::from_iter((0..args.len()).map(Expr::slot)));
        Some(Program { operation, args, fixed: None, kept: None })
    }

    fn is_fixed(&self) -> bool {
        self.args.is_empty() && self.operation.as_slot().is_none()
    }
}

impl<'b> Selection<'b> {
    pub fn all(batch: &'b ColumnBatch) -> Self {
        Self { batch, rows: None }
    }

    pub fn of(batch: &'b ColumnBatch, rows: &'b [u32]) -> Self {
        Self { batch, rows: Some(rows).filter(|rows| rows.len() < batch.rows) }
    }

    pub fn len(self) -> usize {
        self.rows.map_or(self.batch.rows, <[u32]>::len)
    }

    /// Returns the positions of all its rows.
    fn positions(self) -> Vec<u32> {
        (0..self.len() as u32).collect()
    }
}

impl<'e> Evaluator<'e> {
    pub fn new(env: &'e Env) -> Self {
        let (batch_memory, kept_memory) = (env.context.reserve(), env.context.reserve());
        Self { env, seed: env.context.source.random(), batch_bytes: 0, batch_memory, kept_memory }
    }

    /// Counts the next batch in place of the last one.
    pub fn begin(&mut self, batch: &ColumnBatch) -> Result<()> {
        self.batch_bytes = 0;
        batch.columns.iter().try_for_each(|column| self.hold(batch.rows * ROW_BYTES + column.dictionary_bytes()))
    }

    /// Counts the work on a column of so many rows, and its memory until the next batch.
    pub fn hold_rows(&mut self, rows: usize) -> Result<()> {
        self.env.context.source.check()?;
        self.hold(rows * ROW_BYTES)
    }

    /// Returns the rows of a batch for which all conditions are true.
    pub fn matching(&mut self, conditions: &mut [Program], batch: &ColumnBatch) -> Result<Vec<u32>> {
        let mut rows = Selection::all(batch).positions();
        for condition in conditions {
            let truths = self.evaluate(condition, Selection::of(batch, &rows))?.truths(rows.len());
            rows = chosen(&rows, truths);
        }
        Ok(rows)
    }

    pub fn evaluate_all(&mut self, programs: &mut [Program], rows: Selection<'_>) -> Result<Vec<ColumnValues>> {
        programs.iter_mut().map(|program| self.evaluate(program, rows)).collect()
    }

    fn evaluate(&mut self, program: &mut Program, rows: Selection<'_>) -> Result<ColumnValues> {
        if rows.len() == 0 {
            return Ok(ColumnValues::constant(Value::Null));
        }
        if program.is_fixed() {
            if program.fixed.is_none() {
                let value = self.env.evaluate(&program.operation, &[])?;
                self.kept_memory.grow(value.size())?;
                program.fixed = Some(value);
            }
            return Ok(ColumnValues::constant(program.fixed.clone().unwrap_or_default()));
        }
        self.hold_rows(rows.len())?;
        deeper(|| match program.operation.op {
            Op::Slot(slot) => {
                let column = &rows.batch.columns[slot];
                Ok(rows.rows.map_or_else(|| column.clone(), |rows| column.take(rows)))
            }
            Op::And => self.decide(&mut program.args, rows, &Value::Bool(false)),
            Op::Or => self.decide(&mut program.args, rows, &Value::Bool(true)),
            Op::Case => self.choose(&mut program.args, rows),
            Op::Coalesce => self.coalesce(&mut program.args, rows),
            _ => self.apply(program, rows),
        })
    }

    /// Evaluates for the rows at some positions of a selection.
    fn evaluate_at(&mut self, program: &mut Program, rows: Selection<'_>, positions: &[u32]) -> Result<ColumnValues> {
        match rows.rows {
            Some(own) => self.evaluate(program, Selection::of(rows.batch, &take(own, positions))),
            None => self.evaluate(program, Selection::of(rows.batch, positions)),
        }
    }

    /// `AND` or `OR`, for which one operand with the value `decisive` decides a row.
    fn decide(&mut self, args: &mut [Program], rows: Selection<'_>, decisive: &Value) -> Result<ColumnValues> {
        let (decisive, mut open) = (decisive.is_true(), rows.positions());
        let (mut numbers, mut nulls) = (vec![0; rows.len()], vec![false; rows.len()]);
        for arg in args {
            let values = self.evaluate_at(arg, rows, &open)?;
            let mut stays_open = values.nulls(open.len());
            for ((at, truth), stays_open) in open.iter().zip(values.truths(open.len())).zip(&mut stays_open) {
                let (at, is_null) = (*at as usize, *stays_open);
                *stays_open |= truth != decisive;
                numbers[at] = truth.into();
                nulls[at] = is_null | (nulls[at] & *stays_open);
            }
            open = chosen(&open, stays_open);
        }
        Ok(ColumnValues::packed(Unit::Bool, numbers, nulls))
    }

    fn choose(&mut self, branches: &mut [Program], rows: Selection<'_>) -> Result<ColumnValues> {
        let (mut open, mut parts) = (rows.positions(), Vec::new());
        for branch in branches.chunks_mut(2) {
            let truths = match branch {
                [condition, _] => self.evaluate_at(condition, rows, &open)?.truths(open.len()),
                _ => vec![true; open.len()],
            };
            let taken = chosen(&open, truths.iter().copied());
            open = chosen(&open, truths.iter().map(|truth| !truth));
            let result = branch.last_mut().expect("a chunk is not empty");
            let values = self.evaluate_at(result, rows, &taken)?;
            parts.push((taken, values));
        }
        Ok(ColumnValues::merged(rows.len(), parts))
    }

    fn coalesce(&mut self, args: &mut [Program], rows: Selection<'_>) -> Result<ColumnValues> {
        let (mut open, mut parts) = (rows.positions(), Vec::new());
        for arg in args {
            let values = self.evaluate_at(arg, rows, &open)?;
            let still_open = chosen(&open, values.nulls(open.len()));
            parts.push((std::mem::replace(&mut open, still_open), values));
        }
        Ok(ColumnValues::merged(rows.len(), parts))
    }

    fn apply(&mut self, program: &mut Program, rows: Selection<'_>) -> Result<ColumnValues> {
        let mut args = self.evaluate_all(&mut program.args, rows)?;
        let (op, session) = (&program.operation.op, &*self.env.context.source);
        let whole = arithmetic::apply(op, &args, rows.len()).or_else(|| time::apply(op, &args, session));
        if let Some(whole) = whole {
            return Ok(whole.into());
        }
        time::coarsen(op, &mut args, session);
        self.apply_to_each(program, &args, rows.len())
    }

    fn apply_to_each(&mut self, program: &mut Program, args: &[ColumnValues], rows: usize) -> Result<ColumnValues> {
        let Numbering { of_rows, firsts } = Numbering::of(rows, args, self.seed);
        let mut varying = program.args.iter().zip(args).filter(|(arg, _)| !arg.is_fixed());
        let only = varying.next().filter(|_| varying.next().is_none()).and_then(|(_, values)| values.as_packed());
        let mut kept = only.filter(|only| only.scales.is_empty()).and_then(|only| {
            let (unit, results) = program.kept.get_or_insert_with(|| (only.unit, HashMap::new()));
            (*unit == only.unit).then_some((only, results))
        });
        let (mut operands, mut values) = (Row::new(), Vec::with_capacity(firsts.len()));
        for first in firsts {
            let kept = kept.as_mut().filter(|(only, _)| !only.is_null(first as usize));
            let kept = kept.map(|(only, results)| (only.numbers[first as usize], results));
            if let Some(value) = kept.as_ref().and_then(|(number, results)| results.get(number)) {
                values.push(value.clone());
                continue;
            }
            self.env.context.step()?;
            operands.clear();
            operands.extend(args.iter().map(|arg| arg.value(first)));
            let value = self.env.evaluate(&program.operation, &operands)?;
            self.hold(value.size())?;
            if let Some((number, results)) = kept
                && results.len() < KEPT_MAX
                && value.size() <= KEPT_BYTES_MAX
            {
                self.kept_memory.grow(2 * value.size())?;
                results.insert(number, value.clone());
            }
            values.push(value);
        }
        Ok(ColumnValues::coded(&of_rows, values))
    }

    fn hold(&mut self, bytes: usize) -> Result<()> {
        self.batch_bytes += bytes;
        match self.batch_bytes.saturating_sub(self.batch_memory.bytes()) {
            0 => Ok(()),
            missing => self.batch_memory.grow(missing),
        }
    }
}

/// Returns the rows whose flags are set, without a branch for each.
fn chosen(rows: &[u32], flags: impl IntoIterator<Item = bool>) -> Vec<u32> {
    let (mut chosen, mut count) = (vec![0; rows.len()], 0);
    for (row, is_chosen) in rows.iter().zip(flags) {
        chosen[count] = *row;
        count += usize::from(is_chosen);
    }
    chosen.truncate(count);
    chosen
}
