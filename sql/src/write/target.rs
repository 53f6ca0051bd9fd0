//! The table that a statement writes: its rows as records of the transaction.

use super::{Cells, violation};
use crate::scan::{TableScan, TableSource, document_id};
use crate::session::sqlstate::of_abort;
use crate::tables::{Filled, ReferentialAction, Start, Table};
use vivarium_schema::TransactionError;
use vivarium_schema::interactive::Interactive;
use vivarium_sql_engine::{Comparison, Error, Filter, Object, Result, Row, Scan, SqlState, Type, Utc, Value};
use vivarium_storage::DocumentId;

/// The number of records that are read back in one batch.
const READ_AT_ONCE: usize = 1_000;

/// A table in a transaction.
pub(super) struct Target<'a> {
    pub source: &'a TableSource,
    pub table: &'a Table,
}

impl Target<'_> {
    /// The id of the record that a row was read from.
    pub fn id(&self, row: &[Value]) -> DocumentId {
        let id = self.table.id_column.and_then(|at| document_id(self.table.collection, &row[at]));
        id.expect("a row of a collection has its id")
    }

    /// The rows of records that have been written.
    pub fn read(&self, ids: &[DocumentId]) -> Result<Vec<Row>> {
        let (columns, mut rows) = (Vec::from_iter(0..self.table.columns.len()), Vec::with_capacity(ids.len()));
        for ids in ids.chunks(READ_AT_ONCE) {
            let records = self.source.wait(async |transaction| transaction.get(self.table.collection, ids).await)?;
            let records: Vec<_> = records.into_iter().collect::<Option<_>>().ok_or_else(|| {
                let message = format!("permission denied to read a row of table {} as it was written", self.table.name);
                Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message).with_hint("Leave RETURNING out.")
            })?;
            rows.extend(self.source.rows(self.table, &columns, &records)?);
        }
        Ok(rows)
    }

    /// Updates each row with its cells. Returns the records that rules let the caller change, in row order.
    pub fn update(&self, rows: &[Row], mut changes: Vec<Cells>) -> Result<Vec<DocumentId>> {
        for (row, cells) in rows.iter().zip(&mut changes) {
            // A column may show less than is stored: null for the members of a null value, a `real` without all
            // digits, a `jsonb` without the order of its members. So only the columns that change are written.
            for (at, column) in self.table.columns.iter().enumerate() {
                if cells[at].as_ref().is_some_and(|cell| is_same(column.sql.ty, cell, &row[at]))
                    && !self.is_member_of_new_value(column, row, cells)
                {
                    cells[at] = None;
                }
            }
            // A reference is one field, however many columns show it.
            for key in &self.table.foreign_keys {
                if key.columns.iter().any(|at| cells[*at].is_some()) {
                    for at in &key.columns {
                        cells[*at].get_or_insert_with(|| row[*at].clone());
                    }
                }
            }
            self.check_nulls(cells, |_| false)?;
            self.check_referrers(row, cells)?;
        }
        self.refuse_references_to_old_keys(rows, &changes)?;
        self.detach_rekeyed(rows, &changes)?;
        let unless_new = |error| self.unless_key_is_new(rows, &changes, error);
        let referenced = self.referenced(&changes).map_err(unless_new)?;
        let edit = |(row, cells): (&Row, &Cells)| Ok((self.id(row), self.edit(row, cells, &referenced)?));
        let edits: Vec<_> = rows.iter().zip(&changes).map(edit).collect::<Result<_>>().map_err(unless_new)?;
        let ids = self.write(async |transaction| transaction.update(self.table.collection, &edits).await)?;
        self.settle(&ids).map(|()| ids)
    }

    /// Deletes those of the rows that rules let the caller delete, and returns them.
    pub fn delete(&self, mut rows: Vec<Row>) -> Result<Vec<Row>> {
        if let Some(links) = self.table.links {
            return self.unlink(links, rows);
        }
        let (collection, ids) = (self.table.collection, rows.iter().map(|row| self.id(row)).collect());
        let ids = self.write(async |transaction| transaction.deletable(collection, ids).await)?;
        rows.retain(|row| ids.binary_search(&self.id(row)).is_ok());
        self.detach_deleted(&Vec::from_iter(&rows))?;
        self.write(async |transaction| transaction.delete(collection, &ids).await)?;
        Ok(rows)
    }

    /// Rejects a null in a required column, naming the column. `is_null` tells whether an omitted column would be null.
    pub fn check_nulls(&self, cells: &Cells, is_null: impl Fn(&Filled) -> bool) -> Result<()> {
        for (column, cell) in self.table.columns.iter().zip(cells) {
            let is_required = match &column.start {
                Start::Field(path) => path.len() == 1 && self.outer_field(column).is_some_and(|field| field.required),
                Start::Id | Start::Linked => true,
            };
            if is_required && cell.as_ref().map_or_else(|| is_null(&column.filled), Value::is_null) {
                let (column, table) = (&column.sql.name, &self.table.name);
                let message =
                    format!("null value in column \"{column}\" of relation \"{table}\" violates not-null constraint");
                return Err(Error::new(SqlState::NOT_NULL_VIOLATION, message)
                    .with_name(Object::Schema, &self.table.schema)
                    .with_name(Object::Table, table)
                    .with_name(Object::Column, column));
            }
        }
        Ok(())
    }

    /// Refuses to set a key to null while a foreign key references it, because that would become null too.
    fn check_referrers(&self, row: &[Value], cells: &Cells) -> Result<()> {
        if !cells.iter().flatten().any(Value::is_null) {
            return Ok(());
        }
        for from in &self.source.schema.tables.tables {
            for key in from
                .foreign_keys
                .iter()
                .filter(|key| key.on_update == ReferentialAction::Cascade && key.target_table == self.table.name)
            {
                let shown = Vec::from_iter(key.target_columns.iter().filter_map(|name| self.table.position(name)));
                let is_nulled = |at: &usize| cells[*at].as_ref().is_some_and(Value::is_null);
                // The writer clears such a reference.
                let is_cleared = shown.iter().all(is_nulled)
                    && super::deferred::field_of(from, key).is_some()
                    && key.columns.iter().all(|at| !from.columns[*at].is_required);
                if is_cleared || !shown.iter().any(is_nulled) || shown.iter().any(|at| row[*at].is_null()) {
                    continue;
                }
                let equal =
                    |(at, shown): (&usize, &usize)| Filter::Compare(*at, Comparison::Equal, row[*shown].clone());
                let filter = Some(Filter::And(key.columns.iter().zip(&shown).map(equal).collect()));
                let scan = Scan { columns: key.columns.clone(), filter, ..Scan::default() };
                for rows in TableScan::new(self.source, from, &scan)? {
                    if rows?.iter().any(|found| found.iter().eq(shown.iter().map(|at| &row[*at]))) {
                        let values = Row::from_iter(shown.iter().map(|at| row[*at].clone()));
                        return Err(violation::still_referenced(from, key, Some(&values)));
                    }
                }
            }
        }
        Ok(())
    }

    /// Makes a call that writes.
    pub fn write<T>(&self, call: impl AsyncFnOnce(&mut Interactive) -> Result<T, TransactionError>) -> Result<T> {
        self.source.wait(async |transaction| Ok(call(transaction).await))?.map_err(|abort| match abort {
            TransactionError::Failed(failure) => violation::of_write(self.source, self.table, *failure),
            abort => of_abort(abort),
        })
    }
}

/// Equality alone would take 1.50 for 1.5.
fn is_same(ty: Type, one: &Value, other: &Value) -> bool {
    one == other && (one.is_null() || one.to_text(ty, &Utc).ok() == other.to_text(ty, &Utc).ok())
}
