//! Moves an interactive transaction to a newer snapshot: after it has waited for a lock, when the schema has changed, or
//! when its commit has conflicted with records that meet none of its conditions.
//!
//! Invariant: it moves only if its reads, its caller's rights and the tables that it has used are the same there.

use super::unaffected::is_unaffected;
use super::{Attempts, Interactive, Mode, triggers};
use crate::TransactionError;
use crate::database::transact::WriteChecks;
use vivarium_consensus::{Consistency, Error, ReadSet, Transaction};
use vivarium_storage::runtime::{BoxFuture, now};
use vivarium_storage::{Space, Version};

/// A larger transaction keeps no copy of itself while it commits, unless it expects to need one.
const COPIED_BYTES_MAX: usize = 1 << 20;
/// How often a commit is repeated after conflicts with its scans. The retry queues hold back the writers of its own node
/// and of the leader, but not those of other nodes.
const REPEATED_COMMITS_MAX: usize = 32;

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
            if has_new_schema {
                self.drop_conditions();
            }
            let survives = || {
                let catalogs = (&*self.caller.schema.catalog, &*caller.schema.catalog);
                !self.has_read_catalog && is_unaffected(&self.transaction, self.database.id(), catalogs)
            };
            if !caller.has_rights_of(&self.caller) || has_new_schema && !survives() {
                return Err(Error::Conflict.into());
            }
            self.move_to(&newer).await?;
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
        self.change.is_none() && (self.memory_bytes() <= COPIED_BYTES_MAX || self.has_changes_to_test())
    }

    /// Commits a copy of itself, and another one whenever it can move past the commit that has overtaken that.
    pub(super) async fn commit_copies(&mut self) -> Result<Version, TransactionError> {
        let mut attempts = Attempts::default();
        attempts.ticket.keep_locks();
        let mut repeated = 0;
        // An attempt that met the deadline would have an unknown outcome.
        let repeats_until = now() + self.deadline.saturating_duration_since(now()) / 3;
        loop {
            let (database, caller, deadline) = (&self.database, &self.caller, self.deadline);
            let mut copy = self.transaction.duplicate();
            copy.give_back_reads(self.filtered_reads());
            copy.limit_reads(database.limits().read_limit(deadline));
            let checks = WriteChecks {
                catalog: &caller.schema.catalog,
                triggers: triggers(database, caller, None, self.now_micros, deadline),
                has_diagnostics: caller.has_diagnostics(),
                has_quota: true,
                dual_write_refused: None,
            };
            let may_repeat = !self.filtered.is_empty() && repeated < REPEATED_COMMITS_MAX && now() < repeats_until;
            match database.commit(copy, checks, (repeated > 0).then_some(&mut attempts), deadline).await {
                Err(TransactionError::Consensus(Error::Conflict))
                    if self.transaction.has_newer_catalog(database.id()) => {}
                Err(TransactionError::Consensus(Error::Conflict)) if may_repeat => repeated += 1,
                committed => return committed,
            }
            self.refresh().await?;
        }
    }

    /// Goes on at the snapshot of `newer`, unless a record that it depends on has changed.
    async fn move_to(&mut self, newer: &Transaction) -> Result<(), Error> {
        let database = self.database.id();
        let filtered = self.filtered_reads();
        match self.transaction.refresh(newer, database, filtered, self.deadline).await {
            Err(Error::Conflict) if !self.filtered.is_empty() => {}
            moved => return moved,
        }

        // The test does not see its own writes, which may be what has made a record meet a condition.
        let mut changed = ReadSet::default();
        self.transaction.written(Space::Document).iter().for_each(|key| changed.key(Space::Document, key));
        let mut scans = self.filtered.clone();
        changed.absorb(self.take_changed_scans(&mut scans, newer).await);
        self.transaction.refresh(newer, database, changed.clone(), self.deadline).await?;

        self.transaction.give_back_reads(changed);
        self.filtered = scans;
        Ok(())
    }
}
