//! The checker `duplicate`: one step committed twice, and the second commit changed data.
//!
//! It does not count that the second commit restored what the first had written, or met what others wrote in between:
//! then it acted as the step would have, had it come only once and late. Nor does `@updatedAt` count. A record
//! that was deleted in between is restored by one with its id or one of its unique keys; any other is a duplicate.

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
        let Some(first) = earlier.insert(step, commit.version).filter(|_| !findings.contains_key(&place)) else {
            continue;
        };
        sometimes("a step of an application commits twice");
        // Of the writes to a bucket, only an increment is not safe to repeat.
        let increments = past.entries.increments.contains(&commit.version);
        let in_bucket = increments.then(|| "incremented an entry again".to_owned());
        if let Some(change) = change(past, log, (first, commit.version)).await?.or(in_bucket) {
            let message = format!("it committed twice, and the second commit {change}");
            findings.insert(place, log.finding("duplicate", step, message));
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
