//! How a transaction writes and loads link tombstones.

use super::Transaction;
use super::tombstone::{self, TombstoneId, Tombstones};
use crate::Result;
use vivarium_storage::engine::{Scan, catalog_key};
use vivarium_storage::{Cell, DatabaseId, Key, KeyRange, Space, Version, key};

impl Transaction {
    /// Removes all existing links of a record with one small write. Links that this transaction writes afterwards are
    /// kept. A background sweep deletes the entries: see [`crate::tombstones`].
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn unlink(&mut self, unlinked: &TombstoneId) -> Result<()> {
        let near = unlinked.near();
        self.load_tombstones(Space::Index, Some(&near))?;
        let own = KeyRange::prefix(&near);
        for key in self.written(Space::Index).into_iter().filter(|key| own.covers(key)) {
            let other = key::document_id(&key)?;
            let inverse = TombstoneId { links: unlinked.inverse_links, record: other, ..*unlinked };
            let mut back = inverse.near();
            key::push_id(&mut back, unlinked.record);
            self.delete(Space::Index, back.into());
            self.delete(Space::Index, key);
        }
        self.put(Space::Index, unlinked.key(), unlinked.value(self.version));
        self.put(Space::Meta, catalog_key(tombstone::tombstone_marker(unlinked.database)), Vec::new());
        self.tombstones.get_or_insert_default().add(unlinked, Transaction::OWN);
        Ok(())
    }

    /// False if [`Transaction::unlink`] was never used in the database.
    pub fn may_have_tombstoned_links(&self, database: DatabaseId) -> bool {
        self.snapshot.catalog_version(tombstone::tombstone_marker(database)) != Version::default()
    }

    /// Makes dead links visible, for the sweep that deletes them.
    pub fn include_tombstoned_links(&mut self) {
        self.tombstones = Some(Tombstones::default());
    }

    /// Loads the database's tombstones, if it ever had any, before the first index read.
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
                found.add(&TombstoneId::read(key, value)?, Transaction::OWN);
            }
        }
        self.tombstones = Some(found);
        Ok(())
    }

    /// The value to write for an index entry that may be a dead link. If the link may be on another node,
    /// [`Transaction::revive_links`] handles it at commit time.
    pub(super) fn relink_value(&mut self, key: &Key, value: Vec<u8>) -> Vec<u8> {
        if !self.tombstones.as_ref().is_some_and(|tombstones| tombstones.hides(key, Version::default())) {
            return value;
        }
        if self.routed(Space::Index).is_some() {
            self.relinked.push(key.clone());
            return value;
        }
        // A read error can be ignored: an earlier read has reported it, or the commit will fail too.
        let stored = self.snapshot.get_many(Space::Index, std::slice::from_ref(key), self.version);
        let stored = stored.ok().and_then(|mut cells| cells.pop().flatten());
        self.reviving_value(key, &value, stored).unwrap_or(value)
    }

    /// Sets the values of the links that [`Transaction::relink_value`] has deferred.
    pub(super) async fn revive_links(&mut self) -> Result<()> {
        let keys = std::mem::take(&mut self.relinked);
        self.load_tombstones(Space::Index, keys.first().map(|key| &**key))?;
        let stored = self.peek_many(Space::Index, &keys).await?;
        for (key, stored) in keys.into_iter().zip(stored) {
            let written = self.writes.get(Space::Index, &key).flatten();
            if let Some(value) = written.and_then(|written| self.reviving_value(&key, written, stored)) {
                self.writes.write(Space::Index, key, Some(value));
            }
        }
        Ok(())
    }

    /// The value that revives a dead link, if `value` would not. The store skips an index write that changes nothing,
    /// which would leave the dead version in place. Links therefore alternate between two equivalent values: empty,
    /// and the id at the end of their key.
    fn reviving_value(&self, key: &Key, value: &[u8], stored: Option<Cell>) -> Option<Vec<u8>> {
        let (tombstones, stored) = (self.tombstones.as_ref()?, stored?);
        let other = || if value.is_empty() { key[key.len() - 16..].to_vec() } else { Vec::new() };
        (tombstones.hides(key, stored.version) && *stored.value == *value).then(other)
    }
}
