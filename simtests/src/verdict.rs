//! The result of a run. Only `pass` is green; a run that exercised too little or did not finish is not.

use crate::application::Record;
use crate::check::Violation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "verdict")]
pub enum Verdict {
    /// All checks passed, and the run exercised enough.
    Pass,
    /// A check failed.
    Fail {
        /// What.
        violation: Violation,
    },
    /// The run exercised too little to prove anything.
    Invalid {
        /// What was missing.
        reason: String,
    },
    /// The run did not end.
    Unknown {
        /// How it ended instead.
        reason: String,
    },
}

impl Verdict {
    /// One word.
    pub fn word(&self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Fail { .. } => "fail",
            Verdict::Invalid { .. } => "invalid",
            Verdict::Unknown { .. } => "unknown",
        }
    }
}

/// Counts of what a run exercised.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStats {
    /// Calls of clients that were answered.
    pub acknowledged: u64,
    /// The number of power failures.
    pub power_cuts: u64,
    /// Times the process was killed.
    pub kills: u64,
    /// File calls that failed.
    pub faults: u64,
    /// Times that the node was closed cleanly.
    pub closes: u64,
    /// Crash images audited after the run.
    pub images: u64,
    /// Changes of the disk.
    pub changes: u64,
    /// Network partitions.
    #[serde(default)]
    pub partitions: u64,
    /// Raft messages that were lost, delayed or duplicated, and connections that broke.
    #[serde(default)]
    pub messages: u64,
    /// Times that a process was paused.
    #[serde(default)]
    pub pauses: u64,
    /// Times that a wall clock's skew or drift changed.
    #[serde(default)]
    pub clocks: u64,
    /// Calls between clients and nodes that were lost, delayed or duplicated.
    #[serde(default)]
    pub calls: u64,
    /// Times that a store rotted.
    #[serde(default)]
    pub rots: u64,
    /// Times that a log was damaged or lost.
    #[serde(default)]
    pub logs_lost: u64,
    /// Times that a minority was left broken while the others continued.
    #[serde(default)]
    #[serde(rename = "cores")]
    pub broken_minorities: u64,
    /// Membership changes and leadership transfers requested.
    #[serde(default)]
    pub memberships: u64,
    /// Terms in which a node of a cluster led.
    #[serde(default)]
    pub terms: u64,
    /// The count of each kind of operation and outcome, see [`crate::history::History::kinds`].
    #[serde(default)]
    pub kinds: BTreeMap<String, u64>,
}

impl RunStats {
    /// Power-failure points: in the run and audited after it.
    pub fn power_failure_points(&self) -> u64 {
        self.power_cuts + self.images
    }
}

/// The result of one run, printed as one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Its seed.
    pub seed: u64,
    /// Its verdict.
    #[serde(flatten)]
    pub verdict: Verdict,
    /// Its statistics.
    #[serde(rename = "met")]
    pub stats: RunStats,
    /// The hash of its trace.
    pub trace: String,
    /// Events in the trace.
    pub events: u64,
    /// Virtual milliseconds.
    pub virtual_ms: u64,
    /// Wall-clock milliseconds, filled in by the driver.
    #[serde(default)]
    pub wall_ms: u64,
    /// The first finding of each muted checker.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub noted: Vec<Violation>,
    /// The last events of the node and its faults, when the run failed.
    #[serde(default)]
    pub last: Vec<String>,
    /// Rare paths taken.
    pub marks: BTreeMap<String, u64>,
    /// Planted bugs that were reached.
    pub mutants: BTreeMap<String, u64>,
    /// What the run of an application recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<Record>,
}

impl Report {
    /// The report of a run that left none.
    pub fn without_output(seed: u64, verdict: Verdict) -> Report {
        Report {
            seed,
            verdict,
            stats: RunStats::default(),
            trace: String::new(),
            events: 0,
            virtual_ms: 0,
            wall_ms: 0,
            noted: Vec::new(),
            last: Vec::new(),
            marks: BTreeMap::new(),
            mutants: BTreeMap::new(),
            application: None,
        }
    }
}
