//! Turns syntax trees into requests.

pub mod document;
pub mod input;
pub mod mutation;
pub mod rule;
