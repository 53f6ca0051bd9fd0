//! The page of a select: streamed from an ordered access path, or sorted from an unordered one.

use super::index_ids::CandidateIds;
use super::memory::bytes_of;
use super::merge::{input_outputs, input_window, merge};
use super::ordered_ids::OrderedIdScan;
use super::ordered_range::OrderedRange;
use super::selection::Page;
use super::sort::SortKeys;
use super::top_k::TopK;
use super::{AGGREGATING_BATCH, BATCH, Reader};
use crate::TransactionError;
use crate::filter::Filter;
use crate::query::order::Order;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::{Access, AccessPath, Element};
use crate::query::select::Outputs;
use crate::query::window::Window;
use crate::view::{RangeScan, Record, ScanSource};
use vivarium_consensus::Error;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::{buggify_setting, mutant};
use vivarium_storage::{CollectionId, DocumentId, KeyRange};

/// A read in order gives way to a subquery if fewer than one of so many records match.
const RECORDS_FOR_EACH_MATCH: usize = 32;

/// The pages of one select: one for each parent, or a single one.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    /// Records of all pages.
    pub(crate) records: Vec<Record>,
    /// Their sort keys, when cursors are selected.
    pub(crate) keys: SortKeys,
    /// Which of the records each page has.
    pub(crate) pages: Vec<Page>,
}

/// The records of a slice.
pub(super) struct SliceRecords {
    pub(super) records: Vec<Record>,
    /// Records that the offset skipped.
    pub(super) skipped: usize,
    /// More records follow.
    pub(super) more: bool,
}

/// An offset and a limit within one scan.
#[derive(Clone, Copy)]
pub(super) struct Slice {
    pub(super) offset: usize,
    pub(super) count: usize,
    /// Whether to find out if more records follow.
    pub(super) more: bool,
}

/// The order, window and outputs of a page.
#[derive(Clone, Copy)]
pub(super) struct PageRequest<'a> {
    pub(super) order: &'a Order,
    pub(super) window: &'a Window,
    pub(super) outputs: Outputs,
}

impl Reader<'_> {
    /// The page of a select without parents. Its records are not charged to the memory budget.
    pub(crate) async fn root_page(&mut self, list: &SelectPlan, outputs: Outputs) -> Result<Pages, TransactionError> {
        if outputs == Outputs::default() {
            return Ok(Pages { pages: vec![Page::default()], ..Pages::default() });
        }
        let request = PageRequest { order: &list.order, window: &list.window, outputs };
        let (mut access_path, began) = (&list.access_path, self.start_step());
        let read_before = self.view.rows_read();
        let (mut records, mut page) = loop {
            let most = access_path.fallback.as_ref().map_or(usize::MAX, |(most, _)| *most);
            let streams = access_path.streams_for(outputs);
            let mut found = if streams { self.streamed_page(request, access_path, most).await } else { Ok(None) };
            if matches!(found, Ok(None)) && !(streams && access_path.fallback.is_some()) {
                found = self.sorted_page(list, access_path, outputs, most).await;
            }
            match (found, &access_path.fallback) {
                (Ok(Some(found)), _) => break found,
                (Ok(None) | Err(TransactionError::Consensus(Error::ReadsTooMuch { .. })), Some((_, fallback))) => {
                    self.view.count_as_speculative(read_before);
                    access_path = fallback;
                }
                (Err(error), _) => return Err(error),
                (Ok(None), None) => unreachable!("nothing is more than the most"),
            }
        };
        self.record_step(&list.access_path, 0, began);
        page.count = records.len();
        if !outputs.records {
            records.clear();
        }
        let keys = if outputs.cursors { self.sort_keys(&list.order, &records).await? } else { Vec::new() };
        Ok(Pages { records, keys, pages: vec![page] })
    }

    /// A page of rows that come in one sorted stream or in several; `None` if it would collect more than `most` of them.
    async fn streamed_page(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        most: usize,
    ) -> Result<Option<(Vec<Record>, Page)>, TransactionError> {
        let elements = match &access_path.access {
            Access::Union { parts, .. } => return Box::pin(self.union_page(request, parts, most)).await,
            Access::Index { elements, .. } => self.resolve_within(elements, most).await?,
            _ => Some(Vec::new()),
        };
        let Some(elements) = elements else { return Ok(None) };
        if access_path.is_one_stream(&elements) {
            return self.ordered_page(request, access_path, &elements, None, None).await;
        }
        Box::pin(self.merged_page(request, access_path, &elements, None, most)).await
    }

    /// Merges a page of each part.
    async fn union_page(
        &mut self,
        request: PageRequest<'_>,
        parts: &[AccessPath],
        most: usize,
    ) -> Result<Option<(Vec<Record>, Page)>, TransactionError> {
        let PageRequest { order, window, outputs } = request;
        let part_window = input_window(window);
        let wanted = PageRequest { order, window: &part_window, outputs: input_outputs(outputs) };
        let mut pages = Vec::with_capacity(parts.len());
        for part in parts {
            let found = if part.streams() {
                self.streamed_page(wanted, part, most).await?
            } else if let Some(candidates) = self.candidate_ids(part, most).await? {
                Some(self.page_of_candidates(wanted, part, candidates).await?)
            } else {
                None
            };
            let Some((records, page)) = found else { return Ok(None) };
            let keys = self.sort_keys(order, &records).await?;
            pages.push(Pages { records, keys, pages: vec![page] });
        }
        let merged = merge(pages, true, window);
        Ok(Some((merged.rows.into_iter().map(|(_, _, record)| record).collect(), merged.page)))
    }

    /// Seeks to the start of the page in an ordered range and reads only as far as needed. Each equality among
    /// `elements` has a single value. With `id_scan`, membership in that set replaces the residual filter.
    /// `None` if it gives up because few records match.
    pub(super) async fn ordered_page(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        elements: &[Element],
        parent: Option<DocumentId>,
        mut id_scan: Option<&mut OrderedIdScan<'_>>,
    ) -> Result<Option<(Vec<Record>, Page)>, TransactionError> {
        let PageRequest { order, window, outputs } = request;
        let Some(ordered) = OrderedRange::of(self.view.database(), access_path, elements, parent) else {
            return Ok(Some((Vec::new(), Page::default())));
        };
        let fixed = self.fixed_keys(access_path, elements, order);
        let mut places = [None, None];
        for (place, cursor) in places.iter_mut().zip([&window.after, &window.before]) {
            if let Some(cursor) = cursor {
                *place = Some(self.seek(&ordered, access_path, &fixed, order, &cursor.position).await?);
            }
        }
        let [after, before] = places;
        // In key order, regardless of the list's direction.
        let (low, high) = if ordered.reverse { (&before, &after) } else { (&after, &before) };
        let mut range = ordered.range.clone();
        if let Some(low) = low {
            range.start = low.behind.clone().max(range.start);
        }
        if let Some(high) = high {
            range.end = high.at.clone().min(range.end);
        }
        let mut stream = self.view.scan(ordered.source, range, ordered.reverse != window.backward);
        let more = if window.backward { outputs.previous } else { outputs.next };
        let part = if outputs.records || outputs.next || outputs.previous {
            let slice = Slice { offset: window.offset, count: window.count, more };
            self.read_slice(&mut stream, access_path, id_scan.as_deref_mut(), slice).await?
        } else {
            Some(SliceRecords { records: Vec::new(), skipped: 0, more: false })
        };
        let Some(part) = part else { return Ok(None) };
        // The ranges above and below the cursors, in key order.
        let mut behind = high.as_ref().map_or_else(|| ordered.range.end.clone(), |high| high.at.clone());
        let mut in_front = low.as_ref().map_or_else(|| ordered.range.start.clone(), |low| low.behind.clone());
        if low.is_some() && high.is_some() && in_front > behind {
            // The cursors cross: the page is empty and positioned at `after`.
            if ordered.reverse { in_front.clone_from(&behind) } else { behind.clone_from(&in_front) }
        }
        let behind = KeyRange { start: behind.max(ordered.range.start.clone()), end: ordered.range.end.clone() };
        let in_front = KeyRange { start: ordered.range.start.clone(), end: in_front.min(ordered.range.end.clone()) };
        let (earlier, later) = if ordered.reverse { (behind, in_front) } else { (in_front, behind) };
        let previous = outputs.previous && if window.backward { part.more } else { part.skipped > 0 };
        let next = outputs.next && if window.backward { part.skipped > 0 } else { part.more };
        let mut page = Page { previous, next, ..Page::default() };
        for (is_wanted, has_any, range) in
            [(outputs.previous, &mut page.previous, earlier), (outputs.next, &mut page.next, later)]
        {
            if is_wanted && !*has_any {
                let found = self.any(ordered.source, range, access_path, id_scan.as_deref_mut()).await?;
                let Some(found) = found else { return Ok(None) };
                *has_any = found;
            }
        }
        if outputs.total && id_scan.is_none() {
            page.total = match &access_path.access {
                Access::Documents { .. } => self.view.count(access_path.collection).await?,
                Access::Index { elements, .. } if elements.is_empty() => {
                    self.view.count(access_path.collection).await?
                }
                _ => self.view.scan(ordered.source, ordered.range.clone(), false).count(&mut self.view).await?,
            };
        }
        let mut records = part.records;
        if window.backward {
            records.reverse();
        }
        Ok(Some((records, page)))
    }

    /// Reads until there are enough matching records; `None` if it gives up.
    async fn read_slice(
        &mut self,
        stream: &mut RangeScan,
        access_path: &AccessPath,
        id_scan: Option<&mut OrderedIdScan<'_>>,
        slice: Slice,
    ) -> Result<Option<SliceRecords>, TransactionError> {
        if let Some(id_scan) = id_scan {
            return self.slice_of_ids(stream, access_path.collection, id_scan, slice).await;
        }
        let Slice { offset, count, more: more_wanted } = slice;
        let Some(filter) = &access_path.residual else {
            let skipped = stream.skip(&mut self.view, offset).await?;
            let mut rows = stream.next(&mut self.view, count + usize::from(more_wanted)).await?;
            self.record_step(access_path, rows.len(), None);
            let more = rows.len() > count;
            rows.truncate(count);
            let records = rows.records(&mut self.view).await?;
            return Ok(Some(SliceRecords { records, skipped, more }));
        };
        let (mut records, mut skipped, mut scanned) = (Vec::new(), 0, 0);
        let is_hasty = buggify_setting("buggify: a filtered scan turns to columns after two records");
        let mut batch = if is_hasty {
            2
        } else if access_path.leaves_only_read_rule() {
            (offset + count + usize::from(more_wanted)).clamp(1, BATCH)
        } else {
            (2 * (count + 1)).clamp(16, BATCH)
        };
        if mutant("filter-applied-after-page-limit") {
            let rows = stream.next(&mut self.view, offset + count + usize::from(more_wanted)).await?;
            let more = rows.len() > offset + count;
            let found = rows.records(&mut self.view).await?;
            let mut records = self.matching(Some(filter), found).await?;
            records.truncate(count);
            return Ok(Some(SliceRecords { records, skipped: offset, more }));
        }
        stream.narrow(&mut self.view, Some(filter)).await;
        loop {
            let rows = stream.next_piece(&mut self.view, batch).await?;
            self.record_step(access_path, rows.len(), None);
            let Some(last) = rows.ids().next_back().transpose()? else {
                return Ok(Some(SliceRecords { records, skipped, more: false }));
            };
            scanned += rows.len();
            let mut found = rows.records(&mut self.view).await?;
            if mutant("filtered-batch-loses-last-row") && found.len() == batch {
                found.pop();
            }
            let mut matched = self.matching(Some(filter), found).await?;
            skipped += matched.drain(..matched.len().min(offset - skipped)).len();
            records.append(&mut matched);
            if records.len() > count {
                records.truncate(count);
                return Ok(Some(SliceRecords { records, skipped, more: true }));
            }
            if skipped == offset && records.len() == count && !more_wanted {
                return Ok(Some(SliceRecords { records, skipped, more: false }));
            }
            if let Some(sampled) = access_path.sampled_records().filter(|_| !mutant("sparse-read-never-gives-way")) {
                if is_hasty || scanned >= sampled.max((skipped + records.len()) * RECORDS_FOR_EACH_MATCH) {
                    return Ok(None);
                }
            } else if stream.reads_collection_to_its_end(&self.view)
                && (is_hasty || self.is_selective(records.len(), scanned))
                && let Some(scan) = self.view.column_scan(access_path.collection, Some(filter), &[]).await?
            {
                let found = SliceRecords { records, skipped, more: false };
                return Box::pin(self.finish_slice(scan.after(last), access_path, slice, found)).await.map(Some);
            }
            batch = (batch * 2).min(if batch * 2 > BATCH && filter.aggregates() { AGGREGATING_BATCH } else { BATCH });
        }
    }

    /// Whether a range has any matching record; `None` if the search gives up.
    async fn any(
        &mut self,
        source: ScanSource,
        range: KeyRange,
        access_path: &AccessPath,
        id_scan: Option<&mut OrderedIdScan<'_>>,
    ) -> Result<Option<bool>, TransactionError> {
        let mut stream = self.view.scan(source, range, false);
        let slice = Slice { offset: 0, count: 0, more: true };
        Ok(self.read_slice(&mut stream, access_path, id_scan, slice).await?.map(|found| found.more))
    }

    /// The page of an unordered access: reads all matches and keeps the top k. `None` beyond `most` candidates.
    async fn sorted_page(
        &mut self,
        list: &SelectPlan,
        access_path: &AccessPath,
        outputs: Outputs,
        most: usize,
    ) -> Result<Option<(Vec<Record>, Page)>, TransactionError> {
        if let Some(circles) = list.circles.as_deref().filter(|_| !outputs.total)
            && let Some(found) = Box::pin(self.page_by_circles(list, circles)).await?
        {
            return Ok(Some(found));
        }
        if let Access::Documents { .. } = access_path.access {
            return Box::pin(self.page_of_collection(list, access_path, outputs)).await.map(Some);
        }
        let request = PageRequest { order: &list.order, window: &list.window, outputs };
        let read_before = self.view.rows_read();
        let Some(candidates) = self.candidate_ids(access_path, most).await? else { return Ok(None) };
        if access_path.is_speculative {
            self.view.count_as_speculative(read_before);
        }
        let filter = access_path.remaining_filter(candidates.complete);
        if list.order.nearest().is_some()
            && !outputs.total
            && let Some(found) = Box::pin(self.page_by_bounds(list, filter, Some(&candidates.ids))).await?
        {
            return Ok(Some(found));
        }
        if let (Some((_, fallback)), None) = (&access_path.fallback, filter)
            && let Some(found) = self.page_of_ids(request, fallback, &candidates.ids).await?
        {
            return Ok(Some(found));
        }
        self.page_of_candidates(request, access_path, candidates).await.map(Some)
    }

    /// Sorts the matching records among the candidates of an access.
    async fn page_of_candidates(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        CandidateIds { mut ids, complete }: CandidateIds,
    ) -> Result<(Vec<Record>, Page), TransactionError> {
        let PageRequest { order, window, outputs } = request;
        let (filter, mut top_k) = (access_path.remaining_filter(complete), TopK::new(window));
        // In id order, fetching can stop when the page is full.
        let stops = access_path.ordered && order.by_id() && !outputs.total;
        if stops && (order.ids == Direction::Descending) != window.backward {
            ids.reverse();
        }
        let mut batch = if stops { (2 * (top_k.wanted() + 1)).clamp(16, BATCH) } else { BATCH };
        let mut left = ids.as_slice();
        while let Some((ids, rest)) = left.split_at_checked(batch.min(left.len())).filter(|_| !left.is_empty()) {
            (left, batch) = (rest, (2 * batch).min(BATCH));
            self.check_deadline()?;
            let found = self.records(access_path.collection, ids).await?;
            let records = self.matching(filter, found).await?;
            let keys = self.sort_keys(order, &records).await?;
            top_k.add(records, keys);
            self.memory.check(top_k.bytes())?;
            if stops && top_k.within > top_k.wanted() {
                break;
            }
        }
        let mut records = Vec::new();
        let page = top_k.page(&mut records);
        Ok((self.with_documents(access_path.collection, records).await?, page))
    }

    /// Sorts the matching records of a whole collection.
    async fn page_of_collection(
        &mut self,
        list: &SelectPlan,
        access_path: &AccessPath,
        outputs: Outputs,
    ) -> Result<(Vec<Record>, Page), TransactionError> {
        let (filter, mut top_k) = (access_path.residual.as_ref(), TopK::new(&list.window));
        if list.order.nearest().is_some()
            && !(outputs.total && filter.is_some())
            && let Some((records, page)) = Box::pin(self.page_by_bounds(list, filter, None)).await?
        {
            let total = if outputs.total { self.view.count(access_path.collection).await? } else { page.total };
            return Ok((records, Page { total, ..page }));
        }
        if !Box::pin(self.sort_columns(list, access_path, &mut top_k)).await? {
            self.sort_records(&list.order, access_path, &mut top_k).await?;
        }
        let mut records = Vec::new();
        let page = top_k.page(&mut records);
        Ok((self.with_documents(access_path.collection, records).await?, page))
    }

    /// Offers all matching records of a collection to `top_k`.
    async fn sort_records(
        &mut self,
        order: &Order,
        access_path: &AccessPath,
        top_k: &mut TopK<'_>,
    ) -> Result<(), TransactionError> {
        let mut stream = self.view.full_scan(ScanSource::Collection(access_path.collection));
        stream.narrow(&mut self.view, access_path.residual.as_ref()).await;
        let aggregates = order.aggregates() || access_path.residual.as_ref().is_some_and(Filter::aggregates);
        loop {
            let rows = stream.next_piece(&mut self.view, if aggregates { AGGREGATING_BATCH } else { BATCH }).await?;
            self.record_step(access_path, rows.len(), None);
            if rows.is_empty() {
                return Ok(());
            }
            let found = rows.records(&mut self.view).await?;
            let records = self.matching(access_path.residual.as_ref(), found).await?;
            let keys = self.sort_keys(order, &records).await?;
            top_k.add(records, keys);
            self.memory.check(top_k.bytes())?;
        }
    }

    /// Fetches the documents if the top-k sort has not kept them.
    pub(super) async fn with_documents(
        &mut self,
        collection: CollectionId,
        records: Vec<Record>,
    ) -> Result<Vec<Record>, TransactionError> {
        if records.iter().all(|record| !record.bytes().is_empty()) {
            return Ok(records);
        }
        let (mut fetched, mut bytes) = (Vec::with_capacity(records.len()), 0);
        for records in records.chunks(BATCH) {
            self.memory.check(bytes)?;
            let ids: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
            let found = require_all(self.view.records(collection, &ids).await?)?;
            bytes += bytes_of(&found);
            fetched.extend(found);
        }
        Ok(fetched)
    }
}

/// Unwraps the records of index entries. A missing one means that the data is corrupt.
pub(super) fn require_all(found: Vec<Option<Record>>) -> Result<Vec<Record>, TransactionError> {
    let dangling = || {
        let message = "an index entry points to a missing document";
        TransactionError::from(crate::ApiError::new(crate::Code::InternalServerError, message))
    };
    found.into_iter().map(|record| record.ok_or_else(dangling)).collect()
}
