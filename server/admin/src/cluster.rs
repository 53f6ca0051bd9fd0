//! Cluster membership in the control plane: status, member removal and leadership transfer.
//!
//! Refusals are members of the result unions, so clients can handle them by type.

use super::big_int::BigInt;
use super::context::session_of;
use super::disk::DiskAlarm;
use super::error::{refused, unexpected_of_node};
use super::mutation::RefusedChange;
use super::regions::{self, Region};
use super::shards::SURVEY_COMPLEXITY;
use super::status::Role;
use async_graphql::{ComplexObject, Context, Enum, SimpleObject, Union};
use std::time::Duration;
use vivarium_consensus::shards::ShardMap;
use vivarium_consensus::{self as consensus, Error as NodeError, Node, REMOVED};
use vivarium_http::AppState;
use vivarium_schema::auth::Scope;
use vivarium_schema::control::AuditLog;
use vivarium_storage::runtime::{BoxFuture, Instant, now, sleep};

/// Timeout of a membership change: enough for several elections and for a learner to catch up.
const CHANGE_TIME_MAX: Duration = Duration::from_secs(30);
/// How often a drain is polled for completion.
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(200);
const REMOVE_ACTION: &str = "member.remove";

/// The cluster, as the node that was asked knows it.
#[derive(SimpleObject)]
#[graphql(complex)]
pub struct Cluster {
    /// The cluster's id.
    id: String,
    /// The node that was asked.
    node: BigInt,
    /// The leader that it knows of.
    leader: Option<BigInt>,
    /// The Raft term.
    term: BigInt,
    /// Whether its nodes encrypt their connections to each other with TLS certificates.
    peer_tls: bool,
    /// How many nodes vote at most, by the leader's settings.
    voters_max: usize,
    /// All nodes, in ascending order.
    members: Vec<Member>,
    /// The regions in which the leader is to be, the best first.
    preferred_regions: Vec<String>,
    /// A sentence for each region whose loss the cluster would not survive, and for other flaws of its layout.
    region_warnings: Vec<String>,
}

/// A node of the cluster.
#[derive(SimpleObject)]
pub struct Member {
    /// Its number.
    node: BigInt,
    /// Where the others reach it; null for a node that never met another.
    address: Option<String>,
    /// What it is in the group.
    part: Part,
    /// The node that it replaced automatically, because that node's log was corrupt.
    replaces: Option<BigInt>,
    /// What it does there; null when the node that was asked does not know.
    role: Option<Role>,
    /// The last entry that it is known to have on disk. Only the leader knows that of others.
    matched_index: Option<BigInt>,
    /// Entries that it is behind with. Only the leader knows that of others.
    lag: Option<BigInt>,
    /// The node from which this learner gets the log; null if that is the leader. Only the leader knows that of others.
    source: Option<BigInt>,
    /// Whether the node that was asked reaches it; null when it does not know.
    reachable: Option<bool>,
    /// Since when it is not reached, in microseconds since 1970; null while it is, or when that is not known.
    unreachable_since: Option<BigInt>,
    /// What is wrong with its disk, as far as the node that was asked has heard.
    disk_alarms: Vec<DiskAlarm>,
    /// How far its clock is ahead of the cluster's time. A node knows that of itself and of the voters that it reaches.
    clock_offset_seconds: Option<f64>,
}

/// What a node is in the group.
#[derive(Clone, Copy, PartialEq, Eq, Enum)]
pub enum Part {
    /// It was given a number, and has not been taken in yet.
    Expected,
    /// It follows the log and does not vote: it catches up, or the cluster has enough voters.
    Learner,
    /// It votes.
    Voter,
    /// Its removal was requested and has not completed.
    Leaving,
}

#[ComplexObject]
impl Cluster {
    /// The nodes that respond, and whose configuration is missing a master key under which a database encrypts.
    #[graphql(complexity = "SURVEY_COMPLEXITY")]
    async fn nodes_missing_keys(&self, context: &Context<'_>) -> async_graphql::Result<Vec<BigInt>> {
        let nodes = context.data::<AppState>()?.databases().members_missing_keys().await.map_err(refused)?;
        Ok(nodes.into_iter().map(BigInt).collect())
    }

    /// Its regions, by name. Asks every connected node for its round trips.
    #[graphql(complexity = "SURVEY_COMPLEXITY + child_complexity")]
    async fn regions(&self, context: &Context<'_>) -> async_graphql::Result<Vec<Region>> {
        regions::regions(context.data::<AppState>()?.node()).await
    }
}

impl Cluster {
    /// The cluster as a node knows it now.
    ///
    /// # Errors
    /// When the node is reopening or has stopped.
    pub fn of(node: &Node) -> async_graphql::Result<Cluster> {
        let members = node.members().map_err(|error| unexpected_of_node(&error))?;
        let (status, disks) = (node.status(), node.disk_alarms());
        let (clocks, feeds) = (node.clock_status(), node.feeds());
        let survey = node.regions().map_err(|error| unexpected_of_node(&error))?;
        let member = |member: consensus::Member| {
            let disk_alarms = disks.get(&member.node).copied().map(DiskAlarm::of).unwrap_or_default();
            let clock_offset_seconds = clocks.offsets_micros.get(&member.node).map(|micros| *micros as f64 / 1e6);
            Member::of(member, &status, &feeds, disk_alarms, clock_offset_seconds)
        };
        Ok(Cluster {
            members: members.into_iter().map(member).collect(),
            id: status.cluster,
            node: status.node.into(),
            leader: status.leader.map(BigInt),
            term: status.term.into(),
            peer_tls: node.has_peer_tls(),
            voters_max: node.voters_max(),
            region_warnings: survey.warnings(),
            preferred_regions: survey.preferred,
        })
    }
}

impl Member {
    fn of(
        member: consensus::Member,
        asked: &consensus::NodeStatus,
        feeds: &consensus::FeedStatus,
        disk_alarms: Vec<DiskAlarm>,
        clock_offset_seconds: Option<f64>,
    ) -> Member {
        let own = member.node == asked.node;
        let matched = if own { Some(asked.last_index) } else { member.matched_index };
        let lag = if own {
            // Only the local apply lag is known here, not the lag behind other nodes.
            Some(asked.committed_index.saturating_sub(asked.applied_index))
        } else {
            matched.map(|matched| asked.last_index.saturating_sub(matched))
        };
        let reachable = match member.connection.as_ref() {
            _ if own => Some(true),
            // The leader still hears from a node that it cannot call, such as one that advertises a wrong address.
            Some(connection) if !connection.connected => Some(false),
            connection => member.active.or(connection.map(|connection| connection.connected)),
        };
        let lost = member.connection.as_ref().filter(|connection| reachable == Some(false) && !connection.connected);
        let role = match asked.leader {
            _ if own => Some(Role::from(asked.role)),
            // The role of an unreachable node is unknown.
            _ if reachable == Some(false) => None,
            Some(leader) if leader == member.node => Some(Role::Leader),
            Some(_) if member.state != consensus::MemberState::Pending => Some(Role::Follower),
            _ => None,
        };
        Member {
            node: member.node.into(),
            address: member.address,
            part: match member.state {
                consensus::MemberState::Pending => Part::Expected,
                consensus::MemberState::Learner => Part::Learner,
                consensus::MemberState::Voter => Part::Voter,
                consensus::MemberState::Leaving => Part::Leaving,
            },
            replaces: member.replaces.map(BigInt),
            role,
            matched_index: matched.map(BigInt),
            lag: lag.map(BigInt),
            source: if own { feeds.source } else { feeds.sources.get(&member.node).copied() }.map(BigInt),
            reachable,
            unreachable_since: lost.map(|connection| connection.since_micros.into()),
            disk_alarms,
            clock_offset_seconds,
        }
    }
}

/// The result of removing a node.
#[derive(Union)]
pub enum RemoveMemberResult {
    /// The group does without it.
    Removed(RemovedMember),
    /// Nothing was changed.
    Refused(RefusedChange),
}

/// A node that was removed.
#[derive(SimpleObject)]
pub struct RemovedMember {
    /// Its number, which is never given again.
    node: BigInt,
    /// The remaining voters.
    voters: Vec<BigInt>,
}

/// The result of a leadership transfer.
#[derive(Union)]
pub enum TransferLeadershipResult {
    /// Another node leads, or the one that was named did already.
    Transferred(TransferredLeadership),
    /// The leader is the same as before.
    Refused(RefusedChange),
}

/// Leadership that was handed over.
#[derive(SimpleObject)]
pub struct TransferredLeadership {
    /// The current leader; null when this node does not know it yet.
    leader: Option<BigInt>,
}

/// Removes a node permanently.
pub(super) fn remove_member<'a>(
    context: &'a Context<'_>,
    number: u64,
) -> BoxFuture<'a, async_graphql::Result<RemoveMemberResult>> {
    Box::pin(async move {
        let node = context.data::<AppState>()?.node();
        let is_member =
            node.members().map_err(|error| unexpected_of_node(&error))?.iter().any(|member| member.node == number);
        // Write the audit row first: a node that has removed itself can no longer commit.
        if is_member {
            audit(context, REMOVE_ACTION, &format!("requested for node {number}")).await?;
        }
        let removed = match node.remove_member(number, deadline()).await {
            Err(NodeError::DeadlineExceeded | NodeError::Reopened) if is_draining(node, number) => {
                await_removal(node, number).await
            }
            removed => removed,
        };
        match removed {
            Ok(()) => {
                let voters = node.status().voters.into_iter().map(BigInt).collect();
                Ok(RemoveMemberResult::Removed(RemovedMember { node: number.into(), voters }))
            }
            Err(NodeError::Refused(reason)) if is_member => {
                Ok(RemoveMemberResult::Refused(audit_refusal(context, REMOVE_ACTION, &reason).await))
            }
            Err(NodeError::Refused(reason)) => Ok(RemoveMemberResult::Refused(RefusedChange::new(&reason))),
            Err(error) => Err(unexpected_of_node(&error)),
        }
    })
}

fn shard_map(node: &Node) -> Option<ShardMap> {
    ShardMap::read(&node.store().ok()?.snapshot()).ok()?
}

fn is_draining(node: &Node, number: u64) -> bool {
    shard_map(node).is_some_and(|map| map.members.get(&number).is_some_and(|member| member.is_leaving))
}

/// Waits until the leader has removed a drained node. Like a schema change, that takes as long as the data needs.
async fn await_removal(node: &Node, number: u64) -> consensus::Result<()> {
    loop {
        let status = node.status();
        if let Some(reason) = status.stopped {
            let has_left = status.node == number && reason.contains(REMOVED);
            return if has_left { Ok(()) } else { Err(NodeError::Stopped(reason)) };
        }
        // The member list is briefly unavailable while a node reopens.
        if node.members().is_ok_and(|members| members.iter().all(|member| member.node != number)) {
            return Ok(());
        }
        if let Some(map) = shard_map(node) {
            map.check_still_leaving(number)?;
        }
        sleep(DRAIN_POLL_INTERVAL).await;
    }
}

/// Records a request in the cluster's audit log. A cluster without keys records nothing.
pub(super) fn audit<'a>(
    context: &'a Context<'_>,
    action: &'a str,
    detail: &'a str,
) -> BoxFuture<'a, async_graphql::Result<()>> {
    Box::pin(async move {
        let databases = context.data::<AppState>()?.databases();
        if !databases.is_closed().map_err(refused)? {
            return Ok(());
        }
        // Also before the database is open: it may wait for the member that this request removes.
        AuditLog::of(databases.main())
            .record(session_of(context)?, Scope::Cluster, action, detail)
            .await
            .map_err(refused)
    })
}

/// Records that a request in the audit log was refused. The caller gets the reason even if that cannot be recorded.
pub(super) fn audit_refusal<'a>(
    context: &'a Context<'_>,
    action: &'a str,
    reason: &'a str,
) -> BoxFuture<'a, RefusedChange> {
    Box::pin(async move {
        if let Err(error) = audit(context, action, &format!("refused: {reason}")).await {
            tracing::warn!(action, reason, error = error.message, "a denied request is missing from the audit log");
        }
        RefusedChange::new(reason)
    })
}

/// Transfers leadership to another voter.
pub(super) fn transfer_leadership<'a>(
    context: &'a Context<'_>,
    to: Option<u64>,
) -> BoxFuture<'a, async_graphql::Result<TransferLeadershipResult>> {
    Box::pin(async move {
        let node = context.data::<AppState>()?.node();
        match node.transfer_leadership(to, deadline()).await {
            Ok(()) => {
                let leader = to.or(node.status().leader).map(BigInt);
                Ok(TransferLeadershipResult::Transferred(TransferredLeadership { leader }))
            }
            Err(NodeError::Refused(reason)) => Ok(TransferLeadershipResult::Refused(RefusedChange::new(&reason))),
            Err(error) => Err(unexpected_of_node(&error)),
        }
    })
}

pub(super) fn deadline() -> Instant {
    now() + CHANGE_TIME_MAX
}
