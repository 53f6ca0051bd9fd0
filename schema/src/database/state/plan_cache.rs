//! The prepared documents of one API, and the limit on memory that all such caches of a node share.
//!
//! A document grows after it is cached: by a plan for each variant, and by the selects of each plan. Each of these is
//! weighed by the allocator, and is kept only if it gets a reservation. Invariant: the reservations of a node stay within
//! its limit, and those of one document within a part of that.

use crate::cache::{BoundedCache, bounded_cache};
use crate::plan::Limits;
use crate::plan::document::PreparedDocument;
use quick_cache::{Equivalent, Weighter};
use std::cmp::Reverse;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use vivarium_storage::memory::{Limit, MemoryBudget};

/// Bytes of a document that count as one of `limits.plans_max`.
const DOCUMENT_BYTES: usize = 4 << 10;
/// About ten thousand documents of the usual size.
const BYTES_MAX: usize = 256 << 20;
/// On a small node, the limit is the size of the memory budget divided by this.
const BUDGET_SHARE: usize = 8;
/// One document may take the limit divided by this.
const DOCUMENT_SHARE: usize = 16;

/// The memory of all cached documents of a node.
pub(in crate::database) struct PlanMemory {
    budget: MemoryBudget,
    caches: Mutex<Vec<Weak<PlanCache>>>,
}

/// The documents of one API.
pub(in crate::database) struct PlanCache {
    documents: BoundedCache<DocumentKey, Arc<PreparedDocument>, TextLength>,
    /// A share that has no limit of its own, and tells what this cache holds.
    budget: MemoryBudget,
}

#[derive(PartialEq, Eq, Hash)]
struct DocumentKey {
    query: Box<str>,
    operation: Option<Box<str>>,
}

/// What identifies a document in a request.
#[derive(Clone, Copy, Hash)]
pub(in crate::database) struct DocumentKeyRef<'a> {
    pub(in crate::database) query: &'a str,
    pub(in crate::database) operation: Option<&'a str>,
}

impl Equivalent<DocumentKey> for DocumentKeyRef<'_> {
    fn equivalent(&self, key: &DocumentKey) -> bool {
        *self.query == *key.query && self.operation == key.operation.as_deref()
    }
}

#[derive(Clone)]
struct TextLength;

impl Weighter<DocumentKey, Arc<PreparedDocument>> for TextLength {
    fn weight(&self, key: &DocumentKey, _: &Arc<PreparedDocument>) -> u64 {
        1 + (key.query.len() / DOCUMENT_BYTES) as u64
    }
}

impl PlanMemory {
    pub(in crate::database) fn new(limits: &Limits) -> PlanMemory {
        let bytes_max = BYTES_MAX.min(limits.node_memory_bytes_max / BUDGET_SHARE);
        PlanMemory { budget: MemoryBudget::new(bytes_max), caches: Mutex::default() }
    }

    pub(in crate::database) fn bytes(&self) -> usize {
        self.budget.bytes()
    }

    /// An empty cache.
    pub(in crate::database) fn new_cache(&self, limits: &Limits) -> Arc<PlanCache> {
        let budget = self.budget.share(Limit { name: "the plans of an API", bytes_max: usize::MAX });
        let cache = Arc::new(PlanCache { documents: bounded_cache(limits.plans_max, TextLength), budget });
        let mut caches = self.caches.lock().unwrap_or_else(PoisonError::into_inner);
        caches.retain(|cache| cache.strong_count() > 0);
        caches.push(Arc::downgrade(&cache));
        cache
    }

    fn document_bytes_max(&self) -> usize {
        self.budget.bytes_max() / DOCUMENT_SHARE
    }

    /// Empties caches until the largest document would fit. The largest cache goes first, so that callers who fill
    /// theirs do not cost other callers their plans.
    fn make_room(&self) {
        let is_full = || self.budget.shortage(self.document_bytes_max()).is_some();
        if !is_full() {
            return;
        }
        let known = self.caches.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let mut caches = Vec::from_iter(known.iter().filter_map(Weak::upgrade));
        // The sizes change meanwhile, so each is read only once.
        caches.sort_by_cached_key(|cache| Reverse(cache.budget.bytes()));
        for cache in caches.iter().take_while(|_| is_full()) {
            cache.documents.clear();
        }
    }
}

impl PlanCache {
    pub(in crate::database) fn count(&self) -> usize {
        self.documents.len()
    }

    pub(in crate::database) fn get(&self, key: DocumentKeyRef<'_>) -> Option<Arc<PreparedDocument>> {
        self.documents.get(&key)
    }

    /// Caches a document that takes so much memory, unless that is too much.
    pub(in crate::database) fn offer(
        &self,
        memory: &PlanMemory,
        key: DocumentKeyRef<'_>,
        mut document: PreparedDocument,
        document_bytes: usize,
    ) -> Arc<PreparedDocument> {
        let key_bytes = size_of::<DocumentKey>() + key.query.len() + key.operation.map_or(0, str::len);
        let bytes = key_bytes + size_of::<PreparedDocument>() + document_bytes;
        let limit = Limit { name: "the plans of a document", bytes_max: memory.document_bytes_max() };
        if bytes <= limit.bytes_max {
            memory.make_room();
        }
        let mut reservation = self.budget.share(limit).reserve();
        if reservation.resize(bytes).is_err() {
            return Arc::new(document);
        }

        document.reservation = Some(reservation);
        let document = Arc::new(document);
        let key = DocumentKey { query: key.query.into(), operation: key.operation.map(Into::into) };
        self.documents.insert(key, document.clone());
        document
    }
}
