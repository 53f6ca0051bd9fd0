//! What `cluster shards` prints.

use super::check::Check;
use super::layout::ShardNode;
use super::membership::{Member, Membership};
use super::{Layout, MoveProgress};
use std::ops::Range;
use std::time::{Duration, Instant};

fn node(number: u8, holds: Range<u8>, target: Range<u8>) -> ShardNode {
    ShardNode {
        node: number.to_string(),
        reachable: true,
        holds: holds.collect(),
        target: target.collect(),
        store_bytes: Some("3145728".into()),
        copied_bytes: Some("2048".into()),
        written_rows: Some("900".into()),
        applied_index: Some("700".into()),
        ..ShardNode::default()
    }
}

fn layout(nodes: Vec<ShardNode>) -> Layout {
    let (under_replicated, unavailable) = (Vec::new(), Vec::new());
    Layout { replicas: Some(3), paused: false, settled: false, under_replicated, unavailable, nodes }
}

/// Nodes from 1 on, of which the first leads, and the first `reachable` respond.
fn membership(parts: &[&str], reachable: u8) -> Membership {
    let member = |(number, part): (u8, &&str)| Member {
        node: number.to_string(),
        part: (*part).to_owned(),
        reachable: Some(number <= reachable),
        disk_alarms: Vec::new(),
        clock_offset_seconds: None,
    };
    Membership { leader: Some("1".into()), voters_max: 7, members: (1..).zip(parts).map(member).collect() }
}

#[test]
fn each_node_has_a_row_and_each_fault_its_remedy() {
    let down = |node: ShardNode| ShardNode {
        reachable: false,
        store_bytes: None,
        copied_bytes: None,
        written_rows: None,
        ..node
    };
    let nodes = vec![
        ShardNode { zone: Some("a".into()), copying: (16..24).collect(), ..node(1, 0..16, 0..48) },
        ShardNode { leaving: true, deleting: vec![7], ..node(2, 16..60, 0..0) },
        down(node(3, 0..8, 0..8)),
        down(node(4, 60..64, 60..64)),
    ];
    // Node 2 has restarted since.
    let wrote = |number, rows: &str| ShardNode { written_rows: Some(rows.into()), ..node(number, 0..0, 0..0) };
    let earlier = layout(vec![wrote(1, "100"), wrote(2, "1000"), wrote(3, "0")]);
    let layout =
        Layout { under_replicated: (0..16).chain(60..64).collect(), unavailable: (60..64).collect(), ..layout(nodes) };
    let members = membership(&["VOTER", "LEAVING", "VOTER", "VOTER"], 2);
    insta::assert_snapshot!(layout.table(&members, &earlier, Duration::from_secs(2)) + &layout.summary(&members), @r"
    node  zone  shards  target  store     rows/s  state
    1     a     16      48      3.00 MiB  400     copying 8 (2.00 KiB so far)
    2     -     44      0       3.00 MiB  -       leaving, deleting 1
    3     -     8       8       -         -       unreachable
    4     -     4       4       -         -       unreachable
    Target: 3 replicas of each of the 64 shards. Replicas left to copy: 32. `vivarium cluster shards --wait` shows the progress.
    No majority of the voters is reachable, so there is no leader, and no node can be removed. If too many are lost permanently, stop all survivors and pass their directories to `vivarium cluster recover`.
    No reachable node has shards 60-63: requests that need this data fail.
    No majority of the replicas of shards 0-7 is reachable: the log grows on every node until writes are rejected.
    Too few replicas serve shards 8-15.
    Node 3 is unreachable. Start it.
    Node 4 is unreachable. Start it. It cannot be removed before its shards are back; if all their replicas are lost, restore a backup.
    ");
}

#[test]
fn only_voters_decide_between_removal_and_recovery() {
    // Only nodes 1 and 2 report their shards.
    let advice = |parts: &[&str], reachable: u8| {
        let report = |number: u8| ShardNode { reachable: number <= 2, ..node(number, 0..64, 0..64) };
        let summary = layout((1..=parts.len() as u8).map(report).collect()).summary(&membership(parts, reachable));
        Vec::from_iter(["remove", "recover"].into_iter().filter(|verb| summary.contains(&format!("cluster {verb}"))))
    };
    assert_eq!(advice(&["VOTER"; 3], 2), ["remove"]);
    assert_eq!(advice(&["VOTER"; 4], 2), ["recover"]);
    assert_eq!(advice(&["VOTER", "LEARNER", "VOTER"], 2), ["recover"]);
    assert_eq!(advice(&["VOTER", "VOTER", "VOTER", "LEARNER", "EXPECTED"], 2), ["remove"]);
    assert_eq!(advice(&["VOTER"; 4], 4), ["remove"], "the others run a release without shards");
}

#[test]
fn a_node_with_a_disk_alarm_is_not_ok() {
    let mut members = membership(&["VOTER"; 3], 3);
    members.members[1].disk_alarms = vec!["LOG_STALLED".into(), "STORE_STALLED".into()];
    members.members[2].disk_alarms = vec!["FULL".into()];
    let layout = Layout { settled: true, ..layout((1..=3).map(|number| node(number, 0..64, 0..64)).collect()) };
    insta::assert_snapshot!(layout.table(&members, &layout, Duration::from_secs(1)) + &layout.summary(&members), @r"
    node  zone  shards  target  store     rows/s  state
    1     -     64      64      3.00 MiB  0       ok
    2     -     64      64      3.00 MiB  0       log stalled, store stalled
    3     -     64      64      3.00 MiB  0       full
    Target: 3 replicas of each of the 64 shards. Nothing is left to move.
    The disk of node 2 is stalled. Repair it, or replace the node.
    ");
}

#[test]
fn a_node_that_answers_without_serving_its_shards_is_named() {
    let layout = Layout { unavailable: vec![40], ..layout(vec![node(1, 0..32, 0..32), node(2, 32..64, 32..64)]) };
    let summary = layout.summary(&membership(&["VOTER"; 2], 2));
    assert!(summary.contains("Node 2 should serve") && !summary.contains("Node 1"), "{summary}");
}

#[test]
fn the_time_left_is_stated_only_while_the_observed_pace_supports_it() {
    let (mut pace, start) = (MoveProgress::default(), Instant::now());
    let mut at = |seconds, held| {
        let line = pace.describe(&layout(vec![node(1, 0..held, 0..48)]), start + Duration::from_secs(seconds));
        line.split_once("; ").map(|(_, time)| time.to_owned())
    };
    assert_eq!([at(0, 0), at(5, 8), at(10, 8)], [None, None, None], "the first copy began at an unknown time");
    assert_eq!(at(15, 16).as_deref(), Some("about 40 seconds left"));
    assert_eq!(at(25, 16).as_deref(), Some("about 30 seconds left"));
    assert_eq!(at(60, 16), None, "it is overdue");
    assert_eq!([at(61, 0), at(90, 8)], [None, None], "the plan has changed");
    assert_eq!(at(91, 16), None, "two copies ran side by side");
}

#[test]
fn the_check_names_each_reason_not_to_stop_a_node() {
    let verdict = |parts: &[&str], change: &dyn Fn(&mut Check)| {
        let nodes = (1..=parts.len() as u8).map(|number| node(number, 0..64, 0..64)).collect();
        let mut check = Check::of(membership(parts, u8::MAX), Layout { settled: true, ..layout(nodes) });
        change(&mut check);
        check.verdict().map_or_else(|failure| failure.message, str::to_owned) + "\n"
    };
    let three = &["VOTER"; 3];
    let verdicts = [
        verdict(three, &|check| check.membership.members[1].disk_alarms = vec!["LOG_STALLED".into()]),
        verdict(three, &|check| check.layout.nodes[0].applied_index = Some("200".into())),
        verdict(three, &|check| check.layout.nodes[0].applied_index = Some("900".into())),
        verdict(&[&["VOTER"; 7][..], &["LEARNER"]].concat(), &|_| ()),
        verdict(three, &|check| (check.layout.settled, check.layout.paused) = (false, true)),
        verdict(three, &|check| check.layout.replicas = Some(1)),
        verdict(&["VOTER"], &|check| check.layout.replicas = None),
        verdict(&["VOTER"; 2], &|_| ()),
        verdict(&["VOTER", "LEAVING", "LEARNER", "EXPECTED"], &|_| ()),
        verdict(three, &|check| (check.membership.leader, check.layout.nodes[1].reachable) = (None, false)),
        verdict(three, &|check| (check.layout.under_replicated, check.layout.settled) = (vec![4, 5], false)),
    ];
    insta::assert_snapshot!(verdicts.concat(), @r"
    Do not stop another node. The disk of node 2 is stalled.
    Do not stop another node. Node 1 is behind; entries to apply: 500.
    The cluster is complete: one node may be stopped.
    The cluster is complete: one node may be stopped.
    The cluster is complete: one node may be stopped.
    The cluster is complete, but with 1 replica its data is unavailable while a node is down.
    The cluster is complete, but with fewer than 3 voters it is unavailable while a node is down.
    Do not stop another node. 3 replicas need 3 nodes, and the cluster has 2.
    Do not stop another node. Node 2 is being removed. Node 3 does not vote yet. Node 4 does not vote yet.
    Do not stop another node. No leader is known. Node 2 is unreachable.
    Do not stop another node. Shards with too few replicas: 2. Shards are moving.
    ");
}

#[test]
fn six_healthy_nodes_that_hold_everything_get_a_suggestion() {
    let suggestion = |count: u8, replicas, voters_max, reachable| {
        let nodes = (1..=count).map(|number| node(number, 0..64, 0..64)).collect();
        let membership = Membership { voters_max, ..membership(&vec!["VOTER"; count.into()], reachable) };
        Layout { replicas, settled: true, ..layout(nodes) }.suggestion(&membership)
    };
    assert!(suggestion(6, None, 7, 6).unwrap().contains("--replicas 3`, and serve every node with `--voters-max 3`"));
    assert!(!suggestion(6, None, 3, 6).unwrap().contains("voter"));
    assert_eq!(
        [suggestion(5, None, 7, 5), suggestion(6, Some(5), 7, 6), suggestion(6, None, 7, 2)],
        [None, None, None]
    );
}
