//! What a compiled schema keeps about its predecessors. `past` fills it.

use super::compiled_schema::CompiledSchema;
use crate::migrate::Upgrade;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::OnceCell;
use vivarium_consensus::Error;
use vivarium_storage::{CollectionId, IndexId, Version};

/// Compiled schemas of each kind that are kept besides today's. Compiling one takes tens of milliseconds.
const COMPILED_MAX: usize = 4;

/// Cached data derived from the predecessors of one catalog.
#[derive(Default)]
pub(in crate::database) struct PastSchemas {
    pub(in crate::database) timeline: OnceCell<Timeline>,
    /// Earlier catalogs, by the commit that wrote them.
    pub(in crate::database) archived: RecentSchemas<Version>,
    /// Today's catalog, by the indexes that it does not read.
    pub(in crate::database) without_indexes: RecentSchemas<Vec<IndexId>>,
}

#[derive(Default)]
pub(in crate::database) struct RecentSchemas<K>(Mutex<VecDeque<(K, Arc<CompiledSchema>)>>);

impl PastSchemas {
    pub(in crate::database) fn count(&self) -> usize {
        self.archived.count() + self.without_indexes.count()
    }
}

impl<K: PartialEq> RecentSchemas<K> {
    fn count(&self) -> usize {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    pub(in crate::database) fn get_or_compile(
        &self,
        key: K,
        compile: impl FnOnce(&K) -> Result<CompiledSchema, Error>,
    ) -> Result<Arc<CompiledSchema>, Error> {
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, schema)) = lock().iter().find(|(known, _)| *known == key) {
            return Ok(schema.clone());
        }
        let schema = Arc::new(compile(&key)?);
        let mut recent = lock();
        recent.retain(|(known, _)| *known != key);
        recent.push_front((key, schema.clone()));
        recent.truncate(COMPILED_MAX);
        Ok(schema)
    }
}

/// What the schema changes up to this catalog did to stored data.
#[derive(Default)]
pub(in crate::database) struct Timeline {
    /// The catalogs before this version are unknown, if their records can still be read.
    pub(in crate::database) gap_until: Option<Version>,
    /// Oldest first.
    pub(in crate::database) backfills: Vec<Arc<Upgrade>>,
    /// Those of today's indexes that are younger than their collections, and since when each is complete.
    pub(in crate::database) complete_since: BTreeMap<IndexId, Version>,
    /// Today's relation fields that were converted from another form, newest first. Links cannot be upgraded on read.
    pub(in crate::database) converted_relations: Vec<(Version, String)>,
    /// For each of today's collections, the last version from which it was neither dropped nor another collection.
    pub(in crate::database) replaced_at: BTreeMap<CollectionId, Version>,
}
