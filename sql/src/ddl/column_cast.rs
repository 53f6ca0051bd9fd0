//! Casts of a column in checks and indexes. PostgreSQL keeps them when the column gets another type, also the implicit
//! ones: a check of a `varchar` goes on comparing texts after the column has become a number.
//!
//! Invariant: a cast is left out only where that changes no comparison.

use super::check::unnested;
use super::default::Constant;
use super::schema::Schema;
use crate::tables::deparse::operands_mut;
use sqlparser::ast::Expr;
use vivarium_sql_engine::{NO_MODIFIER, Type, Utc, Value, identifier};

impl Schema {
    /// What a filter tests in place of `expr` against these constants. `None` if `expr` is the text of an enum, a date
    /// or a uuid, and comparing the values themselves could have another result.
    pub(super) fn without_text_cast<'e>(
        &self,
        table: &str,
        expr: &'e Expr,
        operator: &str,
        operand: &Constant,
    ) -> Option<&'e Expr> {
        let Expr::Cast { expr: column, data_type, .. } = unnested(expr) else { return Some(expr) };
        let (Expr::Identifier(name), Ok((Type::Text | Type::Varchar, NO_MODIFIER))) =
            (unnested(column), Type::from_ast(data_type))
        else {
            return Some(expr);
        };
        let Ok(slot) = self.column(table, &identifier(name)) else { return Some(expr) };
        let items = if let Constant::List(items) = operand { &items[..] } else { std::slice::from_ref(operand) };
        let is_alike = match slot.sql.ty {
            // Labels sort as they were declared.
            _ if self.enum_of_key(table, &slot.sql.name).is_some() => {
                let is_label = |item| self.operand(table, (&slot.path[0], slot.sql.ty), item).is_ok();
                ["eq", "ne", "in", "notIn"].contains(&operator) && items.iter().all(is_label)
            }
            ty @ (Type::Date | Type::Uuid) => items.iter().all(|item| is_usual_text(item, ty)),
            _ => return Some(expr),
        };
        is_alike.then_some(column)
    }

    /// Whether a test compares a date with a constant that has a time of day, which a filter of dates would drop.
    pub(super) fn compares_date_with_time(&self, table: &str, test: &Expr) -> bool {
        let is_date = |at: &usize| self.tables[table].columns[*at].sql.ty == Type::Date;
        let has_time = |expr: &Expr| {
            let shown = self.deparse(table, expr).filter(|shown| shown.columns.is_empty());
            shown
                .is_some_and(|it| matches!(it.ty(), Type::Timestamp | Type::TimestampTz) && !is_midnight(&it.text.full))
        };
        self.deparse(table, test).is_some_and(|shown| shown.columns.iter().any(is_date))
            && has_part(test.clone(), has_time)
    }
}

/// Whether an expression with its types spelled out casts this column.
pub(super) fn casts_column(typed: Expr, column: &str) -> bool {
    let is_column = |expr: &Expr| matches!(unnested(expr), Expr::Identifier(name) if identifier(name) == column);
    has_part(typed, |part| matches!(part, Expr::Cast { expr, .. } if is_column(expr)))
}

fn has_part(mut whole: Expr, is_wanted: impl Fn(&Expr) -> bool) -> bool {
    let mut pending = vec![&mut whole];
    while let Some(expr) = pending.pop() {
        if is_wanted(expr) {
            return true;
        }
        pending.extend(operands_mut(expr));
    }
    false
}

/// For a constant as the catalogs print it.
fn is_midnight(shown: &str) -> bool {
    [" 00:00:00'", " 00:00:00+00'", "'::date"].iter().any(|end| shown.contains(end))
}

/// Whether a constant is written as a value of this type is printed. Such texts sort as their values do.
fn is_usual_text(constant: &Constant, ty: Type) -> bool {
    let Constant::Text(text) = constant else { return true };
    // Years beyond 9999 and before 1 have longer texts.
    let is_short = ty != Type::Date || text.len() == "0001-01-01".len();
    is_short && Value::from_text(text, ty, &Utc).and_then(|value| value.to_text(ty, &Utc)).is_ok_and(|it| it == *text)
}
