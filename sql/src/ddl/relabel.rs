//! Renames the label of an enum in the SQL that checks and indexes hold as text.
//!
//! Invariant: a literal changes only if it has the enum's type, which it takes from the column that it is compared with.

use super::check::unnested;
use super::default::call;
use super::enum_type::label;
use super::schema::{Schema, list, texts};
use crate::tables::deparse::{operands_mut, parse_expression, source_of};
use sqlparser::ast::{self, Expr};
use vivarium_schema::Input;
use vivarium_schema::sdl::outline::Directive;
use vivarium_sql_engine::{Error, Result, Type, Utc, Value, identifier};

/// The renaming of a label, within one table.
struct Relabeling<'a> {
    old: &'a str,
    new: &'a str,
    /// The labels of the enum. A literal that is none of them may be an array.
    labels: &'a [String],
    /// The table's columns of the enum.
    columns: Vec<String>,
}

impl Schema {
    /// Filters name a value as the SDL does, and need no change.
    pub(super) fn relabel(&mut self, type_name: &str, old: &str, new: &str) -> Result<()> {
        let labels = Vec::from_iter(self.definition_mut(type_name).members.iter().map(label));
        let tables = self.tables.iter().filter(|(_, entry)| entry.links.is_none());
        for table in Vec::from_iter(tables.map(|(table, _)| table.clone())) {
            let names = self.tables[&table].columns.iter().map(|slot| slot.sql.name.clone());
            let columns = names.filter(|column| self.enum_of_key(&table, column).as_deref() == Some(type_name));
            let relabeling = Relabeling { old, new, labels: &labels, columns: columns.collect() };
            if relabeling.columns.is_empty() {
                continue;
            }
            let item = self.item(&table);
            for directive in item.directives.iter_mut().chain(item.members.iter_mut().flat_map(|it| &mut it.directives))
            {
                if texts(directive.argument("condition")).iter().any(|text| relabeling.is_compared_as_text(text)) {
                    let what = format!("renaming a label that a check of \"{table}\" compares as text");
                    return Err(
                        Error::unsupported(what).with_hint("Drop the check, rename the label, and add it again.")
                    );
                }
                relabeling.edit(directive);
            }
            for check in &mut self.entry(&table).checks {
                check.condition = relabeling.text(&check.condition);
            }
        }
        Ok(())
    }
}

impl Relabeling<'_> {
    fn edit(&self, directive: &mut Directive) {
        let generated = (directive.name == "computed").then_some("sql");
        for argument in ["condition", "predicate", "expressions"].into_iter().chain(generated) {
            let before = texts(directive.argument(argument));
            let after = Vec::from_iter(before.iter().map(|text| self.text(text)));
            if after != before {
                let value = if argument == "expressions" { list(&after) } else { Input::String(after.concat()) };
                directive.set(argument, Some(value));
            }
        }
    }

    fn text(&self, source: &str) -> String {
        self.renamed(source, &|operand| self.is_of_enum(operand)).unwrap_or_else(|| source.to_owned())
    }

    /// In PostgreSQL such a check keeps the old text, whereas its filter would follow the value.
    fn is_compared_as_text(&self, source: &str) -> bool {
        let is_cast = |operand: &Expr| matches!(unnested(operand), Expr::Cast { expr, .. } if self.is_of_enum(expr));
        self.renamed(source, &is_cast).is_some()
    }

    /// Renames the label beside each operand that `is_typed` accepts. `None` if there is none.
    fn renamed(&self, source: &str, is_typed: &dyn Fn(&Expr) -> bool) -> Option<String> {
        let mut whole = parse_expression(source)?;
        let before = source_of(&whole);
        let mut pending = vec![&mut whole];
        while let Some(expr) = pending.pop() {
            let mut operands = operands_mut(expr);
            if operands.iter().any(|operand| is_typed(operand)) {
                operands.iter_mut().for_each(|operand| self.rename_literal(operand));
            }
            pending.extend(operands);
        }
        Some(source_of(&whole)).filter(|after| *after != before)
    }

    fn is_of_enum(&self, expr: &Expr) -> bool {
        match unnested(expr) {
            Expr::Identifier(name) => self.columns.contains(&identifier(name)),
            Expr::Array(array) => array.elem.iter().any(|item| self.is_of_enum(item)),
            function @ Expr::Function(_) => call(function).is_some_and(|(name, arguments)| {
                ["coalesce", "greatest", "least"].contains(&name.as_str())
                    && arguments.iter().any(|argument| self.is_of_enum(argument))
            }),
            _ => false,
        }
    }

    fn rename_literal(&self, expr: &mut Expr) {
        match expr {
            Expr::Nested(inner) | Expr::Cast { expr: inner, .. } => self.rename_literal(inner),
            Expr::Array(array) => array.elem.iter_mut().for_each(|item| self.rename_literal(item)),
            Expr::Value(literal) => {
                if let Some(text) = literal.value.clone().into_string().and_then(|text| self.literal(&text)) {
                    literal.value = ast::Value::SingleQuotedString(text);
                }
            }
            _ => {}
        }
    }

    /// The new text of a literal that is the label, or an array with it.
    fn literal(&self, text: &str) -> Option<String> {
        if text == self.old {
            return Some(self.new.to_owned());
        }
        let ty = Type::Text.array().filter(|_| self.labels.iter().all(|label| label != text))?;
        let Value::Array(array) = Value::from_text(text, ty, &Utc).ok()? else { return None };
        let is_old = |item: &Value| matches!(item, Value::Text(text) if **text == *self.old);
        let items = array.items.iter().map(|item| if is_old(item) { self.new.into() } else { item.clone() });
        Value::array(items.collect::<Vec<Value>>()).to_text(ty, &Utc).ok().filter(|_| array.items.iter().any(is_old))
    }
}
