//! Validation of requests, and the errors that clients receive.

mod errors;
mod specification;
mod variables;
