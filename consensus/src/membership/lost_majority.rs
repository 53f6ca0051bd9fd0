//! Notices that a node reaches too few voters for any election, and tells the operator what to do.
//!
//! A node cannot tell whether the others are cut off, stopped or lost, so the advice covers each case.

use crate::running_node::RunningNode;
use std::fmt;
use std::time::Duration;
use vivarium_storage::runtime::{Instant, now};

/// Longer than a restart of the other nodes usually takes.
const REPORT_DELAY: Duration = Duration::from_secs(10);
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// A node reaches neither a leader nor a majority of the voters. It displays as a message fragment with advice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostMajority {
    /// The number of voters.
    pub voters: usize,
    /// The voters that the node has no connection to.
    pub unreachable: Vec<u64>,
}

/// Logs a lost majority while it lasts, and its end.
#[derive(Default)]
pub(crate) struct MajorityWatch {
    /// `None` while the majority is reachable.
    next_report: Option<Instant>,
    has_reported: bool,
}

impl LostMajority {
    /// `None` if the other voters are a majority.
    pub fn among(voters: usize, unreachable: Vec<u64>) -> Option<LostMajority> {
        (voters > 0 && 2 * unreachable.len() >= voters).then_some(LostMajority { voters, unreachable })
    }

    /// `None` while the node is connected to a leader or to a majority.
    pub(crate) fn of(node: &RunningNode) -> Option<LostMajority> {
        let (transport, status) = (node.address_book.transport()?, node.raft_status.load());
        let reaches = |id: u64| id == node.identity.node || transport.is_connected(id);
        if status.leader.is_some_and(reaches) {
            return None;
        }
        LostMajority::among(status.voters.len(), status.voters.iter().copied().filter(|id| !reaches(*id)).collect())
    }
}

impl fmt::Display for LostMajority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes: Vec<String> = self.unreachable.iter().map(|id| format!("node {id}")).collect();
        write!(
            f,
            "this node reaches {} of {} voters, which is not a majority. Start or reconnect {}. If too many are lost \
             permanently, stop all survivors and pass their directories to `vivarium cluster recover` or `vivarium \
             backup --data`",
            self.voters - nodes.len(),
            self.voters,
            nodes.join(", ")
        )
    }
}

impl MajorityWatch {
    /// Looks at the node again.
    pub fn check(&mut self, node: &RunningNode) {
        let Some(lost) = LostMajority::of(node) else {
            if std::mem::take(self).has_reported {
                tracing::info!("a majority of the voters is reachable again");
            }
            return;
        };
        if now() >= *self.next_report.get_or_insert_with(|| now() + REPORT_DELAY) {
            tracing::error!(reason = %lost, "the majority is lost: no writes and no strong reads");
            (self.next_report, self.has_reported) = (Some(now() + REPORT_INTERVAL), true);
        }
    }
}
