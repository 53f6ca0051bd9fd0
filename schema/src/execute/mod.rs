//! Plan to answer: level by level, in batches, JSON straight into the buffer.
//!
//! Reading comes first, one batch for each node of the plan; then one pass writes what was read.

mod abstract_type;
mod aggregate;
mod level;
pub(crate) mod mutation;
mod roots;
mod unchanged_since;
mod write;
mod write_aggregate;

pub(crate) use level::Resolver;
pub(crate) use roots::read_roots;
pub(crate) use write::{Answer, Patch, Writing};
