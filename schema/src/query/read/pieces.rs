//! Reads the ranges of an index in growing pieces, so that a caller that stops early has paid for few entries.
//!
//! Invariant: each entry is read once. The records of a piece come in the order of their ids.

use super::{BATCH, Reader};
use crate::TransactionError;
use crate::filter::Filter;
use crate::query::planner::access_path::{Access, AccessPath};
use crate::query::planner::key_ranges::key_ranges;
use crate::view::{IndexRef, Record};
use std::collections::VecDeque;
use vivarium_storage::engine::Scan;
use vivarium_storage::{DocumentId, KeyRange, key};

/// The entries of each range in the first piece, and the factor by which pieces grow.
const FIRST_ENTRIES: usize = 32;
const GROWTH: usize = 4;
/// The entries of all ranges in one piece.
const ENTRIES_MAX: usize = FIRST_ENTRIES * BATCH;

/// What is left of an index access.
pub(crate) struct Pieces {
    index: IndexRef,
    ranges: VecDeque<KeyRange>,
    /// The entries of each range in the next piece.
    entries: usize,
    /// The ids of the last piece that have not been fetched, descending.
    ids: Vec<DocumentId>,
}

impl Pieces {
    /// The ranges must be disjoint, and the index must have one entry for each record.
    pub(crate) fn new(index: IndexRef, ranges: Vec<KeyRange>) -> Pieces {
        Pieces { index, ranges: ranges.into(), entries: FIRST_ENTRIES, ids: Vec::new() }
    }

    /// `None` unless the access reads ranges of an index that has one entry for each record.
    pub(super) async fn of(reader: &mut Reader<'_>, path: &AccessPath) -> Result<Option<Pieces>, TransactionError> {
        let Access::Index { index, unique, elements, rest, .. } = &path.access else { return Ok(None) };
        let declared = reader.view.collection(path.collection).index(*index);
        if *unique && rest.is_empty() || declared.is_none_or(|it| it.elements.iter().any(|element| element.each)) {
            return Ok(None);
        }
        let elements = reader.resolve_subqueries(elements).await?;
        let ranges = key_ranges(key::index(reader.view.database(), *index), &elements, None);
        Ok(Some(Pieces::new(path.index(), ranges)))
    }

    /// Those of at most `count` more records that match a filter; `None` at the end.
    pub(crate) async fn next(
        &mut self,
        reader: &mut Reader<'_>,
        filter: Option<&Filter>,
        count: usize,
    ) -> Result<Option<Vec<Record>>, TransactionError> {
        if self.ids.is_empty() {
            if self.ranges.is_empty() {
                return Ok(None);
            }
            self.read_piece(reader).await?;
        }
        reader.fetch_last(self.index.target, &mut self.ids, filter, count).await.map(Some)
    }

    async fn read_piece(&mut self, reader: &mut Reader<'_>) -> Result<(), TransactionError> {
        let count = self.ranges.len().min(BATCH);
        let limit = self.entries.min(ENTRIES_MAX / count);
        self.entries = GROWTH * limit;
        let mut scans: Vec<Scan> =
            self.ranges.drain(..count).map(|range| Scan { range, reverse: false, limit }).collect();
        let found = reader.view.next_entries(self.index, &mut scans).await?;
        for (entries, Scan { range, .. }) in found.iter().zip(scans) {
            for entry in entries {
                self.ids.push(entry.id()?);
            }
            if !range.is_empty() {
                self.ranges.push_back(range);
            }
        }
        self.ids.sort_unstable_by(|one, other| other.cmp(one));
        Ok(())
    }
}
