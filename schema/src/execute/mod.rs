//! Plan to answer: level by level, in batches, JSON straight into the buffer.
//!
//! Reading comes first, one batch for each node of the plan; then one pass writes what was read.

mod abstract_type;
mod accumulator;
mod aggregate;
mod connection;
mod cursor_seek;
mod exact_sum;
mod groups;
mod index_ids;
mod level;
mod memory;
mod merge;
pub(crate) mod mutation;
mod ordered_ids;
mod reader;
mod roots;
mod sort;
mod stream;
mod top_k;
mod unchanged_since;
mod write;
mod write_aggregate;

pub(crate) use memory::Memory;
pub(crate) use reader::Reader;
pub(crate) use roots::read_roots;
pub(crate) use write::{Answer, Patch, Writing};
