//! What a node that does not lead knows of writers that meet, so that it asks for a row lock only where that pays off.
//!
//! Invariant: all of it is a hint. A row that it misses costs a conflict, and never a wrong commit.

use super::row_locks::RowLocks;
use crate::conflict_check::HolderId;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use vivarium_storage::key::document_owner;
use vivarium_storage::runtime::{Instant, now};
use vivarium_storage::{CollectionId, DatabaseId, Key};

/// How long a collection counts as contended after a conflict or a wait.
const CONTENTION_TIME: Duration = Duration::from_secs(60);
const CONTENDED_MAX: usize = 1_000;

/// The contention that one node has seen.
#[derive(Default)]
pub(crate) struct Contention(Mutex<Seen>);

#[derive(Default)]
struct Seen {
    /// Until when each collection is contended.
    collections: BTreeMap<(DatabaseId, CollectionId), Instant>,
    /// The rows that open transactions of this node have written without a lock.
    unlocked: BTreeMap<Key, (HolderId, Weak<RowLocks>)>,
}

/// Transactions, each with some of the rows that it has written without a lock.
pub(super) type UnlockedWriters = BTreeMap<HolderId, (Weak<RowLocks>, Vec<Key>)>;

impl Contention {
    /// Notes that transactions have met at a row.
    pub fn note(&self, row: &[u8]) {
        let Some(collection) = collection_of(row) else { return };
        let collections = &mut self.seen().collections;
        collections.insert(collection, now() + CONTENTION_TIME);
        if collections.len() > CONTENDED_MAX
            && let Some(oldest) = collections.iter().min_by_key(|(_, until)| **until).map(|(collection, _)| *collection)
        {
            collections.remove(&oldest);
        }
    }

    /// Lists rows as written without a lock. False, and it lists none, if there is contention.
    pub(super) fn admit(&self, rows: &[Key], id: HolderId, writer: &Weak<RowLocks>) -> bool {
        let mut seen = self.seen();
        let until = rows.iter().filter_map(|row| seen.collections.get(&collection_of(row)?)).max();
        let has_rival = |row: &Key| seen.unlocked.get(row).is_some_and(|(other, _)| *other != id);
        if until.is_some_and(|until| now() < *until) || rows.iter().any(has_rival) {
            return false;
        }
        seen.unlocked.extend(rows.iter().map(|row| (row.clone(), (id, writer.clone()))));
        true
    }

    /// The transactions other than `own` that have written some of these rows without a lock.
    pub(super) fn writers<'k>(&self, rows: impl Iterator<Item = &'k Key>, own: Option<HolderId>) -> UnlockedWriters {
        let (seen, mut writers) = (self.seen(), UnlockedWriters::new());
        if seen.unlocked.is_empty() {
            return writers;
        }
        for row in rows {
            if let Some((id, writer)) = seen.unlocked.get(row).filter(|(id, _)| Some(*id) != own) {
                writers.entry(*id).or_insert_with(|| (writer.clone(), Vec::new())).1.push(row.clone());
            }
        }
        writers
    }

    /// Forgets rows that a transaction has written: it has ended, or has their locks now.
    pub(super) fn forget<'k>(&self, rows: impl Iterator<Item = &'k Key>, id: HolderId) {
        for row in rows {
            let unlocked = &mut self.seen().unlocked;
            if unlocked.get(row).is_some_and(|(writer, _)| *writer == id) {
                unlocked.remove(row);
            }
        }
    }

    fn seen(&self) -> MutexGuard<'_, Seen> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// For an index entry, the id of its index stands in for that of a collection.
fn collection_of(row: &[u8]) -> Option<(DatabaseId, CollectionId)> {
    document_owner(row).map(|owner| (owner.database, owner.collection))
}
