//! `ctx.call`: one export in a transaction of its own, for the caller of the action.
//!
//! Invariant: it commits at most once. A commit whose answer is lost is sent again under a key, and never run again.

use super::Asked;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::functions::Meter;
use crate::database::functions::call::Invocation;
use crate::database::functions::tx::Purpose;
use crate::database::lock::lock;
use crate::database::request::execution::Execution;
use crate::database::request::response;
use crate::database::transact::Attempt;
use crate::{ApiError, TransactionError};
use std::sync::{Arc, Mutex};
use vivarium_storage::runtime::{Instant, mutant, sometimes};

pub(super) struct Transactional {
    pub(super) export: String,
    /// JSON.
    pub(super) argument: String,
    /// Of the action. That of a query only reads.
    pub(super) is_mutation: bool,
}

pub(super) struct Ran {
    /// JSON, or what the client may see of the failure.
    pub(super) result: Result<String, ApiError>,
    /// What the last attempt has logged, if the caller may see it.
    pub(super) console: Vec<String>,
}

/// Of the last attempt.
type LastMeter = Mutex<Option<Arc<Meter>>>;

impl Transactional {
    pub(super) async fn run(self, asked: Asked, until: Instant) -> Ran {
        let is_repeated = mutant("action-call-runs-again");
        let on_unknown_outcome = if is_repeated { OnUnknownOutcome::Retry } else { OnUnknownOutcome::Resolve };
        let options = TransactOptions::until(until).on_unknown_outcome(on_unknown_outcome);
        let meter = LastMeter::default();
        sometimes("an action calls an export");
        let committed =
            asked.database.transact(options, |attempt| Box::pin(self.attempt(attempt, &asked, &meter, until)));
        let result = committed.await.map_err(response::failure);
        let console = lock(&meter).take().map(|meter| meter.console()).unwrap_or_default();
        Ran { result, console }
    }

    async fn attempt<'a>(
        &self,
        attempt: &mut Attempt<'a>,
        asked: &'a Asked,
        meter: &LastMeter,
        until: Instant,
    ) -> Result<String, TransactionError> {
        let Asked { database, request, session } = asked;
        request.cancellation.begin_attempt()?;
        let caller = database.authorize_under(attempt.schema.clone(), session, &mut attempt.transaction).await?;
        attempt.has_diagnostics = caller.has_diagnostics();
        let mut execution = Execution::new(database, caller, until).of_request(request);
        *lock(meter) = Some(execution.meter());
        let purpose = if self.is_mutation { Purpose::Write } else { Purpose::Query };
        let invocation = Invocation { export: &self.export, argument: self.argument.clone(), purpose };
        let result = execution.call_and_queue(&mut attempt.transaction, invocation).await?;
        attempt.execution = Some(Box::new(execution));
        #[cfg(madsim)]
        asked.witness_call(
            super::WitnessedCall { export: self.export.clone(), argument: self.argument.clone() },
            &result,
            &mut attempt.transaction,
        );
        Ok(result)
    }
}
