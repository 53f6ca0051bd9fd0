//! What a schema means: SDL to catalog, catalog to API, and the values, filters and errors that both are made of.
//!
//! Everything here is synchronous and reads no data. `vivarium-schema` re-exports it.

pub mod access;
pub mod api;
pub mod catalog;
pub mod compute;
pub mod convert;
pub mod copy_escape;
mod counted;
pub mod enum_value;
pub mod error;
pub mod field_path;
pub mod filter;
pub mod function;
mod global_id;
mod input;
pub mod input_path;
pub mod javascript;
pub mod migrate;
pub mod reinstate;
pub mod sample;
pub mod scalar;
pub mod sdl;
pub mod search;
pub mod spelling;
pub mod suggest;

pub use catalog::Catalog;
pub use counted::counted;
pub use error::{ApiError, Code, ErrorKind, PathItem};
pub use field_path::value_at;
pub use global_id::GlobalId;
pub use input::{CoercedScalar, Input};
pub use suggest::did_you_mean;
pub use vivarium_pattern::untrusted_json;
