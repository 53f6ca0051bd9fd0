//! Cancels a request from another task.
//!
//! Invariant: a mutation either submits its commit or is cancelled, never both. `CANCELLED` means that it wrote nothing,
//! unless it is an action.

use super::{Request, Response, response};
use crate::{ApiError, Code};
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};

const BY_ADMIN: u8 = 1;
const CLIENT_LEFT: u8 = 2;
const CANCELLED: u8 = BY_ADMIN | CLIENT_LEFT;
/// A commit is in flight, or has succeeded.
const COMMITTING: u8 = 4;
/// A commit under an idempotency key was submitted. Such a commit is resent, and can conflict with its own first copy.
const SUBMITTED_WITH_KEY: u8 = 8;
/// The code of its action has begun.
const ACTION_BEGUN: u8 = 16;

/// Whether a request is cancelled, and whether it can still be. A clone belongs to another request, and starts anew.
#[derive(Debug, Default)]
pub struct Cancellation(AtomicU8);

impl Clone for Cancellation {
    fn clone(&self) -> Cancellation {
        Cancellation::default()
    }
}

impl Cancellation {
    /// Cancels for an admin. No commit is submitted from now on; one that is in flight takes its course.
    pub fn cancel(&self) {
        self.0.fetch_or(BY_ADMIN, SeqCst);
    }

    /// As [`Cancellation::cancel`], because the client has closed its connection.
    pub fn abandon(&self) {
        self.0.fetch_or(CLIENT_LEFT, SeqCst);
    }

    /// Whether the request was told to stop.
    pub fn is_requested(&self) -> bool {
        self.0.load(SeqCst) & CANCELLED != 0
    }

    /// Whether this very request has begun to run an action.
    pub fn has_action_begun(&self) -> bool {
        self.0.load(SeqCst) & ACTION_BEGUN != 0
    }

    pub(in crate::database) fn begin_action(&self) {
        self.0.fetch_or(ACTION_BEGUN, SeqCst);
    }

    /// Notes that an attempt begins, so that no commit is in flight.
    #[doc(hidden)]
    pub fn begin_attempt(&self) -> Result<(), ApiError> {
        let state = self.0.fetch_and(!COMMITTING, SeqCst);
        if state & CANCELLED == 0 { Ok(()) } else { Err(failure(state, true)) }
    }

    /// Notes that the attempt is about to commit.
    #[doc(hidden)]
    pub fn begin_commit(&self, has_key: bool) -> Result<(), ApiError> {
        let added = if has_key { COMMITTING | SUBMITTED_WITH_KEY } else { COMMITTING };
        let unless_cancelled = |state: u8| (state & CANCELLED == 0).then_some(state | added);
        self.0.try_update(SeqCst, SeqCst, unless_cancelled).map(drop).map_err(|state| failure(state, true))
    }
}

impl Request {
    /// The response to a cancelled request, whose execution may now be dropped. `None` if it is not cancelled, and
    /// while its commit is in flight: only the execution learns that outcome.
    pub fn cancelled(&self) -> Option<Response> {
        let state = self.cancellation.0.load(SeqCst);
        if state & CANCELLED == 0 || state & COMMITTING != 0 {
            return None;
        }
        let is_mutation = self.is_mutation();
        Some(response::refused(self, is_mutation, vec![failure(state, is_mutation)]))
    }
}

fn failure(state: u8, is_mutation: bool) -> ApiError {
    if state & SUBMITTED_WITH_KEY != 0 {
        return response::failure(vivarium_consensus::Error::UnknownOutcome.into());
    }
    let cause = if state & BY_ADMIN != 0 { "by an admin" } else { "because its client closed the connection" };
    if state & ACTION_BEGUN != 0 {
        let message = format!("The action was cancelled {cause}. Its requests and calls so far are not undone.");
        return ApiError::new(Code::Cancelled, message).with("outcome", "PARTIAL");
    }
    let effect = if is_mutation { " It wrote nothing." } else { "" };
    ApiError::new(Code::Cancelled, format!("The operation was cancelled {cause}.{effect}"))
}
