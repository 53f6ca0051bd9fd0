//! Groups of several nodes over real logs: nothing in this crate may assume that a node is alone.

mod batches;
mod disks;
mod distance;
mod feeds;
mod removal;
mod rounds;

use super::snapshot::SnapshotMeta;
use super::*;
use crate::Role;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::mpsc;
use tempfile::TempDir;
use vivarium_storage::engine::{Apply, Position};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::wal::{GroupId, Record};
use vivarium_storage::{Store, StoreOptions, Version, Wal, WalOptions};

const GROUP: GroupId = GroupId(1);

struct Node {
    group: Group,
    wal: Wal,
    store: Store,
    persisted: (mpsc::Sender<u64>, mpsc::Receiver<u64>),
    /// Applying is paused.
    lags: bool,
    /// Writes whose completion is outstanding.
    unsynced: usize,
    committed: Vec<Committed>,
    reads: Vec<(u64, u64)>,
}

struct Cluster {
    dir: TempDir,
    nodes: BTreeMap<u64, Node>,
    messages: VecDeque<Message>,
    /// How many messages were delivered.
    delivered: usize,
    /// Sees each message before its delivery, may change it, and returns false to drop it.
    tap: Box<dyn FnMut(&mut ::raft::eraftpb::Message) -> bool>,
    cut_off: BTreeSet<u64>,
    /// Nodes with stalled disks.
    stalled: BTreeSet<u64>,
    /// Nodes that detected divergence. They are isolated from then on.
    divergences: Vec<(u64, Divergence)>,
}

fn open(dir: &TempDir, node: u64, voters: &[u64]) -> Node {
    open_with(dir, node, voters, None)
}

fn open_with(dir: &TempDir, node: u64, voters: &[u64], configuration: Option<Vec<u8>>) -> Node {
    let options = WalOptions { segment_bytes: 1 << 20, queue_bytes_max: 1 << 20, ..WalOptions::default() };
    let wal = Wal::open(&dir.path().join(node.to_string()), options, &Runtime::seeded(node)).unwrap();
    let options = GroupOptions {
        id: GROUP,
        node,
        seed: 7,
        incarnation: 7,
        uncommitted_bytes_max: 1 << 20,
        initial_voters: voters.to_vec(),
        configuration,
    };
    let store = Store::open(&dir.path().join(format!("store-{node}")), StoreOptions::default()).unwrap();
    let group = Group::open(wal.clone(), store.clone(), &wal.recovered(GROUP), options).unwrap();
    Node {
        group,
        wal,
        store,
        persisted: mpsc::channel(),
        lags: false,
        unsynced: 0,
        committed: Vec::new(),
        reads: Vec::new(),
    }
}

impl Node {
    /// Handles one `Ready` without waiting for the disk. Returns the sendable messages and the number of the write.
    fn perform(&mut self) -> Option<(Vec<Message>, Option<u64>)> {
        let ready = self.group.ready().unwrap()?;
        let is_idle = ready.is_idle();
        let written = (!ready.records.is_empty()).then_some(ready.number);
        if let Some(number) = written {
            self.unsynced += 1;
            let persisted = self.persisted.0.clone();
            self.wal.append(
                GROUP,
                ready.records,
                Box::new(move |written| {
                    written.unwrap();
                    persisted.send(number).unwrap();
                }),
            );
        }
        self.group.advance().unwrap();
        if let Some(last) = ready.committed.last().filter(|_| !self.lags) {
            let index = last.index;
            let position = Position { index, term: last.term, version: Version(index) };
            self.store.apply(&[Apply { position, mutations: &[] }]).unwrap();
            self.committed.extend(ready.committed);
            self.group.step(GroupInput::Applied(index)).unwrap();
        }
        self.reads.extend(ready.reads);
        (!is_idle).then_some((ready.messages, written))
    }

    /// Waits for all writes, and returns the messages that they release.
    fn sync(&mut self) -> Vec<Message> {
        let mut requires_sync = Vec::new();
        while self.unsynced > 0 {
            let number = self.persisted.1.recv().unwrap();
            self.unsynced -= 1;
            requires_sync.extend(self.group.step(GroupInput::Persisted(number)).unwrap());
        }
        requires_sync
    }

    fn commands(&self) -> Vec<&[u8]> {
        let commands = self.committed.iter().filter_map(|entry| match &entry.payload {
            Payload::Command(bytes) => Some(&bytes[..]),
            Payload::Nothing | Payload::Configuration(_) => None,
        });
        commands.collect()
    }
}

impl Cluster {
    fn new(size: u64) -> Cluster {
        let dir = TempDir::new().unwrap();
        let voters: Vec<u64> = (1..=size).collect();
        let nodes = voters.iter().map(|id| (*id, open(&dir, *id, &voters))).collect();
        Cluster {
            dir,
            nodes,
            messages: VecDeque::new(),
            delivered: 0,
            tap: Box::new(|_| true),
            cut_off: BTreeSet::new(),
            stalled: BTreeSet::new(),
            divergences: Vec::new(),
        }
    }

    fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    /// Runs until quiescent, without ticking.
    fn settle(&mut self) {
        loop {
            let mut idle = true;
            for (id, node) in &mut self.nodes {
                let syncs = !self.stalled.contains(id);
                while let Some(mut messages) = node.perform().map(|(messages, _)| messages) {
                    idle = false;
                    if syncs {
                        messages.extend(node.sync());
                    }
                    if !self.cut_off.contains(id) {
                        self.messages.extend(messages);
                    }
                }
            }
            while let Some(mut message) = self.messages.pop_front() {
                idle = false;
                let to = message.to();
                if self.cut_off.contains(&to) || !(self.tap)(&mut message.0) {
                    continue;
                }
                self.delivered += 1;
                match self.node(to).group.divergence(&message) {
                    None => drop(self.node(to).group.step(GroupInput::Message(message)).unwrap()),
                    Some(divergence) => {
                        self.divergences.push((to, divergence));
                        self.cut_off.insert(to);
                    }
                }
            }
            if idle {
                return;
            }
        }
    }

    /// Ticks until a node that is not isolated leads.
    fn elect(&mut self) -> u64 {
        for _ in 0..1000 {
            let reachable = |(id, node): (&u64, &Node)| {
                (!self.cut_off.contains(id) && node.group.role() == Role::Leader).then_some(*id)
            };
            if let Some(leader) = self.nodes.iter().find_map(reachable) {
                return leader;
            }
            self.tick();
        }
        panic!("no leader was elected");
    }

    fn tick(&mut self) {
        for node in self.nodes.values_mut() {
            node.group.step(GroupInput::Tick).unwrap();
        }
        self.settle();
    }
}

#[test]
fn three_nodes_elect_a_leader_and_apply_the_same() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let first = cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    let second = cluster.node(leader).group.propose(vec![1, 11]).unwrap().unwrap();
    assert_eq!(second.index, first.index + 1);
    cluster.settle();
    for node in cluster.nodes.values() {
        assert_eq!(node.commands(), [&[1, 10], &[1, 11]]);
        assert!(node.committed.windows(2).all(|pair| pair[1].index == pair[0].index + 1));
        assert_eq!(node.group.leader(), Some(leader));
        assert_eq!(node.group.voters(), [1, 2, 3]);
        assert!(!node.group.is_sole_voter());
    }
}

#[test]
fn proposals_that_arrive_together_cost_the_messages_of_one() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let delivered = [1, 20].map(|proposals| {
        cluster.delivered = 0;
        for number in 0..proposals {
            cluster.node(leader).group.propose(vec![1, number]).unwrap().unwrap();
        }
        cluster.settle();
        cluster.delivered
    });
    assert_eq!(delivered, [8, 8], "for each follower: the entries, the commit index, and an answer to each");
    assert!(cluster.nodes.values().all(|node| node.commands().len() == 21));
}

#[test]
fn a_follower_neither_proposes_nor_forwards() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let follower = if leader == 1 { 2 } else { 1 };
    assert_eq!(cluster.node(follower).group.propose(vec![1, 10]).unwrap(), None);
    cluster.settle();
    assert!(cluster.nodes.values().all(|node| node.commands().is_empty()));
}

#[test]
fn a_partitioned_leaders_entries_are_overwritten() {
    let mut cluster = Cluster::new(3);
    let old = cluster.elect();
    cluster.cut_off.insert(old);
    let lost = cluster.node(old).group.propose(vec![1, 66]).unwrap().unwrap();
    cluster.settle();
    let new = cluster.elect();
    assert_ne!(new, old);
    let kept = cluster.node(new).group.propose(vec![1, 77]).unwrap().unwrap();
    assert!(kept.term > lost.term && kept.index > lost.index);
    cluster.settle();
    cluster.cut_off.clear();
    for _ in 0..10 {
        cluster.tick();
    }
    for node in cluster.nodes.values() {
        assert_eq!(node.commands(), [&[1, 77]]);
        assert_eq!(node.wal.term(GROUP, lost.index), Some(kept.term));
    }
}

#[test]
fn a_minority_commits_nothing_and_cannot_serve_an_index() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    cluster.settle();
    cluster.cut_off.extend((1..=3).filter(|id| *id != leader));
    let node = cluster.node(leader);
    node.group.propose(vec![1, 10]).unwrap().unwrap();
    node.group.step(GroupInput::ReadIndex(1)).unwrap();
    cluster.settle();
    assert!(cluster.node(leader).commands().is_empty());
    assert!(cluster.node(leader).reads.is_empty());
}

#[test]
fn leader_and_follower_learn_an_index_that_covers_every_commit() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let place = cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    cluster.settle();
    for id in 1..=3 {
        assert!(cluster.node(id).group.can_read_index());
        cluster.node(id).group.step(GroupInput::ReadIndex(40 + id)).unwrap();
        cluster.settle();
        assert_eq!(cluster.node(id).reads, [(40 + id, place.index)]);
    }
}

#[test]
fn no_vote_or_acknowledgement_is_sent_before_it_is_durable() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let follower = if leader == 1 { 2 } else { 1 };
    cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    let (appends, _) = cluster.node(leader).perform().unwrap();
    let append = appends.into_iter().find(|message| message.to() == follower).unwrap();
    let node = cluster.node(follower);
    node.group.step(GroupInput::Message(append)).unwrap();
    let (at_once, written) = node.perform().unwrap();
    assert!(at_once.is_empty(), "{at_once:?}");
    let number = node.persisted.1.recv().unwrap();
    assert_eq!(written, Some(number));
    let requires_sync = node.group.step(GroupInput::Persisted(number)).unwrap();
    assert_eq!(requires_sync.len(), 1);
}

#[test]
fn a_group_resumes_from_its_log() {
    let dir = TempDir::new().unwrap();
    let mut node = open(&dir, 1, &[1]);
    node.group.step(GroupInput::Campaign).unwrap();
    node.group.propose(vec![1, 10]).unwrap().unwrap();
    node.perform().unwrap();
    node.persisted.1.recv().unwrap();
    let (term, last) = (node.group.term(), node.group.last_index());
    node.wal.close();
    drop(node);
    let mut node = open(&dir, 1, &[1]);
    assert_eq!((node.group.term(), node.group.last_index()), (term, last));
    assert_eq!(node.group.role(), Role::Follower);
    node.group.step(GroupInput::Campaign).unwrap();
    assert_eq!((node.group.role(), node.group.term()), (Role::Leader, term + 1));
    while let Some((_, written)) = node.perform() {
        if written.is_some() {
            let number = node.persisted.1.recv().unwrap();
            node.group.step(GroupInput::Persisted(number)).unwrap();
        }
    }
    assert_eq!(node.commands(), [&[1, 10]]);
    assert_eq!(node.group.committed_index(), last + 1);
}

#[test]
fn a_broken_invariant_breaks_the_group_and_not_the_process() {
    let mut cluster = Cluster::new(1);
    let group = &mut cluster.node(1).group;
    let failure = group.step(GroupInput::Applied(99)).unwrap_err();
    assert!(failure.to_string().contains("applied(99) is out of range"), "{failure}");
    assert_eq!(group.step(GroupInput::Tick).unwrap_err().to_string(), failure.to_string());
}

/// Three nodes with a common history, a copy of node 3 as it was then, and an entry that only nodes 1 and 3 have. Node
/// 1 leads.
fn with_an_old_copy() -> (Cluster, Node, TempDir) {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    if leader != 1 {
        cluster.node(leader).group.step(GroupInput::Transfer(1)).unwrap();
        cluster.settle();
    }
    assert_eq!(cluster.elect(), 1);
    cluster.node(1).group.propose(vec![1, 10]).unwrap().unwrap();
    cluster.tick();
    let copy = TempDir::new().unwrap();
    std::fs::create_dir(copy.path().join("3")).unwrap();
    for file in std::fs::read_dir(cluster.dir.path().join("3")).unwrap() {
        let file = file.unwrap();
        std::fs::copy(file.path(), copy.path().join("3").join(file.file_name())).unwrap();
    }
    cluster.cut_off.insert(2);
    cluster.node(1).group.propose(vec![1, 11]).unwrap().unwrap();
    for _ in 0..4 {
        cluster.tick();
    }
    assert_eq!(cluster.node(3).commands(), [&[1, 10], &[1, 11]]);
    let old = open(&copy, 3, &[1, 2, 3]);
    (cluster, old, copy)
}

#[test]
fn a_heartbeat_reveals_lost_acknowledged_entries() {
    let (mut cluster, old, _copy) = with_an_old_copy();
    let (last, acknowledged) = (old.group.last_index(), cluster.node(3).group.last_index());
    cluster.nodes.insert(3, old);
    for _ in 0..5 {
        cluster.tick();
    }
    assert_eq!(cluster.divergences, [(3, Divergence::LostEntries { last, acknowledged })]);
}

#[test]
fn a_committed_entry_is_not_overwritten_by_a_diverged_leader() {
    let (mut cluster, old, _copy) = with_an_old_copy();
    let lost = old.group.last_index() + 1;
    cluster.nodes.insert(3, old);
    cluster.cut_off = BTreeSet::from([1]);
    let leader = cluster.elect();
    cluster.node(leader).group.propose(vec![1, 12]).unwrap().unwrap();
    cluster.tick();
    cluster.cut_off.clear();
    for _ in 0..40 {
        cluster.tick();
    }
    assert_eq!(cluster.divergences, [(1, Divergence::ConflictingEntry { leader, index: lost })]);
    assert_eq!(cluster.node(1).commands(), [&[1, 10], &[1, 11]]);
}

#[test]
fn the_snapshot_notice_repeats_until_the_follower_installs_one() {
    let mut cluster = Cluster::new(3);
    let leader = cluster.elect();
    let follower = if leader == 1 { 2 } else { 1 };
    cluster.cut_off.insert(follower);
    for nth in 0..5 {
        cluster.node(leader).group.propose(vec![1, nth]).unwrap().unwrap();
    }
    cluster.settle();
    let applied = cluster.node(leader).store.position();
    cluster.node(leader).group.purged(applied.index);
    cluster.cut_off.clear();
    // The notice is repeated, since it or its response may be lost.
    for _ in 0..3 {
        let mut ticks = 0;
        let required = loop {
            cluster.tick();
            if let Some(required) = cluster.node(follower).group.take_snapshot_required() {
                break required;
            }
            ticks += 1;
            assert!(ticks < 200, "no snapshot notice arrives");
        };
        assert_eq!((required.from, required.at_least), (leader, applied.index));
        assert_eq!(required.term, cluster.node(leader).group.term());
    }
    let initial_voters = cluster.node(leader).group.initial_voters();
    let meta = SnapshotMeta { position: cluster.node(leader).store.position(), configuration: initial_voters.clone() };
    cluster.tick();
    let required = crate::raft::SnapshotRequired { from: leader, term: cluster.node(leader).group.term(), at_least: 1 };
    let stale = crate::raft::SnapshotRequired { term: required.term - 1, ..required };
    let node = cluster.node(follower);
    assert!(!node.group.offer_snapshot(stale, &meta).unwrap());
    assert!(node.group.offer_snapshot(required, &meta).unwrap());
    let ready = node.group.ready().unwrap().unwrap();
    assert!(ready.checkpoint && ready.messages.is_empty() && ready.committed.is_empty());
    let decision = Record::Checkpoint { index: applied.index, term: applied.term, payload: initial_voters };
    assert!(ready.records.contains(&decision), "{:?}", ready.records);
    let (done, durable) = mpsc::channel();
    node.wal.append(GROUP, ready.records, Box::new(move |written| done.send(written).unwrap()));
    node.group.advance().unwrap();
    durable.recv().unwrap().unwrap();
    let requires_sync = node.group.step(GroupInput::Persisted(ready.number)).unwrap();
    assert_eq!((node.group.first_index(), node.group.committed_index()), (applied.index, applied.index));
    assert!(!node.group.offer_snapshot(required, &meta).unwrap(), "it has it already");
    // After the response, the leader replicates the following entries.
    cluster.messages.extend(requires_sync);
    cluster.node(leader).group.propose(vec![1, 77]).unwrap().unwrap();
    cluster.settle();
    assert_eq!(cluster.node(follower).commands(), [&[1, 77]]);
}
