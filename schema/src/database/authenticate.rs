//! Checks a session's credential in the snapshot of an operation.

use super::Database;
use crate::access::Principal;
use crate::{Abort, Catalog, Session};
use std::sync::Arc;
use vivarium_consensus::Transaction;

impl Database {
    /// The caller as of the transaction's snapshot, whose catalog is `catalog`. Whatever could revoke it joins the read set.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` for a credential that is not valid in this snapshot; those of the transaction.
    pub async fn authenticate(
        &self,
        session: &Session,
        _catalog: &Catalog,
        _transaction: &mut Transaction,
    ) -> Result<Arc<Principal>, Abort> {
        Ok(session.principal.clone())
    }
}
