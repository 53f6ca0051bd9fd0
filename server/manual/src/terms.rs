//! Splits a text into the terms that a search compares: the English stems of its words, without stop words.
//!
//! A name such as `onDelete` or `body_bytes_max` is a term, and so is each of its parts.

use frostem::{Algorithm, Stemmer};
use std::collections::{BTreeMap, HashMap};

/// Words that say nothing about the subject of a question. Sorted.
#[rustfmt::skip]
const STOP_WORDS: &[&str] = &[
    "a", "about", "am", "an", "and", "are", "as", "at", "be", "been", "but", "by", "can", "could", "did", "do", "does",
    "for", "from", "get", "got", "has", "have", "how", "i", "if", "in", "into", "is", "it", "its", "let", "make", "me",
    "my", "need", "of", "on", "or", "our", "s", "should", "so", "t", "than", "that", "the", "their", "them", "then",
    "there", "these", "they", "this", "to", "vivarium", "want", "was", "we", "were", "what", "when", "which", "who",
    "why", "will", "with", "would", "you", "your",
];

/// The manual's words for those that readers bring from other databases and frameworks.
const SYNONYMS: &[(&str, &str)] = &[
    ("auth", "authentication"),
    ("authorization", "access rule"),
    ("column", "field"),
    ("config", "configuration"),
    ("cron", "schedule"),
    ("document", "record"),
    ("duplicate", "unique"),
    ("edit", "update"),
    ("email", "mail"),
    ("endpoint", "route"),
    ("env", "environment"),
    ("insert", "create"),
    ("join", "relation"),
    ("login", "signin"),
    ("logout", "signout"),
    ("migration", "schema change"),
    ("oauth", "provider"),
    ("pagination", "page cursor"),
    ("permission", "access rule"),
    ("procedure", "function"),
    ("realtime", "live subscription"),
    ("register", "signup"),
    ("relationship", "relation"),
    ("resolver", "function"),
    ("rls", "access rule"),
    ("row", "record"),
    ("sort", "order"),
    ("sso", "provider"),
    ("table", "collection"),
    ("ttl", "expiry"),
    ("validation", "check"),
];

/// A word that is shorter resembles too many others to be corrected.
const CORRECTED_BYTES_MIN: usize = 5;

/// The number of a stem in a [`Vocabulary`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Term(u32);

/// The terms of all texts so far.
#[derive(Default)]
pub struct Vocabulary {
    stems: BTreeMap<String, Term>,
    /// Saves stemming a word again.
    words: HashMap<String, Term>,
}

impl Vocabulary {
    /// The terms of a text. New ones are added.
    pub fn add(&mut self, text: &str) -> Vec<Term> {
        words(text).into_iter().map(|word| self.add_word(word)).collect()
    }

    fn add_word(&mut self, word: String) -> Term {
        if let Some(term) = self.words.get(&word) {
            return *term;
        }
        let next = Term(self.stems.len() as u32);
        let term = *self.stems.entry(stem(&word)).or_insert(next);
        self.words.insert(word, term);
        term
    }

    /// The term of one of [`words`], if a text had it.
    pub fn find(&self, word: &str) -> Option<Term> {
        self.stems.get(&stem(word)).copied()
    }

    /// The terms that stand for the same as a word.
    pub fn synonyms(&self, word: &str) -> Vec<Term> {
        let wanted = stem(word);
        let found = SYNONYMS.iter().filter(|(foreign, _)| stem(foreign) == wanted);
        found.flat_map(|(_, own)| own.split(' ')).filter_map(|own| self.find(own)).collect()
    }

    /// The terms of the words that are one typing error away from a word.
    pub fn corrections(&self, word: &str) -> Vec<Term> {
        if word.len() < CORRECTED_BYTES_MIN {
            return Vec::new();
        }
        let is_near = |known: &str| known.len().abs_diff(word.len()) <= 1 && strsim::osa_distance(known, word) == 1;
        let near = self.words.iter().filter(|(known, _)| known.bytes().next() == word.bytes().next() && is_near(known));
        let mut terms = Vec::from_iter(near.map(|(_, term)| *term));
        terms.sort();
        terms.dedup();
        terms
    }
}

fn stem(word: &str) -> String {
    Stemmer::new(Algorithm::English).stem(word).into_owned()
}

/// The words of a text in lower case. "Sign in" and its like are one word, because "in" alone is a stop word.
pub fn words(text: &str) -> Vec<String> {
    let mut words: Vec<String> = Vec::new();
    let mut previous = "";
    for name in text.split(|character: char| !character.is_alphanumeric() && character != '_') {
        if name.is_empty() {
            continue;
        }
        let word = name.to_lowercase();
        if matches!(word.as_str(), "in" | "up" | "out")
            && let Some(verb) = verb_of_signing(previous)
        {
            words.pop();
            words.push(format!("{verb}{word}"));
        } else {
            words.extend(is_meaningful(&word).then_some(word));
            add_parts(name, &mut words);
        }
        previous = name;
    }
    words
}

fn verb_of_signing(word: &str) -> Option<&'static str> {
    match word.to_lowercase().as_str() {
        "sign" | "signs" | "signed" | "signing" => Some("sign"),
        "log" | "logged" | "logging" => Some("log"),
        _ => None,
    }
}

/// Adds the parts of a name that has several.
fn add_parts(name: &str, words: &mut Vec<String>) {
    let bytes = name.as_bytes();
    let mut start = 0;
    for at in 1..=bytes.len() {
        let is_end = match bytes.get(at) {
            Some(byte) => *byte == b'_' || (byte.is_ascii_uppercase() && bytes[at - 1].is_ascii_lowercase()),
            None => start > 0,
        };
        if is_end {
            let part = name[start..at].trim_matches('_').to_lowercase();
            words.extend(is_meaningful(&part).then_some(part));
            start = at;
        }
    }
}

fn is_meaningful(word: &str) -> bool {
    !word.is_empty() && STOP_WORDS.binary_search(&word).is_err()
}
