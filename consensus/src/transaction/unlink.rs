//! How a transaction writes and loads link tombstones.

use super::Transaction;
use super::tombstone::{self, Tombstones, Unlinked};
use crate::Result;
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::{DatabaseId, Key, KeyRange, Space, Version, key};

impl Transaction {
    /// Takes all links of a record away in one small write, however many there are: those that are there, not those that this
    /// transaction writes from here on. The database's sweep removes them: see [`crate::tombstones`].
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn unlink(&mut self, unlinked: &Unlinked) -> Result<()> {
        let near = unlinked.near();
        self.load_tombstones(Space::Index, Some(&near))?;
        let own = KeyRange::prefix(&near);
        for key in self.written(Space::Index).into_iter().filter(|key| own.covers(key)) {
            let other = key::document_id(&key)?;
            let inverse = Unlinked { links: unlinked.inverse_links, record: other, ..*unlinked };
            let mut back = inverse.near();
            key::push_id(&mut back, unlinked.record);
            self.delete(Space::Index, back.into_boxed_slice());
            self.delete(Space::Index, key);
        }
        self.put(Space::Index, unlinked.key(), unlinked.value(self.version));
        self.put(Space::Meta, catalog_key(tombstone::tombstone_marker(unlinked.database)), Vec::new());
        self.tombstones.get_or_insert_default().add(unlinked, Transaction::OWN);
        Ok(())
    }

    /// False when no link of a database was ever taken away with [`Transaction::unlink`].
    pub fn may_have_dead_links(&self, database: DatabaseId) -> bool {
        self.snapshot.catalog_version(tombstone::tombstone_marker(database)) != Version::default()
    }

    /// From here on dead links are seen: for the sweep that removes them.
    pub fn see_dead_links(&mut self) {
        self.tombstones = Some(Tombstones::default());
    }

    /// Reads what hides dead links before the first look at an index, where there ever was any.
    pub(super) fn load_tombstones(&mut self, space: Space, key: Option<&[u8]>) -> Result<()> {
        let (None, Space::Index, Some(key)) = (&self.tombstones, space, key) else { return Ok(()) };
        let Some(database) = key.first_chunk::<4>().map(|bytes| DatabaseId(u32::from_be_bytes(*bytes))) else {
            return Ok(());
        };
        let tombstone_marker = tombstone::tombstone_marker(database);
        if self.recording {
            self.read_set.key(Space::Meta, &catalog_key(tombstone_marker));
        }
        let mut found = Tombstones::default();
        if self.snapshot.catalog_version(tombstone_marker) != Version::default() {
            let scan = Scan { range: tombstone::tombstones(database), reverse: false, limit: usize::MAX };
            let rows: vivarium_storage::Result<Vec<_>> = match self.snapshot.scan(Space::Index, &scan, self.version) {
                Ok(rows) => rows.collect(),
                Err(error) => Err(error),
            };
            found = rows.and_then(|rows| Tombstones::of(&rows)).map_err(|error| self.read_error(error))?;
        }
        for (_, key, value) in self.writes.iter().filter(|(space, ..)| *space == Space::Index) {
            if let Some(value) = value.filter(|_| tombstone::is_tombstone(key)) {
                found.add(&Unlinked::read(key, value)?, Transaction::OWN);
            }
        }
        self.tombstones = Some(found);
        Ok(())
    }

    /// The value that brings a dead link back. The store leaves an index entry alone that is written as it is, and its version would still be
    /// that of the dead one: so links have two values that mean the same, nothing and the id that their key ends with.
    pub(super) fn relink_value(&self, key: &Key, value: Vec<u8>) -> Vec<u8> {
        let Some(tombstones) = self.tombstones.as_ref().filter(|tombstones| tombstones.hides(key, Version::default()))
        else {
            return value;
        };
        // What cannot be read here was read before, or the commit fails as well.
        let stored = self.snapshot.get_many(Space::Index, std::slice::from_ref(key), self.version);
        match stored.ok().and_then(|mut cells| cells.pop().flatten()) {
            Some(stored) if tombstones.hides(key, stored.version) && *stored.value == *value => {
                match value.is_empty() {
                    true => key[key.len() - 16..].to_vec(),
                    false => Vec::new(),
                }
            }
            _ => value,
        }
    }
}
