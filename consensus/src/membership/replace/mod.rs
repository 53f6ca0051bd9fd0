//! Replaces a node whose log is lost: it obtains a new id from the cluster and starts empty.
//! See docs/decisions/clusters.md#lost-logs.
//!
//! Each step can be repeated after a crash. Once the replacement marker is written, only a forced recovery can keep
//! the old id, or an operator who knows that the log was never lost.

use super::changes::REMOVED;
use super::join::{JoinClient, NodeAssignment};
use super::token::Token;
use crate::options::{ClusterOptions, NodeOptions};
use crate::rpc::Request;
use crate::state_machine::FeatureLevel;
use crate::{Error, Result, recovery};
use std::time::Duration;
use vivarium_storage::runtime::{Runtime, mutant, now, sleep, sometimes};
use vivarium_storage::{DataFolder, Identity, Replacement};

/// How long to keep trying: a majority of the peers may be starting or under repair.
const REPLACE_TIME_MAX: Duration = Duration::from_secs(30 * 60);
/// The timeout for a single peer.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);
/// The pause between rounds over all peers.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How often the wait is logged.
const WARN_INTERVAL: Duration = Duration::from_secs(10);
/// Advice to the operator while no peer assigns an id.
const UNMOUNTED_ADVICE: &str = "Is the disk of its log not mounted? Then stop this node, mount that same disk, delete the file \
    `replacement` in its directory, and start it; never do that for a corrupt log or a copy.";
const NO_MAJORITY_ADVICE: &str = "If a majority is lost, stop all nodes, mount their disks, compare ALL directories, \
    this one too, with `vivarium cluster recover --data DIR`, and add --force for the one with the latest entry";

/// Writes the replacement marker if the log is lost. False if the log is intact or no peer is known.
///
/// # Errors
/// Storage errors.
pub(crate) fn begin_replacement(folder: &DataFolder, identity: &Identity, options: &NodeOptions) -> Result<bool> {
    let has_seed_addresses = options.cluster.as_ref().is_some_and(|cluster| !cluster.others.is_empty());
    if !has_seed_addresses && folder.peers()?.keys().all(|peer| *peer == identity.node) {
        return Ok(false);
    }
    let Some(reason) = recovery::lost_log(folder, options)? else { return Ok(false) };
    let join_id = options.runtime.document_id().0;
    folder.begin_replacement(&Replacement { node: identity.node, join_id })?;
    tracing::error!(
        %reason,
        node = identity.node,
        "the log is lost, so this node cannot keep its number; requesting a new one from its cluster"
    );
    Ok(true)
}

/// Completes a pending replacement: obtains a new id and resets the folder for it. Returns the folder's resulting
/// identity.
///
/// # Errors
/// `Refused` if the node was removed, `Stopped` if no peer assigned an id in time; data folder errors.
pub(crate) async fn replace(
    folder: &DataFolder,
    identity: Identity,
    cluster: &ClusterOptions,
    token: &Token,
    runtime: &Runtime,
) -> Result<Identity> {
    let Some(Replacement { node: old, join_id }) = folder.replacement()? else { return Ok(identity) };
    let new = if mutant("node-without-log-keeps-its-id") {
        // A planted bug: the node starts empty under its old id.
        identity
    } else if identity.node == old {
        let request = Request::Replace {
            node: old,
            join_id,
            address: cluster.address().to_owned(),
            level: FeatureLevel::running(),
        };
        let NodeAssignment { node, epoch, mut peers } =
            request_id(folder, old, &request, JoinClient { options: cluster, token, runtime }).await?;
        peers.remove(&old);
        folder.set_peers(&peers)?;
        Identity { node, epoch, ..identity }
    } else {
        identity
    };
    let aside = folder.complete_replacement(&new)?;
    tracing::warn!(old, new = new.node, ?aside, "this node replaces the one whose log was lost; it starts empty");
    sometimes("a node whose log is lost gets a new number");
    Ok(new)
}

async fn request_id(
    folder: &DataFolder,
    old: u64,
    request: &Request,
    client: JoinClient<'_>,
) -> Result<NodeAssignment> {
    let peers = folder.peers()?;
    let deadline = now() + REPLACE_TIME_MAX;
    let mut warned_at = None;
    let mut last = String::from("none is known");
    let known = peers.iter().filter(|(peer, _)| **peer != old).map(|(_, address)| address);
    let addresses: Vec<&String> = known.chain(&client.options.others).collect();
    while now() < deadline {
        let mut refusal = None;
        for address in &addresses {
            match client.request_id(request, address, deadline.min(now() + REQUEST_TIME_MAX)).await {
                Ok(assignment) => return Ok(assignment),
                Err(Error::Refused(reason)) if reason == REMOVED => return Err(Error::Refused(reason)),
                Err(error) => {
                    last = format!("{address}: {error}");
                    if let Error::Refused(reason) = error {
                        refusal = Some(reason);
                    }
                }
            }
        }
        if warned_at.is_none_or(|warned_at| now() >= warned_at + WARN_INTERVAL) {
            warned_at = Some(now());
            match refusal {
                Some(reason) => tracing::warn!(
                    old,
                    "this node's log is lost, and the cluster rejects a new node in its place: {reason}. \
                     {UNMOUNTED_ADVICE}"
                ),
                None => tracing::warn!(
                    old,
                    last,
                    "no majority of the other nodes has put a new node in this one's place yet; it waits. {UNMOUNTED_ADVICE} {NO_MAJORITY_ADVICE}"
                ),
            }
        }
        sleep(RETRY_INTERVAL).await;
    }
    Err(Error::Stopped(format!(
        "its log is lost, and no majority of the other nodes has put a new node in the place of node {old}; last error: \
         {last}; start it again when they can be reached. {UNMOUNTED_ADVICE} {NO_MAJORITY_ADVICE}"
    )))
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
