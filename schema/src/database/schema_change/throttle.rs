//! Throttles a schema change or a copy: full speed while it is the only writer, small batches with pauses while clients write.
//!
//! Commits are applied one at a time, so a large batch delays client commits.

use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_storage::runtime::{self, Instant, buggify};

/// The initial batch size, and the size under client load: quick to apply and unlikely to conflict.
const ROWS_MIN: usize = 256;
/// The batch size without client load: large enough to amortize the commit.
const ROWS_MAX: usize = 4_096;
/// The pause after a batch under client load, as a multiple of the batch's duration.
const PAUSE_FACTOR: u32 = 2;
/// Caps the pause, because a slow batch may have been waiting rather than working.
const PAUSE_MAX: Duration = Duration::from_millis(200);
/// Rows per batch when the simulator forces tiny batches: its collections would otherwise fit one batch.
pub(super) const TINY_BATCH_ROWS: usize = 2;
/// How many batches stay tiny then, so that large collections still finish in time.
const TINY_BATCHES: u32 = 16;

/// The throttle of one change on one node.
pub(crate) struct Throttle<'a> {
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
    pub(crate) fn new(node: &'a Node) -> Throttle<'a> {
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

    /// The maximum rows of the next step.
    pub(crate) fn rows(&self) -> usize {
        if buggify("buggify: a schema change goes on row by row") {
            1
        } else if self.tiny_batches_left > 0 {
            self.rows.min(TINY_BATCH_ROWS)
        } else {
            self.rows
        }
    }

    /// Whether clients wrote during the last step.
    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared
    }

    /// Ends a step that wrote `own` log entries. Pauses if the log has other new entries.
    pub(crate) async fn step(&mut self, own: u64) {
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

    /// Halves the batch size after a failure. Returns false if it is one row already.
    pub(super) fn shrink(&mut self) -> bool {
        let shrinks = self.rows > 1;
        self.rows = (self.rows / 2).max(1);
        shrinks
    }
}

/// The applied log index. 0 while the node reopens, so that the next step counts as being under client load.
fn applied(node: &Node) -> u64 {
    node.store().map_or(0, |store| store.position().index)
}
