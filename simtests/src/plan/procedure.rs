//! The part of a plan in which an operator follows a procedure of the manual on the healed cluster.

use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// What the operator does. None of it may lose anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Procedure {
    /// Each node in turn gets an empty disk, as soon as the one before is ready.
    ReplaceAll,
    /// A member's removal is cancelled while it hands over its shards.
    CancelDrain {
        /// Virtual milliseconds after the drain began.
        after_ms: u64,
    },
    /// All machines lose power, and the cluster is recovered from some that together hold every shard.
    RecoverTogether {
        /// The power fails again at the recovery's n-th disk change; 0 for never.
        after_changes: u64,
    },
}

impl Procedure {
    /// Consecutive seeds take the procedures in turn, so that a few runs have all of them.
    pub(super) fn draw(seed: u64) -> Procedure {
        let mut rng = Rng::stream(seed, "procedure");
        match seed % 3 {
            1 => Procedure::ReplaceAll,
            2 => Procedure::CancelDrain { after_ms: rng.spread(1, 5000) },
            _ => Procedure::RecoverTogether { after_changes: if rng.chance(1, 2) { rng.spread(1, 400) } else { 0 } },
        }
    }
}
