//! Data migrations: a schema change that passes through intermediate schemas, and runs a function on the records at each.
//!
//! 1. `history` compares the project's migrations with those that the database has run.
//! 2. `route` finds an intermediate schema for each pending one, and `plan` asks for the consent to the whole way.
//! 3. `run` applies the next intermediate schema, as an ordinary schema change.
//! 4. For each export, `run` commits a catalog in which it is *active*. From then on, `writes` calls it in every
//!    transaction that changes one of its records, and `scan` calls it on the older records, in batches.
//! 5. After the last migration, `run` applies the caller's schema, the *head*. That commit records the migrations as
//!    done, and ends their functions.
//!
//! Every writing transaction has the catalog in its read set, so each record is migrated by the scan or by its last
//! writer. Each step commits only on the state that it has seen. If another node or client has changed that, the
//! command plans again from what is stored, and so does a command that is repeated after a crash.
//!
//! When a step fails:
//!
//! - An error in step 1 or 2 has changed nothing.
//! - If a function fails, or the data does not fit the next schema, all functions are switched off. The committed
//!   batches and the intermediate schema stay, and the next command scans from the start.
//! - After a crash the functions stay active, and the next command continues at the stored position.

mod history;
mod mismatch;
mod plan;
mod route;
mod run;
mod scan;
mod step;
mod writes;

pub(super) use history::forgotten;
pub(super) use step::{Step, follow_jobs, require_level};
pub(in crate::database) use writes::migrate_writes;

use super::module_change::ModuleChange;
use super::progress::ProgressReport;
use super::{Applied, ApplyOptions, Change, Error, applied, apply, runner};
use crate::Catalog;
use crate::database::Database;
use crate::database::functions::ModuleSource;
use history::History;
use plan::Plan;
use run::Run;
use vivarium_storage::runtime::BoxFuture;

/// How often a command plans again. Nodes that run the same migrations overtake each other at each step.
const PLANS_MAX: usize = 64;
/// How many earlier schemas `only_newer` compares with.
const OUTDATED_MAX: usize = 100;

/// One folder of a project's migrations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MigrationSource {
    /// The folder: "0001-schedules".
    pub name: String,
    /// The digest of its code, by which a later edit is noticed.
    pub digest: String,
    /// Its schema, the waypoint. Only a pending migration needs it.
    pub sdl: Option<String>,
    /// Its code, if it is pending and has any.
    pub module: Option<ModuleSource>,
}

impl Database {
    /// Those of the migrations that this database has yet to run.
    ///
    /// # Errors
    /// Node errors.
    pub fn pending_migrations(&self, mut names: Vec<String>) -> BoxFuture<'_, Result<Vec<String>, Error>> {
        Box::pin(async move {
            if !names.is_empty() {
                let catalog = applied(self.node(), self.id()).await?;
                names.retain(|name| catalog.is_pending(name));
            }
            Ok(names)
        })
    }

    /// The migrations on which this database and a project disagree, as breaking changes. `folder` needs no code.
    ///
    /// # Errors
    /// Node errors.
    pub fn migration_issues<'f>(
        &'f self,
        head: &'f str,
        folder: &'f [MigrationSource],
    ) -> BoxFuture<'f, Result<Vec<Change>, Error>> {
        Box::pin(async move {
            let current = applied(self.node(), self.id()).await?;
            if current.migrations.done.is_empty() {
                return Ok(Vec::new());
            }
            // No consent overcomes the other problems, so they are no part of a plan.
            Ok(History::compare(&current, head, folder).map(|history| history.issues).unwrap_or_default())
        })
    }
}

/// Whether a schema change has to consider migrations. DDL edits the applied text, and so stays at its migration.
pub(super) fn are_involved(sdl: &str, options: &ApplyOptions) -> bool {
    options.ddl_steps.is_none() && (sdl.contains("@migrated") || !options.migrations.is_empty())
}

/// Runs the pending migrations, and applies the head.
pub(super) fn apply_head<'f>(
    database: &'f Database,
    report: &'f ProgressReport,
    sdl: &'f str,
    options: ApplyOptions,
) -> BoxFuture<'f, Result<Applied, Error>> {
    Box::pin(async move {
        let module = ModuleChange::check(options.functions.as_ref(), database.limits()).await?;
        let command = Command { database, report, sdl, module: &module, options: &options };
        let mut first_plan = None;
        for _ in 0..PLANS_MAX {
            runner::resume(database.node(), database.id(), report).await?;
            let current = applied(database.node(), database.id()).await?;
            if let Some(mut applied) = command.attempt(&current, &mut first_plan).await? {
                applied.changes = first_plan.unwrap_or(applied.changes);
                return Ok(applied);
            }
        }
        Err(vivarium_consensus::Error::Conflict.into())
    })
}

/// What a caller has asked for.
#[derive(Clone, Copy)]
struct Command<'c> {
    database: &'c Database,
    report: &'c ProgressReport,
    /// The head, and its module.
    sdl: &'c str,
    module: &'c ModuleChange,
    options: &'c ApplyOptions,
}

impl Command<'_> {
    /// `None` if something else has changed the catalog meanwhile. `first_plan` is set before anything changes.
    async fn attempt(self, current: &Catalog, first_plan: &mut Option<Vec<Change>>) -> Result<Option<Applied>, Error> {
        let is_first = first_plan.is_none();
        if let Some(expected) = self.options.expected_version.filter(|it| is_first && *it != current.version) {
            return Err(Error::VersionMismatch { expected, found: current.version });
        }

        let history = match History::compare(current, self.sdl, &self.options.migrations) {
            Ok(history) if history.pending.is_empty() && history.issues.is_empty() => {
                let expected_version = self.options.expected_version.filter(|_| is_first);
                return self.apply_directly(current, history, expected_version).await;
            }
            history => history,
        };
        if self.options.only_newer && is_first {
            self.refuse_outdated(current).await?;
        }

        let plan = Plan::new(self, current, history?).await?;
        if self.options.dry_run {
            return Ok(Some(Applied { version: plan.version, changes: plan.changes, backfilled: 0 }));
        }
        plan.check_consent(self.options)?;
        first_plan.get_or_insert_with(|| plan.changes.clone());
        Run::new(self, &plan, current.version).finish().await
    }

    async fn apply_directly(
        self,
        current: &Catalog,
        history: History<'_>,
        expected_version: Option<u32>,
    ) -> Result<Option<Applied>, Error> {
        let step = Step { from: current.migrations.clone(), done: history.done, run: None };
        let options = ApplyOptions { expected_version, ..self.options.clone() };
        match self.apply(self.sdl, self.module, &step, options).await {
            Err(Error::VersionMismatch { .. }) if expected_version.is_none() => Ok(None),
            applied => applied.map(Some),
        }
    }

    async fn apply(
        self,
        sdl: &str,
        module: &ModuleChange,
        step: &Step,
        options: ApplyOptions,
    ) -> Result<Applied, Error> {
        let place = (self.database.node(), self.database.id(), self.report);
        apply::apply_text(place, sdl, module, Some(step), options).await
    }

    async fn refuse_outdated(self, current: &Catalog) -> Result<(), Error> {
        let history = self.database.schema_history(OUTDATED_MAX).await?;
        match history.iter().find(|past| past.sdl == self.sdl && past.sdl != current.sdl) {
            Some(past) => Err(Error::Outdated { version: past.version, found: current.version }),
            None => Ok(()),
        }
    }
}
