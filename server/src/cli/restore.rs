//! `vivarium restore`.

use super::backup::{BackupInput, key_table, offline_settings, runtime, warn};
use super::restore_collections::{CollectionArgs, Verbosity};
use super::restore_database::{DatabaseArgs, Unpacked};
use super::restore_erasures::ErasureArgs;
use super::undrop::fail_for_losses;
use crate::backup::{Identities, locate_for_restore};
use crate::temporary_folder::TemporaryFolder;
use crate::terminal::{CliError, Exit, output};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_backup::archive::LogReader;
use vivarium_backup::{
    Contents, Error as BackupError, Header, Location, recovery_point, restore_archive, restore_file,
};
use vivarium_consensus::{Error, Node};
use vivarium_schema::counted;
use vivarium_schema::database::MAIN_NAME;
use vivarium_storage::Version;
use vivarium_storage::runtime::Runtime;

/// A database trusts a step of its clock of a day, and stores the time once an hour.
const CONFIRMED_AGE_MAX: Duration = Duration::from_secs(23 * 60 * 60);

/// Restore a backup into a new data folder, or one database or chosen collections into a running cluster.
#[derive(Args)]
pub struct Restore {
    #[command(flatten)]
    input: BackupInput,
    /// The data directory to create: a new path or an empty directory
    #[arg(long, value_name = "DIR", default_value = super::serve::DATA_DEFAULT)]
    data: PathBuf,
    /// Restore a continuous backup as of this time (2026-12-01T09:00:00Z) or commit version [default: the latest state]
    #[arg(long, value_name = "TIME", value_parser = recovery_point::parse)]
    at: Option<recovery_point::Target>,
    /// Print nothing on success
    #[arg(long)]
    quiet: bool,
    #[command(flatten)]
    erasures: ErasureArgs,
    #[command(flatten)]
    collections: CollectionArgs,
    #[command(flatten)]
    copy: DatabaseArgs,
}

impl Restore {
    /// Creates the data folder and prints the next steps.
    ///
    /// # Errors
    /// When the backup is incomplete, the folder is not empty, or the disk is full. No data folder is created then.
    pub fn run(mut self) -> Result<(), CliError> {
        let backup = locate_for_restore(&self.input.file)?;
        if !self.collections.names.is_empty() {
            return self.restore_collections(&backup);
        }
        if let Some(name) = self.copy.new_name.clone() {
            return self.restore_database(&backup, &name);
        }
        let contents = self.create_erased_folder(&backup)?;
        if self.quiet {
            return Ok(());
        }
        let dir = self.data.display();
        output::print_info(&format!(
            "{}, restored to {dir}. Serve it:\n\n    vivarium serve --data {dir}\n\nor start a cluster with it:\n\n    \
             vivarium cluster init --data {dir}\n\nIt is a new cluster, so its backups need a new directory or prefix.",
            contents.summary()
        ));
        describe_jobs(&contents);
        warn_of_age(&contents);
        self.erasures.warn_of_later_ones();
        describe_access(&contents, &self.data);
        Ok(())
    }

    /// Restores the backup into a temporary folder, and sends the chosen collections from there.
    fn restore_collections(mut self, backup: &Location) -> Result<(), CliError> {
        let client = self.collections.client()?;
        let _temporary = self.use_temporary_folder()?;
        let contents = self.create_folder(backup, &Identities::load(&self.input.identity)?)?;
        let report = self.collections.send(&client, &self.data, &contents)?;
        self.collections.print(&report, if self.quiet { Verbosity::Quiet } else { Verbosity::Normal })?;
        fail_for_losses(&report)
    }

    /// Restores the backup into a temporary folder, and sends one database from there to become the copy `name`.
    fn restore_database(mut self, backup: &Location, name: &str) -> Result<(), CliError> {
        let restore = self.copy.prepare(name, self.collections.server.client()?)?;
        let identities = Identities::load(&self.input.identity)?;
        let erasures = self.erasures.find(backup, self.at.map(recovery_point::Target::version), &identities)?;
        let _temporary = self.use_temporary_folder()?;
        let contents = self.create_folder(backup, &identities)?;
        let unpacked = Unpacked { folder: &self.data, contents: &contents, erasures: erasures.as_ref() };
        let sent = restore.send(unpacked, &self.collections.encryption)?;
        if !self.quiet {
            restore.describe(&sent, &contents);
            warn_of_age(&contents);
            if sent.state.lacks_source {
                self.erasures.warn_of_later_ones();
            }
        }
        // --quiet hides no warning of unencrypted fields.
        if !self.quiet || !sent.state.origin.unencrypted_fields.is_empty() {
            restore.warn(&sent.state);
        }
        Ok(())
    }

    /// Creates the data folder without the records that were erased after its state.
    fn create_erased_folder(&mut self, backup: &Location) -> Result<Contents, CliError> {
        let (at, identities) = (self.at.map(recovery_point::Target::version), Identities::load(&self.input.identity)?);
        let Some(erasures) = self.erasures.find(backup, at, &identities)? else {
            return self.create_folder(backup, &identities);
        };
        let (data, _temporary) = (self.data.clone(), self.use_temporary_folder()?);
        let Contents { version, database, .. } = self.create_folder(backup, &identities)?;
        let unpacked = std::mem::replace(&mut self.data, data);
        let count = erasures.apply(&unpacked, &self.data, &self.collections.encryption)?;
        if !self.quiet && count > 0 {
            output::print_info(&format!("Repeated the later erasure of {}.", counted(count, "record")));
        }
        Ok(Contents { version, database, ..summarize(&self.data)? })
    }

    /// Replaces the data folder with one that is deleted when the result is dropped.
    fn use_temporary_folder(&mut self) -> Result<TemporaryFolder, CliError> {
        let temporary = TemporaryFolder::new("restore")?;
        self.data = temporary.path().join("data");
        if !self.quiet {
            output::print_info(&format!("Unpacking the backup into {}.", temporary.path().display()));
        }
        Ok(temporary)
    }

    fn create_folder(&self, path: &Location, identities: &Identities) -> Result<Contents, CliError> {
        let is_folder = path.is_folder()?;
        if self.at.is_some() && !is_folder {
            let message = format!(
                "--at needs the directory of `vivarium backup --follow`, and {} is not a directory.",
                path.display()
            );
            return Err(CliError::new(Exit::Usage, message));
        }
        if is_folder {
            return self.restore_continuous(path, identities);
        }
        if !self.quiet && !path.is_in_store() {
            suggest_folder(path.path());
        }
        Ok(runtime()?.block_on(restore_file(&offline_settings(&self.data)?.node(), path, identities))?)
    }

    fn restore_continuous(&self, dir: &Location, identities: &Identities) -> Result<Contents, CliError> {
        let options = offline_settings(&self.data)?.node();
        warn(recovery_point::missing_logs(dir)?);
        let restored = runtime()?.block_on(restore_archive(&options, dir, self.at, identities))?;
        warn(restored.warning);
        // The log may have changed the snapshot's counts and keys.
        Ok(Contents { version: restored.version, database: restored.snapshot.database, ..summarize(&self.data)? })
    }
}

/// Refuses a server's options in a restore into a folder, which would ignore them. Clap's `requires` cannot do that: it
/// would also refuse their environment variables.
pub(super) fn refuse_unused_connection(matches: &ArgMatches) -> Result<(), clap::Error> {
    let Some(restore) = matches.subcommand_matches("restore") else { return Ok(()) };
    let is_typed = |id: &str| restore.value_source(id) == Some(ValueSource::CommandLine);
    let typed = ["url", "database", "key_file", "ca_file"].into_iter().find(|id| is_typed(id));
    let Some(id) = typed.filter(|_| !is_typed("names") && !is_typed("new_name")) else { return Ok(()) };
    let message = format!(
        "--{} needs --collection or --as. A whole backup is restored into a new directory (--data), not into a running \
         server.\n",
        id.replace('_', "-")
    );
    Err(clap::Error::raw(ErrorKind::MissingRequiredArgument, message))
}

/// Points to the folder if `path` is a file of a continuous backup.
fn suggest_folder(path: &Path) {
    if LogReader::open(&path.with_extension("log")).is_ok() {
        let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
        output::print_info(&format!(
            "{} is part of a continuous backup. To get the snapshot and the commits after it, specify the directory \
             {}.",
            path.display(),
            dir.display()
        ));
    }
}

/// Explains that the restored databases run no jobs and delete no expired records yet.
fn describe_jobs(contents: &Contents) {
    let command = |name: &String| match name.as_str() {
        MAIN_NAME => "\n    vivarium jobs resume".to_owned(),
        name => format!("\n    vivarium jobs resume --database {name}"),
    };
    if !contents.with_functions.is_empty() {
        output::print_info(&format!(
            "\nJobs, deliveries and the mail function are paused, so that a copy sends nothing. With @account(mail:),\n\
             nobody can then sign in with an emailed code. If this replaces the original, resume them once it is \
             served:\n{}",
            String::from_iter(contents.with_functions.iter().map(command))
        ));
    }
    if !contents.with_ttl.is_empty() {
        output::print_info(&format!(
            "\nExpired records are hidden but kept for a day, and a write that would delete one fails. Correct a wrong \
             @ttl first.\nThen let the server delete expired records again:\n{}",
            String::from_iter(contents.with_ttl.iter().map(command))
        ));
    }
}

/// Explains that the time since an old state counts as a jump of the clock.
fn warn_of_age(contents: &Contents) {
    let age = Duration::from_micros(Runtime::system().now_micros().saturating_sub(contents.version.0));
    if age > CONFIRMED_AGE_MAX && contents.version > Version(0) {
        output::print_info(
            "\nThis state is about a day old or older, which counts as a jump of the clock. In a database with jobs, \
             schedules or\nexpiring data, they wait until you confirm the time there:\n\n    vivarium expiry confirm-clock",
        );
    }
}

/// Explains which credentials are valid in the restored folder.
fn describe_access(contents: &Contents, dir: &Path) {
    super::encryption::describe_needed(&contents.master_keys);
    if !contents.keys.is_empty() {
        output::print_info(&format!(
            "\nThese keys were restored, including any that were revoked after the backup. Revoke those again:\n\n{}",
            key_table(contents)
        ));
    }
    let advice = match contents.database {
        Some(_) => "A backup of one database has no cluster keys. To create one:",
        None if contents.keys.is_empty() => return,
        None => "The file admin-key is not part of a backup. To replace that key:",
    };
    output::print_info(&format!(
        "\nAll sessions were revoked: users must sign in again.\n{advice}\n\n    vivarium key create admin --role \
         admin --data {}",
        dir.display()
    ));
}

/// The contents of a data folder.
fn summarize(dir: &Path) -> Result<Contents, CliError> {
    let failed = |error: Error| crate::serve::folder_failure(dir, &error);
    let runtime = runtime()?;
    let node = runtime.block_on(Node::open(offline_settings(dir)?.node())).map_err(failed)?;
    let mut reading = Contents::begin(Header::default(), 0);
    for chunk in node.store().map_err(failed)?.snapshot().export_newest() {
        reading
            .take(&chunk.map_err(|error| failed(error.into()))?, 0)
            .map_err(|fault| BackupError::unusable(dir, &fault))?;
    }
    runtime.block_on(node.close()).map_err(failed)?;
    Ok(reading.end().map_err(|fault| BackupError::unusable(dir, &fault))?)
}
