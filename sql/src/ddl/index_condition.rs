//! The columns that the condition of a partial index fixes. The index stores them first, so that the rows which meet
//! the condition lie together, in the order of its own columns.
//!
//! Invariant: a query that repeats the condition gives the planner a value, or a list of values, for each of them.

use super::check::unnested;
use super::default::constant;
use super::schema::Schema;
use crate::tables::IndexKind;
use sqlparser::ast::{BinaryOperator, DataType, Expr, InTarget, UnaryOperator};
use std::ops::RangeInclusive;
use vivarium_sql_engine::{Type, identifier};

/// The modifiers of `varchar(1)` to `varchar(255)`.
const SHORT_TEXT_MODIFIERS: RangeInclusive<i32> = 5..=259;

impl Schema {
    /// The columns that the parts of a condition fix.
    pub(super) fn fixed_columns(&self, table: &str, condition: &Expr) -> Vec<String> {
        let mut pending = vec![condition];
        let mut columns = Vec::new();
        while let Some(part) = pending.pop() {
            match unnested(part) {
                Expr::BinaryOp { left, op: BinaryOperator::And, right } => pending.extend([&**right, &**left]),
                test => columns.extend(self.fixed_column(table, test).filter(|column| !columns.contains(column))),
            }
        }
        columns
    }

    fn fixed_column(&self, table: &str, test: &Expr) -> Option<String> {
        let operand = match test {
            Expr::Identifier(_) => test,
            Expr::UnaryOp { op: UnaryOperator::Not, expr } => expr,
            Expr::IsTrue(operand) | Expr::IsFalse(operand) | Expr::IsNull(operand) => operand,
            Expr::BinaryOp { left, op: BinaryOperator::Eq, right }
            | Expr::AnyOp { left, compare_op: BinaryOperator::Eq, right, .. }
                if is_constant(right) =>
            {
                left
            }
            Expr::In { expr, target: InTarget::List(list), negated: false, global: false }
                if list.iter().all(is_constant) =>
            {
                expr
            }
            _ => return None,
        };
        let names_values =
            matches!(test, Expr::BinaryOp { .. } | Expr::AnyOp { .. } | Expr::In { target: InTarget::List(_), .. });
        let column = column_name(operand)?;
        let field = self.own_field(table, &column).ok()?;
        let member = self.table_definition(table).members.iter().find(|member| member.name == field)?;
        if ["computed", "encrypted"].iter().any(|directive| member.directive(directive).is_some()) {
            return None;
        }
        let is_cast = !matches!(unnested(operand), Expr::Identifier(_));
        let declared = &self.column(table, &column).ok()?.sql;
        let suits = match declared.ty {
            // A key has a limit on its length, so a long text would be refused, also in a row outside the condition.
            Type::Text | Type::Varchar => {
                (names_values && SHORT_TEXT_MODIFIERS.contains(&declared.modifier))
                    || self.enum_of_key(table, &column).is_some()
                    || self.tables[table].foreign_key(&column).is_some()
            }
            Type::Bool | Type::Uuid | Type::Date | Type::Timestamp | Type::TimestampTz => !is_cast,
            ty => ty.is_integer() && !is_cast,
        };
        (suits && self.index_paths(table, std::slice::from_ref(&column), IndexKind::Plain).is_ok()).then_some(column)
    }
}

fn is_constant(expr: &Expr) -> bool {
    constant(expr).is_some()
}

/// The column that an operand is, also under the cast to `text` that `pg_dump` adds.
fn column_name(operand: &Expr) -> Option<String> {
    match unnested(operand) {
        Expr::Identifier(name) => Some(identifier(name)),
        Expr::Cast { expr, data_type: DataType::Text, .. } => column_name(expr),
        _ => None,
    }
}
