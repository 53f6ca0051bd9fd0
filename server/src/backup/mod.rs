//! Backups: a checkpoint of a store without its history, as a file of its own format.
//!
//! The server streams backups; the command line verifies, saves and restores them.

mod contents;
mod encryption;
mod file;
mod send;
mod stream;
mod writer;

pub use contents::{Contents, ContentsBuilder};
pub use encryption::{Identities, Recipients};
pub use file::{DecodeError, Decoder, Header};
pub use send::{BackupRefusal, send};
pub use stream::{BackupStream, snapshot};
pub use writer::BackupWriter;
