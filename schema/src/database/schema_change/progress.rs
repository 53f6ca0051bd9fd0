//! Progress reporting for the schema change that runs on this node.

use crate::database::Size;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The current phase for a collection's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaChangeStep {
    /// Validating records.
    Check,
    /// Migrating and indexing records.
    Fill,
}

/// The progress of a schema change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The type name of the current collection.
    pub collection: String,
    /// The current step.
    pub step: SchemaChangeStep,
    /// Records that are done.
    pub records: u64,
    /// The collection's size at the start of the step.
    pub of: Size,
}

/// Shared progress: written by the running change, read by the control plane. The last write wins.
#[derive(Debug, Default)]
pub struct ProgressReport(Mutex<Option<Progress>>);

impl ProgressReport {
    /// The latest progress.
    pub fn read(&self) -> Option<Progress> {
        self.lock().clone()
    }

    /// Marks that no change is running.
    pub fn clear(&self) {
        *self.lock() = None;
    }

    /// Starts a step, with `records` already done if it is resumed.
    pub(super) fn begin(&self, collection: &str, step: SchemaChangeStep, records: u64, of: Size) {
        *self.lock() = Some(Progress { collection: collection.to_owned(), step, records, of });
    }

    pub(super) fn add(&self, records: u64) {
        if let Some(progress) = self.lock().as_mut() {
            progress.records += records;
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Progress>> {
        // The counters stay usable after a writer's panic.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
