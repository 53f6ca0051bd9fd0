//! The settings of a node, and the limits that follow from them.

use crate::transport::{LinkDelay, PeerTls};
use std::collections::BTreeMap;
use std::path::PathBuf;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{StoreOptions, WalOptions};

/// How a node is opened.
#[derive(Clone)]
pub struct NodeOptions {
    /// The data folder. Created if missing.
    pub dir: PathBuf,
    /// How its store is opened.
    pub store: StoreOptions,
    /// How its log is opened.
    pub wal: WalOptions,
    /// The clock and the source of randomness.
    pub runtime: Runtime,
    /// The cluster settings; `None` for a standalone node.
    pub cluster: Option<ClusterOptions>,
}

/// The peer network settings of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterOptions {
    /// The address that it listens on for other nodes, as `host:port`.
    pub listen: String,
    /// The address that peers use to reach it. Defaults to `listen`.
    pub advertise: Option<String>,
    /// Seed addresses of other members, for when all nodes have moved.
    pub others: Vec<String>,
    /// Its failure domain: the replicas of a shard are placed in different ones. At most
    /// [`crate::shards::ZONE_BYTES_MAX`] bytes.
    pub zone: String,
    /// The group of zones that it is in, with the same limit. Replicas and voters are spread over regions first.
    pub region: String,
    /// Simulated links to peers, by their addresses.
    pub link_delays: BTreeMap<String, LinkDelay>,
    /// How many members vote while this node leads, up to [`VOTERS_MAX`]. All members should agree.
    pub voters_max: usize,
    /// When and how large transactions are committed in two phases.
    pub two_phase: TwoPhaseOptions,
    /// TLS between the nodes.
    pub tls: Option<PeerTls>,
    /// The bandwidth limit for outgoing snapshots, so that a lagging node does not slow the others. At least
    /// [`CHECKPOINT_BYTES_PER_SECOND_MIN`].
    pub checkpoint_bytes_per_second_max: u64,
}

/// The settings of two-phase commits, which are used only in a cluster with more nodes than replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TwoPhaseOptions {
    /// Bytes of values that one log entry may carry to nodes that do not need them.
    pub surplus_bytes_max: usize,
    /// How long a prepared transaction can still be decided, and so the minimum retention of its parts in the logs.
    pub lifetime_micros: u64,
}

impl Default for TwoPhaseOptions {
    fn default() -> TwoPhaseOptions {
        // On a gigabit link, these bytes take about as long as the round trip and the fsync of a first phase.
        TwoPhaseOptions { surplus_bytes_max: 64 << 10, lifetime_micros: 30_000_000 }
    }
}

/// The default and largest number of voters. Further members stay learners: every commit waits for a majority.
pub const VOTERS_MAX: usize = 7;
/// Half of a gigabit link: a store of 100 GiB in half an hour.
const CHECKPOINT_BYTES_PER_SECOND: u64 = 64 << 20;
/// The lowest snapshot bandwidth: the largest chunk, a 16 MiB document, then fits within two response timeouts.
pub const CHECKPOINT_BYTES_PER_SECOND_MIN: u64 = 1 << 20;

impl ClusterOptions {
    /// A node that advertises its listen address and does not use TLS.
    pub fn new(listen: impl Into<String>) -> ClusterOptions {
        ClusterOptions {
            listen: listen.into(),
            advertise: None,
            others: Vec::new(),
            zone: String::new(),
            region: String::new(),
            link_delays: BTreeMap::new(),
            voters_max: VOTERS_MAX,
            two_phase: TwoPhaseOptions::default(),
            tls: None,
            checkpoint_bytes_per_second_max: CHECKPOINT_BYTES_PER_SECOND,
        }
    }

    /// The address that peers use to reach it.
    pub(crate) fn address(&self) -> &str {
        self.advertise.as_ref().unwrap_or(&self.listen)
    }
}

/// The maximum size of a transaction's writes: an entry must fit into memory many times over, on every node.
pub const TRANSACTION_BYTES_MAX: usize = 16 << 20;

/// The maximum size of a transaction's writes, chosen so that several fit into the log's queue.
pub(crate) fn transaction_bytes_max(options: &WalOptions) -> usize {
    TRANSACTION_BYTES_MAX.min(options.queue_bytes_max / 4)
}
