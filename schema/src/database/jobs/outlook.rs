//! What a queue holds, and when it has work next. Neither needs its database to be open.

use super::admin::JobStatus;
use super::attempt::FAILED_RETENTION_MICROS;
use super::clock_hold::ClockHold;
use super::control::{Control, Pause};
use super::mail;
use super::row::{self, JobState, Place};
use super::stranded::is_ahead;
use crate::database::expiry::Clock;
use crate::{Database, commit};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node, RangeCursor, Result, Transaction};
use vivarium_storage::{DatabaseId, DocumentId, Space};

/// Counting reads every key.
const COUNTED_MAX: usize = 100_000;
/// The rows of each lane that are opened to find one that is being retried.
const OPENED_MAX: usize = 100;
/// A longer queue is left to the search of its lanes.
const SEARCHED_MAX: usize = 256;

/// The part of a [`JobStatus`] that only a commit changes.
#[derive(Clone, Copy)]
pub(in crate::database) struct QueueSummary {
    pause: Option<Pause>,
    clock: Option<Clock>,
    waiting: u64,
    failed: u64,
    oldest_micros: i64,
}

impl QueueSummary {
    /// From the newest snapshot of the node of `host`.
    pub(in crate::database) async fn read(host: &Database, database: DatabaseId) -> Result<QueueSummary> {
        let mut snapshot = commit::begin(host.node(), Consistency::Stale, host.default_deadline()).await?;
        snapshot.read_only();
        let waiting = row::places(&mut snapshot, JobState::Waiting.range(database), COUNTED_MAX).await?;
        let failed = row::places(&mut snapshot, JobState::Failed.range(database), COUNTED_MAX).await?;
        let mut oldest_micros = waiting.iter().map(|place| place.time_micros).fold(i64::MAX, i64::min);
        for lane in waiting.chunk_by(|one, next| one.lane == next.lane) {
            // A row whose key is missing counts with its next attempt.
            let jobs = lane.iter().take(OPENED_MAX).filter_map(|place| place.read(&mut snapshot, database).ok()?);
            oldest_micros = jobs.map(|job| job.since_micros).fold(oldest_micros, i64::min);
        }
        Ok(QueueSummary {
            pause: Control::pause_of((host.node(), database), &mut snapshot)?,
            // The clock also jumps for data that expires.
            clock: Clock::read(&mut snapshot, database)?.filter(|_| !waiting.is_empty() || !failed.is_empty()),
            waiting: waiting.len() as u64,
            failed: failed.len() as u64,
            oldest_micros,
        })
    }

    pub(in crate::database) fn status(self, node: &Node) -> JobStatus {
        let QueueSummary { pause, clock, waiting, failed, oldest_micros } = self;
        let now = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
        let jump = clock.and_then(|clock| clock.at(now).jump()).map(|_| Pause::ClockJump);
        let lag = Duration::from_micros(now.abs_diff(oldest_micros.min(now)));
        JobStatus { pause: pause.or(jump), waiting, failed, lag }
    }
}

/// When a lane first has a row to start, to move or to prune. While the queue is paused, only emails count.
pub(in crate::database) async fn next_due(
    (node, database): (&Node, DatabaseId),
    snapshot: &mut Transaction,
    now: i64,
) -> Result<Option<i64>> {
    if Control::pause_of((node, database), snapshot)?.is_some() {
        return Ok(row::places(snapshot, mail::lane_range(database), 1).await?.pop().map(|first| first.time_micros));
    }
    if has_stranded(snapshot, database, now).await? {
        return Ok(Some(now));
    }
    let failed = row::places(snapshot, JobState::Failed.range(database), 1).await?;
    let mut times = Vec::from_iter(failed.iter().map(|place| place.time_micros + FAILED_RETENTION_MICROS + 1));
    let mut lanes = RangeCursor::new(Space::Meta, JobState::Waiting.range(database));
    while let Some(first) = row::next_places(snapshot, &mut lanes, 1).await?.pop() {
        times.push(first.time_micros);
        lanes.skip_through(&Place { time_micros: i64::MAX, id: DocumentId([u8::MAX; 16]), ..first }.key(database));
    }
    Ok(times.into_iter().min())
}

/// As [`next_due`], while a jump of the clock is not confirmed.
pub(in crate::database) async fn next_due_despite(
    hold: ClockHold,
    (node, database): (&Node, DatabaseId),
    snapshot: &mut Transaction,
    now: i64,
) -> Result<Option<i64>> {
    if Control::pause_of((node, database), snapshot)?.is_some() {
        return Ok(None);
    }
    let places = row::places(snapshot, JobState::Waiting.range(database), SEARCHED_MAX).await?;
    if places.len() == SEARCHED_MAX {
        return Ok(Some(now));
    }
    Ok(places.iter().filter(|place| hold.lets_run(place, snapshot, database)).map(|place| place.time_micros).min())
}

/// Whether a row may have been written while the clock was ahead.
async fn has_stranded(snapshot: &mut Transaction, database: DatabaseId, now: i64) -> Result<bool> {
    let newest = snapshot.version();
    let places = row::places(snapshot, JobState::Waiting.range(database), SEARCHED_MAX).await?;
    let is_stranded =
        |place: &Place| matches!(place.read(snapshot, database), Ok(Some(job)) if job.is_stranded(place, newest, now));
    Ok(places.len() == SEARCHED_MAX && is_ahead(newest, now) || places.iter().any(is_stranded))
}
