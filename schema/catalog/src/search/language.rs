//! Languages: a Snowball stemmer and a list of stop words each. No index entry depends on them.

use super::words;
use frostem::{Algorithm, Stemmer};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::OnceLock;

/// ISO 639-1 code, stemmer, stop words.
const LANGUAGES: [(&str, Algorithm, &str); 15] = [
    ("ar", Algorithm::Arabic, ""),
    ("da", Algorithm::Danish, include_str!("stop_words/da.txt")),
    ("de", Algorithm::German, include_str!("stop_words/de.txt")),
    ("en", Algorithm::English, include_str!("stop_words/en.txt")),
    ("es", Algorithm::Spanish, include_str!("stop_words/es.txt")),
    ("fi", Algorithm::Finnish, include_str!("stop_words/fi.txt")),
    ("fr", Algorithm::French, include_str!("stop_words/fr.txt")),
    ("hu", Algorithm::Hungarian, include_str!("stop_words/hu.txt")),
    ("it", Algorithm::Italian, include_str!("stop_words/it.txt")),
    ("nl", Algorithm::Dutch, include_str!("stop_words/nl.txt")),
    ("no", Algorithm::Norwegian, include_str!("stop_words/no.txt")),
    ("pt", Algorithm::Portuguese, include_str!("stop_words/pt.txt")),
    ("ru", Algorithm::Russian, include_str!("stop_words/ru.txt")),
    ("sv", Algorithm::Swedish, include_str!("stop_words/sv.txt")),
    ("tr", Algorithm::Turkish, include_str!("stop_words/tr.txt")),
];

/// A language that queries are stemmed in. The catalog holds its code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Language(usize);

impl Language {
    /// The language with this code.
    pub fn named(code: &str) -> Option<Language> {
        Language::codes().position(|known| known == code).map(Language)
    }

    /// The codes of all languages.
    pub fn codes() -> impl Iterator<Item = &'static str> {
        LANGUAGES.iter().map(|(code, ..)| *code)
    }

    /// The stem of a word, or the word if nothing would be left.
    pub(super) fn stem(self, word: &str) -> Cow<'_, str> {
        let stem = Stemmer::new(LANGUAGES[self.0].1).stem(word);
        if stem.is_empty() { word.into() } else { stem }
    }

    pub(super) fn is_stop_word(self, word: &str) -> bool {
        static LISTS: [OnceLock<BTreeSet<String>>; LANGUAGES.len()] = [const { OnceLock::new() }; LANGUAGES.len()];
        let normalised = || words::of_text(LANGUAGES[self.0].2).into_iter().map(|word| word.text).collect();
        LISTS[self.0].get_or_init(normalised).contains(word)
    }
}

impl From<Language> for String {
    fn from(language: Language) -> String {
        LANGUAGES[language.0].0.to_owned()
    }
}

impl TryFrom<String> for Language {
    type Error = String;

    fn try_from(code: String) -> Result<Language, String> {
        Language::named(&code).ok_or_else(|| format!("unknown language {code}"))
    }
}
