//! A node's codes of the vectors of one catalog. A field's codes are read in the background after its first use.
//!
//! Invariant: a generation knows every record that is stored at its version, hidden and expired ones too, unless it lies
//! in a part that the generation marks as not cached.

use super::View;
use super::vector_generation::Generation;
use super::vector_refresh::Refresh;
use crate::catalog::Catalog;
use crate::memory::{Limit, MemoryBudget};
use crate::{TransactionError, commit};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node};
use vivarium_storage::runtime::{self, Instant, Task, mutant};
use vivarium_storage::{CollectionId, DatabaseId, FieldId, Version};

/// The pause after a failure or a lack of memory, which the next attempt would likely meet again.
const RETRY: Duration = Duration::from_secs(60);
/// Codes that no query has used for between one and two such periods are dropped.
const IDLE: Duration = Duration::from_secs(600);

/// A collection, and the path from its records through embedded values.
type FieldPath = (CollectionId, Vec<FieldId>);

pub(crate) struct VectorCache {
    catalog: Arc<Catalog>,
    /// The commit that wrote the catalog.
    catalog_version: Version,
    memory: MemoryBudget,
    fields: Mutex<BTreeMap<FieldPath, Arc<CachedField>>>,
}

pub(super) struct CachedField {
    catalog: Arc<Catalog>,
    catalog_version: Version,
    collection: CollectionId,
    path: Vec<FieldId>,
    memory: MemoryBudget,
    state: Mutex<State>,
    _idle_timer: Task,
}

struct State {
    /// The newest, and before it the previous one, for readers that began before the newest was read.
    generations: Vec<Arc<Generation>>,
    is_refreshing: bool,
    is_used: bool,
    /// The end of the last refresh, if that failed or lacked memory.
    fell_short_at: Option<Instant>,
}

impl VectorCache {
    /// The share of a node's budget for the caches of all its databases. They leave at least half to its other users.
    pub(crate) fn budget(node: &MemoryBudget, bytes_max: usize) -> MemoryBudget {
        let name = "the vector cache (limits.vector_cache_bytes_max)";
        node.share(Limit { name, bytes_max: bytes_max.min(node.bytes_max() / 2) })
    }

    /// `None` if the budget allows no cache.
    pub(crate) fn new(catalog: Arc<Catalog>, catalog_version: Version, memory: &MemoryBudget) -> Option<VectorCache> {
        let cache = VectorCache { catalog, catalog_version, memory: memory.clone(), fields: Mutex::default() };
        (memory.bytes_max() > 0).then_some(cache)
    }

    /// Whether a search has asked for the field.
    pub(super) fn has(&self, collection: CollectionId, path: &[FieldId]) -> bool {
        self.fields.lock().unwrap_or_else(PoisonError::into_inner).contains_key(&(collection, path.to_vec()))
    }

    pub(super) fn field(&self, collection: CollectionId, path: &[FieldId]) -> Arc<CachedField> {
        let create = || {
            let state = State { generations: Vec::new(), is_refreshing: false, is_used: true, fell_short_at: None };
            Arc::new_cyclic(|field| CachedField {
                catalog: self.catalog.clone(),
                catalog_version: self.catalog_version,
                collection,
                path: path.to_vec(),
                memory: self.memory.clone(),
                state: Mutex::new(state),
                _idle_timer: runtime::spawn("idle vector cache", drop_when_idle(field.clone())),
            })
        };
        let mut fields = self.fields.lock().unwrap_or_else(PoisonError::into_inner);
        fields.entry((collection, path.to_vec())).or_insert_with(create).clone()
    }
}

impl CachedField {
    /// The newest generation that is no newer than a reader.
    pub(super) fn generation(&self, reader: Version) -> Option<Arc<Generation>> {
        let mut state = self.state();
        state.is_used = true;
        let fits = |it: &&Arc<Generation>| it.version <= reader || mutant("vector-cache-is-newer-than-the-reader");
        state.generations.iter().rev().find(fits).cloned()
    }

    /// Whether it lacked memory so long ago that it should try again.
    pub(super) fn may_grow(&self) -> bool {
        self.state().fell_short_at.is_some_and(|at| runtime::now() >= at + RETRY)
    }

    /// Starts to read the next generation after `seen`, or the first. Does nothing if another reader was quicker.
    pub(super) fn refresh(self: Arc<Self>, node: &Node, database: DatabaseId, seen: Option<Version>) {
        let mut state = self.state();
        let (base, node) = (state.generations.last().cloned(), node.clone());
        let is_paused = base.is_none() && state.fell_short_at.is_some_and(|at| runtime::now() < at + RETRY);
        if state.is_refreshing || is_paused || base.as_ref().map(|base| base.version) != seen {
            return;
        }
        if state.fell_short_at.is_some() {
            // The segments that only the previous generation has make room.
            state.generations = Vec::from_iter(base.clone());
        }
        state.is_refreshing = true;
        drop(state);
        let work = Box::pin(async move {
            let next = self.read(&node, database, base).await;
            self.publish(next.unwrap_or_else(|error| {
                tracing::debug!(database = database.0, ?error, "the vector cache could not be read");
                None
            }));
        });
        runtime::spawn("vector cache", runtime::offload(Duration::ZERO, work)).detach();
    }

    /// The codes at the node's version. `None` if the budget has no room at all, or the catalog has changed.
    async fn read(
        &self,
        node: &Node,
        database: DatabaseId,
        base: Option<Arc<Generation>>,
    ) -> Result<Option<Generation>, TransactionError> {
        let mut transaction = commit::begin(node, Consistency::Stale, runtime::now() + RETRY).await?;
        transaction.read_only();
        if transaction.catalog_version(database) != self.catalog_version {
            return Ok(None);
        }
        let mut view = View::new(node, database, &self.catalog, &mut transaction).including_expired();
        let refresh = Refresh { collection: self.collection, path: &self.path, memory: &self.memory };
        if let Some(base) = base {
            if let Some(changed) = view.changed_since(self.collection, base.version, false).await {
                return refresh.patch(&mut view, &base, &changed).await;
            }
            self.state().generations.clear();
        }
        refresh.fill(&mut view).await
    }

    /// Ends a refresh. A failure frees the field's memory.
    fn publish(&self, next: Option<Generation>) {
        let mut state = self.state();
        let is_short = next.as_ref().is_none_or(Generation::is_short);
        if let Some(next) = next.as_ref().filter(|_| is_short && state.fell_short_at.is_none()) {
            let collection = self.catalog.collection(self.collection).expect("a cache is of its own catalog");
            let field = format!("{}.{}", collection.name, collection.path_names(&self.catalog, &self.path).join("."));
            let (cached, bytes_max) = (next.records(), self.memory.bytes_max());
            tracing::warn!(field, cached, bytes_max, "vectors do not fit their cache, so searches read more records");
        }
        (state.is_refreshing, state.fell_short_at) = (false, is_short.then(runtime::now));
        match next {
            Some(next) => state.generations = state.generations.pop().into_iter().chain([Arc::new(next)]).collect(),
            None => state.generations.clear(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn drop_when_idle(field: Weak<CachedField>) {
    loop {
        runtime::sleep(IDLE).await;
        let Some(field) = field.upgrade() else { return };
        let mut state = field.state();
        if !std::mem::take(&mut state.is_used) && !state.is_refreshing {
            state.generations.clear();
        }
    }
}
