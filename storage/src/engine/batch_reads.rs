//! A snapshot's reads of many cells at once: by their keys, or lent to a visitor in key order.

use super::Space;
use super::cell::Cell;
use super::live_rows::LiveRows;
use super::snapshot::Snapshot;
use crate::{Key, KeyRange, Result, Version};
use std::ops::ControlFlow;

/// Takes the key and the value of a cell.
pub(crate) type CellVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>> + 'a;

impl Snapshot {
    /// As [`Snapshot::get`] for each key. `None` as soon as the tables have returned more than `bytes_max` bytes.
    pub(super) fn get_batch(
        &self,
        space: Space,
        keys: &[Key],
        at: Version,
        bytes_max: usize,
    ) -> Result<Option<Vec<Option<Cell>>>> {
        let mut cells = Vec::with_capacity(keys.len());
        for key in keys {
            self.check(space, key, at)?;
            cells.push(if self.holdings.holds(space, key) { self.cached_cell(space, key, at) } else { None });
        }
        self.read_missing(space, keys, cells, bytes_max, |key, newest| self.as_of(space, key, newest, at))
    }

    /// As [`Snapshot::newest_for_apply`] for each key.
    pub(super) fn newest_batch_for_apply(&self, space: Space, keys: &[&[u8]]) -> Result<Vec<Option<Cell>>> {
        if space == Space::Document && keys.iter().any(|key| crate::key::is_chunk(key)) {
            return keys.iter().map(|key| self.newest_for_apply(space, key)).collect();
        }
        let cells = Vec::from_iter(keys.iter().map(|key| self.peek_document(space, key)));
        let cells = self.read_missing(space, keys, cells, usize::MAX, |_, newest| Ok(newest))?;
        Ok(cells.expect("the rows have no limit"))
    }

    /// Replaces each `None` with what `complete` makes of the newest cell of its key, unless those cells have more than
    /// `bytes_max` bytes.
    fn read_missing(
        &self,
        space: Space,
        keys: &[impl AsRef<[u8]>],
        mut cells: Vec<Option<Cell>>,
        bytes_max: usize,
        complete: impl Fn(&[u8], Option<Cell>) -> Result<Option<Cell>>,
    ) -> Result<Option<Vec<Option<Cell>>>> {
        if cells.iter().all(Option::is_some) {
            return Ok(Some(cells));
        }
        let missing = keys.iter().zip(&mut cells).filter(|(_, cell)| cell.is_none());
        let (keys, gaps): (Vec<&[u8]>, Vec<_>) = missing.map(|(key, cell)| (key.as_ref(), cell)).unzip();
        let Some(rows) = self.engine.tables.get_many(&self.view, space.newest(), &keys, bytes_max)? else {
            return Ok(None);
        };
        let mut bytes = 0;
        for ((key, gap), row) in keys.into_iter().zip(gaps).zip(rows) {
            // A row of a memtable is copied for the cache, and an earlier version is read from the history.
            *gap = complete(key, row.as_ref().map(Cell::decode).transpose()?)?;
            bytes += gap.as_ref().map_or(0, |cell| cell.value.len());
            if bytes > bytes_max {
                return Ok(None);
            }
        }
        Ok(Some(cells))
    }

    /// Visits the newest documents of a range in key order, until the visitor breaks or fails. They are not validated.
    pub(crate) fn visit_documents(&self, range: &KeyRange, visit: &mut CellVisitor<'_>) -> Result<()> {
        let mut failure = None;
        LiveRows::visit(self, Space::Document, (&range.start, &range.end), &mut |key, row| {
            Cell::value_of(row).and_then(|value| visit(key, value)).unwrap_or_else(|error| {
                failure = Some(error);
                ControlFlow::Break(())
            })
        })?;
        failure.map_or(Ok(()), Err)
    }
}
