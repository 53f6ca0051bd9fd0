//! `INSERT`, `UPDATE`, `DELETE` and `TRUNCATE`: the engine computes the rows, and the database's writer applies them.
//!
//! Invariant: a write has computed all its rows before it writes the first, and never reads its own writes.

mod absent_key;
mod arbiter;
mod assignments;
mod bind;
mod deferred;
mod exposure;
mod input;
mod insert;
mod invalid_row;
mod links;
mod own_references;
mod statement;
mod target;
mod truncate;
mod unchecked;
mod violation;

pub(crate) use bind::positions;
pub(crate) use deferred::{check_references, refuse_pending_references, set_constraints};
pub(crate) use insert::Insert;
pub(crate) use invalid_row::of_new_constraint;
pub(crate) use statement::{WriteStatement, is_write};
pub(crate) use truncate::truncate;
pub(crate) use unchecked::{switch_triggers, switches_triggers, take_switches};

use crate::scan::{NumberLog, Schema, TableSource};
use crate::tables::{Start, Table};
use assignments::Assignments;
use statement::Place;
use std::collections::BTreeSet;
use target::Target;
use vivarium_schema::catalog::AccessOperation;
use vivarium_sql_engine::{
    Column, Error, Execution, Expression, MEMORY_BYTES_MAX, MemoryAccount, Query, Result, Row, SqlState, Value,
};

/// The value that a statement sets in each column of a row; `None` where it sets none.
pub(crate) type Cells = Vec<Option<Value>>;

/// A bound write of one table.
struct Write {
    table: [String; 2],
    action: Action,
    returning: Option<Vec<Expression>>,
    /// Whether it may call a function on sequences, and so tell in which order its rows get their numbers.
    uses_sequences: bool,
    /// Whether finding its rows calls a volatile function.
    has_volatile_condition: bool,
}

enum Action {
    Insert(Insert),
    /// The query's rows begin with all columns of the table. After [`Write::narrow`], those that nothing needs may be null.
    Update(Query, Assignments),
    Delete(Query),
}

/// What a statement has done.
pub(crate) struct Written {
    pub tag: String,
    /// The rows of `RETURNING`.
    pub rows: Vec<Row>,
}

/// Counts the memory of the rows that a statement holds.
pub(crate) struct Memory {
    bytes: usize,
    account: Option<Box<dyn MemoryAccount>>,
}

impl Write {
    /// The columns of `RETURNING`.
    fn columns(&self) -> Option<Vec<Column>> {
        Some(self.returning.as_ref()?.iter().map(|expression| expression.column.clone()).collect())
    }

    /// The lines of `EXPLAIN`.
    fn explain(&self, execution: &Execution) -> Result<Vec<String>> {
        let (verb, query) = match &self.action {
            Action::Insert(insert) => ("Insert", insert.query()),
            Action::Update(query, _) => ("Update", Some(query)),
            Action::Delete(query) => ("Delete", Some(query)),
        };
        let below = query.map(|query| execution.explain(query)).transpose()?.unwrap_or_default();
        Ok([format!("{verb} on {}", self.table[1])]
            .into_iter()
            .chain(below.iter().map(|line| format!("  {line}")))
            .collect())
    }

    /// Spares the only write of a statement from reading the columns that it does not need.
    fn narrow(&mut self, schema: &Schema) -> Result<()> {
        let table = schema.table(&self.table)?;
        let (query, assigned, returned) = match &mut self.action {
            Action::Insert(_) => return Ok(()),
            // An update reads the rows that it returns again.
            Action::Update(query, assignments) => (query, Some(&*assignments), None),
            Action::Delete(query) => (query, None, self.returning.as_deref()),
        };
        let keys = schema.tables.tables.iter().flat_map(|table| &table.foreign_keys);
        let keys = keys.filter(|key| key.target == table.collection);
        let referenced = BTreeSet::from_iter(keys.flat_map(|key| &key.target_columns));
        let expressions = assigned.into_iter().flat_map(Assignments::expressions).chain(returned.unwrap_or_default());
        let mut read = BTreeSet::from_iter(expressions.flat_map(Expression::positions));
        read.extend(assigned.into_iter().flat_map(Assignments::columns));
        let is_used = |at: &usize| read.contains(at) || referenced.contains(&table.columns[*at].sql.name);
        query.narrow(|at| {
            // The columns of `FROM` or `USING` follow those of the table.
            let Some(column) = table.columns.get(at) else { return true };
            // References and embedded values are written as a whole.
            let is_whole_field = matches!(&column.start, Start::Field(path) if path.len() == 1);
            !is_whole_field || is_used(&at) || table.foreign_key(at).is_some_and(|key| key.columns.iter().any(is_used))
        });
        Ok(())
    }

    /// Whether it has a subquery that runs after its first row is written.
    fn reads_after_writing(&self) -> bool {
        let upserts = matches!(&self.action, Action::Insert(insert) if insert.upserts_with_subquery());
        upserts || self.returning.iter().flatten().any(Expression::has_subquery)
    }

    fn run(&self, source: &TableSource, execution: &Execution, place: Place) -> Result<Written> {
        let target = Target { source, table: source.schema.table(&self.table)? };
        let mut log = NumberLog::new(source);
        let (verb, count, rows) = match &self.action {
            Action::Insert(insert) => {
                let rows = if self.uses_sequences {
                    insert.numbered_rows(&target, execution, &mut log)?
                } else {
                    insert.rows(target.table, execution)?
                };
                let written = insert.write(&target, execution, rows, &mut log)?;
                ("INSERT 0", written.len(), self.returned(execution, &mut log, || written.rows(&target))?)
            }
            Action::Update(query, assignments) => {
                let rows = target.locked(AccessOperation::Update, target.matching(execution, query, place)?)?;
                let (count, rows) = self.update(&target, execution, rows, assignments, &mut log)?;
                ("UPDATE", count, rows)
            }
            Action::Delete(query) => {
                let rows = target.locked(AccessOperation::Delete, target.matching(execution, query, place)?)?;
                let deleted = target.delete(rows)?;
                ("DELETE", deleted.len(), self.returned(execution, &mut log, || Ok(deleted.into_iter().enumerate()))?)
            }
        };
        log.end()?;
        if count == 0 {
            source.context.note_miss();
        }
        Ok(Written { tag: format!("{verb} {count}"), rows })
    }

    fn update(
        &self,
        target: &Target<'_>,
        execution: &Execution,
        rows: Vec<Row>,
        assignments: &Assignments,
        log: &mut NumberLog<'_>,
    ) -> Result<(usize, Vec<Row>)> {
        if self.uses_sequences {
            log.begin();
        }
        let mut memory = Memory::new(execution.memory());
        let change = |(at, row): (usize, &Row)| {
            let cells = log.for_row(at, || assignments.evaluate(target.table, execution, row))?;
            memory.add(cells.iter().flatten()).map(|()| cells)
        };
        let changes: Vec<Cells> = rows.iter().enumerate().map(change).collect::<Result<_>>()?;
        let ids = target.update(&rows, changes)?;
        let returned = self.returned(execution, log, || {
            let updated = BTreeSet::from_iter(ids.iter().copied());
            let mut rows = Vec::from_iter(rows.into_iter().enumerate());
            rows.retain(|(_, row)| updated.contains(&target.id(row)));
            for ((_, row), new) in rows.iter_mut().zip(target.read(&ids)?) {
                row.splice(..new.len(), new);
            }
            Ok(rows)
        })?;
        Ok((ids.len(), returned))
    }

    /// Evaluates `RETURNING`. Each of the written rows comes with its position among those that the statement computed.
    fn returned<R: IntoIterator<Item = (usize, Row)>>(
        &self,
        execution: &Execution,
        log: &mut NumberLog<'_>,
        rows: impl FnOnce() -> Result<R>,
    ) -> Result<Vec<Row>> {
        let (Some(expressions), mut memory) = (&self.returning, Memory::new(execution.memory())) else {
            return Ok(Vec::new());
        };
        let evaluate = |(at, row): (usize, Row)| {
            let values = || expressions.iter().map(|each| execution.evaluate(each, &row)).collect();
            let returned: Row = log.for_row(at, values)?;
            memory.add(&returned).map(|()| returned)
        };
        rows()?.into_iter().map(evaluate).collect()
    }
}

impl Memory {
    /// The count goes into this account of the node's budget, until it is dropped.
    pub fn new(account: Option<Box<dyn MemoryAccount>>) -> Memory {
        Memory { bytes: 0, account }
    }

    /// Fails with 53200 above a statement's memory limit, or the budget's.
    pub fn add<'v>(&mut self, values: impl IntoIterator<Item = &'v Value>) -> Result<()> {
        self.add_bytes(size_of::<Row>() + values.into_iter().map(Value::size).sum::<usize>())
    }

    /// As [`Memory::add`], for a row that has room for every column.
    pub fn add_cells(&mut self, cells: &Cells) -> Result<()> {
        self.add_bytes(size_of_val(&cells[..]))?;
        self.add(cells.iter().flatten())
    }

    fn add_bytes(&mut self, bytes: usize) -> Result<()> {
        self.bytes += bytes;
        if self.bytes <= MEMORY_BYTES_MAX {
            return self.account.as_mut().map_or(Ok(()), |account| account.resize(self.bytes));
        }
        let message = format!("out of memory: the rows to write take more than {} MiB", MEMORY_BYTES_MAX >> 20);
        Err(Error::new(SqlState::OUT_OF_MEMORY, message).with_hint("Write them in several transactions."))
    }
}

impl Target<'_> {
    /// The same rows, once it is this transaction's turn to write them.
    fn locked(&self, operation: AccessOperation, rows: Vec<Row>) -> Result<Vec<Row>> {
        if self.table.links.is_none() {
            self.source.lock_for_write(self.table, operation, rows.iter().map(|row| self.id(row)).collect())?;
        }
        Ok(rows)
    }

    /// The rows to update or delete. PostgreSQL does not say which of two writes of one row takes effect.
    fn matching(&self, execution: &Execution, query: &Query, place: Place) -> Result<Vec<Row>> {
        let rows = matching(self.table, execution, query)?;
        if place == Place::First || rows.is_empty() {
            return Ok(rows);
        }
        if self.table.links.is_some() {
            return Err(Error::unsupported("deleting from a link table after another write of the statement"));
        }
        let is_same = match self.read(&Vec::from_iter(rows.iter().map(|row| self.id(row)))) {
            Ok(current) => rows.iter().zip(&current).all(|(row, current)| row.starts_with(current)),
            // A row is gone.
            Err(error) if error.code == SqlState::INSUFFICIENT_PRIVILEGE => false,
            Err(error) => return Err(error),
        };
        if is_same { Ok(rows) } else { Err(Error::unsupported("changing a row twice in one statement")) }
    }
}

/// The rows that a statement matches. If a join repeats a row, the first occurrence is used.
fn matching(table: &Table, execution: &Execution, query: &Query) -> Result<Vec<Row>> {
    let key = table.id_column.map_or(0..table.columns.len(), |id| id..id + 1);
    let may_repeat = !query.reads_one_table();
    let mut seen = BTreeSet::new();
    let mut memory = Memory::new(execution.memory());
    let mut rows = Vec::new();
    for row in execution.rows(query)? {
        let row = row?;
        if !may_repeat || seen.insert(row[key.clone()].to_vec()) {
            memory.add(&row)?;
            rows.push(row);
        }
    }
    Ok(rows)
}
