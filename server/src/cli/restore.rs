//! `vivarium restore`.

use super::backup::recovery_point::{self, LATEST};
use super::backup::{BackupInput, offline_settings, open, runtime, unusable};
use super::restore_collections::{CollectionArgs, Verbosity};
use super::undrop::fail_for_losses;
use crate::backup::archive::Commits;
use crate::backup::{Contents, Identities};
use crate::terminal::{CliError, Exit, output};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use std::iter;
use std::path::{Path, PathBuf};
use vivarium_consensus::{Error, LoggedCommit, Node, restore_and_replay};
use vivarium_http::backup::{DecodeError, Decoder, Header};
use vivarium_storage::{Error as Storage, Result as StorageResult, Version};

/// Restore a backup into a new data folder, or chosen collections into a running database.
#[derive(Args)]
pub struct Restore {
    #[command(flatten)]
    input: BackupInput,
    /// The data folder to create: a new path or an empty folder
    #[arg(long, value_name = "DIR", default_value = super::serve::DATA_DEFAULT)]
    data: PathBuf,
    /// Restore a continuous backup as of this time (2026-12-01T09:00:00Z) or commit version [default: the latest state]
    #[arg(long, value_name = "TIME", value_parser = recovery_point::parse)]
    at: Option<Version>,
    /// Print nothing on success
    #[arg(long)]
    quiet: bool,
    #[command(flatten)]
    collections: CollectionArgs,
}

impl Restore {
    /// Creates the data folder and prints the next steps.
    ///
    /// # Errors
    /// When the backup is incomplete, the folder is not empty, or the disk is full. No data folder is created then.
    pub fn run(self) -> Result<(), CliError> {
        if !self.collections.names.is_empty() {
            return self.restore_collections();
        }
        let contents = self.create_folder()?;
        if self.quiet {
            return Ok(());
        }
        let dir = self.data.display();
        output::print_info(&format!(
            "{}, restored to {dir}. Serve it:\n\n    vivarium serve --data {dir}\n\nor start a cluster with it:\n\n    \
             vivarium cluster init --data {dir}",
            contents.summary()
        ));
        describe_access(&contents, &self.data);
        Ok(())
    }

    /// Restores the backup into a temporary folder, and sends the chosen collections from there.
    fn restore_collections(mut self) -> Result<(), CliError> {
        let client = self.collections.client()?;
        let temporary = tempfile::Builder::new().prefix("vivarium-restore-").tempdir().map_err(|error| {
            CliError::new(Exit::File, format!("Cannot create a folder: {error}. Set TMPDIR to use another place."))
        })?;
        self.data = temporary.path().join("data");
        if !self.quiet {
            output::print_info(&format!("Unpacking the backup into {}.", temporary.path().display()));
        }
        let report = self.collections.send(&client, &self.data, &self.create_folder()?)?;
        self.collections.print(&report, if self.quiet { Verbosity::Quiet } else { Verbosity::Normal })?;
        fail_for_losses(&report)
    }

    fn create_folder(&self) -> Result<Contents, CliError> {
        let (path, identities) = (&self.input.file, Identities::load(&self.input.identity)?);
        if self.at.is_some() && !path.is_dir() {
            let message =
                format!("--at needs the folder of `vivarium backup --follow`, and {} is not a folder.", path.display());
            return Err(CliError::new(Exit::Usage, message));
        }
        if path.is_dir() {
            return self.restore_continuous(&identities);
        }
        if !self.quiet {
            recovery_point::suggest_folder(path);
        }
        self.restore(path, &identities, |_| Ok(()), iter::empty())
    }

    fn restore_continuous(&self, identities: &Identities) -> Result<Contents, CliError> {
        let generation = recovery_point::locate(&self.input.file, self.at)?;
        let (head, mut log) = (recovery_point::open_log(&generation)?, recovery_point::open_log(&generation)?);
        let check = |snapshot: &Contents| recovery_point::check_pair(&generation, snapshot, &head);
        let commits = Commits::new(&mut log, identities, self.at.unwrap_or(LATEST));
        let commits = commits.map(|commit| commit.map_err(|fault| unusable(&generation.log(), &fault)));
        let snapshot = self.restore(&generation.snapshot(), identities, check, commits)?;
        if self.at.is_none() {
            recovery_point::warn_if_cut(&generation, &log);
        }
        let version = self.at.unwrap_or(log.through());
        // The log may have changed the snapshot's counts and keys.
        Ok(Contents { version, database: snapshot.database, ..summarize(&self.data)? })
    }

    /// Restores a snapshot that passes `check`, and replays commits on it. Returns the snapshot's contents.
    fn restore(
        &self,
        path: &Path,
        identities: &Identities,
        check: impl Fn(&Contents) -> Result<(), CliError> + Sync,
        commits: impl Iterator<Item = Result<LoggedCommit, CliError>> + Send,
    ) -> Result<Contents, CliError> {
        let aborted = |CliError { exit, message }| CliError::new(exit, format!("{message} Nothing was restored."));
        let failed = |fault: DecodeError| unusable(path, &fault);
        let (head, mut decoder) = Decoder::begin(open(path, identities)?).map_err(failed).map_err(aborted)?;
        let mut reading = Contents::begin(head, decoder.raw().len());
        let mut next_chunk = || {
            let chunk = decoder.next_chunk().map_err(failed)?;
            match &chunk {
                Some(chunk) => reading.take(chunk, decoder.raw().len()).map_err(failed)?,
                None => check(&reading.end().map_err(failed)?)?,
            }
            Ok(chunk)
        };
        let (mut snapshot_failure, mut log_failure) = (None, None);
        let restored = runtime()?.block_on(restore_and_replay(
            &offline_settings(&self.data)?.node(),
            &mut divert(iter::from_fn(|| next_chunk().transpose()), &mut snapshot_failure),
            &mut divert(commits, &mut log_failure),
        ));
        if let Some(failure) = snapshot_failure.or(log_failure) {
            return Err(aborted(failure));
        }
        restored.map_err(|error| folder_failure(&self.data, &error))?;
        reading.end().map_err(failed)
    }
}

/// Refuses a server's options in a restore into a folder, which would ignore them. Clap's `requires` cannot do that: it
/// would also refuse their environment variables.
pub(super) fn refuse_unused_connection(matches: &ArgMatches) -> Result<(), clap::Error> {
    let Some(restore) = matches.subcommand_matches("restore") else { return Ok(()) };
    let is_typed = |id: &str| restore.value_source(id) == Some(ValueSource::CommandLine);
    let typed = ["url", "database", "key_file", "ca_file"].into_iter().find(|id| is_typed(id));
    let Some(id) = typed.filter(|_| !is_typed("names")) else { return Ok(()) };
    let message = format!(
        "--{} needs --collection. A whole backup is restored into a new folder (--data), not into a running server.\n",
        id.replace('_', "-")
    );
    Err(clap::Error::raw(ErrorKind::MissingRequiredArgument, message))
}

/// Explains which credentials are valid in the restored folder.
fn describe_access(contents: &Contents, dir: &Path) {
    if !contents.keys.is_empty() {
        output::print_info(&format!(
            "\nThese keys were restored, including any that were revoked after the backup. Revoke those again:\n\n{}",
            contents.key_table()
        ));
    }
    let advice = match contents.database {
        Some(_) => "A backup of one database has no cluster keys. To create one:",
        None if contents.keys.is_empty() => return,
        None => "The file admin-key is not part of a backup. To replace that key:",
    };
    output::print_info(&format!(
        "\nAll sessions have ended: users must sign in again.\n{advice}\n\n    vivarium key create admin --role admin --data {}",
        dir.display()
    ));
}

/// Keeps a failure of the input in `slot`, and aborts the restore with a storage error in its place.
fn divert<T>(
    items: impl Iterator<Item = Result<T, CliError>>,
    slot: &mut Option<CliError>,
) -> impl Iterator<Item = StorageResult<T>> {
    items.map(move |item| {
        item.map_err(|failure| Storage::Corrupt {
            what: "backup",
            path: PathBuf::new(),
            detail: slot.insert(failure).message.clone(),
        })
    })
}

/// The contents of a data folder.
fn summarize(dir: &Path) -> Result<Contents, CliError> {
    let failed = |error: Error| crate::serve::folder_failure(dir, &error);
    let runtime = runtime()?;
    let node = runtime.block_on(Node::open(offline_settings(dir)?.node())).map_err(failed)?;
    let mut reading = Contents::begin(Header::default(), 0);
    for chunk in node.store().map_err(failed)?.snapshot().export_newest() {
        reading.take(&chunk.map_err(|error| failed(error.into()))?, 0).map_err(|fault| unusable(dir, &fault))?;
    }
    runtime.block_on(node.close()).map_err(failed)?;
    reading.end().map_err(|fault| unusable(dir, &fault))
}

/// Converts an error of the target folder to a failure with advice.
fn folder_failure(dir: &Path, error: &Error) -> CliError {
    let name = dir.display();
    match error {
        Error::Storage(Storage::Foreign { detail, .. }) => {
            let message = format!(
                "A restore needs a new or empty folder, and {name} is neither: {detail}. Nothing was changed. Choose \
                 another folder with --data."
            );
            CliError::new(Exit::Folder, message)
        }
        Error::Storage(Storage::Locked { .. }) => {
            CliError::new(Exit::Folder, format!("The folder {name} is in use by another process. Nothing was changed."))
        }
        error => {
            let message = format!("Cannot restore to {name}: {error}. The partial restore was deleted.");
            CliError::new(Exit::File, message)
        }
    }
}
