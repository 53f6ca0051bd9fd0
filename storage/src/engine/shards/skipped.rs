//! The writes that a store has skipped because its copy of their shard had not reached their keys yet.
//!
//! A chunk reflects its source's position when it was read; these writes advance it to this store's position.
//! Invariant: every skipped write into the table being copied is kept, for all entries after `since`.

use super::holdings::Holdings;
use super::set::Shard;
use crate::engine::{Apply, Mutation};
use crate::{Space, Version};

/// Memory for writes during the round trip of one chunk: twice the largest commit. Beyond it the chunk is requested again.
const BYTES_MAX: usize = 64 << 20;

/// Skipped writes, in the order of the log.
pub(in crate::engine) struct SkippedWrites {
    since: u64,
    writes: Vec<SkippedWrite>,
    bytes: usize,
    pub(super) bytes_max: usize,
}

pub(super) struct SkippedWrite {
    /// The index of its log entry.
    index: u64,
    pub version: Version,
    pub mutation: Mutation,
}

impl SkippedWrites {
    /// An empty list, for a store that has applied the log up to `index`.
    pub fn new(index: u64) -> SkippedWrites {
        SkippedWrites { since: index, writes: Vec::new(), bytes: 0, bytes_max: BYTES_MAX }
    }

    /// Discards all writes. The store has applied the log up to `index`.
    pub fn reset(&mut self, index: u64) {
        *self = SkippedWrites { bytes_max: self.bytes_max, ..SkippedWrites::new(index) };
    }

    /// Records the writes of `entries` that a store with these holdings skips and that a chunk may need.
    pub fn record(&mut self, holdings: &Holdings, entries: &[&Apply<'_>]) {
        if holdings.copying.is_empty() {
            return;
        }
        let Some(space) = Space::of_newest(holdings.copied.table()) else { return };
        let is_ahead = |mutation: &&Mutation| {
            mutation.space == space
                && *mutation.key >= *holdings.copied.key
                && Shard::of_key(space, &mutation.key).is_some_and(|shard| holdings.copying.contains(shard))
        };
        for Apply { position, mutations } in entries {
            debug_assert!(position.index > self.since, "entry {} is not after {}", position.index, self.since);
            for mutation in mutations.iter().filter(is_ahead) {
                self.bytes += size_of::<SkippedWrite>() + mutation.key.len();
                self.bytes += mutation.value.as_ref().map_or(0, |value| value.len());
                let (index, version) = (position.index, position.version);
                self.writes.push(SkippedWrite { index, version, mutation: mutation.clone() });
            }
            if self.bytes > self.bytes_max {
                self.reset(position.index);
            }
        }
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// True if it has all writes of the entries after `index`.
    pub(super) fn reaches_back_to(&self, index: u64) -> bool {
        index >= self.since
    }

    /// The writes of the entries after `index`.
    pub(super) fn after(&self, index: u64) -> &[SkippedWrite] {
        &self.writes[self.writes.partition_point(|write| write.index <= index)..]
    }
}
