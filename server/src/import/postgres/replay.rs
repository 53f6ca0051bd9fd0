//! Applies the stream of one connection to the source.
//!
//! Invariant: a transaction is applied only after the source's tables were compared as they are after its commit.

use super::follow::Follower;
use super::history::{History, Mark, Overlap};
use super::layout::Survey;
use super::position::{self, FollowState};
use super::psql::{Psql, unexpected};
use super::recount::Schedule;
use super::replication::{Feed, Poll, Session, Stream, Transaction};
use super::slot;
use crate::import::send::SendError;
use crate::terminal::{CliError, Exit, output};
use base64::Engine;
use base64::prelude::BASE64_STANDARD as BASE64;
use std::collections::BTreeSet;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};
use vivarium_schema::bulk::{Action, ChangeBatch};
use vivarium_sql::dump::{Lsn, Mapping, Message, Name, NetChanges, Plan, Selection};

/// How long changes are collected before they are applied.
const READ_INTERVAL: Duration = Duration::from_millis(150);
/// How often to report progress and advance the slot past WAL without relevant changes.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Short transactions are grouped into one commit of up to this many changes.
const GROUP_CHANGES: usize = 1_000;

/// A follower that reads its slot.
pub struct Replay<'a> {
    pub(super) follower: Follower<'a>,
    pub(super) mapping: Mapping,
    pub(super) survey: Survey,
    /// While rows are recounted: the tables of the mapping that have changed since.
    pub(super) touched: Option<BTreeSet<usize>>,
    pub(super) recounts: Schedule,
    /// The last report of the source's declarations that the schema here lacks.
    lacks: Option<String>,
    feed: Feed,
    history: History,
    overlap: Overlap,
    /// That of the feed, unless it is UTF-8.
    encoding: Option<String>,
    /// Everything in the WAL up to here is applied. May be ahead of the stored position.
    seen: Lsn,
    reported_at: Instant,
    /// Transactions since the last report.
    applied: usize,
}

impl<'a> Replay<'a> {
    /// Checks that the source continues the position, and starts its stream.
    ///
    /// # Errors
    /// When it does not, or either server fails.
    pub fn start(mut follower: Follower<'a>) -> Result<Replay<'a>, CliError> {
        let FollowState { lsn, history, .. } = follower.position.state();
        let confirmed = follower.slot.check(&mut follower.psql, lsn)?;
        let mut connection = follower.open_connection();
        let mut session = connection.as_mut().map_or(Session::Psql(&mut follower.psql), Session::Own);
        let history = History::continuing(history, lsn, &mut session)?;
        let survey = follower.first_survey()?;
        let (mapping, lacks) = follower.mapping()?;
        lacks.iter().for_each(|report| output::print_info(report));
        let [encoding] = follower.psql.row("SELECT current_setting('server_encoding')")?;
        let encoding = Some(encoding).filter(|name| connection.is_some() && name != "UTF8" && name != "SQL_ASCII");
        let feed = match connection {
            Some(connection) => Feed::Stream(Stream::start(connection, follower.slot.name())?),
            None => Feed::Poll(Poll::new(follower.slot.name())),
        };
        Ok(Replay {
            feed,
            follower,
            mapping,
            survey,
            lacks,
            touched: None,
            recounts: Schedule::new(),
            overlap: Overlap::new(&history, lsn, confirmed),
            history,
            encoding,
            seen: confirmed,
            reported_at: Instant::now(),
            applied: 0,
        })
    }

    /// Follows until a signal arrives, then catches up to the end of the WAL at that moment.
    ///
    /// # Errors
    /// When a change cannot be applied, or either server fails.
    pub fn until(mut self, signal: &Receiver<()>) -> Result<(), CliError> {
        while signal.try_recv().is_err() {
            self.round()?;
            if self.recounts.is_due() {
                self.recount()?;
            }
        }
        self.catch_up()?;
        self.recount()?;
        for name in self.survey.suspects().keys() {
            output::print_info(&format!(
                "Warning: {name} was altered, and is too busy to compare. The next run does that."
            ));
        }
        self.follow_sequences()?;
        self.report()?;
        self.feed.close(&mut self.follower.psql)?;
        // This may be the cut-over, after which only the schema here guards the rows.
        let Some(report) = self.follower.mapping()?.1 else { return Ok(()) };
        output::print_info(&report);
        if self.follower.settings.strict {
            let message = "All earlier commits are imported, but --strict rejects a schema that is missing these.";
            return Err(CliError::new(Exit::Refused, message));
        }
        Ok(())
    }

    /// Skips the numbers that the source has given out, also those that no row has kept. The WAL does not show them.
    fn follow_sequences(&mut self) -> Result<(), CliError> {
        for table in &self.mapping.tables {
            for (field, sequence) in &table.sequences {
                let [last] =
                    self.follower.psql.row(&format!("SELECT last_value - (NOT is_called)::integer FROM {sequence}"))?;
                let number = last.parse().map_err(|_| unexpected(&last))?;
                let steps = vec![table.step(Action::Skip { field: field.clone(), number })];
                position::send(self.follower.client, &ChangeBatch { position: None, steps })
                    .map_err(position::failure)?;
            }
        }
        Ok(())
    }

    /// Applies everything that has been committed so far.
    pub(super) fn catch_up(&mut self) -> Result<(), CliError> {
        // Only a flushed log is sent. Taking a transaction id adds a commit, which the source flushes with all before it.
        let [_, end] = self.follower.psql.row("SELECT txid_current(), pg_current_wal_insert_lsn()")?;
        let end = slot::lsn(&end)?;
        while self.seen < end {
            self.round()?;
        }
        Ok(())
    }

    /// Applies the next transactions.
    fn round(&mut self) -> Result<(), CliError> {
        let mut transactions = Vec::new();
        let deadline = Instant::now() + READ_INTERVAL;
        for transaction in self.feed.read(&mut self.follower.psql, deadline, &self.survey.ignored)? {
            if self.overlap.is_new(&transaction.mark)? {
                transactions.push(transaction);
            }
        }
        let received = self.feed.received();
        if !self.overlap.has_ended(received)? {
            return Ok(());
        }
        if received > self.seen || !transactions.is_empty() {
            let transactions = decode(&mut self.follower.psql, self.encoding.as_deref(), transactions)?;
            await_visible(&mut self.follower.psql, &transactions)?;
            self.check_layout()?;
            self.apply_all(&transactions)?;
            self.seen = received;
        }
        if self.reported_at.elapsed() >= REPORT_INTERVAL { self.report() } else { Ok(()) }
    }

    fn check_layout(&mut self) -> Result<(), CliError> {
        let survey = self.follower.survey()?;
        if survey.declarations() != self.survey.declarations() {
            let (mapping, lacks) = self.follower.mapping()?;
            lacks.iter().filter(|_| lacks != self.lacks).for_each(|report| output::print_info(report));
            self.lacks = lacks;
            // It may be newer than the survey, so it is taken only for a new partition.
            if survey.declarations().len() != self.survey.declarations().len() {
                self.mapping = mapping;
            }
        }
        self.survey = survey;
        Ok(())
    }

    fn apply_all(&mut self, transactions: &[Transaction]) -> Result<(), CliError> {
        if let Some(touched) = &mut self.touched {
            let names = transactions.iter().flat_map(|each| &each.messages).flat_map(|text| Message::tables(text));
            touched.extend(names.filter_map(|name| self.mapping.find(&name)));
        }
        let mut rest = transactions;
        while !rest.is_empty() {
            let mut changes = 0;
            let fits = |transaction: &&Transaction| {
                changes += transaction.messages.len();
                changes <= GROUP_CHANGES
            };
            let is_begun = self.follower.position.state().steps.is_some();
            let length = if is_begun { 1 } else { rest.iter().take_while(fits).count().max(1) };
            let group;
            (group, rest) = rest.split_at(length);
            if length == 1 || !self.apply_together(group)? {
                group.iter().try_for_each(|transaction| self.apply(transaction))?;
            }
            self.applied += group.iter().filter(|transaction| !transaction.messages.is_empty()).count();
            self.feed.confirm(self.follower.position.state().lsn)?;
        }
        Ok(())
    }

    /// Tries several transactions as one commit. If that is refused they are applied one by one, which finds the cause.
    fn apply_together(&mut self, group: &[Transaction]) -> Result<bool, CliError> {
        let steps = |plan: Plan<'_>| (0..plan.count()).map(|number| plan.step(number).ok()).collect::<Option<Vec<_>>>();
        let plan = plan(&self.mapping, group, &self.survey, &self.follower.selection);
        let Some((steps, last)) = plan.ok().and_then(steps).zip(group.last()) else { return Ok(false) };
        let end = self.state_after(&last.mark);
        match self.follower.position.commit(steps, Some(end)) {
            Err(SendError::Fatal(failure)) if failure.exit != Exit::Refused => Err(failure),
            committed => Ok(committed.is_ok()),
        }
    }

    fn apply(&mut self, transaction: &Transaction) -> Result<(), CliError> {
        let end = self.state_after(&transaction.mark);
        let plan = plan(&self.mapping, std::slice::from_ref(transaction), &self.survey, &self.follower.selection);
        plan.and_then(|plan| self.follower.position.apply(&plan, &end)).map_err(|failure| match failure.exit {
            Exit::Refused => {
                let advice = "All earlier transactions are imported. If a schema change here fixes this, run the command again; otherwise add --restart.";
                CliError::new(Exit::Refused, format!("The transaction that ends at {} cannot be applied. {failure}\n{advice}", end.lsn))
            }
            _ => failure,
        })
    }

    fn state_after(&self, mark: &Mark) -> FollowState {
        let history = Some(self.history.with_last(Some(mark.clone())));
        FollowState { lsn: mark.lsn, steps: None, history, ..self.follower.position.state() }
    }

    /// Reports progress, and advances the position and the slot past WAL without relevant changes.
    fn report(&mut self) -> Result<(), CliError> {
        let state = self.follower.position.state();
        if self.seen > state.lsn {
            let history = Some(self.history.with_last(state.history.as_ref().and_then(|stored| stored.last.clone())));
            self.follower.position.set(Some(FollowState { lsn: self.seen, history, ..state }))?;
        }
        let lsn = self.follower.position.state().lsn;
        // A slot that has yet to send the overlap is not confirmed beyond it.
        self.feed.confirm(lsn.min(self.seen))?;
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
    survey: &Survey,
    selection: &Selection,
) -> Result<Plan<'m>, CliError> {
    let is_ignored =
        |table: &Name| mapping.find(table).is_none() && (survey.ignored.contains(table) || !selection.includes(table));
    let mut changes = NetChanges::new(mapping);
    for text in transactions.iter().flat_map(|transaction| &transaction.messages) {
        let mut message = Message::parse(text).ok_or_else(|| unexpected("a change cannot be read."))?;
        match &mut message {
            Message::Truncate(tables) => tables.retain(|table| !is_ignored(table)),
            Message::Insert(table, _) | Message::Update(table, ..) | Message::Delete(table, _) if is_ignored(table) => {
                continue;
            }
            _ => {}
        }
        changes.add(message).map_err(|reason| CliError::new(Exit::Refused, reason))?;
    }
    Ok(Plan::of(changes))
}

/// Converts messages to UTF-8. The source does it for its other encodings, so that the result is that of a dump.
fn decode(
    psql: &mut Psql,
    encoding: Option<&str>,
    transactions: Vec<Transaction<Vec<u8>>>,
) -> Result<Vec<Transaction>, CliError> {
    let needs_source = |bytes: &Vec<u8>| encoding.is_some() && !bytes.is_ascii();
    let foreign = transactions.iter().flat_map(|each| &each.messages).filter(|bytes| needs_source(bytes));
    let list = Vec::from_iter(foreign.map(|bytes| BASE64.encode(bytes))).join(",");
    let mut converted = match encoding.filter(|_| !list.is_empty()) {
        None => Vec::new(),
        Some(encoding) => psql.query::<1>(&format!(
            "SELECT convert_from(decode(text, 'base64'), '{encoding}') \
             FROM unnest(string_to_array('{list}', ',')) WITH ORDINALITY AS messages (text, number) ORDER BY number"
        ))?,
    }
    .into_iter();
    let mut text = |bytes: Vec<u8>| match needs_source(&bytes) {
        true => converted.next().map(|[text]| text),
        false => String::from_utf8(bytes).ok(),
    };
    let decoded = transactions.into_iter().map(|Transaction { mark, messages }| {
        Some(Transaction { mark, messages: messages.into_iter().map(&mut text).collect::<Option<_>>()? })
    });
    decoded.collect::<Option<_>>().ok_or_else(|| unexpected("a change is not UTF-8."))
}

/// A commit is sent a moment before other sessions see it, and with it the partitions that it has created.
fn await_visible(psql: &mut Psql, transactions: &[Transaction]) -> Result<(), CliError> {
    let sent = BTreeSet::from_iter(transactions.iter().filter_map(|each| each.mark.transaction()));
    let is_visible = || {
        let [snapshot] = psql.row("SELECT txid_current_snapshot()")?;
        // `first:end:running,running`, with epochs.
        let mut ids = snapshot.split([':', ',']).skip(1).filter_map(|id| id.parse::<u64>().ok()).map(|id| id as u32);
        let end = ids.next().ok_or_else(|| unexpected(&snapshot))?;
        Ok(sent.iter().all(|id| id.wrapping_sub(end).cast_signed() < 0) && ids.all(|id| !sent.contains(&id)))
    };
    if sent.is_empty() || slot::wait_for(is_visible)? {
        return Ok(());
    }
    Err(CliError::new(Exit::Unreachable, "A commit of the source is still waiting for its synchronous standby."))
}
