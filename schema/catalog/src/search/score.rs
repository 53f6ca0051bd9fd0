//! BM25 over the candidates of one search.
//!
//! Invariant: a score is a function of a record's postings and the statistics, with the same bits on every platform.

use super::{Likeness, Search, Statistics, Vocabulary};
use std::f64::consts::SQRT_2;
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::mutant;

/// What a term counts in a record that has only words that are similar to it.
const SIMILAR_SHARE: f64 = 0.5;

/// A word of a record that a term stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Posting {
    /// The record.
    pub id: DocumentId,
    /// A position among the terms of the search.
    pub term: usize,
    /// How well the word serves the term.
    pub likeness: Likeness,
    /// A position among its fields.
    pub field: usize,
    /// How often the field has the word.
    pub count: u32,
    /// See [`super::words::Counts`].
    pub length_class: u8,
}

impl Search {
    /// The statistics of a list: those of its first page, or else of its candidates. `parts` has the search of each of
    /// its collections, with the ascending postings of that.
    pub fn statistics(&self, vocabulary: &Vocabulary, parts: &[(&Search, &[Posting])]) -> Statistics {
        if let Some(first) = self.first_page.as_ref().filter(|_| !mutant("later-page-counts-anew")) {
            return first.clone();
        }
        let records = || parts.iter().flat_map(|(_, postings)| by_record(postings));
        let (candidates, mut frequencies) = (records().count() as f64, vec![0.0; self.terms()]);
        records().flat_map(by_term).for_each(|term| frequencies[term[0].term] += 1.0);
        // As if as many records again had none of the words, so that a term in all candidates still counts.
        let rarity = |frequency: f64| libm::log(1.0 + (2.0 * candidates - frequency + 0.5) / (frequency + 0.5));
        Statistics {
            edits: (0..self.terms()).map(|term| vocabulary.edits(term)).collect(),
            rarities: frequencies.into_iter().map(rarity).collect(),
            mean_lengths: (0..self.names).map(|name_at| mean_length(parts, name_at)).collect(),
            last_reordered: None,
        }
    }

    /// The score of each record that has enough of the terms, ascending by id. `postings` ascend.
    pub fn scores(&self, statistics: &Statistics, postings: &[Posting]) -> Vec<(DocumentId, f64)> {
        let of_field = |forms: &[Posting]| {
            let Posting { field, length_class, .. } = forms[0];
            let count: f64 = forms.iter().map(|posting| f64::from(posting.count)).sum();
            let relative = 0.25 + 0.75 * length(length_class) / statistics.mean_lengths[self.fields[field].name_at];
            f64::from(self.fields[field].weight) * count / relative
        };
        let of_term = |all: &[Posting]| {
            // Similar words count only in a record that lacks the word itself.
            let Posting { term, likeness, .. } = all[0];
            let best = &all[..all.partition_point(|posting| posting.likeness == likeness)];
            let frequency: f64 = best.chunk_by(|one, next| one.field == next.field).map(of_field).sum();
            let is_whole = likeness == Likeness::Same;
            let weight = f64::from(self.query.terms[term].repeats) * if is_whole { 1.0 } else { SIMILAR_SHARE };
            let score = statistics.rarities[term] * 2.2 * frequency / (frequency + 1.2) * weight;
            if statistics.edits[term] == 0 || likeness == Likeness::Corrected {
                return score;
            }
            // A record with the word as it was typed gains more than any correction can score.
            score + statistics.rarities[term] * 2.2 * SIMILAR_SHARE * f64::from(self.query.terms[term].repeats)
        };
        let hits = by_record(postings).filter(|record| self.has_enough(record));
        hits.map(|record| (record[0].id, by_term(record).map(of_term).sum())).collect()
    }

    /// Whether the postings of one record make it a hit.
    fn has_enough(&self, record: &[Posting]) -> bool {
        let terms = &self.query.terms;
        let has = |term: &usize| record.binary_search_by_key(term, |posting| posting.term).is_ok();
        if !self.needs_all_words {
            return record.iter().any(|posting| !terms[posting.term].is_part)
                || self.query.codes.iter().any(|code| code.iter().all(has));
        }
        // A field with a language is not searched for stop words, so a record that matches there cannot lack one.
        let has_language = || record.iter().any(|posting| self.fields[posting.field].language.is_some());
        let needed = terms.len() - usize::from(self.query.ends_with_initial);
        (0..needed).all(|term| has(&term) || terms[term].is_stop_word && has_language())
    }
}

fn by_record(postings: &[Posting]) -> impl Iterator<Item = &[Posting]> {
    postings.chunk_by(|one, next| one.id == next.id)
}

fn by_term(record: &[Posting]) -> impl Iterator<Item = &[Posting]> {
    record.chunk_by(|one, next| one.term == next.term)
}

/// The mean length of the fields of one name among the records that have a term there; 1 if there is none. Summed by
/// class, so that their order does not change the rounding.
fn mean_length(parts: &[(&Search, &[Posting])], name_at: usize) -> f64 {
    let mut counts = [0.0; 1 << u8::BITS];
    for (search, postings) in parts {
        let Some(field) = search.fields.iter().position(|field| field.name_at == name_at) else { continue };
        for posting in by_record(postings).filter_map(|record| record.iter().find(|posting| posting.field == field)) {
            counts[usize::from(posting.length_class)] += 1.0;
        }
    }
    let classes = (0..=u8::MAX).zip(counts).filter(|(_, count)| *count > 0.0);
    let total = classes.map(|(class, count)| count * length(class)).sum::<f64>();
    total.max(1.0) / counts.iter().sum::<f64>().max(1.0)
}

/// The least number of words of a class.
fn length(class: u8) -> f64 {
    (1_u128 << (class / 2)) as f64 * if class % 2 == 1 { SQRT_2 } else { 1.0 }
}
