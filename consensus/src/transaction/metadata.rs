//! Reads for callers that cache metadata and choose their own read set. None counts against the read limit.

use super::{Transaction, tombstone};
use crate::Result;
use crate::conflict_check::{ReadSet, uncommitted_cell};
use crate::state_machine::FeatureLevel;
use vivarium_storage::cipher::{SEALED_DOCUMENT_OVERHEAD, SEALED_VALUE_OVERHEAD, Sealed};
use vivarium_storage::key::{InQuota, MetaGuards};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::{Cell, DatabaseId, Key, MetaKind, Space, Version};

impl Transaction {
    /// One cell of [`Space::Meta`], own writes included, without adding it to the read set.
    ///
    /// # Errors
    /// `Storage`, `Reopened`, `KeyMissing`.
    pub fn peek(&self, key: &Key) -> Result<Option<Cell>> {
        match self.writes.get(Space::Meta, key) {
            Some(written) => Ok(written.map(uncommitted_cell)),
            None => self.peek_stored(key)?.map_or(Ok(None), |cell| self.open_confidential(key, cell)),
        }
    }

    /// As [`Transaction::peek`], in any space: it may read from another node. Not for links, since it ignores
    /// tombstones. A sealed cell of [`Space::Meta`] stays sealed, and so needs no key.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub async fn peek_in(&self, space: Space, key: &Key) -> Result<Option<Cell>> {
        match self.writes.get(space, key) {
            Some(written) => Ok(written.map(uncommitted_cell)),
            None => {
                let keys = std::slice::from_ref(key);
                Ok(self.open_cells(space, keys, self.peek_many(space, keys).await?)?.pop().flatten())
            }
        }
    }

    /// Adds a key to the read set without reading it.
    pub fn depend_on(&mut self, space: Space, key: &Key) {
        if self.recording {
            self.read_set.key(space, key);
        }
    }

    /// Takes the reads so far out of the read set. The commit validates only those that were given back.
    pub fn take_reads(&mut self) -> ReadSet {
        self.forget_memo();
        std::mem::take(&mut self.read_set)
    }

    /// Gives back what [`Transaction::take_reads`] returned.
    pub fn give_back_reads(&mut self, reads: ReadSet) {
        self.read_set.absorb(reads);
    }

    /// As [`Transaction::catalog_version`], without adding to the read set.
    pub fn peek_catalog_version(&self, database: DatabaseId) -> Version {
        self.snapshot.catalog_version(database)
    }

    /// The id of the cluster.
    pub fn cluster(&self) -> uuid::Uuid {
        self.node.identity.cluster
    }

    /// Leaves the write to this cell of [`Space::Meta`] out of the reserve and the quota, although its kind counts. Only
    /// for cells whose number is bounded.
    pub fn exempt(&mut self, key: Key) {
        self.exempt.insert(key);
    }

    /// Whether the buffered writes add more bytes that count towards a quota than they remove.
    ///
    /// # Errors
    /// As [`Transaction::get_many`].
    pub fn grows_data(&self) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let (added, removed) = self.data_bytes(|guards| guards.quota == InQuota::Counted).await?;
            Ok(added > removed)
        })
    }

    /// The bytes of data that the buffered writes add, and those that they replace or delete. Data is documents, index
    /// entries, key-value pairs, and the kinds of metadata that `counts` accepts.
    pub(super) fn data_bytes(&self, counts: fn(MetaGuards) -> bool) -> BoxFuture<'_, Result<(usize, usize)>> {
        Box::pin(async move {
            let (mut added, mut removed) = (0, 0);
            for space in [Space::Document, Space::Index, Space::KeyValue, Space::Meta] {
                let mut keys = self.written(space);
                keys.retain(|key| match space {
                    Space::Index => !tombstone::is_tombstone(key),
                    // A planted bug: no metadata counts.
                    Space::Meta if mutant("queue-is-not-counted") => false,
                    Space::Meta => {
                        MetaKind::of(key).is_some_and(|kind| counts(kind.guards())) && !self.exempt.contains(key)
                    }
                    _ => true,
                });
                for (key, stored) in keys.iter().zip(self.peek_many(space, &keys).await?) {
                    added += self.writes.get(space, key).flatten().map_or(0, |value| key.len() + value.len());
                    removed += stored.map_or(0, |cell| key.len() + plain_length(space, &cell.value));
                }
            }
            Ok((added, removed))
        })
    }

    /// From this commit on, a node below `level` can neither join nor open the store. The commit conflicts with a
    /// concurrent change of a member's level, which includes a join.
    ///
    /// # Errors
    /// As [`Transaction::peek`].
    pub fn require_level(&mut self, level: FeatureLevel) -> Result<()> {
        if self.required_level()? < level {
            self.read_set.range(Space::Meta, FeatureLevel::rows());
            self.put(Space::Meta, FeatureLevel::required_key(), level.encode());
        }
        Ok(())
    }

    /// The feature level that the data requires. Joins the read set.
    ///
    /// # Errors
    /// As [`Transaction::peek`].
    pub fn required_level(&mut self) -> Result<FeatureLevel> {
        let key = FeatureLevel::required_key();
        self.depend_on(Space::Meta, &key);
        Ok(FeatureLevel::decode(self.peek(&key)?.as_ref())?)
    }

    pub(super) fn peek_stored(&self, key: &Key) -> Result<Option<Cell>> {
        self.node.progress.check_reads()?;
        let cells = self.snapshot.get_many(Space::Meta, std::slice::from_ref(key), self.version);
        Ok(cells.map_err(|error| self.read_error(error))?.pop().flatten())
    }

    /// The stored cells of `keys`, dead links included.
    pub(super) async fn peek_many(&self, space: Space, keys: &[Key]) -> Result<Vec<Option<Cell>>> {
        self.node.progress.check_reads()?;
        match self.routed(space) {
            Some(reader) => reader.get_many(space, keys).await.map_err(|error| self.routed_error(error)),
            None => self.snapshot.get_many(space, keys, self.version).map_err(|error| self.read_error(error)),
        }
    }
}

/// The length that a stored value had among the buffered writes.
fn plain_length(space: Space, stored: &[u8]) -> usize {
    match space {
        Space::Document if Sealed::document(stored).is_some() => stored.len() - SEALED_DOCUMENT_OVERHEAD,
        Space::Meta if Sealed::value(stored).is_some() => stored.len() - SEALED_VALUE_OVERHEAD,
        _ => stored.len(),
    }
}
