//! Binds `GROUP BY`, and checks that later expressions read only keys, aggregates, and columns that a key determines.

use sqlparser::ast::{self, Expr as Ast};

use super::{
    Binder, Typed, refuse,
    scope::{Clause, Scope, position_or_push},
};
use crate::{
    Error, Result, SqlState, deeper, identifier,
    plan::{Aggregation, Expr, FrameBound, Node, Op, Plan},
};

/// PostgreSQL's bound on grouping sets.
const SETS_MAX: usize = 4096;

type Sets = Vec<Vec<usize>>;

/// The keys of `GROUP BY`, and its sets as positions among them.
#[derive(Default)]
pub(super) struct Grouping {
    /// Each with the output that it is, if any. Two outputs are different keys even if their expressions are equal.
    keys: Vec<(Option<usize>, Expr)>,
    sets: Sets,
}

impl Binder<'_> {
    pub(super) fn group_by(
        &mut self,
        group_by: &ast::GroupByExpr,
        outputs: &[(String, Typed)],
    ) -> Result<Option<Grouping>> {
        let ast::GroupByExpr::Expressions(items, modifiers) = group_by else {
            return Err(Error::unsupported("GROUP BY ALL"));
        };
        refuse([
            (!modifiers.is_empty(), "a modifier after GROUP BY"),
            (items.len() > super::COLUMNS_MAX, "so long a GROUP BY"),
        ])?;
        let (mut keys, mut sets) = (Vec::new(), vec![Vec::new()]);
        for item in items {
            let mut positions = |exprs: &[Ast]| -> Result<Vec<usize>> {
                exprs.iter().map(|expr| Ok(position_or_push(&mut keys, self.group_key(expr, outputs)?))).collect()
            };
            let mut lists = |lists: &[Vec<Ast>]| lists.iter().map(|list| positions(list)).collect::<Result<Sets>>();
            let choices: Sets = match item {
                Ast::GroupingSets(sets) => lists(sets)?,
                Ast::Rollup(parts) if parts.len() < 100 => {
                    lists(parts).map(|parts| (0..=parts.len()).rev().map(|count| parts[..count].concat()).collect())?
                }
                Ast::Cube(parts) if parts.len() <= 12 => lists(parts)?
                    .iter()
                    .fold(vec![Vec::new()], |sets, part| product(&sets, &[part.clone(), Vec::new()])),
                Ast::Tuple(exprs) => vec![positions(exprs)?],
                _ => vec![positions(std::slice::from_ref(item))?],
            };
            if sets.len() * choices.len() > SETS_MAX {
                return Err(Error::too_complex(format!("there are more than {SETS_MAX} grouping sets")));
            }
            sets = product(&sets, &choices);
            self.count(sets.iter().map(Vec::len).sum::<usize>() / items.len())?;
        }
        Ok((!items.is_empty()).then_some(Grouping { keys, sets }))
    }

    /// A name resolves to an input column before an output column; `ORDER BY` does the opposite.
    fn group_key(&mut self, expr: &Ast, outputs: &[(String, Typed)]) -> Result<(Option<usize>, Expr)> {
        let is_input = matches!(expr, Ast::Identifier(name) if self.scope().unqualified(&identifier(name))?.is_some());
        let output = if is_input { None } else { super::select::output_position(expr, outputs, "GROUP BY")? };
        let key = match output {
            Some(at) => self.duplicate(&outputs[at].1)?.expr,
            None => {
                self.in_clause(Clause { sets: true, ..Clause::plain("GROUP BY") }, |binder| binder.settled(expr))?.expr
            }
        };
        match key.slots() {
            slots if slots.iter().any(|slot| self.scope().is_aggregate(*slot)) => {
                Err(Error::new(SqlState::GROUPING_ERROR, "aggregate functions are not allowed in GROUP BY"))
            }
            slots if slots.iter().any(|slot| self.scope().is_window(*slot)) => {
                Err(Error::new(SqlState::WINDOWING_ERROR, "window functions are not allowed in GROUP BY"))
            }
            _ => Ok((output.or_else(|| outputs.iter().position(|output| output.1.expr == key)), key)),
        }
    }
}

impl Scope {
    /// Plans the grouping of `input`, and makes `later` and the scope's own later expressions read the groups.
    /// `later` begins with the outputs.
    pub(super) fn group<'a>(
        &mut self,
        mut input: Plan,
        grouping: Option<Grouping>,
        later: impl Iterator<Item = &'a mut Expr>,
    ) -> Result<Plan> {
        let Grouping { keys, sets } = grouping.unwrap_or(Grouping { keys: Vec::new(), sets: vec![Vec::new()] });
        let (origins, keys): (Vec<_>, Vec<_>) = keys.into_iter().unzip();
        let key_slots: Vec<usize> = keys.iter().flat_map(Expr::slots).collect();
        let early: Vec<_> = self.expansions.extract_if(.., |call| key_slots.contains(&call.slot)).collect();
        if !early.is_empty() {
            input = Node::Expand(input, early.into()).plan();
        }
        let plan = Aggregation { slot: self.width, keys, sets, aggregates: std::mem::take(&mut self.aggregates) };
        self.width += 1 + plan.keys.len();
        let (mut windows, mut expansions) = (std::mem::take(&mut self.windows), std::mem::take(&mut self.expansions));
        let regroup = |expr: &mut Expr| self.regroup(expr, &plan, &origins);
        for (output, expr) in later.enumerate() {
            match origins.iter().position(|origin| *origin == Some(output)).filter(|_| plan.sets.len() > 1) {
                Some(at) => *expr = Expr::slot(plan.slot + 1 + at),
                None => regroup(expr)?,
            }
        }
        expansions.iter_mut().flat_map(|call| &mut call.args).try_for_each(regroup)?;
        for window in &mut windows {
            let bounds = [&mut window.start, &mut window.end].into_iter().filter_map(|bound| match bound {
                FrameBound::Preceding(expr) | FrameBound::Following(expr) => Some(expr),
                _ => None,
            });
            let mut exprs = window
                .function
                .call
                .args
                .iter_mut()
                .chain(&mut window.function.filter)
                .chain(&mut window.keys)
                .chain(bounds);
            exprs.try_for_each(regroup)?;
        }
        (self.windows, self.expansions) = (windows, expansions);
        Ok(Node::Aggregate(input, plan).plan())
    }

    fn regroup(&self, expr: &mut Expr, plan: &Aggregation, origins: &[Option<usize>]) -> Result<()> {
        let key = |expr: &Expr| plan.keys.iter().position(|key| key == expr);
        let first_output = (0..plan.keys.len()).filter(|at| plan.keys[*at] == *expr).min_by_key(|at| origins[*at]);
        if let Some(at) = first_output.filter(|_| expr.as_constant().is_none() || plan.sets.len() > 1) {
            *expr = Expr::slot(plan.slot + 1 + at);
        } else if expr.op == Op::Grouping {
            let keys: Option<Vec<usize>> = expr.args.iter().map(key).collect();
            let keys = keys.filter(|keys| keys.len() < 32).ok_or_else(|| {
                Error::new(SqlState::GROUPING_ERROR, "arguments to GROUPING must be grouping expressions")
            })?;
            let mask = |set: &Vec<usize>| keys.iter().fold(0, |mask, key| mask * 2 + i64::from(!set.contains(key)));
            let branches = plan
                .sets
                .iter()
                .zip(0..)
                .flat_map(|(set, number): (_, i64)| [Expr::constant(number), Expr::constant(mask(set))]);
            *expr = Expr::new(Op::Switch, [Expr::slot(plan.slot)].into_iter().chain(branches).collect::<Vec<_>>());
        } else if let Some(field) =
            expr.as_slot().and_then(|slot| self.fields.iter().find(|field| field.slot == Some(slot)))
        {
            let is_grouped = |field: &usize| {
                self.fields[*field]
                    .slot
                    .and_then(|slot| key(&Expr::slot(slot)))
                    .is_some_and(|at| plan.sets.iter().all(|set| set.contains(&at)))
            };
            if field.key.is_empty() || !field.key.iter().all(is_grouped) {
                let name = &field.column.name;
                return Err(Error::new(
                    SqlState::GROUPING_ERROR,
                    format!("column \"{name}\" must appear in the GROUP BY clause or be used in an aggregate function"),
                ));
            }
        }
        expr.args.iter_mut().try_for_each(|arg| deeper(|| self.regroup(arg, plan, origins)))
    }
}

/// Returns the cross product of two lists of grouping sets.
fn product(sets: &[Vec<usize>], others: &[Vec<usize>]) -> Sets {
    sets.iter().flat_map(|set| others.iter().map(move |other| [&set[..], other].concat())).collect()
}
