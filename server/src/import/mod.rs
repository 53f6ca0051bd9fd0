//! Imports CSV and JSON files, and PostgreSQL's databases. Idempotent: each line becomes one record, however often it is imported.

mod batch;
mod claims;
mod deferred;
mod error;
mod links;
mod order;
pub mod postgres;
mod progress;
mod rejects;
mod run;
mod send;
mod source;
mod triggers;
pub mod upload;

pub use error::{ImportError, Imported};
pub use links::LinkFile;
pub use rejects::Rejects;
pub use run::{ImportOptions, Job, OnSummary, Summary, import};
pub use send::Destination;
pub use source::{ImportSource, SourceContent, SourceIdentity};
