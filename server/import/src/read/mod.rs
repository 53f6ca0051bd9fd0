//! Reads CSV and JSON files as rows of one collection, for the command line and the playground alike.
//!
//! Nothing is guessed: an ambiguity stops the reader with a question that names the option to resolve it.

pub(super) mod cell;
mod columns;
pub(super) mod datetime;
mod delimited;
mod dialect;
mod lines;
pub(super) mod number;
mod objects;
mod open;
mod options;
mod table;
pub(super) mod tagged;
#[cfg(test)]
mod tests;

pub use columns::collection;
pub use datetime::zone;
pub use open::{format, is_dump, peek, stem, text};
pub use options::{FileFormat, InputError, ReadOptions};
pub use table::{Column, ColumnMapping, NULL};

use columns::Targets;
use objects::Objects;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::io::{self, Read};
use table::Table;
use vivarium_catalog::Catalog;
use vivarium_catalog::catalog::Collection;

/// A record and its line number.
#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    /// The line that it begins on, from 1.
    pub line: u64,
    /// Its fields, as an export writes them.
    pub record: Map<String, Value>,
    /// A hash of the raw content, independent of options and schema.
    pub content: [u8; 16],
}

/// Hashes a row's raw content.
#[derive(Default)]
struct ContentHasher(Sha256);

impl ContentHasher {
    /// Adds a value under its name in the file. Order matters; trailing decimal zeros, which spreadsheets add, do not.
    fn add(&mut self, name: &str, value: &str) {
        let value = value.trim();
        let is_number = |text: &str| text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-'));
        let value = match value.split_once('.') {
            Some((_, decimals)) if !decimals.contains('.') && is_number(value) => {
                value.trim_end_matches('0').trim_end_matches('.')
            }
            _ => value,
        };
        for text in [name, value] {
            self.0.update((text.len() as u64).to_le_bytes());
            self.0.update(text);
        }
    }

    fn end(self) -> [u8; 16] {
        self.0.finalize()[..16].try_into().expect("sixteen bytes of thirty-two")
    }
}

/// Why a row is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowProblem {
    /// The line, from 1.
    pub line: u64,
    /// The field's dotted path; empty for a problem with the whole row.
    pub field: String,
    /// What is wrong, as a sentence.
    pub reason: String,
}

impl RowProblem {
    /// A problem of a line as a whole.
    pub fn of_line(line: u64, reason: String) -> RowProblem {
        RowProblem { line, field: String::new(), reason }
    }
}

/// The result of reading the next row.
pub type NextRow = Result<Row, RowError>;

/// Why reading a row failed.
#[derive(Debug)]
pub enum RowError {
    /// The file cannot be read further.
    Unreadable(io::Error),
    /// An invalid row and its raw text; reading can continue.
    Invalid(RowProblem, String),
    /// An ambiguity that affects later rows too, and the option that resolves it.
    Ambiguous(RowProblem, Option<&'static str>),
}

/// Merges several ambiguities into one error, so that the user can resolve them in a single run.
fn merge_ambiguities(open: Vec<(RowProblem, Option<&'static str>)>) -> RowError {
    let mut open = open.into_iter();
    let (mut first, option) = open.next().expect("a question led here");
    for (RowProblem { line, field, reason }, _) in open {
        first.reason += &format!(" Also ambiguous, in line {line}, field {field}: {reason}");
    }
    RowError::Ambiguous(first, option)
}

/// A streaming row reader.
pub enum Rows {
    /// From a table.
    Table(Box<Table>),
    /// From JSON.
    Objects(Box<Objects>),
}

impl Rows {
    /// Begins to read the bytes of a file with this name.
    ///
    /// # Errors
    /// The outer error is from I/O, the inner one from detecting the format.
    pub fn begin(
        bytes: Box<dyn Read + Send>,
        name: &str,
        (catalog, collection): (&Catalog, &Collection),
        options: &ReadOptions,
    ) -> io::Result<Result<Rows, InputError>> {
        let format = match format(name, options) {
            Ok(format) => format,
            Err(input_error) => return Ok(Err(input_error)),
        };
        let text = match open::text(bytes, options)? {
            Ok(text) => text,
            Err(input_error) => return Ok(Err(input_error)),
        };
        let mut options = options.clone();
        // Without a header, only the extension identifies tab-separated cells that also contain commas.
        if options.has_no_header() && open::is_tabbed(name) {
            options.delimiter.get_or_insert('\t');
        }
        let options = &options;
        let targets = Targets::of(catalog, collection, options);
        Ok(match format {
            FileFormat::Csv | FileFormat::Copy => {
                Table::begin(text, targets, options).map(|table| Rows::Table(Box::new(table)))
            }
            FileFormat::Dump => Err(InputError::invalid(open::DUMP)),
            FileFormat::Jsonl => Ok(Rows::Objects(Box::new(Objects::begin(text, targets, options)))),
        })
    }
}

impl Iterator for Rows {
    type Item = NextRow;

    fn next(&mut self) -> Option<NextRow> {
        match self {
            Rows::Table(table) => table.next(),
            Rows::Objects(objects) => objects.next(),
        }
    }
}
