//! Ends the process when its disk stays stalled, so that a supervisor sees the failure.
//!
//! A clean close would wait for that disk. Exiting without one is a crash, which loses nothing that was acknowledged.
//! The kernel keeps a process, with its sockets, until its last write returns, so the clients are disconnected first.

use crate::terminal::{Exit, output};
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_consensus::{Node, STALL_TIME};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time for closing the client ports and idle connections, which needs no disk.
const DISCONNECT_TIME: Duration = Duration::from_secs(2);
/// The levels of folders that hold the store's tables.
const STORE_DEPTH: u32 = 4;

/// Polls until it is dropped. It counts polls, so the time in which the process is paused does not count.
/// Shortly before the exit, it calls `stop_serving` with the reason.
pub async fn exit_when_stalled(node: Node, data: PathBuf, stall_max: Duration, stop_serving: impl Fn(String)) {
    let (mut waited, mut size) = (STALL_TIME, None);
    let mut measuring = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let state = node.status().disk;
        let Some(disk) = state.stalled() else {
            (waited, size) = (STALL_TIME, None);
            continue;
        };
        // A store that waits for a long compaction still writes files, and a restart would only begin that again.
        if !state.is_log_stalled {
            let store = data.join("store");
            // The listing may block too: there is one at a time, and nothing waits for it.
            let listing =
                measuring.get_or_insert_with(|| tokio::task::spawn_blocking(move || file_bytes(&store, STORE_DEPTH)));
            if listing.is_finished() {
                let found = listing.await.ok();
                measuring = None;
                if std::mem::replace(&mut size, found) != found {
                    waited = STALL_TIME;
                }
            }
        }
        waited += POLL_INTERVAL;
        if waited >= stall_max {
            let (waited_s, folder) = (waited.as_secs(), data.display().to_string());
            tracing::error!(disk, waited_s, %folder, "the node stopped by itself: its disk is stalled");
            let reason = format!("the disk of its {disk} in {folder} has made no progress for {waited_s} s.");
            stop_serving(reason.clone());
            tokio::time::sleep(DISCONNECT_TIME).await;
            output::print_info(&format!(
                "The node stopped by itself, and nothing acknowledged is lost: {reason} The process may remain, and \
                 keep its directory locked, until the disk responds or the machine is restarted."
            ));
            std::process::exit(Exit::Stopped as i32);
        }
    }
}

/// The size of the files below a folder. Those that vanish meanwhile count as empty.
fn file_bytes(folder: &Path, depth: u32) -> u64 {
    let bytes = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() && depth > 0 => file_bytes(&entry.path(), depth - 1),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    };
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(bytes).sum()
}
