//! What saves round trips between distant voters, and what keeps a long or slow link from disturbing them.

use super::rounds::{elected, read};
use super::*;

/// The request that `node` sends for a read.
fn request(cluster: &mut Cluster, node: u64, number: u64) -> Message {
    let node = cluster.node(node);
    node.group.step(GroupInput::ReadIndex(number)).unwrap();
    node.perform().unwrap().0.remove(0)
}

/// Delivers a message, and returns those that its recipient then sends to `to`.
fn deliver(cluster: &mut Cluster, message: Message, to: u64) -> Vec<Message> {
    let node = cluster.node(message.to());
    node.group.step(GroupInput::Message(message)).unwrap();
    let mut sent = node.perform().map(|(messages, _)| messages).unwrap_or_default();
    sent.retain(|message| message.to() == to);
    sent
}

/// Whether the read of `asker` is answered while the leader reaches only `reached` besides it.
fn is_answered(cluster: &mut Cluster, asker: u64, reached: &[u64], request: Message) -> bool {
    let leader = request.to();
    let is_cut_off = |node: &u64| ![leader, asker].contains(node) && !reached.contains(node);
    cluster.cut_off = cluster.nodes.keys().copied().filter(is_cut_off).collect();
    // The asker's answers to heartbeats are lost, so that only its request can count.
    let node = cluster.node(leader);
    node.group.step(GroupInput::Message(request)).unwrap();
    let (mut sent, _) = node.perform().unwrap();
    sent.retain(|message| message.to() != asker || message.0.msg_type != ::raft::eraftpb::MessageType::MsgHeartbeat);
    cluster.messages.extend(sent);
    cluster.settle();
    !std::mem::take(&mut cluster.node(asker).reads).is_empty()
}

#[test]
fn of_three_voters_the_leader_answers_a_follower_at_once() {
    let (mut cluster, leader, followers) = elected(3);
    let entry = cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    cluster.settle();
    assert_eq!(read(&mut cluster, &followers[..1], 1), 2, "the request and its answer");
    assert_eq!(cluster.node(followers[0]).reads, [(1, entry.index)]);
}

#[test]
fn of_five_voters_one_more_confirms() {
    for (others, expected) in [(0, false), (1, true)] {
        let (mut cluster, _, followers) = elected(5);
        let request = request(&mut cluster, followers[0], 1);
        assert_eq!(is_answered(&mut cluster, followers[0], &followers[1..=others], request), expected);
    }
}

#[test]
fn a_delayed_request_confirms_no_read_of_a_deposed_leader() {
    let (mut cluster, old, followers) = elected(3);
    let delayed = request(&mut cluster, followers[0], 1);
    cluster.cut_off.insert(old);
    cluster.node(followers[0]).group.step(GroupInput::Campaign).unwrap();
    // Only the others' time passes, as if the leader's process were paused.
    while followers.iter().all(|node| cluster.nodes[node].group.role() != Role::Leader) {
        followers.iter().for_each(|node| drop(cluster.node(*node).group.step(GroupInput::Tick).unwrap()));
        cluster.settle();
    }
    read(&mut cluster, &[old], 2);
    deliver(&mut cluster, delayed, followers[0]);
    assert_eq!(cluster.node(old).group.role(), Role::Leader);
    assert!(cluster.node(old).reads.is_empty(), "it would miss the commits of its successor");
}

#[test]
fn a_round_confirms_no_asker_that_came_after_it() {
    let (mut cluster, leader, followers) = elected(5);
    let first = request(&mut cluster, followers[0], 1);
    let heartbeat = deliver(&mut cluster, first, followers[2]).remove(0);
    let echo = deliver(&mut cluster, heartbeat, leader).remove(0);
    let second = request(&mut cluster, followers[1], 1);
    assert!(deliver(&mut cluster, second, followers[1]).is_empty());
    let node = cluster.node(leader);
    node.group.step(GroupInput::Message(echo)).unwrap();
    assert_eq!(Vec::from_iter(node.perform().unwrap().0.iter().map(Message::to)), [followers[0]]);
}

#[test]
fn a_request_of_another_term_needs_a_round() {
    let (mut cluster, _, followers) = elected(3);
    let mut request = request(&mut cluster, followers[0], 1);
    // Earlier releases name no term.
    request.0.log_term = 0;
    assert!(!is_answered(&mut cluster, followers[0], &[], request));
}

#[test]
fn the_request_of_a_learner_needs_a_round() {
    let (mut cluster, leader, followers) = elected(4);
    cluster.node(leader).group.propose_change(MembershipChange::Demote(followers[0])).unwrap().unwrap();
    cluster.settle();
    let node = cluster.node(leader);
    let Payload::Configuration(change) = node.committed.pop().unwrap().payload else { panic!("it is the last entry") };
    node.group.reconfigure(&change).unwrap();
    let request = request(&mut cluster, followers[0], 1);
    assert!(!is_answered(&mut cluster, followers[0], &[], request));
}

#[test]
fn an_election_waits_for_the_timeout_that_the_distance_needs() {
    let (mut cluster, leader, _) = elected(3);
    cluster.nodes.values_mut().for_each(|node| node.group.set_election_ticks_min(40));
    (0..4).for_each(|_| cluster.tick());
    cluster.cut_off.insert(leader);
    for _ in 0..30 {
        cluster.tick();
        assert!(cluster.nodes.values().all(|node| node.group.leader() == Some(leader)));
    }
    assert_ne!(cluster.elect(), leader);
}

#[test]
fn missed_ticks_bring_heartbeats_but_no_timeout() {
    let (mut cluster, leader, followers) = elected(3);
    for _ in 0..40 {
        let mut recipients = Vec::new();
        for node in cluster.nodes.values_mut() {
            node.group.step(GroupInput::MissedTick).unwrap();
            node.group.step(GroupInput::MissedTick).unwrap();
            recipients.extend(node.perform().iter().flat_map(|(messages, _)| messages).map(Message::to));
            assert_eq!(node.group.leader(), Some(leader));
        }
        recipients.sort_unstable();
        assert_eq!(recipients, followers);
    }
}

#[test]
fn a_large_probe_is_repeated_only_after_it_could_have_arrived() {
    let (mut cluster, leader, followers) = elected(3);
    let node = cluster.node(leader);
    node.group.raw.report_unreachable(followers[0]);
    node.group.propose(vec![1; 500 << 10]).unwrap().unwrap();
    let mut probes = Vec::new();
    for tick in 0..16 {
        cluster.node(leader).group.step(GroupInput::Tick).unwrap();
        let mut sent = cluster.node(leader).perform().map(|(messages, _)| messages).unwrap_or_default();
        sent.retain(|message| message.to() == followers[0]);
        while let Some(message) = sent.pop() {
            if message.0.entries.is_empty() {
                let echo = deliver(&mut cluster, message, leader).remove(0);
                sent.extend(deliver(&mut cluster, echo, followers[0]));
            } else {
                probes.push(tick);
            }
        }
    }
    assert!(matches!(probes[..], [0, 10..16]), "{probes:?}");
}
