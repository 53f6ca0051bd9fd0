//! Routes a read to replicas of its shards: the local snapshot for what it holds, and a cover of peers for the rest.
//!
//! Invariant: every row is returned by exactly one replica, even if another takes over midway.
//! Reads are hedged: another replica is asked beside one that is slow, and the first complete answer is used.

use crate::shard_rpc::hint::ReadHint;
use crate::shard_rpc::local::LocalShards;
use crate::shard_rpc::message::{ShardRequest, ShardResponse};
use crate::shard_rpc::read::{ReadPage, ReadResult, ShardRead};
use crate::{Error, Result};
use futures_util::future::{Either, join_all, select};
use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::engine::{ShardRefusal, ShardSet};
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, now, sleep, sometimes};
use vivarium_storage::{Snapshot, Version};

/// How long to wait for a nearby replica before asking another one too.
const PATIENCE: Duration = Duration::from_millis(100);
/// The pause after all replicas of a shard have failed.
const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// How long a read continues without any response: enough for several elections or a restart.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How often a replica that has not answered yet is asked for a sign of life.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How long a live replica may work on one page of a read that has no deadline.
const PAGE_TIME_MAX: Duration = Duration::from_secs(30);

/// Results, with the node that found each.
type Found = Vec<(u64, ReadResult)>;
/// Reads of disjoint sets of shards.
type Reads = Vec<(ShardSet, ShardRead)>;

/// One read in progress.
#[derive(Clone)]
struct Routing<'a> {
    local: &'a LocalShards,
    at: Version,
    /// The last erasure in the reader's snapshot, and that snapshot's version.
    erased: Version,
    newest: Version,
    hint: Option<&'a ReadHint>,
    /// The position of the reader's snapshot. A replica that has applied it has `at`.
    index: u64,
    deadline: Option<Instant>,
    answered_at: Instant,
    /// The last answer, or the last sign of life of a replica that was asked.
    heard_at: Instant,
    patience: Duration,
    /// The peers that have failed since the last pause. In a hedge, also those that it competes with.
    failed: BTreeSet<u64>,
    /// The oldest version of a peer that no longer has `at`.
    gone: Option<Version>,
    /// A peer has dropped rows of an erasure after the reader's snapshot.
    is_outdated: bool,
    /// The bytes of values that the reader still wants.
    bytes_left: usize,
}

/// A read that is sent to one replica.
struct Call {
    node: u64,
    shards: ShardSet,
    read: ShardRead,
    /// The replica's last sign of life; at first that of the whole read.
    heard_at: Mutex<Instant>,
}

/// How a read that was sent to one replica ends.
enum Outcome {
    /// Its response; `None` if it failed or stayed silent.
    Response(Option<ShardResponse>),
    /// It is alive, but the deadline has passed.
    Late,
    /// Other replicas have completed the read.
    Hedged(Found),
}

impl LocalShards {
    /// Runs `read` on `shards` as of `at`, which `snapshot` has applied. Returns what each node found, and the time spent
    /// waiting for peers.
    ///
    /// Once the local store or the peers have returned values of `bytes_max` bytes, each ends with its next page that has
    /// rows, and a [`ReadResult::Stop`] marks its last row.
    ///
    /// # Errors
    /// `ShardsUnavailable`; `DeadlineExceeded` if the replicas are only slow; `VersionGone`; `Reopened` if the read must
    /// restart at a newer snapshot; storage errors.
    pub async fn read(
        &self,
        (snapshot, at): (&Snapshot, Version),
        (shards, read): (ShardSet, ShardRead),
        hint: Option<&ReadHint>,
        deadline: Option<Instant>,
        bytes_max: usize,
    ) -> Result<(Found, Duration)> {
        let (mut found, local) = (Vec::new(), shards & snapshot.holdings().held);
        let mut left = vec![(shards - local, read.only(shards - local))];
        let mut local_read = (!local.is_empty()).then(|| read.only(local));
        let mut bytes_left = bytes_max;
        while let Some(read) = local_read {
            let reader = snapshot.read_shards(local, at).expect("the snapshot holds them, and has the version");
            let rest = add_page(&mut found, self.client.node, read.run(&reader)?, &mut bytes_left);
            if rest.is_some() {
                tokio::task::yield_now().await;
            }
            local_read = rest;
        }
        left.retain(|(shards, _)| !shards.is_empty());
        let began = now();
        let mut routing = Routing {
            local: self,
            at,
            erased: snapshot.last_erasure(),
            newest: snapshot.version(),
            hint,
            index: snapshot.position().index,
            deadline,
            answered_at: began,
            heard_at: began,
            patience: PATIENCE,
            failed: BTreeSet::new(),
            gone: None,
            is_outdated: false,
            bytes_left: bytes_max,
        };
        while !left.is_empty() {
            self.client.progress.check()?;
            match routing.assign(&left) {
                Ok(calls) => left = routing.round(calls, &mut found).await?,
                Err(unavailable) => routing.pause(unavailable, &read).await?,
            }
        }
        Ok((found, now() - began))
    }

    /// Divides `shards` into sets that one node each is likely to answer for. Those of `snapshot` come last.
    pub fn divide(&self, snapshot: &Snapshot, shards: ShardSet) -> Vec<ShardSet> {
        let local = shards & snapshot.holdings().held;
        let mut sets = match self.cover(shards - local, &BTreeSet::new()) {
            Ok(cover) => cover.into_iter().map(|(_, shards)| shards).collect(),
            Err(_) => vec![shards - local],
        };
        sets.push(local);
        sets.retain(|shards| !shards.is_empty());
        sets
    }

    /// A cover by the peers that have not failed, without suspected ones if possible.
    fn cover(&self, shards: ShardSet, failed: &BTreeSet<u64>) -> std::result::Result<Vec<(u64, ShardSet)>, ShardSet> {
        let client = &self.client;
        let is_usable = |node| !failed.contains(&node);
        client
            .cover(shards, |node| is_usable(node) && !client.suspects(node))
            .or_else(|_| client.cover(shards, is_usable))
    }
}

impl Routing<'_> {
    /// Divides `reads` among replicas. The error has shards that no replica is left for.
    fn assign(&self, reads: &Reads) -> std::result::Result<Vec<Call>, ShardSet> {
        let mut calls = Vec::new();
        for (shards, read) in reads {
            for (node, shards) in self.local.cover(*shards, &self.failed)? {
                calls.push(Call { node, shards, read: read.only(shards), heard_at: Mutex::new(self.heard_at) });
            }
        }
        Ok(calls)
    }

    /// Makes the calls, and returns the remaining reads.
    async fn round(&mut self, calls: Vec<Call>, found: &mut Found) -> Result<Reads> {
        let outcomes = join_all(calls.iter().map(|call| self.race(call))).await;
        let mut left = Vec::new();
        for (call, outcome) in calls.into_iter().zip(outcomes) {
            // Bounded, because a live replica may fail every read.
            self.heard_at = self.heard_at.max((*call.heard_at()).min(self.answered_at + PAGE_TIME_MAX));
            let Call { node, shards, read, .. } = call;
            match outcome {
                Outcome::Response(Some(ShardResponse::Answer(answer))) => {
                    sometimes("a replica answers a read of another node");
                    (self.answered_at, self.heard_at) = (now(), now());
                    let rest = add_page(found, node, answer, &mut self.bytes_left);
                    left.extend(rest.map(|rest| (shards & rest.shards(), rest)));
                }
                Outcome::Hedged(results) => {
                    self.local.client.suspect(node);
                    (self.answered_at, self.heard_at) = (now(), now());
                    found.extend(results);
                }
                Outcome::Late => return Err(Error::DeadlineExceeded),
                Outcome::Response(failure) => {
                    sometimes("a read is sent to another replica");
                    match failure {
                        Some(ShardResponse::Erased { last }) if last > self.newest => self.is_outdated = true,
                        Some(ShardResponse::Gone { oldest } | ShardResponse::Erased { last: oldest }) => {
                            self.gone = Some(oldest);
                        }
                        _ => {}
                    }
                    self.failed.insert(node);
                    // A planted bug: the shards of a replica that fails count as empty.
                    left.extend((!mutant("failed-replica-counts-as-empty")).then_some((shards, read)));
                }
            }
        }
        Ok(left)
    }

    /// Asks a replica, and other replicas too for as long as it is slow.
    async fn race(&self, call: &Call) -> Outcome {
        let mut asked = pin!(self.ask(call));
        let patience = self.local.client.address_book.timeout_for(call.node, self.patience);
        loop {
            if let Either::Left((outcome, _)) = select(&mut asked, pin!(sleep(patience))).await {
                return outcome;
            }
            match select(&mut asked, self.hedge(call)).await {
                Either::Left((Outcome::Response(None), hedge)) => {
                    return hedge.await.map_or(Outcome::Response(None), Outcome::Hedged);
                }
                Either::Left((outcome, _)) => return outcome,
                Either::Right((Some(found), _)) => return Outcome::Hedged(found),
                Either::Right((None, _)) => {}
            }
        }
    }

    /// Runs a whole read without the replica of `slow`. `None` once each of the others has failed.
    fn hedge<'f>(&'f self, slow: &'f Call) -> BoxFuture<'f, Option<Found>> {
        Box::pin(async move {
            let heard_at = *slow.heard_at();
            // A read that is slow everywhere should not occupy all replicas at once.
            let mut routing = Routing { patience: 4 * self.patience, heard_at, ..self.clone() };
            routing.failed.insert(slow.node);
            let (mut left, mut found) = (vec![(slow.shards, slow.read.clone())], Vec::new());
            while !left.is_empty() {
                let calls = routing.assign(&left).ok()?;
                left = routing.round(calls, &mut found).await.ok()?;
            }
            Some(found)
        })
    }

    /// Waits for the response of a replica for as long as it shows that it can answer.
    async fn ask(&self, call: &Call) -> Outcome {
        let (shards, at, read) = (call.shards, self.at, call.read.clone());
        let request = match self.hint {
            hint if self.erased > at => {
                ShardRequest::ErasingRead { shards, at, read, hint: hint.cloned(), erased: self.erased }
            }
            Some(hint) => ShardRequest::HintedRead { shards, at, read, hint: hint.clone() },
            None => ShardRequest::Read { shards, at, read },
        };
        let deadline = self.deadline.unwrap_or_else(|| now() + PAGE_TIME_MAX);
        let response = async {
            loop {
                match self.local.call(call.node, &request, deadline).await {
                    Some(ShardResponse::Refused(ShardRefusal::Behind)) if now() < deadline => sleep(RETRY_PAUSE).await,
                    response => return response,
                }
            }
        };
        let response = match select(pin!(response), pin!(self.until_silent(call))).await {
            Either::Left((response, _)) => response,
            Either::Right(_) => {
                self.local.client.suspect(call.node);
                None
            }
        };
        let is_late = response.is_none() && *call.heard_at() > self.heard_at && now() >= deadline;
        if is_late { Outcome::Late } else { Outcome::Response(response) }
    }

    /// Returns once a replica has not reported for [`SILENCE_MAX`] that it has the reader's version.
    async fn until_silent(&self, call: &Call) {
        let probe = ShardRequest::Report { index: self.index };
        loop {
            let silent_at = *call.heard_at() + SILENCE_MAX;
            sleep(PROBE_INTERVAL.min(silent_at.saturating_duration_since(now()))).await;
            if now() >= silent_at {
                return;
            }
            let response = self.local.call(call.node, &probe, silent_at).await;
            if matches!(response, Some(ShardResponse::Report(report)) if report.index >= self.index) {
                *call.heard_at() = now();
            }
        }
    }

    /// Waits before retrying the replicas, or fails the read.
    async fn pause(&mut self, shards: ShardSet, read: &ShardRead) -> Result<()> {
        match self.gone {
            _ if self.is_outdated => return Err(Error::Reopened),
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
        self.failed.clear();
        Ok(())
    }

    fn deadline(&self) -> Instant {
        let silent_until = self.heard_at + SILENCE_MAX;
        self.deadline.map_or(silent_until, |deadline| deadline.min(silent_until))
    }
}

impl Call {
    fn heard_at(&self) -> MutexGuard<'_, Instant> {
        self.heard_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Adds a page of `node` to the results. Returns the read that continues it, unless the reader has enough bytes.
fn add_page(found: &mut Found, node: u64, page: ReadPage, bytes_left: &mut usize) -> Option<ShardRead> {
    let mut stop = None;
    if let ReadResult::Rows(rows) = &page.found {
        *bytes_left = bytes_left.saturating_sub(rows.iter().map(|row| row.cell.value.len()).sum());
        if *bytes_left == 0 && page.rest.is_some() {
            stop = rows.last().map(|last| ReadResult::Stop { nth: last.nth, key: last.key.clone() });
        }
    }
    found.push((node, page.found));
    let Some(stop) = stop else { return page.rest };
    found.push((node, stop));
    None
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
