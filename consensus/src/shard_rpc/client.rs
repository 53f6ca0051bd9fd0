//! Sends requests about shards to peers, and remembers which of them have recently failed to respond.

use super::message::{ShardRequest, ShardResponse};
use crate::address_book::AddressBook;
use crate::progress::Progress;
use crate::shards::Reader;
use crate::transport::Transport;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{BoxFuture, Instant, now};

/// How long reads prefer other replicas to one that did not respond.
const SUSPICION_TIME: Duration = Duration::from_secs(2);
const WARN_INTERVAL: Duration = Duration::from_secs(30);

/// Maps (peer, request, deadline) to the response; `None` if the peer failed or could not be reached.
pub(crate) type ShardCall = Box<dyn Fn(u64, Vec<u8>, Instant) -> BoxFuture<'static, Option<Vec<u8>>> + Send + Sync>;

/// A node's client for shard requests to its peers. It does not keep the store open.
pub(crate) struct ShardClient {
    /// The local node's id.
    pub node: u64,
    pub address_book: Arc<AddressBook>,
    pub progress: Arc<Progress>,
    call: ShardCall,
    calls: AtomicU64,
    /// When each peer last failed.
    failed: Mutex<BTreeMap<u64, Instant>>,
    warned_at: Mutex<Option<Instant>>,
}

impl ShardClient {
    pub fn new(node: u64, address_book: Arc<AddressBook>, progress: Arc<Progress>, call: ShardCall) -> ShardClient {
        let (calls, failed, warned_at) = Default::default();
        ShardClient { node, address_book, progress, call, calls, failed, warned_at }
    }

    /// The peer's response; `None` if there is none by `deadline`, or this node stops or reopens first.
    pub async fn call(&self, peer: u64, request: &ShardRequest, deadline: Instant) -> Option<ShardResponse> {
        self.calls.fetch_add(1, Ordering::Relaxed);
        let response = self.progress.unless_terminated((self.call)(peer, request.encode(), deadline)).await.flatten();
        let response = response.and_then(|bytes| ShardResponse::decode(&bytes));
        if response.is_none() {
            self.suspect(peer);
        }
        response
    }

    /// How many requests it has sent.
    pub fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    /// The other members, ascending.
    pub fn peers(&self) -> Vec<u64> {
        let member_table = self.address_book.member_table();
        let peers = self.address_book.transport().map(Transport::peers).unwrap_or_default();
        peers.into_iter().map(|peer| peer.node).filter(|node| !member_table.is_removed(*node)).collect()
    }

    /// The replicas from which this node reads `shards`: see [`crate::shards::ShardMap::cover`].
    pub(super) fn cover(
        &self,
        shards: ShardSet,
        is_usable: impl Fn(u64) -> bool,
    ) -> Result<Vec<(u64, ShardSet)>, ShardSet> {
        let map = self.address_book.shard_map().ok_or(shards)?;
        let regions = self.address_book.regions();
        map.cover(shards, Reader { node: self.node, leader: self.progress.leader(), regions: &regions }, is_usable)
    }

    /// Makes reads prefer other replicas to `peer` for a while.
    pub(super) fn suspect(&self, peer: u64) {
        self.failed().insert(peer, now());
    }

    /// True if `peer` has recently failed to respond.
    pub fn suspects(&self, peer: u64) -> bool {
        self.failed().get(&peer).is_some_and(|at| now() < *at + SUSPICION_TIME)
    }

    /// Logs that a read has failed, unless that was logged recently.
    pub(super) fn warn_unavailable(&self, shards: ShardSet) {
        if self.is_warning_due() {
            tracing::warn!(%shards, "reads fail: no replica of these shards responds; see `vivarium cluster shards`");
        }
    }

    /// True at most once in [`WARN_INTERVAL`].
    pub(super) fn is_warning_due(&self) -> bool {
        let mut warned_at = self.warned_at.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = warned_at.is_none_or(|at| now() >= at + WARN_INTERVAL);
        if is_due {
            *warned_at = Some(now());
        }
        is_due
    }

    fn failed(&self) -> MutexGuard<'_, BTreeMap<u64, Instant>> {
        self.failed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
