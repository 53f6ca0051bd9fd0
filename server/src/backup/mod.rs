//! Backups: a snapshot of a store as a file and, in a continuous backup, the commits after it.
//!
//! The server streams backups; the command line verifies, saves and restores them.

pub mod archive;
mod contents;
mod encryption;
mod file;
mod frame;
mod log_request;
mod send;
mod stream;
mod writer;

pub use contents::Contents;
pub use encryption::{Identities, Recipients};
pub use file::{DecodeError, Decoder, Header};
pub use frame::Frame;
pub use log_request::LogRequest;
pub use send::{BackupRefusal, send};
pub use stream::{BackupSource, BackupStream, snapshot};
pub use writer::BackupWriter;
