//! The functions that clients call: fields of `Query` and `Mutation`.

use super::call::Invocation;
use super::operation::is_fatal;
use super::tx::Purpose;
use crate::database::request::execution::Execution;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::execute::Returned;
use crate::function::result_value;
use crate::plan::call::CallPlan;
use crate::plan::tree::Root;
use crate::view::Record;
use crate::{Input, TransactionError, surrogate, untrusted_json};
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::BoxFuture;

impl Execution<'_> {
    /// Calls the functions among a query's root fields, in order.
    pub(in crate::database) fn call_query_roots<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        ready: &'f PreparedOperation,
    ) -> BoxFuture<'f, Result<Vec<Returned>, TransactionError>> {
        Box::pin(async move {
            let mut returned = Vec::new();
            for root in &ready.plan.roots {
                if let Root::Function(plan) = &root.kind {
                    returned.push(self.call_root(transaction, ready, plan).await?);
                }
            }
            Ok(returned)
        })
    }

    /// Calls the function of one root field.
    ///
    /// # Errors
    /// What ends the whole operation: a limit, or an error of the node.
    pub(in crate::database) fn call_root<'f>(
        &'f mut self,
        transaction: &'f mut Transaction,
        ready: &'f PreparedOperation,
        plan: &'f CallPlan,
    ) -> BoxFuture<'f, Result<Returned, TransactionError>> {
        Box::pin(async move {
            let purpose = if ready.plan.mutation { Purpose::Write } else { Purpose::Query };
            let invocation =
                Invocation { export: &plan.name, argument: ready.bound.call(plan.slot).arguments.clone(), purpose };
            match self.call_and_queue(transaction, invocation).await {
                Ok(result) => Ok(self.returned(&plan.name, &result)),
                Err(TransactionError::Failed(failure)) if !is_fatal(failure.code) => Ok(Err(failure)),
                Err(abort) => Err(abort),
            }
        })
    }

    /// The JSON result of a root field's export, as a value of its type.
    pub(super) fn returned(&self, name: &str, result: &str) -> Returned {
        self.coerce(name, result).map_err(|reason| Box::new(self.failed(name, reason, Vec::new())))
    }

    fn coerce(&self, name: &str, result: &str) -> Result<Record, String> {
        let catalog = &self.caller.schema.catalog;
        let field = &catalog.logic.function(name).expect("a plan is used with its own catalog").field;
        let mut json = untrusted_json::from_str(&surrogate::well_formed(result))
            .map_err(|error| format!("the result cannot be read: {error}."))?;
        let value = result_value(catalog, field, &Input::from_json(&mut json))?;
        Record::detached(field.id, value).map_err(|error| format!("the result cannot be used: {error}."))
    }
}
