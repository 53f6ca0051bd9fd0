//! Finds the members that run an older release, so that data they would misread is not written.
//!
//! A reachable member is probed, which detects a downgrade. For an unreachable member, its recorded level applies.

use super::members::{Member, members};
use crate::rpc::LeaderLocation;
use crate::running_node::RunningNode;
use crate::state_machine::FeatureLevel;
use crate::transaction::{CommitOptions, Consistency, Transaction};
use crate::{Error, Result};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::Space;
use vivarium_storage::runtime::{Instant, mutant, now, sometimes};

/// How long a connected member may take to respond to a probe. All members are probed concurrently.
const PROBE_TIME_MAX: Duration = Duration::from_millis(500);
/// How long a check waits for the local store to apply the admission of a new member.
const ADMISSION_TIME_MAX: Duration = Duration::from_secs(5);
/// How long recording a changed level may take. A failed attempt is repeated in the next round.
const RECORD_TIME_MAX: Duration = Duration::from_secs(2);

/// See [`crate::Node::members_below`].
///
/// # Errors
/// As [`crate::Node::members_below`].
pub(crate) async fn members_below(node: &Arc<RunningNode>, required: FeatureLevel) -> Result<Vec<u64>> {
    let members = members(node);
    if is_alone(node, &members) && FeatureLevel::running() >= required {
        return Ok(Vec::new());
    }
    let probed = join_all(members.iter().map(|member| probe(node, member))).await;
    if members.iter().any(|member| !is_admitted(node, member)) {
        node.progress.wait_for_index(node.raft_status.load().committed_index, now() + ADMISSION_TIME_MAX).await?;
    }
    let (_, recorded) = read_levels(node, &members).await?;
    let level = |(probed, recorded): (Option<FeatureLevel>, FeatureLevel)| match probed {
        Some(level) => level,
        None if recorded >= required => recorded,
        // A planted bug: only the members that answer are counted.
        None if mutant("unreachable-member-counts-as-upgraded") => required,
        None => {
            sometimes("an unreachable member holds a feature level back");
            recorded
        }
    };
    let levels = probed.into_iter().zip(recorded).map(level);
    let outdated = members.iter().zip(levels).filter(|(_, level)| *level < required);
    Ok(outdated.map(|(member, _)| member.node).collect())
}

/// See [`crate::Node::require_floor`].
///
/// # Errors
/// As [`crate::Node::require_floor`].
pub(crate) async fn require_floor(node: &Arc<RunningNode>, deadline: Instant) -> Result<()> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        if !raise_to_floor(node, &mut transaction).await? {
            return Ok(());
        }
        match transaction.commit(CommitOptions::default(), deadline).await {
            // Reading the level again resolves an unknown outcome.
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            committed => return committed.map(drop),
        }
    }
}

/// Makes a transaction require [`FeatureLevel::FLOOR`]. Returns false if the store does already.
///
/// # Errors
/// `Refused` while a member is below it; as [`crate::Node::members_below`].
pub(crate) async fn raise_to_floor(node: &Arc<RunningNode>, transaction: &mut Transaction) -> Result<bool> {
    // A simulated older release knows no level above its own.
    let floor = FeatureLevel::FLOOR.min(FeatureLevel::running());
    if transaction.required_level()? >= floor {
        return Ok(false);
    }

    let outdated = Vec::from_iter(members_below(node, floor).await?.iter().map(|id| format!("node {id}")));
    if !outdated.is_empty() {
        return Err(Error::Refused(format!(
            "these members are not known to run release 0.5.0 or later: {}. Start each of them with this release, or \
             remove it with `vivarium cluster remove`",
            outdated.join(", ")
        )));
    }
    transaction.require_level(floor)?;
    Ok(true)
}

/// Keeps the recorded levels current. Runs on every node.
#[derive(Default)]
pub(crate) struct FeatureLevelNegotiator {
    /// For each member: the start time of the connection on which it was last probed, and the result. A member changes
    /// its release only by restarting, which replaces the connection.
    probed: BTreeMap<u64, (Option<u64>, FeatureLevel)>,
}

impl FeatureLevelNegotiator {
    /// Probes the members that have reconnected or differ from their rows, and commits the levels that changed.
    ///
    /// # Errors
    /// Transaction errors.
    pub async fn refresh(&mut self, node: &Arc<RunningNode>) -> Result<()> {
        let members = members(node);
        if is_alone(node, &members) || node.leader.location() == LeaderLocation::Unknown {
            return Ok(());
        }
        self.probed.retain(|id, _| members.iter().any(|member| member.node == *id));
        // Read before probing: the commit then conflicts with a newer observation by another node.
        let (mut transaction, recorded) = read_levels(node, &members).await?;
        for (member, recorded) in members.iter().zip(recorded) {
            let connected_since = member.connection.as_ref().map(|connection| connection.since_micros);
            if self.probed.get(&member.node) == Some(&(connected_since, recorded)) {
                continue;
            }
            let Some(level) = probe(node, member).await else { continue };
            self.probed.insert(member.node, (connected_since, level));
            if level != recorded {
                transaction.put(Space::Meta, FeatureLevel::key(member.node), level.encode());
            }
        }
        transaction.commit(CommitOptions::default(), now() + RECORD_TIME_MAX).await.map(drop)
    }
}

fn is_alone(node: &RunningNode, members: &[Member]) -> bool {
    members.iter().all(|member| member.node == node.identity.node)
}

/// False for a member that Raft knows before the local store has applied its admission, which records its level.
fn is_admitted(node: &RunningNode, member: &Member) -> bool {
    member.node == node.identity.node || member.address.is_some()
}

/// The level that a member runs now; `None` if it is unreachable.
async fn probe(node: &RunningNode, member: &Member) -> Option<FeatureLevel> {
    if member.node == node.identity.node {
        return Some(FeatureLevel::running());
    }
    member.connection.as_ref().filter(|connection| connection.connected)?;
    node.leader.probe_feature_level(member.node, PROBE_TIME_MAX).await
}

/// The levels that the local store records for `members`, and the transaction that read them.
async fn read_levels(node: &Arc<RunningNode>, members: &[Member]) -> Result<(Transaction, Vec<FeatureLevel>)> {
    let mut transaction = Transaction::begin(node.clone(), Consistency::Stale, now()).await?;
    let keys: Vec<_> = members.iter().map(|member| FeatureLevel::key(member.node)).collect();
    let rows = transaction.get_many(Space::Meta, &keys).await?;
    let levels: vivarium_storage::Result<_> = rows.iter().map(|row| FeatureLevel::decode(row.as_ref())).collect();
    Ok((transaction, levels?))
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
