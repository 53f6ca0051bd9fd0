//! Commits a large transaction in two phases: its values go to the replicas of their shards, then its keys into the
//! log.
//!
//! Every node receives the whole log, so one entry would also carry the values to nodes that do not store their shards.
//! A transaction takes two phases only if those needless copies would exceed `surplus_bytes_max`.
//!
//! 1. `split` separates the values of records and key-value pairs from the rest of the writes, which form the
//!    *decision*. The shard map and the member table join the read set, so a change of the replicas is a conflict.
//! 2. `prepare` sends each replica its *part*: the values of the shards that it holds or copies. A replica votes once
//!    its part is durable. The phase succeeds when a majority of the holders of every written shard has voted.
//! 3. The leader checks the decision for conflicts and logs it, like any other commit. That entry is the commit point.
//! 4. Each node completes the decision with its part, and applies the result (`state_machine/mod.rs`).
//!
//! The first phase locks nothing, and no read sees a part. So no replica waits for the node that began the commit, and
//! there is no message to abort. A part has an expiry, from which on the leader refuses its decision, and is kept at
//! least until the log has passed that version.
//!
//! When a step fails:
//!
//! - If step 2 finds no majorities within `VOTE_TIME_MAX`, or the parts have expired at step 3, the whole transaction
//!   is committed as one entry.
//! - If the node crashes before step 3, or the decision conflicts, nothing is committed, and the parts are purged
//!   unused.
//! - A replica that lacks its part at step 4 fetches it from a peer (`shard_rpc/parts.rs`). If no peer sends the part,
//!   the replica copies those shards again from a node that has applied the decision. If there is no such node either,
//!   the replica waits, and applies no later entry.

use super::Transaction;
use crate::conflict_check::WriteSet;
use crate::progress::with_deadline;
use crate::raft_loop::CommitRequest;
use crate::rpc::RowLocks;
use crate::running_node::RunningNode;
use crate::shard_rpc::{ShardRequest, ShardResponse};
use crate::shards::ShardMap;
use crate::state_machine::{
    CommitOutcome, EncodedCommit, IdempotencyKey, PreparedTransaction, PreparedValue, PreparedWrites, Write,
    member_scan, part_shard,
};
use crate::{Error, Result};
use futures_util::future::join;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use vivarium_storage::engine::{Shard, ShardSet};
use vivarium_storage::runtime::{BoxFuture, Instant, now, sometimes, spawn};
use vivarium_storage::{Space, Version};
use xxhash_rust::xxh3::Xxh3;

/// How long the replicas may take to vote.
const VOTE_TIME_MAX: Duration = Duration::from_secs(2);
/// Further nodes do not lower the threshold for two phases. At 48 nodes, a commit of 1.5 kB would take them.
const COUNTED_NODES_MAX: usize = 8;

/// A transaction that is split into its values and its decision.
pub(super) struct TwoPhaseCommit {
    map: ShardMap,
    values: PreparedWrites,
    decision: EncodedCommit,
}

impl Transaction {
    /// Splits the writes if that saves enough. The commit then conflicts with a change of the replicas.
    pub(super) fn split(
        &mut self,
        idempotency: Option<(&IdempotencyKey, &[u8])>,
    ) -> Result<Option<Box<TwoPhaseCommit>>> {
        let Some(current) = self.node.address_book.shard_map() else { return Ok(None) };
        let (nodes, options) = (current.members.len().min(COUNTED_NODES_MAX), self.node.two_phase);
        let is_worthwhile = |bytes: usize| bytes * (nodes - current.replicas.on(nodes)) > options.surplus_bytes_max;
        if !is_worthwhile(self.writes.bytes()) {
            return Ok(None);
        }
        let (writes, values) = detach(&self.writes, Version(self.node.progress.version().0 + options.lifetime_micros));
        let Some(map) = ShardMap::read(&self.snapshot)?.filter(|_| is_worthwhile(values.bytes())) else {
            return Ok(None);
        };
        let decision = EncodedCommit::commit(self.version, &writes, idempotency).into_decision(values.prepared);
        self.read_set.key(Space::Meta, &ShardMap::KEY.into());
        self.read_set.range(Space::Meta, member_scan().range);
        Ok(Some(Box::new(TwoPhaseCommit { map, values, decision })))
    }
}

impl TwoPhaseCommit {
    /// Commits in two phases if it can, and otherwise `whole`, which is the same transaction as one entry.
    pub fn commit<'f>(
        self,
        node: &'f RunningNode,
        whole: CommitRequest,
        holder: &'f mut Option<Arc<RowLocks>>,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<CommitOutcome>> {
        Box::pin(async move {
            if self.prepare(node, deadline.min(now() + VOTE_TIME_MAX)).await {
                let (read_set, written) = (whole.read_set.clone(), whole.written.clone());
                let decision = CommitRequest {
                    read_set,
                    written,
                    updates: whole.updates.clone(),
                    encoded: self.decision,
                    ..whole
                };
                match node.leader.commit(decision, holder, deadline).await {
                    Err(Error::VersionGone { .. }) => sometimes("a prepared transaction has expired"),
                    outcome => return outcome.inspect(|_| sometimes("a transaction is committed in two phases")),
                }
            }
            node.leader.commit(whole, holder, deadline).await
        })
    }

    /// Sends each replica its part. True once a majority of the replicas of every shard has stored it.
    async fn prepare(&self, node: &RunningNode, deadline: Instant) -> bool {
        let (vote, mut votes) = mpsc::unbounded_channel();
        let mut own = None;
        for (replica, assignment) in self.map.assignments() {
            let part = self.values.only(assignment.holds | assignment.copies);
            if part.shards.is_empty() {
                continue;
            }
            if replica == node.identity.node {
                own = Some((part, vote.clone()));
                continue;
            }
            // The slower replicas get their parts too, although the commit does not wait for them.
            let (client, vote) = (node.shards.client.clone(), vote.clone());
            let send = async move {
                if let Some(ShardResponse::Done) = client.call(replica, &ShardRequest::Prepare(part), deadline).await {
                    // The receiver is dropped once it has a majority.
                    let _ = vote.send(assignment.holds);
                }
            };
            spawn("prepare", send).detach();
        }
        drop(vote);
        let store_own = async {
            if let Some((part, vote)) = own
                && node.shards.parts.has_room(&part)
                && node.shards.parts.store(&part).await.is_ok()
            {
                let _ = vote.send(self.map.assignment(node.identity.node).holds);
            }
        };
        let count = async {
            let mut voted = Vec::new();
            while !self.has_majorities(&voted) {
                let Some(shards) = votes.recv().await else {
                    sometimes("a transaction is not prepared, and is committed as one entry");
                    return false;
                };
                voted.push(shards);
            }
            true
        };
        let prepared = with_deadline(deadline, join(store_own, count)).await;
        prepared.is_some_and(|((), is_prepared)| is_prepared)
    }

    /// `voted` has the shards of each replica that has stored its part.
    fn has_majorities(&self, voted: &[ShardSet]) -> bool {
        self.values.shards.iter().all(|shard| {
            let votes = voted.iter().filter(|shards| shards.contains(shard)).count();
            2 * votes > self.map.holders(shard)
        })
    }
}

/// The writes without the values of records and pairs, and those values.
fn detach(whole: &WriteSet, expires: Version) -> (Vec<Write<'_>>, PreparedWrites) {
    let (mut writes, mut values, mut hash) = (Vec::new(), Vec::new(), Xxh3::new());
    hash.update(&expires.0.to_le_bytes());
    for (nth, (space, key, value)) in whole.iter().enumerate() {
        let Some((shard, value)) = part_shard(space, key).zip(value) else {
            writes.push(Write { space, key, value });
            continue;
        };
        hash.update([nth as u64, shard.number().into(), value.len() as u64].map(u64::to_le_bytes).as_flattened());
        hash.update(value);
        values.push(PreparedValue { nth, shard: shard.number(), value: value.into() });
        writes.push(Write { space, key, value: Some(&[]) });
    }
    let shards = values.iter().filter_map(|value| Shard::new(value.shard)).collect();
    (writes, PreparedWrites { prepared: PreparedTransaction { id: hash.digest128(), expires }, shards, values })
}
