//! Routes a commit to the leader, resends it where that is safe, and orders the retries of conflicting commits.

use super::leader_client::{CallError, LEADER_POLL_INTERVAL, LEADER_WAIT_MAX, LeaderClient, LeaderLocation};
use super::message::{QueuePosition, Request, Response, encode_commit};
use crate::conflict_check::{AccessMode, Conflict, Contender};
use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft_loop::{CommitRejection, CommitReply, CommitRequest, ReplyAt};
use crate::state_machine::CommitOutcome;
use crate::transport::Lane;
use crate::{Error, Result};
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, BoxFuture, Instant, now, sometimes};

/// How long a rejected operation waits for the conflicting commit to be applied before it retries.
const CONFLICT_WAIT_MAX: Duration = Duration::from_secs(1);

impl LeaderClient {
    /// Commits through the leader, local or remote.
    ///
    /// # Errors
    /// As [`crate::Transaction::commit`].
    pub fn commit(&self, commit: CommitRequest, deadline: Instant) -> BoxFuture<'_, Result<CommitOutcome>> {
        Box::pin(async move {
            let contender = commit.contender;
            let outcome = match self.wait_if_contended(&commit, deadline).await {
                Ok(()) => self.route_commit(commit, deadline).await,
                Err(conflict) => return Err(conflict),
            };
            match outcome {
                Ok(outcome) => {
                    contender.into_iter().for_each(|contender| self.retry_queues.leave(contender));
                    Ok(outcome)
                }
                Err(CommitRejection::Failed(error)) => Err(error),
                Err(CommitRejection::Conflict(conflict, mode)) => {
                    Err(self.await_retry(contender, conflict, mode, deadline).await)
                }
            }
        })
    }

    /// Commits on behalf of another node, which orders its own operations in its own retry queues.
    pub async fn commit_forwarded(
        &self,
        commit: CommitRequest,
        queue_position: Option<QueuePosition>,
        deadline: Instant,
    ) -> Result<Response> {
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
            Err(CommitRejection::Conflict(conflict, mode)) => {
                let error = self.await_retry(contender, conflict.clone(), mode, deadline).await;
                if queue_position.is_some() { Ok(self.turn_of(contender, conflict, mode)) } else { Err(error) }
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
        let Some(contender) = commit.contender else { return Ok(()) };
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
        let mut queue_position = commit.contender.map(|contender| match self.retry_queues.holds(contender) {
            true => QueuePosition::Front,
            false => QueuePosition::NotQueued,
        });
        loop {
            let tried = match self.location() {
                LeaderLocation::Local => match self.commit_locally(commit, ReplyAt::Apply, deadline).await {
                    CommitReply::Decided(Err(CommitRejection::Failed(error))) if lost => {
                        return Err(CommitRejection::Failed(after_lost_response(error)));
                    }
                    CommitReply::Decided(outcome) => return outcome,
                    CommitReply::Busy(returned) => {
                        sometimes("a commit waits for a busy leader");
                        commit = *returned;
                        Err(CallError::NotExecuted(Error::Unavailable { retry_after: RETRY_WHEN_FULL }))
                    }
                },
                LeaderLocation::Remote(leader) => {
                    let wait = deadline.saturating_duration_since(now());
                    let CommitRequest { snapshot, read_set, encoded, .. } = &commit;
                    let request = encode_commit(*snapshot, read_set, encoded, queue_position, wait);
                    // In the leader's retry queue, it could hold back the very commit that it waits for.
                    let may_queue = queue_position == Some(QueuePosition::Front);
                    let lane = if may_queue { Lane::Single } else { Request::lane(&request) };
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
                Ok(Response::Conflict { version, contended, mode }) => {
                    return Err(CommitRejection::Conflict(Conflict { version: Version(version), contended }, mode));
                }
                Ok(_) => return Err(CommitRejection::Failed(Error::UnknownOutcome)),
                // A leader of an earlier release.
                Err(CallError::NotExecuted(Error::Refused(_))) if queue_position.is_some() => {
                    queue_position = None;
                    continue;
                }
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

/// Maps an error after a lost response. The earlier attempt may have committed, and a conflict may be with that
/// attempt.
fn after_lost_response(error: Error) -> Error {
    match error {
        Error::Conflict => Error::Conflict,
        _ => Error::UnknownOutcome,
    }
}
