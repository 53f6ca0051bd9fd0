//! The checker `duplicate`: one step committed twice, and the second commit changed data.
//!
//! It does not count that the second commit restored what the first had written, or met what others wrote in between:
//! then it acted as the step would have, had it come only once and late. Nor does `@updatedAt` count.

use super::past::Past;
use crate::application::record::Finding;
use crate::application::run::Log;
use crate::check::Violation;
use std::collections::BTreeMap;
use vivarium_schema::catalog::{Collection, Field};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{Cell, Document};

/// The first duplicate of each operation.
pub(super) async fn check(past: &Past<'_>, log: &Log) -> Result<Vec<Finding>, Violation> {
    let (mut findings, mut earlier) = (BTreeMap::new(), BTreeMap::new());
    for (commit, step) in past.step_commits() {
        let place = log.steps[step].place;
        let Some(first) = earlier.insert(step, commit.version).filter(|_| !findings.contains_key(&place)) else {
            continue;
        };
        sometimes("a step of an application commits twice");
        // Buckets have no past. Of their writes, only an increment is not safe to repeat.
        let increments = log.declared(step).operation.selected.iter().any(|root| root.field == "incrementKv");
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
            if let Some(change) = difference(collection, first, &cells) {
                return Ok(Some(change));
            }
        }
    }
    Ok(None)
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
