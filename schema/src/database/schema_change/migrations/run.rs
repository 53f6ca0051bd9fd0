//! Follows a plan: applies each intermediate schema, runs each export on the existing records, and applies the head.
//!
//! Invariant: a schema is applied only while every export that this run has finished is still active.

use super::Command;
use super::plan::{Plan, Stage};
use super::scan::Scan;
use super::step::Step;
use crate::catalog::{ActiveMigration, Catalog, MigrationRun};
use crate::commit::{self, InternalAttempt, OnUnknownOutcome, TransactOptions, transact_internal};
use crate::database::jobs::Control;
use crate::database::schema_change::backfill::{BATCH_TIMEOUT, deadline};
use crate::database::schema_change::module_change::ModuleChange;
use crate::database::schema_change::runner::TRIES_MAX;
use crate::database::schema_change::{Applied, ApplyOptions, Error, catalog_store};
use crate::sdl::Exemption;
use std::sync::atomic::AtomicBool;
use vivarium_consensus::Consistency;
use vivarium_storage::Version;
use vivarium_storage::runtime::mutant;

/// Why a run ends before the head.
pub(super) enum Stop {
    /// Something else has changed the catalog.
    Superseded,
    Failed(Error),
}

impl<E: Into<Error>> From<E> for Stop {
    fn from(error: E) -> Stop {
        match error.into() {
            Error::VersionMismatch { .. } => Stop::Superseded,
            error => Stop::Failed(error),
        }
    }
}

/// One function of a migration.
#[derive(Clone, PartialEq, Eq)]
struct Export {
    migration: String,
    module_digest: String,
    collection: String,
}

pub(super) struct Run<'r> {
    command: Command<'r>,
    plan: &'r Plan,
    /// The schema version that it has reached.
    version: u32,
    /// The exports that it has finished, and that must stay active.
    finished: Vec<Export>,
    /// The records that its scans have read.
    records: u64,
}

/// The stored catalog.
struct Seen {
    catalog: Catalog,
    /// The commit that stored it.
    stored: Version,
    is_queue_paused: bool,
}

impl<'r> Run<'r> {
    pub(super) fn new(command: Command<'r>, plan: &'r Plan, version: u32) -> Run<'r> {
        Run { command, plan, version, finished: Vec::new(), records: 0 }
    }

    /// `None` if it was superseded.
    pub(super) async fn finish(mut self) -> Result<Option<Applied>, Error> {
        let error = match self.reach_head().await {
            Ok(applied) => return Ok(Some(applied)),
            Err(Stop::Superseded) => return Ok(None),
            // The next command continues at the stored position.
            Err(Stop::Failed(error @ Error::Consensus(_))) => return Err(error),
            Err(Stop::Failed(error)) => error,
        };

        let seen = self.read().await?;
        let Some(run) = &seen.catalog.migrations.run else { return Err(error) };
        if !run.active.is_empty()
            && let Err(Stop::Failed(error)) = self.edit(&seen, MigrationRun::switch_off).await
        {
            return Err(error);
        }
        let Error::Refused(reason) = error else { return Err(error) };
        let state = if run.is_offline { "The database stays offline" } else { "The app keeps its previous schema" };
        Err(Error::Refused(format!(
            "{reason}\n{state}, and the records that were migrated stay so. Correct the code or the data, and run the \
             same command again."
        )))
    }

    async fn reach_head(&mut self) -> Result<Applied, Stop> {
        let plan = self.plan;
        for stage in &plan.stages {
            self.enter(stage).await?;
            for export in exports(stage) {
                self.run_export(stage, &export).await?;
                self.finished.push(export);
            }
        }

        if mutant("migration-stops-before-head") {
            self.edit(&self.read_unchanged().await?, MigrationRun::switch_off).await?;
            self.finished.clear();
        }

        let Command { sdl, module, options, .. } = self.command;
        let from = self.read_unchanged().await?.catalog.migrations;
        let step = Step { from, done: plan.done.clone(), run: None };
        let applied = self.command.apply(sdl, module, &step, self.options(&plan.exempt, options.exemption)).await?;
        Ok(Applied { backfilled: applied.backfilled + self.records, ..applied })
    }

    /// Applies the intermediate schema of a stage, unless an earlier command has.
    async fn enter(&mut self, stage: &Stage) -> Result<(), Stop> {
        let Seen { catalog, is_queue_paused, .. } = self.read_unchanged().await?;
        let mut run = catalog.migrations.run.as_deref().cloned().unwrap_or_default();
        let mut wanted = Vec::from_iter(self.plan.stages.iter().flat_map(exports));
        if self.plan.is_offline {
            run.holds_jobs |= !run.is_offline && !is_queue_paused;
            run.is_offline = true;
            wanted = exports(stage);
            self.finished.clear();
        }
        // They are those of the previous waypoint, or their code has been edited.
        if !wanted.starts_with(&active_exports(&catalog)) {
            run.switch_off();
        }

        let step = Step { from: catalog.migrations, done: stage.done.clone(), run: Some(run) };
        let options = self.options(&stage.exempt, Exemption::All);
        let applied = self.command.apply(&stage.text, &ModuleChange::Keep, &step, options).await;
        self.version = applied.map_err(|error| in_waypoint(&stage.name, error))?.version;
        Ok(())
    }

    async fn run_export(&mut self, stage: &Stage, export: &Export) -> Result<(), Stop> {
        let Export { migration: name, collection, .. } = export;
        let wanted = [self.finished.as_slice(), std::slice::from_ref(export)].concat();
        let mut seen = self.read_unchanged().await?;
        if finished_exports(&seen.catalog).starts_with(&wanted) {
            return Ok(());
        }

        let collection = seen.catalog.collection_named(collection).ok_or(Stop::Superseded)?.clone();
        if active_exports(&seen.catalog) == self.finished {
            let module = stage.module.clone().expect("a stage with exports has a module");
            let activate = |run: &mut MigrationRun| {
                if run.active.last().is_none_or(|last| last.name != *name) {
                    run.active.push(ActiveMigration { name: name.clone(), module, collections: Vec::new() });
                }
                run.active.last_mut().expect("it is there by now").collections.push(collection.id);
                run.is_scanning = true;
            };
            self.edit(&seen, activate).await?;
            seen = self.read_unchanged().await?;
        }
        if active_exports(&seen.catalog) != wanted {
            return Err(Stop::Superseded);
        }

        let Command { database, report, .. } = self.command;
        let scan = Scan {
            database,
            report,
            name,
            collection: &collection,
            activated: seen.stored,
            turn: AtomicBool::default(),
        };
        self.records += scan.finish().await?;
        self.edit(&seen, |run| run.is_scanning = false).await
    }

    fn options(&self, exempt: &[String], exemption: Exemption) -> ApplyOptions {
        let given = self.command.options;
        ApplyOptions {
            force: given.force,
            accept: [&given.accept[..], exempt].concat(),
            accepts_lossless: given.accepts_lossless,
            expected_version: Some(self.version),
            exemption,
            actor: given.actor.clone(),
            ..ApplyOptions::default()
        }
    }

    async fn read(&self) -> Result<Seen, Error> {
        let database = self.command.database;
        let mut transaction = commit::begin(database.node(), Consistency::Strong, deadline()).await?;
        transaction.read_only();
        Ok(Seen {
            catalog: catalog_store::catalog(&mut transaction, database.id()).await?.unwrap_or_default(),
            stored: transaction.peek_catalog_version(database.id()),
            is_queue_paused: Control::pause(database, &mut transaction)?.is_some(),
        })
    }

    /// The stored catalog, if all that this run has done still holds.
    async fn read_unchanged(&self) -> Result<Seen, Stop> {
        let seen = self.read().await?;
        let holds = seen.catalog.version == self.version && finished_exports(&seen.catalog).starts_with(&self.finished);
        if holds { Ok(seen) } else { Err(Stop::Superseded) }
    }

    /// Changes which functions are active, without a new schema version. A pending schema change relies on them.
    async fn edit(&self, seen: &Seen, change: impl FnOnce(&mut MigrationRun)) -> Result<(), Stop> {
        let mut catalog = seen.catalog.clone();
        change(catalog.migrations.run.as_deref_mut().ok_or(Stop::Superseded)?);

        let catalog = &catalog;
        let id = self.command.database.id();
        let options = TransactOptions::attempts(TRIES_MAX, BATCH_TIMEOUT).on_unknown_outcome(OnUnknownOutcome::Retry);
        let edited =
            transact_internal(self.command.database.node(), options, |InternalAttempt { transaction, .. }| {
                Box::pin(async move {
                    let is_due = transaction.catalog_version(id) == seen.stored
                        && catalog_store::pending_version(transaction, id).await?.is_none();
                    if is_due {
                        catalog_store::put_catalog(transaction, id, catalog).await?;
                    }
                    Ok(is_due)
                })
            });
        let edited: vivarium_consensus::Result<bool> = edited.await;
        if edited? { Ok(()) } else { Err(Stop::Superseded) }
    }
}

/// A waypoint has all that `vivarium dev` had applied, which may be constraints that only its migration makes true.
fn in_waypoint(name: &str, error: Error) -> Error {
    let Error::Refused(reason) = error else { return error };
    Error::Refused(format!(
        "{reason}\nThis was migrations/{name}/schema.graphql, which applies before its code runs. If it has a ! or a \
         constraint that only migrated records satisfy, remove that from the file."
    ))
}

fn exports(stage: &Stage) -> Vec<Export> {
    let Some(module) = &stage.module else { return Vec::new() };
    let export = |collection: &String| Export {
        migration: stage.name.clone(),
        module_digest: module.digest.clone(),
        collection: collection.clone(),
    };
    stage.exports.iter().map(export).collect()
}

fn active_exports(catalog: &Catalog) -> Vec<Export> {
    let mut exports = Vec::new();
    for ActiveMigration { name, module, collections } in catalog.migrations.active() {
        let collections = collections.iter().filter_map(|id| catalog.collection(*id));
        exports.extend(collections.map(|collection| Export {
            migration: name.clone(),
            module_digest: module.digest.clone(),
            collection: collection.name.clone(),
        }));
    }
    exports
}

/// The active exports that have reached all records.
fn finished_exports(catalog: &Catalog) -> Vec<Export> {
    let mut exports = active_exports(catalog);
    if catalog.migrations.run.as_ref().is_some_and(|run| run.is_scanning) {
        exports.pop();
    }
    exports
}
