//! The cached segments of one collection, in memory and in files, and the ids that commits have written in it.
//!
//! Invariant: a segment differs from the collection at any version from `since` on only in ids that were written after
//! the earlier of the two versions. No two segments overlap, wherever they are.

use super::folder::ColumnFile;
use crate::document::{IdRange, Segment};
use crate::runtime::mutant;
use crate::{DocumentId, FieldId, Version};
use std::collections::BTreeMap;
use std::sync::Arc;

/// If a larger part of a segment was written, reading its range is cheaper than fetching by id.
const STALE_SHARE: usize = 4;
/// The memory of a file's entry with its share of the tree, apart from the list of its columns.
const FILE_ENTRY_BYTES: usize = 240;

#[derive(Default)]
pub(super) struct Tracked {
    /// For each [`Tier`], by their first id.
    tiers: [BTreeMap<DocumentId, Entry>; 2],
    /// The last write of each id that was written after `since`.
    pub written: BTreeMap<DocumentId, Version>,
    pub since: Version,
    /// An older segment gets no file: it may have values that must not be on disk any more.
    pub files_since: Version,
    pub last_lookup: u64,
}

pub(super) struct Entry {
    pub place: Place,
    /// The version that it shows.
    pub version: Version,
    /// The last lookup that found it, and the one before.
    pub last_lookup: u64,
    pub previous_lookup: u64,
}

#[derive(Clone)]
pub(super) enum Place {
    Memory(Arc<Segment>),
    Disk(Arc<ColumnFile>),
}

/// The kind of a [`Place`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tier {
    Memory,
    Disk,
}

/// What the entries of all collections take.
#[derive(Default)]
pub(super) struct Usage {
    pub segment_bytes: usize,
    /// The memory that keeps track of files.
    pub layout_bytes: usize,
    pub file_bytes: u64,
    /// The numbers of the files that have no entry any more, and are still to be deleted.
    pub unused_files: Vec<u64>,
}

impl Tracked {
    pub fn new(since: Version) -> Tracked {
        Tracked { since, ..Tracked::default() }
    }

    pub fn has(&self, tier: Tier) -> bool {
        !self.tiers[tier as usize].is_empty()
    }

    pub fn is_empty(&self) -> bool {
        self.tiers.iter().all(BTreeMap::is_empty)
    }

    pub fn covering(&mut self, id: DocumentId) -> Option<&mut Entry> {
        let mut before = self.tiers.iter_mut().filter_map(|tier| Some(tier.range_mut(..=id).next_back()?.1));
        before.find(|entry| entry.place.range().covers(id))
    }

    /// The ids from an uncovered one to the next segment.
    pub fn gap(&self, start: DocumentId) -> IdRange {
        IdRange { start, end: self.tiers.iter().filter_map(|tier| Some(*tier.range(start..).next()?.0)).min() }
    }

    pub fn overlapping(&self, range: IdRange) -> impl Iterator<Item = &Entry> {
        self.tiers.iter().flat_map(move |tier| {
            let before = tier.range(..range.start).next_back();
            let before = before.filter(|(_, entry)| entry.place.range().covers(range.start));
            before.into_iter().chain(tier.range(range)).map(|(_, entry)| entry)
        })
    }

    /// The ids in which a segment may differ from version `at`; `None` if it is better built again.
    pub fn stale(&self, place: &Place, version: Version, at: Version, rows_max: usize) -> Option<Vec<DocumentId>> {
        let after = if mutant("segment-serves-older-snapshot") { version } else { at.min(version) };
        let stale_max = rows_max / STALE_SHARE;
        let written = self.written.range(place.range()).filter(|(_, written)| **written > after);
        let stale = Vec::from_iter(written.map(|(id, _)| *id).take(stale_max + 1));
        let is_overgrown = || place.rows() >= 2 * rows_max || place.segment_bytes() >= 2 * Segment::BYTES_MAX;
        (at >= self.since && (stale.is_empty() || stale.len() <= stale_max && !is_overgrown())).then_some(stale)
    }

    pub fn insert(&mut self, entry: Entry, usage: &mut Usage) {
        debug_assert!(self.overlapping(entry.place.range()).next().is_none(), "segments do not overlap");
        usage.add(&entry.place);
        self.tiers[entry.place.tier() as usize].insert(entry.place.range().start, entry);
    }

    /// Removes the segment that begins at `start`.
    pub fn remove(&mut self, start: DocumentId, usage: &mut Usage) {
        self.tiers.iter_mut().filter_map(|tier| tier.remove(&start)).for_each(|entry| usage.remove(&entry.place));
    }

    pub fn pop_last(&mut self, tier: Tier, usage: &mut Usage) -> Option<Entry> {
        self.tiers[tier as usize].pop_last().map(|(_, entry)| entry).inspect(|entry| usage.remove(&entry.place))
    }

    /// Gives up all files, and makes none of what is older than `version`.
    pub fn drop_files(&mut self, version: Version, usage: &mut Usage) {
        self.files_since = self.files_since.max(version);
        while self.pop_last(Tier::Disk, usage).is_some() {}
    }

    /// Forgets half the writes, and the segments that still needed them.
    pub fn forget_older_writes(&mut self, rows_max: usize, usage: &mut Usage) {
        let mut versions = Vec::from_iter(self.written.values().copied());
        let since = *versions.select_nth_unstable(self.written.len() / 2).1;
        for tier in &mut self.tiers {
            tier.retain(|_, Entry { place, version, .. }| {
                let needs_them = self.written.range(place.range()).any(|(_, at)| *version < *at && *at <= since);
                // Neighbours that deletes have thinned out are read again as one.
                let is_thin = place.rows() < rows_max / STALE_SHARE;
                let stays = !is_thin && (!needs_them || mutant("segment-outlives-its-writes"));
                if !stays {
                    usage.remove(place);
                }
                stays
            });
        }
        let is_empty = self.is_empty();
        self.written.retain(|_, at| *at > since && !is_empty);
        self.since = since;
    }
}

impl Place {
    pub fn tier(&self) -> Tier {
        match self {
            Place::Memory(_) => Tier::Memory,
            Place::Disk(_) => Tier::Disk,
        }
    }

    pub fn range(&self) -> IdRange {
        match self {
            Place::Memory(segment) => segment.range(),
            Place::Disk(file) => file.layout.range(),
        }
    }

    pub fn fields(&self) -> Vec<FieldId> {
        match self {
            Place::Memory(segment) => segment.fields().collect(),
            Place::Disk(file) => file.layout.fields().collect(),
        }
    }

    fn rows(&self) -> usize {
        match self {
            Place::Memory(segment) => segment.rows(),
            Place::Disk(file) => file.layout.rows(),
        }
    }

    fn segment_bytes(&self) -> usize {
        match self {
            Place::Memory(segment) => segment.bytes(),
            Place::Disk(file) => file.segment_bytes,
        }
    }
}

impl ColumnFile {
    /// The memory that keeps track of it.
    pub fn layout_bytes(&self) -> usize {
        FILE_ENTRY_BYTES + self.layout.heap_bytes()
    }
}

impl Usage {
    pub fn memory_bytes(&self) -> usize {
        self.segment_bytes + self.layout_bytes
    }

    fn add(&mut self, place: &Place) {
        match place {
            Place::Memory(segment) => self.segment_bytes += segment.bytes(),
            Place::Disk(file) => {
                self.layout_bytes += file.layout_bytes();
                self.file_bytes += file.disk_bytes;
            }
        }
    }

    fn remove(&mut self, place: &Place) {
        match place {
            Place::Memory(segment) => self.segment_bytes -= segment.bytes(),
            Place::Disk(file) => {
                self.layout_bytes -= file.layout_bytes();
                self.file_bytes -= file.disk_bytes;
                self.unused_files.push(file.number);
            }
        }
    }
}
