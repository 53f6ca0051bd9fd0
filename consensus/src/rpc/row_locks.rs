//! The row locks of one transaction, as its own node knows them: asks the leader for them, and keeps them alive.
//!
//! Invariant: once a lock is granted, every request and the commit name its tenure, and fail if the leader has ended that.

use super::contention::{Contention, UnlockedWriters};
use super::leader_client::{LeaderClient, LeaderLocation};
use super::message::{Request, Response};
use crate::conflict_check::{
    Acquisition, Granted, HolderId, LeaderLocks, LockClaim, LockMode, LockPolicy, LockRequest, Tenure,
};
use crate::progress::RETRY_WITHOUT_LEADER;
use crate::{Error, LockFailure, Result};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use vivarium_storage::runtime::{self, Instant, Runtime, now, timeout};
use vivarium_storage::{Key, KeyRange, Version};

/// Several renewals in a row may fail before the leader's lease ends.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// A waiter wakes this often, so that its caller can cancel it, and the leader can end a holder that has lapsed.
const WAIT_SLICE: Duration = Duration::from_millis(100);
/// The requests that may wait at another node. They share the room of a connection with all others.
const REMOTE_WAITS_MAX: usize = 24;
/// Further waiters ask again after this time.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The rows of one request. The leader commits nothing while it handles them.
const ROWS_AT_ONCE: usize = 256;

/// What the holders of a node share.
pub(crate) struct NodeLocks {
    /// The table, while this node leads.
    pub granted: Arc<LeaderLocks>,
    runtime: Runtime,
    remote_waits: Semaphore,
    pub contention: Contention,
}

/// A request for locks.
#[derive(Clone, Copy)]
pub(crate) struct Wanted {
    pub mode: LockMode,
    pub policy: LockPolicy,
    pub snapshot: Version,
    /// How long it may wait.
    pub timeout: Option<Duration>,
    pub deadline: Instant,
}

/// A holder of row locks. Dropping it releases them.
pub(crate) struct RowLocks {
    leader: Arc<LeaderClient>,
    id: HolderId,
    state: Mutex<State>,
}

struct State {
    sequence: u64,
    /// Of the last request for locks that is not released.
    last_acquired: u64,
    /// Each with the sequence number of its request.
    rows: BTreeMap<Key, (LockMode, u64)>,
    /// The rows that it has written without a lock, each with a sequence number as if it had asked for one.
    unlocked: BTreeMap<Key, u64>,
    /// The leader may know of it.
    has_asked: bool,
    /// Another transaction has asked for some of those on its behalf.
    is_represented: bool,
    /// The tenure that it relies on, and the sequence number of its first lock.
    tenure: Option<(Tenure, u64)>,
    /// The highest [`Granted::changed`].
    changed: Version,
    is_lost: bool,
    active_at: Instant,
    /// Present once another node has heard of it. A message says that the leader has ended it.
    renewal: Option<oneshot::Sender<()>>,
}

impl NodeLocks {
    pub fn new(granted: Arc<LeaderLocks>, runtime: Runtime) -> NodeLocks {
        NodeLocks {
            granted,
            runtime,
            remote_waits: Semaphore::new(REMOTE_WAITS_MAX),
            contention: Contention::default(),
        }
    }
}

impl LeaderClient {
    /// Locks the rows that other transactions of this node have written without a lock, on their behalf. The caller,
    /// which wants those rows too, then waits for them instead of making them fail.
    pub(super) async fn lock_for(&self, writers: UnlockedWriters, deadline: Instant) {
        for (id, (writer, rows)) in writers {
            self.locks.contention.note(&rows[0]);
            if let Some(writer) = writer.upgrade() {
                writer.take_place(rows.clone(), deadline).await;
            }
            self.locks.contention.forget(rows.iter(), id);
        }
    }

    /// Sends a request about locks to the leader.
    ///
    /// # Errors
    /// `Lock`; those of [`LeaderClient::call_leader`].
    pub async fn call_locks(&self, request: LockRequest, deadline: Instant) -> Result<Option<Granted>> {
        if self.location() == LeaderLocation::Local {
            return self.answer_locks(&request, deadline).await;
        }
        match self.call_leader(&Request::Locks(request), deadline).await {
            Ok(Response::Locks(granted)) => Ok(granted),
            Ok(_) => Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }),
            Err(error) => Err(error),
        }
    }

    /// Answers a request about locks on this node.
    pub(super) async fn answer_locks(&self, request: &LockRequest, deadline: Instant) -> Result<Option<Granted>> {
        match request {
            LockRequest::Acquire(wanted) => return self.locks.granted.acquire(wanted, self.progress.version()).await,
            // A leader that is cut off still has its table.
            LockRequest::Confirm(_) => self.linearizable_barrier(deadline).await?,
            _ => {}
        }
        self.locks.granted.answer(request).map(|()| None)
    }
}

impl RowLocks {
    /// A holder without locks.
    pub fn new(leader: &Arc<LeaderClient>) -> Arc<RowLocks> {
        let state = State {
            sequence: 0,
            last_acquired: 0,
            rows: BTreeMap::new(),
            unlocked: BTreeMap::new(),
            has_asked: false,
            is_represented: false,
            tenure: None,
            changed: Version(0),
            is_lost: false,
            active_at: now(),
            renewal: None,
        };
        let id = HolderId { node: leader.node, number: leader.locks.runtime.random() };
        Arc::new(RowLocks { leader: leader.clone(), id, state: Mutex::new(state) })
    }

    pub fn claim(&self) -> LockClaim {
        LockClaim { holder: self.id, tenure: self.state().tenure.map(|(tenure, _)| tenure) }
    }

    /// Whether the leader may know of it.
    pub(super) fn has_asked(&self) -> bool {
        self.state().has_asked
    }

    /// The number of its rows, with those that it has written without a lock.
    pub fn count(&self) -> usize {
        let state = self.state();
        state.rows.len() + state.unlocked.len()
    }

    /// Notes that it writes rows of one collection without asking a remote leader. False if it should lock them: they
    /// are contended, or its client has asked for locks.
    pub fn write_unlocked(self: &Arc<Self>, rows: &[Key]) -> bool {
        let mut state = self.state();
        let is_admitted = !state.rows.values().any(|(mode, _)| *mode >= LockMode::Shared)
            && self.leader.locks.contention.admit(rows, self.id, &Arc::downgrade(self));
        if is_admitted {
            let sequence = state.sequence + 1;
            (state.sequence, state.last_acquired) = (sequence, sequence);
            for row in rows {
                state.unlocked.entry(row.clone()).or_insert(sequence);
            }
        }
        is_admitted
    }

    /// Notes a conflict at an unknown row, which may be one of those that it has written without a lock.
    pub fn note_conflict(&self) {
        self.state().unlocked.keys().for_each(|row| self.leader.locks.contention.note(row));
    }

    /// Notes a conflict in a range of index entries, if it has written one of them without a lock.
    pub(super) fn note_conflict_in(&self, range: &KeyRange) {
        let state = self.state();
        state.unlocked.keys().filter(|row| range.covers(row)).for_each(|row| self.leader.locks.contention.note(row));
    }

    /// Whether it has locked a row in this range.
    pub fn has_row_in(&self, range: &KeyRange) -> bool {
        self.state().rows.keys().any(|row| range.covers(row))
    }

    /// The version that a snapshot needs to show its rows as they are.
    pub fn changed(&self) -> Version {
        self.state().changed
    }

    /// The point that [`RowLocks::release`] can go back to.
    pub fn mark(&self) -> u64 {
        self.state().last_acquired
    }

    /// Notes that its transaction is at work.
    ///
    /// # Errors
    /// `Lock` if it is known, without a round trip, to have lost its locks.
    pub fn check(&self) -> Result<()> {
        let claim = self.claim();
        let is_lost = {
            let mut state = self.state();
            state.active_at = now();
            state.is_lost
        };
        let Some(tenure) = claim.tenure else { return Ok(()) };
        let is_ended = || {
            let renewed = self.leader.locks.granted.answer(&LockRequest::Renew { claim, idle: Duration::ZERO });
            matches!(renewed, Err(Error::Lock(_)))
        };
        let has_new_term = self.leader.raft_status.load().term > tenure.term;
        if is_lost || has_new_term || is_ended() { Err(LockFailure::Lost.into()) } else { Ok(()) }
    }

    /// Locks rows in their order, and returns the positions of those that it holds. After an error or a cancellation it
    /// may hold some, and still wait: release them.
    ///
    /// # Errors
    /// `Lock`, `DeadlineExceeded`, `Unavailable`, `Stopped`.
    pub async fn acquire(self: &Arc<Self>, rows: &[Key], mut wanted: Wanted) -> Result<Vec<usize>> {
        let writers = self.leader.locks.contention.writers(rows.iter(), Some(self.id));
        if !writers.is_empty() {
            Box::pin(self.leader.lock_for(writers, wanted.deadline)).await;
        }
        let mut held = Vec::new();
        for (chunk, rows) in rows.chunks(ROWS_AT_ONCE).enumerate() {
            let granted = match self.has_all(rows, wanted) {
                true => Vec::from_iter(0..rows.len()),
                false => self.acquire_chunk(rows, wanted).await?,
            };
            held.extend(granted.iter().map(|at| chunk * ROWS_AT_ONCE + at));
            if let LockPolicy::Skip(left) = &mut wanted.policy {
                *left = left.saturating_sub(granted.len());
                if *left == 0 {
                    break;
                }
            }
        }
        Ok(held)
    }

    /// Waits until the store has [`RowLocks::changed`].
    ///
    /// # Errors
    /// `Lock` after a change of the leader, with which that commit may be lost; `DeadlineExceeded`, `Stopped`.
    pub async fn catch_up(&self, deadline: Instant) -> Result<()> {
        loop {
            match self.leader.progress.wait_for_version(self.changed(), deadline.min(now() + WAIT_SLICE)).await {
                Err(Error::DeadlineExceeded) if now() < deadline => self.check()?,
                reached => return reached,
            }
        }
    }

    /// Releases the locks after a [`RowLocks::mark`]. If the leader does not answer, they stay until this is dropped.
    pub async fn release(&self, kept: u64) {
        let sequence = {
            let mut state = self.state();
            if state.last_acquired <= kept {
                return;
            }
            state.rows.retain(|_, (_, sequence)| *sequence <= kept);
            let undone = state.unlocked.iter().filter(|(_, sequence)| **sequence > kept);
            self.leader.locks.contention.forget(undone.map(|(row, _)| row), self.id);
            state.unlocked.retain(|_, sequence| *sequence <= kept);
            state.tenure.take_if(|(_, first)| *first > kept);
            state.is_lost &= state.tenure.is_some();
            (state.last_acquired, state.changed) = (kept, Version(0));
            state.sequence += 1;
            if !state.has_asked {
                return;
            }
            state.sequence
        };
        let release = LockRequest::Release { holder: self.id, sequence, kept };
        if let Err(error) = self.leader.call_locks(release, now() + RENEWAL_INTERVAL).await {
            tracing::debug!(%error, "row locks could not be released");
        }
    }

    /// Ends a transaction that has no commit to be checked with.
    ///
    /// # Errors
    /// `Lock` unless it has had its locks until now; `DeadlineExceeded`.
    pub async fn confirm(&self, deadline: Instant) -> Result<()> {
        let claim = self.claim();
        if claim.tenure.is_some() {
            self.leader.call_locks(LockRequest::Confirm(claim), deadline).await.map_err(|error| match error {
                Error::DeadlineExceeded => error,
                _ => LockFailure::Lost.into(),
            })?;
        }
        self.release(0).await;
        Ok(())
    }

    /// Notes that the leader has released the locks with the commit.
    pub(super) fn note_commit(&self) {
        let mut state = self.state();
        // A request on its behalf may have arrived after the commit.
        if !state.is_represented
            && let Some(renewal) = state.renewal.take()
        {
            // The task may have ended with the node.
            let _ = renewal.send(());
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Gets those of the rows that are free, as a commit that keeps its place does. Its own transaction may run
    /// meanwhile, so this relies on nothing, and overtakes no request.
    async fn take_place(self: &Arc<Self>, mut rows: Vec<Key>, deadline: Instant) {
        let sequence = {
            let mut state = self.state();
            rows.retain(|row| state.unlocked.contains_key(row));
            (state.is_represented, state.has_asked) = (true, true);
            state.sequence
        };
        self.keep_alive();
        for rows in rows.chunks(ROWS_AT_ONCE) {
            let request = Acquisition {
                claim: self.claim(),
                sequence,
                rows: rows.to_vec(),
                mode: LockMode::Commit,
                policy: LockPolicy::Skip(rows.len()),
                snapshot: 0,
                wait: Duration::ZERO,
            };
            if let Err(error) = self.leader.call_locks(LockRequest::Acquire(request), deadline).await {
                tracing::debug!(%error, "rows could not be locked for their writer");
                return;
            }
        }
    }

    /// Whether no request is needed. The place of a commit may have been yielded.
    fn has_all(&self, rows: &[Key], Wanted { mode, policy, .. }: Wanted) -> bool {
        let state = self.state();
        let has = |row| state.rows.get(row).is_some_and(|(held, _)| [mode, LockMode::Exclusive].contains(held));
        mode != LockMode::Commit && !matches!(policy, LockPolicy::Skip(_)) && rows.iter().all(has)
    }

    async fn acquire_chunk(self: &Arc<Self>, rows: &[Key], wanted: Wanted) -> Result<Vec<usize>> {
        let mut answer = self.ask(rows, wanted, Duration::ZERO).await?;
        let gives_up = wanted.timeout.map(|timeout| now() + timeout);
        // The holder may need the slot of this request to finish.
        let _queued = answer.is_none().then(runtime::enter_queue);
        loop {
            if let Some(granted) = answer {
                return Ok(granted);
            }
            self.leader.progress.check()?;
            if gives_up.is_some_and(|at| now() >= at) {
                return Err(LockFailure::TimedOut.into());
            }
            if now() >= wanted.deadline {
                return Err(Error::DeadlineExceeded);
            }
            let until = gives_up.map_or(wanted.deadline, |at| at.min(wanted.deadline));
            let slice = WAIT_SLICE.min(until.saturating_duration_since(now()));
            let is_local = self.leader.location() == LeaderLocation::Local;
            if !is_local {
                self.leader.locks.contention.note(&rows[0]);
            }
            let room = (!is_local).then(|| self.leader.locks.remote_waits.try_acquire());
            answer = if matches!(room, Some(Err(_))) {
                runtime::sleep(POLL_INTERVAL).await;
                self.ask(rows, wanted, Duration::ZERO).await?
            } else {
                self.ask(rows, wanted, slice).await?
            };
        }
    }

    /// One request; `None` if it still waits.
    async fn ask(self: &Arc<Self>, rows: &[Key], wanted: Wanted, wait: Duration) -> Result<Option<Vec<usize>>> {
        let Wanted { mode, policy, snapshot, deadline, .. } = wanted;
        let sequence = self.begin_request();
        let request = Acquisition {
            claim: self.claim(),
            sequence,
            rows: rows.to_vec(),
            mode,
            policy,
            snapshot: snapshot.0,
            wait,
        };
        let Some(granted) = self.leader.call_locks(LockRequest::Acquire(request), deadline).await? else {
            return Ok(None);
        };
        // The leader may have changed during the call.
        self.keep_alive();
        if granted.changed > snapshot.0 && self.leader.location() != LeaderLocation::Local {
            self.leader.locks.contention.note(&rows[0]);
        }
        let mut state = self.state();
        for row in granted.rows.iter().filter_map(|at| rows.get(*at)) {
            let held = state.rows.entry(row.clone()).or_insert((mode, sequence));
            if ![mode, LockMode::Exclusive].contains(&held.0) && mode != LockMode::Commit {
                *held = (if held.0 == LockMode::Commit { mode } else { LockMode::Exclusive }, sequence);
            }
        }
        if mode != LockMode::Commit && !granted.rows.is_empty() {
            state.tenure.get_or_insert((granted.tenure, sequence));
            state.changed = state.changed.max(Version(granted.changed));
        }
        Ok(Some(granted.rows))
    }

    fn begin_request(self: &Arc<Self>) -> u64 {
        self.keep_alive();
        let mut state = self.state();
        state.has_asked = true;
        state.sequence += 1;
        (state.last_acquired, state.active_at) = (state.sequence, now());
        state.sequence
    }

    /// Begins to renew the locks, if another node has them.
    fn keep_alive(self: &Arc<Self>) {
        let mut state = self.state();
        if state.renewal.is_none() && self.leader.location() != LeaderLocation::Local {
            let (renewal, ended) = oneshot::channel();
            state.renewal = Some(renewal);
            runtime::spawn("row locks", renew(self.leader.clone(), self.id, Arc::downgrade(self), ended)).detach();
        }
    }
}

impl Drop for RowLocks {
    fn drop(&mut self) {
        self.leader.locks.contention.forget(self.state().unlocked.keys(), self.id);
        // If another node leads, the task that renews the locks ends them.
        let _ = self.leader.locks.granted.answer(&LockRequest::End(self.id));
    }
}

/// Renews the locks of a holder at another node while it lives, and then ends them.
async fn renew(leader: Arc<LeaderClient>, id: HolderId, holder: Weak<RowLocks>, mut ended: oneshot::Receiver<()>) {
    loop {
        match timeout(RENEWAL_INTERVAL, &mut ended).await {
            Ok(Ok(())) => return,
            Ok(Err(_)) => break,
            Err(_) => {}
        }
        let Some(claim) = holder.upgrade().map(|holder| holder.claim()) else { break };
        let idle = holder.upgrade().map_or(Duration::ZERO, |holder| now() - holder.state().active_at);
        let renewed = leader.call_locks(LockRequest::Renew { claim, idle }, now() + RENEWAL_INTERVAL).await;
        if let (Err(Error::Lock(_)), Some(holder)) = (renewed, holder.upgrade()) {
            let is_relied_on = claim.tenure.is_some() && holder.claim() == claim;
            holder.state().is_lost |= is_relied_on;
        }
    }
    // If this fails, the lease ends them.
    let _ = leader.call_locks(LockRequest::End(id), now() + RENEWAL_INTERVAL).await;
}
