//! The words that a misspelt word may stand for. They need no dictionary: the index is asked for each.

use super::forms::WordRange;
use super::query::Term;

/// A shorter word has too many neighbours that mean something else. One for each number of edits.
const LETTERS_MIN: [usize; 2] = [4, 8];

/// Words two edits away are too many to list. They are looked for among those that begin with as many right letters.
const RIGHT_LETTERS: usize = 3;

/// Latin, Cyrillic, Greek, Arabic and Hebrew, as far as the normal form of words has their letters.
const ALPHABETS: [&str; 5] = [
    "abcdefghijklmnopqrstuvwxyz",
    "абвгдежзиклмнопрстуфхцчшщъыьэюя",
    "αβγδεζηθικλμνξοπρστυφχψω",
    "ءآأؤإئابةتثجحخدذرزسشصضطظعغفقكلمنهوىي",
    "אבגדהוזחטיךכלםמןנסעףפץצקרשת",
];

/// The words within some edits or swaps of a term. For a prefix, all that begin with one of them.
#[derive(Clone, Debug)]
pub(super) struct Variants {
    /// Those at one edit, disjoint.
    near: Vec<WordRange>,
    /// For two edits: where to look, and the letters of the term.
    far: Option<(WordRange, Vec<char>)>,
    is_prefix: bool,
}

impl Variants {
    /// Whether a term may be so many edits from a word. One that is short or has a digit may not.
    pub(super) fn exist(term: &Term, edits: u8) -> bool {
        let word = &term.word.folded;
        (1..=2).contains(&edits)
            && word.chars().count() >= LETTERS_MIN[usize::from(edits) - 1]
            && !(term.is_literal || term.is_stop_word || word.chars().any(char::is_numeric))
    }

    /// `None` unless they [exist](Variants::exist).
    pub(super) fn of(term: &Term, edits: u8) -> Option<Variants> {
        let word = &term.word.folded;
        let is_prefix = term.is_prefix;
        Variants::exist(term, edits).then(|| {
            let near = neighbours(word).into_iter().map(|word| WordRange { word, is_prefix });
            let start = WordRange::prefix(String::from_iter(word.chars().take(RIGHT_LETTERS)));
            let far = (edits == 2).then(|| (start, word.chars().collect()));
            Variants { near: WordRange::disjoint(near.collect()), far, is_prefix }
        })
    }

    pub(super) fn edits(&self) -> u8 {
        1 + u8::from(self.far.is_some())
    }

    /// Where they are. These may overlap.
    pub(super) fn ranges(&self) -> impl Iterator<Item = WordRange> {
        self.near.iter().chain(self.far.iter().map(|(range, _)| range)).cloned()
    }

    pub(super) fn has(&self, word: &str) -> bool {
        let is_far = |(range, letters): &(WordRange, Vec<char>)| {
            range.has(word) && self.is_within(letters, &Vec::from_iter(word.chars()), 2)
        };
        WordRange::any_has(&self.near, word) || self.far.as_ref().is_some_and(is_far)
    }

    /// An estimate of their memory.
    pub(super) fn bytes(&self) -> usize {
        self.near.iter().map(|range| size_of_val(range) + range.word.len()).sum()
    }

    fn is_within(&self, typed: &[char], word: &[char], edits: u8) -> bool {
        let same = typed.iter().zip(word).take_while(|(one, other)| one == other).count();
        let (typed, word) = (&typed[same..], &word[same..]);
        if typed.is_empty() && (self.is_prefix || word.is_empty()) {
            return true;
        }
        let is_swap = matches!((typed, word), ([one, next, ..], [first, second, ..]) if one == second && next == first);
        let skips = [(1, 0), (0, 1), (1, 1)].into_iter().chain(is_swap.then_some((2, 2)));
        let mut rests = skips.filter_map(|(own, other)| typed.get(own..).zip(word.get(other..)));
        edits > 0 && rests.any(|(typed, word)| self.is_within(typed, word, edits - 1))
    }
}

/// The words at one edit or swap. Letters are added and replaced from the alphabet of its first letter, or else from
/// its own.
fn neighbours(word: &str) -> Vec<String> {
    let letters = Vec::from_iter(word.chars());
    let alphabet = ALPHABETS.into_iter().find(|alphabet| alphabet.contains(letters[0])).unwrap_or(word);
    let mut variants = Vec::new();
    for at in 0..=letters.len() {
        let mut splice = |removed: usize, added: &[char]| {
            let rest = letters.get(at + removed..);
            variants.extend(rest.map(|rest| String::from_iter(letters[..at].iter().chain(added).chain(rest))));
        };
        splice(1, &[]);
        for letter in alphabet.chars() {
            splice(0, &[letter]);
            splice(1, &[letter]);
        }
        if let [one, next, ..] = letters[at..] {
            splice(2, &[next, one]);
        }
    }
    variants.retain(|variant| variant != word);
    variants
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Spelling;

    fn variants(word: &str, is_prefix: bool, edits: u8) -> Option<Variants> {
        let term = Term::new(&Spelling { folded: word.to_owned(), written: None }, false);
        Variants::of(&Term { is_prefix, ..term }, edits)
    }

    #[test]
    fn variants_are_one_edit_or_swap_away() {
        let has = |word: &str, variant: &str| variants(word, false, 1).unwrap().has(variant);
        assert!(["wve", "waves", "awave", "cave", "wvae", "waev"].into_iter().all(|variant| has("wave", variant)));
        assert!(!has("wave", "wave") && !has("wave", "cafe") && has("волна", "волны"));
        assert!(variants("cat", false, 1).is_none() && variants("x2000", false, 1).is_none());
    }

    #[test]
    fn a_prefix_may_have_a_typo_and_a_long_word_two() {
        let has = |word, is_prefix, edits, other| variants(word, is_prefix, edits).unwrap().has(other);
        assert!(has("tpyesc", true, 1, "typescript") && !has("tpyesc", false, 1, "typescript"));
        assert!(has("acomodation", false, 1, "accomodation") && has("neccesary", false, 2, "necessary"));
        assert!(!has("neccesary", false, 1, "necessary") && !has("neccesery", false, 2, "necessary"));
        assert!(has("neccesar", true, 2, "necessarily") && variants("necesry", false, 2).is_none());
    }
}
