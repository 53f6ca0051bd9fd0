//! Search as pure functions.
//!
//! What `trigram`, `words` and `cell` return for a record is stored in indexes, and so is part of the format. The rest belongs
//! to queries, and may change between releases.

mod argument;
mod boost;
pub mod cell;
mod characters;
pub mod code;
pub mod distance;
mod field;
mod forms;
pub mod fusion;
mod highlight;
mod language;
pub mod point;
pub mod polygon;
mod query;
pub mod region;
mod score;
mod statistics;
pub mod trigram;
mod typo;
pub mod vector;
mod vocabulary;
mod word_order;
pub mod words;

pub use argument::{Search, TypoScope};
pub use field::SearchedField;
pub use forms::{Forms, Likeness, WordRange};
pub use highlight::{Highlight, Part};
pub use language::Language;
pub(crate) use query::AnalysedTexts;
pub use query::{Query, Term, TextMatch};
pub use score::Posting;
pub use statistics::Statistics;
pub use vocabulary::{Correction, Vocabulary};
pub use words::{Analyzer, Spelling};
