//! Merges sorted pages by their sort keys: those of several collections, index values or indexes.

use super::Reader;
use super::memory::bytes_of;
use super::page::Pages;
use super::ranked::Rank;
use super::selection::Page;
use crate::TransactionError;
use crate::query::planner::SelectPlan;
use crate::query::select::Outputs;
use crate::query::window::Window;
use crate::search::Correction;
use crate::view::Record;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{mutant, sometimes};

/// The bytes of an id, which end each sort key.
const ID_BYTES: usize = size_of::<DocumentId>();

/// Which parts a merge takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Combination {
    /// All.
    Union,
    /// The first that has a record.
    Coalesce,
}

/// A page of merged parts.
pub(crate) struct Merged {
    /// The page's records, each with its sort key and the index of its part.
    pub(crate) rows: Vec<(Vec<u8>, usize, Record)>,
    pub(crate) page: Page,
    /// One for each row of a search, and otherwise none.
    pub(crate) ranks: Vec<Rank>,
    pub(crate) corrections: Vec<Correction>,
}

impl Reader<'_> {
    /// One window of selects over different collections whose sort keys are comparable, like an ordered `UNION ALL`. Each plan's own window
    /// must be the [`input_window`] of `window`.
    pub(crate) async fn read_merged(
        &mut self,
        plans: &[SelectPlan],
        window: &Window,
    ) -> Result<Merged, TransactionError> {
        if plans[0].search.is_some() {
            return Ok(Box::pin(self.ranked_merged(plans, window, None)).await?.remove(0));
        }
        let mut parts = Vec::with_capacity(plans.len());
        for plan in plans {
            parts.push(self.root_page(plan, input_outputs(plan.outputs)).await?);
        }
        Ok(merge(parts, false, window))
    }

    /// As [`Reader::read_merged`], for selects over relations: one page for each of the parents.
    pub(crate) async fn read_merged_related(
        &mut self,
        plans: &[SelectPlan],
        window: &Window,
        parents: &[DocumentId],
        combination: Combination,
    ) -> Result<Vec<Merged>, TransactionError> {
        if plans[0].search.is_some() {
            return Box::pin(self.ranked_merged(plans, window, Some(parents))).await;
        }
        let mut all = Vec::with_capacity(plans.len());
        for plan in plans {
            all.push(self.pages_with_depths(plan, input_outputs(plan.outputs), parents).await?.0);
            self.memory.check(all.iter().map(|pages| bytes_of(&pages.records)).sum())?;
        }
        let merged = |parent: usize| {
            let first = all.iter().position(|pages| pages.pages[parent].count > 0);
            let part = |(member, pages): (usize, &Pages)| {
                if combination == Combination::Coalesce && first != Some(member) {
                    return Pages::default();
                }
                let page = pages.pages[parent];
                let range = page.start..page.start + page.count;
                let records = pages.records.get(range.clone()).unwrap_or_default().to_vec();
                Pages { records, keys: pages.keys.get(range).unwrap_or_default().to_vec(), pages: vec![page] }
            };
            merge(all.iter().enumerate().map(part).collect(), false, window)
        };
        Ok((0..parents.len()).map(merged).collect())
    }
}

/// The window that each input must supply.
pub(crate) fn input_window(window: &Window) -> Window {
    // One extra record shows whether there is a next page.
    Window { count: window.offset.saturating_add(window.count).saturating_add(1), offset: 0, ..window.clone() }
}

/// The outputs that each input must supply.
pub(super) fn input_outputs(outputs: Outputs) -> Outputs {
    // Merging needs the records and their sort keys.
    let reads = outputs.records || outputs.next || outputs.previous;
    Outputs { records: reads, cursors: reads, ..outputs }
}

/// Merges pages of all parts. `distinct`: they are parts of one collection, and a record in several parts counts once.
pub(super) fn merge(parts: Vec<Pages>, distinct: bool, window: &Window) -> Merged {
    let Window { backward, offset, count, .. } = *window;
    let mut rows: Vec<(Vec<u8>, usize, Record)> = Vec::new();
    let mut page = Page::default();
    for (member, part) in parts.into_iter().enumerate() {
        let of = part.pages.first().copied().unwrap_or_default();
        page.total += of.total;
        page.next |= of.next;
        page.previous |= of.previous;
        let records = part.keys.into_iter().zip(part.records);
        rows.extend(records.map(|(key, record)| (key, member, record)));
    }
    // A planted bug: ties between collections are broken by collection, although cursors break them by id.
    let ignored = if !distinct && mutant("family-ties-ordered-by-collection") { ID_BYTES } else { 0 };
    rows.sort_by(|(one, one_member, _), (other, other_member, _)| {
        let (one, other) = (&one[..one.len() - ignored], &other[..other.len() - ignored]);
        (one, one_member).cmp(&(other, other_member))
    });
    if distinct {
        rows.dedup_by(|(one, ..), (other, ..)| one == other);
    }
    let skipped = offset.min(rows.len());
    let shown = if backward {
        let end = rows.len() - skipped;
        end - count.min(end)..end
    } else {
        skipped..rows.len().min(skipped + count)
    };
    page.previous |= shown.start > 0;
    page.next |= shown.end < rows.len();
    page.count = shown.len();
    if let Some([(last, one, _), (next, other, _)]) = rows.get(shown.end.saturating_sub(1)..=shown.end)
        && !distinct
        && one != other
        && last[..last.len() - ID_BYTES] == next[..next.len() - ID_BYTES]
    {
        sometimes("a page of a family ends between equal records of two collections");
    }
    rows.truncate(shown.end);
    rows.drain(..shown.start);
    Merged { rows, page, ranks: Vec::new(), corrections: Vec::new() }
}
