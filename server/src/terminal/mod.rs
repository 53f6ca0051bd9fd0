//! What commands show to users and scripts: output, diagnostics, failures and exit codes.

pub mod changes;
pub mod diagnostic;
mod exit;
pub mod output;
mod table;

pub use exit::{CliError, Exit};
pub use table::{or_dash, printable, table};
pub use vivarium_http::sentence;
