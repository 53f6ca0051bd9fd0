//! The REST API, against real servers.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod access;
#[allow(dead_code, reason = "these tests use a part of it")]
#[path = "../auth/app.rs"]
mod app;
mod client;
mod cluster;
mod guards;
#[path = "../harness/mod.rs"]
mod harness;
mod keys;
mod management;
mod reads;
mod writes;
