//! The checker `duplicate`: one step committed twice, and the second commit changed data. Of an action, each call
//! counts by itself.
//!
//! It does not count that the second commit restored what the first had written, or met what others wrote in between:
//! then it acted as the step would have, had it come only once and late. Nor does `@updatedAt` count. A record
//! that was deleted in between is restored by one with its id or one of its unique keys; any other is a duplicate.
//! Nothing is excused that undoes the use of a record which the first commit created: see [`spender`].

use super::coverage::differ;
use super::past::Past;
use crate::application::record::Finding;
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeMap;
use vivarium_schema::catalog::{Collection, Field, IndexElement};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{Cell, Document, DocumentId};

/// The first duplicate of each operation.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let (mut findings, mut earlier) = (BTreeMap::new(), BTreeMap::new());
    for (commit, step) in past.step_commits() {
        let place = log.steps[step].place;
        let Some(first) =
            earlier.insert((step, commit.part()), commit.version).filter(|_| !findings.contains_key(&place))
        else {
            continue;
        };
        sometimes("a step of an application commits twice");
        // Of the writes to a bucket, only an increment is not safe to repeat.
        let increments = past.entries.increments.contains(&commit.version);
        let in_bucket = increments.then(|| "incremented an entry again".to_owned());
        let versions = (first, commit.version);
        let change = match change(past, log, versions).await?.or(in_bucket) {
            Some(change) => Some((change, Vec::new())),
            None => revival(past, log, versions).await?,
        };
        if let Some((change, related)) = change {
            let what = commit.part().map_or("it".to_owned(), |(export, _)| format!("its call of {export}"));
            let message = format!("{what} committed twice, and the second commit {change}");
            findings.insert(
                place,
                Finding { related, version: Some(commit.version), ..log.finding("duplicate", step, message) },
            );
        }
    }
    Ok(findings.into_values().collect())
}

/// What the second of two commits did that the first had not done already.
async fn change(past: &Past<'_>, log: &Log, (first, second): (u64, u64)) -> Result<Option<String>, Violation> {
    for collection in &log.workload.catalog.collections {
        for id in past.written(collection, second).await? {
            let mut cells = [None, None, None];
            for (cell, version) in cells.iter_mut().zip([first, second - 1, second]) {
                *cell = past.stored(collection, id, version).await?;
            }
            if let [_, None, Some(created)] = &cells
                && is_restored(past, collection, (id, created), (first, second)).await?
            {
                continue;
            }
            if let Some(change) = difference(collection, first, &cells) {
                return Ok(Some(change));
            }
        }
    }
    Ok(None)
}

/// The record of the first commit that the second brought back after a step had spent it, in words, and that step.
async fn revival(
    past: &Past<'_>,
    log: &Log,
    (first, second): (u64, u64),
) -> Result<Option<(String, Vec<usize>)>, Violation> {
    for collection in &log.workload.catalog.collections {
        for id in past.written(collection, first).await? {
            let is_created = past.stored(collection, id, first - 1).await?.is_none();
            if is_created
                && is_undone(past, collection, id, (first, second)).await?
                && let Some(step) = spender(past, log, (collection, id), (first, second)).await?
            {
                let words =
                    format!("restored a {} that {} had used", collection.name, log.steps[step].record.operation);
                return Ok(Some((words, vec![step])));
            }
        }
    }
    Ok(None)
}

/// Whether the second commit changed a record of the first, or replaced it after its deletion.
async fn is_undone(
    past: &Past<'_>,
    collection: &Collection,
    id: DocumentId,
    (first, second): (u64, u64),
) -> Result<bool, Violation> {
    let Some(once) = past.stored(collection, id, first).await? else { return Ok(false) };
    let before = past.stored(collection, id, second - 1).await?;
    for written in past.written(collection, second).await? {
        let Some(twice) = past.stored(collection, written, second).await? else { continue };
        let is_back = match &before {
            Some(before) => written == id && differ(collection, before, &twice),
            None => written == id || share_unique_key(collection, &once, &twice),
        };
        if is_back {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A step between the two commits that needed the record, wrote it, and left more than that behind. One late commit
/// could not have given that state. After a bare delete it could, with the delete finding nothing.
async fn spender(
    past: &Past<'_>,
    log: &Log,
    (collection, id): (&Collection, DocumentId),
    (first, second): (u64, u64),
) -> Result<Option<usize>, Violation> {
    let between = Vec::from_iter(past.step_commits().filter(|(it, _)| first < it.version && it.version < second));
    for (commit, step) in between {
        let roots = &log.declared(step).operation.selected;
        let needs_record = roots.iter().all(|root| root.field != collection.upsert_field());
        if !needs_record || !past.written(collection, commit.version).await?.contains(&id) {
            continue;
        }
        let is_sequel = |other: usize| other > step && log.steps[other].record.flow == log.steps[step].record.flow;
        if roots.iter().any(|root| root.field.ends_with("Kv"))
            || past.step_commits().any(|(_, other)| is_sequel(other))
            || stores_another(past, log, (collection, id), commit.version).await?
        {
            return Ok(Some(step));
        }
    }
    Ok(None)
}

/// Whether a commit created or updated any record but this one.
async fn stores_another(
    past: &Past<'_>,
    log: &Log,
    (own_collection, own_id): (&Collection, DocumentId),
    version: u64,
) -> Result<bool, Violation> {
    for collection in &log.workload.catalog.collections {
        for id in past.written(collection, version).await? {
            let is_other = (collection.id, id) != (own_collection.id, own_id);
            if is_other && past.stored(collection, id, version).await?.is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Whether the record that the second commit created takes the place of one that existed after the first.
async fn is_restored(
    past: &Past<'_>,
    collection: &Collection,
    (id, created): (DocumentId, &Cell),
    (first, second): (u64, u64),
) -> Result<bool, Violation> {
    // The first commit need not have written it: an upsert may find nothing to change. Then a later one deleted it.
    for version in Vec::from_iter(past.versions(first..second)) {
        for other in past.written(collection, version).await? {
            let Some(once) = past.stored(collection, other, first).await? else { continue };
            if (other == id || share_unique_key(collection, &once, created))
                && past.stored(collection, other, second - 1).await?.is_none()
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Whether two records have the same values in a unique index over whole fields.
fn share_unique_key(collection: &Collection, one: &Cell, other: &Cell) -> bool {
    let (one, other) = (Document::trusted(&one.value), Document::trusted(&other.value));
    let agrees = |element: &IndexElement| match element.path[..] {
        [field] if element.json.is_empty() && !element.each => {
            !one.field(field).is_null() && one.field(field).to_value() == other.field(field).to_value()
        }
        _ => false,
    };
    collection.indexes.iter().any(|index| index.unique && index.elements.iter().all(agrees))
}

/// Compares a record after the first commit, before the second, and after it.
fn difference(collection: &Collection, first: u64, [once, before, twice]: &[Option<Cell>; 3]) -> Option<String> {
    let name = &collection.name;
    let Some(before) = before else { return Some(format!("created another {name}")) };
    let once = once.as_ref().filter(|once| once.version.0 == first || once.version == before.version)?;
    let Some(twice) = twice else { return Some(format!("deleted another {name}")) };
    let value = |cell: &Cell, field: &Field| Document::trusted(&cell.value).field(field.id).to_value();
    let differs = |field: &&Field| [once, before].iter().all(|cell| value(cell, field) != value(twice, field));
    let field = collection.fields.iter().filter(|field| !field.updated_at).find(differs)?;
    Some(format!("changed {name}.{} again", field.name))
}
