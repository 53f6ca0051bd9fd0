//! Collections as tables: their mapping, PostgreSQL's protocol and catalogs, and readers of its dumps.

pub mod catalog;
pub mod ddl;
pub mod dump;
#[doc(hidden)]
pub mod internals;
pub mod port;
mod scan;
mod session;
pub mod tables;
mod write;
