//! The results of short index scans: the children of a record, or a page of an index.
//!
//! A result is kept under its index and first element if its range has only one, and otherwise under its index alone.
//! A write evicts both of its prefixes. Nothing is read just to be cached, so a miss costs only a copy.

use super::keyed::KeyedCache;
use crate::engine::{Bytes, Cell, Scan, Snapshot, Space};
use crate::runtime::{mutant, sometimes};
use crate::{Version, key};
use std::borrow::Cow;
use std::sync::Arc;

/// A database and an index.
const INDEX_BYTES: usize = 8;
/// A longer result is usually one piece of a scan that would flush the cache.
const ROWS_MAX: usize = 512;
/// The results under one prefix, such as pages in both directions. A lookup compares each.
const RESULTS_MAX: usize = 8;
/// The allocator's overhead for a key or a value.
const ALLOCATION_BYTES: usize = 16;

type Row = (Bytes, Cell);

pub(super) struct ScanCache(KeyedCache<Vec<Arc<ScanResult>>>);

struct ScanResult {
    scan: Scan,
    read_at: Version,
    rows: Vec<Row>,
    bytes: usize,
}

/// A batch of scans, with the rows that the cache has for some of them.
pub struct CachedScans<'a> {
    snapshot: &'a Snapshot,
    space: Space,
    scans: &'a [Scan],
    at: Version,
    found: Vec<Option<Vec<Row>>>,
}

impl CachedScans<'_> {
    /// The scans that have to be read.
    pub fn missing(&self) -> Cow<'_, [Scan]> {
        if self.found.iter().all(Option::is_none) {
            return self.scans.into();
        }
        self.scans.iter().zip(&self.found).filter(|(_, rows)| rows.is_none()).map(|(scan, _)| scan.clone()).collect()
    }

    /// Caches the rows of all shards that were read for the missing scans, and returns the rows of the whole batch.
    pub fn complete(self, read: Vec<Vec<Row>>) -> Vec<Vec<Row>> {
        let mut read = read.into_iter();
        let mut next = |scan| {
            let rows = read.next().expect("each missing scan was read");
            self.snapshot.cache_scan(self.space, scan, &rows, self.at);
            rows
        };
        self.found.into_iter().zip(self.scans).map(|(rows, scan)| rows.unwrap_or_else(|| next(scan))).collect()
    }
}

impl Snapshot {
    /// Looks up the rows of all shards for each scan, as of version `at`.
    pub fn cached_scans<'a>(&'a self, space: Space, scans: &'a [Scan], at: Version) -> CachedScans<'a> {
        let found = scans.iter().map(|scan| self.cached_scan(space, scan, at)).collect();
        CachedScans { snapshot: self, space, scans, at, found }
    }

    fn cached_scan(&self, space: Space, scan: &Scan, at: Version) -> Option<Vec<Row>> {
        let prefix = prefix_of(space, scan).filter(|_| at >= self.watermark())?;
        let answers = |result: &&Arc<ScanResult>| result.answers(scan, at.min(self.version()));
        let result = self.engine.caches.scans.0.get(prefix, |results| results.iter().find(answers).cloned())?;
        sometimes("an index scan is answered from the cache");
        Some(result.rows[..scan.limit.min(result.rows.len())].to_vec())
    }

    fn cache_scan(&self, space: Space, scan: &Scan, rows: &[Row], at: Version) {
        let Some(prefix) = prefix_of(space, scan).filter(|_| rows.len() <= ROWS_MAX) else { return };
        let result = Arc::new(ScanResult::new(scan, rows, at.min(self.version())));
        self.engine.caches.scans.0.add(prefix.into(), result.read_at, |present| {
            let others = present.into_iter().flatten().filter(|other| !other.has_range_of(scan));
            std::iter::once(result).chain(others.cloned()).take(RESULTS_MAX).collect()
        });
    }
}

impl ScanCache {
    pub fn new(bytes: u64, version: Version) -> ScanCache {
        ScanCache(KeyedCache::new(bytes, version, |results| results.iter().map(|result| result.bytes).sum()))
    }

    pub fn bytes(&self) -> usize {
        self.0.bytes()
    }

    pub fn clear(&self, version: Version) {
        self.0.clear(version);
    }

    /// Evicts the results that may contain `key`, unless the `previous` key of the same batch has done so.
    pub fn evict(&self, key: &[u8], previous: Option<&[u8]>, version: Version) {
        let index = key.get(..INDEX_BYTES).filter(|_| !mutant("index-page-stays-cached"));
        let element = through_first_element(key).filter(|_| !mutant("children-stay-cached"));
        for prefix in index.into_iter().chain(element) {
            if !previous.is_some_and(|previous| previous.starts_with(prefix)) {
                self.0.replace(prefix, version, None);
            }
        }
    }
}

impl ScanResult {
    /// Copies the rows, which may pin whole blocks.
    fn new(scan: &Scan, rows: &[Row], read_at: Version) -> ScanResult {
        let copy = |(key, cell): &Row| ((**key).into(), Cell { version: cell.version, value: (*cell.value).into() });
        let size = |(key, cell): &Row| size_of::<Row>() + ALLOCATION_BYTES + key.len() + cell.value.len();
        let own = size_of::<ScanResult>() + scan.range.start.len() + scan.range.end.len() + 4 * ALLOCATION_BYTES;
        let bytes = own + rows.iter().map(size).sum::<usize>();
        ScanResult { scan: scan.clone(), read_at, rows: rows.iter().map(copy).collect(), bytes }
    }

    fn has_range_of(&self, scan: &Scan) -> bool {
        self.scan.reverse == scan.reverse && self.scan.range == scan.range
    }

    fn answers(&self, scan: &Scan, at: Version) -> bool {
        let has_enough = scan.limit <= self.rows.len() || self.rows.len() < self.scan.limit;
        has_enough && (self.read_at <= at || mutant("cached-scan-serves-the-past")) && self.has_range_of(scan)
    }
}

fn prefix_of(space: Space, Scan { range, .. }: &Scan) -> Option<&[u8]> {
    let index = range.start.get(..INDEX_BYTES).filter(|_| space == Space::Index)?;
    through_first_element(&range.start).into_iter().chain([index]).find(|prefix| range.is_within_prefix(prefix.len()))
}

/// Elements are prefix-free, so all keys that begin with the result have the same one.
fn through_first_element(key: &[u8]) -> Option<&[u8]> {
    let mut tuple = key.get(INDEX_BYTES..)?;
    let direction = key::leading_direction(tuple)?;
    Some(&key[..INDEX_BYTES + key::split(&mut tuple, direction).ok()?.len()])
}
