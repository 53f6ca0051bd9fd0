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
    /// The positions of the hits whose [`Search::order_factor`] counts, ascending. Notes the last in the statistics of
    /// a first page.
    ///
    /// # Errors
    /// `INVALID_CURSOR` if a cursor asks for too many.
    pub fn reordered(&self, hits: &[(DocumentId, f64)], statistics: &mut Statistics) -> Result<Vec<usize>, ApiError> {
        if self.query.analyzer.is_first() || self.query.sequence.len() < 2 || hits.is_empty() {
            return Ok(Vec::new());
        }
        let last = match statistics.last_reordered.filter(|_| !mutant("later-page-reorders-its-own-best")) {
            Some(last) => last,
            None => *hits.to_vec().select_nth_unstable_by(REORDERED.min(hits.len()) - 1, best_first).1,
        };
        statistics.last_reordered = Some(last);
        let best = Vec::from_iter((0..hits.len()).filter(|at| best_first(&hits[*at], &last).is_le()));
        if best.len() > REORDERED_MAX {
            let message = "Too many better records have come since the first page: start again from there.";
            return Err(ApiError::new(Code::InvalidCursor, message));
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
            let texts = words::texts(document.field(searched.id));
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

fn best_first((id, score): &(DocumentId, f64), (other, other_score): &(DocumentId, f64)) -> Ordering {
    other_score.total_cmp(score).then(id.cmp(other))
}
