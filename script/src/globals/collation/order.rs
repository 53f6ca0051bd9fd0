//! The alphabetical orders in `orders.txt`. A process parses each when it is first needed.
//!
//! | line | |
//! |---|---|
//! | `order NAME BASE` | begins an order. A character that it lacks is looked up in `BASE` |
//! | `BEFORE\|TEXT WEIGHTS…` | a text, which may have to follow `BEFORE`. Both are code points, joined by `+` |
//! | `run PRIMARY WORD…`, `and WORD…` | letters with consecutive primaries: code points, ranges, or ideographs as they are |
//! | `scripts RANK…` | where each moved range of primaries begins, in their new order |
//! | `backwards` | accents count from the end |
//! | `bounds RANK RANK RANK`, `zeros…` | the end of punctuation, the place of numbers, that of unlisted characters; the digits 0 |
//!
//! Numbers are hexadecimal. Weights are `PRIMARY.SECONDARY.TERTIARY`, without those of a plain small letter. A primary is a
//! `RANK` of the common order, or `RANK+OFFSET` for a language's own letter after it.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{LazyLock, OnceLock};

/// An offset may be a code point.
const OFFSET_BITS: u32 = 24;
const RANK: u64 = 1 << OFFSET_BITS;
/// Above all bits of a primary.
const SCRIPT_SHIFT: u32 = 56;
/// The secondary and the tertiary weight of a small letter without an accent.
const PLAIN: u16 = 0x500;

/// The lines of each order, and the order once it is parsed.
static ORDERS: LazyLock<BTreeMap<&str, (&str, OnceLock<Order>)>> = LazyLock::new(|| {
    let sections = include_str!("orders.txt").split("\norder ").skip(1);
    sections.filter_map(|lines| Some((lines.split_whitespace().next()?, (lines, OnceLock::new())))).collect()
});

/// A weight of 0 does not count at its level.
#[derive(Clone, Copy)]
pub(super) struct Weights {
    pub(super) primary: u64,
    pub(super) secondary: u16,
    pub(super) tertiary: u16,
}

/// What a character sorts as between these neighbours.
pub(super) struct Entry {
    pub(super) before: String,
    pub(super) rest: String,
    pub(super) weights: Vec<Weights>,
}

pub(super) enum Listing {
    Letter(Weights),
    /// Sorted by their neighbours, so the first is the character alone.
    Entries(&'static [Entry]),
}

#[derive(Default)]
pub(super) struct Order {
    base: Option<&'static str>,
    /// Sorted.
    runs: Vec<Run>,
    entries: BTreeMap<char, Vec<Entry>>,
    /// The first primary of each moved range, with its new position.
    scripts: BTreeMap<u64, u64>,
    pub(super) is_backwards: bool,
    /// The weights of the ASCII characters that no ASCII neighbour changes.
    plain: OnceLock<Vec<Option<Vec<Weights>>>>,
    common: Common,
}

/// What no language changes.
#[derive(Default)]
pub(super) struct Common {
    /// With spaces.
    pub(super) punctuation: Range<u64>,
    pub(super) numbers: u64,
    unlisted: u64,
    /// Sorted.
    zeros: Vec<u32>,
}

/// Consecutive characters with consecutive primaries.
struct Run {
    codes: Range<u32>,
    primary: u64,
}

pub(super) fn common() -> &'static Common {
    static COMMON: LazyLock<&Common> = LazyLock::new(|| &Order::named("root").expect("the table has it").common);
    *COMMON
}

impl Common {
    /// The value of a decimal digit of any script.
    pub(super) fn digit(&self, character: char) -> Option<u32> {
        let code = u32::from(character);
        let zero = self.zeros[..self.zeros.partition_point(|zero| *zero <= code)].last()?;
        Some(code - zero).filter(|value| *value < 10)
    }
}

impl Weights {
    pub(super) fn letter(primary: u64) -> Weights {
        Weights { primary, secondary: PLAIN, tertiary: PLAIN }
    }

    fn parse(word: &str) -> Weights {
        let mut levels = word.split('.');
        let primary = primary(levels.next().unwrap_or_default());
        let mut level = || levels.next().filter(|level| !level.is_empty()).map_or(PLAIN, |level| number(level) as u16);
        Weights { primary, secondary: level(), tertiary: level() }
    }
}

impl Order {
    pub(super) fn named(name: &str) -> Option<&'static Order> {
        let (lines, order) = ORDERS.get(name)?;
        Some(order.get_or_init(|| Order::parse(lines)))
    }

    pub(super) fn listing(&'static self, character: char) -> Listing {
        if let Some(entries) = self.entries.get(&character) {
            return Listing::Entries(entries);
        }
        let code = u32::from(character);
        let run = self.runs.get(self.runs.partition_point(|run| run.codes.end <= code));
        if let Some(run) = run.filter(|run| run.codes.contains(&code)) {
            return Listing::Letter(Weights::letter(advance(run.primary, code - run.codes.start)));
        }
        match self.base.and_then(Order::named) {
            Some(base) => base.listing(character),
            None => Listing::Letter(Weights::letter(common().unlisted + u64::from(code))),
        }
    }

    /// Where a primary sorts, given that a language may put its own script first.
    pub(super) fn place(&self, primary: u64) -> u64 {
        let position = self.scripts.range(..=primary).next_back().map_or(0, |(_, position)| *position);
        (position << SCRIPT_SHIFT) | primary
    }

    /// Whether the shortcut of [`Order::plain_weights`] serves a text.
    pub(super) fn is_plain(&'static self, text: &str) -> bool {
        let plain = self.plain();
        text.bytes().all(|code| plain.get(usize::from(code)).is_some_and(Option::is_some))
    }

    pub(super) fn plain_weights(&'static self, text: &str) -> impl Iterator<Item = Weights> {
        let plain = self.plain();
        text.bytes().filter_map(move |code| plain[usize::from(code)].as_ref()).flatten().copied()
    }

    fn plain(&'static self) -> &'static [Option<Vec<Weights>>] {
        let weights = |character| match self.listing(character) {
            Listing::Letter(weights) => Some(vec![weights]),
            Listing::Entries(entries) => {
                let has_neighbour = entries[1..].iter().any(|entry| entry.before.is_ascii() && entry.rest.is_ascii());
                (!has_neighbour).then(|| entries[0].weights.clone())
            }
        };
        self.plain.get_or_init(|| ('\0'..='\x7f').map(weights).collect())
    }

    fn parse(text: &'static str) -> Order {
        let mut lines = text.lines();
        let mut order = Order { base: lines.next().and_then(|head| head.split(' ').nth(1)), ..Order::default() };
        let mut next_primary = 0;
        for line in lines {
            match Vec::from_iter(line.split(' ')).as_slice() {
                ["run", first, words @ ..] => next_primary = order.add_runs(primary(first), words),
                ["and", words @ ..] => next_primary = order.add_runs(next_primary, words),
                ["scripts", ranks @ ..] => order.scripts.extend(ranks.iter().copied().map(primary).zip(0..)),
                ["backwards"] => order.is_backwards = true,
                ["zeros", codes @ ..] => order.common.zeros.extend(codes.iter().copied().map(number)),
                ["bounds", punctuation_end, numbers, unlisted] => {
                    // The first rank is that of U+FFFE, which separates fields.
                    order.common.punctuation = 2 * RANK..primary(punctuation_end);
                    order.common.numbers = primary(numbers);
                    order.common.unlisted = primary(unlisted);
                }
                [text, weights @ ..] => order.add_entry(text, weights),
                [] => unreachable!("a split has a part"),
            }
        }
        order.runs.sort_unstable_by_key(|run| run.codes.start);
        order
    }

    /// Returns the primary that follows the last.
    fn add_runs(&mut self, mut primary: u64, words: &[&str]) -> u64 {
        let mut add = |first: u32, last: u32| {
            self.runs.push(Run { codes: first..last + 1, primary });
            primary = advance(primary, last + 1 - first);
        };
        for &word in words {
            if word.is_ascii() {
                let (first, last) = word.split_once('-').unwrap_or((word, word));
                add(number(first), number(last));
            } else {
                word.chars().for_each(|ideograph| add(ideograph.into(), ideograph.into()));
            }
        }
        primary
    }

    fn add_entry(&mut self, text: &str, weights: &[&str]) {
        let (before, text) = text.split_once('|').unwrap_or(("", text));
        let mut text = characters(text);
        let entries = self.entries.entry(text.next().expect("an entry has a text")).or_default();
        let weights = weights.iter().copied().map(Weights::parse).collect();
        entries.push(Entry { before: characters(before).collect(), rest: text.collect(), weights });
    }
}

/// The primary so many letters later: by ranks in the common order, and by offsets among a language's own letters.
fn advance(primary: u64, letters: u32) -> u64 {
    primary + u64::from(letters) * if primary.is_multiple_of(RANK) { RANK } else { 1 }
}

fn primary(word: &str) -> u64 {
    let (rank, offset) = word.split_once('+').unwrap_or((word, "0"));
    u64::from(number(rank)) * RANK + u64::from(number(offset))
}

fn characters(codes: &str) -> impl Iterator<Item = char> {
    codes.split_terminator('+').map(|code| char::from_u32(number(code)).expect("the table has code points"))
}

fn number(word: &str) -> u32 {
    u32::from_str_radix(word, 16).expect("the table has hexadecimal numbers")
}
