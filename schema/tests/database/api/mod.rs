//! Declaring a schema, and the GraphQL API that is generated from it.

mod generated;
mod lifetimes;
mod optional_fields;
mod sdl_errors;
mod sdl_properties;
