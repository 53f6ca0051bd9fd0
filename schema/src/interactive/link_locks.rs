//! The row locks on the links of a many-to-many relation. A link is locked by the lower of its two index entries.
//!
//! Invariant: a caller locks only links that it may remove: those of records that its rules let it update.

use super::Interactive;
use crate::catalog::{AccessOperation, FieldKind};
use crate::write::entries;
use crate::{ApiError, Code, TransactionError};
use std::collections::BTreeSet;
use vivarium_consensus::{LockMode, LockPolicy};
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{CollectionId, DocumentId, FieldId, Key, Space, key};

/// The record that has the relation's field, and the one at the other end.
pub type Link = (DocumentId, DocumentId);

/// The links that a caller may lock.
struct Lockable {
    /// The collection at their other end.
    target: CollectionId,
    /// Where each is among those that it has asked for.
    positions: Vec<usize>,
    keys: Vec<Key>,
}

impl Interactive {
    /// As [`Interactive::lock_rows`], for visible links of a field. The deletion of either end waits too.
    ///
    /// # Errors
    /// As [`Interactive::lock_rows`].
    pub fn lock_links<'f>(
        &'f mut self,
        (collection, field): (CollectionId, FieldId),
        links: &'f [Link],
        how: (LockMode, LockPolicy),
    ) -> BoxFuture<'f, Result<Vec<usize>, TransactionError>> {
        Box::pin(async move {
            self.offering(collection, "lock", |collection| collection.operations.update)?;
            // It must not depend on the links that it skips.
            let skipping = if matches!(how.1, LockPolicy::Skip(_)) { self.mark_reads() } else { None };
            let Lockable { target, positions, keys } = self.lockable((collection, field), links).await?;
            skipping.into_iter().for_each(|mark| self.forget_reads(mark));
            let held = self.take_locks(&keys, how).await?;
            held.iter().for_each(|at| self.transaction.depend_on(Space::Index, &keys[*at]));
            let held = Vec::from_iter(held.into_iter().map(|at| positions[at]));
            if skipping.is_some() {
                let owners = Vec::from_iter(held.iter().map(|at| links[*at].0));
                self.view().permitted(collection, AccessOperation::Update, owners).await?;
            }
            // The deletion of a record with many links writes none of their entries.
            let ends = held.iter().flat_map(|at| [(collection, links[*at].0), (target, links[*at].1)]);
            let ends = BTreeSet::from_iter(ends.map(|(end, id)| key::document(self.database.id(), end, id)));
            let locked = self.transaction.lock_existence(&Vec::from_iter(ends), self.deadline).await;
            locked.or_else(|error| self.go_on_unlocked(error, how.1))?;
            Ok(held)
        })
    }

    /// As [`Interactive::lock_for_write`], before it removes links of a field.
    ///
    /// # Errors
    /// As [`Interactive::lock_for_write`].
    pub fn lock_links_for_write<'f>(
        &'f mut self,
        (collection, field): (CollectionId, FieldId),
        links: &'f [Link],
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            if !self.takes_turns(collection, AccessOperation::Update) {
                return Ok(());
            }
            let mut keys = self.lockable((collection, field), links).await?.keys;
            // So that two such statements cannot deadlock.
            keys.sort_unstable();
            Ok(self.transaction.lock_for_write(Space::Index, &keys, self.deadline).await?)
        })
    }

    async fn lockable(
        &mut self,
        (collection, field): (CollectionId, FieldId),
        links: &[Link],
    ) -> Result<Lockable, TransactionError> {
        let field = self.catalog().collection(collection).and_then(|collection| collection.field(field));
        let Some(FieldKind::ManyToMany { target, links: forward, inverse_links, .. }) = field.map(|field| field.kind)
        else {
            return Err(ApiError::new(Code::Forbidden, "You may not lock these links.").into());
        };
        let owners = Vec::from_iter(links.iter().map(|(owner, _)| *owner));
        let permitted = self.view().permitted(collection, AccessOperation::Update, owners).await?;
        let positions = Vec::from_iter((0..links.len()).filter(|at| permitted.binary_search(&links[*at].0).is_ok()));
        let lower_key = |at: &usize| {
            let [one, other] =
                entries::of_link(self.database.id(), (forward, links[*at].0), (inverse_links, links[*at].1));
            one.min(other)
        };
        let keys = positions.iter().map(lower_key).collect();
        Ok(Lockable { target, positions, keys })
    }
}
