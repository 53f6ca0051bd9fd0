//! The test oracle: a reference model of values, filters, orders, aggregates and referential actions.
//!
//! It has no planner, index or encoding and shares no code with the database. The differential test
//! (`schema/tests/worlds`) and the simulator both take their expected results from it, reading their data through
//! [`Record`]. An ill-typed request is a bug of the test, and panics.

pub mod aggregate;
mod decimal;
pub mod derived;
pub mod distance;
pub mod encrypted;
pub mod filter;
pub mod group;
pub mod json;
pub mod literal;
pub mod logic;
pub mod operator;
pub mod order;
pub mod ranking;
mod record;
pub mod relation;
pub mod scalar;
pub mod text;

pub use record::{FieldValue, Record};
