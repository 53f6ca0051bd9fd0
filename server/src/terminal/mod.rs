//! What commands show to users and scripts: output, diagnostics, failures and exit codes.

pub mod changes;
pub mod diagnostic;
mod exit;
pub mod output;

pub use exit::{Exit, Failure, sentence};
