//! Text search as pure functions. What they return for a record is stored in indexes, and so is part of the format.

mod characters;
pub mod trigram;
