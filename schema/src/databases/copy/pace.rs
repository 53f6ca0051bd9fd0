//! The size of a copy's commits and the pauses between them, during one turn.

use crate::database::schema_change::Throttle;
use std::time::Duration;
use vivarium_consensus::Node;
use vivarium_storage::runtime::{self, Instant};

/// What a row of the throttle stands for: a commit has up to 512 KiB.
const ROW_BYTES: usize = 128;
/// The same while clients write: 16 KiB, since their commits wait for those of the copy.
const SHARED_ROW_BYTES: usize = 64;
/// The first read of a range. Its rows may be large, so each further read at most doubles.
pub(super) const FIRST_ROWS: usize = 8;

pub(super) struct Pace<'a> {
    throttle: Throttle<'a>,
    until: Instant,
}

/// The most that one commit takes. Its first row may be larger.
#[derive(Clone, Copy)]
pub(super) struct BatchSize {
    pub rows: usize,
    pub bytes: usize,
}

impl<'a> Pace<'a> {
    pub fn new(node: &'a Node, turn: Duration) -> Pace<'a> {
        Pace { throttle: Throttle::new(node), until: runtime::now() + turn }
    }

    pub fn batch_size(&self) -> BatchSize {
        let rows = self.throttle.rows();
        BatchSize { rows, bytes: rows * if self.throttle.is_shared() { SHARED_ROW_BYTES } else { ROW_BYTES } }
    }

    /// Pauses after a commit, if clients write too.
    pub async fn after_commit(&mut self) {
        self.throttle.step(1).await;
    }

    pub fn is_over(&self) -> bool {
        runtime::now() >= self.until
    }
}
