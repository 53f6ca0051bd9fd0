//! Export and import of whole records, including fields that the application API hides or protects.
//!
//! [`Database::bulk_write`](super::Database::bulk_write) accepts the output of [`BulkRead`].

mod batch;
mod change_batch;
mod changes;
mod clearing;
mod compare;
mod logins;
mod matching;
mod order;
mod read;
mod recheck;
mod references;
mod row;
mod run;
mod source;
mod sql_texts;
mod write;

pub use crate::catalog::natural_key;
pub use batch::{BulkBatch, BulkRefusal, BulkRow, BulkWritten, OnConflict, RunToken, Stage};
pub use change_batch::{Action, CLEAR_MAX, ChangeBatch, ChangeStep, ChangesWritten, POSITIONS, Position, duplicate};
pub use order::in_import_order;
pub use read::{BulkRead, BulkReadOptions};
pub use row::has_identity;
pub use run::{RunFile, RunRequest, RunState, RunStep};

#[doc(hidden)]
pub use change_batch::ChangeStep as Step;
