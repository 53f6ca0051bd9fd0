//! Changes of a schema under existing data.

mod apply;
mod conversions;
mod online;
mod relations;
mod resume;
