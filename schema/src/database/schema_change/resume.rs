//! Resumes interrupted schema changes. A node resumes its own, even after a restart; the leader takes over those of an
//! unreachable node.
//!
//! Two nodes may run the same change, but their writes conflict: a wrong takeover costs time, never correctness.

use super::progress::ProgressReport;
use super::{backfill, catalog_store, runner};
use crate::catalog::{Catalog, PendingCatalog};
use crate::commit::{InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::database::{Database, Error, Inner};
use crate::{ApiError, Code, TransactionError, commit};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use vivarium_consensus::{Consistency, DiskSpace, Node, Role};
use vivarium_storage::runtime::{BoxFuture, Instant, mutant, now, sometimes, spawn};
use vivarium_storage::{DatabaseId, Version};

/// Each poll is one small local read. There is none while no change is pending.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long a change may be idle when its runner is unreachable, or is this node and not running it. A leader hears
/// from every live node within a second.
const ABANDONED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a change may be idle when its runner is reachable. That node resumes it itself unless it never starts
/// serving, and earlier releases record no progress while they work.
const STALLED_TIMEOUT: Duration = Duration::from_secs(600);

/// The changes running or queued on this node, and their progress.
#[derive(Default)]
pub(crate) struct ActiveChanges {
    changes: AtomicUsize,
    /// Serializes changes, which would otherwise conflict.
    lock: Mutex<()>,
    report: ProgressReport,
}

/// Held while this node works on a change.
pub(crate) struct ChangeGuard<'a> {
    active_changes: &'a ActiveChanges,
    _lock: Option<MutexGuard<'a, ()>>,
}

impl ActiveChanges {
    /// Waits until this node works on no other change.
    pub(crate) async fn begin(&self) -> ChangeGuard<'_> {
        self.changes.fetch_add(1, Ordering::Relaxed);
        let mut guard = ChangeGuard { active_changes: self, _lock: None };
        guard._lock = Some(self.lock.lock().await);
        guard
    }

    pub(crate) fn report(&self) -> &ProgressReport {
        &self.report
    }

    fn is_empty(&self) -> bool {
        self.changes.load(Ordering::Relaxed) == 0
    }
}

impl ChangeGuard<'_> {
    pub(crate) fn report(&self) -> &ProgressReport {
        &self.active_changes.report
    }
}

impl Drop for ChangeGuard<'_> {
    fn drop(&mut self) {
        if self.active_changes.changes.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.active_changes.report.clear();
        }
    }
}

/// The state of a pending change as of earlier polls.
struct Observation {
    /// The last commit that worked on it.
    touched: Version,
    since: Instant,
    /// Since when its runner has been unreachable, or has been this node without running it.
    abandoned_since: Option<Instant>,
}

/// Watches the pending change of a database, and resumes it if it is interrupted.
#[derive(Default)]
pub(in crate::database) struct Resumption {
    seen: Option<Observation>,
}

impl BackgroundTask for Resumption {
    fn schedule(&self) -> Schedule {
        Schedule::on_every_node(TaskKind::SchemaChange, POLL_INTERVAL)
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            let mut snapshot = commit::begin(database.node(), Consistency::Stale, backfill::deadline()).await?;
            let pending = catalog_store::pending(&mut snapshot, database.id()).await?;
            let Some((work, version)) = pending.filter(|_| !mutant("orphaned-schema-change-not-resumed")) else {
                self.seen = None;
                let since = snapshot.version();
                return Ok(Next::idle(snapshot.into_reads(), since, POLL_INTERVAL));
            };
            let resume_point = catalog_store::resume_point(&mut snapshot, database.id(), version).await?;
            drop(snapshot);
            // Deletes need room too.
            let is_blocked = work.build.is_none() && runner::full_disk(database.node(), DiskSpace::Exhausted).is_some();
            if is_blocked || !database.inner.active_changes.is_empty() {
                self.seen = None;
                return Ok(Next::After(POLL_INTERVAL));
            }
            let touched = resume_point.map_or(version, |(_, touched)| touched);
            let pending = PendingStatus { work: version, touched, runner: work.runner };
            match resume_if_abandoned(&database.inner, pending, &mut self.seen).await {
                Ok(()) => Ok(Next::After(POLL_INTERVAL)),
                Err(Error::Consensus(error)) => Err(error.into()),
                Err(error) => Err(ApiError::new(Code::InternalServerError, error.to_string()).into()),
            }
        })
    }
}

/// Deletes the rows that a committed transaction has dropped. [`Resumption`] takes over if this fails, or
/// if this node is at work on a change.
pub(crate) fn delete_dropped_later(Database { inner }: Database) {
    if !inner.active_changes.is_empty() {
        return;
    }
    let delete = async move {
        let guard = inner.active_changes.begin().await;
        if let Err(error) = runner::resume(&inner.node, inner.id, guard.report()).await {
            tracing::debug!(%error, "dropped rows cannot be deleted yet");
        }
    };
    spawn("schema change", delete).detach();
}

async fn resume_if_abandoned(
    inner: &Inner,
    pending: PendingStatus,
    seen: &mut Option<Observation>,
) -> Result<(), Error> {
    let node = &inner.node;
    let status = node.status();
    let is_own = |runner| runner == Some(status.node);
    if !is_own(pending.runner) && status.role != Role::Leader {
        *seen = None;
        return Ok(());
    }
    let PendingStatus { touched, runner, .. } = pending;
    let now = now();
    let seen = match seen {
        Some(seen) if seen.touched == touched => seen,
        _ => seen.insert(Observation { touched, since: now, abandoned_since: None }),
    };
    seen.abandoned_since = if is_runner_reachable(node, runner)? { None } else { seen.abandoned_since.or(Some(now)) };
    let is_abandoned = seen.abandoned_since.is_some_and(|since| now.duration_since(since) >= ABANDONED_TIMEOUT);
    if !is_abandoned && now.duration_since(seen.since) < STALLED_TIMEOUT {
        return Ok(());
    }
    tracing::info!(database = %inner.id, runner, "resuming an interrupted schema change");
    let guard = inner.active_changes.begin().await;
    if !is_own(runner) {
        take_over(node, inner.id, pending).await?;
    }
    runner::resume(node, inner.id, guard.report()).await?;
    sometimes("a schema change goes on after its node died");
    Ok(())
}

/// Whether the runner is another node that is reachable, and so may still be working.
fn is_runner_reachable(node: &Node, runner: Option<u64>) -> Result<bool, Error> {
    let Some(runner) = runner.filter(|runner| *runner != node.status().node) else { return Ok(false) };
    let members = node.members()?;
    Ok(members.iter().any(|member| member.node == runner && member.active == Some(true)))
}

/// The state of a pending change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingStatus {
    /// The commit that stored it.
    work: Version,
    /// The last commit that worked on it.
    touched: Version,
    /// The node that began the change.
    runner: Option<u64>,
}

/// Turns on dual writes for a pending change of the legacy protocol, which serves the target with its unfinished parts
/// hidden.
///
/// # Errors
/// Node errors.
pub(in crate::database) async fn adopt(node: &Node, database: DatabaseId) -> Result<(), Error> {
    let options = TransactOptions::until(backfill::deadline()).on_unknown_outcome(OnUnknownOutcome::Retry);
    let adopted = transact_internal(node, options, |InternalAttempt { transaction, .. }| {
        Box::pin(async move {
            let work = catalog_store::pending(transaction, database).await?;
            let Some(build) = work.and_then(|(work, _)| work.build).filter(|build| !build.dual_writes) else {
                return Ok(());
            };
            let served = catalog_store::catalog(transaction, database).await?.unwrap_or_default();
            if served.pending.is_some() {
                return Ok(());
            }
            let pending = PendingCatalog { target: build.target, lossy: build.lossy, closed: Vec::new() };
            let pending = Some(Box::new(pending));
            catalog_store::put_catalog(transaction, database, &Catalog { pending, ..served }).await
        })
    });
    Ok(adopted.await?)
}

/// Makes this node the runner, keeping the resume point. Conflicts if the old runner commits a batch concurrently.
async fn take_over(node: &Node, database: DatabaseId, pending: PendingStatus) -> Result<(), Error> {
    let deadline = backfill::deadline();
    let mut transaction = commit::begin(node, Consistency::Strong, deadline).await?;
    let found = catalog_store::pending(&mut transaction, database).await?.filter(|(_, found)| *found == pending.work);
    let Some((work, version)) = found else { return Ok(()) };
    let resume_point = catalog_store::resume_point(&mut transaction, database, version).await?;
    catalog_store::put_pending(
        &mut transaction,
        database,
        &catalog_store::PendingChange { runner: Some(node.status().node), ..work },
    );
    if let Some((resume_point, _)) = resume_point {
        catalog_store::put_resume_point(&mut transaction, database, &resume_point);
    }
    commit::commit_internal(transaction, deadline).await?;
    Ok(())
}
