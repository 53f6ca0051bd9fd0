//! A transaction's way into the log: what is proposed, who waits for it, and whether it was handed over.

use crate::conflict_check::{AccessMode, Conflict, ReadSet};
use crate::state_machine::{EncodedCommit, Outcome};
use crate::{Error, Result};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use tokio::sync::oneshot;
use vivarium_storage::{Key, Space, Version};

/// What a transaction asks of the leader.
pub(crate) struct Proposal {
    /// What it read.
    pub snapshot: Version,
    /// What it looked at, settled.
    pub read_set: ReadSet,
    /// The keys that it writes, each once.
    pub written: Vec<(Space, Key)>,
    /// Its command.
    pub encoded: EncodedCommit,
    /// Whom to answer.
    pub responder: CommitResponder,
}

/// Why nothing came of a proposal.
pub(crate) enum Rejection {
    /// A commit wrote what it had read, and whether it writes there itself.
    Conflict(Conflict, AccessMode),
    Failed(Error),
}

const WAITING: u8 = 0;
const TAKEN: u8 = 1;
const ABANDONED: u8 = 2;

/// The driver's half of a proposal's fate. Dropped without an answer, the outcome is unknown.
pub(crate) struct CommitResponder {
    state: Arc<AtomicU8>,
    answer: oneshot::Sender<CommitResult>,
}

/// The committer's half.
pub(crate) struct CommitWaiter {
    state: Arc<AtomicU8>,
}

type CommitResult = std::result::Result<Outcome, Rejection>;

/// A new proposal's two halves, and where the answer comes.
pub(crate) fn commit_channel() -> (CommitResponder, CommitWaiter, oneshot::Receiver<CommitResult>) {
    let state = Arc::new(AtomicU8::new(WAITING));
    let (answer, receiver) = oneshot::channel();
    (CommitResponder { state: state.clone(), answer }, CommitWaiter { state }, receiver)
}

impl CommitResponder {
    /// Takes the proposal over. False when the committer gave up before.
    pub fn take(&self) -> bool {
        self.state.compare_exchange(WAITING, TAKEN, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Answers. Whoever gave up in between hears nothing.
    pub fn respond(self, outcome: Result<Outcome>) {
        let _ = self.answer.send(outcome.map_err(Rejection::Failed));
    }

    /// Says what stands in the way.
    pub fn reject(self, rejection: Rejection) {
        let _ = self.answer.send(Err(rejection));
    }
}

impl CommitWaiter {
    /// Gives up. True when nobody had taken the proposal over, so that nothing will be written.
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
