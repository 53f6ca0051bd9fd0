//! How many messages reads and commits cost, and that saving messages delays neither for more than a tick.

use super::*;
use crate::raft_loop::PendingReads;
use tokio::sync::oneshot;

/// A settled cluster, its leader and the followers.
pub(super) fn elected(size: u64) -> (Cluster, u64, Vec<u64>) {
    let mut cluster = Cluster::new(size);
    let leader = cluster.elect();
    cluster.tick();
    (cluster, leader, (1..=size).filter(|id| *id != leader).collect())
}

/// Begins a read on each of `nodes`, and returns the number of messages until the cluster has settled.
pub(super) fn read(cluster: &mut Cluster, nodes: &[u64], number: u64) -> usize {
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
    // Of three voters, the leader and the asker would be a quorum without a round.
    let (mut cluster, leader, followers) = elected(5);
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

/// The law: whatever the delay of the links is, and whichever messages they lose, every reader gets its answer.
#[test]
#[cfg(not(madsim))]
fn a_slow_answer_is_still_an_answer() {
    for seed in vivarium_storage::runtime::mutation_testing::law_seeds(12, 1) {
        let random = Runtime::seeded(seed);
        let (mut cluster, ..) = elected(3);
        // Up to 200 ms each way. With more, or with more losses, the leader is deposed.
        let delay_ticks = 1 + random.random() % 4;
        let reading_node = 1 + random.random() % 3;
        let mut links: BTreeMap<u64, Vec<Message>> = BTreeMap::new();
        let mut reads = PendingReads::default();
        let mut readers = Vec::new();
        for tick in 0..120 {
            if tick < 40 && random.random().is_multiple_of(8) {
                let (reader, index) = oneshot::channel();
                reads.add(reader);
                readers.push(index);
            }
            for message in links.remove(&tick).unwrap_or_default() {
                cluster.node(message.to()).group.step(GroupInput::Message(message)).unwrap();
            }
            reads.tick();
            reads.begin_round(&mut cluster.node(reading_node).group).unwrap();
            for node in cluster.nodes.values_mut() {
                node.group.step(GroupInput::Tick).unwrap();
                while let Some((mut messages, _)) = node.perform() {
                    messages.extend(node.sync());
                    messages.retain(|_| !random.random().is_multiple_of(50));
                    links.entry(tick + delay_ticks).or_default().extend(messages);
                }
            }
            for (number, index) in std::mem::take(&mut cluster.node(reading_node).reads) {
                reads.answer(number, index);
            }
        }
        let unanswered = readers.iter_mut().filter_map(|index| index.try_recv().err()).count();
        assert_eq!(unanswered, 0, "seed {seed}: node {reading_node}, {delay_ticks} ticks each way");
    }
}

#[test]
#[cfg(all(not(madsim), debug_assertions))]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for (bug, test) in [
        ("leader-answers-from-older-round", "a_request_behind_a_round_in_flight_sees_the_commits_before_it"),
        ("reader-joins-begun-round", "a_followers_reader_waits_for_a_round_that_begins_after_it"),
    ] {
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, &format!("raft::tests::rounds::{test}"));
    }
}
