//! Raises the best hits of a search whose words stand as in the query, which only their records tell.
//!
//! Invariant: it lowers no score, so the hits that it does not look at stay behind those that it does.

use super::words::{self, Spelling};
use super::{Search, Statistics, Vocabulary};
use crate::{ApiError, Code};
use std::cmp::Ordering;
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Document, DocumentId};

/// The hits whose records are read.
const REORDERED: usize = 100;
/// The same for a later page, whose cursor names the last of them. New records may have come before it.
const REORDERED_MAX: usize = 1_000;
/// What a score gains if all neighbours of the query are neighbours in the record. More ranks questions worse.
const NEIGHBOURS_GAIN: f64 = 0.5;
/// What it gains if a text has the words of the query and no other.
const WHOLE_GAIN: f64 = 0.5;

impl Search {
    /// For each collection of a list, the hits whose [`Search::order_factor`] counts, ascending. Notes the last in the
    /// statistics of a first page.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if a cursor asks for too many.
    pub fn reordered(
        &self,
        hits: &[&[(DocumentId, f64)]],
        statistics: &mut Statistics,
    ) -> Result<Vec<Vec<DocumentId>>, ApiError> {
        let count: usize = hits.iter().map(|own| own.len()).sum();
        if self.query.sequence.len() < 2 || count == 0 {
            return Ok(vec![Vec::new(); hits.len()]);
        }
        let last = match statistics.last_reordered.filter(|_| !mutant("later-page-reorders-its-own-best")) {
            Some(last) => last,
            None => *hits.concat().select_nth_unstable_by(REORDERED.min(count) - 1, best_first).1,
        };
        statistics.last_reordered = Some(last);
        let if_best = |hit: &(DocumentId, f64)| best_first(hit, &last).is_le().then_some(hit.0);
        let best = Vec::from_iter(hits.iter().map(|own| Vec::from_iter(own.iter().filter_map(if_best))));
        if best.iter().map(Vec::len).sum::<usize>() > REORDERED_MAX {
            return Err(overtaken());
        }
        Ok(best)
    }

    /// What the order of a record's words multiplies its score by. The first 32 words of the query count, stop words too.
    pub fn order_factor(&self, vocabulary: &Vocabulary, document: Document<'_>) -> f64 {
        let all = &self.query.sequence;
        let sequence = &all[..all.len().min(u32::BITS as usize)];
        // Bit n is the word at n, or the pair that ends with it.
        let has_term = |at: &usize| sequence[at - 1].1.or(sequence[*at].1).is_some();
        let pairs = (1..sequence.len()).filter(has_term).fold(0_u32, |pairs, at| pairs | 1 << at);
        let (mut found, mut is_whole) = (0, false);
        for (field, searched) in self.fields.iter().enumerate() {
            let places = |word: &Spelling| {
                let is_there = |at: &usize| {
                    let (typed, term) = &sequence[*at];
                    word.folded == *typed || term.is_some_and(|term| vocabulary.likeness(field, term, word).is_some())
                };
                (0..sequence.len()).filter(is_there).fold(0_u32, |places, at| places | 1 << at)
            };
            let texts = searched.texts(document);
            words::charge(&texts, sequence.len());
            for text in texts.into_iter().map(|text| self.query.analyzer.split(text)) {
                let spellings = || text.words.iter().filter(|word| !word.is_tail).map(|word| &word.spelling);
                is_whole |= spellings().map(|word| &word.folded).eq(all.iter().map(|(typed, _)| typed));
                let mut before = 0;
                for here in spellings().map(places) {
                    found |= (before << 1) & here;
                    before = here;
                }
            }
        }
        let share = f64::from((found & pairs).count_ones()) / f64::from(pairs.count_ones().max(1));
        1.0 + NEIGHBOURS_GAIN * share + if is_whole { WHOLE_GAIN } else { 0.0 }
    }
}

/// The error for a later page that would have to look at too many new records.
pub(super) fn overtaken() -> ApiError {
    ApiError::new(
        Code::InvalidCursor,
        "Too many better records have come since the first page: start again from there.",
    )
}

pub(super) fn best_first((id, score): &(DocumentId, f64), (other, other_score): &(DocumentId, f64)) -> Ordering {
    other_score.total_cmp(score).then(id.cmp(other))
}
