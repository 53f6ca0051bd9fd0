//! The expected state of the database and its expected responses, built on `vivarium_oracle`.

mod access;
pub mod api;
mod computed;
mod hidden;
mod mutation;
mod nested_write;
pub mod policy;
pub mod query;
pub mod record;
pub mod world;
