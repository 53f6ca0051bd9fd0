//! A page from the streams of one index, one for each combination of the values of its leading elements.
//!
//! Entries are merged by their *position*: as much of their record's sort key as the entry tells. Only the records up to
//! the end of the page are fetched, and those that tie with its last one unless the entries decide between them.

use super::fetch::Fetch;
use super::ordered_range::OrderedRange;
use super::page::{PageRecords, PageRequest};
use super::top_k::TopK;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::order::Order;
use crate::query::planner::access_path::{Access, AccessPath, Element, ElementBound};
use crate::view::Tried;
use vivarium_storage::engine::Scan;
use vivarium_storage::key::{self, Direction};
use vivarium_storage::runtime::{buggify_setting, mutant};
use vivarium_storage::{DocumentId, Value};

/// The most streams, and the most entries, that are held. Beyond that, collecting ids takes less memory.
const HELD_MAX: usize = 100_000;
/// The entries of each stream that a count reads in one batch. The rest is counted stream by stream.
const COUNTED_AT_ONCE: usize = 100;

/// A position, and the record of its entry.
type Entry = (Vec<u8>, DocumentId);

/// The streams of an index access.
struct Streams<'a> {
    path: &'a AccessPath,
    order: &'a Order,
    all: Vec<Stream>,
    /// The leading sort keys that entries tell, each with the direction of its element unless it is fixed for a stream.
    known: Vec<Option<Direction>>,
    /// The most entries that may be held.
    most: usize,
}

struct Stream {
    range: OrderedRange,
    /// The sort keys that are the same in all its entries.
    fixed: Vec<(usize, Value)>,
}

/// A part of the list, between two sort keys that belong to it, and the end from which it is read.
#[derive(Clone, Copy)]
struct Span<'a> {
    from: Option<&'a [u8]>,
    to: Option<&'a [u8]>,
    backward: bool,
}

/// A merge in progress. Positions are inverted if it reads backward, so they always ascend.
struct Merge<'a> {
    streams: &'a Streams<'a>,
    span: Span<'a>,
    /// What is unread of each stream, and the position of its last entry that was read.
    unread: Vec<(Scan, Option<Vec<u8>>)>,
    held: Vec<Entry>,
}

impl Reader<'_> {
    /// The page of an ordered index access whose subqueries are resolved. It gives up if it has more streams than its
    /// cutoff allows, or needs more entries than that at once.
    pub(super) async fn merged_page(
        &mut self,
        request: PageRequest<'_>,
        path: &AccessPath,
        elements: &[Element],
        parent: Option<DocumentId>,
    ) -> Result<Tried<PageRecords>, TransactionError> {
        let PageRequest { order, window, outputs, cutoff } = request;
        let Some(streams) = self.streams(path, order, elements, parent, cutoff.most()) else {
            return Ok(Tried::GaveUp);
        };
        let [after, before] = [&window.after, &window.before].map(|cursor| Some(cursor.as_ref()?.position.as_slice()));
        let mut top_k = TopK::new(window);
        if outputs.records || outputs.next || outputs.previous {
            let more = if window.backward { outputs.previous } else { outputs.next };
            let wanted = top_k.wanted() + usize::from(more);
            let span = Span { from: after, to: before, backward: window.backward };
            if let Tried::GaveUp =
                self.offer_span(&streams, span, &mut top_k, |top_k| wanted.saturating_sub(top_k.within)).await?
            {
                return Ok(Tried::GaveUp);
            }
        }
        let mut records = Vec::new();
        let mut page = top_k.page(&mut records);
        if outputs.previous && !page.previous && after.is_some() {
            let (span, mut beyond) = (Span { from: None, to: after, backward: true }, TopK::new(window));
            if let Tried::GaveUp =
                self.offer_span(&streams, span, &mut beyond, |beyond| usize::from(beyond.earlier == 0)).await?
            {
                return Ok(Tried::GaveUp);
            }
            page.previous = beyond.earlier > 0;
        }
        if outputs.next && !page.next && before.is_some() {
            let (span, mut beyond) = (Span { from: before.max(after), to: None, backward: false }, TopK::new(window));
            if let Tried::GaveUp =
                self.offer_span(&streams, span, &mut beyond, |beyond| usize::from(beyond.later == 0)).await?
            {
                return Ok(Tried::GaveUp);
            }
            page.next = beyond.later > 0;
        }
        page.total = if outputs.total { self.count_streams(&streams).await? } else { 0 };
        Ok(Tried::Done((self.with_documents(path.collection, records).await?, page)))
    }

    fn streams<'s>(
        &self,
        path: &'s AccessPath,
        order: &'s Order,
        elements: &[Element],
        parent: Option<DocumentId>,
        most: usize,
    ) -> Option<Streams<'s>> {
        let Access::Index { rest, keys, .. } = &path.access else { unreachable!("only an index has streams") };
        let held_max = if buggify_setting("buggify: a merge holds few entries") { 8 } else { HELD_MAX };
        let stream = |elements: Vec<Element>| {
            let range = OrderedRange::of(self.view.database(), path, &elements, parent)?;
            Some(Stream { range, fixed: self.fixed_keys(path, &elements, order) })
        };
        let mut all = Vec::from_iter(combinations(elements, most.min(held_max))?.into_iter().filter_map(stream));
        all.dedup_by(|one, other| one.range.prefix == other.range.prefix);
        let is_fixed = |at: usize| all.first().is_some_and(|first| first.fixed.iter().any(|(key, _)| *key == at));
        let source = |at: usize| match keys.iter().position(|key| *key == at) {
            Some(element) => Some(Some(rest[element])),
            None => is_fixed(at).then_some(None),
        };
        let known = (0..order.keys.len()).map_while(source).collect();
        // With a subquery, `most` is about its records.
        let most = if elements.is_empty() { most.min(held_max) } else { held_max };
        Some(Streams { path, order, all, known, most })
    }

    /// Offers the matching records of a span in batches, until none are `missing`.
    async fn offer_span(
        &mut self,
        streams: &Streams<'_>,
        span: Span<'_>,
        top_k: &mut TopK<'_>,
        missing: impl Fn(&TopK<'_>) -> usize + Send + Sync,
    ) -> Result<Tried<()>, TransactionError> {
        let (path, mut merge) = (streams.path, Merge::new(self, streams, span));
        let cursors = usize::from(if span.backward { span.to } else { span.from }.is_some());
        let mut batch = (missing(top_k) + cursors).min(BATCH);
        while missing(top_k) > 0 {
            let Tried::Done(ids) = merge.next(self, batch).await? else { return Ok(Tried::GaveUp) };
            if ids.is_empty() && merge.has_ended() {
                break;
            }
            // A few ties are not worth a batch of their own.
            let size = if ids.len() <= 2 * batch { 2 * batch } else { batch };
            let mut fetch = Fetch::of_ids(path.collection, &ids, path.residual.as_ref()).sized(size, size);
            while self.offer(&mut fetch, streams.order, top_k).await? {
                if missing(top_k) == 0 && streams.tell_all_keys() {
                    break;
                }
            }
            batch = (2 * batch).min(BATCH);
        }
        Ok(Tried::Done(()))
    }

    async fn count_streams(&mut self, streams: &Streams<'_>) -> Result<u64, TransactionError> {
        let path = streams.path;
        if matches!(&path.access, Access::Index { elements, .. } if elements.is_empty()) {
            return self.view.count(path.collection).await;
        }
        let mut total = 0;
        for streams in streams.all.chunks(BATCH) {
            let scan =
                |stream: &Stream| Scan { range: stream.range.range.clone(), reverse: false, limit: COUNTED_AT_ONCE };
            let scans = Vec::from_iter(streams.iter().map(scan));
            for (entries, scan) in self.view.entries(path.index(), &scans).await?.iter().zip(&scans) {
                total += entries.len() as u64;
                if let Some(last) = entries.get(COUNTED_AT_ONCE - 1) {
                    total += self.view.scan_after(path.index(), scan, last).count(&mut self.view).await?;
                }
            }
        }
        Ok(total)
    }
}

impl Streams<'_> {
    /// Whether a position and an id are a whole sort key.
    fn tell_all_keys(&self) -> bool {
        self.known.len() == self.order.keys.len()
    }

    /// Whether positions end with the id, so that no two are equal.
    fn are_total(&self) -> bool {
        self.tell_all_keys() && !self.path.sorts_ties
    }

    fn position(&self, stream: &Stream, key: &[u8], id: DocumentId) -> Result<Vec<u8>, TransactionError> {
        let (mut rest, mut fixed) = (&key[stream.range.prefix.len()..], stream.fixed.iter());
        let mut position = Vec::with_capacity(rest.len() + size_of::<DocumentId>());
        for (key, element) in self.order.keys.iter().zip(&self.known) {
            if let Some(direction) = element {
                let start = position.len();
                position.extend_from_slice(key::split(&mut rest, *direction)?);
                if *direction != key.direction {
                    invert(&mut position[start..]);
                }
            } else if let Some((_, value)) = fixed.next() {
                key.encode(value.scalar().expect("records are sorted by scalars"), &mut position);
            }
        }
        if self.are_total() {
            self.order.push_id(id, &mut position);
        }
        Ok(position)
    }
}

impl<'a> Merge<'a> {
    fn new(reader: &Reader<'_>, streams: &'a Streams<'a>, span: Span<'a>) -> Merge<'a> {
        let unread = |Stream { range: ordered, fixed }: &Stream| {
            let seek = |key| ordered.seek(reader.view.database(), streams.path, fixed, streams.order, key);
            let (low, high) = if ordered.reverse { (span.to, span.from) } else { (span.from, span.to) };
            let mut range = ordered.range.clone();
            if let Some(low) = low {
                range.start = seek(low).at.max(range.start);
            }
            if let Some(high) = high {
                range.end = seek(high).behind.min(range.end);
            }
            (Scan { range, reverse: ordered.reverse != span.backward, limit: 0 }, None)
        };
        Merge { streams, span, unread: streams.all.iter().map(unread).collect(), held: Vec::new() }
    }

    fn has_ended(&self) -> bool {
        self.held.is_empty() && self.unread.iter().all(|(scan, _)| scan.range.is_empty())
    }

    /// The ids of the next `wanted` entries and of those that tie with the last, in order as far as entries tell it.
    /// It gives up if too many would be held.
    async fn next(
        &mut self,
        reader: &mut Reader<'_>,
        wanted: usize,
    ) -> Result<Tried<Vec<DocumentId>>, TransactionError> {
        loop {
            let edge = self.held.get(wanted - 1).map(|(position, _)| position);
            let may_precede = |last: &Vec<u8>, edge: &Vec<u8>| last < edge || last == edge && !self.streams.are_total();
            let is_due = |at: &usize| {
                let (scan, last) = &self.unread[*at];
                !scan.range.is_empty() && last.as_ref().zip(edge).is_none_or(|(last, edge)| may_precede(last, edge))
            };
            let due = Vec::from_iter((0..self.unread.len()).filter(is_due));
            if due.is_empty() {
                let end = match edge.filter(|_| !mutant("page-ends-within-ties")) {
                    Some(edge) => self.held.partition_point(|(position, _)| position <= edge),
                    None => self.held.len().min(wanted),
                };
                let entries = self.held.drain(..end).collect();
                return Ok(Tried::Done(self.ids(entries)));
            }
            if self.held.len() > self.streams.most.saturating_add(wanted) {
                return Ok(Tried::GaveUp);
            }
            reader.check_deadline()?;
            self.read(reader, &due, wanted).await?;
        }
    }

    /// Reads on in some streams, in one batch. Each gets twice its share of the entries that are wanted, and more each time.
    async fn read(&mut self, reader: &mut Reader<'_>, due: &[usize], wanted: usize) -> Result<(), TransactionError> {
        let (path, share) = (self.streams.path, (2 * wanted / due.len()).min(wanted) + 2);
        let grown = |at: &usize| {
            let scan = &self.unread[*at].0;
            Scan { limit: (2 * scan.limit).min(HELD_MAX / due.len()).max(share), ..scan.clone() }
        };
        let mut scans = Vec::from_iter(due.iter().map(grown));
        let found = reader.view.next_entries(path.index(), &mut scans).await?;
        for ((at, mut scan), entries) in due.iter().zip(scans).zip(found) {
            reader.record_step(path, entries.len(), None);
            for entry in &entries {
                let id = entry.id()?;
                let mut position = self.streams.position(&self.streams.all[*at], entry.key(), id)?;
                if self.span.backward {
                    invert(&mut position);
                }
                self.held.push((position, id));
            }
            if mutant("merge-reads-each-stream-once") {
                scan.finish();
            }
            let last = entries.last().and(self.held.last()).map(|(position, _)| position.clone());
            self.unread[*at] = (scan, last);
        }
        // The stable sort merges runs.
        self.held.sort_by(|(one, _), (other, _)| one.cmp(other));
        let bytes = self.held.iter().map(|(position, _)| size_of::<Entry>() + position.len()).sum();
        Ok(reader.memory.check(bytes)?)
    }

    /// Sorts ties by id if nothing else decides between them, and drops those outside the span.
    fn ids(&self, mut entries: Vec<Entry>) -> Vec<DocumentId> {
        let Span { from, to, backward } = self.span;
        if self.streams.tell_all_keys() && !self.streams.are_total() {
            for (position, id) in &mut entries {
                if backward {
                    invert(position);
                }
                self.streams.order.push_id(*id, position);
            }
            entries.retain(|(key, _)| from.is_none_or(|from| from <= &key[..]) && to.is_none_or(|to| &key[..] <= to));
            entries.sort_unstable();
            if backward {
                entries.reverse();
            }
        }
        entries.into_iter().map(|(_, id)| id).collect()
    }
}

/// Expands multi-valued bounds into one list of single-valued bounds for each stream; `None` beyond `most` streams.
fn combinations(elements: &[Element], most: usize) -> Option<Vec<Vec<Element>>> {
    let mut streams = vec![Vec::new()];
    for Element { encoder, bound } in elements {
        let bounds = match bound {
            ElementBound::Values(values) => {
                values.iter().map(|value| ElementBound::Values(vec![value.clone()])).collect()
            }
            bound => vec![bound.clone()],
        };
        if bounds.len() > 1 && streams.len().saturating_mul(bounds.len()) > most {
            return None;
        }
        let mut longer = Vec::with_capacity(streams.len() * bounds.len());
        for stream in &streams {
            for bound in &bounds {
                let element = Element { encoder: encoder.clone(), bound: bound.clone() };
                longer.push(stream.iter().cloned().chain([element]).collect::<Vec<Element>>());
            }
        }
        streams = longer;
    }
    Some(streams)
}

/// Reverses the order of encodings, none of which is a prefix of another.
fn invert(bytes: &mut [u8]) {
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
}
