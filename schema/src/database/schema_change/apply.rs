//! Starts a schema change: diffs the catalogs, validates existing data, and commits the transitional catalog together
//! with the pending change. The runner does the rest.
//!
//! After a crash, [`resume`] continues from the stored change and its resume point.

use super::backfill::{BackfillError, deadline};
use super::catalog_store::{self, Build, PendingChange};
use super::diff::Difference;
use super::held::HeldCommit;
use super::migrations::{self, Step};
use super::module_change::ModuleChange;
use super::progress::ProgressReport;
use super::restore_hold;
use super::runner::{Finished, TRIES_MAX, finish, full_disk, resume};
use super::stage::{self, Stage};
use super::transition;
use super::validate::{self, Validator};
use super::{Applied, ApplyOptions, Change, Error, access, added_defaults, diff, gate, sealing, unfinished_deletes};
use crate::migrate::Migration;
use crate::plan::Limits;
use crate::sdl::Exemption;
use crate::{Catalog, commit, feature_level, sdl};
use std::time::Duration;
use vivarium_consensus::{Consistency, DiskSpace, FeatureLevel, Node, Transaction};
use vivarium_storage::DatabaseId;
use vivarium_storage::cipher::Generation;
use vivarium_storage::runtime::{self, BoxFuture};

/// How many earlier schemas `only_newer` compares with: more than any fleet of servers lags behind.
const OUTDATED_MAX: usize = 100;

/// The first pause after a conflict, which lets the winning commit be applied. A place in the leader's retry queue
/// would block other writers while the data is revalidated.
const BACKOFF: Duration = Duration::from_millis(10);

/// Where a change runs, and what receives its progress.
type Place<'a> = (&'a Node, DatabaseId, &'a ProgressReport);

/// What the next catalog is made of.
#[derive(Clone, Copy)]
enum Goal<'a> {
    Text(&'a str, &'a ModuleChange, Option<&'a Step>),
    /// The text of a transaction's DDL, and its writes.
    WithWrites(&'a str, &'a HeldCommit),
    /// Today's text, with plain records where no field is encrypted.
    Unseal,
    /// As `Unseal`, with all other records and their indexes under this generation.
    Reseal(Generation),
}

/// The result of one attempt.
enum Attempt {
    Done(Applied),
    /// A concurrent change won, or the commit's outcome is unknown.
    Retry,
}

/// Like [`crate::Database::apply_schema`], without an open `Database`.
///
/// # Errors
/// As [`crate::Database::apply_schema`].
pub fn apply<'f>(
    node: &'f Node,
    database: DatabaseId,
    report: &'f ProgressReport,
    sdl: &'f str,
    options: ApplyOptions,
) -> BoxFuture<'f, Result<Applied, Error>> {
    Box::pin(async move { apply_within((node, database, report), sdl, options, &Limits::default()).await })
}

/// As [`apply`]. The module's top-level code runs under `limits`.
pub(super) fn apply_within<'f>(
    (node, database, report): Place<'f>,
    sdl: &'f str,
    options: ApplyOptions,
    limits: &'f Limits,
) -> BoxFuture<'f, Result<Applied, Error>> {
    Box::pin(async move {
        let module = ModuleChange::check(options.functions.as_ref(), limits).await?;
        apply_text((node, database, report), sdl, &module, None, options).await
    })
}

/// As [`apply`], with a module that has been checked, and perhaps a new state of migrations.
pub(super) fn apply_text<'f>(
    (node, database, report): Place<'f>,
    sdl: &'f str,
    module: &'f ModuleChange,
    step: Option<&'f Step>,
    options: ApplyOptions,
) -> BoxFuture<'f, Result<Applied, Error>> {
    Box::pin(async move {
        let applied = reach((node, database, report), Goal::Text(sdl, module, step), &options).await?;
        if options.dry_run || !node.has_keyring(database) {
            return Ok(applied);
        }
        // The schema is applied whatever becomes of this step, and the next call takes it again.
        let options = ApplyOptions { actor: options.actor, ..ApplyOptions::default() };
        match reach((node, database, report), Goal::Unseal, &options).await {
            Ok(plain) if plain.changes.is_empty() => Ok(applied),
            Ok(plain) => {
                let backfilled = applied.backfilled.max(plain.backfilled);
                Ok(Applied { changes: [applied.changes, plain.changes].concat(), backfilled, ..plain })
            }
            Err(error) => {
                tracing::warn!(%database, %error, "records without encrypted fields may stay encrypted until the schema is applied again");
                Ok(applied)
            }
        }
    })
}

/// Applies the DDL of a transaction in one commit with its writes.
pub(super) async fn apply_with(
    place: Place<'_>,
    sdl: &str,
    options: &ApplyOptions,
    writes: &HeldCommit,
) -> Result<Applied, Error> {
    reach(place, Goal::WithWrites(sdl, writes), options).await
}

/// Seals all records again and rebuilds the blind indexes, unless that was done with `generation` or a later one.
pub(in crate::database) async fn reseal(
    place: Place<'_>,
    generation: Generation,
    actor: String,
) -> Result<Applied, Error> {
    reach(place, Goal::Reseal(generation), &ApplyOptions { actor, ..ApplyOptions::default() }).await
}

/// Stores the change of [`reseal`] in the transaction that begins `generation`, so that no crash separates the two.
pub(in crate::database) async fn begin_reseal(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    generation: Generation,
    actor: &str,
) -> Result<(), Error> {
    if catalog_store::pending_version(transaction, database).await?.is_some() {
        return Err(full_disk(node, DiskSpace::Exhausted).unwrap_or(vivarium_consensus::Error::Conflict).into());
    }
    let Some(previous) = catalog_store::catalog(transaction, database).await?.filter(Catalog::is_sealed) else {
        return Ok(());
    };
    let target = sdl::resealed(&previous, generation).map_err(Error::Schema)?;
    let pending = drops(node, &previous, &target);
    let build = Build::between(previous, target, actor);
    catalog_store::put_catalog(transaction, database, &transition::transitional(build.migration())).await?;
    catalog_store::put_pending(transaction, database, &PendingChange { build: Some(build), ..pending });
    Ok(())
}

fn reach<'f>(place: Place<'f>, goal: Goal<'f>, options: &'f ApplyOptions) -> BoxFuture<'f, Result<Applied, Error>> {
    Box::pin(async move {
        let ((node, database, report), mut unconfirmed) = (place, None);
        for attempt in 0..TRIES_MAX {
            resume(node, database, report).await?;
            match try_apply(place, goal, options, &mut unconfirmed).await? {
                Attempt::Done(applied) => return Ok(applied),
                Attempt::Retry => runtime::sleep(BACKOFF * (1 << attempt)).await,
            }
        }
        Err(Error::Consensus(vivarium_consensus::Error::Conflict))
    })
}

impl<'a> Goal<'a> {
    fn writes(self) -> Option<&'a HeldCommit> {
        if let Goal::WithWrites(_, writes) = self { Some(writes) } else { None }
    }

    fn target(self, stored: Option<&Catalog>, options: &ApplyOptions) -> Result<Catalog, Vec<sdl::SchemaError>> {
        let none = Catalog::default();
        let previous = stored.unwrap_or(&none);
        let in_use = previous.key_generation.unwrap_or_default();
        let exemption = if options.ddl_steps.is_some() { Exemption::Inherited } else { options.exemption };
        let declare = |sdl| sdl::declare_exempt(sdl, stored, exemption);
        match (self, &options.dropped) {
            (Goal::Text(sdl, module, _), Some(dropped)) => {
                module.apply(sdl::redeclare::declare_again(sdl, previous, dropped), previous)
            }
            (Goal::Text(sdl, module, None), None) => module.apply(declare(sdl), previous),
            (Goal::Text(sdl, module, Some(step)), None) => {
                Ok(step.record(previous, module.apply(declare(sdl), previous)?))
            }
            (Goal::WithWrites(sdl, _), _) => ModuleChange::Keep.apply(declare(sdl), previous),
            (Goal::Unseal, _) if sealing::has_needless_seal(previous) => sdl::resealed(previous, in_use),
            (Goal::Reseal(newer), _) if previous.is_sealed() && newer > in_use => sdl::resealed(previous, newer),
            (Goal::Unseal | Goal::Reseal(_), _) => Ok(previous.clone()),
        }
    }
}

async fn try_apply(
    place: Place<'_>,
    goal: Goal<'_>,
    options: &ApplyOptions,
    unconfirmed: &mut Option<Vec<Change>>,
) -> Result<Attempt, Error> {
    let (node, database, _) = place;
    let deadline = deadline();
    let mut transaction = commit::begin(node, Consistency::Strong, deadline).await?;
    let stored = catalog_store::catalog(&mut transaction, database).await?;
    // The deletes of earlier changes may have to wait for room. This change then takes them over.
    let deferred =
        match (catalog_store::pending(&mut transaction, database).await?, full_disk(node, DiskSpace::Exhausted)) {
            (None, _) => None,
            (Some((earlier, _)), Some(full)) if earlier.build.is_none() => Some((earlier, full)),
            (Some(_), _) => return Ok(Attempt::Retry),
        };
    let previous = stored.clone().unwrap_or_default();
    let first = first_stage((&transaction, database), (stored, &previous), goal, options, unconfirmed.as_deref());
    // An outdated text is not applied, so it need not follow the rules that came after it.
    if options.only_newer
        && matches!(first, Err(Error::Schema(_)))
        && let Ok(target) = goal.target(Some(&previous), &ApplyOptions { exemption: Exemption::All, ..options.clone() })
    {
        refuse_outdated(&mut transaction, database, &previous, &target).await?;
    }
    let Some((stage, mut differences)) = first? else {
        let changes = unconfirmed.take().unwrap_or_default();
        return Ok(Attempt::Done(Applied { version: previous.version, changes, backfilled: 0 }));
    };
    let last = stage.check_later((node, database), &mut transaction).await?;
    if options.only_newer {
        refuse_outdated(&mut transaction, database, &previous, &stage.target).await?;
    }
    differences.extend(diff::stranded_jobs((node, database), &previous, &stage.target).await?);
    let mut changes = diff::describe(node, database, &previous, &stage.target, &differences, None).await?;
    let mut gated = changes.clone();
    if options.accepts_lossless {
        let lossy = diff::lossy_coordinates(node, database, &previous, &stage.target, &differences).await?;
        gated.retain(|change| lossy.contains(&change.coordinate));
    }
    if let Goal::Text(_, _, None) = goal {
        let forgotten = migrations::forgotten(&previous, &stage.target);
        gated.extend_from_slice(&forgotten);
        changes.extend(forgotten);
    }
    gate::check(&gated, (&previous, &last), options)?;
    if !options.dry_run {
        unfinished_deletes::check(&mut transaction, database, &previous, &[&stage.target, &last]).await?;
    }
    access::check_applicable((node, database), &mut transaction, &stage.target).await?;
    validate::check_empty(&mut transaction, database, &previous, &options.must_be_empty).await.map_err(refused)?;
    let held_writes = goal.writes().map(|writes| announce(writes, &last)).transpose()?;
    let builds = transition::needs_backfill(&previous, &stage.target) || held_writes.is_some();
    let has_backfill = builds || last.version != stage.target.version;
    if has_backfill {
        sealing::check_readable(&transaction, database, &stage.target)?;
    }
    let mut build = Build { held_writes, ..build_of(previous, stage, options) };
    let markable = added_defaults::markable(&transaction, database, &build).await?;
    if !markable.is_empty() && feature_level::try_require(node, &mut transaction, FeatureLevel::RELEASE_0_6).await? {
        build.marked = markable;
    }
    let changes = match try_on_records(place, &build, &differences, options).await {
        Ok(forced) => forced.unwrap_or(changes),
        Err(error) => return Err(restore_hold::explain(node, database, error).await),
    };
    if options.dry_run {
        return Ok(Attempt::Done(Applied { version: last.version, changes, backfilled: 0 }));
    }
    let mut pending = drops(node, &build.previous, &build.target);
    if let Some((earlier, full)) = deferred {
        // A rollback would forget those rows, and a collection that gets its ID back would show them.
        if has_backfill || options.dropped.is_some() {
            return Err(full.into());
        }
        pending.drop_collections.extend(earlier.drop_collections);
        pending.drop_indexes.extend(earlier.drop_indexes);
    }
    if builds {
        let served = transition::transitional(build.migration());
        catalog_store::put_catalog(&mut transaction, database, &served).await?;
        catalog_store::put_pending(&mut transaction, database, &PendingChange { build: Some(build), ..pending });
    } else {
        apply_at_once((node, database), &mut transaction, &pending, &build).await?;
    }
    match commit::commit_internal(transaction, deadline).await {
        Ok(()) => run_stored(place, &last, changes, goal.writes()).await,
        Err(vivarium_consensus::Error::Conflict) => Ok(Attempt::Retry),
        Err(vivarium_consensus::Error::UnknownOutcome) => {
            *unconfirmed = Some(changes);
            Ok(Attempt::Retry)
        }
        Err(other) => Err(other.into()),
    }
}

/// The first stage on the way to a goal, and what it changes; `None` if the goal is reached. `previous` is the stored
/// catalog, or an empty one.
fn first_stage<'o>(
    (transaction, database): (&Transaction, DatabaseId),
    (mut stored, previous): (Option<Catalog>, &Catalog),
    goal: Goal<'_>,
    options: &'o ApplyOptions,
    unconfirmed: Option<&[Change]>,
) -> Result<Option<(Stage<'o>, Vec<Difference>)>, Error> {
    let found = previous.version;
    let gone = options.expected_version.filter(|expected| *expected != found);
    // After an unknown outcome, this call's own commit may have advanced the version.
    if let (Some(expected), None) = (gone, unconfirmed) {
        return Err(Error::VersionMismatch { expected, found });
    }
    if matches!(goal, Goal::Text(_, _, Some(step)) if step.from != previous.migrations) {
        return Err(Error::VersionMismatch { expected: options.expected_version.unwrap_or(found), found });
    }
    let later = options.ddl_steps.as_deref().unwrap_or_default();
    if gone.is_some() && later.last() == Some(&previous.sdl) {
        return Ok(None);
    }
    if let Some(stored) = &mut stored {
        sealing::choose_generation(transaction, database, stored)?;
    }
    let target = goal.target(stored.as_ref(), options).map_err(Error::Schema)?;
    let stage = Stage::first(previous, target, later)?;
    let differences = diff::between(previous, &stage.target);
    if differences.is_empty() && stage.later.is_empty() {
        return Ok(None);
    }
    // Another client advanced the version; its schema must not be undone.
    if let Some(expected) = gone {
        return Err(Error::VersionMismatch { expected, found });
    }
    Ok(Some((stage, differences)))
}

/// The token of the writes that end a change together with `last`.
fn announce(writes: &HeldCommit, last: &Catalog) -> Result<u64, Error> {
    // A change that was rolled back meanwhile has used up IDs.
    if writes.collections != last.collections {
        return Err(vivarium_consensus::Error::Conflict.into());
    }
    Ok(writes.token)
}

async fn refuse_outdated(
    transaction: &mut Transaction,
    database: DatabaseId,
    previous: &Catalog,
    target: &Catalog,
) -> Result<(), Error> {
    let past = catalog_store::history(transaction, database, OUTDATED_MAX).await?;
    match past.iter().find(|past| past.is_of(target)) {
        Some(past) => Err(Error::Outdated { version: past.version, found: previous.version }),
        None => Ok(()),
    }
}

fn build_of(previous: Catalog, Stage { target, later }: Stage<'_>, options: &ApplyOptions) -> Build {
    Build {
        actor: options.actor.clone(),
        to_migrate: transition::tightened(&previous, &target),
        marked: Vec::new(),
        target,
        previous,
        restores: false,
        dual_writes: true,
        lossy: options.force,
        must_be_empty: options.must_be_empty.clone(),
        later: later.to_vec(),
        is_continuation: false,
        held_writes: None,
    }
}

/// Migrates the records without writing them. Returns the plan of a forced change, which names the values that it loses.
async fn try_on_records(
    (node, database, report): Place<'_>,
    build: &Build,
    differences: &[Difference],
    options: &ApplyOptions,
) -> Result<Option<Vec<Change>>, Error> {
    let migration = Migration { previous: &build.previous, target: &build.target, lossy: options.force };
    let validator = Validator { node, database, report, migration };
    let lost = validator.collections(&build.to_rewrite()).await.map_err(refused)?;
    let mut changes = None;
    if options.force {
        changes = Some(diff::describe(node, database, &build.previous, &build.target, differences, Some(&lost)).await?);
    }
    if options.dry_run {
        for collection in &build.target.collections {
            if collection.indexes.iter().any(|index| index.unique && !index.ready) {
                validator.find_duplicates(collection).await.map_err(refused)?;
            }
        }
    }
    Ok(changes)
}

/// A change of this node that deletes what `target` drops, and has no backfill yet.
fn drops(node: &Node, previous: &Catalog, target: &Catalog) -> PendingChange {
    let runner = Some(node.status().node);
    let mut pending = PendingChange { build: None, drop_collections: Vec::new(), drop_indexes: Vec::new(), runner };
    pending.add_drops(previous, target);
    pending
}

/// Runs the change that has just been stored, and that ends with the catalog `last`.
async fn run_stored(
    (node, database, report): Place<'_>,
    last: &Catalog,
    changes: Vec<Change>,
    writes: Option<&HeldCommit>,
) -> Result<Attempt, Error> {
    match finish(node, database, report, writes).await? {
        Finished::Built(backfilled) if is_applied(node, database, last).await? => {
            Ok(Attempt::Done(Applied { version: last.version, changes, backfilled }))
        }
        // Another node rolled the change back. The next attempt finds the reason.
        Finished::Built(_) => Ok(Attempt::Retry),
        Finished::RolledBack(reason) => Err(reason),
    }
}

/// Applies a stage that reads no record.
async fn apply_at_once(
    (node, database): (&Node, DatabaseId),
    transaction: &mut Transaction,
    pending: &PendingChange,
    build: &Build,
) -> Result<(), Error> {
    let switch = stage::completed(pending, build).map_err(Error::Schema)?;
    catalog_store::put_catalog(transaction, database, &switch.catalog).await?;
    access::activate((node, database), transaction, (&build.previous, &switch.catalog), &build.actor)?;
    catalog_store::put_history(transaction, database, &switch.catalog, node.runtime().now_micros())?;
    catalog_store::put_pending(transaction, database, &switch.pending);
    Ok(())
}

/// Whether `target` was applied. Checks the history, because later changes may have replaced it.
async fn is_applied(node: &Node, database: DatabaseId, target: &Catalog) -> Result<bool, Error> {
    let mut transaction = commit::begin(node, Consistency::Strong, deadline()).await?;
    transaction.read_only();
    let applied = catalog_store::schema_version(&mut transaction, database, target.version).await?;
    Ok(applied.is_some_and(|applied| applied.is_of(target)))
}

fn refused(error: BackfillError) -> Error {
    match error {
        BackfillError::InvalidDocument(sentence) => {
            Error::Refused(format!("The data does not fit the schema; nothing was applied. {sentence}"))
        }
        BackfillError::Consensus(error) => error.into(),
        BackfillError::Superseded => {
            unreachable!("validation stores no change that could be superseded")
        }
    }
}
