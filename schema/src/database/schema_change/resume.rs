//! Finishes schema changes that were interrupted. A node goes on with those that it began, also after a restart; the leader
//! takes over those of a node that cannot be reached.
//!
//! Two nodes may work on one change, but their writes conflict: being wrong about the other one costs time, never correctness.

use super::progress::Board;
use super::{backfill, catalog_store, runner};
use crate::catalog::{Catalog, PendingCatalog};
use crate::database::{Error, Inner};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use vivarium_consensus::{CommitOptions, Consistency, Error as NodeError, Node, Role};
use vivarium_storage::runtime::{Instant, mutant, now, sleep, sometimes};
use vivarium_storage::{DatabaseId, Version};

/// Between two looks for work: one small read of the node's own store.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long work lies untouched before it is taken over from a node that cannot be reached, or that is this one and does
/// not work on it: a leader hears from every node within a second.
const ABANDONED_TIMEOUT: Duration = Duration::from_secs(2);
/// As before, from a node that can be reached. It goes on by itself, unless it never gets to serve. An earlier release works for
/// longer without a sign.
const STALLED_TIMEOUT: Duration = Duration::from_secs(600);

/// Changes that this node works on now, and how far it is.
#[derive(Default)]
pub(crate) struct ActiveChanges {
    changes: AtomicUsize,
    /// Held by the one that is made: two at once would conflict with each other.
    lock: Mutex<()>,
    report: Board,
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

    pub(crate) fn report(&self) -> &Board {
        &self.report
    }

    fn is_empty(&self) -> bool {
        self.changes.load(Ordering::Relaxed) == 0
    }
}

impl ChangeGuard<'_> {
    pub(crate) fn report(&self) -> &Board {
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

/// Work that was seen.
struct Observation {
    /// The last commit that worked on it.
    touched: Version,
    since: Instant,
    /// Since when its node cannot be reached, or is this one and does not work on it.
    abandoned_since: Option<Instant>,
}

/// Looks for work for as long as the database lives.
pub(in crate::database) async fn resume_interrupted(database: Weak<Inner>) {
    let mut seen: Option<Observation> = None;
    if mutant("steward-01") {
        return;
    }
    loop {
        sleep(POLL_INTERVAL).await;
        let Some(inner) = database.upgrade() else { return };
        match poll(&inner, &mut seen).await {
            Ok(()) => {}
            Err(Error::Consensus(NodeError::Stopped(_))) => return,
            Err(error) => tracing::debug!(%error, "the work of a schema change does not go on yet"),
        }
    }
}

async fn poll(inner: &Arc<Inner>, seen: &mut Option<Observation>) -> Result<(), Error> {
    let node = &inner.node;
    let status = node.status();
    let pending = if inner.active_changes.is_empty() { read_pending(node, inner.id).await? } else { None };
    let is_own = |runner| runner == Some(status.node);
    let Some(pending) = pending.filter(|pending| is_own(pending.runner) || status.role == Role::Leader) else {
        *seen = None;
        return Ok(());
    };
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
    tracing::info!(database = %inner.id, runner, "an interrupted schema change goes on here");
    let guard = inner.active_changes.begin().await;
    if !is_own(runner) {
        take_over(node, inner.id, pending).await?;
    }
    runner::resume(node, inner.id, guard.report()).await?;
    sometimes("a schema change goes on after its node died");
    Ok(())
}

/// True when the node that began a change can be reached, and so may work on it. It is not this one: that knows.
fn is_runner_reachable(node: &Node, runner: Option<u64>) -> Result<bool, Error> {
    let Some(runner) = runner.filter(|runner| *runner != node.status().node) else { return Ok(false) };
    let members = node.members()?;
    Ok(members.iter().any(|member| member.node == runner && member.active == Some(true)))
}

/// What a change still has to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingStatus {
    /// The commit that wrote it down.
    work: Version,
    /// The last commit that worked on it.
    touched: Version,
    /// The node that began the change.
    runner: Option<u64>,
}

/// What a change still has to do, as far as this node has applied the log.
async fn read_pending(node: &Node, database: DatabaseId) -> Result<Option<PendingStatus>, Error> {
    let mut transaction = node.begin(Consistency::Stale, backfill::deadline()).await?;
    transaction.read_only();
    let Some((work, version)) = catalog_store::pending(&mut transaction, database).await? else { return Ok(None) };
    let resume_point = catalog_store::resume_point(&mut transaction, database, version).await?;
    let touched = resume_point.map_or(version, |(_, touched)| touched);
    Ok(Some(PendingStatus { work: version, touched, runner: work.runner }))
}

/// Lets writes be followed from now on by what they become, where an earlier release began a change and that is not finished: it
/// served the next schema meanwhile, without what was not true yet.
///
/// # Errors
/// Those of the node.
pub(in crate::database) async fn adopt(node: &Node, database: DatabaseId) -> Result<(), Error> {
    let deadline = backfill::deadline();
    loop {
        let mut transaction = node.begin(Consistency::Strong, deadline).await?;
        let work = catalog_store::pending(&mut transaction, database).await?;
        let Some(build) = work.and_then(|(work, _)| work.build).filter(|build| !build.dual_writes) else {
            return Ok(());
        };
        let served = catalog_store::catalog(&mut transaction, database).await?.unwrap_or_default();
        if served.becoming.is_some() {
            return Ok(());
        }
        let becoming = PendingCatalog { target: build.target, lossy: build.lossy };
        catalog_store::put_catalog(
            &mut transaction,
            database,
            &Catalog { becoming: Some(Box::new(becoming)), ..served },
        );
        match transaction.commit(CommitOptions::default(), deadline).await {
            // Another node was faster, or this one was and does not know it.
            Err(NodeError::Conflict | NodeError::UnknownOutcome) => {}
            committed => return Ok(committed.map(|_| ())?),
        }
    }
}

/// Writes down that this node works on a change from now on, at the place where it is. Not if that went on meanwhile: then its node
/// lives.
async fn take_over(node: &Node, database: DatabaseId, pending: PendingStatus) -> Result<(), Error> {
    let deadline = backfill::deadline();
    let mut transaction = node.begin(Consistency::Strong, deadline).await?;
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
    transaction.commit(CommitOptions::default(), deadline).await?;
    Ok(())
}
