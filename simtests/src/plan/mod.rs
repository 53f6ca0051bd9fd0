//! Everything that one run does, drawn from its seed before it begins: knobs, steps of the clients, faults.
//!
//! A plan is text that can be saved, edited and replayed; nothing else determines what happens in a run.

mod bursts;
mod cluster;
mod drill;
mod founding;
mod geography;
mod learners;
mod narrow;
mod operations;
mod procedure;
mod sharding;
mod text;

pub use cluster::{BrokenMinority, Calls, Cluster, LostMajority, Messages, ScheduledFault};
pub use drill::{Drill, DrillFault, ObjectKind, RequestKind, Rollback};
pub use founding::{FaultKind, Founding, FoundingFault, Stage};
pub use geography::Geography;
pub use operations::{
    CopyKind, DatabaseChange, ErasureStep, Operation, ScheduledOperation, SearchStep, ShopStep, VaultStep,
};
pub use procedure::Procedure;
pub use sharding::{Sharding, ShardingKnobs};

use crate::application::{ApplicationPlan, built_in, generated};
use crate::defaults::is_default;
use crate::nemesis::disk::draw_io_fault;
use crate::nemesis::{Fault, NodeFault};
use crate::rng::Rng;
use crate::simfs::image::Policy;
use crate::workload::{Step, Workload, Workloads};
use bursts::Bursts;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The default length of a run, in virtual seconds.
pub const TIME_S: u64 = 60;
/// The longest run; well below the simulator's own time limit.
pub const TIME_S_MAX: u64 = 1800;
/// The maximum number of steps of all clients together. Steps cost more than the time between them.
const STEPS_MAX: u64 = 300;
/// Each of several workloads has this many clients, so that they contend.
const CLIENTS_OF_EACH_MIN: u64 = 2;
/// One in this many clusters of the swarm runs a workload file.
const FILES_ONE_IN: u64 = 6;
/// One in this many of its other clusters runs a drawn schema.
const DRAWN_ONE_IN: u64 = 8;
/// One in this many of the rest has regions.
const REGIONS_ONE_IN: u64 = 5;
/// One in this many of the same has only three voters.
const LEARNERS_ONE_IN: u64 = 3;
/// One in this many swarm runs encrypts fields of its workload.
const ENCRYPTED_ONE_IN: u64 = 4;
/// One in this many swarm runs discards versions, if its workload allows that. The others detect more.
const BLACK_BOX_ONE_IN: u64 = 6;
/// The approximate length of a burst in a cluster, and with a single node.
const BURST_MS: [u64; 2] = [4000, 300];

/// The topology and the kinds of faults of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Profile {
    /// Chosen by the seed: one node or several, shards, the workloads, and each kind of fault on or off.
    Swarm,
    /// One node; the seed chooses one of the next three profiles.
    Mix,
    /// No faults at all.
    Calm,
    /// Power cuts and killed processes.
    Crash,
    /// I/O errors and full disks, along with power cuts.
    Disk,
    /// Several nodes without faults.
    ClusterCalm,
    /// Several nodes that crash.
    ClusterCrash,
    /// Several nodes whose disks fail, are full, rot, or lose their log.
    ClusterDisk,
    /// Several nodes whose tables rot, with caches so small that the tables are read repeatedly.
    Rot,
    /// Faults of ordinary machines: slow disks, full log queues, file limits, unmounted, wiped and restored
    /// directories.
    Machine,
    /// Several nodes with network partitions.
    Partition,
    /// Several nodes, of which one at a time has a clock that is off by hours or years.
    Clocks,
    /// Three nodes with many clients, late messages, clocks that differ by seconds, and a leadership that keeps moving.
    Lag,
    /// Several nodes, of which one is cut off or dead for seconds, while others join and backups are made.
    Outage,
    /// Several nodes that join and leave.
    Membership,
    /// Several nodes whose majority is lost permanently; a survivor is recovered by force.
    Recover,
    /// Several nodes that found their cluster by themselves, start in any order and lose volumes.
    Found,
    /// More nodes than replicas: shards move while nodes come, go and fail.
    Shards,
    /// As `shards`; then all nodes are replaced, a drain is cancelled, or several survivors are recovered.
    Procedures,
    /// Several nodes; each kind of fault is on or off.
    Cluster,
    /// What applications encounter: three nodes, crashes, partitions, pauses, and lost or late requests and responses.
    Application,
    /// Additional databases are created, written, dropped, undropped and purged, under the faults of other profiles.
    Databases,
    /// Backup files and a continuous backup are taken under the faults of other profiles, and restored.
    Backups,
    /// After a run, a continuous backup loses objects, is rejected by its store, and meets nodes that were rolled back.
    Drills,
    /// A cluster of an older release is upgraded node by node, and its feature level is raised.
    Upgrades,
    /// A database with encrypted fields is written while its keys rotate and go missing.
    Encryption,
    /// Records are erased, and their values are sought in the past, in backups and in compacted directories.
    Erasure,
    /// A shop runs functions, triggers, jobs, an outbox and a hook.
    Functions,
    /// Posts are searched while they are written, and every result is compared with the oracle.
    Search,
    /// Data migrations run while a client writes, and nodes crash or are cut off.
    Migrations,
    /// A generated schema has any features on the same collections, and changes under load.
    Generated,
    /// Nodes in regions with delays of up to 300 ms between them; whole regions are lost, beside other faults.
    Regions,
    /// Four to twelve nodes of which three vote, some with shards or regions, under the faults of `shards`.
    Learners,
}

impl Profile {
    /// True when its runs are of several nodes.
    pub fn has_clusters(self) -> bool {
        match self {
            Profile::Mix | Profile::Calm | Profile::Crash | Profile::Disk => false,
            Profile::Swarm
            | Profile::ClusterCalm
            | Profile::ClusterCrash
            | Profile::ClusterDisk
            | Profile::Rot
            | Profile::Machine
            | Profile::Partition
            | Profile::Clocks
            | Profile::Lag
            | Profile::Outage
            | Profile::Membership
            | Profile::Recover
            | Profile::Found
            | Profile::Shards
            | Profile::Procedures
            | Profile::Application
            | Profile::Databases
            | Profile::Backups
            | Profile::Drills
            | Profile::Upgrades
            | Profile::Encryption
            | Profile::Erasure
            | Profile::Functions
            | Profile::Search
            | Profile::Migrations
            | Profile::Generated
            | Profile::Regions
            | Profile::Learners
            | Profile::Cluster => true,
        }
    }

    /// Its name on the command line.
    pub fn word(self) -> String {
        clap::ValueEnum::to_possible_value(&self).map(|value| value.get_name().to_owned()).unwrap_or_default()
    }
}

/// The workload, and sizes that make rare paths common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Knobs {
    /// What clients do.
    #[serde(default, skip_serializing_if = "is_default")]
    pub workload: Workloads,
    /// Bytes of a log segment.
    pub segment_bytes: u64,
    /// Bytes of the first segment of a log that grows with its store; all have the same size when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segment_bytes_min: Option<u64>,
    /// Newest log segments that are kept for nodes that are behind.
    #[serde(default, skip_serializing_if = "is_default")]
    pub segments_kept: u32,
    /// Bytes of log entries in memory.
    pub log_cache_bytes: u64,
    /// Bytes of a memtable.
    pub memtable_bytes: u64,
    /// Bytes of the store's cache.
    pub cache_bytes: u64,
    /// Virtual milliseconds between two rounds of flushing and compacting.
    pub maintain_ms: u64,
    /// Whether `runtime::buggify` sites in the product make rare events common.
    #[serde(default, skip_serializing_if = "is_default")]
    pub buggify: bool,
    /// Decides which fields of the workload are encrypted; 0 for none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub encrypted: u64,
    /// The settings of nodes that matter once there are more nodes than replicas.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sharding: Option<ShardingKnobs>,
    /// The regions of the machines; all are in one zone's distance when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub geography: Option<Geography>,
    /// How many members vote; as many as the product allows when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters_max: Option<usize>,
}

/// Crash images of a cluster are images of all its disks, and take that much longer to open.
const CLUSTER_IMAGES_PART: u64 = 20;

/// A fault of a single node, and when it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledNodeFault {
    /// The earliest start, in virtual milliseconds after the run began.
    #[serde(default, skip_serializing_if = "is_default")]
    pub at_ms: u64,
    /// Virtual milliseconds after the node came back from the last one.
    pub wait_ms: u64,
    /// What happens.
    pub fault: NodeFault,
}

/// The crash images to open and audit after the run, in addition to the power cuts during it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Images {
    /// The number of positions, spread over the whole recording.
    pub count: u64,
}

/// One client: steps in order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Client {
    /// What it does.
    pub steps: Vec<Step>,
}

/// Everything that one run does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    /// The seed that it was drawn from, and that the scheduler and the images still draw from.
    pub seed: u64,
    /// Its profile.
    pub profile: Profile,
    /// The virtual seconds during which clients work and faults are injected; 0 for as long as they need.
    #[serde(default, skip_serializing_if = "is_default")]
    pub time_s: u64,
    /// Planted bugs that are on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mutants: Vec<String>,
    /// `buggify` sites that are active whatever the seed, if the knobs enable any.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sites: Vec<String>,
    /// Checkers whose violations are noted and ignored; `all` stands for all of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub muted: Vec<String>,
    /// The versions in responses are discarded, so only black-box checkers apply.
    #[serde(default, skip_serializing_if = "is_default")]
    pub black_box: bool,
    /// The minimum number of acknowledged operations, or of an application's mutations; a run with fewer is invalid.
    #[serde(default, skip_serializing_if = "is_default")]
    pub acknowledged_min: u64,
    /// Sizes.
    pub knobs: Knobs,
    /// Crash images.
    #[serde(default, skip_serializing_if = "is_default")]
    pub images: Images,
    /// The nodes, when they form a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<Cluster>,
    /// The faults of a single node, in order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub node_faults: Vec<ScheduledNodeFault>,
    /// What operators do beside the clients, in order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub operations: Vec<ScheduledOperation>,
    /// The faults of a continuous backup after all else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// The clients.
    #[serde(default, skip_serializing_if = "is_default")]
    pub clients: Vec<Client>,
    /// An application's flows, in place of `clients`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application: Option<ApplicationPlan>,
}

/// What the command line may set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunOptions {
    /// The profile.
    pub profile: Profile,
    /// The workloads; by default the profile chooses them.
    pub workload: Option<Workloads>,
    /// The virtual seconds during which clients work and faults are injected.
    pub time_s: u64,
    /// Planted bugs.
    pub mutants: Vec<String>,
    /// Crash images per run.
    pub images: u64,
    /// Discard versions, if the workload has a black-box checker. Some swarm runs do so anyway.
    pub black_box: bool,
}

impl Plan {
    /// The plan of a seed.
    pub fn draw(seed: u64, options: &RunOptions) -> Plan {
        let (mut plan, mut rng) = (Plan::draw_with_clients(seed, options), Rng::stream(seed, "files"));
        let is_free = options.profile == Profile::Swarm && options.workload.is_none() && !options.black_box;
        let is_free_cluster = is_free && plan.cluster.is_some();
        let is_drawn = options.profile == Profile::Generated && options.workload.is_none()
            || is_free_cluster && Rng::stream(seed, "has a drawn schema").chance(1, DRAWN_ONE_IN);
        if is_free_cluster && rng.chance(1, FILES_ONE_IN) {
            built_in::adopt(plan, &mut rng)
        } else if is_drawn {
            generated::adopt(plan, options.profile)
        } else {
            plan.knobs.encrypted = plan.draw_encrypted(options.profile);
            let may_have_regions =
                matches!(options.profile, Profile::Swarm | Profile::Learners) && plan.older_level().is_none();
            if options.profile == Profile::Regions
                || may_have_regions && Rng::stream(seed, "has regions").chance(1, REGIONS_ONE_IN)
            {
                geography::adopt(&mut plan);
            }
            if options.profile == Profile::Learners
                || options.profile == Profile::Swarm && Rng::stream(seed, "has learners").chance(1, LEARNERS_ONE_IN)
            {
                learners::adopt(&mut plan);
            }
            plan
        }
    }

    /// Older releases encrypt nothing, and the model of the workload `schema` counts every rewrite of a record.
    fn draw_encrypted(&self, profile: Profile) -> u64 {
        let mut rng = Rng::stream(self.seed, "encrypted fields");
        let is_drawn = matches!(profile, Profile::Swarm | Profile::Functions);
        let is_wanted = profile == Profile::Encryption || is_drawn && rng.chance(1, ENCRYPTED_ONE_IN);
        let is_possible = self.older_level().is_none() && self.knobs.workload.iter().all(|it| it != Workload::Schema);
        if is_wanted && is_possible { rng.between(1, 1 << 20) } else { 0 }
    }

    /// The plan of a seed, whose clients run no workload file.
    pub(crate) fn draw_with_clients(seed: u64, options: &RunOptions) -> Plan {
        let mut rng = Rng::stream(seed, "plan");
        let is_swarm = options.profile == Profile::Swarm;
        let one = [Profile::Calm, Profile::Crash, Profile::Crash, Profile::Disk, Profile::Disk];
        let profile = match options.profile {
            Profile::Mix => *rng.pick(&one),
            Profile::Swarm if rng.chance(1, 5) => *rng.pick(&one),
            Profile::Machine if rng.chance(1, 5) => Profile::Disk,
            profile => operations::faults_of(profile, seed),
        };
        let is_varied = is_swarm
            || matches!(
                profile,
                Profile::Swarm | Profile::Shards | Profile::Procedures | Profile::Regions | Profile::Learners
            );
        let workload = match options.workload {
            None if is_varied => {
                Workloads::draw(*rng.pick(Workload::value_variants()), &mut Rng::stream(seed, "workloads"))
            }
            None if profile == Profile::Clocks => Workload::Expiry.into(),
            given => given.unwrap_or_default(),
        };
        let bursts = Bursts::draw(options.time_s, &mut Rng::stream(seed, "rhythm"));
        let clients = match options.profile {
            Profile::Swarm => rng.spread(1, 16).min(12),
            Profile::Lag => rng.between(7, 12),
            _ => rng.between(1, 5),
        };
        let clients = match workload.iter().count() as u64 {
            1 => clients,
            several => clients.max(several * CLIENTS_OF_EACH_MIN),
        };
        let steps = (rng.between(15, 45) * (3 + bursts.count()) / 4).min(STEPS_MAX / clients);
        let cluster = cluster::draw(profile, seed, &bursts);
        let has_shards = cluster.as_ref().is_some_and(|cluster| cluster.sharding.is_some());
        // A founding is checked by what the volumes hold, without clients or crash images.
        let is_founding = profile == Profile::Found;
        let clients: Vec<_> = (1..=if is_founding { 0 } else { clients })
            .map(|client| {
                let mut rng = Rng::stream(seed, &format!("workload/c{client}"));
                let mut steps = workload.steps(client, steps, &mut rng);
                if cluster.is_some() {
                    spread_out(&mut steps, &mut rng);
                }
                bursts.deal(&mut steps, &mut rng);
                Client { steps }
            })
            .collect();
        let mut node_faults = draw_node_faults(profile, &bursts, &mut Rng::stream(seed, "troubles"));
        if profile == Profile::Disk && matches!(options.profile, Profile::Swarm | Profile::Machine) {
            node_faults.extend(draw_file_limits(&bursts, &mut Rng::stream(seed, "machine faults")));
            node_faults.sort_by_key(|scheduled| scheduled.at_ms);
        }
        let total = clients.iter().map(|client| client.steps.len() as u64).sum::<u64>();
        let images = if is_founding { 0 } else { options.images };
        Plan {
            seed,
            profile,
            time_s: options.time_s,
            mutants: options.mutants.clone(),
            sites: Vec::new(),
            muted: Vec::new(),
            black_box: workload.has_black_box_checker()
                && (options.black_box || (is_swarm && Rng::stream(seed, "black box").chance(1, BLACK_BOX_ONE_IN))),
            acknowledged_min: if is_founding { 0 } else { (total / 8).max(2) },
            knobs: Knobs {
                buggify: is_varied && Rng::stream(seed, "buggify").chance(4, 5),
                sharding: has_shards.then(|| ShardingKnobs::draw(&mut Rng::stream(seed, "zones"))),
                ..draw_knobs(profile, workload, &mut Rng::stream(seed, "knobs"))
            },
            images: Images { count: images / if cluster.is_some() { CLUSTER_IMAGES_PART } else { 1 } },
            operations: operations::draw(options.profile, seed, cluster.as_ref(), &bursts),
            drill: Drill::draw(options.profile, seed),
            cluster,
            node_faults,
            clients,
            application: None,
        }
    }

    /// The number of its clients, or of those of its application.
    pub fn client_count(&self) -> usize {
        self.application.as_ref().map_or(self.clients.len(), |application| application.clients().len())
    }

    /// True if the versions in responses are discarded. Those of some workloads have none.
    pub fn forgets_versions(&self) -> bool {
        self.black_box || !self.knobs.workload.iter().any(Workload::has_versions)
    }

    /// True when wall clocks jump in the run.
    pub fn has_clock_jumps(&self) -> bool {
        let alone = self.node_faults.iter().any(|scheduled| matches!(scheduled.fault, NodeFault::Clock { .. }));
        // A leader with another clock is a jump too.
        let cluster = self.cluster.as_ref().is_some_and(|cluster| {
            let mut fault = cluster.faults.iter().map(|scheduled| &scheduled.fault);
            !cluster.skews_micros.is_empty() || fault.any(|fault| matches!(fault, Fault::Clock { .. }))
        });
        alone || cluster
    }

    /// Reads a saved plan.
    ///
    /// # Errors
    /// What is wrong with the text, with its line.
    pub fn parse(text: &str) -> Result<Plan, String> {
        toml::from_str(text).map_err(|error| error.to_string())
    }

    /// Reads a saved plan from a file.
    ///
    /// # Errors
    /// The path, and what is wrong with the file.
    pub fn read(path: &Path) -> Result<Plan, String> {
        let text = std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
        Plan::parse(&text).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// The plan as a text.
    pub fn print(&self) -> String {
        text::print(self)
    }
}

/// Elections take seconds: a client of a cluster works for about that long, now and then without a pause.
fn spread_out(steps: &mut [Step], rng: &mut Rng) {
    let longer = rng.spread(1, 64);
    for step in steps {
        if rng.chance(3, 4) {
            step.pause_micros *= longer;
        }
    }
}

fn draw_knobs(profile: Profile, workload: Workloads, rng: &mut Rng) -> Knobs {
    let drawn = Knobs {
        workload,
        segment_bytes: rng.spread(16 << 10, 256 << 10).next_multiple_of(4096),
        segment_bytes_min: None,
        log_cache_bytes: rng.spread(1, 64 << 10),
        memtable_bytes: rng.spread(2 << 10, 128 << 10),
        cache_bytes: rng.spread(64 << 10, 4 << 20),
        maintain_ms: rng.spread(5, 200),
        buggify: false,
        encrypted: 0,
        sharding: None,
        geography: None,
        voters_max: None,
        // Half of the runs keep none, so that checkpoints stay common.
        segments_kept: if rng.chance(1, 2) { 0 } else { rng.between(1, 2) as u32 },
    };
    // Drawn last, so that a seed keeps its other sizes.
    let segment_bytes_min = rng.chance(1, 2).then(|| rng.spread(8 << 10, drawn.segment_bytes / 2));
    let drawn = Knobs { segment_bytes_min, ..drawn };
    match profile {
        // Rows that are kept in memory do not rot.
        Profile::Rot => Knobs { memtable_bytes: 1 << 10, cache_bytes: 16 << 10, maintain_ms: 5, ..drawn },
        // Flushes and compactions take time, and find no bug of an application.
        Profile::Application => Knobs { memtable_bytes: 4 << 20, log_cache_bytes: 1 << 20, ..drawn },
        _ => drawn,
    }
}

fn draw_node_faults(profile: Profile, bursts: &Bursts, rng: &mut Rng) -> Vec<ScheduledNodeFault> {
    let count = match profile {
        Profile::Crash | Profile::Disk => rng.between(2, 6 + bursts.count()),
        _ => 0,
    };
    let [_, burst_ms] = BURST_MS;
    let mut moments_ms: Vec<u64> = (0..count).map(|_| bursts.moment_ms(burst_ms, rng)).collect();
    moments_ms.sort_unstable();
    let scheduled =
        |at_ms| ScheduledNodeFault { at_ms, wait_ms: rng.spread(1, 300), fault: draw_node_fault(profile, rng) };
    moments_ms.into_iter().map(scheduled).collect()
}

fn draw_file_limits(bursts: &Bursts, rng: &mut Rng) -> Vec<ScheduledNodeFault> {
    let [_, burst_ms] = BURST_MS;
    let count = rng.between(1, 4);
    let limit = |_| ScheduledNodeFault {
        at_ms: bursts.moment_ms(burst_ms, rng),
        wait_ms: rng.spread(1, 300),
        fault: NodeFault::FileLimit { files_more: rng.below(8) },
    };
    (0..count).map(limit).collect()
}

fn draw_node_fault(profile: Profile, rng: &mut Rng) -> NodeFault {
    let policy = *rng.pick(&Policy::ALL);
    // A start makes a few dozen changes, so a small number hits recovery itself.
    let after_changes = rng.spread(1, 120);
    match (profile, rng.below(20)) {
        (_, 0) => NodeFault::Close,
        (_, 1) => {
            NodeFault::Clock { skew_micros: *rng.pick(&[-3_600_000_000, -500_000, -1_000, 10_000, 3_600_000_000]) }
        }
        (_, 2..=4) => NodeFault::Kill { after_changes },
        (Profile::Disk, 5..=14) => {
            let power_cut = rng.chance(1, 2).then_some(policy);
            NodeFault::Io { fault: draw_io_fault(rng), power_cut }
        }
        (Profile::Disk, 15..=16) => NodeFault::FullDisk { bytes_more: rng.spread(1, 64 << 10) },
        _ => NodeFault::PowerCut { after_changes, policy },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options() -> RunOptions {
        of(Profile::Mix)
    }

    fn of(profile: Profile) -> RunOptions {
        RunOptions {
            profile,
            workload: None,
            time_s: TIME_S,
            mutants: vec!["update-skips-index-entry".into()],
            images: 10,
            black_box: false,
        }
    }

    #[test]
    fn a_plan_is_a_function_of_its_seed() {
        assert_eq!(Plan::draw(7, &options()), Plan::draw(7, &options()));
        assert_ne!(Plan::draw(7, &options()).clients, Plan::draw(8, &options()).clients);
    }

    #[test]
    #[ignore = "make long"]
    fn long_a_plan_survives_being_kept_as_text() {
        for seed in 0..50 {
            for profile in [
                Profile::Mix,
                Profile::Cluster,
                Profile::Recover,
                Profile::Lag,
                Profile::Outage,
                Profile::Found,
                Profile::Shards,
                Profile::Procedures,
                Profile::Regions,
                Profile::Learners,
                Profile::Swarm,
            ] {
                let plan = Plan::draw(seed, &of(profile));
                assert_eq!(Plan::parse(&plan.print()).unwrap(), plan, "seed {seed}");
            }
        }
    }

    #[test]
    #[ignore = "make long"]
    fn long_a_swarm_has_one_of_everything() {
        let plans: Vec<Plan> = (0..300).map(|seed| Plan::draw(seed, &of(Profile::Swarm))).collect();
        for workload in Workload::value_variants() {
            let with = || plans.iter().map(|plan| plan.knobs.workload).filter(|all| all.has(*workload));
            assert!(with().any(|all| all.iter().count() > 1), "{workload:?}");
        }
        assert!(plans.iter().flat_map(|plan| &plan.application).any(|application| application.migration.is_some()));
        assert!(plans.iter().any(|plan| plan.application.is_some() && plan.knobs.sharding.is_some()));
        assert!(plans.iter().any(|plan| plan.knobs.geography.is_some()));
        assert!(plans.iter().any(|plan| plan.knobs.voters_max.is_some()));
        let is_drawn = |plan: &&Plan| plan.application.as_ref().is_some_and(generated::has);
        assert!(plans.iter().filter(is_drawn).any(|plan| !plan.operations.is_empty()));
        let large: Vec<&Plan> = plans.iter().filter(|plan| plan.cluster.iter().any(|it| it.nodes >= 4)).collect();
        let sharded = plans.iter().filter(|plan| plan.knobs.sharding.is_some()).count();
        assert!((large.len() / 5..large.len() / 2).contains(&sharded), "{sharded} of {}", large.len());
        for nodes in 1..=7 {
            let has = |plan: &Plan| plan.cluster.as_ref().is_some_and(|cluster| cluster.nodes == nodes);
            assert!(plans.iter().any(has), "{nodes} nodes");
        }
        assert!(plans.iter().any(|plan| plan.cluster.is_none()) && plans.iter().any(|plan| plan.clients.len() == 12));
        assert!(plans.iter().all(|plan| plan.clients.iter().all(|client| client.steps.len() as u64 <= STEPS_MAX)));
    }

    #[test]
    fn only_workloads_with_a_black_box_checker_discard_versions() {
        let all =
            |options: &RunOptions| (0..300).map(|seed| Plan::draw_with_clients(seed, options)).collect::<Vec<Plan>>();
        let plans = all(&of(Profile::Swarm));
        assert!(plans.iter().any(|plan| plan.black_box) && plans.iter().any(|plan| !plan.black_box));
        assert!(plans.iter().all(|plan| !plan.black_box || plan.knobs.workload.has_black_box_checker()));
        assert!(all(&of(Profile::Mix)).iter().all(|plan| !plan.black_box), "it was not requested");
        let wished = all(&RunOptions { black_box: true, ..of(Profile::Swarm) });
        assert!(wished.iter().all(|plan| plan.black_box == plan.knobs.workload.has_black_box_checker()));
    }

    #[test]
    fn a_plan_keeps_versions_by_default() {
        let plan = Plan { black_box: true, ..Plan::draw(3, &of(Profile::Calm)) };
        assert_eq!(Plan::parse(&plan.print()).unwrap(), plan);
        let silent = plan.print().replace("black_box = true\n", "");
        assert!(!Plan::parse(&silent).unwrap().black_box);
    }

    #[test]
    fn a_named_workload_wins_over_the_draw() {
        let options = RunOptions { workload: Some(Workload::Bank.into()), ..of(Profile::Swarm) };
        assert!((0..50).all(|seed| Plan::draw(seed, &options).knobs.workload == Workload::Bank.into()));
    }
}
