//! The rows of a queue on their way from a backup into a database that replaces its source.
//!
//! Invariant: a job keeps its id and its times, so its requests keep their `Idempotency-Key`. The next run of a schedule
//! stays behind, because the first catalog of a database plans one.

use super::key_index;
use super::row::{self, Job, JobState, Place};
use super::schedule::schedule_id;
use crate::catalog::Logic;
use crate::{ApiError, Code, TransactionError, meta};
use vivarium_consensus::{Error, RangeCursor, Result, Transaction};
use vivarium_storage::{DatabaseId, Key, Space};

/// The keys that are in memory while a queue is counted.
const COUNTED_AT_ONCE: usize = 1_000;

/// The rows of a queue that can be transferred, and those that cannot.
#[derive(Default)]
pub(crate) struct Census {
    pub readable: u64,
    /// Their master key is missing.
    pub unreadable: u64,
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
