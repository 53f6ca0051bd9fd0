//! Runs blocks of PL/pgSQL: that of a `DO`, or of a temporary function.
//!
//! Invariant: a handler runs only after all that its block has done is undone. Variables keep their values.

use super::Session;
use super::statement::Statement;
use super::transaction::Block as BlockState;
use crate::port::StatementText;
use crate::port::wire::SessionError;
use crate::{ddl, write};
use sqlparser::ast;
use std::rc::Rc;
use vivarium_sql_engine::{Block, BlockStep, Column, Error, Result, Row, SqlState, Type, Value};

/// The name of the savepoint of a block that has handlers.
const SAVEPOINT: &str = "block with handlers";

/// A variable that a block can set, and its caller read.
pub(super) struct Variable {
    pub name: String,
    /// One column, or those of a table.
    pub columns: Vec<Column>,
    pub is_row: bool,
    pub values: Row,
}

/// What the statements of a block run with.
struct Frame<'f> {
    text: &'f StatementText,
    variables: &'f mut [Variable],
    /// The error that is being handled.
    caught: Option<Error>,
}

impl Session<'_> {
    /// Runs the code of a block. `text` is the statement that has called it.
    pub(super) fn run_block(
        &mut self,
        (language, body): (&str, &str),
        text: &StatementText,
        variables: &mut [Variable],
    ) -> Result<(), SessionError> {
        let _trees = self.context.reserve_trees(body)?;
        let block = Block::parse(language, body)?;
        // Its statements are not the last of their transaction, and may set savepoints, as in a transaction block.
        let outer = std::mem::replace(&mut self.transaction.block, BlockState::Open);
        let result = self.run_with_handlers(block, &mut Frame { text, variables, caught: None });
        self.transaction.block = outer;
        result
    }

    fn run_with_handlers(
        &mut self,
        Block { steps, handlers }: Block,
        frame: &mut Frame<'_>,
    ) -> Result<(), SessionError> {
        if handlers.is_empty() {
            return self.run_steps(steps, frame);
        }
        self.set_savepoint(SAVEPOINT.to_owned())?;
        let error = match self.run_steps(steps, frame) {
            Ok(()) => return Ok(self.release_savepoint(SAVEPOINT)?),
            Err(SessionError::Failed(error)) => error,
            Err(fatal) => return Err(fatal),
        };
        self.roll_back_to(SAVEPOINT)?;
        self.release_savepoint(SAVEPOINT)?;
        let Some((_, steps)) = handlers.into_iter().find(|(codes, _)| codes.contains(&error.code)) else {
            return Err(error.into());
        };
        frame.caught = Some(error);
        self.run_steps(steps, frame)
    }

    fn run_steps(&mut self, steps: Vec<BlockStep>, frame: &mut Frame<'_>) -> Result<(), SessionError> {
        for step in steps {
            self.context.check()?;
            match step {
                BlockStep::Sql(syntax, into) => self.run_step(*syntax, into.as_deref(), frame)?,
                BlockStep::If(branches, otherwise) => {
                    let chosen = self.choose(branches, frame)?;
                    self.run_steps(chosen.unwrap_or(otherwise), frame)?;
                }
                BlockStep::GetDetail(name) => {
                    let caught = frame
                        .caught
                        .as_ref()
                        .ok_or_else(|| Error::unsupported("GET STACKED DIAGNOSTICS outside a handler"))?;
                    let detail = Value::text(caught.detail.clone().unwrap_or_default());
                    frame.assign(&name, &[Column::new("detail", Type::Text)], Some(vec![detail]))?;
                }
            }
        }
        Ok(())
    }

    /// The statements of the first branch whose condition holds.
    fn choose(
        &mut self,
        branches: Vec<(ast::Statement, Vec<BlockStep>)>,
        frame: &Frame<'_>,
    ) -> Result<Option<Vec<BlockStep>>, SessionError> {
        for (test, steps) in branches {
            let statement = Rc::new(Statement::simple(test, frame.text.clone()));
            let outcome = self.execute(&statement, Vec::new()).map_err(|error| frame.refuse_variable(error))?;
            let row = outcome.unwrap_or_default().next()?;
            if matches!(row.as_deref(), Some([Value::Bool(true)])) {
                return Ok(Some(steps));
            }
        }
        Ok(None)
    }

    fn run_step(
        &mut self,
        syntax: ast::Statement,
        into: Option<&str>,
        frame: &mut Frame<'_>,
    ) -> Result<(), SessionError> {
        if !write::is_write(&syntax) && !ddl::is_ddl(&syntax) {
            return Err(Error::unsupported("this statement in PL/pgSQL").into());
        }
        let statement = Rc::new(Statement::simple(syntax, frame.text.clone()));
        let mut outcome = self.execute(&statement, Vec::new())?.unwrap_or_default();
        let (row, has_more) = (outcome.next()?, outcome.next()?.is_some());
        Ok(match (outcome.columns(), into) {
            (None, None) => Ok(()),
            (Some(_), Some(_)) if has_more => {
                Err(Error::new(SqlState::TOO_MANY_ROWS, "query returned more than one row"))
            }
            (Some(columns), Some(name)) => frame.assign(name, columns, row),
            (Some(_), None) => Err(Error::syntax("query has no destination for result data")),
            (None, Some(_)) => Err(Error::syntax("INTO used with a command that cannot return data")),
        }?)
    }
}

impl Frame<'_> {
    /// Turns the error for an unknown column into a refusal if PostgreSQL would have read a variable of that name.
    fn refuse_variable(&self, error: SessionError) -> SessionError {
        let unknown = match &error {
            SessionError::Failed(failed) if failed.code == SqlState::UNDEFINED_COLUMN => failed.message.clone(),
            _ => return error,
        };
        let implicit: &[&str] = if self.caught.is_some() { &["found", "sqlstate", "sqlerrm"] } else { &["found"] };
        let mut names = implicit.iter().copied().chain(self.variables.iter().map(|variable| variable.name.as_str()));
        let Some(name) = names.find(|name| unknown == format!("column \"{name}\" does not exist")) else {
            return error;
        };
        Error::unsupported(format_args!("reading the variable \"{name}\""))
            .with_hint("Test the rows with IF EXISTS (SELECT ...).")
            .into()
    }

    /// Sets a variable to a row of these columns, or to null.
    fn assign(&mut self, name: &str, columns: &[Column], row: Option<Row>) -> Result<()> {
        let variable = self.variables.iter_mut().find(|variable| variable.name == name);
        let variable = variable.ok_or_else(|| Error::syntax(format!("\"{name}\" is not a known variable")))?;
        if !variable.columns.iter().map(|column| column.ty).eq(columns.iter().map(|column| column.ty)) {
            return Err(Error::unsupported(format_args!("setting \"{name}\" to a value of another type")));
        }
        variable.values = row.unwrap_or_else(|| vec![Value::Null; columns.len()]);
        Ok(())
    }
}
