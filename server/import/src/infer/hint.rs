//! Finds the options that would give a column of text a type.

use crate::read::{DateOrder, ReadOptions, datetime, number};
use vivarium_catalog::catalog::Scalar;

/// Different words that may stand for a missing value; a column with more is text.
const WORDS_MAX: usize = 2;
/// The longest such word.
const WORD_BYTES_MAX: usize = 20;

/// A comment in a proposed schema.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Note {
    /// The field that it stands above; `None` above a type.
    pub field: Option<String>,
    /// The comment, without its `#`.
    pub text: String,
    /// The options that it proposes, without their dashes.
    pub options: Vec<&'static str>,
    /// The words that it proposes for `--null`.
    pub null_words: Vec<String>,
    /// Whether its field is a `String`.
    pub is_text: bool,
}

impl Note {
    pub(super) fn new(text: impl Into<String>) -> Note {
        Note::proposing(text, &[])
    }

    pub(super) fn proposing(text: impl Into<String>, options: &[&'static str]) -> Note {
        Note { text: text.into(), options: options.to_vec(), ..Note::default() }
    }
}

/// How the cells of a column are written.
#[derive(Clone, Debug, Default)]
pub struct Notations {
    /// Numbers and dates, in any notation.
    numbers: u64,
    dates: u64,
    /// Some need `--decimal`, or `--date-order`.
    needs_decimal: bool,
    needs_order: bool,
    /// The other cells.
    words: Vec<String>,
    is_text: bool,
    groups: Groups,
}

/// How the cells of a column group their digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Groups {
    /// None has a separator.
    #[default]
    Unknown,
    /// All that have one have this many of one kind, and at least two: `192.168.100.200`, `1.100.200`, `612.345.678`.
    Fixed(usize),
    /// As amounts do: with a sign, with decimals, or in different numbers.
    Free,
}

impl Groups {
    fn with(self, text: &str) -> Groups {
        let mut separators = text.chars().filter(|letter| !letter.is_ascii_digit());
        let Some(first) = separators.next().filter(|_| text.contains(|letter: char| letter.is_ascii_digit())) else {
            return self;
        };
        let count = separators.try_fold(1, |count, other| (other == first).then_some(count + 1));
        match (self, count) {
            (Groups::Unknown, Some(count @ 2..)) => Groups::Fixed(count),
            (Groups::Fixed(known), Some(count)) if known == count => self,
            _ => Groups::Free,
        }
    }
}

/// Whether a text has the form of a date: `3/4/2024`, `31 Mar 2024`, `March 3, 2024`.
pub fn may_be_date(text: &str) -> bool {
    let is_digit = |letter: char| letter.is_ascii_digit();
    let is_numeric = text.starts_with(is_digit) && text.contains(['/', '.', '-']);
    let may_name_month = text.ends_with(is_digit) && text.contains(char::is_alphabetic) && !text.contains(':');
    is_numeric || (may_name_month && text.contains(' '))
}

impl Notations {
    /// Adds a cell, which these scalars hold as it is written.
    pub fn add(&mut self, text: &str, fitting: &[Scalar], options: &ReadOptions) {
        if self.is_text {
            return;
        }
        self.groups = self.groups.with(text);
        let is_localized = || {
            let has_separator = text.contains([',', '.']) && !text.contains(' ');
            options.decimal.is_none() && has_separator && number::fit(text) != number::Fit::Neither
        };
        let is_date = || {
            let is_date = |order| {
                datetime::date(text, &ReadOptions { date_order: Some(order), ..ReadOptions::default() }, order).is_ok()
            };
            options.date_order.is_none()
                && may_be_date(text)
                && [DateOrder::Dmy, DateOrder::Mdy].into_iter().any(is_date)
        };
        if fitting.iter().any(|scalar| matches!(scalar, Scalar::Float | Scalar::Decimal)) {
            self.numbers += 1;
        } else if fitting.contains(&Scalar::Date) {
            self.dates += 1;
        } else if is_date() {
            (self.dates, self.needs_order) = (self.dates + 1, true);
        } else if is_localized() && text.trim_start_matches('-').starts_with(|first: char| first.is_ascii_digit()) {
            (self.numbers, self.needs_decimal) = (self.numbers + 1, true);
        } else if !self.words.iter().any(|word| word == text) {
            let is_word = text.len() <= WORD_BYTES_MAX && !text.contains(|letter: char| letter.is_ascii_digit());
            self.is_text = !is_word || self.words.len() == WORDS_MAX;
            self.words.extend((!self.is_text).then(|| text.to_owned()));
        }
    }

    /// Adds a cell that is a number with a currency, which only `--decimal` makes a number.
    pub fn add_amount(&mut self) {
        (self.numbers, self.needs_decimal, self.groups) = (self.numbers + 1, true, Groups::Free);
    }

    /// Whether the cells look like numbers, but are as likely addresses, versions or phone numbers.
    pub fn are_codes(&self) -> bool {
        let is_fixed = matches!(self.groups, Groups::Fixed(_));
        is_fixed && !self.is_text && self.numbers > 0 && self.dates == 0
    }

    /// A comment that names the options, if there are any.
    pub fn hint(&self) -> Option<Note> {
        if self.are_codes() {
            return Some(Note::new("Codes, or whole numbers with separators of thousands. For numbers write BigInt."));
        }
        let (what, count) = match (self.numbers, self.dates) {
            (count @ 1.., 0) => ("Numbers", count),
            (0, count @ 1..) => ("Dates", count),
            _ => return None,
        };
        let notation = [(self.needs_decimal, "decimal"), (self.needs_order, "date-order")];
        let mut options =
            Vec::from_iter(notation.into_iter().filter(|(is_needed, _)| *is_needed).map(|(_, name)| name));
        let nulls = self.words.iter().map(|word| format!("--null {}", serde_json::json!(word)));
        let arguments = Vec::from_iter(options.iter().map(|name| format!("--{name}")).chain(nulls));
        options.extend((!self.words.is_empty()).then_some("null"));

        let how = if self.words.is_empty() { " in another notation" } else { ", and words that may mean none" };
        let has_hint = !self.is_text && !options.is_empty() && count > self.words.len() as u64;
        has_hint.then(|| Note {
            text: format!("{what}{how}. With {} they have a type.", arguments.join(" and ")),
            options,
            null_words: self.words.clone(),
            ..Note::default()
        })
    }
}
