//! Search as pure functions.
//!
//! What `trigram`, `words` and `cell` return for a record is stored in indexes, and so is part of the format. The rest belongs
//! to queries, and may change between releases.

mod argument;
pub mod cell;
mod characters;
pub mod code;
pub mod distance;
pub mod fusion;
mod highlight;
mod language;
pub mod point;
pub mod polygon;
mod query;
pub mod region;
mod score;
pub mod trigram;
mod typo;
pub mod vector;
pub mod words;

pub use argument::{Search, SearchedField, Vocabulary};
pub use highlight::{Highlight, Part};
pub use language::Language;
pub(crate) use query::AnalysedTexts;
pub use query::{Forms, Query, Term, TextMatch};
pub use score::Posting;
