//! The outbox: requests leave at least once, and the function of `then` runs exactly once.
//!
//! This crate has no network. The server pulls each [`Delivery`], sends it, and reports the answer.

use super::attempt::{backoff_micros, call, check_room_for_retry, now};
use super::control::Control;
use super::lineage::Lineage;
use super::row::{self, Job, Place, Work};
use crate::database::functions::{Outgoing, PAYLOAD_BYTES_MAX, lock};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError};
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc, oneshot};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{self, BoxFuture, mutant, sometimes};

/// How long the sender may wait for an answer.
pub const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);
/// Of the body of a refusal, in a job's error.
const QUOTED_BYTES_MAX: usize = 300;

/// A request whose attempt is committed. Dropping it counts as no answer.
pub struct Delivery {
    /// The name of the database.
    pub database: String,
    /// The job's id, which is the same in every attempt: the `Idempotency-Key`.
    pub id: String,
    /// What to send.
    pub request: Outgoing,
    /// Whether a function gets the body of the answer.
    pub wants_body: bool,
    outcome: oneshot::Sender<Result<Reply, String>>,
}

/// The answer of a destination.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// Its HTTP status.
    pub status: u16,
    /// Empty for a 2xx unless it was wanted. The sender may stop reading one byte past [`PAYLOAD_BYTES_MAX`].
    pub body: Vec<u8>,
}

/// The deliveries of all databases of a node that wait for the sender. The lanes bound their number.
pub(in crate::database) struct Outbox {
    sender: mpsc::UnboundedSender<Delivery>,
    receiver: Mutex<mpsc::UnboundedReceiver<Delivery>>,
}

/// The places to which the runs of one claim have moved its row. Any of their commits may have succeeded unanswered.
type Moves = std::sync::Mutex<Vec<Place>>;

impl Default for Outbox {
    fn default() -> Outbox {
        let (sender, receiver) = mpsc::unbounded_channel();
        Outbox { sender, receiver: Mutex::new(receiver) }
    }
}

impl Reply {
    /// A refusal, with the start of its body on one line: that is where a service says why.
    fn describe(&self) -> String {
        let start = String::from_utf8_lossy(&self.body[..self.body.len().min(QUOTED_BYTES_MAX)]);
        let words = start.split(|letter: char| letter.is_whitespace() || letter.is_control());
        match Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ") {
            none if none.is_empty() => format!("The answer was HTTP {}.", self.status),
            reason => format!("The answer was HTTP {}: {reason}", self.status),
        }
    }
}

impl Delivery {
    /// Reports the answer, or why there was none. Admins see that text.
    pub fn finish(self, outcome: Result<Reply, String>) {
        // Nobody waits for an answer that is very late. The request is then sent again.
        let _ = self.outcome.send(outcome);
    }
}

impl Database {
    /// Waits for the next request of any database of this node. Dropping the future loses none.
    pub fn next_delivery(&self) -> BoxFuture<'_, Delivery> {
        Box::pin(async move {
            self.inner.shared.outbox.receiver.lock().await.recv().await.expect("the outbox holds a sender")
        })
    }

    /// Sends the request at `place`, if it is still there, and commits what follows from the answer.
    pub(super) async fn attempt_delivery(&self, place: &Place) -> Result<(), TransactionError> {
        let Some((place, Job { work: Work::Delivery { request, then, context }, .. })) = self.claim(place).await?
        else {
            return Ok(());
        };
        if mutant("delivery-deleted-before-answer") {
            self.remove_job(&place).await?;
        }
        let outcome = runtime::timeout(2 * DELIVERY_TIMEOUT, self.hand_over(place.id, request, then.is_some())).await;
        let outcome =
            outcome.ok().and_then(Result::ok).unwrap_or_else(|| Err("the sender has not reported".to_owned()));
        let (code, message) = match (outcome, then) {
            (Err(reason), _) => (Code::Unavailable, format!("No answer: {reason}")),
            (Ok(reply @ Reply { status: 408 | 429 | 500.., .. }), _) => (Code::Unavailable, reply.describe()),
            (Ok(Reply { status: 200..300, .. }), None) => return self.remove_job(&place).await,
            (Ok(reply), None) => (Code::Rejected, reply.describe()),
            (Ok(Reply { status, body }), Some(then)) => {
                let body = String::from_utf8(body).ok().filter(|body| body.len() <= PAYLOAD_BYTES_MAX);
                let argument = format!(r#"{{"status":{status},"body":{},"context":{context}}}"#, json!(body));
                return self.continue_with(&place, then, argument).await;
            }
        };
        self.record_failure(&place, None, ApiError::new(code, message).into()).await
    }

    /// Gives a request to the sender.
    pub(super) fn hand_over(
        &self,
        id: DocumentId,
        request: Outgoing,
        wants_body: bool,
    ) -> oneshot::Receiver<Result<Reply, String>> {
        let (outcome, receiver) = oneshot::channel();
        let delivery =
            Delivery { database: self.inner.name.clone(), id: row::id_text(id), request, wants_body, outcome };
        assert!(self.inner.shared.outbox.sender.send(delivery).is_ok(), "the outbox holds the receiver");
        receiver
    }

    /// Commits an attempt, and the time of the next in case that this node never reports its answer.
    async fn claim(&self, place: &Place) -> Result<Option<(Place, Job)>, TransactionError> {
        let moves = &Moves::default();
        self.transact(self.job_options().without_quota(), |attempt| Box::pin(claim_in(attempt, place, moves))).await
    }

    /// Runs `then` in the commit that deletes the row. If it fails, it becomes a job, so the request is not sent again.
    async fn continue_with(&self, place: &Place, run: String, argument: String) -> Result<(), TransactionError> {
        let (id, export, answer) = (&row::id_text(place.id), &run, &argument);
        let called = self.transact(self.job_options(), |attempt| {
            Box::pin(async move {
                if place.take(&mut attempt.transaction, self.id(), &attempt.catalog.logic)?.is_none() {
                    return Ok(false);
                }
                sometimes("a function gets the answer to its request");
                call(attempt, (id, Lineage::of_job(place.id)), export, answer.clone()).await.map(|()| true)
            })
        });
        match called.await {
            Ok(is_done) => {
                self.counters().jobs_done.fetch_add(is_done.into(), Relaxed);
                Ok(())
            }
            Err(abort) => self.record_failure(place, Some(&Work::Call { run, argument }), abort).await,
        }
    }
}

/// The body of [`Database::claim`]. If the row has left `place` for one of its own `moves`, the claim is committed.
async fn claim_in(
    attempt: &mut Attempt<'_>,
    place: &Place,
    moves: &Moves,
) -> Result<Option<(Place, Job)>, TransactionError> {
    let database = attempt.database;
    let now = now(attempt);
    let transaction = &mut *attempt.transaction;
    if Control::pause(database, transaction)?.is_some() {
        return Ok(None);
    }
    if let Some(mut job) = place.take(transaction, database.id(), &attempt.catalog.logic)? {
        check_room_for_retry(transaction, &job)?;
        job.attempts += 1;
        let moved = job.put_waiting(transaction, database.id(), place.id, now + backoff_micros(job.attempts));
        lock(moves).push(moved.clone());
        return Ok(Some((moved, job)));
    }
    for moved in lock(moves).iter() {
        if let Some(job) = moved.read(transaction, database.id())?
            && !mutant("claim-forgets-own-commit")
        {
            return Ok(Some((moved.clone(), job)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::transact::tests::run;

    /// The body runs again as it does after an unknown outcome: with the moves of its first run.
    #[test]
    fn a_claim_recognises_its_own_commit_and_no_other() {
        run(async |_, database| {
            let request = Outgoing {
                destination: "payments".into(),
                method: "POST".into(),
                path: String::new(),
                headers: Vec::new(),
                body: None,
            };
            let job = &Job::new(Work::Delivery { request, then: None, context: "null".into() }, 1, 1);
            let queued = database.transact(database.job_options(), |attempt| {
                Box::pin(
                    async move { Ok(job.put_waiting(&mut attempt.transaction, database.id(), DocumentId([7; 16]), 1)) },
                )
            });
            let place = &queued.await.unwrap();
            let own = &Moves::default();
            let other = &Moves::default();
            let mut claims = Vec::new();
            for moves in [own, own, other] {
                let claimed =
                    database.transact(database.job_options(), |attempt| Box::pin(claim_in(attempt, place, moves)));
                claims.push(claimed.await.unwrap().map(|(moved, job)| (moved, job.attempts)));
            }
            let first = Some((lock(own)[0].clone(), 1));
            assert_eq!(claims, [first.clone(), first, None]);
        });
    }

    #[test]
    #[cfg(debug_assertions)]
    fn planted_bug_of_a_claim_is_detected() {
        let test = "database::jobs::delivery::tests::a_claim_recognises_its_own_commit_and_no_other";
        runtime::mutation_testing::assert_killed("claim-forgets-own-commit", test);
    }
}
