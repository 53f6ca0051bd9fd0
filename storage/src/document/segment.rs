//! A segment: the documents of a range of ids, as one column for each of some fields.
//!
//! Invariant: its ids ascend, and it has every document of its range.

use super::column::{Column, EncodedValues};
use super::{Document, FieldTable, check};
use crate::engine::{Bytes, ScanRows, Snapshot};
use crate::{CollectionId, DatabaseId, DocumentId, FieldId, KeyRange, Result, key};
use std::ops::{Bound, ControlFlow, RangeBounds};
use std::sync::Arc;

/// Consecutive documents of a collection.
#[derive(Debug)]
pub struct Segment {
    pub(super) range: IdRange,
    pub(super) rows: usize,
    /// `None` if its reader did not ask for them.
    pub(super) ids: Option<Arc<[DocumentId]>>,
    pub(super) columns: Vec<(FieldId, Arc<Column>)>,
}

/// Ids from `start` (included) to `end` (excluded).
#[derive(Clone, Copy, Debug)]
pub struct IdRange {
    /// The first id that is in the range.
    pub start: DocumentId,
    /// The first id that is past the range; `None` for the rest of the collection.
    pub end: Option<DocumentId>,
}

/// The parts of a segment that a reader uses. One from a file has no others.
#[derive(Clone, Copy, Debug)]
pub struct Projection<'a> {
    /// The fields with a column.
    pub fields: &'a [FieldId],
    /// Whether it has [`Segment::ids`].
    pub has_ids: bool,
}

/// Makes a segment from the documents of a range, in the order of their ids.
pub struct SegmentBuilder {
    range: IdRange,
    rows_max: usize,
    ids: Vec<DocumentId>,
    columns: Vec<(FieldId, EncodedValues)>,
}

impl Segment {
    /// Long values end a segment early, at this size.
    pub(crate) const BYTES_MAX: usize = 2 << 20;

    /// The ids that it covers.
    pub fn range(&self) -> IdRange {
        self.range
    }

    /// The number of its rows.
    pub fn rows(&self) -> usize {
        self.rows
    }

    /// The number of its rows with a lesser id.
    pub fn rows_before(&self, id: DocumentId) -> usize {
        if id <= self.range.start { 0 } else { self.ids().partition_point(|own| *own < id) }
    }

    /// The id of each row.
    pub fn ids(&self) -> &[DocumentId] {
        self.ids.as_ref().expect("a segment has ids if it was read for them")
    }

    /// The fields that have a column.
    pub fn fields(&self) -> impl Iterator<Item = FieldId> {
        self.columns.iter().map(|(field, _)| *field)
    }

    /// The column of one of [`Segment::fields`].
    pub fn column(&self, field: FieldId) -> &Column {
        &self.columns.iter().find(|(own, _)| *own == field).expect("a segment has the fields that it was read for").1
    }

    /// Its size in memory.
    pub fn bytes(&self) -> usize {
        let columns: usize = self.columns.iter().map(|(_, column)| column.bytes()).sum();
        size_of::<Segment>() + self.ids.as_deref().map_or(0, size_of_val) + columns
    }
}

impl<'a> Projection<'a> {
    /// The ids and these fields.
    pub fn with_ids(fields: &'a [FieldId]) -> Projection<'a> {
        Projection { fields, has_ids: true }
    }
}

impl IdRange {
    /// True if `id` is in the range.
    #[inline]
    pub fn covers(self, id: DocumentId) -> bool {
        self.contains(&id)
    }

    /// The keys of a collection's documents in the range.
    pub fn keys(self, (database, collection): (DatabaseId, CollectionId)) -> KeyRange {
        let key = |id| key::document(database, collection, id);
        KeyRange { start: key(self.start), end: self.end.map_or_else(|| key::documents(database, collection).end, key) }
    }
}

impl RangeBounds<DocumentId> for IdRange {
    fn start_bound(&self) -> Bound<&DocumentId> {
        Bound::Included(&self.start)
    }

    fn end_bound(&self) -> Bound<&DocumentId> {
        self.end.as_ref().map_or(Bound::Unbounded, Bound::Excluded)
    }
}

impl SegmentBuilder {
    /// A builder for the first documents of `range`, at most `rows_max`.
    pub fn new(range: IdRange, fields: &[FieldId], rows_max: usize) -> SegmentBuilder {
        let columns = fields.iter().map(|field| (*field, EncodedValues::default())).collect();
        SegmentBuilder { range, rows_max, ids: Vec::new(), columns }
    }

    /// Adds the next document. Returns false if the segment is full, and ends before it.
    pub fn push(&mut self, id: DocumentId, document: Document<'_>) -> bool {
        self.push_table(id, document.table())
    }

    fn push_table(&mut self, id: DocumentId, table: FieldTable<'_>) -> bool {
        let fits = self.add_row(id);
        if fits {
            self.columns.iter_mut().for_each(|(field, values)| values.push(table.encoded(*field).0));
        }
        fits
    }

    /// Validates and adds stored rows. Returns the last key if it has taken `limit` of them.
    ///
    /// # Errors
    /// Those of `rows`; [`crate::Error::Corrupt`].
    pub fn push_rows(&mut self, rows: ScanRows<'_>, limit: usize) -> Result<Option<Bytes>> {
        for (count, row) in (1..).zip(rows) {
            let (key, cell) = row?;
            if !self.push_stored(&key, &cell.value)? {
                break;
            }
            if count == limit {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// As [`SegmentBuilder::push_rows`], with the newest documents that a snapshot has in a range.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`], [`crate::Error::Io`].
    pub fn push_range(&mut self, snapshot: &Snapshot, range: &KeyRange, limit: usize) -> Result<Option<Bytes>> {
        let (mut count, mut last) = (0, None);
        snapshot.visit_documents(range, &mut |key, stored| {
            let fits = self.push_stored(key, stored)?;
            count += 1;
            if fits && count < limit {
                return Ok(ControlFlow::Continue(()));
            }
            last = fits.then(|| Bytes::from(key));
            Ok(ControlFlow::Break(()))
        })?;
        Ok(last)
    }

    fn push_stored(&mut self, key: &[u8], stored: &[u8]) -> Result<bool> {
        let table = check::some_fields(stored, self.columns.iter().map(|(field, _)| *field))?;
        Ok(self.push_table(key::document_id(key)?, table))
    }

    /// Encodes the columns.
    pub fn finish(self) -> Segment {
        debug_assert!(self.ids.is_sorted_by(|one, next| one < next), "the ids of a segment ascend");
        let columns = self.columns.iter().map(|(field, values)| (*field, Arc::new(Column::of(values)))).collect();
        Segment { range: self.range, rows: self.ids.len(), ids: Some(self.ids.into()), columns }
    }

    #[inline]
    fn add_row(&mut self, id: DocumentId) -> bool {
        let bytes: usize = self.columns.iter().map(|(_, values)| values.size()).sum();
        let fits = self.ids.len() < self.rows_max && bytes < Segment::BYTES_MAX;
        if fits {
            self.ids.push(id);
        } else if self.range.covers(id) {
            self.range.end = Some(id);
        }
        fits
    }
}
