//! Turns the writes of committed entries into rows: newest cells, history, change rows and their retained copies.

use super::catalog_versions::CatalogVersions;
use super::cell::{Cell, history_key, past_key};
use super::changes::ChangeRows;
use super::counts::CountDeltas;
use super::erasure::Erasures;
use super::fjall::{BATCH_KEYS_MIN, Batch, Table};
use super::header::{FORMAT_SHARDS, REQUIRED_LEVEL_KEY, format_for};
use super::new_records::NewRecords;
use super::newest_writes::{NewestWrites, WrittenCells};
use super::prefix_markers::{KeyPrefix, PrefixMarkers};
use super::retention::Retained;
use super::shards::ReplacedPair;
use super::snapshot::Snapshot;
use super::{Apply, META_INTERNAL_END, Mutation, Space, catalog_database};
use crate::runtime::mutant;
use crate::{FieldMask, MetaKind, Result, Version, key};
use std::sync::Arc;

/// The cells that are read ahead of their writes. Each may pin a block of a table.
const LOOKUPS_AT_ONCE: usize = 256;

/// A write that has replaced a record which this store held.
#[derive(Clone, Copy, Debug)]
pub struct Update {
    /// Its commit.
    pub version: Version,
    /// The record's key.
    pub key: [u8; key::DOCUMENT_KEY_BYTES],
    /// The fields that it has changed.
    pub fields: FieldMask,
}

/// The effects of entries that are being applied on top of a snapshot.
pub(super) struct PendingWrites<'a> {
    before: &'a Snapshot,
    change_rows: ChangeRows,
    /// A batch may contain each key only once.
    newest: NewestWrites<'a>,
    pub batch: Batch,
    pub count_deltas: CountDeltas,
    pub catalogs: CatalogVersions,
    pub retained: Arc<Retained>,
    pub erasures: Erasures,
    pub markers: PrefixMarkers,
    pub format: u32,
    pub replaced_pairs: Vec<ReplacedPair>,
    /// In the order of the writes.
    pub updates: Vec<Update>,
}

impl<'a> PendingWrites<'a> {
    pub fn new(before: &'a Snapshot, entries: &[&Apply<'a>]) -> PendingWrites<'a> {
        PendingWrites {
            before,
            change_rows: ChangeRows::default(),
            newest: NewestWrites::new(entries, &before.holdings),
            batch: before.engine.tables.batch(),
            count_deltas: before.count_deltas.clone(),
            catalogs: before.catalogs.clone(),
            retained: before.retained.clone(),
            erasures: before.erasures.clone(),
            markers: before.markers.clone(),
            format: before.header.format,
            replaced_pairs: Vec::new(),
            updates: Vec::new(),
        }
    }

    /// Adds the writes of one entry on top of the earlier ones.
    pub fn add(&mut self, mutations: &'a [Mutation], version: Version) -> Result<()> {
        let mut created = NewRecords::default();
        for run in mutations.chunk_by(|one, next| one.space == next.space) {
            for piece in run.chunks(LOOKUPS_AT_ONCE) {
                self.add_piece(piece, version, &mut created)?;
            }
            if run[0].space == Space::Document {
                created.sort();
            }
        }
        // A planted bug: the changes of a whole batch get the version of its last entry.
        if !mutant("batched-changes-share-a-version") {
            self.put_change_rows(version);
        }
        Ok(())
    }

    /// Completes the batch, whose last entry has `version`.
    pub fn finish(&mut self, version: Version) -> WrittenCells<'a> {
        if mutant("batched-changes-share-a-version") {
            self.put_change_rows(version);
        }
        let tables = &self.before.engine.tables;
        let newest = self.newest.take();
        for ((space, key), cell) in &newest {
            match cell {
                Some(cell) => tables.put_prefixed(&mut self.batch, space.newest(), key, &cell.value),
                None => tables.remove(&mut self.batch, space.newest(), key),
            }
        }
        newest
    }

    /// Adds writes of one space.
    fn add_piece(&mut self, piece: &'a [Mutation], version: Version, created: &mut NewRecords) -> Result<()> {
        let before = self.before;
        let applied = piece.iter().filter(|mutation| before.holdings.applies(mutation.space, &mutation.key));
        if piece.len() < BATCH_KEYS_MIN {
            for mutation in applied {
                let is_read = self.needs_old_cell(mutation, created);
                let stored = || if is_read { before.newest_for_apply(mutation.space, &mutation.key) } else { Ok(None) };
                self.add_write(mutation, stored, version, created)?;
            }
            return Ok(());
        }
        let applied = Vec::from_iter(applied.map(|mutation| (mutation, self.needs_old_cell(mutation, created))));
        let keys = Vec::from_iter(applied.iter().filter(|(_, is_read)| *is_read).map(|(mutation, _)| &*mutation.key));
        let mut cells = before.newest_batch_for_apply(piece[0].space, &keys)?.into_iter();
        for (mutation, is_read) in applied {
            let stored = if is_read { cells.next().expect("each key has a result") } else { None };
            self.add_write(mutation, || Ok(stored), version, created)?;
        }
        Ok(())
    }

    /// `stored` gives the key's cell before the batch.
    fn add_write(
        &mut self,
        mutation: &'a Mutation,
        stored: impl FnOnce() -> Result<Option<Cell>>,
        version: Version,
        created: &mut NewRecords,
    ) -> Result<()> {
        self.before.engine.tables.activity.advance();
        let (space, key) = (mutation.space, &*mutation.key);
        assert!(space != Space::Meta || key >= META_INTERNAL_END, "keys of meta that begin with 0 are the store's own");
        let slot = self.newest.slot(space, key);
        let replaced = match slot {
            Some(written) => written.clone(),
            None => stored()?,
        };
        let replaced = replaced.map(|cell| self.markers.fill(space, key, cell)).transpose()?;
        let retired_at = replaced.as_ref().and_then(|cell| self.markers.end_of(space, key, cell.version));
        let old = replaced.as_ref().filter(|_| retired_at.is_none());
        debug_assert!(
            slot.is_some()
                || !created.has_entry(mutation)
                || !self.markers.retirements(space, key).is_empty()
                || self.before.newest_for_apply(space, key)?.is_none(),
            "a new record has no entries yet"
        );
        created.record(self.before, mutation, old.is_some());
        if retired_at.is_some() && mutation.value.is_none() {
            return Ok(());
        }
        if space == Space::Index && old.map(|cell| &*cell.value) == mutation.value.as_deref() {
            return Ok(());
        }
        let new = mutation.value.as_deref().map(|value| Cell::for_write(version, value));
        match space {
            // Chunks have no change rows and no counts.
            Space::Document if key::is_chunk(key) => {}
            Space::Document => {
                self.count_deltas.record(key, old.is_some(), new.is_some());
                self.change_rows.record(key, old, new.as_ref());
                if let (Some(old), Some(new), Ok(key)) = (old, &mutation.value, key.try_into())
                    && self.before.holdings.holds(space, &mutation.key)
                {
                    self.updates.push(Update { version, key, fields: FieldMask::between(&old.value, new) });
                }
            }
            Space::Meta if key == REQUIRED_LEVEL_KEY => self.format = format_for(new.as_ref()),
            Space::Meta => match catalog_database(key) {
                Some(database) => self.catalogs.set(database, version),
                None => {
                    self.retained.update(key, old, new.as_ref())?;
                    self.markers.update(key, old, new.as_ref())?;
                    if let Some(KeyPrefix { space: Space::Document, bytes }) = KeyPrefix::retired_by(key) {
                        self.count_deltas.retire(bytes);
                    }
                    new.iter().try_for_each(|cell| self.erasures.add(key, cell))?;
                }
            },
            Space::KeyValue if self.format >= FORMAT_SHARDS => {
                // A copy, since the old cell may pin a whole block of a table.
                let cell = old.map(|old| Cell::for_write(old.version, &old.value));
                self.replaced_pairs.push(ReplacedPair { end: version, key: key.into(), cell });
            }
            Space::Index | Space::KeyValue => {}
        }
        if let Some(old) = &replaced {
            self.batch.supersede(space.newest(), key.len() + old.value.len());
        }
        if old.is_some() || new.is_some() {
            *slot = Some(new);
        }
        if let Some(old) = replaced.filter(|old| space.history().is_some() && old.version != version) {
            assert!(old.version < version, "commit {version} is older than {} that it overwrites", old.version);
            // A copy, since the old cell may pin a whole block of a table.
            self.put_history(space, key, &Cell::for_write(old.version, &old.value), retired_at.unwrap_or(version));
        }
        Ok(())
    }

    fn put_change_rows(&mut self, version: Version) {
        while let Some((key, cell)) = self.change_rows.pop(version) {
            self.put_history(Space::Index, &key, &cell, version);
        }
    }

    /// Writes the history row of a [`Cell::for_write`] cell that ended at `end`.
    fn put_history(&mut self, space: Space, key: &[u8], cell: &Cell, end: Version) {
        let (tables, history) = (&self.before.engine.tables, space.history().expect("the space has history"));
        let row_key = history_key(key, end);
        tables.put_prefixed(&mut self.batch, history, &row_key, &cell.value);
        if self.retained.covers(space, key) {
            tables.put_prefixed(&mut self.batch, Table::Past, &past_key(space, &row_key), &cell.value);
        }
    }

    /// False if a write has no cell before it, or nothing depends on that: the source of an imported row and an
    /// idempotency record have no history. A new record may meet its own retired entries.
    fn needs_old_cell(&self, mutation: &Mutation, created: &NewRecords) -> bool {
        let is_of = |kind: MetaKind| mutation.key.first() == Some(&(kind as u8));
        let last_retirement = || self.markers.retirements(mutation.space, &mutation.key).last().copied();
        match mutation.space {
            Space::Meta => mutation.value.is_none() || !(is_of(MetaKind::ImportSource) || is_of(MetaKind::Outcome)),
            _ => !created.has_entry(mutation) || last_retirement() > Some(self.before.watermark()),
        }
    }
}
