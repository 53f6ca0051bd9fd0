//! Whether the source's log is still the one that was applied. A source that is put back to a snapshot of its disk
//! keeps its slot, and writes other transactions at the same positions.

use super::psql::unexpected;
use super::replication::Session;
use super::slot;
use crate::terminal::{CliError, Exit};
use serde::{Deserialize, Serialize};
use vivarium_sql::dump::Lsn;

/// The log that a position is in.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct History {
    system: String,
    timeline: String,
    /// The last transaction that was applied, or begun. `None` until a follower of an earlier release has applied one.
    pub last: Option<Mark>,
}

/// A commit, which no other history has.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct Mark {
    /// Where it ends.
    pub lsn: Lsn,
    /// Its message, with its transaction id and its time. Empty for the snapshot of the copy.
    pub commit: String,
}

/// Compares what a slot sends again with what was applied.
pub struct Overlap {
    applied: Lsn,
    /// The last transaction, while the slot has yet to send it again.
    awaited: Option<Mark>,
    is_marked: bool,
}

impl History {
    /// The source's history now, and the end of its log.
    ///
    /// # Errors
    /// When the connection fails.
    pub fn read(session: &mut Session<'_>) -> Result<(History, Lsn), CliError> {
        let [system, timeline, end, _] = session.identify()?;
        Ok((History { system, timeline, last: None }, slot::lsn(&end)?))
    }

    /// The source's history, if it continues `earlier` and has everything up to `applied`.
    ///
    /// # Errors
    /// When it does not, or the connection fails.
    pub fn continuing(earlier: Option<History>, applied: Lsn, session: &mut Session<'_>) -> Result<History, CliError> {
        let (now, end) = History::read(session)?;
        let earlier = earlier.unwrap_or_else(|| now.clone());
        let needed = earlier.last.as_ref().map_or(applied, |last| last.lsn.max(applied));
        if earlier.system != now.system {
            return Err(went_back("it is another PostgreSQL cluster"));
        }
        if end < needed {
            return Err(went_back(&format!("its log ends at {end}, before {needed}")));
        }
        if earlier.timeline != now.timeline && now.branch(&earlier.timeline, session)?.is_none_or(|at| at < needed) {
            return Err(went_back(&format!("its timeline {} is missing the log up to {needed}", now.timeline)));
        }
        Ok(History { last: earlier.last, ..now })
    }

    /// The same log, applied up to another transaction.
    pub fn with_last(&self, last: Option<Mark>) -> History {
        History { last, ..self.clone() }
    }

    /// Where this history has left an earlier timeline, if it comes from it.
    fn branch(&self, timeline: &str, session: &mut Session<'_>) -> Result<Option<Lsn>, CliError> {
        let number: u32 = self.timeline.parse().map_err(|_| unexpected(&self.timeline))?;
        if number == 1 {
            return Ok(None);
        }
        let file = session.timeline_history(number)?;
        let at = file.lines().find_map(|line| line.strip_prefix(timeline)?.strip_prefix('\t')?.split('\t').next());
        Ok(at.and_then(Lsn::parse))
    }
}

impl Mark {
    /// The id of its transaction, without the epoch.
    pub fn transaction(&self) -> Option<u32> {
        self.commit.split(' ').nth(1)?.parse().ok()
    }
}

impl Overlap {
    /// For a slot that has `confirmed` this much. The slot is on the source's disk, so the log up to there is the same.
    pub fn new(history: &History, applied: Lsn, confirmed: Lsn) -> Overlap {
        let last = history.last.clone();
        Overlap { applied, is_marked: last.is_some(), awaited: last.filter(|last| last.lsn > confirmed) }
    }

    /// Whether the slot's next transaction has yet to be applied.
    ///
    /// # Errors
    /// When the applied history lacks it.
    pub fn is_new(&mut self, mark: &Mark) -> Result<bool, CliError> {
        let is_new = mark.lsn > self.applied;
        match &self.awaited {
            Some(awaited) if awaited == mark => self.awaited = None,
            Some(awaited) if mark.lsn < awaited.lsn && !is_new => {}
            None if is_new || !self.is_marked => {}
            _ => return Err(went_back(&format!("it has another transaction at {}", mark.lsn))),
        }
        Ok(is_new)
    }

    /// Whether the history is known to be the same, once the slot has sent all up to `received`. Until then nothing may
    /// be confirmed.
    ///
    /// # Errors
    /// When the last applied transaction should have come by now.
    pub fn has_ended(&self, received: Lsn) -> Result<bool, CliError> {
        match &self.awaited {
            Some(Mark { lsn, .. }) if *lsn <= received => {
                Err(went_back(&format!("it is missing the transaction at {lsn}")))
            }
            awaited => Ok(awaited.is_none()),
        }
    }
}

fn went_back(reason: &str) -> CliError {
    let advice = "Records here may be gone there. --follow --restart copies all rows again.";
    CliError::new(Exit::Refused, format!("The source went back in time, or was replaced: {reason}.\n{advice}"))
}
