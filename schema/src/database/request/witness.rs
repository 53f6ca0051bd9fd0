//! For the simulator: finds out whether a request committed, and with which ids, clock and numbers.
//!
//! Each execution of a witnessed mutation draws from a seed of its own, and stores that seed behind its answer.

use super::mutate;
use crate::TransactionError;
use crate::database::{Database, Request, Response, WitnessedCall, WitnessedRead};
use crate::sequence::{Sequences, Tape};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_consensus::IdempotencyKey;
use vivarium_storage::runtime::Runtime;

/// Observes one delivery of a mutation that has an idempotency key, or of an action. It outlives the node.
#[derive(Debug, Default)]
pub struct Witness {
    seen: Mutex<Seen>,
    /// What a replay must draw again.
    repeats: Option<Draws>,
}

#[derive(Debug, Default)]
pub(in crate::database) struct Seen {
    /// The key after its scoping, whether it came from the request or from `@idempotent`.
    key: Option<IdempotencyKey>,
    executions: Vec<Draws>,
    /// Of an action, the ids of its requests.
    pub(in crate::database) requests: Vec<String>,
    /// Of an action, each attempt of a call with its mark in the journal.
    pub(in crate::database) calls: Vec<(usize, WitnessedCall)>,
    /// Of an action, the calls that have written nothing.
    pub(in crate::database) reads: Vec<WitnessedRead>,
}

/// All that one execution took from outside its transaction.
#[derive(Clone, Debug)]
pub struct Draws {
    clock_micros: u64,
    seed: u64,
    numbers: Arc<Tape>,
}

/// The commit that a witnessed request made.
#[derive(Clone, Debug)]
pub struct WitnessedCommit {
    /// The answer that was stored with it, and its version.
    pub response: Response,
    /// For [`Witness::repeating`].
    pub draws: Draws,
}

impl Witness {
    /// Makes a mutation draw what an earlier execution drew.
    pub fn repeating(draws: Draws) -> Witness {
        Witness { seen: Mutex::default(), repeats: Some(draws) }
    }

    /// Begins an execution, and returns what it draws from.
    pub(in crate::database) fn begin(&self, database: &Database, key: Option<&IdempotencyKey>) -> (Runtime, Sequences) {
        let runtime = database.node().runtime();
        let draws = match &self.repeats {
            Some(draws) => Draws { numbers: Arc::new(draws.numbers.rewound()), ..*draws },
            None => Draws { clock_micros: runtime.now_micros(), seed: runtime.random(), numbers: Arc::default() },
        };
        let sequences = database.inner.lasting.sequences.taped(draws.numbers.clone());
        let frozen = Runtime::frozen_at(draws.clock_micros, draws.seed);
        let mut seen = self.seen();
        seen.key = key.cloned();
        seen.executions.push(draws);
        (frozen, sequences)
    }

    /// Appends the seed of the current execution to a stored answer. It is shorter than a fingerprint, so readers skip it.
    pub(in crate::database) fn sign(&self, answer: &mut Vec<u8>) {
        answer.extend(self.seen().executions.last().iter().flat_map(|draws| draws.seed.to_be_bytes()));
    }

    /// The ids of the requests that its action has sent.
    pub fn requests(&self) -> Vec<String> {
        self.seen().requests.clone()
    }

    /// The calls of its action that have written nothing.
    pub fn reads(&self) -> Vec<WitnessedRead> {
        self.seen().reads.clone()
    }

    pub(in crate::database) fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Database {
    /// The commit that this very delivery of a request made, as far as the local store knows. `None` also if another
    /// request under the same key made it.
    ///
    /// # Errors
    /// Those of [`vivarium_consensus::Node::local_outcome`].
    pub fn commit_of(&self, request: &Request) -> Result<Option<WitnessedCommit>, TransactionError> {
        let Some(seen) = request.witness.as_ref().map(|witness| witness.seen()) else { return Ok(None) };
        let Some(key) = &seen.key else { return Ok(None) };
        let Some(outcome) = self.node().local_outcome(key)? else { return Ok(None) };
        let outcome = self.open_answer(Some(key), outcome)?;
        match seen.executions.iter().find(|draws| outcome.answer.ends_with(&draws.seed.to_be_bytes())) {
            Some(draws) => Ok(Some(WitnessedCommit {
                response: mutate::replayed(request, &outcome, Vec::new())?,
                draws: draws.clone(),
            })),
            None => Ok(None),
        }
    }
}
