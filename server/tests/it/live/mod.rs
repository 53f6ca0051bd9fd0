//! Subscriptions over every transport, `/kv` and `vivarium watch`, against real servers.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../auth/app.rs"]
#[allow(dead_code, reason = "shared with the tests of authentication")]
mod app;
mod bad_input;
mod clients;
mod commands;
mod fixture;
#[path = "../harness/mod.rs"]
mod harness;
mod kv;
mod shards;
mod streams;
mod websocket;
