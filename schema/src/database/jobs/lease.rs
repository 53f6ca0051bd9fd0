//! The row of a request in flight. Its due time is a lease: until then, no leader sends the request again.
//!
//! A lease begins short and is renewed while the answer takes, so a crash delays a quick destination by seconds, and a
//! change of the leader does not repeat a slow request.

use super::attempt::{check_room_for_retry, now};
use super::control::Control;
use super::mail::MAIL_LANE;
use super::row::{Job, Place};
use crate::database::lock::lock;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError};
use std::pin::pin;
use std::time::Duration;
use vivarium_storage::runtime::{self, sometimes};

/// Each renewal doubles a lease, up to this length.
const LEASE_MICROS_MAX: i64 = 60_000_000;
/// The pause after a renewal that has failed, as during an election.
const RENEWAL_RETRY: Duration = Duration::from_secs(1);

/// The places to which one node has moved a row. Any of its commits may have succeeded unanswered.
type Moves = std::sync::Mutex<Vec<Place>>;

/// What became of a row that was due.
pub enum Claim {
    /// Its attempt is committed.
    Leased(Place, Box<Job>),
    /// It has had its last attempt, whose node never reported. The row has not moved.
    Spent,
    /// It is gone, or the queue is paused.
    Missed,
}

impl Database {
    /// Commits an attempt, and the time of the next in case that this node never reports its answer. Returns the
    /// row with its new place; `None` if nothing is to be sent.
    pub(super) async fn lease(&self, place: &Place) -> Result<Option<(Place, Box<Job>)>, TransactionError> {
        // Its lane may have waited for a slot since before the outbox was closed.
        if self.inner.shared.outbox.is_closed() {
            return Ok(None);
        }

        let moves = &Moves::default();
        let options = self.job_options().without_quota();
        match self.transact(options, |attempt| Box::pin(claim_in(attempt, place, moves))).await? {
            Claim::Leased(place, job) => Ok(Some((place, job))),
            Claim::Spent => {
                let failure = ApiError::new(Code::Unavailable, "No response: the node that sent it has not reported");
                self.record_failure(place, None, failure.into()).await.map(|_| None)
            }
            Claim::Missed => Ok(None),
        }
    }

    /// Renews the lease of a claimed row until `answer` is there. Returns that, and the row's last place.
    pub(super) async fn hold<T>(
        &self,
        place: Place,
        lease_micros: i64,
        answer: impl Future<Output = T>,
    ) -> Result<(Place, T), TransactionError> {
        let half = |micros: i64| Duration::from_micros(micros.unsigned_abs() / 2);
        let moves = &Moves::new(vec![place]);
        let mut answer = pin!(answer);
        let mut pause = half(lease_micros);
        let answer = loop {
            if let Ok(answer) = runtime::timeout(pause, &mut answer).await {
                break answer;
            }
            pause = self.renew(moves).await.map_or(RENEWAL_RETRY, half);
        };
        // The outcome of the last renewal is unknown, and the next one finds the row.
        if lock(moves).len() > 1 {
            self.renew(moves).await?;
        }
        let place = lock(moves).pop().expect("the row had a place");
        Ok((place, answer))
    }

    /// Leaves one place in `moves`, and returns the length of the new lease.
    async fn renew(&self, moves: &Moves) -> Result<i64, TransactionError> {
        let renewed = self.transact(self.job_options().without_quota(), |attempt| Box::pin(renew_in(attempt, moves)));
        let (place, lease_micros) = renewed.await?;
        *lock(moves) = vec![place];
        Ok(lease_micros)
    }
}

/// The body of [`Database::lease`]. If the row has left `place` for one of its own `moves`, the claim is committed.
pub async fn claim_in(attempt: &mut Attempt<'_>, place: &Place, moves: &Moves) -> Result<Claim, TransactionError> {
    let database = attempt.database;
    let now = now(attempt);
    let is_paused = match place.lane.as_str() {
        MAIL_LANE => attempt.is_mail_paused()?,
        _ => Control::pause(database, &mut attempt.transaction)?.is_some(),
    };
    if is_paused {
        return Ok(Claim::Missed);
    }

    let transaction = &mut *attempt.transaction;
    if place.read(transaction, database.id())?.is_some_and(|job| job.is_spent()) {
        return Ok(Claim::Spent);
    }
    if let Some(mut job) = place.take(transaction, database.id(), &attempt.catalog.logic)? {
        check_room_for_retry(transaction, &job)?;
        job.begin_attempt();
        let moved = job.put_waiting(transaction, database.id(), place.id, now + job.pause_micros());
        lock(moves).push(moved.clone());
        return Ok(Claim::Leased(moved, Box::new(job)));
    }
    for moved in lock(moves).iter() {
        if let Some(job) = moved.read(transaction, database.id())? {
            return Ok(Claim::Leased(moved.clone(), Box::new(job)));
        }
    }
    Ok(Claim::Missed)
}

/// The body of [`Database::renew`]. If an admin or another leader has taken the row, it returns a place without one.
async fn renew_in(attempt: &mut Attempt<'_>, moves: &Moves) -> Result<(Place, i64), TransactionError> {
    let database = attempt.database.id();
    let now = now(attempt);
    let places = lock(moves).clone();
    for place in &places {
        let Some(mut job) = place.take(&mut attempt.transaction, database, &attempt.catalog.logic)? else { continue };
        sometimes("the lease of a request is renewed");
        let doubled = LEASE_MICROS_MAX.min(2 * job.pause_micros());
        if let Some(retries) = job.work.retries_mut() {
            retries.pause_micros = Some(doubled);
        }
        let moved = job.put_waiting(&mut attempt.transaction, database, place.id, now + job.pause_micros());
        lock(moves).push(moved.clone());
        return Ok((moved, job.pause_micros()));
    }
    Ok((places[0].clone(), LEASE_MICROS_MAX))
}
