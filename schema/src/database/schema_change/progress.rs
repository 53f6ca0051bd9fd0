//! The progress of a schema change: exact on the node that runs it, and from its resume point on the others.

use super::catalog_store::{self, Build, ResumePoint};
use super::{Error, backfill};
use crate::catalog::{Collection, Conversion};
use crate::commit;
use crate::database::state::size;
use crate::database::{Database, Size};
use std::sync::{Mutex, MutexGuard, PoisonError};
use vivarium_consensus::Consistency;
use vivarium_storage::runtime::BoxFuture;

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

/// A schema change that has not ended, as any node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunningChange {
    /// The node that runs it, or ran it last. Early releases did not record it.
    pub runner: Option<u64>,
    /// How far it has come.
    pub progress: Progress,
}

impl Database {
    /// The change that reads or writes records, on this node or another. Until it has validated them and is stored, only
    /// its own node knows of it.
    ///
    /// # Errors
    /// Node errors.
    pub fn running_schema_change(&self) -> BoxFuture<'_, Result<Option<RunningChange>, Error>> {
        Box::pin(async move {
            if let Some(progress) = self.schema_progress() {
                return Ok(Some(RunningChange { runner: Some(self.node().status().node), progress }));
            }
            let mut snapshot = commit::begin(self.node(), Consistency::Stale, backfill::deadline()).await?;
            snapshot.read_only();
            let Some((pending, version)) = catalog_store::pending(&mut snapshot, self.id()).await? else {
                return Ok(None);
            };
            let point = catalog_store::resume_point(&mut snapshot, self.id(), version).await?;
            drop(snapshot);
            let point = point.map(|(point, _)| point).unwrap_or_default();
            let Some((collection, records)) = pending.build.as_ref().and_then(|build| reached(build, &point)) else {
                return Ok(None);
            };
            let of = size::records(self.node(), self.id(), collection.id).await?;
            let progress = Progress { collection: collection.name.clone(), step: SchemaChangeStep::Fill, records, of };
            Ok(Some(RunningChange { runner: pending.runner, progress }))
        })
    }
}

/// The collection that a backfill is at, and how many of its records are done. Links come after all records.
fn reached<'b>(build: &'b Build, point: &ResumePoint) -> Option<(&'b Collection, u64)> {
    let is_read = |collection: &Collection| {
        build.to_migrate.contains(&collection.id) || collection.indexes.iter().any(|index| !index.ready)
    };
    let mut ahead = build.target.collections.iter().zip(0u32..).filter(|(_, task)| *task >= point.task);
    if let Some((collection, task)) = ahead.find(|(collection, _)| is_read(collection)) {
        return Some((collection, if task == point.task { point.rows } else { 0 }));
    }
    build.target.conversions.iter().find_map(|conversion| match conversion {
        Conversion::Links { near, .. } => Some((build.target.collection(*near)?, 0)),
        _ => None,
    })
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
