//! Text search as pure functions.
//!
//! What `trigram` and `words` return for a record is stored in indexes, and so is part of the format. The rest belongs
//! to queries, and may change between releases.

mod characters;
mod language;
mod query;
pub mod trigram;
pub mod words;

pub use language::Language;
pub use query::{Forms, Query, Term, TextMatch};
