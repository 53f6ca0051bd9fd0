//! One lane of a queue on the leader: the calls, the requests to one destination, or the account emails. It starts those
//! that are due.

use super::clock_hold::ClockHold;
use super::control::Control;
use super::mail::{MAIL_LANE, MAILS_AT_ONCE};
use super::pace::Pace;
use super::parked::{Conditions, Parked};
use super::row::{self, Place};
use super::stranded;
use crate::database::Database;
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind, Watch};
use crate::database::catch_panic::catch_panic;
use crate::database::expiry::Clock;
use crate::database::lock::lock;
use crate::{TransactionError, commit};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use vivarium_consensus::{Consistency, Error, RangeCursor, Transaction};
use vivarium_storage::runtime::{self, BoxFuture, Instant};
use vivarium_storage::{DocumentId, Key, KeyRange, Space};

/// The longest pause between the rounds of a lane that has rows.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Jobs that arrive closer together than this share a round.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(5);
/// Enough to share fsyncs, and a quarter of the default number of engines.
const CALLS_AT_ONCE: usize = 16;
/// Rows that one round starts.
const BATCH: usize = 256;
/// A row is written some time after the moment at which it is due. Later ones are found by a scan from the start.
const LOOK_BACK_MICROS: i64 = 1_000_000;
/// Such a scan must skip deleted rows, so the next waits this many times its duration.
const RESCAN_PAUSE_FACTOR: u32 = 50;
/// Also the longest pause of an empty lane.
const PRUNE_INTERVAL_MICROS: u64 = 60_000_000;

pub(super) struct Lane {
    /// The destination, or [`MAIL_LANE`]; empty for calls.
    name: String,
    /// Those of calls or emails. A destination shares its slots with actions.
    slots: Option<Arc<Semaphore>>,
    pace: Arc<Pace>,
    running: Arc<Mutex<BTreeSet<DocumentId>>>,
    /// No row was due earlier at the last scan.
    start_micros: i64,
    rescan_at: Instant,
    pruned_micros: i64,
    stranded: stranded::Search,
    /// Since when the attempts of a job have ended without a commit, not even one that records its error.
    failing_since: Arc<Mutex<BTreeMap<DocumentId, Instant>>>,
    parked: Arc<Parked>,
    /// That of the last round.
    hold: Option<ClockHold>,
}

/// The first rows that are due before the next round.
struct Scan {
    due: Vec<Place>,
    /// Whether it began at the start of the lane.
    is_rescan: bool,
}

/// A job that this node is working on.
struct Running {
    all: Arc<Mutex<BTreeSet<DocumentId>>>,
    id: DocumentId,
    _slot: OwnedSemaphorePermit,
}

impl BackgroundTask for Lane {
    fn schedule(&self) -> Schedule {
        Schedule::on_leader(TaskKind::Jobs, POLL_INTERVAL)
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(self.start_due(database))
    }

    fn stand_by(&mut self, _: &Database) {
        lock(&self.failing_since).clear();
    }
}

impl Lane {
    pub(super) fn new(name: String) -> Lane {
        let slots = match name.as_str() {
            "" => Some(CALLS_AT_ONCE),
            MAIL_LANE => Some(MAILS_AT_ONCE),
            _ => None,
        };
        Lane {
            name,
            slots: slots.map(|count| Arc::new(Semaphore::new(count))),
            pace: Arc::default(),
            running: Arc::default(),
            start_micros: 0,
            rescan_at: runtime::now(),
            pruned_micros: 0,
            stranded: stranded::Search::new(),
            failing_since: Arc::default(),
            parked: Arc::default(),
            hold: None,
        }
    }

    async fn start_due(&mut self, database: &Database) -> Result<Next, TransactionError> {
        if !self.name.is_empty() && database.inner.shared.outbox.is_closed() {
            return Ok(Next::After(POLL_INTERVAL));
        }
        let Some(now) = database.node().agreed_time().await?.and_then(|now| i64::try_from(now).ok()) else {
            return Ok(Next::After(POLL_INTERVAL));
        };
        // Taken before the snapshot, which therefore has the commit of every job that has left this set.
        let running = lock(&self.running).clone();
        let mut snapshot = commit::begin(database.node(), Consistency::Stale, database.default_deadline()).await?;
        database.inner.registration.check_live(&mut snapshot)?;
        let is_for_hook = self.name == MAIL_LANE && !database.has_mail_function();
        if Control::pause(database, &mut snapshot)?.is_some() && !is_for_hook {
            return Ok(Next::After(POLL_INTERVAL));
        }
        let jump = Clock::read(&mut snapshot, database.id())?.and_then(|clock| clock.at(now).jump());
        let hold = jump.map(ClockHold::of);
        if std::mem::replace(&mut self.hold, hold) != hold {
            self.rescan_at = runtime::now();
        }
        let conditions = Conditions::of(database, &snapshot);
        if self.parked.release(&conditions) {
            self.rescan_at = runtime::now();
        }
        let Scan { mut due, is_rescan } = self.scan(database, &mut snapshot, now).await?;
        let is_empty = is_rescan && due.is_empty() && self.later_rows(database, &mut snapshot, now).await?.is_empty();
        lock(&self.failing_since).retain(|id, _| due.iter().any(|place| place.id == *id));
        let later = due.split_off(due.partition_point(|place| place.time_micros <= now));
        let (since, reads, is_full) = (snapshot.version(), snapshot.into_reads(), due.len() == BATCH);
        for place in due.into_iter().filter(|place| !running.contains(&place.id)) {
            let Some(slot) = self.await_turn(database).await else { return Ok(Next::After(POLL_INTERVAL)) };
            self.start(database.clone(), place, conditions.clone(), slot);
        }
        if hold.is_some() {
            return Ok(Next::After(if is_full { Duration::ZERO } else { POLL_INTERVAL }));
        }
        if !is_empty {
            Box::pin(self.stranded.step(database, &self.name, since, now)).await?;
        }
        let is_prune_due = self.name.is_empty() && now.abs_diff(self.pruned_micros) >= PRUNE_INTERVAL_MICROS;
        if is_prune_due && !database.prune_failed_jobs(now).await? {
            self.pruned_micros = now;
        }
        if is_full {
            return Ok(Next::After(Duration::ZERO));
        }
        let is_pruned = !is_prune_due || self.pruned_micros == now;
        let timeout = match later.first() {
            Some(place) => Duration::from_micros(place.time_micros.abs_diff(now)).clamp(PAUSE_MIN, POLL_INTERVAL),
            None if is_empty && is_pruned && self.parked.is_empty() => Duration::from_micros(PRUNE_INTERVAL_MICROS),
            None => POLL_INTERVAL,
        };
        Ok(Next::Watch(Box::new(Watch { reads, since, delay: PAUSE_MIN, timeout: Some(timeout) })))
    }

    async fn scan(&mut self, database: &Database, snapshot: &mut Transaction, now: i64) -> Result<Scan, Error> {
        let began = runtime::now();
        let is_rescan = began >= self.rescan_at;
        let key = |time| self.key(database, time);
        let first_micros = self.hold.map_or(0, |hold| hold.jumped_micros);
        let start = key(if is_rescan { first_micros } else { self.start_micros }.min(now));
        let range = KeyRange { start, end: key(now + POLL_INTERVAL.as_micros() as i64) };
        let places = self.ready_rows(database, snapshot, range).await?;
        if is_rescan {
            self.rescan_at = began + (runtime::now() - began) * RESCAN_PAUSE_FACTOR;
        }
        self.start_micros = places.first().map_or(i64::MAX, |first| first.time_micros).min(now - LOOK_BACK_MICROS);
        Ok(Scan { due: places, is_rescan })
    }

    /// The first rows of a range that are neither parked nor held, up to a batch.
    async fn ready_rows(
        &self,
        database: &Database,
        snapshot: &mut Transaction,
        range: KeyRange,
    ) -> Result<Vec<Place>, Error> {
        let mut found = Vec::new();
        let mut cursor = RangeCursor::new(Space::Meta, range);
        loop {
            let page = row::next_places(snapshot, &mut cursor, BATCH).await?;
            let mut may_run =
                |place: &Place| self.hold.is_none_or(|hold| hold.lets_run(place, snapshot, database.id()));
            found.extend(page.into_iter().filter(|place| !self.parked.contains(place) && may_run(place)));
            if cursor.has_ended() || found.len() >= BATCH {
                break;
            }
            tokio::task::yield_now().await;
        }
        found.truncate(BATCH);
        Ok(found)
    }

    /// The first row that is due from `now` on, if there is one.
    async fn later_rows(&self, database: &Database, snapshot: &mut Transaction, now: i64) -> Result<Vec<Place>, Error> {
        row::places(snapshot, KeyRange { start: self.key(database, now), end: self.key(database, i64::MAX) }, 1).await
    }

    /// The key before the rows that are due at this time.
    fn key(&self, database: &Database, time_micros: i64) -> Key {
        Place::waiting(&self.name, time_micros, DocumentId([0; 16])).key(database.id())
    }

    /// Waits for a free slot, and until the pace lets a row start. `None` if that is left to a later round.
    async fn await_turn(&self, database: &Database) -> Option<OwnedSemaphorePermit> {
        let slots = self.slots.clone().unwrap_or_else(|| database.destination_slots(&self.name));
        let slot = slots.acquire_owned().await.expect("the semaphore is never closed");
        loop {
            match self.pace.admit(runtime::now()) {
                Ok(()) => return Some(slot),
                Err(wait) if wait <= POLL_INTERVAL => runtime::sleep(wait).await,
                Err(_) => return None,
            }
        }
    }

    /// Works on a row in a task of its own.
    fn start(&self, database: Database, place: Place, conditions: Conditions, slot: OwnedSemaphorePermit) {
        if !lock(&self.running).insert(place.id) {
            return;
        }

        let running = Running { all: self.running.clone(), id: place.id, _slot: slot };
        let failing_since = self.failing_since.clone();
        let reporter = database.clone();
        let parked = self.parked.clone();
        let pace = self.pace.clone();
        let work = Box::pin(async move {
            let attempt = async {
                match place.lane.as_str() {
                    "" => database.attempt_call(&place).await,
                    MAIL_LANE => database.attempt_mail(&place, &pace).await,
                    _ => database.attempt_delivery(&place, &pace).await,
                }
            };
            match catch_panic(pin!(attempt)).await {
                Ok(Err(error)) if parked.park(&database, &place, &conditions, &error) => Ok(()),
                Ok(outcome) => outcome,
                Err(panic) => database.record_failure(&place, None, panic.into()).await.map(drop),
            }
        });
        let task = async move {
            match runtime::offload(Duration::ZERO, work).await {
                Ok(()) => drop(lock(&failing_since).remove(&running.id)),
                Err(error) => {
                    let lasted = lock(&failing_since).entry(running.id).or_insert_with(runtime::now).elapsed();
                    reporter.report_failure(TaskKind::Jobs, &error, lasted);
                    drop(reporter);
                    runtime::sleep(POLL_INTERVAL).await;
                }
            }
            drop(running);
        };
        runtime::spawn("job", task).detach();
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        lock(&self.all).remove(&self.id);
    }
}
