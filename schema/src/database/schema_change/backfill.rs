//! Works through rows that are there in bounded batches, each its own transaction: fills fields, writes index entries and links,
//! clears away what is gone. The next batch is read while the last one commits.
//!
//! Invariant: what lies before the place that is written down is done. Each batch writes it with its work, so that a node that goes
//! on with a change begins there. Any batch may run twice.

use super::catalog_store::{self, ResumePoint};
use super::pairs::{self, LinkState};
use super::progress::{Board, Step};
use super::record_migrator::{InvalidDocument, Record, RecordMigrator};
use super::throttle::{TINY_BATCH_ROWS, Throttle};
use crate::catalog::{Collection, Conversion, Pairs};
use crate::database::size;
use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::time::Duration;
use vivarium_consensus::{CommitOptions, Consistency, Error, Node, Transaction};
use vivarium_storage::engine::{Bytes, Scan};
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{Cell, DatabaseId, Document, Key, KeyRange, Space, Version, key};

/// Rows that are worked on before others have their turn.
const SCAN_ROWS: usize = 256;
/// Bytes of rows after which a batch is full, however few rows that are.
const BATCH_BYTES: usize = 1 << 20;
/// Tries of one batch. Each conflict halves it; one document alone conflicts only with itself.
const BATCH_TRIES_MAX: u32 = 50;
/// How long one batch may take.
const BATCH_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a batch waits after its n-th failure, times n.
const PAUSE: Duration = Duration::from_millis(5);

/// Why a backfill ends early.
#[derive(Debug)]
pub(super) enum BackfillError {
    /// A document does not fit, in a sentence.
    InvalidDocument(String),
    /// Another node finished or took back the change.
    Superseded,
    /// The layer below.
    Consensus(Error),
}

impl From<Error> for BackfillError {
    fn from(error: Error) -> BackfillError {
        BackfillError::Consensus(error)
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

/// The work of a schema change, as one node does it.
pub(super) struct Backfill<'a> {
    node: &'a Node,
    database: DatabaseId,
    report: &'a Board,
    /// The commit that wrote the work down: while it is the newest of that cell, the work is ours.
    pending_version: Version,
    /// How far it is.
    resume_point: ResumePoint,
    throttle: Throttle<'a>,
}

/// What is done with the rows of a range.
#[derive(Clone, Copy)]
pub(super) enum Task<'a> {
    /// Records are made to fit, and get their entries in every index that is not ready.
    Migrate(&'a RecordMigrator<'a>, &'a Collection),
    /// Records fit already, and get these entries.
    Index(&'a RecordMigrator<'a>, &'a Collection),
    /// Records that were related get links, from one of the places that say so.
    Link(&'a Conversion, &'a Pairs),
    /// What no catalog speaks of goes.
    Clear(Space),
}

impl Task<'_> {
    fn space(&self) -> Space {
        match self {
            Task::Migrate(..) | Task::Index(..) => Space::Document,
            Task::Link(..) => Space::Index,
            Task::Clear(space) => *space,
        }
    }
}

/// Work on some rows, ready to commit.
struct Batch {
    transaction: Transaction,
    rows: u64,
    changed: u64,
    /// Where the next one begins; `None` behind the last one.
    next: Option<Key>,
}

impl<'a> Backfill<'a> {
    /// Goes on with the work that a commit wrote down, from a place on.
    pub(super) fn new(
        (node, database, report): (&'a Node, DatabaseId, &'a Board),
        pending_version: Version,
        resume_point: ResumePoint,
    ) -> Backfill<'a> {
        Backfill { node, database, report, pending_version, resume_point, throttle: Throttle::new(node) }
    }

    /// How many records were written or had entries written, before an interruption too.
    pub(super) fn changed(&self) -> u64 {
        self.resume_point.changed
    }

    /// Does a part of the work, or what is left of it. A part has the same number whenever the work goes on.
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
                if runtime::mutant("backfill-01") && !range.is_empty() {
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
            self.report.begin(&collection.name, Step::Fill, self.resume_point.rows, of);
        }
        self.batches(task, range).await
    }

    /// Works through a range, a batch at a time, each as small as it must be.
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

    /// Commits a batch, with the place behind it. Returns the rest of its range, and the batch that follows if that was read
    /// meanwhile.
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
        catalog_store::put_resume_point(&mut transaction, self.database, &resume_point);
        let commit = transaction.commit(CommitOptions::default(), deadline());
        let (committed, following) = tokio::join!(commit, self.prefetch(task, &rest));
        committed?;
        self.resume_point = resume_point;
        if let Task::Migrate(..) | Task::Index(..) = task {
            self.report.add(rows);
        }
        self.throttle.step(1).await;
        Ok((rest, following))
    }

    /// The batch that follows, read while the one before it commits. None beside clients, who need the machine, or where it would
    /// conflict with that one.
    async fn prefetch(&self, task: Task<'_>, rest: &KeyRange) -> Option<Batch> {
        let is_independent = match task {
            Task::Migrate(migrator, collection) => migrator.has_independent_records(collection),
            Task::Index(..) | Task::Link(..) | Task::Clear(_) => true,
        };
        if self.throttle.is_shared() || rest.is_empty() || !is_independent {
            return None;
        }
        // What does not fit yet may fit after that commit: it is looked at again.
        self.batch(task, rest, self.throttle.rows()).await.ok()
    }

    /// Waits after an error that the next try may not meet.
    async fn failed(&mut self, error: Error, tries: u32) -> Result<(), BackfillError> {
        match error {
            _ if tries >= BATCH_TRIES_MAX => return Err(error.into()),
            Error::TooLarge { .. } if !self.throttle.shrink() => return Err(error.into()),
            // Every batch may run twice, so an unknown outcome is a try like any other.
            Error::TooLarge { .. } | Error::Conflict | Error::UnknownOutcome => {
                self.throttle.shrink();
            }
            // The cluster gets another leader, or the node another store.
            Error::Unavailable { retry_after } => runtime::sleep(retry_after).await,
            Error::Reopened => {}
            other => return Err(other.into()),
        }
        runtime::sleep(PAUSE * tries).await;
        Ok(())
    }

    /// Works on the first rows of a range.
    async fn batch(&self, task: Task<'_>, range: &KeyRange, rows_max: usize) -> Result<Batch, BackfillError> {
        let mut transaction = self.node.begin(Consistency::Strong, deadline()).await?;
        // A commit of another node that changes the schema conflicts with this one.
        transaction.catalog_version(self.database);
        if catalog_store::pending_version(&mut transaction, self.database).await? != Some(self.pending_version) {
            return Err(BackfillError::Superseded);
        }
        let (mut rows, mut changed, mut bytes) = (0, 0, 0);
        let mut rest = range.clone();
        loop {
            let scan = Scan { range: rest.clone(), reverse: false, limit: SCAN_ROWS.min(rows_max - rows) };
            let found = transaction.scan_rows(task.space(), &scan).await?;
            rows += found.len();
            bytes += found.iter().map(|(key, cell)| key.len() + cell.value.len()).sum::<usize>();
            changed += self.process(task, &mut transaction, &found).await?;
            let next = found.last().filter(|_| found.len() == scan.limit).map(|(last, _)| key::successor(last));
            match next {
                Some(start) if rows < rows_max && bytes < BATCH_BYTES => rest.start = start,
                next => return Ok(Batch { transaction, rows: rows as u64, changed, next }),
            }
            tokio::task::yield_now().await;
        }
    }

    /// Returns how many records were written or had entries written.
    async fn process(
        &self,
        task: Task<'_>,
        transaction: &mut Transaction,
        rows: &[(Bytes, Cell)],
    ) -> Result<u64, BackfillError> {
        match task {
            Task::Migrate(migrator, collection) => {
                Ok(migrator.records(transaction, collection, &records(rows)?).await?)
            }
            Task::Index(migrator, collection) => Ok(migrator.entries(transaction, collection, &records(rows)?).await?),
            Task::Link(links, from) => self.link((links, from), transaction, rows).await,
            Task::Clear(space) => {
                rows.iter().for_each(|(row, _)| transaction.delete(space, (**row).into()));
                Ok(0)
            }
        }
    }

    async fn link(
        &self,
        (links, from): (&Conversion, &Pairs),
        transaction: &mut Transaction,
        rows: &[(Bytes, Cell)],
    ) -> Result<u64, BackfillError> {
        let Conversion::Links { near, far, .. } = links else { return Ok(0) };
        let mut found = Vec::with_capacity(rows.len());
        for (row, cell) in rows {
            found.extend(pairs::pair(from, row, cell)?);
        }
        // An entry may outlive a record that it leads to.
        let end = |collection, id| key::document(self.database, collection, id);
        let ends: Vec<Key> = found.iter().flat_map(|(one, other)| [end(*near, *one), end(*far, *other)]).collect();
        let ends = transaction.get_many(Space::Document, &ends).await?;
        let alive = found.into_iter().zip(ends.chunks(2)).filter(|(_, ends)| ends.iter().all(Option::is_some));
        // A planted bug: of the links of a batch, the first one is forgotten.
        let forgotten = usize::from(runtime::mutant("conv-03"));
        let mut alive: BTreeSet<_> = alive.map(|(pair, _)| pair).collect();
        alive = alive.into_iter().skip(forgotten).collect();
        if !alive.is_empty() {
            runtime::sometimes("links are made of what was related in another way");
        }
        pairs::link(transaction, self.database, links, &alive, LinkState::Linked);
        Ok(0)
    }
}

/// Stored rows as records that their transaction has not written.
pub(super) fn records(rows: &[(Bytes, Cell)]) -> Result<Vec<Record>, Error> {
    let record = |(row, cell): &(Bytes, Cell)| -> Result<Record, Error> {
        Document::open(&cell.value)?;
        Ok(Record { id: key::document_id(row)?, before: Some(cell.clone()), after: Some(cell.clone()) })
    };
    rows.iter().map(record).collect()
}

/// The part of a range that has rows now. Those that come later fit already, so that work on it ends however fast others write.
pub(super) async fn occupied_range(node: &Node, space: Space, mut range: KeyRange) -> Result<Option<KeyRange>, Error> {
    let mut transaction = node.begin(Consistency::Strong, deadline()).await?;
    transaction.read_only();
    let scan = Scan { range: range.clone(), reverse: true, limit: 1 };
    let rows = transaction.scan_many(space, &[scan]).await?.pop().unwrap_or_default();
    let Some((last, _)) = rows.first() else { return Ok(None) };
    range.end = key::successor(last);
    Ok(Some(range))
}
