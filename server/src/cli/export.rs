//! `vivarium export`.

use super::export_csv::{self, Audience, Written};
use super::import::{fetch_catalog, unknown_collection};
use super::server_args::ServerArgs;
use crate::atomic_file::delete_unfinished_at_signal;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use vivarium_backup::atomic_file::AtomicFile;
use vivarium_schema::Catalog;
use vivarium_schema::bulk::in_import_order;
use vivarium_schema::catalog::{Collection, SignInMethod};

/// The size of the download buffer.
const PART_BYTES: usize = 256 << 10;

/// Export records as JSON lines or CSV, in a format that `import` reads.
#[derive(Args)]
pub struct Export {
    #[command(flatten)]
    server: ServerArgs,
    /// Export the collection with this type name
    #[arg(long, value_name = "NAME", conflicts_with = "all", required_unless_present = "all")]
    collection: Option<String>,
    /// Export each collection to its own file in the directory --out
    #[arg(long, requires = "out")]
    all: bool,
    /// The output file (with --all, a directory) [default: standard output]
    #[arg(long, value_name = "PATH")]
    out: Option<PathBuf>,
    /// Write CSV with a header row, and leave every text unchanged
    #[arg(long)]
    csv: bool,
    /// Write CSV for a spreadsheet, with a ' before each text that looks like a formula
    #[arg(long)]
    spreadsheet: bool,
    /// Include record ids, so that an import preserves them
    #[arg(long)]
    with_ids: bool,
}

/// The lines of a collection, as they come.
struct Download {
    lines: Box<dyn Read>,
    /// For a table: the members that are no fields, and get a column.
    extra_members: Vec<&'static str>,
}

#[derive(Deserialize)]
struct Response {
    extensions: Extensions,
}

#[derive(Deserialize)]
struct Extensions {
    version: String,
}

impl Export {
    /// Exports one collection or all.
    ///
    /// # Errors
    /// When the request fails or a file cannot be written.
    pub fn run(self) -> Result<(), CliError> {
        let client = self.server.client()?;
        let catalog = fetch_catalog(&client)?;
        match (&self.collection, &self.out) {
            (None, Some(folder)) => self.all(&client, &catalog, folder),
            (Some(name), out) => {
                let collection = catalog
                    .collection_named(name)
                    .ok_or_else(|| CliError::new(Exit::Usage, unknown_collection(name, &catalog)))?;
                match out {
                    Some(file) => self.to_file(&client, (&catalog, collection), None, file),
                    None => {
                        let lines = self.download(&client, (&catalog, collection), None)?;
                        match self.copy(lines, &mut output::lines(), (&catalog, collection)) {
                            Err(CopyError::Target(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
                            Err(broken) => Err(broken.into_failure("standard output")),
                            Ok(_) => Ok(()),
                        }
                    }
                }
            }
            (None, None) => unreachable!("clap asks for --collection or for --all with --out"),
        }
    }

    /// Begins the download of a collection. For a table, an earlier one finds the columns that are no fields.
    fn download(
        &self,
        client: &Client,
        (catalog, collection): (&Catalog, &Collection),
        version: Option<u64>,
    ) -> Result<Download, CliError> {
        let path = self.path(collection, version);
        if catalog.has_users_in(collection) {
            warn_of_credentials(catalog, collection);
        }
        let mut extra_members = Vec::new();
        if (self.csv || self.spreadsheet) && export_csv::may_have_extra_members(catalog, collection) {
            extra_members = export_csv::extra_members(client.download(&path)?)
                .map_err(|error| CopyError::Server(error).into_failure(&collection.name))?;
        }
        Ok(Download { lines: Box::new(client.download(&path)?), extra_members })
    }

    /// Copies lines unchanged, or converts them to CSV.
    fn copy(&self, download: Download, target: &mut impl Write, of: (&Catalog, &Collection)) -> Result<u64, CopyError> {
        let Download { lines, extra_members } = download;
        if !self.csv && !self.spreadsheet {
            return copy(lines, target);
        }
        let mut target = BufWriter::new(target);
        let audience = if self.spreadsheet { Audience::Spreadsheet } else { Audience::Program };
        let written = export_csv::write(lines, &mut target, of, &extra_members, audience).map_err(CopyError::Server)?;
        let Written { records, formulas } = written.map_err(CopyError::Target)?;
        target.flush().map_err(CopyError::Target)?;
        if formulas > 0 {
            let cells = vivarium_schema::counted(formulas, "cell");
            output::print_info(&format!(
                "Warning: a spreadsheet would evaluate {cells} of {} as a formula. To open the file in one, export it \
                 with --spreadsheet.",
                of.1.name
            ));
        }
        Ok(records)
    }

    fn path(&self, collection: &Collection, version: Option<u64>) -> String {
        let version = version.map_or_else(String::new, |version| format!("&version={version}"));
        // With --all, the related collection is exported too.
        format!(
            "/admin/export?collection={}&withIds={}&linksOnce={}{version}",
            collection.name, self.with_ids, self.all
        )
    }

    fn all(&self, client: &Client, catalog: &Catalog, folder: &Path) -> Result<(), CliError> {
        std::fs::create_dir_all(folder).map_err(|error| CliError::file("create", folder, &error))?;
        // All files share one snapshot: the version of a read that begins now.
        let answer = client.graphql(br#"{"query":"{ __typename }","extensions":{"version":true}}"#, None)?;
        let version = serde_json::from_slice(&answer.body).ok();
        let version = version.and_then(|Response { extensions }| extensions.version.parse().ok());
        let mut files = Vec::new();
        for collection in in_import_order(catalog) {
            let file = folder.join(format!(
                "{}.{}",
                collection.name,
                if self.csv || self.spreadsheet { "csv" } else { "jsonl" }
            ));
            self.to_file(client, (catalog, collection), version, &file)?;
            files.push(file.display().to_string());
        }
        warn_of_sequences(catalog);
        let option = if self.spreadsheet { "--spreadsheet " } else { "" };
        let triggers = if catalog.logic.triggers.is_empty() { "" } else { "--without-triggers " };
        output::print_info(&format!("Import them with:\n  vivarium import {option}{triggers}{}", files.join(" ")));
        Ok(())
    }

    /// Replaces the file atomically, so that a failed export leaves an older one intact.
    fn to_file(
        &self,
        client: &Client,
        (catalog, collection): (&Catalog, &Collection),
        version: Option<u64>,
        path: &Path,
    ) -> Result<(), CliError> {
        let failed = |error: io::Error| CliError::file("write", path, &error);
        let lines = self.download(client, (catalog, collection), version)?;
        let is_special = path.metadata().is_ok_and(|metadata| !metadata.is_file());
        let count = if is_special {
            let mut file = File::options().write(true).open(path).map_err(failed)?;
            self.copy(lines, &mut file, (catalog, collection))
                .map_err(|broken| broken.into_failure(&path.display().to_string()))?
        } else {
            let mode = path.metadata().map_or(0o666, |metadata| metadata.permissions().mode());
            delete_unfinished_at_signal()?;
            let unfinished = AtomicFile::begin(path, mode)?;
            let copied = self.copy(lines, &mut unfinished.file(), (catalog, collection));
            let count = copied.map_err(|broken| broken.into_failure(&path.display().to_string()))?;
            unfinished.finish().map_err(failed)?;
            count
        };
        output::print_info(&format!(
            "{}: {} to {}",
            collection.name,
            vivarium_schema::counted(count, "record"),
            path.display()
        ));
        Ok(())
    }
}

/// Says that an export of users lacks their passwords and passkeys, if they can have any.
fn warn_of_credentials(catalog: &Catalog, users: &Collection) {
    let Some(account) = catalog.account.filter(|account| account.login.is_some()) else { return };
    let secrets = [(SignInMethod::Password, "passwords"), (SignInMethod::Passkey, "passkeys")];
    let lost = Vec::from_iter(secrets.into_iter().filter_map(|(way, name)| account.methods.has(way).then_some(name)));
    if !lost.is_empty() {
        output::print_info(&format!(
            "Warning: an export of {} holds no {}, so imported users need new ones. To keep them, use vivarium backup.",
            users.name,
            lost.join(" or ")
        ));
    }
}

/// Says that the files lack the positions of sequences, if there are any.
fn warn_of_sequences(catalog: &Catalog) {
    let mut names = Vec::new();
    for collection in &catalog.collections {
        let numbered = collection.fields.iter().filter(|it| it.auto_increment.is_some() || it.sequence().is_some());
        names.extend(numbered.map(|field| format!("{}.{}", collection.name, field.name)));
    }
    if !names.is_empty() {
        output::print_info(&format!(
            "Warning: the files do not hold the positions of the sequences of {}. After an import into a new database \
             each continues after its greatest imported number, and may repeat those of deleted records. To keep the \
             positions, use vivarium backup or pg_dump.",
            names.join(", ")
        ));
    }
}

/// Which side of a copy failed.
enum CopyError {
    Server(io::Error),
    Target(io::Error),
}

impl CopyError {
    fn into_failure(self, target: &str) -> CliError {
        match self {
            CopyError::Server(error) => CliError::new(
                Exit::Unreachable,
                format!(
                    "The server aborted the export: {error}. The partial output is discarded. Its log has the reason, unless the connection failed."
                ),
            ),
            CopyError::Target(error) => CliError::new(Exit::File, format!("Cannot write {target}: {error}.")),
        }
    }
}

/// Copies lines as they come, and counts them.
fn copy(mut lines: impl Read, target: &mut impl Write) -> Result<u64, CopyError> {
    let mut part = vec![0; PART_BYTES];
    let mut count = 0;
    loop {
        let taken = match lines.read(&mut part) {
            Ok(0) => break,
            Ok(taken) => taken,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return Err(CopyError::Server(error)),
        };
        count += part[..taken].iter().filter(|byte| **byte == b'\n').count() as u64;
        target.write_all(&part[..taken]).map_err(CopyError::Target)?;
    }
    target.flush().map_err(CopyError::Target)?;
    Ok(count)
}
