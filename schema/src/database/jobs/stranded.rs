//! Rows that were written while the clock was ahead. Once it is set back, they would wait for as long as it was wrong.
//!
//! A node cannot tell whether its clock is wrong now or was wrong then. A moved row therefore keeps the time of its
//! creation, and returns to its place if the clock reaches that time before it runs. Invariant: no delay is cut short.

use super::row::{self, Job, Place, Work};
use crate::{Database, TransactionError, commit};
use std::time::Duration;
use vivarium_consensus::{Consistency, RangeCursor, Transaction};
use vivarium_storage::runtime::{self, Instant, mutant};
use vivarium_storage::{DatabaseId, DocumentId, KeyRange, Space, Version};

const TOLERANCE_MICROS: i64 = runtime::CLOCK_TOLERANCE_MICROS.cast_signed();
/// The rows that one round opens, and the bytes that it moves.
const BATCH: usize = 256;
const BATCH_BYTES: usize = 1 << 20;
/// The pause after the last row of a lane.
const SEARCH_PAUSE: Duration = Duration::from_secs(2);
/// The pause after each round that finds nothing while the versions are right. A follower's clock leaves no trace in them.
const ROUTINE_PAUSE: Duration = Duration::from_secs(20);

/// The search of one lane.
pub(super) struct Search {
    /// Where it goes on; `None` before the first row.
    next: Option<RangeCursor>,
    resumes_at: Instant,
    routine_at: Instant,
}

impl Search {
    pub(super) fn new() -> Search {
        Search { next: None, resumes_at: runtime::now(), routine_at: runtime::now() + ROUTINE_PAUSE }
    }

    /// Looks at the next rows of a lane, and moves those that are stranded.
    pub(super) async fn step(
        &mut self,
        database: &Database,
        lane: &str,
        newest: Version,
        now: i64,
    ) -> Result<(), TransactionError> {
        let due = if is_ahead(newest, now) { self.resumes_at } else { self.routine_at };
        // A planted bug: a job from a clock that was ahead waits until the clock is there again.
        if runtime::now() < due || mutant("stranded-job-stays") {
            return Ok(());
        }
        let places = &self.find(database, lane, now).await?;
        if places.is_empty() {
            self.routine_at = runtime::now() + ROUTINE_PAUSE;
            return Ok(());
        }
        let moved = database.transact(database.job_options().without_quota(), |attempt| {
            Box::pin(async move {
                let (now, transaction) = (super::attempt::now(attempt), &mut *attempt.transaction);
                let mut moved = 0_usize;
                for place in places {
                    let Some(job) = place.read(transaction, database.id())? else { continue };
                    let Some(due) = job.earlier_due(place, now) else { continue };
                    place.take(transaction, database.id(), &attempt.catalog.logic)?;
                    job.reschedule(transaction, database.id(), place.id, due);
                    moved += 1;
                }
                Ok(moved)
            })
        });
        let jobs = moved.await?;
        tracing::warn!(
            database = &database.inner.name,
            jobs,
            "the clock was set back, so waiting jobs were moved with it"
        );
        Ok(())
    }

    async fn find(&mut self, database: &Database, lane: &str, now: i64) -> Result<Vec<Place>, TransactionError> {
        let mut snapshot = commit::begin(database.node(), Consistency::Stale, database.default_deadline()).await?;
        snapshot.read_only();
        let before = |time| Place::waiting(lane, time, DocumentId([0; 16])).key(database.id());
        let later = KeyRange { start: before(now + TOLERANCE_MICROS), end: before(i64::MAX) };
        let mut cursor = self.next.take().unwrap_or_else(|| RangeCursor::new(Space::Meta, later));
        let places = row::next_places(&mut snapshot, &mut cursor.clone(), BATCH).await?;
        let (mut stranded, mut bytes) = (Vec::new(), 0);
        for (nth, place) in places.iter().enumerate() {
            // A row whose key is missing cannot run either.
            if let Ok(Some(job)) = place.read(&mut snapshot, database.id())
                && job.is_stranded(place, snapshot.version(), now)
            {
                bytes += job.work.payload_bytes();
                stranded.push(place.clone());
            }
            if nth + 1 == BATCH || bytes >= BATCH_BYTES {
                cursor.skip_through(&place.key(database.id()));
                self.next = Some(cursor);
                return Ok(stranded);
            }
        }
        self.resumes_at = runtime::now() + SEARCH_PAUSE;
        Ok(stranded)
    }
}

/// Whether a version shows that a leader's clock was ahead.
pub(super) fn is_ahead(version: Version, now: i64) -> bool {
    version.0 > now.cast_unsigned() + runtime::CLOCK_TOLERANCE_MICROS
}

impl Job {
    /// Whether a clock that was ahead has chosen its place: a leader's, or that of the node that created it.
    pub(super) fn is_stranded(&self, place: &Place, newest: Version, now: i64) -> bool {
        (is_ahead(newest, now) || self.created_micros > now + TOLERANCE_MICROS)
            && self.earlier_due(place, now).is_some()
    }

    /// When it is due if its wait begins now, provided that this is clearly earlier than its place.
    fn earlier_due(&self, place: &Place, now: i64) -> Option<i64> {
        let due = match &self.work {
            _ if self.attempts > 0 => now + self.pause_micros(),
            _ if self.created_micros <= now + TOLERANCE_MICROS => return None,
            Work::Schedule(schedule) => self.done.first_run(schedule, now).due_micros,
            Work::Call { .. } if self.at_micros.is_some() => self.at_micros?.max(now),
            Work::Call { .. } | Work::Delivery { .. } | Work::Mail { .. } => {
                now.saturating_add(self.since_micros - self.created_micros)
            }
        };
        (due < place.time_micros - TOLERANCE_MICROS).then_some(due)
    }

    /// When it was due before it was moved, if the clock was behind then and the job must not run yet.
    pub(super) fn original_due(&self, now: i64) -> Option<i64> {
        match &self.work {
            // A planted bug: a clock that is behind for a moment makes jobs run early.
            _ if now < self.created_micros - TOLERANCE_MICROS || mutant("moved-job-runs-early") => None,
            Work::Schedule(schedule) if self.since_micros < self.created_micros => {
                Some(self.done.first_run(schedule, self.created_micros).due_micros)
            }
            _ => Some(self.since_micros).filter(|since| *since > now + TOLERANCE_MICROS),
        }
    }

    /// Writes its row at another time.
    pub(super) fn reschedule(mut self, transaction: &mut Transaction, database: DatabaseId, id: DocumentId, due: i64) {
        // This is the time that the run of a schedule is for.
        if let Work::Schedule(schedule) = &self.work
            && (self.attempts == 0 || self.since_micros < self.created_micros)
        {
            let run = schedule.first_run(due - 1);
            self.since_micros = due;
            self.local_seconds = run.local_seconds.filter(|_| run.due_micros == due);
        }
        self.put_waiting(transaction, database, id, due);
    }
}
