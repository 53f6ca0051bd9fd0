//! Text search as pure functions.
//!
//! What `trigram` and `words` return for a record is stored in indexes, and so is part of the format. The rest belongs
//! to queries, and may change between releases.

mod argument;
mod characters;
mod highlight;
mod language;
mod query;
mod score;
pub mod trigram;
mod typo;
pub mod words;

pub use argument::{Search, SearchedField, Vocabulary};
pub use highlight::{Highlight, Part};
pub use language::Language;
pub use query::{Forms, Query, Term, TextMatch};
pub use score::Posting;
