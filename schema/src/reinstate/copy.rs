//! Writes one page of the source in one transaction, together with the job's next position.
//!
//! Invariant: a page only adds records and links, and fills nulls. What exists today stays as it is.

use super::job::{self, Job, Mark, Position, RecordId, Stage};
use super::plan::{Plan, Task};
use super::report::{Cause, RestoreReport};
use super::source::{Page, ROWS_MAX, Rest, Row};
use super::{RestoreProgress, Restores, current, ended};
use crate::auth::account::{Account, Revival};
use crate::auth::user::User;
use crate::catalog::{Collection, Owner, foreign_keys};
use crate::database::transact::Attempt;
use crate::field_path::referenced_ids;
use crate::file::Content;
use crate::view::{LinkIndexes, View};
use crate::write::{Deferred, Origin, Rejection, Reviver, Writer};
use crate::{ApiError, Code, GlobalId, Session, TransactionError};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_catalog::reinstate::{FieldKey, Object, Transfer, counterpart_of, field_of};
use vivarium_consensus::Error;
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, CollectionId, Document, DocumentId, Version};

/// The state of one attempt at a page.
pub(super) struct Copier<'a> {
    pub(super) plan: &'a Plan,
    pub(super) transfer: Transfer<'a>,
    pub(super) reviver: Reviver<'a>,
    pub(super) report: &'a mut RestoreReport,
    pub(super) position: &'a mut Position,
    /// The version of the source.
    pub(super) version: Version,
    pub(super) now_micros: i64,
    /// Those of the page's records, and of the records that they refer to.
    pub(super) marks: BTreeMap<RecordId, Mark>,
    /// Those of them that were erased after the source. Nothing of them comes back.
    pub(super) erased: BTreeSet<RecordId>,
    /// The marks that this page sets.
    pub(super) new_marks: Vec<(RecordId, Mark)>,
    /// The users that this page restores.
    pub(super) users: Vec<(GlobalId, Cell, Revival)>,
}

/// What has a record's id today.
pub(super) enum Holder {
    /// That record.
    Same(Cell),
    /// A record that was created later. It must not get what belonged to the earlier one.
    Other,
    Nobody,
}

impl<'f> Restores<'f> {
    /// Writes a page if it is the one that the job wants, and runs the job until it wants the next.
    pub(super) fn copy_page(
        self,
        session: &'f Session,
        page: &'f Page,
    ) -> BoxFuture<'f, Result<RestoreProgress, TransactionError>> {
        Box::pin(async move {
            let is_damaged = |row: &Row| Document::open(&row.document).is_err() || row.written == Version::UNCOMMITTED;
            if page.records.len() + page.links.len() > ROWS_MAX || page.records.iter().any(is_damaged) {
                return Err(ApiError::new(Code::BadUserInput, "The page is too long, or has a corrupt record.").into());
            }
            let mut taken = page.records.len();
            loop {
                match self.commit_page(session, page, taken).await {
                    // Today's records may be much larger than those of the source.
                    Err(TransactionError::Consensus(Error::TooLarge { .. })) if taken > 0 => taken /= 2,
                    job => return self.advance(session, job?).await,
                }
            }
        })
    }

    async fn commit_page(self, session: &Session, page: &Page, taken: usize) -> Result<Job, TransactionError> {
        let copied = self.database.transact(self.restore_options(), |attempt| {
            attempt.has_diagnostics = true;
            Box::pin(async move {
                let mut job = current(attempt, session).await?;
                if job.id != page.cursor.job {
                    return Err(ended().into());
                }
                if let Stage::Copy(position) = job.stage.clone()
                    && job.step == page.cursor.step
                {
                    job.stage = write(attempt, &mut job, position, page, taken).await?;
                    job.save(&mut attempt.transaction, self.database.id());
                }
                Ok(job)
            })
        });
        copied.await
    }
}

/// Writes the links and the first `taken` records of a page, and returns the stage that follows. If none is taken, the
/// first is too large.
async fn write(
    attempt: &mut Attempt<'_>,
    job: &mut Job,
    mut position: Position,
    page: &Page,
    taken: usize,
) -> Result<Stage, TransactionError> {
    let (database, today) = (attempt.database, attempt.catalog.clone());
    let plan = Plan::read(&attempt.transaction, database.id())?;
    let task = &plan.tasks[position.task];
    let (near, name) = subject(&plan, task, position.member);
    if matches!(page.rest, Rest::NotRetained) {
        if matches!(task, Task::Records { .. }) {
            return Err(stuck(&format!("The history of {name} has expired")));
        }
        job.report.fall_short(format!(
            "The history of {name} has expired, so some of its data is missing: restore it from a backup."
        ));
        job.has_gaps = true;
        return Ok(position.after_range(&plan));
    }
    if let Some(row) = page.records.first().filter(|_| taken == 0) {
        job.report.lose(&name, Cause::unfit("It is too large for one transaction."), global((near, row.id)));
        return Ok(position.after(row.id.0.to_vec()));
    }
    let rows = &page.records[..taken];
    let involved = involved(&plan, task, near, rows, &page.links);
    let chosen = involved.iter().copied().filter(|(id, _)| plan.selection.collections.contains(id));
    let marks = job::marks(&attempt.transaction, database.id(), chosen)?;
    let (mut deferred, now_micros) = (Deferred::default(), i64::try_from(attempt.now).unwrap_or(i64::MAX));
    let mut writer = Writer {
        view: View::new(database.node(), database.id(), &today, &mut attempt.transaction),
        runtime: database.node().runtime(),
        sequences: database.sequences(),
        now_micros,
        deferred: &mut deferred,
        origin: Origin::Copy,
    };
    let mut erased = BTreeSet::new();
    for &(collection, id) in &involved {
        if writer.view.is_erased_since(collection, id, job.version)? {
            erased.insert((collection, id));
        }
    }
    let kept = &Vec::from_iter(rows.iter().filter(|row| !erased.contains(&(near, row.id))));
    if kept.len() < rows.len() {
        job.report.note(format!("The erased records of {name} stay erased."));
    }
    let mut copier = Copier {
        plan: &plan,
        transfer: Transfer { then: &plan.then, today: &today },
        reviver: writer.reviver(),
        report: &mut job.report,
        position: &mut position,
        version: job.version,
        now_micros,
        marks,
        erased,
        new_marks: Vec::new(),
        users: Vec::new(),
    };
    copier.reviver.load(involved.into_iter().filter(|(id, _)| today.collection(*id).is_some()).collect()).await?;
    kept.iter().flat_map(|row| &row.files).for_each(|file| copier.reviver.offer(Content::new(file.0.clone())));
    let types = plan.then.collection(near).zip(today.collection(near));
    match (task, types) {
        (Task::Records { is_cycle, .. }, Some(types)) => Box::pin(copier.records(types, *is_cycle, kept)).await?,
        (Task::Records { .. }, None) => return Err(stuck(&format!("{name} was dropped meanwhile"))),
        (Task::Values(_), Some(types)) => Box::pin(copier.values(types, kept)).await?,
        (Task::Links { field, is_chosen, .. }, Some(_)) => copier.links(*field, *is_chosen, &page.links).await?,
        (_, None) => copier.report.fall_short(format!("{name} was dropped meanwhile.")),
    }
    let Copier { reviver, new_marks, users, .. } = copier;
    reviver.finish().await?;
    deferred.check()?;
    for (record, mark) in new_marks {
        job::put_mark(&mut attempt.transaction, database.id(), record, mark);
    }
    for (id, cell, revival) in users {
        Account::revive(&mut attempt.transaction, User { database: database.id(), id, cell }, revival)?;
    }
    Ok(match &page.rest {
        _ if taken < page.records.len() => position.after(rows[taken - 1].id.0.to_vec()),
        Rest::After(key) => position.after(key.clone()),
        Rest::Nothing | Rest::NotRetained => position.after_range(&plan),
    })
}

/// The collection whose rows a task reads, and the task's name in messages.
fn subject(plan: &Plan, task: &Task, member: usize) -> (CollectionId, String) {
    let named = |id: CollectionId| (id, plan.then.collection(id).map(|each| each.name.clone()).unwrap_or_default());
    match task {
        Task::Records { collections, .. } => named(collections[member]),
        Task::Values(id) => named(*id),
        Task::Links { field, .. } => match field_of(&plan.then, *field) {
            Some((object @ Object { owner: Owner::Collection(id), .. }, field)) => (id, object.coordinate(field)),
            _ => unreachable!("links belong to a field of a collection"),
        },
    }
}

/// The records of a page, and those that they refer or are linked to.
fn involved(
    plan: &Plan,
    task: &Task,
    near: CollectionId,
    rows: &[Row],
    links: &[(DocumentId, DocumentId)],
) -> BTreeSet<RecordId> {
    let mut records = BTreeSet::from_iter(rows.iter().map(|row| (near, row.id)));
    let is_read = |target: CollectionId| {
        matches!(task, Task::Records { .. })
            || !plan.selection.fields.is_empty()
            || plan.selection.collections.contains(&target)
    };
    for key in foreign_keys(&plan.then).into_iter().filter(|key| key.collection.id == near && is_read(key.target)) {
        let ids = rows.iter().flat_map(|row| referenced_ids(Document::trusted(&row.document), &key.path));
        records.extend(ids.map(|id| (key.target, id)));
    }
    if let Task::Links { field, .. } = task
        && let Some((far, _)) = field_of(&plan.then, *field).and_then(|(_, field)| field.relation())
    {
        records.extend(links.iter().flat_map(|(from, to)| [(near, *from), (far, *to)]));
    }
    records
}

fn stuck(cause: &str) -> TransactionError {
    let message = format!(
        "{cause}, so this cannot be completed. Give it up with `vivarium undrop --cancel`, and restore a backup."
    );
    ApiError::new(Code::PreconditionFailed, message).into()
}

impl<'a> Copier<'a> {
    /// Adds the links whose ends both exist.
    async fn links(
        &mut self,
        key: FieldKey,
        is_chosen: bool,
        links: &[(DocumentId, DocumentId)],
    ) -> Result<(), TransactionError> {
        let Transfer { then, today } = self.transfer;
        let Some((object @ Object { owner: Owner::Collection(near), .. }, field)) = counterpart_of(then, key, today)
        else {
            let name = field_of(then, key).map(|(object, field)| object.coordinate(field)).unwrap_or_default();
            self.report.fall_short(format!("{name} was dropped meanwhile."));
            return Ok(());
        };
        let indexes = LinkIndexes::of(near, field);
        let far = indexes.forward.target;
        let mut wanted = Vec::new();
        for (from, to) in links.iter().copied() {
            let ends = [(near, from), (far, to)];
            let is_erased = ends.iter().any(|end| self.erased.contains(end));
            if is_erased || !is_chosen && !ends.iter().any(|end| self.is_restored(*end)) {
                continue;
            }
            let cause = match self.absence(ends[0]).await? {
                None => self.absence(ends[1]).await?,
                cause => cause,
            };
            match cause {
                None => wanted.push((from, to)),
                Some(cause) => self.report.lose(&object.coordinate(field), cause, ends.map(global).join(" ")),
            }
        }
        self.report.links += self.reviver.link(indexes, &wanted).await?;
        Ok(())
    }

    /// What has the id of a record of the source.
    pub(super) async fn holder(&mut self, (collection, id): RecordId) -> Result<Holder, TransactionError> {
        let today = self.transfer.today;
        let cell = self.reviver.record(collection, id).await?;
        let Some(cell) = cell.filter(|_| !self.erased.contains(&(collection, id))) else { return Ok(Holder::Nobody) };
        let created = Document::trusted(&cell.value).created().unwrap_or(cell.version);
        // Where only admins can create a record with a given id, they mean the same record.
        let is_guarded = today.account.is_some_and(|account| account.collection == collection)
            || today.has_rules() && today.collection(collection).is_some_and(|each| !each.read_only_id);
        let is_other = is_guarded && created > self.version && !mutant("restore-trusts-a-reused-id");
        Ok(if is_other { Holder::Other } else { Holder::Same(cell) })
    }

    /// Why a record of the source cannot be referred to; `None` if it can.
    pub(super) async fn absence(&mut self, record: RecordId) -> Result<Option<Cause>, TransactionError> {
        let holder = self.holder(record).await?;
        Ok(self.transfer.today.collection(record.0).and_then(|collection| holder.absence(collection)))
    }

    /// Whether it is this job that brings the record back, if it can come back.
    pub(super) fn is_restored(&self, record: RecordId) -> bool {
        self.plan.selection.dropped_collections.contains(&record.0) || self.marks.get(&record) == Some(&Mark::Restored)
    }

    pub(super) fn objects(&self, collection: CollectionId) -> (Object<'a>, Object<'a>) {
        let of =
            |catalog| Object::of(catalog, Owner::Collection(collection)).expect("both catalogs have the collection");
        (of(self.transfer.then), of(self.transfer.today))
    }
}

impl Holder {
    pub(super) fn absence(&self, collection: &Collection) -> Option<Cause> {
        match self {
            Holder::Same(_) => None,
            Holder::Other => Some(Cause::new(format!("a newer {} has the id", collection.name))),
            Holder::Nobody => Some(Cause::new(format!("the {} is gone", collection.name))),
        }
    }
}

impl From<Rejection> for Cause {
    fn from(rejection: Rejection) -> Cause {
        match rejection {
            Rejection::Taken { key, holder } => {
                Cause::new(format!("another record has its {key}")).with_detail(holder.map(|id| format!("It is {id}.")))
            }
            Rejection::Unfit(message) => Cause::unfit(&message),
            Rejection::Dangling { target, .. } => Cause::new(format!("no {target} has the key that it refers to")),
        }
    }
}

/// A record's id as clients know it.
pub(super) fn global((collection, document): RecordId) -> String {
    GlobalId { collection, document }.to_string()
}
