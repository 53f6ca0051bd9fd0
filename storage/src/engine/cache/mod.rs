//! The caches above the tables: cells, short index scans, posting lists and columns (docs/decisions/queries.md#caches).
//!
//! They hold rows of any shard, wherever those were read. The applier sees the keys of all commits, and tells the caches
//! before it publishes a snapshot. So they do not depend on which shards the store holds, and end with the store.

mod cells;
mod keyed;
mod postings;
mod read_ahead;
mod scans;
mod segments;

pub use postings::{PostingCache, PostingList, PostingListBuilder, PostingLookup};
pub use read_ahead::ReadAhead;
pub use scans::CachedScans;
pub use segments::{ColumnFileUsage, SegmentCache, SegmentLookup};

use super::{Cell, KeyPrefix, Space, StoreOptions};
use crate::Version;
use crate::runtime::mutant;
use cells::CellCache;
use scans::ScanCache;
use std::path::Path;

/// The shares of [`StoreOptions::cache_bytes`], in sixteenths. The block cache has the rest.
const DOCUMENTS: u64 = 5;
const UNIQUE_ENTRIES: u64 = 1;
const SCANS: u64 = 1;
const POSTINGS: u64 = 1;
const SEGMENTS: u64 = 3;

pub(super) struct Caches {
    pub documents: CellCache,
    /// Index entries whose value is a document id.
    pub unique_entries: CellCache,
    scans: ScanCache,
    postings: PostingCache,
    pub segments: SegmentCache,
}

impl Caches {
    /// Empty caches of the store in `dir`, which is at `version`.
    pub fn new(dir: &Path, options: &StoreOptions, version: Version) -> Caches {
        let share = |sixteenths| options.cache_bytes / 16 * sixteenths;
        Caches {
            documents: CellCache::new(share(DOCUMENTS), version),
            unique_entries: CellCache::new(share(UNIQUE_ENTRIES), version),
            scans: ScanCache::new(share(SCANS), version),
            postings: PostingCache::new(share(POSTINGS) as usize, version),
            segments: SegmentCache::new(dir, options, share(SEGMENTS) as usize, version),
        }
    }

    /// What they leave to the block cache.
    pub fn block_bytes(cache_bytes: u64) -> u64 {
        cache_bytes / 16 * (16 - DOCUMENTS - UNIQUE_ENTRIES - SCANS - POSTINGS - SEGMENTS)
    }

    /// The size of all of them together.
    pub fn bytes(&self) -> usize {
        let cells = self.documents.bytes() + self.unique_entries.bytes();
        cells + self.scans.bytes() + self.postings.bytes() + self.segments.bytes()
    }

    pub fn scan_bytes(&self) -> usize {
        self.scans.bytes()
    }

    /// Takes the keys that the commits up to `version` wrote, each with its new cell if the store has one.
    pub fn written<'k>(&self, writes: impl Iterator<Item = ((Space, &'k [u8]), Option<Cell>)>, version: Version) {
        let (mut documents, mut entries) = (Vec::new(), Vec::new());
        for ((space, key), cell) in writes {
            match space {
                Space::Document => {
                    self.documents.replace(key, version, cell);
                    documents.push(key);
                }
                Space::Index => {
                    self.unique_entries.replace(key, version, None);
                    self.scans.evict(key, entries.last().copied(), version);
                    entries.push(key);
                }
                Space::Meta => {
                    KeyPrefix::marked_by(key).into_iter().for_each(|prefix| self.marked(prefix, version));
                    self.segments.metadata_written(key, version);
                    self.postings.metadata_written(key, version);
                }
                Space::KeyValue => {}
            }
        }
        self.postings.written(&entries, version);
        self.segments.written(&documents, version);
    }

    /// Takes a prefix whose older rows a marker has changed. That is rare, so the caches by key start again.
    fn marked(&self, prefix: KeyPrefix, version: Version) {
        // A planted bug: the rows under a marker stay cached.
        if mutant("marked-rows-stay-cached") {
            return;
        }

        if prefix.space == Space::Document {
            self.documents.clear(version);
            self.segments.forget(prefix.bytes, version);
        } else {
            self.unique_entries.clear(version);
            self.scans.clear(version);
            self.postings.forget(prefix.database(), version);
        }
    }
}
