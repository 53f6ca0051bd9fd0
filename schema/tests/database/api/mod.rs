//! Declaring a schema, and the GraphQL API that is generated from it.

mod compiler;
mod convert;
mod generated;
mod lifetimes;
mod optional_fields;
mod sdl_additions;
mod sdl_errors;
mod sdl_properties;
