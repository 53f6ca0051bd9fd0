//! One call of an export: starts an engine, runs the operations that it asks for, and queues what it sends.

use super::engine::{Claim, Engine};
use super::fair_queue::Party;
use super::meter::exceeded;
use super::operation::{FailedOperation, Refusal};
use super::tx::{Purpose, Tx};
use super::{JSON_BYTES_MAX, lock};
use crate::database::jobs::{self, Work};
use crate::database::request::execution::Execution;
use crate::{ApiError, Code, TransactionError};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_consensus::{ReadLimit, Transaction};
use vivarium_script::{Call, Module, Step, Thrown};
use vivarium_storage::runtime::{BoxFuture, mutant, sometimes};

/// An export with its argument as JSON.
pub(super) struct Invocation<'a> {
    pub(super) export: &'a str,
    pub(super) argument: String,
    pub(super) purpose: Purpose,
}

/// What a call has returned, as JSON, and what it has added to the queue.
pub(super) struct Finished {
    pub(super) result: String,
    pub(super) jobs: Vec<(i64, Work)>,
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
        if let Some(reason) = jobs.iter().find_map(|(_, work)| work.level_reason()) {
            jobs::require_level(self.database.node(), transaction, reason).await?;
        }
        jobs.into_iter().for_each(|(due_micros, work)| jobs::add(self, transaction, due_micros, work));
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
            transaction.limit_reads(ReadLimit { rows_max: database.limits().rows_read_max, deadline: self.deadline });
            let party = self.party.clone().unwrap_or_else(|| Party::of(database.id(), &self.caller.principal));
            let module = database.compiled(module, &party, self.deadline).await?;
            let mut engine = Engine::admit(Claim::new(database, party, export), self.meter(), self.deadline).await?;
            engine.allow_argument(argument.len());
            engine.connect(Tx::new(self, export, purpose.clone()));
            let ended = self.drive(transaction, &mut engine, module, Invocation { export, argument, purpose }).await;
            database.counters().function_calls.fetch_add(1, Relaxed);
            database.counters().function_micros.fetch_add(engine.took.as_micros() as u64, Relaxed);
            let (verified, jobs) = engine.with_tx(|tx| (tx.require_verified(), std::mem::take(&mut tx.jobs)));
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
        engine: &mut Engine,
        module: Module,
        Invocation { export, argument, purpose }: Invocation<'_>,
    ) -> Result<String, Ending> {
        let (export, kept) = (export.to_owned(), &self.database.inner.functions.kept);
        let reused =
            mutant("engine-kept-for-next-call").then(|| lock(kept).take()).flatten().map(|it| engine.reuse(it));
        let start = engine.step(move |host| match reused.map_or_else(|| Call::new(&module, host), Ok) {
            Ok(mut call) => unless_ended(call.start(&export, &argument), call),
            Err(thrown) => (Step::Threw(thrown), None),
        });
        let (mut step, mut call) = start.await?;
        let mut failures = BTreeMap::new();
        for number in 0.. {
            let Step::Ask(ask) = &step else { break };
            engine.with_tx(|tx| tx.require_verified())?;
            let answer = match self.operate(transaction, ask, &purpose).await {
                Ok(data) => data,
                Err(Refusal::Failed(failed)) => {
                    sometimes("an operation of a function fails");
                    failures.entry(number).or_insert(failed).to_json()
                }
                Err(Refusal::Misuse(message)) => json!({ "abort": message }).to_string(),
                Err(Refusal::Fatal(abort)) => return Err(abort.into()),
            };
            let mut waiting = call.take().expect("a call that asks is alive");
            (step, call) = engine.step(move |_| unless_ended(waiting.resume(&answer), waiting)).await?;
        }
        if let Some(call) = call {
            *lock(kept) = Some(engine.keep(call));
        }
        match step {
            Step::Done(result) if result.len() <= JSON_BYTES_MAX => Ok(result),
            Step::Threw(thrown) => {
                let operation = thrown.operation.and_then(|number| failures.remove(&number));
                Err(Ending::Threw(thrown, operation))
            }
            _ => Err(exceeded(&format!("returns more than {JSON_BYTES_MAX} bytes"), JSON_BYTES_MAX).into()),
        }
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

/// Frees the engine of a call that has ended, on the engine's thread.
fn unless_ended(step: Step, call: Call) -> (Step, Option<Call>) {
    let goes_on = matches!(step, Step::Ask(_)) || mutant("engine-kept-for-next-call");
    (step, goes_on.then_some(call))
}
