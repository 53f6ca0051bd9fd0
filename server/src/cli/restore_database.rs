//! `vivarium restore --as`: sends one database of a restored folder to a running cluster, where it becomes a copy.
//!
//! Invariant: the erasures that the backup knows are repeated in the folder first, so their values never reach the cluster.

use super::backup::{offline_settings, runtime};
use super::database_copy::warn_of_guards;
use super::progress::{IDLE_TIMEOUT, POLL_INTERVAL, ProgressDisplay};
use super::quantity::{self, Limit};
use super::restore_collections::unreadable;
use super::restore_erasures::{LaterErasures, warn_of_cascades};
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde_json::{Value, json};
use std::path::Path;
use std::time::Instant;
use tokio::runtime::Runtime;
use vivarium_backup::{Contents, recovery_point};
use vivarium_consensus::Node;
use vivarium_http::config::EncryptionFlags;
use vivarium_schema::database::{DatabaseInfo, MAIN_NAME};
use vivarium_schema::plan::Limits;
use vivarium_schema::{BackupDatabase, Database, Databases, Session, UploadQuota, UploadState, UploadStep, counted};

/// The codes after which a step is sent again.
const TRANSIENT: [&str; 4] = ["UNAVAILABLE", "TRANSACTION_CONFLICT", "DEADLINE_EXCEEDED", "RATE_LIMITED"];
/// The names of a backup's databases that a message lists.
const LISTED_MAX: usize = 20;

/// The options for restoring one database as a copy.
#[derive(Args)]
pub(super) struct DatabaseArgs {
    /// Restore only the database that --database specifies, as a new database with this name in a running cluster
    #[arg(long = "as", value_name = "NEW", conflicts_with_all = ["data", "names", "without_erasures"])]
    pub new_name: Option<String>,
    /// With --as: the new database's byte quota, such as 10GiB, or `none` [default: the quota of the source database]
    #[arg(long, value_name = "SIZE", requires = "new_name", value_parser = quantity::bytes)]
    bytes: Option<Limit>,
}

/// The restore of one database into a cluster.
pub(super) struct DatabaseRestore {
    client: Client,
    /// The name in the backup; `None` if the user gave none.
    source: Option<String>,
    name: String,
    quota: UploadQuota,
}

/// A backup that was restored into a temporary folder.
#[derive(Clone, Copy)]
pub(super) struct Unpacked<'a> {
    pub folder: &'a Path,
    pub contents: &'a Contents,
    pub erasures: Option<&'a LaterErasures>,
}

/// A copy that is whole.
pub(super) struct Sent {
    pub state: UploadState,
    /// What the backup has of the source, and the copy lacks.
    omissions: Vec<String>,
}

impl DatabaseArgs {
    /// Checks the key and the new name with the server, so that a long restore of the backup is not in vain.
    pub(super) fn prepare(&self, name: &str, client: Client) -> Result<DatabaseRestore, CliError> {
        let source = client.database().map(str::to_owned);
        // The cluster may not have the source any more.
        let client = client.with_database(None);
        let query = "query ($name: String!) { databasePage(matching: $name, active: true) { databases { name } } }";
        let found: Value = client.admin_field(query, &json!({ "name": name }))?;
        if found["databases"][0]["name"] == name {
            let message = format!("A database named {name} exists already: choose another name, or drop it first.");
            return Err(CliError::new(Exit::Refused, message));
        }
        let quota = self.bytes.map_or(UploadQuota::OfSource, |Limit(bytes)| UploadQuota::Given(bytes));
        Ok(DatabaseRestore { client, source, name: name.to_owned(), quota })
    }
}

impl DatabaseRestore {
    /// Sends the database.
    pub(super) fn send(&self, backup: Unpacked<'_>, encryption: &EncryptionFlags) -> Result<Sent, CliError> {
        let failed = |error: vivarium_consensus::Error| crate::serve::folder_failure(backup.folder, &error);
        let runtime = runtime()?;
        let master_keys = super::encryption::master_keys(encryption, backup.folder)?;
        let node = runtime.block_on(Node::open(offline_settings(backup.folder)?.node())).map_err(failed)?;
        node.set_master_keys(master_keys);
        let sent = self.send_from(&runtime, &node, backup);
        runtime.block_on(node.close()).map_err(failed)?;
        sent
    }

    /// Says what the copy has, and what it needs to replace its source.
    pub(super) fn describe(&self, Sent { state, omissions }: &Sent, backup: &Contents) {
        let name = &self.name;
        let queue = if state.takes_queue { "has the jobs and requests of that moment, and is" } else { "is" };
        output::print_info(&format!(
            "Restored {} as of {} into the new database {name}. Its endpoint is /db/{name}/graphql.\n\
             It has the passwords and blocks of that moment, and no API key or session.\n\
             Its queue {queue} paused until `vivarium jobs resume --database {name}`.\n\
             Resuming also deletes expired records, so correct a wrong @ttl first.",
            state.origin.source,
            recovery_point::timestamp(backup.version)
        ));
        if !omissions.is_empty() {
            output::print_info(&format!("It does not have:\n  - {}", omissions.join("\n  - ")));
        }
    }

    /// Says how the copy is guarded differently from its source.
    pub(super) fn warn(&self, UploadState { origin, .. }: &UploadState) {
        warn_of_guards(&self.name, &origin.source, origin.is_closed, &origin.unencrypted_fields);
    }

    fn send_from(&self, runtime: &Runtime, node: &Node, backup: Unpacked<'_>) -> Result<Sent, CliError> {
        let _context = runtime.enter();
        let databases = Databases::new(node.clone(), Limits::default());
        let entries = databases.list_local().map_err(unreadable)?;
        let info = self.select(&entries, backup.contents)?;
        let mut source = runtime.block_on(BackupDatabase::open(node, info)).map_err(unreadable)?;
        let erased = backup.erasures.map_or(&[][..], |erasures| erasures.of(info.id));
        if !erased.is_empty() {
            // A dropped database takes no write.
            if info.dropped_at.is_some() {
                runtime.block_on(databases.undrop_without_key(&Session::admin(), &info.name)).map_err(unreadable)?;
            }
            let with_cascades = runtime.block_on(Database::repeat_erasures(node.clone(), info.id, erased)).map_err(|error| {
                let reason = error.into_failure().message;
                let message = format!(
                    "Nothing was restored: a later erasure cannot be repeated in that state. {reason} Restore another moment."
                );
                CliError::new(Exit::Refused, message)
            })?;
            warn_of_cascades(erased, &with_cascades);
        }
        let first = runtime.block_on(source.first_step(&self.name, backup.contents.version, self.quota));
        let begun = self.take(&first.map_err(unreadable)?)?;
        if begun.takes_queue {
            source.include_queue();
        }
        let mut omissions = runtime.block_on(source.omissions()).map_err(unreadable)?;

        let mut display = ProgressDisplay::new();
        loop {
            let step = runtime.block_on(source.next_step(begun.copy)).map_err(unreadable)?;
            let state = self.take(&step)?;
            if let UploadStep::Finish { .. } = step {
                omissions.extend(state.origin.incidental_erasures.map(|count| {
                    format!(
                        "{} that belonged at that moment to records that were erased later",
                        counted(count, "record")
                    )
                }));
                return Ok(Sent { state: UploadState { origin: state.origin, ..begun }, omissions });
            }
            display.show(format!("Sent {}", counted(source.rows(), "row")));
        }
    }

    /// The database that had the name at the backup's moment, or else the last one that was dropped under it.
    fn select<'d>(&self, databases: &'d [DatabaseInfo], backup: &Contents) -> Result<&'d DatabaseInfo, CliError> {
        let name = self.source.as_deref().or(backup.database.as_deref()).unwrap_or(MAIN_NAME);
        // Every folder has a `main`, also if the backup has none.
        let is_included = |info: &&DatabaseInfo| backup.database.as_ref().is_none_or(|only| *only == info.name);
        let whole = databases.iter().filter(|info| info.is_whole() && !info.purging).filter(is_included);
        let named = whole.clone().filter(|info| info.name == name);
        named.max_by_key(|info| info.dropped_at.unwrap_or(u64::MAX)).ok_or_else(|| {
            let mut names = Vec::from_iter(whole.map(|info| info.name.as_str()));
            if names.len() > LISTED_MAX {
                names.truncate(LISTED_MAX);
                names.push("and more");
            }
            let message = format!(
                "Nothing was restored. As of {}, the backup has no database {name}, only {}. Choose one with \
                 --database, or another moment with --at.",
                recovery_point::timestamp(backup.version),
                names.join(", ")
            );
            CliError::new(Exit::Usage, message)
        })
    }

    /// Sends a step until it is answered. So the restore outlasts an election, or a restart of the server.
    fn take(&self, step: &UploadStep) -> Result<UploadState, CliError> {
        let mut first_failure = None;
        loop {
            let failure = match self.client.upload_step(step) {
                Ok(state) => return Ok(state),
                Err(failure) => failure,
            };
            let is_transient = failure.code.as_deref().is_some_and(|code| TRANSIENT.contains(&code));
            if failure.exit != Exit::Unreachable && !is_transient {
                return Err(failure);
            }
            if first_failure.get_or_insert_with(Instant::now).elapsed() >= IDLE_TIMEOUT {
                let message = format!(
                    "{}\n`vivarium database list` shows whether {} is whole. If it is not, run the command again.",
                    failure.message, self.name
                );
                return Err(CliError { message, ..failure });
            }
            #[expect(clippy::disallowed_methods, reason = "this command has no other work")]
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
