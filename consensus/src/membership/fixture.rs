//! Cluster fixtures for white-box tests.

use crate::{ClusterOptions, MemberState, Node, NodeOptions, Token, initialise, join};
use std::net::TcpListener;
use std::time::Duration;
use tempfile::TempDir;
use vivarium_storage::runtime::{Runtime, now, sleep};
use vivarium_storage::{StoreOptions, WalOptions};

/// A loopback address that is currently unused.
pub(super) fn free_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    listener.local_addr().expect("it listens").to_string()
}

/// Node `number` in a folder of its own below `dir`.
pub(super) fn options(dir: &TempDir, number: u64, listen: &str) -> NodeOptions {
    NodeOptions {
        dir: dir.path().join(number.to_string()),
        store: StoreOptions { workers: 0, ..StoreOptions::default() },
        wal: WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() },
        runtime: Runtime::seeded(number),
        cluster: Some(ClusterOptions::new(listen)),
    }
}

/// Three voters, with their options and the join token.
pub(super) async fn three_voters(dir: &TempDir) -> (Vec<Node>, Vec<NodeOptions>, Token) {
    let soon = || now() + Duration::from_secs(30);
    let token = initialise(&dir.path().join("1"), &Runtime::seeded(1)).unwrap();
    let first = free_address();
    let mut all = vec![options(dir, 1, &first)];
    let mut nodes = vec![Node::open(all[0].clone()).await.unwrap()];
    for number in [2, 3] {
        let options = options(dir, number, &free_address());
        let cluster = options.cluster.as_ref().unwrap();
        join(&options.dir, cluster, &token, &first, &options.runtime, soon()).await.unwrap();
        let node = Node::open(options.clone()).await.unwrap();
        let votes = || {
            node.members().is_ok_and(|members| {
                members.iter().filter(|m| m.state == MemberState::Voter).count() == number as usize
            })
        };
        while !votes() {
            sleep(Duration::from_millis(20)).await;
        }
        nodes.push(node);
        all.push(options);
    }
    (nodes, all, token)
}
