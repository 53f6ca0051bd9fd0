//! The queue of jobs, schedules, outgoing requests and account emails: rows by due time, which the leader works off.
//!
//! Invariant: a call's writes and the deletion of its row are one commit, and a request leaves only after the commit that
//! records its attempt. Every commit reads the row that it changes, so any of this may run twice, or on a former leader.

mod admin;
mod attempt;
mod change;
mod clock_hold;
mod control;
mod delivery;
#[cfg(madsim)]
mod journal;
mod key_index;
mod lane;
pub(crate) mod lease;
mod lineage;
mod mail;
mod outlook;
mod pace;
mod parked;
mod reply;
mod retries;
pub(crate) mod row;
mod schedule;
mod selection;
mod stranded;
pub(crate) mod transfer;
mod unfinished;

use super::Database;
use super::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::catalog::Logic;
use crate::{TransactionError, commit};
use lane::{Lane, PAUSE_MIN, POLL_INTERVAL};
use row::{Job, Place};
use schedule::schedule_id;
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, BoxFuture, Task};
use vivarium_storage::{DatabaseId, KeyRange, Space};

pub use admin::{JobAction, JobInfo, JobKind, JobStatus};
pub(super) use change::{Due, Later, QueueChange};
pub(super) use clock_hold::ClockHold;
pub(super) use control::Control;
pub use control::{Pause, paused_queue_of};
pub use delivery::Delivery;
pub(super) use delivery::Outbox;
#[cfg(madsim)]
pub use journal::{QueueRow, QueueWrites, begin_queue_journal};
pub(super) use lineage::Lineage;
pub use mail::{MAIL_LANE, MailDelivery, MailOutcome};
pub(super) use outlook::{QueueSummary, next_due, next_due_despite};
pub use reply::{RejectionScope, Reply};
pub(super) use retries::Retries;
pub use row::JobState;
pub(super) use row::Work;
#[cfg(madsim)]
pub(super) use row::id_text;
pub use selection::{JobSelection, JobSet};

/// Starts the lanes of a database's queue, once it has a module or an email. Each destination has a lane of its own, so that one
/// that hangs holds up no other.
#[derive(Default)]
pub(super) struct Lanes(BTreeMap<String, Task>);

impl BackgroundTask for Lanes {
    fn schedule(&self) -> Schedule {
        Schedule::on_every_node(TaskKind::Jobs, POLL_INTERVAL)
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, std::result::Result<Next, TransactionError>> {
        Box::pin(async move {
            let mut snapshot = commit::begin(database.node(), Consistency::Stale, database.default_deadline()).await?;
            if Control::exists(database.id(), &mut snapshot)? {
                let Some(endpoints) = database.endpoints_of_jobs() else { return Ok(Next::After(POLL_INTERVAL)) };
                let mut names = vec![String::new()];
                names.extend(endpoints.destinations.keys().cloned());
                let running = self.0.len();
                self.start(database, names);
                let strays = self.strays(database.id(), &mut snapshot).await?;
                self.start(database, strays);
                if self.0.len() > running {
                    return Ok(Next::After(POLL_INTERVAL));
                }
            }
            let since = snapshot.version();
            Ok(Next::idle(snapshot.into_reads(), since, PAUSE_MIN))
        })
    }
}

impl Lanes {
    fn start(&mut self, database: &Database, names: Vec<String>) {
        for name in names {
            self.0.entry(name).or_insert_with_key(|name| database.repeat(Lane::new(name.clone())));
        }
    }

    /// The lanes with rows that have not been started: that of account emails, and those of destinations that this node's
    /// configuration does not have, whose requests fail with that reason.
    async fn strays(&self, database: DatabaseId, snapshot: &mut Transaction) -> Result<Vec<String>> {
        let mut strays = Vec::new();
        for gap in row::between_lanes(database, &Vec::from_iter(self.0.keys())) {
            strays.extend(row::places(snapshot, gap, 1).await?.into_iter().map(|place| place.lane));
        }
        Ok(strays)
    }
}

/// The calls and requests that a transaction has added so far.
pub(super) fn added(transaction: &mut Transaction, database: DatabaseId) -> Result<Vec<Work>> {
    let (waiting, mut added) = (JobState::Waiting.range(database), Vec::new());
    let written = transaction.written(Space::Meta);
    for place in written.iter().filter(|key| waiting.covers(key)).filter_map(|key| Place::parse(key)) {
        added.extend(place.read(transaction, database)?.map(|job| job.work));
    }
    Ok(added)
}

/// Opens the queue with the first module, and starts and ends schedules. For the commit that activates a catalog.
pub(super) fn activate(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    (previous, target): (&Logic, &Logic),
) -> Result<()> {
    let now = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
    if target.module.is_some() {
        Control::create((node, database), transaction)?;
    }
    // A row that is late or retrying stays, and is deleted when it is due.
    for ended in previous.schedules.iter().filter(|each| !target.schedules.contains(each)) {
        Place::waiting("", ended.next_after(now), schedule_id(ended)).delete(transaction, database);
    }
    for started in target.schedules.iter().filter(|each| !previous.schedules.contains(each)) {
        Job::first_of(started, now).put_run(transaction, database, schedule_id(started));
    }
    Ok(())
}

/// Whether a jump of the clock could run a job early, or delete one that was given up.
pub(super) async fn has_any(transaction: &mut Transaction, database: DatabaseId) -> Result<bool> {
    for state in [JobState::Waiting, JobState::Failed] {
        // Backwards, because the deleted rows of past jobs come first.
        let scan = Scan { range: state.range(database), reverse: true, limit: 1 };
        if !transaction.scan_rows(Space::Meta, &scan).await?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// What the queue needs of a module. Jobs that were given up count, since they can be retried.
#[derive(Default)]
pub(super) struct QueuedCalls {
    /// How many jobs and requests name each export.
    pub(super) by_export: BTreeMap<String, usize>,
    /// How many may name any, since their master key is missing.
    pub(super) unreadable: usize,
}

pub(super) async fn queued_calls(node: &Node, database: DatabaseId, logic: &Logic) -> Result<QueuedCalls> {
    let deadline = runtime::now() + Duration::from_secs(30);
    let mut snapshot = commit::begin(node, Consistency::Strong, deadline).await?;
    snapshot.read_only();
    let mut calls = QueuedCalls::default();
    let all = KeyRange { end: JobState::Failed.range(database).end, ..JobState::Waiting.range(database) };
    for place in row::places(&mut snapshot, all, usize::MAX).await? {
        match place.open(&mut snapshot, database, logic) {
            Ok(Some(job)) => job.work.exports().for_each(|run| *calls.by_export.entry(run.clone()).or_default() += 1),
            Ok(None) => {}
            Err(Error::KeyMissing(_)) => calls.unreadable += 1,
            Err(error) => return Err(error),
        }
    }
    Ok(calls)
}
