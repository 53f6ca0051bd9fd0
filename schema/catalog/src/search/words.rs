//! The words of a text: docs/internals/format.md, "Words and trigrams".
//!
//! Invariant: this is format. A change needs a new [`Analyzer`].

use super::characters::{ASSIGNED, IGNORED, IN_WORDS, MARKS, UNSPACED};
use serde::{Deserialize, Serialize};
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

/// Words take up to 400 times the memory of their text, so an index counts them in portions of this many.
const PORTION_WORDS: usize = 1 << 10;

/// What stands between the parts of `Wi-Fi`, `node.js` or `AT&T`.
const JOINERS: [&str; 6] = ["-", "\u{2010}", "\u{2011}", ".", "_", "&"];
/// The same for `O'Brien` or `Hawaiʻi`. Unicode counts the last two as letters.
const APOSTROPHES: [&str; 4] = ["'", "\u{2019}", "\u{2BB}", "\u{2BC}"];

/// The number of a model or a size, as in `iPhone 15` and `128 GB`, has at most this many digits.
const MODEL_DIGITS_MAX: usize = 4;
/// The unit of a size has at most this many letters.
const UNIT_LETTERS_MAX: usize = 4;

/// A function from texts to words, with the rules by which queries find and rank them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Analyzer {
    /// That of feature level 8, which a stored catalog has unless it names another.
    #[default]
    Words1,
    /// That of new indexes.
    Words2,
}

/// A word as an index entry holds it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Spelling {
    /// In lower case and without accents. Entries are sorted by it.
    pub folded: String,
    /// In lower case with its accents, if that differs. [`Analyzer::Words1`] has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub written: Option<String>,
}

/// One word of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Word {
    pub(super) spelling: Spelling,
    /// The bytes of the original text that it comes from.
    pub(super) span: Range<usize>,
    /// The last character of a longer run without spaces, which the pair before it has too.
    pub(super) is_tail: bool,
}

/// Another way to write some neighbouring words: `wifi` for `Wi-Fi`, or `notepad` for `Notepad++`.
#[derive(Clone, Debug)]
pub(super) struct Alias {
    pub(super) spelling: Spelling,
    /// The positions of those words.
    pub(super) parts: Range<usize>,
    /// Signs join the parts, and one has a digit: `AB-1234-X`.
    pub(super) is_code: bool,
    /// Signs join the parts, and none is an apostrophe: `T-shirt`, but not `men's`.
    pub(super) is_compound: bool,
}

/// An analysed text.
#[derive(Clone, Debug, Default)]
pub(super) struct Text {
    /// In their order.
    pub(super) words: Vec<Word>,
    pub(super) aliases: Vec<Alias>,
}

/// What an index holds of one field of one record.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// How often each word and alias occurs.
    pub words: BTreeMap<Spelling, u32>,
    /// The number of words, in steps of √2: the logarithm of its square, rounded down.
    pub length_class: u8,
}

impl Analyzer {
    /// Whether it is the one that a stored catalog does not name.
    pub fn is_first(&self) -> bool {
        *self == Analyzer::Words1
    }

    /// Counts the words of all texts of a field.
    pub fn counts<'t>(self, texts: impl IntoIterator<Item = &'t str>) -> Counts {
        self.counts_in_portions(texts, PORTION_WORDS)
    }

    fn counts_in_portions<'t>(self, texts: impl IntoIterator<Item = &'t str>, portion_words: usize) -> Counts {
        let mut counter = Counter { analyzer: self, portion_words, ..Counter::default() };
        for text in texts {
            self.each_word(text, &mut |word| counter.add(text, word));
            counter.end_text(text);
        }
        Counts { words: counter.counts, length_class: counter.length.pow(2).checked_ilog2().unwrap_or(0) as u8 }
    }

    /// The one word that a text is, perhaps by joining its parts; `None` if it has none, or several.
    pub fn single_word(self, text: &str) -> Option<Spelling> {
        let Text { mut words, aliases } = self.split(text);
        words.retain(|word| !word.is_tail);
        match &words[..] {
            [only] => Some(only.spelling.clone()),
            _ => aliases.into_iter().find(|alias| alias.parts == (0..words.len())).map(|alias| alias.spelling),
        }
    }

    pub(super) fn split(self, text: &str) -> Text {
        let mut split = Text::default();
        self.each_word(text, &mut |word| meter::push(&mut split.words, word));
        if !self.is_first() {
            split.add_signs(text, 0..split.words.len());
            split.aliases.extend([split.chains(text), split.models(text)].into_iter().flatten());
        }
        split
    }

    /// Finds the words of a text, without their signs.
    fn each_word(self, text: &str, found: &mut dyn FnMut(Word)) {
        let mut splitter = Splitter { analyzer: self, found, run: Vec::new(), script: Script::Spaced };
        for (at, original) in text.char_indices() {
            let span = at..at + original.len_utf8();
            if original.is_ascii_alphanumeric() {
                splitter.extend_run(original.to_ascii_lowercase(), Script::Spaced, span);
            } else if original.is_ascii() || !ASSIGNED.has(original) {
                splitter.end_run();
            } else if self.is_first() {
                splitter.add_decomposed(original, &span);
            } else {
                splitter.classify(original, &span);
            }
        }
        splitter.end_run();
    }
}

impl Spelling {
    /// The word with its accents.
    pub fn written(&self) -> &str {
        self.written.as_deref().unwrap_or(&self.folded)
    }

    /// That of [`Analyzer::Words2`], for composed characters in lower case.
    fn of(written: impl Iterator<Item = char>) -> Spelling {
        let written = String::from_iter(written.take(CHARACTERS_MAX));
        if written.is_ascii() {
            return Spelling { folded: written, written: None };
        }
        let folded = fold(&written);
        Spelling { written: (written != folded).then_some(written), folded }
    }
}

impl Text {
    /// Its words, and then its aliases.
    pub(super) fn spellings(&self) -> impl Iterator<Item = &Spelling> {
        self.words.iter().map(|word| &word.spelling).chain(self.aliases.iter().map(|alias| &alias.spelling))
    }

    /// The positions of the words of each number that has several: `1.5`, `1,000` or `3/4`.
    pub(super) fn numbers(&self, text: &str) -> Vec<Range<usize>> {
        let is_digit = |character: char| character.is_ascii_digit();
        let are_one = |one: &Word, next: &Word| {
            matches!(text.get(one.span.end..next.span.start), Some("." | "," | "/"))
                && one.spelling.folded.ends_with(is_digit)
                && next.spelling.folded.starts_with(is_digit)
        };
        let (mut numbers, mut start) = (Vec::new(), 0);
        for parts in self.words.chunk_by(are_one) {
            numbers.extend((parts.len() > 1).then_some(start..start + parts.len()));
            start += parts.len();
        }
        numbers
    }

    /// Gives `C++` and `C#` their signs, at these positions.
    fn add_signs(&mut self, text: &str, positions: Range<usize>) {
        for at in positions {
            let is_last = self.words.get(at + 1).is_none_or(|next| next.span.start >= self.words[at].span.end);
            let Word { spelling, span, .. } = &mut self.words[at];
            let sign = match &text.as_bytes()[span.end..] {
                [b'+', b'+', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_alphabetic) => "++",
                [b'#', rest @ ..] if !rest.first().is_some_and(u8::is_ascii_alphanumeric) => "#",
                _ => continue,
            };
            // One symbol may stand for several words.
            if !is_last || !spelling.written().ends_with(|last: char| last.is_ascii_alphabetic()) {
                continue;
            }
            let signed = Spelling::of(spelling.written().chars().chain(sign.chars()));
            let plain = std::mem::replace(spelling, signed);
            span.end += sign.len();
            if plain.folded.len() > 1 {
                self.aliases.push(Alias { spelling: plain, parts: at..at + 1, is_code: false, is_compound: false });
            }
        }
    }

    /// Joins the words between which only a joiner stands.
    fn chains(&self, text: &str) -> Vec<Alias> {
        let gap = |one: &Word, next: &Word| gap(text, one, next);
        let is_digit = |character: char| character.is_ascii_digit();
        let are_joined = |one: &Word, next: &Word| {
            let (gap, one, next) = (gap(one, next), &one.spelling.folded, &next.spelling.folded);
            let is_fraction = gap == "." && one.ends_with(is_digit) && next.starts_with(is_digit);
            (JOINERS.contains(&gap) || APOSTROPHES.contains(&gap))
                && !is_fraction
                && !is_unspaced(one)
                && !is_unspaced(next)
        };
        let (mut aliases, mut start) = (Vec::new(), 0);
        for chain in self.words.chunk_by(are_joined) {
            if chain.len() > 1 {
                let is_code = chain.iter().any(|word| word.spelling.folded.contains(is_digit));
                let is_compound = chain.windows(2).all(|pair| !APOSTROPHES.contains(&gap(&pair[0], &pair[1])));
                aliases.push(Alias { is_code, is_compound, ..self.joined(start..start + chain.len()) });
            }
            start += chain.len();
        }
        aliases
    }

    /// Joins a word with the short number after it, and such a number with its unit.
    fn models(&self, text: &str) -> Vec<Alias> {
        let mut aliases = Vec::new();
        let is_digit = |character: char| character.is_ascii_digit();
        let is_number = |word: &str| word.len() <= MODEL_DIGITS_MAX && word.chars().all(is_digit);
        let is_unit = |word: &str| word.chars().count() <= UNIT_LETTERS_MAX && word.chars().all(char::is_alphabetic);
        for (at, pair) in self.words.windows(2).enumerate() {
            let (one, next) = (&pair[0].spelling.folded, &pair[1].spelling.folded);
            let is_model = is_number(next) && !one.ends_with(is_digit) && !is_unspaced(one);
            let is_size = is_number(one) && is_unit(next) && !is_unspaced(next);
            if (is_model || is_size) && gap(text, &pair[0], &pair[1]) == " " {
                aliases.push(self.joined(at..at + 2));
            }
        }
        aliases
    }

    fn joined(&self, parts: Range<usize>) -> Alias {
        let written = self.words[parts.clone()].iter().flat_map(|word| word.spelling.written().chars());
        Alias { spelling: Spelling::of(written), parts, is_code: false, is_compound: false }
    }
}

/// What stands between two words of a text.
fn gap<'t>(text: &'t str, one: &Word, next: &Word) -> &'t str {
    text.get(one.span.end..next.span.start).unwrap_or_default()
}

/// Counts what [`Analyzer::split`] would find, but holds only a portion of the words.
#[derive(Default)]
struct Counter {
    analyzer: Analyzer,
    portion_words: usize,
    counts: BTreeMap<Spelling, u32>,
    length: u64,
    portion: Text,
    /// The portion begins with the last word of the previous one, which may be joined to the next.
    is_continued: bool,
    /// The alias of the chain that ends at that word, so far.
    open_chain: Option<Spelling>,
}

impl Counter {
    fn add(&mut self, text: &str, word: Word) {
        self.portion.words.push(word);
        if self.portion.words.len() > self.portion_words {
            self.count_portion(text, self.portion.words.len() - 1);
        }
    }

    fn end_text(&mut self, text: &str) {
        self.count_portion(text, self.portion.words.len());
        self.portion.words.clear();
        self.is_continued = false;
        if let Some(chain) = self.open_chain.take() {
            self.count(chain);
        }
    }

    /// Counts the words before `end`, and their aliases. A word's signs depend on the word after it.
    fn count_portion(&mut self, text: &str, end: usize) {
        let mut portion = std::mem::take(&mut self.portion);
        let start = usize::from(self.is_continued);
        if !self.analyzer.is_first() {
            portion.add_signs(text, start..end);
        }
        let next = portion.words.drain(end..).next();
        if !self.analyzer.is_first() {
            self.count_chains(text, &portion);
            let aliases = portion.models(text).into_iter().chain(portion.aliases.drain(..));
            aliases.for_each(|alias| self.count(alias.spelling));
        }

        let last = next.as_ref().and(portion.words.last()).cloned();
        self.length += (end - start) as u64;
        portion.words.drain(..).skip(start).for_each(|word| self.count(word.spelling));
        self.is_continued = last.is_some();
        portion.words.extend(last.into_iter().chain(next));
        self.portion = portion;
    }

    fn count_chains(&mut self, text: &str, portion: &Text) {
        let mut earlier = self.open_chain.take();
        for Alias { mut spelling, parts, .. } in portion.chains(text) {
            if let Some(earlier) = earlier.take_if(|_| parts.start == 0) {
                let rest = portion.words[1..parts.end].iter().flat_map(|word| word.spelling.written().chars());
                spelling = Spelling::of(earlier.written().chars().chain(rest));
            }
            if parts.end == portion.words.len() { self.open_chain = Some(spelling) } else { self.count(spelling) }
        }
        if let Some(ended) = earlier {
            self.count(ended);
        }
    }

    fn count(&mut self, spelling: Spelling) {
        let first = || {
            meter::build(2 * size_of::<Spelling>());
            0
        };
        *self.counts.entry(spelling).or_insert_with(first) += 1;
    }
}

/// The texts of a field's value: itself, or the elements of a list.
pub fn texts(value: ValueRef<'_>) -> Vec<&str> {
    match value {
        ValueRef::String(text) => vec![text],
        ValueRef::List(list) => list.iter().flat_map(texts).collect(),
        ValueRef::Map(members) => members.iter().flat_map(|(_, member)| texts(member)).collect(),
        _ => Vec::new(),
    }
}

/// Charges the meter for the analysis of texts, and for comparing their words with so many terms. The words take many
/// times the memory of their text, so this comes before them: a charge may wait.
pub(super) fn charge(texts: &[&str], terms: usize) {
    meter::charge(texts.iter().map(|text| text.len() + 1).sum::<usize>() * (BYTE_STEPS + terms));
}

/// Whether a word is of a script that is indexed by pairs of characters.
pub(super) fn is_unspaced(word: &str) -> bool {
    word.chars().next().is_some_and(|first| !first.is_ascii() && UNSPACED.has(first))
}

/// A word in lower case without its accents, as [`Analyzer::Words2`] folds it.
pub(super) fn fold(written: &str) -> String {
    let mut plain = String::with_capacity(written.len());
    for character in written.nfd() {
        match character {
            // The last is the nukta of Devanagari.
            '\u{300}'..='\u{36F}' | '\u{653}'..='\u{655}' | '\u{93C}' => {}
            'ß' => plain.push_str("ss"),
            'œ' => plain.push_str("oe"),
            'æ' => plain.push_str("ae"),
            'þ' => plain.push_str("th"),
            'ı' => plain.push('i'),
            'ø' => plain.push('o'),
            'ł' => plain.push('l'),
            'đ' | 'ð' => plain.push('d'),
            'ħ' => plain.push('h'),
            '\u{649}' | '\u{6CC}' => plain.push('\u{64A}'),
            '\u{6A9}' => plain.push('\u{643}'),
            // Both rows of Arabic digits begin at a multiple of 16.
            '\u{660}'..='\u{669}' | '\u{6F0}'..='\u{6F9}' => {
                plain.extend(char::from_digit(u32::from(character) % 16, 10))
            }
            _ => plain.push(character),
        }
    }
    plain.nfc().take(CHARACTERS_MAX).collect()
}

#[derive(Clone, Copy, PartialEq)]
enum Script {
    Spaced,
    Unspaced,
}

struct Splitter<'f> {
    analyzer: Analyzer,
    found: &'f mut dyn FnMut(Word),
    /// The decomposed characters of the current run, with their origins.
    run: Vec<(char, Range<usize>)>,
    script: Script,
}

impl Splitter<'_> {
    /// Adds a character as [`Analyzer::Words2`] does: the letters that a symbol stands for join no word.
    fn classify(&mut self, original: char, span: &Range<usize>) {
        match original {
            // U+FE0F makes a picture of the character before it.
            '™' | '℠' | '\u{FE0F}' | '\u{2BB}' | '\u{2BC}' => self.end_run(),
            '\u{200B}' if self.script == Script::Spaced => self.end_run(),
            _ if IN_WORDS.has(original) || UNSPACED.has(original) || IGNORED.has(original) => {
                self.add_decomposed(original, span);
            }
            _ => {
                self.end_run();
                self.add_decomposed(original, span);
                self.end_run();
            }
        }
    }

    fn add_decomposed(&mut self, original: char, span: &Range<usize>) {
        decompose_compatible(original, |part| {
            for lower in part.to_lowercase() {
                match self.analyzer {
                    Analyzer::Words1 => self.add_folded(lower, span.clone()),
                    Analyzer::Words2 => self.add_written(lower, span.clone()),
                }
            }
        });
    }

    fn add_folded(&mut self, character: char, span: Range<usize>) {
        match character {
            '\u{300}'..='\u{36F}' => self.skip(&span),
            'ß' => (0..2).for_each(|_| self.extend_run('s', Script::Spaced, span.clone())),
            'ı' => self.extend_run('i', Script::Spaced, span),
            _ => self.add(character, span),
        }
    }

    fn add_written(&mut self, character: char, span: Range<usize>) {
        match character {
            // The lower case of `İ` is `i` with one more dot.
            '\u{307}' if self.run.last().is_some_and(|(last, _)| *last == 'i') => self.skip(&span),
            '\u{300}'..='\u{36F}' if self.script == Script::Unspaced => self.skip(&span),
            _ if IGNORED.has(character) || self.run.is_empty() && MARKS.has(character) => self.skip(&span),
            _ => self.add(character, span),
        }
    }

    /// Adds a decomposed character in lower case.
    fn add(&mut self, character: char, span: Range<usize>) {
        match character {
            'ς' => self.extend_run('σ', Script::Spaced, span),
            _ if !IN_WORDS.has(character) => self.end_run(),
            _ if MARKS.has(character) && !self.run.is_empty() => meter::push(&mut self.run, (character, span)),
            _ if UNSPACED.has(character) => self.extend_run(character, Script::Unspaced, span),
            _ => self.extend_run(character, Script::Spaced, span),
        }
    }

    /// Leaves a character out of its word, but not out of the word's span.
    fn skip(&mut self, span: &Range<usize>) {
        self.run.last_mut().into_iter().for_each(|(_, last)| last.end = span.end);
    }

    fn extend_run(&mut self, character: char, script: Script, span: Range<usize>) {
        if script != self.script {
            self.end_run();
            self.script = script;
        }
        meter::push(&mut self.run, (character, span));
    }

    fn end_run(&mut self) {
        let (Some((_, first)), Some((_, last))) = (self.run.first(), self.run.last()) else { return };
        let (span, characters) = (first.start..last.end, self.run.iter().map(|(character, _)| *character));
        if self.script == Script::Unspaced {
            let composed = Vec::from_iter(characters.nfc());
            self.add_pairs(&composed);
        } else {
            let spelling = if characters.clone().all(|character| character.is_ascii()) {
                Spelling::of(characters)
            } else if self.analyzer.is_first() {
                Spelling { folded: characters.nfc().take(CHARACTERS_MAX).collect(), written: None }
            } else {
                Spelling::of(characters.nfc())
            };
            (self.found)(Word { spelling, span, is_tail: false });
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
            let spelling = Spelling { folded: String::from_iter(&composed[at..=last]), written: None };
            (self.found)(Word { spelling, span: origin(at).start..origin(last).end, is_tail: at > 0 && at == last });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Analyzer::{Words1, Words2};
    use super::*;
    use proptest::prelude::*;

    /// The words and then the aliases, each with its written form if it has one.
    fn split(analyzer: Analyzer, text: &str) -> String {
        let shown = |word: &Spelling| match &word.written {
            Some(written) => format!("{}/{written}", word.folded),
            None => word.folded.clone(),
        };
        Vec::from_iter(analyzer.split(text).spellings().map(shown)).join(" ")
    }

    #[test]
    fn words_are_normalised_runs() {
        assert_eq!(split(Words1, "The CAFÉ's cafe\u{301}, x-2_ﬁn"), "the cafe s cafe x 2 fin");
        assert_eq!(split(Words1, "Straße ẞ ΟΔΌΣ οδός İıI Ｗｉｄｅ"), "strasse ss οδοσ οδοσ iii wide");
        assert_eq!(split(Words1, "हिन्दी 🙂 a\u{378}b"), "हिन्दी a b");
        assert_eq!(split(Words1, &"é".repeat(70)), "e".repeat(64));
    }

    #[test]
    fn a_word_keeps_its_accents_beside_its_folded_form() {
        assert_eq!(split(Words2, "CAFÉ cafe\u{301} Straße İki"), "cafe/café cafe/café strasse/straße iki");
        assert_eq!(split(Words2, "cœur Łódź København"), "coeur/cœur lodz/łódź kobenhavn/københavn");
        assert_eq!(split(Words2, &"æ".repeat(70)), format!("{}/{}", "ae".repeat(32), "æ".repeat(64)));
    }

    #[test]
    fn arabic_digits_and_persian_letters_are_folded() {
        let folded = |text: &str| Words2.single_word(text).unwrap().folded;
        assert_eq!(["\u{661}\u{665}", "\u{6F1}\u{6F5}"].map(folded), ["15", "15"]);
        assert_eq!(folded("\u{6A9}\u{6CC}\u{641}"), "\u{643}\u{64A}\u{641}");
    }

    #[test]
    fn a_nukta_is_an_accent_and_modifier_letters_are_apostrophes() {
        let folded = |text: &str| Words2.single_word(text).unwrap().folded;
        assert_eq!(["\u{91C}\u{93C}\u{930}", "\u{95B}\u{930}"].map(folded), ["\u{91C}\u{930}"; 2]);
        assert_eq!(split(Words2, "Hawai\u{2BB}i м\u{2BC}ясо"), split(Words2, "Hawai'i м'ясо"));
    }

    #[test]
    fn signs_and_marks_hide_no_word() {
        assert_eq!(
            split(Words2, "Windows™ 11 ⚠️Warning ❤️ Ver\u{AD}sion a\u{200B}b"),
            "windows 11 warning version a b"
        );
        assert_eq!(split(Words2, "مُحَمَّد العـــربية שָׁלוֹם, 5㎏ \u{301}"), "محمد العربية שלום 5 kg");
    }

    #[test]
    fn joined_words_have_an_alias() {
        assert_eq!(split(Words2, "Wi-Fi, node.js. AB-1234-X"), "wi fi node js ab 1234 x wifi nodejs ab1234x");
        assert_eq!(split(Words2, "iPhone 15, 3.14 27"), "iphone 15 3 14 27 iphone15");
        assert_eq!(split(Words2, "128 GB, 2 people, 12345 ml"), "128 gb 2 people 12345 ml 128gb");
        assert_eq!(split(Words2, "C++17 C#, C Notepad++ bug#1 a++b"), "c++ 17 c# c notepad++ bug 1 a b notepad 1a");
    }

    #[test]
    fn scripts_without_spaces_give_pairs() {
        for analyzer in [Words1, Words2] {
            assert_eq!(split(analyzer, "东京都tower 東"), "东京 京都 都 tower 東");
            assert_eq!(split(analyzer, "ｶﾞｰﾄﾞ 한국어"), "ガー ード ド 한국 국어 어");
            let text = "a 한국어";
            let spans = analyzer.split(text).words.into_iter().map(|word| &text[word.span]);
            assert_eq!(Vec::from_iter(spans), ["a", "한국", "국어", "어"]);
        }
    }

    #[test]
    fn a_length_class_is_a_step_of_the_root_of_two() {
        let class = |words: usize| Words2.counts([&*"a-".repeat(words)]).length_class;
        assert_eq!([0, 1, 2, 3, 4, 5, 6, 8, 100].map(class), [0, 0, 2, 3, 4, 4, 5, 6, 13]);
    }

    fn hash(texts: impl Iterator<Item = String>) -> u64 {
        let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
        texts.fold(0xCBF2_9CE4_8422_2325, |hash, text| text.bytes().fold(hash, add))
    }

    /// If this fails after an upgrade of Rust or of a crate, stored entries no longer match their records.
    #[test]
    fn the_words_and_trigrams_of_all_characters_are_on_record() {
        let of_page = |page: &[char]| {
            let folded = String::from_iter(page.iter().map(|each| crate::search::trigram::stored(*each)));
            split(Words1, &String::from_iter(page)) + &folded
        };
        assert_eq!(hash(Vec::from_iter('\0'..=char::MAX).chunks(256).map(of_page)), 0xD7E1_17AE_31A7_8C81);
    }

    /// The same for the second analyzer. The other planes have only ideographs and private characters.
    #[test]
    fn the_spellings_of_all_characters_are_on_record() {
        let all =
            Vec::from_iter(('\0'..='\u{1FFFF}').chain('\u{2F800}'..='\u{2FA1F}').chain('\u{E0000}'..='\u{E0FFF}'));
        let of_word = |characters: &[char]| split(Words2, &format!("x{}", String::from_iter(characters)));
        assert_eq!(hash(all.chunks(16).map(of_word)), 0x87F4_E8F5_1666_C20E);
    }

    proptest! {
        #[test]
        fn portions_count_the_words_and_aliases_of_whole_texts(
            texts in prop::collection::vec("([-.' ]?(a|1|é|ß|c\\+\\+|f#|½|℀|東|하|\u{301}|x{30})){0,14}", 1..3),
            portion_words in 2_usize..6,
        ) {
            for analyzer in [Words1, Words2] {
                let whole = Vec::from_iter(texts.iter().map(|text| analyzer.split(text)));
                let mut expected = BTreeMap::<Spelling, u32>::new();
                for spelling in whole.iter().flat_map(Text::spellings) {
                    *expected.entry(spelling.clone()).or_default() += 1;
                }
                let length: usize = whole.iter().map(|text| text.words.len()).sum();

                let counts = analyzer.counts_in_portions(texts.iter().map(String::as_str), portion_words);
                prop_assert_eq!(counts.words, expected);
                prop_assert_eq!(u32::from(counts.length_class), length.pow(2).checked_ilog2().unwrap_or(0));
            }
        }

        #[test]
        fn spans_ascend_and_lie_on_characters(text in "[-a 1#+ßé\u{301}\u{AD}™℀½㎏한하ガｶﾞกั่东]{0,12}") {
            for Text { words, .. } in [Words1.split(&text), Words2.split(&text)] {
                prop_assert!(words.iter().all(|word| text.get(word.span.clone()).is_some_and(|it| !it.is_empty())));
                prop_assert!(words.iter().all(|word| !word.spelling.folded.is_empty()));
                prop_assert!(words.is_sorted_by_key(|word| word.span.start) && words.is_sorted_by_key(|word| word.span.end));
            }
        }
    }
}
