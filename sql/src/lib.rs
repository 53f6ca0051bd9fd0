//! Collections as tables: their mapping, PostgreSQL's protocol and catalogs, and readers of its dumps.

pub mod ddl;
pub mod dump;
pub mod tables;
