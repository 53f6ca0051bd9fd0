//! The SQL port, against real servers. Real drivers are tested in `sql/tests/clients`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod access;
#[allow(dead_code, reason = "these tests use a part of it")]
#[path = "../auth/app.rs"]
mod app;
mod bounds;
mod client;
mod fixture;
#[path = "../harness/mod.rs"]
mod harness;
mod protocol;
mod reads;
mod sign_in;
mod transactions;
mod writes;
