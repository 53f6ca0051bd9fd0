//! Writes the rows of a dump: records through the importer, and then the links between them. Idempotent.

use super::spool::{self, Frames, Spool};
use super::{OnSummary, PostgresOptions, position};
use crate::client::Client;
use crate::import::send::SendError;
use crate::import::{
    Destination, ImportError, ImportOptions, ImportSource, Imported, Job, Rejects, SourceContent, SourceIdentity,
    Summary, import,
};
use crate::terminal::{CliError, Exit};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;
use vivarium_import::read::{NextRow, Row, RowError, RowProblem};
use vivarium_schema::GlobalId;
use vivarium_schema::bulk::{ChangeBatch, Step, duplicate};
use vivarium_sql::dump::{Datum, Mapping, Shape};

/// Links of one transaction.
const BATCH_LINKS: usize = 2_000;

/// The ids of rows whose records the caller writes.
pub type Skipped = Arc<BTreeSet<GlobalId>>;

/// Imports all rows. `name` is the source's, for messages and for the files of rejected rows.
///
/// # Errors
/// The first invalid row (unless rejects are collected), or a server failure.
pub fn load(
    client: &Client,
    (mapping, spool, skipped): (&Arc<Mapping>, &mut Spool, &Skipped),
    name: &str,
    settings: &PostgresOptions,
    tell: OnSummary<'_>,
) -> Result<(), CliError> {
    let rejects = |at: usize| {
        let file = format!("{name}.{}.rejects.jsonl", mapping.tables[at].name).replace('/', "_");
        settings.keep_going.then(|| Rejects::to(PathBuf::from(file))).transpose()
    };
    let (links, records): (Vec<usize>, Vec<usize>) =
        (0..mapping.tables.len()).partition(|at| mapping.tables[*at].shape == Shape::Links);
    let mut jobs = Vec::with_capacity(records.len());
    for at in records {
        let (table, own, skipped) = (&mapping.tables[at], Arc::clone(mapping), Arc::clone(skipped));
        let frames = spool.frames(table.source)?;
        let source = ImportSource {
            name: format!("{name}, table {}", table.name),
            identity: SourceIdentity::of(""),
            content: SourceContent::Stream(Some(frames.length()), Box::new(frames)),
        };
        let parser = Box::new(move |frames| -> std::io::Result<Box<dyn Iterator<Item = NextRow>>> {
            let rows = self::records(own, at, frames)?
                .filter(move |row| !row.as_ref().is_ok_and(|(id, _)| skipped.contains(id)));
            Ok(Box::new(rows.map(|row| row.map(|(_, row)| row))))
        });
        jobs.push(Job { collection: table.collection_id, source, rejects: rejects(at)?, parser: Some(parser) });
    }
    let options = ImportOptions { on_conflict: settings.on_conflict, is_ordered: true, ..ImportOptions::default() };
    let destination = Destination::Server(client.clone());
    import(&destination, mapping.catalog(), jobs, &options, |summary, _| tell(summary))
        .map_err(|(ended, imported)| ended.failure(imported))?;
    for at in links {
        let source = format!("{name}, table {}", mapping.tables[at].name);
        let summary =
            Summary { collection: mapping.tables[at].collection.clone(), source, links: Some(0), ..Summary::default() };
        let linker = Linker { client, summary, rejects: rejects(at)? };
        tell(&linker.all(mapping, at, spool.frames(mapping.tables[at].source)?)?)?;
    }
    Ok(())
}

/// The records of a table, with their ids. Memory grows by an id for each distinct row, and only where the table has no key.
pub fn records(
    mapping: Arc<Mapping>,
    at: usize,
    frames: Box<dyn Read + Send>,
) -> std::io::Result<impl Iterator<Item = Result<(GlobalId, Row), RowError>>> {
    let mut seen = BTreeMap::new();
    let record = move |row: std::io::Result<(u64, Vec<Datum>)>| {
        let (line, cells) = row.map_err(RowError::Unreadable)?;
        let table = &mapping.tables[at];
        let mut id = table.global_id(mapping.id(at, &cells));
        if table.shape == Shape::Keyless {
            id = duplicate(id, *seen.entry(id.document).and_modify(|nth| *nth += 1).or_insert(0));
        }
        let invalid = |(field, reason)| {
            let values = Vec::from_iter(cells.iter().map(|cell| cell.text().unwrap_or("\\N")));
            RowError::Invalid(RowProblem::new(line, field, reason), values.join("\t"))
        };
        let mut record = mapping.fields(at, &cells).map_err(invalid)?;
        record.insert("id".to_owned(), id.to_string().into());
        Ok((id, Row { line, record, content: id.document.0 }))
    };
    Ok(spool::rows(frames)?.map(record))
}

/// Writes the links of one table.
struct Linker<'a> {
    client: &'a Client,
    summary: Summary,
    rejects: Option<Rejects>,
}

impl Linker<'_> {
    fn all(mut self, mapping: &Mapping, at: usize, frames: Frames) -> Result<Summary, CliError> {
        let began = Instant::now();
        let mut rows = spool::rows(Box::new(frames)).map_err(spool::failed)?.peekable();
        while rows.peek().is_some() {
            let mut links = Vec::with_capacity(BATCH_LINKS);
            for row in rows.by_ref().take(BATCH_LINKS) {
                let (line, cells) = row.map_err(spool::failed)?;
                match mapping.ends(at, &cells) {
                    Some(ends) => links.push((ends, line)),
                    None => self.reject(line, "A link cannot be null.".to_owned(), "")?,
                }
            }
            // The server writes the links of one record together.
            links.sort_unstable();
            self.send(&Vec::from_iter(links.into_iter().map(|(ends, line)| (line, mapping.link(at, ends, true)))))?;
        }
        Ok(Summary { seconds: began.elapsed().as_secs_f64(), ..self.summary })
    }

    /// Bisects a refused batch to find the invalid links.
    fn send(&mut self, links: &[(u64, Step)]) -> Result<(), CliError> {
        let batch = ChangeBatch { position: None, steps: links.iter().map(|(_, step)| step.clone()).collect() };
        let reason = match position::send(self.client, &batch) {
            Ok(_) => {
                *self.summary.links.get_or_insert(0) += links.len() as u64;
                return Ok(());
            }
            Err(SendError::TooLarge(reason)) => reason,
            Err(SendError::Fatal(failure)) if failure.exit == Exit::Refused && self.rejects.is_some() => {
                failure.message
            }
            Err(SendError::Fatal(failure)) => return Err(failure),
        };
        match links {
            [] => Err(CliError::new(Exit::Refused, reason)),
            [(line, step)] => self.reject(*line, reason, &serde_json::json!(step).to_string()),
            _ => links.chunks(links.len().div_ceil(2)).try_for_each(|half| self.send(half)),
        }
    }

    fn reject(&mut self, line: u64, reason: String, row: &str) -> Result<(), CliError> {
        let problem = RowProblem::of_line(line, reason);
        let Some(rejects) = &mut self.rejects else {
            // The records of all tables come before the links.
            let imported = Imported { records: 0, may_be_more: true };
            return Err(ImportError::Row(Box::new(problem), self.summary.source.clone(), None).failure(imported));
        };
        self.summary.reject(rejects, problem, row)
    }
}
