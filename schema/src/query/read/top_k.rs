//! Top-k selection, for orders that no index provides.

use super::selection::Page;
use super::sort::SortKeys;
use crate::query::window::Window;
use crate::view::Record;
use vivarium_storage::runtime::mutant;

/// Extra records that are buffered before the buffer is pruned.
const SLACK: usize = 64;
/// Long documents or sort keys prune the buffer sooner: when it has doubled in size, and has at least so many bytes.
const PRUNED_BYTES_MIN: usize = 256 << 10;
/// Above this k the documents are discarded: the offset skips most of them, and those of the page are fetched again.
const WHOLE_MAX: usize = 10_000;

/// The first k records by sort key, and counts of the others.
pub(super) struct TopK<'a> {
    window: &'a Window,
    kept: Vec<(Vec<u8>, Record)>,
    /// The size of `kept`.
    bytes: usize,
    /// The size of `kept` when it was last pruned.
    pruned_bytes: usize,
    /// False once the documents are discarded.
    keeps_documents: bool,
    /// The k-th sort key so far. Records beyond it are only counted.
    threshold: Option<Vec<u8>>,
    /// The number of records between the cursors.
    pub(super) within: usize,
    /// The numbers of records before and behind those.
    pub(super) earlier: usize,
    pub(super) later: usize,
}

impl<'a> TopK<'a> {
    pub(super) fn new(window: &'a Window) -> TopK<'a> {
        let keeps_documents = window.offset + window.count <= WHOLE_MAX;
        TopK {
            window,
            kept: Vec::new(),
            bytes: 0,
            pruned_bytes: 0,
            keeps_documents,
            threshold: None,
            within: 0,
            earlier: 0,
            later: 0,
        }
    }

    /// With room for the records that are kept of `count` offers.
    pub(super) fn for_offers(window: &'a Window, count: usize) -> TopK<'a> {
        let mut top_k = TopK::new(window);
        top_k.kept.reserve_exact(count.min(top_k.most()));
        top_k
    }

    pub(super) fn wanted(&self) -> usize {
        self.window.offset + self.window.count
    }

    /// The maximum number of buffered records.
    pub(super) fn most(&self) -> usize {
        self.wanted().saturating_mul(2) + SLACK
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn add(&mut self, records: Vec<Record>, keys: SortKeys) {
        records.into_iter().zip(keys).for_each(|(record, key)| self.offer(key, || record));
    }

    /// Counts a record, and keeps it if it may be on the page.
    pub(super) fn offer(&mut self, key: Vec<u8>, record: impl FnOnce() -> Record) {
        let window = self.window;
        if window.after.as_ref().is_some_and(|after| key <= after.position) {
            self.earlier += 1;
            return;
        }
        if window.before.as_ref().is_some_and(|before| key >= before.position) {
            self.later += 1;
            return;
        }
        self.within += 1;
        let wanted = self.wanted();
        let beyond = |threshold: &Vec<u8>| if window.backward { key <= *threshold } else { key >= *threshold };
        if wanted == 0 || self.threshold.as_ref().is_some_and(beyond) {
            return;
        }
        let mut record = record();
        if !self.keeps_documents {
            record.discard_document();
        }
        self.bytes += bytes_of(&key, &record);
        self.kept.push((key, record));
        // Pruning takes linear time, so wait until it drops half of the buffer.
        if self.kept.len() > self.most() || self.bytes > PRUNED_BYTES_MIN.max(2 * self.pruned_bytes) {
            self.select(wanted);
        }
    }

    /// Frees the documents that it has, and keeps no further ones. Those of the page must be fetched again.
    pub(super) fn discard_documents(&mut self) {
        self.keeps_documents = false;
        self.select(self.wanted());
        self.kept.iter_mut().for_each(|(_, record)| record.discard_document());
        self.bytes = self.kept.iter().map(|(key, record)| bytes_of(key, record)).sum();
        self.pruned_bytes = self.bytes;
    }

    /// Whether all records whose sort key begins with `prefix` lie between the cursors, and cannot be on the page.
    pub(super) fn excludes(&self, prefix: &[u8]) -> bool {
        let (Some(threshold), window) = (&self.threshold, self.window) else { return false };
        let threshold = &threshold[..prefix.len().min(threshold.len())];
        match window.backward {
            _ if prefix == threshold => mutant("column-sort-drops-ties"),
            false => window.before.is_none() && prefix > threshold,
            true => window.after.is_none() && prefix < threshold,
        }
    }

    /// Prunes the buffer to the top k, unsorted.
    fn select(&mut self, wanted: usize) {
        if self.kept.len() <= wanted || wanted == 0 {
            return;
        }
        let backward = self.window.backward;
        let compare = |(one, _): &(Vec<u8>, Record), (other, _): &(Vec<u8>, Record)| {
            if backward { other.cmp(one) } else { one.cmp(other) }
        };
        self.kept.select_nth_unstable_by(wanted - 1, compare);
        self.kept.truncate(wanted);
        self.bytes = self.kept.iter().map(|(key, record)| bytes_of(key, record)).sum();
        self.pruned_bytes = self.bytes;
        self.threshold = self.kept.last().map(|(key, _)| key.clone());
    }

    /// Appends the records of the page to `records`.
    pub(super) fn page(mut self, records: &mut Vec<Record>) -> Page {
        let window = self.window;
        self.select(self.wanted());
        self.kept.sort_unstable_by(|(one, _), (other, _)| one.cmp(other));
        let passed = window.offset.min(self.kept.len());
        if window.backward {
            self.kept.truncate(self.kept.len() - passed);
        } else {
            self.kept.drain(..passed);
        }
        let left = self.within - passed - self.kept.len();
        let (before, behind) = if window.backward { (left, passed) } else { (passed, left) };
        let page = Page {
            start: records.len(),
            count: self.kept.len(),
            next: behind + self.later > 0,
            previous: before + self.earlier > 0,
            total: (self.within + self.earlier + self.later) as u64,
        };
        records.extend(self.kept.into_iter().map(|(_, record)| record));
        page
    }
}

fn bytes_of(key: &[u8], record: &Record) -> usize {
    size_of::<(Vec<u8>, Record)>() + key.len() + record.bytes().len()
}
