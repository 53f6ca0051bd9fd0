//! The segments of the collections that are scanned, and the ids that commits have written in them.
//!
//! Invariant: a segment differs from the collection at any version from `since` on only in ids that were written after
//! the earlier of the two versions. A reader fetches those, and caches the patched segment.

use crate::document::{IdRange, Segment};
use crate::runtime::{mutant, sometimes};
use crate::{CollectionId, DatabaseId, DocumentId, FieldId, Snapshot, Version, key};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

/// The rows of a segment, unless the cache is small. Its columns then fit the processor's first cache.
const ROWS_MAX: usize = 4_096;
const ROWS_MIN: usize = 4;
/// The cache has this many bytes for each row of a segment, so that about a hundred segments fit.
const BYTES_PER_ROW: usize = 3 << 10;
/// A written id with its share of the tree.
const WRITE_BYTES: usize = 48;
/// Written ids may take this part of the cache.
const WRITES_SHARE: usize = 16;
/// If a larger part of a segment was written, reading its range is cheaper than fetching by id.
const STALE_SHARE: usize = 4;

/// The columns of one store.
pub struct SegmentCache {
    bytes_max: usize,
    state: Mutex<State>,
}

/// How a reader gets the segment that covers an id.
pub enum SegmentLookup {
    /// From this one, which is current apart from the listed ids. They ascend.
    Cached(Arc<Segment>, Vec<DocumentId>),
    /// By reading these fields, which include the requested ones, from the start of the range.
    Missing(IdRange, Vec<FieldId>),
}

struct State {
    /// By the prefix of their documents' keys.
    collections: BTreeMap<[u8; 8], Tracked>,
    /// The last commit that wrote a document.
    version: Version,
    segment_bytes: usize,
    writes: usize,
    lookups: u64,
}

#[derive(Default)]
struct Tracked {
    /// By their first id, each with the version that it shows. They do not overlap.
    segments: BTreeMap<DocumentId, (Arc<Segment>, Version)>,
    /// The last write of each id that was written after `since`.
    written: BTreeMap<DocumentId, Version>,
    since: Version,
    last_lookup: u64,
}

impl Snapshot {
    /// The cached columns of its store.
    pub fn segments(&self) -> &SegmentCache {
        &self.engine.caches.segments
    }
}

impl SegmentCache {
    pub(super) fn new(bytes_max: usize, version: Version) -> SegmentCache {
        let state = State { collections: BTreeMap::new(), version, segment_bytes: 0, writes: 0, lookups: 0 };
        SegmentCache { bytes_max, state: Mutex::new(state) }
    }

    /// The most rows of a new segment.
    pub fn segment_rows(&self) -> usize {
        (self.bytes_max / BYTES_PER_ROW).clamp(ROWS_MIN, ROWS_MAX)
    }

    /// The limit of [`SegmentCache::bytes`].
    pub fn bytes_max(&self) -> usize {
        self.bytes_max
    }

    /// The memory in use.
    pub fn bytes(&self) -> usize {
        let state = self.state();
        state.segment_bytes + state.writes * WRITE_BYTES
    }

    /// Whether it can take columns that no scan needs yet.
    pub(super) fn has_room(&self) -> bool {
        self.state().segment_bytes <= self.roomy_bytes()
    }

    fn roomy_bytes(&self) -> usize {
        self.bytes_max / 4 * 3
    }

    /// Finds the segment of `id` with `fields` for a snapshot at version `at`. From now on the collection is tracked.
    pub fn find(
        &self,
        of: (DatabaseId, CollectionId),
        id: DocumentId,
        fields: &[FieldId],
        at: Version,
    ) -> SegmentLookup {
        let state = &mut *self.state();
        let new = || Tracked { since: state.version, ..Tracked::default() };
        let tracked = state.collections.entry(key::pair(of.0.0, of.1.0)).or_insert_with(new);
        state.lookups += 1;
        tracked.last_lookup = state.lookups;
        let before = tracked.segments.range(..=id).next_back().map(|(_, cached)| cached);
        let Some((segment, version)) = before.filter(|(segment, _)| segment.range().covers(id)) else {
            let end = tracked.segments.range(id..).next().map(|(start, _)| *start);
            return SegmentLookup::Missing(IdRange { start: id, end }, fields.to_vec());
        };
        if at >= tracked.since && fields.iter().all(|field| segment.fields().any(|cached| cached == *field)) {
            let after = if mutant("segment-serves-older-snapshot") { *version } else { at.min(*version) };
            let stale_max = self.segment_rows() / STALE_SHARE;
            let written = tracked.written.range(segment.range()).filter(|(_, written)| **written > after);
            let stale = Vec::from_iter(written.map(|(id, _)| *id).take(stale_max + 1));
            if stale.is_empty() || stale.len() <= stale_max && !segment.is_overgrown(self.segment_rows()) {
                return SegmentLookup::Cached(segment.clone(), stale);
            }
        }
        // While there is room, the columns of other queries stay.
        let has_room = state.segment_bytes <= self.roomy_bytes();
        let others = segment.fields().filter(|field| has_room && !fields.contains(field));
        SegmentLookup::Missing(segment.range(), fields.iter().copied().chain(others).collect())
    }

    /// Caches a segment as of version `at` in place of those that it overlaps, if it is not older and fits.
    pub fn add(&self, of: (DatabaseId, CollectionId), segment: &Arc<Segment>, at: Version) {
        let (state, prefix, range) = (&mut *self.state(), key::pair(of.0.0, of.1.0), segment.range());
        let Some(tracked) = state.collections.get_mut(&prefix).filter(|tracked| at >= tracked.since) else { return };
        let before = tracked.segments.range(..range.start).next_back();
        let before = before.filter(|(_, (other, _))| other.range().covers(range.start));
        let overlapped = before.into_iter().chain(tracked.segments.range(range));
        let overlapped: Option<Vec<_>> =
            overlapped.map(|(start, (_, version))| (*version <= at).then_some(*start)).collect();
        let Some(overlapped) = overlapped else { return };
        let replaced = overlapped.iter().filter_map(|start| tracked.segments.remove(start));
        state.segment_bytes -= replaced.map(|(segment, _)| segment.bytes()).sum::<usize>();
        let others_max = (self.bytes_max - self.bytes_max / WRITES_SHARE).checked_sub(segment.bytes());
        if others_max.is_some_and(|bytes| state.shrink_others(prefix, bytes)) {
            state.segment_bytes += segment.bytes();
            let tracked = state.collections.get_mut(&prefix).expect("it was found above");
            tracked.segments.insert(range.start, (segment.clone(), at));
            debug_assert!(tracked.segments.range(range).count() <= 1, "segments do not overlap");
        }
    }

    /// Takes the keys of the documents that the commits up to `version` wrote.
    pub(super) fn written(&self, keys: &[&[u8]], version: Version) {
        if keys.is_empty() {
            return;
        }
        let state = &mut *self.state();
        state.version = version;
        for (prefix, id) in keys.iter().filter_map(|key| key.first_chunk::<8>().zip(key.last_chunk())) {
            if let Some(tracked) = state.collections.get_mut(prefix).filter(|_| !mutant("segment-misses-writes")) {
                state.writes += usize::from(tracked.written.insert(DocumentId(*id), version).is_none());
            }
        }
        while state.writes * WRITE_BYTES > self.bytes_max / WRITES_SHARE {
            state.forget_older_writes(self.segment_rows());
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("nothing panics while it holds a cache lock")
    }
}

impl State {
    /// Evicts from the other collections, least recently used first, until all segments fit `bytes_max`. A collection
    /// that is larger than the cache thus keeps its beginning: evicting that would make each scan miss everything.
    fn shrink_others(&mut self, own: [u8; 8], bytes_max: usize) -> bool {
        while self.segment_bytes > bytes_max {
            let others = self.collections.iter_mut().filter(|(prefix, it)| **prefix != own && !it.segments.is_empty());
            let oldest = others.map(|(_, tracked)| tracked).min_by_key(|tracked| tracked.last_lookup);
            let Some((_, (segment, _))) = oldest.and_then(|tracked| tracked.segments.pop_last()) else { return false };
            self.segment_bytes -= segment.bytes();
        }
        true
    }

    /// Forgets half the writes of the collection that has most, and the segments that still needed them.
    fn forget_older_writes(&mut self, segment_rows: usize) {
        sometimes("the writes beside cached columns are forgotten");
        let most = self.collections.iter_mut().max_by_key(|(_, tracked)| tracked.written.len());
        let (&prefix, Tracked { segments, written, since, .. }) = most.expect("some collection has the writes");
        let mut versions = Vec::from_iter(written.values().copied());
        *since = *versions.select_nth_unstable(written.len() / 2).1;
        segments.retain(|_, (segment, version)| {
            let needs_them = written.range(segment.range()).any(|(_, at)| *version < *at && *at <= *since);
            // Neighbours that deletes have thinned out are read again as one.
            let is_thin = segment.ids().len() < segment_rows / STALE_SHARE;
            let stays = !is_thin && (!needs_them || mutant("segment-outlives-its-writes"));
            self.segment_bytes -= if stays { 0 } else { segment.bytes() };
            stays
        });
        written.retain(|_, at| *at > *since && !segments.is_empty());
        self.writes -= versions.len() - written.len();
        if segments.is_empty() {
            self.collections.remove(&prefix);
        }
        debug_assert_eq!(self.writes, self.collections.values().map(|tracked| tracked.written.len()).sum::<usize>());
    }
}
