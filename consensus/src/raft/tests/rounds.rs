//! How many messages reads and commits cost, and that saving messages delays neither for more than a tick.

use super::*;
use crate::raft_loop::PendingReads;
use tokio::sync::oneshot;

/// A settled cluster, its leader and the followers.
fn elected(size: u64) -> (Cluster, u64, Vec<u64>) {
    let mut cluster = Cluster::new(size);
    let leader = cluster.elect();
    cluster.tick();
    (cluster, leader, (1..=size).filter(|id| *id != leader).collect())
}

/// Begins a read on each of `nodes`, and returns the number of messages until the cluster has settled.
fn read(cluster: &mut Cluster, nodes: &[u64], number: u64) -> usize {
    cluster.delivered = 0;
    for node in nodes {
        cluster.node(*node).group.step(GroupInput::ReadIndex(number)).unwrap();
    }
    cluster.settle();
    cluster.delivered
}

#[test]
fn one_round_to_a_quorum_confirms_the_reads_of_all_nodes() {
    let (mut cluster, _, followers) = elected(5);
    assert_eq!(read(&mut cluster, &followers, 1), 8 + 8, "requests with answers, and a round to all");
    assert_eq!(read(&mut cluster, &followers, 2), 8 + 4, "now to the two fastest");
    assert!(followers.iter().all(|id| cluster.nodes[id].reads.len() == 2));
}

#[test]
fn a_round_does_not_confirm_a_later_request() {
    let (mut cluster, leader, _) = elected(3);
    let node = cluster.node(leader);
    node.group.step(GroupInput::ReadIndex(1)).unwrap();
    let (heartbeats, _) = node.perform().unwrap();
    node.group.step(GroupInput::ReadIndex(2)).unwrap();
    assert!(node.perform().is_none(), "the second waits");
    for heartbeat in heartbeats {
        let follower = cluster.node(heartbeat.to());
        follower.group.step(GroupInput::Message(heartbeat)).unwrap();
        let answer = follower.perform().unwrap().0.remove(0);
        cluster.node(leader).group.step(GroupInput::Message(answer)).unwrap();
    }
    let (next_round, _) = cluster.node(leader).perform().unwrap();
    assert_eq!(cluster.node(leader).reads.len(), 1);
    cluster.messages.extend(next_round);
    cluster.settle();
    assert_eq!(cluster.node(leader).reads.len(), 2);
}

#[test]
fn the_loss_of_the_fastest_voter_delays_a_read_until_the_next_tick() {
    let (mut cluster, leader, followers) = elected(3);
    read(&mut cluster, &[leader], 1);
    cluster.cut_off.insert(followers[0]);
    read(&mut cluster, &[leader], 2);
    assert_eq!(cluster.node(leader).reads.len(), 1);
    cluster.tick();
    read(&mut cluster, &[leader], 3);
    assert_eq!(cluster.node(leader).reads.len(), 3);
}

#[test]
fn a_request_behind_a_round_in_flight_sees_the_commits_before_it() {
    let (mut cluster, leader, followers) = elected(3);
    let node = cluster.node(leader);
    node.group.step(GroupInput::ReadIndex(1)).unwrap();
    let (delayed, _) = node.perform().unwrap();
    let entry = node.group.propose(vec![1, 10]).unwrap().unwrap();
    cluster.settle();
    read(&mut cluster, &followers[..1], 2);
    cluster.messages.extend(delayed);
    cluster.settle();
    assert_eq!(cluster.node(followers[0]).reads, [(2, entry.index)]);
}

#[test]
fn a_followers_reader_waits_for_a_round_that_begins_after_it() {
    let (mut cluster, _, followers) = elected(3);
    let (group, mut reads) = (&mut cluster.node(followers[0]).group, PendingReads::default());
    let add = |reads: &mut PendingReads| {
        let (reader, index) = oneshot::channel();
        reads.add(reader);
        index
    };
    let first = add(&mut reads);
    assert!(reads.begin_round(group).unwrap());
    let second = add(&mut reads);
    assert!(!reads.begin_round(group).unwrap());
    reads.answer(1, 10);
    assert!(reads.begin_round(group).unwrap());
    // That round is lost.
    let third = add(&mut reads);
    reads.tick();
    assert!(reads.begin_round(group).unwrap());
    reads.answer(3, 30);
    assert_eq!([first, second, third].map(|mut index| index.try_recv().unwrap().unwrap()), [10, 30, 30]);
}

#[test]
#[cfg(all(not(madsim), debug_assertions))]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("leader-answers-from-older-round", "a_request_behind_a_round_in_flight_sees_the_commits_before_it"),
        ("reader-joins-begun-round", "a_followers_reader_waits_for_a_round_that_begins_after_it"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("raft::tests::rounds::{test}"));
    }
}
