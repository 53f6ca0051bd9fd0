//! The private items that the unit tests in `tests/` reach. They are no part of the API.
//!
//! A test in `src/` would have the whole crate compiled a second time.

pub use crate::error::{refused, unexpected};
pub use crate::root::{Mutation, Query};
