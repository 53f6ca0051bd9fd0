//! The cluster part of a plan: the number of nodes, the network, and the faults.
//!
//! Faults run beside the workload and may overlap. Their targets are resolved when they begin.

use super::bursts::Bursts;
use super::founding::{self, Founding};
use super::sharding::{self, Sharding};
use super::{BURST_MS, Procedure, Profile, narrow};
use crate::defaults::is_default;
use crate::nemesis::{
    Fault, FaultGenerator, IsolatedFault, Target, calls, clock, disk, machine, membership, partition, process,
};
use crate::rng::Rng;
use serde::{Deserialize, Serialize};

/// Several nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cluster {
    /// How many.
    pub nodes: u64,
    /// Additional empty machines that are not started, for nodes that join later. They are numbered after the nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spares: u64,
    /// How far the wall clock of each is off at the beginning; nodes without an entry are on time.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skews_micros: Vec<i64>,
    /// The fault rates of messages between nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub messages: Messages,
    /// The fault rates of calls between clients and nodes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub calls: Calls,
    /// What stays broken when all else is healed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken_minority: Option<BrokenMinority>,
    /// The majority is lost permanently.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_majority: Option<LostMajority>,
    /// The nodes found the cluster by themselves, and the run tests only that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub founding: Option<Founding>,
    /// How the data is spread when the clients begin; on every node when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sharding: Option<Sharding>,
    /// The faults, in order.
    #[serde(default, skip_serializing_if = "is_default")]
    pub faults: Vec<ScheduledFault>,
    /// Faults that are injected one at a time after the cluster has healed.
    #[serde(default, skip_serializing_if = "is_default")]
    pub isolated_faults: Vec<IsolatedFault>,
    /// Once the healed cluster has settled, all clocks jump days ahead and are corrected. Only with `expiry` as the sole
    /// workload, since a jump also ends sessions, idempotency keys and history.
    #[serde(default, skip_serializing_if = "is_default")]
    pub clocks_jump_ahead: bool,
    /// What an operator does before the audit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub procedure: Option<Procedure>,
}

/// The fault rates of Raft messages until the cluster is healed, per thousand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Messages {
    /// The rate of lost messages.
    #[serde(skip_serializing_if = "is_default")]
    pub lost: u64,
    /// The rate of duplicated messages.
    #[serde(skip_serializing_if = "is_default")]
    pub doubled: u64,
    /// The rate of delayed and reordered messages.
    #[serde(skip_serializing_if = "is_default")]
    pub late: u64,
    /// The maximum delay.
    #[serde(skip_serializing_if = "is_default")]
    pub late_ms_max: u64,
    /// The rate of writes before which the connection breaks.
    #[serde(skip_serializing_if = "is_default")]
    pub resets: u64,
}

/// The fault rates of calls until the cluster is healed, per thousand.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Calls {
    /// The rate of lost requests, which are never executed.
    #[serde(skip_serializing_if = "is_default")]
    pub requests_lost: u64,
    /// The rate of lost responses, whose requests were executed.
    #[serde(skip_serializing_if = "is_default")]
    pub answers_lost: u64,
    /// The rate of delayed requests, and of delayed responses.
    #[serde(skip_serializing_if = "is_default")]
    pub late: u64,
    /// The rate of requests that arrive a second time, later.
    #[serde(skip_serializing_if = "is_default")]
    pub doubled: u64,
    /// The maximum delay.
    #[serde(skip_serializing_if = "is_default")]
    pub late_ms_max: u64,
}

/// A minority that stays broken, so that the others must recover and answer without it before it comes back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenMinority {
    /// The nodes that stay broken. Ignored unless they are a minority.
    pub broken: Target,
    /// They run but are partitioned away; otherwise they are down.
    pub cut_off: bool,
}

/// The majority is lost permanently: an operator makes a survivor the only voter, and new nodes join it. Some lost
/// nodes return with their old data, and must be fenced off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostMajority {
    /// Virtual milliseconds after the clients began.
    pub at_ms: u64,
    /// The first of these that is a member survives.
    pub survivor: Target,
    /// The nodes that return, by number. They must be fewer than the old majority; any excess at the end stays away.
    pub stale_nodes: Vec<u64>,
    /// How long they run at most. Then their disks are wiped, and they join like the others.
    pub stale_ms: u64,
    /// The survivor loses power at the recovery's n-th disk change, and the recovery is restarted; 0 for never.
    pub after_changes: u64,
    /// The loss also waits until so many calls are answered, while the run lasts. It then meets recent commits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub after_answers: u64,
}

/// A cluster fault with its start and duration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledFault {
    /// Virtual milliseconds after the one before began.
    pub wait_ms: u64,
    /// Virtual milliseconds that a partition lasts, or that nodes stay down.
    pub lasts_ms: u64,
    /// What happens.
    pub fault: Fault,
}

/// The product's maximum number of voters.
const MACHINES_MAX: u64 = 7;
/// With fewer nodes, each has one of the three replicas of every shard.
const SHARDED_NODES_MIN: u64 = 4;
/// A longer fault would exercise nothing new.
const LASTS_MS_MAX: u64 = 30_000;

/// Which kinds of fault a run has.
#[derive(Clone, Copy, Debug, Default)]
struct FaultKinds {
    messages: bool,
    partitions: bool,
    crashes: bool,
    clocks: bool,
    clock_steps: bool,
    clock_steps_at_start: bool,
    pauses: bool,
    calls: bool,
    disks: bool,
    rot: bool,
    broken_minority: bool,
    membership: bool,
}

/// The cluster of a seed; none for profiles of one node.
pub fn draw(profile: Profile, seed: u64, bursts: &Bursts) -> Option<Cluster> {
    let mut rng = Rng::stream(seed, "cluster");
    let enabled = match profile {
        Profile::ClusterCalm => FaultKinds::default(),
        Profile::ClusterCrash => FaultKinds { crashes: true, ..FaultKinds::default() },
        Profile::Partition => FaultKinds { partitions: true, ..FaultKinds::default() },
        // A node that starts needs a majority of right clocks within its reach.
        Profile::Clocks if rng.chance(1, 2) => {
            FaultKinds { clock_steps: true, clock_steps_at_start: true, ..FaultKinds::default() }
        }
        Profile::Clocks => {
            let mut on = || rng.chance(1, 3);
            FaultKinds { clock_steps: true, messages: on(), partitions: on(), pauses: on(), ..FaultKinds::default() }
        }
        // Occasionally a run has no faults at all.
        Profile::Swarm if rng.chance(1, 16) => FaultKinds::default(),
        Profile::Cluster
        | Profile::Swarm
        | Profile::Databases
        | Profile::Backups
        | Profile::Drills
        | Profile::Upgrades
        | Profile::Encryption
        | Profile::Erasure
        | Profile::Functions
        | Profile::Search
        | Profile::Migrations
        | Profile::Regions
        | Profile::Generated => {
            let mut on = || rng.chance(1, 2);
            let (messages, partitions, crashes, clocks) = (on(), on(), on(), on());
            let enabled = FaultKinds {
                messages,
                partitions,
                crashes,
                clocks,
                pauses: on(),
                calls: on(),
                ..FaultKinds::default()
            };
            FaultKinds { disks: on(), broken_minority: on(), ..enabled }
        }
        Profile::Membership => {
            let mut on = || rng.chance(1, 3);
            let (messages, partitions, crashes, pauses) = (on(), on(), on(), on());
            FaultKinds {
                messages,
                partitions,
                crashes,
                pauses,
                broken_minority: on(),
                membership: true,
                ..FaultKinds::default()
            }
        }
        Profile::ClusterDisk => {
            let mut on = || rng.chance(1, 3);
            let (messages, partitions, crashes, pauses) = (on(), on(), on(), on());
            FaultKinds {
                messages,
                partitions,
                crashes,
                pauses,
                broken_minority: on(),
                disks: true,
                ..FaultKinds::default()
            }
        }
        Profile::Machine => {
            let mut on = || rng.chance(1, 4);
            FaultKinds { messages: on(), partitions: on(), crashes: on(), ..FaultKinds::default() }
        }
        Profile::Rot => FaultKinds { crashes: rng.chance(1, 2), rot: true, ..FaultKinds::default() },
        Profile::Recover => {
            let mut on = || rng.chance(1, 2);
            FaultKinds { messages: on(), partitions: on(), pauses: on(), crashes: true, ..FaultKinds::default() }
        }
        Profile::Shards | Profile::Procedures | Profile::Learners => {
            let mut on = || rng.chance(1, 2);
            let (messages, partitions, crashes, pauses) = (on(), on(), on(), on());
            let (disks, broken_minority, membership) = (on(), on(), on());
            let (clocks, calls) = (rng.chance(1, 4), rng.chance(1, 4));
            FaultKinds {
                messages,
                partitions,
                crashes,
                clocks,
                pauses,
                calls,
                disks,
                broken_minority,
                membership,
                ..FaultKinds::default()
            }
        }
        Profile::Application => {
            let mut on = || rng.chance(1, 2);
            FaultKinds { partitions: on(), crashes: on(), pauses: on(), calls: on(), ..FaultKinds::default() }
        }
        Profile::Found => FaultKinds { messages: rng.chance(1, 3), ..FaultKinds::default() },
        Profile::Lag => return Some(narrow::draw_lag(&mut rng)),
        Profile::Outage => return Some(narrow::draw_outage(&mut rng)),
        Profile::Mix | Profile::Calm | Profile::Crash | Profile::Disk => return None,
    };
    let nodes = match profile {
        Profile::Partition | Profile::Recover | Profile::Clocks => *rng.pick(&[3, 3, 5]),
        Profile::ClusterDisk | Profile::Rot | Profile::Machine => *rng.pick(&[3, 3, 3, 4, 5]),
        Profile::Application => 3,
        Profile::Regions => *rng.pick(&[3, 3, 3, 5, 6]),
        Profile::Learners => *rng.pick(&[4, 5, 5, 6, 6, 7, 9, 12]),
        Profile::Found => *rng.pick(&[2, 3, 3, 3, 3, 5]),
        Profile::Shards | Profile::Procedures => *rng.pick(&[4, 4, 4, 5, 5, 6, 7]),
        Profile::Membership => *rng.pick(&[1, 2, 3, 3, 3, 4]),
        Profile::Swarm => *rng.pick(&[1, 2, 2, 3, 3, 3, 3, 3, 4, 5, 5, 6, 7]),
        _ => *rng.pick(&[1, 3, 3, 3, 5]),
    };
    let joins = matches!(profile, Profile::Swarm | Profile::Regions) && Rng::stream(seed, "membership").chance(1, 2);
    let membership = enabled.membership || joins;
    let enabled = FaultKinds { membership, ..enabled };
    let mut machine_rng = Rng::stream(seed, "machine faults");
    let has_machine_faults = profile == Profile::Machine || profile == Profile::Swarm && machine_rng.chance(1, 3);
    let machine_faults =
        if has_machine_faults { draw_machine_faults(nodes, bursts, &mut machine_rng) } else { Vec::new() };
    let has_shards = matches!(profile, Profile::Shards | Profile::Procedures)
        || matches!(profile, Profile::Swarm | Profile::Learners)
            && nodes >= SHARDED_NODES_MIN
            && Rng::stream(seed, "sharded").chance(1, 3);
    let (sharding, shard_faults) =
        if has_shards { sharding::draw(nodes, bursts, &mut Rng::stream(seed, "shards")) } else { (None, Vec::new()) };
    Some(Cluster {
        sharding,
        nodes,
        spares: if enabled.membership { (1 + nodes % 2).min(MACHINES_MAX.saturating_sub(nodes)) } else { 0 },
        skews_micros: if enabled.clocks {
            (0..nodes).map(|_| clock::draw_skew(&mut rng)).collect()
        } else {
            Vec::new()
        },
        messages: if enabled.messages { draw_messages(&mut rng) } else { Messages::default() },
        calls: if enabled.calls { draw_calls(&mut rng) } else { Calls::default() },
        broken_minority: (enabled.broken_minority && nodes > 2).then(|| draw_broken_minority(nodes, &mut rng)),
        lost_majority: (profile == Profile::Recover).then(|| draw_lost(nodes, bursts, &mut Rng::stream(seed, "lost"))),
        founding: (profile == Profile::Found).then(|| founding::draw(nodes, &mut Rng::stream(seed, "founding"))),
        faults: schedule([draw_faults(enabled, nodes, bursts, &mut rng), machine_faults, shard_faults].concat()),
        isolated_faults: if has_machine_faults { machine::draw_isolated(&mut machine_rng) } else { Vec::new() },
        clocks_jump_ahead: profile == Profile::Clocks && Rng::stream(seed, "clock jump").chance(1, 2),
        procedure: (profile == Profile::Procedures).then(|| Procedure::draw(seed)),
    })
}

impl Cluster {
    /// False if a shard has a single replica at some time of the run, so that no node can be spared.
    pub fn is_redundant(&self) -> bool {
        let is_single = |scheduled: &ScheduledFault| scheduled.fault == Fault::Replicas { replicas: 1 };
        self.sharding.is_none_or(|sharding| sharding.replicas != 1) && !self.faults.iter().any(is_single)
    }
}

/// A fault after its start time and duration, both in milliseconds.
pub(super) type TimedFault = (u64, u64, Fault);

fn draw_faults(enabled: FaultKinds, nodes: u64, bursts: &Bursts, rng: &mut Rng) -> Vec<TimedFault> {
    let mut kinds: Vec<FaultGenerator> = Vec::new();
    if enabled.partitions && nodes > 1 {
        kinds.push(partition::draw);
    }
    let each: [(bool, FaultGenerator); 9] = [
        (enabled.crashes, process::draw),
        (enabled.clocks, clock::draw),
        (enabled.clock_steps, clock::draw_step),
        (enabled.clock_steps_at_start, clock::draw_step_at_start),
        (enabled.pauses, process::draw_pause),
        (enabled.calls, calls::draw),
        (enabled.disks, disk::draw),
        (enabled.rot, disk::draw_rot_of_tables),
        (enabled.membership, membership::draw),
    ];
    kinds.extend(each.iter().filter(|(on, _)| *on).map(|(_, draw)| *draw));
    let count = if kinds.is_empty() { 0 } else { rng.between(3, 8 + 2 * bursts.count()) };
    let [burst_ms, _] = BURST_MS;
    let mut all: Vec<TimedFault> = Vec::new();
    for _ in 0..count {
        let at_ms = bursts.moment_ms(burst_ms, rng);
        let fault = rng.pick(&kinds)(nodes, rng);
        let is_slow = matches!(fault, Fault::Io { .. } | Fault::FullDisk { .. });
        let lasts_ms = if is_slow || rng.chance(1, 6) { rng.spread(2000, LASTS_MS_MAX) } else { rng.spread(10, 8000) };
        all.push((at_ms, lasts_ms, fault));
    }
    if enabled.partitions && rng.chance(1, 4) {
        let begins_ms = bursts.moment_ms(burst_ms, rng);
        let swizzle = partition::draw_swizzle(nodes, rng).into_iter();
        all.extend(swizzle.map(|(after_ms, lasts_ms, fault)| (begins_ms + after_ms, lasts_ms, fault)));
    }
    all
}

fn draw_machine_faults(nodes: u64, bursts: &Bursts, rng: &mut Rng) -> Vec<TimedFault> {
    let generators: [FaultGenerator; 3] = [machine::draw_slowdown, machine::draw_file_limit, machine::draw_folder_loss];
    let [burst_ms, _] = BURST_MS;
    let mut all = Vec::new();
    for generator in generators {
        let count = if rng.chance(2, 3) { rng.between(1, 2 + bursts.count()) } else { 0 };
        all.extend(
            (0..count).map(|_| (bursts.moment_ms(burst_ms, rng), rng.spread(1500, 12_000), generator(nodes, rng))),
        );
    }
    all
}

/// Orders faults by start time, and makes each start relative to the one before.
pub(super) fn schedule(mut all: Vec<TimedFault>) -> Vec<ScheduledFault> {
    all.sort_by_key(|(at_ms, ..)| *at_ms);
    let mut before_ms = 0;
    let follows = |(at_ms, lasts_ms, fault): TimedFault| {
        let wait_ms = at_ms - std::mem::replace(&mut before_ms, at_ms);
        ScheduledFault { wait_ms, lasts_ms, fault }
    };
    all.into_iter().map(follows).collect()
}

/// Less than half of the nodes.
fn draw_broken_minority(nodes: u64, rng: &mut Rng) -> BrokenMinority {
    let mut some: Vec<u64> = (1..=nodes).filter(|_| rng.chance(1, 2)).collect();
    some.truncate(((nodes - 1) / 2) as usize);
    let broken = if some.is_empty() || rng.chance(1, 3) { Target::Leader } else { Target::Nodes(some) };
    BrokenMinority { broken, cut_off: rng.chance(1, 2) }
}

fn draw_lost(nodes: u64, bursts: &Bursts, rng: &mut Rng) -> LostMajority {
    let [burst_ms, _] = BURST_MS;
    let stale_nodes = rng.between(1, (nodes - 1) / 2);
    LostMajority {
        at_ms: bursts.moment_ms(burst_ms, rng),
        survivor: if rng.chance(1, 4) { Target::Leader } else { Target::Nodes(vec![rng.between(1, nodes)]) },
        stale_nodes: (0..stale_nodes).map(|_| rng.between(1, nodes)).collect(),
        stale_ms: rng.spread(1000, LASTS_MS_MAX),
        after_changes: if rng.chance(1, 2) { rng.spread(1, 100) } else { 0 },
        after_answers: if rng.chance(3, 4) { rng.between(3, 30) } else { 0 },
    }
}

fn draw_calls(rng: &mut Rng) -> Calls {
    let mut part = |most| if rng.chance(1, 2) { rng.spread(1, most) } else { 0 };
    Calls {
        requests_lost: part(150),
        answers_lost: part(150),
        late: part(300),
        doubled: part(100),
        late_ms_max: rng.spread(1, 5000),
    }
}

fn draw_messages(rng: &mut Rng) -> Messages {
    let mut part = |most| if rng.chance(1, 2) { rng.spread(1, most) } else { 0 };
    Messages { lost: part(150), doubled: part(250), late: part(300), resets: part(5), late_ms_max: rng.spread(1, 300) }
}
