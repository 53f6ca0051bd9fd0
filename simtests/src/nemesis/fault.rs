//! The faults that a plan can name. The serde names are the format of saved plans.

use crate::simfs::faults::{Files, IoFault};
use crate::simfs::image::Policy;
use crate::simfs::rot::{Damage, Wipe};
use serde::{Deserialize, Serialize};

/// A fault of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// A network partition.
    Partition {
        /// What is affected.
        shape: Shape,
    },
    /// Nodes crash without warning.
    Crash {
        /// What is affected.
        target: Target,
        /// Which unsynced changes survive, if the power fails too. If only the process dies, all do.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        power: Option<Policy>,
        /// At the n-th change of each node's disk from now; immediately if 0.
        after_changes: u64,
    },
    /// Nodes are closed cleanly and come back.
    Close {
        /// What is affected.
        target: Target,
    },
    /// Processes are paused, as under SIGSTOP, and later resumed.
    Pause {
        /// What is affected.
        target: Target,
    },
    /// Clients do not reach nodes.
    ClientPartition {
        /// Which clients, by number.
        clients: Vec<u64>,
        /// Which nodes.
        target: Target,
        /// Requests are lost; otherwise they are executed and their responses are lost.
        requests: bool,
    },
    /// A file call of a node fails. The node is then killed, as an operator would, and started again.
    Io {
        /// The affected node.
        node: u64,
        /// Which call.
        fault: IoFault,
        /// Which unsynced changes survive, if the power fails too.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        power: Option<Policy>,
    },
    /// A node's disk is full after `bytes_more` more bytes, until the node restarts.
    FullDisk {
        /// The affected node.
        node: u64,
        /// Bytes that still fit.
        bytes_more: u64,
    },
    /// A node stops, and its disk is damaged while it is down. The atlas may reject this.
    Rot {
        /// The affected node.
        node: u64,
        /// What is damaged.
        #[serde(default)]
        damage: Damage,
    },
    /// Disks are slower than the network.
    SlowDisk {
        /// The affected nodes.
        target: Target,
        /// The affected files.
        files: Files,
        /// Virtual milliseconds that each write takes.
        latency_ms: u64,
    },
    /// Writes do not return: the simulated form of a call that blocks its thread.
    StalledDisk {
        /// The affected nodes.
        target: Target,
        /// The affected files.
        files: Files,
    },
    /// The log's disk is slow, and its queue is full as soon as one append waits.
    FullLogQueue {
        /// The affected nodes.
        target: Target,
        /// Virtual milliseconds that each write takes.
        latency_ms: u64,
    },
    /// Opening a file fails with EMFILE above a limit. If that happens, the node is restarted without the limit.
    FileLimit {
        /// The affected node.
        node: u64,
        /// How many files it may hold open beyond those that are open now.
        files_more: u64,
    },
    /// A node restarts on an empty mount point and must refuse it. Then its disk is mounted again.
    Unmount {
        /// The affected node.
        node: u64,
    },
    /// A node restarts on a wiped folder and must refuse it. Then it is replaced, as the refusal advises.
    Wipe {
        /// The affected node.
        node: u64,
        /// What is deleted.
        wipe: Wipe,
    },
    /// Wall clocks run too fast or too slowly.
    Drift {
        /// The affected nodes.
        target: Target,
        /// Microseconds that they gain in a second.
        drift_ppm: i64,
    },
    /// Wall clocks jump.
    Clock {
        /// The affected nodes.
        target: Target,
        /// How far they are off from now on.
        skew_micros: i64,
    },
    /// One wall clock is far off for a while, unless another is. Nothing may show it.
    ClockStep {
        /// The first of these.
        target: Target,
        /// How far it is off.
        skew_micros: i64,
        /// Its node restarts, and so has only the wrong clock at first.
        #[serde(default)]
        restarts: bool,
    },
    /// Spare machines join concurrently, with empty disks.
    Join {
        /// How many, if enough are available.
        machines: u64,
    },
    /// An operator removes a member.
    Remove {
        /// The first of these that is a member.
        target: Target,
        /// Its machine keeps running until it learns of the removal; otherwise it is powered off first.
        runs_on: bool,
    },
    /// A member loses its disk. Its machine joins again, and its old node is removed.
    Replace {
        /// The first of these that is a member.
        target: Target,
    },
    /// An operator transfers leadership.
    Transfer {
        /// The first of these; the voter with the longest log when absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<Target>,
    },
    /// An operator changes the number of replicas.
    Replicas {
        /// The replicas of each shard; 0 for one on every node.
        replicas: u8,
    },
    /// An operator pauses the moves of shards, and resumes them.
    PauseMoves,
    /// A node makes a backup, which must restore to what a transaction reads at the same version.
    Backup {
        /// The first of these.
        target: Target,
    },
}

impl Fault {
    /// True for membership changes and leadership transfers.
    pub fn changes_members(&self) -> bool {
        matches!(self, Fault::Join { .. } | Fault::Remove { .. } | Fault::Replace { .. } | Fault::Transfer { .. })
    }
}

/// Which nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The leader at that time, or the first node if there is none.
    Leader,
    /// These, by number.
    Nodes(Vec<u64>),
    /// All.
    All,
}

/// The shape of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// These are cut off from the others in both directions.
    Split(Target),
    /// The leader is left with less than a majority.
    LeaderWithMinority,
    /// Messages from these are lost; messages to them arrive.
    Mute(Target),
    /// Messages to these are lost; messages from them arrive.
    Deaf(Target),
    /// These reach all nodes; the others form two halves that are cut off from each other.
    Bridge(Target),
    /// One link is cut.
    Link {
        /// Whose messages are lost, by number.
        from: u64,
        /// The receiving node.
        to: u64,
        /// Messages in the other direction are lost too.
        both_ways: bool,
    },
    /// Each node reaches only its two neighbours.
    Ring,
}

/// A fault of a single node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeFault {
    /// The power fails at the n-th change of the disk from now.
    PowerCut {
        /// How many changes still reach the disk's cache.
        after_changes: u64,
        /// Which of these changes are on the disk afterwards.
        policy: Policy,
    },
    /// The process dies at the n-th change of the disk from now; the page cache stays.
    Kill {
        /// How many changes still happen.
        after_changes: u64,
    },
    /// A file call fails. Then the process is killed, as an operator would, and started again.
    Io {
        /// What is affected.
        fault: IoFault,
        /// The power fails too, right after the node has stopped.
        power_cut: Option<Policy>,
    },
    /// The disk is full after `bytes_more` more bytes, until the node restarts.
    FullDisk {
        /// Bytes that still fit.
        bytes_more: u64,
    },
    /// Opening a file fails with EMFILE above a limit, until the node restarts.
    FileLimit {
        /// How many files it may hold open beyond those that are open now.
        files_more: u64,
    },
    /// The wall clock jumps.
    Clock {
        /// How far it is off from now on.
        skew_micros: i64,
    },
    /// The node is closed cleanly and opened again.
    Close,
}

/// A fault that is injected alone into the healed cluster, because its guarantee holds only while nothing else fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum IsolatedFault {
    /// The leader's disk stalls for several election timeouts. No election may follow.
    LeaderStall(Files),
    /// A follower's disk stalls. No election may follow, and the leader must keep committing.
    FollowerStall(Files),
    /// The leader's disk stalls for ever. The others must take writes within 10 s, and the node must report the stall.
    EndlessStall(Files),
    /// A follower restarts on an older copy of its folder. It must stop, and rejoin under a new number.
    RestoreOlderCopy,
    /// The leader runs only for moments, between pauses that are shorter than an election timeout. It must keep its term.
    ThrottledLeader,
}
