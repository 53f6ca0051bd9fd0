//! The segments that a log has, with file descriptors for the newest ones.
//!
//! Invariant: at most [`OPEN_MAX`] files are open, however small segments are and however many are retained.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;

/// At the full size these hold the 1 GiB that is retained for a follower. Older segments are opened for each read.
pub(super) const OPEN_MAX: usize = 16;

#[derive(Clone, Default)]
pub(super) struct SegmentSet {
    bytes: BTreeMap<u32, u64>,
    open: BTreeMap<u32, Arc<File>>,
}

impl SegmentSet {
    /// Adds the newest segment.
    pub fn push(&mut self, number: u32, file: Arc<File>, bytes: u64) {
        self.bytes.insert(number, bytes);
        self.open.insert(number, file);
        if self.open.len() > OPEN_MAX {
            self.open.pop_first();
        }
        debug_assert!(self.open.len() <= OPEN_MAX.min(self.bytes.len()), "only the newest segments are open");
    }
    pub fn remove(&mut self, number: u32) {
        self.bytes.remove(&number);
        self.open.remove(&number);
    }
    /// The segment's file, if it is open.
    pub fn file(&self, number: u32) -> Option<Arc<File>> {
        self.open.get(&number).cloned()
    }
    pub fn first(&self) -> Option<u32> {
        self.bytes.keys().next().copied()
    }
    /// The newest segment's number and size.
    pub fn last(&self) -> Option<(u32, u64)> {
        self.bytes.last_key_value().map(|(number, bytes)| (*number, *bytes))
    }
    /// The number and the size of each segment.
    pub fn newest_first(&self) -> impl Iterator<Item = (u32, u64)> {
        self.bytes.iter().rev().map(|(number, bytes)| (*number, *bytes))
    }
    pub fn total_bytes(&self) -> u64 {
        self.bytes.values().sum()
    }
}
