//! Tests of a database on a real node. They share one binary, which is compiled and linked once.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod access;
mod api;
mod auth;
mod background;
mod copies;
mod derived;
mod encryption;
mod examples;
mod expiry;
mod fixtures;
mod functions;
mod history;
mod idle;
mod kv;
mod layers;
mod live;
mod locks;
mod mutations;
mod properties;
mod queries;
mod requests;
mod restore;
mod schema_change;
mod search;
mod statistics;
mod undrop;
mod units;
mod writer;
