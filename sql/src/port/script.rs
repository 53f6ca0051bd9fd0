//! Runs one text for a caller that the server has authenticated, and turns the session's messages into an answer.
//!
//! Invariant: it is the session of the port that runs the text, so both give the same results.

use super::message::{Fields, Severity};
use super::startup::{SignedIn, Startup};
use super::wire::{Departure, SessionError, Wire};
use super::{Guard, Port, panicked};
use crate::session::{ScriptLimits, Session};
use crate::tables::{Enum, Tables};
use serde::Serialize;
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Token, Tokenizer};
use std::cell::LazyCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use vivarium_schema::Database;
use vivarium_sql_engine::{Result, Type};
use vivarium_storage::runtime;

/// Statements, and their caller.
pub struct Script {
    /// The statements.
    pub text: String,
    /// The most rows that are returned for each.
    pub rows_max: usize,
    /// Every write and all DDL fail.
    pub is_read_only: bool,
    /// The database that they run in.
    pub database: Database,
    /// Its name.
    pub database_name: String,
    /// The credential, which each transaction verifies.
    pub session: vivarium_schema::Session,
    /// The value of `current_user`.
    pub user: String,
    /// The value of `is_superuser`.
    pub is_admin: bool,
    /// Ends a query whose rows nobody will read.
    pub has_left: Departure,
}

/// What a script has returned.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ScriptAnswer {
    /// One for each statement that has completed.
    results: Vec<Completed>,
    notices: Vec<Report>,
    error: Option<Report>,
    elapsed_micros: u64,
}

#[derive(Default, Serialize)]
struct Completed {
    tag: String,
    columns: Option<Vec<Column>>,
    rows: Vec<Vec<Option<String>>>,
    truncated: bool,
}

#[derive(Serialize)]
struct Column {
    name: String,
    #[serde(rename = "type")]
    ty: String,
}

/// An error or a notice.
#[derive(Default, Serialize)]
struct Report {
    severity: String,
    code: String,
    message: String,
    detail: Option<String>,
    hint: Option<String>,
    /// From 0; `None` if it concerns the whole text.
    statement: Option<usize>,
    position: Option<Position>,
}

/// A place in the text, from 1.
#[derive(Clone, Copy, Serialize)]
struct Position {
    line: u64,
    column: u64,
}

impl Port {
    /// Runs a script on this thread, which needs a stack of [`super::STACK_BYTES`].
    pub fn run_script(self: &Arc<Port>, script: Script, guard: Arc<dyn Guard>) -> ScriptAnswer {
        let Script { text, rows_max, is_read_only, database, database_name, session, user, is_admin, has_left } =
            script;
        let startup = Startup { user, database: database_name, settings: Vec::new() };
        let (began, backend) = (runtime::now(), self.register(None));
        let mut wire = Wire::detached(has_left, &self.options);
        let mut tables = None;
        let ran = catch_unwind(AssertUnwindSafe(|| {
            let signed_in = SignedIn { database, session, is_admin, startup };
            let mut session = Session::new(self, &backend, guard.clone(), signed_in, &mut wire)?;
            let ran = session.run_script(&text, ScriptLimits { rows_max, is_read_only });
            tables = session.last_tables();
            ran
        }));
        self.backends().remove(&backend.id);
        let elapsed_micros = u64::try_from((runtime::now() - began).as_micros()).unwrap_or(u64::MAX);
        let failure = match ran {
            Ok(Ok(())) => None,
            Ok(Err(SessionError::Failed(error) | SessionError::Fatal(error))) => Some(error),
            Ok(Err(SessionError::Closed)) => unreachable!("a script has no connection"),
            Err(_) => {
                // The last message may be incomplete.
                wire.output.truncate(0);
                Some(panicked())
            }
        };
        if let Some(error) = &failure {
            guard.failed(error.code);
            wire.output.report(Severity::Error, error);
        }
        let mut answer = ScriptAnswer::read(Fields(wire.output.bytes()), tables.as_deref())
            .expect("the session writes valid messages");
        if let Some(error) = answer.error.as_mut().filter(|_| failure.is_some()) {
            (error.statement, error.position) = (None, syntax_position(&error.message));
        }
        answer.locate(&text);
        ScriptAnswer { elapsed_micros, ..answer }
    }
}

impl ScriptAnswer {
    fn read(mut output: Fields<'_>, tables: Option<&Tables>) -> Result<ScriptAnswer> {
        let (mut answer, mut current) = (ScriptAnswer::default(), Completed::default());
        while !output.0.is_empty() {
            let (tag, length) = (output.byte()?, output.int()?.cast_unsigned() as usize);
            let mut body = Fields(output.bytes(length - 4)?);
            match tag {
                b'T' => current.columns = Some(columns(body, tables)?),
                b'D' => current.rows.push(row(body)?),
                b's' => current.truncated = true,
                b'C' => answer.results.push(Completed { tag: body.text()?.to_owned(), ..std::mem::take(&mut current) }),
                b'N' => answer.notices.push(report(body, answer.results.len())?),
                b'E' => answer.error = Some(report(body, answer.results.len())?),
                // Settings, and the state of the transaction.
                _ => {}
            }
        }
        Ok(answer)
    }

    /// Gives each report the start of its statement. One that follows the last statement is of none.
    fn locate(&mut self, text: &str) {
        let starts = LazyCell::new(|| statement_starts(text));
        for report in self.notices.iter_mut().chain(&mut self.error) {
            let Some(statement) = report.statement else { continue };
            report.position = starts.get(statement).copied();
            report.statement = report.position.map(|_| statement);
        }
    }
}

fn columns(mut body: Fields<'_>, tables: Option<&Tables>) -> Result<Vec<Column>> {
    let mut columns = Vec::new();
    for _ in 0..body.count()? {
        let (name, _origin) = (body.text()?.to_owned(), body.bytes(6)?);
        let (oid, _length, modifier, _format) = (body.int()?, body.count()?, body.int()?, body.count()?);
        let oid = oid.cast_unsigned();
        let enum_name = |each: &Enum| {
            let brackets = if oid == each.array_oid() { "[]" } else { "" };
            [each.oid(), each.array_oid()].contains(&oid).then(|| format!("{}{brackets}", each.name))
        };
        let ty = tables.and_then(|tables| tables.enums.iter().find_map(enum_name));
        let ty = ty.unwrap_or_else(|| Type::from_oid(oid).unwrap_or(Type::Unknown).with_modifier(modifier));
        columns.push(Column { name, ty });
    }
    Ok(columns)
}

fn row(mut body: Fields<'_>) -> Result<Vec<Option<String>>> {
    let mut values = Vec::new();
    for _ in 0..body.count()? {
        values.push(body.value()?.map(|bytes| String::from_utf8_lossy(bytes).into_owned()));
    }
    Ok(values)
}

fn report(mut body: Fields<'_>, statement: usize) -> Result<Report> {
    let mut report = Report { statement: Some(statement), ..Report::default() };
    while let field @ 1.. = body.byte()? {
        let text = body.text()?.to_owned();
        match field {
            b'V' => report.severity = text,
            b'C' => report.code = text,
            b'M' => report.message = text,
            b'D' => report.detail = Some(text),
            b'H' => report.hint = Some(text),
            _ => {}
        }
    }
    Ok(report)
}

/// The parser has the place of an error only in its message.
fn syntax_position(message: &str) -> Option<Position> {
    let (line, column) = message.rsplit_once(" at Line: ")?.1.split_once(", Column: ")?;
    Some(Position { line: line.parse().ok()?, column: column.parse().ok()? })
}

fn statement_starts(text: &str) -> Vec<Position> {
    let mut tokens = Vec::new();
    // A text in another dialect may not be read to its end; the statements before that still count.
    let _cut = Tokenizer::new(&PostgreSqlDialect {}, text).tokenize_with_location_into_buf(&mut tokens);
    let statements = tokens.split(|each| each.token == Token::SemiColon);
    let firsts = statements.filter_map(|tokens| tokens.iter().find(|each| !matches!(each.token, Token::Whitespace(_))));
    firsts.map(|first| Position { line: first.span.start.line, column: first.span.start.column }).collect()
}
