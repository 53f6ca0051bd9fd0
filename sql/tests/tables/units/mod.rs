//! Tests of single units of the crate. They reach its private items through `internals`.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod copy_format;
mod decoding;
mod dump;
mod dump_copy;
mod ids;
mod replay;
mod running;
mod selection;
mod split;
mod tokens;
mod value;
