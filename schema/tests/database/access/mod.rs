//! Access rules, by example. `worlds` tests them with random rules and callers.

mod callers;
mod conditions;
mod fields;
pub mod fixture;
mod hidden_values;
mod indexes;
mod interactive;
mod links;
mod planted_bugs;
mod reads;
mod requests;
mod role_api;
mod schema_change;
mod teams;
mod unusable;
mod why;
mod writes;
