//! Tests whose oracle is the allocator. They watch the whole process, so they have their own executable and run in turn.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod backstop;
mod credentials;
mod documents;
mod peak;
mod products;
mod properties;
#[path = "../worlds/rng.rs"]
#[allow(dead_code, reason = "shared with `worlds`")]
mod rng;
#[path = "../database/fixtures/server.rs"]
#[allow(dead_code, reason = "shared with the `database` tests")]
mod server;
mod unread_fields;
