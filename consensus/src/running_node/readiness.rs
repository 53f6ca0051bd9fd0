//! What a node that has started still lacks before the next one may be stopped: docs/decisions/clusters.md#readiness.
//!
//! Invariant: only a newcomer waits for other nodes, and a node that was complete stays so until it reopens.

use super::RunningNode;
use crate::Result;
use crate::shards::{Assignment, ShardMap};
use crate::state_machine::MemberTable;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::mutant;

/// Why a node that serves requests does not yet make up for its absence, or for the member that it replaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortfall {
    /// It is a learner, and the cluster needs its vote.
    Vote,
    /// It replaces a member, and has not been assigned shards yet.
    Placement,
    /// It has yet to copy these shards.
    Own(ShardSet),
    /// It is new, and these shards have too few replicas.
    Replicas(ShardSet),
    /// As `Replicas`, while moves are paused.
    Paused(ShardSet),
}

/// The progress of a node since it opened.
#[derive(Default)]
pub(crate) struct Readiness {
    /// Kept once set: a newcomer whose own copies are done still waits for those of the others.
    is_newcomer: AtomicBool,
    is_complete: AtomicBool,
}

/// What a node knows of itself and its cluster.
#[derive(Clone, Copy)]
struct View<'a> {
    id: u64,
    voters: &'a [u64],
    voters_max: usize,
    member_table: &'a MemberTable,
    map: Option<&'a ShardMap>,
    /// The shards that are complete in its store.
    held: ShardSet,
}

impl RunningNode {
    /// See [`crate::Node::voters_max`].
    pub(crate) fn voters_max(&self) -> usize {
        self.address_book.leaders_voters_max(self.raft_status.load().term).unwrap_or(self.address_book.voters_max())
    }
}

impl Readiness {
    /// See [`crate::Node::shortfall`].
    pub fn shortfall(&self, node: &RunningNode) -> Result<Option<Shortfall>> {
        if self.is_complete.load(Ordering::Relaxed) {
            return Ok(None);
        }
        let (member_table, map) = (node.address_book.member_table(), node.address_book.shard_map());
        let (raft_status, held) = (node.raft_status.load_full(), node.shards.report()?.held);
        let (id, voters) = (node.identity.node, &raft_status.voters[..]);
        let voters_max = node.voters_max();
        Ok(self.observe(View { id, voters, voters_max, member_table: &member_table, map: map.as_deref(), held }))
    }

    fn observe(&self, view: View<'_>) -> Option<Shortfall> {
        let shards = view.map.and_then(|map| self.missing_shards(view, map));
        let shortfall = shards.or(view.lacks_vote().then_some(Shortfall::Vote));
        self.is_complete.fetch_or(shortfall.is_none(), Ordering::Relaxed);
        shortfall
    }

    fn missing_shards(&self, view: View<'_>, map: &ShardMap) -> Option<Shortfall> {
        // A planted bug: a node is ready without its shards.
        if mutant("ready-without-shards") {
            return None;
        }
        let Assignment { holds, target, .. } = map.assignment(view.id);
        // The newest member may have restarted between two copies.
        let is_newest = view.member_table.present().all(|(id, _)| id <= view.id);
        let is_newcomer = holds.is_empty() || is_newest && !(target - holds).is_empty();
        let is_newcomer = self.is_newcomer.fetch_or(is_newcomer, Ordering::Relaxed) || is_newcomer;
        if !(holds - view.held).is_empty() {
            return Some(Shortfall::Own(holds - view.held));
        }
        if !is_newcomer {
            return None;
        }
        let lacking = view.lacking_replicas(map);
        if !lacking.is_empty() {
            return Some(if map.is_paused { Shortfall::Paused(lacking) } else { Shortfall::Replicas(lacking) });
        }
        // Other nodes may have restored the replicas first. A replacement is still complete only with its share.
        let replaces = view.member_table.get(view.id).is_some_and(|row| row.replaces.is_some());
        match target - holds {
            _ if !replaces || map.is_paused || is_leaving(map, view.id) => None,
            _ if target.is_empty() => Some(Shortfall::Placement),
            share => (!share.is_empty()).then_some(Shortfall::Own(share)),
        }
    }
}

impl View<'_> {
    fn lacks_vote(&self) -> bool {
        let staying = self.voters.iter().filter(|voter| !self.member_table.is_removed(**voter));
        !self.voters.contains(&self.id) && staying.count() < self.voters_max
    }

    /// The shards that too few members hold. A member that is down counts: its own readiness speaks for it.
    fn lacking_replicas(&self, map: &ShardMap) -> ShardSet {
        let is_present = |id: &u64| !self.member_table.is_removed(*id);
        let others = map.members.keys().filter(|id| **id != self.id);
        let wanted =
            map.replicas.on(others.chain([&self.id]).filter(|id| is_present(id) && !is_leaving(map, **id)).count());
        let holders =
            |shard: Shard| map.assignments().filter(|(id, node)| is_present(id) && node.holds.contains(shard)).count();
        ShardSet::ALL.iter().filter(|shard| holders(*shard) < wanted).collect()
    }
}

fn is_leaving(map: &ShardMap, id: u64) -> bool {
    map.members.get(&id).is_some_and(|member| member.is_leaving)
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shortfall::Vote => f.write_str("this node does not vote yet"),
            Shortfall::Placement => f.write_str("this node has not been assigned its shards yet"),
            Shortfall::Own(shards) => write!(f, "this node has yet to copy {shards}; see `vivarium cluster shards`"),
            Shortfall::Replicas(shards) => {
                write!(f, "this node is new, and too few nodes hold {shards}; see `vivarium cluster shards`")
            }
            Shortfall::Paused(shards) => write!(
                f,
                "this node is new, too few nodes hold {shards}, and moves are paused; run `vivarium cluster shards --resume`"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shards::{NodeView, Placement, PlacementStep, Replicas, next_step};
    use crate::state_machine::{MemberRecord, member_key};

    struct Cluster {
        member_table: MemberTable,
        map: ShardMap,
    }

    impl Cluster {
        /// Five nodes with three replicas, at rest.
        fn new() -> Cluster {
            let members = (1..=5).map(|id| (id, Placement::default())).collect();
            let map = ShardMap { replicas: Replicas::Three, members, ..ShardMap::fully_replicated(1..=5) };
            let mut cluster = Cluster { member_table: MemberTable::of(&[1, 2, 3, 4, 5].map(|id| (id, false))), map };
            while cluster.step() {}
            cluster
        }

        /// Adds a member that has not registered for shards yet.
        fn join(&mut self, replaces: Option<u64>) -> u64 {
            let (id, row) = (self.member_table.next_id(), MemberRecord::new([0; 16], ""));
            if let Some(old) = replaces {
                self.member_table
                    .add(&member_key(old), &MemberRecord { removed: true, ..row.clone() }.encode())
                    .unwrap();
            }
            self.member_table.add(&member_key(id), &MemberRecord { replaces, ..row }.encode()).unwrap();
            id
        }

        /// Takes the planner's next step, and completes it if it is a copy.
        fn step(&mut self) -> bool {
            self.map.members.retain(|id, _| !self.member_table.is_removed(*id));
            let view = |id: &u64| NodeView {
                id: *id,
                zone: String::new(),
                region: String::new(),
                is_leaving: false,
                is_reachable: true,
            };
            let nodes: Vec<NodeView> = self.map.members.keys().map(view).collect();
            let Some(step) = next_step(&self.map, &nodes) else { return false };
            self.map.apply(&step);
            if let PlacementStep::Copy { node, shards } = step {
                self.map.cut_over(node, shards);
            }
            true
        }

        fn view(&self, id: u64) -> View<'_> {
            let (member_table, held) = (&self.member_table, self.map.assignment(id).holds);
            View {
                id,
                voters: &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10],
                voters_max: 7,
                member_table,
                map: Some(&self.map),
                held,
            }
        }

        fn after_start(&self, id: u64) -> Option<Shortfall> {
            Readiness::default().observe(self.view(id))
        }
    }

    #[test]
    fn a_replacement_is_ready_once_every_shard_has_its_replicas_and_no_other_node_waits() {
        let mut cluster = Cluster::new();
        for old in 1..=5 {
            let (new, readiness) = (cluster.join(Some(old)), Readiness::default());
            // The planner may hand the old node's shards to others before the new one registers.
            for _ in 0..(old - 1) * 4 {
                cluster.step();
            }
            assert!(readiness.observe(cluster.view(new)).is_some());
            cluster.map.members.insert(new, Placement::default());
            while readiness.observe(cluster.view(new)).is_some() {
                let Assignment { holds, target, .. } = cluster.map.assignment(new);
                assert!(holds == target || cluster.after_start(new).is_some(), "a restart does not end the wait");
                assert!((old + 1..new).all(|other| cluster.after_start(other).is_none()));
                assert!(cluster.step(), "it waits for ever");
            }
            let present = || cluster.map.assignments().filter(|(id, _)| *id > old);
            for shard in ShardSet::ALL.iter() {
                assert!(present().filter(|(_, node)| node.holds.contains(shard)).count() >= 3, "{shard:?}");
            }
            assert!(cluster.map.assignment(new).holds.len() >= 38);
        }
    }

    #[test]
    fn paused_moves_hold_up_a_replacement_but_not_a_further_node() {
        let mut cluster = Cluster::new();
        cluster.map.is_paused = true;
        let further = cluster.join(None);
        assert_eq!(cluster.after_start(further), None);
        let (lost, new) = (cluster.map.assignment(2).holds, cluster.join(Some(2)));
        assert_eq!(cluster.after_start(new), Some(Shortfall::Paused(lost)));
        assert_eq!([1, 3, 4, 5].map(|id| cluster.after_start(id)), [None; 4]);
    }

    #[test]
    fn a_node_waits_for_the_shards_that_its_store_has_lost() {
        let cluster = Cluster::new();
        let shortfall = Readiness::default().observe(View { held: ShardSet::EMPTY, ..cluster.view(2) });
        assert_eq!(shortfall, Some(Shortfall::Own(cluster.map.assignment(2).holds)));
    }

    #[test]
    fn a_learner_waits_for_its_vote_unless_there_are_enough_voters() {
        let member_table = &MemberTable::of(&[(1, true), (9, false)]);
        let with = |voters: &[u64]| {
            Readiness::default().observe(View {
                id: 9,
                voters,
                voters_max: 7,
                member_table,
                map: None,
                held: ShardSet::ALL,
            })
        };
        assert_eq!([with(&[2, 3]), with(&[1, 2, 3, 4, 5, 6, 7])], [Some(Shortfall::Vote); 2]);
        assert_eq!([with(&[2, 3, 9]), with(&[2, 3, 4, 5, 6, 7, 8])], [None; 2]);
    }

    #[test]
    #[cfg(all(not(madsim), debug_assertions))]
    #[ignore = "make mutants"]
    fn planted_bugs_are_detected() {
        let bug = "ready-without-shards";
        let test = "paused_moves_hold_up_a_replacement_but_not_a_further_node";
        let test = format!("running_node::readiness::tests::{test}");
        vivarium_storage::runtime::mutation_testing::assert_killed(bug, &test);
    }
}
