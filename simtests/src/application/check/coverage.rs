//! What a run exercised, for the checker `coverage`, which judges all seeds together.

use super::past::{Answer, Past, unreadable};
use crate::application::file::Operation;
use crate::application::run::Log;
use crate::check::Violation;
use vivarium_schema::catalog::{Collection, Field, FieldKind};
use vivarium_schema::database::started_exports;
use vivarium_schema::{Request, Session};
use vivarium_storage::{Cell, Document};

/// Notes whether a step, or a job that one has queued, changed data, which invariants with empty answers had records to judge,
/// and which exports ran.
pub(super) async fn note(past: &Past<'_>, log: &mut Log) -> Result<(), Violation> {
    if log.plan.functions.is_some() && log.plan.destination_faults.is_some() {
        let catalog = past.database.catalog().await.map_err(unreadable)?;
        let started = started_exports();
        let exports = catalog.logic.module.iter().flat_map(|module| &module.exports);
        log.exports = exports.map(|export| (export.clone(), started.contains(export))).collect();
    }
    for (index, invariant) in log.workload.clone().invariants.iter().enumerate() {
        if !log.invariants[index].saw_data {
            log.invariants[index].saw_data = reads_records(past, log, &invariant.operation).await?;
        }
    }
    log.changed_data = !past.background.is_empty() && log.workload.catalog.logic.schedules.is_empty();
    for commit in &past.commits {
        let Some(step) = commit.step else { continue };
        let is_assumed = writes_beside_records(log, &log.declared(step).operation, &commit.request);
        // A commit that cannot be read proves nothing, and the next one may.
        if is_assumed || changes_record(past, log, commit.version).await.unwrap_or(false) {
            log.changed_data = true;
            break;
        }
    }
    Ok(())
}

/// Buckets and many-to-many links leave no trace in a record, so a commit that may write them counts as a change.
fn writes_beside_records(log: &Log, mutation: &Operation, request: &Request) -> bool {
    let fields = log.workload.catalog.collections.iter().flat_map(|collection| &collection.fields);
    let mut links = fields.filter(|field| matches!(field.kind, FieldKind::ManyToMany { .. }));
    let is_given = |name: &str| {
        let key = format!("\"{name}\":");
        mutation.arguments.iter().any(|argument| argument.value.to_string().contains(&key))
            || request.variables.as_ref().is_some_and(|variables| variables.contains(&key))
    };
    let module = log.module.as_ref().filter(|module| module.is_called_by(mutation));
    let is_written = |name: &str| is_given(name) || module.is_some_and(|module| module.source.text.contains(name));
    mutation.selected.iter().any(|root| root.field.contains("Kv"))
        || module.is_some_and(|module| module.uses_buckets)
        || links.any(|field| is_written(&field.name))
}

/// Whether each collection at the root of a query has had a record. A filter may be meant to match none of them.
async fn reads_records(past: &Past<'_>, log: &Log, query: &Operation) -> Result<bool, Violation> {
    let is_read =
        |each: &Collection| query.selected.iter().any(|root| root.field == each.plural || root.field == each.singular);
    let read: Vec<&Collection> = log.workload.catalog.collections.iter().filter(|each| is_read(each)).collect();
    for collection in &read {
        if !had_records(past, log, collection).await? {
            return Ok(false);
        }
    }
    Ok(!read.is_empty())
}

async fn had_records(past: &Past<'_>, log: &Log, collection: &Collection) -> Result<bool, Violation> {
    let query = format!("{{ all: {}(first: 1) {{ nodes {{ id }} }} }}", collection.plural);
    let request = Request { query, ..Request::default() };
    let versions: Vec<u64> = past.step_commits().map(|(commit, _)| commit.version).collect();
    for version in [log.first_version].into_iter().chain(versions) {
        let answer = past.answer(version, &request, &Session::admin()).await?;
        if matches!(answer, Answer::Data(data) if !data["all"]["nodes"][0].is_null()) {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn changes_record(past: &Past<'_>, log: &Log, version: u64) -> Result<bool, Violation> {
    for collection in &log.workload.catalog.collections {
        for id in past.written(collection, version).await? {
            let before = past.stored(collection, id, version - 1).await?;
            let after = past.stored(collection, id, version).await?;
            if before.zip(after).is_none_or(|(before, after)| differ(collection, &before, &after)) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Whether two states of a record differ in more than `@updatedAt`.
pub(super) fn differ(collection: &Collection, before: &Cell, after: &Cell) -> bool {
    let value = |cell: &Cell, field: &Field| Document::trusted(&cell.value).field(field.id).to_value();
    let mut fields = collection.fields.iter().filter(|field| !field.updated_at);
    fields.any(|field| value(before, field) != value(after, field))
}
