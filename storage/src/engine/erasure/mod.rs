//! Erased records, and the one test by which reads, exports and compactions leave out their rows
//! (docs/decisions/security.md#erasure).
//!
//! Invariant: a snapshot obeys exactly the markers up to its `through`. The rows under a marker stay in the tables until
//! it is released, so a reader that began before an erasure still sees a whole state. A marker is in memory for as long
//! as the tables may have such a row.

mod cells;
mod quoted;

pub use cells::{ERASURE_COUNT_PREFIX, ERASURE_PREFIX, EntryEnd, ErasedIndexes, ErasedRecord};
pub use quoted::{OUTCOME_HEADER_BYTES, OUTCOME_PREFIX, Quoted};

use super::cell::{Cell, split_history_key, split_past_key};
use super::fjall::{Bytes, Rows, Table, Tables, View};
use super::shards::NO_DATABASE;
use super::{Snapshot, Space};
use crate::runtime::{mutant, sometimes};
use crate::{CollectionId, DatabaseId, DocumentId, KeyRange, MetaKind, Result, Version, key};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// A store with this many markers in memory, at about 60 bytes each, compacts itself.
pub const LOADED_MARKERS_MAX: usize = 1_000_000;
/// The store's own row with [`Markers::unloaded_through`].
const KEY_UNLOADED: &[u8] = &[MetaKind::Store as u8, 6];

/// The erasures up to one version. Cheap to clone: all snapshots of a store share the markers.
#[derive(Clone, Default)]
pub(super) struct Erasures {
    shared: Arc<Shared>,
    pub through: Version,
}

#[derive(Default)]
struct Shared {
    markers: RwLock<Markers>,
    /// The tables may lack rows of the erasures up to this version.
    released: AtomicU64,
}

#[derive(Default)]
struct Markers {
    records: BTreeSet<(DatabaseId, DocumentId, CollectionId, Version)>,
    commits: BTreeSet<(DatabaseId, Version)>,
    /// By the prefix of an index's keys. Records of different collections may have the same id.
    owners: BTreeMap<[u8; 8], BTreeSet<(EntryEnd, CollectionId)>>,
    /// The tables have no row under the markers up to this version, which are therefore only on disk.
    unloaded_through: Version,
}

/// History rows without those of erased records.
pub(super) struct KeptRows {
    pub stored: Rows,
    table: Table,
    erasures: Option<Erasures>,
}

impl Snapshot {
    /// The version up to which it obeys erasures: that of the last one, or 0.
    pub fn last_erasure(&self) -> Version {
        self.erasures.through
    }

    /// The last commit that erased a record.
    ///
    /// # Errors
    /// [`crate::Error::Corrupt`].
    pub fn erased_at(&self, record: ErasedRecord) -> Result<Option<Version>> {
        let (loaded, unloaded_through) = {
            let markers = self.erasures.markers();
            (self.erasures.of(&markers, record), markers.unloaded_through)
        };
        if loaded.is_some() || unloaded_through == Version(0) {
            return Ok(loaded);
        }
        let marker = self.get(Space::Meta, &record.marker(), self.version())?;
        Ok(marker.map(|cell| cell.version).filter(|version| *version <= self.erasures.through))
    }

    /// How many markers the store has in memory.
    pub fn loaded_markers(&self) -> usize {
        self.erasures.markers().records.len()
    }

    /// Whether a row that one of its markers covers may still be written: by the sweep of dead links, by the deletion of
    /// a dropped index, or by a move of shards.
    pub(super) fn may_gain_erased_rows(&self) -> bool {
        let has_row = |table, prefix: &[u8]| {
            let range = KeyRange::prefix(prefix);
            self.engine.tables.range(&self.view, table, &range.start, &range.end).next().is_some()
        };
        !(self.holdings.copying | self.holdings.released).is_empty()
            || has_row(Table::Index, &NO_DATABASE)
            || has_row(Table::Meta, &[MetaKind::PendingChange as u8])
    }

    /// The same snapshot for a reader that knows no erasure after `version`. `None` if it may lack rows of those.
    pub fn with_erasures_through(self: Arc<Snapshot>, version: Version) -> Option<Arc<Snapshot>> {
        if self.erasures.through <= version {
            return Some(self);
        }
        let erasures = Erasures { through: version, ..self.erasures.clone() };
        let is_whole = self.erasures.released().through <= version;
        is_whole.then(|| Arc::new(Snapshot { erasures, ..self.on_view(self.view.clone()) }))
    }
}

impl Erasures {
    pub fn load(tables: &Tables, view: &View) -> Result<Erasures> {
        let mut erasures = Erasures::default();
        let unloaded = tables.get(view, Table::Meta, KEY_UNLOADED)?;
        erasures.markers_mut().unloaded_through =
            unloaded.and_then(|row| Some(Cell::split(&row)?.0)).unwrap_or_default();
        for row in tables.range(view, Table::Meta, &[ERASURE_COUNT_PREFIX], &[ERASURE_PREFIX + 1]) {
            let (key, row) = row?;
            erasures.add(&key, &Cell::decode(&row)?)?;
        }
        // What earlier compactions and the sender of a checkpoint have dropped is not recorded.
        erasures.release();
        Ok(erasures)
    }

    /// Takes note of a cell of [`Space::Meta`] if an erasure wrote it.
    pub fn add(&mut self, key: &[u8], cell: &Cell) -> Result<()> {
        let Some((database, rest)) = cells::split(key) else { return Ok(()) };
        self.through = self.through.max(cell.version);
        let mut markers = self.markers_mut();
        let version = Some(cell.version).filter(|version| *version > markers.unloaded_through);
        markers.commits.extend(version.map(|version| (database, version)));
        if let Some(ErasedRecord { collection, id, .. }) = ErasedRecord::of_marker(key) {
            markers.records.extend(version.map(|version| (database, id, collection, version)));
        } else if let Ok(collection) = rest.try_into().map(u32::from_be_bytes) {
            for (index, end) in ErasedIndexes::decode(&cell.value)?.0 {
                markers
                    .owners
                    .entry(key::pair(database.0, index.0))
                    .or_default()
                    .insert((end, CollectionId(collection)));
            }
        }
        Ok(())
    }

    /// Removes its markers from memory, also for later starts. Their rows must have left the tables and all views.
    pub fn unload(&self, tables: &Tables) -> Result<()> {
        if self.through <= self.markers().unloaded_through {
            return Ok(());
        }
        debug_assert!(self.released().through == self.through, "a marker stays in memory until it is released");
        let mut batch = tables.batch();
        tables.put(&mut batch, Table::Meta, KEY_UNLOADED, &self.through.0.to_be_bytes());
        tables.commit(batch)?;
        let mut markers = self.markers_mut();
        markers.unloaded_through = self.through;
        markers.records.retain(|(.., version)| *version > self.through);
        markers.commits.retain(|(_, version)| *version > self.through);
        Ok(())
    }

    /// Allows the tables to lack their rows. Earlier readers of other nodes are refused from now on.
    pub fn release(&self) {
        self.shared.released.fetch_max(self.through.0, Ordering::SeqCst);
    }

    /// Those of them that are released.
    pub fn released(&self) -> Erasures {
        Erasures { through: self.through.min(Version(self.shared.released.load(Ordering::SeqCst))), ..self.clone() }
    }

    pub fn is_empty(&self) -> bool {
        self.through == Version(0)
    }

    /// The rows of a history table for a read as of `at`.
    pub fn filter(&self, table: Table, stored: Rows, at: Version) -> KeptRows {
        KeptRows { stored, table, erasures: (at < self.through).then(|| self.clone()) }
    }

    /// Whether a row is an earlier document, chunk, index entry or link of a record that was erased after it was written.
    pub fn covers(&self, table: Table, row_key: &[u8], row: &[u8]) -> bool {
        let Some((written, value)) = Cell::split(row).filter(|(written, _)| *written < self.through) else {
            return false;
        };
        let split = match Space::of_history(table) {
            Some(space) => split_history_key(row_key).map(|(key, end)| (space, key, end)),
            None if table == Table::Past => split_past_key(row_key),
            None => return false,
        };
        split.is_ok_and(|(space, key, _)| self.covers_cell(space, &key, written, value))
    }

    /// As [`Erasures::covers`], for an ended cell of `key`.
    pub fn covers_cell(&self, space: Space, key: &[u8], written: Version, value: &[u8]) -> bool {
        if written >= self.through {
            return false;
        }

        let markers = self.markers();
        let is_erased = |record: Option<ErasedRecord>| record.and_then(|it| self.of(&markers, it)) > Some(written);
        if space == Space::Document {
            let is_missed = mutant("replaced-file-outlives-erasure") && crate::key::is_chunk(key);
            return !is_missed && is_erased(ErasedRecord::of_document(key));
        }
        let Some(index @ &[a, b, c, d, ..]) = key.first_chunk::<8>() else { return false };
        let database = DatabaseId(u32::from_be_bytes([a, b, c, d]));
        let value = if mutant("erasure-misses-unique-entry") { &[] } else { value };
        markers
            .owners
            .get(index)
            .into_iter()
            .flatten()
            .any(|&(end, collection)| is_erased(end.id(key, value).map(|id| ErasedRecord { database, collection, id })))
    }

    /// Whether a record of a database may have been erased after a version.
    pub fn has_erased_after(&self, database: DatabaseId, version: Version) -> bool {
        let markers = self.markers();
        let mut later = markers.commits.range((database, version)..=(database, Version(u64::MAX)));
        markers.unloaded_through >= version || later.next().is_some()
    }

    /// The part of a row of any table that stays: all but an answer that quotes an erased record.
    pub fn redact_row<'r>(&self, table: Table, key: &[u8], row: &'r [u8]) -> &'r [u8] {
        match Cell::split(row).filter(|(written, value)| table == Table::Meta && self.is_quoted(key, *written, value)) {
            Some(_) => &row[..size_of::<Version>() + OUTCOME_HEADER_BYTES],
            None => row,
        }
    }

    /// As [`Erasures::redact_row`], for a cell of [`Space::Meta`].
    pub fn redact(&self, key: &[u8], cell: Cell) -> Cell {
        match self.is_quoted(key, cell.version, &cell.value) {
            true => Cell { value: cell.value[..OUTCOME_HEADER_BYTES].into(), ..cell },
            false => cell,
        }
    }

    fn is_quoted(&self, key: &[u8], written: Version, value: &[u8]) -> bool {
        if written > self.through || key.first() != Some(&OUTCOME_PREFIX) {
            return false;
        }
        let Some((_, database, ids)) = value.get(OUTCOME_HEADER_BYTES..).and_then(quoted::split) else { return false };
        let markers = self.markers();
        if ids.is_empty() {
            return markers.commits.range((database, written)..=(database, self.through)).next().is_some();
        }
        ids.iter().copied().map(DocumentId).any(|id| {
            let all = (database, id, CollectionId(0), written)..=(database, id, CollectionId(u32::MAX), self.through);
            markers.records.range(all).any(|(.., erased)| (written..=self.through).contains(erased))
        })
    }

    fn of(&self, markers: &Markers, ErasedRecord { database, collection, id }: ErasedRecord) -> Option<Version> {
        let known = (database, id, collection, Version(0))..=(database, id, collection, self.through);
        markers.records.range(known).next_back().map(|(.., erased)| *erased)
    }

    fn markers(&self) -> RwLockReadGuard<'_, Markers> {
        self.shared.markers.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn markers_mut(&self) -> RwLockWriteGuard<'_, Markers> {
        self.shared.markers.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Iterator for KeptRows {
    type Item = Result<(Bytes, Bytes)>;
    fn next(&mut self) -> Option<Self::Item> {
        self.stored.find(|row| is_kept(self.erasures.as_ref(), self.table, row))
    }
}

impl DoubleEndedIterator for KeptRows {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.stored.rfind(|row| is_kept(self.erasures.as_ref(), self.table, row))
    }
}

fn is_kept(erasures: Option<&Erasures>, table: Table, row: &Result<(Bytes, Bytes)>) -> bool {
    let is_erased = matches!((erasures, row), (Some(erasures), Ok((key, row))) if erasures.covers(table, key, row));
    if is_erased {
        sometimes("a read of the past skips an erased row");
    }
    !is_erased
}
