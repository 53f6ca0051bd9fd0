//! Per-operation statistics of the data plane, keyed by database and normalized document.
//!
//! Literals are stripped, see [`normalize`]. The statistics are bounded, local to the node and not persisted.

mod histogram;
mod normalize;

pub use normalize::{strip_arguments, strip_literals};

use histogram::Histogram;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::DatabaseId;

/// The most operations tracked per database. On overflow, the eighth with the least total time is evicted.
const OPERATIONS_MAX: usize = 512;
/// The most databases tracked. On overflow, the eighth with the least total time is evicted.
const DATABASES_MAX: usize = 1_024;
/// The memory of all databases together. On overflow, the database that holds most loses its cheapest operations.
const BYTES_MAX: usize = 64 << 20;
/// What an operation takes beside its texts, and what an entry of the cache of texts takes, in half-empty nodes of a tree.
const OPERATION_BYTES: usize = 1 << 10;
const SHAPE_BYTES: usize = 48;
/// The size of the cache from raw to normalized documents.
const TEXTS_MAX: usize = 4_096;
/// Longer documents are truncated.
const DOCUMENT_BYTES_MAX: usize = 8 * 1024;
/// Longer names of operations are truncated.
const NAME_BYTES_MAX: usize = 256;

/// The operations that this node has executed since it started.
#[derive(Default)]
pub struct QueryStats {
    entries: Mutex<BTreeMap<DatabaseId, Entries>>,
}

#[derive(Default)]
struct Entries {
    /// By the hash of shape and name.
    operations: BTreeMap<u64, OperationStats>,
    /// From the hash of a text and a name to that of their shape.
    shapes: BTreeMap<u64, u64>,
    /// The memory of `operations`.
    operation_bytes: usize,
}

/// One execution.
pub struct Execution<'a> {
    /// The database that executed it.
    pub database: DatabaseId,
    /// The text of the document.
    pub document: &'a str,
    /// Which of its operations.
    pub name: Option<&'a str>,
    /// It writes.
    pub mutation: bool,
    /// The answer has errors.
    pub failed: bool,
    /// From admission to the finished response.
    pub elapsed: Duration,
    /// The answer's size.
    pub answer_bytes: usize,
}

/// All executions of one operation.
#[derive(Clone)]
pub struct OperationStats {
    /// The document without comments, with numbers replaced by `0` and strings by `""`.
    pub document: String,
    /// The document is truncated.
    pub cut: bool,
    /// Which of the document's operations.
    pub name: Option<String>,
    /// It writes.
    pub mutation: bool,
    /// How often it was executed.
    pub calls: u64,
    /// How often its answer had errors.
    pub failures: u64,
    /// Total execution time.
    pub total: Duration,
    /// The longest execution time.
    pub longest: Duration,
    /// Bytes of all answers.
    pub answer_bytes: u64,
    durations: Histogram,
}

impl QueryStats {
    /// Records an execution.
    pub fn record(&self, call: &Execution<'_>) {
        let text = hash(call.document, call.name);
        if let Some(operation) = self.lock().get_mut(&call.database).and_then(|entries| entries.lookup(text)) {
            return operation.add(call);
        }
        // Normalized outside the lock, which every request takes.
        let document = strip_literals(call.document);
        let shape = hash(&document, call.name);
        let operation = OperationStats::new(document, call);
        let mut databases = self.lock();
        if databases.len() >= DATABASES_MAX && !databases.contains_key(&call.database) {
            let total = |entries: &Entries| entries.operations.values().map(|each| each.total).sum::<Duration>();
            let mut totals = Vec::from_iter(databases.iter().map(|(id, entries)| (total(entries), *id)));
            totals.sort_unstable();
            for (_, cheap) in &totals[..DATABASES_MAX / 8] {
                databases.remove(cheap);
            }
        }
        databases.entry(call.database).or_default().insert(text, shape, operation).add(call);
        while databases.values().map(Entries::bytes).sum::<usize>() > BYTES_MAX {
            let largest = databases.values_mut().max_by_key(|entries| entries.bytes()).expect("one holds the bytes");
            largest.shapes.clear();
            largest.evict_cheapest();
        }
    }

    /// A database's operations that took the most time, the costliest first.
    pub fn costliest(&self, database: DatabaseId, limit: usize) -> Vec<OperationStats> {
        let databases = self.lock();
        let Some(entries) = databases.get(&database) else { return Vec::new() };
        let mut all: Vec<&OperationStats> = entries.operations.values().collect();
        all.sort_by_key(|operation| std::cmp::Reverse(operation.total));
        all.into_iter().take(limit).cloned().collect()
    }

    /// The operations that it tracks, in all databases.
    pub fn count(&self) -> usize {
        self.lock().values().map(|entries| entries.operations.len()).sum()
    }

    /// Forgets the databases that `exists` rejects.
    pub fn retain(&self, exists: impl Fn(DatabaseId) -> bool) {
        self.lock().retain(|database, _| exists(*database));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<DatabaseId, Entries>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entries {
    /// Looks an operation up by the hash of its raw text.
    fn lookup(&mut self, text: u64) -> Option<&mut OperationStats> {
        self.operations.get_mut(self.shapes.get(&text)?)
    }

    /// Caches a text's shape. Inserts `new` unless another text or a concurrent request has added the operation.
    fn insert(&mut self, text: u64, shape: u64, new: OperationStats) -> &mut OperationStats {
        if self.shapes.len() >= TEXTS_MAX && !self.shapes.contains_key(&text) {
            self.shapes.clear();
        }
        self.shapes.insert(text, shape);
        if self.operations.len() >= OPERATIONS_MAX && !self.operations.contains_key(&shape) {
            self.evict_cheapest();
        }
        self.operations.entry(shape).or_insert_with(|| {
            self.operation_bytes += new.bytes();
            new
        })
    }

    fn bytes(&self) -> usize {
        self.operation_bytes + self.shapes.len() * SHAPE_BYTES
    }

    /// Evicts the eighth of the operations that has the least total time.
    fn evict_cheapest(&mut self) {
        let mut costs = Vec::from_iter(self.operations.iter().map(|(shape, operation)| (operation.total, *shape)));
        costs.sort_unstable();
        for (_, shape) in &costs[..costs.len().div_ceil(8)] {
            self.operation_bytes -= self.operations.remove(shape).map_or(0, |evicted| evicted.bytes());
        }
    }
}

impl OperationStats {
    fn new(mut document: String, call: &Execution<'_>) -> OperationStats {
        let cut = document.len() > DOCUMENT_BYTES_MAX;
        document.truncate(document.floor_char_boundary(DOCUMENT_BYTES_MAX));
        document.shrink_to_fit();
        OperationStats {
            document,
            cut,
            name: call.name.map(|name| name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()),
            mutation: call.mutation,
            calls: 0,
            failures: 0,
            total: Duration::ZERO,
            longest: Duration::ZERO,
            answer_bytes: 0,
            durations: Histogram::default(),
        }
    }

    fn bytes(&self) -> usize {
        OPERATION_BYTES + self.document.capacity() + self.name.as_ref().map_or(0, String::capacity)
    }

    fn add(&mut self, call: &Execution<'_>) {
        self.calls += 1;
        self.failures += u64::from(call.failed);
        self.total = self.total.saturating_add(call.elapsed);
        self.longest = self.longest.max(call.elapsed);
        self.answer_bytes += call.answer_bytes as u64;
        self.durations.add(call.elapsed);
    }

    /// A latency percentile, overestimated by at most 25 %.
    pub fn percentile(&self, percent: u64) -> Duration {
        self.durations.percentile(percent).min(self.longest)
    }
}

fn hash(document: &str, name: Option<&str>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (document, name).hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAIN: DatabaseId = DatabaseId(1);

    fn call(document: &str, millis: u64) -> Execution<'_> {
        let elapsed = Duration::from_millis(millis);
        Execution { database: MAIN, document, name: None, mutation: false, failed: false, elapsed, answer_bytes: 10 }
    }

    #[test]
    fn operations_that_differ_in_values_are_one() {
        let operations = QueryStats::default();
        for (id, millis) in [(1, 2), (2, 40), (3, 6)] {
            operations.record(&call(&format!("{{ product(by: {{ id: \"{id}\" }}) {{ title }} }}"), millis));
        }
        operations.record(&Execution { failed: true, ..call("{ products { totalCount } }", 1) });
        let found = operations.costliest(MAIN, 10);
        let seen: Vec<_> = found.iter().map(|found| (found.document.as_str(), found.calls, found.failures)).collect();
        let (one, other) = ("{ product(by: { id: \"\" }) { title } }", "{ products { totalCount } }");
        assert_eq!(seen, [(one, 3, 0), (other, 1, 1)]);
        assert_eq!(found[0].total, Duration::from_millis(48));
        assert_eq!((found[0].longest, found[0].answer_bytes), (Duration::from_millis(40), 30));
        assert!(
            found[0].percentile(50) >= Duration::from_millis(6) && found[0].percentile(50) < Duration::from_millis(8)
        );
        assert_eq!(found[0].percentile(99), Duration::from_millis(40));
        assert_eq!(operations.costliest(MAIN, 1).len(), 1);
    }

    #[test]
    fn operations_of_one_document_are_counted_separately() {
        let operations = QueryStats::default();
        let document = "query A { a } query B { b }";
        for name in ["A", "B", "A"] {
            operations.record(&Execution { name: Some(name), ..call(document, 1) });
        }
        let found: Vec<_> = operations.costliest(MAIN, 10).into_iter().map(|found| (found.name, found.calls)).collect();
        assert_eq!(found, [(Some("A".to_owned()), 2), (Some("B".to_owned()), 1)]);
    }

    #[test]
    fn concurrent_first_executions_are_all_counted() {
        let operations = QueryStats::default();
        let mut databases = operations.lock();
        let entries = databases.entry(MAIN).or_default();
        entries.shapes = (1..TEXTS_MAX as u64).map(|text| (text, 1)).collect();
        // All of them miss the cache, because none has filled it yet.
        let call = call("{ met }", 3);
        for _ in 0..3 {
            entries.insert(0, 0, OperationStats::new("{ met }".to_owned(), &call)).add(&call);
        }
        assert_eq!(entries.lookup(0).map(|operation| operation.calls), Some(3));
        assert_eq!(entries.shapes.len(), TEXTS_MAX, "only the first of them was new");
        drop(databases);
        let found: Vec<_> =
            operations.costliest(MAIN, 10).into_iter().map(|found| (found.document, found.total)).collect();
        assert_eq!(found, [("{ met }".to_owned(), Duration::from_millis(9))]);
    }

    #[test]
    fn costly_operations_survive_eviction() {
        let operations = QueryStats::default();
        operations.record(&call("{ slow }", 5_000));
        for number in 0..3 * TEXTS_MAX {
            operations.record(&call(&format!("{{ once{number} }}"), 1));
            operations.record(&call("{ often }", 1));
        }
        let found = operations.costliest(MAIN, usize::MAX);
        assert!(found.len() <= OPERATIONS_MAX);
        let first: Vec<_> = found.iter().take(2).map(|found| (found.document.as_str(), found.calls)).collect();
        assert_eq!(first, [("{ often }", 3 * TEXTS_MAX as u64), ("{ slow }", 1)]);
        assert!(operations.lock()[&MAIN].shapes.len() <= TEXTS_MAX);
    }

    #[test]
    fn all_databases_together_stay_within_the_limit() {
        let operations = QueryStats::default();
        operations.record(&call("{ rare }", 1));
        let long = "a".repeat(DOCUMENT_BYTES_MAX);
        for database in (2..18).map(DatabaseId) {
            let mut databases = operations.lock();
            let entries = databases.entry(database).or_default();
            for shape in 0..OPERATIONS_MAX as u64 {
                entries.insert(shape, shape, OperationStats::new(long.clone(), &call("", 1)));
            }
        }
        operations.record(&call("{ other }", 1));

        let held_bytes = operations.count() * (DOCUMENT_BYTES_MAX + OPERATION_BYTES);
        assert!((BYTES_MAX * 9 / 10..=BYTES_MAX).contains(&held_bytes), "{held_bytes}");
        assert_eq!(operations.costliest(MAIN, 10).len(), 2);
    }

    #[test]
    fn long_documents_are_truncated() {
        let operations = QueryStats::default();
        operations.record(&call(&format!("{{ {} }}", "field ".repeat(10_000)), 1));
        let found = operations.costliest(MAIN, 1);
        assert!(found[0].cut);
        assert_eq!(found[0].document.len(), DOCUMENT_BYTES_MAX);
    }
}
