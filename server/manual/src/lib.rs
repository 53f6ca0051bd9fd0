//! The manual of this version, embedded: its pages, their search, and the page of each error code.
//!
//! An *address* names a page or a section, as `guide/access` and `guide/access#rules` do. Nothing is read or indexed
//! before its first use.

mod bundle;
mod files;
mod manual;
mod markdown;
mod page;
mod search;
mod terms;

pub use manual::{ErrorCode, Manual};
pub use page::{Page, Section};
pub use search::Hit;
