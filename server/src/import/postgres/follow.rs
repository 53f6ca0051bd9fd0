//! Applies the changes of a PostgreSQL database until a signal arrives.
//!
//! Invariant: the slot is never ahead of the position stored in the target, so a follower may crash at any moment.

use super::layout::Layout;
use super::position::{self, Entry, FollowStage, FollowState};
use super::psql::{Psql, unexpected};
use super::slot::{self, Slot, Transaction};
use super::url::DatabaseUrl;
use super::{OnSummary, PostgresOptions};
use crate::atomic_file::defer_signal;
use crate::client::Client;
use crate::import::send::{CancelFlag, SendError};
use crate::terminal::{CliError, Exit, output};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};
use vivarium_sql::dump::{Lsn, Mapping, Message, Name, NetChanges, Plan};

/// The polling interval once the follower has caught up.
const POLL: Duration = Duration::from_millis(200);
/// How often to report progress and advance the slot past WAL without relevant changes.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// How long to wait for a killed follower's session to end.
const LOCK_WAIT: Duration = Duration::from_secs(10);
/// How long either database may be unreachable, and the pause between attempts.
const OUTAGE_MAX: Duration = Duration::from_secs(600);
const RETRY: Duration = Duration::from_secs(2);
/// How long to continue after a signal, to apply earlier commits.
const GRACE: Duration = Duration::from_secs(60);
/// Short transactions are grouped into one commit of up to this many changes.
const GROUP_CHANGES: usize = 1_000;

/// A connection to the source, with the lock on its slot.
pub struct Follower<'a> {
    pub(super) client: &'a Client,
    pub(super) url: &'a DatabaseUrl,
    pub(super) settings: &'a PostgresOptions,
    pub(super) psql: Psql,
    /// The name of the source.
    pub(super) database: String,
    pub(super) slot: Slot,
    pub(super) position: Entry<'a, FollowState>,
    pub(super) layout: Entry<'a, Layout>,
    /// Everything in the WAL up to here is applied. May be ahead of the stored position.
    seen: Lsn,
    reported_at: Instant,
    /// Transactions since the last report.
    applied: usize,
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
    let copied = if stage == Some(FollowStage::Following) { None } else { Some(follower.copy(tell)?) };
    let advice = follower.slot.advice(url);
    let ended = copied.map_or_else(|| follower.resume(), Ok).and_then(|mapping| follower.run(&mapping));
    match ended {
        Ok(()) => output::print_info(&format!(
            "Stopped. All earlier commits are imported; run the same command to resume.\n{advice}"
        )),
        Err(failure) => return Err(CliError::new(failure.exit, format!("{failure}\n{advice}"))),
    }
    Ok(())
}

impl<'a> Follower<'a> {
    fn connect(
        client: &'a Client,
        url: &'a DatabaseUrl,
        settings: &'a PostgresOptions,
    ) -> Result<Follower<'a>, CliError> {
        let mut psql = Psql::connect(url)?;
        let [database, level] = psql.row("SELECT current_database(), current_setting('wal_level')")?;
        if level != "logical" {
            let message = format!(
                "--follow needs wal_level = logical, and the source has {level}. Run ALTER SYSTEM SET wal_level = logical there, and \
                 restart PostgreSQL."
            );
            return Err(CliError::new(Exit::Refused, message));
        }
        let stored = position::read(client, &database)?.0.value.map(|state| state.slot);
        let slot = Slot::named(&stored.clone().unwrap_or_else(Slot::random_name))?;
        let (began, pause) = (Instant::now(), CancelFlag::default());
        let busy = || {
            CliError::new(Exit::Refused, format!("Another command is already following {database} into this database."))
        };
        while !slot.lock(&mut psql)? {
            if began.elapsed() > LOCK_WAIT {
                return Err(busy());
            }
            pause.wait(POLL);
        }
        // The follower that held the lock may have advanced meanwhile.
        let (position, layout) = position::read(client, &database)?;
        if position.value.as_ref().map(|state| &state.slot) != stored.as_ref() {
            return Err(busy());
        }
        let (seen, reported_at) = (Lsn::default(), Instant::now());
        Ok(Follower { client, url, settings, psql, database, slot, position, layout, seen, reported_at, applied: 0 })
    }

    fn resume(&mut self) -> Result<Arc<Mapping>, CliError> {
        let FollowState { time_zone, lsn, .. } = self.position.state();
        if time_zone != self.settings.read.time_zone {
            let option = time_zone.map_or("without --time-zone".to_owned(), |zone| format!("with --time-zone {zone}"));
            return Err(CliError::new(
                Exit::Usage,
                format!("The rows were copied {option}. Use the same option, or add --restart."),
            ));
        }
        self.slot.advance(&mut self.psql, lsn)?;
        self.check_layout()?;
        let gone = || {
            CliError::new(
                Exit::Refused,
                "The imported tables no longer exist in this database. --follow --restart copies them again.",
            )
        };
        self.existing()?.map(Arc::new).ok_or_else(gone)
    }

    fn run(&mut self, mapping: &Mapping) -> Result<(), CliError> {
        let signal = defer_signal(GRACE)?;
        output::print_info(&format!("Following {} from {}. Ctrl-C stops.", self.url.public, self.position.state().lsn));
        let mut failure = match self.until(&signal, mapping) {
            Err(failure) if failure.exit == Exit::Unreachable => failure,
            ended => return ended,
        };
        let mut since = Instant::now();
        output::print_info(&format!("{failure}\nRetrying for {} minutes.", OUTAGE_MAX.as_secs() / 60));
        while failure.exit == Exit::Unreachable && since.elapsed() < OUTAGE_MAX && signal.recv_timeout(RETRY).is_err() {
            self.psql.close();
            failure = match Follower::connect(self.client, self.url, self.settings) {
                // PostgreSQL keeps the lock of a session until it notices that its connection is lost.
                Err(failure) => CliError::new(Exit::Unreachable, failure.message),
                Ok(again)
                    if again.position.value.as_ref().is_none_or(|state| state.stage != FollowStage::Following) =>
                {
                    break;
                }
                Ok(again) => {
                    *self = again;
                    output::print_info("Connected again.");
                    let Err(failure) = self.until(&signal, mapping) else { return Ok(()) };
                    since = Instant::now();
                    failure
                }
            };
        }
        Err(failure)
    }

    /// Follows until a signal arrives, then catches up to the end of the WAL at that moment.
    fn until(&mut self, signal: &Receiver<()>, mapping: &Mapping) -> Result<(), CliError> {
        let mut is_last = false;
        loop {
            let [end] = self.psql.row("SELECT pg_current_wal_flush_lsn()")?;
            let end = slot::lsn(&end)?;
            while self.seen < end {
                self.round(mapping, end)?;
            }
            if is_last || self.reported_at.elapsed() >= REPORT_INTERVAL {
                self.report()?;
            }
            if is_last {
                return Ok(());
            }
            is_last = signal.recv_timeout(POLL).is_ok();
        }
    }

    /// Applies the next transactions that commit at or before `end`.
    fn round(&mut self, mapping: &Mapping, end: Lsn) -> Result<(), CliError> {
        let applied = self.position.state().lsn;
        self.slot.advance(&mut self.psql, applied)?;
        let (mut transactions, is_all) = self.slot.peek(&mut self.psql, end)?;
        let ignored = self.check_layout()?;
        // A slot may move backwards when PostgreSQL restarts.
        transactions.retain(|transaction| transaction.lsn > applied);
        let mut rest = transactions.as_slice();
        while !rest.is_empty() {
            let mut changes = 0;
            let fits = |transaction: &&Transaction| {
                changes += transaction.messages.len();
                changes <= GROUP_CHANGES
            };
            let length =
                if self.position.state().steps.is_some() { 1 } else { rest.iter().take_while(fits).count().max(1) };
            let group;
            (group, rest) = rest.split_at(length);
            if length == 1 || !self.apply_together(mapping, group, &ignored)? {
                group.iter().try_for_each(|transaction| self.apply(mapping, transaction, &ignored))?;
            }
            self.applied += length;
        }
        self.seen = self.position.state().lsn.max(if is_all { end } else { self.seen });
        if self.reported_at.elapsed() >= REPORT_INTERVAL { self.report() } else { Ok(()) }
    }

    /// Tries several transactions as one commit. If that is refused they are applied one by one, which finds the cause.
    fn apply_together(
        &mut self,
        mapping: &Mapping,
        group: &[Transaction],
        ignored: &BTreeSet<Name>,
    ) -> Result<bool, CliError> {
        let steps = |plan: Plan<'_>| (0..plan.count()).map(|number| plan.step(number).ok()).collect::<Option<Vec<_>>>();
        let Some((steps, last)) = plan(mapping, group, ignored).ok().and_then(steps).zip(group.last()) else {
            return Ok(false);
        };
        match self.position.commit(steps, Some(FollowState { lsn: last.lsn, ..self.position.state() })) {
            Err(SendError::Fatal(failure)) if failure.exit != Exit::Refused => Err(failure),
            committed => Ok(committed.is_ok()),
        }
    }

    fn apply(
        &mut self,
        mapping: &Mapping,
        transaction: &Transaction,
        ignored: &BTreeSet<Name>,
    ) -> Result<(), CliError> {
        let end = FollowState { lsn: transaction.lsn, steps: None, ..self.position.state() };
        let applied =
            plan(mapping, std::slice::from_ref(transaction), ignored).and_then(|plan| self.position.apply(&plan, &end));
        applied.map_err(|failure| match failure.exit {
            Exit::Refused => {
                let advice = "All earlier transactions are imported. If a schema change here fixes this, run the command again; otherwise add --restart.";
                CliError::new(Exit::Refused, format!("The transaction that ends at {} cannot be applied. {failure}\n{advice}", end.lsn))
            }
            _ => failure,
        })
    }

    /// Returns the tables whose changes are ignored.
    fn check_layout(&mut self) -> Result<BTreeSet<Name>, CliError> {
        let (now, ignored) = Layout::read(&mut self.psql)?;
        self.layout.value.as_ref().unwrap_or(&Layout::default()).admit(&now)?;
        if self.layout.value.as_ref() != Some(&now) {
            self.layout.set(Some(now))?;
        }
        Ok(ignored)
    }

    /// Reports progress, and advances the position and the slot past WAL without relevant changes.
    fn report(&mut self) -> Result<(), CliError> {
        if self.seen > self.position.state().lsn {
            self.position.set(Some(FollowState { lsn: self.seen, ..self.position.state() }))?;
        }
        let lsn = self.position.state().lsn;
        self.slot.advance(&mut self.psql, lsn)?;
        if self.applied > 0 {
            let applied = vivarium_schema::counted(std::mem::take(&mut self.applied), "transaction");
            output::print_info(&format!("{applied} applied, up to {lsn}."));
        }
        self.reported_at = Instant::now();
        Ok(())
    }
}

fn plan<'m>(
    mapping: &'m Mapping,
    transactions: &[Transaction],
    ignored: &BTreeSet<Name>,
) -> Result<Plan<'m>, CliError> {
    let mut changes = NetChanges::new(mapping);
    for text in transactions.iter().flat_map(|transaction| &transaction.messages) {
        let mut message = Message::parse(text).ok_or_else(|| unexpected("a change cannot be read."))?;
        match &mut message {
            Message::Truncate(tables) => tables.retain(|table| !ignored.contains(table)),
            Message::Insert(table, _) | Message::Update(table, ..) | Message::Delete(table, _)
                if ignored.contains(table) =>
            {
                continue;
            }
            _ => {}
        }
        changes.add(message).map_err(|reason| CliError::new(Exit::Refused, reason))?;
    }
    Ok(Plan::of(changes))
}
