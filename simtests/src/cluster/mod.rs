//! A cluster run: set-up, faults under load, healing, liveness checks, audits and crash images.

mod abandoned_schema_change;
mod application;
mod audit;
mod clock_steps;
mod epilogue;
mod feeds;
mod heal;
mod images;
mod inject;
mod isolated_faults;
mod isolated_revocation;
mod liveness;
mod lost_majority;
mod membership;
mod procedures;
mod regions;
mod set_up;
mod shards;
mod upgrade;
mod wiped_folder;

use crate::check::isolation::{IsolatedNode, IsolationChecker};
use crate::check::raft::RaftMonitor;
use crate::check::status::StatusChecker;
use crate::check::{Violation, muted_checkers, oracles};
use crate::client::{Client, Shared};
use crate::machine::{Machine, MachineConfig};
use crate::machine_slot::MachineSlot;
use crate::nemesis::{Atlas, Topology};
use crate::network::Network;
use crate::operations::{Operators, run_drill};
use crate::plan::{self, Plan};
use crate::releases;
use crate::simfs::interpose;
use crate::slow_disk;
use crate::timeline;
use crate::trace;
use crate::verdict::RunStats;
use clock_steps::ClockSteps;
use heal::ProbePhase;
use lost_majority::StaleNodes;
use madsim::runtime::Handle;
use membership::Membership;
use shards::ShardRequests;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::time::Duration;
use upgrade::Upgrades;
use vivarium_consensus::{NodeStatus, Role};

/// How often the supervisor polls.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// After healing, all nodes agree on one leader within this time.
const RECOVERY_TIME_MAX: Duration = Duration::from_secs(30);
/// After this time a start, a stop or, without regions, the rest of the workload counts as hung.
const HANG_TIMEOUT: Duration = Duration::from_secs(200);

/// A run of several machines.
pub struct Cluster {
    plan: Plan,
    cluster: plan::Cluster,
    shared: Shared,
    /// All machines, the spare ones last.
    slots: Vec<MachineSlot>,
    /// The slots whose nodes belong to the cluster, as the harness has arranged it.
    members: BTreeSet<usize>,
    membership: Membership,
    shard_requests: ShardRequests,
    operators: Operators,
    upgrades: Upgrades,
    clock_steps: ClockSteps,
    network: Network,
    statuses: StatusChecker,
    atlas: Atlas,
    isolation: IsolationChecker,
    monitor: RaftMonitor,
    /// Nodes that were lost with the majority and are back.
    stale_nodes: StaleNodes,
    /// Virtual time at which partitions end, and partitions between clients and nodes.
    heal_steps: Vec<(Duration, HealStep)>,
    /// The moment at which the set-up was done.
    set_up_at: u64,
    stats: RunStats,
}

/// Ends a fault whose time is over.
#[derive(Clone, Copy, Debug)]
enum HealStep {
    Partition(u64),
    ClientPartition(u64),
}

/// Runs a plan below `base`, an empty folder on a tmpfs. The statistics are filled in even if the run fails.
///
/// # Errors
/// The first violation.
pub async fn run(
    plan: Plan,
    cluster: plan::Cluster,
    base: PathBuf,
    stats: &mut RunStats,
    shared: Shared,
) -> Result<(), Violation> {
    let simulator = Handle::current();
    let monitor = RaftMonitor::begin();
    let slots: Vec<MachineSlot> = (1..=cluster.nodes + cluster.spares)
        .map(|number| {
            let last = u8::try_from(number).expect("a cluster has few nodes");
            let config = MachineConfig {
                number,
                ip: Some(IpAddr::V4(Ipv4Addr::new(10, 0, 0, last))),
                base: base.join(format!("n{number}")),
                seed: plan.seed,
                knobs: plan.knobs,
                monitor: Some(monitor.clone()),
            };
            MachineSlot::new(Machine::new(&simulator, config))
        })
        .collect();
    let network = Network::new(slots.iter().map(|slot| slot.machine.id()).collect(), plan.seed);
    let statuses = StatusChecker::default();
    let mut run = Cluster {
        operators: Operators::new(&plan, &shared, slots.len(), &base),
        upgrades: Upgrades::new(),
        clock_steps: ClockSteps::default(),
        plan,
        cluster,
        shared,
        slots,
        members: BTreeSet::new(),
        membership: Membership::default(),
        shard_requests: ShardRequests::default(),
        network,
        statuses,
        atlas: Atlas::default(),
        isolation: IsolationChecker::default(),
        monitor,
        stale_nodes: StaleNodes::default(),
        heal_steps: Vec::new(),
        set_up_at: 0,
        stats: RunStats::default(),
    };
    let result = match run.plan.application.clone() {
        Some(application) => run.run_application(&application, &base).await,
        None => run.run(&simulator, &base).await,
    };
    *stats = run.stats();
    result
}

/// Virtual time since the run began.
fn now() -> Duration {
    Duration::from_micros(trace::micros())
}

impl Cluster {
    async fn run(&mut self, simulator: &Handle, base: &Path) -> Result<(), Violation> {
        timeline::stage("set-up");
        self.set_up().await?;
        for (number, client) in self.plan.clients.iter().enumerate() {
            let machine = simulator.create_node().name(format!("client-{}", number + 1)).build();
            let number = number as u64 + 1;
            let machines = self.slots.len() as u64;
            let client_of_several = Client::of_several(self.shared.clone(), number, machines, self.plan.seed);
            machine.spawn(client_of_several.run(client.steps.clone()));
        }
        self.operators.start(&self.plan);
        self.schedule_upgrades();
        self.inject_faults().await?;
        self.heal();
        self.finish_upgrades();
        self.resume_moves().await?;
        self.settle_membership().await?;
        self.settle_shards().await?;
        self.run_with_broken_minority().await?;
        self.recover().await?;
        if self.membership.asked > 0 {
            // The cluster had other members before this point, so earlier disk contents do not represent it.
            self.set_up_at = interpose::stamp();
        }
        self.finish_workload().await?;
        self.resend_lost_writes().await?;
        self.poll_during(self.operators.clone().finish()).await?;
        self.probe(ProbePhase::Healed, &self.members.clone()).await?;
        self.check_regions().await?;
        self.check_feeds().await?;
        self.inject_isolated_faults().await?;
        self.abandon_schema_change().await?;
        self.revoke_behind_partition().await?;
        self.run_epilogue().await?;
        self.settle_shards().await?;
        self.follow_procedure().await?;
        timeline::stage("audit");
        self.audit().await?;
        self.check_resources().await?;
        timeline::stage("power cycle");
        self.power_cycle().await?;
        self.audit().await?;
        for slot in &mut self.slots {
            slot.machine.compare_record()?;
            slot.crash(None, &self.shared);
        }
        self.shared.with_history(|history| oracles::check(history))?;
        releases::end();
        timeline::stage("crash images");
        self.audit_images().await?;
        let members = self.slots.iter_mut().enumerate().filter(|(index, _)| self.members.contains(index));
        run_drill(&self.plan, members.map(|(_, slot)| &mut slot.machine).collect(), base).await
    }

    fn stats(&self) -> RunStats {
        let mut stats = self.stats.clone();
        for slot in &self.slots {
            let one = &slot.machine.stats;
            stats.power_cuts += one.power_cuts;
            stats.kills += one.kills;
            stats.closes += one.closes;
            stats.faults += one.faults;
            stats.changes += one.changes;
            stats.pauses += one.pauses;
            stats.rots += one.rots;
            stats.logs_lost += one.logs_lost;
            stats.clocks += one.clocks;
        }
        stats.memberships = self.membership.asked;
        stats.partitions = self.network.split;
        stats.messages = self.network.faulted();
        stats.calls = self.shared.with_network(|network| network.faulted);
        stats.terms = stats.terms.max(self.statuses.terms_led());
        stats
    }

    /// Polls every machine once: records its status, and restarts those that have been down long enough.
    fn poll(&mut self) -> Result<(), Violation> {
        let now = now();
        let due: Vec<(Duration, HealStep)> = self.heal_steps.extract_if(.., |(at, _)| *at <= now).collect();
        for (_, step) in due {
            match step {
                HealStep::Partition(partition) => self.network.end_partition(partition),
                HealStep::ClientPartition(partition) => self.shared.with_network(|network| network.close(partition)),
            }
        }
        for index in 0..self.slots.len() {
            let is_on = self.slots[index].machine.drive().is_some_and(|drive| !drive.is_cut());
            if self.slots[index].is_stale {
                self.poll_stale_node(index)?;
                self.slots[index].poll(&self.shared)?;
                continue;
            }
            if let Some(status) = self.slots[index].machine.status().filter(|_| is_on) {
                muted_checkers::unless_muted(self.statuses.observe(self.slots[index].machine.generation(), &status))?;
                muted_checkers::unless_muted(self.isolation.observe(index, now, self.isolated(index, &status)))?;
            } else {
                muted_checkers::unless_muted(self.isolation.observe(index, now, None))?;
            }
            self.slots[index].poll(&self.shared)?;
        }
        self.poll_clock_steps()?;
        self.poll_membership();
        self.poll_upgrades()?;
        // A machine that lost its log counts as repaired once its new node is a voter.
        let is_agreed = !self.atlas.is_clear() && self.is_agreed();
        let is_repaired = |slot: &MachineSlot| slot.handle().is_some() && !slot.machine.has_rotten_tables();
        let is_intact = |index: &usize| is_agreed && is_repaired(&self.slots[*index]);
        for index in self.atlas.damaged().filter(is_intact).collect::<Vec<usize>>() {
            self.atlas.mark_repaired(index);
        }
        muted_checkers::unless_muted(self.monitor.violation().map_or(Ok(()), Err))?;
        self.shared.violation().map_or(Ok(()), Err)
    }

    /// The node, if it is one of several voters and receives no messages.
    fn isolated(&self, index: usize, status: &NodeStatus) -> Option<IsolatedNode> {
        let machine = &self.slots[index].machine;
        // A node that is reopening on a slow disk publishes its term late.
        let is_prompt = !machine.is_paused() && !slow_disk::is_slow(machine.id());
        let is_alone = self.network.is_deaf(index) && is_prompt && status.voters.len() > 1;
        let (node, generation) = (status.node, machine.generation());
        is_alone.then_some(IsolatedNode { node, generation, term: status.term, leads: status.role == Role::Leader })
    }

    /// The machine whose node leads in the newest term.
    fn leader(&self) -> Option<usize> {
        let status = |slot: &MachineSlot| slot.machine.status().filter(|_| !slot.is_stale);
        let statuses = self.slots.iter().map(status).enumerate();
        let leads = statuses.filter_map(|(index, status)| Some((index, status?)));
        let leads = leads.filter(|(_, status)| status.role == Role::Leader);
        leads.max_by_key(|(_, status)| status.term).map(|(index, _)| index)
    }

    /// The current machines, members and leader.
    fn topology(&self) -> Topology {
        Topology { machines: self.slots.len(), members: self.members.clone(), leader: self.leader() }
    }
}
