//! Binds function calls. An aggregate, window or set-returning call is replaced by a slot.

use sqlparser::ast::{self, Expr as Ast, FunctionArg, FunctionArgExpr, FunctionArguments};

use super::{Binder, Typed, coerce::comparison_type, refuse, scope::Clause};
use crate::{
    Error, NO_MODIFIER, Order, Result, SqlState, Type,
    function::{Body, resolve},
    identifier, object_name,
    plan::{Aggregate, Expr, Invocation, Op, SubqueryKind},
    value::cast::Coercion,
};

/// The aggregates that take their operand from `WITHIN GROUP`.
const ORDERED_SET: [&str; 3] = ["percentile_cont", "percentile_disc", "mode"];
/// The window functions that are such aggregates too in PostgreSQL.
const HYPOTHETICAL_SET: [&str; 4] = ["rank", "dense_rank", "percent_rank", "cume_dist"];
const INTERVAL_PARTS: [&str; 7] = ["years", "months", "weeks", "days", "hours", "mins", "secs"];
/// The maximum number of aggregate, window and set-returning calls in one `SELECT`.
const COMPUTED_MAX: usize = 2000;

impl Binder<'_> {
    /// Binds a call of a plain function or an operator.
    pub(super) fn call(&mut self, name: &str, args: Vec<Typed>) -> Result<Typed> {
        let Invocation { callee, args, .. } = self.invocation(name, args)?;
        let ty = callee.result;
        Ok(Typed::new(Expr::new(Op::Call(callee), args), ty))
    }

    /// Chooses an overload and converts the arguments for it. The caller assigns the slot.
    pub(super) fn invocation(&mut self, name: &str, args: Vec<Typed>) -> Result<Invocation> {
        let args = self.collate(args)?;
        let callee = resolve(name, &args.iter().map(|arg| arg.ty).collect::<Vec<_>>(), self.source)?;
        if callee.is_volatile() {
            self.volatile_calls += 1;
            self.volatile_names.insert(callee.name.clone());
        }
        let args = args.into_iter().zip(&callee.types).map(|(arg, ty)| self.coerce(arg, *ty)).collect::<Result<_>>()?;
        Ok(Invocation { callee, args, slot: 0 })
    }

    pub(super) fn function(&mut self, function: &ast::Function) -> Result<Typed> {
        let name = self.function_name(&function.name)?;
        let (distinct, order) = modifiers(function)?;
        let is_plain = !distinct && order.is_empty() && function.filter.is_none() && function.over.is_none();
        if is_plain && let Some(typed) = self.construct(&name, function)? {
            return Ok(typed);
        }
        if HYPOTHETICAL_SET.contains(&name.as_str()) && !function.within_group.is_empty() {
            return Err(Error::unsupported(format_args!("{name} with WITHIN GROUP")));
        }
        if ORDERED_SET.contains(&name.as_str()) == function.within_group.is_empty() {
            return Err(Error::new(
                SqlState::WRONG_OBJECT_TYPE,
                format!("WITHIN GROUP is required for {}, and allowed only for them", ORDERED_SET.join(", ")),
            ));
        }
        let mut args = self.arguments(&name, function)?;
        args.extend(self.exprs(function.within_group.iter().map(|key| &key.expr))?);
        if let ([_], Some(ty), true) = (&args[..], Type::from_name(&name), is_plain) {
            return self.cast(args.remove(0), (ty, NO_MODIFIER), Coercion::Explicit);
        }
        let call = self.invocation(&name, args)?;
        let ty = call.callee.result;
        let slot = match (call.callee.body, &function.over) {
            (Body::Aggregate(_) | Body::Window(_), Some(over)) => {
                refuse([(
                    distinct || !order.is_empty(),
                    "DISTINCT or ORDER BY in the arguments of a window function",
                )])?;
                refuse([(
                    function.filter.is_some() && matches!(call.callee.body, Body::Window(_)),
                    "FILTER without an aggregate",
                )])?;
                let function = self.aggregate(call, function)?;
                self.window(function, over)?
            }
            (Body::Window(_), None) => {
                return Err(Error::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("window function {name} requires an OVER clause"),
                ));
            }
            (Body::Aggregate(_), None) => {
                self.aggregate(call, function).and_then(|aggregate| self.add_aggregate(aggregate))?
            }
            _ if !is_plain => {
                return Err(Error::new(
                    SqlState::WRONG_OBJECT_TYPE,
                    format!("{name} is not an aggregate or a window function"),
                ));
            }
            _ if call.callee.returns_rows() => self.add_expansion(call)?,
            _ => return Ok(Typed::new(Expr::new(Op::Call(call.callee), call.args), ty)),
        };
        let scope = self.scope();
        if scope.aggregates.len() + scope.windows.len() + scope.expansions.len() > COMPUTED_MAX {
            return Err(Error::too_complex(format!(
                "a query has more than {COMPUTED_MAX} aggregates and window functions"
            )));
        }
        Ok(Typed::new(Expr::slot(slot), ty))
    }

    /// Returns the name of a function without its schema.
    pub(super) fn function_name(&self, name: &ast::ObjectName) -> Result<String> {
        match &mut self.local_name(name)?[..] {
            [name] => Ok(std::mem::take(name)),
            [schema, name] if schema == "pg_catalog" || schema == "information_schema" => Ok(std::mem::take(name)),
            [schema, name] if schema == "public" && crate::function::is_of_extension(name) => Ok(std::mem::take(name)),
            path => {
                Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("function {} does not exist", path.join("."))))
            }
        }
    }

    /// Binds a construct that has the syntax of a call but is not a function.
    fn construct(&mut self, name: &str, function: &ast::Function) -> Result<Option<Typed>> {
        let args = || plain_arguments(function);
        Ok(Some(match (name, &function.args) {
            ("array", FunctionArguments::Subquery(query)) => self.subquery(query, SubqueryKind::Array)?,
            ("row", _) => self.row(args()?)?,
            ("coalesce", _) => {
                let (args, ty) = self
                    .conditional(|binder| binder.exprs(args()?))
                    .and_then(|args| self.unify_results(args, "COALESCE"))?;
                Typed::new(Expr::new(Op::Coalesce, args), ty)
            }
            ("nullif", _) if args()?.len() == 2 => self.null_if(args()?[0], args()?[1])?,
            ("grouping", _) if self.scope().clause.aggregates => {
                let args: Vec<Expr> = self.exprs(args()?)?.into_iter().map(|arg| arg.expr).collect();
                Typed::new(Expr::new(Op::Grouping, args), Type::Int4)
            }
            ("pg_typeof", _) if args()?.len() == 1 => {
                Typed::new(Expr::constant(self.expr(args()?[0])?.ty.oid()), Type::RegType)
            }
            ("current_time", _) => return Err(Error::unsupported("CURRENT_TIME").with_hint("Use LOCALTIME or now().")),
            ("current_timestamp" | "localtimestamp" | "localtime", FunctionArguments::List(list))
                if list.args.len() == 1 =>
            {
                let places = list.args[0]
                    .to_string()
                    .parse::<u8>()
                    .map_err(|_| Error::syntax("a precision must be a number"))?;
                let now = self.call(name, Vec::new())?;
                self.cast(now.clone(), (now.ty, places.min(6).into()), Coercion::Explicit)?
            }
            _ => return Ok(None),
        }))
    }

    /// The result has the first operand's type if PostgreSQL compares the two without converting it.
    fn null_if(&mut self, left: &Ast, right: &Ast) -> Result<Typed> {
        use Type::*;
        let (left, right) = (self.expr(left)?, self.expr(right)?);
        let compared = comparison_type(&[left.ty, right.ty], "=")?;
        let kept = match (left.ty, compared) {
            (Int2 | Int4, Int4 | Int8) | (Float4, Float8) | (Name | Char, Text) => left.ty,
            (Date | Timestamp, Timestamp | TimestampTz) => left.ty,
            _ => compared,
        };
        let right = Typed::new(self.comparable(right, compared)?, if compared == Bpchar { Text } else { compared });
        let left = Typed::new(self.coerce(left, kept)?, kept);
        self.call("nullif", vec![left, right])
    }

    fn arguments(&mut self, name: &str, function: &ast::Function) -> Result<Vec<Typed>> {
        match &function.args {
            FunctionArguments::None => Ok(Vec::new()),
            FunctionArguments::Subquery(query) => Ok(vec![self.subquery(query, SubqueryKind::Scalar)?]),
            FunctionArguments::List(list) => match (name, &list.args[..]) {
                ("count", [FunctionArg::Unnamed(FunctionArgExpr::Wildcard)]) => Ok(Vec::new()),
                ("count", []) => Err(Error::new(SqlState::WRONG_OBJECT_TYPE, "count needs an argument or *")),
                ("make_interval", args) => self.interval_parts(args),
                (_, args) => args.iter().map(|arg| self.argument(arg)).collect(),
            },
        }
    }

    pub(super) fn argument(&mut self, arg: &FunctionArg) -> Result<Typed> {
        match arg {
            FunctionArg::Unnamed(FunctionArgExpr::QualifiedWildcard(name)) => self.whole_row(&object_name(name)?),
            _ => self.expr(plain_argument(arg)?),
        }
    }

    /// Puts the arguments of `make_interval`, the only function with named arguments, in positional order.
    fn interval_parts(&mut self, args: &[FunctionArg]) -> Result<Vec<Typed>> {
        let mut parts = vec![Typed::new(Expr::constant(0), Type::Int4); INTERVAL_PARTS.len().max(args.len())];
        for (position, arg) in args.iter().enumerate() {
            let (position, expr) = match arg {
                FunctionArg::Named { name, arg: FunctionArgExpr::Expr(expr), .. }
                | FunctionArg::ExprNamed { name: Ast::Identifier(name), arg: FunctionArgExpr::Expr(expr), .. } => {
                    let position = INTERVAL_PARTS.iter().position(|part| *part == identifier(name));
                    (
                        position.ok_or_else(|| {
                            Error::new(SqlState::UNDEFINED_FUNCTION, format!("make_interval has no argument {name}"))
                        })?,
                        expr,
                    )
                }
                _ => (position, plain_argument(arg)?),
            };
            parts[position] = self.expr(expr)?;
        }
        Ok(parts)
    }

    fn aggregate(&mut self, mut call: Invocation, function: &ast::Function) -> Result<Aggregate> {
        let (distinct, keys) = modifiers(function)?;
        let joined = if call.callee.name == "string_agg" { plain_arguments(function)?.first().copied() } else { None };
        let mut order = Vec::new();
        for key in keys {
            let column = if function.within_group.is_empty() {
                let typed = self.settled(&key.expr)?;
                // An enum that the aggregate takes as text also sorts as text. One that the query casts keeps its order.
                let takes_text = distinct || joined == Some(&key.expr);
                let shown = self.shown(typed.clone())?.expr;
                let expr = if call.args[..call.callee.types.len()].contains(&shown) && takes_text {
                    shown
                } else {
                    typed.expr
                };
                super::scope::position_or_push(&mut call.args, expr)
            } else {
                call.args.len() - 1
            };
            order.push(sort_key(column, key)?);
        }
        if distinct && call.args.len() > call.callee.types.len() {
            return Err(Error::new(
                SqlState::INVALID_COLUMN_REFERENCE,
                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list",
            ));
        }
        let filter = function
            .filter
            .as_ref()
            .map(|filter| self.in_clause(Clause::plain("FILTER"), |binder| binder.condition(filter, "FILTER")));
        Ok(Aggregate { call, distinct, order, filter: filter.transpose()? })
    }

    fn add_aggregate(&mut self, mut aggregate: Aggregate) -> Result<usize> {
        let scope = self.scope();
        if !scope.clause.aggregates {
            return Err(Error::new(
                SqlState::GROUPING_ERROR,
                format!("aggregate functions are not allowed in {}", scope.clause.name),
            ));
        }
        let args = Expr::new(Op::Array, aggregate.call.args.clone());
        let (slots, read) = (args.slots(), || [&args].into_iter().chain(&aggregate.filter));
        if slots.iter().any(|slot| scope.is_aggregate(*slot) || scope.is_window(*slot)) {
            return Err(Error::new(
                SqlState::GROUPING_ERROR,
                "the argument of an aggregate cannot hold an aggregate or a window function",
            ));
        }
        refuse([
            (slots.iter().any(|slot| scope.is_expansion(*slot)), "a set-returning function inside an aggregate"),
            (
                read().all(|expr| expr.slots().is_empty()) && read().any(Expr::is_correlated),
                "an aggregate over only an outer query's columns",
            ),
        ])?;
        for known in &scope.aggregates {
            aggregate.call.slot = known.call.slot;
            if *known == aggregate {
                return Ok(known.call.slot);
            }
        }
        aggregate.call.slot = scope.new_slot();
        scope.aggregates.push(aggregate);
        Ok(scope.width - 1)
    }

    fn add_expansion(&mut self, call: Invocation) -> Result<usize> {
        let scope = self.scope();
        let nested = call.args.iter().flat_map(Expr::slots).any(|slot| scope.is_expansion(slot));
        refuse([
            (!scope.clause.sets, &format!("a set-returning function in {}", scope.clause.name)),
            (nested, "a set-returning function inside another"),
        ])?;
        if let Some(known) =
            scope.expansions.iter().find(|known| known.callee == call.callee && known.args == call.args)
        {
            return Ok(known.slot);
        }
        let slot = scope.new_slot();
        scope.expansions.push(Invocation { slot, ..call });
        Ok(slot)
    }
}

pub(super) fn plain_arguments(function: &ast::Function) -> Result<Vec<&Ast>> {
    match &function.args {
        FunctionArguments::List(list) => list.args.iter().map(plain_argument).collect(),
        _ => Err(Error::syntax(format!("{} needs a list of arguments", function.name))),
    }
}

pub(super) fn sort_key(column: usize, key: &ast::OrderByExpr) -> Result<Order> {
    refuse([
        (key.with_fill.is_some(), "WITH FILL"),
        (matches!(key.options.sort, Some(ast::OrderBySort::Using(_))), "ORDER BY with USING"),
    ])?;
    let descending = key.options.sort == Some(ast::OrderBySort::Desc);
    Ok(Order { column, descending, nulls_first: key.options.nulls_first.unwrap_or(descending) })
}

fn plain_argument(arg: &FunctionArg) -> Result<&Ast> {
    match arg {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(expr)) => Ok(expr),
        FunctionArg::Unnamed(_) => Err(Error::syntax("* is not allowed here")),
        _ => Err(Error::unsupported("a named argument")),
    }
}

/// Returns whether a call specifies `DISTINCT`, and the order of its input.
fn modifiers(function: &ast::Function) -> Result<(bool, &[ast::OrderByExpr])> {
    refuse([
        (function.null_treatment.is_some(), "IGNORE NULLS"),
        (function.parameters != FunctionArguments::None, "a second list of arguments"),
    ])?;
    let FunctionArguments::List(list) = &function.args else { return Ok((false, &[])) };
    let distinct = list.duplicate_treatment == Some(ast::DuplicateTreatment::Distinct);
    match &list.clauses[..] {
        [] => Ok((distinct, &function.within_group)),
        [ast::FunctionArgumentClause::OrderBy(order)] if function.within_group.is_empty() => Ok((distinct, order)),
        [.., clause] => Err(Error::unsupported(crate::error::excerpt(clause))),
    }
}
