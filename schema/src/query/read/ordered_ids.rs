//! Pages a known set of ids by walking an index that has the requested order. Only the page's documents are read,
//! however many records match.

use super::page::{PageRecords, PageRequest, Slice, SliceRecords, require_all};
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::planner::access_path::{Access, AccessPath, ElementBound};
use crate::view::{RangeScan, Tried};
use vivarium_storage::runtime::{buggify_setting, sometimes};
use vivarium_storage::{CollectionId, DocumentId};

/// Index entries that can be skipped in the time of fetching and sorting one document.
const ENTRIES_PER_FETCH: usize = 16;
/// The minimum entries per read.
const BATCH_MIN: usize = 64;

/// A search for a set of ids along an ordered index.
pub(super) struct OrderedIdScan<'a> {
    /// Ascending.
    ids: &'a [DocumentId],
    /// The remaining entry budget. Beyond it, reading and sorting all the records is faster.
    left: usize,
}

impl Reader<'_> {
    /// The page of the records with these ids. It gives up if sorting them is quicker.
    pub(super) async fn page_of_ids(
        &mut self,
        request: PageRequest<'_>,
        index: &AccessPath,
        ids: &[DocumentId],
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let Access::Index { elements, .. } = &index.access else { return Ok(Tried::GaveUp) };
        let selects = elements.iter().any(|element| matches!(element.bound, ElementBound::Selected(_)));
        let wanted = (request.window.offset + request.window.count + 1) as f64;
        let left = ids.len() * ENTRIES_PER_FETCH;
        // The estimate assumes that the ids are spread over the index. In fact they may all be at its end.
        let entries = self.view.estimated_count(index.collection) as f64;
        let expected = 2.0 * wanted * entries / ids.len().max(1) as f64;
        let is_misjudged = buggify_setting("buggify: an ordered read tries its index with few entries to spare");
        if selects || !index.needs_no_sort() || index.width() != 1 || expected > left as f64 && !is_misjudged {
            return Ok(Tried::GaveUp);
        }
        let Some(attempt) = self.view.attempt() else { return Ok(Tried::GaveUp) };
        let mut id_scan = OrderedIdScan { ids, left: if is_misjudged { 2 * ids.len() } else { left } };
        let found = self.ordered_page(request, index, elements, None, Some(&mut id_scan)).await;
        let Tried::Done((records, mut page)) = self.finish_page(attempt, found)? else {
            sometimes("an ordered read gives up its index, and sorts");
            return Ok(Tried::GaveUp);
        };
        sometimes("records are found in order among the entries of an index");
        page.total = ids.len() as u64;
        Ok(Tried::Done((records, page)))
    }

    /// Reads until enough of the records are found. It gives up if the budget ends before.
    pub(super) async fn slice_of_ids(
        &mut self,
        stream: &mut RangeScan,
        collection: CollectionId,
        id_scan: &mut OrderedIdScan<'_>,
        slice: Slice,
    ) -> Result<Tried<SliceRecords>, TransactionError> {
        let (mut found, mut skipped, mut more) = (Vec::new(), 0, false);
        let mut batch = (4 * (slice.offset + slice.count + 1)).clamp(BATCH_MIN, BATCH);
        while !more && (slice.more || found.len() < slice.count) && skipped + found.len() < id_scan.ids.len() {
            let rows = stream.next_piece(&mut self.view, batch.min(id_scan.left)).await?;
            if rows.is_empty() {
                if !stream.has_ended() {
                    return Ok(Tried::GaveUp);
                }
                break;
            }
            id_scan.left -= rows.len();
            batch = (2 * batch).min(BATCH);
            for id in rows.ids() {
                let id = id?;
                if id_scan.ids.binary_search(&id).is_err() {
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
        Ok(Tried::Done(SliceRecords { records: require_all(records)?, skipped, more }))
    }
}
