//! What a request means: SDL to catalog, catalog to API, operation to plan, plan to answer, input to writes.
//!
//! A request goes one way: `database` -> `plan` -> `execute` -> `query` (reads) and `write` (mutations) -> `view` -> a
//! transaction.

pub mod access;
pub mod api;
pub mod auth;
mod cache;
pub mod catalog;
pub mod compute;
pub mod database;
mod enum_value;
mod error;
pub mod execute;
mod feature_level;
mod field_path;
pub mod filter;
mod global_id;
mod input;
mod input_path;
pub mod kv;
mod meta;
mod migrate;
pub mod plan;
pub mod query;
mod record_key;
pub mod scalar;
pub mod sdl;
mod sequence;
mod suggest;
pub mod surrogate;
mod transaction_error;
pub mod view;
pub mod write;

pub use auth::Session;
pub use catalog::Catalog;
pub use database::{
    Database, EndReason, Explain, LiveMetrics, Message, OperationKind, Request, Response, Subscription,
    SubscriptionEnd, Timing,
};
pub use error::{Code, Failure, PathItem};
pub use field_path::value_at;
pub use global_id::GlobalId;
pub use input::{CoercedScalar, Input};
pub use suggest::did_you_mean;
pub use transaction_error::Abort;
