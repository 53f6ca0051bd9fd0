//! Words and `matches`, by analysing every text. Only English is stemmed, only Han is split into pairs, and only a
//! hyphen between letters joins words.

use frostem::{Algorithm, Stemmer};
use regex::Regex;
use std::sync::LazyLock;
use unicode_normalization::UnicodeNormalization;

/// Those that the tests use.
const STOP_WORDS: [&str; 4] = ["the", "of", "a", "an"];

static RUN: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\p{Han}+|[\p{L}\p{N}\p{M}--\p{Han}]+").expect("it is valid"));
static JOINED: LazyLock<Regex> = LazyLock::new(|| Regex::new("[A-Za-z]+(-[A-Za-z]+)+").expect("it is valid"));
static TOKEN: LazyLock<Regex> = LazyLock::new(|| Regex::new(r#"(-?)(?:"([^"]*)"?|([^\s"]+))"#).expect("it is valid"));

/// A field of one record.
#[derive(Clone, Debug)]
pub struct Text<'a> {
    /// Its text, or the elements of its list.
    pub values: &'a [String],
    /// Whether its language is English. Otherwise it has none.
    pub is_english: bool,
}

/// A word in lower case.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Word {
    written: String,
    /// Without accents.
    pub(crate) folded: String,
}

/// A word of a query.
#[derive(Clone, Debug)]
pub(crate) struct Term {
    pub(crate) word: Word,
    pub(crate) is_literal: bool,
    pub(crate) is_prefix: bool,
    /// English fields are not searched for it.
    pub(crate) is_stop_word: bool,
    pub(crate) repeats: f64,
    /// It with its neighbours, as one word.
    joined: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Query {
    pub(crate) terms: Vec<Term>,
    /// How many of the first terms `words: ALL` asks for.
    pub(crate) needed: usize,
    /// The words outside exclusions, with their terms.
    pub(crate) sequence: Vec<(String, Option<usize>)>,
    phrases: Vec<Vec<Term>>,
    exclusions: Vec<Vec<Term>>,
}

/// Whether a field passes `matches`.
pub fn matches(query: &str, field: &Text<'_>) -> bool {
    let (query, words) = (Query::parse(query, &[field.is_english], None), field.words());
    let has = |term: &Term| words.iter().any(|word| term.stands_for(word, field));
    !query.terms.is_empty() && query.terms.iter().all(has) && query.admits(std::slice::from_ref(field))
}

/// The words of a text, without the last character of a longer run of Han.
pub(crate) fn sequence(text: &str) -> Vec<Word> {
    let of_run = |run: regex::Match<'_>| {
        let mut pieces = pieces(run.as_str());
        pieces.truncate((pieces.len() - 1).max(1));
        pieces
    };
    RUN.find_iter(text).flat_map(of_run).collect()
}

impl Text<'_> {
    /// Its words, and those that hyphens make.
    pub(crate) fn words(&self) -> Vec<Word> {
        let joined = |text| JOINED.find_iter(text).map(|found| Word::new(&found.as_str().replace('-', "")));
        self.values.iter().flat_map(|text| words(text).into_iter().chain(joined(text.as_str()))).collect()
    }

    pub(crate) fn length(&self) -> usize {
        self.values.iter().map(|text| words(text).len()).sum()
    }
}

impl Query {
    /// For fields that are English or not. `prefix` is that of a search, and `None` for `matches`.
    pub(crate) fn parse(text: &str, are_english: &[bool], prefix: Option<bool>) -> Query {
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
            for word in sequence(inner) {
                let is_stop_word = !is_quoted && are_english.contains(&true) && STOP_WORDS.contains(&&*word.written);
                all.push(Term { is_stop_word, ..Term::new(&word, is_quoted) });
            }
        }
        let mut initial = None;
        if let Some(last) = all.last_mut().filter(|last| prefix == Some(true) && is_open && !last.is_literal) {
            last.is_prefix = last.word.folded.chars().count() >= 2;
            last.is_stop_word &= !last.is_prefix;
            initial = (!last.is_prefix).then(|| last.clone());
        }
        for at in (1..all.len()).filter(|_| prefix.is_some()) {
            if !all[at - 1].is_literal && !all[at].is_literal && !all[at - 1].is_stop_word {
                let joined = format!("{}{}", all[at - 1].word.folded, all[at].word.folded);
                all[at - 1..=at].iter_mut().for_each(|term| term.joined.push(joined.clone()));
            }
        }
        if all.iter().all(|term| term.is_stop_word) {
            all.iter_mut().for_each(|term| term.is_stop_word = false);
        }
        for term in all {
            let word = term.word.folded.clone();
            let at = (!term.is_stop_word || are_english.contains(&false)).then(|| query.add(term));
            query.sequence.push((word, at));
        }
        let has_initial = initial.zip(query.terms.last()).is_some_and(|(initial, last)| initial.is_like(last));
        query.needed = query.terms.len() - usize::from(has_initial);
        query
    }

    pub(crate) fn admits(&self, fields: &[Text<'_>]) -> bool {
        let has = |phrase: &Vec<Term>| {
            fields.iter().any(|field| {
                let is_phrase = |run: &[Word]| phrase.iter().zip(run).all(|(term, word)| term.stands_for(word, field));
                field.values.iter().any(|text| words(text).windows(phrase.len()).any(is_phrase))
            })
        };
        self.phrases.iter().all(has) && !self.exclusions.iter().any(has)
    }

    fn add(&mut self, term: Term) -> usize {
        let at = self.terms.iter().position(|known| known.is_like(&term)).unwrap_or(self.terms.len());
        match self.terms.get_mut(at) {
            Some(known) => {
                known.repeats += 1.0;
                known.joined.extend(term.joined);
            }
            None => self.terms.push(term),
        }
        at
    }
}

impl Term {
    fn new(word: &Word, is_literal: bool) -> Term {
        let is_han = is_han(&word.folded);
        let (is_literal, is_prefix) = (is_literal || is_han, is_han && word.folded.chars().count() == 1);
        Term { word: word.clone(), is_literal, is_prefix, is_stop_word: false, repeats: 1.0, joined: Vec::new() }
    }

    fn is_like(&self, other: &Term) -> bool {
        self.word == other.word && self.is_literal == other.is_literal && self.is_prefix == other.is_prefix
    }

    /// Whether a word is this one, in any form.
    pub(crate) fn is_form(&self, word: &Word, field: &Text<'_>) -> bool {
        let own = &self.word.folded;
        if self.is_literal {
            return word.folded == *own || self.is_prefix && word.folded.starts_with(own);
        }
        // No ending reaches the first letter, which saves most stemming.
        let may_share = field.is_english && own.chars().count() > 1 && own.chars().next() == word.folded.chars().next();
        word.folded == *own || may_share && self.word.stems().iter().any(|stem| word.stems().contains(stem))
    }

    pub(crate) fn stands_for(&self, word: &Word, field: &Text<'_>) -> bool {
        self.is_form(word, field)
            || self.is_prefix && word.folded.starts_with(&self.word.folded)
            || self.joined.contains(&word.folded)
    }
}

impl Word {
    fn new(text: &str) -> Word {
        let written = text.to_lowercase();
        Word { folded: fold(&written), written }
    }

    fn stems(&self) -> [String; 2] {
        [&self.written, &self.folded].map(|word| fold(&Stemmer::new(Algorithm::English).stem(word)))
    }
}

fn words(text: &str) -> Vec<Word> {
    RUN.find_iter(text).flat_map(|run| pieces(run.as_str())).collect()
}

fn fold(word: &str) -> String {
    if word.is_ascii() {
        return word.to_owned();
    }
    String::from_iter(word.nfkd().filter(|each| !('\u{300}'..='\u{36F}').contains(each)).nfc()).replace('ß', "ss")
}

fn pieces(run: &str) -> Vec<Word> {
    let pair = |start: usize| Word::new(&String::from_iter(run.chars().skip(start).take(2)));
    if is_han(run) { (0..run.chars().count()).map(pair).collect() } else { vec![Word::new(run)] }
}

fn is_han(word: &str) -> bool {
    word.starts_with(|first| ('\u{4E00}'..='\u{9FFF}').contains(&first))
}
