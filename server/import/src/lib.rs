//! Reads CSV and JSON files as rows of a collection, and proposes a schema for them.
//!
//! It needs a catalog and no database: the command line and the server write the rows.

mod decompress;
mod infer;
pub mod read;

pub use decompress::decompress;
pub use infer::{Extent, InferError, Inferred, Note, infer, infer_from_start};
