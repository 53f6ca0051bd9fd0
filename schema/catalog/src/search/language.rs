//! Languages: a Snowball stemmer and a list of stop words each. No index entry depends on them.

use super::words::Analyzer;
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

/// How the forms of a word differ from its stem before the stem's end, in folded letters: the code of a language, what
/// its stemmer strips from the front, and ends of stems with what a form has in their place.
const CHANGES: [(&str, &str, &[[&str; 2]]); 8] = [
    ("ar", "ال و ب لل بال ف س وب وبال كال", &[["ء", "ا"], ["ء", "ي"], ["ء", "و"]]),
    ("en", "", &[["bl", "bil"], ["ie", "yi"], ["e", "ing"]]),
    ("es", "", &[["nt", "nc"]]),
    ("fr", "", &[["al", "au"], ["qu", "c"], ["bl", "bil"]]),
    ("it", "", &[["nt", "nz"]]),
    ("nl", "ge", &[["f", "v"], ["s", "z"]]),
    ("pt", "", &[["nt", "nc"]]),
    ("tr", "", &[["k", "g"], ["p", "b"], ["t", "d"]]),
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

    /// Whether a word, as an analyzer writes it, is a stop word.
    pub(super) fn is_stop_word(self, word: &str, analyzer: Analyzer) -> bool {
        static LISTS: [[OnceLock<BTreeSet<String>>; 2]; LANGUAGES.len()] =
            [const { [const { OnceLock::new() }; 2] }; LANGUAGES.len()];
        let normalised = || {
            let words = analyzer.split(LANGUAGES[self.0].2).words;
            words.iter().map(|word| word.spelling.written().to_owned()).collect()
        };
        LISTS[self.0][usize::from(analyzer.is_first())].get_or_init(normalised).contains(word)
    }

    /// The ways in which forms spell a folded stem.
    pub(super) fn beginnings(self, stem: &str) -> Vec<String> {
        let changes = CHANGES.iter().filter(|(code, ..)| *code == self.code()).flat_map(|(.., ends)| *ends);
        let changed = changes.filter_map(|[end, other]| Some(format!("{}{other}", stem.strip_suffix(end)?)));
        let mut all = Vec::from_iter(changed.chain([stem.to_owned()]));
        if self.code() == "nl" {
            // A long vowel is written once before an ending: rook, roken.
            let shortened = |stem: &String| {
                let at = ["aa", "ee", "oo", "uu"].into_iter().filter_map(|long| stem.rfind(long)).max()?;
                Some([&stem[..at], &stem[at + 1..]].concat())
            };
            all.extend(Vec::from_iter(all.iter().filter_map(shortened)));
        }
        all
    }

    /// What may stand before a stem, nothing included.
    pub(super) fn prefixes(self) -> impl Iterator<Item = &'static str> {
        let own = CHANGES.iter().filter(move |(code, ..)| *code == self.code());
        own.flat_map(|(_, prefixes, _)| prefixes.split_whitespace()).chain([""])
    }

    /// The letters that the endings of a stem of two letters begin with, if they are few.
    pub(super) fn endings(self) -> Option<&'static str> {
        (self.code() == "en").then_some("eis")
    }

    fn code(self) -> &'static str {
        LANGUAGES[self.0].0
    }
}

impl From<Language> for String {
    fn from(language: Language) -> String {
        language.code().to_owned()
    }
}

impl TryFrom<String> for Language {
    type Error = String;

    fn try_from(code: String) -> Result<Language, String> {
        Language::named(&code).ok_or_else(|| format!("unknown language {code}"))
    }
}
