//! The lists and numbers of a plan that the minimiser may shrink.

use crate::plan::Plan;
use std::ops::Range;

/// A list of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum List {
    /// Whole clients.
    Clients,
    /// The faults of a cluster.
    ClusterFaults,
    /// The faults of a single node.
    NodeFaults,
    /// Faults of the healed cluster.
    IsolatedFaults,
    /// Faults while the nodes found their cluster.
    FoundingFaults,
    /// The faults of the drill.
    DrillFaults,
    /// What operators do beside the clients.
    Operations,
    /// The steps of all clients, one client after the other.
    Steps,
    /// The flows of an application.
    Flows,
    /// The faults of its destinations.
    DestinationFaults,
    /// The early runs of its jobs.
    EarlyRuns,
}

/// All lists, those with the largest elements first.
pub(super) const LISTS: [List; 11] = [
    List::Clients,
    List::Flows,
    List::DestinationFaults,
    List::EarlyRuns,
    List::ClusterFaults,
    List::NodeFaults,
    List::IsolatedFaults,
    List::FoundingFaults,
    List::DrillFaults,
    List::Operations,
    List::Steps,
];

impl List {
    pub(super) fn len(self, plan: &Plan) -> usize {
        match self {
            List::Clients => plan.clients.len(),
            List::ClusterFaults => plan.cluster.as_ref().map_or(0, |cluster| cluster.faults.len()),
            List::Flows => plan.application.as_ref().map_or(0, |application| application.flows.len()),
            List::DestinationFaults => {
                plan.application.iter().flat_map(|one| &one.destination_faults).flatten().count()
            }
            List::EarlyRuns => plan.application.iter().flat_map(|one| &one.early_runs).flatten().count(),
            List::DrillFaults => plan.drill.as_ref().map_or(0, |drill| drill.faults.len()),
            List::Operations => plan.operations.len(),
            List::NodeFaults => plan.node_faults.len(),
            List::IsolatedFaults => plan.cluster.as_ref().map_or(0, |cluster| cluster.isolated_faults.len()),
            List::FoundingFaults => plan.cluster.iter().flat_map(|one| &one.founding).map(|one| one.faults.len()).sum(),
            List::Steps => plan.clients.iter().map(|client| client.steps.len()).sum(),
        }
    }

    /// A plan without some elements. Later elements keep their start times.
    pub(super) fn without(self, plan: &Plan, range: &Range<usize>) -> Plan {
        let mut plan = plan.clone();
        match self {
            List::Clients => drop(plan.clients.drain(range.clone())),
            List::Flows => plan.application.iter_mut().for_each(|one| drop(one.flows.drain(range.clone()))),
            List::DestinationFaults => {
                for faults in plan.application.iter_mut().flat_map(|one| &mut one.destination_faults) {
                    faults.drain(range.clone());
                }
            }
            List::EarlyRuns => {
                for runs in plan.application.iter_mut().flat_map(|one| &mut one.early_runs) {
                    runs.drain(range.clone());
                }
            }
            List::DrillFaults => plan.drill.iter_mut().for_each(|one| drop(one.faults.drain(range.clone()))),
            List::Operations => drop(plan.operations.drain(range.clone())),
            List::NodeFaults => drop(plan.node_faults.drain(range.clone())),
            List::ClusterFaults => {
                if let Some(cluster) = &mut plan.cluster {
                    let gone = cluster.faults.drain(range.clone()).map(|one| one.wait_ms).sum::<u64>();
                    if let Some(next) = cluster.faults.get_mut(range.start) {
                        next.wait_ms += gone;
                    }
                }
            }
            List::IsolatedFaults => {
                if let Some(cluster) = &mut plan.cluster {
                    cluster.isolated_faults.drain(range.clone());
                }
            }
            List::FoundingFaults => {
                if let Some(founding) = plan.cluster.as_mut().and_then(|cluster| cluster.founding.as_mut()) {
                    founding.faults.drain(range.clone());
                }
            }
            List::Steps => {
                let mut begin = 0;
                for client in &mut plan.clients {
                    let count = client.steps.len();
                    let here = |at: usize| at.clamp(begin, begin + count) - begin;
                    let part = here(range.start)..here(range.end);
                    let gone = client.steps.drain(part.clone()).map(|step| step.pause_micros).sum::<u64>();
                    if let Some(next) = client.steps.get_mut(part.start) {
                        next.pause_micros += gone;
                    }
                    begin += count;
                }
            }
        }
        plan
    }
}

/// The pauses and lengths of a plan.
pub(super) fn numbers(plan: &mut Plan) -> Vec<&mut u64> {
    let faults = plan.cluster.iter_mut().flat_map(|cluster| &mut cluster.faults);
    let faults = faults.flat_map(|one| [&mut one.wait_ms, &mut one.lasts_ms]);
    let node_faults = plan.node_faults.iter_mut().flat_map(|one| [&mut one.at_ms, &mut one.wait_ms]);
    let steps = plan.clients.iter_mut().flat_map(|client| &mut client.steps);
    let steps = steps.flat_map(|step| [&mut step.at_ms, &mut step.pause_micros]);
    faults.chain(node_faults).chain(steps).collect()
}
