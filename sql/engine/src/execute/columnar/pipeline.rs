//! The operators between a scan and its grouping, if they treat each row by itself: filters and select lists, also of
//! subqueries in `FROM`. They pass the same requests to the source as they do for rows.

use std::sync::{Arc, atomic::Ordering::Relaxed};

use super::{
    program::{Evaluator, Program, Selection},
    time,
};
use crate::{
    BatchOrder, ColumnBatch, ColumnBatches, ColumnValues, NO_MODIFIER, Result, Row, Scan, Table, Type, Value, deeper,
    execute::{Env, Pushdown},
    plan::{Expr, Node, Op, Plan},
};

/// A scan, and what is done to its rows.
pub(in crate::execute) struct Pipeline<'p> {
    table: &'p Table,
    scan: Scan,
    steps: Vec<Step<&'p Arc<[Expr]>>>,
    /// What is known about each value of the rows that it yields.
    outputs: Vec<Output>,
}

/// The steps of a pipeline, compiled.
pub(super) struct Steps(Vec<Step<Vec<Program>>>);

enum Step<E> {
    /// Moves columns to slots of a row with these values.
    Place(Arc<[(usize, usize)]>, Row),
    Filter(E),
    Project(E),
}

#[derive(Clone, Copy, Default)]
struct Output {
    /// The column of the table that it is.
    column: Option<usize>,
    /// Set if its equal values are identical: to the scale of a `numeric`, the modifier of a `char(n)`, or else 0.
    scale: Option<u32>,
}

impl<'p> Pipeline<'p> {
    /// `None` if the plan has other operators, or if it is known to have no rows.
    pub fn of(env: &Env, plan: &'p Plan, seed: &[Value], pushdown: Pushdown) -> Option<Self> {
        deeper(|| match &**plan {
            Node::Scan(table, columns) => {
                let output = |at: &usize| {
                    let column = &table.columns[*at];
                    Output { column: Some(*at), scale: scale_of_type(column.ty, column.modifier) }
                };
                let (scan, outputs) = (pushdown.scan(table, columns), columns.iter().map(output).collect());
                Some(Self { table, scan, steps: Vec::new(), outputs })
            }
            Node::Place(input, places, present) => {
                let mut pipeline = Self::of(env, input, seed, pushdown.through_place(places))?;
                let (mut filled, mut outputs) = (seed.to_vec(), vec![Output::default(); seed.len()]);
                present.iter().for_each(|slot| filled[*slot] = Value::Bool(true));
                places.iter().for_each(|(column, slot)| outputs[*slot] = pipeline.outputs[*column]);
                pipeline.steps.push(Step::Place(places.clone(), filled));
                Some(Self { outputs, ..pipeline })
            }
            Node::Filter(input, conditions) if conditions.iter().all(Expr::is_fixed) => {
                let is_cheap = !conditions.iter().flat_map(Expr::ops).any(|op| matches!(op, Op::Subquery(_)));
                let holds = is_cheap && env.holds(conditions.iter(), seed).is_ok_and(|holds| holds);
                holds.then(|| Self::of(env, input, seed, pushdown))?
            }
            Node::Filter(input, conditions) if is_over_scan(input) => {
                let mut pipeline = Self::of(env, input, seed, pushdown.through_filter(conditions, env)?)?;
                pipeline.steps.push(Step::Filter(conditions));
                Some(pipeline)
            }
            Node::Project(input, width, exprs) => {
                let pushdown = pushdown.through_project(exprs, env);
                let mut pipeline = Self::of(env, input, &vec![Value::Null; *width], pushdown)?;
                let output = |expr: &Expr| match expr.as_slot() {
                    Some(slot) => pipeline.outputs[slot],
                    None => Output { column: None, scale: pipeline.scale(expr) },
                };
                let outputs = exprs.iter().map(output).collect();
                pipeline.steps.push(Step::Project(exprs));
                Some(Self { outputs, ..pipeline })
            }
            node => Self::of(env, unwrapped(node)?, &[], pushdown),
        })
    }

    /// Whether the expressions include the table's whole key, so that no two rows are equal in them.
    pub fn has_key_in(&self, exprs: &[Expr]) -> bool {
        let has = |column: &usize| {
            exprs.iter().filter_map(Expr::as_slot).any(|slot| self.outputs[slot].column == Some(*column))
        };
        !self.table.key.is_empty() && self.table.key.iter().all(has)
    }

    /// Whether the equal values of an expression over its rows are identical. 1.0 and 1.00 are not, nor are 0 and -0.
    pub(super) fn has_one_spelling(&self, expr: &Expr) -> bool {
        expr.is_fixed() || self.scale(expr).is_some()
    }

    pub(super) fn open(&self, env: &Env, order: BatchOrder) -> Result<Option<ColumnBatches>> {
        env.context.source.batches(self.table, &self.scan, order)
    }

    pub(super) fn compile(&self, env: &Env) -> Result<Option<Steps>> {
        let compile = |step: &Step<&Arc<[Expr]>>| {
            Ok(match step {
                Step::Place(places, seed) => Some(Step::Place(places.clone(), seed.clone())),
                Step::Filter(conditions) => Program::all(env, conditions.iter())?.map(Step::Filter),
                Step::Project(outputs) => Program::all(env, outputs.iter())?.map(Step::Project),
            })
        };
        Ok(self.steps.iter().map(compile).collect::<Result<Option<_>>>()?.map(Steps))
    }

    /// As [`Output::scale`].
    fn scale(&self, expr: &Expr) -> Option<u32> {
        let results: Vec<&Expr> = match (&expr.op, &expr.args[..]) {
            (Op::Case, branches) | (Op::Switch, [_, branches @ ..]) => {
                branches.chunks(2).filter_map(<[Expr]>::last).collect()
            }
            (Op::Coalesce, args) => args.iter().collect(),
            (Op::Slot(slot), _) => return self.outputs[*slot].scale,
            _ => return scale_of_operation(expr),
        };
        let present = results.into_iter().filter(|result| !result.as_constant().is_some_and(Value::is_null));
        let mut scales = present.map(|result| deeper(|| self.scale(result)));
        let first = scales.next()?;
        first.filter(|_| scales.all(|scale| scale == first))
    }
}

impl Steps {
    pub fn run(&mut self, mut batch: ColumnBatch, evaluator: &mut Evaluator<'_>) -> Result<ColumnBatch> {
        evaluator.begin(&batch)?;
        for step in &mut self.0 {
            match step {
                Step::Place(places, seed) => {
                    let mut columns = Vec::from_iter(seed.iter().cloned().map(ColumnValues::constant));
                    places.iter().for_each(|(column, slot)| columns[*slot] = batch.columns[*column].clone());
                    batch.columns = columns;
                }
                Step::Filter(conditions) => {
                    let rows = evaluator.matching(conditions, &batch)?;
                    if rows.len() < batch.rows {
                        let columns = batch.columns.iter().map(|column| column.take(&rows)).collect();
                        batch = ColumnBatch { rows: rows.len(), columns };
                    }
                }
                Step::Project(outputs) => batch.columns = evaluator.evaluate_all(outputs, Selection::all(&batch))?,
            }
        }
        Ok(batch)
    }
}

/// Returns the query of an operator that only names it.
fn unwrapped(node: &Node) -> Option<&Plan> {
    match node {
        Node::Nested(input, captured) if captured.is_empty() => Some(input),
        Node::Common(common) if common.reads.load(Relaxed) < 2 => Some(&common.plan),
        _ => None,
    }
}

/// Whether a plan can be a pipeline. It is checked first, since pushing a filter down may run its subqueries.
fn is_over_scan(mut plan: &Plan) -> bool {
    loop {
        plan = match (&**plan, unwrapped(plan)) {
            (Node::Place(input, ..) | Node::Filter(input, _) | Node::Project(input, ..), _) | (_, Some(input)) => input,
            (node, None) => return matches!(node, Node::Scan(..)),
        };
    }
}

fn scale_of_operation(expr: &Expr) -> Option<u32> {
    let has_whole_unit = || expr.args[0].as_constant().and_then(|unit| time::grain(unit.as_text().ok()?)).is_some();
    match &expr.op {
        Op::Constant(constant) => match &constant.0 {
            Value::Numeric(number) => Some(number.scale()),
            Value::Bool(_) | Value::Int(_) | Value::Text(_) | Value::Enum(..) => Some(0),
            _ => None,
        },
        Op::Call(callee) if matches!(callee.name.as_str(), "extract" | "date_part") && has_whole_unit() => Some(0),
        Op::Call(callee) => scale_of_type(callee.result, NO_MODIFIER),
        Op::Cast(_, ty) => scale_of_type(*ty, NO_MODIFIER),
        Op::Fit(ty, modifier, _) => scale_of_type(*ty, *modifier),
        Op::And | Op::Or | Op::Not | Op::IsNull | Op::IsNotNull | Op::IsDistinct => Some(0),
        Op::Compare(_) | Op::In(_) | Op::Quantified(_) => Some(0),
        _ => None,
    }
}

fn scale_of_type(ty: Type, modifier: i32) -> Option<u32> {
    match ty {
        Type::Numeric => (modifier >= 4).then(|| (modifier - 4).cast_unsigned() & 0xffff),
        Type::Bpchar => u32::try_from(modifier).ok(),
        Type::Bool | Type::Uuid | Type::Inet | Type::Bytea | Type::Enum(_) => Some(0),
        Type::Date | Type::Time | Type::Timestamp | Type::TimestampTz => Some(0),
        _ => (ty.is_integer() || ty.is_string()).then_some(0),
    }
}
