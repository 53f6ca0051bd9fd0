//! The server's side of backups: the stream of a snapshot. The formats are in [`vivarium_backup`].

mod send;
mod stream;

pub(crate) use send::send;
pub use stream::{BackupSource, BackupStream};
pub use vivarium_backup::{BackupRefusal, DecodeError, Decoder, Header, LogRequest, frame, snapshot};
