//! The code of an action, step by step. Between two steps it is suspended.

use super::Action;
use super::pending::{Answer, Pending};
use crate::database::functions::call::{Ending, result_of};
use crate::database::functions::engine::Claim;
use crate::database::functions::steps::Call;
use crate::database::functions::tx::{Purpose, Tx};
use crate::database::request::execution::Execution;
use crate::database::request::response;
use crate::{ApiError, Code};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use vivarium_script::Step;
use vivarium_storage::runtime;

/// What the prelude asks when only requests and calls are outstanding. Anything else is an operation.
const WAIT: &str = "wait";
const NO_TRANSACTION: &str = "an action has no transaction: run the operation in another export, with ctx.call";

impl Action {
    /// Runs the export to its end, and returns its result as JSON.
    pub(super) async fn call_export(&self, execution: &mut Execution<'_>) -> Result<String, ApiError> {
        let mut pending = Pending::new(self, execution.meter());
        let ended = self.drive(execution, &mut pending).await;
        execution.database.counters().function_calls.fetch_add(1, Relaxed);
        let failure = match ended {
            Ok(result) => return Ok(result),
            Err(ending) => response::failure(execution.report(&self.name, ending)),
        };
        if failure.code != Code::DeadlineExceeded || runtime::now() < self.deadline {
            return Err(failure);
        }
        Err(execution.over_limit(&self.name, self.out_of_time(&pending), Vec::new()))
    }

    async fn drive(&self, execution: &mut Execution<'_>, pending: &mut Pending<'_>) -> Result<String, Ending> {
        let database = execution.database;
        let module = self.caller.schema.catalog.logic.module.as_ref().expect("an action has its export");
        let claim = Claim::new(database, self.caller.party(database.id()), &self.name);
        let mut call = Call::admit(database, module, claim, execution.meter(), self.deadline).await?;
        call.engine.allow_argument(self.arguments.len());
        call.engine.connect(Tx::new(execution, &self.name, Purpose::Action));
        call.allow_suspension();
        let mut step = call.start(&self.name, self.arguments.clone()).await?;
        let mut failures = BTreeMap::new();
        let mut read_bytes_max = 0;
        for number in 0.. {
            let took = std::mem::take(&mut call.engine.took);
            database.counters().function_micros.fetch_add(took.as_micros() as u64, Relaxed);
            let Step::Ask(ask) = &step else { break };
            if ask != WAIT {
                step = call.resume(json!({ "abort": NO_TRANSACTION }).to_string()).await?;
                continue;
            }
            let started = call.engine.with_tx(|tx| tx.effects.take());
            let suspended = call.suspend();
            pending.start(started).await?;
            let Answer { json, failure, read_bytes } = pending.next().await?;
            failures.extend(failure.map(|failure| (number, failure)));
            call = suspended.wake().await?;
            call.engine.with_tx(Tx::advance_clock);
            call.engine.with_tx(|tx| tx.effects.count_read(read_bytes));
            // Files arrive one at a time, so only the largest needs room.
            if read_bytes > read_bytes_max {
                call.engine.allow_base64(read_bytes - read_bytes_max);
                read_bytes_max = read_bytes;
            }
            step = call.resume(json).await?;
        }
        let started = call.engine.with_tx(|tx| tx.effects.take());
        drop(call);
        let result = result_of(step, failures)?;
        pending.start(started).await?;
        pending.finish().await?;
        Ok(result)
    }

    fn out_of_time(&self, pending: &Pending<'_>) -> ApiError {
        let limits = self.asked.database.limits();
        let limit = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX);
        let setting = match limit {
            _ if limit == limits.action_timeout_ms => " (limits.action_timeout_ms)",
            _ if limit == limits.timeout_ms && !self.plan.mutation => {
                " (limits.timeout_ms; an action of Mutation has limits.action_timeout_ms)"
            }
            _ => "",
        };
        let awaited = pending.awaited_destination().filter(|_| self.caller.has_diagnostics());
        let awaited = awaited.map(|name| format!(" It was waiting for the destination {name:?}.")).unwrap_or_default();
        let message = format!("The action {} did not finish within {limit} ms{setting}.{awaited}", self.name);
        ApiError::new(Code::DeadlineExceeded, message).with("limit", limit)
    }
}
