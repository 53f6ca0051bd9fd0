//! Decides which words of a search are typos, and adds the records that have their corrections.
//!
//! Invariant: only records that the caller may read make a word known.

use super::Reader;
use super::hits::{Candidates, Part, Source};
use crate::TransactionError;
use crate::search::{Correction, Posting};
use std::sync::Arc;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

impl Reader<'_> {
    /// Tries one edit for the terms that no record of any part has, and then two.
    pub(super) async fn correct(
        &mut self,
        parts: &mut [Part<'_>],
        parent: Option<DocumentId>,
    ) -> Result<(), TransactionError> {
        for edits in [1, 2] {
            let mut typos = missing(parts, edits);
            for part in parts.iter() {
                if !typos.is_empty() {
                    let elsewhere = self.postings_elsewhere(part, parent, &typos).await?;
                    typos.retain(|term| elsewhere.iter().all(|posting| posting.term != *term));
                }
            }
            if typos.is_empty() {
                break;
            }
            for Part { list, plan, source, vocabulary, candidates, .. } in parts.iter_mut() {
                let counted = if edits == 1 { 0 } else { vocabulary.bytes() };
                let corrected = plan.search.correct_first(Arc::make_mut(vocabulary), typos.clone(), edits);
                self.memory.keep_bytes(vocabulary.bytes().saturating_sub(counted))?;
                let added = vocabulary.only(&corrected);
                Box::pin(self.add_candidates((&list.access_path, &plan.search), source, &added, candidates)).await?;
            }
        }
        Ok(())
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

    /// The postings of some terms among the records that decide typos, if those are more than the candidates.
    async fn postings_elsewhere(
        &mut self,
        part: &Part<'_>,
        parent: Option<DocumentId>,
        terms: &[usize],
    ) -> Result<Vec<Posting>, TransactionError> {
        let (search, missing, mut elsewhere) = (&*part.plan.search, part.vocabulary.only(terms), Candidates::default());
        if let Some((wider, is_indexed)) = part.plan.typo_scope.as_deref().filter(|_| !mutant("filter-makes-a-typo")) {
            let parents = parent.as_ref().map(std::slice::from_ref);
            for source in Box::pin(self.sources((wider, *is_indexed), search, parents)).await? {
                Box::pin(self.add_candidates((wider, search), &source, &missing, &mut elsewhere)).await?;
            }
        }
        if let Source::Indexes(parent) = part.source
            && mutant("hidden-word-suppresses-correction")
        {
            return Box::pin(self.indexed_postings(&part.list.access_path, parent, &missing)).await;
        }
        Ok(elsewhere.postings)
    }
}

/// The terms that no candidate has, and that may be so many edits away from a word.
fn missing(parts: &[Part<'_>], edits: u8) -> Vec<usize> {
    let each = parts.iter().map(|part| part.plan.search.typos(&part.vocabulary, &part.candidates.postings, edits));
    each.reduce(|all, own| all.into_iter().filter(|term| own.contains(term)).collect()).unwrap_or_default()
}

/// The best hit that has a term, if that was corrected.
fn best_corrected<'a, 'p>(parts: &'a [Part<'p>], term: usize) -> Option<(&'a Part<'p>, DocumentId)> {
    let hits = parts.iter().filter(|part| part.vocabulary.edits(term) > 0).flat_map(|part| {
        let postings = part.candidates.postings.iter().filter(move |posting| posting.term == term);
        let places =
            postings.filter_map(move |posting| part.hits.binary_search_by_key(&posting.id, |(id, _)| *id).ok());
        places.map(move |at| (part, part.hits[at]))
    });
    let best = hits.min_by(|(_, one), (_, other)| other.1.total_cmp(&one.1).then(one.0.cmp(&other.0)));
    best.map(|(part, (id, _))| (part, id))
}
