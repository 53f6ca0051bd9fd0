//! A node's codes of the vectors of one catalog. A field's codes are read in the background after its first use.
//!
//! Invariant: a generation has an entry for every record that is stored at its version, hidden and expired ones too.

use super::{Record, ScanSource, View};
use crate::catalog::Catalog;
use crate::field_path::value_at;
use crate::memory::{Limit, MemoryBudget, Reservation};
use crate::search::code::Code;
use crate::{TransactionError, commit};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node};
use vivarium_storage::runtime::{self, Instant, mutant};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, FieldId, ValueRef, Version};

/// The records that are rounded between two yields.
const BATCH: usize = 256;
/// The pause after a failure, such as a full budget, which the next attempt would likely meet again.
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
    state: Mutex<State>,
}

struct State {
    /// The newest, and before it the previous one, for readers that began before the newest was read.
    generations: Vec<Generation>,
    memory: Reservation,
    is_refreshing: bool,
    is_used: bool,
    failed_at: Option<Instant>,
}

/// The codes at one version. Generations share the codes that they have in common.
#[derive(Clone)]
pub(super) struct Generation {
    pub(super) version: Version,
    /// Ascending by id.
    pub(super) entries: Arc<Vec<Entry>>,
}

/// Without a code if the vector is null.
pub(super) type Entry = (DocumentId, Option<Code>);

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

    pub(super) fn field(&self, collection: CollectionId, path: &[FieldId]) -> Arc<CachedField> {
        let create = || {
            let (generations, memory) = (Vec::new(), self.memory.reserve());
            let state = Mutex::new(State { generations, memory, is_refreshing: false, is_used: true, failed_at: None });
            let (catalog, catalog_version) = (self.catalog.clone(), self.catalog_version);
            let field = Arc::new(CachedField { catalog, catalog_version, collection, path: path.to_vec(), state });
            runtime::spawn("idle vector cache", drop_when_idle(Arc::downgrade(&field))).detach();
            field
        };
        let mut fields = self.fields.lock().unwrap_or_else(PoisonError::into_inner);
        fields.entry((collection, path.to_vec())).or_insert_with(create).clone()
    }
}

impl CachedField {
    /// The newest generation that is no newer than a reader.
    pub(super) fn generation(&self, reader: Version) -> Option<Generation> {
        let mut state = self.state();
        state.is_used = true;
        let fits = |it: &&Generation| it.version <= reader || mutant("vector-cache-is-newer-than-the-reader");
        state.generations.iter().rev().find(fits).cloned()
    }

    /// Starts to read the next generation after `seen`, or the first. Does nothing if another reader was quicker.
    pub(super) fn refresh(self: Arc<Self>, node: &Node, database: DatabaseId, seen: Option<Version>) {
        let mut state = self.state();
        let (base, node) = (state.generations.last().cloned(), node.clone());
        let is_paused = state.failed_at.is_some_and(|at| runtime::now() < at + RETRY);
        if state.is_refreshing || is_paused || base.as_ref().map(|base| base.version) != seen {
            return;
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

    /// The codes at the node's version. `None` if they exceed the budget, or the catalog has changed.
    async fn read(
        &self,
        node: &Node,
        database: DatabaseId,
        base: Option<Generation>,
    ) -> Result<Option<Generation>, TransactionError> {
        let mut transaction = commit::begin(node, Consistency::Stale, runtime::now() + RETRY).await?;
        transaction.read_only();
        if transaction.catalog_version(database) != self.catalog_version {
            return Ok(None);
        }
        let mut view = View::new(node, database, &self.catalog, &mut transaction).including_expired();
        let changed = match &base {
            Some(base) => view.changed_since(self.collection, base.version, false).await,
            None => None,
        };
        let entries = match base.zip(changed) {
            Some((base, changed)) if changed.is_empty() => Some(base.entries),
            Some((base, changed)) => self.patch(&mut view, &base.entries, &changed).await?.map(Arc::new),
            None => self.fill(&mut view).await?.map(Arc::new),
        };
        Ok(entries.map(|entries| Generation { version: view.version(), entries }))
    }

    async fn fill(&self, view: &mut View<'_>) -> Result<Option<Vec<Entry>>, TransactionError> {
        self.state().clear();
        let (mut scan, mut entries, mut bytes) =
            (view.full_scan(ScanSource::Collection(self.collection)), Vec::new(), 0);
        while !scan.has_ended() {
            let (records, start) = (scan.next(view, BATCH).await?.records(view).await?, entries.len());
            entries.extend(records.iter().map(|record| self.entry(record)));
            bytes += bytes_of(&entries[start..]);
            if !self.reserve(bytes) {
                return Ok(None);
            }
            tokio::task::yield_now().await;
        }
        entries.shrink_to_fit();
        Ok(Some(entries))
    }

    async fn patch(
        &self,
        view: &mut View<'_>,
        old: &[Entry],
        changed: &[DocumentId],
    ) -> Result<Option<Vec<Entry>>, TransactionError> {
        let mut entries = Vec::with_capacity(old.len() + changed.len());
        entries.extend(old.iter().filter(|(id, _)| changed.binary_search(id).is_err()).cloned());
        for ids in changed.chunks(BATCH) {
            entries.extend(view.visible(self.collection, ids).await?.iter().map(|record| self.entry(record)));
            tokio::task::yield_now().await;
        }
        // The stable sort merges the two ascending runs in linear time.
        entries.sort_by_key(|(id, _)| *id);
        Ok(self.reserve(bytes_of(&entries)).then_some(entries))
    }

    fn entry(&self, record: &Record) -> Entry {
        match value_at(record.document(), &self.path) {
            ValueRef::Bytes(bytes) => (record.id, Some(Code::of(bytes))),
            _ => (record.id, None),
        }
    }

    fn reserve(&self, bytes: usize) -> bool {
        let Err(limit) = self.state().memory.resize(bytes) else { return true };
        let collection = self.catalog.collection(self.collection).expect("a cache is of its own catalog");
        let field = format!("{}.{}", collection.name, collection.path_names(&self.catalog, &self.path).join("."));
        tracing::warn!(field, bytes_min = bytes, limit = limit.name, "vectors do not fit their cache, and are scanned");
        false
    }

    /// Ends a refresh. A failure frees the field's memory.
    fn publish(&self, next: Option<Generation>) {
        let mut state = self.state();
        (state.is_refreshing, state.failed_at) = (false, next.is_none().then(runtime::now));
        match next {
            Some(next) => state.generations = state.generations.pop().into_iter().chain([next]).collect(),
            None => state.clear(),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn clear(&mut self) {
        self.generations.clear();
        self.memory.set(0);
    }
}

async fn drop_when_idle(field: Weak<CachedField>) {
    loop {
        runtime::sleep(IDLE).await;
        let Some(field) = field.upgrade() else { return };
        let mut state = field.state();
        if !std::mem::take(&mut state.is_used) && !state.is_refreshing {
            state.clear();
        }
    }
}

/// The memory of two generations with these entries.
fn bytes_of(entries: &[Entry]) -> usize {
    2 * size_of_val(entries) + entries.iter().flat_map(|(_, code)| code).map(Code::heap_bytes).sum::<usize>()
}
