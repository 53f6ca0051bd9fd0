//! Expiry horizons: committed times up to which data counts as deleted, while the sweeper has not deleted it yet. A
//! record that was deleted with a large cascade has a horizon of its own, which hides it whatever the time.
//!
//! Invariant: a horizon exists only during such a backlog, so the cell that readers depend on is rarely written. That of
//! a record ends in the commit that removes the record.

pub(crate) mod hold;

use crate::meta;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use vivarium_consensus::{ChangePage, CommitChanges, Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::{CollectionId, DatabaseId, DocumentId, Key, KeyRange, MetaKind, Space, Version};

/// The first byte after the database's id in the keys of [`MetaKind::Expiry`].
const CURRENT: u8 = 0;
const REPLACED: u8 = 1;
pub(crate) const CLOCK: u8 = 2;
const HOLD: u8 = 3;
/// Replaced horizons that one commit prunes.
const PRUNED_MAX: usize = 100;

/// Data that expires in one order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Expiring {
    Collection(CollectionId),
    Buckets,
    /// One deleted record. Its horizon is the time of the deletion.
    Record(CollectionId, DocumentId),
}

/// The horizons of one database, in microseconds since 1970.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Vec<(Expiring, i64)>", into = "Vec<(Expiring, i64)>")]
pub(crate) struct Horizons(BTreeMap<Expiring, i64>);

/// A record that readers no longer see, and that the sweeper has yet to remove with its cascade.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct DeletedRecord {
    pub(crate) collection: CollectionId,
    pub(crate) id: DocumentId,
    /// When it was deleted.
    pub(crate) time: i64,
}

impl DeletedRecord {
    pub(crate) fn data(self) -> Expiring {
        Expiring::Record(self.collection, self.id)
    }
}

impl Horizons {
    /// The horizons at the transaction's version. They join its read set.
    pub(crate) async fn read(transaction: &mut Transaction, database: DatabaseId) -> Result<Horizons> {
        let (key, version) = (meta::key(MetaKind::Expiry, database, &[CURRENT]), transaction.version());
        transaction.depend_on(Space::Meta, &key);
        let cell = match transaction.peek(&key)? {
            // The meta space has no history. A replaced value has its first version in its key, and ends at that of its cell.
            Some(cell) if cell.version > version && cell.version != Transaction::OWN => {
                let scan = Scan { range: replaced_until(database, version), reverse: true, limit: 1 };
                let last = Box::pin(transaction.scan_rows(Space::Meta, &scan)).await?.pop();
                last.map(|(_, cell)| cell).filter(|cell| cell.version > version)
            }
            current => current,
        };
        cell.map_or_else(|| Ok(Horizons::default()), |cell| meta::decode(&cell.value))
    }

    /// The newest horizons, or those that the transaction has written. They do not join its read set.
    pub(crate) fn peek(transaction: &Transaction, database: DatabaseId) -> Result<Horizons> {
        Ok(meta::peek(transaction, &meta::key(MetaKind::Expiry, database, &[CURRENT]))?.unwrap_or_default())
    }

    /// The first commits after `after` that replaced the horizons, without their changes. They join the read set.
    pub(crate) async fn changes(
        transaction: &mut Transaction,
        database: DatabaseId,
        after: Version,
        limit: usize,
    ) -> Result<ChangePage> {
        let (key, mut through) = (meta::key(MetaKind::Expiry, database, &[CURRENT]), transaction.version());
        transaction.depend_on(Space::Meta, &key);
        let mut versions = Vec::from_iter(transaction.peek(&key)?.map(|cell| cell.version).filter(|at| *at > after));
        if !versions.is_empty() {
            let start = replaced_until(database, after).end;
            let range = KeyRange { start, end: replaced_until(database, through).end };
            let rows = transaction.scan_rows(Space::Meta, &Scan { range, reverse: false, limit }).await?;
            let since = rows.iter().filter_map(|(key, _)| Some(Version(u64::from_be_bytes(*key.last_chunk()?))));
            versions = since.chain(versions).take(limit).collect();
            through = versions.get(limit - 1).copied().unwrap_or(through);
        }
        let commits = versions.into_iter().map(|version| CommitChanges { version, changes: Vec::new() }).collect();
        Ok(ChangePage { commits, through })
    }

    /// Replaces the horizons that the transaction has read, and prunes those that no read from `oldest` on needs.
    pub(crate) async fn write(
        &self,
        transaction: &mut Transaction,
        database: DatabaseId,
        oldest: Version,
    ) -> Result<()> {
        let scan = Scan { range: replaced_until(database, oldest), reverse: false, limit: PRUNED_MAX };
        for (key, cell) in transaction.scan_rows(Space::Meta, &scan).await? {
            if cell.version <= oldest {
                transaction.delete(Space::Meta, Key::from(&*key));
            }
        }
        let key = meta::key(MetaKind::Expiry, database, &[CURRENT]);
        if let Some(cell) = transaction.peek(&key)?.filter(|cell| cell.version != Transaction::OWN) {
            transaction.put(Space::Meta, replaced_key(database, cell.version), cell.value.to_vec());
        }
        meta::put(transaction, key, self);
        Ok(())
    }

    pub(crate) fn get(&self, data: Expiring) -> Option<i64> {
        self.0.get(&data).copied()
    }

    pub(crate) fn set(&mut self, data: Expiring, horizon: Option<i64>) {
        match horizon {
            Some(horizon) => self.0.insert(data, horizon),
            None => self.0.remove(&data),
        };
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The queues that have a horizon.
    pub(crate) fn queues(&self) -> impl Iterator<Item = Expiring> {
        self.0.keys().copied().filter(|data| !matches!(data, Expiring::Record(..)))
    }

    /// The records that were deleted with a large cascade and are still stored, ascending.
    pub(crate) fn deleted(&self) -> impl Iterator<Item = DeletedRecord> {
        self.0.iter().filter_map(|(data, time)| match *data {
            Expiring::Record(collection, id) => Some(DeletedRecord { collection, id, time: *time }),
            Expiring::Collection(_) | Expiring::Buckets => None,
        })
    }

    /// Whether this very record was deleted with a large cascade.
    pub(crate) fn has_deleted(&self, collection: CollectionId, id: DocumentId) -> bool {
        self.0.contains_key(&Expiring::Record(collection, id))
    }

    /// Only the horizons of deleted records.
    pub(crate) fn of_deleted(mut self) -> Horizons {
        self.0.retain(|data, _| matches!(data, Expiring::Record(..)));
        self
    }

    /// Only the horizons of expired data.
    pub(crate) fn of_expired(mut self) -> Horizons {
        self.0.retain(|data, _| !matches!(data, Expiring::Record(..)));
        self
    }

    /// Whether the collection, or one of its records, has a horizon.
    pub(crate) fn concerns(&self, collection: CollectionId) -> bool {
        let records =
            Expiring::Record(collection, DocumentId::MIN)..=Expiring::Record(collection, DocumentId([u8::MAX; 16]));
        self.0.contains_key(&Expiring::Collection(collection)) || self.0.range(records).next().is_some()
    }

    /// Whether an item with this expiry counts as deleted.
    pub(crate) fn hides(&self, data: Expiring, expiry: Option<i64>) -> bool {
        self.get(data).zip(expiry).is_some_and(|(horizon, expiry)| expiry <= horizon)
    }
}

impl From<Vec<(Expiring, i64)>> for Horizons {
    fn from(stored: Vec<(Expiring, i64)>) -> Horizons {
        Horizons(BTreeMap::from_iter(stored))
    }
}

impl From<Horizons> for Vec<(Expiring, i64)> {
    fn from(horizons: Horizons) -> Vec<(Expiring, i64)> {
        Vec::from_iter(horizons.0)
    }
}

fn replaced_key(database: DatabaseId, since: Version) -> Key {
    meta::key(MetaKind::Expiry, database, &[&[REPLACED][..], &since.0.to_be_bytes()].concat())
}

/// The replaced horizons that began at or before a version.
fn replaced_until(database: DatabaseId, version: Version) -> KeyRange {
    let end = replaced_key(database, Version(version.0.saturating_add(1)));
    KeyRange { start: replaced_key(database, Version(0)), end }
}
