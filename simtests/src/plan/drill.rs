//! The last stage of a plan: a continuous backup of the idle nodes meets faults of its store and of its source.

use super::Profile;
use crate::defaults::is_default;
use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// One in this many swarm runs without an application has a drill.
const SWARM_ONE_IN: u64 = 10;

/// A continuous backup and its faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drill {
    /// The backup is in a local folder, where no object is deleted or refused; otherwise in an object store.
    #[serde(default, skip_serializing_if = "is_default")]
    pub in_folder: bool,
    /// Virtual seconds between two snapshots; 0 for a single one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub snapshot_every_s: u64,
    /// Virtual seconds that the upload of a periodic snapshot takes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub upload_s: u64,
    /// The generations that the backup keeps; 0 for all.
    #[serde(default, skip_serializing_if = "is_default")]
    pub generations: u64,
    /// Virtual seconds before the first fault.
    pub calm_s: u64,
    /// The faults, one after the other.
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: Vec<DrillFault>,
    /// After the faults, the nodes start so many times without a write, and go back to an image from before that.
    #[serde(default, skip_serializing_if = "is_default")]
    pub undone_starts: u64,
}

/// A fault of a continuous backup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DrillFault {
    /// A drawn object of this kind is deleted, as by a lifecycle rule.
    Delete(ObjectKind),
    /// The store refuses these requests for more than a minute.
    Refuse(RequestKind),
    /// All nodes restart on their own disks, and the backup must go on.
    Restart,
    /// All nodes restart from an earlier image of their disks.
    RollBack(Rollback),
}

/// The nodes lose commits that the backup has, write others, and are followed. Then their own disks come back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollback {
    /// The writes after the image; at least one is made.
    pub lost_writes: u64,
    /// The writes on the image before it is followed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub new_writes: u64,
    /// The newest snapshot is deleted first, so that the backup needs a new one.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletes_snapshot: bool,
}

/// What an object of a continuous backup holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ObjectKind {
    /// The snapshot of a generation.
    Snapshot,
    /// The head of a log.
    Log,
    /// A frame of a log.
    Frame,
    /// A copy of several frames.
    Bundle,
    /// Anything else, such as the name of the owner.
    Marker,
}

/// Requests to a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RequestKind {
    /// The writes of snapshots.
    Snapshots,
    /// The writes of frames.
    Frames,
    /// All deletions.
    Deletes,
}

impl Drill {
    /// How far back the backup must reach; `None` for ever.
    pub fn kept_micros(&self) -> Option<u64> {
        self.generations.checked_sub(1).map(|periods| periods * self.snapshot_every_s * 1_000_000)
    }

    /// The drill of a seed under the requested profile, if it has one.
    pub(super) fn draw(profile: Profile, seed: u64) -> Option<Drill> {
        let mut rng = Rng::stream(seed, "drill");
        if profile != Profile::Drills && !(profile == Profile::Swarm && rng.chance(1, SWARM_ONE_IN)) {
            return None;
        }
        let faults = Vec::from_iter((0..*rng.pick(&[1, 1, 2])).map(|_| DrillFault::draw(&mut rng)));
        let prunes = faults.contains(&DrillFault::Refuse(RequestKind::Deletes));
        let has_snapshots = prunes || faults.contains(&DrillFault::Refuse(RequestKind::Snapshots)) || rng.chance(2, 3);
        let mut drill = Drill {
            in_folder: !faults.iter().any(|fault| fault.needs_store()) && rng.chance(1, 3),
            snapshot_every_s: 0,
            upload_s: 0,
            generations: 0,
            calm_s: rng.between(10, 50),
            faults,
            undone_starts: *Rng::stream(seed, "undone starts of the drill").pick(&[0, 0, 1, 2, 3]),
        };
        if has_snapshots {
            drill.snapshot_every_s = rng.between(15, 45);
            drill.upload_s = if rng.chance(1, 2) { rng.between(15, 30) } else { 0 };
            drill.generations = if prunes { 2 } else { *rng.pick(&[0, 0, 1, 2, 4]) };
        }
        Some(drill)
    }
}

impl DrillFault {
    fn draw(rng: &mut Rng) -> DrillFault {
        use ObjectKind::{Bundle, Frame, Log, Marker, Snapshot};
        match rng.below(10) {
            0..=3 => DrillFault::RollBack(Rollback {
                lost_writes: rng.between(1, 6),
                // With many, the log of the image passes the backup's position, or is purged beyond it.
                new_writes: if rng.chance(1, 4) { 0 } else { rng.spread(1, 64) },
                deletes_snapshot: rng.chance(1, 5),
            }),
            4..=6 => DrillFault::Delete(*rng.pick(&[Snapshot, Snapshot, Snapshot, Log, Frame, Frame, Bundle, Marker])),
            7..=8 => {
                DrillFault::Refuse(*rng.pick(&[RequestKind::Snapshots, RequestKind::Frames, RequestKind::Deletes]))
            }
            _ => DrillFault::Restart,
        }
    }

    fn needs_store(self) -> bool {
        match self {
            DrillFault::Delete(_) | DrillFault::Refuse(_) => true,
            DrillFault::RollBack(rollback) => rollback.deletes_snapshot,
            DrillFault::Restart => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Plan, RunOptions};

    #[test]
    fn every_run_of_its_profile_and_some_of_the_swarm_have_a_drill() {
        let profile = Profile::Drills;
        let options =
            RunOptions { profile, workload: None, time_s: 1, mutants: Vec::new(), images: 0, black_box: false };
        for seed in 0..20 {
            let plan = Plan::draw(seed, &options);
            assert!(plan.drill.is_some());
            assert_eq!(Plan::parse(&plan.print()).unwrap().drill, plan.drill);
        }
        let drills = |profile| (0..200).filter_map(|seed| Drill::draw(profile, seed)).count();
        assert!((10..40).contains(&drills(Profile::Swarm)));
        assert_eq!(drills(Profile::Backups), 0);
    }
}
