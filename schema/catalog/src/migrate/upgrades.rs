//! Shows old versions of documents in today's schema, by repeating the backfills that have run since.

use super::DocumentMigrator;
use crate::{ApiError, Catalog, Code};
use std::sync::Arc;
use vivarium_storage::engine::Bytes;
use vivarium_storage::{Cell, CollectionId, IndexId, Version, runtime};

/// A completed backfill.
#[derive(Debug)]
pub struct Upgrade {
    /// The commit that activated `target`.
    pub version: Version,
    /// The catalog before the change.
    pub previous: Catalog,
    /// With its conversions.
    pub target: Catalog,
    /// The collections whose documents it migrated.
    pub collections: Vec<CollectionId>,
}

/// The backfills between the oldest version that an operation reads and today.
#[derive(Debug, Default)]
pub struct Upgrades {
    /// Oldest first.
    pub steps: Vec<Arc<Upgrade>>,
    /// The version below which documents cannot be upgraded, and the error for a read there.
    pub floor: Option<(Version, ApiError)>,
    /// Those of today's indexes that were incomplete at some time since that version.
    pub incomplete_indexes: Vec<IndexId>,
}

impl Upgrades {
    /// Fails if the state at `version` cannot be shown in today's schema.
    pub fn check(&self, version: Version) -> Result<(), ApiError> {
        match &self.floor {
            Some((floor, failure)) if version < *floor => Err(failure.clone()),
            _ => Ok(()),
        }
    }

    /// A document of the snapshot `read_at`, as the later backfills would have left it.
    pub fn apply(&self, collection: CollectionId, mut cell: Cell, read_at: Version) -> Result<Cell, ApiError> {
        self.check(read_at)?;
        for step in self.steps.iter().filter(|step| step.version > read_at && step.collections.contains(&collection)) {
            let Some(collection) = step.target.collection(collection) else { continue };
            runtime::sometimes("an old document is upgraded to today's schema");
            let migrator = DocumentMigrator::lenient(&step.previous, &step.target, runtime::micros(step.version));
            // The reason may quote a hidden value.
            let migrated = migrator.old_document(collection, &cell).map_err(|_| {
                let message =
                    format!("A record of version {read_at} does not fit the current schema: ask for a later version.");
                ApiError::new(Code::InvalidCursor, message)
            })?;
            if let Some(bytes) = migrated {
                cell.value = Bytes::from(bytes.as_slice());
            }
        }
        Ok(cell)
    }
}
