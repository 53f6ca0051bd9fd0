//! A disk slower than the network must neither fail nor silence a node.

use super::*;

/// Keeps a log from writing until it is dropped.
struct Stall(#[expect(dead_code, reason = "dropping it ends the stall")] mpsc::Sender<()>);

impl Cluster {
    /// Stalls the disk of a node.
    fn stall(&mut self, id: u64) -> Stall {
        let (stall, end) = mpsc::channel();
        let (began, begun) = mpsc::channel();
        let done = Box::new(move |_| {
            began.send(()).unwrap();
            let _ = end.recv();
        });
        self.node(id).wal.append(GROUP, Vec::new(), done);
        begun.recv().unwrap();
        self.stalled.insert(id);
        Stall(stall)
    }

    /// Resumes the stalled disks and the nodes waiting on them.
    fn resume(&mut self, stalls: Vec<Stall>) {
        drop(stalls);
        self.stalled.clear();
        for node in self.nodes.values_mut() {
            self.messages.extend(node.sync());
        }
    }

    fn others(&mut self) -> (u64, Vec<u64>) {
        let leader = self.elect();
        self.settle();
        (leader, (1..=3).filter(|id| *id != leader).collect())
    }
}

#[test]
fn a_follower_takes_what_its_log_has_room_for_and_the_rest_later() {
    let mut cluster = Cluster::new(3);
    let (leader, followers) = cluster.others();
    let stall = cluster.stall(followers[0]);
    for nth in 0..40 {
        let written = cluster.node(leader).group.propose([&[1, nth][..], &[7; 100_000]].concat()).unwrap();
        assert!(written.is_some(), "the others go on without it");
        cluster.tick();
    }
    let backlog = cluster.node(followers[0]).wal.backlog();
    assert!(backlog.bytes > backlog.bytes_max / 2, "it takes what it can: {backlog:?}");
    assert!(backlog.bytes <= backlog.bytes_max + backlog.bytes_max / 8, "{backlog:?}");
    cluster.resume(vec![stall]);
    for _ in 0..100 {
        cluster.tick();
    }
    for node in cluster.nodes.values() {
        let commands = node.commands();
        assert_eq!(commands.iter().map(|command| command[1]).collect::<Vec<_>>(), (0..40).collect::<Vec<_>>());
    }
}

#[test]
fn a_leader_proposes_no_more_than_its_log_has_room_for() {
    let mut cluster = Cluster::new(3);
    let (leader, _) = cluster.others();
    let stall = cluster.stall(leader);
    let node = cluster.node(leader);
    let proposed =
        (0..40).filter(|nth| node.group.propose([&[1, *nth][..], &[7; 100_000]].concat()).unwrap().is_some());
    assert!((5..=10).contains(&proposed.count()));
    cluster.resume(vec![stall]);
    cluster.settle();
    assert!(cluster.node(leader).group.propose(vec![1, 77]).unwrap().is_some());
}

#[test]
fn a_leader_keeps_its_role_while_all_follower_disks_stall() {
    let mut cluster = Cluster::new(3);
    let (leader, followers) = cluster.others();
    let term = cluster.node(leader).group.term();
    let stalls = followers.iter().map(|id| cluster.stall(*id)).collect();
    cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    for _ in 0..100 {
        cluster.tick();
    }
    let node = cluster.node(leader);
    assert_eq!((node.group.role(), node.group.term()), (Role::Leader, term));
    assert!(node.commands().is_empty(), "nothing counts that is on one disk only");
    assert!(node.group.followers().iter().all(|follower| follower.active));
    cluster.resume(stalls);
    cluster.tick();
    assert!(cluster.nodes.values().all(|node| node.commands() == [&[1, 10]]));
}

#[test]
fn an_election_waits_until_what_is_committed_is_applied() {
    let mut cluster = Cluster::new(3);
    let (leader, followers) = cluster.others();
    followers.iter().for_each(|id| cluster.node(*id).lags = true);
    let last = cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap().index;
    cluster.tick();
    cluster.tick();
    assert!(followers.iter().all(|id| cluster.nodes[id].group.committed_index() == last));
    cluster.cut_off.insert(leader);
    for _ in 0..100 {
        cluster.tick();
    }
    assert!(followers.iter().all(|id| cluster.nodes[id].group.role() == Role::Follower));
    cluster.node(followers[0]).group.step(GroupInput::Applied(last)).unwrap();
    cluster.tick();
    assert_eq!(cluster.elect(), followers[0], "it need not wait once more, and the other one votes for it");
}

#[test]
fn a_leadership_transfer_succeeds_despite_unapplied_entries() {
    let mut cluster = Cluster::new(3);
    let (leader, followers) = cluster.others();
    cluster.node(followers[0]).lags = true;
    for nth in 0..20 {
        cluster.node(leader).group.propose([&[1, nth][..], &[7; 100_000]].concat()).unwrap().unwrap();
        cluster.tick();
    }
    cluster.node(leader).group.step(GroupInput::Transfer(followers[0])).unwrap();
    cluster.settle();
    assert_eq!(cluster.elect(), followers[0]);
}

#[test]
fn a_follower_with_apply_paused_still_responds_and_appends() {
    let mut cluster = Cluster::new(3);
    let (leader, followers) = cluster.others();
    cluster.node(followers[0]).group.pause_apply(true);
    cluster.cut_off.insert(followers[1]);
    for nth in 0..40 {
        cluster.node(leader).group.propose(vec![1, nth]).unwrap().unwrap();
        cluster.tick();
    }
    assert_eq!(cluster.node(leader).commands().len(), 40, "the two of them are a majority");
    let node = cluster.node(followers[0]);
    assert!(node.commands().is_empty());
    node.group.pause_apply(false);
    cluster.settle();
    assert_eq!(cluster.node(followers[0]).commands().len(), 40);
}

#[test]
fn a_sole_voter_sends_nothing_to_its_learner_before_its_term_is_durable() {
    let dir = TempDir::new().unwrap();
    let mut node = open(&dir, 1, &[1]);
    let mut learner = raft::eraftpb::ConfChange { node_id: 2, ..Default::default() };
    learner.set_change_type(raft::eraftpb::ConfChangeType::AddLearnerNode);
    node.group.raw.apply_conf_change(&learner).unwrap();
    node.group.step(GroupInput::Campaign).unwrap();
    assert_eq!(node.group.role(), Role::Leader);
    let beat = |node: &mut Node| {
        node.group.raw.ping();
        node.perform().map_or(0, |(messages, _)| messages.len())
    };
    node.group.propose(vec![1, 10]).unwrap().unwrap();
    assert_eq!((beat(&mut node), beat(&mut node)), (0, 0));
    let released = node.sync();
    assert!(released.iter().any(|message| message.to() == 2 && !message.0.entries.is_empty()), "{released:?}");
    node.group.propose(vec![1, 11]).unwrap().unwrap();
    assert!(beat(&mut node) > 0, "later messages do not wait for the disk");
    node.sync();
}

#[test]
fn a_removal_is_applied_only_once_its_commit_would_survive_a_crash() {
    let mut cluster = Cluster::new(2);
    let leader = cluster.elect();
    cluster.settle();
    let node = cluster.node(leader);
    let removal = node.group.propose_change(MembershipChange::Remove(3 - leader)).unwrap().unwrap();
    let after = node.group.propose(vec![1, 10]).unwrap().unwrap();
    let (appends, _) = node.perform().unwrap();
    node.sync();
    let stall = cluster.stall(leader);
    cluster.messages.extend(appends);
    cluster.settle();
    let applied = |cluster: &mut Cluster| cluster.node(leader).committed.last().unwrap().index;
    assert_eq!((cluster.node(leader).group.committed_index(), applied(&mut cluster)), (after.index, removal.index - 1));
    assert!(cluster.node(3 - leader).group.committed_index() < removal.index, "the removed voter must not know yet");
    cluster.resume(vec![stall]);
    cluster.settle();
    assert_eq!(applied(&mut cluster), after.index);
    assert_eq!(cluster.node(3 - leader).group.committed_index(), after.index);
}
