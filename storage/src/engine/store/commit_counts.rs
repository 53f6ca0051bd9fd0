//! How much of a store's traffic is files, by which a node paces uploads.

use crate::key;
use crate::{Mutation, Space};
use std::sync::atomic::{AtomicU64, Ordering};

/// What a store has applied since it was opened, from all nodes and databases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CommitCounts {
    /// The bytes of the chunks that were written to its shards.
    pub file_bytes: u64,
    /// The commits that wrote more than metadata, and no chunk. Those of other shards count too.
    pub other_commits: u64,
}

/// A shared [`CommitCounts`].
#[derive(Default)]
pub(super) struct CommitCounters {
    file_bytes: AtomicU64,
    other_commits: AtomicU64,
}

impl CommitCounters {
    /// Counts the writes of one entry.
    pub fn add(&self, mutations: &[Mutation]) {
        let mut has_data = false;
        let mut file_bytes: Option<usize> = None;
        for Mutation { space, key, value } in mutations {
            match (space, value) {
                (Space::Meta, _) => {}
                (Space::Document, Some(chunk)) if key::is_chunk(key) => *file_bytes.get_or_insert(0) += chunk.len(),
                _ => has_data = true,
            }
        }
        if let Some(bytes) = file_bytes {
            self.file_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        } else if has_data {
            self.other_commits.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub fn get(&self) -> CommitCounts {
        CommitCounts {
            file_bytes: self.file_bytes.load(Ordering::Relaxed),
            other_commits: self.other_commits.load(Ordering::Relaxed),
        }
    }
}
