//! The marks which show that the features of a drawn schema have met on one record.

use super::past::{Past, unreadable};
use crate::application::run::Log;
use crate::check::Violation;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_schema::GlobalId;
use vivarium_schema::catalog::Collection;
use vivarium_storage::engine::{ChangeKind, CommitChanges};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{DocumentId, Version};

/// What can happen to a record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    Encrypted,
    Expired,
    Found,
    Restored,
    Rewritten,
    Triggered,
}

type Facts = BTreeMap<DocumentId, BTreeSet<Fact>>;

pub(super) async fn note(past: &Past<'_>, log: &Log) -> Result<(), Violation> {
    let mut written = Vec::new();
    for collection in &log.workload.catalog.collections {
        let mut snapshot = past.begin(past.last_version).await?;
        let page = snapshot.changes(past.database.id(), collection.id, Version(log.first_version), usize::MAX).await;
        written.extend(page.map_err(unreadable)?.commits.into_iter().map(|commit| (collection, commit)));
    }
    let mut snapshot = past.begin(past.last_version).await?;
    let journal = past.database.queue_journal(&mut snapshot).await.map_err(unreadable)?;
    let of_jobs = journal.iter().map(|(version, _)| *version).collect();
    let mut facts = facts_of_writes(past, log, &written, &of_jobs);
    for call in log.steps.iter().flat_map(|step| &step.calls).filter(|call| call.request.query.contains("search:")) {
        for id in ids(&call.data) {
            facts.entry(id).or_default().insert(Fact::Found);
        }
    }
    let meets = |one, other| facts.values().any(|facts| facts.contains(&one) && facts.contains(&other));
    if meets(Fact::Found, Fact::Expired) {
        sometimes("a search meets an expiry on one record");
    }
    if meets(Fact::Found, Fact::Rewritten) {
        sometimes("a search meets a rewriting schema change on one record");
    }
    if meets(Fact::Triggered, Fact::Rewritten) {
        sometimes("a trigger meets a rewriting schema change on one record");
    }
    if meets(Fact::Triggered, Fact::Restored) {
        sometimes("a trigger meets a restore on one record");
    }
    if meets(Fact::Encrypted, Fact::Expired) {
        sometimes("encryption meets an expiry on one record");
    }
    if meets(Fact::Encrypted, Fact::Restored) {
        sometimes("encryption meets a restore on one record");
    }
    Ok(())
}

fn facts_of_writes(
    past: &Past<'_>,
    log: &Log,
    written: &[(&Collection, CommitChanges)],
    of_jobs: &BTreeSet<Version>,
) -> Facts {
    let steps = BTreeMap::from_iter(past.step_commits().map(|(commit, _)| (commit.version, &commit.request.query)));
    let deletes = |commit: &&CommitChanges| commit.changes.iter().any(|change| change.kind == ChangeKind::Deleted);
    let deleting = BTreeSet::from_iter(written.iter().map(|(_, commit)| commit).filter(deletes).map(|it| it.version));
    let mut facts = Facts::new();
    for (collection, commit) in written {
        let step = steps.get(&commit.version.0);
        let has_trigger = log.workload.catalog.logic.triggers.iter().any(|it| it.collection == collection.id);
        let is_background = step.is_none() && !of_jobs.contains(&commit.version);
        // An expiry that clears references updates records too.
        let is_backfill = is_background && log.migration.is_some() && !deleting.contains(&commit.version);
        for change in &commit.changes {
            let all = [
                (Fact::Encrypted, collection.sealed.is_some()),
                (Fact::Expired, is_background && change.kind == ChangeKind::Deleted),
                (Fact::Restored, step.is_some_and(|query| query.contains("restore"))),
                (Fact::Rewritten, is_backfill),
                (Fact::Triggered, step.is_some() && has_trigger && change.kind == ChangeKind::Created),
            ];
            facts.entry(change.id).or_default().extend(all.into_iter().filter(|(_, is)| *is).map(|(fact, _)| fact));
        }
    }
    facts
}

/// The records that an answer names.
fn ids(data: &Value) -> Vec<DocumentId> {
    match data {
        Value::Array(items) => items.iter().flat_map(ids).collect(),
        Value::Object(members) => members.values().flat_map(ids).collect(),
        _ => Vec::from_iter(data.as_str().and_then(GlobalId::parse).map(|id| id.document)),
    }
}
