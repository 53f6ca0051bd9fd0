//! What operators do beside the workload: keep further databases, take backups, rotate keys, upgrade the nodes, run a shop,
//! and search posts.
//!
//! Each kind has its own random stream, and an operation that does not apply at its time does nothing.

use super::bursts::Bursts;
use super::{BURST_MS, Cluster, Plan, Profile};
use crate::defaults::is_default;
use crate::rng::Rng;
use crate::simfs::image::Policy;
use serde::{Deserialize, Serialize};

/// The swarm draws each kind of operations in one of this many runs.
const SWARM_ONE_IN: u64 = 6;
/// The same for searches. Without the runs that cannot have them, that is about a tenth.
const SEARCH_ONE_IN: u64 = 8;
/// The names of further databases. Each costs every node a compiled schema.
const DATABASES_MAX: u64 = 2;
/// About the time from a start until a node asks to join.
const JOIN_LEAD_MS: u64 = 20;

/// An operation and its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledOperation {
    /// Virtual milliseconds after the clients began.
    pub at_ms: u64,
    /// What happens.
    pub operation: Operation,
}

/// What an operator does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operation {
    /// Changes the registry of databases. Changes are made in order, and each is retried until its outcome is known.
    Database {
        /// The number in its name.
        name: u64,
        /// The change.
        change: DatabaseChange,
    },
    /// Copies a database that is being written. Copies are made in order.
    Copy {
        /// How.
        kind: CopyKind,
    },
    /// A session on one node writes to a further database, and reads it after each write.
    Write {
        /// The number in its name.
        name: u64,
        /// How many records.
        records: u64,
        /// Virtual milliseconds between two.
        pause_ms: u64,
    },
    /// Backs the cluster up to a file, and restores that.
    BackUp {
        /// The machine that is asked.
        node: u64,
    },
    /// Starts a continuous backup, unless one runs.
    Follow {
        /// Virtual milliseconds between two snapshots; 0 for a single one.
        #[serde(default, skip_serializing_if = "is_default")]
        snapshot_every_ms: u64,
        /// It covers only the database `main`.
        #[serde(default, skip_serializing_if = "is_default")]
        only_main: bool,
        /// Above 0 it writes to an object store, which loses this percentage of requests, and of answers.
        #[serde(default, skip_serializing_if = "is_default")]
        store_loss_percent: u64,
        /// The generations that it keeps in that store; 0 for all.
        #[serde(default, skip_serializing_if = "is_default")]
        generations: u64,
    },
    /// The machine of the continuous backup crashes, and starts again.
    CrashFollower {
        /// Which unsynced changes survive, if the power fails too.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        power: Option<Policy>,
        /// At the n-th change of its disk from now.
        after_changes: u64,
        /// Virtual milliseconds that it stays down.
        down_ms: u64,
    },
    /// Records what the cluster holds. After healing, the continuous backup is restored to that point.
    RecoveryPoint {
        /// How long before the newest commit the point lies; 0 for that commit's version.
        #[serde(default, skip_serializing_if = "is_default")]
        back_micros: u64,
    },
    /// All machines begin with an older release, whatever the time of this operation.
    OlderRelease {
        /// Its feature level, unless shards need a higher one.
        level: u8,
    },
    /// A machine is restarted with this release.
    Upgrade {
        /// Its number.
        node: u64,
        /// Its node is killed; otherwise it closes.
        #[serde(default, skip_serializing_if = "is_default")]
        kills: bool,
        /// Virtual milliseconds that it stays down.
        down_ms: u64,
    },
    /// A step in the database with encrypted fields. These steps are taken in order.
    Vault {
        /// Which.
        step: VaultStep,
    },
    /// A step in the database whose records are erased. These steps are taken in order.
    Erasure {
        /// Which.
        step: ErasureStep,
    },
    /// A step in the database whose logic is in functions. These steps overlap.
    Shop {
        /// Which.
        step: ShopStep,
    },
    /// A step in the database whose posts are searched. These steps overlap.
    Search {
        /// Which.
        step: SearchStep,
    },
    /// A data migration runs while a client writes. Migrations run in order.
    Migrate,
    /// A spare machine joins with the release that it has, if there is one.
    Join,
    /// Tries once to raise the level to the floor, which is refused while a member is below it.
    RequireFloor,
}

/// A change of the registry of databases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DatabaseChange {
    /// Creates it, and applies its schema.
    Create,
    /// Hides it.
    Drop,
    /// Brings it back.
    Undrop,
    /// Deletes a dropped one for good.
    Purge,
}

/// How a database is copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CopyKind {
    /// As it is, while records are also erased.
    Present,
    /// As it was before a write and an erasure.
    Past,
    /// The copy is dropped after some writes.
    Cancelled,
}

/// What happens in the database with encrypted fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum VaultStep {
    /// Writes records, and reads them now and as of an earlier write.
    Write,
    /// Imports a record.
    Import,
    /// Moves to a drawn master key.
    Rotate,
    /// Rewrites all records, and rotates again meanwhile.
    Rewrite,
    /// Encrypts a collection that has records, or decrypts it, and rotates meanwhile.
    Convert,
    /// One node has a wrong key for a moment.
    LoseKey,
}

/// What happens in the database whose records are erased.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ErasureStep {
    /// Creates a person with a letter, and renames the person.
    Create,
    /// Erases a person.
    Erase,
    /// Compacts a node, and searches its folder.
    Compact,
    /// Searches a new backup.
    BackUp,
}

/// What happens in the database whose logic is in functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShopStep {
    /// A customer orders, which queues a job and a request.
    Checkout,
    /// The same, but the function fails at its end.
    Regret,
    /// A function changes the lines of an order twice.
    Amend,
    /// An interactive transaction and a plain mutation change lines.
    Relabel,
    /// A function deletes an order, which cascades to its lines.
    Cancel,
    /// The provider calls the hook, twice at once.
    Pay,
    /// The hook is called with a wrong signature, or with none.
    Forge,
    /// A customer asks functions for what is not theirs.
    Pry,
    /// A function queues a job with a key, which replaces an earlier one.
    Remind,
    /// A function cancels the job of a key.
    Forget,
    /// A backup is restored and opened.
    Restore,
    /// An action is asked for twice at once, under one key.
    Tip,
}

/// What happens in the database whose posts are searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SearchStep {
    /// A mutation adds, edits or deletes a post, and then searches.
    Write,
    /// Queries search the present.
    Read,
    /// Queries search the version of an earlier write.
    ReadPast,
    /// A schema change builds an index of trigrams, and one of words for each team.
    Backfill,
}

impl Plan {
    /// The level of its older release, if it has one.
    pub fn older_level(&self) -> Option<u8> {
        self.operations.iter().find_map(|scheduled| match scheduled.operation {
            Operation::OlderRelease { level } => Some(level),
            _ => None,
        })
    }
}

/// The profile whose nodes and faults a run has: the profiles of operations borrow those of others.
pub(super) fn faults_of(profile: Profile, seed: u64) -> Profile {
    let choices: &[Profile] = match profile {
        Profile::Databases => &[Profile::Disk, Profile::Cluster, Profile::Cluster, Profile::Shards],
        Profile::Backups => &[Profile::Crash, Profile::Cluster, Profile::Partition, Profile::Shards, Profile::Shards],
        Profile::Drills => &[Profile::Calm, Profile::Calm, Profile::Crash, Profile::ClusterCalm, Profile::Shards],
        Profile::Upgrades => &[Profile::Cluster, Profile::Membership, Profile::Membership],
        Profile::Encryption => &[Profile::Crash, Profile::Disk, Profile::Cluster, Profile::Shards],
        Profile::Erasure | Profile::Functions | Profile::Search => {
            &[Profile::Crash, Profile::Disk, Profile::Cluster, Profile::Shards, Profile::Shards]
        }
        Profile::Migrations => &[Profile::Crash, Profile::ClusterCrash, Profile::ClusterCrash, Profile::Partition],
        Profile::Generated => &[Profile::Swarm, Profile::Swarm, Profile::Swarm, Profile::Shards],
        Profile::Regions => &[Profile::Regions, Profile::Regions, Profile::Regions, Profile::Shards],
        other => return other,
    };
    *Rng::stream(seed, "faults of operations").pick(choices)
}

/// The operations of a seed under the requested profile, in the order of their starts.
pub(super) fn draw(profile: Profile, seed: u64, cluster: Option<&Cluster>, bursts: &Bursts) -> Vec<ScheduledOperation> {
    // A forced recovery gives up commits, which the models of operations do not follow.
    if cluster.is_some_and(|cluster| cluster.lost_majority.is_some()) {
        return Vec::new();
    }
    let (nodes, machines) = cluster.map_or((1, 1), |cluster| (cluster.nodes, cluster.nodes + cluster.spares));
    let burst_ms = BURST_MS[usize::from(cluster.is_none())];
    let mut all = Vec::new();
    let mut add = |kind: Profile, stream: &str, draw: fn(&mut Draft)| {
        let mut draft =
            Draft { rng: Rng::stream(seed, stream), bursts, burst_ms, nodes, machines, operations: &mut all };
        let one_in = if kind == Profile::Search { SEARCH_ONE_IN } else { SWARM_ONE_IN };
        if profile == kind || (profile == Profile::Swarm && draft.rng.chance(1, one_in)) {
            draw(&mut draft);
        }
    };
    add(Profile::Databases, "databases", draw_databases);
    add(Profile::Backups, "backups", draw_backups);
    if profile == Profile::Backups && Rng::stream(seed, "databases in backups").chance(1, 3) {
        add(Profile::Backups, "databases", draw_databases);
    }
    if profile == Profile::Generated && Rng::stream(seed, "backups of drawn schemas").chance(1, 3) {
        add(Profile::Generated, "backups", draw_backups);
    }
    if profile == Profile::Outage {
        add(Profile::Outage, "backups in outages", draw_backups_in_outage);
    }
    // A full disk ends a migration, and its model does not follow that.
    if profile == Profile::Migrations {
        add(Profile::Migrations, "migrations", draw_migrations);
    }
    add(Profile::Encryption, "vault", draw_vault);
    add(Profile::Erasure, "erasures", draw_erasures);
    add(Profile::Functions, "shop", draw_shop);
    add(Profile::Search, "search", draw_search);
    if cluster.is_some() {
        add(Profile::Upgrades, "upgrades", draw_upgrades);
    }
    if all.iter().any(|scheduled| matches!(scheduled.operation, Operation::OlderRelease { .. })) {
        use Operation::{Search, Shop, Vault};
        all.retain(|scheduled| !matches!(scheduled.operation, Vault { .. } | Shop { .. } | Search { .. }));
    }
    all.sort_by_key(|scheduled| scheduled.at_ms);
    all
}

/// The operations of one kind, while they are drawn.
struct Draft<'a> {
    rng: Rng,
    bursts: &'a Bursts,
    burst_ms: u64,
    nodes: u64,
    /// With the spare ones, which are the last.
    machines: u64,
    operations: &'a mut Vec<ScheduledOperation>,
}

impl Draft<'_> {
    /// A time when faults are likely too.
    fn moment_ms(&mut self) -> u64 {
        self.bursts.moment_ms(self.burst_ms, &mut self.rng)
    }

    fn add(&mut self, at_ms: u64, operation: Operation) {
        self.operations.push(ScheduledOperation { at_ms, operation });
    }

    /// Adds an operation at a drawn time.
    fn scatter(&mut self, operation: Operation) {
        let at_ms = self.moment_ms();
        self.add(at_ms, operation);
    }
}

fn draw_databases(draft: &mut Draft) {
    use DatabaseChange::{Create, Drop, Purge, Undrop};
    let lives: [&[DatabaseChange]; 5] = [
        &[Create, Drop],
        &[Create, Drop, Purge],
        &[Create, Drop, Undrop, Drop, Purge],
        &[Create, Drop, Create, Purge],
        &[Create, Drop, Purge, Create],
    ];
    for name in 1..=DATABASES_MAX {
        let life = *draft.rng.pick(&lives);
        let mut times_ms: Vec<u64> = life[1..].iter().map(|_| draft.moment_ms()).collect();
        times_ms.sort_unstable();
        let mut shift_ms = 0;
        for (change, at_ms) in life.iter().copied().zip([0].into_iter().chain(times_ms)) {
            draft.add(at_ms + shift_ms, Operation::Database { name, change });
            if matches!(change, Create | Undrop) {
                // Long enough to last into the next change, now and then.
                let (records, pause_ms) = (draft.rng.between(3, 12), draft.rng.spread(8, 1500));
                draft.add(at_ms + shift_ms, Operation::Write { name, records, pause_ms });
                shift_ms += 300;
            }
        }
    }
    let second = *draft.rng.pick(&[CopyKind::Past, CopyKind::Past, CopyKind::Cancelled]);
    for kind in [CopyKind::Present, second] {
        draft.scatter(Operation::Copy { kind });
    }
}

fn draw_backups(draft: &mut Draft) {
    let at_ms = if draft.rng.chance(3, 4) { 0 } else { draft.moment_ms() };
    let mut snapshot_every_ms = if draft.rng.chance(1, 2) { draft.rng.between(2000, 20_000) } else { 0 };
    let only_main = draft.rng.chance(1, 4);
    for _ in 0..draft.rng.between(0, 3) {
        let power = draft.rng.chance(3, 4).then(|| *draft.rng.pick(&Policy::ALL));
        let (after_changes, down_ms) = (draft.rng.spread(1, 8), draft.rng.spread(10, 8000));
        draft.scatter(Operation::CrashFollower { power, after_changes, down_ms });
    }
    for _ in 0..draft.rng.between(2, 3) {
        let back_micros = if draft.rng.chance(1, 2) { draft.rng.spread(1, 500_000) } else { 0 };
        draft.scatter(Operation::RecoveryPoint { back_micros });
    }
    for _ in 0..draft.rng.between(0, 2) {
        let node = draft.rng.between(1, draft.machines);
        draft.scatter(Operation::BackUp { node });
    }
    let (mut store_loss_percent, generations) =
        if draft.rng.chance(1, 3) { (draft.rng.between(2, 10), draft.rng.between(0, 2)) } else { (0, 0) };
    if generations > 0 && draft.rng.chance(1, 2) {
        // Pruning needs several snapshots. Each takes many requests, and a failed one is repeated only after a minute.
        snapshot_every_ms = draft.rng.between(2000, 4000);
        store_loss_percent = 1;
    }
    draft.add(at_ms, Operation::Follow { snapshot_every_ms, only_main, store_loss_percent, generations });
}

/// Some are asked of the node that is away, after the others have gone on without it.
fn draw_backups_in_outage(draft: &mut Draft) {
    for node in 1..=3 {
        let at_ms = draft.rng.between(3000, 6000);
        draft.add(at_ms, Operation::BackUp { node });
    }
}

fn draw_vault(draft: &mut Draft) {
    use VaultStep::{Convert, Import, LoseKey, Rewrite, Rotate, Write};
    draft.add(0, Operation::Vault { step: Write });
    for _ in 0..draft.rng.between(5, 10) {
        let step = *draft.rng.pick(&[Write, Write, Import, Rotate, Rewrite, Convert, LoseKey]);
        draft.scatter(Operation::Vault { step });
    }
    let node = draft.rng.between(1, draft.machines);
    draft.scatter(Operation::BackUp { node });
}

fn draw_erasures(draft: &mut Draft) {
    use ErasureStep::{BackUp, Compact, Create, Erase};
    draft.add(0, Operation::Erasure { step: Create });
    for _ in 0..2 {
        draft.scatter(Operation::Erasure { step: Create });
        let at_ms = draft.moment_ms();
        for step in [Erase, BackUp, Compact] {
            draft.add(at_ms, Operation::Erasure { step });
        }
    }
}

fn draw_migrations(draft: &mut Draft) {
    for _ in 0..4 {
        draft.scatter(Operation::Migrate);
    }
}

fn draw_shop(draft: &mut Draft) {
    use ShopStep::{Amend, Cancel, Checkout, Forge, Forget, Pay, Pry, Regret, Relabel, Remind, Restore, Tip};
    // Checkouts of one moment conflict.
    for _ in 0..2 {
        let at_ms = draft.moment_ms();
        for _ in 0..draft.rng.between(2, 3) {
            draft.add(at_ms, Operation::Shop { step: Checkout });
        }
    }
    for step in [Regret, Amend, Relabel, Cancel, Pay, Pay, Forge, Pry] {
        if draft.rng.chance(3, 4) {
            draft.scatter(Operation::Shop { step });
        }
    }
    if draft.rng.chance(1, 3) {
        draft.scatter(Operation::Shop { step: Restore });
    }
    for _ in 0..2 {
        draft.scatter(Operation::Shop { step: Tip });
    }
    if draft.rng.chance(1, 2) {
        // The steps of one moment race with each other, and with the jobs that they queue.
        for _ in 0..2 {
            let at_ms = draft.moment_ms();
            for step in [Remind, Remind, Forget, Remind] {
                let delay_ms = draft.rng.spread(1, 128);
                draft.add(at_ms + delay_ms, Operation::Shop { step });
            }
        }
    }
}

fn draw_search(draft: &mut Draft) {
    use SearchStep::{Backfill, Read, ReadPast, Write};
    // The writes of one moment change what the others search.
    for round in 0..3 {
        let at_ms = draft.moment_ms();
        if round == 0 && draft.rng.chance(1, 2) {
            draft.add(at_ms, Operation::Search { step: Backfill });
        }
        for step in [Write, Write, Write, Read] {
            let delay_ms = draft.rng.spread(1, 64);
            draft.add(at_ms + delay_ms, Operation::Search { step });
        }
    }
    for step in [Write, Read, ReadPast, ReadPast] {
        draft.scatter(Operation::Search { step });
    }
}

fn draw_upgrades(draft: &mut Draft) {
    let level = *draft.rng.pick(&[1, 2, 3, 4, vivarium_consensus::FeatureLevel::FLOOR.0]);
    draft.add(0, Operation::OlderRelease { level });
    let mut upgraded_ms = 0;
    for node in 1..=draft.machines {
        // Healing upgrades the machines that are left.
        if draft.rng.chance(if node > draft.nodes { 15 } else { 1 }, 20) {
            continue;
        }
        // Early, so that the level rises while faults go on.
        let at_ms = draft.moment_ms().min(draft.moment_ms()) / 2;
        let (kills, down_ms) = (draft.rng.chance(1, 2), draft.rng.spread(10, 2000));
        draft.add(at_ms, Operation::Upgrade { node, kills, down_ms });
        let back_ms = at_ms + down_ms + draft.rng.spread(1, 2000);
        draft.add(back_ms, Operation::RequireFloor);
        upgraded_ms = upgraded_ms.max(back_ms);
    }
    // An older node asks to join while the level is raised, or after that.
    let raised_ms = upgraded_ms + draft.rng.between(0, 2000);
    draft.add(raised_ms, Operation::RequireFloor);
    let joins_ms = (raised_ms + draft.rng.spread(1, 1000)).saturating_sub(JOIN_LEAD_MS);
    draft.add(joins_ms, Operation::Join);
    for _ in 0..draft.rng.between(4, 10) {
        draft.scatter(Operation::RequireFloor);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::RunOptions;

    fn plans(profile: Profile) -> Vec<Plan> {
        let options =
            RunOptions { profile, workload: None, time_s: 10, mutants: Vec::new(), images: 0, black_box: false };
        (0..60).map(|seed| Plan::draw_with_clients(seed, &options)).collect()
    }

    #[test]
    fn some_older_releases_run_the_floor() {
        // Their clusters serve requests, which must not write the markers of a higher level.
        let previous = Operation::OlderRelease { level: vivarium_consensus::FeatureLevel::FLOOR.0 };
        let has_previous = |plan: &Plan| plan.operations.iter().any(|scheduled| scheduled.operation == previous);
        assert!(plans(Profile::Upgrades).iter().any(has_previous));
    }

    #[test]
    fn each_kind_is_in_every_run_of_its_profile_and_in_some_of_the_swarm() {
        let swarm = plans(Profile::Swarm);
        let check = |profile, is_of_kind: fn(Operation) -> bool| {
            let has = |plan: &Plan| plan.operations.iter().any(|scheduled| is_of_kind(scheduled.operation));
            assert!(swarm.iter().any(has) && !swarm.iter().all(has), "{profile:?}");
            for plan in plans(profile) {
                assert!(has(&plan), "{profile:?} {}", plan.seed);
                assert_eq!(Plan::parse(&plan.print()).unwrap().operations, plan.operations);
            }
        };
        check(Profile::Databases, |operation| matches!(operation, Operation::Database { .. }));
        check(Profile::Backups, |operation| matches!(operation, Operation::Follow { .. }));
        check(Profile::Upgrades, |operation| matches!(operation, Operation::OlderRelease { .. }));
        check(Profile::Encryption, |operation| matches!(operation, Operation::Vault { .. }));
        check(Profile::Erasure, |operation| matches!(operation, Operation::Erasure { .. }));
        check(Profile::Functions, |operation| matches!(operation, Operation::Shop { .. }));
        check(Profile::Search, |operation| matches!(operation, Operation::Search { .. }));
        assert!(plans(Profile::Cluster).iter().all(|plan| plan.operations.is_empty()));
    }
}
