//! Binds the parts of a query outside `SELECT`: `WITH`, set operations, `VALUES`, `ORDER BY` and `LIMIT`.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use sqlparser::ast::{self, SetExpr, SetOperator, SetQuantifier};

use super::{
    Binder, Bound, Typed,
    call::sort_key,
    coerce::{matched_type, shown_type},
    from::rename,
    locking::{LockClauses, without_parentheses},
    refuse,
    scope::{Capture, Clause},
    select::{check_columns, output_position},
};
use crate::{
    Column, Error, Order, Result, SqlState, Supplied, Type, Value, deeper, identifier,
    parse::has_count_in_limit,
    plan::{Common, Expr, Leaf, Limit, Locking, Node, Op, Plan, Recursive},
};

impl Bound {
    /// The literals of a column, if it has no other values.
    fn take_literals(&mut self, at: usize) -> Option<Vec<Value>> {
        match &self.untyped[at] {
            Some(untyped) => untyped.as_constant().map(|literal| vec![literal.clone()]),
            None => self.literals.get_mut(at)?.take(),
        }
    }
}

/// A `WITH` query that is in scope.
pub(super) struct CommonTable {
    name: String,
    columns: Vec<Column>,
    origin: Origin,
}

enum Origin {
    /// A bound query, what it captures, and how many loops are around its `WITH`.
    Query(Arc<Common>, Vec<Capture>, usize),
    /// The query whose recursive step is being bound: the scope whose first slot is the working table.
    Working(usize),
    /// A write without `RETURNING`.
    NoRows,
}

/// The clauses that follow the body of a query.
#[derive(Default)]
pub(super) struct Tail<'a> {
    pub order: &'a [ast::OrderByExpr],
    pub limit: Option<Limit>,
    pub locks: LockClauses,
    /// What the `SELECT` has made of `locks`.
    pub locking: Option<Locking>,
    /// The outputs over the sorted rows, if some are computed only then.
    pub postponed: Option<Vec<Expr>>,
}

impl Binder<'_> {
    pub(super) fn settled_query(&mut self, query: &ast::Query) -> Result<Bound> {
        self.bind_query(query, None).and_then(|bound| self.settle_columns(bound))
    }

    /// `targets` are the columns that the rows of a `VALUES` are assigned to.
    pub(super) fn bind_query(&mut self, query: &ast::Query, targets: Option<&[Column]>) -> Result<Bound> {
        self.nest(|binder| {
            let commons = binder.commons.len();
            query.with.as_ref().map_or(Ok(()), |with| binder.with(with))?;
            let bound = binder.after_with(query, targets)?;
            binder.commons.truncate(commons);
            Ok(bound)
        })
    }

    pub(super) fn after_with(&mut self, query: &ast::Query, targets: Option<&[Column]>) -> Result<Bound> {
        if let Some(merged) = without_parentheses(query) {
            return self.bind_query(&merged, targets);
        }
        let tail = self.tail(query)?;
        match &*query.body {
            SetExpr::Select(select) => self.select(select, tail),
            body => {
                tail.locks.reject_with([
                    (matches!(body, SetExpr::SetOperation { .. }), "UNION/INTERSECT/EXCEPT"),
                    (matches!(body, SetExpr::Values(_)) && !tail.locks.are_inherited, "VALUES"),
                    (matches!(body, SetExpr::Query(_)), "a second ORDER BY or LIMIT"),
                ])?;
                self.body(body, targets).and_then(|bound| order_result(bound, tail))
            }
        }
    }

    /// Returns the relation of the `WITH` query with this name, if there is one.
    pub(super) fn common_table(&mut self, name: &str) -> Result<Option<(Leaf, Vec<Column>)>> {
        let Some(table) = self.commons.iter().rev().find(|table| table.name == name) else { return Ok(None) };
        let columns = table.columns.clone();
        let node = match &table.origin {
            Origin::Working(level) => Node::Working(self.reach((*level, Expr::slot(0)))),
            Origin::NoRows => {
                let message = format!("WITH query \"{name}\" does not have a RETURNING clause");
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, message));
            }
            Origin::Query(common, captures, loops) => {
                common.reads.fetch_add(if *loops == self.loops { 1 } else { 2 }, Relaxed);
                let (plan, captures) = (Node::Common(common.clone()).plan(), captures.clone());
                Node::Nested(plan, self.reach_all(captures))
            }
        };
        Ok(Some((Leaf::Computed(node.plan(), Default::default()), columns)))
    }

    /// Binds a query of the statement's own `WITH`, for the parts that are bound later.
    pub fn with_query(&mut self, with: &ast::With, cte: &ast::Cte) -> Result<()> {
        self.common_query(with, cte, 0)
    }

    /// As [`Binder::with_query`], for a write with these columns of `RETURNING`.
    pub fn with_rows(&mut self, cte: &ast::Cte, columns: Option<Vec<Column>>) -> Result<Supplied> {
        let name = self.common_name(cte, 0)?;
        let common = Arc::new(Common {
            id: self.count(1 + self.commons.len() / 8)?,
            name: name.clone(),
            // It never runs, and gives the planner its guess for a relation of unknown size.
            plan: Node::Working(Expr::constant(0)).plan(),
            reads: AtomicUsize::new(Supplied::READS_MIN),
        });
        let origin = if columns.is_some() { Origin::Query(common.clone(), Vec::new(), 0) } else { Origin::NoRows };
        let mut columns = columns.unwrap_or_default();
        rename(&mut columns, &cte.alias)?;
        self.commons.push(CommonTable { name, columns, origin });
        Ok(Supplied(common))
    }

    fn with(&mut self, with: &ast::With) -> Result<()> {
        let first = self.commons.len();
        with.cte_tables.iter().try_for_each(|cte| self.common_query(with, cte, first))
    }

    /// `first` is the position of the first query of the same `WITH`.
    fn common_name(&self, cte: &ast::Cte, first: usize) -> Result<String> {
        let name = identifier(&cte.alias.name);
        if self.commons[first..].iter().any(|table| table.name == name) {
            let message = format!("WITH query name \"{name}\" specified more than once");
            return Err(Error::new(SqlState::DUPLICATE_ALIAS, message));
        }
        Ok(name)
    }

    fn common_query(&mut self, with: &ast::With, cte: &ast::Cte, first: usize) -> Result<()> {
        let name = self.common_name(cte, first)?;
        let (mut bound, captures) = self.framed(|binder| match with.recursive {
            true => binder.recursive(cte),
            false => binder.settled_query(&cte.query),
        })?;
        rename(&mut bound.columns, &cte.alias)?;
        let common = Common {
            id: self.count(1 + self.commons.len() / 8)?,
            name: name.clone(),
            plan: bound.plan,
            reads: AtomicUsize::new(0),
        };
        let origin = Origin::Query(Arc::new(common), captures, self.loops);
        self.commons.push(CommonTable { name, columns: bound.columns, origin });
        Ok(())
    }

    fn recursive(&mut self, cte: &ast::Cte) -> Result<Bound> {
        let query = &*cte.query;
        let is_plain = query.with.is_none()
            && query.order_by.is_none()
            && query.limit_clause.is_none()
            && query.fetch.is_none()
            && query.locks.is_empty();
        let (SetExpr::SetOperation { left, op: SetOperator::Union, set_quantifier, right }, true) =
            (&*query.body, is_plain)
        else {
            return self.settled_query(query);
        };
        let first = self.body(left, None)?;
        let mut anchor = Bound { literals: Vec::new(), ..self.settle_columns(first.clone())? };
        rename(&mut anchor.columns, &cte.alias)?;
        let (step, captured, types) =
            loop {
                let level = self.scopes.len();
                self.commons.push(CommonTable {
                    name: identifier(&cte.alias.name),
                    columns: anchor.columns.clone(),
                    origin: Origin::Working(level),
                });
                let (((step, recurs), captured), _) = self.scoped(Clause::default(), |binder| {
                    let (step, captures) = binder.looped(|binder| binder.body(right, None))?;
                    Ok(((step, captures.iter().any(|capture| capture.0 == level)), binder.reach_all(captures)))
                })?;
                self.commons.pop();
                if !recurs {
                    let second = Bound { plan: Node::Nested(step.plan, captured).plan(), ..step };
                    return self.combine(first, &SetOperator::Union, set_quantifier, second);
                }

                // An enum to which the step adds other texts becomes text. The step then has to read it as text.
                let types = self.column_types(&anchor, &SetOperator::Union, &step)?;
                let becomes_text = |at: usize, ty: Type| shown_type(ty) != ty && types[at] != ty;
                if !anchor.columns.iter().enumerate().any(|(at, column)| becomes_text(at, column.ty)) {
                    break (step, captured, types);
                }
                anchor = self.convert_columns(anchor, |binder, at, typed| {
                    if becomes_text(at, typed.ty) { binder.shown(typed) } else { Ok(typed) }
                })?;
            };
        if let Some((column, ty)) = anchor.columns.iter().zip(&types).find(|(column, ty)| column.ty != **ty) {
            let message = format!(
                "column \"{}\" has type {} in the non-recursive term but type {ty} overall",
                column.name, column.ty
            );
            return Err(
                Error::new(SqlState::DATATYPE_MISMATCH, message).with_hint("Cast it in the non-recursive term.")
            );
        }
        let step = self.coerce_columns(step, &types)?.plan;
        let recursive = Recursive {
            anchor: anchor.plan,
            step: Node::Nested(step, captured).plan(),
            distinct: *set_quantifier != SetQuantifier::All,
        };
        Ok(Bound { plan: Node::Recursive(Arc::new(recursive)).plan(), ..anchor })
    }

    fn body(&mut self, body: &SetExpr, targets: Option<&[Column]>) -> Result<Bound> {
        deeper(|| match body {
            SetExpr::Select(select) => self.select(select, Tail::default()),
            SetExpr::Query(query) => self.bind_query(query, targets),
            SetExpr::Values(values) => {
                self.scoped(Clause::plain("VALUES"), |binder| binder.values(values, targets)).map(|bound| bound.0)
            }
            SetExpr::SetOperation { left, op, set_quantifier, right } => {
                let (left, right) = (self.body(left, None)?, self.body(right, None)?);
                self.combine(left, op, set_quantifier, right)
            }
            SetExpr::Table(_) => Err(Error::unsupported("TABLE in this place").with_hint("Use SELECT * FROM.")),
            _ => Err(Error::unsupported("MERGE, or a write that is not at the top level of its statement,")),
        })
    }

    fn combine(
        &mut self,
        mut left: Bound,
        op: &SetOperator,
        quantifier: &SetQuantifier,
        mut right: Bound,
    ) -> Result<Bound> {
        refuse([(
            !matches!(quantifier, SetQuantifier::All | SetQuantifier::Distinct | SetQuantifier::None),
            "BY NAME",
        )])?;
        let types = self.column_types(&left, op, &right)?;
        let of_both = |at: usize| {
            let mut literals = left.take_literals(at)?;
            literals.extend(right.take_literals(at)?);
            Some(literals)
        };
        let literals = (0..types.len()).map(of_both).collect();
        let (left, right) = (self.coerce_columns(left, &types)?, self.coerce_columns(right, &types)?.plan);
        let distinct = |plan| {
            if *quantifier == SetQuantifier::All {
                plan
            } else {
                Node::Distinct(plan, (0..types.len()).collect()).plan()
            }
        };
        let plan = match op {
            SetOperator::Union => distinct(Node::Append(left.plan, right).plan()),
            SetOperator::Intersect => Node::Intersect(distinct(left.plan), right).plan(),
            SetOperator::Except | SetOperator::Minus => Node::Except(distinct(left.plan), right).plan(),
        };
        Ok(Bound { plan, literals, ..left })
    }

    fn column_types(&self, left: &Bound, op: &SetOperator, right: &Bound) -> Result<Vec<Type>> {
        let operation = op.to_string();
        if left.columns.len() != right.columns.len() {
            return Err(Error::syntax(format!("each {operation} query must have the same number of columns")));
        }

        let column_type = |at: usize| {
            let has_enum = [left, right].iter().any(|side| side.columns[at].ty.enum_id().is_some());
            let sides = [left, right].map(|side| {
                let expr = match side.literals.get(at) {
                    // It is never run: it stands for a choice among the literals.
                    Some(Some(literals)) if has_enum => {
                        Expr::new(Op::Coalesce, Vec::from_iter(literals.iter().cloned().map(Expr::constant)))
                    }
                    _ => side.untyped[at].clone().unwrap_or(Expr::slot(at)),
                };
                Typed::of(expr, &side.columns[at])
            });
            match op {
                SetOperator::Union => self.result_type(&sides, &operation),
                _ => matched_type(&sides.map(|side| side.ty), &operation),
            }
        };
        (0..left.columns.len()).map(column_type).collect()
    }

    fn values(&mut self, values: &ast::Values, targets: Option<&[Column]>) -> Result<Bound> {
        let rows = values.rows.iter().map(|row| self.exprs(&row.content)).collect::<Result<Vec<_>>>()?;
        let width = rows.first().map_or(0, Vec::len);
        check_columns(width)?;
        if rows.iter().any(|row| row.len() != width) {
            return Err(Error::syntax("VALUES lists must all be the same length"));
        }
        let column = |at: usize| match targets.and_then(|targets| targets.get(at)) {
            Some(target) => Ok(target.clone()),
            None => Ok(Column::new(
                format!("column{}", at + 1),
                matched_type(&rows.iter().map(|row| row[at].ty).collect::<Vec<_>>(), "VALUES")?,
            )),
        };
        let columns = (0..width).map(column).collect::<Result<Vec<_>>>()?;
        let assign = |row: Vec<Typed>| {
            row.into_iter().zip(&columns).map(|(typed, column)| Ok(self.assign(typed, column)?.expr)).collect()
        };
        let plan = Node::Values(rows.into_iter().map(assign).collect::<Result<_>>()?).plan();
        Ok(Bound { plan, columns, untyped: vec![None; width], literals: Vec::new(), unlocked: Vec::new() })
    }

    fn tail<'a>(&mut self, query: &'a ast::Query) -> Result<Tail<'a>> {
        let foreign = query.for_clause.is_some()
            || query.settings.is_some()
            || query.format_clause.is_some()
            || !query.pipe_operators.is_empty();
        refuse([
            (foreign, "a clause of another dialect after a query"),
            (query.fetch.as_ref().is_some_and(|fetch| fetch.percent), "FETCH with PERCENT"),
        ])?;
        let order = match &query.order_by {
            None => &[][..],
            Some(ast::OrderBy { kind: ast::OrderByKind::Expressions(keys), interpolate: None }) => keys,
            Some(_) => return Err(Error::unsupported("ORDER BY ALL")),
        };
        let fetch = query.fetch.as_ref().filter(|fetch| !has_count_in_limit(fetch));
        let (count, offset) = match &query.limit_clause {
            None => (None, None),
            Some(ast::LimitClause::LimitOffset { limit, offset, limit_by })
                if limit_by.is_empty() && (limit.is_none() || fetch.is_none()) =>
            {
                (limit.as_ref(), offset.as_ref().map(|offset| &offset.value))
            }
            Some(_) => return Err(Error::syntax("a query takes one LIMIT or FETCH, and one OFFSET")),
        };
        let mut number = |expr: Option<&ast::Expr>| {
            let bind = |binder: &mut Self| {
                expr.map(|expr| binder.expr(expr).and_then(|typed| binder.expect(typed, Type::Int8, "LIMIT")))
                    .transpose()
            };
            self.scoped(Clause::plain("LIMIT"), bind).map(|bound| bound.0)
        };
        let limit = Limit {
            count: match fetch {
                Some(fetch) => number(fetch.quantity.as_ref())?.or(Some(Expr::constant(1))),
                None => number(count)?,
            },
            offset: number(offset)?,
            ties: query.fetch.as_ref().is_some_and(|fetch| fetch.with_ties).then(Vec::new),
        };
        let locks = LockClauses::of(&query.locks)?;
        locks.refuse([(limit.ties.is_some() && locks.skips(), "SKIP LOCKED and WITH TIES")])?;
        Ok(Tail {
            order,
            limit: (limit.count.is_some() || limit.offset.is_some()).then_some(limit),
            locks,
            locking: None,
            postponed: None,
        })
    }
}

/// Sorts, keeps the first row for each value of the `distinct` columns, locks, computes the postponed outputs, and
/// applies the limit.
pub(super) fn finish(mut plan: Plan, order: Vec<Order>, distinct: Option<Vec<usize>>, tail: Tail) -> Result<Plan> {
    let sorted: Vec<usize> = order.iter().map(|key| key.column).collect();
    // If the order does not decide which duplicate is kept, deduplicating first leaves fewer rows to sort.
    let (before, after) = match distinct {
        Some(columns) if sorted.iter().all(|column| columns.contains(column)) => (Some(columns), None),
        columns => (None, columns),
    };
    let distinct = |plan, columns: Option<Vec<usize>>| {
        if let Some(columns) = columns { Node::Distinct(plan, columns.into()).plan() } else { plan }
    };
    plan = distinct(plan, before);
    if !order.is_empty() {
        plan = Node::Sort(plan, order).plan();
    }
    plan = distinct(plan, after);
    if let Some(locking) = tail.locking {
        plan = Node::Lock(plan, locking).plan();
    }
    if let Some(outputs) = tail.postponed {
        plan = Node::Project(plan, 0, outputs.into()).plan();
    }
    match tail.limit {
        Some(Limit { ties: Some(_), .. }) if sorted.is_empty() => Err(Error::syntax("WITH TIES needs ORDER BY")),
        Some(limit) => Ok(Node::Limit(plan, Limit { ties: limit.ties.map(|_| sorted), ..limit }).plan()),
        None => Ok(plan),
    }
}

/// Applies the tail of a query that is not a plain `SELECT`.
fn order_result(bound: Bound, tail: Tail) -> Result<Bound> {
    let outputs: Vec<_> = bound
        .columns
        .iter()
        .enumerate()
        .map(|(at, column)| (column.name.clone(), Typed::of(Expr::slot(at), column)))
        .collect();
    let order = tail.order.iter().map(|key| match (output_position(&key.expr, &outputs, "ORDER BY")?, &key.expr) {
        (Some(column), _) => sort_key(column, key),
        (None, ast::Expr::Identifier(name)) => {
            Err(Error::new(SqlState::UNDEFINED_COLUMN, format!("column \"{}\" does not exist", identifier(name))))
        }
        (None, _) => Err(Error::unsupported("an expression in the ORDER BY of UNION, INTERSECT, EXCEPT or VALUES")),
    });
    Ok(Bound { plan: finish(bound.plan, order.collect::<Result<_>>()?, None, tail)?, ..bound })
}
