//! Processes existing rows in bounded batches, one transaction each: migrates documents, writes index entries and
//! links, and deletes dropped data. The next batch is read while the previous one commits.
//!
//! Invariant: all rows before the stored resume point are done. Each batch commits it atomically with its writes, and
//! is idempotent.

use super::catalog_store::{self, ResumePoint};
use super::pairs::{self, LinkState};
use super::progress::{ProgressReport, SchemaChangeStep};
use super::record_migrator::{InvalidDocument, Migrated, Record, RecordMigrator, too_large};
use super::throttle::{TINY_BATCH_ROWS, Throttle};
use crate::catalog::{Collection, Conversion, Pairs};
use crate::commit::OpenTransaction;
use crate::database::background::{SHORTEN_RECORD, crashed_at};
use crate::database::state::size;
use crate::{commit, feature_level};
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, FeatureLevel, Node, RangeCursor, Transaction};
use vivarium_storage::crashes::Work;
use vivarium_storage::engine::{Bytes, KeyPrefix, Scan};
use vivarium_storage::meter::Exceeded;
use vivarium_storage::runtime::{self, BoxFuture, Instant};
use vivarium_storage::{Cell, DatabaseId, Document, Key, KeyRange, Space, Version, key, meter};

/// Rows processed before yielding to other tasks.
const SCAN_ROWS: usize = 256;
/// A batch ends once it has read this many bytes, regardless of its row count.
const BATCH_BYTES: usize = 1 << 20;
/// The same for what it has built. Defaults and index entries can be a thousand times the size of their record.
pub(super) const BATCH_BUILT_BYTES: usize = 2 << 20;
/// Attempts per batch. Each conflict halves the batch, down to a single document.
const BATCH_TRIES_MAX: u32 = 50;
/// How long one batch may take.
pub(super) const BATCH_TIMEOUT: Duration = Duration::from_secs(30);
/// Linear backoff: a batch waits n times this after its n-th failure.
const PAUSE: Duration = Duration::from_millis(5);
/// How long a batch waits after it found a disk full.
const DISK_FULL_PAUSE: Duration = Duration::from_millis(250);

/// Why a backfill ends early.
#[derive(Debug)]
pub(super) enum BackfillError {
    /// A document violates the target schema; holds the message.
    InvalidDocument(String),
    /// Another node finished, rolled back or took over the change.
    Superseded,
    /// A node error.
    Consensus(Error),
}

impl From<Error> for BackfillError {
    fn from(error: Error) -> BackfillError {
        BackfillError::Consensus(error)
    }
}

impl From<Exceeded> for BackfillError {
    fn from(exceeded: Exceeded) -> BackfillError {
        InvalidDocument::from(exceeded).into()
    }
}

impl From<InvalidDocument> for BackfillError {
    fn from(invalid: InvalidDocument) -> BackfillError {
        match invalid {
            InvalidDocument::Data(_, sentence) => BackfillError::InvalidDocument(sentence),
            InvalidDocument::Consensus(error) => BackfillError::Consensus(error),
        }
    }
}

/// A deadline for one transaction.
pub(super) fn deadline() -> Instant {
    runtime::now() + BATCH_TIMEOUT
}

/// One node's execution of a pending change.
pub(super) struct Backfill<'a> {
    node: &'a Node,
    database: DatabaseId,
    report: &'a ProgressReport,
    /// The version of the pending change's cell. The backfill is superseded when it changes.
    pending_version: Version,
    /// Progress so far.
    resume_point: ResumePoint,
    throttle: Throttle<'a>,
    /// What its crashes count against.
    work: Work,
}

/// The action applied to the rows of a range.
#[derive(Clone, Copy)]
pub(super) enum Task<'a> {
    /// Migrate records, and add them to every index that is not ready.
    Migrate(&'a RecordMigrator<'a>, &'a Collection),
    /// Only add records to the indexes that are not ready.
    Index(&'a RecordMigrator<'a>, &'a Collection),
    /// Create links from one source of related pairs.
    Link(&'a Conversion, &'a Pairs),
    /// Write the chunks of files again, so that the commit seals them as their records, or leaves them plain.
    Reseal,
    /// Delete the rows of a dropped collection or index.
    Clear(Space),
}

impl Task<'_> {
    fn space(&self) -> Space {
        match self {
            Task::Migrate(..) | Task::Index(..) | Task::Reseal => Space::Document,
            Task::Link(..) => Space::Index,
            Task::Clear(space) => *space,
        }
    }
}

/// Work on some rows, ready to commit.
struct Batch {
    transaction: OpenTransaction,
    rows: u64,
    changed: u64,
    /// The start of the next batch; `None` after the last.
    next: Option<Key>,
}

impl<'a> Backfill<'a> {
    /// Continues a pending change at a resume point.
    pub(super) fn new(
        (node, database, report): (&'a Node, DatabaseId, &'a ProgressReport),
        pending_version: Version,
        resume_point: ResumePoint,
        work: Work,
    ) -> Backfill<'a> {
        Backfill { node, database, report, pending_version, resume_point, throttle: Throttle::new(node), work }
    }

    /// The number of records rewritten or indexed, including before any interruption.
    pub(super) fn changed(&self) -> u64 {
        self.resume_point.changed
    }

    /// Runs the remainder of a task. Task numbers must be the same on every resume.
    pub(super) async fn run_task(
        &mut self,
        number: u32,
        task: Task<'_>,
        mut range: KeyRange,
    ) -> Result<(), BackfillError> {
        match number.cmp(&self.resume_point.task) {
            Ordering::Less => return Ok(()),
            Ordering::Greater => {
                self.resume_point =
                    ResumePoint { task: number, changed: self.resume_point.changed, ..ResumePoint::default() }
            }
            Ordering::Equal if self.resume_point.next.is_empty() => {}
            Ordering::Equal => {
                runtime::sometimes("a schema change goes on at the place where it was");
                range.start = self.resume_point.next.clone();
                // Planted bug: a resumed backfill skips its first row.
                if runtime::mutant("resumed-backfill-skips-first-row") && !range.is_empty() {
                    range.start = self.batch(task, &range, 1).await?.next.unwrap_or(range.start);
                }
            }
        }
        let Some(range) = occupied_range(self.node, task.space(), range).await? else { return Ok(()) };
        if let Task::Migrate(_, collection) | Task::Index(_, collection) = task {
            if self.resume_point.rows > 0 {
                runtime::sometimes("a backfill resumes in the middle of a collection");
            }
            let of = size::records(self.node, self.database, collection.id).await?;
            self.report.begin(&collection.name, SchemaChangeStep::Fill, self.resume_point.rows, of);
        }
        self.batches(task, range).await
    }

    /// Processes a range batch by batch, shrinking batches that fail.
    async fn batches(&mut self, task: Task<'_>, mut range: KeyRange) -> Result<(), BackfillError> {
        let (mut prefetch, mut tries) = (None, 0);
        loop {
            let is_interrupted = runtime::buggify("buggify: a backfill is interrupted after a tiny batch");
            let batch = match prefetch.take() {
                Some(batch) => Ok(batch),
                None if is_interrupted => self.batch(task, &range, TINY_BATCH_ROWS).await,
                None => self.batch(task, &range, self.throttle.rows()).await,
            };
            let committed = match batch {
                Ok(batch) => self.commit(task, &range, batch).await,
                Err(error) => Err(error),
            };
            match committed {
                Ok((rest, _)) if rest.is_empty() => return Ok(()),
                // The caller reloads the change and its resume point, as it would after a crash.
                Ok(_) if is_interrupted => return Err(BackfillError::Superseded),
                Ok((rest, following)) => (range, prefetch, tries) = (rest, following, 0),
                Err(BackfillError::Consensus(error)) => {
                    tries += 1;
                    self.failed(error, tries).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    /// Commits a batch with its resume point. Returns the remaining range and the prefetched batch, if any.
    async fn commit(
        &mut self,
        task: Task<'_>,
        range: &KeyRange,
        batch: Batch,
    ) -> Result<(KeyRange, Option<Batch>), BackfillError> {
        let Batch { mut transaction, rows, changed, next } = batch;
        let rest = KeyRange { start: next.unwrap_or_else(|| range.end.clone()), end: range.end.clone() };
        let resume_point = ResumePoint {
            task: self.resume_point.task,
            rows: self.resume_point.rows + rows,
            changed: self.resume_point.changed + changed,
            next: rest.start.clone(),
        };
        transaction.check_reserve().await?;
        catalog_store::put_resume_point(&mut transaction, self.database, &resume_point);
        let commit = commit::commit_internal(transaction, deadline());
        let (committed, following) = tokio::join!(commit, self.prefetch(task, &rest));
        committed?;
        self.resume_point = resume_point;
        if let Task::Migrate(..) | Task::Index(..) = task {
            self.report.add(rows);
        }
        self.throttle.step(1).await;
        Ok((rest, following))
    }

    /// Prepares the next batch while the current one commits, unless clients are writing or the two would conflict.
    async fn prefetch(&self, task: Task<'_>, rest: &KeyRange) -> Option<Batch> {
        let is_independent = match task {
            Task::Migrate(migrator, collection) => migrator.has_independent_records(collection),
            Task::Index(..) | Task::Link(..) | Task::Reseal | Task::Clear(_) => true,
        };
        if self.throttle.is_shared() || rest.is_empty() || !is_independent {
            return None;
        }
        // An error may disappear after that commit, so the batch is simply read again.
        self.batch(task, rest, self.throttle.rows()).await.ok()
    }

    /// Backs off after a retryable error, and returns any other.
    async fn failed(&mut self, error: Error, tries: u32) -> Result<(), BackfillError> {
        match error {
            _ if tries >= BATCH_TRIES_MAX => return Err(error.into()),
            Error::TooLarge { .. } if !self.throttle.shrink() => return Err(error.into()),
            // Batches are idempotent, so an unknown outcome can be retried.
            Error::TooLarge { .. } | Error::HoldsTooMuch | Error::Conflict | Error::UnknownOutcome => {
                self.throttle.shrink();
            }
            // An election or a store replacement is in progress.
            Error::Unavailable { retry_after } => runtime::sleep(retry_after).await,
            Error::Reopened | Error::ShardsUnavailable(_) => {}
            // The runner rolls the change back, or starts this batch again.
            Error::DiskFull { .. } => {
                runtime::sleep(DISK_FULL_PAUSE).await;
                return Err(error.into());
            }
            other => return Err(other.into()),
        }
        runtime::sleep(PAUSE * tries).await;
        Ok(())
    }

    /// Processes the first rows of a range.
    fn batch<'f>(
        &'f self,
        task: Task<'f>,
        range: &'f KeyRange,
        rows_max: usize,
    ) -> BoxFuture<'f, Result<Batch, BackfillError>> {
        Box::pin(async move {
            let mut transaction = commit::begin(self.node, Consistency::Strong, deadline()).await?;
            // Reading the catalog version makes this batch conflict with any catalog change.
            transaction.catalog_version(self.database);
            if catalog_store::pending_version(&mut transaction, self.database).await? != Some(self.pending_version) {
                return Err(BackfillError::Superseded);
            }
            if let Task::Link(..) | Task::Clear(_) = task {
                transaction.leave_sealed();
            }
            if let Task::Clear(space) = task
                && self.retire(&mut transaction, space, range).await?
            {
                return Ok(Batch { transaction, rows: 0, changed: 0, next: None });
            }
            let (mut rows, mut changed, mut bytes) = (0, 0, 0);
            let mut cursor = RangeCursor::new(task.space(), range.clone()).recording_rows().with_bytes_max(BATCH_BYTES);
            loop {
                let found = cursor.next(&mut transaction, SCAN_ROWS.min(rows_max - rows)).await?.unwrap_or_default();
                let done = meter::guard(pin!(self.process(task, &mut transaction, &found))).await?;
                (rows, changed) = (rows + done.records, changed + done.changed);
                // With what a commit adds to each write, a record can exceed it although its entries alone do not.
                if let (Task::Migrate(_, collection) | Task::Index(_, collection), 1) = (task, rows)
                    && let (Some((row, _)), Err(_)) = (found.first(), transaction.check_size())
                {
                    return Err(too_large(collection, key::document_id(row).map_err(Error::from)?).into());
                }

                bytes += found.iter().map(|(key, cell)| key.len() + cell.value.len()).sum::<usize>();
                let left = found.get(done.records).map(|(row, _)| Key::from(&**row));
                let is_full = bytes >= BATCH_BYTES || transaction.written_bytes() >= BATCH_BUILT_BYTES;
                if left.is_some() || cursor.has_ended() || rows >= rows_max || is_full {
                    let next = left.or_else(|| cursor.rest().map(|rest| rest.start.clone()));
                    return Ok(Batch { transaction, rows: rows as u64, changed, next });
                }
                tokio::task::yield_now().await;
            }
        })
    }

    /// Deletes all rows of a dropped collection or index with one marker, if they are many and that is possible.
    async fn retire(&self, transaction: &mut Transaction, space: Space, range: &KeyRange) -> Result<bool, Error> {
        // The chunks of files have several prefixes.
        let is_first_batch =
            |prefix: &KeyPrefix| *range.start == prefix.bytes && range.is_within_prefix(prefix.bytes.len());
        let Some(prefix) = KeyPrefix::of(space, &range.start).filter(is_first_batch) else { return Ok(false) };

        let retires = transaction.may_retire(prefix)
            && transaction.is_worth_marking(prefix).await?
            && feature_level::try_require(self.node, transaction, FeatureLevel::RELEASE_0_6).await?;
        if retires {
            transaction.retire(prefix);
        }
        Ok(retires)
    }

    /// Processes the first rows, or all.
    async fn process(
        &self,
        task: Task<'_>,
        transaction: &mut Transaction,
        rows: &[(Bytes, Cell)],
    ) -> Result<Migrated, BackfillError> {
        let all = Migrated { records: rows.len(), changed: 0 };
        match task {
            Task::Migrate(migrator, collection) | Task::Index(migrator, collection) => {
                let records = records(rows)?;
                let ids = Vec::from_iter(records.iter().map(|record| record.id));
                let crashed = || BackfillError::InvalidDocument(crashed_at(collection, ids[0], SHORTEN_RECORD).message);
                let step = self.work.step(&ids).ok_or_else(crashed)?;
                let records = &records[..step.records];
                Ok(if let Task::Migrate(..) = task {
                    step.run(pin!(migrator.records(transaction, collection, records))).await?
                } else {
                    step.run(pin!(migrator.entries(transaction, collection, records))).await?
                })
            }
            Task::Link(links, from) => Ok(link(self.database, (links, from), transaction, rows).await.map(|()| all)?),
            Task::Reseal => {
                rows.iter()
                    .for_each(|(row, cell)| transaction.put(Space::Document, (**row).into(), cell.value.to_vec()));
                Ok(all)
            }
            Task::Clear(space) => {
                rows.iter().for_each(|(row, _)| transaction.delete(space, (**row).into()));
                Ok(all)
            }
        }
    }
}

/// Creates the links for some entries of a source of pairs.
pub(super) async fn link(
    database: DatabaseId,
    (links, from): (&Conversion, &Pairs),
    transaction: &mut Transaction,
    rows: &[(Bytes, Cell)],
) -> Result<(), Error> {
    let Conversion::Links { near, far, .. } = links else { return Ok(()) };
    let mut found = Vec::with_capacity(rows.len());
    for (row, cell) in rows {
        found.extend(pairs::pair(from, row, cell)?);
    }
    // An entry may outlive a record that it refers to.
    let end = |collection, id| key::document(database, collection, id);
    let ends: Vec<Key> = found.iter().flat_map(|(one, other)| [end(*near, *one), end(*far, *other)]).collect();
    let ends = transaction.documents_exist(&ends).await?;
    let alive = found.into_iter().zip(ends.chunks(2)).filter(|(_, ends)| !ends.contains(&false));
    // Planted bug: the first link of each batch is lost.
    let forgotten = usize::from(runtime::mutant("link-conversion-skips-first-pair"));
    let mut alive: BTreeSet<_> = alive.map(|(pair, _)| pair).collect();
    alive = alive.into_iter().skip(forgotten).collect();
    if !alive.is_empty() {
        runtime::sometimes("links are made of what was related in another way");
    }
    pairs::link(transaction, database, links, &alive, LinkState::Linked);
    Ok(())
}

/// Wraps stored rows as unmodified records.
pub(super) fn records(rows: &[(Bytes, Cell)]) -> Result<Vec<Record>, Error> {
    let record = |(row, cell): &(Bytes, Cell)| -> Result<Record, Error> {
        Document::open(&cell.value)?;
        Ok(Record { id: key::document_id(row)?, before: Some(cell.clone()), after: Some(cell.clone()) })
    };
    rows.iter().map(record).collect()
}

/// Truncates a range after its current last row. Writers migrate later rows themselves, so a backfill terminates under
/// any write load.
pub(super) async fn occupied_range(node: &Node, space: Space, range: KeyRange) -> Result<Option<KeyRange>, Error> {
    let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
    transaction.read_only();
    transaction.leave_sealed();
    let scan = Scan { range: range.clone(), reverse: true, limit: 1 };
    let rows = transaction.scan_many(space, &[scan]).await?.pop().unwrap_or_default();
    Ok(rows.first().map(|(last, _)| KeyRange::inclusive(range.start, last)))
}
