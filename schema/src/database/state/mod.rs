//! What an open database keeps in memory: its compiled schema, the caches that belong to that, and its statistics.

mod caller_cache;
pub(super) mod compiled_api;
pub(crate) mod compiled_schema;
pub(super) mod counters;
pub(super) mod implicit_reads;
pub(crate) mod index_usage;
mod loggable;
pub(super) mod memory_use;
pub(super) mod past_schemas;
pub(super) mod plan_cache;
pub(super) mod restriction;
pub(super) mod size;
