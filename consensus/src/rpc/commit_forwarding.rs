//! Routes a commit to the leader, resends it where that is safe, and orders the retries of conflicting commits.

use super::leader_client::{CallError, LEADER_POLL_INTERVAL, LEADER_WAIT_MAX, LeaderClient, LeaderLocation};
use super::message::{QueuePosition, Request, Response, encode_claiming_commit, encode_commit};
use super::row_locks::{RowLocks, Wanted};
use crate::conflict_check::{AccessMode, Conflict, ContendedRange, Contender, LockMode, LockPolicy};
use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft_loop::{CommitRejection, CommitReply, CommitRequest, ReplyAt};
use crate::state_machine::CommitOutcome;
use crate::transport::Lane;
use crate::{Error, LockFailure, Result};
use std::sync::Arc;
use std::time::Duration;
use vivarium_storage::key::successor;
use vivarium_storage::runtime::{self, BoxFuture, Instant, now, sometimes};
use vivarium_storage::{Key, KeyRange, Space, Version};

/// How long a rejected operation waits for the conflicting commit to be applied before it retries.
const CONFLICT_WAIT_MAX: Duration = Duration::from_secs(1);

impl LeaderClient {
    /// Commits through the leader, local or remote. If it has to wait for a locked row, it does so as `holder`, or as a
    /// new one. After a conflict, that may keep the row for a retry.
    ///
    /// # Errors
    /// As [`crate::Transaction::commit`].
    pub fn commit<'f>(
        self: &'f Arc<Self>,
        mut commit: CommitRequest,
        holder: &'f mut Option<Arc<RowLocks>>,
        deadline: Instant,
    ) -> BoxFuture<'f, Result<CommitOutcome>> {
        Box::pin(async move {
            let contender = commit.contender;
            let own = holder.as_ref().map(|holder| holder.claim().holder);
            let writers = self.locks.contention.writers(commit.written.iter().map(|(_, key)| key), own);
            if !writers.is_empty() {
                Box::pin(self.lock_for(writers, deadline)).await;
            }
            loop {
                commit.claim = holder.as_ref().filter(|holder| holder.has_asked()).map(|holder| holder.claim());
                self.wait_if_contended(&commit, deadline).await?;
                match self.route_commit(commit, deadline).await {
                    Ok(outcome) => {
                        contender.into_iter().for_each(|contender| self.retry_queues.leave(contender));
                        holder.take().into_iter().for_each(|holder| holder.note_commit());
                        return Ok(outcome);
                    }
                    Err(CommitRejection::Locked(returned, row)) => {
                        commit = *returned;
                        Box::pin(self.wait_for_row(&commit, row, holder, deadline)).await?;
                    }
                    Err(CommitRejection::Failed(error)) => return Err(error),
                    Err(CommitRejection::Conflict(conflict, mode)) => {
                        return Err(Box::pin(self.take_turn(contender, holder, (conflict, mode), deadline)).await);
                    }
                }
            }
        })
    }

    /// Waits until a commit has a row that was locked.
    ///
    /// # Errors
    /// `Lock`; `Conflict` if it did not get the row in time.
    async fn wait_for_row(
        self: &Arc<Self>,
        commit: &CommitRequest,
        row: Key,
        holder: &mut Option<Arc<RowLocks>>,
        deadline: Instant,
    ) -> Result<()> {
        sometimes("a commit waits for a locked row");
        commit.contender.into_iter().for_each(|contender| self.retry_queues.leave(contender));
        self.locks.contention.note(&row);
        let (mode, policy, timeout) = (LockMode::Commit, LockPolicy::Wait, commit.lock_timeout);
        let wanted = Wanted { mode, policy, snapshot: commit.snapshot, timeout, deadline };
        let Err(error) = holder.get_or_insert_with(|| RowLocks::new(self)).acquire(&[row], wanted).await else {
            return Ok(());
        };
        *holder = None;
        match error {
            Error::DeadlineExceeded | Error::Unavailable { .. } => Err(Error::Conflict),
            Error::Lock(LockFailure::Lost) if commit.claim.is_none_or(|claim| claim.tenure.is_none()) => {
                Err(Error::Conflict)
            }
            error => Err(error),
        }
    }

    /// As [`LeaderClient::await_retry`]. A holder of locks does not wait in a retry queue, whose front may wait for it.
    /// A [`Contender::Locking`] does for a short time, because it would never get past writers that do not pause.
    async fn take_turn(
        &self,
        contender: Option<Contender>,
        holder: &mut Option<Arc<RowLocks>>,
        (conflict, mode): (Conflict, AccessMode),
        deadline: Instant,
    ) -> Error {
        let within = |space| conflict.contended.as_ref().filter(|contended| contended.space == space);
        let rows = within(Space::Document).map(|contended| &contended.range);
        rows.into_iter().for_each(|rows| self.locks.contention.note(&rows.start));
        if let Some((holder, entries)) = holder.as_ref().zip(within(Space::Index)) {
            holder.note_conflict_in(&entries.range);
        }
        holder.take_if(|holder| holder.claim().tenure.is_none() && !rows.is_some_and(|rows| holder.has_row_in(rows)));
        if matches!(contender, Some(Contender::Locking(_))) {
            return self.await_retry(contender, conflict, mode, deadline.min(now() + CONFLICT_WAIT_MAX)).await;
        }
        // A transaction that has met a new catalog may go on under it.
        if holder.is_some() || contender.is_none() && within(Space::Meta).is_some() {
            let _ = self.progress.wait_for_version(conflict.version, deadline.min(now() + CONFLICT_WAIT_MAX)).await;
            return Error::Conflict;
        }
        self.await_retry(contender, conflict, mode, deadline).await
    }

    /// Commits on behalf of another node, which orders its own operations in its own retry queues.
    pub async fn commit_forwarded(self: &Arc<Self>, commit: CommitRequest, deadline: Instant) -> Result<Response> {
        let contender = commit.contender;
        if self.wait_if_contended(&commit, deadline).await.is_err() {
            return Ok(self.turn_of(
                contender,
                Conflict { version: commit.snapshot, contended: None },
                AccessMode::Writes,
            ));
        }
        let reply_at = ReplyAt::of_forwarded(&commit);
        let CommitReply::Decided(outcome) = self.commit_locally(commit, reply_at, deadline).await else {
            // The forwarding node resends it.
            return Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL });
        };
        match outcome {
            Ok(outcome) => {
                contender.into_iter().for_each(|contender| self.retry_queues.leave(contender));
                Ok(Response::Committed { version: outcome.version.0, answer: outcome.answer })
            }
            Err(CommitRejection::Failed(error)) => Err(error),
            Err(CommitRejection::Locked(_, row)) => {
                contender.into_iter().for_each(|contender| self.retry_queues.leave(contender));
                let range = KeyRange { end: successor(&row), start: row };
                let contended = Some(ContendedRange { space: Space::Document, range });
                Ok(Response::Conflict { version: 0, contended, mode: AccessMode::Writes })
            }
            Err(CommitRejection::Conflict(conflict, mode)) => {
                self.await_retry(contender, conflict.clone(), mode, deadline).await;
                Ok(self.turn_of(contender, conflict, mode))
            }
        }
    }

    /// The conflict for another node. If its operation has waited here, the version includes the commits of those before
    /// it, so that its retry needs no strong read, and it keeps the front for as long as its distance needs.
    fn turn_of(&self, contender: Option<Contender>, conflict: Conflict, mode: AccessMode) -> Response {
        let Conflict { mut version, contended } = conflict;
        if let Some(contender @ Contender::Remote(node)) = contender {
            version = version.max(self.progress.version());
            self.retry_queues.hold_for(contender, self.address_book.timeout_for(node, Duration::ZERO));
        }
        Response::Conflict { version: version.0, contended, mode }
    }

    /// Waits in the retry queue if another operation holds a key that this commit writes. That operation invalidates
    /// the reads, so this one must then retry.
    ///
    /// # Errors
    /// `Conflict`.
    async fn wait_if_contended(&self, commit: &CommitRequest, deadline: Instant) -> Result<()> {
        let (Some(contender), None) = (commit.contender, commit.claim) else { return Ok(()) };
        let Some(contended) = self.retry_queues.blocking_range(contender, &commit.written) else { return Ok(()) };
        self.retry_queues.wait(contender, contended, AccessMode::Writes, deadline).await;
        Err(Error::Conflict)
    }

    /// Waits until a retry can succeed, and returns `Conflict`.
    async fn await_retry(
        &self,
        contender: Option<Contender>,
        conflict: Conflict,
        mode: AccessMode,
        deadline: Instant,
    ) -> Error {
        if let Some(contender) = contender {
            if let Some(contended) = conflict.contended {
                self.retry_queues.wait(contender, contended, mode, deadline).await;
            }
            // The conflicting commit may not be applied here yet. The wait is bounded, since it may be lost with its
            // leader.
            let soon = deadline.min(now() + CONFLICT_WAIT_MAX);
            let _ = self.progress.wait_for_version(conflict.version, soon).await;
        }
        Error::Conflict
    }

    /// Submits a commit, and resubmits it for up to [`LEADER_WAIT_MAX`] while the leader is unknown or busy.
    async fn route_commit(
        &self,
        mut commit: CommitRequest,
        deadline: Instant,
    ) -> std::result::Result<CommitOutcome, CommitRejection> {
        let leader_deadline = deadline.min(now() + LEADER_WAIT_MAX);
        // After a lost response, the outcome stays unknown until another response arrives.
        let mut lost = false;
        let takes_turns = commit.claim.is_none() || matches!(commit.contender, Some(Contender::Locking(_)));
        let is_first = takes_turns && commit.contender.is_some_and(|it| self.retry_queues.holds(it));
        let queue_position = if is_first { QueuePosition::Front } else { QueuePosition::NotQueued };
        loop {
            let tried = match self.location() {
                LeaderLocation::Local => match self.commit_locally(commit, ReplyAt::Apply, deadline).await {
                    CommitReply::Decided(Err(CommitRejection::Failed(error))) if lost => {
                        return Err(CommitRejection::Failed(after_lost_response(error)));
                    }
                    CommitReply::Decided(Err(CommitRejection::Locked(..))) if lost => {
                        return Err(CommitRejection::Failed(Error::Conflict));
                    }
                    CommitReply::Decided(outcome) => return outcome,
                    CommitReply::Busy(returned) => {
                        sometimes("a commit waits for a busy leader");
                        commit = *returned;
                        Err(CallError::NotExecuted(Error::Unavailable { retry_after: RETRY_WHEN_FULL }))
                    }
                },
                LeaderLocation::Remote(leader) => {
                    let request = encode(&commit, queue_position, deadline.saturating_duration_since(now()));
                    // In the leader's retry queue, it could hold back the very commit that it waits for.
                    let lane = if is_first { Lane::Single } else { Request::lane(&request) };
                    self.call_remote_leader(leader, lane, request, deadline).await
                }
                LeaderLocation::Unknown => {
                    Err(CallError::NotExecuted(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }))
                }
            };
            let failure = match tried {
                Ok(Response::Committed { version, answer }) => {
                    let version = Version(version);
                    // Wait for the local apply, so that clients read their own writes at any consistency level. A
                    // timeout does not undo the commit.
                    let _ = self.progress.wait_for_version(version, deadline).await;
                    return Ok(CommitOutcome { version, answer });
                }
                Ok(Response::Conflict { version: 0, contended: Some(row), .. }) if !lost => {
                    return Err(CommitRejection::Locked(Box::new(commit), row.range.start));
                }
                Ok(Response::Conflict { version, contended, mode }) => {
                    return Err(CommitRejection::Conflict(Conflict { version: Version(version), contended }, mode));
                }
                Ok(_) => return Err(CommitRejection::Failed(Error::UnknownOutcome)),
                Err(CallError::OutcomeUnknown) if commit.keyed => {
                    sometimes("a commit whose answer was lost is sent again");
                    lost = true;
                    Error::UnknownOutcome
                }
                Err(CallError::OutcomeUnknown) => return Err(CommitRejection::Failed(Error::UnknownOutcome)),
                Err(CallError::NotExecuted(error @ (Error::Unavailable { .. } | Error::DeadlineExceeded))) => error,
                Err(CallError::NotExecuted(error)) => {
                    return Err(CommitRejection::Failed(if lost { after_lost_response(error) } else { error }));
                }
            };
            if now() + LEADER_POLL_INTERVAL >= if lost { deadline } else { leader_deadline } {
                return Err(CommitRejection::Failed(if lost { Error::UnknownOutcome } else { failure }));
            }
            let checked = self.progress.check();
            checked.map_err(|error| CommitRejection::Failed(if lost { after_lost_response(error) } else { error }))?;
            runtime::sleep(LEADER_POLL_INTERVAL).await;
        }
    }
}

fn encode(commit: &CommitRequest, queue_position: QueuePosition, wait: Duration) -> Vec<u8> {
    let CommitRequest { snapshot, read_set, encoded, claim, reads_existence, .. } = commit;
    if claim.is_some() || *reads_existence {
        encode_claiming_commit(*snapshot, read_set, encoded, (queue_position, *claim), wait)
    } else {
        encode_commit(*snapshot, read_set, encoded, queue_position, wait)
    }
}

/// Maps an error after a lost response. The earlier attempt may have committed, and a conflict may be with that
/// attempt.
fn after_lost_response(error: Error) -> Error {
    match error {
        Error::Conflict => Error::Conflict,
        _ => Error::UnknownOutcome,
    }
}
