//! Finishes schema changes that were interrupted. A node goes on with those that it began, also after a restart; the leader
//! takes over those of a node that cannot be reached.
//!
//! Two nodes may work on one change, but their writes conflict: being wrong about the other one costs time, never correctness.

use crate::database::schema_change::Board;
use crate::database::{Inner, schema_change};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Mutex, MutexGuard};
use vivarium_consensus::{Error as NodeError, Node, Role};
use vivarium_storage::Version;
use vivarium_storage::runtime::{Instant, mutant, now, sleep, sometimes};

/// Between two looks for work: one small read of the node's own store.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long work lies untouched before it is taken over from a node that cannot be reached, or that is this one and does
/// not work on it: a leader hears from every node within a second.
const PATIENCE_WITH_THE_DEAD: Duration = Duration::from_secs(2);
/// As before, from a node that can be reached. It goes on by itself, unless it never gets to serve. An earlier release works for
/// longer without a sign.
const PATIENCE_WITH_THE_LIVING: Duration = Duration::from_secs(600);

/// Changes that this node works on now, and how far it is.
#[derive(Default)]
pub(crate) struct ActiveChanges {
    changes: AtomicUsize,
    /// Held by the one that is made: two at once would conflict with each other.
    turn: Mutex<()>,
    board: Board,
}

/// Held while this node works on a change.
pub(crate) struct Working<'a> {
    active_changes: &'a ActiveChanges,
    _turn: Option<MutexGuard<'a, ()>>,
}

impl ActiveChanges {
    /// Waits until this node works on no other change.
    pub(crate) async fn begin(&self) -> Working<'_> {
        self.changes.fetch_add(1, Ordering::Relaxed);
        let mut working = Working { active_changes: self, _turn: None };
        working._turn = Some(self.turn.lock().await);
        working
    }

    pub(crate) fn board(&self) -> &Board {
        &self.board
    }

    fn is_empty(&self) -> bool {
        self.changes.load(Ordering::Relaxed) == 0
    }
}

impl Working<'_> {
    pub(crate) fn board(&self) -> &Board {
        &self.active_changes.board
    }
}

impl Drop for Working<'_> {
    fn drop(&mut self) {
        if self.active_changes.changes.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.active_changes.board.clear();
        }
    }
}

/// Work that was seen.
struct Seen {
    /// The last commit that worked on it.
    touched: Version,
    since: Instant,
    /// Since when its node cannot be reached, or is this one and does not work on it.
    left_since: Option<Instant>,
}

/// Looks for work for as long as the database lives.
pub(in crate::database) async fn resume_interrupted(database: Weak<Inner>) {
    let mut seen: Option<Seen> = None;
    if mutant("steward-01") {
        return;
    }
    loop {
        sleep(LOOK_EVERY).await;
        let Some(inner) = database.upgrade() else { return };
        match look(&inner, &mut seen).await {
            Ok(()) => {}
            Err(crate::database::Error::Consensus(NodeError::Stopped(_))) => return,
            Err(error) => tracing::debug!(%error, "the work of a schema change does not go on yet"),
        }
    }
}

async fn look(inner: &Arc<Inner>, seen: &mut Option<Seen>) -> Result<(), crate::database::Error> {
    let node = &inner.node;
    let status = node.status();
    let pending = if inner.active_changes.is_empty() { schema_change::pending(node, inner.id).await? } else { None };
    let is_own = |runner| runner == Some(status.node);
    let Some(pending) = pending.filter(|pending| is_own(pending.runner) || status.role == Role::Leader) else {
        *seen = None;
        return Ok(());
    };
    let schema_change::Pending { touched, runner, .. } = pending;
    let now = now();
    let seen = match seen {
        Some(seen) if seen.touched == touched => seen,
        _ => seen.insert(Seen { touched, since: now, left_since: None }),
    };
    seen.left_since = if is_at_it(node, runner)? { None } else { seen.left_since.or(Some(now)) };
    let is_left = seen.left_since.is_some_and(|since| now.duration_since(since) >= PATIENCE_WITH_THE_DEAD);
    if !is_left && now.duration_since(seen.since) < PATIENCE_WITH_THE_LIVING {
        return Ok(());
    }
    tracing::info!(database = %inner.id, runner, "an interrupted schema change goes on here");
    let working = inner.active_changes.begin().await;
    if !is_own(runner) {
        schema_change::take_over(node, inner.id, pending).await?;
    }
    schema_change::resume(node, inner.id, working.board()).await?;
    sometimes("a schema change goes on after its node died");
    Ok(())
}

/// True when the node that began a change can be reached, and so may work on it. It is not this one: that knows.
fn is_at_it(node: &Node, runner: Option<u64>) -> Result<bool, crate::database::Error> {
    let Some(runner) = runner.filter(|runner| *runner != node.status().node) else { return Ok(false) };
    let members = node.members()?;
    Ok(members.iter().any(|member| member.node == runner && member.active == Some(true)))
}
