//! Keys, users, databases, audit logs and backups, managed through the real command line and control plane.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../harness/mod.rs"]
mod harness;

mod backups;
mod cluster;
mod databases;
mod instance;
mod keys;
mod privileges;
mod shards;
mod users;
