//! A mutation whose arguments are bound. It runs its root fields in a transaction, and commits nothing.

use super::execution::Execution;
use super::operation::new_json_writer;
use super::prepared_operation::{PreparedOperation, binder};
use crate::database::Database;
use crate::database::metered::metered;
use crate::database::past::name_collection;
use crate::execute::mutation::{MutationAttempt, RootWork, abort_at_root};
use crate::execute::{JsonWriter, ResponseData};
use crate::plan::bind_write::{self, BoundWrite};
use crate::plan::index_usage;
use crate::plan::tree::Root;
use crate::view::Statistics;
use crate::{ApiError, TransactionError};
use vivarium_consensus::Transaction;
use vivarium_storage::IndexId;
use vivarium_storage::engine::Quoted;
use vivarium_storage::runtime::{BoxFuture, mutant};

pub(in crate::database) struct BoundMutation<'a> {
    ready: &'a PreparedOperation,
    /// One for each root field.
    writes: Vec<Option<BoundWrite<'a>>>,
}

impl<'a> BoundMutation<'a> {
    /// # Errors
    /// Those of the arguments of all writes.
    pub(in crate::database) fn new(
        database: &'a Database,
        ready: &'a PreparedOperation,
    ) -> Result<BoundMutation<'a>, Vec<ApiError>> {
        let mut meter = ready.meter;
        metered(&mut meter, || BoundMutation::bind(database, ready))
    }

    fn bind(database: &'a Database, ready: &'a PreparedOperation) -> Result<BoundMutation<'a>, Vec<ApiError>> {
        let (mut writes, mut failures) = (Vec::with_capacity(ready.plan.roots.len()), Vec::new());
        let statistics = Statistics::of(database.node());
        let binder = binder(database, &ready.caller, &ready.variables, &statistics);
        for root in &ready.plan.roots {
            let Root::Write(plan) = &root.kind else {
                writes.push(None);
                continue;
            };
            match bind_write::bind(&binder, plan, &ready.variables) {
                Ok(bound) => writes.push(Some(bound)),
                Err(failure) => failures.push(ApiError { locations: vec![root.location], ..failure }),
            }
        }
        if failures.is_empty() { Ok(BoundMutation { ready, writes }) } else { Err(failures) }
    }

    /// Runs the root fields in order. Returns their payloads, and `quoted` with the records that these show.
    ///
    /// # Errors
    /// The first error. The transaction then has a part of the writes.
    pub(in crate::database) fn run<'f>(
        &'f self,
        execution: &'f mut Execution<'_>,
        transaction: &'f mut Transaction,
        quoted: Quoted,
    ) -> BoxFuture<'f, Result<(ResponseData, Quoted), TransactionError>> {
        Box::pin(async move {
            self.ready.bound.reset_count();
            let limits = execution.database.limits();
            let mut out = new_json_writer(&self.ready.bound, transaction.version(), limits);
            (out.shown, out.quoted) = (Transaction::OWN, quoted);
            let ran = self.run_roots(execution, transaction, &mut out).await;
            if let Some(refusal) = out.refusal {
                return Err(TransactionError::Failed(refusal));
            }
            ran.map_err(|abort| name_collection(&self.ready.caller.api.catalog, abort))?;
            Ok((out.answer, out.quoted))
        })
    }

    /// The indexes that it uses to find records.
    pub(in crate::database) fn indexes(&self) -> Vec<IndexId> {
        let mut found = index_usage::indexes(&self.ready.plan, &self.ready.bound);
        found.extend(self.writes.iter().flatten().filter_map(|write| write.by.as_ref()?.index()));
        found
    }

    async fn run_roots(
        &self,
        execution: &mut Execution<'_>,
        transaction: &mut Transaction,
        out: &mut JsonWriter<'_>,
    ) -> Result<(), TransactionError> {
        out.answer.data.push(b'{');
        for (root, write) in self.ready.plan.roots.iter().zip(&self.writes) {
            let mut work = write.as_ref().map_or(RootWork::None, RootWork::Write);
            if let Root::Function(plan) = &root.kind {
                // Its operations check their own constraints, so none may be open.
                self.attempt(execution, transaction).check_deferred().await?;
                let returned = execution.call_root(transaction, self.ready, plan).await;
                work = RootWork::Returned(returned.map_err(|abort| abort_at_root(abort, root))?);
            }
            let mut attempt = self.attempt(execution, transaction);
            if matches!(work, RootWork::Returned(_)) && mutant("function-result-read-as-admin") {
                attempt.view = attempt.view.restricted(None);
            }
            attempt.root(root, work, out).await?;
        }
        self.attempt(execution, transaction).check_deferred().await?;
        out.answer.data.push(b'}');
        Ok(())
    }

    fn attempt<'t>(
        &'t self,
        execution: &'t mut Execution<'_>,
        transaction: &'t mut Transaction,
    ) -> MutationAttempt<'t> {
        MutationAttempt {
            view: self.ready.caller.view(execution.database, transaction),
            runtime: &execution.runtime,
            sequences: &execution.sequences,
            now_micros: execution.now_micros,
            bound: &self.ready.bound,
            deadline: execution.deadline,
            memory_bytes_max: execution.database.limits().memory_bytes_max,
            deferred: &mut execution.deferred,
            actor: &self.ready.caller.principal.name,
        }
    }
}
