//! The queue of jobs, schedules and outgoing requests: rows by due time, which the leader works off.
//!
//! Invariant: a call's writes and the deletion of its row are one commit, and a request leaves only after the commit that
//! records its attempt. Every commit reads the row that it changes, so any of this may run twice, or on a former leader.

mod admin;
mod attempt;
mod control;
mod delivery;
mod lane;
mod row;

use super::request::execution::Execution;
use super::{Database, Inner};
use crate::catalog::Logic;
use lane::{Lane, POLL_INTERVAL};
use row::{Job, Place};
use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node, Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, Task, mutant, sometimes};
use vivarium_storage::{DatabaseId, KeyRange, Space};

pub use admin::{JobInfo, JobKind, JobStatus};
pub(super) use control::Control;
pub use control::Pause;
pub(super) use delivery::Outbox;
pub use delivery::{DELIVERY_TIMEOUT, Delivery, Reply};
pub use row::JobState;
pub(super) use row::Work;

/// How often it looks for requests that have no lane.
const STRAY_INTERVAL: Duration = Duration::from_secs(2);

/// Works off a database's queue until the database is closed. Each destination has a lane of its own, so that one that
/// hangs holds up no other.
pub(super) async fn run(database: Weak<Inner>) {
    let endpoints = loop {
        runtime::sleep(POLL_INTERVAL).await;
        let Some(database) = database.upgrade().map(|inner| Database { inner }) else { return };
        if let Some(endpoints) = database.endpoints().filter(|_| Control::exists(&database)) {
            break endpoints;
        }
    };
    let mut lanes = BTreeMap::<String, Task>::new();
    let mut names = Vec::from_iter([String::new()].into_iter().chain(endpoints.destinations.iter().cloned()));
    loop {
        for name in names {
            lanes.insert(name.clone(), runtime::spawn("job lane", Lane::new(name).run(database.clone())));
        }
        runtime::sleep(STRAY_INTERVAL).await;
        let Some(database) = database.upgrade().map(|inner| Database { inner }) else { return };
        names = match stray_lanes(&database, &lanes).await {
            Err(Error::Stopped(_)) => return,
            found => found.unwrap_or_default(),
        };
    }
}

/// Destinations with requests that this node's configuration lacks. In a lane they fail with that reason.
async fn stray_lanes(database: &Database, known: &BTreeMap<String, Task>) -> Result<Vec<String>> {
    let mut snapshot = crate::commit::begin(database.node(), Consistency::Stale, database.default_deadline()).await?;
    snapshot.read_only();
    let mut strays = Vec::new();
    for gap in row::between_lanes(database.id(), &Vec::from_iter(known.keys())) {
        strays.extend(row::places(&mut snapshot, gap, 1).await?.into_iter().map(|place| place.lane));
    }
    Ok(strays)
}

/// Adds a job to a function's transaction.
pub(super) fn add(execution: &Execution<'_>, transaction: &mut Transaction, due_micros: i64, work: Work) {
    let (database, id) = (execution.database, execution.runtime.document_id());
    if let (Work::Delivery { request, .. }, true) = (&work, mutant("request-leaves-before-commit")) {
        drop(database.hand_over(id, request.clone(), false));
    }
    sometimes("a function adds a job");
    Job::new(work, execution.now_micros, due_micros).put_waiting(transaction, database.id(), id, due_micros);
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
        let place = Place::waiting("", ended.next_after(now), row::schedule_id(ended));
        transaction.delete(Space::Meta, place.key(database));
    }
    for started in target.schedules.iter().filter(|each| !previous.schedules.contains(each)) {
        row::put_next_run(transaction, database, started, now, None);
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

/// How many jobs and requests name each export. Those that were given up count, since they can be retried.
pub(super) async fn queued_calls(node: &Node, database: DatabaseId) -> Result<BTreeMap<String, usize>> {
    let deadline = runtime::now() + Duration::from_secs(30);
    let mut snapshot = crate::commit::begin(node, Consistency::Strong, deadline).await?;
    snapshot.read_only();
    let mut calls = BTreeMap::new();
    let all = KeyRange { end: JobState::Failed.range(database).end, ..JobState::Waiting.range(database) };
    for place in row::places(&mut snapshot, all, usize::MAX).await? {
        if let Some(Work::Call { run, .. } | Work::Delivery { then: Some(run), .. }) =
            place.read(&mut snapshot, database)?.map(|job| job.work)
        {
            *calls.entry(run).or_default() += 1;
        }
    }
    Ok(calls)
}
