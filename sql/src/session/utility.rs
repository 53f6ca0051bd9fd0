//! The statements that concern the session and no table: transactions, settings, cursors and prepared statements.

use super::Session;
use super::portal::{PortalState, StatementResult};
use super::settings::Scope;
use super::statement::Statement;
use super::transaction::Block;
use crate::port::message::Severity;
use crate::tables::Deferral;
use sqlparser::ast::{self, Expr, FetchDirection, Ident, Set, Statement as Syntax};
use std::rc::Rc;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{
    Binder, Column, Command, Error, Result, Row, SqlState, Type, Utc, Value, identifier, is_default, local_name,
    object_name,
};

impl Session<'_> {
    pub(super) fn utility(&mut self, statement: &Statement, syntax: &Syntax) -> Result<StatementResult> {
        Ok(StatementResult::done(match syntax {
            Syntax::StartTransaction { modes, begin, statements, .. } if statements.is_empty() => {
                self.begin(modes)?;
                if *begin { "BEGIN" } else { "START TRANSACTION" }
            }
            Syntax::Rollback { savepoint: Some(name), .. } => {
                self.roll_back_to(&identifier(name)).map(|()| "ROLLBACK")?
            }
            Syntax::Commit { chain, .. } | Syntax::Rollback { chain, .. } => self.end_block(syntax, *chain)?,
            Syntax::Savepoint { name } => self.set_savepoint(identifier(name)).map(|()| "SAVEPOINT")?,
            Syntax::ReleaseSavepoint { name } => self.release_savepoint(&identifier(name)).map(|()| "RELEASE")?,
            Syntax::Set(set) => self.set(set).map(|()| "SET")?,
            Syntax::Reset(reset) => self.reset(&reset.reset).map(|()| "RESET")?,
            Syntax::ShowVariable { variable } => {
                let (columns, rows) = self.show(variable)?;
                return Ok(StatementResult::done("SHOW").with_rows(columns, rows));
            }
            Syntax::Fetch { name, direction, into: None, .. } => return self.fetch(&identifier(name), direction),
            Syntax::Close { cursor } => {
                self.replay = None;
                match cursor {
                    ast::CloseCursor::All => self.portals.close_all(),
                    ast::CloseCursor::Specific { name } => drop(self.portals.take(&identifier(name))?),
                }
                "CLOSE CURSOR"
            }
            Syntax::Prepare { name, data_types, statement: inner } => {
                if !matches!(**inner, Syntax::Query(_) | Syntax::Insert(_) | Syntax::Update(_) | Syntax::Delete(_)) {
                    return Err(Error::syntax("only a query or a write can be prepared"));
                }
                let types = data_types.iter().map(|each| Ok(Type::from_ast(each)?.0)).collect::<Result<_>>()?;
                self.prepare(&identifier(name), statement.inner(inner.to_string().len(), types)).map(|()| "PREPARE")?
            }
            Syntax::Deallocate { name, .. } if name.quote_style.is_none() && identifier(name) == "all" => {
                self.statements.close_named();
                "DEALLOCATE ALL"
            }
            Syntax::Deallocate { name, .. } => {
                self.statements.get(&identifier(name))?;
                self.statements.close(&identifier(name));
                "DEALLOCATE"
            }
            Syntax::Discard { object_type: ast::DiscardObject::ALL } => self.discard_all().map(|()| "DISCARD ALL")?,
            Syntax::Discard { object_type: ast::DiscardObject::SEQUENCES } => {
                crate::port::lock(&self.context.numbers).discard();
                "DISCARD SEQUENCES"
            }
            Syntax::Discard { object_type: ast::DiscardObject::TEMP } => {
                self.functions = Rc::default();
                "DISCARD TEMP"
            }
            Syntax::Lock(lock) if lock.lock_mode == Some(ast::LockTableMode::AccessShare) => {
                self.keep_tables(lock).map(|()| "LOCK TABLE")?
            }
            // These are no-ops: there is nothing to discard or unlisten, and the store does its own maintenance.
            Syntax::Discard { .. } => "DISCARD",
            Syntax::UNLISTEN { .. } => "UNLISTEN",
            Syntax::Analyze(_) => "ANALYZE",
            Syntax::Vacuum(_) => "VACUUM",
            other => match Command::of(other) {
                Some(Command::SetConstraints { names, is_deferred }) => {
                    let mode = if is_deferred { Deferral::Deferred } else { Deferral::Immediate };
                    self.set_constraints(names.as_deref(), mode).map(|()| "SET CONSTRAINTS")?
                }
                Some(Command::CreateDatabase { name, options }) => {
                    self.create_database(&identifier(&name), &options).map(|()| "CREATE DATABASE")?
                }
                Some(Command::DropDatabase { name, if_exists }) => {
                    self.drop_database(&identifier(&name), if_exists).map(|()| "DROP DATABASE")?
                }
                _ => return Err(unsupported(other)),
            },
        }))
    }

    /// The columns of a statement's result, before it runs.
    pub(super) fn columns_of(&mut self, statement: &Statement) -> Option<Rc<[Column]>> {
        match statement.syntax()? {
            Syntax::ShowVariable { variable } => Some(self.show(variable).ok()?.0.into()),
            Syntax::Fetch { name, .. } => match &self.portals.get(&identifier(name)).ok()?.state {
                PortalState::Executed(outcome) => outcome.columns().cloned(),
                PortalState::Bound(..) => None,
            },
            Syntax::Execute { name: Some(name), .. } => {
                self.statements.get(&object_name(name).ok()?.join(".")).ok()?.columns().cloned()
            }
            _ => statement.columns().cloned(),
        }
    }

    /// The statement that an `EXECUTE` names, and the values of its parameters.
    pub(super) fn arguments(&mut self, syntax: &Syntax) -> Result<(Rc<Statement>, Row)> {
        let Syntax::Execute { name: Some(name), parameters, immediate: false, .. } = syntax else {
            return Err(unsupported(syntax));
        };
        let statement = self.statements.get(&object_name(name)?.join("."))?;
        if parameters.len() != statement.parameters.len() {
            return Err(Error::syntax(format!("wrong number of parameters for prepared statement \"{name}\"")));
        }
        // A statement that executed itself would never end.
        if !statement.is_planned() {
            return Err(Error::syntax("only a query or a write can be executed"));
        }
        let source = self.snapshot(Mode::ReadWrite)?;
        let (mut binder, execution) = (Binder::new(&source, &[]), self.execution(&source, Vec::new()));
        let evaluate = |(argument, ty): (&Expr, &Type)| {
            let bound = binder.assignment(argument, &[], &Column::new("parameter", *ty))?;
            if bound.has_subquery() {
                return Err(Error::new(SqlState::FEATURE_NOT_SUPPORTED, "cannot use subquery in EXECUTE parameter")
                    .with_hint("Move the subquery into the prepared statement."));
            }
            if binder.parameters().is_empty() { execution.evaluate(&bound, &[]) } else { Err(unsupported(syntax)) }
        };
        let values = parameters.iter().zip(&statement.parameters).map(evaluate).collect::<Result<_>>()?;
        Ok((statement, values))
    }

    fn end_block(&mut self, syntax: &Syntax, chain: bool) -> Result<&'static str> {
        if chain {
            self.transaction.require_block("AND CHAIN")?;
        } else if self.transaction.block == Block::None {
            self.notify(
                Severity::Warning,
                &Error::new(SqlState::NO_ACTIVE_SQL_TRANSACTION, "there is no transaction in progress"),
            );
        }
        let commits = matches!(syntax, Syntax::Commit { .. }) && self.transaction.block != Block::Failed;
        let modes = self.context.settings().modes();
        if commits {
            self.commit()?
        } else {
            self.roll_back()
        }
        if chain {
            self.enter();
            self.begin(&modes)?;
        }
        Ok(if commits { "COMMIT" } else { "ROLLBACK" })
    }

    fn set(&mut self, set: &Set) -> Result<()> {
        let scope = |is_local| if is_local { Scope::Local } else { Scope::Session };
        let mut settings = self.context.settings();
        match set {
            Set::SingleAssignment { scope: modifier, hivevar: false, variable, values } => {
                let value = match &values[..] {
                    [value] if is_default(value) => None,
                    names if object_name(variable)? == ["search_path"] => {
                        let quoted = names.iter().map(|name| Ok(crate::tables::quote(&text(name)?)));
                        Some(quoted.collect::<Result<Vec<_>>>()?.join(", "))
                    }
                    values => Some(values.iter().map(text).collect::<Result<Vec<_>>>()?.join(", ")),
                };
                let is_local = *modifier == Some(ast::ContextModifier::Local);
                settings.set(&object_name(variable)?.join("."), value.as_deref(), scope(is_local))
            }
            Set::SetTimeZone { local, value: Expr::Interval(interval) } => {
                let Value::Interval(offset) = Value::from_text(&text(&interval.value)?, Type::Interval, &Utc)? else {
                    unreachable!("a text is read as a value of its type")
                };
                if (offset.months, offset.days) != (0, 0)
                    || interval.leading_field.is_some() && interval.last_field.is_none()
                {
                    return Err(Error::new(
                        SqlState::INVALID_PARAMETER_VALUE,
                        "the offset of a time zone is an interval such as '-05:00'",
                    ));
                }
                settings.set("TimeZone", Some(&(offset.micros as f64 / 3.6e9).to_string()), scope(*local))
            }
            Set::SetTimeZone { local, value } => {
                let zone = Some(text(value)?).filter(|zone| !["default", "local"].contains(&zone.as_str()));
                settings.set("TimeZone", zone.as_deref(), scope(*local))
            }
            Set::SetNames { charset_name, .. } => {
                settings.set("client_encoding", Some(&charset_name.value), Scope::Session)
            }
            Set::SetNamesDefault {} => settings.set("client_encoding", None, Scope::Session),
            Set::SetTransaction { modes, snapshot: None, session } => settings.set_modes(modes, scope(!*session)),
            Set::SetRole { .. } | Set::SetSessionAuthorization(_) => {
                Err(Error::unsupported("changing the role").with_hint("Connect with a key that has the role."))
            }
            _ => Err(Error::unsupported("this form of SET")),
        }
    }

    fn reset(&mut self, reset: &ast::Reset) -> Result<()> {
        match reset {
            ast::Reset::ALL => self.context.settings().reset_all(),
            // No statement changes the role.
            ast::Reset::SessionAuthorization => {}
            ast::Reset::ConfigurationParameter(name) if object_name(name)? == ["role"] => {}
            ast::Reset::ConfigurationParameter(name) => {
                self.context.settings().set(&object_name(name)?.join("."), None, Scope::Session)?;
            }
        }
        Ok(())
    }

    fn show(&self, words: &[Ident]) -> Result<(Vec<Column>, Vec<Row>)> {
        let settings = self.context.settings();
        let name = Vec::from_iter(words.iter().map(identifier)).join(".");
        let (name, value) = settings.get(match name.as_str() {
            "all" => {
                let rows = settings
                    .all()
                    .into_iter()
                    .map(|(name, value)| [name, value, String::new()].map(Value::text).into());
                return Ok((
                    ["name", "setting", "description"].map(|name| Column::new(name, Type::Text)).into(),
                    rows.collect(),
                ));
            }
            "transaction.isolation.level" => "transaction_isolation",
            "time.zone" => "TimeZone",
            "session.authorization" => "session_authorization",
            name => name,
        })?;
        Ok((vec![Column::new(name, Type::Text)], vec![vec![Value::text(value)]]))
    }

    fn fetch(&mut self, name: &str, direction: &FetchDirection) -> Result<StatementResult> {
        let count = match direction {
            FetchDirection::Next | FetchDirection::Forward { limit: None } => Some(1),
            FetchDirection::All | FetchDirection::ForwardAll => Some(usize::MAX),
            FetchDirection::Count { limit } | FetchDirection::Forward { limit: Some(limit) } => {
                limit.to_string().parse().ok()
            }
            _ => None,
        };
        let count = count
            .filter(|count| *count > 0)
            .ok_or_else(|| Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward"))?;
        let not_begun = || {
            Error::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("portal \"{name}\" has not been executed"))
        };
        let PortalState::Executed(outcome) = &self.portals.get(name)?.state else { return Err(not_begun()) };
        let is_running = outcome.is_running();
        self.continue_portal(is_running)?;
        self.replay = None;
        let PortalState::Executed(outcome) = &mut self.portals.get(name)?.state else { return Err(not_begun()) };
        outcome.split(count, self.context.held_bytes_max())
    }

    fn set_constraints(&mut self, names: Option<&[ast::ObjectName]>, mode: Deferral) -> Result<()> {
        let name = |name: &ast::ObjectName| match &object_name(name)?[..] {
            [name] => Ok(name.clone()),
            _ => Err(Error::unsupported("the schema of a constraint in SET CONSTRAINTS")),
        };
        let names = names.map(|names| names.iter().map(name).collect::<Result<Vec<String>>>()).transpose()?;
        self.transaction.has_constraint_modes = true;
        crate::write::set_constraints(&self.snapshot_to_run(Mode::ReadWrite)?, names.as_deref(), mode)
    }

    /// `ACCESS SHARE` only keeps tables from being dropped or altered, as the snapshot does.
    fn keep_tables(&mut self, lock: &ast::Lock) -> Result<()> {
        self.transaction.require_block("LOCK TABLE")?;
        let source = self.snapshot_to_run(Mode::ReadWrite)?;
        lock.tables.iter().try_for_each(|table| source.schema.table(&local_name(&table.name, &source)?).map(drop))
    }

    fn discard_all(&mut self) -> Result<()> {
        if self.transaction.block != Block::None {
            return Err(Error::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                "DISCARD ALL cannot run inside a transaction block",
            ));
        }
        self.replay = None;
        crate::port::lock(&self.context.numbers).discard();
        self.portals.close_all();
        self.statements.close_named();
        self.functions = Rc::default();
        self.context.unlock_all();
        self.context.settings().reset_all();
        Ok(())
    }
}

/// The value of a setting, which is a word, a number or a text.
fn text(value: &Expr) -> Result<String> {
    match value {
        Expr::Identifier(word) => Ok(identifier(word)),
        Expr::Value(value) => Ok(value.value.clone().into_string().unwrap_or_else(|| value.to_string())),
        Expr::UnaryOp { expr, .. } if matches!(**expr, Expr::Value(_)) => Ok(value.to_string()),
        _ => Err(Error::syntax("the value of a setting is a word, a number or a text")),
    }
}

fn unsupported(syntax: &Syntax) -> Error {
    match syntax {
        Syntax::LISTEN { .. } | Syntax::NOTIFY { .. } => Error::unsupported("LISTEN and NOTIFY")
            .with_hint("Subscribe to a live query or a change stream through GraphQL."),
        Syntax::Lock(_) | Syntax::LockTables { .. } => Error::unsupported("LOCK in this mode").with_hint(
            "Transactions are serializable without locks. To make them take turns, use pg_advisory_xact_lock.",
        ),
        Syntax::Call(_) => Error::unsupported("CALL").with_hint(vivarium_sql_engine::hint::FUNCTIONS),
        Syntax::Merge(_) => Error::unsupported("MERGE").with_hint("Use INSERT ... ON CONFLICT."),
        _ => Error::unsupported("this statement"),
    }
}
