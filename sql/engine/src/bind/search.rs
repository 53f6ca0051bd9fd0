//! Binds the search of texts: the operator `@@`, and the function `search` in `FROM`. The host runs both.

use std::sync::Arc;

use sqlparser::{ast::Expr as Ast, dialect::PostgreSqlDialect, parser::Parser, tokenizer::Token};

use super::{Binder, Typed};
use crate::{
    Column, Error, Result, SqlState, Table, Type,
    error::excerpt,
    function::{Body, Callee},
    plan::{Expr, Invocation, Op},
};

impl Binder<'_> {
    pub(super) fn has_words(&mut self, column: &Ast, text: &Ast) -> Result<Typed> {
        let (column, text) = (self.expr(column)?, self.expr(text)?);
        if column.ty == Type::Jsonb || text.ty == Type::JsonPath {
            return self.call("@@", vec![column, text]);
        }
        let language = self.language(&column.expr).ok_or_else(|| {
            Error::unsupported("@@ on anything but a column with @search").with_hint(
                "Give the field @search in the SDL. Use @@ in the query that references its table, not on a \
                            subquery's result.",
            )
        })?;
        if matches!(column.ty.element().unwrap_or(column.ty), Type::Json | Type::Jsonb) {
            return Err(Error::unsupported("@@ for the words of JSON").with_hint("Use search('table', text) in FROM."));
        }
        let language = Typed::new(Expr::constant(language.as_str()), Type::Text);
        let text = Typed::new(self.coerce(text, Type::Text)?, Type::Text);
        self.call("@@", vec![column, text, language])
    }

    /// Binds `search(table, text)`, whose columns are the table's and a score.
    pub(super) fn search(&mut self, args: Vec<Typed>) -> Result<Invocation> {
        let usage = || {
            Error::new(SqlState::UNDEFINED_FUNCTION, "search takes the name of a table, as a constant, and a text")
                .with_hint("The name cannot be a parameter: SELECT * FROM search('posts', $1).")
        };
        let Ok([name, text]) = <[Typed; 2]>::try_from(args) else { return Err(usage()) };
        let table = self.searched_table(name.expr.as_constant().and_then(|it| it.as_text().ok()).ok_or_else(usage)?)?;
        let mut score = "score".to_owned();
        while table.columns.iter().any(|column| column.name == score) {
            score.insert(0, '_');
        }
        self.tables.insert([table.schema.clone(), table.name.clone()]);
        let columns = table.columns.into_iter().chain([Column::new(score, Type::Float8)]).collect();
        let (name, types) = ("search".to_owned(), vec![Type::Text; 3]);
        let callee = Arc::new(Callee { name, body: Body::Search, types, result: Type::Record, columns });
        let [schema, name] = [table.schema, table.name].map(|part| Expr::constant(part.as_str()));
        Ok(Invocation { callee, args: vec![schema, name, self.coerce(text, Type::Text)?], slot: 0 })
    }

    /// The name is written as in a statement.
    fn searched_table(&self, name: &str) -> Result<Table> {
        let parsed = Parser::new(&PostgreSqlDialect {})
            .try_with_sql(name)
            .ok()
            .and_then(|mut parser| parser.parse_object_name(false).ok().filter(|_| parser.peek_token() == Token::EOF));
        let table = match parsed.as_ref().map(|name| self.local_name(name)).transpose()?.as_deref() {
            Some([name]) => self.source.table(None, name)?,
            Some([schema, name]) => self.source.table(Some(schema), name)?,
            _ => None,
        };
        match table {
            Some(table) if !table.searched.is_empty() => Ok(table),
            Some(Table { name, .. }) => {
                Err(Error::new(SqlState::WRONG_OBJECT_TYPE, format!("table \"{name}\" has no column to search"))
                    .with_hint("Give a field @search in the schema."))
            }
            None => {
                Err(Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{}\" does not exist", excerpt(name))))
            }
        }
    }

    /// The language of the searched column that an expression reads, in this query or an outer one.
    fn language(&self, expr: &Expr) -> Option<String> {
        let (scope, expr) = match expr.op {
            Op::Outer(at) => self.frames.last()?.get(at).map(|(level, expr)| (&self.scopes[*level], expr))?,
            _ => (self.scopes.last()?, expr),
        };
        let slot = expr.as_slot()?;
        scope.fields.iter().find(|field| field.slot == Some(slot))?.language.clone()
    }
}
