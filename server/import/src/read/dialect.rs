//! Detects a table's delimiter and header line.
//!
//! The header is the line whose cells match the collection's fields. Remaining ambiguities are reported.

use super::columns::Targets;
use super::delimited::{self, Record, Syntax};
use super::lines::Lines;
use super::open::SAMPLE_BYTES;
use super::options::{FileFormat, ReadOptions};
use std::io::Cursor;

/// Lines allowed above a header: a title, an empty line, a note.
const ABOVE_MAX: usize = 10;
/// Records sampled to detect the decimal separator and the meaning of unnamed columns.
const SAMPLE_ROWS: usize = 1_000;

/// How a table is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dialect {
    /// Between cells.
    pub delimiter: u8,
    /// Records before the header.
    pub above: usize,
    /// The first records from the header on.
    pub rows: Vec<Record>,
}

/// Detects the dialect from the first bytes of a table.
pub fn find(sample: &[u8], targets: &Targets, options: &ReadOptions) -> Dialect {
    let explicit = options.delimiter.and_then(|delimiter| u8::try_from(delimiter).ok());
    let first = sample.split(|byte| matches!(byte, b'\n' | b'\r')).next().unwrap_or_default();
    // Some spreadsheets declare the delimiter in a `sep=` line.
    let named = first.strip_prefix(b"sep=").and_then(|rest| rest.first().copied());
    let escaped = options.format == Some(FileFormat::Copy);
    let candidates = match explicit.or(named).or(escaped.then_some(b'\t')) {
        Some(delimiter) => vec![delimiter],
        None => vec![b',', b';', b'\t', b'|'],
    };
    let first_row = usize::from(named.is_some());
    let mut best: Option<((usize, usize), Dialect)> = None;
    for delimiter in candidates {
        let rows = rows(sample, Syntax { delimiter, spaced: false, escaped }, options.skip.unwrap_or(0));
        let from = options.skip.map_or(first_row, |_| 0);
        let headers = if options.skip.is_some() { 1 } else { ABOVE_MAX };
        for above in from..(from + headers).min(rows.len()) {
            let titles = rows[above].cells().map(|(text, _)| text);
            let score = if options.has_no_header() {
                (rows.iter().filter(|row| row.len() == options.columns.len()).count(), 0)
            } else {
                (targets.known(titles), if above == from { rows[above].len() } else { 0 })
            };
            if best.as_ref().is_none_or(|(highest, _)| score > *highest) {
                let rows = rows[above..].iter().take(SAMPLE_ROWS).cloned().collect();
                best = Some((score, Dialect { delimiter, above, rows }));
            }
        }
    }
    best.map_or(Dialect { delimiter: b',', above: first_row, rows: Vec::new() }, |(_, dialect)| dialect)
}

fn rows(sample: &[u8], syntax: Syntax, skip: u64) -> Vec<Record> {
    let mut lines = Lines::new(Box::new(Cursor::new(sample.to_vec())));
    for _ in 0..skip {
        // Reading from memory cannot fail.
        let _ = lines.next(&mut Vec::new());
    }
    let mut rows = Vec::new();
    while rows.len() < ABOVE_MAX + SAMPLE_ROWS {
        match delimited::next(&mut lines, syntax) {
            Ok(Some(record)) => rows.push(record),
            // The error is reported when the table is read.
            Err(delimited::CellError::Invalid(..)) => {}
            _ => break,
        }
    }
    // The sample may cut the last record short.
    if sample.len() == SAMPLE_BYTES && rows.len() > 1 {
        rows.pop();
    }
    rows
}
