//! The workloads `live`, `stream`, `past`, `expiry` and `kv`: different mixes of the same tasks, over one schema.
//!
//! Every write carries a unique stamp, so each one changes its record and can be recognized in a response.

mod document;
pub mod draw;
pub mod room;
mod task;

pub use document::{SCHEMA, pair_key, topic};
pub use task::{Condition, Feed, Filter, Note, Pair, Query, Revision, Subscription, Task, Viewer, Write};
