//! Runs an import: a survey of all files, then one reader and several senders per file, then the rows with forward
//! references.

use super::batch::{BATCH_BYTES, BATCH_ROWS, BatchRow, SourceKeyBuilder, parts};
use super::claims::LinkClaims;
use super::deferred::DeferredRows;
use super::error::{ImportError, Imported};
use super::order::Order;
use super::progress::{Progress, ProgressOutput};
use super::rejects::Rejects;
use super::send::{BatchError, BatchResult, CancelFlag, Destination, RowRefusal, Sender};
use super::source::{ImportSource, SourceContent, with_position};
use super::triggers::SkippedTriggers;
use crate::terminal::{CliError, Exit};
use serde::Serialize;
use std::borrow::Cow;
use std::io::{self, Read};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use vivarium_import::read::{NextRow, ReadOptions, Reading, Reason, RowError, RowProblem, Stop};
use vivarium_schema::Catalog;
use vivarium_schema::bulk::{OnConflict, RowKey, Stage};
use vivarium_schema::catalog::{Collection, Field};
use vivarium_storage::CollectionId;
use vivarium_storage::runtime::mutant;

/// Batches in flight: while one waits for the disk, the next are prepared and share an fsync.
const SENDERS: usize = 4;

/// How files are imported.
#[derive(Clone, Debug, Default)]
pub struct ImportOptions {
    /// The read options.
    pub read: ReadOptions,
    /// How to treat existing records with different values.
    pub on_conflict: OnConflict,
    /// Write the records although triggers watch them. An import never fires those.
    pub without_triggers: bool,
    /// Where to report progress.
    pub show: ProgressOutput,
    /// The jobs are sorted by their required references. A record with an unresolved optional reference is then created
    /// immediately, so that rows referring to it need not be deferred too.
    pub is_ordered: bool,
}

/// One file to import.
pub struct Job {
    /// The target collection.
    pub collection: CollectionId,
    /// The input.
    pub source: ImportSource,
    /// Collects invalid rows and continues; `None` stops at the first.
    pub rejects: Option<Rejects>,
    /// Parses a source that is neither CSV nor JSON.
    pub parser: Option<Parser>,
}

/// Parses a source's bytes into rows.
pub type Parser = Box<dyn FnOnce(Box<dyn Read + Send>) -> io::Result<Box<dyn Iterator<Item = NextRow>>> + Send>;

/// The result of importing a file.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Summary {
    /// The collection's type name.
    pub collection: String,
    /// Where rows came from.
    pub source: String,
    /// The sum of created, existing and updated records.
    pub records: u64,
    /// Records that were created.
    pub created: u64,
    /// Records that already existed.
    pub there: u64,
    /// Existing records that were matched by source key and have different values.
    pub differ: u64,
    /// Records that were updated.
    pub updated: u64,
    /// Password hashes that were not used, because their users already existed.
    #[serde(rename = "unusedHashes", skip_serializing_if = "Option::is_none")]
    pub unused_hashes: Option<u64>,
    /// Some rows have no unique key and are matched by source key.
    #[serde(skip)]
    pub is_known_by_lines: bool,
    /// Rows in the rejects file.
    pub rejected: u64,
    /// That file, if it has any.
    #[serde(skip)]
    pub rejects_file: Option<PathBuf>,
    /// The number of links, for a link table, which has no records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub links: Option<u64>,
    /// The guesses about the file, each checked against all of it, and what was left out.
    pub reading: Vec<String>,
    /// How long it took.
    pub seconds: f64,
}

impl Summary {
    /// A sentence without its full stop that counts the unused password hashes, if there are any.
    pub fn note_on_hashes(&self) -> Option<String> {
        let count = self.unused_hashes?;
        Some(if count == 1 {
            "1 password hash was not used, because its user exists already".to_owned()
        } else {
            format!("{count} password hashes were not used, because their users exist already")
        })
    }

    /// Counts a row as rejected, and adds it to the rejects.
    ///
    /// # Errors
    /// A file that cannot be written.
    pub fn reject(&mut self, rejects: &mut Rejects, problem: RowProblem, row: &str) -> Result<(), CliError> {
        self.rejected += 1;
        if let Rejects::File(path, None) = rejects {
            self.rejects_file = Some(path.clone());
        }
        rejects.add(problem, row)
    }
}

/// Receives the summary of each file or table.
pub type OnSummary<'a> = &'a mut dyn FnMut(&Summary) -> Result<(), CliError>;

/// Receives the summary and the rejected rows of each file.
type OnFile<'a> = &'a mut dyn FnMut(&Summary, Option<&Rejects>) -> Result<(), CliError>;

/// The state of a file during the import.
struct File {
    summary: Summary,
    rejects: Option<Rejects>,
    order: Order,
}

/// A job whose file has one reading.
struct Surveyed {
    job: Job,
    /// Absent if the job has a parser.
    reading: Option<Reading>,
    took: Duration,
}

/// What senders share.
struct Run<'a> {
    destination: &'a Destination,
    catalog: &'a Catalog,
    options: &'a ImportOptions,
    cancel: CancelFlag,
    /// The collections of this run: a missing record in them may still be imported.
    coming: Vec<CollectionId>,
    files: Mutex<Vec<File>>,
    waiting: Mutex<DeferredRows>,
    failed: Mutex<Vec<ImportError>>,
    /// A batch was sent without a result.
    may_be_more: AtomicBool,
}

/// Imports files in order and reports a summary for each. Imported rows stay after a failure, and the next run skips
/// them.
///
/// # Errors
/// The first invalid row (unless rejects are collected) or a fatal failure, with the number of records imported.
pub fn import(
    destination: &Destination,
    catalog: &Catalog,
    jobs: Vec<Job>,
    options: &ImportOptions,
    mut tell: impl FnMut(&Summary, Option<&Rejects>) -> Result<(), CliError>,
) -> Result<(), (ImportError, Imported)> {
    let run = Run {
        destination,
        catalog,
        options,
        cancel: CancelFlag::default(),
        coming: jobs.iter().map(|job| job.collection).collect(),
        files: Mutex::default(),
        waiting: Mutex::new(DeferredRows::new()),
        failed: Mutex::default(),
        may_be_more: AtomicBool::new(false),
    };
    run.all(jobs, &mut tell).map_err(|ended| {
        let records = lock(&run.files).iter().map(|file| file.summary.records).sum();
        let may_be_more = run.may_be_more.load(Ordering::Relaxed) && !mutant("import-denies-lost-batch");
        (ended, Imported { records, may_be_more })
    })
}

impl Run<'_> {
    fn all(&self, jobs: Vec<Job>, tell: OnFile<'_>) -> Result<(), ImportError> {
        let mut reported = 0;
        let last = jobs.len().saturating_sub(1);
        let jobs: Vec<Surveyed> = jobs.into_iter().map(|job| self.survey(job)).collect::<Result<_, _>>()?;
        for (at, Surveyed { job, reading, took }) in jobs.into_iter().enumerate() {
            let began = Instant::now();
            self.file(at, job, reading)?;
            if at == last {
                self.resolve_deferred()?;
            }
            let mut files = lock(&self.files);
            files[at].summary.seconds = (took + began.elapsed()).as_secs_f64();
            // Deferred rows may still change any file's summary.
            if lock(&self.waiting).count == 0 {
                for (file, collection) in files.iter().zip(&self.coming).skip(reported) {
                    file.order.end(&self.sender(self.collection(*collection), &file.order))?;
                    tell(&file.summary, file.rejects.as_ref())?;
                }
                reported = files.len();
            }
        }
        Ok(())
    }

    fn collection(&self, id: CollectionId) -> &Collection {
        self.catalog.collection(id).expect("the collection was found in this catalog")
    }

    fn sender<'s>(&'s self, collection: &'s Collection, order: &Order) -> Sender<'s> {
        Sender {
            destination: self.destination,
            collection: &collection.name,
            on_conflict: self.options.on_conflict,
            run: order.run.clone(),
            cancel: &self.cancel,
        }
    }

    /// Reads all of a file to settle how it is written and to check for triggers, unless the job has a parser.
    fn survey(&self, mut job: Job) -> Result<Surveyed, ImportError> {
        if job.parser.is_some() {
            return Ok(Surveyed { job, reading: None, took: Duration::ZERO });
        }
        let (began, name) = (Instant::now(), &job.source.name);
        let bytes = job.source.content.into_stored().map_err(|error| ImportError::of_file(error.into(), name))?;
        let collection = self.collection(job.collection);
        let reading = Reading::of(&|| Ok(bytes.reader()), name, (self.catalog, collection), &self.options.read);
        let reading = reading.map_err(|stop| ImportError::of_file(stop, name))?;
        if !self.options.without_triggers {
            let skipped = SkippedTriggers::of_file(self.catalog, collection, &reading.survey, self.options.on_conflict);
            skipped.check().map_err(|question| ImportError::of_file(question.into(), name))?;
        }
        job.source.content = SourceContent::Stored(bytes);
        Ok(Surveyed { job, reading: Some(reading), took: began.elapsed() })
    }

    /// Reads a file on this thread and sends it on others.
    fn file(&self, at: usize, job: Job, mut reading: Option<Reading>) -> Result<(), ImportError> {
        let Job { collection, source: ImportSource { name, identity, content }, rejects, parser } = job;
        let collection = self.collection(collection);
        let mut summary = Summary { collection: collection.name.clone(), source: name.clone(), ..Summary::default() };
        let mut order = Order::default();
        if let Some(reading) = &mut reading {
            summary.reading.clone_from(&reading.survey.guesses);
            order = Order::begin(&self.sender(collection, &order), collection, &identity, reading)?;
        }
        let needs_turns = order.needs_turns;
        lock(&self.files).push(File { summary, rejects, order });
        let progress = Progress::begin(&name, content.length(), self.options.show);
        let (reader, position) = with_position(content.into_reader());
        let rows = match (reading, parser) {
            (Some(reading), _) => reading.rows(reader).map(|rows| Box::new(rows) as Box<dyn Iterator<Item = NextRow>>),
            (None, parser) => parser.expect("a job without a parser was surveyed")(reader).map_err(Stop::from),
        };
        let rows = rows.map_err(|stop| ImportError::of_file(stop, &name))?;
        let identities = SourceKeyBuilder::new(collection, at, identity);
        // Backward references resolve only if batches arrive in order.
        let refers_to_itself = |field: &Field| field.relation().is_some_and(|(target, _)| target == collection.id);
        // For one key, the last line wins with `update` and the first with `ignore`.
        let has_order =
            self.options.on_conflict != OnConflict::Refuse || collection.fields.iter().any(refers_to_itself);
        let senders = if has_order || needs_turns { 1 } else { SENDERS };
        let (queue, batches) = sync_channel::<Vec<BatchRow>>(senders);
        let batches = Mutex::new(batches);
        std::thread::scope(|scope| {
            for _ in 0..senders {
                scope.spawn(|| self.send_batches(collection, &batches, &progress, &position));
            }
            if let Err(failed) = self.read_batches(at, collection, rows, identities, &queue) {
                self.fail(failed);
            }
            drop(queue);
        });
        progress.end();
        self.first_failure()
    }

    fn read_batches(
        &self,
        file: usize,
        collection: &Collection,
        rows: impl Iterator<Item = NextRow>,
        mut identities: SourceKeyBuilder<'_>,
        queue: &SyncSender<Vec<BatchRow>>,
    ) -> Result<(), ImportError> {
        let mut claims = LinkClaims::new(self.catalog, collection, self.options.on_conflict);
        let (mut batch, mut bytes) = (Vec::new(), 0);
        for (place, next) in (0..).zip(rows) {
            if self.cancel.is_set() {
                return Ok(());
            }
            let row = match next {
                Ok(row) => row,
                Err(RowError::Invalid(problem, text)) => {
                    self.reject(file, problem, &text)?;
                    continue;
                }
                Err(RowError::Ambiguous(problem, option)) => {
                    return Err(ImportError::Row(Box::new(problem), self.name(file), option));
                }
                Err(RowError::Unreadable(error)) => {
                    let message = format!("{} cannot be read to its end: {error}.", self.name(file));
                    return Err(ImportError::Fatal(CliError::new(Exit::File, message)));
                }
            };
            let row = identities.sent(row, place);
            if let Err(problem) = claims.add(&row) {
                self.reject(file, problem, &row.record)?;
                continue;
            }
            for sent in parts(row, self.catalog, collection) {
                let is_full = batch.len() == BATCH_ROWS || bytes + sent.record.len() > BATCH_BYTES;
                // A row's later parts must not overtake its record.
                if !batch.is_empty() && is_full && !sent.begun {
                    bytes = 0;
                    if queue.send(std::mem::take(&mut batch)).is_err() {
                        return Ok(());
                    }
                }
                bytes += sent.record.len();
                batch.push(sent);
            }
        }
        if !batch.is_empty() {
            // Senders that exited have recorded their failure.
            let _ = queue.send(batch);
        }
        Ok(())
    }

    fn send_batches(
        &self,
        collection: &Collection,
        batches: &Mutex<Receiver<Vec<BatchRow>>>,
        progress: &Progress,
        position: &AtomicU64,
    ) {
        loop {
            let next = lock(batches).recv();
            let Ok(batch) = next else { return };
            if self.cancel.is_set() {
                continue;
            }
            match self.send(collection, &batch, Stage::Whole) {
                Ok(()) => progress.advance(batch.len() as u64, position.load(Ordering::Relaxed)),
                Err(failed) => self.fail(failed),
            }
        }
    }

    /// Sends rows, splitting batches that the server finds too large.
    fn send(&self, collection: &Collection, rows: &[BatchRow], stage: Stage) -> Result<(), ImportError> {
        // The rest of a row needs its record.
        let whole = rows.iter().take_while(|row| !row.begun || stage != Stage::Whole).count();
        if whole > 0 && whole < rows.len() {
            self.send(collection, &rows[..whole], stage)?;
            let rest = rows[whole..].iter().take_while(|row| row.begun).count();
            for row in &rows[whole..whole + rest] {
                self.send(collection, std::slice::from_ref(row), stage)?;
            }
            return self.send(collection, &rows[whole + rest..], stage);
        }
        let rows = &*self.hold_back(rows)?;
        if rows.is_empty() {
            return Ok(());
        }
        let order = lock(&self.files)[rows[0].file].order.clone();
        let sent = self.sender(collection, &order).send(rows, stage);
        // The halves of a batch that is too large tell its outcome.
        if matches!((&sent, rows), (Err(BatchError::Fatal(_)), _) | (Err(_), [_])) {
            self.may_be_more.store(true, Ordering::Relaxed);
        }
        match sent {
            Ok(mut written) if self.options.is_ordered && stage == Stage::Whole => {
                let waiting: Vec<BatchRow> =
                    written.waiting.drain(..).map(|refusal| rows[refusal.row].clone()).collect();
                self.record_result(rows, written, stage)?;
                self.send(collection, &waiting, Stage::Partial)
            }
            Ok(written) => self.record_result(rows, written, stage),
            Err(BatchError::Fatal(failure)) => Err(failure),
            Err(BatchError::TooLarge(reason)) => match rows {
                [row] => self.reject(row.file, RowProblem::of_line(row.line, reason), &row.record),
                _ => {
                    let (first, second) = rows.split_at(rows.len() / 2);
                    self.send(collection, first, stage)?;
                    self.send(collection, second, stage)
                }
            },
        }
    }

    /// Defers the rows that have a key of a deferred row, which they must not overtake, and returns the others. Within a
    /// batch the server does the same.
    fn hold_back<'r>(&self, rows: &'r [BatchRow]) -> Result<Cow<'r, [BatchRow]>, ImportError> {
        if lock(&self.waiting).keys.is_empty() {
            return Ok(Cow::Borrowed(rows));
        }
        let mut free = Vec::with_capacity(rows.len());
        for row in rows {
            let keys = self.keys(row);
            let mut waiting = lock(&self.waiting);
            if keys.iter().any(|key| waiting.keys.contains(key)) {
                waiting.add(row, keys).map_err(ImportError::Fatal)?;
            } else {
                free.push(row.clone());
            }
        }
        Ok(Cow::Owned(free))
    }

    fn keys(&self, row: &BatchRow) -> Vec<RowKey> {
        let record = serde_json::from_str(&row.record).expect("a row on its way is JSON");
        RowKey::all(self.catalog, self.collection(self.coming[row.file]), &record)
    }

    fn defer(&self, row: &BatchRow) -> Result<(), ImportError> {
        let keys = self.keys(row);
        lock(&self.waiting).add(row, keys).map_err(ImportError::Fatal)
    }

    /// Adds a batch's result to the summaries. Only deferred batches mix files.
    fn record_result(&self, rows: &[BatchRow], written: BatchResult, stage: Stage) -> Result<(), ImportError> {
        if let Some(first) = rows.first() {
            let mut files = lock(&self.files);
            let summary = &mut files[first.file].summary;
            summary.is_known_by_lines |= first.source.is_some();
            summary.created += written.created;
            summary.there += written.there;
            summary.differ += written.differ;
            summary.updated += written.updated;
            if written.unused_hashes > 0 {
                *summary.unused_hashes.get_or_insert(0) += written.unused_hashes;
            }
            summary.records += written.created + written.there + written.updated;
            // Records that were created without their relations, and are removed again.
            let removed = written.refused.iter().filter(|refusal| refusal.begun && stage == Stage::Last).count() as u64;
            summary.created -= removed.min(summary.created);
            summary.records -= removed.min(summary.records);
        }
        // The last stage also removes the records that a pass over deferred rows has begun.
        let waits_for_last = stage == Stage::Partial && !self.options.is_ordered;
        for refusal in written.waiting {
            let row = &rows[refusal.row];
            if waits_for_last || self.may_come(&refusal) {
                self.defer(&BatchRow { begun: row.begun || refusal.begun, ..row.clone() })?;
            } else {
                self.refuse(row, refusal)?;
            }
        }
        written.refused.into_iter().try_for_each(|refusal| self.refuse(&rows[refusal.row], refusal))
    }

    fn refuse(&self, row: &BatchRow, refusal: RowRefusal) -> Result<(), ImportError> {
        let advice = if refusal.is_conflict { " To update, pass --on-conflict update." } else { "" };
        let problem = RowProblem::new(row.line, refusal.field, Reason::advised(refusal.message, advice));
        self.reject(row.file, problem, &row.record)
    }

    /// Whether the missing record belongs to a collection of this run.
    fn may_come(&self, refusal: &RowRefusal) -> bool {
        let missing = refusal.missing.as_deref().unwrap_or_default();
        missing.is_empty() || self.coming.iter().any(|id| self.collection(*id).name == missing)
    }

    /// Writes deferred rows: first the records, then their relations, until a pass makes no progress.
    fn resolve_deferred(&self) -> Result<(), ImportError> {
        let mut stage = Stage::Partial;
        loop {
            let left = std::mem::replace(&mut *lock(&self.waiting), DeferredRows::new());
            if left.count == 0 {
                return Ok(());
            }
            let before = (left.count, left.begun);
            self.send_deferred(left, stage).unwrap_or_else(|failed| self.fail(failed));
            self.first_failure()?;
            let after = lock(&self.waiting);
            stage = if after.count == before.0 && after.begun == before.1 { Stage::Last } else { Stage::Partial };
        }
    }

    fn send_deferred(&self, mut left: DeferredRows, stage: Stage) -> Result<(), ImportError> {
        let repeated = std::mem::take(&mut left.repeated_keys);
        let (mut batch, mut bytes) = (Vec::<BatchRow>::new(), 0);
        let collection = |file: usize| self.collection(self.coming[file]);
        for row in left.read().map_err(ImportError::Fatal)? {
            let row = row.map_err(ImportError::Fatal)?;
            // Rows with repeated keys are settled first: the row behind a rejected one may be what the others wait for.
            if stage == Stage::Last && !repeated.is_empty() && !self.keys(&row).iter().any(|key| repeated.contains(key))
            {
                self.defer(&row)?;
                continue;
            }
            let is_full = batch.len() == BATCH_ROWS || bytes + row.record.len() > BATCH_BYTES;
            if let Some(first) = batch.first().filter(|first| is_full || first.file != row.file) {
                self.send(collection(first.file), &batch, stage)?;
                batch.clear();
                bytes = 0;
            }
            bytes += row.record.len();
            batch.push(row);
        }
        match batch.first() {
            Some(first) => self.send(collection(first.file), &batch, stage),
            None => Ok(()),
        }
    }

    fn name(&self, file: usize) -> String {
        lock(&self.files)[file].summary.source.clone()
    }

    /// Records a rejected row, or ends the import if rejects are not collected.
    fn reject(&self, file: usize, problem: RowProblem, text: &str) -> Result<(), ImportError> {
        let mut files = lock(&self.files);
        let File { summary, rejects, .. } = &mut files[file];
        let Some(rejects) = rejects else {
            return Err(ImportError::Row(Box::new(problem), summary.source.clone(), None));
        };
        summary.reject(rejects, problem, text).map_err(ImportError::Fatal)
    }

    fn fail(&self, failed: ImportError) {
        self.cancel.set();
        lock(&self.failed).push(failed);
    }

    /// Of several failures, returns the earliest in the file.
    fn first_failure(&self) -> Result<(), ImportError> {
        let line = |ended: &ImportError| match ended {
            ImportError::Row(problem, ..) => problem.line,
            _ => u64::MAX,
        };
        match std::mem::take(&mut *lock(&self.failed)).into_iter().min_by_key(line) {
            Some(ended) => Err(ended),
            None => Ok(()),
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
