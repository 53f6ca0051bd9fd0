//! Injects faults into real nodes, one at a time. The seed decides their order and duration.

use super::harness::cluster::{Cluster, post, until};
use super::harness::pause;
use super::harness::slow::FsyncDelay;
use super::lost_data;
use super::recorder::Recorder;
use serde_json::json;
use std::time::Duration;
use vivarium_simtests::rng::Rng;

/// A node that does not report its leader in this time is skipped: it may be paused.
const VIEW_TIME_MAX: Duration = Duration::from_millis(500);

/// An fsync of the log that lasts until the fault ends.
const STALL: FsyncDelay = FsyncDelay { log_ms: 600_000, store_ms: 0 };

/// A fault to inject.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// `kill -9`.
    KillLeader,
    KillOne,
    /// A majority at once, as when power fails.
    KillTwo,
    KillAll,
    /// SIGSTOP, and SIGCONT.
    PauseLeader,
    PauseTwo,
    /// A clean rolling restart.
    RestartEach,
    /// The leader's disk is filled, then freed.
    FillLeader,
    FillOne,
    /// All packets to and from the leader are dropped.
    IsolateLeader,
    /// The same for a follower.
    IsolateFollower,
    /// Only the leader's outgoing packets are dropped.
    DropFromLeader,
    /// Only its incoming packets are dropped.
    DropToLeader,
    /// The followers do not reach each other; the leader reaches both.
    SplitFollowers,
    /// The leader and one follower do not reach each other; the third node reaches both.
    SplitLeaderAndFollower,
    /// The fsyncs of one node's log do not return.
    StallLeader,
    StallFollower,
    /// Every fsync of every node's log is slower than the network.
    SlowLogs,
    /// The store's fsyncs are slow, and the store holds its locks meanwhile.
    SlowStore,
    /// Clients open as many idle connections as the node may have files.
    IdleConnections,
    /// A node restarts without its store.
    WipeStore,
    /// A node restarts without its log, its store, and the marker file that records them.
    WipeLog,
    /// A follower restarts from an older copy of its folder.
    RestoreOlderCopy,
    /// A node is started on an empty mount point.
    Unmount,
}

/// Process faults.
pub const PROCESSES: [Fault; 7] = [
    Fault::KillLeader,
    Fault::KillOne,
    Fault::KillTwo,
    Fault::KillAll,
    Fault::PauseLeader,
    Fault::PauseTwo,
    Fault::RestartEach,
];
/// Disk and process faults: a node with a full disk must be restarted.
pub const DISKS_AND_PROCESSES: [Fault; 9] = {
    let [one, two, three, four, five, six, seven] = PROCESSES;
    [one, two, three, four, five, six, seven, Fault::FillLeader, Fault::FillOne]
};
/// Network faults.
pub const NETWORKS: [Fault; 6] = [
    Fault::IsolateLeader,
    Fault::IsolateFollower,
    Fault::DropFromLeader,
    Fault::DropToLeader,
    Fault::SplitFollowers,
    Fault::SplitLeaderAndFollower,
];

/// Faults of a machine's resources. None of them may stop a node.
pub const RESOURCES: [Fault; 5] =
    [Fault::StallLeader, Fault::StallFollower, Fault::SlowLogs, Fault::SlowStore, Fault::IdleConnections];
/// Faults of one data folder at a time.
pub const FOLDERS: [Fault; 4] = [Fault::WipeStore, Fault::WipeLog, Fault::RestoreOlderCopy, Fault::Unmount];

/// Injects each fault once, in an order that the seed decides.
pub fn inject(cluster: &Cluster, recorder: &Recorder, faults: &[Fault], rng: &mut Rng) {
    let mut left = faults.to_vec();
    while !left.is_empty() {
        let fault = left.swap_remove(rng.below(left.len() as u64) as usize);
        pause(Duration::from_millis(rng.between(100, 600)));
        let leader = until("one leads", || leader(cluster));
        recorder.note(&format!("{fault:?}; node {leader} leads"));
        let injector = Injector { cluster, recorder, leader };
        injector.inject(fault, rng);
    }
}

/// The first machine whose node believes that it is the leader.
fn leader(cluster: &Cluster) -> Option<usize> {
    cluster.members().into_iter().find_map(|node| {
        let body = json!({ "query": "{ cluster { node leader } }" });
        let reply = post(&cluster.endpoint(node)?, "/admin/graphql", &[], &body, VIEW_TIME_MAX).ok()?;
        // A process that is killed may leave half a response.
        let response: serde_json::Value = serde_json::from_slice(&reply.body).ok()?;
        let view = &response["data"]["cluster"];
        (view["leader"].as_str()? == view["node"]).then_some(node)
    })
}

struct Injector<'a> {
    cluster: &'a Cluster,
    recorder: &'a Recorder,
    leader: usize,
}

impl Injector<'_> {
    fn inject(&self, fault: Fault, rng: &mut Rng) {
        // Often longer than an election takes.
        let duration = Duration::from_millis(rng.between(300, 1800));
        let all = self.cluster.members();
        let any = all[rng.between(1, all.len() as u64) as usize - 1];
        let others: Vec<usize> = all.iter().copied().filter(|node| *node != self.leader).collect();
        let other = *rng.pick(&others);
        match fault {
            Fault::KillLeader => self.kill(&[self.leader], duration),
            Fault::KillOne => self.kill(&[any], duration),
            Fault::KillTwo => self.kill(&[self.leader, other], duration),
            Fault::KillAll => self.kill(&all, duration),
            Fault::PauseLeader => self.pause(&[self.leader], duration),
            Fault::PauseTwo => self.pause(&[any, if any == other { self.leader } else { other }], duration),
            Fault::RestartEach => self.restart(&all),
            Fault::FillLeader => self.fill(self.leader, duration),
            Fault::FillOne => self.fill(any, duration),
            Fault::IsolateLeader => self.cut(&both_ways(&[self.leader], &others), duration),
            Fault::IsolateFollower => {
                let rest: Vec<usize> = all.into_iter().filter(|node| *node != other).collect();
                self.cut(&both_ways(&[other], &rest), duration);
            }
            Fault::DropFromLeader => self.cut(&one_way(&[self.leader], &others), duration),
            Fault::DropToLeader => self.cut(&one_way(&others, &[self.leader]), duration),
            Fault::SplitFollowers => self.cut(&both_ways(&others[..1], &others[1..]), duration),
            Fault::SplitLeaderAndFollower => self.cut(&both_ways(&[self.leader], &[other]), duration),
            Fault::StallLeader => self.slow_down(&[self.leader], STALL, duration),
            Fault::StallFollower => self.slow_down(&[other], STALL, 2 * duration),
            Fault::SlowLogs => self.slow_down(&all, FsyncDelay { log_ms: 100, store_ms: 0 }, 2 * duration),
            Fault::SlowStore => self.slow_down(&[any], FsyncDelay { log_ms: 0, store_ms: 400 }, 2 * duration),
            Fault::IdleConnections => self.hold_connections(any, duration),
            Fault::WipeStore => lost_data::wipe_store(self.cluster, self.recorder, any),
            Fault::WipeLog => lost_data::wipe_log(self.cluster, self.recorder, any),
            Fault::RestoreOlderCopy => lost_data::restore_older_copy(self.cluster, self.recorder, other),
            Fault::Unmount => lost_data::unmount(self.cluster, self.recorder, any),
        }
    }

    fn slow_down(&self, nodes: &[usize], delay: FsyncDelay, duration: Duration) {
        for node in nodes {
            self.cluster.delay_fsync(*node, delay);
        }
        pause(duration);
        for node in nodes {
            self.cluster.delay_fsync(*node, FsyncDelay::default());
        }
        self.recorder.note(&format!("the disks of {nodes:?} are fast again"));
    }

    fn hold_connections(&self, node: usize, duration: Duration) {
        let endpoint = until("the node runs", || self.cluster.endpoint(node));
        let files = self.cluster.deployment.files_max.expect("the nodes have a limit of open files");
        // Connecting fails when the listener's backlog is full, or another fault has killed the node.
        let idle: Vec<_> = (0..files).map_while(|_| endpoint.connect_within(duration).ok()).collect();
        pause(duration);
        self.recorder.note(&format!("{} idle connections to {node} close", idle.len()));
    }

    fn kill(&self, nodes: &[usize], duration: Duration) {
        let servers: Vec<_> = nodes.iter().map(|node| self.cluster.take(*node)).collect();
        for (node, server) in nodes.iter().zip(servers) {
            self.recorder.kill(*node, server);
        }
        pause(duration);
        for node in nodes {
            self.cluster.serve(*node);
        }
        self.recorder.note(&format!("{nodes:?} run again"));
    }

    fn pause(&self, nodes: &[usize], duration: Duration) {
        for node in nodes {
            self.cluster.pause(*node);
        }
        pause(duration);
        for node in nodes {
            self.cluster.resume(*node);
        }
        self.recorder.note(&format!("{nodes:?} woke"));
    }

    fn restart(&self, nodes: &[usize]) {
        for node in nodes {
            let (status, message) = self.cluster.take(*node).stop();
            assert!(status.success(), "node {node}: {status}: {message}");
            self.recorder.check_log(*node, &message);
            self.cluster.serve(*node);
            self.cluster.ready(*node);
        }
        self.recorder.note("all have been restarted");
    }

    fn fill(&self, node: usize, duration: Duration) {
        let disk = &self.cluster.deployment.disks[node - 1];
        disk.fill();
        pause(duration);
        disk.empty();
        // A node that had nothing to write meanwhile keeps running.
        let ended = until("it ends or goes on", || {
            let ended = self.cluster.has_ended(node);
            (ended || self.cluster.is_ready(node)).then_some(ended)
        });
        if ended {
            let (status, message) = self.cluster.take(node).end();
            assert_eq!(status.code(), Some(7), "node {node}: {message}");
            assert!(message.contains("No space left"), "node {node}: {message}");
            self.recorder.check_log(node, &message);
            self.cluster.serve(node);
        }
        self.recorder.note(&format!("there is room on {node} again; it had ended: {ended}"));
    }

    fn cut(&self, links: &[(usize, usize)], duration: Duration) {
        let network = self.cluster.deployment.network.as_ref().expect("only nodes of a network are cut off");
        for (from, to) in links {
            network.cut(*from, *to);
        }
        pause(duration);
        network.heal();
        self.recorder.note("the network is whole");
    }
}

fn one_way(from: &[usize], to: &[usize]) -> Vec<(usize, usize)> {
    from.iter().flat_map(|from| to.iter().map(|to| (*from, *to))).collect()
}

fn both_ways(some: &[usize], others: &[usize]) -> Vec<(usize, usize)> {
    [one_way(some, others), one_way(others, some)].concat()
}
