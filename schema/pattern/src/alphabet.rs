//! An alphabet with one letter for each set of characters that a pattern cannot tell apart.
//!
//! Invariant: a letter has the length in UTF-8 of the characters that it stands for, so matches keep their offsets.
//! ASCII stands for itself.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, Hir, HirKind};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The most classes of a pattern, and the most letters. It bounds the work here, and larger alphabets gain little.
const SIZE_MAX: usize = 256;
/// The characters of two, three and four bytes.
const LENGTHS: [(char, char); 3] = [('\u{80}', '\u{7ff}'), ('\u{800}', '\u{ffff}'), ('\u{10000}', char::MAX)];

/// Ascending ranges of characters, with both their ends.
type Set = Vec<(char, char)>;

#[derive(Debug)]
pub(crate) struct Alphabet {
    /// Ascending from U+0080: the first character of each run, and the letter for the run.
    runs: Vec<(char, char)>,
    /// The letters, with ASCII.
    letters: ClassUnicode,
}

impl Alphabet {
    /// The alphabet of a pattern, unless it is too large.
    pub(crate) fn of(pattern: &Hir) -> Option<Alphabet> {
        let mut sets: BTreeSet<Set> = LENGTHS.iter().map(|range| vec![*range]).collect();
        collect_sets(pattern, &mut sets);
        if pattern.properties().look_set().contains_word_unicode() {
            collect_sets(&regex_syntax::parse(r"\w").expect("it is a pattern"), &mut sets);
        }
        if sets.len() > SIZE_MAX {
            return None;
        }
        let after = |last: char| (last..=char::MAX).nth(1);
        let starts = sets.iter().flatten().flat_map(|(first, last)| [Some(*first), after(*last)]).flatten();
        let (mut by_sets, mut runs) = (BTreeMap::new(), Vec::new());
        for start in starts.filter(|start| !start.is_ascii()).collect::<BTreeSet<char>>() {
            let has = |set: &Set| {
                set.get(set.partition_point(|(_, last)| *last < start)).is_some_and(|(first, _)| *first <= start)
            };
            runs.push((start, *by_sets.entry(Vec::from_iter(sets.iter().map(has))).or_insert(start)));
        }
        let letters = by_sets.values().map(|letter| ClassUnicodeRange::new(*letter, *letter));
        let letters = ClassUnicode::new(letters.chain([ClassUnicodeRange::new('\0', '\x7f')]));
        (by_sets.len() <= SIZE_MAX).then_some(Alphabet { runs, letters })
    }

    /// A text in letters.
    pub(crate) fn translate<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let letter = |character: char| {
            let run = self.runs.partition_point(|(start, _)| *start <= character).checked_sub(1);
            run.map_or(character, |run| self.runs[run].1)
        };
        if text.is_ascii() { Cow::Borrowed(text) } else { Cow::Owned(text.chars().map(letter).collect()) }
    }

    /// The pattern with only letters in its classes. A literal is a letter already.
    pub(crate) fn print(&self, pattern: &Hir) -> String {
        let all = |parts: &[Hir]| Vec::from_iter(parts.iter().map(|part| self.print(part)));
        match pattern.kind() {
            HirKind::Class(Class::Unicode(class)) => {
                let mut class = class.clone();
                class.intersect(&self.letters);
                Hir::class(Class::Unicode(class)).to_string()
            }
            HirKind::Repetition(repetition) => {
                let most = repetition.max.map(|most| most.to_string()).unwrap_or_default();
                let lazy = if repetition.greedy { "" } else { "?" };
                format!("(?:{}){{{},{most}}}{lazy}", self.print(&repetition.sub), repetition.min)
            }
            HirKind::Capture(capture) => format!("({})", self.print(&capture.sub)),
            HirKind::Concat(parts) => all(parts).concat(),
            HirKind::Alternation(parts) => format!("(?:{})", all(parts).join("|")),
            HirKind::Empty | HirKind::Literal(_) | HirKind::Look(_) | HirKind::Class(Class::Bytes(_)) => {
                pattern.to_string()
            }
        }
    }
}

/// Collects the classes and the single characters of a pattern that go beyond ASCII.
fn collect_sets(pattern: &Hir, sets: &mut BTreeSet<Set>) {
    match pattern.kind() {
        HirKind::Class(Class::Unicode(class)) if !class.is_ascii() => {
            sets.insert(class.ranges().iter().map(|range| (range.start(), range.end())).collect());
        }
        HirKind::Literal(literal) => {
            let text = String::from_utf8_lossy(&literal.0);
            sets.extend(text.chars().filter(|character| !character.is_ascii()).map(|one| vec![(one, one)]));
        }
        kind => kind.subs().iter().for_each(|part| collect_sets(part, sets)),
    }
}
