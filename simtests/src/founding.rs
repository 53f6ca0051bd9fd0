//! A run of the profile `found`: nodes with one `--join` list start in any order, crash and lose their volumes.
//!
//! At every moment all volumes hold distinct nodes of one cluster, and a cluster that has served is never founded again.

use crate::check::Violation;
use crate::machine::{Machine, MachineConfig, PendingStart, StartOutcome};
use crate::network::Network;
use crate::node::{NodeHandle, Start};
use crate::plan::{self, FaultKind, Founding, FoundingFault, Plan, Stage};
use crate::simfs::model::Disk;
use crate::verdict::RunStats;
use crate::{timeline, trace};
use madsim::runtime::Handle;
use madsim::time::sleep;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;
use vivarium_consensus::Token;
use vivarium_storage::runtime::{Runtime, sometimes};

/// Shorter than a join, so that faults fall inside one.
const POLL_INTERVAL: Duration = Duration::from_millis(4);
/// How long a fault waits for its stage.
const STAGE_TIME_MAX: Duration = Duration::from_secs(20);
/// After healing, all nodes serve and vote within this time.
const COMPLETION_TIME_MAX: Duration = Duration::from_secs(40);

/// What the file `identity` of a volume says. All clusters of one token have the same id, and differ in their epoch.
#[derive(Clone, Copy, Debug)]
struct Identity {
    node: u64,
    epoch: u64,
}

enum State {
    /// Until this virtual time.
    Down(Duration),
    Opening(PendingStart),
    Up(NodeHandle),
}

struct Host {
    machine: Machine,
    state: State,
    /// How long it stays down after a power cut that is armed.
    downtime: Duration,
}

/// What the checker knows of the volumes since the operator last deleted all of them.
#[derive(Default)]
struct Ledger {
    /// The epoch of the newest cluster.
    founded: Option<u64>,
    /// The epoch of the cluster that has served clients.
    served: Option<u64>,
    /// The epoch of the last cluster that lost a volume.
    damaged: Option<u64>,
    /// A node lost its volume while the cluster had no voter to spare, so it may need its operator.
    may_lack_quorum: bool,
    /// The schema was acknowledged.
    is_declared: bool,
}

struct Run {
    hosts: Vec<Host>,
    token: Token,
    misconfigured: u64,
    network: Network,
    /// When each partition ends.
    partitions: Vec<(Duration, u64)>,
    ledger: Ledger,
}

/// Runs a plan below `base`, an empty folder on a tmpfs.
///
/// # Errors
/// The first violation.
pub async fn run(
    plan: &Plan,
    cluster: &plan::Cluster,
    founding: &Founding,
    base: &Path,
    stats: &mut RunStats,
) -> Result<(), Violation> {
    if cluster.nodes < 2 {
        return Err(Violation::new("harness", "plan", "one node founds no cluster"));
    }
    let host = |number: u64| {
        let config = MachineConfig {
            number,
            ip: Some(IpAddr::V4(Ipv4Addr::new(10, 0, 0, u8::try_from(number).expect("a cluster has few nodes")))),
            base: base.join(format!("n{number}")),
            seed: plan.seed,
            knobs: plan.knobs,
            monitor: None,
        };
        let start = Duration::from_millis(founding.starts_ms.get(number as usize - 1).copied().unwrap_or(0));
        Host { machine: Machine::new(&Handle::current(), config), state: State::Down(start), downtime: Duration::ZERO }
    };
    let hosts: Vec<Host> = (1..=cluster.nodes).map(host).collect();
    let network = Network::new(hosts.iter().map(|host| host.machine.id()).collect(), plan.seed);
    network.set_messages(cluster.messages);
    let token = Token::generate(&Runtime::seeded(plan.seed));
    let misconfigured = founding.misconfigured;
    let mut run = Run { hosts, token, misconfigured, network, partitions: Vec::new(), ledger: Ledger::default() };
    let result = run.run(&founding.faults).await;
    for host in &mut run.hosts {
        host.machine.crash(None);
        stats.power_cuts += host.machine.stats.power_cuts;
        stats.changes += host.machine.stats.changes;
    }
    (stats.partitions, stats.messages) = (run.network.split, run.network.faulted());
    result
}

fn now() -> Duration {
    Duration::from_micros(trace::micros())
}

impl Run {
    async fn run(&mut self, faults: &[FoundingFault]) -> Result<(), Violation> {
        timeline::stage("founding");
        for fault in faults {
            if self.reach(fault.after, STAGE_TIME_MAX).await? && fault.after == Stage::Complete {
                self.declare().await;
            }
            self.pass(Duration::from_millis(fault.wait_ms)).await?;
            self.inject(fault);
        }
        while !self.partitions.is_empty() {
            self.pass(POLL_INTERVAL).await?;
        }
        timeline::stage("healed");
        self.heal();
        if !self.reach(Stage::Complete, COMPLETION_TIME_MAX).await? {
            self.start_over().await?;
        }
        self.audit().await
    }

    fn inject(&mut self, fault: &FoundingFault) {
        let Some(index) = self.hosts.iter().position(|host| host.machine.number() == fault.node) else { return };
        trace::event("nemesis", &format!("{fault:?}"), &[]);
        let downtime = Duration::from_millis(fault.down_ms);
        match fault.kind {
            FaultKind::LoseVolume => self.lose_volume(index, downtime),
            FaultKind::PowerCut(after_changes) => {
                self.hosts[index].downtime = downtime;
                if let Some(drive) = self.hosts[index].machine.drive() {
                    drive.cut_after(after_changes);
                }
            }
        }
        if fault.isolated_ms > 0 {
            let others = (0..self.hosts.len()).filter(|other| *other != index);
            let partition = self.network.split(others.flat_map(|other| [(index, other), (other, index)]).collect());
            self.partitions.push((now() + Duration::from_millis(fault.isolated_ms), partition));
        }
    }

    fn lose_volume(&mut self, index: usize, downtime: Duration) {
        if let Some(Identity { epoch, .. }) = self.hosts[index].identity() {
            let holders = self.identities().len();
            // A cluster that has lost all its volumes leaves no trace. But a single loss must never be enough for that.
            if holders == 1 && self.ledger.served.is_some() && self.ledger.damaged == Some(epoch) {
                return;
            }
            if holders < self.hosts.len() {
                sometimes("a node loses its volume while others have yet to join");
            }
            self.ledger.may_lack_quorum |= self.hosts.len() < 3 || !self.has_reached(Stage::Complete);
            self.ledger.damaged = Some(epoch);
        }
        self.hosts[index].wipe(downtime);
    }

    fn heal(&mut self) {
        self.network.heal();
        let misconfigured = std::mem::take(&mut self.misconfigured);
        for host in &mut self.hosts {
            if host.machine.number() == misconfigured || matches!(host.state, State::Down(_)) {
                host.machine.crash(None);
                host.state = State::Down(now());
            } else if let Some(drive) = host.machine.drive() {
                drive.cancel_cut();
            }
        }
    }

    /// Deletes all volumes, as an operator would, if the cluster is stuck and cannot repair itself.
    async fn start_over(&mut self) -> Result<(), Violation> {
        if self.ledger.may_lack_quorum && !self.identities().is_empty() {
            sometimes("new nodes wait for a cluster that has lost its quorum");
            self.hosts.iter_mut().for_each(|host| host.wipe(Duration::ZERO));
            self.ledger = Ledger::default();
            if self.reach(Stage::Complete, COMPLETION_TIME_MAX).await? {
                return Ok(());
            }
        }
        let statuses: Vec<_> =
            self.hosts.iter().map(|host| host.machine.status().map(|status| status.voters)).collect();
        let detail = format!("not all nodes serve and vote; volumes: {:?}, voters: {statuses:?}", self.identities());
        Err(Violation::new("liveness", "not-founded", detail))
    }

    async fn declare(&mut self) {
        if let State::Up(handle) = &self.hosts[0].state {
            self.ledger.is_declared |= handle.declare().await == Some(Ok(()));
        }
    }

    /// Checks that every node has the previously acknowledged write, or else accepts one now.
    async fn audit(&mut self) -> Result<(), Violation> {
        if !self.ledger.is_declared {
            self.declare().await;
        }
        for host in &self.hosts {
            let State::Up(handle) = &host.state else { unreachable!("the cluster is complete") };
            match handle.schema().await {
                Some(Ok(sdl)) if !sdl.is_empty() => {}
                other => {
                    return Err(Violation::new("durability", "lost", format!("{}: {other:?}", host.machine.name())));
                }
            }
        }
        Ok(())
    }

    /// False if the cluster does not reach the stage in time.
    async fn reach(&mut self, stage: Stage, time_max: Duration) -> Result<bool, Violation> {
        let deadline = now() + time_max;
        while !self.has_reached(stage) && now() < deadline {
            self.pass(POLL_INTERVAL).await?;
        }
        Ok(self.has_reached(stage))
    }

    fn has_reached(&self, stage: Stage) -> bool {
        let mut nodes: Vec<u64> = self.identities().iter().map(|identity| identity.node).collect();
        nodes.sort_unstable();
        let is_complete = |host: &Host| {
            matches!(&host.state, State::Up(handle) if !handle.is_off())
                && host.machine.status().is_some_and(|status| status.voters == nodes && status.leader.is_some())
        };
        match stage {
            Stage::Any => true,
            Stage::Founded => !nodes.is_empty(),
            Stage::Joined => nodes.len() > 1,
            Stage::Complete => self.hosts.iter().all(is_complete),
        }
    }

    /// Supervises and checks the machines for some time.
    async fn pass(&mut self, time: Duration) -> Result<(), Violation> {
        let until = now() + time;
        while now() < until {
            sleep(POLL_INTERVAL.min(time)).await;
            for (_, partition) in self.partitions.extract_if(.., |(end, _)| *end <= now()) {
                self.network.end_partition(partition);
            }
            for index in 0..self.hosts.len() {
                self.supervise(index)?;
            }
            self.check()?;
        }
        Ok(())
    }

    fn supervise(&mut self, index: usize) -> Result<(), Violation> {
        if matches!(self.hosts[index].state, State::Down(until) if until <= now()) {
            let mut seeds: Vec<String> = self.hosts.iter().map(|host| host.machine.address()).collect();
            let host = &mut self.hosts[index];
            if host.machine.number() == self.misconfigured {
                seeds.rotate_left(index);
            }
            let start = Start::Listed { address: host.machine.address(), token: self.token.clone(), seeds };
            host.state = State::Opening(host.machine.start(start, None)?);
        }
        let host = &mut self.hosts[index];
        if host.machine.drive().is_some_and(|drive| drive.is_cut()) {
            let policy = host.machine.draw_policy();
            host.machine.crash(Some(policy));
            host.state = State::Down(now() + host.downtime);
        }
        if let State::Opening(pending) = &mut host.state
            && let StartOutcome::Open(handle) = pending.poll()?
        {
            trace::event(&host.machine.name(), "serves", &[]);
            host.state = State::Up(handle);
            self.ledger.served = self.ledger.served.or(host.identity().map(|identity| identity.epoch));
        }
        match host.machine.status().and_then(|status| status.stopped) {
            Some(reason) => Err(Violation::new("liveness", "stopped", format!("{}: {reason}", host.machine.name()))),
            None => Ok(()),
        }
    }

    fn check(&mut self) -> Result<(), Violation> {
        let identities = self.identities();
        let Some(first) = identities.first() else { return Ok(()) };
        let violation = |class, what| Err(Violation::new("recovery", class, format!("{what}: {identities:?}")));
        if identities.iter().any(|other| other.epoch != first.epoch) {
            return violation("second-cluster", "the volumes hold nodes of two clusters");
        }
        if self.ledger.served.is_some_and(|served| served != first.epoch) {
            return violation("second-cluster", "an empty cluster took the place of one that had served");
        }
        if (1..identities.len()).any(|at| identities[..at].iter().any(|other| other.node == identities[at].node)) {
            return violation("duplicate-node", "two volumes hold the same node");
        }
        if self.ledger.founded.replace(first.epoch).is_some_and(|before| before != first.epoch) {
            sometimes("a cluster that never served is founded again");
        }
        Ok(())
    }

    fn identities(&self) -> Vec<Identity> {
        self.hosts.iter().filter_map(Host::identity).collect()
    }
}

impl Host {
    fn identity(&self) -> Option<Identity> {
        let text = String::from_utf8(self.machine.root_file("identity")).ok()?;
        let number = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.parse().ok());
        Some(Identity { node: number("node ")?, epoch: number("epoch ").unwrap_or(0) })
    }

    fn wipe(&mut self, downtime: Duration) {
        self.machine.crash(None);
        self.machine.put(Disk::default());
        self.state = State::Down(now() + downtime);
    }
}
