//! The stored state of a database's restore: its position, its report, and marks on the records that it has decided.
//!
//! Invariant: every change of the job raises its `step`, so a run that has seen an older one changes nothing.

use super::plan::{Plan, Task};
use super::report::RestoreReport;
use super::source::{Cursor, Origin, Range};
use crate::database::transact::Attempt;
use crate::{ApiError, Catalog, Code, TransactionError, meta};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_catalog::reinstate::{FieldKey, Object};
use vivarium_consensus::{RangeCursor, Result, Transaction};
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, FieldId, Key, KeyRange, MetaKind, Space, Version};

/// Marks deleted per commit.
const CLEANED_MAX: usize = 2_000;
/// The undropped fields that are remembered: more than the dropped ones that any history lists.
const UNDROPPED_MAX: usize = 2_000;

/// The cells of a restore.
#[derive(Clone, Copy)]
pub(super) enum Part {
    Job = 0,
    Plan = 1,
    Undropped = 2,
    Marks = 3,
}

/// A restore, or the report of the last one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Job {
    /// Random.
    pub(super) id: u64,
    pub(super) step: u64,
    /// The version of the source.
    pub(super) version: Version,
    pub(super) is_undrop: bool,
    pub(super) is_cancelled: bool,
    /// Whether it has skipped values or links whose history had ended.
    pub(super) has_gaps: bool,
    pub(super) stage: Stage,
    /// How often writes have invalidated the open declarations before they were applied.
    pub(super) refusals: u32,
    /// The last mark that was deleted.
    cleaned: Option<Key>,
    pub(super) report: RestoreReport,
}

/// What a job does next.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Stage {
    /// Adds the closed declarations.
    Declare,
    Copy(Position),
    /// Finds the fields that cannot be required again.
    Decide,
    /// Applies the open declarations, with these fields optional.
    Open(Vec<FieldKey>),
    Clean,
    Done,
}

/// The page that is copied next.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Position {
    pub(super) task: usize,
    /// Which of the task's ranges.
    pub(super) member: usize,
    range: Range,
    after: Option<Vec<u8>>,
    pub(super) round: Round,
    /// The fields whose files it reads.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<FieldId>,
}

/// One pass over collections that refer to each other. Every second one begins at the newest records, so that a chain
/// of references to ever newer records takes two rounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Round {
    pub(super) patience: Patience,
    number: u64,
    /// Whether it has restored a record, or given one up.
    pub(super) has_decided: bool,
    pub(super) has_waiting: bool,
}

/// For which targets a record waits. Waiting first lets the loss of a record reach all that depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) enum Patience {
    /// All but those of `SET_NULL` references.
    #[default]
    All,
    /// Those of required references. The others are set afterwards.
    Required,
    None,
}

/// What a job has decided about a record. Kept only where a later page needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mark {
    Restored,
    Lost,
}

pub(super) type RecordId = (CollectionId, DocumentId);

/// `[9][database][0][part][rest]`
pub(super) fn cell_key(database: DatabaseId, part: Part, rest: &[u8]) -> Key {
    // The kind of unfinished imports, with the collection 0, which no catalog has: every release deletes and backs up
    // these cells with their database.
    meta::key(MetaKind::UnfinishedImport, database, &[&[0, 0, 0, 0, part as u8][..], rest].concat())
}

/// Whether a restore into the database has begun, and has not ended. It needs no master key.
pub(crate) fn is_unfinished(transaction: &Transaction, database: DatabaseId) -> Result<bool> {
    Ok(transaction.peek(&cell_key(database, Part::Plan, &[]))?.is_some())
}

impl Job {
    pub(super) fn new(id: u64, origin: &Origin, report: RestoreReport) -> Job {
        Job {
            id,
            step: 0,
            version: origin.version,
            is_undrop: origin.is_history,
            is_cancelled: false,
            has_gaps: false,
            stage: Stage::Declare,
            refusals: 0,
            cleaned: None,
            report,
        }
    }

    /// A job that was lost with its master key has left its plan and its marks, and counts as cancelled.
    pub(super) fn read(transaction: &mut Transaction, database: DatabaseId) -> Result<Option<Job>> {
        if let Some(job) = meta::get(transaction, &cell_key(database, Part::Job, &[]))? {
            return Ok(Some(job));
        }
        Ok(transaction.peek(&cell_key(database, Part::Plan, &[]))?.map(|plan| Job {
            id: 0,
            step: 0,
            version: plan.version,
            is_undrop: false,
            is_cancelled: true,
            has_gaps: false,
            stage: Stage::Clean,
            refusals: 0,
            cleaned: None,
            report: RestoreReport::default(),
        }))
    }

    pub(super) fn save(&mut self, transaction: &mut Transaction, database: DatabaseId) {
        self.step += 1;
        meta::put_confidential(transaction, cell_key(database, Part::Job, &[]), &*self);
    }

    /// Whether no step was taken since `seen` was read.
    pub(super) fn is_at(&self, seen: &Job) -> bool {
        (self.id, self.step) == (seen.id, seen.step)
    }

    pub(super) fn is_for(&self, names: &[String]) -> bool {
        !self.is_cancelled && BTreeSet::from_iter(names) == BTreeSet::from_iter(&self.report.names)
    }

    /// Whether a catalog has all that the job was asked for.
    pub(super) fn is_still_declared(&self, catalog: &Catalog) -> bool {
        let has = |object: &Object<'_>, name: &str| {
            object.name == name || object.fields.iter().any(|field| object.coordinate(field) == name)
        };
        let objects = Object::all(catalog);
        self.report.names.iter().all(|name| objects.iter().any(|object| has(object, name)))
    }

    /// The refusal of another restore.
    pub(super) fn obstacle(&self) -> ApiError {
        let message = format!(
            "Nothing was restored. The {} of {} from version {} is unfinished: run it again, or give it up with \
             `vivarium undrop --cancel`.",
            if self.is_undrop { "undrop" } else { "restore" },
            self.report.names.join(", "),
            self.version
        );
        ApiError::new(Code::PreconditionFailed, message)
    }

    pub(super) fn cursor(&self, position: &Position) -> Cursor {
        let (after, reverse) = (position.after.clone(), position.round.number % 2 == 1);
        Cursor { job: self.id, step: self.step, range: position.range, after, reverse, files: position.files.clone() }
    }

    pub(super) fn cancel(&mut self) {
        (self.is_cancelled, self.stage) = (true, Stage::Clean);
    }

    /// Deletes some marks; after the last of them, the plan.
    pub(super) async fn clean(&mut self, attempt: &mut Attempt<'_>) -> std::result::Result<(), TransactionError> {
        let database = attempt.database.id();
        let marks = KeyRange::prefix(&cell_key(database, Part::Marks, &[]));
        let mut cursor = RangeCursor::new(Space::Meta, marks).recording_rows();
        if let Some(last) = &self.cleaned {
            cursor.skip_through(last);
        }
        let rows = cursor.next(&mut attempt.transaction, CLEANED_MAX).await?.unwrap_or_default();
        for (key, _) in &rows {
            attempt.transaction.delete(Space::Meta, Key::from(&**key));
        }
        self.cleaned = if cursor.has_ended() { None } else { rows.last().map(|(key, _)| Key::from(&**key)) };
        if self.cleaned.is_some() {
            return Ok(());
        }
        if !self.is_cancelled {
            let plan = Plan::read(&attempt.transaction, database)?;
            let mut fields = undropped(&mut attempt.transaction, database)?;
            fields.extend(plan.selection.fields.iter().filter(|_| self.is_undrop).map(|field| (self.version, *field)));
            let newest = &fields[fields.len().saturating_sub(UNDROPPED_MAX)..];
            meta::put(&mut attempt.transaction, cell_key(database, Part::Undropped, &[]), &newest);
            let RestoreReport { names, records, values, links, losses, .. } = &self.report;
            let lost: u64 = losses.iter().map(|loss| loss.count).sum();
            let detail =
                format!("{}: {records} records, {values} values, {links} links, {lost} lost", names.join(", "));
            attempt.audit("restore.end", &detail)?;
        }
        attempt.transaction.delete(Space::Meta, cell_key(database, Part::Plan, &[]));
        self.stage = Stage::Done;
        Ok(())
    }
}

impl Stage {
    /// The start of a task, or what follows the last one.
    pub(super) fn at_task(plan: &Plan, task: usize) -> Stage {
        Stage::at(plan, task, 0, Round::default())
    }

    fn at(plan: &Plan, task: usize, member: usize, round: Round) -> Stage {
        match plan.tasks.get(task) {
            Some(each) => {
                let (range, files) = (plan.range(each, member), plan.files(each, member));
                Stage::Copy(Position { task, member, range, after: None, round, files })
            }
            None => Stage::Decide,
        }
    }
}

impl Position {
    /// Whether the records that exist now were not restored by this job.
    pub(super) fn is_first_round(&self) -> bool {
        (self.round.patience, self.round.number) == (Patience::All, 0)
    }

    /// The next page of the same range.
    pub(super) fn after(self, key: Vec<u8>) -> Stage {
        Stage::Copy(Position { after: Some(key), ..self })
    }

    /// What follows the last page of its range.
    pub(super) fn after_range(self, plan: &Plan) -> Stage {
        let Position { task, member, round, .. } = self;
        if matches!(&plan.tasks[task], Task::Records { collections, .. } if member + 1 < collections.len()) {
            return Stage::at(plan, task, member + 1, round);
        }
        let (patience, number) = match round.patience {
            _ if !round.has_waiting => return Stage::at_task(plan, task + 1),
            // Each record is decided once, so their number bounds the rounds.
            patience if round.has_decided => (patience, round.number + 1),
            Patience::All => (Patience::Required, 0),
            Patience::Required | Patience::None => (Patience::None, 0),
        };
        Stage::at(plan, task, 0, Round { patience, number, ..Round::default() })
    }
}

/// The fields that were undropped, each with the version that it came from.
pub(super) fn undropped(transaction: &mut Transaction, database: DatabaseId) -> Result<Vec<(Version, FieldKey)>> {
    Ok(meta::get(transaction, &cell_key(database, Part::Undropped, &[]))?.unwrap_or_default())
}

/// The marks of those records that have one. Only the job writes them, so its cell stands for them in the read set.
pub(super) fn marks(
    transaction: &Transaction,
    database: DatabaseId,
    records: impl Iterator<Item = RecordId>,
) -> Result<BTreeMap<RecordId, Mark>> {
    let mut marks = BTreeMap::new();
    for record in records {
        marks.extend(meta::peek::<Mark>(transaction, &mark_key(database, record))?.map(|mark| (record, mark)));
    }
    Ok(marks)
}

pub(super) fn put_mark(transaction: &mut Transaction, database: DatabaseId, record: RecordId, mark: Mark) {
    meta::put(transaction, mark_key(database, record), &mark);
}

fn mark_key(database: DatabaseId, (collection, id): RecordId) -> Key {
    cell_key(database, Part::Marks, &[&collection.0.to_be_bytes()[..], &id.0].concat())
}
