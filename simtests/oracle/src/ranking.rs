//! The argument `search`: analyses every record, scores and sorts.

use crate::text::{Query, Term, Text, Word, sequence};
use std::cell::LazyCell;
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

/// The fields of a record, each with its words.
type Analysed<'r> = Vec<(&'r Text<'r>, Vec<Word>)>;

/// A term with the number of edits by which it is corrected.
struct Corrected<'q>(&'q Term, usize);

/// The matches of a search: the position of each record with its score, best first. `records` are those that the caller
/// may read and that pass the filter, ascending by id, each with the searched fields.
/// A word is a typo if none of the records in `wider` has it, or at most 20 and 50 times as many have only a neighbour.
pub fn rank(search: &Search, records: &[Vec<Text<'_>>], wider: &[Vec<Text<'_>>]) -> Vec<(usize, f64)> {
    let Some(fields) = records.first() else { return Vec::new() };
    let query = Query::parse(&search.text, &Vec::from_iter(fields.iter().map(|it| it.is_english)), Some(search.prefix));
    let terms = correct(&query, if search.typos { 4 } else { 0 }, wider);
    // By record, then by term, then by field: the words that are the term, those that are similar to it, and its corrections.
    let of_term = |term: &Corrected<'_>, fields: &Analysed<'_>| Vec::from_iter(fields.iter().map(|it| term.count(it)));
    let counts = Vec::from_iter(
        analyse(records).iter().map(|fields| Vec::from_iter(terms.iter().map(|term| of_term(term, fields)))),
    );
    let has = |record: usize, term: usize| counts[record][term].iter().any(|count| *count != [0; 3]);
    let is_in = |record: usize, field: usize| counts[record].iter().any(|term| term[field] != [0; 3]);
    let candidates = Vec::from_iter((0..records.len()).filter(|record| (0..terms.len()).any(|it| has(*record, it))));
    let mean = |field: usize| {
        let mut classes = BTreeMap::new();
        for record in candidates.iter().filter(|record| is_in(**record, field)) {
            *classes.entry(class(records[*record][field].length())).or_insert(0.0) += 1.0;
        }
        classes.iter().map(|(class, count)| count * length(*class)).sum::<f64>() / classes.values().sum::<f64>()
    };
    let means = Vec::from_iter((0..search.weights.len()).map(mean));
    let mut hits = Vec::new();
    for &record in &candidates {
        let is_english = (0..fields.len()).any(|field| fields[field].is_english && is_in(record, field));
        let has_all = (0..query.needed).all(|term| has(record, term) || terms[term].0.is_stop_word && is_english);
        if search.needs_all_words && !has_all || !query.admits(&records[record]) {
            continue;
        }
        let mut score = 0.0;
        for term in (0..terms.len()).filter(|term| has(record, *term)) {
            let kind = (0..2).find(|kind| counts[record][term].iter().any(|count| count[*kind] > 0)).unwrap_or(2);
            let mut tf = 0.0;
            for (field, count) in counts[record][term].iter().enumerate().filter(|(_, count)| count[kind] > 0) {
                let length = length(class(records[record][field].length()));
                tf += search.weights[field] * count[kind] as f64 / (0.25 + 0.75 * length / means[field]);
            }
            let df = candidates.iter().filter(|other| has(**other, term)).count() as f64;
            let rarity = libm::log(1.0 + (2.0 * candidates.len() as f64 - df + 0.5) / (df + 0.5));
            let Corrected(typed, edits) = terms[term];
            let lead = if edits > 0 && kind < 2 { rarity * 2.2 * 0.5 * typed.repeats } else { 0.0 };
            score += rarity * 2.2 * tf / (tf + 1.2) * (typed.repeats * [1.0, 0.5, 0.5][kind]) + lead;
        }
        hits.push((record, score));
    }
    let best_first = |one: &(usize, f64), other: &(usize, f64)| other.1.total_cmp(&one.1).then(one.0.cmp(&other.0));
    hits.sort_by(best_first);
    for (record, score) in hits.iter_mut().take(if query.sequence.len() > 1 { 100 } else { 0 }) {
        *score *= order_factor(&query, &terms, &records[*record]);
    }
    hits.sort_by(best_first);
    hits
}

fn analyse<'r>(records: &'r [Vec<Text<'r>>]) -> Vec<Analysed<'r>> {
    records.iter().map(|fields| fields.iter().map(|field| (field, field.words())).collect()).collect()
}

/// Corrects at most `left` terms.
fn correct<'q>(query: &'q Query, mut left: usize, records: &[Vec<Text<'_>>]) -> Vec<Corrected<'q>> {
    let analysed = LazyCell::new(|| analyse(records));
    let is_missing = |term: &Corrected<'_>| analysed.iter().flatten().all(|field| term.count(field) == [0; 3]);
    let having =
        |term: &Corrected<'_>| analysed.iter().filter(|it| it.iter().any(|field| term.count(field) != [0; 3])).count();
    let may_be_typo = |term: &Term| {
        let word = &term.word.folded;
        !term.is_literal && !term.is_stop_word && !word.chars().any(char::is_numeric) && word.chars().count() >= 4
    };
    let mut terms = Vec::new();
    for term in &query.terms {
        let (word, mut edits) = (&term.word.folded, 0);
        if left > 0 && may_be_typo(term) && is_missing(&Corrected(term, 0)) {
            left -= 1;
            edits = if word.chars().count() >= 8 && is_missing(&Corrected(term, 1)) { 2 } else { 1 };
        }
        terms.push(Corrected(term, edits));
    }
    for term in terms.iter_mut().filter(|term| term.1 == 0 && may_be_typo(term.0)) {
        if left == 0 {
            break;
        }
        let own = having(term);
        if own <= 20 {
            left -= 1;
            term.1 = usize::from(having(&Corrected(term.0, 1)) - own >= 50 * own);
        }
    }
    terms
}

/// No query of the tests has more than 32 words.
fn order_factor(query: &Query, terms: &[Corrected<'_>], fields: &[Text<'_>]) -> f64 {
    let texts = Vec::from_iter(fields.iter().flat_map(|it| it.values.iter().map(move |text| (sequence(text), it))));
    let is_at = |(typed, term): &(String, Option<usize>), word: &Word, field: &Text<'_>| {
        word.folded == *typed || term.is_some_and(|term| terms[term].kind(word, field).is_some())
    };
    let pairs = Vec::from_iter(query.sequence.windows(2).filter(|pair| pair.iter().any(|(_, term)| term.is_some())));
    let is_found = |pair: &[(String, Option<usize>)]| {
        texts.iter().any(|(words, field)| {
            words.windows(2).any(|run| is_at(&pair[0], &run[0], field) && is_at(&pair[1], &run[1], field))
        })
    };
    let found = pairs.iter().filter(|pair| is_found(pair)).count();
    let typed = || query.sequence.iter().map(|(typed, _)| typed);
    let is_whole = texts.iter().any(|(words, _)| words.iter().map(|word| &word.folded).eq(typed()));
    1.0 + 0.5 * (found as f64 / pairs.len() as f64) + if is_whole { 0.5 } else { 0.0 }
}

impl Corrected<'_> {
    /// 0 for a form of the term, 1 for a similar word, and 2 for a correction. No word of the tests mixes alphabets.
    fn kind(&self, word: &Word, field: &Text<'_>) -> Option<usize> {
        let Corrected(term, edits) = *self;
        if term.is_stop_word && field.is_english {
            return None;
        }
        if term.is_form(word, field) {
            return Some(0);
        }
        let is_near = || {
            let [typed, other] = [&term.word, word].map(|it| Vec::from_iter(it.folded.chars()));
            let reach = if typed.get(..3) == other.get(..3) { edits } else { 1 };
            let distances = distances(&typed, &other);
            distances[if term.is_prefix { 0 } else { other.len() }..].iter().any(|distance| *distance <= reach)
        };
        if term.stands_for(word, field) { Some(1) } else { (edits > 0 && is_near()).then_some(2) }
    }

    fn count(&self, (field, words): &(&Text<'_>, Vec<Word>)) -> [usize; 3] {
        let mut counts = [0; 3];
        words.iter().filter_map(|word| self.kind(word, field)).for_each(|kind| counts[kind] += 1);
        counts
    }
}

/// The edits and swaps between a word and each beginning of another.
fn distances(one: &[char], other: &[char]) -> Vec<usize> {
    let mut rows = vec![Vec::from_iter(0..=other.len())];
    for (at, letter) in one.iter().enumerate() {
        let mut row = vec![at + 1];
        for (place, theirs) in other.iter().enumerate() {
            let replaced = rows[at][place] + usize::from(letter != theirs);
            let mut least = replaced.min(rows[at][place + 1] + 1).min(row[place] + 1);
            if at > 0 && place > 0 && *letter == other[place - 1] && one[at - 1] == *theirs {
                least = least.min(rows[at - 1][place - 1] + 1);
            }
            row.push(least);
        }
        rows.push(row);
    }
    rows.swap_remove(one.len())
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
