//! The answers that are stored under idempotency keys, which are sealed if any collection of their database is.

use crate::database::Database;
use std::borrow::Cow;
use vivarium_consensus::{CommitOptions, CommitOutcome, Error, IdempotencyKey, Transaction};
use vivarium_storage::runtime::mutant;

impl Database {
    pub(super) fn seal_answer(
        &self,
        transaction: &Transaction,
        mut commit: CommitOptions,
    ) -> Result<CommitOptions, Error> {
        if let Some(key) = commit.idempotency.as_ref().filter(|_| !mutant("answer-is-not-sealed")) {
            commit.answer = transaction.seal_value(self.id(), &key.0, commit.answer)?;
        }
        Ok(commit)
    }

    /// An outcome with the answer as its request gave it.
    ///
    /// # Errors
    /// `KeyMissing`, `Storage`; `UnknownOutcome` if the node reopens or stops, since the request has committed.
    pub(in crate::database) fn open_answer(
        &self,
        key: Option<&IdempotencyKey>,
        outcome: CommitOutcome,
    ) -> Result<CommitOutcome, Error> {
        let Some(key) = key else { return Ok(outcome) };
        match self.node().open_value(self.id(), &key.0, &outcome.answer) {
            Ok(Cow::Borrowed(_)) => Ok(outcome),
            Ok(Cow::Owned(answer)) => Ok(CommitOutcome { answer, ..outcome }),
            Err(Error::Reopened | Error::Stopped(_)) => Err(Error::UnknownOutcome),
            Err(error) => Err(error),
        }
    }
}
