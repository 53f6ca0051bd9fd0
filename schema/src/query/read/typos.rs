//! Decides which words of a search are typos, and adds the records that have their corrections.
//!
//! Invariant: only records that the caller may read make a word known, or common.

use super::Reader;
use super::hits::{Candidates, Part, Source};
use crate::TransactionError;
use crate::search::{Correction, Likeness, Posting, Vocabulary};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

/// A word that more records have is taken as it is, so that only a rare word pays for the lookup of its neighbours.
const RARE_RECORDS_MAX: usize = 20;
/// A rare word is a typo if at least so many times as many records have only a word that is one edit away.
const COMMONER_TIMES: usize = 50;

/// The records that have a term, among those that decide typos.
#[derive(Clone, Copy, Default)]
struct Frequency {
    /// As it was typed.
    own: usize,
    /// Only as a correction.
    corrected: usize,
}

impl Reader<'_> {
    /// Corrects the terms that no record has, and then those that are far rarer than their neighbours.
    pub(super) async fn correct(
        &mut self,
        parts: &mut [Part<'_>],
        parent: Option<DocumentId>,
    ) -> Result<(), TransactionError> {
        self.correct_missing(parts, parent).await?;
        // In any other order, the records of a rare word would be lost among those of its corrections.
        if !parts[0].list.order.begins_with_best() {
            return Ok(());
        }
        let typos = self.rare_typos(parts, parent).await?;
        if typos.is_empty() {
            return Ok(());
        }
        // Their own postings are read again with those of the corrections.
        parts.iter_mut().for_each(|part| part.candidates.postings.retain(|posting| !typos.contains(&posting.term)));
        self.add_corrections(parts, &typos, 1).await
    }

    /// Tries one edit for the terms that no record of any part has, and then two.
    async fn correct_missing(
        &mut self,
        parts: &mut [Part<'_>],
        parent: Option<DocumentId>,
    ) -> Result<(), TransactionError> {
        for edits in [1, 2] {
            let mut typos = missing(parts, edits);
            for part in parts.iter() {
                if !typos.is_empty() {
                    let elsewhere = self.postings_elsewhere(part, parent, &part.vocabulary.only(&typos)).await?;
                    typos.retain(|term| elsewhere.iter().all(|posting| posting.term != *term));
                }
            }
            if typos.is_empty() {
                break;
            }
            self.add_corrections(parts, &typos, edits).await?;
        }
        Ok(())
    }

    /// Lets the first of some terms stand for the words so many edits away, and adds the records of those terms.
    async fn add_corrections(
        &mut self,
        parts: &mut [Part<'_>],
        typos: &[usize],
        edits: u8,
    ) -> Result<(), TransactionError> {
        for Part { list, plan, source, vocabulary, candidates, .. } in parts {
            let counted = if edits == 1 { 0 } else { vocabulary.bytes() };
            let corrected = plan.search.correct_first(Arc::make_mut(vocabulary), typos.to_vec(), edits);
            self.memory.keep_bytes(vocabulary.bytes().saturating_sub(counted))?;
            let added = vocabulary.only(&corrected);
            Box::pin(self.add_candidates((&list.access_path, &plan.search), source, &added, candidates)).await?;
        }
        Ok(())
    }

    /// The terms that a few records have, but far fewer than have one of their neighbours.
    async fn rare_typos(
        &mut self,
        parts: &[Part<'_>],
        parent: Option<DocumentId>,
    ) -> Result<Vec<usize>, TransactionError> {
        let mut rare = common_terms(parts.iter().map(|part| part.plan.search.doubtful_terms(&part.vocabulary)));
        if rare.is_empty() || parts.iter().map(deciding_records_max).fold(0, usize::saturating_add) <= COMMONER_TIMES {
            return Ok(Vec::new());
        }
        // The candidates are among the records that decide, so most words need no further read.
        let is_rare = |term: usize, all: &[&[Posting]]| {
            all.iter().map(|postings| own_records_up_to_rare(postings, term)).sum::<usize>() <= RARE_RECORDS_MAX
        };
        let of_candidates = Vec::from_iter(parts.iter().map(|part| part.candidates.postings.as_slice()));
        rare.retain(|term| is_rare(*term, &of_candidates));
        if !rare.is_empty() && parts.iter().any(|part| part.plan.typo_scope.is_some()) {
            let mut frequencies = vec![Frequency::default(); parts[0].vocabulary.terms()];
            for part in parts {
                self.count_records(part, parent, &part.vocabulary.only(&rare), &mut frequencies).await?;
            }
            rare.retain(|term| frequencies[*term].own <= RARE_RECORDS_MAX);
        }
        rare.truncate(parts[0].vocabulary.corrections_left());
        let mut frequencies = vec![Frequency::default(); parts[0].vocabulary.terms()];
        for part in parts.iter().filter(|_| !rare.is_empty()) {
            let mut tried = part.vocabulary.only(&rare);
            part.plan.search.correct_first(&mut tried, rare.clone(), 1);
            self.count_records(part, parent, &tried, &mut frequencies).await?;
        }
        rare.retain(|term| frequencies[*term].corrected >= COMMONER_TIMES * frequencies[*term].own);
        Ok(rare)
    }

    /// Adds those of a part's records that decide typos to the frequencies of the terms of a vocabulary.
    async fn count_records(
        &mut self,
        part: &Part<'_>,
        parent: Option<DocumentId>,
        vocabulary: &Vocabulary,
        frequencies: &mut [Frequency],
    ) -> Result<(), TransactionError> {
        let mut found = Candidates::default();
        if part.plan.typo_scope.is_some() {
            found.postings = self.postings_elsewhere(part, parent, vocabulary).await?;
        } else {
            let list = (&part.list.access_path, &*part.plan.search);
            Box::pin(self.add_candidates(list, &part.source, vocabulary, &mut found)).await?;
        }
        found.postings.sort();
        // The best word of a record comes first.
        for of_record in found.postings.chunk_by(|one, next| (one.id, one.term) == (next.id, next.term)) {
            let frequency = &mut frequencies[of_record[0].term];
            if of_record[0].likeness == Likeness::Corrected {
                frequency.corrected += 1;
            } else {
                frequency.own += 1;
            }
        }
        self.view.charge(found.postings.len()).await
    }

    /// For each corrected term, the word that the best hit has in its place.
    pub(super) async fn corrections(&mut self, parts: &[Part<'_>]) -> Result<Vec<Correction>, TransactionError> {
        let mut corrections = Vec::new();
        for term in 0..parts[0].vocabulary.terms() {
            let Some((Part { list, plan, vocabulary, .. }, id)) = best_corrected(parts, term) else { continue };
            let records = self.records(list.access_path.collection, &[id]).await?;
            let add = |at: usize| corrections.extend(plan.search.correction(vocabulary, term, records[at].document()));
            self.view.repeat(records.len(), add).await?;
        }
        Ok(corrections)
    }

    /// The postings of a vocabulary among the records that decide typos, if those are more than the candidates.
    async fn postings_elsewhere(
        &mut self,
        part: &Part<'_>,
        parent: Option<DocumentId>,
        vocabulary: &Vocabulary,
    ) -> Result<Vec<Posting>, TransactionError> {
        let search = &*part.plan.search;
        let mut elsewhere = Candidates::default();
        if let Some((wider, is_indexed)) = part.plan.typo_scope.as_deref() {
            let parents = parent.as_ref().map(std::slice::from_ref);
            for source in Box::pin(self.sources((wider, *is_indexed), search, parents)).await? {
                Box::pin(self.add_candidates((wider, search), &source, vocabulary, &mut elsewhere)).await?;
            }
        }
        if let Source::Indexes(parent) = part.source
            && mutant("hidden-word-suppresses-correction")
        {
            return Box::pin(self.indexed_postings(&part.list.access_path, parent, vocabulary)).await;
        }
        Ok(elsewhere.postings)
    }
}

/// The terms that no candidate has, and that may be so many edits away from a word.
fn missing(parts: &[Part<'_>], edits: u8) -> Vec<usize> {
    common_terms(parts.iter().map(|part| part.plan.search.typos(&part.vocabulary, &part.candidates.postings, edits)))
}

/// The terms that each part names.
fn common_terms(each: impl Iterator<Item = Vec<usize>>) -> Vec<usize> {
    each.reduce(|all, own| all.into_iter().filter(|term| own.contains(term)).collect()).unwrap_or_default()
}

/// The most records that can decide the typos of a part.
fn deciding_records_max(part: &Part<'_>) -> usize {
    match &part.source {
        _ if part.plan.typo_scope.is_some() => usize::MAX,
        Source::Indexes(_) => usize::MAX,
        Source::Records(ids) => ids.len(),
        Source::Reached(found) => found.len(),
    }
}

/// The number of records that have a term that is not corrected. The count stops once the term is not rare.
fn own_records_up_to_rare(postings: &[Posting], term: usize) -> usize {
    let mut ids = BTreeSet::new();
    for posting in postings.iter().filter(|posting| posting.term == term) {
        ids.insert(posting.id);
        if ids.len() > RARE_RECORDS_MAX {
            break;
        }
    }
    ids.len()
}

/// The best hit that has a correction of a term.
fn best_corrected<'a, 'p>(parts: &'a [Part<'p>], term: usize) -> Option<(&'a Part<'p>, DocumentId)> {
    let hits = parts.iter().filter(|part| part.vocabulary.edits(term) > 0).flat_map(|part| {
        let of_records = part.candidates.postings.chunk_by(|one, next| (one.id, one.term) == (next.id, next.term));
        let best = of_records.map(|of_record| &of_record[0]);
        let postings = best.filter(move |posting| posting.term == term && posting.likeness == Likeness::Corrected);
        let places =
            postings.filter_map(move |posting| part.hits.binary_search_by_key(&posting.id, |(id, _)| *id).ok());
        places.map(move |at| (part, part.hits[at]))
    });
    let best = hits.min_by(|(_, one), (_, other)| other.1.total_cmp(&one.1).then(one.0.cmp(&other.0)));
    best.map(|(part, (id, _))| (part, id))
}
