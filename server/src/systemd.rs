//! What a service tells systemd: that it is ready, and the priority of each line in the journal.
//!
//! Invariant: a process that systemd did not start, or whose standard error is not the journal, behaves as without this.

use std::borrow::Cow;
use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::sync::LazyLock;
use tracing::Level;

/// Ends the start of a unit with `Type=notify`.
pub fn notify_ready() {
    let Some(socket) = std::env::var_os("NOTIFY_SOCKET") else { return };
    let sent = address(&socket).and_then(|address| UnixDatagram::unbound()?.send_to_addr(b"READY=1", &address));
    if let Err(error) = sent {
        tracing::warn!(%error, "cannot notify systemd that the server is ready");
    }
}

/// Whether standard error is the journal. A program inherits `JOURNAL_STREAM` even if its standard error is redirected,
/// so the variable names the stream that it means.
pub fn logs_to_journal() -> bool {
    static IS_JOURNAL: LazyLock<bool> = LazyLock::new(|| {
        std::env::var("JOURNAL_STREAM").is_ok_and(|journal| standard_error_id().is_ok_and(|own| own == journal))
    });
    *IS_JOURNAL
}

/// A text for standard error. If that is the journal, each line begins with the priority of this level.
pub fn with_priority(level: Level, text: &str) -> Cow<'_, str> {
    if !logs_to_journal() {
        return Cow::Borrowed(text);
    }
    let prefix = match level {
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        _ => "<7>",
    };
    text.split_inclusive('\n').flat_map(|line| [prefix, line]).collect()
}

fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

/// The device and the inode of standard error, as `JOURNAL_STREAM` has them.
fn standard_error_id() -> io::Result<String> {
    let stream = File::from(io::stderr().as_fd().try_clone_to_owned()?).metadata()?;
    Ok(format!("{}:{}", stream.dev(), stream.ino()))
}
