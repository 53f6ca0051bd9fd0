//! `@computed`: expressions over one record, parsed and typed when a schema is declared, worked out when it is written.
//!
//! A value depends on the fields of its own record and on nothing else, so that it can be stored, indexed and made again.

mod evaluate;
mod materialize;
mod parse;
mod resolve;

pub(crate) use materialize::{is_over_virtual, is_virtual, read, stored, with_computed};
pub(crate) use resolve::{PathTarget, ResolvedPath, resolve};

use crate::catalog::{Expression, Function, ListAggregate};
