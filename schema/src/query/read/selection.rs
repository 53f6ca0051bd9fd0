//! The result of a select.

use super::groups::AggregateRow;
use super::page::Pages;
use super::ranked::Rank;
use crate::query::cursor::Cursor;
use crate::search::Correction;
use crate::view::Record;
use vivarium_storage::Version;

/// A page and aggregates for each parent, addressed by the parent's position. A select without parents has position 0 only.
#[derive(Debug, Default)]
pub struct Selection {
    pub(crate) pages: Pages,
    /// One for each record of a search, and otherwise none.
    pub(crate) ranks: Vec<Rank>,
    /// Those of each parent in a search, and otherwise none.
    pub(crate) corrections: Vec<Vec<Correction>>,
    /// One for each record of a `reach`, and otherwise none.
    pub(crate) depths: Vec<u32>,
    pub(crate) aggregates: Vec<AggregateRows>,
}

/// The page info of a window. A field is meaningful only if the select's outputs requested it.
#[derive(Clone, Copy, Debug, Default)]
pub struct Page {
    pub(crate) start: usize,
    pub(crate) count: usize,
    /// Records follow the window.
    pub next: bool,
    /// Records precede the window.
    pub previous: bool,
    /// How many records match the predicate.
    pub total: u64,
}

/// The rows of one aggregate.
#[derive(Debug, Default)]
pub(crate) struct AggregateRows {
    /// For each parent, its position in `aggregated`.
    pub(crate) of: Vec<usize>,
    /// The rows of each distinct parent.
    pub(crate) aggregated: Vec<Vec<AggregateRow>>,
    /// For each of `aggregated`, its number of rows on all pages.
    pub(crate) totals: Vec<usize>,
}

impl Selection {
    /// The page info of a parent's window.
    pub fn page(&self, parent: usize) -> Page {
        self.pages.pages[parent]
    }

    /// The records in a parent's window.
    pub fn records(&self, parent: usize) -> &[Record] {
        let Page { start, count, .. } = self.page(parent);
        self.pages.records.get(start..start + count).unwrap_or_default()
    }

    /// The cursor of each of those records.
    pub fn cursors(&self, parent: usize) -> impl Iterator<Item = Cursor> {
        let Page { start, count, .. } = self.page(parent);
        self.pages.keys.iter().skip(start).take(count).map(|key| Cursor {
            version: Version(0),
            signature: None,
            position: key.clone(),
            carried: Vec::new(),
        })
    }

    /// The rows of each of the select's aggregates, for one parent.
    pub fn aggregates(&self, parent: usize) -> impl Iterator<Item = &[AggregateRow]> {
        self.aggregates.iter().map(move |rows| rows.aggregated[rows.of[parent]].as_slice())
    }

    /// Adds the result of the same select for further parents.
    pub(crate) fn append(&mut self, more: Selection) {
        let Selection { pages: Pages { records, keys, pages }, ranks, corrections, depths, aggregates } = more;
        let earlier = self.pages.records.len();
        self.pages.pages.extend(pages.into_iter().map(|page| Page { start: earlier + page.start, ..page }));
        self.pages.records.extend(records);
        self.pages.keys.extend(keys);
        self.ranks.extend(ranks);
        self.corrections.extend(corrections);
        self.depths.extend(depths);
        self.aggregates.resize_with(aggregates.len(), AggregateRows::default);
        for (all, AggregateRows { of, aggregated, totals }) in self.aggregates.iter_mut().zip(aggregates) {
            let earlier = all.aggregated.len();
            all.of.extend(of.into_iter().map(|place| earlier + place));
            all.aggregated.extend(aggregated);
            all.totals.extend(totals);
        }
    }

    /// Makes it the result for other parents, each of which is one of the present ones.
    pub(crate) fn repeat_parents(&mut self, places: &[usize]) {
        self.pages.pages = places.iter().map(|at| self.pages.pages[*at]).collect();
        if !self.corrections.is_empty() {
            self.corrections = places.iter().map(|at| self.corrections[*at].clone()).collect();
        }
        for rows in &mut self.aggregates {
            rows.of = places.iter().map(|at| rows.of[*at]).collect();
        }
    }
}
