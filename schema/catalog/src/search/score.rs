//! BM25 over the candidates of one search.
//!
//! Invariant: a score is a function of the set of postings, with the same bits on every platform.

use super::Search;
use std::f64::consts::SQRT_2;
use vivarium_storage::DocumentId;

/// A word of a record that a term stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Posting {
    /// The record.
    pub id: DocumentId,
    /// A position among the terms of the search.
    pub term: usize,
    /// A position among its fields.
    pub field: usize,
    /// How often the field has the word.
    pub count: u32,
    /// See [`super::words::Counts`].
    pub length_class: u8,
}

impl Search {
    /// The score of each record that has enough of the terms, ascending by id. `postings` are those of all candidates.
    pub fn scores(&self, mut postings: Vec<Posting>) -> Vec<(DocumentId, f64)> {
        postings.sort_unstable();
        let records = || postings.chunk_by(|one, next| one.id == next.id);
        let (candidates, mut frequencies) = (records().count() as f64, vec![0.0; self.terms()]);
        records().flat_map(by_term).for_each(|term| frequencies[term[0].term] += 1.0);
        // As if as many records again had none of the words, so that a term in all candidates still counts.
        let rarity = |frequency: f64| libm::log(1.0 + (2.0 * candidates - frequency + 0.5) / (frequency + 0.5));
        let rarities = Vec::from_iter(frequencies.into_iter().map(rarity));
        let means = Vec::from_iter((0..self.fields.len()).map(|field| mean_length(records(), field)));
        let of_field = |forms: &[Posting]| {
            let Posting { field, length_class, .. } = forms[0];
            let count: f64 = forms.iter().map(|posting| f64::from(posting.count)).sum();
            f64::from(self.fields[field].weight) * count / (0.25 + 0.75 * length(length_class) / means[field])
        };
        let of_term = |term: &[Posting]| {
            let frequency: f64 = term.chunk_by(|one, next| one.field == next.field).map(of_field).sum();
            rarities[term[0].term] * 2.2 * frequency / (frequency + 1.2)
        };
        let needed = if self.needs_all_words { self.terms() - usize::from(self.query.ends_with_initial) } else { 0 };
        let hits =
            records().filter(|record| by_term(record).take_while(|term| term[0].term < needed).count() == needed);
        hits.map(|record| (record[0].id, by_term(record).map(of_term).sum())).collect()
    }
}

fn by_term(record: &[Posting]) -> impl Iterator<Item = &[Posting]> {
    record.chunk_by(|one, next| one.term == next.term)
}

/// The mean length of a field among the records that have a term in it. Summed by class, so that their order does not
/// change the rounding.
fn mean_length<'p>(records: impl Iterator<Item = &'p [Posting]>, field: usize) -> f64 {
    let mut counts = [0.0; 1 << u8::BITS];
    for posting in records.filter_map(|record| record.iter().find(|posting| posting.field == field)) {
        counts[usize::from(posting.length_class)] += 1.0;
    }
    let classes = (0..=u8::MAX).zip(counts).filter(|(_, count)| *count > 0.0);
    classes.map(|(class, count)| count * length(class)).sum::<f64>() / counts.iter().sum::<f64>()
}

/// The least number of words of a class.
fn length(class: u8) -> f64 {
    (1_u128 << (class / 2)) as f64 * if class % 2 == 1 { SQRT_2 } else { 1.0 }
}
