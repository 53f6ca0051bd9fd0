//! The cell with a database's wrapped data keys, and the collections whose writes they seal.
//!
//! Invariant: generations are only appended, so that every sealed value in history keeps its key.

use crate::encoding;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use vivarium_storage::cipher::{Fingerprint, Generation, WrappedKey};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{CollectionId, DatabaseId, Error, Key, MetaKind, Result};

/// The first byte of the cell's key in [`vivarium_storage::Space::Meta`]. The database's id follows.
pub const KEYRING_PREFIX: u8 = MetaKind::Keyring as u8;
const FORMAT: u8 = 1;
/// The first of the reserved ids under which the markers of keyrings are kept.
const MARKERS_START: u32 = (1 << 31) + (1 << 8);

/// The content of the cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredKeyring {
    /// The key of each generation. The last seals new writes.
    pub(crate) generations: Vec<WrappedKey>,
    pub(crate) sealed: BTreeSet<CollectionId>,
    /// For each collection that was ever sealed, the newest generation at that time.
    pub(crate) first_generations: BTreeMap<CollectionId, Generation>,
    /// The master keys that an admin has declared lost. They follow the rest, where older releases ignore them.
    #[serde(skip)]
    pub(crate) abandoned: BTreeSet<Fingerprint>,
}

impl StoredKeyring {
    /// The keyring in a cell of the meta space, if it is one.
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn from_cell(key: &[u8], value: &[u8]) -> Result<Option<(DatabaseId, StoredKeyring)>> {
        let Some(Ok(id)) = key.strip_prefix(&[KEYRING_PREFIX]).map(TryInto::try_into) else { return Ok(None) };
        Ok(Some((DatabaseId(u32::from_be_bytes(id)), StoredKeyring::decode(value)?)))
    }

    /// The key of an empty cell that is written with the keyring. Snapshots have its version in memory.
    pub fn marker_key(database: DatabaseId) -> Key {
        catalog_key(StoredKeyring::marker(database))
    }

    /// The generation of new writes.
    pub fn newest(&self) -> Generation {
        Generation(self.generations.len().saturating_sub(1) as u16)
    }

    /// The master keys that wrap its generations, without the abandoned ones.
    pub fn masters(&self) -> BTreeSet<Fingerprint> {
        self.masters_since(Generation(0))
    }

    /// As [`StoredKeyring::masters`], for `first` and the later generations.
    pub fn masters_since(&self, first: Generation) -> BTreeSet<Fingerprint> {
        let masters = self.generations.iter().skip(first.0.into()).map(|key| key.master);
        masters.filter(|master| !self.abandoned.contains(master)).collect()
    }

    /// The master key of the newest generation, while any collection is sealed.
    pub fn required_master(&self) -> Option<Fingerprint> {
        self.generations.last().filter(|_| !self.sealed.is_empty()).map(|key| key.master)
    }

    pub(crate) fn key(database: DatabaseId) -> Key {
        [&[KEYRING_PREFIX][..], &database.0.to_be_bytes()].concat().into()
    }

    pub(crate) fn marker(database: DatabaseId) -> DatabaseId {
        DatabaseId(MARKERS_START.wrapping_add(database.0))
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        match self.abandoned.is_empty() {
            true => encoding::append(vec![FORMAT], self),
            false => encoding::append(vec![FORMAT], &(self, &self.abandoned)),
        }
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<StoredKeyring> {
        let decode = |bytes| match postcard::take_from_bytes::<StoredKeyring>(bytes).ok()? {
            (keyring, []) => Some(keyring),
            (keyring, rest) => Some(StoredKeyring { abandoned: postcard::from_bytes(rest).ok()?, ..keyring }),
        };
        bytes.strip_prefix(&[FORMAT]).and_then(decode).ok_or_else(|| {
            let detail = format!("{} bytes in format {:?}", bytes.len(), bytes.first());
            Error::Corrupt { what: "keyring", path: "store".into(), detail }
        })
    }
}
