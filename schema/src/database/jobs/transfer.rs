//! The rows of a queue on their way into another database: from a backup into the replacement of its source, or from the
//! seeded database of a temporary server into a test's copy.
//!
//! Invariant: a job keeps its id, so its requests keep their `Idempotency-Key`. The next run of a schedule stays behind,
//! because the first catalog of a database plans one.

use super::key_index;
use super::row::{self, Job, JobState, Place, Work};
use super::schedule::schedule_id;
use crate::catalog::Logic;
use crate::{ApiError, Code, Database, TransactionError, meta};
use std::sync::atomic::Ordering::Relaxed;
use vivarium_consensus::{Error, RangeCursor, Result, Transaction};
use vivarium_storage::{DatabaseId, Key, Space};

/// The keys that are in memory while a queue is counted.
const COUNTED_AT_ONCE: usize = 1_000;
/// The rows and the bytes that one commit copies.
const COPIED_AT_ONCE: usize = 500;
const COPIED_BYTES_AT_ONCE: usize = 1 << 20;

/// The rows of a queue that can be transferred, and those that cannot.
#[derive(Default)]
pub(crate) struct Census {
    pub readable: u64,
    /// Their master key is missing.
    pub unreadable: u64,
}

/// Copies the calls that have had no attempt yet. Repeating it writes the same rows.
pub(crate) struct PlannedCalls {
    source: DatabaseId,
    copy: DatabaseId,
    /// Each delay starts again at this time, so that a test does not depend on the age of its server.
    start_micros: i64,
    cursor: RangeCursor,
}

impl Database {
    /// Whether this node is a temporary server. No other skips its schedules.
    pub(crate) fn serves_tests(&self) -> bool {
        self.inner.shared.skips_schedules.load(Relaxed)
    }
}

impl PlannedCalls {
    pub(crate) fn new(source: DatabaseId, copy: DatabaseId, start_micros: i64) -> PlannedCalls {
        PlannedCalls {
            source,
            copy,
            start_micros,
            cursor: RangeCursor::new(Space::Meta, JobState::Waiting.range(source)),
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.cursor.has_ended()
    }

    /// Writes as many as fit into one commit.
    pub(crate) async fn copy_next(&mut self, transaction: &mut Transaction) -> Result<()> {
        let mut bytes = 0;
        for _ in 0..COPIED_AT_ONCE {
            if self.has_ended() || bytes >= COPIED_BYTES_AT_ONCE {
                break;
            }
            let Some(place) = row::next_places(transaction, &mut self.cursor, 1).await?.pop() else { continue };
            let Some(mut job) = place.read(transaction, self.source)? else { continue };
            if job.attempts > 0 || !matches!(job.work, Work::Call { .. }) {
                continue;
            }

            if job.at_micros.is_none() {
                job.since_micros += self.start_micros - job.created_micros;
                job.created_micros = self.start_micros;
            }
            if let Some(key) = &job.key {
                job.digest = Some(key_index::release(transaction, self.copy, key).await?);
            }
            bytes += job.work.payload_bytes();
            job.put_waiting(transaction, self.copy, place.id, job.since_micros);
        }
        Ok(())
    }
}

/// The decrypted value of a row; `None` if it stays behind.
pub(crate) fn export(transaction: &Transaction, logic: &Logic, key: &Key) -> Result<Option<Vec<u8>>> {
    if Place::parse(key).is_none_or(|place| is_next_run(&place, logic)) {
        return Ok(None);
    }
    match transaction.peek(key) {
        Err(Error::KeyMissing(_)) => Ok(None),
        cell => Ok(cell?.map(|cell| cell.value.to_vec())),
    }
}

/// Writes a row that [`export`] has read. The digest of a job's key depends on the data keys, so it is computed anew.
pub(crate) async fn import(
    transaction: &mut Transaction,
    database: DatabaseId,
    key: &[u8],
    value: &[u8],
) -> std::result::Result<(), TransactionError> {
    let (Some(place), Ok(mut job)) = (Place::parse(key), meta::decode::<Job>(value)) else {
        return Err(ApiError::new(Code::BadUserInput, "A job of the backup is malformed.").into());
    };
    if let Some(key) = &job.key {
        job.digest = Some(key_index::release(transaction, database, key).await?);
    }
    job.put(transaction, database, place);
    Ok(())
}

/// Counts the jobs and requests in one state, without the next runs of schedules.
pub(crate) async fn count(
    transaction: &mut Transaction,
    database: DatabaseId,
    logic: &Logic,
    state: JobState,
) -> Result<Census> {
    let mut census = Census::default();
    let mut cursor = RangeCursor::new(Space::Meta, state.range(database));
    while !cursor.has_ended() {
        let places = row::next_places(transaction, &mut cursor, COUNTED_AT_ONCE).await?;
        for place in places.iter().filter(|place| !is_next_run(place, logic)) {
            match export(transaction, logic, &place.key(database))? {
                Some(_) => census.readable += 1,
                None => census.unreadable += 1,
            }
        }
    }
    Ok(census)
}

fn is_next_run(place: &Place, logic: &Logic) -> bool {
    place.state == JobState::Waiting && logic.schedules.iter().any(|schedule| schedule_id(schedule) == place.id)
}
