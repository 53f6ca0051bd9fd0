//! Moves an interactive transaction to a newer snapshot: after it has waited for a lock, or when the schema has changed.
//!
//! Invariant: it moves only if its reads, its caller's rights and the tables that it has used are the same there.

use super::unaffected::is_unaffected;
use super::{Interactive, Mode, triggers};
use crate::TransactionError;
use crate::database::transact::WriteChecks;
use vivarium_consensus::{Consistency, Error};
use vivarium_storage::Version;
use vivarium_storage::runtime::{BoxFuture, mutant};

/// A larger transaction keeps no copy of itself while it commits.
const COPIED_BYTES_MAX: usize = 1 << 20;

impl Interactive {
    /// Goes on at this node's newest snapshot, once that shows its locked records as they are. No scan may be open.
    ///
    /// # Errors
    /// `Conflict` if it cannot; those of [`Interactive::begin`].
    pub fn refresh(&mut self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            if self.mode == Mode::ReadOnly || self.change.is_some() {
                return Err(Error::Conflict.into());
            }
            self.gather_reads();
            self.transaction.await_locked_rows(self.deadline).await?;
            let (caller, newer) = self.database.authorize_at(&self.session, Consistency::Stale, self.deadline).await?;
            let has_new_schema = caller.schema.version != self.caller.schema.version;
            let survives = || {
                let catalogs = (&*self.caller.schema.catalog, &*caller.schema.catalog);
                !self.has_read_catalog && is_unaffected(&self.transaction, self.database.id(), catalogs)
                    || mutant("block-survives-its-tables-change")
            };
            if !caller.has_rights_of(&self.caller) || has_new_schema && !survives() {
                return Err(Error::Conflict.into());
            }
            self.transaction.refresh(&newer, self.database.id(), self.deadline).await?;
            if has_new_schema {
                self.caller = caller;
            }
            Ok(())
        })
    }

    /// Makes it conflict with every change of the schema, because its caller has seen a description of that.
    pub fn depend_on_catalog(&mut self) {
        self.has_read_catalog = true;
    }

    /// Whether [`Interactive::resume`] would fail because rules may have changed, unless it is refreshed first.
    pub fn has_outdated_rules(&self) -> bool {
        self.caller.policy().is_some() && self.transaction.has_newer_catalog(self.database.id())
    }

    /// Moves to a newer catalog, with which its commit would conflict.
    pub(super) async fn follow_catalog(&mut self) -> Result<(), TransactionError> {
        if self.change.is_none() && self.transaction.has_newer_catalog(self.database.id()) {
            self.refresh().await?;
        }
        Ok(())
    }

    /// Whether [`Interactive::commit_copies`] applies.
    pub(super) fn can_commit_copies(&self) -> bool {
        self.change.is_none() && self.memory_bytes() <= COPIED_BYTES_MAX
    }

    /// Commits a copy of itself, and another one whenever a change of the schema has overtaken that.
    pub(super) async fn commit_copies(&mut self) -> Result<Version, TransactionError> {
        loop {
            let (database, caller, deadline) = (&self.database, &self.caller, self.deadline);
            let mut copy = self.transaction.duplicate();
            copy.limit_reads(database.limits().read_limit(deadline));
            let checks = WriteChecks {
                catalog: &caller.schema.catalog,
                triggers: triggers(database, caller, None, self.now_micros, deadline),
                has_diagnostics: caller.has_diagnostics(),
                has_quota: true,
                dual_write_refused: None,
            };
            match database.commit(copy, checks, None, deadline).await {
                Err(TransactionError::Consensus(Error::Conflict))
                    if self.transaction.has_newer_catalog(database.id()) => {}
                committed => return committed,
            }
            self.refresh().await?;
        }
    }
}
