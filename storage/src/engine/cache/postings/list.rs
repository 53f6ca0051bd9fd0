//! A posting list: the entries of an index whose keys have one prefix, in the order of their records.
//!
//! After that prefix a key has a head, which may be empty, and its record's id. A list has each head once, and does not
//! know what it means. Invariant: no block is empty, and the entries of all blocks ascend.

use crate::DocumentId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The entries of a new block. Writes may double them before it is split.
const BLOCK_ENTRIES: usize = 128;
/// What a block or a head takes besides its content.
const PART_BYTES: usize = 64;

/// A record, and the position of a head in [`PostingList::heads`].
type Entry = (DocumentId, u32);

/// An immutable list. A patched copy shares the blocks that have not changed.
#[derive(Debug, Default)]
pub struct PostingList {
    heads: Arc<Vec<Box<[u8]>>>,
    blocks: Vec<Arc<Block>>,
    count: usize,
    bytes: usize,
}

#[derive(Debug)]
struct Block {
    ids: Box<[DocumentId]>,
    /// One for each id, or none if all are 0.
    heads: Box<[u32]>,
}

/// Makes a list from the ends of its keys, which ascend.
#[derive(Default)]
pub struct PostingListBuilder {
    heads: Vec<Box<[u8]>>,
    entries: Vec<Entry>,
}

impl PostingList {
    /// The number of its entries.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Its size in memory.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The heads of its entries, and maybe of former ones.
    pub fn heads(&self) -> &[Box<[u8]>] {
        &self.heads
    }

    /// Calls `visit` with the record and the position of the head of each entry. The records ascend, and may repeat.
    pub fn for_each(&self, mut visit: impl FnMut(DocumentId, usize)) {
        self.blocks.iter().flat_map(|block| block.entries()).for_each(|(id, head)| visit(id, head as usize));
    }

    /// Appends the records of its first `most` entries.
    pub fn append_ids(&self, most: usize, ids: &mut Vec<DocumentId>) {
        let end = ids.len() + most.min(self.count);
        ids.reserve(end - ids.len());
        for block in &self.blocks {
            ids.extend_from_slice(&block.ids[..block.ids.len().min(end - ids.len())]);
        }
    }

    /// Keeps those of the ascending ids that it has. It opens only the blocks in whose span they are.
    pub fn intersect(&self, ids: &mut Vec<DocumentId>) {
        let mut blocks = self.blocks.as_slice();
        ids.retain(|id| {
            if blocks.first().is_some_and(|block| block.last().0 < *id) {
                blocks = &blocks[blocks.partition_point(|block| block.last().0 < *id)..];
            }
            blocks.first().is_some_and(|block| block.ids.binary_search(id).is_ok())
        });
    }

    /// A copy in which each of these distinct ends of keys is present or not. `None` if one of them has no id.
    pub fn patched(&self, changes: &[(&[u8], bool)]) -> Option<PostingList> {
        let mut numbers = BTreeMap::from_iter(self.heads.iter().map(|head| &**head).zip(0_u32..));
        let (mut heads, mut edits) = (self.heads.clone(), Vec::new());
        for &(end, is_present) in changes {
            let (head, id) = split(end)?;
            if is_present && !numbers.contains_key(head) {
                numbers.insert(head, heads.len() as u32);
                Arc::make_mut(&mut heads).push(head.into());
            }
            edits.extend(numbers.get(head).map(|number| ((id, *number), is_present)));
        }
        edits.sort_unstable();
        let (mut blocks, mut edits) = (Vec::with_capacity(self.blocks.len() + 1), edits.as_slice());
        if self.blocks.is_empty() {
            push_edited(&mut blocks, Vec::new(), edits);
        }
        for (count, block) in (1..).zip(&self.blocks) {
            let is_own = |(entry, _): &(Entry, bool)| count == self.blocks.len() || *entry <= block.last();
            let (own, later) = edits.split_at(edits.partition_point(is_own));
            if own.is_empty() {
                blocks.push(block.clone());
            } else {
                push_edited(&mut blocks, block.entries().collect(), own);
            }
            edits = later;
        }
        Some(PostingList::new(heads, blocks))
    }

    fn new(heads: Arc<Vec<Box<[u8]>>>, blocks: Vec<Arc<Block>>) -> PostingList {
        let of_blocks = blocks.iter().map(|block| size_of_val(&*block.ids) + size_of_val(&*block.heads));
        let bytes = heads.iter().map(|head| head.len()).chain(of_blocks).map(|bytes| bytes + PART_BYTES).sum();
        PostingList { count: blocks.iter().map(|block| block.ids.len()).sum(), bytes, heads, blocks }
    }
}

impl PostingListBuilder {
    /// Adds an entry. False if it has no id.
    pub fn push(&mut self, end: &[u8]) -> bool {
        let Some((head, id)) = split(end) else { return false };
        if self.heads.last().is_none_or(|last| **last != *head) {
            self.heads.push(head.into());
        }
        self.entries.push((id, self.heads.len() as u32 - 1));
        true
    }

    /// The number of its entries.
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// Sorts and packs them.
    pub fn finish(mut self) -> PostingList {
        // This sort merges the runs of the heads.
        self.entries.sort();
        PostingList::new(Arc::new(self.heads), self.entries.chunks(BLOCK_ENTRIES).map(Block::of).collect())
    }
}

impl Block {
    fn of(entries: &[Entry]) -> Arc<Block> {
        let has_heads = entries.iter().any(|(_, head)| *head != 0);
        let heads = if has_heads { entries.iter().map(|(_, head)| *head).collect() } else { Box::default() };
        Arc::new(Block { ids: entries.iter().map(|(id, _)| *id).collect(), heads })
    }

    fn entries(&self) -> impl Iterator<Item = Entry> {
        self.ids.iter().enumerate().map(|(at, id)| (*id, self.heads.get(at).copied().unwrap_or(0)))
    }

    fn last(&self) -> Entry {
        (self.ids[self.ids.len() - 1], self.heads.last().copied().unwrap_or(0))
    }
}

/// Appends the blocks of some entries after their ascending edits.
fn push_edited(blocks: &mut Vec<Arc<Block>>, mut entries: Vec<Entry>, edits: &[(Entry, bool)]) {
    entries.retain(|entry| edits.binary_search_by(|(edited, _)| edited.cmp(entry)).is_err());
    entries.extend(edits.iter().filter(|(_, is_present)| *is_present).map(|(entry, _)| *entry));
    entries.sort();
    let size = if entries.len() < 2 * BLOCK_ENTRIES { 2 * BLOCK_ENTRIES } else { BLOCK_ENTRIES };
    blocks.extend(entries.chunks(size).map(Block::of));
}

fn split(end: &[u8]) -> Option<(&[u8], DocumentId)> {
    end.split_last_chunk().map(|(head, id)| (head, DocumentId(*id)))
}
