//! Writes through the GraphQL API.

mod checks;
mod connect_or_create;
mod deferred_constraints;
mod field_errors;
mod input_errors;
mod many_links;
mod multiply;
mod nested;
mod previews;
mod transactions;
mod update_operators;
