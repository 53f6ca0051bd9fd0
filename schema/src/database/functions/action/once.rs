//! An action under an idempotency key: a commit claims the key before it begins, and another stores its response.
//!
//! Invariant: only the request whose claim has committed runs the action. All others get its response, or an unknown
//! outcome. So a node that goes down in between leaves a key whose action never runs again.

use super::places::Place;
use super::{Action, Asked, PendingAction, check_not_paused};
use crate::commit::TransactOptions;
use crate::database::hash::hash;
use crate::database::request::{mutate, response};
use crate::database::transact::{Attempt, Committed};
use crate::{ApiError, Code, Request, Response, TransactionError};
use serde::{Deserialize, Serialize};
use std::time::Duration;
use vivarium_consensus::{CommitOutcome, IdempotencyKey};
use vivarium_storage::Version;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::{self, Instant, sometimes};

/// A repeat waits for the first request no longer than this, which is less than the timeouts of clients and proxies.
const REPEAT_WAIT_MAX: Duration = Duration::from_secs(20);
/// How often it looks for the response, which another node may store.
const REPEAT_INTERVAL: Duration = Duration::from_millis(50);

/// What the key itself holds, behind the fingerprint of its request.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct KeyClaim {
    /// Random.
    run: u64,
    node: u64,
    /// By then the action has ended, and has stored its response if it could.
    ends_micros: u64,
}

/// What [`response_key`] holds, as JSON.
#[derive(Serialize, Deserialize)]
struct StoredEnd {
    body: String,
    errors: Vec<Code>,
    version: Option<u64>,
}

impl Action {
    pub(super) async fn run_once(&self, key: &IdempotencyKey, place: &Place<'_>) -> Response {
        let answered = self.claim_and_run(key, place).await;
        answered.unwrap_or_else(|abort| self.asked.refused(response::failure(abort)))
    }

    async fn claim_and_run(&self, key: &IdempotencyKey, place: &Place<'_>) -> Result<Response, TransactionError> {
        let Asked { database, request, .. } = &self.asked;
        let node = database.node();
        let longest = self.timeout.saturating_add(Duration::from_millis(database.limits().timeout_ms));
        let own = KeyClaim {
            run: node.runtime().random(),
            node: node.status().node,
            ends_micros: node.runtime().now_micros().saturating_add(longest.as_micros() as u64),
        };
        let _listed = place.list(own.run);
        let outcome = self.claim(key, own).await?;
        // The field was a function when the key was first used.
        let Some(claim) = mutate::claim_in(request, &outcome)? else {
            return mutate::replayed(request, &outcome, Vec::new());
        };
        let (first, _) = postcard::take_from_bytes::<KeyClaim>(claim).map_err(|error| mutate::unreadable(&error))?;
        if first != own {
            sometimes("an action is asked for again under its key");
            let is_gone = || first.node == own.node && !place.is_listed(first.run);
            return self.await_first(key, || is_gone() || node.runtime().now_micros() > first.ends_micros).await;
        }
        let response = self.run().await;
        if let Err(abort) = self.store(key, &response).await {
            let reason = abort.into_failure().message;
            tracing::warn!(action = self.name, reason, "the response of an action is not stored under its key");
        }
        Ok(response)
    }

    /// The first claim of the key.
    async fn claim(&self, key: &IdempotencyKey, own: KeyClaim) -> Result<CommitOutcome, TransactionError> {
        let mut answer = mutate::claim_of(&self.asked.request)?;
        answer.extend(postcard::to_vec(&own).map_err(|error| mutate::unreadable(&error))?);
        self.commit_under(key, &answer, |attempt| check_not_paused(attempt.database, &mut attempt.transaction)).await
    }

    async fn store(&self, key: &IdempotencyKey, response: &Response) -> Result<CommitOutcome, TransactionError> {
        let ended = StoredEnd {
            body: String::from_utf8_lossy(&response.body).into_owned(),
            errors: response.errors.clone(),
            version: response.version.map(|version| version.0),
        };
        let answer = serde_json::to_vec(&ended).expect("texts and numbers are JSON");
        let quote_any = |attempt: &mut Attempt<'_>| {
            // The action may have copied anything into its result.
            attempt.quoted = Quoted::Any;
            Ok(())
        };
        self.commit_under(&response_key(key), &answer, quote_any).await
    }

    /// Commits nothing but an answer, unless the key has one. Returns the one that it has then.
    async fn commit_under(
        &self,
        key: &IdempotencyKey,
        answer: &[u8],
        prepare: fn(&mut Attempt<'_>) -> Result<(), TransactionError>,
    ) -> Result<CommitOutcome, TransactionError> {
        let options = TransactOptions::until(self.asked.next_deadline()).without_triggers();
        let committed = self.asked.database.transact_request(options, None, |attempt| {
            Box::pin(async move {
                attempt.use_key(key.clone())?;
                attempt.store_answer(answer.to_vec());
                prepare(attempt)
            })
        });
        let (Committed::Now((), outcome) | Committed::Earlier(outcome)) = committed.await?;
        Ok(outcome)
    }

    /// The response of the request that has claimed the key.
    async fn await_first(
        &self,
        key: &IdempotencyKey,
        is_over: impl Fn() -> bool,
    ) -> Result<Response, TransactionError> {
        let (node, key) = (self.asked.database.node(), response_key(key));
        let until = self.asked.next_deadline().min(runtime::now() + REPEAT_WAIT_MAX);
        while !is_over() {
            if let Ok(Some(outcome)) = node.local_outcome(&key) {
                return self.ended(&key, outcome);
            }
            if runtime::now() >= until {
                return Ok(self.asked.request.still_running());
            }
            runtime::sleep(REPEAT_INTERVAL).await;
        }
        self.last_word(&key, self.asked.next_deadline()).await
    }

    /// The stored response of an action that no longer runs, or else the error that says that it has none.
    async fn last_word(&self, key: &IdempotencyKey, until: Instant) -> Result<Response, TransactionError> {
        let stored = self.asked.database.node().outcome(key, until).await;
        match stored.map_err(|_| vivarium_consensus::Error::UnknownOutcome)? {
            Some(outcome) => self.ended(key, outcome),
            None => Ok(response::rolled_back(&self.asked.request, vec![mutate::interrupted_action()])),
        }
    }

    fn ended(&self, key: &IdempotencyKey, outcome: CommitOutcome) -> Result<Response, TransactionError> {
        let outcome = self.asked.database.open_answer(Some(key), outcome)?;
        mutate::check_not_erased(&outcome)?;
        // The list of quoted records follows it.
        let ended = StoredEnd::deserialize(&mut serde_json::Deserializer::from_slice(&outcome.answer));
        let StoredEnd { body, errors, version } = ended.map_err(|error| {
            ApiError::new(
                Code::InternalServerError,
                format!("the stored response of an action cannot be used: {error}"),
            )
        })?;
        Ok(Response {
            body: body.into_bytes(),
            refused: None,
            errors,
            version: version.map(Version),
            mutation: true,
            retry_after: None,
            timing: None,
            pending_action: None,
        })
    }
}

impl Request {
    /// The response to an action under an idempotency key that has not ended yet.
    pub fn still_running(&self) -> Response {
        let message = "The action of this idempotency key is still running. Send the request again with the key.";
        let running = ApiError::new(Code::Unavailable, message).with("outcome", "UNKNOWN");
        Response { pending_action: Some(PendingAction::Running), ..response::refused(self, true, vec![running]) }
    }
}

/// No client's key can be this one, since those are hashes of two parts.
fn response_key(key: &IdempotencyKey) -> IdempotencyKey {
    IdempotencyKey(hash([key.0.as_slice()].into_iter()).to_vec())
}
