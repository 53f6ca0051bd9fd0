//! Runs a stored schema change to completion: backfill, catalog switch or rollback, then cleanup.
//!
//! Every step is an idempotent transaction, so any node can take over at any point.

use super::access;
use super::backfill::{BATCH_BUILT_BYTES, BATCH_TIMEOUT, Backfill, BackfillError, Task, deadline};
use super::catalog_store::{self, Build, PendingChange};
use super::held::HeldCommit;
use super::progress::ProgressReport;
use super::record_migrator::RecordMigrator;
use super::{Error, added_defaults, restore_hold, stage, transition, validate};
use crate::catalog::{Catalog, Collection, Conversion};
use crate::commit;
use crate::commit::{InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use crate::database::background::TaskKind;
use crate::migrate::Migration;
use crate::sdl::SchemaError;
use std::sync::atomic::Ordering;
use std::time::Duration;
use vivarium_consensus::{Consistency, DiskSpace, Error as NodeError, Node, Transaction};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{CollectionId, DatabaseId, KeyRange, Space, Version, key};

/// Attempts per step, for conflicts with concurrent schema changes.
pub(super) const TRIES_MAX: u32 = 8;
/// How often a node looks whether a change has ended that only another can finish.
const HELD_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The outcome of a change.
pub(super) enum Finished {
    /// Holds the number of records rewritten or indexed.
    Built(u64),
    /// Holds the reason.
    RolledBack(Error),
}

/// Finishes the pending change. Usually there is none, which costs one read.
///
/// # Errors
/// Node errors.
pub fn resume<'f>(
    node: &'f Node,
    database: DatabaseId,
    report: &'f ProgressReport,
) -> BoxFuture<'f, Result<(), Error>> {
    Box::pin(async move {
        match finish(node, database, report, None).await? {
            Finished::Built(_) => {}
            Finished::RolledBack(sentence) => {
                tracing::error!(%database, %sentence, "schema change rolled back")
            }
        }
        Ok(())
    })
}

/// The refusal for the fullest disk of the cluster, if it has no more room than `space`.
pub(crate) fn full_disk(node: &Node, space: DiskSpace) -> Option<NodeError> {
    let fullest = node.disk_alarms().into_iter().map(|(node, state)| (state.space, node)).max();
    fullest.filter(|(found, _)| *found >= space).map(|(space, node)| NodeError::DiskFull { node, space })
}

/// Runs the pending change until none is left, or only deletes for which there is no room.
pub(super) fn finish<'f>(
    node: &'f Node,
    database: DatabaseId,
    report: &'f ProgressReport,
    writes: Option<&'f HeldCommit>,
) -> BoxFuture<'f, Result<Finished, Error>> {
    Box::pin(async move {
        let mut backfilled = 0;
        let mut invalid = None;
        loop {
            let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
            let Some((pending, version)) = catalog_store::pending(&mut transaction, database).await? else {
                return Ok(invalid.map_or(Finished::Built(backfilled), Finished::RolledBack));
            };
            let resume_point = catalog_store::resume_point(&mut transaction, database, version)
                .await?
                .map(|(resume_point, _)| resume_point)
                .unwrap_or_default();
            // Each change begins with a commit of the catalog. Unlike `version`, that stays when another node takes over.
            let work = TaskKind::SchemaChange.work(database, transaction.peek_catalog_version(database).0);
            drop(transaction);
            let mut backfill = Backfill::new((node, database, report), version, resume_point, work);
            let Some(build) = &pending.build else {
                match delete_dropped(&mut backfill, database, &pending).await {
                    Ok(()) => mark_done(node, database, version).await?,
                    // The change has taken effect. `resume_interrupted` deletes the rest once there is room.
                    Err(BackfillError::Consensus(NodeError::DiskFull { .. })) => {
                        return Ok(invalid.map_or(Finished::Built(backfilled), Finished::RolledBack));
                    }
                    Err(error) => superseded(error)?,
                }
                continue;
            };
            let writes = writes.filter(|writes| build.held_writes == Some(writes.token));
            if build.held_writes.is_some() && writes.is_none() {
                await_or_give_up(node, database, version, (&pending, build)).await?;
                continue;
            }
            let outcome = run_backfill((node, database), &mut backfill, build).await;
            match outcome.and_then(|written| Ok((written, built(&pending, build)?))) {
                Ok((_, switch)) if build.restores => switch_catalog(node, database, version, 0, &switch).await?,
                Ok((written, switch)) if let Some(writes) = writes => {
                    backfilled += written;
                    if !switch_with(node, database, (version, build.target.version), &switch, writes).await? {
                        switch_catalog(node, database, version, 0, &rolled_back(&pending, build)).await?;
                        invalid = Some(NodeError::Conflict.into());
                    }
                }
                Ok((written, switch)) => {
                    backfilled += written;
                    switch_catalog(node, database, version, build.target.version, &switch).await?;
                }
                Err(BackfillError::InvalidDocument(sentence)) if build.restores => {
                    tracing::error!(%database, %sentence, "a record violates the restored schema");
                    switch_catalog(node, database, version, 0, &unrestored(&pending, build)).await?;
                }
                Err(BackfillError::InvalidDocument(sentence)) => {
                    switch_catalog(node, database, version, 0, &rolled_back(&pending, build)).await?;
                    let applied = if build.is_continuation { "only its first statements were" } else { "nothing was" };
                    let reason = format!("The data does not fit the schema; {applied} applied. {sentence}");
                    invalid = Some(restore_hold::explain(node, database, Error::Refused(reason)).await);
                }
                // A change that waited for room would hold up the drops that make room.
                Err(BackfillError::Consensus(full @ NodeError::DiskFull { .. }))
                    if build.dual_writes && !build.restores && !build.is_continuation =>
                {
                    switch_catalog(node, database, version, 0, &rolled_back(&pending, build)).await?;
                    invalid = Some(full.into());
                }
                Err(error) => superseded(error)?,
            }
        }
    })
}

/// For a change that ends with the writes of a transaction: waits while their node may still have them, and otherwise
/// rolls it back.
async fn await_or_give_up(
    node: &Node,
    database: DatabaseId,
    version: Version,
    (pending, build): (&PendingChange, &Build),
) -> Result<(), Error> {
    let other = pending.runner.filter(|runner| *runner != node.status().node);
    if node.members()?.iter().any(|member| Some(member.node) == other && member.active != Some(false)) {
        runtime::sleep(HELD_POLL_INTERVAL).await;
        return Ok(());
    }
    tracing::info!(%database, "rolling back the schema change of a transaction that has ended");
    switch_catalog(node, database, version, 0, &rolled_back(pending, build)).await
}

/// Ignores `Superseded` and `DiskFull`, so that the caller reloads the pending change and goes on.
fn superseded(error: BackfillError) -> Result<(), Error> {
    match error {
        BackfillError::Superseded | BackfillError::Consensus(NodeError::DiskFull { .. }) => Ok(()),
        BackfillError::Consensus(error) => Err(error.into()),
        BackfillError::InvalidDocument(sentence) => unreachable!("what is cleared away fits anything: {sentence}"),
    }
}

/// Migrates all records, index entries and links. Returns how many records were rewritten or indexed.
async fn run_backfill(
    (node, database): (&Node, DatabaseId),
    backfill: &mut Backfill<'_>,
    build: &Build,
) -> Result<u64, BackfillError> {
    if !build.must_be_empty.is_empty() {
        let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
        validate::check_empty(&mut transaction, database, &build.previous, &build.must_be_empty).await?;
    }
    let now_micros = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
    let to_rewrite = build.to_rewrite();
    let mut numbers = 0..;
    for (collection, number) in build.target.collections.iter().zip(&mut numbers) {
        let conforms = to_rewrite.contains(&collection.id);
        if !conforms && collection.indexes.iter().all(|index| index.ready) {
            continue;
        }
        let migrator = RecordMigrator::new(database, build.migration(), (node, now_micros), |id| id == collection.id)
            .building_at_most(BATCH_BUILT_BYTES);
        // Under the legacy protocol, concurrent writes were not migrated.
        let fit = if conforms || !build.dual_writes { Task::Migrate } else { Task::Index };
        backfill.run_task(number, fit(&migrator, collection), key::documents(database, collection.id)).await?;
    }
    for conversion in &build.target.conversions {
        if let Conversion::Links { from, .. } = conversion {
            for (from, number) in from.iter().zip(&mut numbers) {
                let entries = KeyRange::prefix(&key::index(database, from.index));
                backfill.run_task(number, Task::Link(conversion, from), entries).await?;
            }
        }
    }
    let resealed = build.target.collections.iter().filter(|collection| build.migration().reseals(collection));
    let first_chunks = Vec::from_iter(resealed.flat_map(Collection::first_chunks));
    for (first, number) in first_chunks.into_iter().zip(&mut numbers) {
        backfill.run_task(number, Task::Reseal, key::chunks(database, first)).await?;
    }
    Ok(backfill.changed())
}

/// The commit that ends a backfill, by applying or rolling back the change.
pub(super) struct CatalogSwitch {
    /// Includes the completed conversions, which are removed before it is stored.
    pub(super) catalog: Catalog,
    pub(super) pending: PendingChange,
}

/// Fails only if this node runs another release than the one that accepted the later steps.
fn built(pending: &PendingChange, build: &Build) -> Result<CatalogSwitch, BackfillError> {
    let sentences = |errors: Vec<SchemaError>| Vec::from_iter(errors.into_iter().map(|error| error.message)).join(" ");
    stage::completed(pending, build).map_err(|errors| BackfillError::InvalidDocument(sentences(errors)))
}

fn rolled_back(pending: &PendingChange, build: &Build) -> CatalogSwitch {
    let (previous, target) = (&build.previous, &build.target);
    let mut drop_collections = transition::dropped_collections(target, previous);
    let mut drop_indexes = transition::dropped_indexes(target, previous);
    // What an earlier stage has dropped stays so.
    let kept = transition::entry_owners(previous);
    drop_collections.extend(pending.drop_collections.iter().filter(|id| !transition::stores(previous, **id)));
    drop_indexes.extend(pending.drop_indexes.iter().filter(|id| !kept.contains(*id)));
    if build.dual_writes || transition::is_additive(previous, target) {
        let pending = PendingChange { build: None, drop_collections, drop_indexes, runner: pending.runner };
        return CatalogSwitch { catalog: transition::rolled_back(previous, target), pending };
    }
    // The legacy protocol served the target, and it stays in service until the previous catalog is rebuilt.
    let catalog = transition::restoration(previous, target);
    drop_indexes.extend(transition::dropped_indexes(previous, &catalog));
    let served = Catalog { conversions: Vec::new(), ..target.clone() };
    let to_migrate = catalog.collections.iter().map(|collection| collection.id).collect();
    let migration = Migration { previous: &served, target: &catalog, lossy: false };
    let build = Build {
        actor: build.actor.clone(),
        target: catalog.clone(),
        previous: served.clone(),
        to_migrate,
        marked: Vec::new(),
        restores: true,
        dual_writes: true,
        lossy: false,
        must_be_empty: Vec::new(),
        later: Vec::new(),
        is_continuation: false,
        held_writes: None,
    };
    let pending = PendingChange { build: Some(build), drop_collections, drop_indexes, runner: pending.runner };
    CatalogSwitch { catalog: transition::transitional(migration), pending }
}

/// Ends a failed restoration: the previous catalog returns with its rebuilt indexes not ready.
fn unrestored(pending: &PendingChange, build: &Build) -> CatalogSwitch {
    CatalogSwitch { catalog: build.target.clone(), pending: PendingChange { build: None, ..pending.clone() } }
}

/// Commits a catalog switch, unless another node already has. `history_version` is 0 if no history entry is due.
async fn switch_catalog(
    node: &Node,
    database: DatabaseId,
    version: Version,
    history_version: u32,
    switch: &CatalogSwitch,
) -> Result<(), Error> {
    let switched = transact_internal(node, step_options(), |InternalAttempt { transaction, .. }| {
        Box::pin(write_switch(transaction, (node, database), (version, history_version), switch))
    });
    Ok(switched.await.map(drop)?)
}

/// As [`switch_catalog`], together with the writes of a transaction. Returns false if what that has read has changed.
async fn switch_with(
    node: &Node,
    database: DatabaseId,
    versions: (Version, u32),
    switch: &CatalogSwitch,
    writes: &HeldCommit,
) -> Result<bool, Error> {
    let options = step_options().on_unknown_outcome(OnUnknownOutcome::Resolve);
    let switched = transact_internal(node, options, |InternalAttempt { transaction, .. }| {
        Box::pin(async move {
            if !writes.is_current(transaction).await? {
                return Ok(None);
            }
            let is_due = write_switch(transaction, (node, database), versions, switch).await?;
            if is_due {
                writes.write(transaction);
            }
            Ok(Some(is_due))
        })
    });
    let switched = switched.await?;
    writes.is_committed.store(switched == Some(true), Ordering::Relaxed);
    Ok(switched.is_some())
}

/// Writes a catalog switch. Returns false if it is not due.
async fn write_switch(
    transaction: &mut Transaction,
    (node, database): (&Node, DatabaseId),
    (version, history_version): (Version, u32),
    switch: &CatalogSwitch,
) -> Result<bool, NodeError> {
    let build = match catalog_store::pending(transaction, database).await? {
        Some((pending, found)) if found == version => pending.build,
        _ => return Ok(false),
    };
    if let Some(build) = build.filter(|_| history_version > 0) {
        match validate::check_empty(transaction, database, &build.previous, &build.must_be_empty).await {
            Err(BackfillError::Consensus(error)) => return Err(error),
            // The next run of the backfill finds the record too, and rolls the change back.
            Err(_) => return Ok(false),
            Ok(()) => {}
        }
        access::activate((node, database), transaction, (&build.previous, &switch.catalog), &build.actor)?;
        added_defaults::put_markers(transaction, database, &build);
    }
    catalog_store::carry_sequences(transaction, database, &switch.catalog).await?;
    let catalog = Catalog { conversions: Vec::new(), ..switch.catalog.clone() };
    catalog_store::put_catalog(transaction, database, &catalog).await?;
    if history_version > 0 {
        catalog_store::put_history(transaction, database, &switch.catalog, node.runtime().now_micros())?;
    }
    catalog_store::put_pending(transaction, database, &switch.pending);
    Ok(true)
}

/// Deletes the rows of dropped collections and indexes.
async fn delete_dropped(
    backfill: &mut Backfill<'_>,
    database: DatabaseId,
    pending: &PendingChange,
) -> Result<(), BackfillError> {
    let range =
        |id: CollectionId| if id.has_chunks() { key::chunks(database, id) } else { key::documents(database, id) };
    let documents = pending.drop_collections.iter().map(|id| (Space::Document, range(*id)));
    let entries = pending.drop_indexes.iter().map(|id| (Space::Index, KeyRange::prefix(&key::index(database, *id))));
    for (number, (space, range)) in (0..).zip(documents.chain(entries)) {
        backfill.run_task(number, Task::Clear(space), range).await?;
    }
    Ok(())
}

/// Deletes the pending change, unless another node already has.
async fn mark_done(node: &Node, database: DatabaseId, version: Version) -> Result<(), Error> {
    let marked = transact_internal(node, step_options(), |InternalAttempt { transaction, .. }| {
        Box::pin(async move {
            if catalog_store::pending_version(transaction, database).await? == Some(version) {
                let done =
                    PendingChange { build: None, drop_collections: Vec::new(), drop_indexes: Vec::new(), runner: None };
                catalog_store::put_pending(transaction, database, &done);
            }
            Ok(())
        })
    });
    Ok(marked.await?)
}

/// Each step first checks that it is still due, so it can run again after an unknown outcome.
fn step_options() -> TransactOptions {
    TransactOptions::attempts(TRIES_MAX, BATCH_TIMEOUT).on_unknown_outcome(OnUnknownOutcome::Retry)
}
