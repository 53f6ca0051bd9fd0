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
    /// As [`Snapshot::get`] for each key.
    pub(super) fn get_batch(&self, space: Space, keys: &[Key], at: Version) -> Result<Vec<Option<Cell>>> {
        let mut cells = Vec::with_capacity(keys.len());
        for key in keys {
            self.check(space, key, at)?;
            cells.push(if self.holdings.holds(space, key) { self.cached_cell(space, key, at) } else { None });
        }
        self.read_missing(space, keys, &mut cells, |key, newest| self.as_of(space, key, newest, at))?;
        Ok(cells)
    }

    /// As [`Snapshot::newest_for_apply`] for each key.
    pub(super) fn newest_batch_for_apply(&self, space: Space, keys: &[&[u8]]) -> Result<Vec<Option<Cell>>> {
        let mut cells = Vec::from_iter(keys.iter().map(|key| self.peek_document(space, key)));
        self.read_missing(space, keys, &mut cells, |_, newest| Ok(newest))?;
        Ok(cells)
    }

    /// Replaces each `None` with what `complete` makes of the newest cell of its key.
    fn read_missing(
        &self,
        space: Space,
        keys: &[impl AsRef<[u8]>],
        cells: &mut [Option<Cell>],
        complete: impl Fn(&[u8], Option<Cell>) -> Result<Option<Cell>>,
    ) -> Result<()> {
        if cells.iter().all(Option::is_some) {
            return Ok(());
        }
        let missing = keys.iter().zip(cells).filter(|(_, cell)| cell.is_none());
        let (keys, cells): (Vec<&[u8]>, Vec<_>) = missing.map(|(key, cell)| (key.as_ref(), cell)).unzip();
        let rows = self.engine.tables.get_many(&self.view, space.newest(), &keys)?;
        for ((key, cell), row) in keys.into_iter().zip(cells).zip(rows) {
            *cell = complete(key, row.as_ref().map(Cell::decode).transpose()?)?;
        }
        Ok(())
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
