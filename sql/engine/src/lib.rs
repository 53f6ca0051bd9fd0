//! Plans and executes SQL queries with PostgreSQL's semantics. It does not depend on collections, sockets or clocks.
//!
//! [`parse`] returns syntax trees, [`prepare`] binds a query to the tables of a [`DataSource`], and
//! [`Prepared::execute`] streams its rows. A host that applies writes binds their parts with a [`Binder`]
//! and runs them in an [`Execution`].

mod batch;
mod bind;
mod error;
mod execute;
mod function;
pub mod hint;
#[doc(hidden)]
pub mod internals;
mod nearest;
mod parse;
mod plan;
mod source;
mod sqlstate;
mod statement;
mod summary;
mod types;
mod value;

pub use batch::{BatchOrder, ColumnBatch, ColumnBatches, ColumnValues, Unit};
pub use bind::{Binder, check_collation, common_type, is_default, local_name, row_fields};
pub use error::{Error, Object, Result};
pub use function::{
    different_dimensions, is_distance, is_postgresql_function, quote_identifier, scalar_signature, translate_pattern,
};
pub use jiff::tz::TimeZone;
pub use nearest::{Ascent, Demand, Distance, Nearest, Surplus, Threshold};
pub use parse::size::reserve_to_parse;
pub use parse::{
    Block, BlockStep, Command, IndexInference, SequenceChange, TEXT_BYTES_MAX, identifier, object_name, parse,
    parse_type, sequence_name,
};
pub use plan::{Lineage, Marks};
pub use source::{
    Column, Comparison, DataSource, Explained, Filter, Index, LockStrength, LockWait, Lookup, MemoryAccount, Order,
    Reads, Returns, RowLock, Scan, Scanned, Session, Signature, Table, Utc,
};
pub use sqlstate::SqlState;
pub use statement::{Execution, Expression, MEMORY_BYTES_MAX, Prepared, Query, Relation, Rows, Supplied, prepare};
pub use summary::{GroupSummary, Measure, Summarized, Summary};
pub use types::{EnumId, NO_MODIFIER, Type};
pub use value::{Array, DateOrder, Interval, Numeric, Record, Row, TextStyle, Value, datetime::time_zone};
pub use vivarium_pattern::inet::Inet;

/// Runs one step of a recursion, on a new stack segment if the thread's stack is nearly exhausted.
fn deeper<T>(step: impl FnOnce() -> T) -> T {
    /// Enough for unguarded recursion in a debug build: a regular expression, a value, or cloning a tree.
    const LEFT_BYTES_MIN: usize = 1 << 20;
    stacker::maybe_grow(LEFT_BYTES_MIN, 8 * LEFT_BYTES_MIN, step)
}
