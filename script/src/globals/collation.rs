//! Compares texts by the Unicode Collation Algorithm: first their letters, then their accents, then their case.
//!
//! The lines of `collation.txt` have code points in hexadecimal, with `+` between those of a sequence:
//! `letters` and `marks` list them in order; `variant ITEM RANK LIKE` sorts as `LIKE`, and after it by `RANK`;
//! `tailored ITEM LANGUAGE LETTER DISTANCE ACCENT` is a language's own letter. All others follow, by code point.

use std::cmp::Ordering;
use std::collections::{BTreeMap, VecDeque};
use std::sync::LazyLock;
use unicode_normalization::UnicodeNormalization;

/// The room after each letter for those of a language.
const LETTER_STEP: u32 = 16;
const UNLISTED_LETTERS: u32 = 1 << 24;
/// The accent of a letter. A language's own accents follow it, and then the marks.
const NO_ACCENT: u16 = 1;
const FIRST_MARK: u16 = 16;
const CAPITAL_RANK: u8 = 64;
/// A longer run of digits counts as several numbers, as in ICU.
const NUMBER_DIGITS_MAX: usize = 254;

/// The bits of the options, as collator.js sets them.
const BY_ACCENT: u8 = 1;
const BY_CASE: u8 = 2;
const BY_VARIANT: u8 = 4;
const NUMERIC: u8 = 8;
const CAPITALS_FIRST: u8 = 16;
const WITHOUT_PUNCTUATION: u8 = 32;

static TABLE: LazyLock<Table> = LazyLock::new(|| Table::parse(include_str!("collation.txt")));
/// A shortcut, which no language changes. Most control characters have no weights.
static ASCII: LazyLock<[Option<Weights>; 128]> = LazyLock::new(|| {
    std::array::from_fn(|code| {
        let mut weights = VecDeque::new();
        Collator::new("", 0).push((char::from(code as u8), None), &mut weights);
        weights.pop_front()
    })
});

/// An order of texts.
pub(super) struct Collator {
    tailored: Option<&'static BTreeMap<Item, Weights>>,
    options: u8,
}

/// A character, or two that count as one.
type Item = (char, Option<char>);

/// A mark has no letter, which is 0.
#[derive(Clone, Copy, Default)]
struct Weights {
    letter: u32,
    accent: u16,
    rank: u8,
    is_capital: bool,
}

#[derive(Default)]
struct Table {
    /// The first of consecutive characters, with their number and its weights.
    runs: BTreeMap<char, (u32, Weights)>,
    pairs: BTreeMap<Item, Weights>,
    variants: BTreeMap<Item, (u8, String)>,
    tailored: BTreeMap<&'static str, BTreeMap<Item, Weights>>,
}

impl Collator {
    pub(super) fn new(language: &str, options: u8) -> Collator {
        Collator { tailored: TABLE.tailored.get(language), options }
    }

    pub(super) fn compare(&self, one: &str, other: &str) -> Ordering {
        if self.has(NUMERIC | WITHOUT_PUNCTUATION) || !one.is_ascii() || !other.is_ascii() {
            return self.compare_levels(|| (self.weights(one), self.weights(other)));
        }
        self.compare_levels(|| (ascii_weights(one), ascii_weights(other)))
    }

    fn compare_levels<W: Iterator<Item = Weights>>(&self, weights: impl Fn() -> (W, W)) -> Ordering {
        let by = |key: &dyn Fn(Weights) -> Option<u32>| {
            let (one, other) = weights();
            one.filter_map(key).cmp(other.filter_map(key))
        };
        let by_option =
            |option: u8, key: &dyn Fn(Weights) -> Option<u32>| if self.has(option) { by(key) } else { Ordering::Equal };
        let case = |each: Weights| u32::from(each.is_capital != self.has(CAPITALS_FIRST));
        let first_case = |each: Weights| if self.has(CAPITALS_FIRST) { case(each) << u8::BITS } else { 0 };
        by(&|each| (each.letter > 0).then_some(each.letter))
            .then_with(|| by_option(BY_ACCENT, &|each| Some(each.accent.into())))
            .then_with(|| by_option(BY_CASE, &|each| (each.letter > 0).then(|| case(each))))
            .then_with(|| by_option(BY_VARIANT, &|each| Some(first_case(each) + u32::from(each.rank))))
    }

    fn has(&self, option: u8) -> bool {
        self.options & option != 0
    }

    fn weights(&self, text: &str) -> impl Iterator<Item = Weights> {
        let mut characters = text.nfd().peekable();
        let mut pending = VecDeque::new();
        let all = std::iter::from_fn(move || {
            while pending.is_empty() {
                let first = characters.next()?;
                if self.has(NUMERIC) && first.is_ascii_digit() {
                    let rest = std::iter::from_fn(|| characters.next_if(char::is_ascii_digit));
                    push_number(std::iter::once(first).chain(rest), &mut pending);
                } else if first.is_ascii() && characters.peek().is_none_or(char::is_ascii) {
                    if let Some(weights) = ASCII[first as usize] {
                        return Some(weights);
                    }
                } else {
                    let second = characters.next_if(|second| self.is_pair(first, *second));
                    self.push((first, second), &mut pending);
                }
            }
            pending.pop_front()
        });
        // Spaces and punctuation come before all symbols, of which this is the first. Their marks go with them.
        let kept_min = if self.has(WITHOUT_PUNCTUATION) { TABLE.weights_of('`').letter } else { 0 };
        let mut is_kept = true;
        all.filter(move |each| {
            if each.letter > 0 {
                is_kept = each.letter >= kept_min;
            }
            is_kept
        })
    }

    fn is_pair(&self, first: char, second: char) -> bool {
        let item = (first, Some(second));
        self.own_letter(item).is_some() || TABLE.pairs.contains_key(&item) || TABLE.variants.contains_key(&item)
    }

    fn own_letter(&self, (first, second): Item) -> Option<Weights> {
        let weights = *self.tailored?.get(&(first.to_lowercase().next()?, second))?;
        Some(Weights { rank: if first.is_uppercase() { CAPITAL_RANK } else { 0 }, ..weights })
    }

    fn push(&self, item: Item, pending: &mut VecDeque<Weights>) {
        match self.own_letter(item) {
            Some(weights) => pending.push_back(weights),
            None => TABLE.push(item, pending),
        }
        for each in pending.iter_mut().filter(|each| each.letter > 0) {
            each.is_capital = item.0.is_uppercase();
        }
    }
}

fn ascii_weights(text: &str) -> impl Iterator<Item = Weights> {
    text.bytes().filter_map(|code| ASCII[usize::from(code)])
}

/// A number sorts where the digits do, by its length and then by its digits.
fn push_number(digits: impl Iterator<Item = char>, pending: &mut VecDeque<Weights>) {
    let zero = TABLE.weights_of('0');
    let significant = digits.skip_while(|digit| *digit == '0').take(NUMBER_DIGITS_MAX);
    pending.extend(significant.map(|digit| TABLE.weights_of(digit)));
    pending.push_front(Weights { letter: zero.letter + pending.len() as u32, ..zero });
    pending.push_front(zero);
}

impl Table {
    fn parse(text: &'static str) -> Table {
        let mut table = Table::default();
        let mut letter = Weights { letter: LETTER_STEP, accent: NO_ACCENT, ..Weights::default() };
        let mut mark = Weights { accent: FIRST_MARK, ..Weights::default() };
        let number = |word: &str| word.parse::<u8>().expect("the table has small numbers");
        for line in text.lines().skip(1) {
            match Vec::from_iter(line.split(' ')).as_slice() {
                ["letters", runs @ ..] => {
                    for run in runs {
                        letter.letter += LETTER_STEP * table.add(run, letter);
                    }
                }
                ["marks", marks @ ..] => {
                    for each in marks {
                        table.add(each, mark);
                        mark.accent += 1;
                    }
                }
                ["variant", name, rank, like @ ..] => {
                    table
                        .variants
                        .insert(item(name), (number(rank), like.iter().copied().flat_map(characters).collect()));
                }
                ["tailored", name, language, after, distance, accent] => {
                    let letter = table.weights_of(item(after).0).letter + u32::from(number(distance));
                    let weights =
                        Weights { letter, accent: NO_ACCENT + u16::from(number(accent)), ..Weights::default() };
                    table.tailored.entry(*language).or_default().insert(item(name), weights);
                }
                _ => unreachable!("the table has four kinds of lines"),
            }
        }
        table
    }

    /// Adds an item or a range, and returns the number of its items.
    fn add(&mut self, run: &str, weights: Weights) -> u32 {
        let (first, last) = run.split_once('-').unwrap_or((run, run));
        let first = item(first);
        let count = u32::from(item(last).0) - u32::from(first.0) + 1;
        if first.1.is_some() {
            self.pairs.insert(first, weights);
        } else {
            self.runs.insert(first.0, (count, weights));
        }
        count
    }

    fn push(&self, item: Item, pending: &mut VecDeque<Weights>) {
        let start = pending.len();
        let Some((rank, like)) = self.variants.get(&item) else {
            return pending.push_back(self.pairs.get(&item).copied().unwrap_or_else(|| self.weights_of(item.0)));
        };
        let mut like = like.chars().peekable();
        while let Some(first) = like.next() {
            let second = like.next_if(|second| self.pairs.contains_key(&(first, Some(*second))));
            self.push((first, second), pending);
        }
        if let Some(first) = pending.get_mut(start) {
            first.rank = *rank;
        }
    }

    fn weights_of(&self, character: char) -> Weights {
        let listed = self.runs.range(..=character).next_back().and_then(|(first, (count, weights))| {
            let distance = u32::from(character) - u32::from(*first);
            (distance < *count).then_some(Weights { letter: weights.letter + distance * LETTER_STEP, ..*weights })
        });
        let letter = UNLISTED_LETTERS + u32::from(character);
        listed.unwrap_or(Weights { letter, accent: NO_ACCENT, ..Weights::default() })
    }
}

fn characters(sequence: &str) -> impl Iterator<Item = char> {
    let character = |code| u32::from_str_radix(code, 16).ok().and_then(char::from_u32);
    sequence.split('+').map(move |code| character(code).expect("the table has code points"))
}

fn item(sequence: &str) -> Item {
    let mut characters = characters(sequence);
    (characters.next().expect("a sequence is not empty"), characters.next())
}
