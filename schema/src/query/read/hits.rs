//! Finds and scores the records of one list of a search, which may be those of several collections.
//!
//! Invariant: scores and corrections follow from the candidates alone: the records that the caller may read, that match
//! the predicate, and that have any of the words. Typos may be decided by more records that the caller may read. Both are
//! the same with and without an index.

use super::Reader;
use super::fetch::Fetch;
use crate::TransactionError;
use crate::query::planner::access_path::{Access, AccessPath};
use crate::query::planner::{SearchPlan, SelectPlan};
use crate::search::{Correction, Posting, Search, Vocabulary};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

/// The best records that are held at once to look at the order of their words. Their texts may be long.
const REORDERED_BATCH: usize = 20;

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

impl Candidates {
    fn add(&mut self, postings: Vec<Posting>) {
        if self.postings.is_empty() { self.postings = postings } else { self.postings.extend(postings) }
    }
}

/// One collection's share of a list.
pub(super) struct Part<'p> {
    pub(super) list: &'p SelectPlan,
    pub(super) plan: &'p SearchPlan,
    pub(super) source: Source,
    /// The words that its records are found by.
    pub(super) vocabulary: Arc<Vocabulary>,
    pub(super) candidates: Candidates,
    /// The records with their scores, ascending by id.
    pub(super) hits: Vec<(DocumentId, f64)>,
}

/// What a search finds in one list, besides the hits of its parts.
pub(super) struct Found {
    pub(super) corrections: Vec<Correction>,
    /// What its cursors have after their sort key.
    pub(super) carried: Vec<u8>,
}

impl Reader<'_> {
    /// The parts of a select with a search, before anything is found: one for each of the distinct parents, or a single one.
    pub(super) async fn parts<'p>(
        &mut self,
        list: &'p SelectPlan,
        parents: Option<&[DocumentId]>,
    ) -> Result<Vec<Part<'p>>, TransactionError> {
        let plan = list.search.as_ref().expect("the select has a search");
        let sources = self.sources((&list.access_path, plan.is_indexed), &plan.search, parents).await?;
        let uncorrected = Arc::new(plan.search.vocabulary());
        let part = |source| {
            let (vocabulary, candidates) = (uncorrected.clone(), Candidates::default());
            Part { list, plan, source, vocabulary, candidates, hits: Vec::new() }
        };
        Ok(sources.into_iter().map(part).collect())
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
        if search.terms() == 0 || search.fields.is_empty() {
            return Ok((0..parents.map_or(1, <[_]>::len)).map(|_| Source::Records(Vec::new())).collect());
        }
        Ok(match parents {
            None if is_indexed => vec![Source::Indexes(None)],
            None => vec![Source::Records(self.all_matching_ids(access_path).await?)],
            Some(parents) if is_indexed => parents.iter().map(|parent| Source::Indexes(Some(*parent))).collect(),
            Some(parents) => {
                let elements = self.resolved_elements(access_path).await?;
                let mut related = vec![Vec::new(); parents.len()];
                for (id, parent) in self.related_pairs(access_path, &elements, parents).await? {
                    related[parent].push(id);
                }
                related.into_iter().map(Source::Records).collect()
            }
        })
    }

    /// Fills in the hits of the parts of one list. They share their typos and statistics, so their scores compare.
    pub(super) async fn find(
        &mut self,
        parts: &mut [Part<'_>],
        parent: Option<DocumentId>,
    ) -> Result<Found, TransactionError> {
        let (list, plan, mut bytes) = (parts[0].list, parts[0].plan, 0);
        for Part { list, plan, source, vocabulary, candidates, .. } in parts.iter_mut() {
            self.add_candidates((&list.access_path, &plan.search), source, vocabulary, candidates).await?;
            bytes += size_of_val(candidates.postings.as_slice());
            self.memory.check(bytes)?;
        }
        Box::pin(self.correct(parts, parent)).await?;
        parts.iter_mut().for_each(|part| part.candidates.postings.sort());
        let counted = if mutant("family-counts-its-first-collection") { &parts[..1] } else { &*parts };
        let postings = Vec::from_iter(counted.iter().map(|part| (&*part.plan.search, &part.candidates.postings[..])));
        let mut statistics = plan.search.statistics(&parts[0].vocabulary, &postings);
        for Part { plan, candidates, hits, .. } in parts.iter_mut() {
            *hits = plan.search.scores(&statistics, &candidates.postings);
            hits.retain(|(id, _)| !candidates.rejected.contains(id));
        }
        // In a hybrid list the scores also decide which records it has.
        if list.reads_window() || plan.search.near.is_some() {
            let hits = Vec::from_iter(parts.iter().map(|part| &part.hits[..]));
            let best = plan.search.reordered(&hits, &mut statistics)?;
            for (part, best) in parts.iter_mut().zip(best) {
                self.raise_by_order(part, &best).await?;
                if part.plan.search.has_boosts() {
                    Box::pin(self.boost(part.list, &part.plan.search, &mut part.hits)).await?;
                }
            }
        }
        Ok(Found { corrections: self.corrections(parts).await?, carried: plan.search.carried(&statistics) })
    }

    /// Multiplies the scores of some hits by the factor for the order of their words.
    async fn raise_by_order(&mut self, part: &mut Part<'_>, ids: &[DocumentId]) -> Result<(), TransactionError> {
        for ids in ids.chunks(REORDERED_BATCH) {
            self.check_deadline()?;
            let records = self.records(part.list.access_path.collection, ids).await?;
            let raise = |at: usize| {
                let place = part.hits.partition_point(|(id, _)| *id < records[at].id);
                part.hits[place].1 *= part.plan.search.order_factor(&part.vocabulary, records[at].document());
            };
            self.view.repeat(records.len(), raise).await?;
        }
        Ok(())
    }

    /// Multiplies each score by the factor of its record.
    async fn boost(
        &mut self,
        list: &SelectPlan,
        search: &Search,
        hits: &mut [(DocumentId, f64)],
    ) -> Result<(), TransactionError> {
        let ids = Vec::from_iter(hits.iter().map(|(id, _)| *id));
        let mut fetch = Fetch::of_ids(list.access_path.collection, &ids, None);
        while let Some(records) = self.fetch_matching(&mut fetch).await? {
            for record in records {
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
                    candidates.add(postings);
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
        let mut fetch = Fetch::of_ids(access_path.collection, &untested, access_path.residual.as_ref());
        while let Some(records) = self.fetch_matching(&mut fetch).await? {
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
        // Both ascend, and each record that passes has a posting, so one step at a time keeps up.
        let (number, mut at) = (|id: &DocumentId| u128::from_be_bytes(id.0), 0);
        let mut is_candidate = |posting: &Posting| {
            at += usize::from(passing.get(at).is_some_and(|id| number(id) < number(&posting.id)));
            passing.get(at) == Some(&posting.id)
        };
        if mutant("score-counts-hidden-records") {
            candidates.rejected.extend(postings.iter().filter(|it| !is_candidate(it)).map(|posting| posting.id));
        } else {
            postings.retain(is_candidate);
        }
        candidates.add(postings);
        Ok(())
    }
}
