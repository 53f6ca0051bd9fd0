//! `vivarium restore --collection`: sends chosen collections of a restored folder to a running database.
//!
//! The server decides what it needs next, and keeps the position. This side only reads pages.

use super::backup::{offline_settings, runtime};
use super::progress::ProgressDisplay;
use super::server_args::ServerArgs;
use super::undrop::{counts, render};
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use clap::Args;
use serde::Deserialize;
use std::path::Path;
use tokio::runtime::Runtime;
use vivarium_backup::Contents;
use vivarium_consensus::Node;
use vivarium_http::config::EncryptionFlags;
use vivarium_schema::database::DatabaseInfo;
use vivarium_schema::plan::Limits;
use vivarium_schema::reinstate::{Choice, RestoreProgress, RestoreReport, RestoreStep, Source};
use vivarium_schema::{Databases, TransactionError};

/// The options for restoring into a running database.
#[derive(Args)]
pub(super) struct CollectionArgs {
    /// Restore only this collection, or a field as Post.title, into a running database; may be repeated
    #[arg(long = "collection", value_name = "NAME", conflicts_with = "data")]
    pub names: Vec<String>,
    /// With --collection: continue even if the current access rules may show the data to more callers than before
    #[arg(long, requires = "names")]
    accept_access: bool,
    /// With --collection: print JSON
    #[arg(long, requires = "names")]
    json: bool,
    #[command(flatten)]
    pub server: ServerArgs,
    #[command(flatten)]
    pub encryption: EncryptionFlags,
}

impl CollectionArgs {
    /// A client whose key the server has accepted, so that a long restore of the backup is not in vain.
    pub(super) fn client(&self) -> Result<Client, CliError> {
        let client = self.server.client()?;
        client.admin::<serde_json::Value>("{ unfinishedRestore { names } }", &serde_json::json!({}))?;
        Ok(client)
    }

    /// Sends the collections from `folder`, into which `backup` was restored.
    pub(super) fn send(&self, client: &Client, folder: &Path, backup: &Contents) -> Result<RestoreReport, CliError> {
        let failed = |error: vivarium_consensus::Error| crate::serve::folder_failure(folder, &error);
        let (runtime, master_keys) = (runtime()?, super::encryption::master_keys(&self.encryption, folder)?);
        let node = runtime.block_on(Node::open(offline_settings(folder)?.node())).map_err(failed)?;
        node.set_master_keys(master_keys);
        let report = self.send_from(client, (&runtime, &node), backup);
        runtime.block_on(node.close()).map_err(failed)?;
        report
    }

    /// Prints the report. With `Verbosity::Quiet` only if something differs from the backup.
    pub(super) fn print(&self, report: &RestoreReport, verbosity: Verbosity) -> Result<(), CliError> {
        match verbosity {
            _ if self.json => output::json(report),
            Verbosity::Quiet if report.losses.is_empty() && report.notes.is_empty() => Ok(()),
            _ => output::data(&render(report)),
        }
    }

    fn send_from(
        &self,
        client: &Client,
        (runtime, node): (&Runtime, &Node),
        backup: &Contents,
    ) -> Result<RestoreReport, CliError> {
        let _context = runtime.enter();
        let mut databases = Databases::new(node.clone(), Limits::default()).list_local().map_err(unreadable)?;
        // Every folder has a `main`, also if the backup has none.
        databases.retain(|each| backup.database.as_ref().is_none_or(|only| *only == each.name));
        let target: Target = client.admin_field("{ database { name createdMicros } }", &serde_json::json!({}))?;
        let database = target.find_in(&databases)?;
        let mut source = runtime.block_on(Source::of_backup(node, database.id, backup.version)).map_err(unreadable)?;
        let choice = Choice { names: self.names.clone(), accept_access: self.accept_access };
        let origin = runtime.block_on(source.origin()).map_err(unreadable)?;
        source.check_key(&origin, &choice).map_err(unreadable)?;
        let mut step = RestoreStep::Begin(choice, Box::new(origin));
        let mut display = ProgressDisplay::new();
        loop {
            let RestoreProgress { wanted, report } = client.restore_step(&step)?;
            let Some(cursor) = wanted else { return Ok(report) };
            display.show(format!("Brought back {}", counts(&report)));
            step = RestoreStep::Page(runtime.block_on(source.read(cursor)).map_err(unreadable)?);
        }
    }
}

/// The database that is restored into.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Target {
    name: String,
    /// `None` for `main`.
    created_micros: Option<String>,
}

impl Target {
    /// The same database in a backup, where it may be dropped, and another one may have its name. No other can be the
    /// source: a database is never renamed, and a copy has a past of its own.
    fn find_in<'d>(&self, backup: &'d [DatabaseInfo]) -> Result<&'d DatabaseInfo, CliError> {
        let (name, created) = (&self.name, self.created_micros.as_deref().unwrap_or("0"));
        let whole = backup.iter().filter(|each| !each.purging && each.is_whole());
        let found = whole.clone().find(|each| each.name == *name && each.created_at.to_string() == created);
        found.ok_or_else(|| {
            let names = Vec::from_iter(whole.map(|each| each.name.as_str()));
            let same =
                if names.contains(&name.as_str()) { format!(" Its {name} is another one.") } else { String::new() };
            let noun = if names.len() == 1 { "database" } else { "databases" };
            let message = format!(
                "Nothing was restored. The backup has the {noun} {}, and not this {name}.{same} Collections go back \
                 into their own database: name it with --database. To get a whole database of the backup as a new one, \
                 use --as in place of --collection.",
                names.join(", ")
            );
            CliError::new(Exit::Usage, message)
        })
    }
}

/// How much is printed on success.
#[derive(Clone, Copy)]
pub(super) enum Verbosity {
    Quiet,
    Normal,
}

pub(super) fn unreadable(error: TransactionError) -> CliError {
    let reason = match error {
        TransactionError::Consensus(vivarium_consensus::Error::KeyMissing(master)) => {
            super::encryption::key_advice(master)
        }
        error => error.into_failure().message,
    };
    CliError::new(Exit::File, format!("Cannot read the backup. {reason}"))
}
