//! A per-user directory of running servers, which maps a listening address to its data folder.
//!
//! Invariant: an entry counts only while its server holds a lock on it, and the server releases the lock before the
//! address. The command line therefore sends a folder's admin key only to the server of that folder.

use serde::{Deserialize, Serialize};
use std::fs::{DirBuilder, File, TryLockError};
use std::io::{self, BufReader, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use tempfile::NamedTempFile;

/// A server's entry, removed on drop.
pub struct Registration {
    _file: NamedTempFile,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    address: SocketAddr,
    data: PathBuf,
    /// Each network namespace has its own loopback addresses.
    namespace: Option<PathBuf>,
}

/// Registers this process as the server at `address`. A failure is only logged: commands then need `--key-file`.
pub fn register(address: SocketAddr, data: &Path) -> Option<Registration> {
    let registered = try_register(address, data);
    registered.inspect_err(|error| tracing::info!(%error, "local commands will not find this server's admin key")).ok()
}

/// The data folder of this user's server that accepts connections to the loopback address `target`.
pub fn data_folder(target: SocketAddr) -> Option<PathBuf> {
    let serves_target = |Entry { address, namespace, .. }: &Entry| {
        let is_wildcard = address.ip().is_unspecified() && address.is_ipv4() == target.is_ipv4();
        target.ip().is_loopback()
            && address.port() == target.port()
            && (is_wildcard || address.ip() == target.ip())
            && *namespace == network_namespace()
    };
    live_entries(&private_dir().ok()?).into_iter().find(serves_target).map(|entry| entry.data)
}

/// The address of this user's server that has the folder `data` open.
pub fn address(data: &Path) -> Option<SocketAddr> {
    let data = data.canonicalize().ok()?;
    let serves_data = |entry: &Entry| entry.data == data && entry.namespace == network_namespace();
    live_entries(&private_dir().ok()?).into_iter().find(serves_data).map(|entry| entry.address)
}

fn try_register(address: SocketAddr, data: &Path) -> io::Result<Registration> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir())?;
    let dir = private_dir()?;
    // Called for its cleanup.
    live_entries(&dir);
    let mut file = NamedTempFile::with_prefix_in("server-", dir)?;
    file.as_file().lock()?;
    let entry = Entry { address, data: data.canonicalize()?, namespace: network_namespace() };
    file.write_all(&serde_json::to_vec(&entry)?)?;
    Ok(Registration { _file: file })
}

/// Reads the entries of running servers, and deletes those of killed ones.
fn live_entries(dir: &Path) -> Vec<Entry> {
    let read = |path: PathBuf| {
        let file = File::open(&path).ok()?;
        // A server locks before it writes, so a complete entry without a lock is stale.
        let entry = serde_json::from_reader(BufReader::new(&file)).ok()?;
        if matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)) {
            return Some(entry);
        }
        // Another process may have deleted it already.
        let _ = std::fs::remove_file(path);
        None
    };
    dir.read_dir().into_iter().flatten().filter_map(|file| read(file.ok()?.path())).collect()
}

fn dir() -> PathBuf {
    std::env::temp_dir().join(format!("vivarium-{}", rustix::process::geteuid().as_raw()))
}

/// The directory, unless another user could have put entries into it.
fn private_dir() -> io::Result<PathBuf> {
    let dir = dir();
    let found = dir.symlink_metadata()?;
    if !found.is_dir() || found.uid() != rustix::process::geteuid().as_raw() || found.mode() & 0o077 != 0 {
        return Err(io::Error::other(format!("{} is not private to this user", dir.display())));
    }
    Ok(dir)
}

fn network_namespace() -> Option<PathBuf> {
    std::fs::read_link("/proc/self/ns/net").ok()
}
