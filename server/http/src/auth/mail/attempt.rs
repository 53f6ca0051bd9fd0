//! One attempt at an account email.
//!
//! 1. Issue the token, unless an earlier attempt has left a draft.
//! 2. Count the email once against the daily limit. Beyond that limit the attempt fails, and the queue repeats it.
//! 3. Have the mail function compose its requests, or else make the one for the hook.
//! 4. Send each request that has not been accepted yet, and report the outcome to the queue.
//! 5. If the queue gives the email up, let its user ask again.
//!
//! Invariant: neither the log nor the queue gets a token, and the log gets no address.

use super::draft::{Draft, Message, Receiver};
use super::{Mailer, NO_HOOK};
use crate::auth::rate_limiter::Rate;
use crate::functions::Call;
use serde_json::{Map, Value};
use std::io::{self, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;
use vivarium_schema::auth::{MailKind, MailOrder, Notice, Sending};
use vivarium_schema::control::{Accounts, Announcing};
use vivarium_schema::database::{MailDelivery, MailOutcome, Outgoing, RejectionScope, Reply};
use vivarium_schema::{Code, Database, TransactionError};

/// Notices of one kind to one recipient. A stranger can ask for some of them, and must not flood a mailbox.
const NOTICES_PER_HOUR_MAX: u32 = 5;

pub(super) struct Attempt<'a> {
    pub mailer: &'a Mailer,
    pub database: &'a Database,
    /// The name of the database.
    pub name: &'a str,
}

/// What an email counts against. Anybody can use up the first, and that must not keep an email from a user.
#[derive(Clone, Copy, Hash)]
enum Allowance {
    UnverifiedAddresses,
    VerifiedAddresses,
    Notices,
}

impl Attempt<'_> {
    pub(super) async fn run(&self, delivery: MailDelivery) {
        let key = (self.database.id(), delivery.id);
        let mut draft = self.mailer.drafts.take(key);
        let is_counted = draft.as_ref().is_some_and(|draft| draft.is_counted);
        if let Some(stale) = draft.take_if(|draft| draft.is_stale()) {
            self.note_lost(&stale).await;
        }
        let draft = match draft {
            Some(draft) => Ok(draft),
            None => self.prepare(&delivery.order, delivery.sending).await,
        };

        let outcome = match draft {
            Ok(mut draft) => {
                draft.is_counted = is_counted;
                let outcome = self.send(&mut draft).await;
                if !matches!(outcome, MailOutcome::Sent | MailOutcome::Skipped) {
                    self.mailer.drafts.keep(key, draft);
                }
                outcome
            }
            Err(outcome) => outcome,
        };

        if delivery.finish(outcome).await {
            if let Some(draft) = self.mailer.drafts.take(key) {
                self.note_lost(&draft).await;
            }
            self.database.counters().mails_given_up.fetch_add(1, Relaxed);
        }
    }

    /// The error is the outcome of an attempt that has nothing to send.
    async fn prepare(&self, order: &MailOrder, sending: Sending) -> Result<Draft, MailOutcome> {
        let database = self.name;
        let message = self.issue(order, sending).await.map_err(|abort| {
            let failure = abort.into_failure();
            let reason = self.database.loggable(&failure.message);
            tracing::warn!(database, reason, "cannot prepare the email");
            let text = format!("Its token could not be issued: {}", failure.message);
            // The schema no longer has this kind of email.
            if failure.code == Code::NotFound { MailOutcome::Rejected(text) } else { MailOutcome::Failed(text) }
        })?;
        let draft = Draft::new(message.ok_or(MailOutcome::Skipped)?);

        if let Message::Notice(notice) = &draft.message
            && sending == Sending::First
            && self.is_repetitive(notice)
        {
            let reason = "its recipient has had too many notices of this kind";
            tracing::warn!(database, reason, "an email was not sent");
            return Err(MailOutcome::Skipped);
        }
        if self.mailer.prints {
            // Not logged, because the log redacts tokens. Standard error may be closed.
            let _ = writeln!(io::stderr(), "{}", draft.message.printed(database));
        }
        Ok(draft)
    }

    async fn issue(&self, order: &MailOrder, sending: Sending) -> Result<Option<Message>, TransactionError> {
        if let MailOrder::Notice(notice) = order {
            return Ok(Some(Message::Notice(notice.clone())));
        }

        let accounts = Accounts::of(self.database);
        if let Some(mail) = accounts.issue_mail(order, sending).await? {
            return Ok(Some(Message::Mail(mail)));
        }
        let sends_notices = self.mailer.announcing(self.name, self.database) == Announcing::Everything;
        match order {
            MailOrder::Token { login, kind: MailKind::Reset } if sends_notices => {
                Ok(accounts.provider_notice(login).await?.map(Message::Notice))
            }
            _ => Ok(None),
        }
    }

    /// Counts a notice against the limit of its recipient, who has then had the same message several times.
    fn is_repetitive(&self, notice: &Notice) -> bool {
        let key = (self.name, &notice.to, notice.kind.name());
        self.mailer.limiter.take(key, Rate::per_hour(NOTICES_PER_HOUR_MAX), Instant::now()).is_err()
    }

    /// Counts an email against the daily limit, unless it has been counted. Returns whether it may be sent now.
    async fn count(&self, draft: &mut Draft) -> bool {
        if draft.is_counted {
            return true;
        }

        let allowance = match &draft.message {
            Message::Notice(_) => Allowance::Notices,
            Message::Mail(mail) => match Accounts::of(self.database).is_verified(&mail.to).await {
                Ok(true) => Allowance::VerifiedAddresses,
                Ok(false) | Err(_) => Allowance::UnverifiedAddresses,
            },
        };
        draft.is_counted = self.mailer.limiter.take((self.name, allowance), self.mailer.rate, Instant::now()).is_ok();
        draft.is_counted
    }

    /// One request after another, so that an email holds at most one connection.
    async fn send(&self, draft: &mut Draft) -> MailOutcome {
        if !self.count(draft).await {
            return MailOutcome::Failed("The database has reached rate_limits.mails_per_day.".to_owned());
        }

        let calls = match draft.calls.take() {
            Some(calls) => calls,
            None => match self.compose(&draft.message).await {
                Ok(calls) => calls,
                Err(outcome) => return outcome,
            },
        };

        let mut outcome = MailOutcome::Sent;
        let mut remaining = Vec::new();
        for (receiver, call) in calls {
            let failure = match self.call(&receiver, call.clone()).await {
                Ok(reply) if reply.is_success() => {
                    self.database.counters().mails_sent.fetch_add(1, Relaxed);
                    draft.is_partly_sent = true;
                    continue;
                }
                Ok(reply) => MailOutcome::Refused(Box::new(reply)),
                Err(reason) => MailOutcome::Failed(format!("No response: {reason}")),
            };
            remaining.push((receiver, call));
            if !is_temporary(&outcome) {
                outcome = failure;
            }
        }
        draft.calls = Some(remaining);
        outcome
    }

    /// The requests of the mail function, or else the one for the hook. The error is the outcome if there is none.
    async fn compose(&self, message: &Message) -> Result<Vec<(Receiver, Call)>, MailOutcome> {
        let database = self.name;
        let composed = match message {
            Message::Mail(mail) => self.database.compose_mail(mail).await,
            Message::Notice(notice) => self.database.compose_notice(notice).await,
        };
        let composed = composed.map_err(|abort| {
            let failure = abort.into_failure();
            let reason = self.database.loggable(&failure.message);
            tracing::error!(database, reason, "the mail function failed");
            // Its message may quote the token.
            let text = "The mail function failed: see the server's log.".to_owned();
            if failure.code == Code::Rejected { MailOutcome::Rejected(text) } else { MailOutcome::Failed(text) }
        })?;

        let members = message.members();
        match composed {
            Some(requests) if !requests.is_empty() => {
                let addressed = |request: Outgoing| {
                    (Receiver::Destination(request.destination.clone()), Call::new(self.database, request))
                };
                Ok(requests.into_iter().map(addressed).collect())
            }
            None if self.mailer.auth.has_mail_hook(database) => {
                let mut body = Map::from_iter([("database".to_owned(), Value::from(database))]);
                body.extend(members);
                Ok(vec![(Receiver::Hook, Call::new(self.database, Outgoing::post_json(&Value::Object(body))))])
            }
            _ if self.mailer.prints => Err(MailOutcome::Skipped),
            Some(_) => {
                let kind = members.get("kind").and_then(Value::as_str);
                tracing::warn!(database, kind, reason = "the mail function made no request", "an email was not sent");
                Err(MailOutcome::Skipped)
            }
            None => Err(MailOutcome::Failed(format!("This node cannot send it: {NO_HOOK}."))),
        }
    }

    async fn call(&self, receiver: &Receiver, mut call: Call) -> Result<Reply, String> {
        match receiver {
            Receiver::Hook => {
                let hook = self.mailer.auth.of(self.name).mail_hook.clone().ok_or(NO_HOOK)?;
                call.now_micros = self.database.node().runtime().now_micros();
                hook.send(call).await
            }
            Receiver::Destination(destination) => {
                let _slot = self.database.destination_slots(destination).acquire_owned().await;
                call.now_micros = self.database.node().runtime().now_micros();
                self.mailer.functions.send(self.name, destination, call).await
            }
        }
    }

    /// Stops counting a token that was not sent against the limits of its address.
    async fn note_lost(&self, draft: &Draft) {
        if let Some(mail) = draft.unsent_mail()
            && let Err(abort) = Accounts::of(self.database).note_lost_mail(mail).await
        {
            let reason = abort.into_failure().message;
            let reason = self.database.loggable(&reason);
            tracing::warn!(database = self.name, reason, "a lost mail still counts against its address");
        }
    }
}

/// Whether the queue will retry after this outcome, so that no final one of another request may replace it.
fn is_temporary(outcome: &MailOutcome) -> bool {
    match outcome {
        MailOutcome::Refused(reply) => reply.is_temporary() || reply.scope != RejectionScope::Request,
        MailOutcome::Failed(_) => true,
        MailOutcome::Sent | MailOutcome::Skipped | MailOutcome::Rejected(_) => false,
    }
}
