//! Links of many-to-many relations: written and removed one by one, or hidden all at once by a tombstone.
//!
//! Invariant: a tombstone is written only while no schema change is running.

use super::revision::ENTRY_BYTES;
use super::violation;
use super::working_set::WorkingSet;
use crate::TransactionError;
use crate::input_path::InputPath;
use crate::view::{LinkIndexes, View};
use vivarium_storage::DocumentId;
use vivarium_storage::runtime::{buggify, mutant};

/// Links of one record above which a tombstone is preferred.
pub const LINKS_EACH_MAX: usize = 1_000;
/// Links that one write removes one by one: each is two keys in one log entry.
pub const LINKS_MAX: usize = 20_000;

/// Unlinks a record from `remove`, then links it to `add`. Links that are already as requested are not written.
pub(super) async fn update(
    working_set: &mut WorkingSet<'_>,
    indexes: LinkIndexes,
    id: DocumentId,
    remove: &[DocumentId],
    add: &[DocumentId],
) -> Result<(), TransactionError> {
    let database = working_set.database;
    let keys = remove.iter().chain(add).flat_map(|other| indexes.entries(database, id, *other)).collect();
    working_set.load_entries(keys).await?;
    for (others, linked) in [(remove, false), (add, true)] {
        for other in others {
            let sides = if mutant("link-written-on-one-side") { 1 } else { 2 };
            for (entry, target) in indexes.entries(database, id, *other).into_iter().zip([*other, id]).take(sides) {
                match (working_set.entry(&entry.key).is_some(), linked) {
                    (false, true) => working_set.put_entry(entry.key, Vec::new(), target),
                    (true, false) => working_set.delete_entry(entry.key),
                    (true, true) | (false, false) => {}
                }
            }
        }
    }
    working_set.view.charge(2 * (remove.len() + add.len()) * ENTRY_BYTES).await
}

/// As [`update`], under the caller's rules at both ends.
pub(super) async fn update_checked(
    working_set: &mut WorkingSet<'_>,
    (indexes, id): (LinkIndexes, DocumentId),
    remove: &[DocumentId],
    add: &[DocumentId],
    path: &InputPath<'_>,
) -> Result<(), TransactionError> {
    let mut permits = Vec::new();
    if working_set.is_restricted() && !mutant("link-change-not-authorized") {
        for (others, linked) in [(remove, false), (add, true)] {
            for other in others {
                let [forward, _] = indexes.entries(working_set.database, id, *other);
                working_set.load_entries(vec![forward.clone()]).await?;
                if working_set.entry(&forward.key).is_some() != linked {
                    permits.push(working_set.permit_link(indexes, *other, path).await?);
                }
            }
        }
    }
    update(working_set, indexes, id, remove, add).await?;
    for permit in &permits {
        working_set.confirm(permit, path).await?;
    }
    working_set.reconfirm((indexes.inverse.target, id), path).await
}

/// How all links of a record in one relation are removed.
#[derive(Debug, PartialEq, Eq)]
pub enum Removal {
    /// The records at the other ends.
    OneByOne(Vec<DocumentId>),
    /// One write hides them all, and the sweep removes them later.
    Tombstone,
}

/// Chooses the [`Removal`] for each record of one write.
#[derive(Default)]
pub struct RemovalPlanner {
    /// Links that the write already removes one by one.
    pub removed: usize,
}

impl RemovalPlanner {
    /// `first` holds all records that `id` is linked to, or more than [`LINKS_EACH_MAX`] of them.
    ///
    /// # Errors
    /// `AFFECTED_LIMIT_EXCEEDED` if there are too many links to remove one by one and no tombstone may be written.
    pub fn plan(
        &self,
        view: &View<'_>,
        indexes: LinkIndexes,
        id: DocumentId,
        first: Vec<DocumentId>,
        path: &InputPath<'_>,
    ) -> Result<Removal, TransactionError> {
        let many = first.len() > LINKS_EACH_MAX || self.removed > LINKS_MAX;
        if first.is_empty() || !(many || buggify("buggify: few links are left to a sweep")) {
            return Ok(Removal::OneByOne(first));
        }

        // A schema change derives the next schema's links from the individual entries that a commit writes.
        if view.catalog().pending.is_none() {
            return Ok(Removal::Tombstone);
        }
        if !many {
            return Ok(Removal::OneByOne(first));
        }
        Err(path.blame(violation::too_many_links(view.collection(indexes.inverse.target), id)).into())
    }
}
