//! The control plane: a static, typed GraphQL schema for administering a database.
//!
//! Refused schema and membership changes are union members; other failures are GraphQL errors with a code.

mod audit;
mod backup;
mod big_int;
mod cluster;
mod collections;
mod compaction;
mod context;
mod copies;
mod cost;
mod databases;
mod disk;
mod encryption;
mod erasure;
mod error;
mod expiry;
mod grants;
mod handler;
#[doc(hidden)]
pub mod internals;
mod jobs;
mod keys;
mod leftovers;
mod mail;
mod member_audit;
mod migrations;
mod module;
mod mutation;
mod page;
mod privileges;
mod query;
mod regions;
mod root;
mod running;
mod setup_warnings;
mod shards;
mod sql_sessions;
mod status;
mod undrop;
mod users;

pub use handler::handler;
pub use member_audit::audit_members;
pub use setup_warnings::SetupWarnings;
