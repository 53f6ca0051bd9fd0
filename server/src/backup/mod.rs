//! Backup files on the command line's side: writing, encrypting and verifying them, and the folder of a continuous backup.
//!
//! Their formats and the server's side are in [`vivarium_http::backup`].

pub mod archive;
mod contents;
mod encryption;
mod writer;

pub use contents::Contents;
pub use encryption::{Identities, Recipients};
pub use writer::BackupWriter;
