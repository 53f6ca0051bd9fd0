//! The words of a text: docs/internals/format.md, "Words and trigrams".
//!
//! Invariant: this is format. A change needs a new [`crate::catalog::ElementKind`].

use super::characters::{ASSIGNED, IN_WORDS, MARKS, UNSPACED};
use std::collections::BTreeMap;
use std::ops::Range;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::{compose, decompose_compatible};
use vivarium_storage::ValueRef;
use vivarium_storage::meter;

/// A longer word is cut, which keeps keys short. Hardly two words differ only after this.
const CHARACTERS_MAX: usize = 64;

/// The steps of the meter for the analysis of one byte.
const BYTE_STEPS: usize = 16;

/// One word of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Word {
    /// Its normal form.
    pub text: String,
    /// The bytes of the original text that it comes from.
    pub span: Range<usize>,
    /// The last character of a longer run without spaces, which the pair before it has too.
    pub(super) is_tail: bool,
}

/// What an index holds of one field of one record.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// How often each word occurs.
    pub words: BTreeMap<String, u32>,
    /// The number of words, in steps of √2: the logarithm of its square, rounded down.
    pub length_class: u8,
}

impl Counts {
    /// Counts the words of all texts of a field.
    pub fn of<'t>(texts: impl IntoIterator<Item = &'t str>) -> Counts {
        let (mut words, mut length) = (BTreeMap::new(), 0_u64);
        for word in texts.into_iter().flat_map(of_text) {
            *words.entry(word.text).or_default() += 1;
            length += 1;
        }
        Counts { words, length_class: length.pow(2).checked_ilog2().unwrap_or(0) as u8 }
    }
}

/// The texts of a field's value: itself, or the elements of a list.
pub fn texts(value: ValueRef<'_>) -> Vec<&str> {
    match value {
        ValueRef::String(text) => vec![text],
        ValueRef::List(list) => list.iter().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// Charges the meter for the analysis of texts, and for comparing their words with so many terms. The words take many
/// times the memory of their text, so this comes before them: a charge may wait.
pub(super) fn charge(texts: &[&str], terms: usize) {
    meter::charge(texts.iter().map(|text| text.len() + 1).sum::<usize>() * (BYTE_STEPS + terms));
}

/// The words of a text, in order.
pub fn of_text(text: &str) -> Vec<Word> {
    let mut splitter = Splitter::default();
    for (at, original) in text.char_indices() {
        let span = at..at + original.len_utf8();
        if original.is_ascii_alphanumeric() {
            splitter.extend_run(original.to_ascii_lowercase(), Script::Spaced, span);
        } else if original.is_ascii() || !ASSIGNED.has(original) {
            splitter.end_run();
        } else {
            decompose_compatible(original, |part| part.to_lowercase().for_each(|it| splitter.add(it, span.clone())));
        }
    }
    splitter.end_run();
    splitter.words
}

/// Whether a word is of a script that is indexed by pairs of characters.
pub(super) fn is_unspaced(word: &str) -> bool {
    word.chars().next().is_some_and(|first| UNSPACED.has(first))
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Script {
    #[default]
    Spaced,
    Unspaced,
}

#[derive(Default)]
struct Splitter {
    words: Vec<Word>,
    /// The decomposed characters of the current run, with their origins.
    run: Vec<(char, Range<usize>)>,
    script: Script,
}

impl Splitter {
    /// Adds a decomposed character in lower case.
    fn add(&mut self, character: char, span: Range<usize>) {
        match character {
            '\u{300}'..='\u{36F}' => self.run.last_mut().into_iter().for_each(|(_, last)| last.end = span.end),
            'ß' => (0..2).for_each(|_| self.extend_run('s', Script::Spaced, span.clone())),
            'ς' => self.extend_run('σ', Script::Spaced, span),
            'ı' => self.extend_run('i', Script::Spaced, span),
            _ if !IN_WORDS.has(character) => self.end_run(),
            _ if MARKS.has(character) && !self.run.is_empty() => self.run.push((character, span)),
            _ if UNSPACED.has(character) => self.extend_run(character, Script::Unspaced, span),
            _ => self.extend_run(character, Script::Spaced, span),
        }
    }

    fn extend_run(&mut self, character: char, script: Script, span: Range<usize>) {
        if script != self.script {
            self.end_run();
            self.script = script;
        }
        self.run.push((character, span));
    }

    fn end_run(&mut self) {
        let (Some((_, first)), Some((_, last))) = (self.run.first(), self.run.last()) else { return };
        let (span, characters) = (first.start..last.end, self.run.iter().map(|(character, _)| *character));
        if self.script == Script::Unspaced {
            let composed = Vec::from_iter(characters.nfc());
            self.add_pairs(&composed);
        } else if characters.clone().all(|character| character.is_ascii()) {
            self.words.push(Word { text: characters.take(CHARACTERS_MAX).collect(), span, is_tail: false });
        } else {
            self.words.push(Word { text: characters.nfc().take(CHARACTERS_MAX).collect(), span, is_tail: false });
        }
        self.run.clear();
    }

    /// Adds the overlapping pairs of the run, and its last character.
    fn add_pairs(&mut self, composed: &[char]) {
        // Composing neighbours finds the origin of each syllable of Hangul and each voiced kana.
        self.run.dedup_by(|(next, span), (first, origin)| {
            compose(*first, *next).map(|both| (*first, origin.end) = (both, span.end)).is_some()
        });
        let origin = |at: usize| &self.run[at.min(self.run.len() - 1)].1;
        for at in 0..composed.len() {
            let last = (at + 1).min(composed.len() - 1);
            let (text, span) = (String::from_iter(&composed[at..=last]), origin(at).start..origin(last).end);
            self.words.push(Word { text, span, is_tail: at > 0 && at == last });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn split(text: &str) -> String {
        Vec::from_iter(of_text(text).into_iter().map(|word| word.text)).join(" ")
    }

    #[test]
    fn words_are_normalised_runs() {
        assert_eq!(split("The CAFÉ's cafe\u{301}, x-2_ﬁn"), "the cafe s cafe x 2 fin");
        assert_eq!(split("Straße ẞ ΟΔΌΣ οδός İıI Ｗｉｄｅ"), "strasse ss οδοσ οδοσ iii wide");
        assert_eq!(split("हिन्दी 🙂 a\u{378}b"), "हिन्दी a b");
        assert_eq!(split(&"é".repeat(70)), "e".repeat(64));
    }

    #[test]
    fn scripts_without_spaces_give_pairs() {
        assert_eq!(split("东京都tower 東"), "东京 京都 都 tower 東");
        assert_eq!(split("ｶﾞｰﾄﾞ 한국어"), "ガー ード ド 한국 국어 어");
        let text = "a 한국어";
        assert_eq!(Vec::from_iter(of_text(text).into_iter().map(|word| &text[word.span])), ["a", "한국", "국어", "어"]);
    }

    #[test]
    fn a_length_class_is_a_step_of_the_root_of_two() {
        let class = |words: usize| Counts::of([&*"a ".repeat(words)]).length_class;
        assert_eq!([0, 1, 2, 3, 4, 5, 6, 8, 100].map(class), [0, 0, 2, 3, 4, 4, 5, 6, 13]);
    }

    /// If this fails after an upgrade of Rust or of a crate, stored entries no longer match their records.
    #[test]
    fn the_words_and_trigrams_of_all_characters_are_on_record() {
        let mut hash = 0xCBF2_9CE4_8422_2325_u64;
        for page in Vec::from_iter('\0'..=char::MAX).chunks(256) {
            let text = String::from_iter(page);
            let folded = Vec::from_iter(page.iter().map(|each| crate::search::trigram::stored(*each)));
            for byte in split(&text).bytes().chain(String::from_iter(folded).bytes()) {
                hash = (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
            }
        }
        assert_eq!(hash, 0xD7E1_17AE_31A7_8C81);
    }

    proptest! {
        #[test]
        fn spans_ascend_and_lie_on_characters(text in "[a ßé\u{301}½㎏한하ガｶﾞกั่东]{0,12}") {
            let words = of_text(&text);
            prop_assert!(words.iter().all(|word| text.get(word.span.clone()).is_some_and(|it| !it.is_empty())));
            prop_assert!(words.is_sorted_by_key(|word| word.span.start) && words.is_sorted_by_key(|word| word.span.end));
        }
    }
}
