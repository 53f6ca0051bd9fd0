//! JSON cells in the meta space, and the markers that invalidate caches of such cells.

use serde::Serialize;
use serde::de::DeserializeOwned;
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::{DatabaseId, Error, Key, KeyRange, MetaKind, Space, Version};

/// The owner of the cells that belong to no database.
pub(crate) const CLUSTER: DatabaseId = DatabaseId(0);
/// Database ids are below this; markers use the rest.
pub(crate) const DATABASE_ID_END: u32 = 1 << 30;

/// An empty cell under the catalog key of a reserved id. Every snapshot has the versions of these cells in memory.
#[derive(Clone, Copy)]
pub(crate) enum Marker {
    /// Written with the first API key.
    Closed,
    /// Written whenever a credential of this owner loses validity.
    Revocation(DatabaseId),
    /// Written with every change of the registry of databases.
    Registry,
}

impl Marker {
    pub(crate) fn id(self) -> DatabaseId {
        DatabaseId(match self {
            Marker::Revocation(owner) => DATABASE_ID_END + owner.0,
            Marker::Closed => 2 * DATABASE_ID_END,
            Marker::Registry => 2 * DATABASE_ID_END + 1,
        })
    }

    pub(crate) fn key(self) -> Key {
        catalog_key(self.id())
    }

    /// The commit that last wrote the marker, or 0. Does not join the read set.
    pub(crate) fn version(self, transaction: &Transaction) -> Version {
        transaction.peek_catalog_version(self.id())
    }

    pub(crate) fn is_set(self, transaction: &Transaction) -> bool {
        self.version(transaction) != Version(0)
    }

    pub(crate) fn touch(self, transaction: &mut Transaction) {
        transaction.put(Space::Meta, self.key(), Vec::new());
    }
}

/// `[kind][owner u32][rest]`
pub(crate) fn key(kind: MetaKind, owner: DatabaseId, rest: &[u8]) -> Key {
    [&[kind as u8][..], &owner.0.to_be_bytes(), rest].concat().into()
}

/// The owner and the rest of a key of this kind.
pub(crate) fn split(kind: MetaKind, key: &[u8]) -> Option<(DatabaseId, &[u8])> {
    let (owner, rest) = key.strip_prefix(&[kind as u8])?.split_first_chunk()?;
    Some((DatabaseId(u32::from_be_bytes(*owner)), rest))
}

/// Reads a cell and adds it to the read set.
pub(crate) fn get<T: DeserializeOwned>(transaction: &mut Transaction, key: &Key) -> Result<Option<T>> {
    transaction.depend_on(Space::Meta, key);
    peek(transaction, key)
}

/// Reads a cell without adding it to the read set.
pub(crate) fn peek<T: DeserializeOwned>(transaction: &Transaction, key: &Key) -> Result<Option<T>> {
    transaction.peek(key)?.map(|cell| decode(&cell.value)).transpose()
}

/// Reads all cells of a range whose size is bounded by its writers.
pub(crate) async fn get_all<T: DeserializeOwned>(transaction: &mut Transaction, range: KeyRange) -> Result<Vec<T>> {
    scan(transaction, Scan { range, reverse: false, limit: usize::MAX }).await
}

pub(crate) async fn scan<T: DeserializeOwned>(transaction: &mut Transaction, scan: Scan) -> Result<Vec<T>> {
    let rows = transaction.scan_many(Space::Meta, &[scan]).await?;
    rows.iter().flatten().map(|(_, cell)| decode(&cell.value)).collect()
}

pub(crate) fn put(transaction: &mut Transaction, key: Key, value: &impl Serialize) {
    transaction.put(Space::Meta, key, serde_json::to_vec(value).expect("metadata has a JSON form"));
}

/// As [`put`], for a cell that may quote the values of records. Only [`get`] and [`peek`] can read it.
pub(crate) fn put_confidential(transaction: &mut Transaction, key: Key, value: &impl Serialize) {
    transaction.put_confidential(key, serde_json::to_vec(value).expect("metadata has a JSON form"));
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    serde_json::from_slice(bytes).map_err(|error| {
        // The parser's message could quote a password hash.
        let detail = format!("no valid {} at byte {}", std::any::type_name::<T>(), error.column());
        Error::Corrupt { what: "metadata", path: "store".into(), detail }.into()
    })
}
