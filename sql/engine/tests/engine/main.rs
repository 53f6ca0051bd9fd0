//! The engine against PostgreSQL's answers, against itself with and without pushdown, and against its limits.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod corpus;
mod draw;
mod limits;
mod memory;
mod plans;
mod postgres;
mod pushdown;
mod units;
mod writes;
