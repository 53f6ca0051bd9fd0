//! Binds operators and predicates, and the subqueries that they test against.

use std::sync::Arc;

use sqlparser::ast::{self, BinaryOperator, Expr as Ast, InTarget, UnaryOperator};

use super::{
    Binder, Bound, Typed,
    coerce::{common_type, comparison_type},
};
use crate::{
    Column, Comparison, Error, Result, SqlState, Type, Value,
    error::excerpt,
    function::{is_of_extension, resolve},
    plan::{Expr, Node, Op, Quantified, Subquery, SubqueryKind, Test},
};

impl Binder<'_> {
    pub(super) fn operation(&mut self, expr: &Ast) -> Result<Typed> {
        match expr {
            Ast::BinaryOp { op: op @ (BinaryOperator::And | BinaryOperator::Or), .. } => self.chain(expr, op),
            Ast::BinaryOp { left, op, right } => match symbol(op)?.as_str() {
                "@@" => self.has_words(left, right),
                symbol => self.binary(left, symbol, right),
            },
            Ast::UnaryOp { op, expr } => self.unary(op, expr),
            Ast::IsNull(operand) => Ok(boolean(Op::IsNull, [self.expr(operand)?.expr])),
            Ast::IsNotNull(operand) => Ok(boolean(Op::IsNotNull, [self.expr(operand)?.expr])),
            Ast::IsTrue(operand) => Ok(self.is_not(operand, true.into())?.negated_if(true)),
            Ast::IsFalse(operand) => Ok(self.is_not(operand, false.into())?.negated_if(true)),
            Ast::IsUnknown(operand) => Ok(self.is_not(operand, Value::Null)?.negated_if(true)),
            Ast::IsNotTrue(operand) => self.is_not(operand, true.into()),
            Ast::IsNotFalse(operand) => self.is_not(operand, false.into()),
            Ast::IsNotUnknown(operand) => self.is_not(operand, Value::Null),
            Ast::IsDistinctFrom(left, right) | Ast::IsNotDistinctFrom(left, right) => {
                let (left, right) = (self.expr(left)?, self.expr(right)?);
                let operands = self.compare(vec![left], Comparison::Equal, vec![right])?.expr.args;
                Ok(boolean(Op::IsDistinct, operands).negated_if(matches!(expr, Ast::IsNotDistinctFrom(..))))
            }
            Ast::Between { expr, negated, low, high } => {
                let (value, low, high) = (self.operands(expr)?, self.operands(low)?, self.operands(high)?);
                let copy = value.iter().map(|typed| self.duplicate(typed)).collect::<Result<_>>()?;
                let above = self.compare(copy, Comparison::GreaterOrEqual, low)?.expr;
                Ok(boolean(Op::And, [above, self.compare(value, Comparison::LessOrEqual, high)?.expr])
                    .negated_if(*negated))
            }
            Ast::In { expr, target: InTarget::List(list), negated, global: false } => {
                Ok(self.in_list(expr, list)?.negated_if(*negated))
            }
            Ast::In { expr, target: InTarget::Subquery(subquery), negated, global: false } => {
                Ok(self.against_rows(expr, "=", subquery, false)?.negated_if(*negated))
            }
            Ast::AnyOp { left, compare_op, right, .. } | Ast::AllOp { left, compare_op, right } => {
                let (symbol, all) = (symbol(compare_op)?, matches!(expr, Ast::AllOp { .. }));
                match &**right {
                    Ast::Subquery(query) => self.against_rows(left, &symbol, query, all),
                    _ => self.against_array(left, &symbol, right, all),
                }
            }
            Ast::Like { negated, any: false, expr: text, pattern, escape_char }
            | Ast::ILike { negated, any: false, expr: text, pattern, escape_char }
            | Ast::SimilarTo { negated, expr: text, pattern, escape_char } => {
                let (text, mut pattern) =
                    (self.expr(text)?, self.exprs([pattern].into_iter().chain(escape_char).map(|expr| &**expr))?);
                let (symbol, pattern) = match expr {
                    Ast::SimilarTo { .. } => ("~", self.call("similar_to_escape", pattern)?),
                    _ => {
                        let pattern =
                            if escape_char.is_some() { self.call("like_escape", pattern)? } else { pattern.remove(0) };
                        (if let Ast::Like { .. } = expr { "~~" } else { "~~*" }, pattern)
                    }
                };
                Ok(self.call(symbol, vec![text, pattern])?.negated_if(*negated))
            }
            other => Err(Error::unsupported(format_args!("the expression {}", excerpt(other)))),
        }
    }

    /// Compares two values, or two rows.
    pub(super) fn compare(&mut self, left: Vec<Typed>, comparison: Comparison, right: Vec<Typed>) -> Result<Typed> {
        if left.len() != right.len() {
            return Err(Error::syntax("unequal number of entries in row expressions"));
        }
        let (mut lefts, mut rights) = (Vec::new(), Vec::new());
        for (mut left, mut right) in left.into_iter().zip(right) {
            if matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
                left = uncollated(left);
                right = uncollated(right);
            } else if left.is_collated || right.is_collated {
                left = self.shown(left)?;
                right = self.shown(right)?;
            }
            let ty = comparison_type(&[left.ty, right.ty], comparison.symbol())?;
            lefts.push(self.comparable(left, ty)?);
            rights.push(self.comparable(right, ty)?);
        }
        lefts.append(&mut rights);
        Ok(boolean(Op::Compare(comparison), lefts))
    }

    /// Binds a subquery that returns one value.
    pub(super) fn subquery(&mut self, query: &ast::Query, kind: SubqueryKind) -> Result<Typed> {
        self.ignores_columns = kind == SubqueryKind::Exists && is_plain_star(query);
        let (bound, captured, volatile) = self.inner_query(query)?;
        let bound = self.settle_columns(bound)?;
        let ty = match (&kind, &bound.columns[..]) {
            (SubqueryKind::Exists, _) => Type::Bool,
            (SubqueryKind::Array, [column]) => column.ty.array_or_error()?,
            (_, [column]) => column.ty,
            _ => return Err(Error::syntax("subquery must return only one column")),
        };
        let plan =
            if kind == SubqueryKind::Exists { bound.plan.for_exists().unwrap_or(bound.plan) } else { bound.plan };
        let subquery = Subquery { id: self.count(1)?, plan, kind, tested: 0, volatile };
        Ok(Typed::new(Expr::new(Op::Subquery(Arc::new(subquery)), captured), ty))
    }

    /// Binds a subquery whose only row is assigned to columns, and returns it as a record.
    pub(super) fn row_subquery(&mut self, query: &ast::Query, targets: &[Column]) -> Result<Typed> {
        let (bound, captured, volatile) = self.inner_query(query)?;
        if bound.columns.len() != targets.len() {
            return Err(Error::syntax("number of columns does not match number of values"));
        }
        let bound = self.settle_columns(bound)?;
        let bound = self.convert_columns(bound, |binder, at, typed| binder.assign(typed, &targets[at]))?;
        let record = Expr::new(Op::Record(targets.into()), Vec::from_iter((0..targets.len()).map(Expr::slot)));
        let plan = Node::Project(bound.plan, 0, vec![record].into()).plan();
        let subquery = Subquery { id: self.count(1)?, plan, kind: SubqueryKind::Scalar, tested: 0, volatile };
        Ok(Typed::new(Expr::new(Op::Subquery(Arc::new(subquery)), captured), Type::Record))
    }

    /// Returns a subquery, what it captures, and whether it is volatile.
    fn inner_query(&mut self, query: &ast::Query) -> Result<(Bound, Vec<Expr>, bool)> {
        let volatile_calls = self.volatile_calls;
        let (bound, captures) = self.looped(|binder| binder.bind_query(query, None))?;
        Ok((bound, self.reach_all(captures), self.volatile_calls > volatile_calls))
    }

    /// Binds a chain of `AND` or of `OR` without recursion, because programs write long ones.
    fn chain(&mut self, expr: &Ast, chained: &BinaryOperator) -> Result<Typed> {
        let (mut pending, mut operands, name) = (vec![expr], Vec::new(), chained.to_string());
        while let Some(expr) = pending.pop() {
            match expr {
                Ast::BinaryOp { left, op, right } if op == chained => pending.extend([&**right, &**left]),
                _ => operands.push(self.condition(expr, &name)?),
            }
        }
        Ok(boolean(if *chained == BinaryOperator::And { Op::And } else { Op::Or }, operands))
    }

    fn binary(&mut self, left: &Ast, symbol: &str, right: &Ast) -> Result<Typed> {
        let Some(comparison) = Comparison::from_symbol(symbol) else {
            return self.exprs([left, right]).and_then(|operands| self.call(symbol, operands));
        };
        let (left, right) = (self.operands(left)?, self.operands(right)?);
        self.compare(left, comparison, right)
    }

    fn unary(&mut self, op: &UnaryOperator, operand: &Ast) -> Result<Typed> {
        match (op, operand) {
            (UnaryOperator::Not, _) => Ok(boolean(Op::Not, [self.condition(operand, "NOT")?])),
            (UnaryOperator::Minus, Ast::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, false), .. })) => {
                self.number(&format!("-{digits}"))
            }
            _ => self.exprs([operand]).and_then(|operands| self.call(&op.to_string(), operands)),
        }
    }

    fn is_not(&mut self, operand: &Ast, truth: Value) -> Result<Typed> {
        Ok(boolean(Op::IsDistinct, [self.condition(operand, "IS")?, Expr::constant(truth)]))
    }

    /// Binds the fields of a row constructor, or else a single value.
    fn operands(&mut self, expr: &Ast) -> Result<Vec<Typed>> {
        match row_fields(expr)? {
            Some(fields) => self.exprs(fields),
            None => self.exprs([expr]),
        }
    }

    fn in_list(&mut self, expr: &Ast, list: &[Ast]) -> Result<Typed> {
        let mut left = self.operands(expr)?;
        if left.len() != 1 {
            let equal = |item| {
                let (left, right) =
                    (left.iter().map(|typed| self.duplicate(typed)).collect::<Result<_>>()?, self.operands(item)?);
                // As a conjunction, each row can be pushed down.
                let mut args = self.compare(left, Comparison::Equal, right)?.expr.args;
                let rights = args.split_off(args.len() / 2);
                let pairs = args
                    .into_iter()
                    .zip(rights)
                    .map(|pair| Expr::new(Op::Compare(Comparison::Equal), <[Expr; 2]>::from(pair)));
                Ok(Expr::new(Op::And, pairs.collect::<Vec<_>>()))
            };
            return Ok(boolean(Op::Or, list.iter().map(equal).collect::<Result<Vec<_>>>()?));
        }
        // As in PostgreSQL, two or more items that read no column have one type. Any other is compared on its own.
        let (left, items) = (left.remove(0), self.exprs(list)?);
        let (mut fixed, mut single): (Vec<_>, Vec<_>) =
            items.into_iter().partition(|item| item.expr.slots().is_empty());
        let mut tests = Vec::new();
        if fixed.len() > 1 {
            let copy = self.duplicate(&left)?;
            tests.push(self.among(copy, fixed)?);
        } else {
            single.splice(0..0, fixed.pop());
        }
        for item in single {
            let copy = self.duplicate(&left)?;
            tests.push(self.compare(vec![copy], Comparison::Equal, vec![item])?.expr);
        }
        Ok(if tests.len() == 1 { Typed::new(tests.remove(0), Type::Bool) } else { boolean(Op::Or, tests) })
    }

    /// Tests whether a value is among others, in their common type.
    fn among(&mut self, left: Typed, items: Vec<Typed>) -> Result<Expr> {
        let left = uncollated(left);
        let types: Vec<Type> = [&left].into_iter().chain(&items).map(|typed| typed.ty).collect();
        let ty = match common_type(&types) {
            Some(ty @ (Type::Float4 | Type::Bpchar)) => ty,
            _ => comparison_type(&types, "=")?,
        };
        // A left side of another type is not narrowed to `real`.
        let left_type = if ty == Type::Float4 { comparison_type(&[left.ty, ty], "=")? } else { ty };
        let left = self.comparable(left, left_type)?;
        let items = items.into_iter().map(|item| self.comparable(item, ty)).collect::<Result<Vec<_>>>()?;
        Ok(match items.iter().map(|item| item.as_constant().cloned()).collect::<Option<Vec<Value>>>() {
            Some(mut constants) => {
                constants.sort_unstable();
                Expr::new(Op::In(constants.into()), [left])
            }
            None => Expr::new(Op::Quantified(Quantified::IN), [left, Expr::new(Op::Array, items)]),
        })
    }

    /// Returns how a value of one type is tested against values of another, and the types to which both convert.
    fn test(&self, left: Type, symbol: &str, right: Type) -> Result<(Test, Type, Type)> {
        if let Some(comparison) = Comparison::from_symbol(symbol) {
            let ty = comparison_type(&[left, right], symbol)?;
            return Ok((Test::Compare(comparison), ty, ty));
        }
        let callee = resolve(symbol, &[left, right], self.source)?;
        Ok((Test::Call(callee.clone()), callee.types[0], callee.types[1]))
    }

    fn against_array(&mut self, left: &Ast, symbol: &str, array: &Ast, all: bool) -> Result<Typed> {
        let (left, array) = (self.expr(left)?, self.expr(array)?);
        let element = array.ty.element().or((array.ty == Type::Unknown).then_some(Type::Unknown));
        let element = element.ok_or_else(|| {
            Error::new(SqlState::WRONG_OBJECT_TYPE, "ANY and ALL need an array or a subquery on the right side")
        })?;
        let (test, left_type, element) = self.test(left.ty, symbol, element)?;
        let (left, array_type) = (Typed::new(self.coerce(left, left_type)?, left_type), element.array_or_error()?);
        let array = Typed::new(self.coerce(array, array_type)?, array_type);
        let operands = [
            self.coerce(left, unpadded(&test, left_type))?,
            self.coerce(array, unpadded(&test, element).array_or_error()?)?,
        ];
        Ok(boolean(Op::Quantified(Quantified { test, all }), operands))
    }

    fn against_rows(&mut self, left: &Ast, symbol: &str, query: &ast::Query, all: bool) -> Result<Typed> {
        let left = self.operands(left)?;
        let (bound, captured, volatile) = self.inner_query(query)?;
        let bound = self.settle_columns(bound)?;
        let (mut operands, mut types, mut tests) = (Vec::new(), Vec::new(), Vec::new());
        if left.len() != bound.columns.len()
            || left.is_empty()
            || (left.len() > 1 && Comparison::from_symbol(symbol).is_none())
        {
            return Err(Error::syntax(
                "the subquery has a different number of columns than the value it is compared with",
            ));
        }
        for (left, column) in left.into_iter().zip(&bound.columns) {
            let (test, left_type, right_type) = self.test(left.ty, symbol, column.ty)?;
            let left = Typed::new(self.coerce(left, left_type)?, left_type);
            operands.push(self.coerce(left, unpadded(&test, left_type))?);
            types.push(right_type);
            tests.push(test);
        }
        let bound = self.coerce_columns(bound, &types)?;
        let plan = self.coerce_columns(bound, &Vec::from_iter(types.iter().map(|ty| unpadded(&tests[0], *ty))))?.plan;
        let kind = SubqueryKind::Quantified(Quantified { test: tests.remove(0), all });
        let subquery = Subquery { id: self.count(1)?, plan, kind, tested: operands.len(), volatile };
        operands.extend(captured);
        Ok(boolean(Op::Subquery(Arc::new(subquery)), operands))
    }
}

/// Returns the fields of `(a, b)` or `ROW(a, b)`, and `None` for any other expression.
///
/// # Errors
/// 42601 or 0A000 for an argument of `ROW` that is no plain expression.
pub fn row_fields(expr: &Ast) -> Result<Option<Vec<&Ast>>> {
    match expr {
        Ast::Tuple(items) => Ok(Some(items.iter().collect())),
        Ast::Function(function) if function.name.to_string().eq_ignore_ascii_case("row") => {
            super::call::plain_arguments(function).map(Some)
        }
        _ => Ok(None),
    }
}

/// Whether a query is `SELECT * FROM`, without a clause that reads its columns or is bound before them.
fn is_plain_star(query: &ast::Query) -> bool {
    let has_tail =
        query.with.is_some() || query.order_by.is_some() || query.limit_clause.is_some() || query.fetch.is_some();
    query.body.as_select().filter(|_| !has_tail).is_some_and(|select| {
        let is_ungrouped = matches!(&select.group_by, ast::GroupByExpr::Expressions(keys, _) if keys.is_empty());
        let is_star =
            matches!(&select.projection[..], [ast::SelectItem::Wildcard(options)] if options.to_string().is_empty());
        is_star && is_ungrouped && select.having.is_none() && select.distinct.is_none() && !select.from.is_empty()
    })
}

fn boolean(op: Op, args: impl Into<Vec<Expr>>) -> Typed {
    Typed::new(Expr::new(op, args), Type::Bool)
}

/// Returns the type in which an operand is tested: a comparison ignores the padding of a `character(n)`.
fn unpadded(test: &Test, ty: Type) -> Type {
    if ty == Type::Bpchar && matches!(test, Test::Compare(_)) { Type::Text } else { ty }
}

fn symbol(op: &BinaryOperator) -> Result<String> {
    match op {
        BinaryOperator::PGCustomBinaryOperator(path) => match &path[..] {
            [symbol] => Ok(symbol.clone()),
            [schema, symbol] if schema.eq_ignore_ascii_case("pg_catalog") => Ok(symbol.clone()),
            [schema, symbol] if schema.eq_ignore_ascii_case("public") && is_of_extension(symbol) => Ok(symbol.clone()),
            _ => Err(Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("operator {} does not exist", excerpt(path.join("."))),
            )),
        },
        BinaryOperator::Overlaps => Err(Error::unsupported("OVERLAPS")),
        _ => Ok(op.to_string()),
    }
}

/// Undoes what `COLLATE` has made of an enum. Equality is the same for both types, and only the enum has an index.
fn uncollated(mut typed: Typed) -> Typed {
    match typed.expr.op {
        Op::Cast(from @ Type::Enum(id), Type::Text) if id.is_text && typed.is_collated => {
            Typed::new(typed.expr.args.remove(0), from)
        }
        _ => typed,
    }
}
