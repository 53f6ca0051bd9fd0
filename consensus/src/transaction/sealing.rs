//! Opens what a transaction reads, and seals what it commits. Its buffered writes are plain.
//!
//! Invariant: the sealed collections change only together with their catalog, which every writer of records has in its
//! read set. So a writer need not depend on the keyring, and a rotation causes no conflict.

use super::Transaction;
use crate::keyring::{Keyring, StoredKeyring};
use crate::{Error, Result};
use std::collections::BTreeSet;
use std::sync::Arc;
use vivarium_storage::cipher::{Fingerprint, Generation, Sealed};
use vivarium_storage::engine::Bytes;
use vivarium_storage::key::{AfterLostKey, document_owner};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Cell, CollectionId, DatabaseId, Document, Key, MetaKind, Space};

impl Transaction {
    /// The keyring of a database, own writes included. It does not join the read set.
    ///
    /// # Errors
    /// As [`Transaction::peek`].
    pub fn keyring(&self, database: DatabaseId) -> Result<Option<Arc<Keyring>>> {
        if !self.writes.is_untouched(Space::Meta)
            && let Some(Some(cell)) = self.writes.get(Space::Meta, &StoredKeyring::key(database))
        {
            return Ok(Some(Arc::new(Keyring::unwrap(database, cell, &self.node.keys.masters())?)));
        }
        self.node.keys.keyring(&self.snapshot, database).map_err(|error| self.routed_error(error))
    }

    /// Begins a generation, and wraps all that this node can unwrap with its first master key.
    ///
    /// # Errors
    /// `KeyMissing` if the generation in use cannot be unwrapped; `Refused` without a master key, or after the last
    /// generation.
    pub fn rotate_keyring(&mut self, database: DatabaseId) -> Result<Generation> {
        let keyring = self.keyring(database)?.unwrap_or_default();
        keyring.require_current()?;
        let stored = keyring.rotated(database, &self.node.keys.masters(), &self.node.runtime)?;
        self.put_keyring(database, &stored);
        Ok(stored.newest())
    }

    /// Notes that a master key is lost, so that it no longer counts as needed. The data keys that it wraps stay.
    ///
    /// # Errors
    /// As [`Transaction::peek`].
    pub fn abandon_master_key(&mut self, database: DatabaseId, master: Fingerprint) -> Result<()> {
        let Some(keyring) = self.keyring(database)? else { return Ok(()) };
        let mut stored = keyring.stored().clone();
        stored.abandoned.insert(master);
        self.put_keyring(database, &stored);
        Ok(())
    }

    /// Sets the collections whose writes are sealed, from this commit on. Only for a commit that writes their catalog.
    ///
    /// # Errors
    /// `Refused` if there are some, and no keyring.
    pub fn seal_collections(&mut self, database: DatabaseId, sealed: BTreeSet<CollectionId>) -> Result<()> {
        let mut stored = self.keyring(database)?.unwrap_or_default().stored().clone();
        if stored.sealed == sealed {
            return Ok(());
        }
        if stored.generations.is_empty() {
            return Err(Error::Refused("the database has no data key".to_owned()));
        }
        let newest = stored.newest();
        for collection in &sealed {
            stored.first_generations.entry(*collection).or_insert(newest);
        }
        self.put_keyring(database, &StoredKeyring { sealed, ..stored });
        Ok(())
    }

    /// Writes a cell `[prefix][database]...` of [`Space::Meta`] that is sealed if any collection of its database is.
    /// Only [`Transaction::peek`] opens it.
    ///
    /// # Panics
    /// If [`MetaKind::guards`] says that cells of its kind are never sealed.
    pub fn put_confidential(&mut self, key: Key, value: Vec<u8>) {
        assert!(after_lost_key(&key) != AfterLostKey::Unaffected, "a sealed kind says what a lost key does to it");
        self.confidential.insert(key.clone());
        self.put(Space::Meta, key, value);
    }

    /// Seals a value for `place` if any collection of the database is sealed. See [`crate::Node::open_value`].
    ///
    /// # Errors
    /// `KeyMissing`; those of [`Transaction::peek`].
    pub fn seal_value(&self, database: DatabaseId, place: &[u8], value: Vec<u8>) -> Result<Vec<u8>> {
        let Some(keyring) = self.keyring(database)?.filter(|it| !it.stored().sealed.is_empty()) else {
            return Ok(value);
        };
        let generation = keyring.stored().newest();
        Ok(keyring.key(generation)?.seal_value(generation, place, &value, &self.node.runtime))
    }

    /// From now on it reads documents as they are stored, which needs no key. For work that looks at no field.
    pub fn leave_sealed(&mut self) {
        self.opens_documents = false;
    }

    pub(super) fn open_cells(
        &self,
        space: Space,
        keys: &[Key],
        mut cells: Vec<Option<Cell>>,
    ) -> Result<Vec<Option<Cell>>> {
        if space == Space::Document && self.opens_documents {
            let mut last = None;
            for (key, cell) in keys.iter().zip(&mut cells) {
                let Some(cell) = cell else { continue };
                self.open_document(key, cell, &mut last)?;
            }
        }
        Ok(cells)
    }

    pub(super) fn open_rows(&self, space: Space, rows: &mut [(Bytes, Cell)]) -> Result<()> {
        if space == Space::Document && self.opens_documents {
            let mut last = None;
            for (key, cell) in rows {
                self.open_document(key, cell, &mut last)?;
            }
        }
        Ok(())
    }

    pub(super) fn open_confidential(&self, key: &[u8], cell: Cell) -> Result<Option<Cell>> {
        let Some(sealed) = Sealed::value(&cell.value) else { return Ok(Some(cell)) };
        let keyring = self.keyring(DatabaseId(number_at(key, 1)))?.unwrap_or_default();
        let may_be_absent = || after_lost_key(key) == AfterLostKey::Absent && keyring.require_current().is_ok();
        match keyring.open_value(key, sealed) {
            Err(Error::KeyMissing(_)) if may_be_absent() => Ok(None),
            opened => Ok(Some(Cell { value: opened?[..].into(), ..cell })),
        }
    }

    /// Replaces the buffered writes with their stored form. No document may be read afterwards.
    pub(super) fn seal_writes(&mut self) -> Result<()> {
        let (mut sealed, mut last) = (Vec::new(), None);
        for (key, value) in self.writes.puts(Space::Document) {
            let keyring = self.keyring_of(key, &mut last)?;
            let Some(keyring) = keyring else { continue };
            if !document_owner(key).is_some_and(|owner| keyring.stored().sealed.contains(&owner.collection)) {
                continue;
            }
            let (generation, document) = (keyring.stored().newest(), Document::trusted(value));
            let bytes = keyring.key(generation)?.seal_document(generation, key, document, &self.node.runtime);
            sealed.push((Space::Document, key.clone(), bytes));
        }
        // A planted bug: account cells stay plain.
        for key in self.confidential.iter().filter(|_| !mutant("confidential-cell-not-sealed")) {
            let Some(Some(value)) = self.writes.get(Space::Meta, key) else { continue };
            sealed.push((
                Space::Meta,
                key.clone(),
                self.seal_value(DatabaseId(number_at(key, 1)), key, value.to_vec())?,
            ));
        }
        for (space, key, value) in sealed {
            self.writes.write(space, key, Some(value));
        }
        Ok(())
    }

    #[inline]
    fn open_document(&self, key: &[u8], cell: &mut Cell, last: &mut LastKeyring) -> Result<()> {
        let Some(sealed) = Sealed::document(&cell.value) else { return Ok(()) };
        sometimes("a sealed document is opened");
        let none = Keyring::default();
        let keyring = self.keyring_of(key, last)?.unwrap_or(&none);
        let opened = keyring.key(sealed.generation()).and_then(|with| Ok(sealed.open_document(with, key)?));
        cell.value = opened.map_err(|error| self.routed_error(error))?[..].into();
        Ok(())
    }

    fn keyring_of<'k>(&self, document: &[u8], last: &'k mut LastKeyring) -> Result<Option<&'k Keyring>> {
        let database = DatabaseId(number_at(document, 0));
        if last.as_ref().is_none_or(|(known, _)| *known != database) {
            *last = Some((database, self.keyring(database)?));
        }
        Ok(last.as_ref().and_then(|(_, keyring)| keyring.as_deref()))
    }

    fn put_keyring(&mut self, database: DatabaseId, stored: &StoredKeyring) {
        let key = StoredKeyring::key(database);
        self.depend_on(Space::Meta, &key);
        self.put(Space::Meta, key, stored.encode());
        self.put(Space::Meta, StoredKeyring::marker_key(database), Vec::new());
    }
}

/// The keyring of the previous document in a batch.
type LastKeyring = Option<(DatabaseId, Option<Arc<Keyring>>)>;

fn after_lost_key(key: &[u8]) -> AfterLostKey {
    MetaKind::of(key).map_or(AfterLostKey::Unaffected, |kind| kind.guards().lost_key)
}

/// An id in a key. A shorter key has 0, which is no database and no collection.
fn number_at(key: &[u8], at: usize) -> u32 {
    key.get(at..).and_then(<[u8]>::first_chunk).map_or(0, |bytes| u32::from_be_bytes(*bytes))
}
