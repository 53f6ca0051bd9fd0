//! The pages and aggregates of a search.
//!
//! Invariant: scores and corrections follow from the candidates alone: the records that the caller may read, that match
//! the predicate, and that have any of the words. Typos may be decided by more records that the caller may read. Both are
//! the same with and without an index.

use super::followed::depth_of;
use super::page::Pages;
use super::selection::{Page, Selection};
use super::top_k::TopK;
use super::{BATCH, Reader};
use crate::TransactionError;
use crate::query::order::OrderLeaf;
use crate::query::planner::access_path::{Access, AccessPath};
use crate::query::planner::{SearchPlan, SelectPlan};
use crate::search::{Correction, Posting, Search, Vocabulary};
use crate::view::Record;
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;
use vivarium_storage::key::Direction;
use vivarium_storage::runtime::mutant;

/// The best records that are held at once to look at the order of their words. Their texts may be long.
const REORDERED_BATCH: usize = 20;

/// How a record matches a search.
#[derive(Clone, Debug)]
pub(crate) struct Rank {
    pub(crate) score: f64,
    /// With the corrections of its list.
    pub(crate) vocabulary: Arc<Vocabulary>,
}

/// Where the words of one list are found.
pub(super) enum Source {
    /// In the indexes, under the list's parent if it has one.
    Indexes(Option<DocumentId>),
    /// In these records, which ascend.
    Records(Vec<DocumentId>),
    /// In the records of a `reach`, which ascend, each with its depth.
    Reached(Vec<(DocumentId, u32)>),
}

/// The candidates of one list.
#[derive(Default)]
pub(super) struct Candidates {
    pub(super) postings: Vec<Posting>,
    /// Those that lack a phrase or have an exclusion. They count for the scores of the others.
    rejected: BTreeSet<DocumentId>,
}

/// What a search finds in one list.
struct Found {
    /// The records with their scores, ascending by id.
    hits: Vec<(DocumentId, f64)>,
    /// The words that they were found by.
    vocabulary: Arc<Vocabulary>,
    corrections: Vec<Correction>,
    /// What its cursors have after their sort key.
    carried: Vec<u8>,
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
        let uncorrected = Arc::new(plan.search.vocabulary());
        let mut nearest = match list.nearest() {
            Some(nearest) => Box::pin(self.nearest_ids(nearest, distinct.as_deref())).await?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let sources = self.sources((&list.access_path, plan.is_indexed), &plan.search, distinct.as_deref()).await?;
        for (at, source) in sources.into_iter().enumerate() {
            let place = (&source, distinct.as_ref().map(|parents| parents[at]));
            let Found { mut hits, vocabulary, corrections: corrected, carried } =
                if mutant("expired-record-is-a-candidate") {
                    let view = self.view.reborrow().including_expired();
                    let mut reader =
                        Reader { view, analysis: None, deadline: self.deadline, memory: self.memory.clone() };
                    Box::pin(reader.hits(list, plan, place, &uncorrected)).await?
                } else {
                    self.hits(list, plan, place, &uncorrected).await?
                };
            if let Some(nearest) = nearest.next() {
                hits = plan.search.fusion.fuse(hits, nearest);
            }
            let (records, page) = self.page_of_hits(list, &hits).await?;
            let score = |record: &Record| hits[hits.partition_point(|(id, _)| *id < record.id)].1;
            let mut keys =
                if list.outputs.cursors { self.scored_keys(&list.order, &records, &hits).await? } else { Vec::new() };
            keys.iter_mut().for_each(|key| key.extend_from_slice(&carried));
            self.memory.keep(&records, &keys)?;
            corrections.push(corrected);
            ranks.extend(records.iter().map(|record| Rank { score: score(record), vocabulary: vocabulary.clone() }));
            if let Source::Reached(found) = &source {
                depths.extend(records.iter().map(|record| depth_of(found, record)));
            }
            pages.pages.push(Page { start: pages.records.len(), ..page });
            pages.records.extend(records);
            pages.keys.extend(keys);
            if !list.aggregates.is_empty() {
                self.memory.keep_bytes(hits.len() * size_of::<DocumentId>())?;
                all_hits.push(Vec::from_iter(hits.into_iter().map(|(id, _)| id)));
            }
        }
        self.record_step(&list.access_path, 0, began);
        if let Some((parents, distinct)) = parents.zip(distinct) {
            let place = |parent: &DocumentId| distinct.binary_search(parent).expect("every parent is there");
            pages.pages = parents.iter().map(|parent| pages.pages[place(parent)]).collect();
            corrections = parents.iter().map(|parent| corrections[place(parent)].clone()).collect();
        }
        let aggregates = self.aggregates(&list.aggregates, parents, Some(&all_hits)).await?;
        Ok(Selection { pages, ranks, corrections, depths, aggregates })
    }

    /// All records of a search without `near` and parents, with their scores: the best first, and then by id.
    pub(crate) async fn all_hits(&mut self, list: &SelectPlan) -> Result<Vec<(DocumentId, f64)>, TransactionError> {
        let plan = list.search.as_ref().expect("the select has a search");
        let mut sources = self.sources((&list.access_path, plan.is_indexed), &plan.search, None).await?;
        let source = sources.pop().expect("a list has a source");
        let vocabulary = Arc::new(plan.search.vocabulary());
        let Found { mut hits, .. } = self.hits(list, plan, (&source, None), &vocabulary).await?;
        hits.sort_by(|(_, one), (_, other)| other.total_cmp(one));
        Ok(hits)
    }

    /// One for each of the distinct parents, or a single one.
    pub(super) async fn sources(
        &mut self,
        (access_path, is_indexed): (&AccessPath, bool),
        search: &Search,
        parents: Option<&[DocumentId]>,
    ) -> Result<Vec<Source>, TransactionError> {
        if let (Access::Route(route), Some(parents)) = (&access_path.access, parents)
            && route.has_depths()
        {
            return Ok(self.view.follow_with_depths(route, parents).await?.into_iter().map(Source::Reached).collect());
        }
        if search.terms() == 0 {
            return Ok((0..parents.map_or(1, <[_]>::len)).map(|_| Source::Records(Vec::new())).collect());
        }
        Ok(match parents {
            None if is_indexed => vec![Source::Indexes(None)],
            None => vec![Source::Records(self.all_matching_ids(access_path).await?)],
            Some(parents) if is_indexed => parents.iter().map(|parent| Source::Indexes(Some(*parent))).collect(),
            Some(parents) => {
                let elements = match &access_path.access {
                    Access::Index { elements, .. } => self.resolve_subqueries(elements).await?,
                    _ => Vec::new(),
                };
                let mut related = vec![Vec::new(); parents.len()];
                for (id, parent) in self.related_pairs(access_path, &elements, parents).await? {
                    related[parent].push(id);
                }
                related.into_iter().map(Source::Records).collect()
            }
        })
    }

    /// Searches one list, given where its words are and its parent.
    async fn hits(
        &mut self,
        list: &SelectPlan,
        plan: &SearchPlan,
        (source, parent): (&Source, Option<DocumentId>),
        uncorrected: &Arc<Vocabulary>,
    ) -> Result<Found, TransactionError> {
        let (access_path, search) = (&list.access_path, &*plan.search);
        let (mut candidates, mut vocabulary) = (Candidates::default(), uncorrected.clone());
        self.add_candidates((access_path, search), source, uncorrected, &mut candidates).await?;
        if !search.typos(uncorrected, &candidates.postings, 1).is_empty() {
            let place = (access_path, source, parent);
            vocabulary = Arc::new(Box::pin(self.correct(plan, place, uncorrected, &mut candidates)).await?);
        }
        let Candidates { mut postings, rejected } = candidates;
        postings.sort();
        let mut statistics = search.statistics(&vocabulary, &postings);
        let mut hits = search.scores(&statistics, &postings);
        hits.retain(|(id, _)| !rejected.contains(id));
        // In a hybrid list the scores also decide which records it has.
        let needs_scores = list.reads_window() || search.near.is_some();
        let best = if needs_scores { search.reordered(&hits, &mut statistics)? } else { Vec::new() };
        let ids = Vec::from_iter(best.into_iter().map(|at| hits[at].0));
        for ids in ids.chunks(REORDERED_BATCH) {
            self.check_deadline()?;
            let records = self.records(access_path.collection, ids).await?;
            let raise = |at: usize| {
                let place = hits.partition_point(|(id, _)| *id < records[at].id);
                hits[place].1 *= search.order_factor(&vocabulary, records[at].document());
            };
            self.view.repeat(records.len(), raise).await?;
        }
        if search.has_boosts() && needs_scores {
            Box::pin(self.boost(list, search, &mut hits)).await?;
        }
        let mut corrections = Vec::new();
        for term in (0..search.terms()).filter(|term| vocabulary.edits(*term) > 0) {
            let Some(id) = best_with(term, &postings, &hits) else { continue };
            let records = self.records(access_path.collection, &[id]).await?;
            let add = |at: usize| corrections.extend(search.correction(&vocabulary, term, records[at].document()));
            self.view.repeat(records.len(), add).await?;
        }
        Ok(Found { hits, vocabulary, corrections, carried: search.carried(&statistics) })
    }

    /// Multiplies each score by the factor of its record.
    async fn boost(
        &mut self,
        list: &SelectPlan,
        search: &Search,
        hits: &mut [(DocumentId, f64)],
    ) -> Result<(), TransactionError> {
        for hits in hits.chunks_mut(BATCH) {
            self.check_deadline()?;
            let ids = Vec::from_iter(hits.iter().map(|(id, _)| *id));
            for record in self.records(list.access_path.collection, &ids).await? {
                hits[ids.partition_point(|id| *id < record.id)].1 *= search.boost(record.document());
            }
        }
        Ok(())
    }

    /// Adds the visible, matching records that have a word of the vocabulary.
    pub(super) async fn add_candidates(
        &mut self,
        (access_path, search): (&AccessPath, &Search),
        source: &Source,
        vocabulary: &Vocabulary,
        candidates: &mut Candidates,
    ) -> Result<(), TransactionError> {
        let (mut postings, ids) = match source {
            Source::Records(ids) => (Vec::new(), ids.clone()),
            Source::Reached(_) if search.terms() == 0 => return Ok(()),
            Source::Reached(found) => (Vec::new(), found.iter().map(|(id, _)| *id).collect()),
            Source::Indexes(parent) => {
                let mut postings = self.indexed_postings(access_path, *parent, vocabulary).await?;
                // The indexes prove the predicate and the rules, if there are any.
                if access_path.residual.is_none() && !search.needs_records() {
                    candidates.postings.append(&mut postings);
                    return Ok(());
                }
                // This sort merges the runs of the lists.
                postings.sort();
                let mut ids = Vec::from_iter(postings.iter().map(|posting| posting.id));
                ids.dedup();
                (postings, ids)
            }
        };
        let tested = if matches!(source, Source::Indexes(_)) && !search.needs_records() {
            Box::pin(self.view.matching_on_columns(access_path.collection, access_path.residual.as_ref(), &ids)).await?
        } else {
            None
        };
        let (mut passing, untested) = tested.map_or((Vec::new(), ids), |passing| (passing, Vec::new()));
        for ids in untested.chunks(BATCH) {
            self.check_deadline()?;
            let found = self.records(access_path.collection, ids).await?;
            let records = self.matching(access_path.residual.as_ref(), found).await?;
            let add = |at: usize| {
                let record = &records[at];
                if let Source::Records(_) | Source::Reached(_) = source {
                    let before = postings.len();
                    search.analyse(vocabulary, record.id, record.document(), &mut postings);
                    if postings.len() == before {
                        return;
                    }
                }
                passing.push(record.id);
                candidates.rejected.extend((!search.admits(record.document())).then_some(record.id));
            };
            self.view.repeat(records.len(), add).await?;
            self.memory.check(size_of_val(postings.as_slice()))?;
        }
        let is_candidate = |posting: &Posting| passing.binary_search(&posting.id).is_ok();
        if mutant("score-counts-hidden-records") {
            candidates.rejected.extend(postings.iter().filter(|it| !is_candidate(it)).map(|posting| posting.id));
        } else {
            postings.retain(is_candidate);
        }
        candidates.postings.append(&mut postings);
        Ok(())
    }

    /// The window of one list. In the order of scores, only its own records are fetched.
    async fn page_of_hits(
        &mut self,
        list: &SelectPlan,
        hits: &[(DocumentId, f64)],
    ) -> Result<(Vec<Record>, Page), TransactionError> {
        if !list.reads_window() {
            return Ok((Vec::new(), Page::default()));
        }
        let (collection, mut top_k) = (list.access_path.collection, TopK::for_offers(&list.window, hits.len()));
        let best = contenders(list, hits, top_k.wanted());
        top_k.within += best.as_ref().map_or(0, |best| hits.len() - best.len());
        for hits in best.as_deref().unwrap_or(hits).chunks(BATCH) {
            self.check_deadline()?;
            let ids = Vec::from_iter(hits.iter().map(|(id, _)| *id));
            match hits.iter().map(|(id, score)| list.order.score_key(*id, *score)).collect() {
                Some(keys) => top_k.add(ids.into_iter().map(Record::without_document).collect(), keys),
                None => {
                    let records = self.records(collection, &ids).await?;
                    let keys = self.scored_keys(&list.order, &records, hits).await?;
                    top_k.add(records, keys);
                }
            }
            self.memory.check(top_k.bytes())?;
        }
        let mut records = Vec::new();
        let page = top_k.page(&mut records);
        Ok((if list.outputs.records { self.with_documents(collection, records).await? } else { Vec::new() }, page))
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
    Some(hits.iter().copied().filter(|(_, score)| *score >= least).collect())
}

/// The best hit that has a term. Both lists ascend by id.
fn best_with(term: usize, postings: &[Posting], hits: &[(DocumentId, f64)]) -> Option<DocumentId> {
    let hit = |posting: &Posting| hits.binary_search_by_key(&posting.id, |(id, _)| *id).ok().map(|at| hits[at]);
    let with_term = postings.iter().filter(|posting| posting.term == term).filter_map(hit);
    with_term.min_by(|(_, one), (_, other)| other.total_cmp(one)).map(|(id, _)| id)
}
