//! Live queries and change streams, through `Database::subscribe`.

mod access;
mod cluster;
pub mod fixture;
mod limits;
mod missing_shard;
mod planted_bugs;
mod queries;
mod readers;
mod relations;
mod streams;
