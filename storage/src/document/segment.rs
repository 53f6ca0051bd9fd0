//! A segment: the documents of a range of ids, as one column for each of some fields.
//!
//! Invariant: its ids ascend, and it has every document of its range.

use super::Document;
use super::column::{Column, EncodedValues};
use crate::engine::{Bytes, ScanRows};
use crate::{CollectionId, DatabaseId, DocumentId, FieldId, KeyRange, Result, key};
use std::ops::{Bound, RangeBounds};

/// Long values end a segment early, at this size.
const BYTES_MAX: usize = 2 << 20;

/// Consecutive documents of a collection.
#[derive(Debug)]
pub struct Segment {
    range: IdRange,
    ids: Vec<DocumentId>,
    columns: Vec<(FieldId, Column)>,
}

/// Ids from `start` (included) to `end` (excluded).
#[derive(Clone, Copy, Debug)]
pub struct IdRange {
    /// The first id that is in the range.
    pub start: DocumentId,
    /// The first id that is past the range; `None` for the rest of the collection.
    pub end: Option<DocumentId>,
}

/// Makes a segment from the documents of a range, in the order of their ids.
pub struct SegmentBuilder {
    range: IdRange,
    rows_max: usize,
    ids: Vec<DocumentId>,
    columns: Vec<(FieldId, EncodedValues)>,
}

/// Makes a changed copy of a segment. It keeps only the columns' values of the documents that it is given.
pub struct SegmentPatch<'a> {
    original: &'a Segment,
    /// The first row that is neither copied nor replaced.
    row: usize,
    builder: SegmentBuilder,
}

impl Segment {
    /// The ids that it covers.
    pub fn range(&self) -> IdRange {
        self.range
    }

    /// The id of each row.
    pub fn ids(&self) -> &[DocumentId] {
        &self.ids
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
        size_of::<Segment>() + size_of_val(&self.ids[..]) + columns
    }

    /// Begins a copy in which some ids have another document or none.
    pub fn patch(&self) -> SegmentPatch<'_> {
        let builder = SegmentBuilder::new(self.range, &Vec::from_iter(self.fields()), usize::MAX);
        SegmentPatch { original: self, row: 0, builder }
    }

    /// As [`Segment::patch`], with all changes at once.
    pub fn patched<'d>(&self, changes: impl Iterator<Item = (DocumentId, Option<Document<'d>>)>) -> Segment {
        let mut patch = self.patch();
        changes.for_each(|(id, document)| patch.change(id, document));
        patch.finish()
    }
}

impl SegmentPatch<'_> {
    /// Gives an id another document or none. The ids must ascend.
    pub fn change(&mut self, id: DocumentId, document: Option<Document<'_>>) {
        self.copy_until(self.original.ids.partition_point(|own| *own < id));
        self.row += usize::from(self.original.ids.get(self.row) == Some(&id));
        if let Some(document) = document {
            self.builder.push(id, document);
        }
    }

    /// The copy. Long values may have shortened its range.
    pub fn finish(mut self) -> Segment {
        self.copy_until(self.original.ids.len());
        self.builder.finish()
    }

    fn copy_until(&mut self, end: usize) {
        while self.row < end {
            self.builder.copy(self.original, self.row);
            self.row += 1;
        }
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
        let fits = self.add_row(id);
        if fits {
            let table = document.table();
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
            if !self.push(key::document_id(&key)?, Document::open(&cell.value)?) {
                break;
            }
            if count == limit {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }

    /// Encodes the columns.
    pub fn finish(mut self) -> Segment {
        debug_assert!(self.ids.is_sorted_by(|one, next| one < next), "the ids of a segment ascend");
        self.ids.shrink_to_fit();
        let columns = self.columns.iter().map(|(field, values)| (*field, Column::of(values))).collect();
        Segment { range: self.range, ids: self.ids, columns }
    }

    fn copy(&mut self, from: &Segment, row: usize) {
        if self.add_row(from.ids[row]) {
            self.columns.iter_mut().zip(&from.columns).for_each(|((_, values), (_, column))| column.copy(row, values));
        }
    }

    #[inline]
    fn add_row(&mut self, id: DocumentId) -> bool {
        let bytes: usize = self.columns.iter().map(|(_, values)| values.size()).sum();
        let fits = self.ids.len() < self.rows_max && bytes < BYTES_MAX;
        if fits {
            self.ids.push(id);
        } else if self.range.covers(id) {
            self.range.end = Some(id);
        }
        fits
    }
}
