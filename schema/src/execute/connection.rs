//! Pages of records: the one at the root, or one for each parent.

use super::Reader;
use super::index_ids::CandidateIds;
use super::merge::{merge, needs_of, part_of};
use super::ordered_ids::OrderedIdScan;
use super::reader::BATCH;
use super::sort::SortKeys;
use super::stream::OrderedRange;
use super::top_k::TopK;
use crate::Abort;
use crate::plan::access::{Access, AccessPath, Bound, Element};
use crate::plan::bind::BoundList;
use crate::plan::order::Order;
use crate::plan::paging::Paging;
use crate::plan::ranges::spans;
use crate::plan::tree::Needs;
use crate::view::{RangeScan, Record, ScanSource};
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DocumentId, KeyRange};

/// Entries under one parent that are read to count them, before the rest is counted without being kept.
const TOTAL: usize = 1_000;

/// The pages of one connection: one at the root, else one for each parent.
#[derive(Debug, Default)]
pub(crate) struct Pages {
    /// Records of all pages.
    pub(crate) records: Vec<Record>,
    /// Their sort keys, when cursors are selected.
    pub(crate) keys: SortKeys,
    /// Which of the records each page has.
    pub(crate) pages: Vec<Page>,
}

/// One page.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Page {
    pub(crate) start: usize,
    pub(crate) count: usize,
    pub(crate) next: bool,
    pub(crate) previous: bool,
    pub(crate) total: u64,
}

/// A part of a list, before it is known to be a page.
pub(super) struct Part {
    pub(super) records: Vec<Record>,
    /// Records that the offset passed.
    pub(super) skipped: usize,
    /// There are further ones behind.
    pub(super) more: bool,
}

/// Which part of a list is wanted.
#[derive(Clone, Copy)]
pub(super) struct PageWindow {
    pub(super) offset: usize,
    pub(super) count: usize,
    /// Whether there are further ones has to be known.
    pub(super) more: bool,
}

/// What is asked of a list beside its filter.
#[derive(Clone, Copy)]
pub(super) struct Asked<'a> {
    pub(super) order: &'a Order,
    pub(super) paging: &'a Paging,
    pub(super) needs: Needs,
}

impl Reader<'_> {
    /// The page of a root connection.
    pub(super) async fn root_page(&mut self, list: &BoundList, needs: Needs) -> Result<Pages, Abort> {
        if needs == Needs::default() {
            return Ok(Pages { pages: vec![Page::default()], ..Pages::default() });
        }
        let (access_path, began) = (&list.access_path, self.began());
        let (mut records, mut page) = if access_path.streams() && !(needs.total && access_path.residual.is_some()) {
            self.streamed_page(Asked { order: &list.order, paging: &list.paging, needs }, access_path).await?
        } else {
            self.sorted_page(list, needs).await?
        };
        self.came_to(access_path, 0, began);
        page.count = records.len();
        if !needs.records {
            records.clear();
        }
        let keys = if needs.cursors { self.sort_keys(&list.order, &records).await? } else { Vec::new() };
        Ok(Pages { records, keys, pages: vec![page] })
    }

    /// A page of rows that come in one sorted stream or in several.
    async fn streamed_page(
        &mut self,
        asked: Asked<'_>,
        access_path: &AccessPath,
    ) -> Result<(Vec<Record>, Page), Abort> {
        let Asked { order, paging, needs } = asked;
        let part = part_of(paging);
        let wanted = Asked { order, paging: &part, needs: needs_of(needs) };
        let mut parts = Vec::new();
        match &access_path.access {
            Access::Union { parts: access_paths, .. } => {
                for access_path in access_paths {
                    let (records, page) = Box::pin(self.streamed_page(wanted, access_path)).await?;
                    parts.push(self.sorted(order, records, page).await?);
                }
            }
            Access::Index { elements, .. } => {
                let elements = self.resolved(elements).await?;
                let streams = streams(elements);
                if let [elements] = streams.as_slice() {
                    return self.ordered_page(asked, access_path, elements, None).await;
                }
                for elements in streams {
                    let (records, page) = self.ordered_page(wanted, access_path, &elements, None).await?;
                    parts.push(self.sorted(order, records, page).await?);
                }
            }
            _ => return self.ordered_page(asked, access_path, &[], None).await,
        }
        let merged = merge(parts, true, (paging.backward, paging.offset, paging.count));
        Ok((merged.rows.into_iter().map(|(_, _, record)| record).collect(), merged.page))
    }

    /// A part of a list with the keys that it is merged by.
    async fn sorted(&mut self, order: &Order, records: Vec<Record>, page: Page) -> Result<Pages, Abort> {
        let keys = self.sort_keys(order, &records).await?;
        Ok(Pages { records, keys, pages: vec![page] })
    }

    /// A page of rows that come in order: read from where it begins, and no further than it goes. `elements`: those of
    /// the access, each with one value as far as the order is not theirs. With `among`, what is wanted is not what the choice
    /// lets through but those records.
    pub(super) async fn ordered_page(
        &mut self,
        asked: Asked<'_>,
        access_path: &AccessPath,
        elements: &[Element],
        mut among: Option<&mut OrderedIdScan<'_>>,
    ) -> Result<(Vec<Record>, Page), Abort> {
        let Asked { order, paging, needs } = asked;
        let Some(ordered) = OrderedRange::of(self.view.database(), access_path, elements, None) else {
            return Ok((Vec::new(), Page::default()));
        };
        let fixed = self.fixed_keys(access_path, elements, order);
        let mut places = [None, None];
        for (place, cursor) in places.iter_mut().zip([&paging.after, &paging.before]) {
            if let Some(cursor) = cursor {
                *place = Some(self.place(&ordered, access_path, &fixed, order, &cursor.position).await?);
            }
        }
        let [after, before] = places;
        // In the direction of the keys, whatever that of the list is.
        let (low, high) = if ordered.reverse { (&before, &after) } else { (&after, &before) };
        let mut window = ordered.range.clone();
        if let Some(low) = low {
            window.start = low.behind.clone().max(window.start);
        }
        if let Some(high) = high {
            window.end = high.at.clone().min(window.end);
        }
        let mut stream = self.view.scan(ordered.source, window, ordered.reverse != paging.backward);
        let more = if paging.backward { needs.previous } else { needs.next };
        let part = if needs.records || needs.next || needs.previous {
            let want = PageWindow { offset: paging.offset, count: paging.count, more };
            self.part(&mut stream, access_path, among.as_deref_mut(), want).await?
        } else {
            Part { records: Vec::new(), skipped: 0, more: false }
        };
        // Behind the page in the direction of reading, and in front of it.
        let mut behind = high.as_ref().map_or_else(|| ordered.range.end.clone(), |high| high.at.clone());
        let mut in_front = low.as_ref().map_or_else(|| ordered.range.start.clone(), |low| low.behind.clone());
        if low.is_some() && high.is_some() && in_front > behind {
            // The cursors have passed each other: the page is empty and lies where `after` stands.
            if ordered.reverse { in_front.clone_from(&behind) } else { behind.clone_from(&in_front) }
        }
        let behind = KeyRange { start: behind.max(ordered.range.start.clone()), end: ordered.range.end.clone() };
        let in_front = KeyRange { start: ordered.range.start.clone(), end: in_front.min(ordered.range.end.clone()) };
        let (earlier, later) = if ordered.reverse { (behind, in_front) } else { (in_front, behind) };
        let mut page = Page::default();
        if needs.previous {
            let known = if paging.backward { part.more } else { part.skipped > 0 };
            page.previous = known || self.any(ordered.source, earlier, access_path, among.as_deref_mut()).await?;
        }
        if needs.next {
            let known = if paging.backward { part.skipped > 0 } else { part.more };
            page.next = known || self.any(ordered.source, later, access_path, among.as_deref_mut()).await?;
        }
        if needs.total && among.is_none() {
            page.total = match &access_path.access {
                Access::Documents { .. } => self.view.count(access_path.collection).await?,
                Access::Index { elements, .. } if elements.is_empty() => {
                    self.view.count(access_path.collection).await?
                }
                _ => self.view.scan(ordered.source, ordered.range.clone(), false).count(&mut self.view).await?,
            };
        }
        let mut records = part.records;
        if paging.backward {
            records.reverse();
        }
        Ok((records, page))
    }

    /// Reads on until there are enough matching records.
    async fn part(
        &mut self,
        stream: &mut RangeScan,
        access_path: &AccessPath,
        among: Option<&mut OrderedIdScan<'_>>,
        want: PageWindow,
    ) -> Result<Part, Abort> {
        if let Some(among) = among {
            return self.part_among(stream, access_path.collection, among, want).await;
        }
        let PageWindow { offset, count, more: more_wanted } = want;
        let Some(filter) = &access_path.residual else {
            let skipped = stream.skip(&mut self.view, offset).await?;
            let mut rows = stream.next(&mut self.view, count + usize::from(more_wanted)).await?;
            self.came_to(access_path, rows.len(), None);
            let more = rows.len() > count;
            rows.truncate(count);
            let records = rows.records(&mut self.view).await?;
            return Ok(Part { records, skipped, more });
        };
        let (mut records, mut skipped) = (Vec::new(), 0);
        let mut batch = (2 * (count + 1)).clamp(16, BATCH);
        if mutant("idx-07") {
            let rows = stream.next(&mut self.view, offset + count + usize::from(more_wanted)).await?;
            let more = rows.len() > offset + count;
            let found = rows.records(&mut self.view).await?;
            let mut records = self.matching(Some(filter), found).await?;
            records.truncate(count);
            return Ok(Part { records, skipped: offset, more });
        }
        loop {
            let rows = stream.next(&mut self.view, batch).await?;
            self.came_to(access_path, rows.len(), None);
            if rows.is_empty() {
                return Ok(Part { records, skipped, more: false });
            }
            let mut found = rows.records(&mut self.view).await?;
            if mutant("idx-04") && found.len() == batch {
                found.pop();
            }
            for record in self.matching(Some(filter), found).await? {
                if skipped < offset {
                    skipped += 1;
                } else if records.len() < count {
                    records.push(record);
                } else {
                    return Ok(Part { records, skipped, more: true });
                }
            }
            if skipped == offset && records.len() == count && !more_wanted {
                return Ok(Part { records, skipped, more: false });
            }
            batch = (batch * 2).min(BATCH);
        }
    }

    /// Whether a range has any matching record.
    async fn any(
        &mut self,
        source: ScanSource,
        range: KeyRange,
        access_path: &AccessPath,
        among: Option<&mut OrderedIdScan<'_>>,
    ) -> Result<bool, Abort> {
        let mut stream = self.view.scan(source, range, false);
        let want = PageWindow { offset: 0, count: 0, more: true };
        Ok(self.part(&mut stream, access_path, among, want).await?.more)
    }

    /// A page of records that have to be sorted: all are read, the best are kept.
    async fn sorted_page(&mut self, list: &BoundList, needs: Needs) -> Result<(Vec<Record>, Page), Abort> {
        let access_path = &list.access_path;
        let mut best = TopK::new(list);
        if let Access::Documents { .. } = access_path.access {
            let mut stream = self.view.full_scan(ScanSource::Collection(access_path.collection));
            loop {
                let rows = stream.next(&mut self.view, BATCH).await?;
                self.came_to(access_path, rows.len(), None);
                if rows.is_empty() {
                    break;
                }
                let found = rows.records(&mut self.view).await?;
                let records = self.matching(access_path.residual.as_ref(), found).await?;
                let keys = self.sort_keys(&list.order, &records).await?;
                best.add(records, keys);
                self.memory.check(best.bytes())?;
            }
        } else {
            let asked = Asked { order: &list.order, paging: &list.paging, needs };
            let most = access_path.fallback.as_ref().map_or(usize::MAX, |(most, _)| *most);
            let reached = match (self.reached(access_path, most).await?, &access_path.fallback) {
                (Some(reached), _) => reached,
                (None, Some((_, fallback))) => return self.streamed_page(asked, fallback).await,
                (None, None) => unreachable!("nothing is more than the most"),
            };
            let CandidateIds { mut ids, followed } = reached;
            if let (Some((_, fallback)), None) = (&access_path.fallback, access_path.left(followed))
                && let Some(found) = self.page_among(asked, fallback, &ids).await?
            {
                return Ok(found);
            }
            let backward = (list.order.ids == Direction::Descending) != list.paging.backward;
            if access_path.ordered && backward {
                ids.reverse();
            }
            // In the order of their ids no more are fetched than the page takes.
            let mut batch = if access_path.ordered { (2 * (best.wanted() + 1)).clamp(16, BATCH) } else { BATCH };
            let mut left = ids.as_slice();
            while let Some((ids, rest)) = left.split_at_checked(batch.min(left.len())).filter(|_| !left.is_empty()) {
                (left, batch) = (rest, (2 * batch).min(BATCH));
                self.check_deadline()?;
                let found = self.records(access_path.collection, ids).await?;
                let records = self.matching(access_path.left(followed), found).await?;
                let keys = self.sort_keys(&list.order, &records).await?;
                best.add(records, keys);
                self.memory.check(best.bytes())?;
                if access_path.ordered && !needs.total && best.within > best.wanted() {
                    break;
                }
            }
        }
        let (records, page) = best.page();
        Ok((self.with_documents(access_path.collection, records).await?, page))
    }

    /// Records with their documents, where these were let go.
    async fn with_documents(&mut self, collection: CollectionId, records: Vec<Record>) -> Result<Vec<Record>, Abort> {
        if records.iter().all(|record| !record.bytes().is_empty()) {
            return Ok(records);
        }
        let ids: Vec<DocumentId> = records.iter().map(|record| record.id).collect();
        whole(self.view.records(collection, &ids).await?)
    }

    /// The pages of a nested connection, one for each of `parents`, which may repeat.
    pub(super) async fn child_pages(
        &mut self,
        list: &BoundList,
        needs: Needs,
        parents: &[DocumentId],
    ) -> Result<Pages, Abort> {
        if needs == Needs::default() {
            return Ok(Pages { pages: vec![Page::default(); parents.len()], ..Pages::default() });
        }
        self.check_deadline()?;
        let began = self.began();
        let mut distinct = parents.to_vec();
        distinct.sort_unstable();
        distinct.dedup();
        let elements = match &list.access_path.access {
            Access::Index { elements, .. } => self.resolved(elements).await?,
            _ => Vec::new(),
        };
        let paging = &list.paging;
        let plain = list.access_path.residual.is_none() && paging.after.is_none() && paging.before.is_none();
        let mut pages = if list.access_path.ordered && plain {
            self.plain_pages(list, needs, &elements, &distinct).await?
        } else {
            self.picked_pages(list, &elements, &distinct).await?
        };
        self.came_to(&list.access_path, 0, began);
        if needs.cursors {
            pages.keys = self.sort_keys(&list.order, &pages.records).await?;
        }
        // A planted bug: pages are handed out in the order in which they were read.
        if mutant("rel-03") && distinct.len() == parents.len() {
            return Ok(pages);
        }
        let place = |parent: &DocumentId| pages.pages[distinct.binary_search(parent).expect("every parent is there")];
        pages.pages = parents.iter().map(place).collect();
        Ok(pages)
    }

    /// Pages that are the first or last entries under each parent.
    async fn plain_pages(
        &mut self,
        list: &BoundList,
        needs: Needs,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Pages, Abort> {
        let (access_path, paging) = (&list.access_path, &list.paging);
        // One more tells whether there is another page. A total is mostly small: then it is known at once.
        let shown = paging.offset + paging.count + 1;
        let limit = if needs.total { shown.max(TOTAL) } else { shown };
        let nothing = KeyRange { start: Box::default(), end: Box::default() };
        let scan =
            |parent: &DocumentId| match OrderedRange::of(self.view.database(), access_path, elements, Some(*parent)) {
                Some(ordered) => Scan { range: ordered.range, reverse: ordered.reverse != paging.backward, limit },
                None => Scan { range: nothing.clone(), reverse: false, limit: 0 },
            };
        let scans: Vec<Scan> = parents.iter().map(scan).collect();
        let rows = self.view.entries(access_path.index(), &scans).await?;
        let mut ids = Vec::new();
        let mut pages = Vec::with_capacity(parents.len());
        for (rows, scan) in rows.iter().zip(&scans) {
            let mut total = rows.len() as u64;
            if let Some(last) = rows.last().filter(|_| needs.total && rows.len() == limit) {
                total += self.view.scan_after(access_path.index(), scan, last).count(&mut self.view).await?;
            }
            let start = ids.len();
            let passed = paging.offset.min(rows.len());
            let shown = &rows[passed..rows.len().min(passed + paging.count)];
            let (more, skipped) = (rows.len() > passed + paging.count, passed > 0);
            self.came_to(access_path, rows.len(), None);
            for entry in shown {
                ids.push(entry.id()?);
            }
            if paging.backward {
                ids[start..].reverse();
            }
            let (next, previous) = if paging.backward { (skipped, more) } else { (more, skipped) };
            pages.push(Page { start, count: shown.len(), next, previous, total });
        }
        let records = if needs.records {
            let found = self.view.records(access_path.collection, &ids).await?;
            whole(found)?
        } else {
            Vec::new()
        };
        Ok(Pages { records, keys: Vec::new(), pages })
    }

    /// Pages that take filtering, sorting or a cursor: all under each parent is read.
    async fn picked_pages(
        &mut self,
        list: &BoundList,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Pages, Abort> {
        let access_path = &list.access_path;
        let pairs = self.pairs_under(access_path, elements, parents).await?;
        let mut best: Vec<TopK<'_>> = parents.iter().map(|_| TopK::new(list)).collect();
        let most = best.first().map_or(0, TopK::most).saturating_mul(parents.len());
        self.memory.check(pairs.len().min(most) * size_of::<(Vec<u8>, Record)>())?;
        for pairs in pairs.chunks(BATCH) {
            self.check_deadline()?;
            let mut ids: Vec<DocumentId> = pairs.iter().map(|(id, _)| *id).collect();
            ids.dedup();
            let found = self.records(access_path.collection, &ids).await?;
            let matched = self.matching(access_path.residual.as_ref(), found).await?;
            let keys = self.sort_keys(&list.order, &matched).await?;
            for (id, parent) in pairs {
                if let Ok(at) = matched.binary_search_by(|record| record.id.cmp(id)) {
                    best[*parent].offer(keys[at].clone(), || matched[at].clone());
                }
            }
        }
        let mut pages = Pages::default();
        for best in best {
            let (records, mut page) = best.page();
            page.start = pages.records.len();
            page.count = records.len();
            pages.records.extend(records);
            pages.pages.push(page);
        }
        pages.records = self.with_documents(access_path.collection, pages.records).await?;
        Ok(pages)
    }

    /// The records under each parent, by number, ascending and each pair once.
    pub(super) async fn pairs_under(
        &mut self,
        access_path: &AccessPath,
        elements: &[Element],
        parents: &[DocumentId],
    ) -> Result<Vec<(DocumentId, usize)>, Abort> {
        let mut under = Vec::with_capacity(parents.len());
        let mut all = Vec::with_capacity(parents.len());
        for parent in parents {
            let ranges = match &access_path.access {
                Access::Index { index, .. } => spans(key::index(self.view.database(), *index), elements, Some(*parent)),
                _ => OrderedRange::of(self.view.database(), access_path, elements, Some(*parent))
                    .map(|it| it.range)
                    .into_iter()
                    .collect(),
            };
            under.push(ranges.len());
            all.extend(ranges);
        }
        let mut found = self.view.ids_in_ranges(access_path.index(), all, usize::MAX).await?.into_iter();
        // Which parents each record is under, by record.
        let mut pairs: Vec<(DocumentId, usize)> = Vec::new();
        for (parent, ranges) in under.into_iter().enumerate() {
            pairs.extend(found.by_ref().take(ranges).flatten().map(|id| (id, parent)));
        }
        self.memory.check(size_of_val(pairs.as_slice()))?;
        pairs.sort_unstable();
        pairs.dedup();
        self.came_to(access_path, pairs.len(), None);
        Ok(pairs)
    }
}

/// The elements of an access for each of the streams that it comes in: one value of each element that has several.
fn streams(elements: Vec<Element>) -> Vec<Vec<Element>> {
    let mut streams = vec![Vec::with_capacity(elements.len())];
    for element in elements {
        let direction = element.direction;
        let bounds: Vec<Bound> = match element.bound {
            Bound::Values(values) => values.into_iter().map(|value| Bound::Values(vec![value])).collect(),
            bound => vec![bound],
        };
        let with = |stream: &Vec<Element>| {
            let one = |bound: &Bound| {
                let mut stream = stream.clone();
                stream.push(Element { direction, bound: bound.clone() });
                stream
            };
            bounds.iter().map(one).collect::<Vec<_>>()
        };
        streams = streams.iter().flat_map(with).collect();
    }
    streams
}

/// Entries lead to documents: one that does not is damage, not an answer.
pub(super) fn whole(found: Vec<Option<Record>>) -> Result<Vec<Record>, Abort> {
    let dangling = || {
        let message = "an index entry leads to a document that is not there";
        Abort::from(crate::Failure::new(crate::Code::InternalServerError, message))
    };
    found.into_iter().map(|record| record.ok_or_else(dangling)).collect()
}
