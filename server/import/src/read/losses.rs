//! What the values of one column lose in their field, counted for the summary.

use super::cell::{CellType, elements};
use super::findings::Findings;
use super::number::{currency, number, significant};
use super::options::ReadOptions;
use super::{spreadsheet, tagged};
use serde_json::Value;
use std::collections::BTreeMap;
use vivarium_catalog::{scalar, untrusted_json};

/// A double keeps every number of so many digits.
const EXACT_DIGITS_MAX: usize = 15;

/// How often each part of a value is lost.
#[derive(Clone, Debug, Default)]
pub struct Losses {
    counts: BTreeMap<Loss, u64>,
    /// The first line that has a [`Loss::InnerMark`].
    inner_mark_line: Option<u64>,
}

/// What a value loses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// A word such as `None` becomes null.
    Word(&'static str),
    /// An amount is stored without its currency.
    Currency(&'static str),
    /// A number becomes the nearest double.
    Digits,
    /// A point has a third coordinate.
    Height,
    /// A reference goes into a field that is no relation, as its id alone.
    Collection,
    /// `--spreadsheet` removes an apostrophe that is not at the start of its cell.
    InnerMark,
}

impl Losses {
    /// Adds a cell, or a string in JSON that is read as one.
    pub fn add_cell(&mut self, kind: &CellType, text: &str, options: &ReadOptions) {
        let text = text.trim();
        match (kind, kind.missing(text)) {
            (CellType::Json, Some(_)) if text == "null" => {}
            (_, Some(word)) => self.add(Loss::Word(word)),
            _ if kind.is_number() => self.add_amount(kind, text),
            (CellType::Record(reference), _) => {
                if let Ok(Some(key)) = reference.key(text) {
                    self.add_cell(&key.kind, text, options);
                }
            }
            (CellType::List(one), _) if !text.starts_with('[') => {
                let items = elements(text, options).unwrap_or_default();
                items.iter().flatten().for_each(|item| self.add_cell(one, item, options));
            }
            (CellType::Json | CellType::Spatial | CellType::Members(_) | CellType::List(_), _) => {
                if may_lose(kind, text)
                    && let Ok(value) = untrusted_json::from_str(text)
                {
                    self.add_json(kind, &value, options);
                }
            }
            _ => {}
        }
    }

    /// Adds a cell whose marks `--spreadsheet` removes.
    pub fn add_marked(&mut self, cell: &str, line: u64) {
        for _ in 0..spreadsheet::inner_marks(cell) {
            self.add(Loss::InnerMark);
            self.inner_mark_line.get_or_insert(line);
        }
    }

    /// Adds a JSON value.
    pub fn add_json(&mut self, kind: &CellType, value: &Value, options: &ReadOptions) {
        match kind {
            CellType::Json => return self.add_numbers(value),
            CellType::Record(_) => return,
            CellType::List(_) => {}
            _ if tagged::collection_in_tag(value).is_some() => self.add(Loss::Collection),
            _ => {}
        }
        let inner = tagged::inner(value);
        match (kind, inner.as_ref().unwrap_or(value)) {
            (CellType::List(one), Value::Array(items)) => {
                items.iter().for_each(|item| self.add_json(one, item, options));
            }
            (CellType::Members(kinds), Value::Object(members)) => {
                for (name, kind) in kinds {
                    members.get(name).into_iter().for_each(|member| self.add_json(kind, member, options));
                }
            }
            (CellType::Spatial, point) if point["coordinates"].get(2).is_some() => self.add(Loss::Height),
            (CellType::Number, Value::Number(number)) if is_rounded(number.as_str()) => self.add(Loss::Digits),
            (_, Value::String(text)) if kind.is_read_from_string() => self.add_cell(kind, text, options),
            _ => {}
        }
    }

    /// Names each loss of this field, with its number.
    pub fn settle(&self, field: &str, findings: &mut Findings) {
        for (loss, count) in &self.counts {
            let phrase = match loss {
                Loss::Word(word) => format!("\"{word}\" as null"),
                Loss::Currency(currency) => format!("the currency {currency} left out"),
                Loss::Digits => "numbers rounded".to_owned(),
                Loss::Height => "heights left out".to_owned(),
                Loss::Collection => "the collections of references left out".to_owned(),
                Loss::InnerMark => "' removed from the middle of cells".to_owned(),
            };
            let amount = match self.inner_mark_line.filter(|_| *loss == Loss::InnerMark) {
                Some(line) => format!("{count}, first in line {line}"),
                None => count.to_string(),
            };
            findings.note_for(&phrase, &format!("{field} ({amount})"));
        }
    }

    /// Counts one loss.
    pub fn add(&mut self, loss: Loss) {
        *self.counts.entry(loss).or_default() += 1;
    }

    fn add_amount(&mut self, kind: &CellType, text: &str) {
        let (currency, amount) = currency(text);
        if let Some(currency) = currency {
            self.add(Loss::Currency(currency));
        }
        // So long a number has only one reading.
        let digits = || number(&amount, '.').or_else(|_| number(&amount, ','));
        if *kind == CellType::Number
            && amount.len() > EXACT_DIGITS_MAX
            && digits().is_ok_and(|digits| is_rounded(&digits))
        {
            self.add(Loss::Digits);
        }
    }

    /// Adds the numbers in the value of a `JSON` field, which stores a `Decimal` where it can.
    fn add_numbers(&mut self, value: &Value) {
        match value {
            Value::Number(number) if scalar::exact(number.as_str()).is_none() && is_rounded(number.as_str()) => {
                self.add(Loss::Digits);
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_numbers(item)),
            Value::Object(members) => members.values().for_each(|member| self.add_numbers(member)),
            _ => {}
        }
    }
}

/// Whether a value with this JSON text is worth parsing to find a loss.
pub fn may_lose(kind: &CellType, json: &str) -> bool {
    let has_long_number = || {
        let mut numbers = json.split(|letter: char| !letter.is_ascii_digit() && letter != '.');
        numbers.any(|number| number.len() > EXACT_DIGITS_MAX)
    };
    match kind {
        CellType::Json => has_long_number(),
        CellType::Record(_) => false,
        CellType::List(one) => json.contains('{') || may_lose(one, json),
        _ if json.starts_with('{') => true,
        _ => (kind.is_read_from_string() && json.contains('"')) || (*kind == CellType::Number && has_long_number()),
    }
}

/// Whether the nearest double has other digits than a number, however many of them a program prints.
fn is_rounded(number: &str) -> bool {
    if number.len() <= EXACT_DIGITS_MAX {
        return false;
    }
    let given = significant(number);
    number.parse::<f64>().is_ok_and(|float| {
        // No double has more digits, and the formatter takes no arbitrary precision.
        const DIGITS_MAX: usize = 800;
        let decimals = given.len().clamp(1, DIGITS_MAX) - 1;
        given != significant(&format!("{float:e}")) && given != significant(&format!("{float:.decimals$e}"))
    })
}
