//! Imports a table of links, after the records that it connects. Idempotent: a link that exists stays as it is.

use super::batch::{BATCH_ROWS, BatchRow};
use super::error::{ImportError, Imported};
use super::rejects::Rejects;
use super::run::Summary;
use super::send::{BatchError, CancelFlag, Destination, RowRefusal, Sender};
use super::source::{ImportSource, StoredBytes};
use serde_json::Value;
use std::time::Instant;
use vivarium_import::read::{LinkTable, NextRow, ReadOptions, Reading, RowError, RowProblem, Stop};
use vivarium_schema::Catalog;
use vivarium_schema::bulk::{OnConflict, Stage};

/// The server adds the relations of a row's later parts to its record, and changes nothing else.
const LATER_PART: u32 = 2;

/// A file of links that has one reading.
pub struct LinkFile<'c> {
    catalog: &'c Catalog,
    table: LinkTable<'c>,
    name: String,
    bytes: StoredBytes,
    reading: Reading,
    rejects: Option<Rejects>,
}

/// Sends the links of one file.
struct Linker<'a> {
    sender: Sender<'a>,
    summary: Summary,
    rejects: Option<Rejects>,
}

impl<'c> LinkFile<'c> {
    /// Reads all of a file to settle how it is written.
    ///
    /// # Errors
    /// When it cannot be read, or can be read in two ways.
    pub fn survey(
        (catalog, table): (&'c Catalog, LinkTable<'c>),
        ImportSource { name, content, .. }: ImportSource,
        rejects: Option<Rejects>,
        options: &ReadOptions,
    ) -> Result<LinkFile<'c>, ImportError> {
        let bytes = content.into_stored().map_err(|error| ImportError::of_file(error.into(), &name))?;
        let reading = Reading::of_links(&|| Ok(bytes.reader()), &name, (catalog, table), options);
        let reading = reading.map_err(|stop| ImportError::of_file(stop, &name))?;
        Ok(LinkFile { catalog, table, name, bytes, reading, rejects })
    }

    /// Writes the links.
    ///
    /// # Errors
    /// The first invalid row (unless rejects are collected), or a server failure.
    pub fn import(self, destination: &Destination) -> Result<Summary, (ImportError, Imported)> {
        let LinkFile { catalog, table, name, bytes, reading, rejects } = self;
        let (began, cancel) = (Instant::now(), &CancelFlag::default());
        let collection = &table.collection.name;
        let sender = Sender { destination, collection, on_conflict: OnConflict::Ignore, run: None, cancel };
        let guesses = reading.survey.guesses.clone();
        let summary =
            Summary { collection: table.name(), source: name, links: Some(0), reading: guesses, ..Summary::default() };
        let mut linker = Linker { sender, summary, rejects };
        let sent = match reading.rows(bytes.reader()) {
            Ok(rows) => linker.all(rows, (catalog, table)),
            Err(stop) => Err(ImportError::of_file(stop, &linker.summary.source)),
        };
        // The records of all files come before the links.
        sent.map_err(|ended| (ended, Imported { records: 0, may_be_more: true }))?;
        Ok(Summary { seconds: began.elapsed().as_secs_f64(), ..linker.summary })
    }
}

impl Linker<'_> {
    fn all(
        &mut self,
        rows: impl Iterator<Item = NextRow>,
        (catalog, table): (&Catalog, LinkTable<'_>),
    ) -> Result<(), ImportError> {
        let mut batch = Vec::with_capacity(BATCH_ROWS);
        for next in rows {
            let row = match next {
                Ok(row) => row,
                Err(RowError::Invalid(problem, text)) => {
                    self.reject(problem, &text)?;
                    continue;
                }
                Err(RowError::Ambiguous(problem, option)) => {
                    return Err(ImportError::Row(Box::new(problem), self.summary.source.clone(), option));
                }
                Err(RowError::Unreadable(error)) => {
                    return Err(ImportError::of_file(Stop::Unreadable(error), &self.summary.source));
                }
            };
            let line = row.line;
            match table.record(catalog, row.record.clone()) {
                Ok(record) => {
                    let record = Value::Object(record).to_string();
                    batch.push(BatchRow {
                        file: 0,
                        line,
                        place: 0,
                        source: None,
                        begun: true,
                        part: LATER_PART,
                        record,
                    });
                }
                Err(reason) => {
                    self.reject(RowProblem::of_line(line, reason), &Value::Object(row.record).to_string())?
                }
            }
            if batch.len() == BATCH_ROWS {
                self.send(&std::mem::take(&mut batch))?;
            }
        }
        self.send(&batch)
    }

    /// Sends rows, splitting batches that the server finds too large.
    fn send(&mut self, rows: &[BatchRow]) -> Result<(), ImportError> {
        if rows.is_empty() {
            return Ok(());
        }
        let written = match (self.sender.send(rows, Stage::Whole), rows) {
            (Ok(written), _) => written,
            (Err(BatchError::Fatal(failure)), _) => return Err(failure),
            (Err(BatchError::TooLarge(reason)), [row]) => {
                return self.reject(RowProblem::of_line(row.line, reason), &row.record);
            }
            (Err(BatchError::TooLarge(_)), _) => {
                return rows.chunks(rows.len().div_ceil(2)).try_for_each(|half| self.send(half));
            }
        };
        // No record is still to come, so a link that would wait for one is refused.
        let mut refused = Vec::from_iter(written.refused.into_iter().chain(written.waiting));
        refused.sort_by_key(|refusal| refusal.row);
        *self.summary.links.get_or_insert(0) += (rows.len() - refused.len()) as u64;
        for RowRefusal { row, field, message, missing, .. } in refused {
            let BatchRow { line, record, .. } = &rows[row];
            let reason = match missing {
                Some(collection) if field.is_empty() => {
                    format!("The {collection} of the link {record} does not exist.")
                }
                _ => message,
            };
            self.reject(RowProblem::new(*line, field, reason), record)?;
        }
        Ok(())
    }

    fn reject(&mut self, problem: RowProblem, text: &str) -> Result<(), ImportError> {
        let Some(rejects) = &mut self.rejects else {
            return Err(ImportError::Row(Box::new(problem), self.summary.source.clone(), None));
        };
        self.summary.reject(rejects, problem, text).map_err(ImportError::Fatal)
    }
}
