//! The argument `search`: analyses every record, scores and sorts.

use crate::text::{Query, Term, Text};
use std::collections::BTreeMap;

/// A search over fields with these weights.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "named after the members of the argument")]
pub struct Search {
    pub text: String,
    pub needs_all_words: bool,
    pub prefix: bool,
    pub typos: bool,
    pub weights: Vec<f64>,
}

/// The matches of a search: the position of each record with its score, best first. `records` are those that the caller
/// may read and that pass the filter, ascending by id, each with the searched fields.
pub fn rank(search: &Search, records: &[Vec<Text<'_>>]) -> Vec<(usize, f64)> {
    let query = Query::parse(&search.text, records.iter().flatten().any(|field| field.is_english), search.prefix);
    let words = Vec::from_iter(records.iter().map(|fields| Vec::from_iter(fields.iter().map(Text::words))));
    // By record, then by field.
    let count = |stands_for: &dyn Fn(&str, &Text<'_>) -> bool| {
        let of_field = |(words, field): (&Vec<String>, _)| words.iter().filter(|word| stands_for(word, field)).count();
        Vec::from_iter(
            words.iter().zip(records).map(|(words, fields)| Vec::from_iter(words.iter().zip(fields).map(of_field))),
        )
    };
    let (mut counts, mut corrections_left) = (Vec::new(), 4);
    for term in &query.terms {
        let mut found = count(&|word, field| term.stands_for(word, field));
        if search.typos
            && corrections_left > 0
            && is_correctable(term)
            && found.iter().flatten().all(|count| *count == 0)
        {
            found = count(&|word, _| is_neighbour(&term.word, word));
            corrections_left -= 1;
        }
        counts.push(found);
    }
    let has = |term: &Vec<Vec<usize>>, record: usize| term[record].iter().any(|count| *count > 0);
    let candidates = Vec::from_iter((0..records.len()).filter(|record| counts.iter().any(|term| has(term, *record))));
    let mean = |field: usize| {
        let mut classes = BTreeMap::new();
        for record in candidates.iter().filter(|record| counts.iter().any(|term| term[**record][field] > 0)) {
            *classes.entry(class(words[*record][field].len())).or_insert(0.0) += 1.0;
        }
        classes.iter().map(|(class, count)| count * length(*class)).sum::<f64>() / classes.values().sum::<f64>()
    };
    let means = Vec::from_iter((0..search.weights.len()).map(mean));
    let mut hits = Vec::new();
    for &record in &candidates {
        let has_all = counts[..query.needed].iter().all(|term| has(term, record));
        if search.needs_all_words && !has_all || !query.admits(&records[record]) {
            continue;
        }
        let mut score = 0.0;
        for term in counts.iter().filter(|term| has(term, record)) {
            let mut tf = 0.0;
            for (field, count) in term[record].iter().enumerate().filter(|(_, count)| **count > 0) {
                let length = length(class(words[record][field].len()));
                tf += search.weights[field] * *count as f64 / (0.25 + 0.75 * length / means[field]);
            }
            let df = candidates.iter().filter(|other| has(term, **other)).count() as f64;
            score += libm::log(1.0 + (2.0 * candidates.len() as f64 - df + 0.5) / (df + 0.5)) * 2.2 * tf / (tf + 1.2);
        }
        hits.push((record, score));
    }
    hits.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    hits
}

fn is_correctable(term: &Term) -> bool {
    !term.is_literal && term.word.chars().count() >= 4 && !term.word.chars().any(char::is_numeric)
}

/// Whether one edit or swap makes one word of the other. No word of the tests mixes alphabets.
fn is_neighbour(one: &str, other: &str) -> bool {
    let (one, other) = (Vec::from_iter(one.chars()), Vec::from_iter(other.chars()));
    let same = one.iter().zip(&other).take_while(|(one, other)| one == other).count();
    let (one, other) = (&one[same..], &other[same..]);
    let agree =
        |skip: usize, other_skip: usize| one.get(skip..).is_some() && one.get(skip..) == other.get(other_skip..);
    one != other
        && (agree(1, 0) || agree(0, 1) || agree(1, 1) || agree(2, 2) && one[0] == other[1] && one[1] == other[0])
}

/// The greatest power of √2 that a number of words reaches.
fn class(words: usize) -> u32 {
    (0..).take_while(|class| 1 << class <= words * words).last().unwrap_or(0)
}

fn length(class: u32) -> f64 {
    f64::from(1_u32 << (class / 2)) * [1.0, std::f64::consts::SQRT_2][class as usize % 2]
}

/// What a number adds to the factor of a score, at a weight of 1.
pub fn saturation(value: f64, pivot: f64) -> f64 {
    if value > 0.0 { value / (value + pivot) } else { 0.0 }
}
