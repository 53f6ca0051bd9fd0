//! Deletes obsolete credentials and purged databases in small commits. Every step may be interrupted or repeated.

use super::Hosted;
use crate::auth::{Scope, garbage};
use crate::commit::{InternalAttempt, TransactOptions, transact_internal};
use crate::database::registry::{self, DatabaseInfo};
use crate::{Session, TransactionError};
use vivarium_consensus::{Consistency, RangeCursor};
use vivarium_storage::runtime::{buggify, mutant};
use vivarium_storage::{Key, KeyRange, MetaKind, Space, Version};

/// Cells per commit: few enough not to delay other commits, and to fit into one even with the longest keys.
const BATCH: usize = 500;

impl Hosted {
    /// Removes the credentials and answers that were obsolete at `time`, and marks the databases for purging that were
    /// due or abandoned then.
    pub(super) async fn expire(&self, time: u64) -> Result<(), TransactionError> {
        self.mark_due_databases(time).await?;
        self.end_abandoned_uploads(time).await?;
        self.sweep_answers(Version(time)).await?;
        let mut cursor =
            RangeCursor::new(Space::Meta, KeyRange::prefix(&[MetaKind::Credential as u8])).recording_rows();
        loop {
            // Searching in a transaction of its own keeps active users out of the commit's read set.
            let mut search = self.read(Consistency::Stale).await?;
            let Some(rows) = cursor.next(&mut search, BATCH).await? else { return Ok(()) };
            let mut obsolete = Vec::new();
            let mut catalogs = garbage::Catalogs::default();
            for (key, cell) in rows {
                if garbage::is_obsolete(&mut search, &mut catalogs, &key, &cell.value, time).await? {
                    obsolete.push(key);
                }
            }
            drop(search);
            let obsolete = &obsolete;
            if !obsolete.is_empty() {
                self.main
                    .transact(self.main.control_options(), |attempt| {
                        Box::pin(async move {
                            let mut catalogs = garbage::Catalogs::default();
                            for key in obsolete {
                                garbage::remove(&mut attempt.transaction, &mut catalogs, key, time).await?;
                            }
                            Ok(())
                        })
                    })
                    .await?;
            }
            tokio::task::yield_now().await;
        }
    }

    /// Deletes the cells of the databases that are marked for purging, then their entries. The mark is final, so a stale
    /// read of it suffices.
    pub(super) async fn purge(&self) -> Result<(), TransactionError> {
        let mut purging = self.select(|info| !info.is_live())?;
        // A planted bug: a database that can still be undropped is purged with another.
        let takes_dropped = purging.iter().any(|info| info.purging) && mutant("purge-takes-other-dropped-databases");
        purging.retain(|info| info.purging || (takes_dropped && !info.is_live()));
        for info in &purging {
            for (space, range) in registry::ranges(info.id) {
                // A planted bug: the records go, and their index entries stay.
                if space != Space::Index || !mutant("purge-leaves-index-entries") {
                    self.delete_range(space, range).await?;
                }
            }
            self.main
                .transact(self.main.control_options(), |attempt| {
                    Box::pin(async move {
                        info.delete(&mut attempt.transaction);
                        Ok(())
                    })
                })
                .await?;
            tracing::info!(database = info.name, "dropped database purged");
        }
        Ok(())
    }

    async fn sweep_answers(&self, time: Version) -> Result<(), TransactionError> {
        let (node, mut last) = (self.main.node(), None);
        loop {
            let (options, after) = (TransactOptions::until(self.main.default_deadline()).unqueued(), last.as_ref());
            last = transact_internal(node, options, |attempt| {
                Box::pin(async move { attempt.transaction.sweep_outcomes(after, time) })
            })
            .await?;
            if last.is_none() {
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
    }

    async fn mark_due_databases(&self, time: u64) -> Result<(), TransactionError> {
        let is_due = |info: &DatabaseInfo| !info.purging && info.purge_at().is_some_and(|due| due <= time);
        for DatabaseInfo { id, .. } in self.select(is_due)? {
            let marked = self.main.transact(self.main.control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(&Session::admin(), Scope::Cluster).await?;
                    if let Some(info) = registry::get(&mut attempt.transaction, id)?.filter(is_due) {
                        attempt.audit("database.purge", &info.name)?;
                        DatabaseInfo { purging: true, ..info }.save(&mut attempt.transaction)?;
                    }
                    Ok(())
                })
            });
            marked.await?;
        }
        Ok(())
    }

    async fn delete_range(&self, space: Space, range: KeyRange) -> Result<(), TransactionError> {
        let limit = if buggify("buggify: a purge deletes one cell per commit") { 1 } else { BATCH };
        let mut rest = RangeCursor::new(space, range);
        while !rest.has_ended() {
            let options = TransactOptions::until(self.main.default_deadline()).unqueued();
            let start = &rest;
            let next = transact_internal(self.main.node(), options, |InternalAttempt { node, transaction }| {
                Box::pin(async move {
                    // Blind writes: they cannot conflict, and they include tombstoned links.
                    let snapshot = node.cluster_snapshot()?;
                    let mut cursor = start.clone();
                    let mut delete = |key: &[u8]| transaction.delete(space, Key::from(key));
                    let visited = cursor.visit_stored_keys(&snapshot, limit, &mut delete).await;
                    visited.map(|()| cursor)
                })
            })
            .await?;
            rest = next;
        }
        Ok(())
    }
}
