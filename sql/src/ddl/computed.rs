//! `GENERATED ALWAYS AS` as `@computed`, for the operators and functions that mean the same in both.

use super::check::unnested;
use super::default::{DEPTH_MAX, call};
use super::schema::Schema;
use crate::tables::deparse::columns_mut;
use crate::tables::names::literal;
use crate::tables::value::MODIFIER_OFFSET;
use sqlparser::ast::{self, BinaryOperator as Operator, Expr, UnaryOperator};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, NO_MODIFIER, Result, Type, identifier};

const FUNCTIONS: [&str; 6] = ["lower", "upper", "length", "abs", "coalesce", "round"];

impl Schema {
    pub(super) fn compute(&mut self, table: &str, column: &str, expr: &Expr) -> Result<()> {
        let field = self.own_field(table, column)?;
        let mut fields = vec![field.clone()];
        let mut text = self.expression(table, expr, &mut fields, DEPTH_MAX)?;
        let sql = &self.column(table, column)?.sql;
        self.check_operands(table, expr, sql.ty)?;
        // SQL rounds a value to its column's scale, whereas `@precision` would reject it.
        if sql.ty == Type::Numeric && sql.modifier != NO_MODIFIER {
            text = format!("round({text}, {})", (sql.modifier - MODIFIER_OFFSET) & 0xffff);
        }
        let computed = Directive::new("computed").with("expr", Input::String(text)).with("stored", Input::Bool(true));
        let probed = self.probe(table, &fields, |item| {
            let member = item.members.iter_mut().find(|member| member.name == field);
            member.expect("the probe has the field").directives.push(computed.clone());
        });
        probed.map_err(|detail| unsupported().with_detail(detail))?;
        self.member(table, &field).directives.push(computed.with("sql", Input::String(expr.to_string())));
        self.slot(table, column).is_empty = false;
        Ok(())
    }

    /// Refuses operands that are stored in another form than the one that SQL computes with.
    fn check_operands(&self, table: &str, expr: &Expr, result: Type) -> Result<()> {
        for operand in columns_mut(&mut expr.clone()) {
            let Expr::Identifier(name) = operand else { continue };
            let ty = self.column(table, &identifier(name))?.sql.ty;
            if matches!(ty, Type::Interval | Type::Json | Type::Jsonb) || ty == Type::Float4 && result != ty {
                return Err(unsupported().with_detail(format!("It reads a column of type {ty}.")));
            }
        }
        Ok(())
    }

    fn expression(&self, table: &str, expr: &Expr, fields: &mut Vec<String>, depth: usize) -> Result<String> {
        let depth = depth.checked_sub(1).ok_or_else(unsupported)?;
        let mut inner = |expr: &Expr| self.expression(table, expr, fields, depth);
        Ok(match unnested(expr) {
            // `pg_dump` writes no-op casts explicitly.
            Expr::Cast { expr, data_type, .. }
                if matches!(Type::from_ast(data_type)?, (Type::Text | Type::Numeric | Type::Float8, -1)) =>
            {
                inner(expr)?
            }
            Expr::Identifier(name) => {
                fields.push(self.own_field(table, &identifier(name))?);
                fields[fields.len() - 1].clone()
            }
            Expr::Value(value) => match &value.value {
                ast::Value::Number(digits, _) => digits.clone(),
                ast::Value::SingleQuotedString(text) => literal(text),
                _ => return Err(unsupported()),
            },
            Expr::UnaryOp { op: UnaryOperator::Minus, expr } => format!("(-{})", inner(expr)?),
            Expr::BinaryOp { left, op: op @ (Operator::Plus | Operator::Minus | Operator::Multiply), right } => {
                format!("({} {op} {})", inner(left)?, inner(right)?)
            }
            Expr::BinaryOp { left, op: Operator::StringConcat, right } => {
                format!("({} + {})", inner(left)?, inner(right)?)
            }
            function @ Expr::Function(_) => {
                let known = call(function).filter(|(name, _)| FUNCTIONS.contains(&name.as_str()));
                let (name, arguments) = known.ok_or_else(unsupported)?;
                format!("{name}({})", arguments.into_iter().map(inner).collect::<Result<Vec<_>>>()?.join(", "))
            }
            _ => return Err(unsupported()),
        })
    }
}

fn unsupported() -> Error {
    Error::unsupported("this generated column")
        .with_hint(format!("It may use +, -, *, || and {}. @computed in the SDL has more.", FUNCTIONS.join(", ")))
}
