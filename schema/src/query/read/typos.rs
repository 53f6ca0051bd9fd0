//! Decides which words of a search are typos, and adds the records that have their corrections.
//!
//! Invariant: only records that the caller may read make a word known.

use super::Reader;
use super::ranked::{Candidates, Source};
use crate::TransactionError;
use crate::query::planner::SearchPlan;
use crate::query::planner::access_path::AccessPath;
use crate::search::Vocabulary;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

impl Reader<'_> {
    /// Tries one edit for the terms that no record has, and then two. Returns the vocabulary with these corrections.
    pub(super) async fn correct(
        &mut self,
        plan: &SearchPlan,
        (access_path, source, parent): (&AccessPath, &Source, Option<DocumentId>),
        uncorrected: &Vocabulary,
        candidates: &mut Candidates,
    ) -> Result<Vocabulary, TransactionError> {
        let (search, mut vocabulary) = (&*plan.search, uncorrected.clone());
        for edits in [1, 2] {
            let mut typos = search.typos(&vocabulary, &candidates.postings, edits);
            if typos.is_empty() {
                break;
            }
            let (missing, mut elsewhere) = (vocabulary.only(&typos), Candidates::default());
            if let Some((wider, is_indexed)) = plan.typo_scope.as_deref().filter(|_| !mutant("filter-makes-a-typo")) {
                let parents = parent.as_ref().map(std::slice::from_ref);
                for source in Box::pin(self.sources((wider, *is_indexed), search, parents)).await? {
                    Box::pin(self.add_candidates((wider, search), &source, &missing, &mut elsewhere)).await?;
                }
            }
            if let Source::Indexes(parent) = source
                && mutant("hidden-word-suppresses-correction")
            {
                elsewhere.postings = Box::pin(self.indexed_postings(access_path, *parent, &missing)).await?;
            }
            typos.retain(|term| elsewhere.postings.iter().all(|posting| posting.term != *term));
            let corrected = search.correct_first(&mut vocabulary, typos, edits);
            if !corrected.is_empty() {
                let part = vocabulary.only(&corrected);
                Box::pin(self.add_candidates((access_path, search), source, &part, candidates)).await?;
            }
        }
        self.memory.keep_bytes(vocabulary.bytes())?;
        Ok(vocabulary)
    }
}
