//! Ends a long transfer when its credential is no longer valid.

use super::Bulk;
use crate::{ApiError, Code, Session};
use vivarium_storage::runtime::BoxFuture;

impl<'f> Bulk<'f> {
    /// Checks that a session is still an admin, between the parts of an import or export. It reads the local
    /// store, so that an election does not abort a transfer that the leader authorized at its start.
    ///
    /// # Errors
    /// The credential was revoked or has expired; errors of the node.
    pub fn recheck_admin(self, session: &'f Session) -> BoxFuture<'f, Result<(), ApiError>> {
        Box::pin(async move {
            let identity =
                self.database.identify_local(session).await.map_err(|refusal| refusal.abort.into_failure())?;
            if identity.is_admin() {
                return Ok(());
            }
            Err(ApiError::new(Code::Forbidden, "The caller is no longer an admin. Start again with an admin key."))
        })
    }

    /// As [`Bulk::recheck_admin`], for a backup, which a backup key may take too.
    ///
    /// # Errors
    /// As [`Bulk::recheck_admin`].
    pub fn recheck_backup(self, session: &'f Session) -> BoxFuture<'f, Result<(), ApiError>> {
        Box::pin(async move {
            match self.database.identify_local(session).await {
                Ok(identity) if identity.principal.only_backs_up() => Ok(()),
                _ => self.recheck_admin(session).await,
            }
        })
    }
}
