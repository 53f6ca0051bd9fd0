//! What a continuous backup can restore, and which of its steps are failing.

use crate::archive::{Generation, Inventory};
use crate::{Location, Result};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use vivarium_storage::Version;

/// The state of a continuous backup. The leader sends it to the other nodes as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupStatus {
    /// The oldest moment from which every moment up to the newest can be restored; `None` if it is not known.
    pub restorable_from: Option<Version>,
    /// The newest moment that can be restored; `None` if none is known.
    pub restorable_until: Option<Version>,
    /// When the snapshot of the newest usable generation was stored.
    pub newest_snapshot: Option<Version>,
    /// Whether a generation is kept that a gap, a fork or a missing object separates from that period, or the
    /// writer has found its folder emptied.
    pub has_gap: bool,
    /// Why each step has failed that has not succeeded since.
    pub failures: BTreeMap<Step, String>,
}

/// A part of a continuous backup that fails and recovers independently of the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Step {
    /// Storing new commits.
    Log,
    /// Beginning a new generation.
    Snapshot,
    /// Deleting old generations.
    Prune,
    /// Checking that the objects of the newest generation are there.
    Check,
}

impl BackupStatus {
    /// The status as far as the objects of a folder show it. In a local folder, this reads every log.
    ///
    /// # Errors
    /// When the folder is unreadable.
    pub fn read(dir: &Location) -> Result<BackupStatus> {
        let generations = Generation::list(dir)?;
        let inventory = Inventory::take(&generations)?;
        let mut status = inventory.status();
        if let Some(damage) = generations.last().and_then(|newest| inventory.damage(newest)) {
            status.failures.insert(Step::Check, damage.to_owned());
        }
        Ok(status)
    }

    /// The messages of all failures; `None` if there is none.
    pub fn problem(&self) -> Option<String> {
        let mut messages = Vec::from_iter(self.failures.values().map(String::as_str));
        messages.dedup();
        (!messages.is_empty()).then(|| messages.join(" "))
    }
}

impl Step {
    /// All steps.
    pub const ALL: [Step; 4] = [Step::Log, Step::Snapshot, Step::Prune, Step::Check];

    /// Its name in metrics and in the admin API.
    pub fn name(self) -> &'static str {
        match self {
            Step::Log => "log",
            Step::Snapshot => "snapshot",
            Step::Prune => "prune",
            Step::Check => "check",
        }
    }
}
