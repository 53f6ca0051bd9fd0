//! The private items that the unit tests in `tests/` reach. They are no part of the API.
//!
//! A test in `src/` would have the whole crate compiled a second time.

pub use crate::execute::context::Context;
pub use crate::function::Body;
pub use crate::function::aggregate::Accumulator;
pub use crate::function::overload::{OVERLOADS, Pattern};
