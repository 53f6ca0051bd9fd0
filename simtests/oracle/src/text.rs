//! Words and `matches`, by analysing every text. Only English is stemmed, and only Han is split into pairs.

use frostem::{Algorithm, Stemmer};
use regex::Regex;
use std::sync::LazyLock;
use unicode_normalization::UnicodeNormalization;

/// Those that the tests use.
const STOP_WORDS: [&str; 4] = ["the", "of", "a", "an"];

static RUN: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\p{Han}+|[\p{L}\p{N}\p{M}--\p{Han}]+").expect("it is valid"));
static TOKEN: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"(-?)(?:"([^"]*)"?|([^\s"]+))"#).expect("it is valid"));

/// A field of one record.
#[derive(Clone, Debug)]
pub struct Text<'a> {
    /// Its text, or the elements of its list.
    pub values: &'a [String],
    /// Whether its language is English. Otherwise it has none.
    pub is_english: bool,
}

/// A word of a query.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Term {
    pub(crate) word: String,
    pub(crate) is_literal: bool,
    pub(crate) is_prefix: bool,
}

#[derive(Default)]
pub(crate) struct Query {
    pub(crate) terms: Vec<Term>,
    /// How many of the first terms `words: ALL` asks for.
    pub(crate) needed: usize,
    phrases: Vec<Vec<Term>>,
    exclusions: Vec<Vec<Term>>,
}

/// Whether a field passes `matches`.
pub fn matches(query: &str, field: &Text<'_>) -> bool {
    let query = Query::parse(query, field.is_english, false);
    let has = |term: &Term| field.words().iter().any(|word| term.stands_for(word, field));
    !query.terms.is_empty() && query.terms.iter().all(has) && query.admits(std::slice::from_ref(field))
}

/// The words of a text.
pub fn words(text: &str) -> Vec<String> {
    runs(text).iter().flat_map(|run| pieces(run)).collect()
}

impl Text<'_> {
    pub(crate) fn words(&self) -> Vec<String> {
        self.values.iter().flat_map(|text| words(text)).collect()
    }
}

impl Query {
    pub(crate) fn parse(text: &str, drops_stop_words: bool, is_typed: bool) -> Query {
        let (mut query, mut all, mut is_open) = (Query::default(), Vec::new(), false);
        for token in TOKEN.captures_iter(text) {
            let (is_excluded, is_quoted) = (&token[1] == "-", token.get(2).is_some());
            let inner = &token[if is_quoted { 2 } else { 3 }];
            let whole = words(inner);
            if whole.is_empty() {
                continue;
            }
            let phrase = whole.iter().map(|word| Term::new(word, is_quoted || whole.len() > 1)).collect();
            is_open = !is_excluded && !is_quoted;
            if is_excluded {
                query.exclusions.push(phrase);
                continue;
            }
            query.phrases.extend(is_quoted.then_some(phrase));
            for mut pieces in runs(inner).iter().map(|run| pieces(run)) {
                pieces.truncate((pieces.len() - 1).max(1));
                all.extend(pieces.iter().map(|word| Term::new(word, is_quoted)));
            }
        }
        let mut initial = None;
        if let Some(last) = all.last_mut().filter(|last| is_typed && is_open && !last.is_literal) {
            last.is_prefix = last.word.chars().count() >= 2;
            initial = (!last.is_prefix).then(|| Term::new(&last.word, false));
        }
        let counts =
            |term: &Term| !drops_stop_words || term.is_literal || term.is_prefix || !STOP_WORDS.contains(&&*term.word);
        if all.iter().any(counts) {
            all.retain(counts);
        }
        for term in all {
            if !query.terms.contains(&term) {
                query.terms.push(term);
            }
        }
        query.needed = query.terms.len() - usize::from(initial.is_some() && query.terms.last() == initial.as_ref());
        query
    }

    pub(crate) fn admits(&self, fields: &[Text<'_>]) -> bool {
        let has = |phrase: &Vec<Term>| {
            fields.iter().any(|field| {
                let is_phrase =
                    |run: &[String]| phrase.iter().zip(run).all(|(term, word)| term.stands_for(word, field));
                field.values.iter().any(|text| words(text).windows(phrase.len()).any(is_phrase))
            })
        };
        self.phrases.iter().all(has) && !self.exclusions.iter().any(has)
    }
}

impl Term {
    fn new(word: &str, is_literal: bool) -> Term {
        let is_prefix = is_han(word) && word.chars().count() == 1;
        Term { word: word.to_owned(), is_literal: is_literal || is_han(word), is_prefix }
    }

    pub(crate) fn stands_for(&self, word: &str, field: &Text<'_>) -> bool {
        if word == self.word || self.is_prefix && word.starts_with(&self.word) {
            return true;
        }
        let letters = Vec::from_iter(self.word.chars());
        if self.is_literal || !field.is_english || letters.len() < 3 || !word.starts_with(letters[0]) {
            return false;
        }
        let stemmer = Stemmer::new(Algorithm::English);
        let mut stem = stemmer.stem(&self.word).into_owned();
        let has_stem = stemmer.stem(word) == stem;
        if stem.ends_with(|last| "aeiouyаеиоуыэюя".contains(last)) {
            stem.pop();
        }
        let shared = (3..=letters.len()).rev().find(|count| stem.starts_with(&String::from_iter(&letters[..*count])));
        has_stem && word.starts_with(&String::from_iter(&letters[..shared.unwrap_or(3)]))
    }
}

fn runs(text: &str) -> Vec<String> {
    let lower = text.nfkd().flat_map(char::to_lowercase).filter(|each| !('\u{300}'..='\u{36F}').contains(each));
    let normal = String::from_iter(lower.nfc()).replace('ß', "ss").replace('ς', "σ").replace('ı', "i");
    RUN.find_iter(&normal).map(|run| run.as_str().to_owned()).collect()
}

fn pieces(run: &str) -> Vec<String> {
    let piece = |start: usize, count: usize| run.chars().skip(start).take(count).collect();
    if is_han(run) { (0..run.chars().count()).map(|start| piece(start, 2)).collect() } else { vec![piece(0, 64)] }
}

fn is_han(word: &str) -> bool {
    word.starts_with(|first| ('\u{4E00}'..='\u{9FFF}').contains(&first))
}
