//! One call of an export: starts it in an engine, runs the operations that it asks for, and queues what it sends.

use super::JSON_BYTES_MAX;
use super::engine::Claim;
use super::meter::exceeded;
use super::operation::{FailedOperation, Refusal};
use super::steps::Call;
use super::tx::{Purpose, Tx};
use crate::database::jobs::QueueChange;
use crate::database::request::execution::Execution;
use crate::{ApiError, Code, TransactionError};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_consensus::Transaction;
use vivarium_script::{Step, Thrown};
use vivarium_storage::runtime::{BoxFuture, sometimes};

/// An export with its argument as JSON.
pub(super) struct Invocation<'a> {
    pub(super) export: &'a str,
    pub(super) argument: String,
    pub(super) purpose: Purpose,
}

/// What a call has returned, as JSON, and what it does to the queue.
pub(super) struct Finished {
    pub(super) result: String,
    pub(super) jobs: Vec<QueueChange>,
}

/// Why a call has not returned.
pub(super) enum Ending {
    /// With the operation whose error it is, if any.
    Threw(Thrown, Option<FailedOperation>),
    Aborted(TransactionError),
}

impl<T: Into<TransactionError>> From<T> for Ending {
    fn from(abort: T) -> Ending {
        Ending::Aborted(abort.into())
    }
}

impl Execution<'_> {
    /// Calls an export that may write, and returns its result as JSON.
    ///
    /// # Errors
    /// What the client may see of its failure. The transaction then has a part of its writes.
    pub(in crate::database) async fn call_writer(
        &mut self,
        transaction: &mut Transaction,
        export: &str,
        argument: String,
    ) -> Result<String, TransactionError> {
        self.call_and_queue(transaction, Invocation { export, argument, purpose: Purpose::Write }).await
    }

    pub(super) async fn call_and_queue(
        &mut self,
        transaction: &mut Transaction,
        invocation: Invocation<'_>,
    ) -> Result<String, TransactionError> {
        let Finished { result, jobs } = self.call(transaction, invocation).await?;
        for change in jobs {
            Box::pin(change.apply(self, transaction)).await?;
        }
        Ok(result)
    }

    pub(super) fn call<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        Invocation { export, argument, purpose }: Invocation<'f>,
    ) -> BoxFuture<'f, Result<Finished, TransactionError>> {
        Box::pin(async move {
            let (database, catalog) = (self.database, self.caller.schema.catalog.clone());
            let Some(module) = catalog.logic.module.as_ref().filter(|_| catalog.logic.exports(export)) else {
                return Err(self
                    .failed(export, format!("The module exports no function \"{export}\"."), Vec::new())
                    .into());
            };
            transaction.limit_reads(database.limits().read_limit(self.deadline));
            let party = self.party.clone().unwrap_or_else(|| self.caller.party(database.id()));
            let claim = Claim::new(database, party, export);
            let mut call = Call::admit(database, module, claim, self.meter(), self.deadline).await?;
            call.engine.allow_argument(argument.len());
            call.engine.connect(Tx::new(self, export, purpose.clone()));
            let ended = self.drive(transaction, &mut call, Invocation { export, argument, purpose }).await;
            // The next call finds the engine loaded, so a live query must not pause for this time.
            transaction.discount(call.loading);
            database.counters().function_calls.fetch_add(1, Relaxed);
            database.counters().function_micros.fetch_add(call.engine.took.as_micros() as u64, Relaxed);
            let (verified, jobs) = call.engine.with_tx(|tx| (tx.require_verified(), std::mem::take(&mut tx.jobs)));
            match (ended, verified) {
                (Ok(result), Ok(())) => Ok(Finished { result, jobs }),
                (Err(ending), Ok(())) => Err(self.report(export, ending)),
                (ended, Err(unverified)) => Err(self.report_unverified(export, ended.err(), unverified)),
            }
        })
    }

    async fn drive(
        &mut self,
        transaction: &mut Transaction,
        call: &mut Call,
        Invocation { export, argument, purpose }: Invocation<'_>,
    ) -> Result<String, Ending> {
        let mut step = call.start(export, argument).await?;
        let mut failures = BTreeMap::new();
        for number in 0.. {
            let Step::Ask(ask) = &step else { break };
            call.engine.with_tx(|tx| tx.require_verified())?;
            let answer = match self.operate(transaction, ask, export, &purpose).await {
                Ok(data) => data,
                Err(Refusal::Failed(failed)) => {
                    sometimes("an operation of a function fails");
                    failures.entry(number).or_insert(failed).to_json()
                }
                Err(Refusal::Misuse(message)) => json!({ "abort": message }).to_string(),
                Err(Refusal::Fatal(abort)) => return Err(abort.into()),
            };
            step = call.resume(answer).await?;
        }
        result_of(step, failures)
    }

    /// The sender of a hook learns nothing before it has proved who it is. The function's author may need to know why.
    fn report_unverified(&self, export: &str, ending: Option<Ending>, unverified: ApiError) -> TransactionError {
        match ending {
            Some(Ending::Aborted(abort @ TransactionError::Consensus(_))) => return abort,
            Some(Ending::Aborted(TransactionError::Failed(busy))) if busy.code == Code::Unavailable => {
                return (*busy).into();
            }
            Some(Ending::Threw(thrown, _)) => self.note(export, thrown),
            _ => {}
        }
        unverified.into()
    }
}

/// The result of a call's last step, as JSON. `failures` has its failed operations by their numbers.
pub(super) fn result_of(step: Step, mut failures: BTreeMap<usize, FailedOperation>) -> Result<String, Ending> {
    match step {
        Step::Done(result) if result.len() <= JSON_BYTES_MAX => Ok(result),
        Step::Threw(thrown) => {
            let operation = thrown.operation.and_then(|number| failures.remove(&number));
            Err(Ending::Threw(thrown, operation))
        }
        _ => Err(exceeded(&format!("returns more than {JSON_BYTES_MAX} bytes"), JSON_BYTES_MAX).into()),
    }
}
