//! What a leader sends for the entries that it proposes between two `Ready`s.

use super::rounds::elected;
use super::*;
use ::raft::eraftpb::{self, MessageType};

fn propose(node: &mut Node, count: usize) {
    for _ in 0..count {
        node.group.propose(vec![1; 100]).unwrap().unwrap();
    }
}

/// The number of entries in each append to a node.
fn appends(messages: &[Message], to: u64) -> Vec<usize> {
    let appends = messages.iter().filter(|message| message.to() == to && message.0.msg_type == MessageType::MsgAppend);
    appends.map(|message| message.0.entries.len()).collect()
}

#[test]
fn a_batch_of_any_size_is_one_append_for_each_follower_in_the_next_ready() {
    let (mut cluster, leader, followers) = elected(3);
    let sizes = [1, 3, 4, 1500];
    for size in sizes {
        let node = cluster.node(leader);
        propose(node, size);
        assert!(node.group.raw.raft.msgs.is_empty(), "no message is built for a single proposal");
        let (messages, _) = node.perform().unwrap();
        followers.iter().for_each(|follower| assert_eq!(appends(&messages, *follower), [size]));
        cluster.messages.extend(messages);
        cluster.settle();
    }
    assert!(cluster.nodes.values().all(|node| node.commands().len() == 1508));
    let counted = cluster.node(leader).group.batch_sizes();
    let buckets = Vec::from_iter(counted.buckets().into_iter().filter(|(_, count)| *count > 0));
    assert_eq!((counted.entries, buckets), (1508, vec![(1.0, 1), (4.0, 2), (f64::INFINITY, 1)]));
}

#[test]
fn a_batch_of_several_appends_waits_only_for_flow_control() {
    let (mut cluster, leader, followers) = elected(4);
    let node = cluster.node(leader);
    let raft = &mut node.group.raw.raft;
    raft.max_msg_size = 250;
    raft.adjust_max_inflight_msgs(followers[1], 2);
    raft.mut_prs().get_mut(followers[2]).unwrap().become_probe();
    propose(node, 7);
    let (messages, _) = node.perform().unwrap();
    let sent = Vec::from_iter(followers.iter().map(|follower| appends(&messages, *follower)));
    assert_eq!(sent, [vec![2, 2, 2, 1], vec![2, 2], vec![2]]);
    cluster.messages.extend(messages);
    cluster.settle();
    assert!(cluster.nodes.values().all(|node| node.group.last_index() == cluster.nodes[&leader].group.last_index()));
}

#[test]
fn a_leader_that_is_deposed_sends_nothing_of_its_batch() {
    let (mut cluster, leader, followers) = elected(3);
    let node = cluster.node(leader);
    let (index, log_term) = (node.group.last_index(), node.group.term());
    propose(node, 1);
    let (msg_type, from, term) = (MessageType::MsgAppend, followers[0], log_term + 1);
    let entries = (index + 1..=index + 2).map(|index| eraftpb::Entry { index, term, ..Default::default() }).collect();
    let append = eraftpb::Message { msg_type, from, to: leader, term, index, log_term, entries, ..Default::default() };
    node.group.step(GroupInput::Message(Message(append))).unwrap();
    let (mut messages, _) = node.perform().unwrap();
    messages.extend(node.sync());
    assert_eq!(Vec::from_iter(messages.iter().map(|message| message.0.msg_type)), [MessageType::MsgAppendResponse]);
}

#[test]
fn a_transfer_ends_a_batch_and_loses_none_of_it() {
    let (mut cluster, leader, followers) = elected(3);
    let node = cluster.node(leader);
    propose(node, 3);
    node.group.step(GroupInput::Transfer(followers[0])).unwrap();
    assert_eq!(node.group.propose_admitted(vec![1]).unwrap(), None);
    cluster.settle();
    assert_eq!(cluster.node(followers[0]).group.role(), Role::Leader);
    assert!(cluster.nodes.values().all(|node| node.commands().len() == 3));
}
