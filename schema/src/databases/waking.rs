//! The one task that closes idle databases, and opens those that have work.
//!
//! Invariant: a closed database has an agenda whose alarm has not fired, or is queued for a new one. Followers keep
//! the agendas too, so a new leader reads nothing first.

use super::Hosted;
use super::directory::Survey;
use crate::TransactionError;
use crate::commit::{TransactOptions, transact_internal};
use crate::database::background::Next;
use crate::database::maintenance::agenda::{AT_ONCE, Agenda, Clock};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Role};
use vivarium_storage::DatabaseId;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::runtime::{self, BoxFuture, CLOCK_TOLERANCE_MICROS, Instant};

/// The longest pause, and so the time until a step of the clock, an election or a new database is noticed.
const TICK: Duration = Duration::from_secs(1);
/// Alarms that fire closer together than this share a round of the leader.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(10);
/// The same for a follower, and for a leader whose rounds are long.
const BUSY_PAUSE: Duration = Duration::from_millis(250);
/// Within those bounds, a pause is this many times as long as its round.
const PAUSE_FACTOR: u32 = 10;
/// A database is open for this long after it was opened for work, and is not closed for this long before work.
const WORK_MARGIN: Duration = Duration::from_secs(5);
/// So many databases may have been opened for work without a commit yet. Thousands can be due at midnight.
const STARTING_MAX: usize = 32;
/// One that is slower no longer holds up the others.
const STARTING_TIME_MAX: Duration = Duration::from_secs(1);
/// The first agendas that a round reads, and the trusted times that a commit renews.
const BATCH: usize = 256;
/// When agendas that could not be read completely are read again.
const RETRY_PAUSE: Duration = Duration::from_secs(10);
/// How often the leader looks for trusted times that are an hour old.
const RENEWAL_INTERVAL_MICROS: u64 = 60_000_000;

#[derive(Default)]
pub(super) struct Waking {
    is_leader: bool,
    /// The databases without an agenda. Those that have timed work come first.
    unread: VecDeque<DatabaseId>,
    outdated: BTreeSet<DatabaseId>,
    /// The closed databases by the time of their next work.
    due: BTreeSet<(i64, DatabaseId)>,
    starting: Vec<(Instant, Arc<Survey>)>,
    incomplete: Option<Incomplete>,
    /// The latest reading of the clock since it was last set back.
    latest_micros: i64,
    renewed_micros: i64,
}

struct Incomplete {
    retry_at: Instant,
    databases: BTreeSet<DatabaseId>,
    /// A read of these takes seconds to fail, so they are left out until then.
    missing: ShardSet,
}

impl Waking {
    pub(super) async fn round(&mut self, hosted: &Hosted) -> Result<Next, TransactionError> {
        let began = runtime::now();
        self.collect(hosted).await?;
        while let Some(&database) = self.outdated.first() {
            self.look_at(hosted, database).await?;
            self.outdated.remove(&database);
        }
        for _ in 0..self.unread.len().min(BATCH) {
            self.look_at(hosted, self.unread[0]).await?;
            self.unread.pop_front();
        }
        self.open_due(hosted);
        for database in closable(hosted) {
            self.close(hosted, database).await?;
        }
        if !self.unread.is_empty() {
            return Ok(Next::After(Duration::ZERO));
        }
        self.renew_clocks(hosted).await?;
        Ok(Next::Until(self.pause(hosted, began.elapsed())))
    }

    /// Closes all databases that are not in use and have no work, however recent their last request.
    pub(super) async fn close_all(&mut self, hosted: &Hosted) -> Result<(), TransactionError> {
        self.collect(hosted).await?;
        let open = Vec::from_iter(hosted.known().open.keys().copied());
        for database in open {
            self.close(hosted, database).await?;
        }
        Ok(())
    }

    /// Queues the databases whose agendas must be read.
    async fn collect(&mut self, hosted: &Hosted) -> Result<(), TransactionError> {
        self.is_leader = hosted.leads();
        if !hosted.current()?.added.is_empty() {
            let mut snapshot = hosted.read(Consistency::Stale).await?;
            let added = std::mem::take(&mut hosted.known().added);
            for database in added {
                match Clock::read(&mut snapshot, database) {
                    Ok(None) => self.unread.push_back(database),
                    _ => self.unread.push_front(database),
                }
            }
        }
        let (now, directory) = (hosted.time(), hosted.known());
        let retried = self.incomplete.take_if(|incomplete| incomplete.retry_at <= runtime::now());
        let mut doubted = retried.map(|incomplete| incomplete.databases).unwrap_or_default();
        if now.saturating_add_unsigned(CLOCK_TOLERANCE_MICROS) < self.latest_micros {
            doubted.extend(directory.slots.keys());
            self.latest_micros = now;
        }
        self.latest_micros = self.latest_micros.max(now);
        doubted.into_iter().filter_map(|database| directory.survey(database)).for_each(|survey| survey.alarm.fire());
        self.outdated.extend(hosted.outdated.take());
        Ok(())
    }

    /// Brings the agenda of a closed database up to date, and acts on it.
    async fn look_at(&mut self, hosted: &Hosted, database: DatabaseId) -> Result<(), TransactionError> {
        if hosted.known().open.contains_key(&database) {
            return Ok(());
        }
        let Some(survey) = self.survey(hosted, database).await? else { return Ok(()) };
        if survey.agenda.has_pending_change {
            hosted.open(database, WORK_MARGIN);
        }
        self.due.extend(survey.agenda.due.map(|due| (due, database)));
        self.open_due(hosted);
        Ok(())
    }

    fn open_due(&mut self, hosted: &Hosted) {
        self.starting.retain(|(since, survey)| since.elapsed() < STARTING_TIME_MAX && !survey.alarm.has_fired());
        while self.is_leader
            && self.starting.len() < STARTING_MAX
            && let Some(&(due, database)) = self.due.first()
            && due <= hosted.time()
        {
            self.due.pop_first();
            hosted.open(database, WORK_MARGIN);
            self.starting.extend(hosted.known().survey(database).map(|survey| (runtime::now(), survey)));
        }
    }

    async fn close(&mut self, hosted: &Hosted, database: DatabaseId) -> Result<(), TransactionError> {
        let Some(survey) = self.survey(hosted, database).await? else { return Ok(()) };
        let (agenda, soon) = (&survey.agenda, hosted.time().saturating_add(WORK_MARGIN.as_micros() as i64));
        if agenda.has_pending_change || (self.is_leader && agenda.due.is_some_and(|due| due <= soon)) {
            hosted.known().open.entry(database).and_modify(|open| open.busy_until = runtime::now() + TICK);
            return Ok(());
        }
        let closed = hosted.known().close(database);
        self.due.extend(closed.and(agenda.due).map(|due| (due, database)));
        tokio::task::yield_now().await;
        Ok(())
    }

    /// The current agenda of a database; `None` if that was dropped.
    async fn survey(&mut self, hosted: &Hosted, database: DatabaseId) -> Result<Option<Arc<Survey>>, TransactionError> {
        let Some(old) = hosted.known().slots.get(&database).map(|slot| slot.survey.clone()) else { return Ok(None) };
        if old.as_ref().is_some_and(|old| !old.alarm.has_fired()) {
            return Ok(old);
        }
        tokio::task::yield_now().await;
        let blank = Agenda::default();
        let old = old.as_ref().map_or(&blank, |old| &old.agenda);
        let (agenda, watch) = Box::pin(self.read(hosted, database, old)).await?;
        if let Some(due) = old.due {
            self.due.remove(&(due, database));
        }
        let survey = Arc::new(Survey { agenda, alarm: hosted.outdated.set(database, watch) });
        hosted.known().slots.entry(database).and_modify(|slot| slot.survey = Some(survey.clone()));
        Ok(Some(survey))
    }

    /// What cannot be read counts as due: the database's own tasks cope with that, and report it.
    async fn read(
        &mut self,
        hosted: &Hosted,
        database: DatabaseId,
        old: &Agenda,
    ) -> Result<(Agenda, BoxFuture<'static, ()>), TransactionError> {
        let node = hosted.main.node();
        loop {
            let missing = self.incomplete.as_ref().map_or(ShardSet::EMPTY, |incomplete| incomplete.missing);
            let mut snapshot = hosted.read(Consistency::Stale).await?;
            snapshot.skip_shards(missing);
            match old.renewed((node, database), &mut snapshot, hosted.time()).await {
                Ok((mut agenda, reads)) => {
                    if !missing.is_empty() {
                        agenda.add(agenda.has_ttl().then_some(AT_ONCE));
                        self.retry_later(database);
                    }
                    return Ok((agenda, node.watch(reads, snapshot.version())?));
                }
                Err(TransactionError::Consensus(Error::ShardsUnavailable(shards)))
                    if !(shards - missing).is_empty() =>
                {
                    self.retry_later(database).missing = missing | shards;
                }
                Err(error @ TransactionError::Consensus(Error::Reopened | Error::Stopped(_))) => return Err(error),
                Err(error) => {
                    tracing::debug!(database = database.0, ?error, "cannot determine when a database has work");
                    self.retry_later(database);
                    let mut agenda = Agenda::default();
                    agenda.add(Some(AT_ONCE));
                    return Ok((agenda, Box::pin(std::future::pending())));
                }
            }
        }
    }

    fn retry_later(&mut self, database: DatabaseId) -> &mut Incomplete {
        let retry_at = runtime::now() + RETRY_PAUSE;
        let incomplete = self.incomplete.get_or_insert(Incomplete {
            retry_at,
            databases: BTreeSet::new(),
            missing: ShardSet::EMPTY,
        });
        incomplete.databases.insert(database);
        incomplete
    }

    /// Without this, a day of being closed would look like a jump of the clock.
    async fn renew_clocks(&mut self, hosted: &Hosted) -> Result<(), TransactionError> {
        let node = hosted.main.node();
        let Some(now) = node.agreed_time().await?.and_then(|now| i64::try_from(now).ok()) else { return Ok(()) };
        if now.abs_diff(self.renewed_micros) < RENEWAL_INTERVAL_MICROS {
            return Ok(());
        }
        self.renewed_micros = now;
        let outdated = {
            let directory = hosted.known();
            self.due.retain(|(_, database)| directory.slots.contains_key(database));
            let outdated = directory.closed().filter(|(_, agenda)| self.is_leader && agenda.is_clock_outdated(now));
            Vec::from_iter(outdated.map(|(database, _)| database))
        };
        let on_jump = hosted.main.on_jump();
        let mut jumped = 0;
        for batch in outdated.chunks(BATCH) {
            let options = TransactOptions::until(hosted.main.default_deadline()).unqueued();
            let renewed = transact_internal(node, options, |attempt| {
                Box::pin(async move {
                    let renew =
                        |id: &DatabaseId| Clock::renew(&mut attempt.transaction, *id, now, on_jump).map(usize::from);
                    batch.iter().map(renew).sum::<Result<usize, Error>>()
                })
            });
            jumped += renewed.await?;
        }
        if jumped > 0 {
            tracing::warn!(
                databases = jumped,
                "the clock moved ahead by more than a day, or the server was down that long, so expired data is hidden but not deleted, and earlier jobs wait. If the time is right, run `vivarium expiry confirm-clock`"
            );
        }
        Ok(())
    }

    /// Waits for the next work, or for an alarm.
    fn pause(&self, hosted: &Hosted, worked: Duration) -> BoxFuture<'static, ()> {
        let next = self.due.first().filter(|_| self.is_leader);
        let left = next.map(|(due, _)| u64::try_from(due.saturating_sub(hosted.time())).unwrap_or(0));
        let longest = left.map_or(TICK, Duration::from_micros).clamp(PAUSE_MIN, TICK);
        let (least, most) = if self.is_leader { (PAUSE_MIN, BUSY_PAUSE) } else { (BUSY_PAUSE, TICK) };
        let (delay, alarms) = ((worked * PAUSE_FACTOR).clamp(least, most), hosted.outdated.clone());
        let alarmed = async move {
            alarms.notify.notified().await;
            runtime::sleep(delay).await;
        };
        Box::pin(async move { runtime::timeout(longest, alarmed).await.unwrap_or(()) })
    }
}

impl Hosted {
    pub(super) fn leads(&self) -> bool {
        self.main.node().status().role == Role::Leader
    }

    /// The clock, as agendas have it.
    pub(super) fn time(&self) -> i64 {
        i64::try_from(self.now()).unwrap_or(i64::MAX)
    }
}

/// The unused databases that are idle, and those next in line while too many are open.
fn closable(hosted: &Hosted) -> Vec<DatabaseId> {
    let (directory, now) = (hosted.known(), runtime::now());
    let excess = directory.open.len().saturating_sub(hosted.open_max());
    let asked = directory.open.iter().filter(|(_, open)| open.busy_until <= now && (open.idle_at <= now || excess > 0));
    let mut unused =
        Vec::from_iter(asked.filter(|(_, open)| open.database.is_unused()).map(|(id, open)| (open.idle_at, *id)));
    unused.sort_unstable();
    unused.truncate(unused.partition_point(|(idle_at, _)| *idle_at <= now).max(excess));
    unused.into_iter().map(|(_, database)| database).collect()
}
