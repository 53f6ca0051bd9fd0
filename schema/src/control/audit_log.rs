//! Reading and checking the audit log.

use crate::auth::{AuditEntry, AuditReport, Scope, audit};
use crate::{Database, Session, TransactionError};
use vivarium_storage::runtime::BoxFuture;

/// The audit logs that the admins of a database reach: its own, and that of the cluster.
#[derive(Clone, Copy)]
pub struct AuditLog<'f> {
    database: &'f Database,
}

impl<'f> AuditLog<'f> {
    /// Those of `database`.
    pub fn of(database: &'f Database) -> AuditLog<'f> {
        AuditLog { database }
    }

    /// Up to `limit` entries (1 to 1,000) before a sequence number, newest first.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` unless the caller is an admin of `scope`; node errors.
    pub fn entries(
        self,
        session: &'f Session,
        scope: Scope,
        before: Option<u64>,
        limit: usize,
    ) -> BoxFuture<'f, Result<Vec<AuditEntry>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_admin_read(session, scope).await?;
            Ok(audit::page(&mut attempt.transaction, attempt.owner, before, limit).await?)
        })
    }

    /// Checks the hash chain.
    ///
    /// # Errors
    /// As [`AuditLog::entries`].
    pub fn verify(self, session: &'f Session, scope: Scope) -> BoxFuture<'f, Result<AuditReport, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_admin_read(session, scope).await?;
            attempt.transaction.read_only();
            Ok(audit::verify(&mut attempt.transaction, attempt.owner).await?)
        })
    }

    /// Appends an entry in a commit of its own, for an action that has no transaction in this crate.
    ///
    /// # Errors
    /// As [`AuditLog::entries`].
    pub fn record(
        self,
        session: &'f Session,
        scope: Scope,
        action: &'f str,
        detail: &'f str,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            self.database
                .transact(self.database.control_options(), |attempt| {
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
