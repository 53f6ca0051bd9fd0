//! Tests of a database on a real node. They share one binary, which is compiled and linked once.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod access;
mod api;
mod auth;
mod examples;
mod fixtures;
mod mutations;
mod queries;
mod requests;
mod schema_change;
mod statistics;
mod writer;
