//! Minimises a failing plan: removes parts as long as the rest fails in the same way (delta debugging).
//!
//! Fewer events change the schedule, so each candidate may fail under any of a few seeds.

mod application;
mod cut;

pub use application::without_later_flows;

use crate::application::record::Record;
use crate::nemesis::Fault;
use crate::plan::{Calls, Messages, Plan};
use crate::workload::Sent;
use cut::{LISTS, List};
use std::collections::BTreeSet;

/// The number of seeds to try a large cut with, starting with the plan's own. Large cuts are worth more tries.
const SEEDS_FOR_MANY: u64 = 8;
const SEEDS_FOR_FEW: u64 = 3;
/// A cut of at least this many parts counts as large.
const MANY: usize = 4;
/// The maximum number of rounds over all lists; after two or three nothing changes.
const ROUNDS_MAX: usize = 6;

/// The result of running some candidate plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trial {
    /// The candidate at this index fails as the original did.
    Fails(usize),
    /// None of them does.
    Holds,
    /// The time budget is exhausted.
    Over,
}

/// How big a plan is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size {
    /// The number of faults.
    pub faults: usize,
    /// The number of client operations, or of an application's flows.
    pub operations: usize,
    /// Clients.
    pub clients: usize,
    /// Nodes.
    pub nodes: u64,
}

impl Size {
    /// The size of a plan.
    pub fn of(plan: &Plan) -> Size {
        let flows = plan.application.iter().flat_map(|application| &application.flows);
        let faults = [
            List::ClusterFaults,
            List::NodeFaults,
            List::IsolatedFaults,
            List::DestinationFaults,
            List::EarlyRuns,
            List::DrillFaults,
        ];
        Size {
            faults: faults.iter().map(|list| list.len(plan)).sum(),
            operations: List::Steps.len(plan) + List::Flows.len(plan),
            clients: plan.clients.len() + flows.map(|flow| flow.client).collect::<BTreeSet<_>>().len(),
            nodes: plan.cluster.as_ref().map_or(1, |cluster| cluster.nodes),
        }
    }
}

impl std::fmt::Display for Size {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Size { faults, operations, clients, nodes } = self;
        write!(f, "{faults} faults, {operations} operations of {clients} clients, {nodes} nodes")
    }
}

/// The smallest plan that was found to fail, beginning with one that does. `trial` runs candidates.
/// `record` is what its run recorded, if it is of an application.
pub fn minimise(plan: &Plan, record: Option<&Record>, trial: impl FnMut(&[Plan]) -> Trial) -> Plan {
    let mut search = Search { plan: plan.clone(), trial, over: false };
    if let Some(record) = record {
        search.focus(record);
    }
    search.run();
    search.plan
}

/// The state of a search.
struct Search<T> {
    /// The smallest that fails so far.
    plan: Plan,
    trial: T,
    over: bool,
}

impl<T: FnMut(&[Plan]) -> Trial> Search<T> {
    fn run(&mut self) {
        // The number of answered calls is irrelevant to the failure.
        self.plan.acknowledged_min = 0;
        self.simplify();
        for _ in 0..ROUNDS_MAX {
            let before = Size::of(&self.plan);
            for list in LISTS {
                self.shorten(list);
            }
            self.simplify();
            if self.over || Size::of(&self.plan) == before {
                break;
            }
        }
        self.tidy_application();
        self.shrink_numbers();
    }

    /// Accepts a candidate if it fails under one of `seeds` seeds.
    fn attempt(&mut self, candidate: Plan, seeds: u64) -> bool {
        if self.over || candidate == self.plan {
            return false;
        }
        let with_seed = |by: u64| Plan { seed: candidate.seed.wrapping_add(by), ..candidate.clone() };
        // The flows of an application bring their own random streams, so the seed decides less.
        let seeds = if candidate.application.is_some() { seeds.min(SEEDS_FOR_FEW) } else { seeds };
        self.accept_first((0..seeds).map(with_seed).collect())
    }

    /// Accepts the first candidate that fails.
    fn accept_first(&mut self, candidates: Vec<Plan>) -> bool {
        match (self.trial)(&candidates) {
            Trial::Fails(place) => {
                self.plan = candidates.into_iter().nth(place).expect("the index is that of a candidate");
                true
            }
            Trial::Holds => false,
            Trial::Over => {
                self.over = true;
                false
            }
        }
    }

    fn try_change(&mut self, change: impl FnOnce(&mut Plan)) {
        let mut candidate = self.plan.clone();
        change(&mut candidate);
        self.attempt(candidate, SEEDS_FOR_MANY);
    }

    /// Removes parts of a list: halves, quarters, then single elements. The last go first: they often follow the
    /// failure.
    fn shorten(&mut self, list: List) {
        let mut size = list.len(&self.plan).div_ceil(2);
        while size > 0 && !self.over {
            let mut end = list.len(&self.plan);
            let mut is_shorter = false;
            while end > 0 && !self.over {
                let range = end.saturating_sub(size)..end;
                let seeds = if range.len() >= MANY { SEEDS_FOR_MANY } else { SEEDS_FOR_FEW };
                is_shorter |= self.attempt(list.without(&self.plan, &range), seeds);
                end = range.start;
            }
            size = if size == 1 && is_shorter { 1 } else { size / 2 };
        }
    }

    /// Turns off what is not needed at all.
    fn simplify(&mut self) {
        self.try_change(|plan| plan.images.count = 0);
        self.try_change(|plan| plan.time_s = 0);
        self.try_change(|plan| {
            if let Some(cluster) = &mut plan.cluster {
                cluster.messages = Messages::default();
            }
        });
        self.try_change(|plan| {
            if let Some(cluster) = &mut plan.cluster {
                cluster.skews_micros.clear();
            }
        });
        self.try_change(|plan| plan.operations.clear());
        self.try_change(|plan| plan.drill = None);
        self.try_change(|plan| plan.drill.iter_mut().for_each(|drill| drill.undone_starts = 0));
        self.try_change(|plan| plan.knobs.buggify = false);
        self.try_change(|plan| {
            if let Some(cluster) = &mut plan.cluster {
                cluster.calls = Calls::default();
            }
        });
        self.try_change(|plan| {
            if let Some(cluster) = &mut plan.cluster {
                cluster.broken_minority = None;
            }
        });
        self.simplify_application();
        self.drop_membership_changes();
        for nodes in [1, 3, 5] {
            self.try_change(|plan| {
                if let Some(cluster) = plan.cluster.as_mut().filter(|cluster| cluster.nodes > nodes) {
                    cluster.nodes = nodes;
                }
            });
        }
        self.try_change(|plan| {
            let steps = plan.clients.iter_mut().flat_map(|client| &mut client.steps);
            steps.for_each(|step| step.sent = Sent::Once);
        });
    }

    /// Removes membership changes, all at once or by kind, and then the unused spare machines.
    fn drop_membership_changes(&mut self) {
        self.try_without(Fault::changes_members);
        self.try_without(|fault| matches!(fault, Fault::Replace { .. }));
        self.try_without(|fault| matches!(fault, Fault::Transfer { .. }));
        self.try_without(|fault| matches!(fault, Fault::Remove { .. }));
        self.try_without(|fault| matches!(fault, Fault::Join { .. }));
        let one_by_one = |plan: &mut Plan| {
            let faults = plan.cluster.iter_mut().flat_map(|cluster| &mut cluster.faults);
            for scheduled in faults {
                if let Fault::Join { machines } = &mut scheduled.fault {
                    *machines = 1;
                }
            }
        };
        self.try_change(one_by_one);
        for spares in [0, 1] {
            self.try_change(|plan| {
                if let Some(cluster) = plan.cluster.as_mut().filter(|cluster| cluster.spares > spares) {
                    cluster.spares = spares;
                }
            });
        }
    }

    /// Removes all faults of a kind; the others keep their start times.
    fn try_without(&mut self, is_meant: impl Fn(&Fault) -> bool) {
        let mut candidate = self.plan.clone();
        let faults = |plan: &Plan| plan.cluster.as_ref().map_or(0, |cluster| cluster.faults.len());
        for place in (0..faults(&candidate)).rev() {
            if candidate.cluster.as_ref().is_some_and(|cluster| is_meant(&cluster.faults[place].fault)) {
                candidate = List::ClusterFaults.without(&candidate, &(place..place + 1));
            }
        }
        self.attempt(candidate, SEEDS_FOR_MANY);
    }

    /// Makes pauses and lengths smaller, all at once and then one by one.
    fn shrink_numbers(&mut self) {
        for part in [100, 10, 2] {
            let mut candidate = self.plan.clone();
            cut::numbers(&mut candidate).into_iter().for_each(|number| *number /= part);
            self.attempt(candidate, SEEDS_FOR_FEW);
        }
        let count = cut::numbers(&mut self.plan).len();
        for place in 0..count {
            for part in [u64::MAX, 10, 2] {
                let mut candidate = self.plan.clone();
                *cut::numbers(&mut candidate)[place] /= part;
                if self.attempt(candidate, 1) {
                    break;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::Target;
    use crate::plan::{BrokenMinority, Profile, RunOptions, ScheduledFault};
    use crate::workload::Workload;

    fn plan() -> Plan {
        plan_of(Profile::Partition)
    }

    fn plan_of(profile: Profile) -> Plan {
        let options = RunOptions {
            profile,
            workload: Some(Workload::Append.into()),
            time_s: 60,
            mutants: Vec::new(),
            images: 20,
            black_box: false,
        };
        Plan::draw(3, &options)
    }

    fn keys(plan: &Plan) -> Vec<&str> {
        plan.clients.iter().flat_map(|client| &client.steps).filter_map(|step| step.key.as_deref()).collect()
    }

    #[test]
    fn what_the_failure_does_not_need_is_gone() {
        let plan = plan();
        let wanted: Vec<String> = keys(&plan).iter().step_by(7).take(3).map(|key| (*key).to_owned()).collect();
        let fault = plan.cluster.as_ref().unwrap().faults[1].fault.clone();
        let mut runs = 0;
        let fails = |plan: &Plan| {
            let keys = keys(plan);
            let faults = &plan.cluster.as_ref().unwrap().faults;
            wanted.iter().all(|key| keys.contains(&key.as_str())) && faults.iter().any(|one| one.fault == fault)
        };
        let small = minimise(&plan, None, |candidates| {
            runs += 1;
            candidates.iter().position(fails).map_or(Trial::Holds, Trial::Fails)
        });
        assert!(fails(&small));
        assert_eq!((Size::of(&small).faults, Size::of(&small).operations), (1, 3));
        assert_eq!((small.images.count, small.time_s, Size::of(&small).nodes), (0, 0, 1));
        assert!(small.clients.iter().flat_map(|client| &client.steps).all(|step| step.pause_micros == 0));
        assert!(runs < 400, "{runs}");
    }

    #[test]
    fn unneeded_membership_changes_are_removed() {
        let mut plan = plan_of(Profile::Membership);
        let cluster = plan.cluster.as_mut().unwrap();
        let removal = Fault::Remove { target: Target::Leader, runs_on: true };
        cluster.faults.push(ScheduledFault { wait_ms: 5, lasts_ms: 5, fault: removal.clone() });
        cluster.broken_minority = Some(BrokenMinority { broken: Target::Leader, cut_off: true });
        let has = |plan: &Plan| plan.cluster.as_ref().unwrap().faults.iter().any(|one| one.fault == removal);
        let small =
            minimise(&plan, None, |candidates| candidates.iter().position(has).map_or(Trial::Holds, Trial::Fails));
        let cluster = small.cluster.unwrap();
        assert_eq!((cluster.faults.len(), cluster.spares, cluster.broken_minority), (1, 0, None));
    }

    #[test]
    fn a_candidate_may_fail_under_another_seed_and_time_has_an_end() {
        let plan = plan();
        let small = minimise(&plan, None, |candidates| {
            let odd = candidates.iter().position(|plan| plan.seed % 2 == 0);
            odd.map_or(Trial::Holds, Trial::Fails)
        });
        assert_eq!((small.seed % 2, Size::of(&small).operations), (0, 0));
        let same = minimise(&plan, None, |_| Trial::Over);
        assert_eq!(Plan { acknowledged_min: plan.acknowledged_min, ..same }, plan);
    }

    #[test]
    fn what_is_left_keeps_its_time() {
        let plan = plan();
        let all: u64 = plan.clients[0].steps.iter().take(5).map(|step| step.pause_micros).sum();
        let less = List::Steps.without(&plan, &(1..4));
        let left: u64 = less.clients[0].steps.iter().take(2).map(|step| step.pause_micros).sum();
        assert_eq!(left, all);
        let waits = |plan: &Plan| plan.cluster.as_ref().unwrap().faults.iter().map(|one| one.wait_ms).sum::<u64>();
        assert_eq!(waits(&List::ClusterFaults.without(&plan, &(0..2))), waits(&plan));
    }
}
