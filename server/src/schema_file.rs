//! A schema that is applied when the server starts, and again when its file changes.

use crate::terminal::{CliError, Exit, changes, diagnostic, output, sentence};
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_consensus::Error as NodeError;
use vivarium_schema::Database;
use vivarium_schema::database::{self, ApplyOptions, Change, Safety};

/// The polling interval of `--dev`. A change takes two polls to apply.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A schema to apply before serving: a file's or one that is built in.
pub struct SchemaFile {
    /// Its name, for messages.
    pub name: String,
    /// Its text.
    pub sdl: String,
    /// Applied only to a database without a schema, so that the user's later changes are kept.
    pub only_first: bool,
    /// Schema coordinates at which it may break clients or lose data.
    pub accept: Vec<String>,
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

impl SchemaFile {
    /// Reads a file.
    ///
    /// # Errors
    /// When the file is unreadable.
    pub fn read(path: &Path, accept: &[String]) -> Result<SchemaFile, CliError> {
        let sdl = std::fs::read_to_string(path).map_err(|error| CliError::file("read", path, &error))?;
        Ok(SchemaFile { name: path.display().to_string(), sdl, only_first: false, accept: accept.to_vec() })
    }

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
        match self.try_apply(database, self.accept.is_empty()).await {
            Err(database::Error::Outdated { version, found }) => {
                tracing::warn!(
                    schema = self.name,
                    file_version = version,
                    version = found,
                    "this file is an earlier version of the schema: the newer one stays. To go back to the file, use `vivarium schema apply`"
                );
                Ok(())
            }
            applied => applied.map_err(|error| StartError::of(error, |error| self.refused(error))),
        }
    }

    /// Applies the schema. Idempotent.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn apply(&self, database: &Database) -> Result<(), StartError> {
        self.try_apply(database, false).await.map_err(|error| StartError::of(error, |error| self.refused(error)))
    }

    async fn try_apply(&self, database: &Database, only_newer: bool) -> Result<(), database::Error> {
        let options = ApplyOptions { accept: self.accept.clone(), only_newer, ..ApplyOptions::default() };
        let applied = database.apply_schema(&self.sdl, options).await?;
        // The first schema's changes are not listed: everything is new.
        let listed =
            |change: &&Change| applied.version > 1 || change.safety != Safety::Safe || change.coordinate == "schema";
        for change in applied.changes.iter().filter(listed) {
            tracing::info!(at = change.coordinate, what = change.description, "schema change");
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
        Ok(())
    }

    fn refused(&self, error: &database::Error) -> CliError {
        let message = match error {
            database::Error::Schema(errors) => {
                let diagnostics: Vec<_> = errors.iter().map(diagnostic::Diagnostic::from).collect();
                diagnostic::render(&self.name, &self.sdl, &diagnostics)
            }
            database::Error::Breaking(breaking) => {
                let breaking: Vec<_> = breaking.iter().map(changes::Change::from).collect();
                format!(
                    "{}: {}\nThese are options of this command, and of `vivarium schema apply`.",
                    self.name,
                    changes::refusal(&breaking)
                )
            }
            error => format!("{}: {}.", self.name, error.to_string().trim_end_matches('.')),
        };
        CliError::new(Exit::Refused, message)
    }
}

/// Reapplies the file whenever it differs from `seen`, the last applied text. Errors are reported and the old schema
/// stays.
pub async fn watch(path: PathBuf, accept: Vec<String>, mut seen: String, database: Database) {
    // The previous poll's text: a file must be stable for two polls, in case it is still being written.
    let mut found = None;
    let mut listed = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let schema = match SchemaFile::read(&path, &accept) {
            Ok(schema) => schema,
            // Some editors delete the file before they write the new one.
            Err(_) if !path.exists() => continue,
            Err(failure) => {
                if listed.as_ref() != Some(&failure.message) {
                    output::print_info(&failure.message);
                    listed = Some(failure.message);
                }
                continue;
            }
        };
        listed = None;
        if schema.sdl == seen || found.as_ref() != Some(&schema.sdl) {
            found = Some(schema.sdl);
            continue;
        }
        match schema.apply(&database).await {
            // `seen` is unchanged, so the next poll retries.
            Err(StartError::Transient(error)) => {
                tracing::warn!(%error, "the schema cannot be applied now");
                continue;
            }
            Err(StartError::Fatal(failure)) => output::print_info(&failure.message),
            Ok(()) => {}
        }
        seen = schema.sdl;
    }
}
