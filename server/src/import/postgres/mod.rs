//! Imports a PostgreSQL database, schema and rows, from dumps or from its server, and follows its changes.
//!
//! PostgreSQL is reached through its own programs, `pg_dump`, `pg_restore` and `psql`, except for the stream of changes.

mod dump;
mod exclusions;
mod follow;
mod history;
mod layout;
mod load;
mod position;
mod program;
mod psql;
mod recount;
mod replay;
mod replication;
mod restart;
mod schema;
mod settings;
mod slot;
mod snapshot;
mod spool;
mod url;

use super::OnSummary;
use super::triggers::SkippedTriggers;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use dump::Dump;
use jiff::tz::TimeZone;
use std::path::PathBuf;
use std::sync::Arc;
use url::DatabaseUrl;
use vivarium_import::read::{self, ReadOptions};
use vivarium_schema::bulk::OnConflict;
use vivarium_schema::catalog::ChangeKind;
use vivarium_sql::dump::{Mapping, Selection, Shape};

/// How a database is imported.
pub struct PostgresOptions {
    /// Only the encoding and the time zone are used.
    pub read: ReadOptions,
    /// How to treat existing records with different values.
    pub on_conflict: OnConflict,
    /// Write the rows although triggers watch their collections.
    pub without_triggers: bool,
    /// Collect invalid rows and continue.
    pub keep_going: bool,
    /// Only write the SDL to a file.
    pub dry_run: bool,
    /// Refuse a source that cannot be imported unchanged.
    pub strict: bool,
    /// Apply every later change.
    pub follow: bool,
    /// Restart following from scratch, replacing the imported records.
    pub restart: bool,
    /// The tables to import.
    pub selection: Selection,
}

/// Imports dumps of one database, in their order.
///
/// # Errors
/// When a dump is unusable, the server fails, or a row is invalid.
pub fn import_files(
    client: &Client,
    files: &[PathBuf],
    settings: &PostgresOptions,
    tell: OnSummary<'_>,
) -> Result<(), CliError> {
    let mut dump = Dump::new(settings.zone()?, &settings.selection)?;
    files.iter().try_for_each(|file| dump.add_file(file, &settings.read))?;
    let stem = files.first().and_then(|file| file.file_prefix()).filter(|stem| *stem != "-");
    import(client, dump, &stem.map_or("dump".into(), |stem| stem.to_string_lossy()), settings, tell)
}

/// Imports the database at a URL.
///
/// # Errors
/// When either database fails, or a row is invalid.
pub fn import_database(
    client: &Client,
    url: &str,
    settings: &PostgresOptions,
    tell: OnSummary<'_>,
) -> Result<(), CliError> {
    let (url, zone) = (DatabaseUrl::parse(url)?, settings.zone()?);
    if url.password.is_some() {
        output::print_info(
            "Warning: other users of this machine can read a command line. Put the password in PGPASSWORD or ~/.pgpass.",
        );
    }
    if settings.follow {
        return follow::follow(client, &url, settings, tell);
    }
    if !settings.dry_run {
        // A dump can take hours, so check first that the server is reachable.
        client.admin::<serde_json::Value>("{ schema { version } }", &serde_json::json!({}))?;
    }
    let mut dump = Dump::new(zone, &settings.selection)?;
    dump.add_database(&url, &[])?;
    import(client, dump, &url.database().unwrap_or_else(|| "dump".to_owned()), settings, tell)
}

fn import(
    client: &Client,
    mut dump: Dump,
    name: &str,
    settings: &PostgresOptions,
    tell: OnSummary<'_>,
) -> Result<(), CliError> {
    dump.check_selection()?;
    if settings.dry_run {
        return schema::propose(&dump.source, name, settings);
    }
    let mapping = Arc::new(schema::prepare(client, &dump.source, settings)?);
    load::load(client, (&mapping, &mut dump.spool, &load::Skipped::default()), name, settings, tell)
}

impl PostgresOptions {
    /// The zone of timestamps that have none.
    fn zone(&self) -> Result<TimeZone, CliError> {
        let zone = self.read.time_zone.as_deref().map_or(Ok(TimeZone::UTC), read::zone);
        zone.map_err(|error| CliError::new(Exit::Usage, error.reason))
    }

    /// Checks that no trigger watches the changes that this import makes, or that the user has accepted that.
    fn check_triggers(&self, mapping: &Mapping) -> Result<(), CliError> {
        let kinds: &[ChangeKind] = match self.on_conflict {
            _ if self.without_triggers => &[],
            _ if self.follow => &[ChangeKind::Created, ChangeKind::Updated, ChangeKind::Deleted],
            OnConflict::Update => &[ChangeKind::Created, ChangeKind::Updated],
            OnConflict::Refuse | OnConflict::Ignore => &[ChangeKind::Created],
        };

        let mut skipped = SkippedTriggers::default();
        for table in mapping.tables.iter().filter(|table| table.shape != Shape::Links) {
            for kind in kinds {
                skipped.add(mapping.catalog(), table.collection_id, *kind);
            }
        }
        skipped.check().map_err(|question| CliError::new(Exit::Refused, question.reason))
    }
}
