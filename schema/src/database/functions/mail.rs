//! `@account(mail:)`: a function words the mail that carries a token. Nothing of the call is stored.

use super::call::Invocation;
use super::outgoing::Outgoing;
use super::tx::Purpose;
use crate::auth::{Mail, Notice};
use crate::database::jobs::{QueueChange, Work};
use crate::database::request::execution::Execution;
use crate::{Database, TransactionError};
use serde_json::{Map, Value};
use vivarium_storage::runtime::BoxFuture;

impl Database {
    /// Whether the schema that it served last has `@account(mail:)`.
    pub fn has_mail_function(&self) -> bool {
        self.inner.compiled_schema.load().catalog.logic.mail.is_some()
    }

    /// The requests that the schema's mail function makes for a token; `None` if it has no such function.
    ///
    /// # Errors
    /// Those of the function; node errors.
    pub fn compose_mail<'f>(
        &'f self,
        mail: &'f Mail,
    ) -> BoxFuture<'f, Result<Option<Vec<Outgoing>>, TransactionError>> {
        self.compose(mail.members())
    }

    /// As [`Database::compose_mail`], for a notice.
    ///
    /// # Errors
    /// The same.
    pub fn compose_notice(&self, notice: &Notice) -> BoxFuture<'_, Result<Option<Vec<Outgoing>>, TransactionError>> {
        self.compose(notice.members())
    }

    fn compose(&self, members: Map<String, Value>) -> BoxFuture<'_, Result<Option<Vec<Outgoing>>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.begin_read().await?;
            attempt.transaction.read_only();
            let Some(export) = &attempt.schema.catalog.logic.mail else { return Ok(None) };
            let argument = Value::Object(members).to_string();
            let mut execution = Execution::anonymous(self, attempt.schema.clone(), self.default_deadline());
            let finished =
                execution.call(&mut attempt.transaction, Invocation { export, argument, purpose: Purpose::Mail });
            let request = |change| match change {
                QueueChange::Add(Work::Delivery { request, .. }, _) => Some(request),
                _ => None,
            };
            Ok(Some(finished.await?.jobs.into_iter().filter_map(request).collect()))
        })
    }
}
