//! The private items that the unit tests in `tests/` reach. They are no part of the API.
//!
//! A test in `src/` would have the whole crate compiled a second time.

pub use crate::dump::ids::derive as derive_id;
pub use crate::dump::split::{Item, Splitter};
pub use crate::dump::tokens::{Cursor, with_needed_quotes};
pub use crate::dump::value::convert;
pub use crate::port::running::{KEPT_BYTES_MAX, StatementText};
pub use crate::session::copy_format::CopyFormat;
pub use crate::tables::names::literal;
