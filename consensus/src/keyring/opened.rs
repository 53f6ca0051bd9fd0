//! A database's data keys, as far as a node can unwrap them.

use super::StoredKeyring;
use crate::{Error, Result};
use vivarium_storage::cipher::{Blinder, DataKey, Fingerprint, Generation, MasterKeys, Sealed};
use vivarium_storage::runtime::{Runtime, mutant};
use vivarium_storage::{CollectionId, DatabaseId};

/// The keys of one version of a [`StoredKeyring`]. The default has none.
#[derive(Default)]
pub struct Keyring {
    stored: StoredKeyring,
    /// For each generation its key, or the master key that is missing.
    keys: Vec<std::result::Result<DataKey, Fingerprint>>,
}

impl Keyring {
    /// Its stored form.
    pub fn stored(&self) -> &StoredKeyring {
        &self.stored
    }

    /// The key of a generation.
    ///
    /// # Errors
    /// `KeyMissing`; `Storage` if there is no such generation.
    pub fn key(&self, generation: Generation) -> Result<&DataKey> {
        let detail = || format!("its keyring has no generation {}", generation.0);
        let corrupt =
            || vivarium_storage::Error::Corrupt { what: "encrypted value", path: "store".into(), detail: detail() };
        match self.keys.get(usize::from(generation.0)).ok_or_else(corrupt)? {
            Ok(key) => Ok(key),
            // A planted bug: a missing key counts as damage.
            Err(_) if mutant("missing-key-is-damage") => Err(corrupt().into()),
            Err(master) => Err(Error::KeyMissing(*master)),
        }
    }

    /// Whether it has the key of every generation.
    pub fn is_complete(&self) -> bool {
        self.keys.iter().all(std::result::Result::is_ok)
    }

    /// Fails without the key of new writes, while any collection is sealed.
    ///
    /// # Errors
    /// As [`Keyring::key`].
    pub fn require_current(&self) -> Result<()> {
        self.stored.required_master().map_or(Ok(()), |_| self.key(self.stored.newest()).map(drop))
    }

    /// A key for hashes about the records of a collection, which no rotation changes; `None` if it was never sealed.
    ///
    /// # Errors
    /// As [`Keyring::key`].
    pub fn collection_blinder(&self, collection: CollectionId) -> Result<Option<Blinder>> {
        let Some(generation) = self.stored.first_generations.get(&collection) else { return Ok(None) };
        Ok(Some(self.key(*generation)?.blinder(&[&b"collection"[..], &collection.0.to_be_bytes()].concat())))
    }

    pub(crate) fn unwrap(database: DatabaseId, cell: &[u8], masters: &MasterKeys) -> Result<Keyring> {
        let (stored, place, mut keys) = (StoredKeyring::decode(cell)?, StoredKeyring::key(database), Vec::new());
        for wrapped in &stored.generations {
            keys.push(masters.unwrap(wrapped, &place)?.ok_or(wrapped.master));
        }
        Ok(Keyring { stored, keys })
    }

    pub(crate) fn open_value(&self, place: &[u8], sealed: Sealed<'_>) -> Result<Vec<u8>> {
        Ok(sealed.open_value(self.key(sealed.generation())?, place)?)
    }

    /// The stored form with one more generation, and with every key that is at hand under the first master key.
    pub(crate) fn rotated(
        &self,
        database: DatabaseId,
        masters: &MasterKeys,
        runtime: &Runtime,
    ) -> Result<StoredKeyring> {
        let (mut stored, place) = (self.stored.clone(), StoredKeyring::key(database));
        let wrap = |key: &DataKey, number: usize| {
            let last = || Error::Refused(format!("generation {} of its data keys is a database's last", u16::MAX));
            let wrapped = masters.wrap(key, Generation(number.try_into().map_err(|_| last())?), &place, runtime);
            wrapped.ok_or_else(|| Error::Refused("this node has no master key".to_owned()))
        };
        stored.generations.push(wrap(&DataKey::generate(runtime), self.keys.len())?);
        for (number, key) in self.keys.iter().enumerate() {
            let Ok(key) = key else { continue };
            // A planted bug: only the last two generations survive a rotation.
            let is_lost = number + 1 < self.keys.len() && mutant("rotation-drops-a-generation");
            stored.generations[number] = wrap(&if is_lost { DataKey::generate(runtime) } else { key.clone() }, number)?;
        }
        debug_assert_eq!(stored.generations.len(), self.keys.len() + 1, "a rotation only appends a generation");
        stored.abandoned.retain(|master| !masters.fingerprints().contains(master));
        Ok(stored)
    }
}
