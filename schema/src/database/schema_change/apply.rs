//! Applies a schema, step by step, each step a transaction that can be repeated:
//! 1. the previous catalog, which knows what it becomes, and the work written down; 2. documents and entries, in batches;
//! 3. the catalog as declared, and its place in history; 4. what is gone is cleared away.
//!
//! A crash between two steps or batches leaves the work and its place written down: [`resume`] goes on there.

use super::backfill::{Backfill, BackfillError, Part, deadline};
use super::catalog_store::{self, Build, Work};
use super::changeover::Changeover;
use super::conform::{Course, Lost};
use super::progress::Board;
use super::validate::Validator;
use super::work;
use super::{Applied, ApplyOptions, Change, Error, Safety, compatibility, difference, effect};
use crate::catalog::Conversion;
use crate::{Catalog, sdl};
use vivarium_consensus::{CommitOptions, Consistency, Node};
use vivarium_storage::{DatabaseId, KeyRange, Space, Version, key};

/// Tries against others who change the schema at the same time.
const TRIES_MAX: usize = 8;
/// Earlier schemas that a text is compared with: more than a fleet of servers lags behind.
const OUTDATED_MAX: usize = 100;

/// How one try ends.
enum Try {
    Done(Applied),
    /// Somebody else was faster, or nobody knows: look again.
    Again,
}

/// As [`crate::Database::apply_schema`], without a database that serves it.
///
/// # Errors
/// As [`crate::Database::apply_schema`].
pub async fn apply(
    node: &Node,
    database: DatabaseId,
    board: &Board,
    sdl: &str,
    options: ApplyOptions,
) -> Result<Applied, Error> {
    let mut announced: Option<Vec<Change>> = None;
    for _ in 0..TRIES_MAX {
        resume(node, database, board).await?;
        match try_apply((node, database, board), sdl, &options, &mut announced).await? {
            Try::Done(applied) => return Ok(applied),
            Try::Again => {}
        }
    }
    Err(Error::Consensus(vivarium_consensus::Error::Conflict))
}

async fn try_apply(
    (node, database, board): (&Node, DatabaseId, &Board),
    sdl: &str,
    options: &ApplyOptions,
    announced: &mut Option<Vec<Change>>,
) -> Result<Try, Error> {
    let deadline = deadline();
    let mut transaction = node.begin(Consistency::Strong, deadline).await?;
    let stored = catalog_store::catalog(&mut transaction, database).await?;
    if catalog_store::work(&mut transaction, database).await?.is_some() {
        return Ok(Try::Again);
    }
    let previous = stored.clone().unwrap_or_default();
    let found = previous.version;
    let gone = options.expected_version.filter(|expected| *expected != found);
    // After an outcome that nobody knew, the version that the caller expects may be gone because of us.
    if let (Some(expected), None) = (gone, &announced) {
        return Err(Error::VersionMismatch { expected, found });
    }
    let target = sdl::declare(sdl, stored.as_ref()).map_err(Error::Schema)?;
    let differences = difference::between(&previous, &target);
    if differences.is_empty() {
        let changes = announced.take().unwrap_or_default();
        return Ok(Try::Done(Applied { version: previous.version, changes, backfilled: 0 }));
    }
    // It is gone because of another client, whose schema must not be undone.
    if let Some(expected) = gone {
        return Err(Error::VersionMismatch { expected, found });
    }
    if options.only_newer {
        let past = catalog_store::history(&mut transaction, database, OUTDATED_MAX).await?;
        if let Some(past) = past.iter().find(|past| past.sdl == sdl) {
            return Err(Error::Outdated { version: past.version, found });
        }
    }
    let changes = effect::told(node, database, &previous, &differences, None).await?;
    refuse_breaking(&changes, options)?;
    let conform = work::tightened(&previous, &target);
    let unready = target.collections.iter().flat_map(|each| &each.indexes).any(|index| !index.ready);
    let builds = !conform.is_empty() || unready || !target.conversions.is_empty();
    let legacy = if builds { compatibility::legacy_transitional(node, &previous, &target).await? } else { None };
    let course = Course { previous: &previous, target: &target, lossy: options.force };
    let look = Validator { node, database, board, course };
    let mut lost = Lost::new();
    for id in &conform {
        let collection = target.collection(*id).expect("what is tightened is in the target");
        for (field, count) in look.look(collection).await.map_err(|stop| refused(stop, &changes))? {
            *lost.entry(field).or_default() += count;
        }
    }
    let changes =
        if options.force { effect::told(node, database, &previous, &differences, Some(&lost)).await? } else { changes };
    if options.dry_run {
        for collection in &target.collections {
            if collection.indexes.iter().any(|index| index.unique && !index.ready) {
                look.find_duplicates(collection).await.map_err(|stop| refused(stop, &changes))?;
            }
        }
        return Ok(Try::Done(Applied { version: target.version, changes, backfilled: 0 }));
    }
    let drop_collections = work::dropped_collections(&previous, &target);
    let drop_indexes = work::dropped_indexes(&previous, &target);
    let build = builds.then(|| Build {
        target: target.clone(),
        previous: previous.clone(),
        conform,
        restores: false,
        follows: legacy.is_none(),
        lossy: options.force,
    });
    let work = Work { build, drop_collections, drop_indexes, runner: Some(node.status().node) };
    if builds {
        catalog_store::put_catalog(&mut transaction, database, &legacy.unwrap_or_else(|| work::transitional(course)));
    } else {
        catalog_store::put_catalog(&mut transaction, database, &target);
        catalog_store::put_history(&mut transaction, database, &target, node.runtime().now_micros());
    }
    catalog_store::put_work(&mut transaction, database, &work);
    match transaction.commit(CommitOptions::default(), deadline).await {
        Ok(_) => {}
        Err(vivarium_consensus::Error::Conflict) => return Ok(Try::Again),
        Err(vivarium_consensus::Error::UnknownOutcome) => {
            *announced = Some(changes);
            return Ok(Try::Again);
        }
        Err(other) => return Err(other.into()),
    }
    match finish(node, database, board).await? {
        Finished::Built(backfilled) if is_applied(node, database, &target).await? => {
            Ok(Try::Done(Applied { version: target.version, changes, backfilled }))
        }
        // Somebody else worked on it too, and took it back: the next try finds why.
        Finished::Built(_) => Ok(Try::Again),
        Finished::TakenBack(sentence) => Err(Error::Refused(sentence)),
    }
}

/// True when a target was applied: whatever came after it, history has it under its version.
async fn is_applied(node: &Node, database: DatabaseId, target: &Catalog) -> Result<bool, Error> {
    let mut transaction = node.begin(Consistency::Strong, deadline()).await?;
    transaction.read_only();
    Ok(catalog_store::remembered(&mut transaction, database, target.version)
        .await?
        .is_some_and(|sdl| sdl == target.sdl))
}

/// Refuses what breaks and was not accepted.
fn refuse_breaking(changes: &[Change], options: &ApplyOptions) -> Result<(), Error> {
    if options.force || options.dry_run {
        return Ok(());
    }
    let accepted = |change: &Change| options.accept.contains(&change.coordinate);
    let breaking = changes.iter().filter(|change| change.safety == Safety::Breaking && !accepted(change));
    match breaking.cloned().collect::<Vec<_>>() {
        none if none.is_empty() => Ok(()),
        breaking => Err(Error::Breaking(breaking)),
    }
}

fn refused(stop: BackfillError, changes: &[Change]) -> Error {
    match stop {
        BackfillError::InvalidDocument(sentence) => {
            Error::Refused(format!("The data does not fit the schema; nothing was applied. {sentence}"))
        }
        BackfillError::Consensus(error) => error.into(),
        BackfillError::Superseded => {
            unreachable!("looking at {} changes writes nothing that others could take back", changes.len())
        }
    }
}

/// How the work of a change ends.
enum Finished {
    /// With so many documents written.
    Built(u64),
    /// The previous catalog is back, because of this.
    TakenBack(String),
}

/// Goes on with what a change that was interrupted still has to do. Nothing to do is the rule, and costs one read.
///
/// # Errors
/// Those of the node.
pub async fn resume(node: &Node, database: DatabaseId, board: &Board) -> Result<(), Error> {
    match finish(node, database, board).await? {
        Finished::Built(_) => {}
        Finished::TakenBack(sentence) => {
            tracing::error!(%database, %sentence, "schema change taken back")
        }
    }
    Ok(())
}

/// Does whatever work is written down.
async fn finish(node: &Node, database: DatabaseId, board: &Board) -> Result<Finished, Error> {
    let mut backfilled = 0;
    let mut misfit = None;
    loop {
        let mut transaction = node.begin(Consistency::Strong, deadline()).await?;
        let Some((work, version)) = catalog_store::work(&mut transaction, database).await? else {
            return Ok(misfit.map_or(Finished::Built(backfilled), Finished::TakenBack));
        };
        let place = catalog_store::place(&mut transaction, database, version)
            .await?
            .map(|(place, _)| place)
            .unwrap_or_default();
        drop(transaction);
        let mut backfill = Backfill::new((node, database, board), version, place);
        let Some(build) = &work.build else {
            match clear_away(&mut backfill, database, &work).await {
                Ok(()) => forget(node, database, version).await?,
                Err(stop) => superseded(stop)?,
            }
            continue;
        };
        match fill((node, database), &mut backfill, build).await {
            Ok(_) if build.restores => settle(node, database, version, 0, &built(&work, build)).await?,
            Ok(written) => {
                backfilled += written;
                settle(node, database, version, build.target.version, &built(&work, build)).await?;
            }
            Err(BackfillError::InvalidDocument(sentence)) if build.restores => {
                tracing::error!(%database, %sentence, "a record does not fit the schema that came back");
                settle(node, database, version, 0, &unrestored(&work, build)).await?;
            }
            Err(BackfillError::InvalidDocument(sentence)) => {
                let back = rolled_back(&work, build);
                if back.work.build.is_some() {
                    compatibility::check_rebuilding_rollback(node).await?;
                }
                settle(node, database, version, 0, &back).await?;
                misfit = Some(format!("The data does not fit the schema; nothing was applied. {sentence}"));
            }
            Err(stop) => superseded(stop)?,
        }
    }
}

/// Work that another node took over, or ended, is looked at again.
fn superseded(stop: BackfillError) -> Result<(), Error> {
    match stop {
        BackfillError::Superseded => Ok(()),
        BackfillError::Consensus(error) => Err(error.into()),
        BackfillError::InvalidDocument(sentence) => unreachable!("what is cleared away fits anything: {sentence}"),
    }
}

/// Makes all records fit, with their entries and links. Returns how many were written or had entries written.
async fn fill(
    (node, database): (&Node, DatabaseId),
    backfill: &mut Backfill<'_>,
    build: &Build,
) -> Result<u64, BackfillError> {
    let now_micros = i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX);
    let mut numbers = 0..;
    for (collection, number) in build.target.collections.iter().zip(&mut numbers) {
        let conforms = build.conform.contains(&collection.id);
        if !conforms && collection.indexes.iter().all(|index| index.ready) {
            continue;
        }
        let changeover = Changeover::new(database, build.course(), now_micros, |id| id == collection.id);
        // While an earlier release made a change, writes kept up less.
        let fit = if conforms || !build.follows { Part::Fit } else { Part::Index };
        backfill.part(number, fit(&changeover, collection), key::documents(database, collection.id)).await?;
    }
    for conversion in &build.target.conversions {
        if let Conversion::Links { from, .. } = conversion {
            for (from, number) in from.iter().zip(&mut numbers) {
                let entries = KeyRange::prefix(&key::index(database, from.index));
                backfill.part(number, Part::Link(conversion, from), entries).await?;
            }
        }
    }
    Ok(backfill.changed())
}

/// What is written when the documents fit, or do not.
struct CatalogSwitch {
    /// With the conversions that were made, which are not written down.
    catalog: Catalog,
    work: Work,
}

fn built(work: &Work, build: &Build) -> CatalogSwitch {
    CatalogSwitch { catalog: work::ready(build.target.clone()), work: Work { build: None, ..work.clone() } }
}

fn rolled_back(work: &Work, build: &Build) -> CatalogSwitch {
    let (previous, target) = (&build.previous, &build.target);
    let drop_collections = work::dropped_collections(target, previous);
    let mut drop_indexes = work::dropped_indexes(target, previous);
    if build.follows || compatibility::is_additive(previous, target) {
        let work = Work { build: None, drop_collections, drop_indexes, runner: work.runner };
        return CatalogSwitch { catalog: work::rolled_back(previous, target), work };
    }
    // An earlier release began it, and served the target meanwhile: that goes on until the previous catalog is whole again.
    let catalog = work::restoration(previous, target);
    drop_indexes.extend(work::dropped_indexes(previous, &catalog));
    let served = Catalog { conversions: Vec::new(), ..target.clone() };
    let conform = catalog.collections.iter().map(|collection| collection.id).collect();
    let course = Course { previous: &served, target: &catalog, lossy: false };
    let build = Build {
        target: catalog.clone(),
        previous: served.clone(),
        conform,
        restores: true,
        follows: true,
        lossy: false,
    };
    let work = Work { build: Some(build), drop_collections, drop_indexes, runner: work.runner };
    CatalogSwitch { catalog: work::transitional(course), work }
}

/// The previous catalog as far as it came back: indexes that could not be built are not read.
fn unrestored(work: &Work, build: &Build) -> CatalogSwitch {
    CatalogSwitch { catalog: build.target.clone(), work: Work { build: None, ..work.clone() } }
}

/// Writes a settlement, unless somebody else settled before. `remembered` is the version that goes into history, or 0.
async fn settle(
    node: &Node,
    database: DatabaseId,
    version: Version,
    remembered: u32,
    switch: &CatalogSwitch,
) -> Result<(), Error> {
    for _ in 0..TRIES_MAX {
        let deadline = deadline();
        let mut transaction = node.begin(Consistency::Strong, deadline).await?;
        match catalog_store::work(&mut transaction, database).await? {
            Some((_, found)) if found == version => {}
            _ => return Ok(()),
        }
        catalog_store::carry_sequences(&mut transaction, database, &switch.catalog).await?;
        let catalog = Catalog { conversions: Vec::new(), ..switch.catalog.clone() };
        catalog_store::put_catalog(&mut transaction, database, &catalog);
        if remembered > 0 {
            catalog_store::put_history(&mut transaction, database, &switch.catalog, node.runtime().now_micros());
        }
        catalog_store::put_work(&mut transaction, database, &switch.work);
        match transaction.commit(CommitOptions::default(), deadline).await {
            Ok(_) => return Ok(()),
            Err(vivarium_consensus::Error::Conflict | vivarium_consensus::Error::UnknownOutcome) => {}
            Err(other) => return Err(other.into()),
        }
    }
    Err(Error::Consensus(vivarium_consensus::Error::Conflict))
}

/// Removes documents and entries that no catalog speaks of.
async fn clear_away(backfill: &mut Backfill<'_>, database: DatabaseId, work: &Work) -> Result<(), BackfillError> {
    let documents = work.drop_collections.iter().map(|id| (Space::Document, key::documents(database, *id)));
    let entries = work.drop_indexes.iter().map(|id| (Space::Index, KeyRange::prefix(&key::index(database, *id))));
    for (number, (space, range)) in (0..).zip(documents.chain(entries)) {
        backfill.part(number, Part::Clear(space), range).await?;
    }
    Ok(())
}

/// Forgets work that is done, unless another node did before.
async fn forget(node: &Node, database: DatabaseId, version: Version) -> Result<(), Error> {
    for _ in 0..TRIES_MAX {
        let deadline = deadline();
        let mut transaction = node.begin(Consistency::Strong, deadline).await?;
        if catalog_store::work_version(&mut transaction, database).await? != Some(version) {
            return Ok(());
        }
        let done = Work { build: None, drop_collections: Vec::new(), drop_indexes: Vec::new(), runner: None };
        catalog_store::put_work(&mut transaction, database, &done);
        match transaction.commit(CommitOptions::default(), deadline).await {
            Ok(_) => return Ok(()),
            Err(vivarium_consensus::Error::Conflict | vivarium_consensus::Error::UnknownOutcome) => {}
            Err(other) => return Err(other.into()),
        }
    }
    Err(Error::Consensus(vivarium_consensus::Error::Conflict))
}
