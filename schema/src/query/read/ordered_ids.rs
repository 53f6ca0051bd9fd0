//! The page of records that are known by id, found by an index that has them in order: no document is read but those of
//! the page, however many records match.

use super::page::{PageRequest, Part, Slice, whole};
use super::selection::Page;
use super::{BATCH, Reader};
use crate::Abort;
use crate::query::planner::access_path::{Access, AccessPath, ElementBound};
use crate::view::{RangeScan, Record};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{CollectionId, DocumentId};

/// Entries of an index that are passed in the time that it takes to read and sort by one document that is somewhere.
const PASSED: usize = 16;
/// Entries that are read at once at least.
const BATCH_MIN: usize = 64;

/// Records that are met in the order of an index.
pub(super) struct OrderedIdScan<'a> {
    /// Ascending.
    ids: &'a [DocumentId],
    /// Entries that may still be read: beyond, it is quicker to read all of the records and sort them.
    left: usize,
    gave_up: bool,
}

impl Reader<'_> {
    /// The page of the records with these ids, by an index that is in order. `None` when that takes longer than to sort them.
    pub(super) async fn page_among(
        &mut self,
        request: PageRequest<'_>,
        index: &AccessPath,
        ids: &[DocumentId],
    ) -> Result<Option<(Vec<Record>, Page)>, Abort> {
        let Access::Index { elements, .. } = &index.access else { return Ok(None) };
        let selects = elements.iter().any(|element| matches!(element.bound, ElementBound::Selected(_)));
        let wanted = (request.window.offset + request.window.count + 1) as f64;
        let left = ids.len() * PASSED;
        // They are thought to lie anywhere in the index, which has an entry for each record, and may all lie at its end.
        let entries = self.view.estimated_count(index.collection) as f64;
        let thought = 2.0 * wanted * entries / ids.len().max(1) as f64;
        if selects || index.width() != 1 || thought > left as f64 {
            return Ok(None);
        }
        let mut among = OrderedIdScan { ids, left, gave_up: false };
        let (records, mut page) = self.ordered_page(request, index, elements, Some(&mut among)).await?;
        if among.gave_up {
            sometimes("records that are wanted in order lie too far apart in an index");
            return Ok(None);
        }
        sometimes("records are found in order among the entries of an index");
        page.total = ids.len() as u64;
        Ok(Some((records, page)))
    }

    /// Reads on until there are enough of the records.
    pub(super) async fn part_among(
        &mut self,
        stream: &mut RangeScan,
        collection: CollectionId,
        among: &mut OrderedIdScan<'_>,
        slice: Slice,
    ) -> Result<Part, Abort> {
        let (mut found, mut skipped, mut more) = (Vec::new(), 0, false);
        let mut batch = (4 * (slice.offset + slice.count + 1)).clamp(BATCH_MIN, BATCH);
        while !more && (slice.more || found.len() < slice.count) && skipped + found.len() < among.ids.len() {
            let rows = stream.next(&mut self.view, batch.min(among.left)).await?;
            if rows.is_empty() {
                among.gave_up |= !stream.has_ended();
                break;
            }
            among.left -= rows.len();
            batch = (2 * batch).min(BATCH);
            for id in rows.ids() {
                let id = id?;
                if among.ids.binary_search(&id).is_err() {
                    continue;
                }
                if skipped < slice.offset {
                    skipped += 1;
                } else if found.len() < slice.count {
                    found.push(id);
                } else {
                    more = true;
                    break;
                }
            }
        }
        let records = self.view.records(collection, &found).await?;
        Ok(Part { records: whole(records)?, skipped, more })
    }
}
