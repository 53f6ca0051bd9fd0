//! The server's side of backups: the formats of a snapshot and of the commits after it, and their streams.

mod file;
pub mod frame;
mod log_request;
mod send;
mod stream;

pub use file::{DecodeError, Decoder, Header};
pub use log_request::LogRequest;
pub use send::BackupRefusal;
pub(crate) use send::send;
pub use stream::{BackupSource, BackupStream, snapshot};
