//! Where the shards are, as the control plane reports it: a table, and what an operator should do about it.

use super::membership::{Member, Membership};
use crate::client::Client;
use crate::terminal::{self, CliError, or_dash, sentence};
use indicatif::HumanBytes;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;
use vivarium_storage::engine::{Shard, ShardSet};

const SHARDS: &str = "{ shards { replicas paused settled underReplicated unavailable
  nodes { node zone leaving reachable holds target copying deleting storeBytes copiedBytes writtenRows appliedIndex } } }";

/// From so many nodes on, fewer replicas and voters are suggested.
const SUGGESTION_NODES_MIN: usize = 6;

/// The control plane's `Shards`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Layout {
    pub(super) replicas: Option<usize>,
    pub(super) paused: bool,
    pub(super) settled: bool,
    pub(super) under_replicated: Vec<u8>,
    pub(super) unavailable: Vec<u8>,
    pub(super) nodes: Vec<ShardNode>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ShardNode {
    pub node: String,
    pub zone: Option<String>,
    pub leaving: bool,
    pub reachable: bool,
    pub holds: Vec<u8>,
    pub target: Vec<u8>,
    pub copying: Vec<u8>,
    pub deleting: Vec<u8>,
    pub store_bytes: Option<String>,
    pub copied_bytes: Option<String>,
    pub written_rows: Option<String>,
    pub applied_index: Option<String>,
}

impl Layout {
    /// Fetches the layout from a server.
    ///
    /// # Errors
    /// When the server is unreachable or runs a release without shards.
    pub fn fetch(client: &Client) -> Result<Layout, CliError> {
        client.admin_field(SHARDS, &json!({}))
    }

    /// Whether this node hands over its shards.
    pub fn is_leaving(&self, node: u64) -> bool {
        self.nodes.iter().any(|each| each.leaving && each.node == node.to_string())
    }

    /// The replicas that nodes have yet to copy.
    pub(super) fn copies_left(&self) -> usize {
        self.nodes.iter().map(|node| ((set(&node.target) - set(&node.holds)) | set(&node.copying)).len()).sum()
    }

    /// A row for each node. Rates are those since `earlier`, which was fetched `elapsed` before this layout.
    pub(super) fn table(&self, membership: &Membership, earlier: &Layout, elapsed: Duration) -> String {
        let rows_per_second = |node: &ShardNode| {
            let before = earlier.nodes.iter().find(|each| each.node == node.node)?;
            // A restart resets the count.
            let rows = number(node.written_rows.as_deref())?.checked_sub(number(before.written_rows.as_deref())?)?;
            Some(format!("{:.0}", rows as f64 / elapsed.as_secs_f64()))
        };
        let row = |node: &ShardNode| {
            [
                node.node.clone(),
                or_dash(node.zone.as_ref()),
                node.holds.len().to_string(),
                node.target.len().to_string(),
                or_dash(bytes(node.store_bytes.as_deref())),
                or_dash(rows_per_second(node)),
                node.state(membership),
            ]
        };
        terminal::table(["node", "zone", "shards", "target", "store", "rows/s", "state"], self.nodes.iter().map(row))
    }

    /// The overall state, then a line for each problem.
    pub(super) fn summary(&self, membership: &Membership) -> String {
        let (count, staying) = (Shard::COUNT, self.nodes.iter().filter(|node| !node.leaving).count());
        let replicas = match self.replicas {
            None => format!("Target: every node holds all {count} shards."),
            Some(1) => format!("Target: 1 replica of each of the {count} shards, so no node may fail."),
            Some(replicas) if replicas > staying => {
                format!("Target: {replicas} replicas of each of the {count} shards, once there are enough nodes.")
            }
            Some(replicas) => format!("Target: {replicas} replicas of each of the {count} shards."),
        };
        let moves = match (self.paused, self.settled, self.copies_left()) {
            (true, ..) => "Moves are paused: `vivarium cluster shards --resume` resumes them.".to_owned(),
            (false, true, _) => "Nothing is left to move.".to_owned(),
            (false, false, 0) => "Shards are moving: `vivarium cluster shards --wait` shows the progress.".to_owned(),
            (false, false, left) => {
                format!("Replicas left to copy: {left}. `vivarium cluster shards --wait` shows the progress.")
            }
        };
        [format!("{replicas} {moves}")].into_iter().chain(self.warnings(membership)).collect::<Vec<_>>().join("\n")
    }

    /// How a large cluster in which every node holds everything could commit more.
    pub(super) fn suggestion(&self, membership: &Membership) -> Option<String> {
        let is_healthy = self.settled && self.warnings(membership).is_empty();
        let (voters, cost) = match membership.voters_max > 3 {
            true => (", and serve every node with `--voters-max 3`", ", and only one voter may be down"),
            false => ("", ""),
        };
        (is_healthy && self.replicas.is_none() && self.nodes.len() >= SUGGESTION_NODES_MIN).then(|| {
            format!(
                "To commit more, run `vivarium cluster shards --replicas 3`{voters}. The data then survives the loss \
                 of two nodes{cost}."
            )
        })
    }

    /// The shards that keep the log from being purged. Replicas that a shard is about to lose do not count.
    fn without_majority(&self) -> ShardSet {
        let lacks_majority = |shard: &Shard| {
            let count = |has: &dyn Fn(&ShardNode) -> bool| self.nodes.iter().filter(|node| has(node)).count();
            let holds = |node: &ShardNode| node.holds.contains(&shard.number());
            let replicas = count(&holds).min(count(&|node| node.target.contains(&shard.number())));
            count(&|node| node.reachable && holds(node)) <= replicas / 2
        };
        ShardSet::ALL.iter().filter(|_| self.replicas.is_some()).filter(lacks_majority).collect()
    }

    fn warnings(&self, membership: &Membership) -> Vec<String> {
        let unavailable = set(&self.unavailable);
        let outvoted = (set(&self.under_replicated) & self.without_majority()) - unavailable;
        let few = set(&self.under_replicated) - outvoted - unavailable;
        let mut lines = Vec::new();
        let has_lost_majority = membership.has_lost_majority();
        if has_lost_majority {
            lines.push(
                "No majority of the voters is reachable, so there is no leader, and no node can be removed. If too many \
                 are lost permanently, stop all survivors and pass their directories to `vivarium cluster recover`."
                    .to_owned(),
            );
        }
        for Member { node, .. } in membership.members.iter().filter(|member| member.is_stalled()) {
            lines.push(format!("The disk of node {node} is stalled. Repair it, or replace the node."));
        }
        if !unavailable.is_empty() {
            lines.push(format!("No reachable node has {unavailable}: requests that need this data fail."));
        }
        let is_stuck = |node: &&ShardNode| node.reachable && !(set(&node.holds) & unavailable).is_empty();
        for ShardNode { node, .. } in self.nodes.iter().filter(is_stuck) {
            lines.push(format!(
                "Node {node} should serve some of them, but is behind. If this persists, check its log; if it has lost its \
                 store, put the store back or restore a backup."
            ));
        }
        if !outvoted.is_empty() {
            lines.push(format!(
                "No majority of the replicas of {outvoted} is reachable: the log grows on every node until writes are \
                 rejected."
            ));
        }
        if !few.is_empty() {
            lines.push(format!("Too few replicas serve {few}."));
        }
        for ShardNode { node, holds, .. } in self.nodes.iter().filter(|node| !node.reachable) {
            let upgrade = if self.replicas.is_none() { ", or runs a release without shards" } else { "" };
            let remedy = if !(set(holds) & unavailable).is_empty() {
                ". It cannot be removed before its shards are back; if all their replicas are lost, restore a backup"
                    .to_owned()
            } else if has_lost_majority {
                String::new()
            } else {
                format!(". If it is lost permanently, run `vivarium cluster remove {node}`")
            };
            lines.push(sentence(&format!("node {node} is unreachable{upgrade}. Start it{remedy}")));
        }
        lines
    }
}

impl ShardNode {
    /// The bytes received so far of the current copy.
    pub fn copied(&self) -> Option<HumanBytes> {
        bytes(self.copied_bytes.as_deref()).filter(|_| !self.copying.is_empty())
    }

    /// The last entry that it has applied, if it responded.
    pub fn applied(&self) -> Option<u64> {
        number(self.applied_index.as_deref())
    }

    fn state(&self, membership: &Membership) -> String {
        let arrived = self.copied().map(|bytes| format!(" ({bytes} so far)")).unwrap_or_default();
        let states = [
            (!self.reachable).then(|| "unreachable".to_owned()),
            self.leaving.then(|| "leaving".to_owned()),
            (!self.copying.is_empty()).then(|| format!("copying {}{arrived}", self.copying.len())),
            (!self.deleting.is_empty()).then(|| format!("deleting {}", self.deleting.len())),
        ];
        let alarms = membership.disk_alarms(&self.node);
        let states: Vec<String> = states.into_iter().flatten().chain(alarms).collect();
        if states.is_empty() { "ok".to_owned() } else { states.join(", ") }
    }
}

fn set(numbers: &[u8]) -> ShardSet {
    numbers.iter().copied().filter_map(Shard::new).collect()
}

fn number(text: Option<&str>) -> Option<u64> {
    text?.parse().ok()
}

fn bytes(text: Option<&str>) -> Option<HumanBytes> {
    number(text).map(HumanBytes)
}
