//! Tests of enums in formulas: `state = 'open'` is `state == 'OPEN'`.

use super::super::check::unnested;
use super::super::default::{Constant, constant};
use super::super::enum_type::label;
use super::{Translator, unsupported};
use sqlparser::ast::{BinaryOperator as Operator, Expr, Ident};
use vivarium_schema::sdl::outline::Item;
use vivarium_sql_engine::{Error, Result, SqlState, identifier};

impl<'a> Translator<'a> {
    /// `=` or `<>` between a column of an enum and a label, or that column itself. `None` if no operand is such a column.
    pub(super) fn enum_test(&mut self, left: &Expr, operator: &Operator, right: &Expr) -> Result<Option<String>> {
        let (left, right) = (self.without_text_cast(left, right), self.without_text_cast(right, left));
        let found = self.enum_of(left).map(|it| (it, right)).or_else(|| self.enum_of(right).map(|it| (it, left)));
        let Some(((column, values), other)) = found else { return Ok(None) };
        let field = self.field(&column)?;
        let test = match constant(other) {
            Some(Constant::Text(text)) => {
                let value = values.iter().find(|value| label(value) == text).ok_or_else(|| {
                    Error::new(
                        SqlState::INVALID_TEXT_REPRESENTATION,
                        format!("invalid input value for enum: \"{text}\""),
                    )
                })?;
                format!("({field} == '{}')", value.name)
            }
            _ if unnested(left) == unnested(right) => format!("({field} == {field})"),
            _ => return Err(unsupported()),
        };
        match operator {
            Operator::Eq => Ok(Some(test)),
            Operator::NotEq => Ok(Some(format!("(not {test})"))),
            _ => Err(unsupported()),
        }
    }

    /// An enum's column in place of its text, if `other` is one of its labels.
    fn without_text_cast<'e>(&self, expr: &'e Expr, other: &Expr) -> &'e Expr {
        let column = constant(other).and_then(|label| self.schema.without_text_cast(self.table, expr, "eq", &label));
        column.filter(|column| self.enum_of(column).is_some()).unwrap_or(expr)
    }

    /// The column that an expression is, and the values of its enum.
    fn enum_of(&self, expr: &Expr) -> Option<(Ident, &'a [Item])> {
        let Expr::Identifier(column) = unnested(expr) else { return None };
        let name = identifier(column);
        let is_plain = self.schema.tables[self.table].foreign_key(&name).is_none()
            && self.type_of(expr).is_some_and(|ty| ty.element().is_none());
        let declared = self.schema.definition(&self.schema.enum_of_key(self.table, &name)?)?;
        is_plain.then(|| (column.clone(), &declared.members[..]))
    }
}
