//! Whole nodes on real disks: what a transaction promises, and what survives.
#![cfg(not(madsim))]
#![allow(clippy::print_stdout)]

mod cost;
mod dead_links;
mod failures;
mod fixture;
mod history;
mod idempotency;
mod measure;
mod reads;
mod recovery;
mod serializability;
mod short_log;
mod snapshots;
mod transactions;
mod watches;
