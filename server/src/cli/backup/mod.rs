//! `vivarium backup` and `vivarium backup verify`.

mod coverage;
mod follow;
mod series;

use super::encryption::describe_needed;
use super::quantity::{self, Limit};
use super::server_args::ServerArgs;
use super::survivors::{self, Survivors};
use crate::backup::{Identities, Recipients, locate, open_destination};
use crate::serve::folder_failure;
use crate::temporary_folder::TemporaryFolder;
use crate::terminal::{self, CliError, Exit, output};
use clap::{Args, Subcommand};
use coverage::Coverage;
use follow::Follow;
use series::Series;
use std::io::Read;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::Duration;
use vivarium_backup::{BackupWriter, Contents, DecodeError, Error as BackupError, ErrorKind, KeySummary};
use vivarium_consensus::{Error, Node, recover_with};
use vivarium_http::backup::{BackupSource, BackupStream};
use vivarium_http::config::{ServeFlags, Settings};
use vivarium_schema::Databases;
use vivarium_storage::engine::ShardSet;
use vivarium_storage::{DataFolder, DatabaseId, Error as Storage};

/// Back up a running server, or a stopped server's data folder, to one file.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(mut_arg("database", |database| database.help("Back up only this database [default: all that the key may manage]")))]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    server: ServerArgs,
    /// Back up this data directory instead of a running server; may be repeated for nodes that together hold all shards
    #[arg(long, value_name = "DIR")]
    data: Vec<PathBuf>,
    /// The output file (with --follow or --keep, a directory), or s3://BUCKET/PATH; `-` for standard output [default:
    /// standard output, unless it is a terminal]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Encrypt the backup to this age public key; may be repeated
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    /// Encrypt the backup to the age public keys in this file, one per line; may be repeated
    #[arg(long, value_name = "FILE")]
    recipients_file: Vec<PathBuf>,
    /// Add a dated file to the directory --out, verify it, and keep only this many of the newest files. With
    /// --follow, keep this many generations
    #[arg(long, value_name = "COUNT", requires = "out", value_parser = series::count)]
    keep: Option<usize>,
    /// Back up continuously to the directory --out; resumes a backup that is already there
    #[arg(long, requires = "out", conflicts_with = "data")]
    follow: bool,
    /// With --follow: take a new snapshot this often, such as 12h or 7d [default: never]
    #[arg(long, value_name = "DURATION", requires = "follow", value_parser = quantity::seconds)]
    snapshot_every: Option<Limit>,
    /// With --follow: other nodes to try if the connection is lost
    #[arg(long, value_name = "URL,...", requires = "follow", value_delimiter = ',')]
    fallback: Vec<String>,
    /// Print nothing on success
    #[arg(long)]
    quiet: bool,
}

#[derive(Subcommand)]
enum Command {
    /// Verify a backup and list its contents
    Verify(Verify),
}

/// Verify a backup and list its contents.
#[derive(Args)]
struct Verify {
    #[command(flatten)]
    input: BackupInput,
    /// Print JSON
    #[arg(long)]
    json: bool,
    /// Print nothing if the backup is intact
    #[arg(long, conflicts_with = "json")]
    quiet: bool,
}

/// The arguments that name a backup to read.
#[derive(Args)]
pub(super) struct BackupInput {
    /// The backup file or the directory of a continuous backup, as a local path or as s3://BUCKET/PATH; `-` for
    /// standard input
    pub file: PathBuf,
    /// Decrypt the backup with this age identity file; may be repeated
    #[arg(long, value_name = "FILE")]
    pub identity: Vec<PathBuf>,
}

/// Where a backup goes.
struct Destination<'a> {
    writer: BackupWriter,
    series: Option<&'a Series>,
}

/// The size of each cache: small, because everything is read only once.
const CACHE_BYTES: usize = 4 << 20;
/// Memtable size, which also bounds the memory for replaying the journal.
const MEMTABLE_BYTES: u64 = 8 << 20;

impl Backup {
    /// Makes a backup, or reads one.
    ///
    /// # Errors
    /// When the server, the folder or the file fails.
    pub fn run(self) -> Result<(), CliError> {
        if let Some(Command::Verify(verify)) = self.command {
            return verify.run();
        }
        let recipients = Recipients::load(&self.recipient, &self.recipients_file)?;
        let out = self.out.as_deref().map(locate).transpose()?;
        if let Some(dir) = out.clone().filter(|_| self.follow) {
            let clients = self.server.clients(&self.fallback)?;
            let snapshot_interval = self.snapshot_every.and_then(|Limit(seconds)| seconds).map(Duration::from_secs);
            let keep = self.keep.and_then(NonZeroUsize::new);
            return Follow { dir, clients, recipients, snapshot_interval, keep, quiet: self.quiet }.run();
        }
        let series = match out.as_ref().zip(self.keep) {
            Some((dir, keep)) => Some(Series::open(dir, keep, self.database()?.as_deref(), &recipients)?),
            None => None,
        };
        let writer = open_destination(series.as_ref().map(Series::next).or(out.as_ref()), &recipients)?;
        series.as_ref().map_or(Ok(()), Series::check_next_is_free)?;
        let mut made = match self.data.is_empty() {
            false => back_up_folders(
                &self.data,
                self.server.database.as_deref(),
                Destination { writer, series: series.as_ref() },
            )?,
            true => {
                let client = self.server.client()?;
                let copy = client.download("/admin/backup").map_err(suggest_offline_backup)?;
                save(copy, Destination { writer, series: series.as_ref() }, |fault, failure_note| {
                    let message = format!(
                        "The backup of {} was aborted: {fault}. See the server's log. {failure_note}",
                        client.url()
                    );
                    BackupError::new(ErrorKind::Unreachable, message)
                })?
            }
        };
        if let Some(series) = series {
            made += &series.finish()?;
        }
        if !self.quiet {
            output::print_info(&made);
        }
        Ok(())
    }

    /// The database that the options select; a URL may do so too.
    fn database(&self) -> Result<Option<String>, CliError> {
        if self.data.is_empty() {
            return Ok(self.server.client()?.database().map(str::to_owned));
        }
        Ok(self.server.database.clone())
    }
}

fn suggest_offline_backup(mut failure: CliError) -> CliError {
    if failure.exit == Exit::Unreachable {
        failure.message += "\nIf the server's release has no `backup` command, stop it and pass --data DIR.";
    }
    failure
}

/// Opens a folder as a server would, and copies it. Several folders are first merged, as by a recovery.
fn back_up_folders(dirs: &[PathBuf], database: Option<&str>, to: Destination<'_>) -> Result<String, CliError> {
    let folders = Survivors::of(dirs)?;
    let folder = folders.first;
    let looked = DataFolder::inspect(folder).map_err(|error| unusable_folder(folder, &error.into()))?;
    if looked.is_none() && !DataFolder::has_lost_format(folder) {
        // Opening would create one.
        return Err(CliError::new(Exit::Folder, format!("The data directory {} does not exist.", folder.display())));
    }
    let awaits_replacement = looked.map_or(Ok(false), |looked| looked.awaits_replacement());
    let awaits_replacement = awaits_replacement.map_err(|error| unusable_folder(folder, &error.into()))?;
    let runtime = runtime()?;
    let needs_shadow = awaits_replacement || dirs.len() > 1;
    let shadow = needs_shadow.then(|| runtime.block_on(recover_shadow(dirs, &folders))).transpose()?;
    let settings = offline_settings(shadow.as_ref().map_or(folder, |(copy, _)| copy.path()))?;
    runtime.block_on(async {
        let opened = Node::open(settings.node()).await;
        let node = opened.map_err(|error| match &error {
            Error::Storage(Storage::Locked { .. }) => CliError::new(
                Exit::Folder,
                format!(
                    "The data directory {} is in use by a server. Omit --data and specify the server with --url.",
                    folder.display()
                ),
            ),
            error => unusable_folder(folder, error),
        })?;
        let kept = match database.map(|name| find_database(&node, &settings, name)).transpose() {
            Ok(only) => back_up_node(&node, folder, only, to).await,
            Err(failure) => Err(failure),
        };
        let closed = node.close().await;
        let made = kept?;
        closed.map_err(|error| unusable_folder(folder, &error))?;
        Ok(made)
    })
}

fn find_database(node: &Node, settings: &Settings, name: &str) -> Result<DatabaseId, CliError> {
    let databases = Databases::new(node.clone(), settings.limits.clone()).list_local();
    let databases = databases.map_err(|abort| CliError::new(Exit::Folder, abort.into_failure().message))?;
    let found = databases.iter().find(|info| info.name == name && info.is_live());
    found
        .map(|info| info.id)
        .ok_or_else(|| CliError::new(Exit::Usage, format!("The directory has no database {name}.")))
}

async fn back_up_node(
    node: &Node,
    folder: &Path,
    only: Option<DatabaseId>,
    to: Destination<'_>,
) -> Result<String, CliError> {
    let snapshot = node.store().map_err(|error| unusable_folder(folder, &error))?.snapshot();
    let missing = ShardSet::ALL - snapshot.holdings().held;
    if !missing.is_empty() {
        let message = format!(
            "{} has only part of its cluster's data: it is missing {missing}. No backup was made. Omit --data and \
             specify any running node with --url. If the cluster has lost its majority, stop all survivors, and repeat \
             --data for each of their directories.",
            folder.display()
        );
        return Err(CliError::new(Exit::Refused, message));
    }
    let source = BackupSource::open(node, snapshot, only).await.map_err(|error| unusable_folder(folder, &error))?;
    let copy = BackupStream::begin(node, source);
    let copy = copy.map_err(|error| CliError::new(Exit::File, format!("Cannot start a backup: {error}.")))?;
    save(copy.reader(), to, |fault, failure_note| {
        let message = format!(
            "{} cannot be backed up: {fault}. `vivarium check` reports the corruption. {failure_note}",
            folder.display()
        );
        BackupError::new(if is_corruption(&fault) { ErrorKind::Damaged } else { ErrorKind::Folder }, message)
    })
}

/// As [`folder_failure`], but damage has an exit code of its own. A script may then replace the folder without a backup
/// of it, which it must not do after a failure that can pass, such as a full disk.
fn unusable_folder(folder: &Path, error: &Error) -> CliError {
    let is_damaged = match error {
        Error::Storage(Storage::Corrupt { .. }) => true,
        Error::Storage(Storage::Foreign { path, .. }) => !DataFolder::has_lost_format(path),
        _ => false,
    };
    let failure = folder_failure(folder, error);
    if is_damaged { CliError { exit: Exit::Damaged, ..failure } } else { failure }
}

/// Whether the export of the local store has ended at corrupt data.
fn is_corruption(fault: &DecodeError) -> bool {
    let DecodeError::Unreadable(error) = fault else { return false };
    matches!(error.get_ref().and_then(|error| error.downcast_ref::<Storage>()), Some(Storage::Corrupt { .. }))
}

/// Recovers a shadow copy of the first folder, which lacks shards or waits for its replacement. Also returns the locked
/// original, whose files the copy links to.
async fn recover_shadow(dirs: &[PathBuf], folders: &Survivors<'_>) -> Result<(TemporaryFolder, DataFolder), CliError> {
    let dir = folders.first;
    let folder = DataFolder::open(dir).map_err(|error| unusable_folder(dir, &error.into()))?;
    let copy = TemporaryFolder::new("backup")?;
    folder.shadow(copy.path()).map_err(|error| unusable_folder(dir, &error.into()))?;
    let recovered = recover_with(&offline_settings(copy.path())?.node(), folders.others, true).await;
    let report = recovered.map_err(|mut error| {
        let is_in_copy = matches!(&error, Error::Storage(Storage::Io { path, .. }) if path.starts_with(copy.path()));
        // Other errors name the copy where they concern the first folder.
        if let Error::Storage(error) = &mut error
            && let Some(path) = error.path_mut().filter(|_| !is_in_copy)
            && let Ok(within) = path.strip_prefix(copy.path())
        {
            *path = dir.iter().chain(within).collect();
        }

        let mut failure = folders.failure(&error);
        if matches!(error, Error::Storage(Storage::Corrupt { .. })) {
            failure.exit = Exit::Damaged;
        }
        if is_in_copy {
            failure.message += " The merged store is built in TMPDIR, which needs enough free space for all data.";
        }
        failure
    })?;
    let (end, dropped) = (report.last_index, survivors::describe_dropped(&report));
    if dirs.len() > 1 {
        let table = survivors::describe(dirs, &report);
        output::print_info(&format!(
            "{table}\nThe backup ends at entry {end}; other nodes may have later writes.{dropped}"
        ));
        return Ok((copy, folder));
    }
    let log = if report.damage.is_some() { ", and its log cannot be used (is a disk not mounted?)" } else { "" };
    output::print_info(&format!(
        "Warning: node {} is awaiting replacement{log}. The backup ends at entry {end}; other nodes may have later \
         writes.{dropped}",
        report.node
    ));
    Ok((copy, folder))
}

/// Verifies and saves a backup as it arrives. Returns a one-sentence summary.
fn save(
    copy: impl Read,
    Destination { mut writer, series }: Destination<'_>,
    failure: impl Fn(DecodeError, &str) -> BackupError,
) -> Result<String, CliError> {
    let contents = writer.copy(copy, failure)?;
    series.map_or(Ok(()), |series| series.admit(&contents))?;
    Ok(writer.end(&contents)?)
}

impl Verify {
    fn run(self) -> Result<(), CliError> {
        let identities = Identities::load(&self.input.identity)?;
        let input = locate(&self.input.file)?;
        if input.is_folder()? {
            let coverage = Coverage::verify(&input, &identities)?;
            if self.json {
                output::json(&coverage)?;
            } else if !self.quiet {
                output::data(&coverage.table())?;
                describe_needed(&coverage.master_keys);
            }
            return coverage.check_whole();
        }
        let contents = Contents::of_file(&input, &identities)?;
        if self.quiet {
            return Ok(());
        }
        if self.json {
            return output::json(&contents);
        }
        output::print_info(&format!(
            "{} is intact: {}. Created {} by release {}, {} bytes.",
            self.input.file.display(),
            contents.summary(),
            contents.made,
            contents.release,
            contents.bytes
        ));
        output::data(&contents.table())?;
        describe_needed(&contents.master_keys);
        if !contents.keys.is_empty() {
            output::print_info(&format!("\n{}", key_table(&contents)));
        }
        Ok(())
    }
}

/// Settings with small caches, for a folder that serves no clients.
pub(super) fn offline_settings(folder: &Path) -> Result<Settings, CliError> {
    let flags = ServeFlags { data: Some(folder.into()), ..ServeFlags::default() };
    let mut settings = Settings::resolve(flags, "")?;
    settings.storage.cache_bytes = CACHE_BYTES as u64;
    settings.storage.log_cache_bytes = CACHE_BYTES;
    settings.storage.memtable_bytes = MEMTABLE_BYTES;
    Ok(settings)
}

/// An async runtime for an offline node.
pub(super) fn runtime() -> Result<tokio::runtime::Runtime, CliError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
    runtime.map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))
}

/// A table of a backup's keys.
pub(super) fn key_table(contents: &Contents) -> String {
    let row = |KeySummary { name, database, roles, rotated }: &KeySummary| {
        let name = if *rotated { format!("{name} (old token)") } else { name.clone() };
        [name, database.as_deref().unwrap_or("(cluster)").to_owned(), roles.join(",")]
    };
    terminal::table(["key", "database", "roles"], contents.keys.iter().map(row))
}

/// Prints warnings, also with `--quiet`.
pub(super) fn warn(warnings: impl IntoIterator<Item = String>) {
    for warning in warnings {
        output::print_info(&warning);
    }
}
