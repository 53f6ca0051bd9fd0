//! Imports from PostgreSQL. The ignored tests start one of their own: `cargo test --features sql --test postgres -- --ignored`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod changes;
mod dumps;
mod follow;
#[path = "../harness/mod.rs"]
mod harness;
mod source;
mod target;
