//! Actual rows and times for `EXPLAIN ANALYZE`. Plan nodes are identified by their address during execution.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use vivarium_storage::runtime::{self, Instant};

/// Rows and times of one execution.
#[derive(Debug, Default)]
pub(crate) struct Analysis {
    nodes: Mutex<BTreeMap<usize, ActualStats>>,
}

/// The measurements of one node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ActualStats {
    /// Entries or records that it produced, before any residual filter.
    pub(crate) rows: u64,
    /// Includes its children, as `batches` does.
    pub(crate) micros: u64,
    /// Batches that were read, whatever their width.
    pub(crate) batches: u64,
}

/// The time and the batch count at the start of a step.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StepStart {
    pub(crate) at: Instant,
    pub(crate) batches: u64,
}

impl Analysis {
    /// Adds to the measurements of a plan node or an access path.
    pub(crate) fn add<T>(&self, node: &T, rows: usize, began: Option<StepStart>, batches: u64) {
        let mut nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        let actual = nodes.entry(std::ptr::from_ref(node).addr()).or_default();
        actual.rows += rows as u64;
        let Some(began) = began else { return };
        actual.micros += u64::try_from((runtime::now() - began.at).as_micros()).unwrap_or(u64::MAX);
        actual.batches += batches - began.batches;
    }

    /// A node's measurements; `None` if it read nothing.
    pub(crate) fn of<T>(&self, node: &T) -> Option<ActualStats> {
        let nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        nodes.get(&std::ptr::from_ref(node).addr()).copied()
    }

    /// Discards the measurements of an earlier attempt.
    pub(crate) fn clear(&self) {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}
