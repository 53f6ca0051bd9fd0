//! `COPY` to and from the client.
//!
//! Invariant: no row is written before all data has arrived, so a slow client holds no slot, and a conflict can be retried.

use super::copy_format::{CopyFormat, bad};
use super::portal::StatementResult;
use super::statement::{Plan, Statement};
use super::{Session, SessionStep, copy_binary};
use crate::port::encoding::Encoding;
use crate::port::message::{Fields, Format, Message, ROW_BYTES_MAX};
use crate::port::wire::{SessionError, violation};
use crate::scan::{Schema, TableSource};
use crate::tables::{Table, quote};
use crate::write::{Cells, Insert, Memory, positions};
use sqlparser::ast::{self, CopySource, CopyTarget};
use std::borrow::Cow;
use std::rc::Rc;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{Binder, Column, Error, Query, Result, Row, SqlState, Value, parse};

/// A bound `COPY`.
pub(super) struct Copy {
    format: CopyFormat,
    direction: Direction,
}

enum Direction {
    Out(Query),
    In { table: [String; 2], columns: Vec<usize>, insert: Box<Insert> },
}

impl Copy {
    pub fn bind(syntax: &ast::Statement, schema: &Schema, binder: &mut Binder<'_>) -> Result<Copy> {
        let ast::Statement::Copy { source, to, target, options, legacy_options, payload: _ } = syntax else {
            unreachable!("the caller has matched it")
        };
        if !matches!(target, CopyTarget::Stdin | CopyTarget::Stdout) {
            return Err(
                Error::unsupported("COPY with a file or a program of the server").with_hint("Use psql's \\copy.")
            );
        }
        let format = |names: Vec<&str>| CopyFormat::of(options, legacy_options, &names);
        let query = match source {
            CopySource::Query(query) => schema.bind_query(query, binder)?,
            CopySource::Table { table_name, columns } => {
                let table = schema.table(&binder.local_name(table_name)?)?;
                let columns = positions(table, columns)?;
                if !to {
                    let format = format(columns.iter().map(|at| table.columns[*at].sql.name.as_str()).collect())?;
                    let insert = Box::new(Insert::of_table(table, binder)?);
                    return Ok(Copy { format, direction: Direction::In { table: table.path(), columns, insert } });
                }
                let [schema, name] = table.path().map(|part| quote(&part));
                let text = format!("SELECT {} FROM {schema}.{name}", table.column_list(&columns));
                let [ast::Statement::Query(query)] = &parse(&text)?[..] else { unreachable!("its names are quoted") };
                binder.query(query)?
            }
        };
        let format = format(query.columns.iter().map(|column| column.name.as_str()).collect())?;
        Ok(Copy { format, direction: Direction::Out(query) })
    }

    /// The query of a `COPY TO`.
    pub fn query(&self) -> &Query {
        let Direction::Out(query) = &self.direction else { unreachable!("COPY FROM is received first") };
        query
    }

    /// The number of fields of a line.
    pub fn width(&self) -> usize {
        match &self.direction {
            Direction::Out(query) => query.columns.len(),
            Direction::In { columns, .. } => columns.len(),
        }
    }

    fn read(&self, mut data: &[u8], table: &Table, columns: &[usize], source: &TableSource) -> Result<Vec<Cells>> {
        let (mut rows, mut memory) = (Vec::new(), Memory::new(Some(Box::new(source.context.work()))));
        let at_line = |line: usize| move |error: Error| error.with_detail(format!("COPY {}, line {line}", table.name));
        if self.format.has_header {
            self.format.read(&mut data, columns.len()).map_err(at_line(1))?;
        }
        if self.format.is_binary {
            copy_binary::read_header(&mut data)?;
        }
        let described = Vec::from_iter(columns.iter().map(|at| &table.columns[*at].sql));
        let mut next = || {
            source.context.check()?;
            let Some(values) = self.read_row(&mut data, &described, source)? else { return Ok(None) };
            let mut cells = vec![None; table.columns.len()];
            for ((at, column), value) in columns.iter().zip(&described).zip(values) {
                cells[*at] = Some(if value.is_null() { value } else { value.assign(column.ty, column, source)? });
            }
            memory.add_cells(&cells).map(|()| Some(cells))
        };
        while let Some(cells) = next().map_err(at_line(rows.len() + 1 + usize::from(self.format.has_header)))? {
            rows.push(cells);
        }
        Ok(rows)
    }

    fn read_row(&self, data: &mut &[u8], columns: &[&Column], source: &TableSource) -> Result<Option<Vec<Value>>> {
        if self.format.is_binary {
            let Some(fields) = copy_binary::read_row(data, columns.len())? else { return Ok(None) };
            let values = fields.into_iter().zip(columns);
            let values = values
                .map(|(field, column)| field.map_or(Ok(Value::Null), |bytes| Value::from_binary(bytes, column.ty)));
            return values.collect::<Result<_>>().map(Some);
        }
        let Some(fields) = self.format.read(data, columns.len())? else { return Ok(None) };
        if let Some(column) = columns.get(fields.len()) {
            return Err(bad(format!("missing data for column \"{}\"", column.name)));
        }
        let values = fields.into_iter().zip(columns);
        let values = values
            .map(|(field, column)| field.map_or(Ok(Value::Null), |text| Value::from_text(&text, column.ty, source)));
        values.collect::<Result<_>>().map(Some)
    }
}

impl Session<'_> {
    pub(super) fn copy_out(
        &mut self,
        copy: &Copy,
        source: &TableSource,
        rows: impl Iterator<Item = Result<Row>>,
    ) -> Result<StatementResult, SessionError> {
        let (query, mut count) = (copy.query(), 0_u64);
        let format = self.wire_format(copy)?;
        self.wire.output.copy_response(b'H', query.columns.len(), format);
        if copy.format.is_binary {
            return self.copy_out_binary(rows, &query.columns);
        }
        if copy.format.has_header {
            self.copy_line(
                &copy.format,
                &Vec::from_iter(query.columns.iter().map(|column| Some(column.name.clone()))),
            )?;
        }
        for row in rows {
            let (row, mut fields, mut bytes) = (row?, Vec::new(), 0);
            for (value, column) in row.iter().zip(&query.columns) {
                let text = (!value.is_null()).then(|| value.to_text(column.ty, source)).transpose()?;
                if text.as_ref().is_some_and(|text| text.contains('\0')) {
                    let error = Error::unsupported(format_args!("copying the character NUL in \"{}\"", column.name));
                    return Err(error.with_hint("PostgreSQL cannot load it. Replace the value.").into());
                }
                bytes += text.as_ref().map_or(0, String::len);
                if bytes > ROW_BYTES_MAX {
                    return Err(Error::new(
                        SqlState::PROGRAM_LIMIT_EXCEEDED,
                        format!("a row is longer than {ROW_BYTES_MAX} bytes"),
                    )
                    .into());
                }
                fields.push(text);
            }
            self.copy_line(&copy.format, &fields)?;
            self.context.check()?;
            count += 1;
        }
        self.wire.output.message(b'c', &[]);
        Ok(StatementResult::done(format!("COPY {count}")))
    }

    /// Receives the data of a `COPY FROM`, and leaves its rows to the next step.
    pub(super) fn copy_in(&mut self, statement: &Rc<Statement>) -> Result<(), SessionError> {
        self.refuse_if_read_only()?;
        let plan = statement.plan(&self.snapshot(Mode::ReadWrite)?)?;
        let Plan::Copy(copy) = &*plan else { unreachable!("the plan matches its statement") };
        let format = self.wire_format(copy)?;
        self.wire.output.copy_response(b'G', copy.width(), format);
        self.send()?;
        let (mut data, bytes_max) = (Vec::new(), self.context.held_bytes_max());
        let mut memory = self.context.hold();
        loop {
            memory.resize(data.len())?;
            let Message { tag, body } = self.receive()?;
            self.context.check_cancelled()?;
            match tag {
                b'd' if data.len() + body.len() > bytes_max => {
                    let error = Error::new(
                        SqlState::PROGRAM_LIMIT_EXCEEDED,
                        format!("the data of COPY is longer than {bytes_max} bytes"),
                    );
                    return Err(error.with_hint("Split it, or load large files with `vivarium import`.").into());
                }
                b'd' => data.extend(body),
                b'c' => break,
                b'f' => {
                    return Err(Error::new(
                        SqlState::QUERY_CANCELED,
                        format!("COPY from stdin failed: {}", Fields(&body).text()?),
                    )
                    .into());
                }
                // Clients send these after an `Execute`, before they know that it is a `COPY`.
                b'H' | b'S' => {}
                b'X' => return Err(SessionError::Closed),
                _ => return Err(violation(format!("unexpected message type {tag} during COPY from stdin"))),
            }
        }
        // If nothing else has happened in the transaction, it can restart, which also starts a replay.
        if self.transaction.is_blank() {
            self.commit()?;
        }
        if !copy.format.is_binary
            && let Cow::Owned(decoded) = self.wire.output.encoding.decode(&data)?
        {
            data = decoded;
        }
        self.steps.push_front(SessionStep::CopyRows(statement.clone(), Rc::new(data)));
        Ok(())
    }

    pub(super) fn copy_rows(&mut self, statement: &Statement, data: &[u8]) -> Result<(), SessionError> {
        self.context.start(&statement.text);
        self.enter();
        let mut memory = self.context.hold();
        // A replay counts the data as one of its steps.
        memory.resize(if self.replay.is_some() { 0 } else { data.len() })?;
        let count = self.write_rows(|session, source| {
            let plan = statement.plan(source)?;
            let Plan::Copy(copy @ Copy { direction: Direction::In { table, columns, insert }, .. }) = &*plan else {
                unreachable!("the plan matches its statement")
            };
            let table = source.schema.table(table)?;
            let rows = copy.read(data, table, columns, source)?;
            insert.copy(source, table, &session.execution(source, Vec::new()), rows)
        })?;
        self.complete_simple(&StatementResult::done(format!("COPY {count}")), 0)
    }

    fn wire_format(&self, copy: &Copy) -> Result<Format> {
        match (copy.format.is_binary, self.wire.output.encoding) {
            (false, _) => Ok(Format::Text),
            (true, Encoding::Utf8) => Ok(Format::Binary),
            (true, _) => Err(Error::unsupported("binary COPY with a client_encoding other than UTF8")),
        }
    }

    /// As in PostgreSQL, the header is in one message with what follows it.
    fn copy_out_binary(
        &mut self,
        rows: impl Iterator<Item = Result<Row>>,
        columns: &[Column],
    ) -> Result<StatementResult, SessionError> {
        let (mut data, mut count) = (copy_binary::HEADER.to_vec(), 0_u64);
        for row in rows {
            copy_binary::write_row(&row?, columns, &mut data)?;
            self.wire.output.message(b'd', &[&std::mem::take(&mut data)]);
            self.send_if_large()?;
            self.context.check()?;
            count += 1;
        }
        self.wire.output.message(b'd', &[&data, &copy_binary::TRAILER]);
        self.wire.output.message(b'c', &[]);
        Ok(StatementResult::done(format!("COPY {count}")))
    }

    fn copy_line(&mut self, format: &CopyFormat, fields: &[Option<String>]) -> Result<(), SessionError> {
        let mut line = Vec::new();
        format.write(fields, &mut line);
        let line = self.wire.output.encoding.encode(&line)?;
        self.wire.output.message(b'd', &[&line]);
        self.send_if_large()
    }
}
