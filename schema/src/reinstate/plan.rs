//! Checks that a choice can come back, and lists the tasks that copy its data.
//!
//! Invariant: all that can be refused without reading records is refused here, before anything is written.

use super::job::{Part, cell_key};
use super::report::RestoreReport;
use super::source::{Origin, Range};
use super::{Choice, dropped, ended, refusal};
use crate::catalog::{Catalog, FILE_TYPE, Field, FieldKind, ForeignKey, OnDelete, Owner, foreign_keys};
use crate::database::schema_change::{full_disk, schema_version};
use crate::database::transact::Attempt;
use crate::sdl::redeclare::{Form, Redeclaration, declare_again, recompiled, reshaped_field};
use crate::sdl::{self, SchemaError};
use crate::{Code, TransactionError, meta};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vivarium_catalog::reinstate::{FieldKey, Selection, counterpart_of, exposures};
use vivarium_consensus::{DiskSpace, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{CollectionId, DatabaseId, FieldId, IndexId};

/// The constant part of a job.
#[derive(Serialize, Deserialize)]
pub(super) struct Plan {
    /// The catalog of the source.
    pub(super) then: Catalog,
    /// The database's catalog when the job began.
    pub(super) before: Catalog,
    /// The types that are declared again, with all numbers that they have ever used.
    pub(super) dropped: Catalog,
    pub(super) selection: Selection,
    pub(super) tasks: Vec<Task>,
}

/// One part of the copy.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Task {
    /// Creates the missing records of one collection, or of several whose references form a cycle.
    Records { collections: Vec<CollectionId>, is_cycle: bool },
    /// Fills nulls in existing records.
    Values(CollectionId),
    /// Adds the links of a relation. Unless it is chosen, only those of restored records.
    Links { field: FieldKey, index: IndexId, is_chosen: bool },
}

impl Plan {
    /// The fields of the source whose files a task writes.
    pub(super) fn files(&self, task: &Task, member: usize) -> Vec<FieldId> {
        let id = match task {
            Task::Records { collections, .. } => collections[member],
            Task::Values(id) => *id,
            Task::Links { .. } => return Vec::new(),
        };
        let fields = self.then.collection(id).into_iter().flat_map(|collection| collection.file_fields());
        let is_written = |field: &FieldId| {
            matches!(task, Task::Records { .. }) || self.selection.fields.contains(&(Owner::Collection(id), *field))
        };
        fields.map(|field| field.id).filter(is_written).collect()
    }

    /// The plan, and the report that it begins with.
    pub(super) async fn make(
        attempt: &mut Attempt<'_>,
        choice: &Choice,
        origin: &Origin,
    ) -> Result<(Plan, RestoreReport), TransactionError> {
        if choice.names.is_empty() {
            return Err(refusal(Code::BadUserInput, "Name a collection or a field."));
        }
        if attempt.catalog.pending.is_some() {
            return Err(refusal(Code::PreconditionFailed, "The schema is being changed: wait until that is complete."));
        }
        // The declarations would be taken, and then stay closed and empty.
        if let Some(full) = full_disk(attempt.database.node(), DiskSpace::BelowReserve) {
            return Err(TransactionError::from(full).into_failure().into());
        }
        let (then, before) = (own_catalog(attempt, origin).await?, Catalog::clone(&attempt.catalog));
        let converted = dropped::converted_since(attempt, then.version).await?;
        let selection = Selection::of(&choice.names, &then, &before, &converted)
            .map_err(|why| refusal(Code::BadUserInput, &why))?;
        let mut dropped = selection.dropped_from(&then);
        dropped::reserve_numbers(attempt, &mut dropped).await?;
        let mut plan = Plan { then, before, dropped, selection, tasks: Vec::new() };
        let (closed, open) = plan.catalogs().map_err(|errors| invalid(&errors))?;
        let Plan { then, before, selection, .. } = &plan;
        if let Some(field) = reshaped_field(selection, then, &closed) {
            let reason = format!("{field} would not get the shape that it had. Declare it yourself, and try again.");
            return Err(refusal(Code::BadUserInput, &reason));
        }
        let exposures = exposures(selection, then, &open);
        if !(exposures.is_empty() || choice.accept_access || mutant("restore-ignores-wider-rules")) {
            let reason = format!(
                "The current schema may show this data to callers that could not read it then:\n  {}\nChange the rules \
                 first, or accept this with --accept-access.",
                exposures.join("\n  ")
            );
            return Err(refusal(Code::PreconditionFailed, &reason));
        }
        let mut notes = Redeclaration::new(selection, then, before).map_err(|errors| invalid(&errors))?.omissions();
        for field in selection.omitted_fields(then, &closed) {
            notes.push(format!("The current schema has no field that takes the data of {field}."));
        }
        let (names, declared) = (choice.names.clone(), selection.declared_names(then, &closed));
        plan.tasks = plan.list_tasks(&closed);
        Ok((plan, RestoreReport { names, declared, notes, ..RestoreReport::default() }))
    }

    pub(super) fn read(transaction: &Transaction, database: DatabaseId) -> Result<Plan, TransactionError> {
        Ok(meta::peek(transaction, &cell_key(database, Part::Plan, &[]))?.ok_or_else(ended)?)
    }

    pub(super) fn save(&self, transaction: &mut Transaction, database: DatabaseId) {
        meta::put(transaction, cell_key(database, Part::Plan, &[]), self);
    }

    /// The schema with the declarations in one form.
    pub(super) fn text(&self, form: Form<'_>) -> Result<String, Vec<SchemaError>> {
        Ok(Redeclaration::new(&self.selection, &self.then, &self.before)?.text(form))
    }

    /// What a task reads; a task for records has several members.
    pub(super) fn range(&self, task: &Task, member: usize) -> Range {
        match task {
            Task::Records { collections, .. } => match collections[member] {
                id if self.then.account.is_some_and(|account| account.collection == id) => Range::Users(id),
                id => Range::Records(id),
            },
            Task::Values(id) => Range::Records(*id),
            Task::Links { index, .. } => Range::Links(*index),
        }
    }

    /// Whether references from one collection to another may have to be set after their records.
    pub(super) fn is_in_cycle(&self, holder: CollectionId, target: CollectionId) -> bool {
        has_cycle(&self.tasks, holder, target)
    }

    /// Whether a reference is also part of the missing records that it led to: their collection is chosen, and it is
    /// one to one or has a field on their side.
    pub(super) fn is_seen_from_target(&self, key: &ForeignKey<'_>) -> bool {
        let has_inverse = |field: &Field| matches!(field.kind, FieldKind::ToOne { inverse: Some(_), .. });
        self.selection.collections.contains(&key.target)
            && key.path.len() == 1
            && (key.index.unique || key.collection.field(key.path[0]).is_some_and(has_inverse))
    }

    /// The catalog during the copy, and the one after it.
    fn catalogs(&self) -> Result<(Catalog, Catalog), Vec<SchemaError>> {
        if !self.selection.has_declarations() {
            return Ok((self.before.clone(), self.before.clone()));
        }
        let closed = declare_again(&self.text(Form::Closed)?, &self.before, &self.dropped)?;
        let open = sdl::declare_exempt(&self.text(Form::Open(&[]))?, Some(&closed), sdl::Exemption::All)?;
        Ok((closed, open))
    }

    fn list_tasks(&self, closed: &Catalog) -> Vec<Task> {
        let (selection, keys) = (&self.selection, foreign_keys(closed));
        let mut tasks = record_tasks(&selection.collections, closed);
        for collection in self.then.collections.iter().filter(|each| closed.collection(each.id).is_some()) {
            let is_dropped = selection.dropped_collections.contains(&collection.id);
            let has_references = keys.iter().filter(|key| key.collection.id == collection.id).any(|key| {
                let was_cleared = key.on_delete == OnDelete::SetNull && selection.collections.contains(&key.target);
                (was_cleared || self.is_seen_from_target(key)) && !is_dropped
                    || has_cycle(&tasks, collection.id, key.target)
            });
            if has_references || !is_dropped && !selection.paths(collection.id, &self.then, closed).is_empty() {
                tasks.push(Task::Values(collection.id));
            }
        }
        tasks.extend(self.link_tasks(closed));
        tasks
    }

    /// One task for each relation that is chosen, or has a chosen end.
    fn link_tasks(&self, closed: &Catalog) -> Vec<Task> {
        let (selection, mut tasks, mut seen) = (&self.selection, Vec::new(), BTreeSet::new());
        for collection in &self.then.collections {
            for field in &collection.fields {
                let FieldKind::ManyToMany { target, inverse, links, inverse_links, .. } = field.kind else { continue };
                let key = (Owner::Collection(collection.id), field.id);
                if counterpart_of(&self.then, key, closed).is_none() || !seen.insert(links.min(inverse_links)) {
                    continue;
                }
                let sides = Vec::from_iter([key].into_iter().chain(inverse.map(|id| (Owner::Collection(target), id))));
                // While one side exists, the links were never deleted: those that are missing were removed since.
                let is_chosen = sides.iter().any(|side| selection.fields.contains(side))
                    && !(dropped::has_links(&self.before, links) && sides.iter().any(|side| selection.declares(*side)));
                if is_chosen || [collection.id, target].iter().any(|end| selection.collections.contains(end)) {
                    tasks.push(Task::Links { field: key, index: links, is_chosen });
                }
            }
        }
        tasks
    }
}

/// The catalog of a source, if that is an earlier state of this database.
async fn own_catalog(attempt: &mut Attempt<'_>, origin: &Origin) -> Result<Catalog, TransactionError> {
    let database = attempt.database.id();
    let applied = schema_version(&mut attempt.transaction, database, origin.catalog.version).await?;
    let is_own =
        applied.is_some_and(|own| own.applied_micros == origin.applied_micros && own.sdl == origin.catalog.sdl);
    let today = &attempt.catalog;
    let is_known = |then: &Catalog| {
        then.collections.iter().all(|each| (1..today.next_collection).contains(&each.id.0))
            && then
                .embedded
                .iter()
                .map(|each| each.id)
                .chain(then.enums.iter().map(|each| each.id))
                .all(|id| id < today.next_type || id == FILE_TYPE)
    };
    let catalog = is_own.then(|| recompiled(origin.catalog.clone())).flatten().filter(is_known);
    catalog.ok_or_else(|| {
        let reason = "This database never had the schema of the backup, so the backup is of another database, and its \
                      ids mean nothing here. Restore it into a new folder, then use `export` and `import`.";
        refusal(Code::BadUserInput, reason)
    })
}

/// The collections in groups, each after those that it refers to.
fn record_tasks(chosen: &[CollectionId], catalog: &Catalog) -> Vec<Task> {
    let keys = foreign_keys(catalog);
    let reach = |start: CollectionId| {
        let (mut reached, mut ahead) = (BTreeSet::new(), vec![start]);
        while let Some(id) = ahead.pop() {
            let targets = keys.iter().filter(|key| key.collection.id == id).map(|key| key.target);
            ahead.extend(targets.filter(|target| chosen.contains(target) && reached.insert(*target)));
        }
        let is_cycle = !reached.insert(start);
        (reached.len(), reached, is_cycle, start)
    };
    // The members of a cycle reach the same collections, and more than any that they only refer to.
    let mut all = Vec::from_iter(chosen.iter().map(|id| reach(*id)));
    all.sort_unstable();
    let groups = all.chunk_by(|one, next| one.1 == next.1);
    groups
        .map(|group| Task::Records { collections: group.iter().map(|each| each.3).collect(), is_cycle: group[0].2 })
        .collect()
}

fn has_cycle(tasks: &[Task], holder: CollectionId, target: CollectionId) -> bool {
    tasks.iter().any(|task| match task {
        Task::Records { collections, is_cycle: true } => collections.contains(&holder) && collections.contains(&target),
        _ => false,
    })
}

/// The refusal of declarations that do not compile.
pub(super) fn invalid(errors: &[SchemaError]) -> TransactionError {
    let lines: String = errors.iter().map(|error| format!("\n  {}", error.message)).collect();
    refusal(Code::BadUserInput, &format!("The earlier declarations do not fit the current schema:{lines}"))
}
