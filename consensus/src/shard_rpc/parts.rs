//! Fetches the parts of a decided transaction that this node did not get when it was prepared.

use super::local::LocalShards;
use super::message::{ShardRequest, ShardResponse};
use super::replica_poll::ReplicaPoll;
use crate::state_machine::{Decision, PreparedTransaction, PreparedWrites};
use crate::{Error, Result};
use futures_util::future::{join_all, try_join_all};
use std::time::Duration;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{mutant, now, sleep, sometimes};

/// How long a peer may take to send a part, which has at most 16 MiB.
const FETCH_TIME_MAX: Duration = Duration::from_secs(3);
/// The pause before the peers are asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The most parts that are fetched at once.
const WINDOW_MAX: usize = 8;
/// The bytes that those parts should have together: they share a link, and each must arrive in [`FETCH_TIME_MAX`].
const WINDOW_BYTES: usize = 4 << 20;

impl LocalShards {
    /// The shards of a decision that the store applies, and whose parts are not here.
    pub fn missing_parts(&self, decision: &Decision) -> ShardSet {
        // A planted bug: a decision is applied without its part.
        if mutant("decision-applied-without-writes") {
            return ShardSet::EMPTY;
        }
        let holdings = self.store.snapshot().holdings().clone();
        (decision.shards() & (holdings.held | holdings.copying)) - self.parts.shards(decision.prepared)
    }

    /// Makes decisions applicable, each given with its index. Stores the missing parts, or releases the shards whose
    /// parts no peer still has, so that they are copied again.
    ///
    /// Several parts share a round trip. A decision does not tell the size of its part, so the last parts set how many.
    ///
    /// # Errors
    /// `Stopped`, `Reopened`; `ShardsUnavailable` on a node without peers; storage errors.
    pub async fn obtain_parts(&self, decisions: &[(u64, Decision)]) -> Result<()> {
        let (mut rest, mut window_size) = (decisions.iter(), 1);
        loop {
            let incomplete = rest.by_ref().filter(|(_, decision)| !self.missing_parts(decision).is_empty());
            let window: Vec<_> = incomplete.take(window_size).collect();
            if window.is_empty() {
                return Ok(());
            }
            let fetched = try_join_all(window.iter().map(|(_, decision)| self.fetch_missing(decision))).await?;
            let largest = fetched.iter().map(|(part, _)| part.bytes()).fold(1, usize::max);
            window_size = (WINDOW_BYTES / largest).clamp(1, WINDOW_MAX);
            for ((index, decision), (mut part, have_all_responded)) in window.iter().zip(fetched) {
                if part.shards.is_empty() && !have_all_responded {
                    window_size = 1;
                    // The other parts may have delayed it, which is no reason to copy its shards.
                    if window.len() > 1 {
                        (part, _) = self.fetch_missing(decision).await?;
                    }
                }
                self.make_applicable(*index, decision, part).await?;
            }
        }
    }

    /// As [`Self::obtain_parts`] for one decision, starting with a `part` that was fetched for it.
    async fn make_applicable(&self, index: u64, decision: &Decision, mut part: PreparedWrites) -> Result<()> {
        loop {
            let missing = self.missing_parts(decision);
            if missing.is_empty() {
                return Ok(());
            }
            if !part.shards.is_empty() {
                sometimes("a part is fetched from another replica");
                self.parts.store(&part).await?;
            } else if !self.abandon(missing, index).await? {
                sleep(RETRY_PAUSE).await;
            }
            (part, _) = self.fetch_missing(decision).await?;
        }
    }

    /// As [`Self::fetch_part`], for the missing parts of a decision.
    async fn fetch_missing(&self, decision: &Decision) -> Result<(PreparedWrites, bool)> {
        let missing = self.missing_parts(decision);
        if missing.is_empty() {
            return Ok((PreparedWrites::empty(decision.prepared), true));
        }
        self.client.progress.check()?;
        self.client.address_book.transport().ok_or(Error::ShardsUnavailable(missing))?;
        Ok(self.fetch_part(decision.prepared, missing).await)
    }

    /// Cancels the copies that have begun while the parts of these decisions were obtained. They need those parts too,
    /// and would begin again during each further attempt.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn cancel_copies_without_parts(&self, decisions: &[(u64, Decision)]) -> Result<()> {
        let missing = decisions.iter().fold(ShardSet::EMPTY, |all, (_, decision)| all | self.missing_parts(decision));
        if missing.is_empty() {
            return Ok(());
        }
        self.assign(|holdings| holdings.held | (holdings.copying - missing))
    }

    /// Fetches a transaction's part for `shards` from peers. Also returns whether every queried peer responded.
    pub async fn fetch_part(&self, prepared: PreparedTransaction, shards: ShardSet) -> (PreparedWrites, bool) {
        let (client, mut found, mut have_all_responded) = (&self.client, PreparedWrites::empty(prepared), true);
        let ask = |peer, shards| async move {
            match client.call(peer, &ShardRequest::Part { prepared, shards }, now() + FETCH_TIME_MAX).await {
                Some(ShardResponse::Part(part)) if part.prepared == prepared => Some(part),
                _ => None,
            }
        };
        // Query the replicas first, for disjoint shards; then every peer, since the map may have changed.
        let is_usable = |node| node != client.node && !client.suspects(node);
        let cover = client.cover(shards, is_usable).ok();
        let parts = join_all(cover.into_iter().flatten().map(|(peer, shards)| ask(peer, shards))).await;
        parts.iter().flatten().for_each(|part| found.merge(part));
        let mut peers = client.peers();
        peers.sort_by_key(|peer| client.suspects(*peer));
        for peer in peers {
            if found.shards == shards {
                break;
            }
            match ask(peer, shards - found.shards).await {
                Some(part) => found.merge(&part),
                None => have_all_responded = false,
            }
        }
        (found, have_all_responded)
    }

    /// Releases those of `shards` that are being copied, or that another replica serves at `index`. False if there are none.
    async fn abandon(&self, shards: ShardSet, index: u64) -> Result<bool> {
        let are_served = |poll: &ReplicaPoll| (shards - poll.served(index)).is_empty();
        let poll = self.poll_replicas(index, Some(self.client.node), are_served).await?;
        // The replicas may have joined after this entry.
        for (node, address) in poll.0.values().flat_map(|report| &report.members) {
            if self.client.address_book.member_table().get(*node).is_none() {
                self.client.address_book.learn(*node, address);
            }
        }
        let mut abandoned = ShardSet::EMPTY;
        self.assign(|holdings| {
            abandoned = shards & (holdings.copying | poll.served(index));
            (holdings.held | holdings.copying) - abandoned
        })?;
        if abandoned.is_empty() {
            if self.client.is_warning_due() {
                tracing::warn!(
                    index,
                    %shards,
                    "this node waits for the values of a transaction, which no replica has sent yet. If this repeats, start the other \
                     replicas of these shards; if there are none, put this node's store back, or restore a backup"
                );
            }
        } else {
            sometimes("a replica that lacks a part copies its shard anew");
            tracing::info!(index, shards = %abandoned, "this node missed a large transaction, and copies its shards from other replicas");
        }
        Ok(!abandoned.is_empty())
    }
}
