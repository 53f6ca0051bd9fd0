//! Invariants of the nodes' statuses at any moment: one leader per term, and one history.

use super::Violation;
use std::collections::BTreeMap;
use vivarium_consensus::{NodeStatus, Role};

/// The statuses observed so far in a run.
#[derive(Clone, Debug, Default)]
pub struct StatusChecker {
    /// The leader of each term.
    leaders: BTreeMap<u64, u64>,
    /// The version of the store after each entry of the log.
    versions: BTreeMap<u64, (u64, u64)>,
    /// The last status of each node, and the boot in which it was observed.
    last: BTreeMap<u64, (u64, NodeStatus)>,
}

impl StatusChecker {
    /// Observes the status of a node in one boot.
    ///
    /// # Errors
    /// The violated invariant.
    pub fn observe(&mut self, generation: u64, status: &NodeStatus) -> Result<(), Violation> {
        let node = status.node;
        let wrong = |class: &str, detail: String| Err(Violation::new("raft", class, detail));
        if status.role == Role::Leader {
            let leader = *self.leaders.entry(status.term).or_insert(node);
            if leader != node {
                return wrong("two-leaders", format!("nodes {leader} and {node} both led in term {}", status.term));
            }
        }
        let NodeStatus { applied_index: applied, committed_index: committed, last_index: last, .. } = *status;
        if applied > committed || committed > last {
            let detail = format!("node {node} has applied {applied}, committed {committed}, last {last}");
            return wrong("out-of-order", detail);
        }
        let version = status.version.0;
        let (first, known) = *self.versions.entry(applied).or_insert((node, version));
        if known != version {
            let detail = format!(
                "after entry {applied} node {first} was at version {known}, node {node} is at version {version}"
            );
            return wrong("histories-differ", detail);
        }
        if let Some((generation_before, before)) = self.last.insert(node, (generation, status.clone()))
            && generation_before == generation
            && before.stopped.is_none()
            && (status.term < before.term || applied < before.applied_index || version < before.version.0)
        {
            let detail = format!(
                "node {node} went from term {}, applied {}, version {} to term {}, applied {applied}, version {version}",
                before.term, before.applied_index, before.version.0, status.term
            );
            return wrong("went-back", detail);
        }
        Ok(())
    }

    /// Terms in which a leader was observed.
    pub fn terms_led(&self) -> u64 {
        self.leaders.len() as u64
    }
}
