//! Writes through the GraphQL API.

mod checks;
mod deferred_constraints;
mod field_errors;
mod input_errors;
mod many_links;
mod nested;
mod previews;
mod transactions;
mod update_operators;
