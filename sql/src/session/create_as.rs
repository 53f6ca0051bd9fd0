//! `CREATE TABLE AS`: declares a table with the columns of a query, and inserts its rows, in one transaction.
//!
//! Invariant: the query reads the schema as it was before the statement, so it never sees the new table.

use super::Session;
use super::portal::StatementResult;
use super::statement::{Plan, Statement};
use crate::ddl;
use crate::scan::TableSource;
use crate::write::Insert;
use sqlparser::ast;
use vivarium_schema::interactive::Mode;
use vivarium_sql_engine::{Binder, Error, Execution, Query, Result, Row, Value};
use vivarium_storage::CollectionId;

/// The rows that are held before they are written, and their bytes. The limit on a transaction's writes bounds the rest.
const BATCH_ROWS: usize = 1_000;
const BATCH_BYTES: usize = 1 << 20;

impl Session<'_> {
    pub(super) fn create_table_as(
        &mut self,
        statement: &Statement,
        create: &ast::CreateTable,
        parameters: Row,
    ) -> Result<StatementResult> {
        self.refuse_if_read_only()?;
        self.declare_switched_triggers()?;
        let before = self.snapshot_to_run(Mode::ReadWrite)?;
        let plan = statement.plan(&before)?;
        let Plan::NewTable(query, encrypted) = &*plan else { unreachable!("the plan matches its statement") };
        if statement.has_locking_clause() {
            return Err(Error::unsupported("FOR UPDATE or FOR SHARE in CREATE TABLE AS"));
        }
        let collection = CollectionId(before.schema.catalog.next_collection.max(1));
        self.define(&ddl::table_of_query(create, &query.columns, encrypted, &before.schema.tables)?)?;
        // `IF NOT EXISTS` may have skipped the statement.
        let is_created = self.snapshot(Mode::ReadWrite)?.schema.tables.of_collection(collection).is_some();
        if !is_created || create.with_data.as_ref().is_some_and(|clause| !clause.data) {
            return Ok(StatementResult::done("CREATE TABLE AS"));
        }
        let source = self.snapshot_to_write()?;
        let count = fill(&source, collection, &self.execution(&before, parameters), query)?;
        Ok(StatementResult::done(format!("SELECT {count}")))
    }
}

/// Inserts the rows of a query into a new table, and returns their number.
fn fill(source: &TableSource, collection: CollectionId, execution: &Execution, query: &Query) -> Result<usize> {
    let table = source.schema.tables.of_collection(collection).expect("the table has been created");
    let insert = Insert::of_table(table, &mut Binder::new(source, &[]))?;
    let mut batch = Vec::new();
    let mut bytes = 0;
    let mut count = 0;
    for row in execution.rows(query)? {
        let row = row?;
        bytes += row.iter().map(Value::size).sum::<usize>();
        let mut cells = Vec::from_iter(row.into_iter().map(Some));
        // The hidden id comes last.
        cells.resize(table.columns.len(), None);
        batch.push(cells);
        if batch.len() == BATCH_ROWS || bytes > BATCH_BYTES {
            count += insert.copy(source, table, execution, std::mem::take(&mut batch))?;
            bytes = 0;
        }
    }
    Ok(count + insert.copy(source, table, execution, batch)?)
}
