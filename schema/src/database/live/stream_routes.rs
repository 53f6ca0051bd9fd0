//! A change stream's side of its readers: it learns from them when to read, and which commits it can skip.
//!
//! Invariant: commits are skipped only under the keys with which the readers have judged them.

use super::stream_keys::StreamKeys;
use super::stream_reader::{Membership, ReaderKey};
use crate::Database;
use std::sync::Arc;
use tokio::sync::Notify;
use vivarium_consensus::{ChangePage, Error, Transaction};
use vivarium_storage::{CollectionId, DatabaseId, Version};

/// The readers of one stream. It has none while it has no keys, or is behind from its start.
#[derive(Default)]
pub(super) struct Routes {
    keys: Arc<StreamKeys>,
    memberships: Vec<Membership>,
    wake: Arc<Notify>,
}

/// How far the writes after a stream's position have none of its keys.
#[derive(Clone, Default)]
pub(super) struct Quiet {
    pub(super) keys: Arc<StreamKeys>,
    /// For each reader. A collection may have several.
    through: Vec<(CollectionId, Version)>,
}

impl Routes {
    /// Notes that the stream has read through `position`, the end of a snapshot in which it has these keys.
    pub(super) fn follow(&mut self, database: &Database, keys: Arc<StreamKeys>, position: Version) {
        if self.keys == keys && !self.memberships.iter().any(Membership::has_ended) {
            self.memberships.iter().for_each(|membership| membership.advance(position));
            return;
        }
        let memberships = keys.labels.iter().map(|(&(collection, selector), labels)| {
            let key = ReaderKey { database: database.id(), schema: keys.schema, collection, selector };
            Membership::new(database, key, labels, position, self.wake.clone())
        });
        self.memberships = memberships.collect();
        self.keys = keys;
    }

    /// Resolves when a commit may concern the stream, or a reader has ended.
    pub(super) async fn due(&self) {
        while !self.memberships.iter().any(Membership::is_due) {
            self.wake.notified().await;
        }
    }

    /// The last version up to `limit` through which no commit concerns the stream; `None` if it has to read.
    pub(super) fn quiet_through(&self, limit: Version) -> Option<Version> {
        let through = self.memberships.iter().map(Membership::quiet_through).fold(limit, Version::min);
        (!self.memberships.iter().any(Membership::is_due)).then_some(through)
    }

    pub(super) fn quiet(&self) -> Quiet {
        let through = self.memberships.iter().map(|each| (each.collection(), each.quiet_through())).collect();
        Quiet { keys: self.keys.clone(), through }
    }
}

impl Quiet {
    /// What of it holds for a stream at `position` that now has these keys. After an erasure nothing does, because a
    /// stream reports the deletion of an erased record whatever its filter.
    pub(super) fn under(self, keys: StreamKeys, position: Version, transaction: &Transaction) -> Quiet {
        if *self.keys == keys && transaction.last_erasure() <= position {
            return self;
        }
        Quiet { keys: Arc::new(keys), through: Vec::new() }
    }

    /// As [`Transaction::changes`], without commits that are known not to concern the stream. A collection with keys
    /// does not join the read set, because its readers watch it.
    pub(super) async fn changes(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        collection: CollectionId,
        after: Version,
        limit: usize,
    ) -> Result<ChangePage, Error> {
        if !self.keys.narrows(collection) {
            return transaction.changes(database, collection, after, limit).await;
        }
        let newest = transaction.version();
        let quiet = self.through.iter().filter(|(of, _)| *of == collection).map(|(_, through)| *through).min();
        let after = quiet.map_or(after, |quiet| quiet.min(newest).max(after));
        let mut unrecorded = transaction.at(newest)?;
        unrecorded.changes(database, collection, after, limit).await
    }
}
