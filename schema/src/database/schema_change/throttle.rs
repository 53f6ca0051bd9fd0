//! How fast a schema change goes: as fast as it can while only it writes, and beside clients in small steps with a rest after each.
//!
//! A commit is applied as a whole, and those of clients wait behind it.

use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_storage::runtime::{self, Instant, buggify};

/// Rows of a step beside clients, and of the first one: few enough to be applied in a moment, and to conflict rarely.
const ROWS_MIN: usize = 256;
/// Rows of a step while only the change writes: enough to pay for its commit.
const ROWS_MAX: usize = 4_096;
/// How long clients have the machine for themselves after a step, measured in its length.
const PAUSE_FACTOR: u32 = 2;
/// The longest rest: a step may have waited for something else than the machine.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// Rows per batch when the simulator forces tiny batches: its collections would otherwise fit one batch.
pub(super) const TINY_BATCH_ROWS: usize = 2;
/// How many batches stay tiny then, so that large collections still finish in time.
const TINY_BATCHES: u32 = 16;

/// The pace of one change on one node.
pub(super) struct Throttle<'a> {
    node: &'a Node,
    rows: usize,
    tiny_batches_left: u32,
    /// Clients wrote during the last step.
    is_shared: bool,
    /// The last entry of the log that was applied before the step.
    applied: u64,
    since: Instant,
}

impl<'a> Throttle<'a> {
    /// Begins with a small step.
    pub(super) fn new(node: &'a Node) -> Throttle<'a> {
        let tiny_batches_left = if buggify("buggify: a backfill starts with tiny batches") { TINY_BATCHES } else { 0 };
        Throttle {
            node,
            rows: ROWS_MIN,
            tiny_batches_left,
            is_shared: false,
            applied: applied(node),
            since: runtime::now(),
        }
    }

    /// How many rows the next step has at most.
    pub(super) fn rows(&self) -> usize {
        if buggify("buggify: a schema change goes on row by row") {
            1
        } else if self.tiny_batches_left > 0 {
            self.rows.min(TINY_BATCH_ROWS)
        } else {
            self.rows
        }
    }

    /// True when clients wrote during the last step.
    pub(super) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// A step ended that wrote so many entries to the log. Rests if there were others.
    pub(super) async fn step(&mut self, own: u64) {
        let applied = applied(self.node);
        self.is_shared = applied > self.applied + own;
        self.applied = applied;
        self.tiny_batches_left = self.tiny_batches_left.saturating_sub(1);
        if self.is_shared {
            self.rows = ROWS_MIN.min(self.rows * 2);
            runtime::sleep((self.since.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        } else {
            self.rows = ROWS_MAX.min(self.rows * 2);
        }
        self.since = runtime::now();
    }

    /// A step failed that a smaller one may not. False when there is none.
    pub(super) fn shrink(&mut self) -> bool {
        let shrinks = self.rows > 1;
        self.rows = (self.rows / 2).max(1);
        shrinks
    }
}

/// The last entry that is applied here. 0 while the node is opened again, so that the next look counts as one beside clients.
fn applied(node: &Node) -> u64 {
    node.store().map_or(0, |store| store.position().index)
}
