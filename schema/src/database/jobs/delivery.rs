//! The outbox: requests leave at least once, and the function of `then` runs exactly once.
//!
//! This crate has no network. The server pulls each [`Delivery`], sends it, and reports the answer.

use super::attempt::call;
use super::lineage::Lineage;
use super::mail::MailDelivery;
use super::pace::Pace;
use super::reply::Reply;
use super::row::{self, Place, Work};
use crate::database::functions::{Attachment, DestinationLimits, Outgoing};
use crate::{ApiError, Code, Database, TransactionError};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::{Mutex, OwnedSemaphorePermit, mpsc, oneshot};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{self, BoxFuture, Instant, mutant, sometimes};

/// After the timeout of its destination, the sender has this long to report.
const REPORT_TIME_MAX: Duration = Duration::from_secs(10);
/// The largest answer that can wait for the retry of its `then`. Its row escapes it again, and must fit into a commit.
const KEPT_BYTES_MAX: usize = 6 << 20;

/// A request whose attempt is committed. Dropping it counts as no answer.
pub struct Delivery {
    /// The name of the database.
    pub database: String,
    /// The job's id, which is the same in every attempt: the `Idempotency-Key`, unless the request has its own.
    pub id: String,
    /// What to send.
    pub request: Outgoing,
    /// What [`Outgoing::body_with_files`] inserts into its body. Only the request of an action has files.
    pub files: Vec<Attachment>,
    /// Whether a function gets the body of the answer.
    pub wants_body: bool,
    /// Those of its destination.
    pub limits: DestinationLimits,
    outcome: oneshot::Sender<Result<Reply, String>>,
    /// Of an action's request, which may outlast its action. A lane holds those of the queue.
    _slot: Option<OwnedSemaphorePermit>,
}

/// The deliveries of all databases of a node that wait for the sender. The lanes and the places of actions bound
/// their number.
#[derive(Default)]
pub(in crate::database) struct Outbox {
    requests: Tray<Delivery>,
    pub(super) mails: Tray<MailDelivery>,
    /// Whether the queues begin no further attempt.
    is_closed: AtomicBool,
}

/// The deliveries of one kind.
pub(super) struct Tray<T> {
    sender: mpsc::UnboundedSender<T>,
    receiver: Mutex<mpsc::UnboundedReceiver<T>>,
}

impl Outbox {
    pub(super) fn is_closed(&self) -> bool {
        self.is_closed.load(Relaxed)
    }
}

impl<T> Default for Tray<T> {
    fn default() -> Tray<T> {
        let (sender, receiver) = mpsc::unbounded_channel();
        Tray { sender, receiver: Mutex::new(receiver) }
    }
}

impl<T> Tray<T> {
    pub(super) fn add(&self, delivery: T) {
        assert!(self.sender.send(delivery).is_ok(), "the tray holds the receiver");
    }

    pub(super) async fn next(&self) -> T {
        self.receiver.lock().await.recv().await.expect("the tray holds a sender")
    }
}

impl Delivery {
    /// Resolves once nobody waits for the answer.
    pub async fn abandoned(&mut self) {
        self.outcome.closed().await;
    }

    /// Reports the answer, or why there was none. Admins see that text.
    pub fn finish(self, outcome: Result<Reply, String>) {
        // Nobody waits for an answer that is very late. The request is then sent again.
        let _ = self.outcome.send(outcome);
    }
}

impl Database {
    /// Waits for the next request of any database of this node. Dropping the future loses none.
    pub fn next_delivery(&self) -> BoxFuture<'_, Delivery> {
        Box::pin(self.inner.shared.outbox.requests.next())
    }

    /// For a node that stops: no queue of any of its databases begins another attempt at a request. Attempts that have
    /// begun, and the requests of actions, are still handed out.
    pub fn close_outbox(&self) {
        self.inner.shared.outbox.is_closed.store(true, Relaxed);
    }

    /// Sends the request at `place`, if it is still there, and commits what follows from the answer.
    pub(super) async fn attempt_delivery(&self, place: &Place, pace: &Pace) -> Result<(), TransactionError> {
        let began = runtime::now();
        let Some((place, mut job)) = self.lease(place).await? else { return Ok(()) };
        if mutant("delivery-deleted-before-answer") {
            self.remove_job(&place).await?;
        }
        let lease_micros = job.pause_micros();
        let trace = job.trace.clone();
        let Work::Delivery { request, then, context, retries } = &mut job.work else { return Ok(()) };
        let limits = self.destination_limits(&request.destination);
        let reported = self.hand_over(place.id, request.traced(trace.as_deref()), then.is_some());
        let reported = runtime::timeout(limits.timeout + REPORT_TIME_MAX, reported);
        let (place, outcome) = self.hold(place, lease_micros, reported).await?;
        let outcome =
            outcome.ok().and_then(Result::ok).unwrap_or_else(|| Err("the sender has not reported".to_owned()));
        if let Ok(reply) = &outcome {
            self.adjust_pace(pace, place.id, began, reply);
        }

        let now_micros = self.node().runtime().now_micros();
        let (code, message) = match (outcome, then) {
            (Err(reason), _) => (Code::Unavailable, format!("No response: {reason}")),
            (Ok(reply), _) if retries.asks_for_retry(&reply, now_micros) => (Code::Unavailable, reply.describe()),
            (Ok(Reply { status: 200..300, .. }), None) => return self.remove_job(&place).await,
            (Ok(reply), None) => (Code::Rejected, reply.describe()),
            (Ok(reply), Some(then)) => match reply.members(&limits) {
                // Another attempt would be paid for, and get as much.
                Err(too_large) => (Code::Rejected, too_large),
                Ok(members) => {
                    let argument = format!(r#"{{{members},"context":{context}}}"#);
                    return self.continue_with(&place, then.clone(), argument).await;
                }
            },
        };
        self.record_failure(&place, Some(&job.work), ApiError::new(code, message).into()).await.map(drop)
    }

    /// Tells a lane's pace of the response to an attempt.
    pub(super) fn adjust_pace(&self, pace: &Pace, id: DocumentId, began: Instant, reply: &Reply) {
        let now_micros = self.node().runtime().now_micros();
        if reply.is_pushback(now_micros) {
            pace.note_pushback(id, began, runtime::now(), reply.retry_after(now_micros));
        } else if !reply.is_temporary() {
            pace.note_success();
        }
    }

    /// Gives a request to the sender.
    pub(super) fn hand_over(
        &self,
        id: DocumentId,
        request: Outgoing,
        wants_body: bool,
    ) -> oneshot::Receiver<Result<Reply, String>> {
        let (delivery, receiver) = self.delivery_of(id, request);
        self.inner.shared.outbox.requests.add(Delivery { wants_body, ..delivery });
        receiver
    }

    /// Gives a request of an action to the sender.
    pub(in crate::database) fn hand_over_fetch(
        &self,
        id: DocumentId,
        request: Outgoing,
        files: Vec<Attachment>,
        slot: Option<OwnedSemaphorePermit>,
    ) -> oneshot::Receiver<Result<Reply, String>> {
        let (delivery, receiver) = self.delivery_of(id, request);
        self.inner.shared.outbox.requests.add(Delivery { files, _slot: slot, ..delivery });
        receiver
    }

    fn delivery_of(&self, id: DocumentId, request: Outgoing) -> (Delivery, oneshot::Receiver<Result<Reply, String>>) {
        let (outcome, receiver) = oneshot::channel();
        let limits = self.destination_limits(&request.destination);
        let (database, id) = (self.inner.name.clone(), row::id_text(id));
        (
            Delivery { database, id, request, files: Vec::new(), wants_body: true, limits, outcome, _slot: None },
            receiver,
        )
    }

    /// Runs `then` in the commit that deletes the row. If it fails, it becomes a job, so the request is not sent again.
    async fn continue_with(&self, place: &Place, run: String, argument: String) -> Result<(), TransactionError> {
        let (id, export, answer) = (&row::id_text(place.id), &run, &argument);
        let called = self.transact(self.job_options(), |attempt| {
            Box::pin(async move {
                let Some(job) = place.take(&mut attempt.transaction, self.id(), &attempt.catalog.logic)? else {
                    return Ok(false);
                };
                sometimes("a function gets the answer to its request");
                call(attempt, (id, Lineage::of_job(place.id), job.trace), export, answer.clone()).await.map(|()| true)
            })
        });
        match called.await {
            Ok(is_done) => {
                self.counters().jobs_done.fetch_add(is_done.into(), Relaxed);
                Ok(())
            }
            Err(abort) if argument.len() > KEPT_BYTES_MAX => {
                let reason = abort.into_failure().message;
                let message =
                    format!("A response of over {KEPT_BYTES_MAX} bytes is not kept for a retry of {run}. {reason}");
                self.record_failure(place, None, ApiError::new(Code::Rejected, message).into()).await.map(drop)
            }
            Err(abort) => self.record_failure(place, Some(&Work::Call { run, argument }), abort).await.map(drop),
        }
    }
}
