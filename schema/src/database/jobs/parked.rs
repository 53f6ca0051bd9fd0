//! The due rows of a lane that wait for room on a disk, or for a master key.
//!
//! They are known only in the leader's memory: recording the failure would need that room, or that key.

use super::row::Place;
use crate::database::lock::lock;
use crate::{Code, Database, TransactionError};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;
use vivarium_consensus::{DiskSpace, Error, Transaction};
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{DocumentId, Version};

/// A job may write something else by then. Each release runs every parked job again.
const PARKED_TIME_MAX: Duration = Duration::from_secs(600);

/// What the refusal of a parked row depends on.
#[derive(Clone, PartialEq)]
pub(super) struct Conditions {
    space: DiskSpace,
    master_keys: Vec<Fingerprint>,
    catalog: Version,
}

/// The rows that a lane skips.
#[derive(Default)]
pub(super) struct Parked(Mutex<State>);

#[derive(Default)]
struct State {
    /// Those of the lane's last round.
    conditions: Option<Conditions>,
    /// When the first row was parked.
    since: Option<Instant>,
    rows: BTreeSet<(i64, DocumentId)>,
}

impl Conditions {
    pub(super) fn of(database: &Database, snapshot: &Transaction) -> Conditions {
        Conditions {
            space: snapshot.fullest_disk().0,
            master_keys: database.node().master_keys().fingerprints(),
            catalog: snapshot.peek_catalog_version(database.id()),
        }
    }

    /// Whether an attempt would end with this error again while they last.
    fn explain(&self, error: &TransactionError) -> bool {
        matches!(error, TransactionError::Consensus(Error::KeyMissing(_)))
            || (is_disk_full(error) && self.space != DiskSpace::Enough)
    }
}

impl Parked {
    /// Releases all rows if the conditions have changed, or after a while. Returns whether there were any.
    pub(super) fn release(&self, conditions: &Conditions) -> bool {
        let mut state = lock(&self.0);
        let is_overdue = state.since.is_some_and(|since| since.elapsed() >= PARKED_TIME_MAX);
        if state.conditions.as_ref() == Some(conditions) && !is_overdue {
            return false;
        }
        let fresh = State { conditions: Some(conditions.clone()), ..State::default() };
        !std::mem::replace(&mut *state, fresh).rows.is_empty()
    }

    /// Parks a row whose attempt began under `conditions`, if they still hold and explain its error.
    pub(super) fn park(
        &self,
        database: &Database,
        place: &Place,
        conditions: &Conditions,
        error: &TransactionError,
    ) -> bool {
        let mut state = lock(&self.0);
        if state.conditions.as_ref() != Some(conditions) || !conditions.explain(error) {
            return false;
        }
        if state.rows.is_empty() {
            state.since = Some(runtime::now());
            let database = database.inner.name.as_str();
            if is_disk_full(error) {
                tracing::warn!(database, "jobs wait for free space on a disk");
            } else {
                tracing::warn!(database, "jobs wait for a master key: see `vivarium jobs list`");
            }
        }
        state.rows.insert((place.time_micros, place.id));
        true
    }

    pub(super) fn contains(&self, place: &Place) -> bool {
        lock(&self.0).rows.contains(&(place.time_micros, place.id))
    }

    pub(super) fn is_empty(&self) -> bool {
        lock(&self.0).rows.is_empty()
    }
}

pub(super) fn is_disk_full(error: &TransactionError) -> bool {
    match error {
        TransactionError::Failed(failure) => failure.code == Code::DiskFull,
        TransactionError::Consensus(error) => matches!(error, Error::DiskFull { .. }),
    }
}
