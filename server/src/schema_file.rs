//! A schema that is applied when the server starts, with its module, and again when their files change.

use crate::migration_folder::{self, MigrationFolder};
use crate::module_file::{ModuleFile, render_errors};
use crate::module_watch::{ModuleWatch, Stamp, stamp};
use crate::terminal::diagnostic::Source;
use crate::terminal::{CliError, Exit, changes, diagnostic, output, sentence};
use crate::{project, schema_sync};
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_admin::SetupWarnings;
use vivarium_consensus::Error as NodeError;
use vivarium_http::config::Settings;
use vivarium_schema::Database;
use vivarium_schema::catalog::split_migration_name;
use vivarium_schema::database::{self, ApplyOptions, Change, MAIN_NAME, Safety};
use vivarium_schema::plan::SourceChecker;
use vivarium_schema::sdl::{SchemaError, waypoint};

/// The polling interval of `--dev`. A change takes two polls to apply.
pub const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What follows the `--accept` options of a refused change.
const OPTIONS_ADVICE: &str = "These are options of this command, and of `vivarium schema apply`.";

/// A schema to apply before serving: a file's or one that is built in.
#[derive(Clone, PartialEq)]
pub struct SchemaFile {
    /// Its name, for messages.
    pub name: String,
    /// Its text.
    pub sdl: String,
    /// The module of its functions. Without one, the applied module stays.
    pub module: Option<ModuleFile>,
    /// They run only at the start, so that a save cannot run half of a function.
    pub migrations: MigrationFolder,
    /// Applied only to a database without a schema, so that the user's later changes are kept.
    pub only_first: bool,
    /// Schema coordinates at which it may break clients or lose data.
    pub accept: Vec<String>,
    /// It is that of `vivarium dev`, whose only client is being edited too. So it may break all but stored values.
    pub is_project: bool,
}

/// Where the settings say that the schema is.
pub struct SchemaPaths {
    schema: PathBuf,
    module: Option<PathBuf>,
    accept: Vec<String>,
    is_project: bool,
}

/// Why startup cannot continue.
pub enum StartError {
    /// A transient cluster error: retry.
    Transient(NodeError),
    /// A permanent failure.
    Fatal(CliError),
}

impl StartError {
    /// Classifies an error as transient or permanent.
    pub fn of(error: database::Error, fail: impl FnOnce(&database::Error) -> CliError) -> StartError {
        match error {
            database::Error::Consensus(
                below @ (NodeError::Unavailable { .. }
                | NodeError::ShardsUnavailable(_)
                | NodeError::KeyMissing(_)
                | NodeError::Reopened
                | NodeError::DeadlineExceeded
                | NodeError::Conflict
                | NodeError::UnknownOutcome),
            ) => StartError::Transient(below),
            error => StartError::Fatal(fail(&error)),
        }
    }

    /// Adds what is wrong with the master keys, as a sentence fragment.
    pub fn with_cause(mut self, problem: Option<String>) -> StartError {
        if let (StartError::Fatal(error), Some(problem)) = (&mut self, problem) {
            error.message = format!("{}\n{}", error.message, sentence(&problem));
        }
        self
    }
}

impl SchemaPaths {
    /// `None` without a schema file.
    pub fn of(settings: &Settings) -> Option<SchemaPaths> {
        Some(SchemaPaths {
            schema: settings.schema.clone()?,
            module: settings.module.clone(),
            accept: settings.accept.clone(),
            is_project: settings.is_project,
        })
    }

    /// Reads the files.
    ///
    /// # Errors
    /// When one is unreadable.
    pub fn read(&self) -> Result<SchemaFile, CliError> {
        let mut schema = self.read_sdl()?;
        schema.migrations = MigrationFolder::beside(&self.schema, &schema.sdl)?;
        Ok(SchemaFile { module: self.module_path().map(|path| self.read_module(&path)).transpose()?, ..schema })
    }

    /// As [`SchemaPaths::read`], with the module from `watch`, and without migrations.
    fn read_again(&self, watch: &mut ModuleWatch) -> Result<SchemaFile, String> {
        let schema = self.read_sdl().map_err(|failure| failure.message)?;
        let module = self.module_path().map(|path| watch.read(&path, || self.read_module(&path)));
        Ok(SchemaFile { module: module.transpose()?, ..schema })
    }

    fn module_path(&self) -> Option<PathBuf> {
        if self.is_project { Some(project::module_in(Path::new(project::FOLDER))) } else { self.module.clone() }
    }

    fn read_module(&self, path: &Path) -> Result<ModuleFile, CliError> {
        if self.is_project { ModuleFile::read_or_blank(path) } else { ModuleFile::read(path) }
    }

    fn read_sdl(&self) -> Result<SchemaFile, CliError> {
        let path = &self.schema;
        let sdl = std::fs::read_to_string(path).map_err(|error| CliError::file("read", path, &error))?;
        Ok(SchemaFile {
            name: path.display().to_string(),
            sdl,
            module: None,
            migrations: MigrationFolder::default(),
            only_first: false,
            accept: self.accept.clone(),
            is_project: self.is_project,
        })
    }

    /// Any save of the schema or the module changes these, also one that changes no byte.
    fn stamps(&self) -> [Stamp; 2] {
        [stamp(&self.schema), self.module_path().and_then(|path| stamp(&path))]
    }

    fn exist(&self) -> bool {
        self.schema.exists() && (self.is_project || self.module.iter().all(|path| path.exists()))
    }
}

impl SchemaFile {
    /// Applies the schema at startup, unless it is a superseded earlier version: restarting with an old file must not
    /// undo newer changes. `--accept` overrides that.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn apply_at_start(&self, database: &Database) -> Result<(), StartError> {
        if self.only_first {
            let schema = database.schema().await;
            let (_, version) = schema.map_err(|error| StartError::of(error, |error| self.refused(error)))?;
            if version > 0 {
                return Ok(());
            }
        }
        let options = ApplyOptions { only_newer: self.accept.is_empty(), ..ApplyOptions::default() };
        match self.try_apply(database, options).await {
            Err(database::Error::Outdated { version, found }) => {
                tracing::warn!(
                    schema = self.name,
                    file_version = version,
                    version = found,
                    "this file is an earlier version of the schema: the newer one stays. To go back to the file, use `vivarium schema apply`"
                );
                Ok(())
            }
            Err(error) => Err(self.failure(database, error).await),
            Ok(()) => Ok(()),
        }
    }

    /// Applies the schema at the start of a server for development. A project's file first gets the change that a crash
    /// has kept from it. Idempotent.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn apply(&self, database: &Database) -> Result<(), StartError> {
        if !self.is_project {
            return self.apply_over(database, None).await;
        }

        schema_sync::begin(database);
        let sdl = self.write_back(database).await?.unwrap_or_else(|| self.sdl.clone());
        SchemaFile { sdl, ..self.clone() }.apply_over(database, None).await
    }

    /// Applies the schema. If it is at another version than `expected_version`, the error is transient.
    async fn apply_over(&self, database: &Database, expected_version: Option<u32>) -> Result<(), StartError> {
        match self.try_apply(database, ApplyOptions { expected_version, ..ApplyOptions::default() }).await {
            Ok(()) => Ok(()),
            Err(database::Error::VersionMismatch { .. }) => Err(StartError::Transient(NodeError::Conflict)),
            Err(error) => Err(self.failure(database, error).await),
        }
    }

    /// Writes a change that did not come from a project's file to that file. Returns the file's new text.
    async fn write_back(&self, database: &Database) -> Result<Option<String>, StartError> {
        let schema = database.schema().await;
        let (applied, version) = schema.map_err(|error| StartError::of(error, |error| self.refused(error)))?;
        if version == 0 || waypoint::is_intermediate(&applied) {
            return Ok(None);
        }
        tokio::task::block_in_place(|| schema_sync::write_back(&applied)).map_err(StartError::Fatal)
    }

    async fn try_apply(&self, database: &Database, options: ApplyOptions) -> Result<(), database::Error> {
        let functions = self.module.as_ref().map(ModuleFile::module);
        let pending = database.pending_migrations(self.migrations.names()).await?;
        let migrations = tokio::task::block_in_place(|| self.migrations.sources(&pending));
        let migrations = migrations.map_err(|failure| database::Error::Refused(failure.message))?;
        let options = ApplyOptions {
            accept: self.accept.clone(),
            accepts_lossless: self.is_project,
            functions,
            migrations,
            ..options
        };
        let applied = if self.is_project {
            let (before, _) = database.schema().await?;
            let applying = schema_sync::Applying::begin(&self.sdl);
            let applied = database.apply_schema(&self.sdl, options).await?;
            tokio::task::block_in_place(|| applying.commit());
            if let Ok(folder) = MigrationFolder::beside(Path::new(&self.name), &self.sdl) {
                folder.warn_of_lost_renames(&before, &self.sdl);
            }
            applied
        } else {
            database.apply_schema(&self.sdl, options).await?
        };
        // The first schema's changes are not listed: everything is new.
        let listed =
            |change: &&Change| applied.version > 1 || change.safety > Safety::Access || change.coordinate == "schema";
        for change in applied.changes.iter().filter(listed) {
            if self.is_project && change.safety == Safety::Breaking {
                output::print_info(&format!("Applied, and breaking: {change}"));
            } else if self.is_project && change.safety == Safety::Migrate {
                output::print_info(&format!("Ran the migration {}.", change.coordinate));
            } else {
                tracing::info!(at = change.coordinate, what = change.description, "schema change");
            }
        }
        let breaks = |at: &&String| applied.changes.iter().any(|change| change.coordinate == **at);
        for at in self.accept.iter().filter(|at| !breaks(at)) {
            tracing::warn!(
                at,
                "nothing changes at these coordinates: remove --accept, or it may let a later change through"
            );
        }
        if !applied.changes.is_empty() {
            tracing::info!(schema = self.name, version = applied.version, "schema applied");
        }
        if self.is_project {
            self.print_refused_operations(database).await;
        }
        Ok(())
    }

    /// Prints the operations of the module that the server will refuse.
    async fn print_refused_operations(&self, database: &Database) {
        let Some(module) = &self.module else { return };
        // A node that cannot read its catalog reports that when it writes the types.
        let Ok(catalog) = database.catalog().await else { return };
        let errors =
            SourceChecker { whole: &catalog, api: &catalog, limits: database.limits() }.module(&module.module().text);
        if !errors.is_empty() {
            output::print_info(&self.render(&errors));
        }
    }

    async fn failure(&self, database: &Database, error: database::Error) -> StartError {
        let error = match error {
            database::Error::Breaking(open) if self.is_project && open.iter().any(is_of_migration) => {
                return StartError::Fatal(self.refused_migrations(&open));
            }
            database::Error::Breaking(losses) if self.is_project => {
                let functions = self.module.as_ref().map(ModuleFile::module);
                match database.diff_schema(&self.sdl, functions.as_ref()).await {
                    Ok(plan) => return StartError::Fatal(self.refused_losses(&losses, &plan)),
                    Err(error) => error,
                }
            }
            error @ database::Error::Schema(_) if self.is_project => {
                self.write_declarations();
                error
            }
            database::Error::Refused(reason) if self.is_project && self.has_run_migrations(database).await => {
                database::Error::Refused(format!(
                    "{reason}\nIf existing records need other values, run `{} schema migration NAME`",
                    project::command()
                ))
            }
            error => error,
        };
        StartError::of(error, |error| self.refused(error))
    }

    /// Whether the database has run all migrations of the schema, so that a refusal is not about one of them.
    async fn has_run_migrations(&self, database: &Database) -> bool {
        let mut names = self.migrations.names();
        names.extend(waypoint::migrated_to(&self.sdl));
        database.pending_migrations(names).await.is_ok_and(|pending| pending.is_empty())
    }

    /// Writes the types of a module that is refused, so that its author has those of a function that is still missing.
    fn write_declarations(&self) {
        let module = self.module.as_ref().map(ModuleFile::module);
        if let Some(module) = module.filter(|module| module.name == project::TYPESCRIPT_MODULE)
            && let Ok(catalog) = vivarium_schema::sdl::declare_stored(&self.sdl)
            && let Err(failure) = crate::cli::dev::types::write_declarations(&catalog, &module.text)
        {
            output::print_info(&failure.message);
        }
    }

    /// `vivarium dev` refuses only the `losses`, but `schema apply` needs an option for each breaking change of the `plan`.
    fn refused_losses(&self, losses: &[Change], plan: &[Change]) -> CliError {
        let printable = |listed: &[Change]| Vec::from_iter(listed.iter().map(changes::Change::from));
        let message = format!(
            "{name}: {}\n\
             To keep the data, undo the edit, or replace the file with the applied schema: cp {copy} {name}\n\
             To accept the loss while `vivarium dev` runs: {vivarium} schema apply vivarium/ {}\n\
             To accept the loss at the next start: {vivarium} dev {}\n\
             To delete the development data and seed it again: {vivarium} dev --reset",
            changes::refusal(&printable(losses), "loses stored values"),
            changes::accept_options(&[], &printable(plan)),
            changes::accept_options(&self.accept, &printable(losses)),
            name = self.name,
            copy = schema_sync::applied_copy().display(),
            vivarium = project::command(),
        );
        CliError::new(Exit::Refused, message)
    }

    /// The database and the project disagree about migrations.
    fn refused_migrations(&self, open: &[Change]) -> CliError {
        let printable = Vec::from_iter(open.iter().map(changes::Change::from));
        let vivarium = project::command();
        let mut message = format!(
            "{}: {}\nTo accept this at the next start: {vivarium} dev {}\n",
            self.name,
            changes::refusal(&printable, "does not have the migrations that the database has run"),
            changes::accept_options(&self.accept, &printable),
        );
        let copies = open.iter().map(|change| migration_folder::data_before(&change.coordinate));
        for copy in copies.filter(|copy| copy.exists()) {
            let data = project::data();
            message += &format!(
                "To go back to the data from before it ran: rm -r {0} && mv {1} {0}\n",
                data.display(),
                copy.display()
            );
        }
        CliError::new(
            Exit::Refused,
            format!("{message}To delete the development data and seed it again: {vivarium} dev --reset"),
        )
    }

    fn render(&self, errors: &[SchemaError]) -> String {
        let diagnostics = Vec::from_iter(errors.iter().map(diagnostic::Diagnostic::from));
        render_errors(Source { file: &self.name, text: &self.sdl }, self.module.as_ref(), &diagnostics)
    }

    fn refused(&self, error: &database::Error) -> CliError {
        let message = match error {
            database::Error::Schema(errors) => self.render(errors),
            database::Error::Breaking(breaking) => {
                let breaking: Vec<_> = breaking.iter().map(changes::Change::from).collect();
                format!("{}: {}\n{OPTIONS_ADVICE}", self.name, changes::breaking_refusal(&self.accept, &breaking))
            }
            error => format!("{}: {}.", self.name, error.to_string().trim_end_matches('.')),
        };
        CliError::new(Exit::Refused, message)
    }
}

fn is_of_migration(change: &Change) -> bool {
    split_migration_name(&change.coordinate).is_some()
}

/// Reapplies the files whenever they differ from `seen`, the last applied ones. Errors are reported and the old schema
/// stays. After a refusal each save tries again, because the data may have been corrected.
pub async fn watch(paths: SchemaPaths, mut seen: SchemaFile, database: Database, warnings: SetupWarnings) {
    seen.migrations = MigrationFolder::default();
    // The previous poll's texts: a file must be stable for two polls, in case it is still being written.
    let mut found = None;
    let mut listed = None;
    // The stamps of the files, if `seen` was refused.
    let mut refused = None;
    let mut module = ModuleWatch::new(seen.module.as_ref());
    // The version of a project's schema that its file was last compared with.
    let mut compared = None;
    loop {
        if paths.is_project {
            match compare_next(&seen, &database, compared).await {
                Some((version, written)) => {
                    compared = Some(version);
                    seen.sdl = written.unwrap_or(seen.sdl);
                }
                None if compared.is_none() => continue,
                None => {}
            }
        } else {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let stamps = paths.stamps();
        let schema = match tokio::task::block_in_place(|| paths.read_again(&mut module)) {
            Ok(schema) => schema,
            // Some editors delete the file before they write the new one.
            Err(_) if !paths.exist() => continue,
            Err(failure) => {
                if listed.as_ref() != Some(&failure) {
                    output::print_info(&failure);
                    listed = Some(failure);
                }
                continue;
            }
        };
        listed = None;
        let is_due = schema != seen || refused.is_some_and(|refused| refused != stamps);
        if !is_due || found.as_ref() != Some(&schema) {
            found = Some(schema);
            continue;
        }
        // A change that the file does not have yet must not be undone.
        match schema.apply_over(&database, compared).await {
            Err(StartError::Transient(NodeError::Conflict)) if paths.is_project => continue,
            // `seen` is unchanged, so the next poll retries.
            Err(StartError::Transient(error)) => {
                tracing::warn!(%error, "the schema cannot be applied now");
                continue;
            }
            Err(StartError::Fatal(failure)) => {
                refused = Some(stamps);
                output::print_info(&failure.message);
            }
            Ok(()) => {
                if refused.take().is_some() && compared == Some(database.schema_version()) {
                    crate::cli::dev::types::return_to_applied();
                }
                warnings.log_database(MAIN_NAME, &database).await;
            }
        }
        seen = schema;
    }
}

/// Waits for one poll, or until a project's schema has another version than `compared`. Then it writes that schema
/// back, and returns its version with the file's new text.
async fn compare_next(
    schema: &SchemaFile,
    database: &Database,
    compared: Option<u32>,
) -> Option<(u32, Option<String>)> {
    let next = tokio::time::timeout(POLL_INTERVAL, database.next_schema_version(compared.unwrap_or(0))).await.ok()?;
    let failure = match next {
        Ok(version) => match schema.write_back(database).await {
            Ok(written) => return Some((version, written)),
            Err(StartError::Fatal(failure)) => {
                output::print_info(&failure.message);
                return Some((version, None));
            }
            Err(StartError::Transient(error)) => error.to_string(),
        },
        Err(error) => format!("{error:?}"),
    };
    tracing::debug!(failure, "the schema cannot be read now");
    tokio::time::sleep(POLL_INTERVAL).await;
    None
}
