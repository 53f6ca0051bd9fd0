//! One transaction as the engine sees it: tables, catalogs, and the functions of the session.

use super::{Schema, TableScan, sequence, text};
use crate::catalog::{Cursor, LockEntry, SessionEntry, SessionState, SystemCatalog};
use crate::port::lock;
use crate::session::memory::Held;
use crate::session::online_change::of_refusal;
use crate::session::{Context, functions};
use crate::tables::{self, INFORMATION_SCHEMA, PG_CATALOG};
use std::sync::{Arc, Mutex};
use vivarium_schema::TransactionError;
use vivarium_schema::interactive::Interactive;
use vivarium_sql_engine::{
    BatchOrder, ColumnBatches, DataSource, EnumId, Error, Explained, Index, Lookup, MemoryAccount, Reads, Result, Row,
    RowLock, Rows, Scan, Scanned, Session, Signature, SqlState, Summarized, Summary, Table, TextStyle, TimeZone, Type,
    Value,
};
use vivarium_storage::CollectionId;

/// A handle of an open transaction. Cheap to clone.
#[derive(Clone)]
pub(crate) struct TableSource {
    pub context: Arc<Context>,
    pub schema: Arc<Schema>,
    /// `None` once it has ended. The handle outlives it, because formatting a held cursor's rows needs the schema.
    transaction: Arc<Mutex<Option<Interactive>>>,
    /// The memory of the transaction's reads and writes.
    memory: Arc<Mutex<Held>>,
    now: i64,
}

impl TableSource {
    pub fn new(context: Arc<Context>, transaction: Interactive) -> TableSource {
        let (schema, now) = (context.schema(&transaction), transaction.now_micros());
        let memory = Arc::new(Mutex::new(context.hold()));
        TableSource { context, schema, memory, transaction: Arc::new(Mutex::new(Some(transaction))), now }
    }

    /// Follows the transaction to its current schema and search path, after DDL, `SET` or a rollback to a savepoint.
    pub fn refresh(&mut self) {
        let Some(open) = &*lock(&self.transaction) else { return };
        self.schema = self.context.schema(open);
    }

    /// See [`Interactive::is_crowded_out`].
    pub fn is_crowded_out(&self) -> bool {
        lock(&self.transaction).as_ref().is_some_and(Interactive::is_crowded_out)
    }

    /// Calls the transaction, and counts what it holds afterwards against the memory budget.
    pub fn with<T>(&self, call: impl FnOnce(&mut Interactive) -> Result<T>) -> Result<T> {
        let mut open = lock(&self.transaction);
        let open = open
            .as_mut()
            .ok_or_else(|| Error::new(SqlState::INVALID_TRANSACTION_STATE, "the transaction has ended"))?;
        let answer = call(open);
        if open.has_changed_schema() {
            open.check_postponed().map_err(of_refusal)?;
        }
        let counted = lock(&self.memory).resize(open.memory_bytes());
        answer.and_then(|answer| counted.map(|()| answer))
    }

    /// Frees the writes since the last savepoint, if the memory budget had no room for them. Only for a block that has
    /// failed: a statement may survive such an error, and must then still have its writes.
    pub fn discard_uncounted(&self) {
        let mut open = lock(&self.transaction);
        if let Some(open) = open.as_mut()
            && open.memory_bytes() > lock(&self.memory).bytes()
        {
            open.discard_unsaved();
        }
    }

    /// Calls the transaction, and waits for the answer as [`Context::wait`] does.
    pub fn wait<T>(&self, call: impl AsyncFnOnce(&mut Interactive) -> Result<T, TransactionError>) -> Result<T> {
        self.with(|transaction| {
            transaction.postpone(self.context.deadline());
            self.context.wait(call(transaction))
        })
    }

    /// Removes the transaction from all handles, to commit or drop it.
    pub fn end(&self) -> Option<Interactive> {
        lock(&self.memory).set(0);
        lock(&self.transaction).take()
    }

    pub(super) fn system(&self) -> Arc<SystemCatalog> {
        self.context.system_catalog(&self.schema)
    }

    /// About how many records a collection has.
    pub(super) fn size(&self, collection: CollectionId) -> Option<u64> {
        self.schema.size(collection, || self.with(|transaction| Ok(transaction.estimate(collection))).ok()?)
    }

    /// How many records and index entries the transaction may still read.
    pub(super) fn reads_left(&self) -> u64 {
        self.with(|transaction| Ok(transaction.reads_left())).unwrap_or(0)
    }

    fn describe(&self, table: &tables::Table) -> Result<Table> {
        let ordered = table.indexes.iter().filter(|index| matches!(index.method.as_str(), "btree" | "hash" | "brin"));
        let keys = ordered.map(|index| &index.columns).chain(table.foreign_keys.iter().map(|it| &it.columns));
        let firsts = keys.filter_map(|columns| columns.first().copied()).chain(table.id_column);
        let mut indexed: Vec<usize> = firsts.filter(|at| table.columns[*at].is_queryable).collect();
        indexed.sort_unstable();
        indexed.dedup();
        let stored = table.stored_indexes.iter().filter(|index| index.is_unique || index.columns.len() > 1);
        let stored = stored.map(|index| Index { columns: index.columns.clone(), is_unique: index.is_unique });
        let of_id = table.id_column.map(|at| Index { columns: vec![at], is_unique: true });
        Ok(Table {
            schema: table.schema.clone(),
            name: table.name.clone(),
            columns: table.columns.iter().map(|column| column.sql.clone()).collect(),
            key: table.primary_key().map(|key| key.columns.clone()).unwrap_or_default(),
            indexed,
            indexes: stored.chain(of_id).collect(),
            expressions: self.indexed_expressions(table),
            searched: text::searched_columns(&self.schema.catalog, table),
            rows: None,
            skips_locked: false,
        })
    }
}

impl Session for TableSource {
    fn time_zone(&self) -> TimeZone {
        self.context.time_zone()
    }

    fn style(&self) -> TextStyle {
        self.context.style()
    }

    fn now(&self) -> i64 {
        self.now
    }

    fn enum_value(&self, id: EnumId, label: &str) -> Result<Value> {
        self.schema.tables.enum_value(id, label)
    }

    fn object_id(&self, ty: Type, name: &str) -> Result<u32> {
        self.system().object_id(ty, name).map_err(|error| self.explain_missing(ty, name, error))
    }

    fn object_name(&self, ty: Type, oid: u32) -> Option<String> {
        self.system().object_name(ty, oid)
    }
}

impl SessionState for TableSource {
    fn settings(&self) -> Vec<(String, String)> {
        self.context.settings().all()
    }

    fn cursors(&self) -> Vec<Arc<Cursor>> {
        self.context.cursors()
    }

    fn sessions(&self) -> Vec<SessionEntry> {
        self.context.sessions()
    }

    fn locks(&self) -> Result<Vec<LockEntry>> {
        self.context.advisory_locks()
    }

    fn last_value(&self, sequence: u32) -> Result<Option<i64>> {
        self.last_number(sequence)
    }
}

impl DataSource for TableSource {
    fn table(&self, schema: Option<&str>, name: &str) -> Result<Option<Table>> {
        let look = |schema: &str| match self.schema.tables.table_in(schema, name) {
            Some(table) => Some(self.describe(table)),
            None if self.sequence_in(schema, name).is_some() => Some(Ok(sequence::table(schema, name))),
            None => self.system().table(schema, name).map(Ok),
        };
        self.schema.search_path.find(schema, look).transpose()
    }

    fn named_type(&self, schema: Option<&str>, name: &str) -> Option<Type> {
        let found = self.schema.search_path.find(schema, |schema| self.schema.tables.enum_named(schema, name));
        found.map(|each| Type::Enum(EnumId { oid: each.oid(), is_text: false }))
    }

    fn scan(&self, table: &Table, scan: &Scan) -> Result<Scanned> {
        if is_system(table) {
            if table.name == "pg_class" {
                self.check_list_of_tables()?;
            }
            self.change(Interactive::depend_on_catalog);
            return self.system().scan(table, scan, self);
        }
        let skips_locked = table.skips_locked;
        let table = match self.schema.table(&[&table.schema, &table.name]) {
            Ok(table) => table,
            Err(error) => return self.scan_sequence(self.sequence_in(&table.schema, &table.name).ok_or(error)?, scan),
        };
        self.check_row_security(table)?;
        let (mut scan, source) = (TableScan::new(self, table, scan)?, self.clone());
        // A cursor keeps the rest of its last batch while it waits.
        let (ordered, mut memory) = (scan.is_ordered, self.context.hold());
        let counted = std::iter::from_fn(move || {
            let mut next = || source.before_statement(|| scan.next());
            if skips_locked { source.reading_candidates(next).unwrap_or_else(|error| Some(Err(error))) } else { next() }
        });
        let counted = counted.map(move |batch| {
            let batch = batch?;
            memory.resize(batch.iter().flatten().map(Value::size).sum()).map(|()| batch)
        });
        Ok(Scanned { ordered, batches: Box::new(counted) })
    }

    fn look_up(&self, table: &Table, lookup: &Lookup<'_>) -> Result<Option<Vec<Row>>> {
        let found = self.schema.tables.table_in(&table.schema, &table.name).filter(|_| !table.skips_locked);
        let Some(table) = found else { return Ok(None) };
        self.check_row_security(table)?;
        self.before_statement(|| self.rows_with_key(table, lookup))
    }

    fn summarize(&self, table: &Table, summary: &Summary) -> Result<Summarized> {
        // A scan stops at the caller's limit on cost.
        let found = self.schema.tables.table_in(&table.schema, &table.name).filter(|_| !self.context.limits_cost());
        let Some(table) = found else { return Ok(Summarized::Unsupported) };
        self.check_row_security(table)?;
        self.context.note_gap();
        self.before_statement(|| self.summary(table, summary))
    }

    fn batches(&self, table: &Table, scan: &Scan, order: BatchOrder) -> Result<Option<ColumnBatches>> {
        let found = self
            .schema
            .tables
            .table_in(&table.schema, &table.name)
            .filter(|_| !self.context.limits_cost() && !table.skips_locked);
        let Some(table) = found else { return Ok(None) };
        self.check_row_security(table)?;
        self.context.note_gap();
        self.before_statement(|| self.column_batches(table, scan, order))
    }

    fn row_id_columns(&self, table: &Table) -> Result<Vec<usize>> {
        // No statement writes their rows, and a transaction that has read them depends on the catalog.
        if is_system(table) {
            return Ok(Vec::new());
        }
        let Some(found) = self.schema.tables.table_in(&table.schema, &table.name) else {
            let message = format!("cannot lock rows in sequence \"{}\"", table.name);
            return Err(Error::new(SqlState::WRONG_OBJECT_TYPE, message));
        };
        Ok(found.id_column.map_or(0..found.columns.len(), |id| id..id + 1).collect())
    }

    fn lock_rows(&self, table: &Table, ids: &[Row], lock: RowLock, wanted: usize) -> Result<Vec<usize>> {
        self.before_statement(|| self.lock(self.schema.table(&[&table.schema, &table.name])?, ids, lock, wanted))
    }

    fn explain(&self, table: &Table, scan: &Scan) -> Result<Explained> {
        if is_system(table) || self.sequence_in(&table.schema, &table.name).is_some() {
            return Ok(Explained { ordered: scan.order.is_empty(), description: "system catalog".to_owned() });
        }
        TableScan::new(self, self.schema.table(&[&table.schema, &table.name])?, scan)?.explain()
    }

    fn functions(&self, name: &str) -> Vec<Signature> {
        Some([functions::signatures(name), sequence::signatures(name)].concat())
            .filter(|own| !own.is_empty())
            .unwrap_or_else(|| SystemCatalog::functions(name))
    }

    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value> {
        if vivarium_sql_engine::is_distance(name) {
            return super::distance::call(name, arguments);
        }
        if name == "@@" {
            return text::has_words(arguments);
        }
        if !sequence::signatures(name).is_empty() {
            return self.call_sequence(name, arguments);
        }
        if let Some(value) = self.context.call(name, arguments)? {
            return Ok(value);
        }
        self.change(Interactive::depend_on_catalog);
        self.system().call(name, arguments)
    }

    fn call_rows(&self, name: &str, arguments: &[Value]) -> Result<Vec<Row>> {
        Ok(SystemCatalog::call_rows(name, arguments))
    }

    fn search(&self, schema: &str, table: &str, text: &str) -> Result<Rows> {
        let table = self.schema.table(&[schema, table])?;
        self.check_row_security(table)?;
        self.ranked_rows(table, text)
    }

    fn rows_read(&self) -> u64 {
        self.with(|transaction| Ok(transaction.rows_read())).unwrap_or(0)
    }

    fn estimate(&self, table: &Table) -> Option<u64> {
        self.size(self.schema.table(&[&table.schema, &table.name]).ok()?.collection)
    }

    fn attempt(&self, work: &mut dyn FnMut() -> Reads) -> Result<()> {
        let Some(attempt) = lock(&self.transaction).as_mut().and_then(Interactive::attempt) else { return Ok(()) };
        if work() == Reads::Speculative
            && let Some(open) = lock(&self.transaction).as_mut()
        {
            open.count_as_speculative(attempt);
        }
        Ok(())
    }

    fn refuses_scans(&self) -> bool {
        self.context.database.limits().refuse_scans
    }

    fn random(&self) -> u64 {
        self.context.port.runtime.random()
    }

    fn check(&self) -> Result<()> {
        self.context.check()
    }

    fn memory(&self) -> Option<Box<dyn MemoryAccount>> {
        Some(Box::new(self.context.work()))
    }
}

fn is_system(table: &Table) -> bool {
    [PG_CATALOG, INFORMATION_SCHEMA].contains(&table.schema.as_str())
}
