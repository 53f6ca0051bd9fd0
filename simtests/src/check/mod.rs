//! The checkers, and the violations that they report.

pub mod access;
pub mod backups;
pub mod canary;
pub mod cells;
pub mod certificate;
pub mod content;
pub mod copies;
pub mod databases;
pub mod dump;
pub mod elle;
pub mod erasure;
pub mod explain;
pub mod import;
pub mod isolation;
pub mod ledger;
pub mod levels;
pub mod linear;
pub mod model;
pub mod muted_checkers;
pub mod note_model;
pub mod oracles;
pub mod raft;
pub mod real_time;
pub mod recovery_points;
pub mod relation_model;
pub mod reminders;
#[cfg(madsim)]
pub mod replica;
pub mod resources;
pub mod room_model;
pub mod rows;
pub mod schema_model;
pub mod search;
#[cfg(madsim)]
pub mod shards;
pub mod shop;
#[cfg(madsim)]
pub mod status;
pub mod task_model;
pub mod temporal;

use crate::history::Call;
use serde::{Deserialize, Serialize};

/// All checkers of the product. Each must be the only one to catch some planted bug: see mutants.toml.
pub const CHECKERS: [&str; 38] = [
    "access",
    "backup",
    "bank",
    "certificate",
    "clock",
    "counter",
    "databases",
    "durability",
    "elle",
    "encryption",
    "erasure",
    "expiry",
    "import",
    "index",
    "ledger",
    "levels",
    "linear",
    "live",
    "liveness",
    "migration",
    "pagination",
    "panic",
    "past",
    "raft",
    "recovery",
    "relation",
    "replay",
    "replica",
    "resources",
    "search",
    "set",
    "shards",
    "shop",
    "snapshot",
    "state",
    "stream",
    "unique",
    "verify",
];

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// One of [`CHECKERS`], or `harness` or `workload` for a defect of the simulator.
    pub checker: String,
    /// The class of the violation.
    pub class: String,
    /// A description for humans.
    pub detail: String,
    /// The calls involved, numbered in invocation order; empty if no particular call is at fault.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub about: Vec<u64>,
}

impl Violation {
    /// Names a violation.
    pub fn new(checker: &str, class: &str, detail: impl Into<String>) -> Violation {
        Violation { checker: checker.into(), class: class.into(), detail: detail.into(), about: Vec::new() }
    }

    /// Attaches the calls involved.
    #[must_use]
    pub fn about<'a>(self, calls: impl IntoIterator<Item = &'a Call>) -> Violation {
        Violation { about: calls.into_iter().map(|call| call.begun.order).collect(), ..self }
    }
}

impl std::fmt::Display for Violation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({}): {}", self.checker, self.class, self.detail)
    }
}
