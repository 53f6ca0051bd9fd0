//! One round of the sweeper: reads the head of every queue in a local snapshot, and hides or deletes one batch of each.

use super::clock::Clock;
use super::commit::{Action, Candidates, Cause, Committer};
use super::deleted::DeletedRecords;
use super::descent::{Descent, as_obstacle};
use super::outage::Outage;
use super::queue::{Item, Queue};
use crate::database::Database;
use crate::database::background::Next;
use crate::database::jobs::{self, Control};
use crate::horizon::Horizons;
use crate::view::View;
use crate::{TransactionError, commit, meta};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, ReadSet};
use vivarium_storage::runtime::{self, Instant, buggify_setting, mutant, sometimes};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, KeyRange, MetaKind, Space, Version, key};

/// The longest pause between rounds while anything can expire, and so the time until a new item is noticed.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Items that one commit deletes.
pub(super) const BATCH: usize = 500;
/// A horizon moves in steps of at least this, because each step makes concurrent writers retry.
const HORIZON_STEP_MICROS: i64 = 250_000;
/// While shards are missing, the horizon of a collection also moves this often when no reachable record is due: other
/// records may depend on one that is not reachable.
const BLIND_STEP_MICROS: i64 = 10_000_000;
/// Synchronized clocks differ by less. A horizon that is further ahead came from a wrong clock, and is moved back.
const HORIZON_LEAD_MICROS_MAX: i64 = 120_000_000;
/// A scan from a queue's start must skip deleted rows, so the next such scan waits this many times its duration.
const RESCAN_PAUSE_FACTOR: u32 = 50;
/// The retry interval for a record that could not be deleted.
pub(super) const RETRY_PAUSE: Duration = Duration::from_secs(60);

/// The positions in a database's queues. Losing them costs only time.
#[derive(Default)]
pub(super) struct Sweeper {
    cursors: Vec<Cursor>,
    deleted: DeletedRecords,
    outage: Outage,
}

struct Cursor {
    queue: Queue,
    /// Earlier rows were deleted or skipped, or were written later with an expiry in the past.
    start: Key,
    /// When the next scan begins at the queue's start.
    rescan_at: Instant,
    /// The key after the last record that could not be deleted, and when to try again. Until then rescans begin at that key:
    /// the horizon hides all before it.
    skipped: Option<(Key, Instant)>,
    /// While `skipped` is set: the expiry of the first record that could not be deleted.
    skipped_expiry: Option<i64>,
    /// The first expiry from `start` on.
    head: Option<i64>,
    descent: Descent,
}

/// The work on one queue in one round.
struct Pass<'a> {
    committer: &'a Committer<'a>,
    cursor: &'a mut Cursor,
    horizon: Option<i64>,
    /// The clock has jumped, or the database was just restored, so expired data is only hidden.
    is_paused: bool,
    /// The view lacks shards, so expired data is only hidden, and the queue may hold more than it shows.
    is_partial: bool,
}

impl Sweeper {
    /// Runs a round, and returns what the next waits for: no time if more work may be waiting.
    pub(super) async fn round(&mut self, database: &Database) -> Result<Next, TransactionError> {
        if self.outage.refresh(database) {
            // They may have passed items of the shards that were missing.
            self.cursors.clear();
        }
        let missing = self.outage.shards;
        match Box::pin(self.sweep(database)).await {
            Err(TransactionError::Consensus(Error::ShardsUnavailable(shards))) if !(shards - missing).is_empty() => {
                self.outage.shards = missing | shards;
                Ok(Next::After(Duration::ZERO))
            }
            outcome => outcome,
        }
    }

    async fn sweep(&mut self, database: &Database) -> Result<Next, TransactionError> {
        let (lag, is_partial) = (&database.inner.expiry.lag, !self.outage.shards.is_empty());
        lag.start();
        let mut snapshot = commit::begin(database.node(), Consistency::Stale, database.default_deadline()).await?;
        let since = snapshot.version();
        snapshot.read_only();
        snapshot.skip_shards(self.outage.shards);
        let schema = database.compiled_schema(&mut snapshot).await?;
        let (horizons, old) =
            (Horizons::read(&mut snapshot, database.id()).await?, Clock::read(&mut snapshot, database.id())?);
        let has_jobs = schema.catalog.logic.module.is_some() && jobs::has_any(&mut snapshot, database.id()).await?;
        self.read_heads(&mut View::new(database.node(), database.id(), &schema.catalog, &mut snapshot)).await?;
        let is_empty = |cursor: &Cursor| cursor.head.is_none() && (!is_partial || cursor.queue == Queue::Buckets);
        let is_idle = self.cursors.iter().all(is_empty) && horizons.queues().next().is_none() && !has_jobs;
        let needs_clock = !is_idle || old.is_some();
        if !needs_clock && horizons.is_empty() {
            lag.set(None);
            return Ok(self.idle(database.id(), since));
        }
        let Some(now) = database.node().agreed_time().await?.and_then(|now| i64::try_from(now).ok()) else {
            return Ok(Next::After(POLL_INTERVAL));
        };
        if !is_partial {
            let deletions = horizons.deleted().map(|record| record.time);
            let oldest =
                self.cursors.iter().filter_map(Cursor::oldest).chain(deletions).min().filter(|head| *head <= now);
            lag.set(oldest.map(|head| Duration::from_micros(head.abs_diff(now))));
        }
        let hold_end = Control::expiry_hold_end(database.node(), database.id(), &mut snapshot, now)?;
        let mut view = View::new(database.node(), database.id(), &schema.catalog, &mut snapshot);
        let committer = Committer { database, catalog_version: schema.version, now };
        // A deletion is due whatever the clock says, but it may need any shard.
        let mut pause =
            if is_partial { Ok(POLL_INTERVAL) } else { self.deleted.sweep(&committer, &mut view, &horizons).await };
        if !needs_clock {
            return pause.map(Next::After);
        }

        let mut new = Some(old.map_or(Clock::trusted(now), |clock| clock.renewed(now, database.on_jump())));
        if new != old {
            new.take_if(|_| is_idle && !is_partial);
            committer.commit(Action::SetClock { old, new }).await?;
            if let Some(jump) = new.and_then(Clock::jump) {
                sometimes("a clock jump pauses the deletion of expired data");
                tracing::warn!(
                    database = database.id().0,
                    jump.from,
                    jump.to,
                    "the clock moved ahead by more than a day, or the server was down that long, so expired data is hidden but not deleted, and earlier jobs wait. If the time is right, run `vivarium expiry confirm-clock`"
                );
            }
        }
        let has_queue = |data: &_| self.cursors.iter().any(|cursor| cursor.queue.data() == *data);
        let orphans: Vec<_> = horizons.queues().filter(|data| !has_queue(data)).collect();
        for data in orphans {
            committer.commit(Action::SetHorizon { data, old: horizons.get(data), new: None }).await?;
        }
        let has_jumped = new.and_then(Clock::jump).is_some() && !mutant("clock-jump-deletes-records");
        let is_paused = has_jumped || hold_end.is_some();
        for cursor in &mut self.cursors {
            let mut pass = Pass {
                committer: &committer,
                horizon: horizons.get(cursor.queue.data()),
                cursor,
                is_paused,
                is_partial,
            };
            // An error in one queue does not hold up the others.
            let next = pass.run(&mut view).await;
            pause = pause.and_then(|pause| Ok(pause.min(next?)));
        }
        pause.map(Next::After)
    }

    /// What to wait for after a round that has found nothing in the snapshot at `since`.
    fn idle(&self, database: DatabaseId, since: Version) -> Next {
        let has_read_all = |cursor: &Cursor| cursor.start == cursor.queue.start(database);
        if !self.outage.shards.is_empty() || !self.cursors.iter().all(has_read_all) {
            return Next::After(POLL_INTERVAL);
        }
        let mut reads = ReadSet::default();
        for kind in [MetaKind::Catalog, MetaKind::Expiry, MetaKind::Job] {
            reads.range(Space::Meta, KeyRange::prefix(&meta::key(kind, database, &[])));
        }
        for Cursor { queue, start, .. } in &self.cursors {
            reads.range(queue.space(), KeyRange { start: start.clone(), end: queue.after(database, i64::MAX) });
        }
        Next::idle(reads, since, POLL_INTERVAL)
    }

    pub(super) async fn read_heads(&mut self, view: &mut View<'_>) -> Result<(), TransactionError> {
        let queues = Queue::all(view.catalog());
        if !self.cursors.iter().map(|cursor| &cursor.queue).eq(&queues) {
            let cursor = |queue| Cursor {
                queue,
                start: Key::default(),
                rescan_at: runtime::now(),
                skipped: None,
                skipped_expiry: None,
                head: None,
                descent: Descent::default(),
            };
            self.cursors = queues.into_iter().map(cursor).collect();
        }
        for cursor in &mut self.cursors {
            let (began, waited) = (runtime::now(), view.remote_wait());
            let is_rescan = began >= cursor.rescan_at;
            if is_rescan {
                cursor.skipped.take_if(|(_, retry_at)| began >= *retry_at);
                cursor.start =
                    cursor.skipped.as_ref().map_or_else(|| cursor.queue.start(view.database()), |(key, _)| key.clone());
            }
            cursor.head =
                cursor.queue.items(view, cursor.start.clone(), i64::MAX, 1).await?.pop().map(|item| item.expiry);
            if is_rescan {
                let worked = (runtime::now() - began).saturating_sub(view.remote_wait() - waited);
                cursor.rescan_at = began + worked * RESCAN_PAUSE_FACTOR;
            }
        }
        Ok(())
    }
}

impl Cursor {
    /// The first expiry in the queue.
    fn oldest(&self) -> Option<i64> {
        self.skipped_expiry.filter(|_| self.skipped.is_some()).or(self.head)
    }
}

impl Pass<'_> {
    /// Returns the time until the queue needs its next pass.
    async fn run(&mut self, view: &mut View<'_>) -> Result<Duration, TransactionError> {
        let (queue, head, now, database) = (self.cursor.queue, self.cursor.head, self.committer.now, view.database());
        let is_behind = self.horizon.is_none_or(|horizon| now.saturating_sub(horizon) >= BLIND_STEP_MICROS);
        // The row of a key-value entry is in the shard of that entry, and nothing else depends on it.
        if self.is_partial && is_behind && queue != Queue::Buckets {
            self.set_horizon(Some(now)).await?;
        }
        if let Some(horizon) = self.horizon {
            let is_drained =
                head.is_none_or(|head| head > horizon) && self.cursor.skipped.is_none() && !self.is_partial;
            if is_drained || horizon.saturating_sub(now) > HORIZON_LEAD_MICROS_MAX {
                self.set_horizon((!is_drained).then_some(now)).await?;
                (self.cursor.rescan_at, self.cursor.skipped) = (runtime::now(), None);
                return Ok(Duration::ZERO);
            }
        }
        let Some(head) = head.filter(|head| *head <= self.until()) else {
            self.cursor.start = queue.after(database, now).max(self.cursor.start.clone());
            return Ok(head.map_or(POLL_INTERVAL, |head| Duration::from_micros(head.abs_diff(now))));
        };
        self.cursor.start = queue.after(database, head - 1).max(self.cursor.start.clone());
        if self.is_paused || self.is_partial {
            self.hide(view).await?;
            return Ok(POLL_INTERVAL);
        }
        let batch = if buggify_setting("buggify: expiry deletes one item a commit") { 1 } else { BATCH };
        let mut due = queue.items(view, self.cursor.start.clone(), self.until(), batch + 1).await?;
        if due.len() > batch || batch == 1 {
            self.hide(view).await?;
            due.truncate(batch);
        }
        let Some(first) = due.first() else { return Ok(POLL_INTERVAL) };
        self.cursor.start = first.key.clone();
        if buggify_setting("buggify: expiry pauses between its read and its commit") {
            runtime::sleep(Duration::from_millis(50)).await;
        }
        match queue {
            Queue::Records(collection, _) => self.delete_records(view, collection, &due).await?,
            Queue::Buckets => drop(self.committer.commit(Action::DeleteEntries(&due)).await?),
        }
        Ok(Duration::ZERO)
    }

    /// The latest expiry that is due. An earlier leader's clock may have been ahead.
    fn until(&self) -> i64 {
        self.committer.now.max(self.horizon.unwrap_or(i64::MIN))
    }

    /// Moves the horizon to now, if that hides anything more.
    async fn hide(&mut self, view: &mut View<'_>) -> Result<(), TransactionError> {
        let (queue, now) = (self.cursor.queue, self.committer.now);
        if let Some(horizon) = self.horizon
            && (now.saturating_sub(horizon) < HORIZON_STEP_MICROS
                || queue.items(view, queue.after(view.database(), horizon), now, 1).await?.is_empty())
        {
            return Ok(());
        }
        self.set_horizon(Some(now)).await
    }

    async fn set_horizon(&mut self, new: Option<i64>) -> Result<(), TransactionError> {
        self.committer.commit(Action::SetHorizon { data: self.cursor.queue.data(), old: self.horizon, new }).await?;
        self.horizon = new;
        Ok(())
    }

    /// Deletes the records, or else hides them and commits as much of the first one's deletion as fits.
    async fn delete_records(
        &mut self,
        view: &mut View<'_>,
        collection: CollectionId,
        due: &[Item],
    ) -> Result<(), TransactionError> {
        let (committer, until) = (self.committer, self.until());
        let cause = Cause::Expiry { source: self.cursor.queue.data(), until };
        let ids: Vec<DocumentId> = due.iter().filter_map(|item| item.record).collect();
        let candidates = Candidates { collection, ids: &ids, cause };

        let mut refusal = None;
        if !self.cursor.descent.is_under_way(committer) {
            let Err(error) = committer.commit(Action::DeleteRecords(candidates)).await else {
                sometimes("expired records are deleted");
                return Ok(());
            };
            refusal = Some(error);
        }
        if self.horizon < due.last().map(|item| item.expiry) {
            self.set_horizon(Some(until)).await?;
        }

        let blocked = match refusal {
            Some(error) => self.cursor.descent.begin(committer, candidates, as_obstacle(error)?).await?,
            None => self.cursor.descent.resume(committer, cause).await?,
        };
        let Some(blocked) = blocked else { return Ok(()) };

        #[expect(clippy::disallowed_methods, reason = "it steps over one item of a queue, and continues no scan")]
        let behind = key::successor(&due[0].key);
        self.cursor.start = behind;
        if self.cursor.skipped.replace((self.cursor.start.clone(), runtime::now() + RETRY_PAUSE)).is_none() {
            self.cursor.skipped_expiry = Some(due[0].expiry);
            tracing::warn!(
                collection = view.collection(collection).name,
                cause = blocked.obstacle,
                "an expired record cannot be deleted, and stays hidden"
            );
        }
        Ok(())
    }
}
