//! The words of records that a word of a query stands for, and the ranges of an index that hold them.
//!
//! Invariant: a word outside the ranges is no form, so answers are the same with and without an index.

use super::Language;
use super::query::Term;
use super::words::{Analyzer, Spelling, fold};

/// The forms of a word share at least this many letters with it. Fewer would select much of an index.
const SHARED_MIN: usize = 3;
const VOWELS: &str = "aeiouyаеиоуыэюя";

/// Some neighbouring words of an index, by their folded spelling.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WordRange {
    /// The first word.
    pub word: String,
    /// It also holds all that begin with that one.
    pub is_prefix: bool,
}

/// How well a word of a record serves a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Likeness {
    /// The word itself, in any form.
    Same,
    /// A completion, an alias or a synonym.
    Similar,
    /// A word that the term may be a typo of.
    Corrected,
}

/// The words that a term stands for in one language.
#[derive(Clone, Debug)]
pub struct Forms {
    word: String,
    /// What a word counts as that begins with it, if the term is a prefix.
    completions: Option<Likeness>,
    aliases: Vec<String>,
    stems: Option<Stems>,
    /// Those of the term's compound.
    compound: Option<Box<Stems>>,
}

/// The stems of a word, with and without its accents.
#[derive(Clone, Debug)]
struct Stems {
    language: Language,
    /// Folded.
    stems: Vec<String>,
    /// Where words with these stems are looked for.
    ranges: Vec<WordRange>,
}

impl WordRange {
    pub(super) fn word(word: impl Into<String>) -> WordRange {
        WordRange { word: word.into(), is_prefix: false }
    }

    pub(super) fn prefix(word: impl Into<String>) -> WordRange {
        WordRange { word: word.into(), is_prefix: true }
    }

    /// Whether it holds a folded word.
    pub fn has(&self, word: &str) -> bool {
        if self.is_prefix { word.starts_with(&self.word) } else { word == self.word }
    }

    /// The same words in ranges that ascend and do not overlap.
    pub(super) fn disjoint(mut ranges: Vec<WordRange>) -> Vec<WordRange> {
        ranges.sort_unstable_by(|one, other| one.word.cmp(&other.word).then(other.is_prefix.cmp(&one.is_prefix)));
        ranges.dedup_by(|next, kept| kept.has(&next.word));
        ranges
    }

    /// Whether one of some [disjoint](WordRange::disjoint) ranges holds a word.
    pub(super) fn any_has(ranges: &[WordRange], word: &str) -> bool {
        ranges[..ranges.partition_point(|range| range.word.as_str() <= word)].last().is_some_and(|it| it.has(word))
    }
}

impl Forms {
    pub(super) fn of(term: &Term, analyzer: Analyzer, language: Option<Language>) -> Forms {
        let stems = |word: &Spelling| Stems::of(word, analyzer, language.filter(|_| !term.is_literal)?);
        Forms {
            word: term.word.folded.clone(),
            completions: term.is_prefix.then_some(if term.is_literal { Likeness::Same } else { Likeness::Similar }),
            aliases: term.aliases.clone(),
            stems: stems(&term.word),
            compound: term.compound.as_deref().and_then(stems).map(Box::new),
        }
    }

    /// The word of the query, folded.
    pub fn word(&self) -> &str {
        &self.word
    }

    /// Where they all are, ascending and disjoint. Other words may be there too.
    pub fn ranges(&self) -> Vec<WordRange> {
        let mut ranges = vec![WordRange { word: self.word.clone(), is_prefix: self.completions.is_some() }];
        ranges.extend(self.aliases.iter().map(WordRange::word));
        ranges.extend(self.stems.iter().chain(self.compound.as_deref()).flat_map(|stems| &stems.ranges).cloned());
        WordRange::disjoint(ranges)
    }

    /// `None` if a word of a record is not one of them.
    pub fn likeness(&self, word: &Spelling) -> Option<Likeness> {
        if word.folded == self.word || self.stems.as_ref().is_some_and(|stems| stems.has(word)) {
            return Some(Likeness::Same);
        }
        let completion = self.completions.filter(|_| word.folded.starts_with(&self.word));
        let is_joined = || self.aliases.contains(&word.folded) || self.compound.as_ref().is_some_and(|it| it.has(word));
        completion.or_else(|| is_joined().then_some(Likeness::Similar))
    }

    /// Whether a word of a record is one of them.
    pub fn has(&self, word: &Spelling) -> bool {
        self.likeness(word).is_some()
    }
}

impl Stems {
    fn of(word: &Spelling, analyzer: Analyzer, language: Language) -> Option<Stems> {
        let letters = word.folded.chars().count();
        if letters < if analyzer.is_first() { SHARED_MIN } else { 2 } {
            return None;
        }
        let mut stems = vec![language.stem(&word.folded).into_owned()];
        let mut ranges = Vec::new();
        if !analyzer.is_first() {
            // The stem of a word with accents is the right one. The other serves a writer who left them out.
            let right = fold(&language.stem(word.written()));
            ranges = language.beginnings(&right).into_iter().flat_map(|it| ranges_of(it, language)).collect();
            stems.extend((right != stems[0]).then_some(right));
        }
        if letters >= SHARED_MIN {
            ranges.extend(stems.iter().map(|stem| WordRange::prefix(shared(&word.folded, stem))));
        }
        Some(Stems { language, stems, ranges: WordRange::disjoint(ranges) })
    }

    fn has(&self, word: &Spelling) -> bool {
        let is_stem = |stem: &str| self.stems.iter().any(|known| known == stem);
        WordRange::any_has(&self.ranges, &word.folded)
            && (word.written.as_ref().is_some_and(|written| is_stem(&fold(&self.language.stem(written))))
                || is_stem(&self.language.stem(&word.folded)))
    }
}

/// The beginning that a word has in common with its stem, whose last vowel may change.
fn shared(word: &str, stem: &str) -> String {
    let needed = stem.strip_suffix(|last| VOWELS.contains(last)).unwrap_or(stem);
    let shared = word.chars().zip(needed.chars()).take_while(|(one, other)| one == other).count();
    word.chars().take(shared.max(SHARED_MIN)).collect()
}

/// The ranges of the forms that begin with one spelling of a stem.
fn ranges_of(mut stem: String, language: Language) -> Vec<WordRange> {
    let letters = stem.chars().count();
    if letters > SHARED_MIN && stem.ends_with(|last| VOWELS.contains(last)) {
        stem.pop();
    }
    let of_prefix = |prefix: &str| {
        let start = format!("{prefix}{stem}");
        match (letters, language.endings()) {
            (..2, _) => Vec::new(),
            (2, Some(endings)) => {
                let longer = endings.chars().map(|first| WordRange::prefix(format!("{start}{first}")));
                longer.chain([WordRange::word(&start)]).collect()
            }
            _ => vec![WordRange::prefix(start)],
        }
    };
    language.prefixes().flat_map(of_prefix).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::TextMatch;
    use proptest::prelude::*;

    fn compiled(analyzer: Analyzer, code: &str, word: &str) -> TextMatch {
        TextMatch::new(word, analyzer, Language::named(code)).unwrap()
    }

    #[test]
    fn words_of_one_stem_find_each_other() {
        for (code, words) in [
            ("ru", "красный красная"),
            ("pt", "informação informações"),
            ("fr", "aimer aimée"),
            ("fr", "journal journaux"),
            ("hu", "könyv könyvből"),
            ("tr", "gözlük gözlüğü"),
            ("tr", "ev evler"),
            ("ar", "كتاب الكتاب بالكتاب"),
            ("nl", "rook roken gerookt"),
            ("en", "go going"),
            ("en", "die dying"),
            ("en", "use used using"),
        ] {
            for (one, other) in words.split(' ').flat_map(|one| words.split(' ').map(move |other| (one, other))) {
                assert!(compiled(Analyzer::Words2, code, one).holds(&[other]), "{one} finds {other}");
            }
        }
        assert!(compiled(Analyzer::Words2, "es", "canciones").holds(&["cancion"]));
        assert!(!compiled(Analyzer::Words1, "ru", "красный").holds(&["красная"]));
    }

    #[test]
    fn ranges_are_few_and_narrow() {
        let ranges = |analyzer, word| {
            let shown = |range: WordRange| range.word + if range.is_prefix { "*" } else { "" };
            Vec::from_iter(compiled(analyzer, "en", word).forms[0].ranges().into_iter().map(shown)).join(" ")
        };
        assert_eq!(["studies", "used", "go"].map(|word| ranges(Analyzer::Words1, word)), ["stud*", "use*", "go"]);
        assert_eq!(["studies", "go"].map(|word| ranges(Analyzer::Words2, word)), ["stud*", "go goe* goi* gos*"]);
    }

    proptest! {
        #[test]
        fn disjoint_ranges_hold_each_word_once(
            given in prop::collection::vec(("[ab]{1,3}", any::<bool>()), 0..6),
            word in "[ab]{1,4}",
        ) {
            let given = Vec::from_iter(given.into_iter().map(|(word, is_prefix)| WordRange { word, is_prefix }));
            let (is_held, ranges) = (given.iter().any(|range| range.has(&word)), WordRange::disjoint(given));
            prop_assert_eq!(ranges.iter().filter(|range| range.has(&word)).count(), usize::from(is_held));
            prop_assert_eq!(WordRange::any_has(&ranges, &word), is_held);
        }
    }
}
