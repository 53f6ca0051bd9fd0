//! Account emails in the queue. They have a lane of their own, so that no backlog of requests delays a sign-in.
//!
//! The server pulls each [`MailDelivery`], has its token issued, sends the email, and reports the outcome.
//!
//! Invariant: a row holds neither a token nor any text that a service or a function has derived from one.

use super::attempt::{Fate, now};
use super::control::Control;
use super::pace::Pace;
use super::reply::{RejectionScope, Reply};
use super::retries::Retries;
use super::row::{self, Job, Place, Work};
use crate::auth::{MailOrder, Sending};
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Database, TransactionError, feature_level};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::{FeatureLevel, RangeCursor};
use vivarium_storage::runtime::{self, BoxFuture};
use vivarium_storage::{DatabaseId, DocumentId, KeyRange, MetaKind, Space};

/// No destination has this name.
pub const MAIL_LANE: &str = "@account";
/// Each may have a connection.
pub(super) const MAILS_AT_ONCE: usize = 8;
/// By the backoff these take eight hours. A service that sends an email without confirming it must not flood a mailbox.
const ATTEMPTS_MAX: u32 = 20;
/// For a status of HTTP that does not mean "try later": a hook may return 404 while it is deployed.
const DOUBTS_MAX: u32 = 2;
/// Each request of an attempt has the timeout of its destination. This only bounds a sender that never reports.
const REPORT_TIME_MAX: Duration = Duration::from_secs(600);

/// An account email whose attempt is committed. Dropping it counts as no response.
pub struct MailDelivery {
    /// The name of the database.
    pub database: String,
    /// The job's id, which is the same in every attempt.
    pub id: DocumentId,
    /// What to send.
    pub order: MailOrder,
    /// Whether it has had an attempt before.
    pub sending: Sending,
    report: oneshot::Sender<Report>,
}

/// How an attempt at an account email has ended. Admins see the texts, which are stored.
pub enum MailOutcome {
    /// The service has accepted it.
    Sent,
    /// There is nothing to send.
    Skipped,
    /// The service has not accepted it. The body of the response is ignored, because it may quote the token.
    Refused(Box<Reply>),
    /// Another attempt may succeed.
    Failed(String),
    /// No other attempt can succeed.
    Rejected(String),
}

struct Report {
    outcome: MailOutcome,
    given_up: oneshot::Sender<()>,
}

impl MailDelivery {
    /// Reports the outcome. Returns whether the queue has given the email up.
    pub async fn finish(self, outcome: MailOutcome) -> bool {
        let (given_up, is_given_up) = oneshot::channel();
        // Nobody waits for an outcome that is very late. The email is then sent again.
        let _ = self.report.send(Report { outcome, given_up });
        is_given_up.await.is_ok()
    }
}

impl Database {
    /// Queues an account email. It looks at no user, so neither its result nor its duration reveals one.
    ///
    /// # Errors
    /// `UNAVAILABLE` while the mail function is paused; `PRECONDITION_FAILED` while a member has an older release;
    /// `DISK_FULL`; node errors.
    pub fn queue_mail<'f>(&'f self, order: &'f MailOrder) -> BoxFuture<'f, Result<(), TransactionError>> {
        // A full database must not lock its users out.
        Box::pin(self.transact(self.control_options().without_quota(), move |attempt| {
            Box::pin(async move {
                if attempt.is_mail_paused()? {
                    let message = "No email can be sent while this database's jobs are paused. An admin can run \
                                   `vivarium jobs resume`.";
                    return Err(ApiError::new(Code::Unavailable, message).into());
                }
                attempt.transaction.check_room_for(MetaKind::Credential)?;
                attempt.queue_mail(order.clone()).await
            })
        }))
    }

    /// Whether an account email is waiting for the outcome of its first attempt.
    ///
    /// # Errors
    /// Node errors.
    pub fn has_untried_mail(&self) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.begin_read().await?;
            attempt.transaction.read_only();
            if attempt.is_mail_paused()? {
                return Ok(false);
            }

            let mut cursor = RangeCursor::new(Space::Meta, lane_range(self.id()));
            while let Some(place) = row::next_places(&mut attempt.transaction, &mut cursor, 1).await?.pop() {
                if place.read(&mut attempt.transaction, self.id())?.is_some_and(|job| job.error.is_none()) {
                    return Ok(true);
                }
            }
            Ok(false)
        })
    }

    /// Waits for the next account email of any database of this node. Dropping the future loses none.
    pub fn next_mail(&self) -> BoxFuture<'_, MailDelivery> {
        Box::pin(self.inner.shared.outbox.mails.next())
    }

    /// Sends the email at `place`, if it is still there, and commits what follows from the outcome.
    pub(super) async fn attempt_mail(&self, place: &Place, pace: &Pace) -> Result<(), TransactionError> {
        let began = runtime::now();
        let Some((place, mut job)) = self.lease(place).await? else { return Ok(()) };
        // A backup has restored it, so it is the original's to send.
        if job.cluster != Some(self.mail_origin()) {
            return self.remove_job(&place).await;
        }

        let lease_micros = job.pause_micros();
        let sending = if job.attempts > 1 { Sending::Repeated } else { Sending::First };
        let Work::Mail { order, retries } = &mut job.work else { return Ok(()) };
        let (report, reported) = oneshot::channel();
        let database = self.inner.name.clone();
        self.inner.shared.outbox.mails.add(MailDelivery {
            database,
            id: place.id,
            order: order.clone(),
            sending,
            report,
        });
        let (place, report) = self.hold(place, lease_micros, runtime::timeout(REPORT_TIME_MAX, reported)).await?;
        let Some(Report { outcome, given_up }) = report.ok().and_then(Result::ok) else {
            let failure = ApiError::new(Code::Unavailable, "No response: the sender has not reported");
            return self.record_failure(&place, None, failure.into()).await.map(drop);
        };

        let (code, message) = match outcome {
            MailOutcome::Sent => {
                pace.note_success();
                return self.remove_job(&place).await;
            }
            MailOutcome::Skipped => return self.remove_job(&place).await,
            // Users mistype their addresses, which no admin can fix.
            MailOutcome::Refused(reply)
                if reply.is_smtp && reply.scope == RejectionScope::Request && matches!(reply.status, 550..=553) =>
            {
                let reason = format!("the mail server rejected it with status {}", reply.status);
                tracing::warn!(database = self.inner.name, reason, "an email was not sent");
                self.remove_job(&place).await?;
                let _ = given_up.send(());
                return Ok(());
            }
            MailOutcome::Refused(mut reply) => {
                self.adjust_pace(pace, place.id, began, &reply);
                let is_retried = retries.asks_for_retry(&reply, self.node().runtime().now_micros())
                    || (!reply.is_smtp && retries.doubt(DOUBTS_MAX));
                reply.body.clear();
                (if is_retried { Code::Unavailable } else { Code::Rejected }, Reply::describe(&reply))
            }
            MailOutcome::Failed(message) => (Code::Unavailable, message),
            MailOutcome::Rejected(message) => (Code::Rejected, message),
        };
        let fate = self.record_failure(&place, Some(&job.work), ApiError::new(code, message).into()).await?;
        if fate == Some(Fate::GivenUp) {
            let _ = given_up.send(());
        }
        self.counters().mails_retried.fetch_add(u64::from(fate == Some(Fate::Retried)), Relaxed);
        Ok(())
    }

    /// A restore changes the cluster, or the id of the database.
    fn mail_origin(&self) -> String {
        format!("{}/{}", self.node().status().cluster, self.id().0)
    }
}

impl Attempt<'_> {
    /// Queues an account email in this transaction, also if the queue is paused.
    pub(crate) async fn queue_mail(&mut self, order: MailOrder) -> Result<(), TransactionError> {
        let database = self.database;
        let reason = "Account emails are stored in the job queue, which an older release cannot read.";
        feature_level::require(database.node(), &mut self.transaction, FeatureLevel::RELEASE_0_6, reason).await?;
        Control::create((database.node(), database.id()), &mut self.transaction)?;

        let now = now(self);
        let work = Work::Mail { order, retries: Retries::new(Some(ATTEMPTS_MAX), None) };
        let job = Job { cluster: Some(database.mail_origin()), ..Job::new(work, now, now) };
        let place = job.put_waiting(&mut self.transaction, database.id(), database.node().runtime().document_id(), now);
        self.transaction.exempt(place.key(database.id()));
        Ok(())
    }

    /// A pause stops all functions. The mail hook is none.
    pub(super) fn is_mail_paused(&mut self) -> Result<bool, TransactionError> {
        Ok(self.catalog.logic.mail.is_some() && Control::pause(self.database, &mut self.transaction)?.is_some())
    }
}

/// The keys of the waiting emails.
pub(super) fn lane_range(database: DatabaseId) -> KeyRange {
    let key = |time| Place::waiting(MAIL_LANE, time, DocumentId([0; 16])).key(database);
    KeyRange { start: key(0), end: key(i64::MAX) }
}
