//! GraphQL execution: resolves a bound plan level by level with the query core, and writes JSON straight into the
//! buffer.
//!
//! Reading comes first, one batch for each node of the plan; then one pass writes the results.

mod abstract_type;
mod aggregate;
mod call;
mod change;
mod change_links;
mod counted_pages;
mod introspection;
mod json;
mod json_aggregate;
mod json_commit;
mod json_derived;
mod json_introspection;
mod json_search;
mod json_size;
mod kv;
mod level;
pub(crate) mod mutation;
mod roots;
mod unchanged_since;
mod weights;

pub(crate) use call::Returned;
pub(crate) use change::{CommitWrites, write_changes};
pub(crate) use change_links::RelationWrites;
pub(crate) use introspection::Introspected;
pub(crate) use json::{JsonWriter, Placeholder, ResponseData};
pub(crate) use json_introspection::Introspection;
pub(crate) use json_size::ResponseSize;
pub(crate) use level::Resolver;
pub(crate) use roots::read_roots;
