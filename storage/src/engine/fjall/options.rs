//! The options of keyspaces. fjall stores them when it creates one, so those of earlier releases are rewritten.

use super::{JOURNAL_BYTES_MAX, Table, TableOptions, translate};
use crate::Result;
use fjall::config::{BlockSizePolicy, CompressionPolicy, HashRatioPolicy, PartitioningPolicy};
use fjall::{AbstractTree, CompressionType, KeyspaceCreateOptions, SeqNo};
use lsm_tree::{Guard, SequenceNumberCounter};
use std::path::Path;

/// A stored option has the key `['c'][keyspace u64][name]`.
const NAME_OFFSET: usize = 9;
/// The options that earlier releases left at fjall's defaults.
const UPGRADED: [&[u8]; 3] =
    [b"data_block_compression_policy", b"filter_block_partitioning_policy", b"index_block_partitioning_policy"];
/// A policy with one entry, which holds for all levels: LZ4, or true.
const ON_ALL_LEVELS: &[u8] = &[1, 1];
/// Four times fjall's default: scans read fewer blocks, and those compress better
/// (docs/decisions/storage.md#the-store).
const DOCUMENT_BLOCK_BYTES: u32 = 16 << 10;

/// The options of a new keyspace.
pub(super) fn of(table: Table, options: &TableOptions) -> KeyspaceCreateOptions {
    // This release rotates memtables itself, at the configured size. This limit bounds them if an earlier release opens
    // the folder.
    let memtable_bytes = if options.workers == 0 { u64::MAX } else { options.memtable_bytes.max(JOURNAL_BYTES_MAX) };
    let mut keyspace = KeyspaceCreateOptions::default().max_memtable_size(memtable_bytes);
    // On all levels: files with ascending keys reach the last one without being rewritten. An unpartitioned filter or
    // index that does not fit the cache is read again for each key.
    keyspace = keyspace
        .filter_block_partitioning_policy(PartitioningPolicy::all(true))
        .index_block_partitioning_policy(PartitioningPolicy::all(true))
        .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4));
    if table == Table::Document {
        keyspace = keyspace.data_block_size_policy(BlockSizePolicy::all(DOCUMENT_BLOCK_BYTES));
    }
    match table {
        // Mostly point reads: a hash index within blocks avoids the binary search.
        Table::Document | Table::KeyValue | Table::Meta => {
            keyspace.data_block_hash_ratio_policy(HashRatioPolicy::all(0.75))
        }
        Table::Index | Table::DocumentHistory | Table::IndexHistory | Table::Past => keyspace,
    }
}

/// Gives the keyspaces of a closed store the options of [`of`], atomically. They decide only how new files are written.
pub(super) fn upgrade(dir: &Path) -> Result<()> {
    store_policies(dir, ON_ALL_LEVELS).map_err(|error| translate(error.into(), dir))
}

/// Sets the [`UPGRADED`] options of all keyspaces, in the tree in which fjall keeps them.
pub(in crate::engine) fn store_policies(dir: &Path, policy: &[u8]) -> lsm_tree::Result<()> {
    let folder = dir.join("keyspaces").join("0");
    if !folder.join("current").exists() {
        return Ok(());
    }
    let tree =
        lsm_tree::Config::new(folder, SequenceNumberCounter::default(), SequenceNumberCounter::default()).open()?;
    let mut outdated = Vec::new();
    for row in tree.prefix(b"c", SeqNo::MAX, None) {
        let (key, value) = row.into_inner()?;
        if key.get(NAME_OFFSET..).is_some_and(|name| UPGRADED.contains(&name)) && *value != *policy {
            outdated.push(key);
        }
    }
    let sequence = tree.get_highest_seqno().map_or(0, |highest| highest + 1);
    for key in outdated {
        tree.insert(key, policy, sequence);
    }
    tree.flush_active_memtable(0)
}
