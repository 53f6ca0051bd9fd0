//! What commands show to users and scripts: output, diagnostics, failures and exit codes.

pub mod changes;
pub mod diagnostic;
mod exit;
pub mod output;
mod table;

pub use exit::{CliError, Exit, sentence};
pub use table::{or_dash, table};
