//! The entry points: a query is prepared once and executed many times; a write binds its parts and evaluates them per
//! row.

use std::sync::{Arc, atomic::Ordering::Relaxed};

use sqlparser::ast;

use crate::{
    Binder, Column, DataSource, Error, MemoryAccount, Result, Row, SqlState, Type, Value,
    execute::{Context, Env, Pushdown},
    plan::{Common, Expr, Op, Plan},
    value::row_size,
};

/// The memory that a statement may use for sorts, joins and groups.
pub const MEMORY_BYTES_MAX: usize = 256 << 20;

/// Binds and plans a query. `declared` has the parameter types that the client specified, `Unknown` for the others.
///
/// # Errors
/// Class 42 for queries that PostgreSQL also rejects, 0A000 for features that only this engine lacks.
pub fn prepare(query: &ast::Query, declared: &[Type], source: &dyn DataSource) -> Result<Prepared> {
    let mut binder = Binder::new(source, declared);
    let query = binder.query(query)?;
    Ok(Prepared { query, parameters: binder.parameters() })
}

/// A query and its parameter types. It stays valid while the columns of its tables are unchanged.
#[derive(Clone, Debug)]
pub struct Prepared {
    /// The query.
    pub query: Query,
    /// The types of `$1`, `$2` and so on.
    pub parameters: Vec<Type>,
}

impl Prepared {
    /// Starts execution, with one value of the declared type for each parameter.
    pub fn execute(&self, source: Arc<dyn DataSource>, parameters: Row) -> Result<Rows> {
        Execution::new(source, parameters).rows(&self.query)
    }
}

/// A planned query.
#[derive(Clone, Debug)]
pub struct Query {
    /// The columns of its rows.
    pub columns: Vec<Column>,
    pub(crate) plan: Plan,
}

impl Query {
    /// Says which of its columns the caller reads. The others may then be null.
    pub fn narrow(&mut self, is_needed: impl Fn(usize) -> bool) {
        self.plan.narrow(is_needed);
    }

    /// Whether it only filters the rows of one table, and so returns none of them twice.
    pub fn reads_one_table(&self) -> bool {
        self.plan.reads_one_table()
    }
}

/// A bound expression.
#[derive(Clone, Debug)]
pub struct Expression {
    /// The name and type of its result.
    pub column: Column,
    pub(crate) expr: Expr,
}

impl Expression {
    /// Whether it reads the value at this position of its row.
    pub fn reads(&self, position: usize) -> bool {
        self.expr.ops().any(|op| matches!(op, Op::Slot(slot) if *slot == position))
    }

    /// Returns the positions of the values that it reads.
    pub fn positions(&self) -> impl Iterator<Item = usize> {
        self.expr.slots().into_iter()
    }

    /// Whether it may read tables.
    pub fn has_subquery(&self) -> bool {
        self.expr.ops().any(|op| matches!(op, Op::Subquery(_)))
    }
}

/// A `WITH` query whose rows the host computes, and passes to [`Execution::supply`].
#[derive(Clone, Debug)]
pub struct Supplied(pub(crate) Arc<Common>);

impl Supplied {
    /// The reads that it begins with. They make the executor look for kept rows.
    pub(crate) const READS_MIN: usize = 2;

    /// Whether a part of the statement that has been bound refers to it.
    pub fn is_read(&self) -> bool {
        self.0.reads.load(Relaxed) > Self::READS_MIN
    }
}

/// A name and columns that an expression may refer to. Its row holds the columns of all relations, one after another.
#[derive(Clone, Debug)]
pub struct Relation {
    /// The table's schema, unless it has an alias.
    pub schema: Option<String>,
    /// The table's name or alias, or `excluded`.
    pub name: String,
    /// Its columns.
    pub columns: Vec<Column>,
}

/// One run of a statement: its parameters, its memory, and the results of its subqueries.
pub struct Execution(Arc<Owner>);

/// Closes the context when the execution and all its rows are gone.
struct Owner(Env);

/// The rows of a query, computed lazily. The iterator ends after an error.
pub type Rows = Box<dyn Iterator<Item = Result<Row>> + Send>;

impl Execution {
    /// Begins a run with [`MEMORY_BYTES_MAX`].
    pub fn new(source: Arc<dyn DataSource>, parameters: Row) -> Self {
        Self::with_memory(source, parameters, MEMORY_BYTES_MAX)
    }

    /// Starts a run that fails with 53200 when it uses more than `bytes_max` bytes.
    pub fn with_memory(source: Arc<dyn DataSource>, parameters: Row, bytes_max: usize) -> Self {
        Self(Arc::new(Owner(Context::new(source, parameters, bytes_max).into())))
    }

    /// Begins to compute a query's rows. One that sorts or groups reads its input before this returns.
    pub fn rows(&self, query: &Query) -> Result<Rows> {
        let mut running = Some((self.0.0.open(&query.plan, &[], Pushdown::default())?, self.0.clone()));
        Ok(Box::new(std::iter::from_fn(move || {
            let next = running.as_mut()?.0.next().map(|row| row.and_then(bounded));
            running.take_if(|_| !matches!(next, Some(Ok(_))));
            next
        })))
    }

    /// Sets the rows of a `WITH` query, before anything reads them.
    pub fn supply(&self, supplied: &Supplied, rows: Vec<Row>) -> Result<()> {
        self.0.0.supply(&supplied.0, rows)
    }

    /// Opens an account in the host's memory budget, for rows that the caller keeps.
    pub fn memory(&self) -> Option<Box<dyn MemoryAccount>> {
        self.0.0.context.source.memory()
    }

    /// Evaluates an expression over a row of the scope in which it was bound.
    pub fn evaluate(&self, expression: &Expression, row: &[Value]) -> Result<Value> {
        self.0.0.evaluate(&expression.expr, row)
    }

    /// Returns the lines of `EXPLAIN`. It reads no table.
    pub fn explain(&self, query: &Query) -> Result<Vec<String>> {
        let running = &self.0.0.context;
        let mut context = Context::new(running.source.clone(), running.parameters.clone(), MEMORY_BYTES_MAX);
        context.explaining = true;
        Env::from(context).explain(&query.plan)
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.0.context.close();
    }
}

/// A row may repeat one large value many times at no cost, until the host writes it out.
fn bounded(row: Row) -> Result<Row> {
    if row_size(&row) > MEMORY_BYTES_MAX {
        return Err(Error::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("a row is larger than {} MiB", MEMORY_BYTES_MAX >> 20),
        ));
    }
    Ok(row)
}
