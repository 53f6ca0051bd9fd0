//! Routes leader-only operations: executes them locally if this node leads, and sends them to the leader otherwise.

use super::message::{Request, Response};
use super::row_locks::NodeLocks;
use crate::address_book::AddressBook;
use crate::clocks::Clocks;
use crate::conflict_check::RetryQueues;
use crate::disk_health::DiskHealth;
use crate::progress::{Progress, RETRY_WITHOUT_LEADER, Target, with_deadline};
use crate::raft::Role;
use crate::raft_loop::{DriverHandle, DriverMessage, RaftStatus};
use crate::state_machine::FeatureLevel;
use crate::transport::{Lane, RequestError, Transport, WaitPolicy};
use crate::{Error, Result};
use arc_swap::ArcSwap;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::Version;
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant, now};

/// How long a request waits for a leader before it fails with a retry hint.
pub(super) const LEADER_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long to wait for a former leader's response, which may still be in flight.
const LATE_RESPONSE_TIME_MAX: Duration = Duration::from_millis(500);
/// How often to check for a leader.
pub(super) const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The timeout for a single peer.
const PEER_CALL_TIME_MAX: Duration = Duration::from_secs(2);

/// Where the leader is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LeaderLocation {
    Local,
    Remote(u64),
    Unknown,
}

/// Why a call failed.
pub(super) enum CallError {
    /// The peer may have executed the request.
    OutcomeUnknown,
    /// The peer did not execute the request.
    NotExecuted(Error),
}

/// Runs leader-only operations from any node.
pub(crate) struct LeaderClient {
    /// The local node's id.
    pub node: u64,
    pub raft_status: Arc<ArcSwap<RaftStatus>>,
    pub address_book: Arc<AddressBook>,
    pub driver_handle: DriverHandle,
    pub progress: Arc<Progress>,
    pub retry_queues: RetryQueues,
    pub locks: NodeLocks,
    pub disks: Arc<DiskHealth>,
    pub clocks: Arc<Clocks>,
    /// See [`crate::Node::set_backup_status`].
    pub backup_status: ArcSwap<Vec<u8>>,
}

vivarium_storage::thread_safe! {
    LeaderClient: node, raft_status, address_book, driver_handle, progress, retry_queues, locks, disks, clocks,
    backup_status,
}

impl LeaderClient {
    /// Where the leader is, as far as this node knows.
    pub fn location(&self) -> LeaderLocation {
        let raft_status = self.raft_status.load();
        match raft_status.leader {
            _ if raft_status.role == Role::Leader || self.address_book.transport().is_none() => LeaderLocation::Local,
            Some(leader) if leader != self.node => LeaderLocation::Remote(leader),
            _ => LeaderLocation::Unknown,
        }
    }

    /// Sends a client to another node while this one's disk is stalled: it would wait here until its deadline.
    ///
    /// # Errors
    /// `Unavailable`, unless this node is the only voter.
    pub fn check_disk(&self) -> Result<()> {
        if self.disks.own().is_stalled() && self.raft_status.load().voters != [self.node] {
            return Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER });
        }
        Ok(())
    }

    /// Submits a client request to the driver.
    ///
    /// # Errors
    /// `Unavailable` when too many requests wait, `Reopened`, `Stopped`.
    pub(super) fn submit(&self, message: DriverMessage) -> Result<()> {
        self.driver_handle.request(message).map_err(|error| match error {
            Error::Stopped(_) => self.progress.stop_error(),
            error => error,
        })
    }

    /// Waits until the store has every commit that was acknowledged before.
    pub async fn linearizable_barrier(&self, deadline: Instant) -> Result<()> {
        // A sole leader needs no read index. This process acknowledges every commit, and only after applying it;
        // commits acknowledged by earlier processes or beside followers were applied before the flag was set. No other
        // node can acknowledge or read anything without entries from this one, and the driver clears the flag before a
        // follower is added.
        if self.progress.is_sole_leader() {
            return Ok(());
        }
        self.wait_for_read_index(deadline).await
    }

    /// Obtains a read index from the leader and waits until it is applied locally.
    pub fn wait_for_read_index(&self, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.progress.check()?;
            let asked = runtime::now();
            let (answer, index) = oneshot::channel();
            self.submit(DriverMessage::ReadIndex(answer))?;
            let index = self.await_driver(index, deadline).await?;
            // A planted bug: a strong read gives up waiting for a slow store.
            if mutant("strong-read-skips-slow-store-wait") {
                return self
                    .progress
                    .wait_for_index(index, runtime::now() + Duration::from_millis(100))
                    .await
                    .or(Ok(()));
            }
            if index > self.progress.applied() {
                self.check_disk()?;
            }
            self.progress.wait_or_refuse(Target::Index(index), deadline).await?;
            self.progress.caught_up(asked);
            self.wait_for_checked_clock(deadline).await
        })
    }

    /// A database opens with a strong read, so it reads no time from a clock that the majority would reject.
    async fn wait_for_checked_clock(&self, deadline: Instant) -> Result<()> {
        while self.clocks.is_unchecked() {
            self.progress.check()?;
            if now() + LEADER_POLL_INTERVAL >= deadline {
                return Err(Error::DeadlineExceeded);
            }
            runtime::sleep(LEADER_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// See [`crate::Node::close_version`].
    pub fn reach_version(&self, version: Version, deadline: Instant) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.progress.check()?;
            if version > self.progress.version() {
                self.call_leader(&Request::CloseVersion(version), deadline).await?;
                self.progress.wait_or_refuse(Target::Version(version), deadline).await?;
            }
            Ok(())
        })
    }

    pub(super) async fn await_driver<T>(&self, answer: oneshot::Receiver<Result<T>>, deadline: Instant) -> Result<T> {
        match with_deadline(deadline, answer).await {
            Some(Ok(answer)) => answer,
            Some(Err(_)) => Err(self.progress.stop_error()),
            None => Err(Error::DeadlineExceeded),
        }
    }

    /// Sends an idempotent request to the leader, local or remote, with retries.
    ///
    /// # Errors
    /// `Unavailable` while there is no leader; the leader's error.
    pub fn call_leader<'f>(&'f self, request: &'f Request, deadline: Instant) -> BoxFuture<'f, Result<Response>> {
        Box::pin(async move {
            let leader_deadline = deadline.min(now() + LEADER_WAIT_MAX);
            loop {
                let failure = match self.location() {
                    LeaderLocation::Local => return self.execute_locally(request, deadline).await,
                    LeaderLocation::Unknown => Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER },
                    LeaderLocation::Remote(leader) => {
                        match self
                            .call_remote_leader(
                                leader,
                                Lane::Single,
                                request.encode(deadline.saturating_duration_since(now())),
                                deadline,
                            )
                            .await
                        {
                            Ok(response) => return Ok(response),
                            Err(CallError::OutcomeUnknown) => Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER },
                            Err(CallError::NotExecuted(error @ Error::Unavailable { .. })) => error,
                            Err(CallError::NotExecuted(error)) => return Err(error),
                        }
                    }
                };
                if now() + LEADER_POLL_INTERVAL >= leader_deadline {
                    return Err(failure);
                }
                self.progress.check()?;
                runtime::sleep(LEADER_POLL_INTERVAL).await;
            }
        })
    }

    /// See [`crate::Node::transfer_leadership`].
    ///
    /// # Errors
    /// As [`crate::Node::transfer_leadership`].
    pub async fn transfer_leadership(&self, to: Option<u64>, deadline: Instant) -> Result<()> {
        self.call_leader(&Request::Transfer(to), deadline).await.map(|_| ())
    }

    /// Sends an idempotent request to one peer after another until one serves it.
    ///
    /// # Errors
    /// The first refusal, or else the last error; `Unavailable` if there are no peers.
    pub async fn call_any_peer(&self, request: &Request, deadline: Instant) -> Result<Response> {
        let peers = self.address_book.transport().map(Transport::peers).unwrap_or_default();
        let mut failure = Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER };
        for peer in peers {
            let wait = deadline.saturating_duration_since(now());
            match self.call(peer.node, request.encode(wait), deadline.min(now() + PEER_CALL_TIME_MAX)).await {
                Ok(response) => return Ok(response),
                Err(CallError::OutcomeUnknown) => {}
                // A refusal is authoritative; a later unreachable peer must not mask it.
                Err(CallError::NotExecuted(error @ Error::Refused(_))) => return Err(error),
                Err(CallError::NotExecuted(error)) => failure = error,
            }
        }
        Err(failure)
    }

    /// Sends a best-effort request to each of `others` in turn.
    pub async fn notify_peers(&self, others: &[u64], request: &Request) {
        for other in others {
            let deadline = now() + PEER_CALL_TIME_MAX;
            // The caller repeats the notification periodically.
            let _ = self.call(*other, request.encode(PEER_CALL_TIME_MAX), deadline).await;
        }
    }

    /// Requests the feature level of a peer; `None` if it does not respond within `wait`, which distance extends.
    pub async fn probe_feature_level(&self, peer: u64, wait: Duration) -> Option<FeatureLevel> {
        let wait = self.address_book.timeout_for(peer, wait);
        match self.call(peer, Request::FeatureLevel.encode(wait), now() + wait).await {
            Ok(Response::FeatureLevel(level)) => Some(FeatureLevel(level)),
            Ok(_) | Err(_) => None,
        }
    }

    /// Requests how many members vote while a peer leads; `None` if it does not respond.
    pub async fn probe_voters_max(&self, peer: u64) -> Option<usize> {
        match self.call(peer, Request::VotersMax.encode(PEER_CALL_TIME_MAX), now() + PEER_CALL_TIME_MAX).await {
            Ok(Response::VotersMax(voters)) => Some(voters),
            Ok(_) | Err(_) => None,
        }
    }

    /// Requests the fingerprints of a peer's master keys; `None` if it does not respond.
    pub async fn probe_master_keys(&self, peer: u64) -> Option<Vec<Fingerprint>> {
        match self.call(peer, Request::MasterKeys.encode(PEER_CALL_TIME_MAX), now() + PEER_CALL_TIME_MAX).await {
            Ok(Response::MasterKeys(fingerprints)) => Some(fingerprints),
            Ok(_) | Err(_) => None,
        }
    }

    /// The round trips to the peers that this node is connected to, as far as they are measured.
    pub fn round_trips(&self) -> BTreeMap<u64, Duration> {
        let peers = self.address_book.transport().map(Transport::peers).unwrap_or_default();
        peers.iter().filter(|peer| peer.connected).filter_map(|peer| Some((peer.node, peer.round_trip?))).collect()
    }

    /// Requests the [`LeaderClient::round_trips`] of a peer; `None` if it does not respond.
    pub async fn probe_round_trips(&self, peer: u64) -> Option<BTreeMap<u64, Duration>> {
        match self.call(peer, Request::RoundTrips.encode(PEER_CALL_TIME_MAX), now() + PEER_CALL_TIME_MAX).await {
            Ok(Response::RoundTrips(round_trips)) => Some(round_trips),
            Ok(_) | Err(_) => None,
        }
    }

    /// Reads the wall clock of a peer; `None` if it does not respond within `wait`.
    pub async fn probe_clock(&self, peer: u64, wait: Duration) -> Option<u64> {
        let wait = self.address_book.timeout_for(peer, wait);
        match self.call(peer, Request::Clock.encode(wait), now() + wait).await {
            Ok(Response::Clock(micros)) => Some(micros),
            Ok(_) | Err(_) => None,
        }
    }

    async fn call(&self, to: u64, request: Vec<u8>, deadline: Instant) -> std::result::Result<Response, CallError> {
        self.call_while(to, Lane::Single, request, deadline, || WaitPolicy::Wait).await
    }

    /// Calls a node only for as long as it leads, so that a dead or paused leader does not use up the deadline.
    pub(super) async fn call_remote_leader(
        &self,
        to: u64,
        lane: Lane,
        request: Vec<u8>,
        deadline: Instant,
    ) -> std::result::Result<Response, CallError> {
        let mut led_until = None;
        let wait_policy = move || match self.raft_status.load().leader {
            Some(leader) if leader == to => WaitPolicy::Wait,
            // It may be re-elected shortly, or may already have responded.
            None => WaitPolicy::OnlyWhenSent,
            Some(_) if *led_until.get_or_insert_with(now) + LATE_RESPONSE_TIME_MAX > now() => WaitPolicy::OnlyWhenSent,
            Some(_) => WaitPolicy::GiveUp,
        };
        self.call_while(to, lane, request, deadline, wait_policy).await
    }

    async fn call_while(
        &self,
        to: u64,
        lane: Lane,
        request: Vec<u8>,
        deadline: Instant,
        wait_policy: impl FnMut() -> WaitPolicy,
    ) -> std::result::Result<Response, CallError> {
        let transport =
            self.address_book.transport().expect("a leader elsewhere is known by the messages that it sends");
        let asked =
            self.progress.unless_terminated(transport.request_while(to, lane, request, deadline, wait_policy)).await;
        let bytes = match asked.unwrap_or(Err(RequestError::Unknown)) {
            Ok(bytes) => bytes,
            Err(RequestError::Unknown) => return Err(CallError::OutcomeUnknown),
            Err(error) => {
                tracing::debug!(to, ?error, "a request could not be sent");
                return Err(CallError::NotExecuted(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
            }
        };
        let response = Response::decode(&bytes).map_err(|error| {
            tracing::warn!(to, error, "cannot decode a response");
            CallError::OutcomeUnknown
        })?;
        match response.into_result() {
            Ok(response) => Ok(response),
            Err(Error::UnknownOutcome) => Err(CallError::OutcomeUnknown),
            Err(error) => Err(CallError::NotExecuted(error)),
        }
    }
}
