//! When a request is sent again, when it is given up, and how its application learns of that.
//!
//! Invariant: `onGiveUp` leaves the row in the commit that queues its call, so it runs once, whatever an admin retries.

use super::attempt::{BACKOFF_MICROS_MIN, backoff_micros};
use super::lineage::Lineage;
use super::pace::jitter;
use super::reply::{RejectionScope, Reply};
use super::row::{Job, Work};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::Duration;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{DatabaseId, DocumentId};

/// By the backoff these take ten minutes or more. A 409 that lasts longer is the answer: "it exists already".
const CONFLICTS_MAX: u32 = 5;
/// For a mail server's 5xx that is not about the recipient. By the backoff these take an hour or more.
const SERVICE_REFUSALS_MAX: u32 = 12;
/// The first pause after a pushback, since the lane then limits the rate, and of an account email, for which a user waits.
const SHORT_BACKOFF_MICROS_MIN: i64 = 1_000_000;

/// What a request asks of its attempts, and what they have shown so far.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::database) struct Retries {
    #[serde(skip_serializing_if = "Option::is_none")]
    attempts_max: Option<u32>,
    /// The export that is told if it is given up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) on_give_up: Option<String>,
    /// The attempts on which the destination may have acted. An older release does not count them.
    #[serde(skip_serializing_if = "Option::is_none")]
    unknown: Option<u32>,
    /// How many responses were retried although their status is final.
    #[serde(rename = "conflicts", skip_serializing_if = "Option::is_none")]
    doubts: Option<u32>,
    /// The least pause before the next attempt: the lease of the current one, or `Retry-After`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pause_micros: Option<i64>,
    /// Whether the current attempt has no outcome yet, so that the row's due time is a lease.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_in_flight: bool,
    /// Whether the response to the current attempt asks to slow down.
    #[serde(skip)]
    is_pushed_back: bool,
}

impl Retries {
    pub(in crate::database) fn new(attempts_max: Option<u32>, on_give_up: Option<String>) -> Retries {
        Retries { attempts_max, on_give_up, ..Retries::default() }
    }

    pub(super) fn is_default(&self) -> bool {
        *self == Retries::default()
    }

    /// Takes note of the answer to the current attempt, and returns whether it means "try later".
    pub(super) fn asks_for_retry(&mut self, reply: &Reply, now_micros: u64) -> bool {
        let earlier_unknown = self.unknown.unwrap_or_default().saturating_sub(1);
        let is_running =
            reply.status == 409 && earlier_unknown > 0 && !mutant("conflict-is-final") && self.doubt(CONFLICTS_MAX);
        if is_running {
            sometimes("a destination is still working on an earlier attempt");
        }
        if reply.is_refusal() {
            self.unknown = Some(earlier_unknown);
        }
        let pause = reply.retry_after(now_micros).filter(|_| !mutant("retry-after-is-ignored"));
        self.pause_micros = pause.map(|pause| pause.as_micros() as i64);
        self.is_pushed_back = reply.is_pushback(now_micros);
        is_running
            || reply.is_temporary()
            || (reply.scope != RejectionScope::Request && self.doubt(SERVICE_REFUSALS_MAX))
    }

    /// Whether a response with a final status is retried, because fewer than `max` have been. It is then counted.
    pub(super) fn doubt(&mut self, max: u32) -> bool {
        let doubts = self.doubts.unwrap_or_default();
        self.doubts = Some(doubts + u32::from(doubts < max));
        doubts < max
    }
}

impl Job {
    /// Counts an attempt at a request before it leaves.
    pub(super) fn begin_attempt(&mut self) {
        if let Some(retries) = self.work.retries_mut() {
            retries.unknown = Some(retries.unknown.unwrap_or(self.attempts) + 1);
            retries.pause_micros = None;
            retries.is_in_flight = true;
        }
        self.attempts += 1;
    }

    /// Notes that no answer to its last attempt is expected any more.
    pub(super) fn end_attempt(&mut self) {
        self.attempted_by = None;
        if let Some(retries) = self.work.retries_mut() {
            retries.is_in_flight = false;
        }
    }

    /// Whether it is a request whose last attempt has no outcome yet.
    pub(super) fn is_in_flight(&self) -> bool {
        self.work.retries().is_some_and(|retries| retries.is_in_flight)
    }

    /// Whether it is a request with the option `attempts`.
    pub(super) fn has_attempts_max(&self) -> bool {
        self.work.retries().is_some_and(|retries| retries.attempts_max.is_some())
    }

    /// Whether it is a request that has had all its attempts.
    pub(super) fn is_spent(&self) -> bool {
        let attempts_max = self.work.retries().and_then(|retries| retries.attempts_max);
        attempts_max.is_some_and(|max| self.attempts >= max) && !mutant("attempts-are-not-limited")
    }

    /// The usual pause between its last attempt and the next, which is also the lease of a request.
    pub(super) fn pause_micros(&self) -> i64 {
        let least_micros = self.work.retries().and_then(|retries| retries.pause_micros).unwrap_or_default();
        let first_micros = if self.is_mail() { SHORT_BACKOFF_MICROS_MIN } else { BACKOFF_MICROS_MIN };
        backoff_micros(first_micros, self.attempts).max(BACKOFF_MICROS_MIN).max(least_micros)
    }

    /// The pause after an attempt that has failed. Requests that have failed together drift apart from their second on.
    pub(super) fn retry_micros(&self, id: DocumentId) -> i64 {
        let Some(retries) = self.work.retries() else { return self.pause_micros() };
        let is_short = retries.is_pushed_back || self.is_mail();
        let first_micros = if is_short { SHORT_BACKOFF_MICROS_MIN } else { BACKOFF_MICROS_MIN };
        let backoff = backoff_micros(first_micros, self.attempts);
        let jitter = jitter(Duration::from_micros(backoff.abs_diff(first_micros)), id, self.attempts);
        (backoff + jitter.as_micros() as i64).max(retries.pause_micros.unwrap_or_default())
    }

    /// Queues the call of `onGiveUp`, if it is a request that has one.
    pub(super) fn queue_give_up(
        &mut self,
        transaction: &mut Transaction,
        database: DatabaseId,
        id: DocumentId,
        now: i64,
    ) {
        let Work::Delivery { retries, context, .. } = &mut self.work else { return };
        let run = retries.on_give_up.take();
        let Some(run) = run.filter(|_| !mutant("give-up-is-not-told")) else { return };
        sometimes("a function learns that its request was given up");
        let may_have_succeeded = retries.unknown.is_some_and(|unknown| unknown > 0);
        let error = json!(self.error);
        let argument = format!(r#"{{"error":{error},"mayHaveSucceeded":{may_have_succeeded},"context":{context}}}"#);
        let call = Work::Call { run, argument };
        let id = Lineage::of_giving_up(id).next_id(&call);
        Job { trace: self.trace.clone(), ..Job::new(call, now, now) }.put_waiting(transaction, database, id, now);
    }

    fn is_mail(&self) -> bool {
        matches!(self.work, Work::Mail { .. })
    }
}
