//! `vivarium check`: reads all of a data folder that no server has open.
//!
//! Opening a folder repairs it, so `check` opens a shadow copy that links immutable files. The original is not
//! modified.

use crate::serve::{database_failure, folder_failure};
use crate::temporary_folder::TemporaryFolder;
use crate::terminal::{CliError, Exit, output, sentence};
use clap::Args;
use serde::Serialize;
use std::path::PathBuf;
use std::time::Duration;
use vivarium_consensus::{Error, Node, NodeOptions, inspect};
use vivarium_http::config::{EncryptionFlags, ServeFlags, Settings};
use vivarium_schema::database::{self, MAIN, VerifyReport};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Databases, counted};
use vivarium_storage::engine::{Shard, Verification};
use vivarium_storage::{DataFolder, Error as Storage, Store};

/// The retry interval while the copy repairs itself.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Verify every checksum and index in a stopped server's data folder.
#[derive(Args)]
pub struct Check {
    /// The data directory
    #[arg(long, env = "VIVARIUM_DATA", value_name = "DIR")]
    data: PathBuf,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    encryption: EncryptionFlags,
}

/// The counts and problems that a check found.
#[derive(Default, Serialize)]
struct Report {
    /// Rows of all tables, earlier versions included.
    rows: u64,
    /// Documents compared with their index entries.
    documents: u64,
    /// Index entries and links compared with their documents.
    entries: u64,
    /// How many shards the folder holds, if not all. Documents and indexes are then not compared: an index entry may be
    /// on a different node than its document.
    #[serde(skip_serializing_if = "Option::is_none")]
    shards: Option<usize>,
    /// One sentence each.
    problems: Vec<String>,
    /// What could not be compared without its master key, one sentence each.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    skipped: Vec<String>,
    /// How to fix the problems.
    #[serde(skip)]
    advice: String,
}

impl Check {
    /// Checks the folder and prints the report.
    ///
    /// # Errors
    /// `Exit::Found` if there are problems, `Exit::Folder` if the folder is locked or is not a data folder.
    pub fn run(self) -> Result<(), CliError> {
        if !self.data.is_dir() {
            let message = format!("The data directory {} does not exist.", self.data.display());
            return Err(CliError::new(Exit::Folder, message));
        }
        let failed = |error: Storage| folder_failure(&self.data, &error.into());
        if DataFolder::is_vacant(&self.data).map_err(failed)? {
            return Err(self.empty());
        }
        let flags = ServeFlags { data: Some(self.data.clone()), ..ServeFlags::default() };
        let settings = Settings::resolve(flags, "")?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .map_err(|error| CliError::new(Exit::File, format!("Cannot start threads: {error}.")))?;
        let report = runtime.block_on(self.read(&settings))?;
        if self.json {
            output::json(&report)?;
        } else {
            let Report { rows, documents, entries, .. } = &report;
            let (rows, documents) = (counted(rows, "row"), counted(documents, "document"));
            let entries = if *entries == 1 {
                "1 index entry or link".to_owned()
            } else {
                format!("{entries} index entries and links")
            };
            output::print_info(&match report.shards {
                None => {
                    format!("{rows} read; {documents} compared with {entries}.")
                }
                Some(shards) => format!(
                    "{rows} read. The directory holds {shards} of {} shards, so documents were not compared with their \
                     indexes. The query `{{ verify {{ problems }} }}` at /admin/graphql of a running node does that.",
                    Shard::COUNT
                ),
            });
            report.skipped.iter().for_each(|sentence| output::print_info(sentence));
            output::data(&report.problems.iter().map(|problem| format!("{problem}\n")).collect::<String>())?;
        }
        if report.problems.is_empty() {
            return Ok(());
        }
        let message = format!(
            "{} is corrupt: {}. Nothing was changed. Keep a copy of the directory, and check the disk. {}",
            self.data.display(),
            counted(report.problems.len(), "problem"),
            report.advice
        );
        Err(CliError::new(Exit::Found, message))
    }

    fn empty(&self) -> CliError {
        let message = format!("There is no data in {}. Is its disk not mounted?", self.data.display());
        CliError::new(Exit::Folder, message)
    }

    async fn read(&self, settings: &Settings) -> Result<Report, CliError> {
        let failed = |error: Storage| folder_failure(&self.data, &error.into());
        // Held until the end, so that no server modifies the folder meanwhile.
        let folder = DataFolder::open(&self.data).map_err(failed)?;
        if folder.leftovers().is_none() && matches!(folder.identity(), Ok(None)) {
            return Err(self.empty());
        }
        let copy = TemporaryFolder::new("check")?;
        folder.shadow(copy.path()).map_err(|error| {
            let message =
                format!("Cannot copy to {}: {error}. Set TMPDIR to use another directory.", copy.path().display());
            CliError::new(Exit::File, message)
        })?;
        let options = NodeOptions { dir: copy.path().into(), ..settings.node() };
        let mut report = self.read_copy(&options).await?;
        if let Some(problem) = secret_problem(&folder).map_err(failed)? {
            if report.problems.is_empty() {
                report
                    .advice
                    .push_str("Copy the file `secret` from another node of its cluster, with the same permissions.");
            }
            report.problems.push(problem);
        }
        let (copy, data) = (copy.path().display().to_string(), self.data.display().to_string());
        for text in report.problems.iter_mut().chain([&mut report.advice]) {
            *text = text.replace(&copy, &data);
        }
        Ok(report)
    }

    async fn read_copy(&self, options: &NodeOptions) -> Result<Report, CliError> {
        let failed = |error: &Error| folder_failure(&self.data, error);
        let master_keys = super::encryption::master_keys(&self.encryption, &self.data)?;
        let mut damage = inspect(options).map_err(|error| failed(&error))?;
        // Opening reads every record of the log.
        let node = match Node::open(options.clone()).await {
            Ok(node) => node,
            Err(Error::Storage(error @ Storage::Corrupt { .. })) => {
                if damage.is_empty() {
                    damage.push(error.to_string());
                }
                let store = Store::open(&options.dir.join("store"), options.store.clone());
                let tables = store.map(|store| store.snapshot().verify()).unwrap_or_default();
                let report = report(damage, &tables, Ok(VerifyReport::default()));
                let report = report.map_err(|error| database_failure(&self.data, &error))?;
                return Ok(Report { advice: format!("It cannot be served: {error}."), ..report });
            }
            Err(error) => return Err(failed(&error)),
        };
        node.set_master_keys(master_keys);
        let snapshot = node.store().map_err(|error| failed(&error))?.snapshot();
        let (tables, holdings) = (snapshot.verify(), snapshot.holdings().clone());
        drop(snapshot);
        let compared = loop {
            if !holdings.is_complete() {
                break Ok(VerifyReport::default());
            }
            match verify_databases(&node).await {
                // Reading corrupt data may trigger a repair, as in a server.
                Err(database::Error::Consensus(Error::Reopened)) => tokio::time::sleep(RETRY_INTERVAL).await,
                compared => break compared,
            }
        };
        let mut report = report(damage, &tables, compared).map_err(|error| database_failure(&self.data, &error))?;
        report.shards = (!holdings.is_complete()).then(|| holdings.held.len());
        if !report.problems.is_empty() {
            let is_repaired = node.store().is_ok_and(|store| store.snapshot().verify().is_intact());
            report.advice = if is_repaired {
                "On startup, the server repairs what it can from the log and the store, and sets the corrupt part \
                 aside."
                    .to_owned()
            } else {
                "Restore a backup; a cluster node fetches the corrupt data from its peers.".to_owned()
            };
        }
        node.close().await.map(|()| report).map_err(|error| failed(&error))
    }
}

/// Verifies every database, including dropped ones that can still be brought back.
async fn verify_databases(node: &Node) -> Result<VerifyReport, database::Error> {
    let mut total = database::verify(node, MAIN).await?;
    let databases = Databases::new(node.clone(), Limits::default()).list_local().unwrap_or_else(|abort| {
        total.problems.push(format!("The list of databases cannot be read: {}", abort.into_failure().message));
        Vec::new()
    });
    for info in databases.iter().filter(|info| info.id != MAIN && !info.purging && info.is_whole()) {
        let report = database::verify(node, info.id).await?;
        total.documents += report.documents;
        total.entries += report.entries;
        let named = |sentence: &String| format!("Database {}: {sentence}", info.name);
        total.problems.extend(report.problems.iter().map(named));
        total.skipped.extend(report.skipped.iter().map(named));
    }
    Ok(total)
}

/// Reports a cluster member's missing or corrupt secret. The copy opens without peers, and so never reads it.
fn secret_problem(folder: &DataFolder) -> Result<Option<String>, Storage> {
    // Opening the copy reports an unusable identity.
    let Ok(Some(identity)) = folder.identity() else { return Ok(None) };
    if folder.peers()?.keys().all(|peer| *peer == identity.node) {
        return Ok(None);
    }
    match folder.secret() {
        Ok(Some(_)) => Ok(None),
        Ok(None) => Ok(Some("The file `secret` is missing, so the node cannot connect to its cluster.".to_owned())),
        Err(error @ Storage::Corrupt { .. }) => Ok(Some(sentence(&error.to_string()))),
        Err(error) => Err(error),
    }
}

/// Merges all results; an error that aborted the comparison becomes one more problem.
fn report(
    damage: Vec<String>,
    store: &Verification,
    database: Result<VerifyReport, database::Error>,
) -> Result<Report, database::Error> {
    let mut problems: Vec<String> = damage.iter().map(|damage| sentence(damage)).collect();
    for table in &store.tables {
        problems.extend(table.examples.iter().map(|example| format!("Table {}: {example}.", table.name)));
        let unnamed = table.damaged.saturating_sub(table.examples.len() as u64);
        if unnamed > 0 {
            problems.push(format!("Table {}: {unnamed} more are corrupt.", table.name));
        }
    }
    let compared = match database {
        Ok(compared) => compared,
        Err(database::Error::Consensus(Error::Storage(error @ Storage::Corrupt { .. }))) => {
            problems.push(format!("The comparison of documents and indexes stopped early: {error}."));
            VerifyReport::default()
        }
        Err(error) => return Err(error),
    };
    problems.extend(compared.problems);
    let rows = store.tables.iter().map(|table| table.rows).sum();
    Ok(Report {
        rows,
        documents: compared.documents,
        entries: compared.entries,
        problems,
        skipped: compared.skipped,
        ..Report::default()
    })
}
