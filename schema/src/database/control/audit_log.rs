//! Reading and checking the audit log.

use crate::auth::{AuditEntry, AuditReport, Scope, audit};
use crate::{Database, Session, TransactionError};
use vivarium_storage::runtime::BoxFuture;

impl Database {
    /// Up to `limit` entries (1 to 1,000) before a sequence number, newest first.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` unless the caller is an admin of `scope`; node errors.
    pub fn audit_log<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        before: Option<u64>,
        limit: usize,
    ) -> BoxFuture<'f, Result<Vec<AuditEntry>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.begin_admin_read(session, scope).await?;
            Ok(audit::page(&mut attempt.transaction, attempt.owner, before, limit).await?)
        })
    }

    /// Checks the hash chain.
    ///
    /// # Errors
    /// As [`Database::audit_log`].
    pub fn verify_audit_log<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
    ) -> BoxFuture<'f, Result<AuditReport, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.begin_admin_read(session, scope).await?;
            attempt.transaction.read_only();
            Ok(audit::verify(&mut attempt.transaction, attempt.owner).await?)
        })
    }

    /// Appends an entry in a commit of its own, for an action that has no transaction in this crate.
    ///
    /// # Errors
    /// As [`Database::audit_log`].
    pub fn record_audit<'f>(
        &'f self,
        session: &'f Session,
        scope: Scope,
        action: &'f str,
        detail: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.transact(self.control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, scope).await?;
                    attempt.audit(action, detail)?;
                    Ok(())
                })
            })
            .await
        })
    }
}
