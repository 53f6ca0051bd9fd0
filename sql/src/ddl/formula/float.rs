//! The floats of a formula whose every bit counts: those that are rounded, printed or made exact, and a `real` that is
//! widened. `@computed` keeps exact numbers exact and has only doubles, so each conversion of SQL is spelled out.

use super::{Translator, bounded, unsupported};
use crate::ddl::check::unnested;
use crate::ddl::default::call;
use sqlparser::ast::{self, BinaryOperator as Operator, Expr, UnaryOperator};
use vivarium_sql_engine::{Result, Type};

/// The significant digits that PostgreSQL keeps when it casts a `double precision`, or a `real`, to `numeric`.
const DOUBLE_DIGITS: u32 = 15;
const REAL_DIGITS: u32 = 6;
/// Enough for every `bigint`.
const INTEGER_DIGITS: u32 = 19;

impl Translator<'_> {
    /// A whole expression, with the cast to the type of the column that shows it.
    pub(super) fn assigned(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        match self.shown_as.filter(|_| self.is_inexact(expr)) {
            Some(ty) if ty.is_integer() => {
                Ok(format!("round(decimal(rint({}), {INTEGER_DIGITS}))", self.double(expr, depth)?))
            }
            Some(Type::Numeric) => self.decimal(expr, depth),
            Some(Type::Float8) if self.reads_real(expr) => self.double(expr, depth),
            _ => self.term(expr, depth),
        }
    }

    /// Whether it is a float that may have a fraction.
    pub(super) fn is_inexact(&self, expr: &Expr) -> bool {
        self.is_float(expr) && !self.is_whole(expr)
    }

    /// A number as a Float that equals SQL's float, or the one that SQL converts it to.
    pub(super) fn double(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        let depth = depth.checked_sub(1).ok_or_else(unsupported)?;
        let ty = self.type_of(expr).filter(|ty| ty.category() == 'N').ok_or_else(unsupported)?;
        if !self.is_float(expr) {
            return Ok(format!("float({})", self.term(expr, depth)?));
        }
        let text = match unnested(expr) {
            Expr::Identifier(name) => self.field(name)?,
            Expr::Cast { expr, .. } if ty == Type::Float8 => self.double(expr, depth)?,
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => format!("(-{})", self.double(expr, depth)?),
            Expr::BinaryOp { left, op: op @ (Operator::Plus | Operator::Minus | Operator::Multiply), right } => {
                format!("({} {op} {})", self.double(left, depth)?, self.double(right, depth)?)
            }
            function @ Expr::Function(_) => {
                let (name, arguments) = call(function).ok_or_else(unsupported)?;
                let name = match name.as_str() {
                    "round" => "rint",
                    name @ ("abs" | "coalesce") => name,
                    _ => return Err(unsupported()),
                };
                let arguments = arguments.iter().map(|argument| self.double(argument, depth));
                format!("{name}({})", arguments.collect::<Result<Vec<_>>>()?.join(", "))
            }
            _ => return Err(unsupported()),
        };
        bounded(if ty == Type::Float4 { format!("real({text})") } else { text })
    }

    /// The cast of a float to `numeric`.
    pub(super) fn decimal(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        let digits = if self.type_of(expr) == Some(Type::Float4) { REAL_DIGITS } else { DOUBLE_DIGITS };
        Ok(format!("decimal({}, {digits})", self.double(expr, depth)?))
    }

    /// The cast of a double to `text`. SQL prints the sign of a zero, which a Float does not have.
    pub(super) fn printed(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        if !self.may_be_negative_zero(expr, depth) {
            return Ok(format!("text({})", self.double(expr, depth)?));
        }
        let (has_minus, value) = (self.has_minus(expr, depth)?, self.double(expr, depth)?);
        bounded(format!("if({has_minus} and {value} == 0, '-0', text({value}))"))
    }

    /// The condition that a number is negative or `-0`.
    fn has_minus(&mut self, expr: &Expr, depth: usize) -> Result<String> {
        let is_negative = format!("({} < 0)", self.double(expr, depth)?);
        if !self.may_be_negative_zero(expr, depth) {
            return Ok(is_negative);
        }
        let mut of = |operand: &Expr| self.has_minus(operand, depth - 1);
        bounded(match unnested(expr) {
            Expr::Cast { expr, .. } => of(expr)?,
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => format!("(not {})", of(expr)?),
            Expr::BinaryOp { left, op: Operator::Multiply, right } => format!("({} != {})", of(left)?, of(right)?),
            Expr::BinaryOp { left, op: Operator::Plus, right } => {
                format!("({is_negative} or ({} and {}))", of(left)?, of(right)?)
            }
            Expr::BinaryOp { left, op: Operator::Minus, right } => {
                format!("({is_negative} or ({} and (not {})))", of(left)?, of(right)?)
            }
            _ => match (arguments_of("round", expr).as_deref(), arguments_of("coalesce", expr)) {
                (Some([number]), _) => of(number)?,
                (_, Some(all)) => {
                    format!("coalesce({})", all.into_iter().map(of).collect::<Result<Vec<_>>>()?.join(", "))
                }
                _ => return Err(unsupported().with_detail("It prints a float that could be -0.")),
            },
        })
    }

    pub(super) fn may_be_negative_zero(&self, expr: &Expr, depth: usize) -> bool {
        let Some(depth) = depth.checked_sub(1) else { return true };
        let may_be = |operand: &Expr| self.may_be_negative_zero(operand, depth);
        match unnested(expr) {
            _ if !self.is_float(expr) || arguments_of("abs", expr).is_some() => false,
            Expr::Cast { expr: operand, .. } | Expr::BinaryOp { left: operand, op: Operator::Minus, .. } => {
                may_be(operand)
            }
            Expr::BinaryOp { left, op: Operator::Plus, right } => may_be(left) && may_be(right),
            Expr::BinaryOp { left, op: Operator::Multiply, right } if is_positive(right) => may_be(left),
            Expr::BinaryOp { left, op: Operator::Multiply, right } if is_positive(left) => may_be(right),
            _ => arguments_of("coalesce", expr)
                .or_else(|| arguments_of("round", expr).filter(|_| self.is_whole(expr)))
                .is_none_or(|arguments| arguments.into_iter().any(may_be)),
        }
    }

    fn is_float(&self, expr: &Expr) -> bool {
        matches!(self.type_of(expr), Some(Type::Float4 | Type::Float8))
    }

    fn reads_real(&self, expr: &Expr) -> bool {
        let columns = &self.schema.tables[self.table].columns;
        let shown = self.schema.deparse(self.table, expr);
        shown.is_some_and(|shown| shown.columns.iter().any(|at| columns[*at].sql.ty == Type::Float4))
    }
}

/// The arguments of an expression, if it is a call of this function.
fn arguments_of<'e>(function: &str, expr: &'e Expr) -> Option<Vec<&'e Expr>> {
    let (name, arguments) = call(expr).filter(|_| matches!(unnested(expr), Expr::Function(_)))?;
    (name == function).then_some(arguments)
}

/// Whether it is a literal above zero.
fn is_positive(expr: &Expr) -> bool {
    match unnested(expr) {
        Expr::Cast { expr, data_type: ast::DataType::DoublePrecision | ast::DataType::Float8, .. } => is_positive(expr),
        Expr::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. }) => {
            digits.parse::<f64>().is_ok_and(|number| number > 0.0)
        }
        _ => false,
    }
}
