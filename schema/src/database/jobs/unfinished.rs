//! Attempts that never end, because their call ends the process. They must count, or each start would repeat them.
//!
//! 1. A call that was first due before this node started may have ended the process before. So each of its attempts
//!    begins with a commit that marks its row with the time of that start. Younger calls need no such commit.
//! 2. The commit that ends the attempt deletes the row or removes the mark.
//! 3. A row with the mark of another start has an attempt that never ended. It fails, and waits as after any failure.
//!
//! The mark changes nothing else of the row, so an earlier release runs the call as before.

use super::row::{Job, Place};
use crate::{ApiError, Code, Database};
use vivarium_consensus::{DiskSpace, Transaction};

impl Database {
    /// Fails if a job has an attempt that another process has begun and not ended.
    pub(super) fn check_last_attempt(&self, job: &Job) -> Result<(), ApiError> {
        if job.attempted_by.is_some_and(|start| start != self.inner.shared.started_micros) {
            return Err(ApiError::new(Code::Unavailable, "Its node stopped, or lost the lead, during the attempt."));
        }
        Ok(())
    }

    /// Whether a job must be marked before it runs. Not on a full disk, where an attempt may end without a commit.
    pub(super) fn needs_mark(&self, transaction: &Transaction, job: &Job) -> bool {
        job.attempted_by.is_none()
            && job.since_micros < self.inner.shared.started_micros
            && transaction.fullest_disk().0 == DiskSpace::Enough
    }

    /// Writes the row at `place` again, with the mark.
    pub(super) fn mark_attempt(&self, transaction: &mut Transaction, place: &Place, mut job: Job) {
        job.attempted_by = Some(self.inner.shared.started_micros);
        job.put_waiting(transaction, self.id(), place.id, place.time_micros);
        // A job that is queued already runs beyond the quota too.
        transaction.exempt(place.key(self.id()));
    }
}
