//! `vivarium cluster shards --check`: whether the cluster is complete, so that the next node may be stopped.
//!
//! It needs only fields that the last release has too, and so can guard the upgrade from it.

use super::layout::ShardNode;
use super::membership::{Member, Membership};
use super::{Layout, MoveProgress};
use crate::cli::progress::{IDLE_TIMEOUT, POLL_INTERVAL, ProgressDisplay};
use crate::client::Client;
use crate::terminal::{CliError, Exit};
use serde::Deserialize;
use std::time::{Duration, Instant};

/// How long a node may take to apply what another one had applied. Under load, all nodes differ at any instant.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(2);

/// The control plane's `Cluster`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Risks {
    nodes_missing_keys: Vec<String>,
    region_warnings: Vec<String>,
}

const RISKS: &str = "{ cluster { node nodesMissingKeys regionWarnings } }";

/// The state of a cluster, as one node sees it.
pub(super) struct Check {
    pub membership: Membership,
    pub layout: Layout,
    /// The last entry that any node had applied when the check began.
    pub applied_index: u64,
    /// The nodes that are not ready for lack of a master key, or would not be after a restart.
    pub nodes_missing_keys: Vec<String>,
    /// The losses of regions that the cluster would not survive. They are no reason to keep a node running.
    pub region_warnings: Vec<String>,
}

impl Check {
    /// Fetches the state from a server, and gives its nodes a moment to reach the most advanced one.
    #[expect(clippy::disallowed_methods, reason = "a pause between two looks at another process")]
    pub fn fetch(client: &Client) -> Result<Check, CliError> {
        let mut check = Check::of(Membership::fetch(client)?, Layout::fetch(client)?);
        let began = Instant::now();
        while check.lagging().next().is_some() && began.elapsed() < CATCH_UP_TIME_MAX {
            std::thread::sleep(POLL_INTERVAL);
            check.layout = Layout::fetch(client)?;
        }
        let Risks { nodes_missing_keys, region_warnings } = client.admin_query(RISKS)?;
        Ok(Check { nodes_missing_keys, region_warnings, ..check })
    }

    /// The state at a first look.
    pub fn of(membership: Membership, layout: Layout) -> Check {
        let applied_index = layout.nodes.iter().filter_map(ShardNode::applied).max().unwrap_or_default();
        Check { membership, layout, applied_index, nodes_missing_keys: Vec::new(), region_warnings: Vec::new() }
    }

    /// Fetches the state until the cluster is complete, or `time_max` has passed. Tolerates a server that is starting.
    #[expect(clippy::disallowed_methods, reason = "a pause between two looks at another process")]
    pub fn wait(client: &Client, time_max: Duration) -> Result<Check, CliError> {
        let (mut shown, mut pace) = (ProgressDisplay::new(), MoveProgress::default());
        let (began, mut heard) = (Instant::now(), Instant::now());
        loop {
            let was_ready = client.is_ready();
            let (fetched, is_over) = (Check::fetch(client), began.elapsed() >= time_max);
            match fetched {
                Ok(check) => {
                    let Some(problem) = check.problems().into_iter().next().filter(|_| !is_over) else {
                        return Ok(check);
                    };
                    heard = Instant::now();
                    shown.show(format!("{problem} {}", pace.describe(&check.layout, heard)));
                }
                // A ready server that refuses the key will keep doing so.
                Err(failure) if was_ready && failure.exit != Exit::Unreachable => return Err(failure),
                Err(failure) if is_over || heard.elapsed() >= IDLE_TIMEOUT => return Err(failure),
                Err(_) => {}
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// What to tell the operator of a complete cluster.
    ///
    /// # Errors
    /// `Found`, with the problems, if it is not complete.
    pub fn verdict(&self) -> Result<&'static str, CliError> {
        let problems = self.problems();
        if !problems.is_empty() {
            return Err(CliError::new(Exit::Found, format!("Do not stop another node. {}", problems.join(" "))));
        }
        Ok(match (self.layout.replicas, self.voters()) {
            (Some(1), _) => "The cluster is complete, but with 1 replica its data is unavailable while a node is down.",
            (_, ..3) => "The cluster is complete, but with fewer than 3 voters it is unavailable while a node is down.",
            _ => "The cluster is complete: one node may be stopped.",
        })
    }

    /// A sentence for each reason not to stop a node.
    fn problems(&self) -> Vec<String> {
        let (Membership { leader, voters_max, members }, layout) = (&self.membership, &self.layout);
        let mut problems = Vec::from_iter(leader.is_none().then(|| "No leader is known.".to_owned()));
        let unreachable = layout.nodes.iter().filter(|node| !node.reachable);
        problems.extend(unreachable.map(|node| format!("Node {} is unreachable.", node.node)));
        problems.extend(self.lagging().map(|(node, lag)| format!("Node {node} is behind; entries to apply: {lag}.")));
        let lacks_key =
            |node: &String| format!("Node {node} is missing a master key: see `vivarium encryption status`.");
        problems.extend(self.nodes_missing_keys.iter().map(lacks_key));
        for member @ Member { node, part, .. } in members {
            if member.is_stalled() {
                problems.push(format!("The disk of node {node} is stalled."));
            }
            problems.extend(crate::cli::cluster::clocks::wrong_clock(node, member.clock_offset_seconds));
            match part.as_str() {
                "VOTER" => {}
                "LEARNER" if self.voters() >= *voters_max => {}
                "LEAVING" => problems.push(format!("Node {node} is being removed.")),
                _ => problems.push(format!("Node {node} does not vote yet.")),
            }
        }
        if !layout.under_replicated.is_empty() {
            problems.push(format!("Shards with too few replicas: {}.", layout.under_replicated.len()));
        }
        let staying = layout.nodes.iter().filter(|node| !node.leaving).count();
        if let Some(replicas) = layout.replicas.filter(|replicas| *replicas > staying) {
            problems.push(format!("{replicas} replicas need {replicas} nodes, and the cluster has {staying}."));
        }
        if !layout.settled && !layout.paused {
            problems.push("Shards are moving.".to_owned());
        }
        problems
    }

    /// The nodes that have not reached `applied_index`, and by how many entries.
    fn lagging(&self) -> impl Iterator<Item = (&str, u64)> {
        let lags = self
            .layout
            .nodes
            .iter()
            .filter_map(|node| Some((node.node.as_str(), self.applied_index.saturating_sub(node.applied()?))));
        lags.filter(|(_, lag)| *lag > 0)
    }

    fn voters(&self) -> usize {
        self.membership.members.iter().filter(|member| member.part == "VOTER").count()
    }
}
