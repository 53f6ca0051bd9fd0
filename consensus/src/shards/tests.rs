//! Clusters that grow, shrink and fail at random while their shards move.

use super::placement::COPIES_MAX;
use super::*;
use proptest::prelude::*;
use std::collections::BTreeMap;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::Runtime;

const NODES_MAX: usize = 16;
/// A plan; then, for each pair of nodes, a copy, its end and the removals after it.
const STEPS_MAX: usize = 1 + 3 * NODES_MAX * NODES_MAX;

static NO_REGIONS: Regions = Regions { members: BTreeMap::new(), preferred: Vec::new() };

fn reader(node: u64) -> Reader<'static> {
    Reader { node, leader: None, regions: &NO_REGIONS }
}

struct Cluster {
    map: ShardMap,
    nodes: Vec<NodeView>,
    last_id: u64,
    /// Replicas whose copy was begun.
    copied: usize,
}

impl Cluster {
    /// Nodes in these zones that hold everything, and are to keep `replicas`.
    fn new(zones: &str, replicas: Replicas) -> Cluster {
        let map = ShardMap { replicas, ..ShardMap::fully_replicated(1..=zones.len() as u64) };
        let mut cluster = Cluster { map, nodes: Vec::new(), last_id: 0, copied: 0 };
        zones.chars().for_each(|zone| cluster.add(zone));
        cluster
    }

    /// Nodes in these regions and zones, at rest with `replicas`.
    fn across(regions: &Regions, zones: &str, replicas: Replicas) -> Cluster {
        let mut cluster = Cluster::new(zones, replicas);
        for node in &mut cluster.nodes {
            node.region = regions.of(node.id).to_owned();
            cluster.map.members.insert(node.id, Placement { zone: node.zone.clone(), is_leaving: false });
        }
        cluster.settle();
        cluster
    }

    fn add(&mut self, zone: char) {
        self.last_id += 1;
        self.nodes.push(NodeView {
            id: self.last_id,
            zone: zone.into(),
            region: String::new(),
            is_leaving: false,
            is_reachable: true,
        });
    }

    fn staying(&self) -> impl Iterator<Item = &NodeView> {
        self.nodes.iter().filter(|node| !node.is_leaving)
    }

    fn holders(&self, shard: Shard) -> impl Iterator<Item = &NodeView> {
        self.nodes.iter().filter(move |node| self.map.assignment(node.id).holds.contains(shard))
    }

    fn loads(&self) -> Vec<usize> {
        self.staying().map(|node| self.map.assignment(node.id).holds.len()).collect()
    }

    /// Takes the next step, and checks that it is safe. False if there is none.
    fn step(&mut self) -> bool {
        let Some(step) = next_step(&self.map, &self.nodes) else { return false };
        let before = self.map.clone();
        self.map.apply(&step);
        assert_ne!(self.map, before, "{step:?} changes nothing");
        assert_eq!(ShardMap::decode(&self.map.encode()).unwrap(), self.map);
        match step {
            PlacementStep::Plan(_) => {
                assert!(!matches!(next_step(&self.map, &self.nodes), Some(PlacementStep::Plan(_))))
            }
            PlacementStep::Copy { node, shards } => {
                let reachable = || self.nodes.iter().filter(|node| node.is_reachable);
                assert!(reachable().any(|view| view.id == node && !view.is_leaving));
                assert!(reachable().any(|source| (shards - before.assignment(source.id).holds).is_empty()));
                assert!(before.assignment(node).copies.is_empty());
                assert!(reachable().filter(|node| !before.assignment(node.id).copies.is_empty()).count() < COPIES_MAX);
                self.copied += shards.len();
            }
            PlacementStep::Remove { node, shards } => {
                let count = self.map.replicas.on(self.staying().count());
                for shard in (shards & before.assignment(node).holds).iter() {
                    let left = || self.holders(shard).filter(|node| !node.is_leaving);
                    assert!(left().count() >= count && 2 * left().filter(|node| node.is_reachable).count() > count);
                }
            }
        }
        true
    }

    /// Ends the copy of the first node that has one and can be reached.
    fn finish_copy(&mut self) -> bool {
        let copies = |node: &&NodeView| node.is_reachable && !self.map.assignment(node.id).copies.is_empty();
        let Some(node) = self.nodes.iter().find(copies) else { return false };
        self.map.cut_over(node.id, ShardSet::ALL);
        true
    }

    /// Runs until the map is settled, and returns the number of replicas copied.
    fn settle(&mut self) -> usize {
        let before = self.copied;
        assert!((0..STEPS_MAX).any(|_| !self.step() && !self.finish_copy()), "the steps do not end");
        self.copied - before
    }

    fn disturb(&mut self, runtime: &Runtime, zones: u64) {
        let (nth, staying) = (runtime.random() as usize % self.nodes.len(), self.staying().count());
        match runtime.random() % 10 {
            0..4 if self.nodes.len() < NODES_MAX => self.add(char::from(b'a' + (runtime.random() % zones) as u8)),
            4..6 if staying > 1 => self.nodes[nth].is_leaving = true,
            6..9 => self.nodes[nth].is_reachable ^= true,
            _ => self.map.replicas = Replicas::EACH[runtime.random() as usize % 4],
        }
    }

    fn assert_balanced(&self) {
        let mut zones = BTreeMap::<&str, Vec<usize>>::new();
        self.staying().zip(self.loads()).for_each(|(node, load)| zones.entry(&node.zone).or_default().push(load));
        for loads in zones.values() {
            assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{zones:?}");
        }
        for shard in ShardSet::ALL.iter() {
            assert_eq!(self.holders(shard).count(), self.map.replicas.on(self.staying().count()));
            let within = |zone: &str| self.holders(shard).filter(|node| node.zone == zone).count();
            let most = zones.keys().map(|zone| within(zone)).max().unwrap();
            assert!(zones.iter().all(|(zone, nodes)| within(zone) + 1 >= most || within(zone) == nodes.len()));
        }
        for (id, node) in self.map.assignments() {
            assert!(node.holds == node.target && node.copies.is_empty() && self.staying().any(|node| node.id == id));
        }
    }

    fn assert_covers(&self, shards: ShardSet, local: u64) {
        let is_usable = |id| self.nodes.iter().any(|node| node.id == id && node.is_reachable);
        let lost: ShardSet =
            shards.iter().filter(|shard| !self.holders(*shard).any(|node| node.is_reachable)).collect();
        match self.map.cover(shards, reader(local), is_usable) {
            Err(missing) => assert!(missing == lost && !lost.is_empty()),
            Ok(cover) => {
                assert_eq!(cover.iter().flat_map(|(_, part)| part.iter()).collect::<ShardSet>(), shards);
                assert_eq!(cover.iter().map(|(_, part)| part.len()).sum::<usize>(), shards.len());
                let own = if is_usable(local) { self.map.assignment(local).holds } else { ShardSet::EMPTY };
                for (node, part) in cover {
                    assert!(is_usable(node) && (part - self.map.assignment(node).holds).is_empty());
                    assert!(node == local || (part & own).is_empty());
                }
            }
        }
    }

    /// The largest number of peers that any node needs to read all shards.
    fn widest_cover(&self) -> usize {
        self.staying()
            .map(|node| self.map.cover(ShardSet::ALL, reader(node.id), |_| true).unwrap().len() - 1)
            .max()
            .unwrap()
    }
}

#[test]
fn three_nodes_grow_to_48_with_equal_shares() {
    let mut cluster = Cluster::new("abc", Replicas::Three);
    "abc".repeat(15).chars().for_each(|zone| cluster.add(zone));
    assert_eq!(cluster.settle(), 45 * 4, "no shard moves twice");
    assert_eq!(cluster.loads(), [4; 48]);
    cluster.assert_balanced();
    cluster.assert_covers(ShardSet::ALL, 48);
}

#[test]
fn every_step_is_safe_and_the_steps_end_in_balance() {
    for seed in 0..24 {
        let runtime = Runtime::seeded(seed);
        let mut cluster = Cluster::new(&"a".repeat(1 + seed as usize % 5), Replicas::EACH[1 + seed as usize % 3]);
        for _ in 0..24 {
            cluster.disturb(&runtime, 1 + seed / 6);
            for _ in 0..runtime.random() % 8 {
                _ = if runtime.random().is_multiple_of(3) { cluster.finish_copy() } else { cluster.step() };
            }
            cluster.assert_covers(ShardSet(runtime.random()), 1 + runtime.random() % cluster.last_id);
        }
        cluster.nodes.iter_mut().for_each(|node| node.is_reachable = true);
        cluster.settle();
        cluster.assert_balanced();
    }
}

#[test]
#[cfg(all(not(madsim), debug_assertions))]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in ["replica-released-before-copy-ends", "placement-ignores-zones", "cover-assigns-shard-twice"] {
        let test = "shards::tests::every_step_is_safe_and_the_steps_end_in_balance";
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
    }
}

#[test]
fn each_region_holds_all_data_and_no_read_leaves_it() {
    // Zones alone would put two replicas into one region, and equal names in two regions are different zones.
    for (members, zones) in [("aabbcc", "uvwxyz"), ("aaaabbbcc", "xxyyxyzxx"), ("abcabcabcabc", "xxxxxxyyyyyy")] {
        let regions = Regions::lettered(members, "");
        let cluster = Cluster::across(&regions, zones, Replicas::Three);
        for shard in ShardSet::ALL.iter() {
            let mut holders = Vec::from_iter(cluster.holders(shard).map(|node| node.region.as_str()));
            holders.sort_unstable();
            assert_eq!(holders, ["a", "b", "c"], "{members}");
        }
        for node in &cluster.nodes {
            let cover = cluster.map.cover(ShardSet::ALL, Reader { regions: &regions, ..reader(node.id) }, |_| true);
            assert!(cover.unwrap().iter().all(|(replica, _)| regions.of(*replica) == node.region), "{members}");
        }
    }
}

#[test]
fn a_read_stays_in_its_zone_unless_the_replica_there_fails() {
    let cluster = Cluster::across(&NO_REGIONS, "abcabc", Replicas::Three);
    for (node, neighbour) in [(1, 4), (2, 5), (3, 6), (4, 1), (5, 2), (6, 3)] {
        let missing = ShardSet::ALL - cluster.map.assignment(node).holds;
        assert_eq!(cluster.map.cover(missing, reader(node), |_| true), Ok(vec![(neighbour, missing)]));
        assert!(cluster.map.cover(missing, reader(node), |other| other != neighbour).is_ok());
    }
    // Also if one node of another zone could answer in place of three.
    let cover = Cluster::across(&NO_REGIONS, "aaabc", Replicas::Three).map.cover(ShardSet::ALL, reader(1), |_| true);
    assert!(cover.unwrap().iter().all(|(replica, _)| *replica <= 3));
}

#[test]
fn readers_share_the_replicas_and_spare_the_leader() {
    let cluster = Cluster::across(&NO_REGIONS, "aaaaaa", Replicas::Three);
    let mut readers = [0; 6];
    for node in 1..=6 {
        let missing = ShardSet::ALL - cluster.map.assignment(node).holds;
        for (replica, _) in cluster.map.cover(missing, Reader { leader: Some(1), ..reader(node) }, |_| true).unwrap() {
            readers[replica as usize - 1] += 1;
        }
    }
    assert!(matches!(readers, [0, 1..=2, 1..=2, 1..=2, 1..=2, 1..=2]), "{readers:?}");
}

#[test]
fn a_survey_names_each_loss_that_the_cluster_does_not_survive() {
    let survey = |members: &str, preferred: &str, voters: &[u64], replicas| {
        let regions = Regions::lettered(members, preferred);
        let cluster = Cluster::across(&regions, &"x".repeat(members.len()), replicas);
        let nodes = Vec::from_iter(1..=members.len() as u64);
        RegionSurvey::of(&regions, &nodes, voters, (replicas != Replicas::All).then_some(&cluster.map))
    };
    let losses = |survey: RegionSurvey| Vec::from_iter(survey.regions.iter().map(|region| region.loss));
    assert_eq!(losses(survey("aabbcc", "", &[1, 2, 3, 4, 5], Replicas::Three)), [None; 3]);
    assert_eq!(losses(survey("aabc", "", &[1, 2, 3, 4], Replicas::All)), [Some(RegionLoss::Majority), None, None]);
    assert!(matches!(losses(survey("abc", "", &[1, 2, 3], Replicas::One))[0], Some(RegionLoss::Shards(_))));
    assert!(matches!(losses(survey("aaabc", "", &[1, 4, 5], Replicas::Five))[0], Some(RegionLoss::Replicas(_))));
    assert!(survey("aaa", "a", &[1, 2, 3], Replicas::All).warnings().is_empty(), "one region promises nothing");
    let warnings = survey("aab", "c", &[1, 2, 3], Replicas::All).warnings();
    assert!(warnings[0].starts_with("After the loss of a, writes stop"), "{warnings:?}");
    assert!(warnings[1].starts_with("The preferred region c has no voter"), "{warnings:?}");
}

#[test]
fn nothing_moves_while_there_are_no_more_nodes_than_replicas() {
    for (zones, replicas) in
        [("a", Replicas::One), ("ab", Replicas::Three), ("aab", Replicas::Three), ("aaaaaaa", Replicas::All)]
    {
        assert!(!Cluster::new(zones, replicas).step(), "{zones}");
    }
}

#[test]
fn spreading_a_cluster_copies_nothing() {
    for (zones, load, others) in [("aaaa", 48, 1), ("aaaaaa", 32, 1), ("abcabc", 32, 1), ("abcabcabcabc", 16, 3)] {
        let mut cluster = Cluster::new(zones, Replicas::Three);
        assert_eq!((cluster.settle(), cluster.loads()), (0, vec![load; zones.len()]));
        assert_eq!(cluster.widest_cover(), others, "{zones}");
    }
}

#[test]
fn a_new_node_gets_its_share_and_nothing_else_moves() {
    // In three zones each zone is a cover. Without zones, a cover may have two nodes more.
    for (zones, slack) in [("aaaaaaaaaaaaaaaa", 2), ("abcabcabcabcabca", 0)] {
        let mut cluster = Cluster::new(&zones[..3], Replicas::Three);
        for zone in zones[3..].chars() {
            cluster.add(zone);
            assert_eq!(Some(cluster.settle()), cluster.loads().pop());
            cluster.assert_balanced();
            assert!(cluster.widest_cover() < cluster.nodes.len().div_ceil(3) + slack);
        }
    }
}

#[test]
fn a_dead_node_is_replaced_only_when_its_removal_is_requested() {
    let mut cluster = Cluster::new("aaaaaa", Replicas::Three);
    cluster.settle();
    cluster.nodes[0].is_reachable = false;
    assert!(!cluster.step());
    cluster.nodes.remove(0);
    cluster.map.is_paused = true;
    assert!(!cluster.step());
    cluster.map.is_paused = false;
    assert_eq!(cluster.settle(), 32 + 2 * 6, "its shards, and six for each node that has all of these already");
    cluster.assert_balanced();
}

#[test]
fn a_node_with_the_last_copy_stays_until_it_can_be_read() {
    let mut cluster = Cluster::new("aa", Replicas::One);
    cluster.settle();
    let only_there = cluster.map.assignment(1).holds;
    (cluster.nodes[0].is_leaving, cluster.nodes[0].is_reachable) = (true, false);
    assert_eq!((cluster.settle(), cluster.map.assignment(1).holds), (0, only_there));
    assert_eq!(cluster.map.cover(ShardSet::ALL, reader(2), |node| node == 2), Err(only_there));
    cluster.nodes[0].is_reachable = true;
    assert_eq!((cluster.settle(), cluster.map.assignment(1)), (32, Assignment::default()));
    cluster.nodes[1].is_leaving = true;
    assert!(!cluster.step(), "the last node keeps everything");
}

#[test]
fn a_late_report_does_not_bring_back_a_replica() {
    let mut cluster = Cluster::new("aa", Replicas::One);
    cluster.settle();
    let before = cluster.map.clone();
    [1, 9].into_iter().for_each(|node| cluster.map.cut_over(node, ShardSet::ALL));
    assert_eq!(cluster.map, before);
}

#[test]
fn only_odd_numbers_of_replicas_are_taken() {
    assert_eq!(["all", "1", "3", "5"].map(|text| text.parse::<Replicas>().unwrap()), Replicas::EACH);
    for text in ["0", "2", "4", "7", "", "three"] {
        assert!(text.parse::<Replicas>().unwrap_err().ends_with(": choose 1, 3, 5 or all"));
    }
}

#[test]
fn the_row_encoding_is_stable() {
    let mut map = ShardMap { replicas: Replicas::Three, is_paused: true, ..ShardMap::fully_replicated([1]) };
    map.apply(&PlacementStep::Plan([(1, ShardSet(0xF0)), (258, ShardSet(7))].into()));
    map.apply(&PlacementStep::Copy { node: 258, shards: ShardSet(6) });
    let numbers = [1, u64::MAX, 0, 0xF0, 258, 0, 6, 7].map(u64::to_be_bytes).concat();
    map.members.insert(1, Placement { zone: "a".to_owned(), is_leaving: true });
    let member = [0, 0, 0, 0, 0, 0, 0, 1, 1, 1, b'a'];
    assert_eq!(map.encode(), [&[1, 3, 1, map.nodes.len() as u8], &numbers[..], &member].concat());
    assert_eq!(ShardMap::decode(&map.encode()).unwrap(), map);
}

proptest! {
    #[test]
    fn a_changed_row_is_refused_or_consistent(at in 0usize..67, byte: u8, length in 0usize..100) {
        let mut row = ShardMap::fully_replicated([1, 2]).encode();
        row[at] = byte;
        row.truncate(length);
        if let Ok(map) = ShardMap::decode(&row) {
            prop_assert_eq!(map.encode(), row);
            prop_assert!(map.cover(ShardSet::ALL, reader(1), |_| true).is_ok());
        }
    }
}
