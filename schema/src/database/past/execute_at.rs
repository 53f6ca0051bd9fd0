//! For the simulator: answers a query as the database would have answered it at an earlier version.
//!
//! Unlike `@asOf`, it uses the schema, the rules and the user's record of that version, and needs no `HISTORY`.

use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::request::{operation, response};
use crate::database::retention::not_retained;
use crate::database::schema_change::Archived;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::plan::tree::Root;
use crate::{ApiError, Code, Database, Request, Response, Session, TransactionError, commit};
use std::sync::Arc;
use vivarium_consensus::{Consistency, Transaction};
use vivarium_storage::Version;
use vivarium_storage::runtime::BoxFuture;

impl Database {
    /// The answer that a query or a live query had at `version`. A mutation is only validated: if it is valid, it is
    /// refused with `OPERATION_NOT_ALLOWED`. `None` for what has no such past: buckets, change streams and `@asOf`.
    pub fn execute_at<'f>(
        &'f self,
        version: Version,
        request: &'f Request,
        session: &'f Session,
    ) -> BoxFuture<'f, Option<Response>> {
        Box::pin(async move {
            let answered = self.read_at(version, request, session).await;
            answered.unwrap_or_else(|abort| Some(response::refused(request, false, vec![response::failure(abort)])))
        })
    }

    async fn read_at(
        &self,
        version: Version,
        request: &Request,
        session: &Session,
    ) -> Result<Option<Response>, TransactionError> {
        if request.as_of(self.inner.limits.tokens_max)?.is_some() {
            return Ok(None);
        }
        let deadline = self.default_deadline();
        let mut transaction = commit::begin(self.node(), Consistency::At(version), deadline).await?;
        transaction.read_only();
        let schema = self.schema_served_at(version, &mut transaction).await?;
        let caller = self.authorize_under(schema, session, &mut transaction).await?;
        let mut ready = match PreparedOperation::new(self, caller, request) {
            Ok(ready) => ready,
            Err(failures) => return Ok(Some(response::refused(request, false, failures))),
        };
        if ready.plan.mutation {
            return Err(ApiError::new(Code::OperationNotAllowed, "The past cannot be changed.").into());
        }
        if ready.bound.change_stream().is_some() || ready.plan.roots.iter().any(|root| matches!(root.kind, Root::Kv(_)))
        {
            return Ok(None);
        }
        ready = ready.with_history(self, request, &mut transaction).await?;
        if ready.bound.keeps_version {
            let signer = ready.caller.cursor_signer(self, &mut transaction).await?;
            ready.bound.signature = signer.map(|signer| signer.sign(version));
        }
        let data = operation::query(self, (request, &ready), &mut transaction, deadline).await?;
        Ok(Some(response::executed(request, data, &ready.extensions(request), version, false)))
    }

    async fn schema_served_at(
        &self,
        version: Version,
        transaction: &mut Transaction,
    ) -> Result<Arc<CompiledSchema>, TransactionError> {
        let today = self.compiled_schema(transaction).await?;
        if version >= today.version {
            return Ok(today);
        }
        let archived = Archived::at(transaction, self.id(), version).await?;
        let archived = archived.ok_or_else(|| not_retained("The schema", version, today.version))?;
        Ok(self.archived_schema(&today, &archived, transaction)?)
    }
}
