//! Learners that get the log from other followers, and what that saves the leader.

use super::super::feed::PAGE;
use super::*;
use ::raft::eraftpb::ConfState;
use protobuf::Message as _;

/// Node 1 leads, nodes 2 and 3 vote too, and the others have been learners for long enough to be fed.
fn fed(size: u64) -> Cluster {
    let mut cluster = Cluster::new(0);
    let configuration = ConfState::from((1..=3, 4..=size)).write_to_bytes().unwrap();
    cluster.nodes = (1..=size).map(|id| (id, open_with(&cluster.dir, id, &[], Some(configuration.clone())))).collect();
    cluster.node(1).group.step(GroupInput::Campaign).unwrap();
    cluster.settle();
    ticks(&mut cluster, 24);
    cluster
}

/// Four nodes have a feed because node 3 is in another region: node 2 is the source of node 4.
fn ticks(cluster: &mut Cluster, count: usize) {
    let size = cluster.nodes.len() as u64;
    let peer = |node| (node, FeedPeer { region: if (node, size) == (3, 4) { "far" } else { "" }, distance_ticks: 0 });
    for _ in 0..count {
        for (id, node) in &mut cluster.nodes {
            node.group.assign_feeds(&(1..=size).filter(|node| node != id).map(peer).collect()).unwrap();
            if let Some(index) = node.group.tick_purges() {
                node.group.purged(index);
            }
        }
        cluster.tick();
    }
}

fn propose(cluster: &mut Cluster, leader: u64, command: u8) {
    cluster.node(leader).group.propose(vec![1, command]).unwrap().unwrap();
    cluster.settle();
}

fn transfer(cluster: &mut Cluster, from: u64, to: u64) {
    cluster.node(from).group.step(GroupInput::Transfer(to)).unwrap();
    cluster.settle();
    assert_eq!(cluster.node(to).group.role(), Role::Leader);
}

fn source(cluster: &Cluster, node: u64) -> Option<u64> {
    cluster.nodes[&node].group.feed_status().source
}

/// The messages and the bytes that the leader sends during `act`, and the most bytes that another node sends.
fn count(cluster: &mut Cluster, act: impl FnOnce(&mut Cluster)) -> (u32, u32, u32) {
    let (sender, sizes) = mpsc::channel();
    cluster.tap = Box::new(move |message| sender.send((message.from, message.compute_size())).is_ok());
    act(cluster);
    let mut sent = BTreeMap::<u64, (u32, u32)>::new();
    for (from, size) in sizes.try_iter() {
        let (messages, bytes) = sent.entry(from).or_default();
        (*messages, *bytes) = (*messages + 1, *bytes + size);
    }
    let (messages, bytes) = sent.remove(&1).unwrap();
    (messages, bytes, sent.values().map(|(_, bytes)| *bytes).max().unwrap())
}

#[test]
fn a_commit_costs_the_leader_of_12_or_48_nodes_as_much_as_that_of_three() {
    let counts = [3, 6, 12, 48].map(|size| {
        let mut cluster = fed(size);
        let fsyncs = |cluster: &Cluster| cluster.nodes.values().map(|node| node.wal.fsyncs()).sum::<u64>();
        let before = fsyncs(&cluster);
        let commit = count(&mut cluster, |cluster| {
            cluster.node(1).group.propose(vec![1; 400]).unwrap().unwrap();
            cluster.settle();
        });
        assert!(cluster.nodes.values().all(|node| node.commands().len() == 1), "no tick is needed");
        assert_eq!(fsyncs(&cluster) - before, size);
        let (heartbeats, ..) = count(&mut cluster, |cluster| ticks(cluster, 2));
        assert_eq!(u64::from(heartbeats), size - 1);
        let leader = &cluster.nodes[&1].group;
        assert!(leader.followers().iter().all(|follower| follower.matched == leader.last_index()));
        commit
    });
    assert_eq!(counts, [(4, 876, 24), (10, 2190, 24), (4, 876, 868), (4, 876, 1698)], "six nodes have no feeds");
}

#[test]
fn a_page_has_only_committed_entries() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| message.to != 1);
    propose(&mut cluster, 1, 10);
    assert_eq!(cluster.nodes[&4].group.last_index() + 1, cluster.nodes[&2].group.last_index());
}

#[test]
fn a_page_of_a_later_term_is_dropped() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| (message.from, message.to) != (3, 4));
    transfer(&mut cluster, 1, 3);
    let learner = &cluster.nodes[&4].group;
    assert_eq!((learner.term(), learner.last_index()), (1, 1));
}

#[test]
fn a_page_proves_nothing_about_the_leader() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| (message.from, message.to) != (1, 4));
    ticks(&mut cluster, 22);
    cluster.node(4).group.step(GroupInput::ReadIndex(1)).unwrap();
    propose(&mut cluster, 1, 10);
    let learner = &cluster.nodes[&4];
    assert_eq!(learner.commands(), [&[1, 10]]);
    assert!(learner.reads.is_empty() && !learner.group.hears_leader());
}

#[test]
fn a_learner_that_is_cut_off_with_its_leader_forgets_it() {
    let mut cluster = fed(4);
    let is_cut_off = |node| [1, 4].contains(&node);
    cluster.tap = Box::new(move |message| is_cut_off(message.from) == is_cut_off(message.to));
    ticks(&mut cluster, 42);
    assert_eq!(cluster.node(4).group.leader(), None);
    cluster.tap = Box::new(|_| true);
    let leader = cluster.elect();
    ticks(&mut cluster, 4);
    assert_eq!(cluster.node(4).group.leader(), Some(leader));
}

#[test]
fn a_page_is_acknowledged_and_followed_only_once_it_is_durable() {
    let mut cluster = fed(4);
    cluster.stalled.insert(4);
    (10..13).for_each(|command| propose(&mut cluster, 1, command));
    ticks(&mut cluster, 10);
    assert_eq!((cluster.nodes[&1].group.followers()[2].matched, cluster.nodes[&4].group.last_index()), (1, 2));
    assert_eq!(cluster.nodes[&4].group.feed_status().lag_entries, 2);
    cluster.stalled.clear();
    cluster.node(4).sync();
    ticks(&mut cluster, 4);
    assert_eq!(cluster.nodes[&1].group.followers()[2].matched, 4);
}

#[test]
fn a_lost_page_is_requested_again() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| message.msg_type != PAGE);
    propose(&mut cluster, 1, 10);
    assert!(cluster.nodes[&4].commands().is_empty());
    cluster.tap = Box::new(|_| true);
    ticks(&mut cluster, 6);
    assert_eq!((cluster.nodes[&4].commands().len(), source(&cluster, 4)), (1, Some(2)));
}

#[test]
fn the_leader_stands_in_for_a_source_that_has_purged_the_entries() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| message.msg_type != PAGE);
    propose(&mut cluster, 1, 10);
    cluster.node(2).group.purged(2);
    cluster.tap = Box::new(|_| true);
    ticks(&mut cluster, 24);
    assert_eq!((cluster.nodes[&4].commands().len(), source(&cluster, 4)), (1, None));
    ticks(&mut cluster, 202);
    assert_eq!((source(&cluster, 4), cluster.nodes[&1].group.feed_status().fallbacks), (Some(2), 1));
}

#[test]
fn a_source_and_its_leader_purge_only_after_a_stalled_feed_has_ended() {
    let mut cluster = fed(4);
    cluster.tap = Box::new(|message| message.msg_type != PAGE);
    propose(&mut cluster, 1, 10);
    assert_eq!([1, 2, 3, 4].map(|node| cluster.node(node).group.postpone_purge(2)), [true, true, false, false]);
    ticks(&mut cluster, 40);
    assert_eq!(cluster.nodes[&4].commands(), [&[1, 10]]);
    assert_eq!([1, 2].map(|node| cluster.nodes[&node].group.first_index()), [2, 2]);
    ticks(&mut cluster, 40);
    assert_eq!([1, 2].map(|node| cluster.node(node).group.postpone_purge(2)), [false, false]);
}

#[test]
fn a_promoted_learner_gets_appends() {
    let mut cluster = fed(4);
    cluster.node(1).group.propose_change(MembershipChange::Promote(4)).unwrap().unwrap();
    cluster.settle();
    for node in cluster.nodes.values_mut() {
        let Payload::Configuration(change) = node.committed.pop().unwrap().payload else { panic!("it is the last") };
        node.group.reconfigure(&change).unwrap();
    }
    cluster.cut_off.insert(3);
    propose(&mut cluster, 1, 10);
    ticks(&mut cluster, 2);
    assert_eq!(cluster.nodes[&1].commands(), [&[1, 10]], "the commit needs the new voter");
}

#[test]
fn a_leader_that_returns_begins_with_appends() {
    let mut cluster = fed(4);
    transfer(&mut cluster, 1, 3);
    ticks(&mut cluster, 1);
    transfer(&mut cluster, 3, 1);
    propose(&mut cluster, 1, 10);
    assert_eq!((cluster.nodes[&4].commands().len(), source(&cluster, 4)), (1, None));
}

#[test]
#[cfg(all(not(madsim), debug_assertions))]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let bug = "learner-keeps-silent-leader";
    let test = "a_learner_that_is_cut_off_with_its_leader_forgets_it";
    vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("raft::tests::feeds::{test}"));
}
