//! Subscriptions over every transport, `/kv` and `vivarium watch`, against real servers.

mod bad_input;
mod capacity;
pub mod clients;
mod commands;
mod fixture;
mod kv;
mod shards;
mod streams;
mod visitors;
mod websocket;
