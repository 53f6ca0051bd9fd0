//! Follows a PostgreSQL database until a signal arrives, across outages of either server.
//!
//! Invariant: the slot is never ahead of the position stored in the target, so a follower may crash at any moment.

use super::layout::Layout;
use super::position::{self, Entry, FollowStage, FollowState};
use super::psql::Psql;
use super::replay::Replay;
use super::replication::{Connection, Parameters};
use super::slot::{self, Slot};
use super::url::DatabaseUrl;
use super::{OnSummary, PostgresOptions};
use crate::atomic_file::defer_signal;
use crate::client::Client;
use crate::terminal::{CliError, Exit, output};
use std::time::{Duration, Instant};
use vivarium_sql::dump::Selection;

/// How long either database may be unreachable, and the pause between attempts.
const OUTAGE_MAX: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_secs(2);
/// How long to continue after a signal, to apply earlier commits.
const GRACE: Duration = Duration::from_secs(60);

/// A connection to the source, with the lock on its slot.
pub struct Follower<'a> {
    pub(super) client: &'a Client,
    pub(super) url: &'a DatabaseUrl,
    pub(super) settings: &'a PostgresOptions,
    pub(super) psql: Psql,
    /// The name of the source.
    pub(super) database: String,
    /// That of the options or, without any, that of the position.
    pub(super) selection: Selection,
    pub(super) slot: Slot,
    pub(super) position: Entry<'a, FollowState>,
    pub(super) layout: Entry<'a, Layout>,
}

/// Copies the source unless an earlier follower has, and follows it.
///
/// # Errors
/// When following cannot continue; the message includes advice.
pub fn follow(
    client: &Client,
    url: &DatabaseUrl,
    settings: &PostgresOptions,
    tell: OnSummary<'_>,
) -> Result<(), CliError> {
    let mut follower = Follower::connect(client, url, settings)?;
    let stage = follower.position.value.as_ref().map(|state| state.stage).filter(|_| !settings.restart);
    if matches!(stage, Some(FollowStage::Reading | FollowStage::Copying)) {
        output::print_info("An earlier copy was interrupted. Its records are deleted, and all rows are copied again.");
    }
    if stage != Some(FollowStage::Following) {
        follower.copy(tell)?;
    }
    let advice = follower.slot.advice(url);
    follower.run().map_err(|failure| CliError::new(failure.exit, format!("{failure}\n{advice}")))?;
    output::print_info(&format!(
        "Stopped. All earlier commits are imported; run the same command to resume.\n{advice}"
    ));
    Ok(())
}

impl<'a> Follower<'a> {
    /// Another connection to the source, which can stream. Says why if there is none.
    pub fn open_connection(&mut self) -> Option<Connection> {
        let opened = Parameters::of(self.url, &mut self.psql).and_then(|it| Connection::open(self.url, &it));
        let advice = "The follower polls through psql instead, which makes the source read its log more often.";
        opened.inspect_err(|failure| output::print_info(&format!("{failure}\n{advice}"))).ok()
    }

    fn connect(
        client: &'a Client,
        url: &'a DatabaseUrl,
        settings: &'a PostgresOptions,
    ) -> Result<Follower<'a>, CliError> {
        let database = check_source(&mut Psql::connect(url)?)?;
        let mut psql = Psql::for_follower(url)?;
        let stored = position::read(client, &database)?.0.value.map(|state| state.slot);
        let slot = Slot::named(&stored.clone().unwrap_or_else(Slot::random_name))?;
        let is_locked = slot::wait_for(|| slot.lock(&mut psql))?;
        // The follower that held the lock may have advanced meanwhile.
        let (position, layout) = position::read(client, &database)?;
        if !is_locked || position.value.as_ref().map(|state| &state.slot) != stored.as_ref() {
            let message = format!("Another command is already following {database} into this database.");
            return Err(CliError::new(Exit::Refused, message));
        }
        let selection = match &position.value {
            Some(state) if settings.selection.is_all() => state.selection.clone(),
            _ => settings.selection.clone(),
        };
        Ok(Follower { client, url, settings, psql, database, selection, slot, position, layout })
    }

    fn check_options(&self) -> Result<(), CliError> {
        let FollowState { time_zone, selection, .. } = self.position.state();
        let copied = if time_zone != self.settings.read.time_zone {
            time_zone.map_or("without --time-zone".to_owned(), |zone| format!("with --time-zone {zone}"))
        } else if selection == self.selection {
            return Ok(());
        } else if selection.is_all() {
            "without --schema, --table and --exclude-table".to_owned()
        } else {
            format!("with {selection}")
        };
        Err(CliError::new(
            Exit::Usage,
            format!("The rows were copied {copied}. Use the same options, or add --restart."),
        ))
    }

    fn run(self) -> Result<(), CliError> {
        self.check_options()?;
        let (client, url, settings, lsn) = (self.client, self.url, self.settings, self.position.state().lsn);
        let replay = Replay::start(self)?;
        let signal = defer_signal(GRACE)?;
        output::print_info(&format!("Following {} from {lsn}. Ctrl-C stops.", url.public));
        let mut failure = match replay.until(&signal) {
            Err(failure) if failure.exit == Exit::Unreachable => failure,
            ended => return ended,
        };
        let mut since = Instant::now();
        output::print_info(&format!("{failure}\nRetrying for {} minutes.", OUTAGE_MAX.as_secs() / 60));
        while failure.exit == Exit::Unreachable && since.elapsed() < OUTAGE_MAX && signal.recv_timeout(RETRY).is_err() {
            let replay = match Follower::connect(client, url, settings) {
                // PostgreSQL keeps the lock of a session until it notices that its connection is lost.
                Err(failure) => Err(CliError::new(Exit::Unreachable, failure.message)),
                Ok(again)
                    if again.position.value.as_ref().is_none_or(|state| state.stage != FollowStage::Following) =>
                {
                    break;
                }
                Ok(again) => again.check_options().and_then(|()| Replay::start(again)),
            };
            failure = match replay {
                Err(failure) => failure,
                Ok(replay) => {
                    output::print_info("Connected again.");
                    let Err(failure) = replay.until(&signal) else { return Ok(()) };
                    since = Instant::now();
                    failure
                }
            };
        }
        Err(failure)
    }
}

/// Checks that the source can be followed, and returns the name of its database.
fn check_source(psql: &mut Psql) -> Result<String, CliError> {
    let [database, level, is_standby] =
        psql.row("SELECT current_database(), current_setting('wal_level'), pg_is_in_recovery()")?;
    let message = if is_standby == "t" {
        "The source is a standby. --follow needs the primary server.".to_owned()
    } else if level != "logical" {
        format!(
            "--follow needs wal_level = logical, and the source has {level}. Run ALTER SYSTEM SET wal_level = logical there, and \
             restart PostgreSQL."
        )
    } else {
        return Ok(database);
    };
    Err(CliError::new(Exit::Refused, message))
}
