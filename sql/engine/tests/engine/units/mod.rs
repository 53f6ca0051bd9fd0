//! Tests of single units of the crate. They reach its private items through `internals`.

mod overload;
