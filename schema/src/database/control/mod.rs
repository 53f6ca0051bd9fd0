//! Calls that manage keys, accounts and the audit log. Each is one transaction, which also authenticates its caller.

mod accounts;
mod attempt;
mod audit_log;
mod keys;
mod mail;
mod users;

pub(super) use attempt::{Attempt, Retry};

// No schema can declare `@account` yet, so no user record can be written.
impl crate::Database {
    async fn create_account(
        &self,
        _: &mut vivarium_consensus::Transaction,
        _: &str,
        _: Option<&str>,
    ) -> Result<vivarium_storage::DocumentId, crate::Abort> {
        Err(crate::Failure::new(crate::Code::Forbidden, "No rule allows sign-up.").into())
    }

    async fn mark_verified(
        &self,
        _: &mut vivarium_consensus::Transaction,
        _: vivarium_storage::DocumentId,
    ) -> Result<(), crate::Abort> {
        Err(crate::auth::invalid_token().into())
    }
}
