//! The pages and aggregates of a search.
//!
//! Invariant: all cursors of one list carry the same bytes after their sort keys.

use super::fetch::Fetch;
use super::followed::depth_of;
use super::hits::{Found, Part, Source};
use super::memory::bytes_of;
use super::merge::{Merged, input_outputs, merge};
use super::page::Pages;
use super::selection::{Page, Selection};
use super::top_k::TopK;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::order::OrderLeaf;
use crate::query::planner::{SearchPlan, SelectPlan};
use crate::query::select::Outputs;
use crate::query::window::Window;
use crate::search::Vocabulary;
use crate::view::Record;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;
use vivarium_storage::key::Direction;

/// How a record matches a search.
#[derive(Clone, Debug)]
pub(crate) struct Rank {
    pub(crate) score: f64,
    /// With the corrections of its list.
    pub(crate) vocabulary: Arc<Vocabulary>,
}

impl Rank {
    fn of(part: &Part<'_>, hit: &Record) -> Rank {
        let score = part.hits[part.hits.partition_point(|(id, _)| *id < hit.id)].1;
        Rank { score, vocabulary: part.vocabulary.clone() }
    }
}

impl Reader<'_> {
    /// Reads a select with a search: once, or for each of `parents`, which may repeat.
    pub(super) async fn ranked(
        &mut self,
        list: &SelectPlan,
        plan: &SearchPlan,
        parents: Option<&[DocumentId]>,
    ) -> Result<Selection, TransactionError> {
        let began = self.start_step();
        let distinct = parents.map(|parents| Vec::from_iter(BTreeSet::from_iter(parents.iter().copied())));
        let (mut pages, mut ranks, mut all_hits) = (Pages::default(), Vec::new(), Vec::new());
        let (mut depths, mut corrections) = (Vec::new(), Vec::new());
        let mut nearest = match list.nearest() {
            Some(nearest) => Box::pin(self.nearest_ids(nearest, distinct.as_deref())).await?.into_iter(),
            None => Vec::new().into_iter(),
        };
        for (at, mut part) in self.parts(list, distinct.as_deref()).await?.into_iter().enumerate() {
            let (parts, parent) = (std::slice::from_mut(&mut part), distinct.as_ref().map(|parents| parents[at]));
            let Found { corrections: corrected, mut carried } = self.find(parts, parent).await?;
            if let Some(nearest) = nearest.next() {
                carried = [plan.search.fuse(&mut part.hits, &nearest)?, carried].concat();
            }
            let Pages { records, mut keys, pages: own } = self.page_of_hits(list, list.outputs, &part.hits).await?;
            keys.iter_mut().for_each(|key| key.extend_from_slice(&carried));
            self.memory.keep(&records, &keys)?;
            corrections.push(corrected);
            ranks.extend(records.iter().map(|record| Rank::of(&part, record)));
            if let Source::Reached(found) = &part.source {
                depths.extend(records.iter().map(|record| depth_of(found, record)));
            }
            pages.pages.push(Page { start: pages.records.len(), ..own[0] });
            pages.records.extend(records);
            pages.keys.extend(keys);
            if !list.aggregates.is_empty() {
                self.memory.keep_bytes(part.hits.len() * size_of::<DocumentId>())?;
                all_hits.push(Vec::from_iter(part.hits.into_iter().map(|(id, _)| id)));
            }
        }
        self.record_step(&list.access_path, 0, began);
        if let Some((parents, distinct)) = parents.zip(distinct) {
            let place = |parent: &DocumentId| distinct.binary_search(parent).expect("every parent is there");
            pages.pages = parents.iter().map(|parent| pages.pages[place(parent)]).collect();
            corrections = parents.iter().map(|parent| corrections[place(parent)].clone()).collect();
        }
        let aggregates = self.aggregates(list, parents, Some(&all_hits)).await?;
        Ok(Selection { pages, ranks, corrections, depths, aggregates })
    }

    /// Reads one search over several collections: a page for each of the ascending parents, or a single one.
    pub(super) async fn ranked_merged(
        &mut self,
        lists: &[SelectPlan],
        window: &Window,
        parents: Option<&[DocumentId]>,
    ) -> Result<Vec<Merged>, TransactionError> {
        let mut of_parents = Vec::from_iter(std::iter::repeat_with(Vec::new).take(parents.map_or(1, <[_]>::len)));
        for list in lists {
            let own = self.parts(list, parents).await?;
            of_parents.iter_mut().zip(own).for_each(|(parts, part)| parts.push(part));
        }
        let (mut all, mut bytes) = (Vec::new(), 0);
        for (at, mut parts) in of_parents.into_iter().enumerate() {
            let Found { corrections, carried } = self.find(&mut parts, parents.map(|parents| parents[at])).await?;
            let mut pages = Vec::new();
            for Part { list, hits, .. } in &parts {
                let own = self.page_of_hits(list, input_outputs(list.outputs), hits).await?;
                bytes += bytes_of(&own.records);
                self.memory.check(bytes)?;
                pages.push(own);
            }
            let Merged { mut rows, page, .. } = merge(pages, false, window);
            self.memory.keep_bytes(rows.len() * carried.len())?;
            rows.iter_mut().for_each(|(key, ..)| key.extend_from_slice(&carried));
            let ranks = rows.iter().map(|(_, member, record)| Rank::of(&parts[*member], record)).collect();
            all.push(Merged { rows, page, ranks, corrections });
        }
        Ok(all)
    }

    /// All records of a search without `near` and parents, with their scores: the best first, and then by id.
    pub(crate) async fn all_hits(&mut self, list: &SelectPlan) -> Result<Vec<(DocumentId, f64)>, TransactionError> {
        let mut parts = self.parts(list, None).await?;
        self.find(&mut parts, None).await?;
        let mut hits = parts.remove(0).hits;
        hits.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        Ok(hits)
    }

    /// The window of one list. In the order of scores, only its own records are fetched.
    async fn page_of_hits(
        &mut self,
        list: &SelectPlan,
        outputs: Outputs,
        hits: &[(DocumentId, f64)],
    ) -> Result<Pages, TransactionError> {
        if !list.reads_window() {
            return Ok(Pages { pages: vec![Page::default()], ..Pages::default() });
        }
        let (collection, mut top_k) = (list.access_path.collection, TopK::for_offers(&list.window, hits.len()));
        let best = contenders(list, hits, top_k.wanted());
        top_k.within += best.as_ref().map_or(0, |best| hits.len() - best.len());
        for hits in best.as_deref().unwrap_or(hits).chunks(BATCH) {
            self.check_deadline()?;
            let ids = Vec::from_iter(hits.iter().map(|(id, _)| *id));
            match hits.iter().map(|(id, score)| list.order.score_key(*id, *score)).collect() {
                Some(keys) => {
                    self.keep_best(&mut top_k, ids.into_iter().map(Record::without_document).collect(), keys)?
                }
                None => {
                    let mut fetch = Fetch::of_ids(collection, &ids, None);
                    while let Some(records) = self.fetch_matching(&mut fetch).await? {
                        let keys = self.scored_keys(&list.order, &records, hits).await?;
                        self.keep_best(&mut top_k, records, keys)?;
                    }
                }
            }
        }
        let (mut records, page) = self.page_of_best(collection, top_k, outputs).await?;
        if !outputs.records {
            records.clear();
        }
        let keys = if outputs.cursors { self.scored_keys(&list.order, &records, hits).await? } else { Vec::new() };
        Ok(Pages { records, keys, pages: vec![page] })
    }
}

/// For a first page that has the best scores first: the hits that may be among its `wanted` records.
fn contenders(list: &SelectPlan, hits: &[(DocumentId, f64)], wanted: usize) -> Option<Vec<(DocumentId, f64)>> {
    let (window, first) = (&list.window, list.order.keys.first()?);
    let is_first_page = !window.backward && window.after.is_none() && window.before.is_none();
    if !is_first_page
        || first.leaf != OrderLeaf::Score
        || first.direction != Direction::Descending
        || wanted >= hits.len()
    {
        return None;
    }
    let mut scores = Vec::from_iter(hits.iter().map(|(_, score)| *score));
    let least = *scores.select_nth_unstable_by(wanted.saturating_sub(1), |one, other| other.total_cmp(one)).1;
    // Hits ascend by id. Where that breaks ties, only the first of them can be wanted.
    let mut ties =
        if list.order.keys.len() == 1 && list.order.ids == Direction::Ascending { wanted } else { hits.len() };
    let contends = |(_, score): &(DocumentId, f64)| {
        let is_wanted_tie = ties > 0 && *score == least;
        ties -= usize::from(is_wanted_tie);
        is_wanted_tie || *score > least
    };
    Some(hits.iter().copied().filter(contends).collect())
}
