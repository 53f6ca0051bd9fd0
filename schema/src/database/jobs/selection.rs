//! Which jobs an admin's command takes.

use super::row::{self, Job, JobState, Place};
use crate::auth::Scope;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, Session, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::Error;

/// Rows that are opened before other tasks get their turn.
const OPENED_AT_ONCE: usize = 100;

/// Some jobs of a queue.
#[derive(Clone, Copy, Debug)]
pub struct JobSelection<'a> {
    /// Which ones.
    pub set: JobSet<'a>,
    /// Of these, only those with this export or destination.
    pub name: Option<&'a str>,
}

/// A part of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobSet<'a> {
    /// The jobs with these ids.
    Ids(&'a [String]),
    /// Those that were given up.
    GivenUp,
    /// Those that have failed, and wait for their next attempt: not one that only waits for its time, or is in flight.
    Retrying,
    /// Those whose master key this node lacks.
    Unreadable,
}

impl<'a> JobSelection<'a> {
    /// These jobs, or else all that were given up.
    pub fn of(ids: Option<&'a [String]>) -> JobSelection<'a> {
        JobSelection { set: ids.map_or(JobSet::GivenUp, JobSet::Ids), name: None }
    }

    /// Whether it takes a row of its set's states.
    fn takes(self, attempt: &mut Attempt<'_>, place: &Place) -> Result<bool, Error> {
        if self.name.is_none() && matches!(self.set, JobSet::Ids(_) | JobSet::GivenUp) {
            return Ok(true);
        }
        let has_name = |actual: &str| self.name.is_none_or(|name| name == actual);
        let has_failed = |job: &Job| job.attempts > 0 && job.error.is_some() && !job.is_in_flight();
        match (place.open(&mut attempt.transaction, attempt.database.id(), &attempt.catalog.logic), self.set) {
            (Err(Error::KeyMissing(_)), set) => Ok(set != JobSet::Retrying && has_name(&place.lane)),
            (Err(error), _) => Err(error),
            (Ok(None), _) | (Ok(_), JobSet::Unreadable) => Ok(false),
            (Ok(Some(job)), set) => Ok(has_name(job.work.name()) && (set != JobSet::Retrying || has_failed(&job))),
        }
    }
}

impl Database {
    /// The rows of a selection.
    pub(super) async fn find_jobs(
        &self,
        session: &Session,
        selection: JobSelection<'_>,
    ) -> Result<Vec<Place>, TransactionError> {
        let mut attempt = self.begin_admin_read(session, Scope::Database).await?;
        attempt.transaction.read_only();
        if selection.set == JobSet::Unreadable {
            // While the database still uses the key, it is missing rather than lost, and all rows look unreadable.
            attempt.transaction.keyring(self.id())?.unwrap_or_default().require_current()?;
        }
        let states: &[JobState] = match selection.set {
            JobSet::GivenUp => &[JobState::Failed],
            JobSet::Retrying => &[JobState::Waiting],
            JobSet::Ids(_) | JobSet::Unreadable => &[JobState::Failed, JobState::Waiting],
        };
        let mut places = Vec::new();
        for state in states {
            places.extend(row::places(&mut attempt.transaction, state.range(self.id()), usize::MAX).await?);
        }
        if let JobSet::Ids(ids) = selection.set {
            keep_ids(&mut places, ids)?;
        }
        let mut selected = Vec::new();
        for (number, place) in places.into_iter().enumerate() {
            if selection.takes(&mut attempt, &place)? {
                selected.push(place);
            }
            if number.is_multiple_of(OPENED_AT_ONCE) {
                tokio::task::yield_now().await;
            }
        }
        Ok(selected)
    }
}

fn keep_ids(places: &mut Vec<Place>, ids: &[String]) -> Result<(), ApiError> {
    let mut missing = BTreeSet::from_iter(ids.iter().map(|id| id.to_ascii_lowercase()));
    places.retain(|place| missing.remove(&row::id_text(place.id)));
    let Some(id) = missing.first() else { return Ok(()) };
    Err(ApiError::new(Code::NotFound, format!("There is no job {id}; it may be done. Nothing was changed.")))
}
