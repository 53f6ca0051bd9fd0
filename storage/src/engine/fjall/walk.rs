//! Walks a range in key order and lends each row to a visitor, straight from its block.
//!
//! Sources are compared only where they interleave: one that has the next rows alone is read without merging.

use super::sources::{File, Sources, files_from};
use super::{Table, Tables, View};
use crate::Result;
use crate::runtime::mutant;
use fjall::{SeqNo, Slice};
use lsm_tree::table::data_block::DataBlockParsedItem;
use std::collections::VecDeque;
use std::ops::ControlFlow;

/// Takes the key and the value of a row.
pub(in crate::engine) type RowVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

/// The keys of one source, each with its newest visible row.
struct Cursor<'a> {
    rows: SourceRows<'a>,
    key: Vec<u8>,
    /// The buffer in which the next key is put together.
    next_key: Vec<u8>,
    has_ended: bool,
}

enum SourceRows<'a> {
    /// The keys and values that follow, and the present value. `None` is a tombstone.
    Memtable(Box<dyn Iterator<Item = (Slice, Option<Slice>)> + 'a>, Option<Slice>),
    Run(RunRows<'a>),
}

/// The rows of a run, one block at a time.
struct RunRows<'a> {
    sources: &'a Sources<'a>,
    run: &'a [File],
    /// The first key after the block.
    next_start: Vec<u8>,
    end: &'a [u8],
    block: Slice,
    /// The rest of the block, from the present row on.
    rows: VecDeque<DataBlockParsedItem>,
}

impl Tables {
    /// Visits the rows from `start` (included) to `end` (excluded) until the visitor breaks.
    pub fn walk(
        &self,
        view: &View,
        table: Table,
        (start, end): (&[u8], &[u8]),
        visit: &mut RowVisitor<'_>,
    ) -> Result<ControlFlow<()>> {
        if let Some(flow) = self.read_sources(view, table, |sources| walk(sources, start, end, visit))? {
            return Ok(flow);
        }
        for row in self.range(view, table, start, end) {
            let (key, value) = row?;
            if visit(&key, &value).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}

fn walk(
    sources: &Sources<'_>,
    start: &[u8],
    end: &[u8],
    visit: &mut RowVisitor<'_>,
) -> lsm_tree::Result<ControlFlow<()>> {
    let runs = sources.runs.iter().map(|run| SourceRows::Run(RunRows::new(sources, run, start, end)));
    let all = memtable_rows(sources, start, end).into_iter().chain(runs);
    let mut cursors = all.map(Cursor::new).collect::<lsm_tree::Result<Vec<_>>>()?;
    let (mut least, mut limit) = (Vec::new(), Vec::new());
    loop {
        cursors.retain(|cursor| !cursor.has_ended && *cursor.key < *end);
        // Of equal keys it is the first, which is the newest.
        let Some(first) = (0..cursors.len()).min_by_key(|nth| &cursors[*nth].key) else {
            return Ok(ControlFlow::Continue(()));
        };
        least.clone_from(&cursors[first].key);
        end.clone_into(&mut limit);
        for (_, other) in cursors.iter_mut().enumerate().filter(|(nth, _)| *nth != first) {
            if other.key == least {
                other.advance()?;
            }
            if !other.has_ended && other.key < limit {
                limit.clone_from(&other.key);
            }
        }
        if cursors[first].visit_below(&limit, visit)?.is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
}

fn memtable_rows<'a>(sources: &Sources<'a>, start: &[u8], end: &[u8]) -> Option<SourceRows<'a>> {
    let (memtable, sequence) = (sources.memtable, sources.sequence);
    // The type of these keys is private, so the bounds are made from one of them.
    let mut low = memtable.items.front()?.key().clone();
    low.seqno = SeqNo::MAX;
    let mut high = low.clone();
    (low.user_key, high.user_key) = (start.into(), end.max(start).into());
    let visible = memtable.items.range(low..high).filter(move |row| row.key().seqno < sequence);
    let rows =
        visible.map(|row| (row.key().user_key.clone(), (!row.key().is_tombstone()).then(|| row.value().clone())));
    Some(SourceRows::Memtable(Box::new(rows), None))
}

impl<'a> Cursor<'a> {
    fn new(rows: SourceRows<'a>) -> lsm_tree::Result<Cursor<'a>> {
        // No stored key is empty.
        let mut cursor = Cursor { rows, key: Vec::new(), next_key: Vec::new(), has_ended: false };
        cursor.advance()?;
        Ok(cursor)
    }

    fn visit_below(&mut self, limit: &[u8], visit: &mut RowVisitor<'_>) -> lsm_tree::Result<ControlFlow<()>> {
        while !self.has_ended && *self.key < *limit {
            if self.value().is_some_and(|value| visit(&self.key, value).is_break()) {
                return Ok(ControlFlow::Break(()));
            }
            self.advance()?;
        }
        Ok(ControlFlow::Continue(()))
    }

    /// `None` for a tombstone.
    fn value(&self) -> Option<&[u8]> {
        match &self.rows {
            SourceRows::Memtable(_, value) => value.as_deref(),
            SourceRows::Run(run) => run.rows.front()?.value.as_ref().map(|value| &run.block[value.0..value.1]),
        }
    }

    /// Moves to the next key, past the older versions of this one.
    fn advance(&mut self) -> lsm_tree::Result<()> {
        loop {
            self.next_key.clear();
            match &mut self.rows {
                SourceRows::Memtable(rows, value) => {
                    if let Some((key, next)) = rows.next() {
                        self.next_key.extend_from_slice(&key);
                        *value = next;
                    }
                }
                SourceRows::Run(run) => run.advance(&mut self.next_key)?,
            }
            self.has_ended = self.next_key.is_empty();
            if self.has_ended || self.next_key != self.key || mutant("walk-visits-older-versions") {
                std::mem::swap(&mut self.key, &mut self.next_key);
                return Ok(());
            }
        }
    }
}

impl<'a> RunRows<'a> {
    fn new(sources: &'a Sources<'a>, run: &'a [File], start: &[u8], end: &'a [u8]) -> RunRows<'a> {
        RunRows { sources, run, next_start: start.to_vec(), end, block: Slice::default(), rows: VecDeque::new() }
    }

    /// Moves to the next row and appends its key, if there is one.
    fn advance(&mut self, key: &mut Vec<u8>) -> lsm_tree::Result<()> {
        self.rows.pop_front();
        if self.rows.is_empty() {
            self.load_block()?;
        }
        if let Some(row) = self.rows.front() {
            let block = &self.block[..];
            if let Some(prefix) = &row.prefix {
                key.extend_from_slice(&block[prefix.0..prefix.1]);
            }
            key.extend_from_slice(&block[row.key.0..row.key.1]);
        }
        Ok(())
    }

    /// Loads the rows of the next block that the range reaches. Older versions of the last key are left out.
    fn load_block(&mut self) -> lsm_tree::Result<()> {
        self.run = files_from(self.run, &self.next_start);
        let is_reached = |file: &&File| *self.next_start < *self.end && file.metadata.key_range.min()[..] < *self.end;
        let Some(file) = self.run.first().filter(is_reached) else { return Ok(()) };
        // Its range of keys says that it has such a block.
        let handle = self.sources.find_block(file, &self.next_start)?.ok_or(lsm_tree::Error::Unrecoverable)?;
        let block = self.sources.data_block(file, &handle)?;
        let mut rows = block.iter();
        rows.seek(&self.next_start);
        self.rows.extend(rows);
        self.block = block.as_slice().clone();
        handle.end_key()[..].clone_into(&mut self.next_start);
        self.next_start.push(0);
        Ok(())
    }
}
