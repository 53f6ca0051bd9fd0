//! The messages of the extended query protocol.

use super::Session;
use super::freshness::Sequel;
use super::portal::{Lifetime, PortalState, StatementResult};
use super::statement::Statement;
use crate::port::StatementText;
use crate::port::message::{Fields, Format, Formats, utf8};
use crate::port::wire::SessionError;
use std::rc::Rc;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{Error, Result, Row, SqlState, Type, Value, parse};

impl Session<'_> {
    pub(super) fn parse(&mut self, mut fields: Fields<'_>) -> Result<()> {
        let (name, text, count) = (fields.text()?, fields.text()?, fields.count()?);
        // A parameter of an unrecognised type gets its type from its context.
        let declared = |_| Ok(Type::from_oid(fields.int()?.cast_unsigned()).unwrap_or(Type::Unknown));
        let declared = (0..count).map(declared).collect::<Result<_>>()?;
        fields.end()?;
        if name.is_empty() {
            self.statements.close(name);
        }
        let trees = self.context.reserve_trees(text)?;
        let mut statements = parse(text)?;
        if statements.len() > 1 {
            return Err(Error::syntax("cannot insert multiple commands into a prepared statement"));
        }
        let statement = Statement::new(statements.pop(), StatementText::new(text), text.len(), declared);
        if let Some(syntax) = statement.syntax() {
            self.choose_snapshot(syntax, Sequel::End)?;
        }
        self.prepare(name, statement.in_trees(&trees))?;
        self.wire.output.message(b'1', &[]);
        Ok(())
    }

    pub(super) fn prepare(&mut self, name: &str, mut statement: Statement) -> Result<()> {
        self.refuse_if_failed(&statement)?;
        if statement.is_planned() {
            self.follow_locks()?;
            statement.prepare(&self.snapshot(Mode::ReadWrite)?)?;
        }
        statement.parameters.iter_mut().filter(|ty| **ty == Type::Unknown).for_each(|ty| *ty = Type::Text);
        if !name.is_empty() {
            self.context.check_memory()?;
        }
        self.statements.insert(name, statement)
    }

    pub(super) fn bind(&mut self, mut fields: Fields<'_>) -> Result<()> {
        let (portal, statement) = (fields.text()?, self.statements.get(fields.text()?)?);
        self.refuse_if_failed(&statement)?;
        let (formats, count, wanted) = (fields.formats()?, fields.count()?, statement.parameters.len());
        if count != wanted {
            let message =
                format!("bind message supplies {count} parameters, but the prepared statement requires {wanted}");
            return Err(Error::new(SqlState::PROTOCOL_VIOLATION, message));
        }
        formats.check(count, "parameters")?;
        let value = |(at, ty): (usize, &Type)| self.parameter(fields.value()?, *ty, formats.of(at));
        let parameters: Row = statement.parameters.iter().enumerate().map(value).collect::<Result<_>>()?;
        let formats = fields.formats()?;
        fields.end()?;
        if let Some(columns) = statement.columns() {
            formats.check(columns.len(), "columns")?;
        }
        self.portals.open(portal, PortalState::Bound(statement, parameters), formats, Lifetime::Transaction)?;
        self.portals.check_bounds(self.context.held_bytes_max())?;
        self.wire.output.message(b'2', &[]);
        Ok(())
    }

    fn parameter(&mut self, bytes: Option<&[u8]>, ty: Type, format: Format) -> Result<Value> {
        let encoding = self.wire.output.encoding;
        let encoding = if format == Format::Binary { encoding.of_binary(ty)? } else { encoding };
        let bytes = bytes.map(|bytes| encoding.decode(bytes)).transpose()?;
        let names_object =
            matches!(ty.element().unwrap_or(ty), Type::RegClass | Type::RegType | Type::RegNamespace | Type::RegRole);
        match (bytes.as_deref(), format) {
            (None, _) => Ok(Value::Null),
            (Some(bytes), Format::Binary) => Value::from_binary(bytes, ty),
            (Some(bytes), Format::Text) if names_object => {
                Value::from_text(utf8(bytes)?, ty, &self.snapshot(Mode::ReadWrite)?)
            }
            (Some(bytes), Format::Text) => Value::from_text(utf8(bytes)?, ty, &*self.context),
        }
    }

    pub(super) fn describe(&mut self, mut fields: Fields<'_>) -> Result<()> {
        let (kind, name) = (fields.byte()?, fields.text()?);
        fields.end()?;
        let (columns, formats) = match kind {
            b'S' => {
                let statement = self.statements.get(name)?;
                self.wire.output.parameter_description(&statement.parameters);
                (self.columns_of(&statement), Formats::default())
            }
            b'P' => {
                let portal = self.portals.get(name)?;
                let formats = portal.formats.clone();
                match &portal.state {
                    PortalState::Executed(outcome) => (outcome.columns().cloned(), formats),
                    PortalState::Bound(statement, _) => {
                        let statement = Rc::clone(statement);
                        (self.columns_of(&statement), formats)
                    }
                }
            }
            _ => return Err(Error::new(SqlState::PROTOCOL_VIOLATION, "invalid kind of DESCRIBE message")),
        };
        match columns {
            Some(columns) => self.wire.output.row_description(&columns, &formats),
            None => self.wire.output.message(b'n', &[]),
        }
        Ok(())
    }

    pub(super) fn execute_portal(&mut self, mut fields: Fields<'_>) -> Result<(), SessionError> {
        let (name, rows_max) = (fields.text()?, fields.int()?);
        let rows_max = usize::try_from(rows_max).ok().filter(|rows| *rows > 0).unwrap_or(usize::MAX);
        fields.end()?;
        if self.portals.is_held(name) {
            self.replay = None;
        }
        let mut portal = self.portals.take(name)?;
        let mut outcome: StatementResult = match portal.state {
            PortalState::Bound(statement, parameters) => {
                portal.text = statement.text.clone();
                let Some(outcome) = self.execute(&statement, parameters)? else { return Ok(()) };
                outcome
            }
            PortalState::Executed(outcome) => {
                self.context.start(&portal.text);
                self.continue_portal(outcome.is_running())?;
                *outcome
            }
        };
        match self.send_rows(&mut outcome, &portal.formats, rows_max)? {
            sent if sent == rows_max => self.wire.output.message(b's', &[]),
            sent => self.complete(&outcome, sent),
        }
        // A statement that has ended its transaction has closed its own portal too.
        if self.transaction.began.is_some() {
            portal.state = PortalState::Executed(Box::new(outcome));
            self.portals.put_back(name, portal);
            self.portals.check_bounds(self.context.held_bytes_max())?;
        }
        Ok(())
    }

    pub(super) fn close(&mut self, mut fields: Fields<'_>) -> Result<()> {
        match (fields.byte()?, fields.text()?) {
            (b'S', name) => self.statements.close(name),
            // Closing something that does not exist is not an error.
            (b'P', name) => drop(self.portals.take(name)),
            _ => return Err(Error::new(SqlState::PROTOCOL_VIOLATION, "invalid kind of CLOSE message")),
        }
        fields.end()?;
        self.wire.output.message(b'3', &[]);
        Ok(())
    }
}
