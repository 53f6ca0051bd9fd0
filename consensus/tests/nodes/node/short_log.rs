//! A small store has a short log, unless a continuous backup may need a long one.

use super::fixture::*;
use super::idempotency::run;
use std::path::Path;
use tempfile::TempDir;
use vivarium_consensus::{LogHolder, Node, NodeOptions};
use vivarium_storage::WalOptions;

const SHORT_BYTES: u64 = 64 << 10;
const FULL_BYTES: u64 = 2 << 20;
const HOLDER: LogHolder = LogHolder { database: None, id: 1 };

async fn open_growing(dir: &Path) -> Node {
    let wal = WalOptions { segment_bytes: FULL_BYTES, segment_bytes_min: Some(SHORT_BYTES), ..WalOptions::default() };
    Node::open(NodeOptions { wal, ..options(dir) }).await.unwrap()
}

/// Each commit takes at least a block of 4 KiB in the log, so these fill more than twelve short segments.
async fn write_many(node: &Node) {
    for nth in 0..200 {
        write(node, "counter", &nth.to_string()).await;
    }
}

#[test]
fn small_commits_get_a_short_log_purged_and_none_is_lost() {
    let dir = TempDir::new().unwrap();
    run(async {
        let node = open_growing(dir.path()).await;
        assert_eq!(node.status().log_bytes, SHORT_BYTES);
        write_many(&node).await;
        let log_bytes = node.status().log_bytes;
        assert!(log_bytes <= 5 * SHORT_BYTES, "{log_bytes} bytes are kept");
    });
    run(async {
        let node = open_growing(dir.path()).await;
        assert_eq!(read(&node, "counter").await.as_deref(), Some("199"));
    });
}

#[test]
fn a_backup_that_pauses_over_a_restart_finds_its_commits() {
    let dir = TempDir::new().unwrap();
    let mut paused_at = None;
    run(async {
        let node = open_growing(dir.path()).await;
        write(&node, "a", "1").await;
        node.hold_log(HOLDER).unwrap();
        paused_at = Some(node.store().unwrap().position());
        write(&node, "b", "2").await;
    });
    run(async {
        let node = open_growing(dir.path()).await;
        write_many(&node).await;
        let snapshot = node.store().unwrap().snapshot();
        let page = node.read_log(&snapshot, HOLDER, paused_at.unwrap(), |_, _| true).await.unwrap();
        assert!(page.is_ok(), "the backup has a gap");
    });
}
