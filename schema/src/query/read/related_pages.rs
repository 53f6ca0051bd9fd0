//! The pages of a select over a relation: one for each parent, all read in the same batches.

use super::fetch::Fetch;
use super::memory::bytes_of;
use super::ordered_range::OrderedRange;
use super::page::{PageRecords, PageRequest, Pages, require_all};
use super::selection::Page;
use super::top_k::TopK;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::catalog::AccessOperation;
use crate::query::planner::SelectPlan;
use crate::query::planner::access_path::{Access, AccessPath, Element};
use crate::query::planner::key_ranges::key_ranges;
use crate::query::select::Outputs;
use crate::view::{Record, Tried};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{buggify_setting, mutant};
use vivarium_storage::{DocumentId, Key, KeyRange, key};

/// Entries of a parent that the shared batch reads for a count. The rest is counted separately.
const COUNT_BATCH: usize = 1_000;
/// A long list takes batches of its own, so the more parents there are, the longer are the lists that are read whole.
const WHOLE_FOR_EACH_PARENT: usize = 16;
const WHOLE_MAX: usize = 256;

impl Reader<'_> {
    /// The pages of a nested connection, one for each of `parents`, which may repeat.
    pub(super) async fn related_pages(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        parents: &[DocumentId],
    ) -> Result<Pages, TransactionError> {
        if outputs == Outputs::default() {
            return Ok(Pages { pages: vec![Page::default(); parents.len()], ..Pages::default() });
        }
        self.check_deadline()?;
        let began = self.start_step();
        let mut distinct = parents.to_vec();
        distinct.sort_unstable();
        distinct.dedup();
        let elements = match &list.access_path.access {
            Access::Index { elements, .. } => self.resolve_subqueries(elements).await?,
            _ => Vec::new(),
        };
        let (access_path, window) = (&list.access_path, &list.window);
        let is_unfiltered = access_path.residual.is_none() || access_path.leaves_only_read_rule() && !outputs.total;
        let has_cursor = window.after.is_some() || window.before.is_some();
        let is_plain = access_path.ordered && access_path.is_one_stream(&elements) && is_unfiltered && !has_cursor;
        let mut found = Tried::GaveUp;
        if is_plain && let Some(attempt) = self.view.attempt_if(access_path.residual.is_some()) {
            let pages = self.index_order_pages(list, outputs, &elements, &distinct).await;
            let returned = if let Ok(Tried::Done(pages)) = &pages { pages.records.len() } else { 0 };
            found = attempt.returning(returned).finish(&mut self.view, pages)?;
        }
        let mut pages = match found {
            Tried::Done(pages) => pages,
            Tried::GaveUp => self.filtered_pages(list, outputs, &elements, &distinct).await?,
        };
        self.record_step(&list.access_path, 0, began);
        if outputs.cursors {
            pages.keys = self.sort_keys(&list.order, &pages.records).await?;
        }
        // A planted bug: pages are handed out in the order in which they were read.
        if mutant("related-lists-in-read-order") && distinct.len() == parents.len() {
            return Ok(pages);
        }
        let place = |parent: &DocumentId| pages.pages[distinct.binary_search(parent).expect("every parent is there")];
        pages.pages = parents.iter().map(place).collect();
        Ok(pages)
    }

    /// Pages that are the first or last entries under each parent. It gives up if one of those records is hidden.
    async fn index_order_pages(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Tried<Pages>, TransactionError> {
        let (access_path, window) = (&list.access_path, &list.window);
        // One extra entry shows whether there is another page. Most totals are small enough for the same batch.
        let shown = window.offset + window.count + 1;
        let limit = if outputs.total { shown.max(COUNT_BATCH) } else { shown };
        let nothing = KeyRange { start: Key::default(), end: Key::default() };
        let scan =
            |parent: &DocumentId| match OrderedRange::of(self.view.database(), access_path, elements, Some(*parent)) {
                Some(ordered) => Scan { range: ordered.range, reverse: ordered.reverse != window.backward, limit },
                None => Scan { range: nothing.clone(), reverse: false, limit: 0 },
            };
        let scans: Vec<Scan> = parents.iter().map(scan).collect();
        let rows = self.view.entries(access_path.index(), &scans).await?;
        let may_be_hidden = access_path.residual.is_some();
        // Entries that are skipped or only counted affect the page too, so they must be visible.
        let (mut ids, mut unfetched) = (Vec::new(), Vec::new());
        let mut pages = Vec::with_capacity(parents.len());
        for (rows, scan) in rows.iter().zip(&scans) {
            let mut total = rows.len() as u64;
            if let Some(last) = rows.last().filter(|_| outputs.total && rows.len() == limit) {
                total += self.view.scan_after(access_path.index(), scan, last).count(&mut self.view).await?;
            }
            let start = ids.len();
            let passed = window.offset.min(rows.len());
            let shown = &rows[passed..rows.len().min(passed + window.count)];
            let (more, skipped) = (rows.len() > passed + window.count, passed > 0);
            self.record_step(access_path, rows.len(), None);
            for entry in shown {
                ids.push(entry.id()?);
            }
            if may_be_hidden {
                let fetched = if outputs.records { shown.len() } else { 0 };
                for entry in rows[..passed].iter().chain(&rows[passed + fetched..]) {
                    unfetched.push(entry.id()?);
                }
            }
            if window.backward {
                ids[start..].reverse();
            }
            let (next, previous) = if window.backward { (skipped, more) } else { (more, skipped) };
            pages.push(Page { start, count: shown.len(), next, previous, total });
        }
        if !unfetched.is_empty() {
            let visible = self.view.permitted(access_path.collection, AccessOperation::Read, unfetched.clone()).await?;
            if unfetched.iter().any(|id| visible.binary_search(id).is_err()) {
                return Ok(Tried::GaveUp);
            }
        }
        let found = if outputs.records { self.view.records(access_path.collection, &ids).await? } else { Vec::new() };
        if may_be_hidden && found.iter().any(Option::is_none) {
            return Ok(Tried::GaveUp);
        }
        Ok(Tried::Done(Pages { records: require_all(found)?, keys: Vec::new(), pages }))
    }

    /// Pages that need a filter, a sort or a cursor. Short lists are read whole and together, and a long one in order.
    async fn filtered_pages(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Pages, TransactionError> {
        let path = &list.access_path;
        let may_stream = path.streams_for(outputs) && !mutant("nested-lists-are-read-whole");
        let attempt = if may_stream { self.view.attempt() } else { None };
        let long = if attempt.is_none() {
            usize::MAX
        } else if buggify_setting("buggify: every nested list counts as long") {
            1
        } else {
            let whole = parents.len().saturating_mul(WHOLE_FOR_EACH_PARENT).min(WHOLE_MAX);
            whole.max(TopK::new(&list.window).wanted().saturating_mul(2))
        };
        let mut related = self.related_ids(path, elements, parents, long).await?;
        let long_lists = Vec::from_iter((0..related.len()).filter(|at| related[*at].len() >= long));
        let mut streamed = Vec::new();
        if let Some(attempt) = attempt
            && !long_lists.is_empty()
        {
            let owners = Vec::from_iter(long_lists.iter().map(|at| parents[*at]));
            let found = Box::pin(self.streamed_pages(PageRequest::new(list, outputs), path, elements, &owners)).await;
            let returned = match &found {
                Ok(Tried::Done(pages)) => pages.iter().map(|(records, _)| records.len()).sum::<usize>(),
                _ => 0,
            };
            match attempt.returning(returned).finish(&mut self.view, found)? {
                Tried::Done(pages) => {
                    for (at, (records, page)) in long_lists.into_iter().zip(pages) {
                        related[at].clear();
                        streamed.push((at, records, page));
                    }
                }
                Tried::GaveUp => related = self.related_ids(path, elements, parents, usize::MAX).await?,
            }
        }
        if list.order.nearest().is_some() && !outputs.total {
            streamed.extend(Box::pin(self.related_pages_by_bounds(list, &mut related)).await?);
        }
        let mut pages = self.top_k_pages(list, related).await?;
        for (at, records, page) in streamed {
            pages.pages[at] = Page { start: pages.records.len(), count: records.len(), ..page };
            pages.records.extend(records);
        }
        Ok(pages)
    }

    /// The page of each parent, read in order as that of a top-level list is.
    async fn streamed_pages(
        &mut self,
        request: PageRequest<'_>,
        path: &AccessPath,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Tried<Vec<PageRecords>>, TransactionError> {
        let mut pages = Vec::with_capacity(parents.len());
        let mut bytes = 0;
        for parent in parents {
            self.check_deadline()?;
            let found = if path.is_one_stream(elements) {
                self.ordered_page(request, path, elements, Some(*parent), None).await?
            } else {
                self.merged_page(request, path, elements, Some(*parent)).await?
            };
            let Tried::Done((records, page)) = found else { return Ok(Tried::GaveUp) };
            bytes += bytes_of(&records);
            self.memory.check(bytes)?;
            pages.push((records, page));
        }
        Ok(Tried::Done(pages))
    }

    /// The page of each parent among these of its related records, which are all read.
    pub(super) async fn top_k_pages(
        &mut self,
        list: &SelectPlan,
        related: Vec<Vec<DocumentId>>,
    ) -> Result<Pages, TransactionError> {
        let (access_path, parents) = (&list.access_path, related.len());
        let pairs = self.pairs(access_path, related)?;
        let most = TopK::new(&list.window).most().saturating_mul(parents);
        self.memory.check(pairs.len().min(most) * size_of::<(Vec<u8>, Record)>())?;
        let mut counts = vec![0; parents];
        pairs.iter().for_each(|(_, parent)| counts[*parent] += 1);
        let mut top_k = Vec::from_iter(counts.into_iter().map(|count| TopK::for_offers(&list.window, count)));
        // Parents may share documents, and not every offer is kept, so this is only an upper bound.
        let mut bytes = 0;
        for pairs in pairs.chunks(BATCH) {
            let mut ids: Vec<DocumentId> = pairs.iter().map(|(id, _)| *id).collect();
            ids.dedup();
            let mut fetch = Fetch::of_ids(access_path.collection, &ids, access_path.residual.as_ref());
            while let Some(matched) = self.fetch_matching(&mut fetch).await? {
                let keys = self.sort_keys(&list.order, &matched).await?;
                let mut by_record = pairs.chunk_by(|(one, _), (next, _)| one == next);
                for (record, key) in matched.into_iter().zip(keys) {
                    let pairs =
                        by_record.find(|pairs| pairs[0].0 == record.id).expect("records are in the order of their ids");
                    let key_bytes = key.len() * pairs.len();
                    self.memory.check(key_bytes)?;
                    bytes += key_bytes + record.bytes().len();
                    pairs[1..].iter().for_each(|(_, parent)| top_k[*parent].offer(key.clone(), || record.clone()));
                    top_k[pairs[0].1].offer(key, || record);
                    if self.memory.check(bytes).is_err() {
                        bytes = self.fit_in_memory(&mut top_k)?;
                    }
                }
            }
        }
        let mut records = Vec::with_capacity(top_k.iter().map(|top_k| top_k.within.min(list.window.count)).sum());
        let pages = top_k.into_iter().map(|top_k| top_k.page(&mut records)).collect();
        Ok(Pages { records: self.with_documents(access_path.collection, records).await?, keys: Vec::new(), pages })
    }

    /// Discards the documents of top-k sorts that take too much memory together. Returns the size of the sorts.
    fn fit_in_memory(&self, top_k: &mut [TopK<'_>]) -> Result<usize, TransactionError> {
        let total = |top_k: &[TopK<'_>]| top_k.iter().map(TopK::bytes).sum::<usize>();
        if self.memory.check(total(top_k)).is_err() {
            top_k.iter_mut().for_each(TopK::discard_documents);
        }
        let bytes = total(top_k);
        self.memory.check(bytes)?;
        Ok(bytes)
    }

    /// Sorted, distinct pairs of a related record's id and its parent's position.
    pub(super) async fn related_pairs(
        &mut self,
        access_path: &AccessPath,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Vec<(DocumentId, usize)>, TransactionError> {
        let related = self.related_ids(access_path, elements, parents, usize::MAX).await?;
        self.pairs(access_path, related)
    }

    /// For each parent, the ids of the first `each` entries of each of its ranges, or all that its route leads to.
    async fn related_ids(
        &mut self,
        access_path: &AccessPath,
        elements: &[Element],
        parents: &[DocumentId],
        each: usize,
    ) -> Result<Vec<Vec<DocumentId>>, TransactionError> {
        if let Access::Route(route) = &access_path.access {
            return self.view.follow(route, parents).await;
        }
        let mut under = Vec::with_capacity(parents.len());
        let mut all = Vec::with_capacity(parents.len());
        for parent in parents {
            let ranges = match &access_path.access {
                Access::Index { index, .. } => {
                    key_ranges(key::index(self.view.database(), *index), elements, Some(*parent))
                }
                _ => OrderedRange::of(self.view.database(), access_path, elements, Some(*parent))
                    .map(|it| it.range)
                    .into_iter()
                    .collect(),
            };
            under.push(ranges.len());
            all.extend(ranges);
        }
        let found = self.view.ids_in_ranges(access_path.index(), all, each).await?;
        if under.iter().all(|ranges| *ranges == 1) {
            return Ok(found);
        }
        let mut found = found.into_iter();
        Ok(under.into_iter().map(|ranges| found.by_ref().take(ranges).flatten().collect()).collect())
    }

    /// Each record with its parents, sorted by record.
    fn pairs(
        &self,
        access_path: &AccessPath,
        related: Vec<Vec<DocumentId>>,
    ) -> Result<Vec<(DocumentId, usize)>, TransactionError> {
        let mut pairs: Vec<(DocumentId, usize)> = Vec::with_capacity(related.iter().map(Vec::len).sum());
        for (parent, ids) in related.into_iter().enumerate() {
            pairs.extend(ids.into_iter().map(|id| (id, parent)));
        }
        self.memory.check(size_of_val(pairs.as_slice()))?;
        // The stable sort merges runs, and the ids under each parent usually ascend.
        pairs.sort();
        pairs.dedup();
        self.record_step(access_path, pairs.len(), None);
        Ok(pairs)
    }
}
