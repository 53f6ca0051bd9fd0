//! A statement that writes: one write or query, and the writes of its `WITH`.
//!
//! Invariant: its queries and subqueries read the tables as they were when it began. Its writes see each other.

use super::insert::{Insert, OnConflict};
use super::{Action, Write, Written};
use crate::scan::{Schema, TableSource};
use crate::tables::Table;
use sqlparser::ast::{self, SetExpr, Statement};
use vivarium_schema::interactive::Interactive;
use vivarium_sql_engine::{Binder, Column, Error, Execution, Query, Result, SqlState, Supplied};

/// The writes of one `WITH`. Each may hold as many rows as a statement.
const WRITES_MAX: usize = 100;

/// A bound statement that writes.
pub(crate) struct WriteStatement {
    /// In the order in which they run, each with the relation that gets its `RETURNING` rows. The main part has none.
    parts: Vec<(Part, Option<Supplied>)>,
}

enum Part {
    Write(Box<Write>),
    Query(Query),
}

/// Whether an earlier part of the statement may have changed the rows that a write has matched.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Place {
    First,
    Later,
}

/// Whether a statement is an `INSERT`, `UPDATE` or `DELETE`, or has one in its `WITH`.
pub(crate) fn is_write(statement: &Statement) -> bool {
    match statement {
        Statement::Insert(_) | Statement::Update(_) | Statement::Delete(_) => true,
        Statement::Query(query) => {
            let mut inner = query.with.iter().flat_map(|with| &with.cte_tables);
            write_of(query).is_some() || inner.any(|cte| write_of(&cte.query).is_some())
        }
        _ => false,
    }
}

impl WriteStatement {
    /// Binds a statement for which [`is_write`] holds.
    pub fn bind(statement: &Statement, schema: &Schema, binder: &mut Binder<'_>) -> Result<WriteStatement> {
        let Statement::Query(query) = statement else {
            let mut main = Part::Write(Box::new(Write::bind(statement, schema, binder)?));
            check_exposure(&[], &main, schema, binder)?;
            if let Part::Write(write) = &mut main {
                write.narrow(schema)?;
            }
            return Ok(WriteStatement { parts: vec![(main, None)] });
        };
        let mut inner = Vec::new();
        if let Some(with) = &query.with {
            for cte in &with.cte_tables {
                let Some(statement) = write_of(&cte.query) else {
                    binder.with_query(with, cte)?;
                    continue;
                };
                if cte.query.with.is_some() || inner.len() == WRITES_MAX {
                    return Err(Error::unsupported(format_args!("a nested WITH, or more than {WRITES_MAX} writes,")));
                }
                let write = Write::bind(statement, schema, binder)?;
                let supplied = binder.with_rows(cte, write.columns())?;
                inner.push((Part::Write(Box::new(write)), Some(supplied)));
            }
        }
        let main = match write_of(query) {
            Some(statement) => Part::Write(Box::new(Write::bind(statement, schema, binder)?)),
            None => Part::Query(binder.query_after_with(query)?),
        };
        check_exposure(&inner, &main, schema, binder)?;
        // As in PostgreSQL, the writes whose rows nothing reads run last, in reverse order.
        let (mut parts, unread): (Vec<_>, Vec<_>) =
            inner.into_iter().partition(|(_, supplied)| supplied.as_ref().is_some_and(Supplied::is_read));
        parts.push((main, None));
        parts.extend(unread.into_iter().rev());
        let mut written = Vec::new();
        for (part, _) in &parts {
            let Part::Write(write) = part else { continue };
            // PostgreSQL fails if it meets a row that the statement has written.
            let upserts =
                matches!(&write.action, Action::Insert(Insert { conflict: Some(OnConflict::Update(..)), .. }));
            if upserts && written.contains(&&write.table) {
                return Err(Error::unsupported(
                    "ON CONFLICT DO UPDATE after another write of its table in the statement",
                ));
            }
            written.push(&write.table);
        }
        Ok(WriteStatement { parts })
    }

    /// The columns of its result, if it has rows.
    pub fn columns(&self) -> Option<Vec<Column>> {
        match &self.parts.iter().find(|(_, supplied)| supplied.is_none())?.0 {
            Part::Write(write) => write.columns(),
            Part::Query(query) => Some(query.columns.clone()),
        }
    }

    /// Whether it may write a row or a key that others write too.
    pub fn takes_turns(&self) -> bool {
        self.parts.iter().any(|(part, _)| match part {
            Part::Write(write) => match &write.action {
                Action::Insert(insert) => insert.conflict.is_some() || insert.may_meet,
                Action::Update(..) | Action::Delete(_) => true,
            },
            Part::Query(_) => false,
        })
    }

    /// Whether it has all its row locks before it writes anything.
    pub fn locks_before_writing(&self) -> bool {
        matches!(&self.parts[..], [(Part::Write(write), _)]
            if !matches!(write.action, Action::Insert(_)) && !write.reads_after_writing())
    }

    /// Whether it is a lone `UPDATE` or `DELETE` that matches no row. It has no effect.
    pub fn matches_nothing(&self, execution: &Execution) -> Result<bool> {
        let [(Part::Write(write), _)] = &self.parts[..] else { return Ok(false) };
        match &write.action {
            Action::Update(query, _) | Action::Delete(query) if !write.has_volatile_condition => {
                Ok(execution.rows(query)?.next().transpose()?.is_none())
            }
            _ => Ok(false),
        }
    }

    /// The lines of `EXPLAIN`.
    pub fn explain(&self, execution: &Execution) -> Result<Vec<String>> {
        let lines = self.parts.iter().map(|(part, _)| match part {
            Part::Write(write) => write.explain(execution),
            Part::Query(query) => execution.explain(query),
        });
        Ok(lines.collect::<Result<Vec<_>>>()?.concat())
    }

    pub fn run(&self, source: &TableSource, execution: &Execution) -> Result<Written> {
        if matches!(&self.parts[..], [(Part::Write(write), _)] if !write.reads_after_writing()) {
            return self.run_parts(source, execution);
        }
        source.change(Interactive::keep_earlier_writes);
        let written = self.run_parts(source, execution);
        source.change(Interactive::drop_earlier_writes);
        written
    }

    fn run_parts(&self, source: &TableSource, execution: &Execution) -> Result<Written> {
        let mut result = None;
        for (at, (part, supplied)) in self.parts.iter().enumerate() {
            let written = match part {
                Part::Write(write) => write
                    .run(source, execution, if at == 0 { Place::First } else { Place::Later })
                    .map_err(|error| self.doubt(at, &source.schema, error))?,
                Part::Query(query) => {
                    let mut memory = super::Memory::new(execution.memory());
                    let rows = execution.rows(query)?.map(|row| row.and_then(|row| memory.add(&row).map(|()| row)));
                    let rows: Vec<_> = rows.collect::<Result<_>>()?;
                    Written { tag: format!("SELECT {}", rows.len()), rows }
                }
            };
            match supplied {
                Some(supplied) => execution.supply(supplied, written.rows)?,
                None => result = Some(written),
            }
        }
        Ok(result.expect("a statement has a main part"))
    }

    /// PostgreSQL checks foreign keys after all parts. A violation that a later part might have mended is a refusal.
    fn doubt(&self, failed: usize, schema: &Schema, error: Error) -> Error {
        let mut writes = self.parts[failed..].iter().filter_map(|(part, _)| match part {
            Part::Write(write) => Some((schema.table(&write.table).ok()?, matches!(write.action, Action::Delete(_)))),
            Part::Query(_) => None,
        });
        let Some((table, deletes)) = writes.next().filter(|_| error.code == SqlState::FOREIGN_KEY_VIOLATION) else {
            return error;
        };
        let refers = |from: &Table, to: &Table| from.all_foreign_keys().any(|key| key.target == to.collection);
        if !writes.any(|(later, _)| if deletes { refers(later, table) } else { refers(table, later) }) {
            return error;
        }
        Error::unsupported("a foreign key that only a later write of the statement can satisfy")
            .with_detail(error.message)
            .with_hint("Use several statements.")
    }
}

impl TableSource {
    /// Reads the tables as they were when the running statement began.
    pub fn before_statement<T>(&self, read: impl FnOnce() -> T) -> T {
        self.change(Interactive::swap_earlier_writes);
        let result = read();
        self.change(Interactive::swap_earlier_writes);
        result
    }

    /// Calls the transaction, unless it has ended.
    pub fn change(&self, change: impl FnOnce(&mut Interactive)) {
        // A transaction that has ended has no writes.
        let _has_ended = self.with(|transaction| {
            change(transaction);
            Ok(())
        });
    }
}

/// Fails if a part would store an encrypted value in plaintext. `inner` has the writes of `WITH` in the order of the
/// text, in which each can read only earlier ones.
fn check_exposure(inner: &[(Part, Option<Supplied>)], main: &Part, schema: &Schema, binder: &Binder<'_>) -> Result<()> {
    if !schema.catalog.is_sealed() {
        return Ok(());
    }

    let parts = || inner.iter().map(|(part, supplied)| (part, supplied.as_ref())).chain([(main, None)]);
    let writes_encrypted = parts().any(|(part, _)| match part {
        Part::Write(write) => schema.table(&write.table).is_ok_and(|table| !schema.encrypted_columns(table).is_empty()),
        Part::Query(_) => false,
    });
    if !writes_encrypted && !schema.reads_encrypted(binder) {
        return Ok(());
    }

    schema.follow_encrypted(|lineage| {
        for (part, supplied) in parts() {
            match part {
                Part::Write(write) => {
                    let unmarked = write.check_exposure(schema, lineage)?;
                    if let Some(supplied) = supplied {
                        lineage.supply(supplied, unmarked);
                    }
                }
                Part::Query(query) => _ = lineage.marked_columns(query),
            }
        }
        Ok(())
    })
}

fn write_of(query: &ast::Query) -> Option<&Statement> {
    match &*query.body {
        SetExpr::Insert(write) | SetExpr::Update(write) | SetExpr::Delete(write) => Some(write),
        _ => None,
    }
}
