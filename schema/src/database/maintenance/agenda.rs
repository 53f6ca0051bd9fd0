//! When the background tasks of a database have work next, read without opening it.
//!
//! Invariant: until a commit writes into its read set or the clock is set back, no task has work before that time. So
//! each task of [`Database::spawn_tasks`] has its condition here.

use crate::database::expiry::Queue;
use crate::database::jobs::{self, ClockHold, Control, QueueSummary};
use crate::database::{Database, JobStatus};
use crate::horizon::Horizons;
use crate::stored_catalog::read_catalog;
use crate::{Catalog, TransactionError, meta};
use std::sync::OnceLock;
use vivarium_consensus::{Error, Node, ReadSet, Transaction, tombstones};
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::{DatabaseId, KeyRange, MetaKind, Space, Version};

pub(crate) use crate::database::expiry::Clock;

/// The time of work that depends on no clock.
pub(crate) const AT_ONCE: i64 = 0;

/// The work of one database. Times are microseconds since 1970.
#[derive(Default)]
pub(crate) struct Agenda {
    /// When the leader must have it open.
    pub due: Option<i64>,
    /// Every node must have it open, since each resumes its own schema change.
    pub has_pending_change: bool,
    /// That of the item that expires first, even if it is hidden already.
    pub first_expiry: Option<i64>,
    /// Its trusted time, if data or jobs depend on that.
    clock: Option<Clock>,
    outline: Option<Outline>,
    /// Read on demand.
    queue: OnceLock<QueueSummary>,
}

/// What an agenda needs of a catalog.
#[derive(Clone)]
struct Outline {
    version: Version,
    queues: Vec<Queue>,
    has_module: bool,
}

impl Agenda {
    /// The agenda in a newer, read-only snapshot, and the keys whose change outdates that.
    pub(crate) async fn renewed(
        &self,
        (node, database): (&Node, DatabaseId),
        snapshot: &mut Transaction,
        now: i64,
    ) -> Result<(Agenda, ReadSet), TransactionError> {
        let (pending, mut reads) = (meta::key(MetaKind::PendingChange, database, &[]), ReadSet::default());
        reads.key(Space::Meta, &pending);
        reads.key(Space::Meta, &catalog_key(database));
        reads.range(Space::Index, tombstones(database));
        for kind in [MetaKind::Expiry, MetaKind::Job] {
            reads.range(Space::Meta, KeyRange::prefix(&meta::key(kind, database, &[])));
        }
        let (outline, clock) = (self.outline(snapshot, database)?, Clock::read(snapshot, database)?);
        let has_pending_change = snapshot.peek_in(Space::Meta, &pending).await?.is_some();
        let mut agenda = Agenda { has_pending_change, clock, ..Agenda::default() };
        agenda.add(has_dead_links(snapshot, database).await?.then_some(AT_ONCE));
        let hold_end = Control::expiry_hold_end(node, database, snapshot, now)?;
        agenda.add_expiry(snapshot, database, &outline.queues, hold_end, &mut reads).await?;
        let has_jobs = jobs::has_any(snapshot, database).await?;
        if has_jobs {
            agenda.add(match clock.and_then(Clock::jump).map(ClockHold::of) {
                Some(hold) => jobs::next_due_despite(hold, (node, database), snapshot, now).await?,
                None => jobs::next_due((node, database), snapshot, now).await?,
            });
        }
        // The sweeper creates the trusted time, and deletes it.
        if agenda.first_expiry.is_some() || (has_jobs && outline.has_module) {
            agenda.add(clock.is_none().then_some(AT_ONCE));
        } else {
            agenda.clock = None;
            agenda.add(clock.map(Clock::renewal));
        }
        Ok((Agenda { outline: Some(outline), ..agenda }, reads))
    }

    /// Whether [`Clock::renew`] would write.
    pub(crate) fn is_clock_outdated(&self, now: i64) -> bool {
        self.clock.is_some_and(|clock| clock.at(now) != clock)
    }

    /// Whether a collection has `@ttl`.
    pub(crate) fn has_ttl(&self) -> bool {
        self.outline.iter().flat_map(|outline| &outline.queues).any(|queue| *queue != Queue::Buckets)
    }

    /// As [`Database::job_status`]. Only the first call reads, through the node of `host`.
    pub(crate) async fn job_status(&self, host: &Database, database: DatabaseId) -> Result<JobStatus, Error> {
        if let Some(summary) = self.queue.get() {
            return Ok(summary.status(host.node()));
        }
        let summary = QueueSummary::read(host, database).await?;
        tokio::task::yield_now().await;
        Ok(self.queue.get_or_init(|| summary).status(host.node()))
    }

    pub(crate) fn add(&mut self, due: Option<i64>) {
        self.due = self.due.into_iter().chain(due).min();
    }

    fn has_jumped(&self) -> bool {
        self.clock.and_then(Clock::jump).is_some()
    }

    async fn add_expiry(
        &mut self,
        snapshot: &mut Transaction,
        database: DatabaseId,
        queues: &[Queue],
        hold_end: Option<i64>,
        reads: &mut ReadSet,
    ) -> Result<(), TransactionError> {
        let mut horizons = Horizons::read(snapshot, database).await?;
        for queue in queues {
            let mut next = queue.next_expiry(snapshot, database, i64::MIN).await?;
            self.first_expiry = self.first_expiry.into_iter().chain(next).min();
            // After a jump of the clock or a restore, what is hidden waits for an admin.
            if let Some(horizon) = horizons.get(queue.data())
                && (self.has_jumped() || hold_end.is_some())
                && horizons.hides(queue.data(), next)
            {
                next = queue.next_expiry(snapshot, database, horizon).await?;
                horizons.set(queue.data(), None);
                self.add(hold_end);
            }
            self.add(next);
            let end = queue.after(database, next.unwrap_or(i64::MAX));
            reads.range(queue.space(), KeyRange { start: queue.start(database), end });
        }
        self.add((!horizons.is_empty()).then_some(AT_ONCE));
        Ok(())
    }

    fn outline(&self, snapshot: &Transaction, database: DatabaseId) -> Result<Outline, Error> {
        let version = snapshot.peek_catalog_version(database);
        if let Some(known) = self.outline.as_ref().filter(|known| known.version == version) {
            return Ok(known.clone());
        }
        let catalog = stored_catalog(snapshot, database)?;
        Ok(Outline { version, queues: Queue::all(&catalog), has_module: catalog.logic.module.is_some() })
    }
}

/// The catalog that a database serves.
pub(crate) fn stored_catalog(snapshot: &Transaction, database: DatabaseId) -> Result<Catalog, Error> {
    let cell = snapshot.peek(&catalog_key(database))?;
    cell.map_or_else(|| Ok(Catalog::default()), |cell| read_catalog(snapshot, database, cell))
}

async fn has_dead_links(snapshot: &mut Transaction, database: DatabaseId) -> Result<bool, Error> {
    snapshot.include_tombstoned_links();
    let scan = Scan { range: tombstones(database), reverse: false, limit: 1 };
    Ok(snapshot.may_have_tombstoned_links(database) && !snapshot.scan_rows(Space::Index, &scan).await?.is_empty())
}
