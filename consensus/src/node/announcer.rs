//! The background task that keeps this node's address and region and its peers' feature levels recorded in the cluster.
//!
//! It also moves leadership to a preferred region, and starts the work on shards,
//! so that a cluster without a shard map has no task for that.

use super::lifecycle::NodeLifecycle;
use super::{BackgroundTasks, lock};
use crate::membership::{
    FeatureLevelNegotiator, MajorityWatch, PreferredLeader, check_not_removed, discover_peers, find_duplicate,
    record_region, update_address,
};
use crate::rpc::{LeaderLocation, Request};
use crate::running_node::RunningNode;
use crate::transport::Transport;
use crate::{Error, Result};
use std::sync::{Arc, Weak};
use std::time::Duration;
use vivarium_storage::runtime::{self, now, sometimes};

/// The timeout of one announcement, and the interval between announcements.
const ANNOUNCE_TIME_MAX: Duration = Duration::from_secs(5);
const ANNOUNCE_EVERY: Duration = Duration::from_secs(1);
/// So many members vote under any setting.
const VOTERS_MIN: usize = 3;

/// Keeps this node's address current in the member table, and stops the node if it turns out to have been removed.
/// While no leader is known, also probes the seed addresses in `others`.
pub(super) async fn run(
    lifecycle: Weak<NodeLifecycle>,
    tasks: Weak<BackgroundTasks>,
    address: String,
    others: Vec<String>,
) {
    let mut asked = None;
    let mut levels = FeatureLevelNegotiator::default();
    let mut majority = MajorityWatch::default();
    let mut preferred_leader = PreferredLeader::default();
    let mut has_rebalancer = false;
    loop {
        match lifecycle.upgrade().map(|lifecycle| lifecycle.running()) {
            None | Some(Err(Error::Stopped(_))) => return,
            // The node is reopening.
            Some(Err(_)) => {}
            Some(Ok(node)) => {
                if matches!(node.progress.check(), Err(Error::Stopped(_))) {
                    return;
                }
                if !has_rebalancer && node.address_book.shard_map().is_some() {
                    has_rebalancer = true;
                    let Some(tasks) = tasks.upgrade() else { return };
                    lock(&tasks).push(runtime::spawn_dedicated("shards", super::shards::rebalance(lifecycle.clone())));
                }
                majority.check(&node);
                let mut duplicate = find_duplicate(&node, &address, &mut asked).await;
                if duplicate.is_none() && node.leader.location() == LeaderLocation::Unknown {
                    duplicate = discover_peers(&node, &others).await;
                }
                if let Some(reason) = duplicate {
                    return node.progress.stop(reason);
                }
                match announce_once(&node, &address).await {
                    Ok(()) => {}
                    Err(Error::Refused(reason)) => {
                        sometimes("a node is told that it was removed");
                        node.progress.stop(reason);
                    }
                    Err(error) => tracing::debug!(%error, "could not announce this node's address"),
                }
                if let Err(error) = levels.refresh(&node).await {
                    tracing::debug!(%error, "feature levels could not be recorded");
                }
                if let Err(error) = poll_zones(&node).await {
                    tracing::debug!(%error, "the zones of the members are not known");
                }
                poll_voters_max(&node).await;
                if node.leader.location() != LeaderLocation::Unknown
                    && let Err(error) = record_region(&node).await
                {
                    tracing::debug!(%error, "could not record this node's region");
                }
                preferred_leader.round(&node).await;
            }
        }
        runtime::sleep(ANNOUNCE_EVERY).await;
    }
}

/// A leader that must choose among its members needs their zones. Without a shard map it asks for them.
async fn poll_zones(node: &RunningNode) -> Result<()> {
    let has_choice = node.address_book.member_table().present().count() > node.address_book.voters_max();
    if has_choice && node.leader.location() == LeaderLocation::Local && node.address_book.shard_map().is_none() {
        let poll = node.shards.poll_replicas(0, None, |_| false).await?;
        node.address_book.learn_zones(poll.0.into_iter().map(|(id, report)| (id, report.zone)).collect());
    }
    Ok(())
}

/// The leader's setting applies, so it decides whether a learner waits for a vote. It is asked once in each term.
async fn poll_voters_max(node: &RunningNode) {
    let (book, term) = (&node.address_book, node.raft_status.load().term);
    if let LeaderLocation::Remote(leader) = node.leader.location()
        && book.member_table().present().count() > VOTERS_MIN
        && book.leaders_voters_max(term).is_none()
        && let Some(leaders) = node.leader.probe_voters_max(leader).await
    {
        book.learn_voters_max(term, leaders);
        if leaders != book.voters_max() {
            tracing::warn!(
                own = book.voters_max(),
                leaders,
                "cluster.voters_max differs from the leader's, which applies"
            );
        }
    }
}

/// Connected followers that send nothing, possibly because they lack this leader's address.
fn silent_followers(node: &RunningNode) -> Vec<u64> {
    let raft_status = node.raft_status.load();
    let peers = node.address_book.transport().map(Transport::peers).unwrap_or_default();
    let silent = raft_status.followers.iter().filter(|follower| !follower.active).map(|follower| follower.node);
    silent.filter(|id| peers.iter().any(|peer| peer.node == *id && peer.connected)).collect()
}

async fn announce_once(node: &Arc<RunningNode>, address: &str) -> Result<()> {
    let id = node.identity.node;
    let deadline = now() + ANNOUNCE_TIME_MAX;
    check_not_removed(node, id)?;
    let member_table = node.address_book.member_table();
    node.leader.notify_peers(&silent_followers(node), &Request::Announce(address.to_owned())).await;
    let is_known = member_table.get(id).is_some_and(|row| row.address == address);
    match node.leader.location() {
        // The leader may lack this address, or may have removed this node; either way it will not make contact.
        LeaderLocation::Unknown => {
            let request = Request::Announce(address.to_owned());
            node.leader.call_any_peer(&request, deadline).await.map(|_| ())
        }
        LeaderLocation::Local | LeaderLocation::Remote(_) if is_known => Ok(()),
        LeaderLocation::Local | LeaderLocation::Remote(_) => update_address(node, id, address, deadline).await,
    }
}
