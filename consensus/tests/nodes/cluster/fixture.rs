//! A cluster of in-process nodes that grows by joining. The unit tests of this crate and the tests of `schema` share it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tempfile::TempDir;
use vivarium_consensus::{
    ClusterOptions, CommitOptions, Consistency, MemberState, Node, NodeOptions, Result, Role, Token, TwoPhaseOptions,
    initialise, join,
};
use vivarium_storage::runtime::{self, Instant, Runtime};
use vivarium_storage::{DataFolder, Key, Space, StoreOptions, Version, WalOptions};

pub fn soon() -> Instant {
    runtime::now() + Duration::from_secs(30)
}

/// An unused address with a port below the ephemeral range, so that no connection takes it while its node is down.
pub fn free_address() -> String {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    // Test processes begin at different ports, and the stride leaves the neighbours of each port free.
    let port = || 10_000 + (std::process::id() % 22_000 * 7_919 + NEXT.fetch_add(199, Ordering::Relaxed)) % 22_000;
    let mut addresses = std::iter::repeat_with(|| format!("127.0.0.1:{}", port()));
    addresses.find(|address| std::net::TcpListener::bind(address).is_ok()).unwrap()
}

pub fn key(text: &str) -> Key {
    text.as_bytes().into()
}

pub struct Cluster {
    dir: TempDir,
    pub nodes: BTreeMap<u64, Node>,
    pub token: Token,
    /// Where each node listens, by its id.
    addresses: BTreeMap<u64, String>,
    /// The folders that replacement nodes took over, by the new node's id.
    folders: BTreeMap<u64, PathBuf>,
    /// Bytes of a segment of the log: small ones are purged soon.
    segment_bytes: u64,
    /// The snapshot bandwidth of nodes opened from now on.
    pub checkpoint_bytes_per_second_max: u64,
    /// The settings of the nodes that are opened from now on.
    pub two_phase: TwoPhaseOptions,
    /// The zone of the nodes that are opened from now on.
    pub zone: &'static str,
}

impl Cluster {
    /// A cluster whose first node has its folder, and is not opened yet.
    pub fn unopened(segment_bytes: u64) -> Cluster {
        let dir = TempDir::new().unwrap();
        let token = initialise(&dir.path().join("1"), &Runtime::seeded(1)).unwrap();
        let addresses = BTreeMap::from([(1, free_address())]);
        Cluster {
            dir,
            nodes: BTreeMap::new(),
            token,
            addresses,
            folders: BTreeMap::new(),
            segment_bytes,
            checkpoint_bytes_per_second_max: ClusterOptions::new("").checkpoint_bytes_per_second_max,
            two_phase: TwoPhaseOptions::default(),
            zone: "",
        }
    }

    /// A cluster of one that others may join.
    pub async fn of_one(segment_bytes: u64) -> Cluster {
        let mut cluster = Cluster::unopened(segment_bytes);
        cluster.open(1).await;
        let first = cluster.nodes[&1].clone();
        until("the first node says where it is", || async { first.members().unwrap()[0].address.is_some() }).await;
        cluster
    }

    /// A cluster of `count` voters.
    pub async fn of(count: u64) -> Cluster {
        let mut cluster = Cluster::of_one(1 << 20).await;
        for _ in 1..count {
            cluster.grow().await;
        }
        cluster
    }

    /// The parent folder of its nodes' data folders.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn path(&self, number: u64) -> PathBuf {
        self.folders.get(&number).cloned().unwrap_or_else(|| self.dir.path().join(number.to_string()))
    }

    pub fn options(&self, number: u64) -> NodeOptions {
        NodeOptions {
            dir: self.path(number),
            store: StoreOptions::default(),
            wal: WalOptions { segment_bytes: self.segment_bytes, ..WalOptions::default() },
            runtime: Runtime::seeded(number),
            cluster: Some(ClusterOptions {
                checkpoint_bytes_per_second_max: self.checkpoint_bytes_per_second_max,
                two_phase: self.two_phase,
                zone: self.zone.to_owned(),
                ..ClusterOptions::new(self.addresses[&number].clone())
            }),
        }
    }

    /// The address of a running node.
    pub fn address(&self) -> String {
        self.addresses[self.nodes.keys().next().unwrap()].clone()
    }

    /// Gives a closed node a new address.
    pub fn change_address(&mut self, number: u64) {
        self.addresses.insert(number, free_address());
    }

    /// Adds a node, and returns once it is a voter.
    pub async fn grow(&mut self) -> u64 {
        let number = self.admit().await;
        self.open(number).await;
        self.until_votes(number).await;
        number
    }

    /// A new folder joins and is not opened yet.
    pub async fn admit(&mut self) -> u64 {
        let path = self.dir.path().join("joining");
        let listen = free_address();
        let options = ClusterOptions::new(listen.clone());
        let runtime = Runtime::seeded(99);
        let number = join(&path, &options, &self.token, &self.address(), &runtime, soon()).await.unwrap();
        std::fs::rename(path, self.path(number)).unwrap();
        self.addresses.insert(number, listen);
        number
    }

    pub async fn open(&mut self, number: u64) -> Node {
        let node = Node::open(self.options(number)).await.unwrap();
        self.nodes.insert(number, node.clone());
        node
    }

    /// Waits until the tasks of a closed node have ended, and with them its lock on the folder.
    pub async fn until_released(&self, number: u64) {
        until("the folder is released", || async { DataFolder::open(&self.path(number)).is_ok() }).await;
    }

    /// Opens a node that was closed just now.
    pub async fn reopen(&mut self, number: u64) -> Node {
        self.until_released(number).await;
        self.open(number).await
    }

    /// Opens a node that is replaced under a new id, and returns that id.
    pub async fn open_replaced(&mut self, old: u64) -> u64 {
        let node = Node::open(self.options(old)).await.unwrap();
        let new = node.status().node;
        self.folders.insert(new, self.path(old));
        self.addresses.insert(new, self.addresses[&old].clone());
        self.nodes.insert(new, node);
        new
    }

    pub async fn until_votes(&self, number: u64) {
        let node = self.nodes[&number].clone();
        until("the node votes", || async {
            node.members().is_ok_and(|members| {
                members.iter().any(|member| member.node == number && member.state == MemberState::Voter)
            })
        })
        .await;
    }

    pub async fn close(&mut self, number: u64) {
        self.nodes.remove(&number).unwrap().close().await.unwrap();
    }

    pub async fn close_all(&mut self) {
        for node in std::mem::take(&mut self.nodes).into_values() {
            node.close().await.unwrap();
        }
    }

    /// The node that leads, other than `not`, once it can be read from.
    pub async fn leader(&self, not: Option<u64>) -> u64 {
        let mut leader = 0;
        for _ in 0..600 {
            let leads =
                |(id, node): (&u64, &Node)| (Some(*id) != not && node.status().role == Role::Leader).then_some(*id);
            if let Some(id) = self.nodes.iter().find_map(leads)
                && self.nodes[&id].begin(Consistency::Strong, soon()).await.is_ok()
            {
                leader = id;
                break;
            }
            runtime::sleep(Duration::from_millis(20)).await;
        }
        assert_ne!(leader, 0, "nobody leads");
        leader
    }

    pub async fn follower(&self) -> u64 {
        let leader = self.leader(None).await;
        *self.nodes.keys().find(|id| **id != leader).unwrap()
    }
}

/// Waits for a condition, at most half a minute.
pub async fn until<F: Future<Output = bool>>(what: &str, mut holds: impl FnMut() -> F) {
    let deadline = soon();
    while !holds().await {
        assert!(runtime::now() < deadline, "not within 30 s: {what}");
        runtime::sleep(Duration::from_millis(2)).await;
    }
}

pub async fn read(node: &Node, text: &str) -> Result<Option<Vec<u8>>> {
    let mut transaction = node.begin(Consistency::Strong, soon()).await?;
    let cells = transaction.get_many(Space::Index, &[key(text)]).await?;
    Ok(cells[0].as_ref().map(|cell| cell.value.to_vec()))
}

pub async fn write(node: &Node, text: &str, value: &str) -> Result<Version> {
    let mut transaction = node.begin(Consistency::Strong, soon()).await?;
    transaction.put(Space::Index, key(text), value.into());
    Ok(transaction.commit(CommitOptions::default(), soon()).await?.version)
}
