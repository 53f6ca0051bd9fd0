//! Decides which segments stay in memory, which get a file and which go. It reads and writes no file itself.
//!
//! Invariant: to make room, a collection evicts from the others, least recently used first. One that is larger than the
//! room thus keeps its beginning: evicting that would make each scan miss everything.

use super::folder::ColumnFile;
use super::tracked::{Entry, Place, Tier, Tracked, Usage};
use crate::document::{IdRange, Segment};
use crate::runtime::{buggify_setting, mutant, sometimes};
use crate::{DocumentId, FieldId, Version};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The rows of a segment, unless the cache is small. Its columns then fit the processor's first cache.
const ROWS_MAX: usize = 4_096;
const ROWS_MIN: usize = 4;
/// The cache has this many bytes for each row of a segment, so that about a hundred segments fit.
const BYTES_PER_ROW: usize = 3 << 10;
/// A written id with its share of the tree.
const WRITE_BYTES: usize = 48;
/// Written ids may take this part of the memory, and the layouts of files this one.
const WRITES_SHARE: usize = 16;
const LAYOUTS_SHARE: usize = 2;

/// The prefix of the keys of a collection's documents.
pub(super) type Prefix = [u8; 8];

pub(super) struct State {
    collections: BTreeMap<Prefix, Tracked>,
    /// The last commit that wrote a document or ended files.
    version: Version,
    pub usage: Usage,
    writes: usize,
    lookups: u64,
    bytes_max: usize,
    /// The setting, and what the free space of the disk allows.
    file_bytes_max: u64,
    disk_share_bytes: u64,
}

/// The result of a lookup.
pub(super) enum Found {
    /// A segment that is current apart from these ids.
    Memory(Arc<Segment>, Vec<DocumentId>),
    /// The same in a file.
    Disk(Arc<ColumnFile>, Vec<DocumentId>),
    /// The same, and memory has room for it now.
    Returning(Arc<ColumnFile>, Vec<DocumentId>),
    Missing(IdRange, Vec<FieldId>),
}

/// A segment for which memory has no room, with the version that it shows.
pub(super) struct Evicted {
    pub prefix: Prefix,
    pub segment: Arc<Segment>,
    pub version: Version,
}

pub(super) fn segment_rows(bytes_max: usize) -> usize {
    (bytes_max / BYTES_PER_ROW).clamp(ROWS_MIN, ROWS_MAX)
}

impl State {
    pub fn new(bytes_max: usize, file_bytes_max: u64, version: Version) -> State {
        State {
            collections: BTreeMap::new(),
            version,
            usage: Usage::default(),
            writes: 0,
            lookups: 0,
            bytes_max,
            file_bytes_max,
            disk_share_bytes: u64::MAX,
        }
    }

    pub fn bytes(&self) -> usize {
        self.usage.memory_bytes() + self.writes * WRITE_BYTES
    }

    /// Whether memory or files are at most three quarters full.
    pub fn has_room(&self) -> bool {
        self.usage.memory_bytes() <= self.bytes_max / 4 * 3
            || self.usage.file_bytes < self.file_room() / 4 * 3 && self.usage.layout_bytes < self.layout_room() / 4 * 3
    }

    pub fn takes_files(&self) -> bool {
        self.file_room() > 0
    }

    pub fn find(&mut self, prefix: Prefix, id: DocumentId, fields: &[FieldId], at: Version) -> Found {
        let tracked = self.collections.entry(prefix).or_insert_with(|| Tracked::new(self.version));
        self.lookups += 1;
        tracked.last_lookup = self.lookups;
        let Some(entry) = tracked.covering(id) else { return Found::Missing(tracked.gap(id), fields.to_vec()) };
        entry.previous_lookup = std::mem::replace(&mut entry.last_lookup, self.lookups);
        let (place, version, previous_lookup) = (entry.place.clone(), entry.version, entry.previous_lookup);
        let cached = place.fields();
        let has_fields = fields.iter().all(|field| cached.contains(field));
        match (has_fields.then(|| tracked.stale(&place, version, at, segment_rows(self.bytes_max))).flatten(), place) {
            (Some(stale), Place::Memory(segment)) => Found::Memory(segment, stale),
            (Some(stale), Place::Disk(file)) => {
                let fits_beside = |bytes: usize| bytes + file.segment_bytes <= self.memory_room();
                let has_colder = || self.coldest(Tier::Memory, Some(prefix), previous_lookup).is_some();
                let returns =
                    fits_beside(self.usage.memory_bytes()) || fits_beside(self.usage.layout_bytes) && has_colder();
                if returns { Found::Returning(file, stale) } else { Found::Disk(file, stale) }
            }
            // While there is room, the columns of other queries stay.
            (None, place) => {
                let others = cached.into_iter().filter(|field| self.has_room() && !fields.contains(field));
                Found::Missing(place.range(), fields.iter().copied().chain(others).collect())
            }
        }
    }

    /// Puts a segment in the place of those that it overlaps, unless it is older. Returns what memory has no room for,
    /// which may be that segment.
    pub fn add(&mut self, prefix: Prefix, segment: &Arc<Segment>, version: Version) -> Vec<Evicted> {
        let tracked = self.collections.get_mut(&prefix).filter(|tracked| version >= tracked.since);
        let is_newest = |tracked: &&mut Tracked| tracked.overlapping(segment.range()).all(|it| it.version <= version);
        let Some(tracked) = tracked.filter(is_newest) else { return Vec::new() };
        // One from a file evicts only collections that were not read between its last two uses. Two collections that
        // are read in turns would otherwise write each other to disk at each scan.
        let files = tracked.overlapping(segment.range()).filter(|entry| entry.place.tier() == Tier::Disk);
        let unused_since = files.map(|entry| entry.previous_lookup).min().unwrap_or(u64::MAX);
        for start in Vec::from_iter(tracked.overlapping(segment.range()).map(|entry| entry.place.range().start)) {
            tracked.remove(start, &mut self.usage);
        }
        let (room, mut evicted) = (self.memory_room().checked_sub(segment.bytes()), Vec::new());
        let fits = |usage: &Usage| room.is_some_and(|room| usage.memory_bytes() <= room);
        while room.is_some_and(|room| self.usage.layout_bytes <= room)
            && !fits(&self.usage)
            && let Some(coldest) = self.coldest(Tier::Memory, Some(prefix), unused_since)
        {
            evicted.extend(self.evict(coldest, Tier::Memory));
        }
        if fits(&self.usage) {
            self.insert(prefix, Place::Memory(segment.clone()), version);
        } else {
            evicted.push(Evicted { prefix, segment: segment.clone(), version });
        }
        evicted
    }

    /// Whether a segment may get this file. If so, makes room for it among the files.
    pub fn admits(&mut self, of: &Evicted, file: &ColumnFile) -> bool {
        let is_allowed = self.collections.get(&of.prefix).is_some_and(|tracked| {
            of.version >= tracked.since
                && of.version >= tracked.files_since
                && tracked.overlapping(of.segment.range()).next().is_none()
        });
        let room =
            self.file_room().checked_sub(file.disk_bytes).zip(self.layout_room().checked_sub(file.layout_bytes()));
        let Some((file_room, layout_room)) = room.filter(|_| is_allowed) else { return false };
        while self.usage.file_bytes > file_room || self.usage.layout_bytes > layout_room {
            let Some(coldest) = self.coldest(Tier::Disk, Some(of.prefix), u64::MAX) else { return false };
            self.evict(coldest, Tier::Disk);
        }
        true
    }

    /// Takes a file that was written, if it is still admitted. Returns the segments that its layout leaves no room for.
    pub fn add_file(&mut self, of: &Evicted, file: ColumnFile) -> Vec<Evicted> {
        let mut evicted = Vec::new();
        if !self.admits(of, &file) {
            self.usage.unused_files.push(file.number);
            return evicted;
        }
        self.insert(of.prefix, Place::Disk(Arc::new(file)), of.version);
        while self.usage.memory_bytes() > self.memory_room()
            && let Some(coldest) = self.coldest(Tier::Memory, None, u64::MAX)
        {
            evicted.extend(self.evict(coldest, Tier::Memory));
        }
        evicted
    }

    /// Gives up a file. False if it was given up before, and so may have been deleted.
    pub fn discard(&mut self, prefix: Prefix, file: &ColumnFile) -> bool {
        let (Some(tracked), start) = (self.collections.get_mut(&prefix), file.layout.range().start) else {
            return false;
        };
        let is_it = |entry: &mut Entry| matches!(&entry.place, Place::Disk(own) if own.number == file.number);
        let is_cached = tracked.covering(start).is_some_and(is_it);
        if is_cached {
            tracked.remove(start, &mut self.usage);
        }
        is_cached
    }

    /// Lets the files take as much as they leave of the disk's spare space.
    pub fn set_spare_bytes(&mut self, spare_bytes: u64) {
        // Without any, the disk may be far below its reserve.
        self.disk_share_bytes = if spare_bytes == 0 { 0 } else { self.usage.file_bytes.midpoint(spare_bytes) };
        while self.usage.file_bytes > self.file_room()
            && let Some(coldest) = self.coldest(Tier::Disk, None, u64::MAX)
        {
            self.evict(coldest, Tier::Disk);
        }
    }

    /// Gives up the files of the collections whose prefix begins with `part`. Later ones show no state before `version`,
    /// and none before the last write.
    pub fn drop_files(&mut self, part: &[u8], version: Version) {
        self.version = self.version.max(version);
        let first: Prefix = std::array::from_fn(|at| part.get(at).copied().unwrap_or(0));
        for (_, tracked) in self.collections.range_mut(first..).take_while(|(prefix, _)| prefix.starts_with(part)) {
            tracked.drop_files(self.version, &mut self.usage);
        }
    }

    /// Gives up all segments of a collection. Later ones show no state before `version`.
    pub fn forget(&mut self, prefix: Prefix, version: Version) {
        self.version = self.version.max(version);
        let Some(mut tracked) = self.collections.remove(&prefix) else { return };
        self.writes -= tracked.written.len();
        for tier in [Tier::Memory, Tier::Disk] {
            while tracked.pop_last(tier, &mut self.usage).is_some() {}
        }
    }

    /// Takes the keys of the documents that the commits up to `version` wrote.
    pub fn written(&mut self, keys: &[&[u8]], version: Version) {
        self.version = version;
        for (prefix, id) in keys.iter().filter_map(|key| key.first_chunk::<8>().zip(key.last_chunk())) {
            if let Some(tracked) = self.collections.get_mut(prefix).filter(|_| !mutant("segment-misses-writes")) {
                self.writes += usize::from(tracked.written.insert(DocumentId(*id), version).is_none());
            }
        }
        while self.writes * WRITE_BYTES > self.bytes_max / WRITES_SHARE {
            self.forget_older_writes();
        }
    }

    fn forget_older_writes(&mut self) {
        sometimes("the writes beside cached columns are forgotten");
        let most = self.collections.iter_mut().max_by_key(|(_, tracked)| tracked.written.len());
        let (&prefix, tracked) = most.expect("some collection has the writes");
        self.writes -= tracked.written.len();
        tracked.forget_older_writes(segment_rows(self.bytes_max), &mut self.usage);
        self.writes += tracked.written.len();
        if tracked.is_empty() {
            self.collections.remove(&prefix);
        }
        debug_assert_eq!(self.writes, self.collections.values().map(|tracked| tracked.written.len()).sum::<usize>());
    }

    /// The least recently used collection with a segment in a tier, if it was last used before that lookup.
    fn coldest(&self, tier: Tier, except: Option<Prefix>, before_lookup: u64) -> Option<Prefix> {
        let others = self.collections.iter().filter(|(prefix, tracked)| Some(**prefix) != except && tracked.has(tier));
        let (prefix, tracked) = others.min_by_key(|(_, tracked)| tracked.last_lookup)?;
        (tracked.last_lookup < before_lookup).then_some(*prefix)
    }

    /// Removes the last segment of a collection in a tier. Returns it if it was in memory, and may get a file.
    fn evict(&mut self, prefix: Prefix, tier: Tier) -> Option<Evicted> {
        let tracked = self.collections.get_mut(&prefix)?;
        let Entry { place, version, .. } = tracked.pop_last(tier, &mut self.usage)?;
        // It may have a record that was erased and created again, of which only the last write is remembered.
        if version < tracked.files_since {
            return None;
        }
        // A segment that needed a forgotten write was removed with it, so this one also shows `since`.
        let version = version.max(tracked.since);
        if let Place::Memory(segment) = place { Some(Evicted { prefix, segment, version }) } else { None }
    }

    fn insert(&mut self, prefix: Prefix, place: Place, version: Version) {
        let entry = Entry { place, version, last_lookup: self.lookups, previous_lookup: self.lookups };
        self.collections.get_mut(&prefix).expect("the caller has found it").insert(entry, &mut self.usage);
    }

    /// For segments and layouts.
    fn memory_room(&self) -> usize {
        let room = self.bytes_max - self.bytes_max / WRITES_SHARE;
        if buggify_setting("buggify: few columns fit in memory") { room / 256 } else { room }
    }

    fn layout_room(&self) -> usize {
        self.bytes_max / LAYOUTS_SHARE
    }

    fn file_room(&self) -> u64 {
        self.file_bytes_max.min(self.disk_share_bytes)
    }
}
