//! Which jobs wait while a jump of the clock is not confirmed.
//!
//! Invariant: a job that runs meanwhile would have run under a right clock too, and a second jump makes it early by no
//! more than the step that is always trusted.

use super::row::{Job, Place, Work};
use crate::database::expiry::{ClockJump, STEP_MICROS_MAX};
use vivarium_consensus::Transaction;
use vivarium_storage::DatabaseId;

/// The hold that one jump puts on a queue.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::database) struct ClockHold {
    /// The clock has read later than this only since the jump.
    pub(super) jumped_micros: i64,
}

impl ClockHold {
    pub(in crate::database) fn of(jump: ClockJump) -> ClockHold {
        ClockHold { jumped_micros: jump.from.saturating_add(STEP_MICROS_MAX) }
    }

    /// Whether the job at this place may run. One that cannot be read waits.
    pub(super) fn lets_run(self, place: &Place, snapshot: &mut Transaction, database: DatabaseId) -> bool {
        let runs = |job: Job| job.created_micros > self.jumped_micros && !job.depends_on_date();
        place.time_micros > self.jumped_micros && place.read(snapshot, database).ok().flatten().is_some_and(runs)
    }
}

impl Job {
    fn depends_on_date(&self) -> bool {
        let is_far = self.since_micros.saturating_sub(self.created_micros) > STEP_MICROS_MAX;
        is_far || self.at_micros.is_some() || matches!(self.work, Work::Schedule(_))
    }
}
