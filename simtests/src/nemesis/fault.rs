//! The faults that a plan can name. The serde names are the format of saved plans; aliases read older ones.

use crate::simfs::faults::IoFault;
use crate::simfs::image::Policy;
use crate::simfs::rot::Damage;
use serde::{Deserialize, Serialize};

/// What goes wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// Nodes do not hear each other.
    Partition {
        /// Which.
        shape: Shape,
    },
    /// Nodes end without warning.
    Crash {
        /// Which.
        #[serde(alias = "who")]
        target: Target,
        /// What is left of unsynced changes when the power goes too; everything when only the process dies.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        power: Option<Policy>,
        /// At the n-th change of each one's disk from now; at once when 0.
        after_changes: u64,
    },
    /// Nodes are closed in good order and come back.
    Close {
        /// Which.
        #[serde(alias = "who")]
        target: Target,
    },
    /// Processes stand still, as under SIGSTOP, and go on.
    Pause {
        /// Which.
        #[serde(alias = "who")]
        target: Target,
    },
    /// Clients do not reach nodes.
    #[serde(alias = "gap")]
    ClientPartition {
        /// Which clients, by number.
        clients: Vec<u64>,
        /// Which nodes.
        #[serde(alias = "who")]
        target: Target,
        /// Requests are lost; else they are carried out, and their answers are lost.
        requests: bool,
    },
    /// A file call of a node fails. The node is then killed, as an operator would, and started again.
    #[serde(alias = "fault")]
    Io {
        /// Which node.
        node: u64,
        /// Which call.
        fault: IoFault,
        /// What is left of unsynced changes when the power goes too.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        power: Option<Policy>,
    },
    /// The disk of a node is full after so many more bytes, until the node is started again.
    FullDisk {
        /// Which node.
        node: u64,
        /// Bytes that still fit.
        bytes_more: u64,
    },
    /// A node ends, and while it is down its disk is damaged. The atlas may refuse it.
    Rot {
        /// Which node.
        node: u64,
        /// What is damaged.
        #[serde(default)]
        damage: Damage,
    },
    /// Wall clocks run too fast or too slowly.
    Drift {
        /// Whose.
        #[serde(alias = "who")]
        target: Target,
        /// Microseconds that they gain in a second.
        drift_ppm: i64,
    },
    /// Wall clocks jump.
    Clock {
        /// Whose.
        #[serde(alias = "who")]
        target: Target,
        /// How far they are off from now on.
        skew_micros: i64,
    },
    /// So many machines that have no node join at once, with empty disks.
    Join {
        /// How many, if there are so many.
        machines: u64,
    },
    /// Somebody asks that a member be removed.
    Remove {
        /// The first of these that is a member.
        #[serde(alias = "who")]
        target: Target,
        /// Its machine goes on until it learns of it; else its power goes first.
        runs_on: bool,
    },
    /// A member loses its disk. Its machine joins anew, and the node that it was is removed.
    Replace {
        /// The first of these that is a member.
        #[serde(alias = "who")]
        target: Target,
    },
    /// Somebody asks for another leader.
    Transfer {
        /// The first of these; whoever has the longest log when absent.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<Target>,
    },
}

impl Fault {
    /// True for what an operator asks for about who belongs to the cluster, or who leads it.
    pub fn changes_members(&self) -> bool {
        matches!(self, Fault::Join { .. } | Fault::Remove { .. } | Fault::Replace { .. } | Fault::Transfer { .. })
    }
}

/// Which nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// The one that leads when it happens; the first when none does.
    Leader,
    /// These, by number.
    Nodes(Vec<u64>),
    /// All.
    All,
}

/// Who does not hear whom.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Shape {
    /// These and the others do not hear each other.
    Split(Target),
    /// The leader is left with less than a majority.
    LeaderWithMinority,
    /// The others do not hear these, but these hear the others.
    Mute(Target),
    /// These do not hear the others, but the others hear these.
    Deaf(Target),
    /// These hear all, and the others are two halves that do not hear each other.
    Bridge(Target),
    /// One node does not hear another.
    Link {
        /// Whose messages are lost, by number.
        from: u64,
        /// Who does not hear them.
        to: u64,
        /// Nor the other way round.
        both_ways: bool,
    },
    /// Each hears its two neighbours only.
    Ring,
}

/// Something that goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeFault {
    /// The power goes at the n-th change of the disk from now.
    PowerCut {
        /// How many changes still reach the disk's cache.
        after_changes: u64,
        /// What of them is on the disk afterwards.
        policy: Policy,
    },
    /// The process dies at the n-th change of the disk from now; the page cache stays.
    Kill {
        /// How many changes still happen.
        after_changes: u64,
    },
    /// A file call fails. Then the process is killed, as an operator would, and started again.
    #[serde(alias = "fault")]
    Io {
        /// Which.
        fault: IoFault,
        /// The power goes too, right after the node has stopped.
        power_cut: Option<Policy>,
    },
    /// The disk is full after so many more bytes, until the node is started again.
    FullDisk {
        /// Bytes that still fit.
        bytes_more: u64,
    },
    /// The wall clock jumps.
    Clock {
        /// How far it is off from now on.
        skew_micros: i64,
    },
    /// The node is closed in good order and opened again.
    Close,
}
