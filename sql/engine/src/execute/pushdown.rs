//! Pushdown: an operator passes its filter, order and limit to its input, and scans pass them to the source. Pushdown
//! is a hint. The operator still applies its filter and limit, and sorts unless the input is ordered.

use super::{Env, distance::FirstKey};
use crate::{
    Ascent, Comparison, Demand, Distance, Filter, NO_MODIFIER, Order, Row, Scan, Surplus, Table, Type, Value,
    function::like_literals,
    plan::{Expr, Join, JoinKind, Op, Probe, Quantified, Term, equated},
    value::{
        cast::{Coercion, checked_int, fit},
        datetime::{date_of, midnight},
    },
};

/// The most values that one `In` holds.
const VALUES_MAX: usize = 10_000;
/// How deep `AND` and `OR` may nest in a filter, which the source walks by recursion.
const DEPTH_MAX: usize = 16;
/// The most literal runs of one pattern that become filters.
const LITERALS_MAX: usize = 4;
const SIGMAS: [char; 2] = ['σ', 'ς'];
/// From this many arms on, an `OR` of equalities of the same columns is a list of keys. A source plans fewer one by one.
const KEY_ARMS_MIN: usize = 17;
/// A filter that matches no row. It never reaches the source.
const NEVER: Filter = Filter::Or(Vec::new());

#[derive(Clone, Default)]
pub(crate) struct Pushdown {
    pub filters: Vec<Filter>,
    /// Expressions over columns, each with the value that it must have. No limit is pushed down with them.
    pub equations: Vec<(Expr, Value)>,
    pub order: Vec<Order>,
    /// The number of rows needed, after applying `filters` and `order`.
    pub limit: Option<u64>,
    /// It passes only the operators that keep the order of one scan's rows.
    pub first_key: Option<FirstKey>,
}

impl Pushdown {
    /// Maps the pushdown to the columns of an input, dropping the parts for which `input` has no column.
    pub fn mapped(&self, input: impl Fn(usize) -> Option<usize>) -> Pushdown {
        let filters: Vec<Filter> = self.filters.iter().filter_map(|filter| map_columns(filter, &input)).collect();
        let order: Option<Vec<Order>> =
            self.order.iter().map(|key| Some(Order { column: input(key.column)?, ..*key })).collect();
        let limit = self.limit.filter(|_| order.is_some() && filters.len() == self.filters.len());
        let first_key = self.first_key.clone().and_then(|key| key.mapped(&input));
        let equation = |(expr, value): &(Expr, Value)| Some((expr.with_slots(&input)?, value.clone()));
        let equations = self.equations.iter().filter_map(equation).collect();
        Pushdown { filters, equations, order: order.unwrap_or_default(), limit, first_key }
            .loosened_below(self.filters.len())
    }

    pub fn through_place(&self, places: &[(usize, usize)]) -> Pushdown {
        self.mapped(|slot| Some(places.iter().find(|place| place.1 == slot)?.0))
    }

    pub fn through_project(&self, outputs: &[Expr], env: &Env) -> Pushdown {
        let mut mapped = self.mapped(|column| outputs.get(column)?.as_slot());
        mapped.filters.extend(self.filters.iter().filter_map(|filter| env.threshold_below(filter, outputs)));
        let computed = self.first_key.as_ref().and_then(|key| key.computed(outputs, env));
        Pushdown { first_key: computed.or(mapped.first_key), ..mapped }.loosened_below(self.filters.len())
    }

    pub fn through_sort(&self, order: &[Order]) -> Pushdown {
        let limit = self.limit.filter(|_| self.order.is_empty() && self.filters.is_empty());
        let surplus = if order.len() > 1 { Surplus::Ties } else { Surplus::Nothing };
        let first_key =
            |(key, count): (&Order, u64)| FirstKey::Column(*key, Demand { count, surplus, ascent: Ascent::default() });
        Pushdown {
            filters: self.filters.clone(),
            equations: self.equations.clone(),
            order: order.to_vec(),
            limit,
            first_key: order.first().zip(limit).map(first_key),
        }
    }

    /// Returns the pushdowns for the two sides of a join. A join preserves the order of its left side.
    pub fn through_join(&self, join: &Join) -> (Pushdown, Pushdown) {
        let side = |right: bool| Pushdown {
            limit: None,
            ..self.mapped(|slot| (join.slots.contains(&slot) == right).then_some(slot))
        };
        match join.kind {
            JoinKind::Inner => (side(false).loosened(), side(true).unordered()),
            JoinKind::Left => (side(false).loosened(), Pushdown::default()),
            JoinKind::Full => Default::default(),
        }
    }

    /// Returns only the filters and the equations.
    pub fn unordered(self) -> Pushdown {
        Pushdown { filters: self.filters, equations: self.equations, ..Pushdown::default() }
    }

    /// Adds conditions, or returns `None` if no row can match them.
    pub fn through_filter(mut self, conditions: &[Expr], env: &Env) -> Option<Pushdown> {
        for condition in conditions {
            if let Some(threshold) = env.threshold(condition) {
                self.filters.push(threshold);
                self.limit = None;
                continue;
            }
            let mut translator = Translator { env, exact: true };
            match translator.filter(condition, true, 0) {
                Some(filter) if filter == NEVER => return None,
                Some(Filter::And(filters)) => self.filters.extend(filters),
                Some(filter) => self.filters.push(filter),
                None => {
                    self.equations.extend(translator.equation(condition));
                    translator.exact = false;
                }
            }
            if !translator.exact {
                self = Pushdown { limit: None, ..self.loosened() };
            }
        }
        Some(self)
    }

    /// Returns the request to the source for a scan of these columns.
    pub fn scan(&self, table: &Table, columns: &[usize]) -> Scan {
        let mut mapped = self.mapped(|at| columns.get(at).copied());
        let count = mapped.filters.len();
        mapped.filters.retain_mut(|filter| fits(filter, table));
        let Pushdown { mut filters, equations, order, limit, first_key } = mapped.loosened_below(count);
        let limit = limit.filter(|_| filters.len() == count);
        let (nearest, first_key) = match first_key {
            Some(FirstKey::Distance(nearest)) => (Some(nearest), None),
            Some(FirstKey::Column(key, demand)) => (None, Some((key, demand))),
            None => (None, None),
        };
        let filter = if filters.len() > 1 { Some(Filter::And(filters)) } else { filters.pop() };
        let named = |(expr, value): (Expr, Value)| {
            table.expressions.iter().find(|(_, known)| known.expr == expr).map(|(name, _)| (name.clone(), value))
        };
        let equations = equations.into_iter().filter_map(named).collect();
        Scan { columns: columns.to_vec(), filter, equations, order, limit, nearest, first_key }
    }

    fn loosened(mut self) -> Pushdown {
        self.first_key.iter_mut().for_each(FirstKey::loosen);
        self
    }

    /// Loosens the demand of a sort if some of so many filters are gone.
    fn loosened_below(self, filters: usize) -> Pushdown {
        if self.filters.len() < filters { self.loosened() } else { self }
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
        let column = expr.args.first().and_then(Expr::as_column);
        match (&expr.op, &expr.args[..]) {
            _ if depth > DEPTH_MAX => None,
            (Op::Slot(slot), _) => Some(Filter::Compare(*slot, Comparison::Equal, truth.into())),
            (Op::Not, [operand]) => self.filter(operand, !truth, depth + 1),
            (Op::And | Op::Or, operands) => {
                if expr.op == Op::Or
                    && truth
                    && let Some(keys) = self.keys(operands)
                {
                    return Some(keys);
                }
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
            // `IS TRUE` and `IS FALSE`.
            (Op::IsDistinct, [_, other]) if !truth => match other.as_constant()? {
                value @ Value::Bool(_) => Some(Filter::Compare(column?, Comparison::Equal, value.clone())),
                _ => None,
            },
            (Op::Compare(comparison), [left, right]) => {
                let comparison = if truth { *comparison } else { comparison.negated() };
                let (operand, comparison, fixed) =
                    if left.is_fixed() { (right, comparison.mirrored(), left) } else { (left, comparison, right) };
                self.near(operand, comparison, fixed).or_else(|| compared(operand, comparison, || self.value(fixed)))
            }
            (Op::Compare(comparison), operands) => {
                self.rows(if truth { *comparison } else { comparison.negated() }, operands)
            }
            _ if !truth => None,
            (Op::In(values), _) => one_of(column?, values),
            (Op::Quantified(quantified), [_, array]) if *quantified == Quantified::IN => {
                one_of(column?, &self.value(array)?.as_array().ok()?.items)
            }
            (Op::Subquery(subquery), args) if subquery.is_set() && !subquery.volatile => {
                let (column, captured) = (column?, args[subquery.tested..].iter().map(|expr| self.value(expr)));
                let answer = self.env.answer(subquery, &captured.collect::<Option<Vec<_>>>()?).ok()?;
                let firsts = answer.values.iter().step_by(subquery.tested).take(VALUES_MAX + 1);
                self.exact &= subquery.tested == 1;
                let firsts = one_of(column, &Vec::from_iter(firsts.cloned()))?;
                match args[..subquery.tested].iter().map(Expr::as_column).collect::<Option<Vec<usize>>>() {
                    Some(columns) if columns.len() > 1 && firsts != NEVER => {
                        let rows = answer.values.chunks(columns.len()).map(<[Value]>::to_vec).collect();
                        Some(Filter::And(vec![firsts, Filter::Among(columns, rows)]))
                    }
                    _ => Some(firsts),
                }
            }
            (Op::Call(callee), [text, pattern]) if matches!(callee.name.as_str(), "~~" | "~~*") => {
                self.like(text.as_slot()?, self.value(pattern)?.as_text().ok()?, callee.name == "~~*")
            }
            (Op::Call(callee), [_, text, _]) if callee.name == "@@" => {
                Some(Filter::Words(column?, self.value(text)?.as_text().ok()?.to_owned()))
            }
            _ => None,
        }
    }

    /// Splits an equality between an expression over columns and a value.
    fn equation(&self, condition: &Expr) -> Option<(Expr, Value)> {
        let (Op::Compare(Comparison::Equal), [left, right]) = (&condition.op, &condition.args[..]) else { return None };
        let (operand, fixed) = if left.is_fixed() { (right, left) } else { (left, right) };
        // A subquery would run a second time, for a table that most likely has no such index.
        if operand.is_fixed() || condition.ops().any(|op| matches!(op, Op::Subquery(_))) {
            return None;
        }
        self.value(fixed).filter(|value| !value.is_null()).map(|value| (operand.clone(), value))
    }

    /// Translates the many arms of an `OR`, if each equates the same columns with values.
    fn keys(&self, arms: &[Expr]) -> Option<Filter> {
        if !(KEY_ARMS_MIN..=VALUES_MAX).contains(&arms.len()) {
            return None;
        }
        let (mut columns, mut rows) = (None, Vec::with_capacity(arms.len()));
        for arm in arms {
            let term = |term| equated(term).and_then(|(column, value)| Some((column, self.value(value)?)));
            let mut terms: Vec<(usize, Value)> = arm.terms().into_iter().map(term).collect::<Option<_>>()?;
            terms.sort_by_key(|term| term.0);
            let (own, row): (Vec<usize>, Row) = terms.into_iter().unzip();
            if own.len() < 2 || *columns.get_or_insert_with(|| own.clone()) != own {
                return None;
            }
            rows.extend((!row.iter().any(Value::is_null)).then_some(row));
        }
        rows.sort_unstable();
        rows.dedup();
        Some(if rows.is_empty() { NEVER } else { Filter::Among(columns?, rows.into()) })
    }

    /// Translates a pattern into its first literal runs.
    fn like(&mut self, column: usize, pattern: &str, ignores_case: bool) -> Option<Filter> {
        let pattern = if ignores_case { &pattern.to_lowercase() } else { pattern };
        let (mut literals, has_one) = like_literals(pattern)?;
        // `ILIKE` takes the two lower cases of a sigma for equal, and the filter does not.
        if ignores_case && pattern.contains(SIGMAS) {
            literals = literals.iter().flat_map(|literal| literal.split(SIGMAS)).map(str::to_owned).collect();
            self.exact = false;
        }
        let filter = |(at, literal): (usize, String)| match at {
            _ if ignores_case => Filter::LowerContains(column, literal),
            0 => Filter::Prefix(column, literal),
            _ => Filter::Contains(column, literal),
        };
        self.exact &= has_one && (!ignores_case || literals[0].is_empty());
        let literals = literals.into_iter().enumerate().filter(|(_, literal)| !literal.is_empty());
        let filters = Vec::from_iter(literals.take(LITERALS_MAX).map(filter));
        (!filters.is_empty()).then(|| combine(filters, Filter::And))
    }

    /// Translates a comparison of two rows. `(a, b) > (1, 2)` is `a >= 1 AND (a > 1 OR b > 2)`, which bounds an index.
    fn rows(&self, comparison: Comparison, operands: &[Expr]) -> Option<Filter> {
        use Comparison::*;
        let (mut columns, mut values) = operands.split_at(operands.len() / 2);
        let mut comparison = comparison;
        if columns.first()?.is_fixed() {
            (columns, values, comparison) = (values, columns, comparison.mirrored());
        }
        let pair = |at: usize, comparison| compared(&columns[at], comparison, || self.value(&values[at]));
        let (strict, loose) = match comparison {
            _ if columns.len() > DEPTH_MAX / 2 => return None,
            Equal | NotEqual => return None,
            Less | LessOrEqual => (Less, LessOrEqual),
            Greater | GreaterOrEqual => (Greater, GreaterOrEqual),
        };
        (0..columns.len() - 1).rev().try_fold(pair(columns.len() - 1, comparison)?, |later, at| {
            Some(match (pair(at, loose)?, pair(at, strict)?) {
                (_, decides) if later == NEVER || decides == NEVER => decides,
                (bound, decides) => Filter::And(vec![bound, Filter::Or(vec![decides, later])]),
            })
        })
    }

    /// Translates an upper bound on `meters`.
    fn near(&mut self, operand: &Expr, comparison: Comparison, bound: &Expr) -> Option<Filter> {
        let Distance { column, origin: centre, .. } =
            self.env.distance(operand).filter(|it| it.function == "meters")?;
        match (comparison, self.value(bound)?) {
            (Comparison::LessOrEqual, Value::Float(meters)) => Some(Filter::Near(column, centre, meters)),
            (Comparison::Less, Value::Float(meters)) => Some(Filter::Near(column, centre, meters.next_down())),
            _ => None,
        }
    }

    fn value(&self, expr: &Expr) -> Option<Value> {
        self.env.fixed_value(expr)
    }
}

/// Returns the filter for a comparison of `operand`, if that is a column, with a value.
fn compared(operand: &Expr, comparison: Comparison, value: impl FnOnce() -> Option<Value>) -> Option<Filter> {
    let is_date = operand.op == Op::Cast(Type::Date, Type::Timestamp);
    let column = if is_date { operand.args[0].as_slot()? } else { operand.as_column()? };
    Some(match value()? {
        Value::Null => NEVER,
        Value::Timestamp(micros) if is_date => {
            let comparison = match comparison {
                _ if midnight(date_of(micros)) == micros => comparison,
                Comparison::Less | Comparison::LessOrEqual => Comparison::LessOrEqual,
                Comparison::Greater | Comparison::GreaterOrEqual => Comparison::Greater,
                Comparison::Equal | Comparison::NotEqual => return None,
            };
            Filter::Compare(column, comparison, Value::Date(date_of(micros)))
        }
        value => Filter::Compare(column, comparison, value),
    })
}

/// Returns filters that match the rows which probes find with these values, or `None` if there can be no such row.
pub(super) fn probe_filters(probes: &[Probe], values: &[Row]) -> Option<Vec<Filter>> {
    let terms = |(probe, values): (&Probe, &Row)| -> Vec<Filter> {
        let terms = probe.terms.iter().zip(values);
        let filter = |(term, value): (&Term, &Value)| match value {
            Value::Array(list) if term.is_list => one_of(term.key.as_column()?, &list.items),
            _ => compared(&term.key, term.comparison, || Some(value.clone())),
        };
        terms.filter_map(filter).collect()
    };
    let possible = probes.iter().zip(values).filter(|(_, values)| !values.iter().any(Value::is_null));
    let mut arms: Vec<Vec<Filter>> = possible.map(terms).filter(|arm| !arm.contains(&NEVER)).collect();
    match arms.len() {
        0 | 1 => arms.pop(),
        _ if arms.iter().any(Vec::is_empty) => Some(Vec::new()),
        _ => Some(vec![Filter::Or(arms.into_iter().map(|arm| combine(arm, Filter::And)).collect())]),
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
        Filter::Among(columns, rows) => {
            Filter::Among(columns.iter().map(|column| input(*column)).collect::<Option<_>>()?, rows.clone())
        }
        Filter::IsNull(column) => Filter::IsNull(input(*column)?),
        Filter::IsNotNull(column) => Filter::IsNotNull(input(*column)?),
        Filter::Prefix(column, prefix) => Filter::Prefix(input(*column)?, prefix.clone()),
        Filter::Contains(column, part) => Filter::Contains(input(*column)?, part.clone()),
        Filter::LowerContains(column, part) => Filter::LowerContains(input(*column)?, part.clone()),
        Filter::Words(column, text) => Filter::Words(input(*column)?, text.clone()),
        Filter::Near(column, centre, meters) => Filter::Near(input(*column)?, centre.clone(), *meters),
        Filter::Within(threshold) => {
            let mut threshold = threshold.clone();
            threshold.distance.column = input(threshold.distance.column)?;
            Filter::Within(threshold)
        }
        Filter::And(filters) => Filter::And(all(filters)?),
        Filter::Or(filters) => Filter::Or(all(filters)?),
    })
}

/// Whether the filter's values are of their columns' types: an `int4` column may have been compared with an `int8`.
fn fits(filter: &mut Filter, table: &Table) -> bool {
    let is_of = |column: usize, value: &Value| is_of_type(table.columns[column].ty, value);
    let is_padded = |column: usize| table.columns[column].ty == Type::Bpchar;
    match filter {
        Filter::Compare(column, comparison, value) if is_padded(*column) => {
            matches!(comparison, Comparison::Equal | Comparison::NotEqual)
                && pad(value, table.columns[*column].modifier)
        }
        Filter::In(column, values) if is_padded(*column) => {
            values.retain_mut(|value| pad(value, table.columns[*column].modifier));
            values.sort_unstable();
            !values.is_empty()
        }
        Filter::Compare(column, _, value) => is_of(*column, value),
        Filter::In(column, values) => {
            values.retain(|value| matches!(value, Value::Array(_) | Value::Vector(_)) || is_of(*column, value));
            values.first().is_some_and(|value| is_of(*column, value))
        }
        Filter::Among(columns, rows) => {
            let mut fitting = rows.to_vec();
            fitting.retain_mut(|row| columns.iter().zip(row).all(|(column, value)| can_equal(table, *column, value)));
            fitting.sort_unstable();
            *rows = fitting.into();
            !rows.is_empty()
        }
        Filter::And(filters) | Filter::Or(filters) => filters.iter_mut().all(|filter| fits(filter, table)),
        _ => true,
    }
}

/// Gives a value the form that it has in a column, and returns whether a source can look for it there.
pub(super) fn can_equal(table: &Table, column: usize, value: &mut Value) -> bool {
    let column = &table.columns[column];
    if column.ty == Type::Bpchar { pad(value, column.modifier) } else { is_of_type(column.ty, value) }
}

fn is_of_type(ty: Type, value: &Value) -> bool {
    match (value, ty) {
        (Value::Int(int), ty) => checked_int((*int).into(), ty).is_ok_and(|fitted| fitted == *value),
        (Value::Float(float), Type::Float4) => f64::from(*float as f32) == *float,
        (Value::Array(_) | Value::Vector(_), _) => false,
        _ => true,
    }
}

/// Pads a text that a `character(n)` is compared with, and returns whether any value of the column can equal it.
fn pad(value: &mut Value, modifier: i32) -> bool {
    let is_unpadded = value.as_text().is_ok_and(|text| !text.ends_with(' '));
    let padded = fit(value.clone(), Type::Bpchar, modifier, Coercion::Assignment).ok();
    padded.filter(|_| is_unpadded && modifier != NO_MODIFIER).map(|padded| *value = padded).is_some()
}
