//! The memtable and the files of a table, for reads of many rows that bypass fjall's merge
//! (docs/decisions/storage.md#the-store).
//!
//! fjall does not show the files of a view, only the present ones. Invariant: a view gets those only if it sees every
//! commit that went into them. The first version of a key in a file is then the visible one.

use super::{Table, Tables, View};
use crate::Result;
use crate::runtime::{mutant, sometimes};
use fjall::{AbstractTree, SeqNo, Slice};
use lsm_tree::file_accessor::FileAccessor;
use lsm_tree::table::block::BlockType;
use lsm_tree::table::block::decoder::ParsedItem;
use lsm_tree::table::filter::block::FilterBlock;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use lsm_tree::table::util::load_block;
use lsm_tree::table::{Block, BlockHandle, DataBlock, IndexBlock, KeyedBlockHandle};
use lsm_tree::{CompressionType, Memtable, MemtableId, TreeId};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

pub(super) type File = lsm_tree::Table;

/// What a view reads of one table.
pub(super) struct Sources<'a> {
    pub memtable: &'a Memtable,
    /// The view sees the rows of the memtable below this.
    pub sequence: SeqNo,
    /// Newest first. The files of a run ascend, and do not overlap.
    pub runs: Vec<&'a [File]>,
    tree: TreeId,
    descriptors: FileAccessor,
}

/// Tells which views see all commits in the files of a table.
#[derive(Default)]
pub(super) struct FlushedCommits {
    /// Views from this sequence number on see all commits so far. The maximum while one is written.
    all_visible: AtomicU64,
    /// For each table, a memtable and the lowest `all_visible` that was seen since it became the active one.
    before_memtable: [Mutex<Option<(MemtableId, SeqNo)>>; Table::ALL.len()],
}

impl FlushedCommits {
    pub fn begin_commit(&self) {
        self.all_visible.store(SeqNo::MAX, Ordering::SeqCst);
    }
    pub fn end_commit(&self, visible: SeqNo) {
        self.all_visible.store(visible, Ordering::SeqCst);
    }
    /// Views from this sequence number on see all commits before a memtable that is or was active.
    fn visible_before(&self, table: Table, memtable: MemtableId) -> SeqNo {
        let now = self.all_visible.load(Ordering::SeqCst);
        let mut seen = self.before_memtable[table as usize].lock().unwrap_or_else(PoisonError::into_inner);
        let lowest = seen.filter(|(id, _)| *id == memtable).map_or(now, |(_, earlier)| earlier.min(now));
        *seen = Some((memtable, lowest));
        lowest
    }
}

impl Tables {
    /// Calls `read` with the sources of a view. Returns `None` during a flush, and if the view is older than the last.
    pub(super) fn read_sources<T>(
        &self,
        view: &View,
        table: Table,
        read: impl FnOnce(&Sources<'_>) -> lsm_tree::Result<T>,
    ) -> Result<Option<T>> {
        let (tree, sequence) = (&self.keyspace(table).tree, view.sequence());
        let memtable = tree.active_memtable();
        let is_too_old = sequence < self.flushed_commits.visible_before(table, memtable.id);
        let is_flushing = tree.sealed_memtable_count() > 0;
        if is_too_old && !mutant("old-view-reads-later-files") || is_flushing && !mutant("sealed-memtable-not-read") {
            return Ok(None);
        }
        let version = tree.current_version();
        let is_rotated = tree.active_memtable().id != memtable.id;
        let Some(descriptors) = tree.tree_config().descriptor_table.clone().filter(|_| !is_rotated) else {
            return Ok(None);
        };
        sometimes("rows are read below the merge");
        let runs = version.iter_levels().flat_map(|level| level.iter()).map(|run| &run[..]).collect();
        let descriptors = FileAccessor::DescriptorTable(descriptors);
        let sources = Sources { memtable: &memtable, sequence, runs, tree: tree.id(), descriptors };
        read(&sources).map(Some).map_err(|error| self.translate(error.into()))
    }
}

impl Sources<'_> {
    /// The first block of a file that ends at or after `key`.
    pub fn find_block(&self, file: &File, key: &[u8]) -> lsm_tree::Result<Option<KeyedBlockHandle>> {
        let is_partitioned = file.regions.index.is_some();
        match self.seek_index(file, &file.regions.tli, key)? {
            Some(partition) if is_partitioned => self.seek_index(file, partition.as_ref(), key),
            block => Ok(block),
        }
    }
    pub fn data_block(&self, file: &File, handle: &KeyedBlockHandle) -> lsm_tree::Result<DataBlock> {
        self.load(file, handle.as_ref(), BlockType::Data).map(DataBlock::new)
    }
    /// As [`Sources::data_block`], but neither from nor into the block cache.
    pub fn uncached_data_block(file: &File, handle: &KeyedBlockHandle) -> lsm_tree::Result<DataBlock> {
        let opened = std::fs::File::open(&*file.path)?;
        let block = Block::from_file(&opened, *handle.as_ref(), file.metadata.data_block_compression)?;
        if block.header.block_type != BlockType::Data {
            return Err(lsm_tree::Error::InvalidTag(("BlockType", block.header.block_type.into())));
        }
        Ok(DataBlock::new(block))
    }
    /// False if the file's filter rules the key out.
    pub fn may_contain(&self, file: &File, key: &[u8]) -> lsm_tree::Result<bool> {
        let handle = match &file.regions.filter_tli {
            Some(partitions) => self.seek_index(file, partitions, key)?.map(KeyedBlockHandle::into_inner),
            None => file.regions.filter,
        };
        let Some(handle) = handle else { return Ok(true) };
        FilterBlock::new(self.load(file, &handle, BlockType::Filter)?).maybe_contains_hash(Filter::get_hash(key))
    }
    fn seek_index(&self, file: &File, handle: &BlockHandle, key: &[u8]) -> lsm_tree::Result<Option<KeyedBlockHandle>> {
        let index = IndexBlock::new(self.load(file, handle, BlockType::Index)?);
        let mut entries = index.iter();
        let found = if entries.seek(key, SeqNo::MAX) { entries.next() } else { None };
        Ok(found.map(|entry| entry.materialize(index.as_slice())))
    }
    /// Reads through the block cache, and verifies the checksum, as fjall does.
    fn load(&self, file: &File, handle: &BlockHandle, kind: BlockType) -> lsm_tree::Result<Block> {
        let compression = match kind {
            BlockType::Data => file.metadata.data_block_compression,
            BlockType::Filter => CompressionType::None,
            _ => file.metadata.index_block_compression,
        };
        load_block((self.tree, file.id()).into(), &file.path, &self.descriptors, &file.cache, handle, kind, compression)
    }
}

/// The files of a run that end at or after `key`.
pub(super) fn files_from<'a>(run: &'a [File], key: &[u8]) -> &'a [File] {
    &run[run.partition_point(|file| file.metadata.key_range.max()[..] < *key)..]
}

/// The value of a row; `None` for a tombstone.
pub(super) fn live_value(row: lsm_tree::InternalValue) -> Option<Slice> {
    (!row.key.is_tombstone()).then_some(row.value)
}
