//! Binds one `SELECT`, and stacks its operators in the order in which SQL applies them.

use std::collections::BTreeSet;

use sqlparser::ast::{self, Expr as Ast, SelectItem};

use super::{
    Binder, Bound, COLUMNS_MAX, Typed,
    call::sort_key,
    group::Grouping,
    query::{Tail, finish},
    refuse,
    scope::{Clause, Scope},
};
use crate::{
    Error, LockWait, Order, Result, SqlState, Type, Value, identifier,
    plan::{Expr, From, LockTarget, Locking, Node, Op, Planner},
};

/// The rows that `SKIP LOCKED` reads at first beyond its limit: about as many as a queue has workers.
const SPARE_ROWS: usize = 32;

/// The clauses of a `SELECT`, bound.
struct Clauses {
    from: From,
    conditions: Vec<Expr>,
    grouping: Option<Grouping>,
    having: Option<Expr>,
    /// The select list, followed by expressions that only `ORDER BY` and `DISTINCT ON` need.
    outputs: Vec<(String, Typed)>,
    visible: usize,
    order: Vec<Order>,
    distinct: Option<Vec<usize>>,
    locked: Vec<LockTarget>,
}

impl<'a> Binder<'a> {
    /// Returns the planner of a scope whose clauses have all been bound.
    pub(super) fn planner(&self, scope: &Scope) -> Planner<'a> {
        let sizes = (scope.relations > 1 || self.frames.len() > 1).then_some(self.source);
        Planner {
            sizes,
            fields: scope.field_slots(),
            first: None,
            measured: None,
            is_volatile: self.volatile_calls > 0,
            avoids_scans: self.has_locks,
        }
    }

    pub(super) fn select(&mut self, select: &ast::Select, tail: Tail) -> Result<Bound> {
        refuse([
            (select.into.is_some(), "SELECT INTO"),
            (select.top.is_some(), "TOP"),
            (select.qualify.is_some(), "QUALIFY"),
            (select.prewhere.is_some(), "PREWHERE"),
            (select.exclude.is_some(), "EXCLUDE"),
            (!select.lateral_views.is_empty(), "LATERAL VIEW"),
            (!select.connect_by.is_empty(), "CONNECT BY"),
            (
                !(select.cluster_by.is_empty() && select.distribute_by.is_empty() && select.sort_by.is_empty()),
                "SORT BY",
            ),
            (select.select_modifiers.is_some() || select.value_table_mode.is_some(), "a modifier of SELECT"),
        ])?;
        if select.projection.is_empty() && !matches!(select.distinct, None | Some(ast::Distinct::All)) {
            return Err(Error::syntax("syntax error: SELECT DISTINCT needs a list of columns"));
        }
        let (clauses, scope) = self.scoped(Clause::plain("FROM"), |binder| binder.clauses(select, &tail))?;
        let planner = self.planner(&scope);
        stack(clauses, scope, tail, planner)
    }

    pub(super) fn select_list(&mut self, items: &[SelectItem]) -> Result<Vec<(String, Typed)>> {
        let mut outputs = Vec::new();
        for item in items {
            let is_bare = |options: &ast::WildcardAdditionalOptions| options.to_string().is_empty();
            match item {
                SelectItem::UnnamedExpr(expr) => {
                    outputs.push((column_name(expr).unwrap_or_else(|| "?column?".to_owned()), self.expr(expr)?))
                }
                SelectItem::ExprWithAlias {
                    expr: ast::Expr::Identifier(_) | ast::Expr::CompoundIdentifier(_),
                    alias,
                } if alias.quote_style == Some('\'') => {
                    return Err(Error::unsupported("a string after the name of this type").with_hint("Use a cast."));
                }
                SelectItem::ExprWithAlias { alias, .. } if alias.quote_style == Some('\'') => {
                    return Err(Error::syntax("a string cannot be an alias"));
                }
                SelectItem::ExprWithAlias { expr, alias } => outputs.push((identifier(alias), self.expr(expr)?)),
                SelectItem::Wildcard(options) if is_bare(options) => outputs.extend(self.star(&[])?),
                SelectItem::QualifiedWildcard(ast::SelectItemQualifiedWildcardKind::ObjectName(name), options)
                    if is_bare(options) =>
                {
                    outputs.extend(self.star(&crate::object_name(name)?)?);
                }
                _ => return Err(Error::unsupported(format_args!("{} in a select list", crate::error::excerpt(item)))),
            }
            check_columns(outputs.len())?;
        }
        Ok(outputs)
    }

    pub(super) fn where_clause(&mut self, condition: Option<&Ast>) -> Result<Vec<Expr>> {
        let condition = condition
            .map(|condition| self.in_clause(Clause::plain("WHERE"), |binder| binder.condition(condition, "WHERE")));
        Ok(condition.transpose()?.map(Expr::conjuncts).unwrap_or_default())
    }

    fn clauses(&mut self, select: &ast::Select, tail: &Tail) -> Result<Clauses> {
        let items = if std::mem::take(&mut self.ignores_columns) { &[] } else { &select.projection[..] };
        self.scope().locks = tail.locks.clone();
        let mut from = self.from(&select.from)?;
        let conditions = self.where_clause(select.selection.as_ref())?;
        self.scope().clause = Clause::SELECT;
        self.named_windows(&select.named_window)?;
        let mut outputs = self.select_list(items)?;
        let visible = outputs.len();
        let grouping = self.group_by(&select.group_by, &outputs)?;
        let clause = Clause { aggregates: true, ..Clause::plain("HAVING") };
        let having = select
            .having
            .as_ref()
            .map(|having| self.in_clause(clause, |binder| binder.condition(having, "HAVING")))
            .transpose()?;
        let order = tail
            .order
            .iter()
            .map(|key| sort_key(self.output(&key.expr, &mut outputs, visible)?, key))
            .collect::<Result<Vec<_>>>()?;
        let distinct = match &select.distinct {
            None | Some(ast::Distinct::All) => None,
            Some(ast::Distinct::Distinct) if outputs.len() > visible => {
                return Err(Error::new(
                    SqlState::INVALID_COLUMN_REFERENCE,
                    "for SELECT DISTINCT, ORDER BY expressions must appear in select list",
                ));
            }
            Some(ast::Distinct::Distinct) => Some((0..visible).collect()),
            Some(ast::Distinct::On(exprs)) => {
                let columns =
                    exprs.iter().map(|expr| self.output(expr, &mut outputs, visible)).collect::<Result<Vec<_>>>()?;
                let leading: Vec<usize> =
                    order.iter().map(|key| key.column).take_while(|column| columns.contains(column)).collect();
                if leading.len() < order.len() && !columns.iter().all(|column| leading.contains(column)) {
                    return Err(Error::new(
                        SqlState::INVALID_COLUMN_REFERENCE,
                        "SELECT DISTINCT ON expressions must match initial ORDER BY expressions",
                    ));
                }
                Some(columns)
            }
        };
        let scope = self.scope();
        tail.locks.reject_with([
            (distinct.is_some(), "DISTINCT clause"),
            (grouping.is_some(), "GROUP BY clause"),
            (having.is_some(), "HAVING clause"),
            (!scope.aggregates.is_empty(), "aggregate functions"),
            (!scope.windows.is_empty(), "window functions"),
            (!scope.expansions.is_empty(), "set-returning functions in the target list"),
        ])?;
        let locked = self.lock_targets(&mut from, &conditions, &mut outputs)?;
        Ok(Clauses { from, conditions, grouping, having, outputs, visible, order, distinct, locked })
    }

    /// Returns the output position of an `ORDER BY` or `DISTINCT ON` key, adding an output if necessary.
    fn output(&mut self, expr: &Ast, outputs: &mut Vec<(String, Typed)>, visible: usize) -> Result<usize> {
        if let Some(at) = output_position(expr, &outputs[..visible], "ORDER BY")? {
            return Ok(at);
        }
        let typed = self.settled(expr)?;
        check_columns(outputs.len())?;
        Ok(outputs.iter().position(|output| output.1.expr == typed.expr).unwrap_or_else(|| {
            outputs.push((String::new(), typed));
            outputs.len() - 1
        }))
    }
}

fn stack(clauses: Clauses, mut scope: Scope, mut tail: Tail, planner: Planner) -> Result<Bound> {
    let Clauses { from, conditions, grouping, mut having, outputs, visible, order, distinct, locked } = clauses;
    // A volatile function must not run for rows that are not needed.
    let skips = !planner.is_volatile && locked.iter().any(|target| target.lock.wait == LockWait::Skip);
    let spare_rows = if skips { SPARE_ROWS } else { 0 };
    // As in PostgreSQL, the query that has the clause locks the rows that it keeps of such a subquery.
    let is_deferred = tail.locks.are_inherited && tail.limit.is_none() && !locked.is_empty();
    let (locked, unlocked) = if is_deferred { (Vec::new(), locked) } else { (locked, Vec::new()) };
    tail.locking = (!locked.is_empty()).then_some(Locking { targets: locked, spare_rows });
    let returned = if is_deferred { outputs.len() } else { visible };
    let mut columns = Vec::from_iter(outputs[..returned].iter().map(|(name, typed)| typed.column(name)));
    columns[visible..].iter_mut().for_each(|column| column.hidden = true);
    let untyped =
        outputs[..returned].iter().map(|(_, typed)| (typed.ty == Type::Unknown).then(|| typed.expr.clone())).collect();
    let mut outputs: Vec<Expr> = outputs.into_iter().map(|output| output.1.expr).collect();
    let is_grouped = grouping.is_some() || having.is_some() || !scope.aggregates.is_empty();
    let key = order.first().filter(|_| tail.limit.is_some() && !is_grouped).map(|key| &outputs[key.column]);
    let (first, measured) = (key.and_then(Expr::as_slot), key.and_then(Expr::measured_slot));
    let mut plan = Planner { first, measured, ..planner }.plan(from, conditions);
    if is_grouped || outputs.iter().flat_map(Expr::ops).any(|op| *op == Op::Grouping) {
        plan =
            scope.group(plan, grouping, outputs.iter_mut().chain(&mut having))?.filtered(having.into_iter().collect());
    }
    if !scope.windows.is_empty() {
        plan = Node::Window(plan, scope.windows).plan();
    }
    if !scope.expansions.is_empty() {
        plan = Node::Expand(plan, scope.expansions.into()).plan();
    }
    let width = outputs.len();
    tail.postponed = postpone_volatile(&mut outputs, &order, distinct.as_deref().unwrap_or_default());
    plan = Node::Project(plan, scope.width, outputs.into()).plan().or_point();
    plan = finish(plan, order, distinct, tail)?;
    if width > returned {
        plan = Node::Project(plan, 0, (0..returned).map(Expr::slot).collect()).plan();
    }
    Ok(Bound { plan, columns, untyped, literals: Vec::new(), unlocked })
}

/// As in PostgreSQL, a volatile output that is no key runs after the sort, so that `nextval` counts in the order of the
/// result and a limit spares the later rows. Replaces such outputs with nulls, adds the slots that they read, and
/// returns the outputs to compute from the sorted rows.
fn postpone_volatile(outputs: &mut Vec<Expr>, order: &[Order], distinct: &[usize]) -> Option<Vec<Expr>> {
    let is_key = |at: usize| order.iter().any(|key| key.column == at) || distinct.contains(&at);
    let late = Vec::from_iter((0..outputs.len()).filter(|at| outputs[*at].is_volatile() && !is_key(*at)));
    if order.is_empty() || late.is_empty() {
        return None;
    }
    let width = outputs.len();
    let read = Vec::from_iter(BTreeSet::from_iter(late.iter().flat_map(|at| outputs[*at].slots())));
    let mut postponed = Vec::from_iter((0..width).map(Expr::slot));
    for at in late {
        let output = std::mem::replace(&mut outputs[at], Expr::constant(Value::Null));
        let moved = output.with_slots(|slot| Some(width + read.binary_search(&slot).ok()?));
        postponed[at] = moved.expect("all slots of the late outputs are carried");
    }
    outputs.extend(read.into_iter().map(Expr::slot));
    Some(postponed)
}

/// Returns the output that a number or an unqualified name refers to, if any.
pub(super) fn output_position(expr: &Ast, outputs: &[(String, Typed)], clause: &str) -> Result<Option<usize>> {
    match expr {
        Ast::Identifier(name) => {
            let name = identifier(name);
            let mut found = (0..outputs.len()).filter(|at| outputs[*at].0 == name);
            match found.next() {
                Some(first) if found.any(|at| outputs[at].1.expr != outputs[first].1.expr) => {
                    Err(Error::new(SqlState::AMBIGUOUS_COLUMN, format!("{clause} \"{name}\" is ambiguous")))
                }
                first => Ok(first),
            }
        }
        Ast::Value(value) => match (&value.value, value.to_string().parse::<usize>()) {
            (ast::Value::Placeholder(_), _) => Ok(None),
            (_, Ok(number)) if (1..=outputs.len()).contains(&number) => Ok(Some(number - 1)),
            (_, Ok(number)) => Err(Error::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                format!("{clause} position {number} is not in select list"),
            )),
            _ => Err(Error::syntax(format!("non-integer constant in {clause}"))),
        },
        _ => Ok(None),
    }
}

pub(super) fn check_columns(count: usize) -> Result<()> {
    if count > COLUMNS_MAX {
        Err(Error::new(SqlState::TOO_MANY_COLUMNS, format!("a result can have at most {COLUMNS_MAX} columns")))
    } else {
        Ok(())
    }
}

/// Returns the name that PostgreSQL gives a column without an alias.
fn column_name(mut expr: &Ast) -> Option<String> {
    // The name of the outermost cast or CASE counts only if nothing inside has one.
    let mut fallback = None;
    let type_name = |data_type: &ast::DataType| match Type::from_ast(data_type) {
        Ok((Type::Array(&ty) | ty, _)) => ty.name(),
        Err(_) if matches!(data_type, ast::DataType::Interval { .. }) => "interval".to_owned(),
        Err(_) => data_type.to_string().to_lowercase(),
    };
    let name = loop {
        expr = match expr {
            Ast::Nested(inner) | Ast::Collate { expr: inner, .. } => inner,
            Ast::Cast { expr, data_type, .. } => {
                fallback = fallback.or_else(|| Some(type_name(data_type)));
                expr
            }
            Ast::Case { else_result, .. } => {
                fallback = fallback.or_else(|| Some("case".to_owned()));
                let Some(otherwise) = else_result else { return fallback };
                otherwise
            }
            Ast::CompoundFieldAccess { root, access_chain } => access_chain
                .iter()
                .rev()
                .find_map(|access| if let ast::AccessExpr::Dot(field) = access { Some(field) } else { None })
                .unwrap_or(root),
            Ast::Subquery(query) => match query.body.as_select().and_then(|select| select.projection.first()) {
                Some(SelectItem::UnnamedExpr(first)) => first,
                Some(SelectItem::ExprWithAlias { alias, .. }) => return Some(identifier(alias)),
                _ => return fallback,
            },
            Ast::Identifier(name) => return Some(identifier(name)),
            Ast::CompoundIdentifier(path) => return path.last().map(identifier),
            Ast::Function(function) => return crate::object_name(&function.name).ok()?.pop(),
            Ast::TypedString(typed) => return fallback.or_else(|| Some(type_name(&typed.data_type))),
            Ast::Interval(_) => return fallback.or_else(|| Some("interval".to_owned())),
            Ast::Exists { negated: false, .. } => break "exists",
            Ast::Array(_) => break "array",
            Ast::Tuple(_) => break "row",
            Ast::Extract { .. } => break "extract",
            Ast::Ceil { .. } => break "ceil",
            Ast::Floor { .. } => break "floor",
            Ast::Position { .. } => break "position",
            Ast::Substring { shorthand: true, .. } => break "substr",
            Ast::Substring { .. } => break "substring",
            Ast::Overlay { .. } => break "overlay",
            Ast::AtTimeZone { .. } => break "timezone",
            Ast::Trim { trim_where, .. } => break super::expr::trim_function(trim_where),
            _ => return fallback,
        };
    };
    Some(name.to_owned())
}
