//! The weights of a text in one order, where several characters may count as one letter.
//!
//! Invariant: it looks a bounded number of characters ahead and back.

use super::order::{Entry, Listing, Order, Weights, common};
use std::collections::VecDeque;
use std::str::Chars;
use unicode_normalization::char::canonical_combining_class;
use unicode_normalization::{Decompositions, UnicodeNormalization};

/// No entry asks for more characters before its own.
const BEFORE_MAX: usize = 2;
/// Of the marks after a letter, so many may join it. Unicode calls a text with more unsafe for streams.
const MARKS_MAX: usize = 30;
/// A longer run of digits counts as several numbers, as in ICU.
const NUMBER_DIGITS_MAX: usize = 254;

pub(super) struct Reader<'t> {
    order: &'static Order,
    is_numeric: bool,
    characters: Decompositions<Chars<'t>>,
    ahead: VecDeque<char>,
    /// The last characters that were taken.
    behind: [char; BEFORE_MAX],
    pending: VecDeque<Weights>,
}

impl<'t> Reader<'t> {
    pub(super) fn new(order: &'static Order, text: &'t str) -> Reader<'t> {
        let characters = text.nfd();
        let behind = ['\0'; BEFORE_MAX];
        Reader { order, is_numeric: false, characters, ahead: VecDeque::new(), behind, pending: VecDeque::new() }
    }

    /// Lets runs of digits sort by their values.
    pub(super) fn with_numbers(self) -> Reader<'t> {
        Reader { is_numeric: true, ..self }
    }

    fn peek(&mut self, at: usize) -> Option<char> {
        while self.ahead.len() <= at {
            self.ahead.push_back(self.characters.next()?);
        }
        Some(self.ahead[at])
    }

    /// Takes a character that it has peeked at.
    fn consume(&mut self, at: usize) {
        self.behind = [self.behind[1], self.ahead.remove(at).expect("it has peeked")];
    }

    /// A number sorts before all digits, by its length and then by its own digits.
    fn read_number(&mut self) {
        let weights = |offset: u64| Weights::letter(common().numbers + offset);
        while self.pending.len() < NUMBER_DIGITS_MAX
            && let Some(digit) = self.peek(0).and_then(|character| common().digit(character))
        {
            self.consume(0);
            if digit > 0 || !self.pending.is_empty() {
                self.pending.push_back(weights(digit.into()));
            }
        }
        self.pending.push_front(weights(self.pending.len() as u64));
    }

    /// Takes the longest text that has an entry.
    fn read_entry(&mut self, entries: &'static [Entry]) -> &'static Entry {
        if let [only] = entries {
            self.consume(0);
            return only;
        }
        let after = |start: usize| exact(entries, &String::from_iter(&self.behind[start..]), "");
        let mut found = (0..BEFORE_MAX).find_map(after).unwrap_or(&entries[0]);
        let mut rest = String::new();
        let mut at = 1;
        while let Some(next) = self.peek(at) {
            rest.push(next);
            let Some(longer) = first_beginning(entries, &found.before, &rest) else { break };
            if longer.rest == rest {
                found = longer;
            }
            at += 1;
        }
        (0..=found.rest.chars().count()).for_each(|_| self.consume(0));
        self.join_marks(entries, found)
    }

    /// A mark joins its letter also across marks of other classes.
    fn join_marks(&mut self, entries: &'static [Entry], mut found: &'static Entry) -> &'static Entry {
        let mut skipped_class = 0;
        let mut at = 0;
        while at < MARKS_MAX
            && let Some(mark) = self.peek(at)
            && let class @ 1.. = canonical_combining_class(mark)
        {
            let joined = exact(entries, &found.before, &format!("{}{mark}", found.rest));
            if let Some(joined) = joined.filter(|_| class > skipped_class) {
                found = joined;
                self.consume(at);
            } else {
                skipped_class = class;
                at += 1;
            }
        }
        found
    }
}

impl Iterator for Reader<'_> {
    type Item = Weights;

    fn next(&mut self) -> Option<Weights> {
        while self.pending.is_empty() {
            let first = self.peek(0)?;
            if self.is_numeric && common().digit(first).is_some() {
                self.read_number();
                continue;
            }
            match self.order.listing(first) {
                Listing::Letter(weights) => {
                    self.consume(0);
                    return Some(weights);
                }
                Listing::Entries(entries) => {
                    let entry = self.read_entry(entries);
                    self.pending.extend(&entry.weights);
                }
            }
        }
        self.pending.pop_front()
    }
}

fn exact(entries: &'static [Entry], before: &str, rest: &str) -> Option<&'static Entry> {
    first_beginning(entries, before, rest).filter(|entry| entry.rest == rest)
}

fn first_beginning(entries: &'static [Entry], before: &str, rest: &str) -> Option<&'static Entry> {
    let at = entries.partition_point(|entry| (entry.before.as_str(), entry.rest.as_str()) < (before, rest));
    entries.get(at).filter(|entry| entry.before == before && entry.rest.starts_with(rest))
}
