//! Routes a read to replicas of its shards: the local snapshot for what it holds, and a cover of peers for the rest.
//!
//! Invariant: every row is returned by exactly one replica, even if another takes over midway.

use super::local::LocalShards;
use super::message::{ShardRequest, ShardResponse};
use super::read::{ReadPage, ReadResult, ShardRead};
use crate::{Error, Result};
use futures_util::future::join_all;
use std::collections::BTreeSet;
use std::time::Duration;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{Instant, mutant, now, sleep, sometimes};
use vivarium_storage::{Snapshot, Version};

/// How long to wait for a replica before trying another. It doubles each time all of them have failed.
const PATIENCE: Duration = Duration::from_millis(100);
/// The pause after all replicas of a shard have failed.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// How long a read continues without any response: enough for several elections or a restart.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// One read in progress.
struct Routing<'a> {
    local: &'a LocalShards,
    at: Version,
    deadline: Option<Instant>,
    answered_at: Instant,
    patience: Duration,
    /// The peers that have failed since the last pause.
    failed: BTreeSet<u64>,
    /// The oldest version of a peer that no longer has `at`.
    gone: Option<Version>,
}

impl LocalShards {
    /// Runs `read` on `shards` as of `at`, which `snapshot` has applied. Returns what each node found, and the time spent
    /// waiting for peers.
    ///
    /// # Errors
    /// `ShardsUnavailable`; `VersionGone`; `Reopened` if the read must restart at a newer snapshot; storage errors.
    pub async fn read(
        &self,
        (snapshot, at): (&Snapshot, Version),
        (shards, read): (ShardSet, ShardRead),
        deadline: Option<Instant>,
    ) -> Result<(Vec<(u64, ReadResult)>, Duration)> {
        let (mut found, local) = (Vec::new(), shards & snapshot.holdings().held);
        let (failed, answered_at) = (BTreeSet::new(), now());
        let mut routing = Routing { local: self, at, deadline, answered_at, patience: PATIENCE, failed, gone: None };
        let mut left = vec![(shards - local, read.only(shards - local))];
        let mut local_read = (!local.is_empty()).then(|| read.only(local));
        while let Some(read) = local_read {
            let reader = snapshot.read_shards(local, at).expect("the snapshot holds them, and has the version");
            let ReadPage { found: rows, rest } = read.run(&reader)?;
            found.push((self.client.node, rows));
            if rest.is_some() {
                tokio::task::yield_now().await;
            }
            local_read = rest;
        }
        left.retain(|(shards, _)| !shards.is_empty());
        let began = now();
        while !left.is_empty() {
            left = routing.round(left, &mut found).await?;
        }
        Ok((found, now() - began))
    }
}

impl Routing<'_> {
    /// Sends each of `reads` to a cover, and returns the remaining reads.
    async fn round(
        &mut self,
        reads: Vec<(ShardSet, ShardRead)>,
        found: &mut Vec<(u64, ReadResult)>,
    ) -> Result<Vec<(ShardSet, ShardRead)>> {
        self.local.client.progress.check()?;
        let mut calls = Vec::new();
        for (shards, read) in &reads {
            match self.cover(*shards, |_| true) {
                Ok(cover) => calls.extend(cover.into_iter().map(|(node, part)| (node, part, read.only(part)))),
                Err(unavailable) => return self.pause(unavailable, read).await.map(|()| reads),
            }
        }
        let responses = join_all(calls.iter().map(|(node, shards, read)| self.call(*node, *shards, read))).await;
        let mut left = Vec::new();
        for ((node, shards, read), response) in calls.into_iter().zip(responses) {
            match response {
                Some(ShardResponse::Answer(answer)) => {
                    sometimes("a replica answers a read of another node");
                    self.answered_at = now();
                    found.push((node, answer.found));
                    left.extend(answer.rest.map(|rest| (shards & rest.shards(), rest)));
                }
                failure => {
                    sometimes("a read is sent to another replica");
                    if let Some(ShardResponse::Gone { oldest }) = failure {
                        self.gone = Some(oldest);
                    }
                    self.failed.insert(node);
                    // A planted bug: the shards of a replica that fails count as empty.
                    left.extend((!mutant("failed-replica-counts-as-empty")).then_some((shards, read)));
                }
            }
        }
        Ok(left)
    }

    async fn call(&self, node: u64, shards: ShardSet, read: &ShardRead) -> Option<ShardResponse> {
        let has_alternative = self.cover(shards, |other| other != node).is_ok();
        let deadline = if has_alternative { self.deadline().min(now() + self.patience) } else { self.deadline() };
        // The last replica tried may be dead, and the others merely slow.
        let deadline = if self.failed.is_empty() { deadline } else { deadline.min(now() + 4 * self.patience) };
        let request = ShardRequest::Read { shards, at: self.at, read: read.clone() };
        self.local.call(node, &request, deadline).await
    }

    /// A cover by the peers that `is_allowed` and that have not failed, without suspected ones if possible.
    fn cover(
        &self,
        shards: ShardSet,
        is_allowed: impl Fn(u64) -> bool,
    ) -> std::result::Result<Vec<(u64, ShardSet)>, ShardSet> {
        let client = &self.local.client;
        let map = client.address_book.shard_map().ok_or(shards)?;
        let is_usable = |node| is_allowed(node) && !self.failed.contains(&node);
        map.cover(shards, client.node, |node| is_usable(node) && !client.suspects(node))
            .or_else(|_| map.cover(shards, client.node, is_usable))
    }

    /// Waits before retrying the replicas, or fails the read.
    async fn pause(&mut self, shards: ShardSet, read: &ShardRead) -> Result<()> {
        match self.gone {
            Some(_) if read.is_of_pairs() => return Err(Error::Reopened),
            Some(oldest) => return Err(Error::VersionGone { version: self.at, oldest }),
            None if now() + RETRY_PAUSE >= self.deadline() => {
                sometimes("no replica of a shard answers");
                self.local.client.warn_unavailable(shards);
                return Err(Error::ShardsUnavailable(shards));
            }
            None => {}
        }
        sleep(RETRY_PAUSE).await;
        self.patience = SILENCE_MAX.min(2 * self.patience);
        self.failed.clear();
        Ok(())
    }

    fn deadline(&self) -> Instant {
        let silent_until = self.answered_at + SILENCE_MAX;
        self.deadline.map_or(silent_until, |deadline| deadline.min(silent_until))
    }
}
