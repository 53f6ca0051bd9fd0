//! Generators of random operations over the records that the model holds.

mod aggregate;
pub mod filter;
mod index;
mod mutation;
pub mod query;
pub mod restricted;
mod rule;
mod scalar;
pub mod transaction;
