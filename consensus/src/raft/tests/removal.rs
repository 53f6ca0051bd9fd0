//! A leader that applies its own removal.

use super::rounds::elected;
use super::*;

fn apply_last_change(node: &mut Node) {
    let mut changes = node.committed.iter().filter_map(|entry| match &entry.payload {
        Payload::Configuration(change) => Some(change.clone()),
        Payload::Nothing | Payload::Command(_) => None,
    });
    let change = changes.next_back().expect("the change is committed");
    node.group.reconfigure(&change).unwrap();
}

#[test]
fn a_removed_leader_steps_down_and_its_successor_learns_of_the_commit_from_its_vote() {
    let (mut cluster, leader, followers) = elected(2);
    let successor = followers[0];
    let removal = cluster.node(leader).group.propose_change(MembershipChange::Remove(leader)).unwrap().unwrap();
    cluster.tap = Box::new(move |message| message.from != leader || message.commit < removal.index);
    cluster.settle();
    cluster.node(leader).group.propose(vec![1, 10]).unwrap().unwrap();
    cluster.settle();

    apply_last_change(cluster.node(leader));
    assert_eq!(cluster.node(leader).group.role(), Role::Follower);
    assert!(cluster.node(successor).group.committed_index() < removal.index);

    cluster.tap = Box::new(|_| true);
    (0..100).for_each(|_| cluster.tick());
    apply_last_change(cluster.node(successor));
    assert_eq!(cluster.elect(), successor);
    assert_eq!(cluster.node(successor).group.voters(), [successor]);
}
