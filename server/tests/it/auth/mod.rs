//! Authentication, transport security and rate limits, against real servers.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod accounts;
mod app;
mod browsers;
mod cluster;
mod databases;
#[path = "../harness/mod.rs"]
mod harness;
mod jwt;
mod limits;
mod mail;
mod routes;
mod startup;
mod tls;
