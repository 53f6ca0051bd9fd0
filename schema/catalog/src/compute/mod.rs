//! `@computed`: expressions over one record, parsed and type-checked with the schema, evaluated on write or read.
//!
//! A value depends only on its own record, so it can be stored, indexed and recomputed.

mod evaluate;
mod float;
mod materialize;
mod parse;
mod resolve;

pub use evaluate::evaluate;
pub use materialize::{is_kept, is_over_virtual, is_virtual, read, stored, virtual_value, with_computed};
pub use resolve::{PathTarget, ResolvedPath, infer, resolve};

use crate::catalog::{Expression, Function, ListAggregate};
