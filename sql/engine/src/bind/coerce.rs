//! Converts expressions to the types their context requires. Literals are parsed and parameters are typed here.

use super::{Binder, Bound, Typed};
use crate::{
    Column, EnumId, Error, NO_MODIFIER, Result, SqlState, Type, Value,
    plan::{Expr, Node, Op},
    value::cast::{Coercion, check_assignable, coercion, convert, is_free, no_cast},
};

/// Returns the type to which all `types` convert implicitly; `text` if all are unknown.
pub fn common_type(types: &[Type]) -> Option<Type> {
    let converts = |from, to| coercion(from, to) == Some(Coercion::Implicit);
    let known = types.iter().copied().filter(|ty| *ty != Type::Unknown);
    let widest = known.reduce(|best, ty| if converts(best, ty) && !converts(ty, best) { ty } else { best });
    Some(widest.unwrap_or(Type::Text)).filter(|widest| types.iter().all(|ty| converts(*ty, *widest)))
}

/// Returns the type in which values of `types` are compared.
pub(super) fn comparison_type(types: &[Type], operator: &str) -> Result<Type> {
    let is_textual = |ty: &Type| ty.is_string() || matches!(ty, Type::Char | Type::Unknown);
    let is_shown_as_text = |ty: &Type| is_textual(&shown_type(*ty));
    if let Some(Type::Enum(id)) = types.iter().find(|ty| matches!(ty, Type::Enum(EnumId { is_text: true, .. })))
        && types.iter().all(|ty| if let Type::Enum(other) = ty { other.oid == id.oid } else { is_textual(ty) })
    {
        // A text that is no label equals no value of an enum that clients see as text, but has no place in its order.
        return Ok(Type::Enum(EnumId { is_text: matches!(operator, "=" | "<>"), ..*id }));
    }
    match common_type(types) {
        // Two enums have no order in common.
        _ if types.iter().all(is_shown_as_text) => {
            let pads = |ty: &Type| matches!(ty, Type::Bpchar | Type::Varchar | Type::Unknown);
            Ok(if types.contains(&Type::Bpchar) && types.iter().all(pads) { Type::Bpchar } else { Type::Text })
        }
        None if types.iter().all(|ty| ty.is_oid()) => Ok(Type::Oid),
        Some(Type::Float4) if types.iter().any(|ty| ty.is_number() && *ty != Type::Float4) => Ok(Type::Float8),
        Some(Type::Int2Vector) if types.iter().any(|ty| matches!(ty, Type::Array(_))) => Ok(Type::Array(&Type::Int2)),
        Some(ty) if !matches!(ty, Type::Json | Type::JsonPath | Type::Point) => Ok(ty),
        _ => {
            let other = types.iter().find(|ty| common_type(&[types[0], **ty]).is_none()).unwrap_or(&types[0]);
            Err(Error::new(
                SqlState::UNDEFINED_FUNCTION,
                format!("operator {} {operator} {other} does not exist", types[0]),
            )
            .with_hint("Cast one of the operands."))
        }
    }
}

pub(super) fn matched_type(types: &[Type], construct: &str) -> Result<Type> {
    common_type(types).ok_or_else(|| {
        let mut names: Vec<String> = types.iter().filter(|ty| **ty != Type::Unknown).map(Type::to_string).collect();
        names.dedup();
        names.truncate(4);
        Error::new(SqlState::DATATYPE_MISMATCH, format!("{construct} types {} cannot be matched", names.join(" and ")))
    })
}

/// Returns `text` or `text[]` for an enum that clients see as such, and any other type as it is.
pub(super) fn shown_type(ty: Type) -> Type {
    if ty.enum_id().is_some_and(|id| id.is_text) { ty.without_enum() } else { ty }
}

/// Whether every value that an expression can return is a parameter, or a constant that passes `test`.
fn yields_only(expr: &Expr, test: &dyn Fn(&Value) -> bool) -> bool {
    // Each condition precedes its result, and the result of `ELSE` is alone.
    let branches = |args: &[Expr]| args.chunks(2).filter_map(<[Expr]>::last).all(|result| yields_only(result, test));
    match expr.op {
        Op::Case => branches(&expr.args),
        Op::Switch => branches(&expr.args[1..]),
        Op::Coalesce => expr.args.iter().all(|result| yields_only(result, test)),
        Op::Parameter(_) => true,
        _ => expr.as_constant().is_some_and(test),
    }
}

/// Whether a constant is converted when it is bound: a literal, or by a cast that cannot fail and reads no setting.
fn is_constant_cast(from: Type, to: Type) -> bool {
    from == Type::Unknown
        || (from.is_integer() && to.is_number() && to > from)
        || (from, to) == (Type::Bpchar, Type::Text)
}

impl Binder<'_> {
    /// Converts with any cast. The caller has checked that the context allows it.
    pub(super) fn coerce(&mut self, Typed { mut expr, mut ty, .. }: Typed, to: Type) -> Result<Expr> {
        if let (Op::Parameter(at), Type::Unknown) = (&expr.op, ty) {
            if self.parameters[*at] == Type::Unknown {
                self.parameters[*at] = to;
            }
            ty = self.parameters[*at];
        }
        // A parameter may have been read outside a transaction, where the labels of an enum are unknown.
        if matches!(expr.op, Op::Parameter(_)) && ty.enum_id().is_some() {
            expr = Expr::new(Op::Cast(ty.without_enum(), ty), [expr]);
        }
        coercion(ty, to).ok_or_else(|| no_cast(ty, to))?;
        Ok(match expr.as_constant() {
            _ if is_free(ty, to) => expr,
            Some(value) if is_constant_cast(ty, to) => {
                let constant = Expr::constant(convert(value.clone(), ty, to, self.source)?);
                self.weigh(&constant).map(|()| constant)?
            }
            _ => Expr::new(Op::Cast(ty, to), [expr]),
        })
    }

    /// Converts for a comparison, in which the padding of a `character(n)` does not count.
    pub(super) fn comparable(&mut self, typed: Typed, to: Type) -> Result<Expr> {
        let expr = self.coerce(typed, to)?;
        if to == Type::Bpchar { self.coerce(Typed::new(expr, to), Type::Text) } else { Ok(expr) }
    }

    /// Converts where the grammar expects one type, as `WHERE` does a `boolean`.
    pub(super) fn expect(&mut self, typed: Typed, to: Type, construct: &str) -> Result<Expr> {
        if coercion(typed.ty, to).is_none_or(|coercion| coercion == Coercion::Explicit) {
            return Err(Error::new(
                SqlState::DATATYPE_MISMATCH,
                format!("argument of {construct} must be type {to}, not type {}", typed.ty),
            ));
        }
        self.coerce(typed, to)
    }

    pub(super) fn cast(&mut self, typed: Typed, (ty, modifier): (Type, i32), coercion: Coercion) -> Result<Typed> {
        let fits = modifier == NO_MODIFIER || (typed.ty, typed.modifier) == (ty, modifier);
        let expr = self.coerce(typed, ty)?;
        let expr = if fits { expr } else { Expr::new(Op::Fit(ty, modifier, coercion), [expr]) };
        Ok(Typed { modifier, ..Typed::new(expr, ty) })
    }

    pub(super) fn assign(&mut self, typed: Typed, column: &Column) -> Result<Typed> {
        check_assignable(typed.ty, column)?;
        self.cast(typed, (column.ty, column.modifier), Coercion::Assignment)
    }

    /// Resolves a still untyped expression to `text`.
    pub(super) fn settle(&mut self, typed: Typed) -> Result<Typed> {
        if typed.ty == Type::Unknown { Ok(Typed::new(self.coerce(typed, Type::Text)?, Type::Text)) } else { Ok(typed) }
    }

    /// Converts to its [`shown_type`].
    pub(super) fn shown(&mut self, typed: Typed) -> Result<Typed> {
        let ty = shown_type(typed.ty);
        if ty == typed.ty { Ok(typed) } else { Ok(Typed::new(self.coerce(typed, ty)?, ty)) }
    }

    /// Converts the operands of a comparison or a function to their [`shown_type`], if one of them is collated.
    pub(super) fn collate(&mut self, operands: Vec<Typed>) -> Result<Vec<Typed>> {
        if !operands.iter().any(|operand| operand.is_collated) {
            return Ok(operands);
        }
        operands.into_iter().map(|operand| self.shown(operand)).collect()
    }

    /// As [`Binder::unify`], for the results of `CASE` or `COALESCE`.
    pub(super) fn unify_results(&mut self, results: Vec<Typed>, construct: &str) -> Result<(Vec<Expr>, Type)> {
        let ty = self.result_type(&results, construct)?;
        Ok((results.into_iter().map(|result| self.coerce(result, ty)).collect::<Result<_>>()?, ty))
    }

    /// Returns the type of `CASE`, `COALESCE` or a column of `UNION`. An enum that clients see as text keeps its order,
    /// unless one of the results is some other text.
    pub(super) fn result_type(&self, results: &[Typed], construct: &str) -> Result<Type> {
        let types = Vec::from_iter(results.iter().map(|result| result.ty));
        let matched = matched_type(&types, construct)?;

        let first_enum = types.into_iter().find(|ty| ty.enum_id().is_some());
        let kept = first_enum.filter(|ty| results.iter().all(|result| self.belongs_to_enum(result, *ty)));
        Ok(kept.unwrap_or(shown_type(matched)))
    }

    /// Whether a result has the type of an enum or of its arrays, or is null, a literal of its labels, a parameter,
    /// or a `CASE` or `COALESCE` of those.
    /// A parameter may have any type of text, because many drivers declare one for every string.
    fn belongs_to_enum(&self, result: &Typed, ty: Type) -> bool {
        let Some(id) = ty.enum_id().filter(|_| !result.is_collated) else { return false };
        if let Some(own) = result.ty.enum_id() {
            return own.oid == id.oid;
        }

        // Unlike the enum that clients see as text, this type rejects a text that is not a label.
        let strict = Type::Enum(EnumId { is_text: false, ..id });
        let strict = if ty.element().is_some() { strict.array() } else { Some(strict) };
        let is_label = |value: &Value| {
            strict.is_some_and(|strict| convert(value.clone(), Type::Unknown, strict, self.source).is_ok())
        };
        match result.expr.op {
            // A literal that is cast to text is meant as text.
            Op::Constant(_) => result.ty == Type::Unknown && yields_only(&result.expr, &is_label),
            Op::Parameter(_) => true,
            _ => result.ty == Type::Text && yields_only(&result.expr, &is_label),
        }
    }

    /// Converts the branches of a construct to their common type.
    pub(super) fn unify(&mut self, branches: Vec<Typed>, construct: &str) -> Result<(Vec<Expr>, Type)> {
        let ty = matched_type(&branches.iter().map(|branch| branch.ty).collect::<Vec<_>>(), construct)?;
        Ok((branches.into_iter().map(|branch| self.coerce(branch, ty)).collect::<Result<_>>()?, ty))
    }

    /// Converts each column of a query.
    pub(super) fn convert_columns(
        &mut self,
        mut bound: Bound,
        mut convert: impl FnMut(&mut Self, usize, Typed) -> Result<Typed>,
    ) -> Result<Bound> {
        let mut outputs = Vec::new();
        self.count(bound.columns.len())?;
        for (at, (column, untyped)) in bound.columns.iter_mut().zip(&mut bound.untyped).enumerate() {
            let typed = convert(self, at, Typed::of(untyped.take().unwrap_or(Expr::slot(at)), column))?;
            (column.ty, column.modifier) = (typed.ty, typed.modifier);
            outputs.push(typed.expr);
        }
        if outputs.iter().enumerate().any(|(at, output)| output.as_slot() != Some(at)) {
            bound.plan = Node::Project(bound.plan, 0, outputs.into()).plan();
        }
        Ok(bound)
    }

    pub(super) fn settle_columns(&mut self, bound: Bound) -> Result<Bound> {
        self.convert_columns(bound, |binder, _, typed| binder.settle(typed))
    }

    pub(super) fn coerce_columns(&mut self, bound: Bound, types: &[Type]) -> Result<Bound> {
        self.convert_columns(bound, |binder, at, typed| Ok(Typed::new(binder.coerce(typed, types[at])?, types[at])))
    }
}
