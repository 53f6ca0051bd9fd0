//! Generators of random operations over the records that the model holds.

mod aggregate;
pub mod filter;
mod index;
mod mutation;
pub mod query;
mod scalar;
