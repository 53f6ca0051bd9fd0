//! `@computed`: expressions that are parsed and type-checked with the schema, and evaluated on write or read.
//!
//! A value that depends only on its own record can be stored, indexed and recomputed. The view supplies the operands
//! that come from other records.

mod evaluate;
mod float;
mod materialize;
mod operand;
pub(crate) mod parse;
mod resolve;

pub use evaluate::{average, derived_value, evaluate, wide_value};
pub use materialize::{is_kept, is_over_virtual, is_virtual, read, stored, virtual_value, with_computed};
pub(crate) use operand::Names;
pub use operand::{Origin, PathTarget, ResolvedPath};
pub use resolve::infer;
pub(crate) use resolve::resolve;

use crate::catalog::{Expression, Function, ListAggregate};
