//! Export and import of whole records, including fields that the application API hides or protects.
//!
//! [`Bulk::write`] accepts the output of [`BulkRead`].

mod accounts;
mod batch;
mod change_batch;
mod changes;
mod clearing;
mod compare;
mod line;
mod logins;
mod matching;
mod order;
mod read;
mod recheck;
mod references;
mod row;
mod row_keys;
mod run;
pub(crate) mod source;
mod sql_texts;
mod write;

pub use crate::catalog::natural_key;
pub use batch::{BulkBatch, BulkRefusal, BulkRow, BulkWritten, OnConflict, RunToken, Stage};
pub use change_batch::{Action, CLEAR_MAX, ChangeBatch, ChangeStep, ChangesWritten, POSITIONS, Position, duplicate};
pub use line::Line;
pub use order::in_import_order;
pub use read::{BulkRead, BulkReadOptions};
pub use row::has_identity;
pub use row_keys::{RowKey, is_exclusive};
pub use run::{RunFile, RunRequest, RunState, RunStep};

#[doc(hidden)]
pub use change_batch::ChangeStep as Step;

use crate::Database;

/// The exports and imports of a database.
#[derive(Clone, Copy)]
pub struct Bulk<'f> {
    database: &'f Database,
}

impl<'f> Bulk<'f> {
    /// Those of `database`.
    pub fn of(database: &'f Database) -> Bulk<'f> {
        Bulk { database }
    }
}
