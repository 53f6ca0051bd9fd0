//! The keys that recent commits wrote, in commit order: hash chains find a key, and sorted blocks a range.
//!
//! A search goes from the newest write back to its snapshot, so its cost depends on the writes since then and not on the
//! size of the log. Dropping the oldest writes touches no chain. Hashes only select candidates: every result is exact.

use super::read_set::{SpaceReads, space_index};
use std::collections::VecDeque;
use std::num::NonZeroU32;
use std::ops::Range;
use std::sync::OnceLock;
use vivarium_storage::key::successor;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Key, KeyRange, Space, Version};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The sequence number of a write in the log, from 0.
type Sequence = u64;

/// The sizes of the indexes of a [`WriteLog`].
#[derive(Clone, Copy)]
pub(super) struct Geometry {
    /// Hash chains; a power of two.
    pub buckets: usize,
    /// Writes that are sorted together.
    pub block: u16,
}

/// Recent writes, oldest first.
pub(super) struct WriteLog {
    writes: VecDeque<Write>,
    /// The number of the front of `writes`.
    first: Sequence,
    /// For each chain, the sequence number of its newest write plus one; 0 if it is empty.
    heads: Vec<Sequence>,
    /// For each block, starting with that of `first`: its write offsets sorted by space and key. Computed when a range
    /// first needs them.
    orders: VecDeque<OnceLock<Box<[u16]>>>,
    block: u64,
    seed: u64,
}

struct Write {
    key: Key,
    version: Version,
    /// How many writes earlier the previous one of its hash chain was, if the log may still have it.
    previous: Option<NonZeroU32>,
    space: Space,
}

/// The memory of a write without the heap of its key. The capacity of the log may be twice its length.
pub(super) const WRITE_BYTES: usize = 2 * size_of::<Write>();

/// A space and the first 15 bytes of a key, padded with zeros. Prefixes sort like their keys, and decide most
/// comparisons with the bounds of a range.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Prefix(u128);

/// The ranges of a read set in one space.
struct Ranges<'a> {
    space: Space,
    reads: &'a SpaceReads,
    /// The prefixes of the start and the end of each.
    bounds: Vec<(Prefix, Prefix)>,
}

impl Geometry {
    /// A full conflict window has about four writes in each chain. Larger blocks help old snapshots, and smaller ones
    /// recent snapshots, since the newest block is not sorted.
    pub const DEFAULT: Geometry = Geometry { buckets: 1 << 16, block: 512 };
}

impl WriteLog {
    /// An empty log. `seed` keeps clients from choosing keys that share a chain.
    pub fn new(seed: u64, Geometry { buckets, block }: Geometry) -> WriteLog {
        assert!(buckets.is_power_of_two(), "a mask selects the chain");
        let (writes, orders) = (VecDeque::new(), VecDeque::new());
        WriteLog { writes, first: 0, heads: vec![0; buckets], orders, block: block.into(), seed }
    }

    /// The sequence number of the next write.
    pub fn end(&self) -> Sequence {
        self.first + self.writes.len() as u64
    }

    /// How many writes it holds.
    #[cfg(test)]
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// Appends a write.
    pub fn push(&mut self, version: Version, space: Space, key: Key) {
        let (sequence, bucket) = (self.end(), self.bucket(space, &key));
        if sequence.is_multiple_of(self.block) {
            self.orders.push_back(OnceLock::new());
        }
        let previous = std::mem::replace(&mut self.heads[bucket], sequence + 1);
        // A planted bug: a write hides the earlier ones of its chain.
        let previous = if mutant("window-write-hides-earlier-ones") { 0 } else { previous };
        let distance = (previous > self.first).then(|| sequence + 1 - previous);
        let previous = distance.and_then(|it| NonZeroU32::new(it.try_into().expect("the window bounds the log")));
        self.writes.push_back(Write { key, version, previous, space });
    }

    /// The writes before `sequence`, oldest first.
    pub fn before(&self, sequence: Sequence) -> impl Iterator<Item = (Version, Space, &Key)> {
        self.writes.range(..self.offset(sequence)).map(|write| (write.version, write.space, &write.key))
    }

    /// Discards the writes before `sequence`.
    pub fn truncate_before(&mut self, sequence: Sequence) {
        self.orders.drain(..self.blocks_before(sequence));
        self.writes.drain(..self.offset(sequence));
        self.first = sequence;
    }

    /// Frees the room that discarded writes have left.
    pub fn shrink_to_fit(&mut self) {
        self.writes.shrink_to_fit();
    }

    /// Finds a write at or after `since` that overlaps `reads`, which must be normalized. Returns its version, and the
    /// key or range that was read.
    pub fn find(&self, space: Space, reads: &SpaceReads, since: Sequence) -> Option<(Version, KeyRange)> {
        let written = reads.keys().iter().find_map(|key| self.writes_of(space, key, since).next());
        if let Some(Write { key, version, .. }) = written {
            return Some((*version, KeyRange { start: key.clone(), end: successor(key) }));
        }
        if reads.ranges().is_empty() {
            return None;
        }
        let bounds = |range: &KeyRange| (Prefix::of(space, &range.start), Prefix::of(space, &range.end));
        let ranges = Ranges { space, reads, bounds: reads.ranges().iter().map(bounds).collect() };
        let mut blocks = (since / self.block..self.end().div_ceil(self.block)).rev();
        let (write, range) = blocks.find_map(|number| {
            let block = number * self.block..(number + 1) * self.block;
            let wanted = block.start.max(since)..block.end.min(self.end());
            let is_whole = self.first <= block.start && block.end <= self.end();
            let comparisons = reads.ranges().len() as u64 * u64::from(self.block.ilog2());
            if is_whole && comparisons < wanted.end - wanted.start {
                self.search_block(&ranges, block.start, since)
            } else {
                self.scan(&ranges, wanted)
            }
        })?;
        Some((write.version, range.clone()))
    }

    /// The commits that have written a key at or after `since`, newest first.
    pub fn versions_of(&self, space: Space, key: &Key, since: Sequence) -> impl Iterator<Item = Version> {
        self.writes_of(space, key, since).map(|write| write.version)
    }

    fn writes_of(&self, space: Space, key: &Key, since: Sequence) -> impl Iterator<Item = &Write> {
        let is_wanted = move |sequence: &Sequence| *sequence >= since;
        let newest = self.heads[self.bucket(space, key)].checked_sub(1).filter(is_wanted);
        let previous = move |sequence: &Sequence| {
            Some(sequence - Sequence::from(self.get(*sequence).previous?.get())).filter(is_wanted)
        };
        let chain = std::iter::successors(newest, previous).map(move |sequence| self.get(sequence));
        chain.filter(move |write| write.key == *key && write.space == space)
    }

    /// Looks each write up in the ranges.
    fn scan<'a>(&self, ranges: &Ranges<'a>, writes: Range<Sequence>) -> Option<(&Write, &'a KeyRange)> {
        let mut newest_first = self.writes.range(self.offset(writes.start)..self.offset(writes.end)).rev();
        newest_first.find_map(|write| {
            let prefix = Prefix::of(write.space, &write.key);
            let (start, _) = ranges.bounds.get(ranges.bounds.partition_point(|(_, end)| *end < prefix))?;
            if *start <= prefix { Some((write, ranges.reads.range_over(&write.key)?)) } else { None }
        })
    }

    /// Looks each range up in the whole block that begins at `start`.
    fn search_block<'a>(
        &self,
        ranges: &Ranges<'a>,
        start: Sequence,
        since: Sequence,
    ) -> Option<(&Write, &'a KeyRange)> {
        let sequence = |offset: &u16| start + u64::from(*offset);
        let sort_key = |offset: &u16| {
            let write = self.get(sequence(offset));
            (write.space, &write.key)
        };
        let order = self.orders[self.blocks_before(start)].get_or_init(|| {
            let mut offsets: Box<[u16]> = (0..self.block as u16).collect();
            // A planted bug: a block is searched in the order in which it was written.
            if !mutant("window-block-not-sorted") {
                offsets.sort_unstable_by_key(sort_key);
            }
            offsets
        });
        ranges.reads.ranges().iter().find_map(|range| {
            let from = order.partition_point(|offset| sort_key(offset) < (ranges.space, &range.start));
            let within = order[from..].iter().take_while(|offset| sort_key(offset) < (ranges.space, &range.end));
            within.map(sequence).find(|sequence| *sequence >= since).map(|sequence| (self.get(sequence), range))
        })
    }

    fn get(&self, sequence: Sequence) -> &Write {
        &self.writes[self.offset(sequence)]
    }

    fn offset(&self, sequence: Sequence) -> usize {
        (sequence - self.first) as usize
    }

    /// How many blocks of the log end at or before `sequence`.
    fn blocks_before(&self, sequence: Sequence) -> usize {
        (sequence / self.block - self.first / self.block) as usize
    }

    fn bucket(&self, space: Space, key: &[u8]) -> usize {
        xxh3_64_with_seed(key, self.seed ^ space as u64) as usize & (self.heads.len() - 1)
    }
}

impl Prefix {
    fn of(space: Space, key: &[u8]) -> Prefix {
        let mut bytes = [0; 16];
        bytes[0] = space_index(space) as u8;
        match key.first_chunk::<15>() {
            Some(start) => bytes[1..].copy_from_slice(start),
            None => bytes[1..=key.len()].copy_from_slice(key),
        }
        Prefix(u128::from_be_bytes(bytes))
    }
}
