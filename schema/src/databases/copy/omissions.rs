//! What a copy from a backup lacks of its source, in words for the operator.
//!
//! Invariant: each kind of metadata is decided here, so a new kind cannot be left out in silence.

use crate::database::JobState;
use crate::database::jobs::transfer;
use crate::{Catalog, counted, meta};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{DatabaseId, KeyRange, MetaKind, Space};

/// Whether an upload has the jobs and requests of its source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Queue {
    Sent,
    LeftOut,
}

/// A noun phrase for each part of `source` that a copy does not get.
pub(super) async fn list(
    transaction: &mut Transaction,
    source: DatabaseId,
    catalog: &Catalog,
    queue: Queue,
) -> Result<Vec<String>> {
    let mut omissions = Vec::new();
    for (state, adjective) in [(JobState::Waiting, "waiting"), (JobState::Failed, "failed")] {
        let census = transfer::count(transaction, source, &catalog.logic, state).await?;
        let noun = format!("{adjective} job");
        if queue == Queue::LeftOut && census.readable > 0 {
            omissions.push(counted(census.readable, &noun));
        }
        if census.unreadable > 0 {
            omissions.push(format!("{} whose master key is missing", counted(census.unreadable, &noun)));
        }
    }

    let with_history = catalog.collections.iter().filter(|collection| collection.history.is_some());
    let names = Vec::from_iter(with_history.map(|collection| collection.name.as_str()));
    if !names.is_empty() {
        omissions.push(format!("the history of {}: earlier versions and deleted records", names.join(", ")));
    }

    for kind in MetaKind::ALL {
        let Some(description) = description(*kind) else { continue };
        let scan = Scan { range: KeyRange::prefix(&meta::key(*kind, source, &[])), reverse: false, limit: 1 };
        if !transaction.scan_rows(Space::Meta, &scan).await?.is_empty() {
            omissions.push(description.to_owned());
        }
    }
    Ok(omissions)
}

/// What an operator misses without the cells of a kind.
fn description(kind: MetaKind) -> Option<&'static str> {
    use MetaKind::*;
    match kind {
        CatalogHistory => Some("the earlier schemas, and the fields and collections that they could undrop"),
        PendingChange => Some("the unfinished work of a schema change"),
        ImportSource => Some("the memory of which rows were imported"),
        Audit => Some("the audit log"),
        // Copied, or written by the copy. The command always says that it has no API key or session.
        Sequence | Credential | Expiry | Catalog | Keyring | Registry => None,
        // Part of the queue, of the history, or of another kind.
        Job | Retention | Erasure | ErasureCount | SchemaHistory | ResumePoint | UnfinishedImport => None,
        // Part of the records.
        Retirement | AddedDefaults => None,
        // The sessions that held them have ended.
        AdvisoryLock => None,
        // The cluster's.
        Store | Outcome | Configuration | Member | ShardMap | FeatureLevel | LostVersions | AmbiguousTimes => None,
    }
}
