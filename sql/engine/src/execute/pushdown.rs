//! Pushdown: an operator passes its filter, order and limit to its input, and scans pass them to the source. Pushdown
//! is a hint. The operator still applies its filter and limit, and sorts unless the input is ordered.

use super::{Env, subquery::is_set};
use crate::{
    Comparison, Filter, Order, Scan, Table, Type, Value,
    function::like_prefix,
    plan::{Expr, Join, JoinKind, Op, Quantified},
    value::cast::checked_int,
};

/// The most values that one `In` holds.
const VALUES_MAX: usize = 10_000;
/// How deep `AND` and `OR` may nest in a filter, which the source walks by recursion.
const DEPTH_MAX: usize = 16;
/// A filter that matches no row. It never reaches the source.
const NEVER: Filter = Filter::Or(Vec::new());

#[derive(Clone, Default)]
pub(crate) struct Pushdown {
    pub filters: Vec<Filter>,
    pub order: Vec<Order>,
    /// The number of rows needed, after applying `filters` and `order`.
    pub limit: Option<u64>,
}

impl Pushdown {
    /// Maps the pushdown to the columns of an input, dropping the parts for which `input` has no column.
    pub fn mapped(&self, input: impl Fn(usize) -> Option<usize>) -> Pushdown {
        let filters: Vec<Filter> = self.filters.iter().filter_map(|filter| map_columns(filter, &input)).collect();
        let order: Option<Vec<Order>> =
            self.order.iter().map(|key| Some(Order { column: input(key.column)?, ..*key })).collect();
        let limit = self.limit.filter(|_| order.is_some() && filters.len() == self.filters.len());
        Pushdown { filters, order: order.unwrap_or_default(), limit }
    }

    pub fn through_place(&self, places: &[(usize, usize)]) -> Pushdown {
        self.mapped(|slot| Some(places.iter().find(|place| place.1 == slot)?.0))
    }

    pub fn through_project(&self, outputs: &[Expr]) -> Pushdown {
        self.mapped(|column| outputs.get(column)?.as_slot())
    }

    pub fn through_sort(&self, order: &[Order]) -> Pushdown {
        let limit = self.limit.filter(|_| self.order.is_empty() && self.filters.is_empty());
        Pushdown { filters: self.filters.clone(), order: order.to_vec(), limit }
    }

    /// Returns the pushdowns for the two sides of a join. A join preserves the order of its left side.
    pub fn through_join(&self, join: &Join) -> (Pushdown, Pushdown) {
        let side = |right: bool| Pushdown {
            limit: None,
            ..self.mapped(|slot| (join.slots.contains(&slot) == right).then_some(slot))
        };
        match join.kind {
            JoinKind::Inner => (side(false), side(true).unordered()),
            JoinKind::Left => (side(false), Pushdown::default()),
            JoinKind::Full => Default::default(),
        }
    }

    /// Returns only the filters.
    pub fn unordered(self) -> Pushdown {
        Pushdown { filters: self.filters, ..Pushdown::default() }
    }

    /// Adds conditions, or returns `None` if no row can match them.
    pub fn through_filter(mut self, conditions: &[Expr], env: &Env) -> Option<Pushdown> {
        for condition in conditions {
            let mut translator = Translator { env, exact: true };
            match translator.filter(condition, true, 0) {
                Some(filter) if filter == NEVER => return None,
                Some(Filter::And(filters)) => self.filters.extend(filters),
                Some(filter) => self.filters.push(filter),
                None => translator.exact = false,
            }
            self.limit = self.limit.filter(|_| translator.exact);
        }
        Some(self)
    }

    /// Returns the request to the source for a scan of these columns.
    pub fn scan(&self, table: &Table, columns: &[usize]) -> Scan {
        let Pushdown { mut filters, order, limit } = self.mapped(|at| columns.get(at).copied());
        let count = filters.len();
        filters.retain_mut(|filter| fits(filter, table));
        let limit = limit.filter(|_| filters.len() == count);
        let filter = if filters.len() > 1 { Some(Filter::And(filters)) } else { filters.pop() };
        Scan { columns: columns.to_vec(), filter, order, limit }
    }
}

struct Translator<'a> {
    env: &'a Env,
    /// Whether the filter matches exactly the rows that the condition does.
    exact: bool,
}

impl Translator<'_> {
    /// Returns a filter that matches every row for which `expr` evaluates to `truth`.
    fn filter(&mut self, expr: &Expr, truth: bool, depth: usize) -> Option<Filter> {
        let column = expr.args.first().and_then(Expr::as_slot);
        match (&expr.op, &expr.args[..]) {
            _ if depth > DEPTH_MAX => None,
            (Op::Slot(slot), _) => Some(Filter::Compare(*slot, Comparison::Equal, truth.into())),
            (Op::Not, [operand]) => self.filter(operand, !truth, depth + 1),
            (Op::And | Op::Or, operands) => {
                let filters: Vec<_> = operands.iter().map(|operand| self.filter(operand, truth, depth + 1)).collect();
                if (expr.op == Op::And) != truth {
                    let filters = filters.into_iter().filter(|filter| *filter != Some(NEVER)).collect::<Option<_>>()?;
                    return Some(combine(filters, Filter::Or));
                }
                self.exact &= filters.iter().all(Option::is_some);
                let filters: Vec<Filter> = filters.into_iter().flatten().collect();
                if filters.contains(&NEVER) {
                    Some(NEVER)
                } else {
                    (!filters.is_empty()).then(|| combine(filters, Filter::And))
                }
            }
            (Op::IsNull, _) if truth => Some(Filter::IsNull(column?)),
            (Op::IsNotNull, _) if truth => Some(Filter::IsNotNull(column?)),
            (Op::Compare(comparison), [left, right]) => {
                let comparison = if truth { *comparison } else { comparison.negated() };
                let (column, comparison, value) = match column {
                    Some(column) => (column, comparison, self.value(right)?),
                    None => (right.as_slot()?, comparison.mirrored(), self.value(left)?),
                };
                Some(if value.is_null() { NEVER } else { Filter::Compare(column, comparison, value) })
            }
            _ if !truth => None,
            (Op::In(values), _) => one_of(column?, values),
            (Op::Quantified(quantified), [_, array]) if *quantified == Quantified::IN => {
                one_of(column?, &self.value(array)?.as_array().ok()?.items)
            }
            (Op::Subquery(subquery), [_, captured @ ..]) if is_set(subquery) && !subquery.volatile => {
                let (column, captured) =
                    (column?, captured.iter().map(|expr| self.value(expr)).collect::<Option<Vec<_>>>()?);
                one_of(column, &self.env.answer(subquery, &captured).ok()?.values)
            }
            (Op::Call(callee), [_, pattern]) if callee.name == "~~" => {
                let (prefix, exact) = like_prefix(self.value(pattern)?.as_text().ok()?)?;
                self.exact &= exact;
                Some(Filter::Prefix(column?, prefix))
            }
            _ => None,
        }
    }

    /// Ignores an evaluation error: it is raised later, only if a row reaches the expression.
    fn value(&self, expr: &Expr) -> Option<Value> {
        expr.is_fixed().then(|| self.env.evaluate(expr, &[]).ok()).flatten()
    }
}

/// Returns a filter that matches if the column equals one of `values`.
pub(super) fn one_of(column: usize, values: &[Value]) -> Option<Filter> {
    if values.len() > VALUES_MAX {
        return None;
    }
    let mut values: Vec<Value> = values.iter().filter(|value| !value.is_null()).cloned().collect();
    values.sort_unstable();
    values.dedup();
    Some(if values.is_empty() { NEVER } else { Filter::In(column, values) })
}

fn combine(mut filters: Vec<Filter>, several: fn(Vec<Filter>) -> Filter) -> Filter {
    if filters.len() == 1 { filters.remove(0) } else { several(filters) }
}

fn map_columns(filter: &Filter, input: &impl Fn(usize) -> Option<usize>) -> Option<Filter> {
    let all = |filters: &[Filter]| filters.iter().map(|filter| map_columns(filter, input)).collect::<Option<_>>();
    Some(match filter {
        Filter::Compare(column, comparison, value) => Filter::Compare(input(*column)?, *comparison, value.clone()),
        Filter::In(column, values) => Filter::In(input(*column)?, values.clone()),
        Filter::IsNull(column) => Filter::IsNull(input(*column)?),
        Filter::IsNotNull(column) => Filter::IsNotNull(input(*column)?),
        Filter::Prefix(column, prefix) => Filter::Prefix(input(*column)?, prefix.clone()),
        Filter::And(filters) => Filter::And(all(filters)?),
        Filter::Or(filters) => Filter::Or(all(filters)?),
    })
}

/// Whether the filter's values are of their columns' types: an `int4` column may have been compared with an `int8`.
fn fits(filter: &mut Filter, table: &Table) -> bool {
    let is_of = |column: usize, value: &Value| match (value, table.columns[column].ty) {
        (Value::Int(int), ty) => checked_int((*int).into(), ty).is_ok_and(|fitted| fitted == *value),
        (Value::Float(float), Type::Float4) => f64::from(*float as f32) == *float,
        (Value::Array(_), _) => false,
        _ => true,
    };
    match filter {
        Filter::Compare(column, _, value) => is_of(*column, value),
        Filter::In(column, values) => {
            values.retain(|value| matches!(value, Value::Array(_)) || is_of(*column, value));
            values.first().is_some_and(|value| is_of(*column, value))
        }
        Filter::And(filters) | Filter::Or(filters) => filters.iter_mut().all(|filter| fits(filter, table)),
        _ => true,
    }
}
