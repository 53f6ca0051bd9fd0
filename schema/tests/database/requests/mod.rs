//! Validation of requests, and the errors that clients receive.

mod changes;
mod cost;
mod errors;
mod introspection;
mod kv;
mod specification;
mod unset_variables;
mod unsized_lists;
mod variables;
