//! The page of a select: streamed from an ordered access path, or sorted from an unordered one.

use super::fetch::Fetch;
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
use crate::query::planner::alternatives::{Alternative, Cutoff};
use crate::query::select::Outputs;
use crate::query::window::Window;
use crate::view::{PathAttempt, RangeScan, Record, Tried};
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

/// The records of one page, and what surrounds them.
pub(super) type PageRecords = (Vec<Record>, Page);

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
    /// When the scan gives up.
    cutoff: Cutoff,
}

/// The order, window and outputs of a page.
#[derive(Clone, Copy)]
pub(super) struct PageRequest<'a> {
    pub(super) order: &'a Order,
    pub(super) window: &'a Window,
    pub(super) outputs: Outputs,
    /// When the path that reads it gives up.
    pub(super) cutoff: Cutoff,
}

impl<'a> PageRequest<'a> {
    /// The page of a list, from a path without a cutoff.
    pub(super) fn new(list: &'a SelectPlan, outputs: Outputs) -> PageRequest<'a> {
        PageRequest { order: &list.order, window: &list.window, outputs, cutoff: Cutoff::Limits }
    }
}

impl Reader<'_> {
    /// The page of a select without parents. Its records are not charged to the memory budget.
    pub(crate) async fn root_page(&mut self, list: &SelectPlan, outputs: Outputs) -> Result<Pages, TransactionError> {
        if outputs == Outputs::default() {
            return Ok(Pages { pages: vec![Page::default()], ..Pages::default() });
        }
        let began = self.start_step();
        let capped = match &list.column_path {
            Some(path) => Box::pin(self.page_unless_wide(list, path, outputs)).await?,
            None => None,
        };
        let (mut records, mut page) = match capped {
            Some(found) => found,
            None => self.planned_page(list, outputs).await?,
        };
        self.record_step(&list.access_path, 0, began);
        page.count = records.len();
        if !outputs.records {
            records.clear();
        }
        let keys = if outputs.cursors { self.sort_keys(&list.order, &records).await? } else { Vec::new() };
        Ok(Pages { records, keys, pages: vec![page] })
    }

    /// The page from the first of a list's paths that does not give up.
    pub(super) async fn planned_page(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
    ) -> Result<PageRecords, TransactionError> {
        let mut path = &list.access_path;
        let mut alternatives = list.alternatives.iter();
        loop {
            let next = alternatives.next();
            if let Some(attempt) = self.view.attempt_if(next.is_some()) {
                let found = self.page_by(list, outputs, path, next).await;
                if let Tried::Done(found) = self.finish_page(attempt, found)? {
                    return Ok(found);
                }
            }
            path = &next.expect("the last path does not give up").path;
        }
    }

    /// Ends an attempt to read a page.
    pub(super) fn finish_page(
        &mut self,
        attempt: PathAttempt,
        found: Result<Tried<PageRecords>, TransactionError>,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let returned = if let Ok(Tried::Done((records, _))) = &found { records.len() } else { 0 };
        attempt.returning(returned).finish(&mut self.view, found)
    }

    /// The page from one of a list's paths. It gives up only if there is a `next` one.
    async fn page_by(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        path: &AccessPath,
        next: Option<&Alternative>,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let cutoff = next.map_or(Cutoff::Limits, |next| next.cutoff.buggified());
        let request = PageRequest { cutoff, ..PageRequest::new(list, outputs) };
        if path.streams_for(outputs) {
            let found = self.streamed_page(request, path).await?;
            // A merge that would hold too much sorts the same candidates, unless another path takes over.
            if next.is_some() || matches!(found, Tried::Done(_)) {
                return Ok(found);
            }
        }
        let order_index = next.map(|next| &next.path).or(list.order_index.as_deref());
        self.sorted_page(list, request, path, order_index).await
    }

    /// A page of rows that come in one sorted stream or in several.
    async fn streamed_page(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let elements = match &access_path.access {
            Access::Union { parts, .. } => return Box::pin(self.union_page(request, parts)).await,
            Access::Index { elements, .. } => self.resolve_within(elements, request.cutoff.most()).await?,
            _ => Tried::Done(Vec::new()),
        };
        let Tried::Done(elements) = elements else { return Ok(Tried::GaveUp) };
        if access_path.is_one_stream(&elements) {
            return self.ordered_page(request, access_path, &elements, None, None).await;
        }
        Box::pin(self.merged_page(request, access_path, &elements, None)).await
    }

    /// Merges a page of each part.
    async fn union_page(
        &mut self,
        request: PageRequest<'_>,
        parts: &[AccessPath],
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let PageRequest { order, window, outputs, cutoff } = request;
        let part_window = input_window(window);
        let wanted = PageRequest { order, window: &part_window, outputs: input_outputs(outputs), cutoff };
        let mut pages = Vec::with_capacity(parts.len());
        let mut bytes = 0;
        for part in parts {
            let found = if part.streams() {
                self.streamed_page(wanted, part).await?
            } else if let Tried::Done(candidates) = self.candidate_ids(part, cutoff.most()).await? {
                Tried::Done(self.page_of_candidates(wanted, part, candidates).await?)
            } else {
                Tried::GaveUp
            };
            let Tried::Done((records, page)) = found else { return Ok(Tried::GaveUp) };
            let records = if wanted.outputs.records { records } else { Vec::new() };
            let keys = self.sort_keys(order, &records).await?;
            bytes += bytes_of(&records) + keys.iter().map(Vec::len).sum::<usize>();
            self.memory.check(bytes)?;
            pages.push(Pages { records, keys, pages: vec![page] });
        }
        let merged = merge(pages, true, window);
        Ok(Tried::Done((merged.rows.into_iter().map(|(_, _, record)| record).collect(), merged.page)))
    }

    /// Seeks to the start of the page in an ordered range and reads only as far as needed. Each equality among
    /// `elements` has a single value. With `id_scan`, membership in that set replaces the residual filter.
    /// It gives up if few records match and its cutoff says so, or if `id_scan` runs out of entries.
    pub(super) async fn ordered_page(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        elements: &[Element],
        parent: Option<DocumentId>,
        mut id_scan: Option<&mut OrderedIdScan<'_>>,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let PageRequest { order, window, outputs, cutoff } = request;
        let Some(ordered) = OrderedRange::of(self.view.database(), access_path, elements, parent) else {
            return Ok(Tried::Done((Vec::new(), Page::default())));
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
        let stream = self.view.scan(ordered.source, range, ordered.reverse != window.backward);
        let more = if window.backward { outputs.previous } else { outputs.next };
        let part = if outputs.records || outputs.next || outputs.previous {
            let slice = Slice { offset: window.offset, count: window.count, more, cutoff };
            self.read_slice(stream, access_path, id_scan.as_deref_mut(), slice).await?
        } else {
            Tried::Done(SliceRecords { records: Vec::new(), skipped: 0, more: false })
        };
        let Tried::Done(part) = part else { return Ok(Tried::GaveUp) };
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
                let stream = self.view.scan(ordered.source, range, false);
                let slice = Slice { offset: 0, count: 0, more: true, cutoff };
                let found = self.read_slice(stream, access_path, id_scan.as_deref_mut(), slice).await?;
                let Tried::Done(found) = found else { return Ok(Tried::GaveUp) };
                *has_any = found.more;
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
        Ok(Tried::Done((records, page)))
    }

    /// Reads until there are enough matching records.
    async fn read_slice(
        &mut self,
        mut stream: RangeScan,
        access_path: &AccessPath,
        id_scan: Option<&mut OrderedIdScan<'_>>,
        slice: Slice,
    ) -> Result<Tried<SliceRecords>, TransactionError> {
        if let Some(id_scan) = id_scan {
            return self.slice_of_ids(&mut stream, access_path.collection, id_scan, slice).await;
        }
        let Slice { offset, count, more: more_wanted, cutoff } = slice;
        let Some(filter) = &access_path.residual else {
            let skipped = stream.skip(&mut self.view, offset).await?;
            let mut rows = stream.next(&mut self.view, count + usize::from(more_wanted)).await?;
            self.record_step(access_path, rows.len(), None);
            let more = rows.len() > count;
            rows.truncate(count);
            let records = rows.records(&mut self.view).await?;
            return Ok(Tried::Done(SliceRecords { records, skipped, more }));
        };
        if mutant("filter-applied-after-page-limit") {
            let rows = stream.next(&mut self.view, offset + count + usize::from(more_wanted)).await?;
            let more = rows.len() > offset + count;
            let found = rows.records(&mut self.view).await?;
            let mut records = self.matching(Some(filter), found).await?;
            records.truncate(count);
            return Ok(Tried::Done(SliceRecords { records, skipped: offset, more }));
        }
        let is_hasty = buggify_setting("buggify: a filtered scan turns to columns after two records");
        let size = if is_hasty {
            2
        } else if access_path.leaves_only_read_rule() {
            (offset + count + usize::from(more_wanted)).clamp(1, BATCH)
        } else {
            (2 * (count + 1)).clamp(16, BATCH)
        };
        let size_max = if filter.aggregates() { AGGREGATING_BATCH } else { BATCH };
        let mut fetch = self.fetch_range(access_path, stream).await.sized(size, size_max);
        let mut found = SliceRecords { records: Vec::new(), skipped: 0, more: false };
        let mut bytes = 0;
        while let Some(mut matched) = self.fetch_matching(&mut fetch).await? {
            found.skipped += matched.drain(..matched.len().min(offset - found.skipped)).len();
            bytes += bytes_of(&matched[..matched.len().min(count - found.records.len())]);
            if !mutant("filtered-page-is-not-counted") {
                self.memory.check(bytes)?;
            }
            found.records.append(&mut matched);
            found.more = found.records.len() > count;
            found.records.truncate(count);
            if found.more || found.skipped == offset && found.records.len() == count && !more_wanted {
                break;
            }
            let scan = fetch.scan().expect("a range is scanned");
            if let Cutoff::FewMatches { sample } = cutoff
                && !mutant("sparse-read-never-gives-way")
            {
                let matches = found.skipped + found.records.len();
                if is_hasty || scan.rows >= sample.max(matches * RECORDS_FOR_EACH_MATCH) {
                    return Ok(Tried::GaveUp);
                }
            } else if scan.range.reads_collection_to_its_end(&self.view)
                && (is_hasty || self.is_selective(found.records.len(), scan.rows))
                && let Some(last) = scan.last
                && let Some(columns) = self.view.column_scan(access_path.collection, Some(filter), &[]).await?
            {
                let found = Box::pin(self.finish_slice(columns.after(last), access_path, slice, found)).await?;
                return Ok(Tried::Done(found));
            }
        }
        Ok(Tried::Done(found))
    }

    /// The page of an unordered access: reads all matches and keeps the top k. If the ids alone tell which records match,
    /// it tries to find the page along `order_index` instead.
    async fn sorted_page(
        &mut self,
        list: &SelectPlan,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        order_index: Option<&AccessPath>,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let outputs = request.outputs;
        if let Some(circles) = list.circles.as_deref().filter(|_| !outputs.total)
            && let Some(attempt) = self.view.attempt()
        {
            let found = Box::pin(self.page_by_circles(list, circles)).await;
            if let Tried::Done(found) = self.finish_page(attempt, found)? {
                return Ok(Tried::Done(found));
            }
        }
        if let Access::Documents { .. } = access_path.access {
            return Box::pin(self.page_of_collection(list, access_path, outputs)).await.map(Tried::Done);
        }
        let candidates = self.collect_ids(access_path, request.cutoff.most()).await?;
        let Tried::Done(candidates) = candidates else { return Ok(Tried::GaveUp) };
        let filter = access_path.remaining_filter(candidates.complete);
        if list.order.nearest().is_some()
            && !outputs.total
            && let Some(found) = Box::pin(self.page_by_bounds(list, filter, Some(&candidates.ids))).await?
        {
            return Ok(Tried::Done(found));
        }
        if filter.is_none()
            && let Some(index) = order_index
            && let Tried::Done(found) = self.page_of_ids(request, index, &candidates.ids).await?
        {
            return Ok(Tried::Done(found));
        }
        self.page_of_candidates(request, access_path, candidates).await.map(Tried::Done)
    }

    /// Sorts the matching records among the candidates of an access.
    async fn page_of_candidates(
        &mut self,
        request: PageRequest<'_>,
        access_path: &AccessPath,
        mut candidates: CandidateIds,
    ) -> Result<PageRecords, TransactionError> {
        let PageRequest { order, window, outputs, .. } = request;
        let mut top_k = TopK::new(window);
        // In id order, fetching can stop when the page is full.
        let stops = access_path.ordered && order.by_id() && !outputs.total;
        if stops && (order.ids == Direction::Descending) != window.backward {
            candidates.ids.reverse();
        }
        let size = if stops { (2 * (top_k.wanted() + 1)).clamp(16, BATCH) } else { BATCH };
        let mut fetch = Fetch::of_candidates(access_path, candidates).sized(size, BATCH);
        while self.offer(&mut fetch, order, &mut top_k).await? {
            if stops && top_k.within > top_k.wanted() {
                break;
            }
        }
        self.page_of_best(access_path.collection, top_k, outputs).await
    }

    /// Sorts the matching records of a whole collection.
    async fn page_of_collection(
        &mut self,
        list: &SelectPlan,
        access_path: &AccessPath,
        outputs: Outputs,
    ) -> Result<PageRecords, TransactionError> {
        let (filter, mut top_k) = (access_path.residual.as_ref(), TopK::new(&list.window));
        if list.order.nearest().is_some()
            && !(outputs.total && filter.is_some())
            && let Some((records, page)) = Box::pin(self.page_by_bounds(list, filter, None)).await?
        {
            let total = if outputs.total { self.view.count(access_path.collection).await? } else { page.total };
            return Ok((records, Page { total, ..page }));
        }
        if !Box::pin(self.sort_columns(list, access_path, &mut top_k)).await? {
            let aggregates = list.order.aggregates() || filter.is_some_and(Filter::aggregates);
            let size = if aggregates { AGGREGATING_BATCH } else { BATCH };
            let mut fetch = self.fetch_collection(access_path).await.sized(size, size);
            while self.offer(&mut fetch, &list.order, &mut top_k).await? {}
        }
        self.page_of_best(access_path.collection, top_k, outputs).await
    }

    /// The page of a top-k sort. Its records may lack their documents unless they are among the outputs.
    pub(super) async fn page_of_best(
        &mut self,
        collection: CollectionId,
        top_k: TopK<'_>,
        outputs: Outputs,
    ) -> Result<PageRecords, TransactionError> {
        let mut records = Vec::new();
        let page = top_k.page(&mut records);
        if outputs.records {
            records = self.with_documents(collection, records).await?;
        }
        Ok((records, page))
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
