//! A commit proposal, and the handshake that decides whether the driver took it or its caller abandoned it.

use crate::conflict_check::{AccessMode, Conflict, Contender, FieldUpdate, LockClaim, ReadSet};
use crate::state_machine::{CommitOutcome, EncodedCommit};
use crate::{Error, Result};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::{Key, Space, Version};

/// The size of a commit that is checked and applied in about a millisecond.
pub(super) const SMALL_BYTES_MAX: usize = 32 << 10;

/// A transaction that is ready to commit.
pub(crate) struct CommitRequest {
    pub snapshot: Version,
    pub read_set: ReadSet,
    /// The keys that it writes, each once.
    pub written: Vec<(Space, Key)>,
    /// The fields that its updates change, where they are known. They are not forwarded.
    pub updates: Box<[FieldUpdate]>,
    pub encoded: EncodedCommit,
    /// It carries an idempotency key, so that it may be sent twice.
    pub keyed: bool,
    /// Its identity in the retry queues; `None` for a commit that does not queue.
    pub contender: Option<Contender>,
    /// The holder of its row locks. Such a commit has had its turn, and passes the retry queues.
    pub claim: Option<LockClaim>,
    /// How long it may wait for a row that another holder has locked.
    pub lock_timeout: Option<Duration>,
    /// Its read set has deletion marks.
    pub reads_existence: bool,
}

impl CommitRequest {
    /// Whether a thread that has other duties may check and apply it.
    pub fn is_small(&self) -> bool {
        self.encoded.bytes().len() + self.read_set.memory_bytes() <= SMALL_BYTES_MAX
    }
}

/// A commit submitted to the leader.
pub(crate) struct Proposal {
    /// The commit, with its read set normalized.
    pub commit: CommitRequest,
    /// Receives the reply.
    pub responder: CommitResponder,
    pub reply_at: ReplyAt,
}

/// When the leader reports that a proposal has succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReplyAt {
    /// Once a majority has logged it.
    Commit,
    /// Once the leader's store has it too.
    Apply,
}

impl ReplyAt {
    /// The sender of a forwarded commit waits for its own store. The leader's matters only if it may find a duplicate,
    /// if the next in a retry queue will read it, or if it gets metadata, on which the leader acts.
    pub fn of_forwarded(commit: &CommitRequest) -> ReplyAt {
        let writes_metadata = commit.written.iter().any(|(space, _)| *space == Space::Meta);
        if commit.keyed || commit.contender.is_some() || writes_metadata { ReplyAt::Apply } else { ReplyAt::Commit }
    }
}

/// The leader's reply to a proposal.
pub(crate) enum CommitReply {
    Decided(std::result::Result<CommitOutcome, CommitRejection>),
    /// Backpressure: nothing was written, and the commit is returned so that it can be resubmitted without a copy.
    Busy(Box<CommitRequest>),
}

/// Why a proposal was not committed.
pub(crate) enum CommitRejection {
    /// A conflict, and how the rejected transaction accesses the contended range.
    Conflict(Conflict, AccessMode),
    /// Another holder has locked this row, which the commit writes. It can be submitted again.
    Locked(Box<CommitRequest>, Key),
    Failed(Error),
}

const WAITING: u8 = 0;
const TAKEN: u8 = 1;
const ABANDONED: u8 = 2;

/// The driver's end of a commit. Dropping it without responding makes the outcome unknown.
pub(crate) struct CommitResponder {
    state: Arc<AtomicU8>,
    answer: oneshot::Sender<CommitReply>,
    /// Wake the next holders of its rows as they are dropped. Before that, those could only wait for this commit.
    pub successors: Vec<oneshot::Sender<()>>,
}

/// The caller's end of a commit.
pub(crate) struct CommitWaiter {
    state: Arc<AtomicU8>,
}

/// Creates both ends of a commit, and the receiver of its result.
pub(crate) fn commit_channel() -> (CommitResponder, CommitWaiter, oneshot::Receiver<CommitReply>) {
    let state = Arc::new(AtomicU8::new(WAITING));
    let (answer, receiver) = oneshot::channel();
    (CommitResponder { state: state.clone(), answer, successors: Vec::new() }, CommitWaiter { state }, receiver)
}

impl CommitResponder {
    /// Claims the proposal. False if the caller has abandoned it.
    pub fn take(&self) -> bool {
        self.state.compare_exchange(WAITING, TAKEN, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Sends the result. The receiver may be dropped.
    pub fn respond(self, outcome: Result<CommitOutcome>) {
        let _ = self.answer.send(CommitReply::Decided(outcome.map_err(CommitRejection::Failed)));
    }

    /// Rejects the proposal.
    pub fn reject(self, rejection: CommitRejection) {
        let _ = self.answer.send(CommitReply::Decided(Err(rejection)));
    }

    /// Returns a commit for which there is no room yet.
    pub fn busy(self, commit: CommitRequest) {
        let _ = self.answer.send(CommitReply::Busy(Box::new(commit)));
    }
}

impl CommitWaiter {
    /// Abandons the proposal. True if the driver had not claimed it, so nothing will be written.
    pub fn abandon(&self) -> bool {
        self.state.compare_exchange(WAITING, ABANDONED, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_proposal_is_either_taken_or_abandoned() {
        let (responder, waiter, _answer) = super::commit_channel();
        assert!(responder.take());
        assert!(!waiter.abandon(), "it was handed over: its outcome is unknown");
        let (responder, waiter, _answer) = super::commit_channel();
        assert!(waiter.abandon());
        assert!(!responder.take(), "it was given up: nothing may be written");
    }
}
