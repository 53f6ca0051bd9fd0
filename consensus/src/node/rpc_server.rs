//! Handles inbound peer traffic: passes Raft messages to the driver, and serves requests.

use super::lifecycle::NodeLifecycle;
use crate::conflict_check::Contender;
use crate::membership::{REMOVED, admit_member, answer_probe, answer_standing, replace_member, update_address};
use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft::Message;
use crate::raft_loop::CommitRequest;
use crate::raft_loop::DriverMessage;
use crate::rpc::{QueuePosition, Request, Response};
use crate::running_node::RunningNode;
use crate::shard_rpc::ShardRequest;
use crate::shards::ShardMap;
use crate::state_machine::FeatureLevel;
use crate::state_transfer::{RateLimiter, SnapshotSender};
use crate::transport::{InboundHandler, Lane, ResponseFuture};
use crate::{Error, Result};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{self, Instant, now, sometimes};
use vivarium_storage::wal::GroupId;

/// The server-side cap on a request's timeout.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(120);
/// How often the member table is polled while a join waits.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The handler of inbound peer traffic. Drops messages and fails requests until a node is attached.
pub(crate) struct RpcServer {
    id: u64,
    lifecycle: Mutex<Weak<NodeLifecycle>>,
    /// Limits the bandwidth of outgoing snapshots.
    limiter: Arc<RateLimiter>,
}

impl RpcServer {
    /// The server of node `id`, with the given snapshot bandwidth.
    pub fn new(id: u64, checkpoint_bytes_per_second_max: u64) -> RpcServer {
        RpcServer {
            id,
            lifecycle: Mutex::default(),
            limiter: Arc::new(RateLimiter::new(checkpoint_bytes_per_second_max)),
        }
    }

    /// Attaches the node that serves requests.
    pub fn attach(&self, lifecycle: &Weak<NodeLifecycle>) {
        *self.lifecycle.lock().unwrap_or_else(PoisonError::into_inner) = lifecycle.clone();
    }

    fn lifecycle(&self) -> Weak<NodeLifecycle> {
        self.lifecycle.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn node(&self) -> Result<Arc<RunningNode>> {
        running(&self.lifecycle())
    }
}

/// The current running node.
fn running(lifecycle: &Weak<NodeLifecycle>) -> Result<Arc<RunningNode>> {
    lifecycle.upgrade().ok_or(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER })?.running()
}

impl InboundHandler for RpcServer {
    fn messages(&self, from: u64, messages: Vec<(GroupId, Vec<u8>)>) {
        let Ok(node) = self.node() else { return };
        for (group, bytes) in messages {
            match Message::decode(&bytes, from, self.id) {
                Ok(message) => node.notify(DriverMessage::Message(group, message)),
                Err(error) => tracing::warn!(from, error, "cannot decode a message from a peer"),
            }
        }
    }

    fn removed(&self, by: u64) {
        // A reopening node learns of its removal from its next announcement.
        let Ok(node) = self.node() else { return };
        sometimes("a node is told that it was removed as it happens");
        tracing::warn!(by, "a peer reports that this node was removed");
        node.progress.stop(REMOVED.into());
    }

    fn lane(&self, body: &[u8]) -> Lane {
        Request::lane(body)
    }

    fn request(&self, from: u64, body: Vec<u8>) -> ResponseFuture {
        let (node, lifecycle, limiter) = (self.node(), self.lifecycle(), self.limiter.clone());
        Box::pin(async move {
            let response = match (node, Request::decode(&body)) {
                (
                    Ok(node),
                    Ok((Request::Commit { snapshot, read_set, encoded, written, queue_position, claim }, wait)),
                ) => {
                    // Raft's threads must not be left to close the store.
                    let leader = node.leader.clone();
                    drop(node);
                    let contender = (queue_position == QueuePosition::Front).then_some(Contender::Remote(from));
                    let keyed = encoded.may_have_key();
                    let commit = CommitRequest {
                        snapshot,
                        read_set,
                        written,
                        encoded,
                        keyed,
                        contender,
                        claim,
                        lock_timeout: None,
                        reads_existence: false,
                        updates: Box::default(),
                    };
                    leader.commit_forwarded(commit, now() + wait.min(RESPONSE_TIME_MAX)).await
                }
                (Ok(node), Ok((request @ Request::Locks(_), wait))) => {
                    let leader = node.leader.clone();
                    drop(node);
                    leader.execute_locally(&request, now() + wait.min(RESPONSE_TIME_MAX)).await
                }
                (Ok(node), Ok((Request::Snapshot(body), wait))) => {
                    // Do not keep the store open while waiting for bandwidth.
                    drop(node);
                    serve_snapshot(&lifecycle, &limiter, &body, now() + wait.min(RESPONSE_TIME_MAX)).await
                }
                (Ok(node), Ok((Request::Shards(body), wait))) => {
                    drop(node);
                    serve_shards(&lifecycle, &limiter, &body, now() + wait.min(RESPONSE_TIME_MAX)).await
                }
                // The level is a property of the binary: it is reported even while the node opens.
                (_, Ok((Request::FeatureLevel, _))) => Ok(Response::FeatureLevel(FeatureLevel::running().0)),
                // An alarm must not expire because this node reopens.
                (_, Ok((Request::Disk(state), _))) => {
                    if let Some(lifecycle) = lifecycle.upgrade().filter(|_| from != 0) {
                        lifecycle.disks().record(from, state);
                    }
                    Ok(Response::Done)
                }
                (_, Err(error)) => Err(Error::Refused(format!("the request cannot be read: {error}"))),
                (Err(error), _) => Err(error),
                (Ok(node), Ok((request, wait))) => {
                    tracing::trace!(from, ?request, "serving a request");
                    handle(&node, from, request, now() + wait.min(RESPONSE_TIME_MAX)).await
                }
            };
            response.unwrap_or_else(|error| Response::Failed(error.into())).encode()
        })
    }
}

/// Serves a snapshot request once the rate limiter admits it.
async fn serve_snapshot(
    lifecycle: &Weak<NodeLifecycle>,
    limiter: &RateLimiter,
    body: &[u8],
    deadline: Instant,
) -> Result<Response> {
    if let Some(requester) = SnapshotSender::requester(body) {
        let node = running(lifecycle)?;
        let snapshot = node.store.snapshot();
        if ShardMap::read(&snapshot)?.is_some() {
            check_snapshot(&node, requester, snapshot.position().index).await?;
            return Ok(Response::Bytes(node.snapshot_sender.answer(snapshot, body)));
        }
    }
    let permit = limiter.acquire(deadline).await.ok_or(Error::DeadlineExceeded)?;
    let node = running(lifecycle)?;
    let snapshot = node.store.snapshot();
    // A shard map may have been created during the wait.
    if SnapshotSender::requester(body).is_some() && ShardMap::read(&snapshot)?.is_some() {
        return Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL });
    }
    let part = node.snapshot_sender.answer(snapshot, body);
    permit.consume(part.len());
    Ok(Response::Bytes(part))
}

/// A node that installs the snapshot at `index` loses its shards and its log up to there. So every shard needs another
/// replica that has applied it.
async fn check_snapshot(node: &RunningNode, requester: u64, index: u64) -> Result<()> {
    let unserved = node.shards.unserved(ShardSet::ALL, index, requester).await?;
    if unserved.is_empty() {
        sometimes("a node that lacks shards sends a snapshot");
        return Ok(());
    }
    tracing::warn!(requester, shards = %unserved, "no checkpoint is sent while these shards have no other replica");
    Err(Error::ShardsUnavailable(unserved))
}

/// Serves a request about shards. Those that move whole shards share the bandwidth of snapshots.
async fn serve_shards(
    lifecycle: &Weak<NodeLifecycle>,
    limiter: &RateLimiter,
    body: &[u8],
    deadline: Instant,
) -> Result<Response> {
    let request = ShardRequest::decode(body).ok_or_else(|| Error::Refused("the request cannot be read".to_owned()))?;
    let permit = match request.is_bulk() {
        true => Some(limiter.acquire(deadline).await.ok_or(Error::DeadlineExceeded)?),
        false => None,
    };
    let response = running(lifecycle)?.shards.respond(request, deadline).await?.encode();
    permit.into_iter().for_each(|permit| permit.consume(response.len()));
    Ok(Response::Bytes(response))
}

async fn handle(node: &Arc<RunningNode>, from: u64, request: Request, deadline: Instant) -> Result<Response> {
    match request {
        Request::Join { join_id, address, level } => {
            wait_until_registered(node, deadline).await?;
            let id = admit_member(node, join_id, &address, level, deadline).await?;
            Ok(assignment(node, id))
        }
        Request::Replace { node: old, join_id, address, level } => {
            wait_until_registered(node, deadline).await?;
            node.leader.call_leader(&Request::Remove(old), deadline).await?;
            let id = replace_member(node, old, join_id, &address, level, deadline).await?;
            Ok(assignment(node, id))
        }
        Request::Probe(address) => answer_probe(node, &address, deadline).await,
        Request::Standing(id) => answer_standing(node, id, deadline).await,
        Request::Commit { .. }
        | Request::Locks(_)
        | Request::Snapshot(_)
        | Request::Shards(_)
        | Request::FeatureLevel
        | Request::Disk(_) => {
            unreachable!("handled by the caller")
        }
        Request::VotersMax => Ok(Response::VotersMax(node.address_book.voters_max())),
        Request::RoundTrips => Ok(Response::RoundTrips(node.leader.round_trips())),
        Request::MasterKeys => {
            node.keys.is_inquired.store(true, Ordering::Relaxed);
            Ok(Response::MasterKeys(node.keys.masters().configured()))
        }
        Request::Clock => Ok(Response::Clock(node.runtime.wall_clock_micros())),
        Request::Announce(_) if from == 0 => Err(Error::Refused("only a member can announce an address".into())),
        Request::Announce(address) => {
            node.address_book.learn(from, &address);
            update_address(node, from, &address, deadline).await?;
            Ok(Response::Done)
        }
        request @ (Request::CloseVersion(_)
        | Request::LogEnd
        | Request::BackupStatus
        | Request::Remove(_)
        | Request::Transfer(_)) => node.leader.execute_locally(&request, deadline).await,
    }
}

/// The response to a join. It includes leaving members, whose votes the new node may need.
fn assignment(node: &RunningNode, id: u64) -> Response {
    let (member_table, raft_status) = (node.address_book.member_table(), node.raft_status.load());
    let others = member_table.rows().filter(|(other, row)| *other != id && row.belongs(raft_status.has(*other)));
    let others = others.filter(|(other, _)| !member_table.has_lost_address(*other));
    let epoch = node.identity.epoch.0;
    Response::Assigned { node: id, epoch, peers: others.map(|(other, row)| (other, row.address.clone())).collect() }
}

/// Waits until the member table has the addresses of this node and the leader: a joining node depends on them, and a
/// node that has just started may not have registered yet. A leaving node still admits members, because the last voter
/// can leave only after a successor has joined.
async fn wait_until_registered(node: &RunningNode, deadline: Instant) -> Result<()> {
    loop {
        let (member_table, raft_status) = (node.address_book.member_table(), node.raft_status.load());
        let known = |id| member_table.get(id).is_some_and(|row| row.belongs(raft_status.has(id)));
        if known(node.identity.node) && raft_status.leader.is_some_and(known) {
            return Ok(());
        }
        if now() + POLL_INTERVAL >= deadline {
            return Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER });
        }
        node.progress.check()?;
        runtime::sleep(POLL_INTERVAL).await;
    }
}
