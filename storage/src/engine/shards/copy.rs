//! Copies shards from one store to another in chunks, while both keep applying the log.
//!
//! The target applies the writes before its cursor and skips the others. A chunk and the cursor after it are one batch,
//! so a crash loses only the chunk in progress, and any store that holds the shards can serve the next one.

use super::holdings::Cursor;
use super::reader::ShardRefusal;
use super::row::{RowOwner, merge_change_rows, restrict_row};
use super::set::ShardSet;
use super::skipped::SkippedWrite;
use super::{Rewrite, SkippedWrites};
use crate::engine::cell::Cell;
use crate::engine::fjall::Bytes;
use crate::engine::verify::verify_row;
use crate::runtime::mutant;
use crate::{Error, Result, Snapshot, Space, Store, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The target's request to a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkRequest {
    shards: ShardSet,
    from: Cursor,
    /// The target's position: the source must have applied this entry.
    index: u64,
}

/// The rows of some shards in a key range of one table, at one log position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardChunk {
    shards: ShardSet,
    from: Cursor,
    /// The first key after the range; `None` at the end of the table.
    until: Option<Vec<u8>>,
    index: u64,
    /// The source has the change rows of the commits after this one.
    changes_since: Version,
    pub(super) rows: Vec<(Vec<u8>, Vec<u8>)>,
}

/// The result of importing a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChunkOutcome {
    /// It was imported, and more follow.
    Imported,
    /// It was the last one: the store holds the shards, durably.
    Completed,
    /// Nothing has changed. Retry once the store has applied the entry with this index.
    TooNew(u64),
    /// Nothing has changed. The chunk is a duplicate, too old, or from another copy: make a new request.
    Stale,
}

impl ChunkRequest {
    /// The shards that are being copied. One source must hold them all.
    pub fn shards(&self) -> ShardSet {
        self.shards
    }

    /// The entry that the source must have applied.
    pub fn index(&self) -> u64 {
        self.index
    }
}

impl Snapshot {
    /// Serves a chunk request. Reads about `bytes_max` bytes of rows, those of other shards included, and at least one
    /// row.
    ///
    /// # Errors
    /// [`Error::Corrupt`], also for a malformed request.
    pub fn export_chunk(
        &self,
        request: &ChunkRequest,
        bytes_max: usize,
    ) -> Result<std::result::Result<ShardChunk, ShardRefusal>> {
        let ChunkRequest { shards, from, index } = request.clone();
        if !from.is_valid() {
            return Err(Error::corrupt("request for shards", "its cursor is malformed"));
        }
        if let Err(refusal) = self.check_held(shards) {
            return Ok(Err(refusal));
        }
        if self.position().index < index {
            return Ok(Err(ShardRefusal::Behind));
        }
        let (table, mut rows, mut bytes, mut until) = (from.table(), Vec::new(), 0, None);
        for row in from.rows(self) {
            let (key, value) = row?;
            if bytes >= bytes_max.max(1) {
                until = Some(key.to_vec());
                break;
            }
            bytes += key.len() + value.len();
            // A planted bug: history is not copied.
            let is_skipped = table.holds_history()
                && (mutant("shard-copy-omits-history")
                    || !self.needs_history(table, &key, self.watermark())?
                    || self.erasures.covers(table, &key, &value));
            let is_gone = |space| self.markers.hides(&self.erasures, space, &key, &value, self.watermark());
            let is_skipped = is_skipped || Space::of_newest(table).is_some_and(is_gone);
            if !is_skipped && !matches!(RowOwner::of(table, &key)?, RowOwner::Everyone) {
                rows.extend(restrict_row(table, &key, value, shards)?.map(|value| (key.to_vec(), value.to_vec())));
            }
        }
        let (index, changes_since) = (self.position().index, self.header.changes_since);
        Ok(Ok(ShardChunk { shards, from, until, index, changes_since, rows }))
    }
}

impl Store {
    /// The request for the next chunk; `None` if no shard is being copied. Invalidates the responses to earlier
    /// requests, unless they are as new as the store.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn request_chunk(&self) -> Result<Option<ChunkRequest>> {
        self.rewrite(|snapshot, skipped, _| {
            let (holdings, index) = (snapshot.holdings(), snapshot.position().index);
            skipped.reset(index);
            let request = ChunkRequest { shards: holdings.copying, from: holdings.copied.clone(), index };
            Ok((!request.shards.is_empty()).then_some(request))
        })
    }

    /// Imports the response to [`Store::request_chunk`].
    ///
    /// # Errors
    /// [`Error::Corrupt`] for a malformed chunk, which changes nothing; otherwise only fatal errors.
    pub fn import_chunk(&self, chunk: &ShardChunk) -> Result<ChunkOutcome> {
        chunk.validate()?;
        let outcome = self.rewrite(|snapshot, skipped, rewrite| {
            let holdings = snapshot.holdings();
            let is_recent = skipped.reaches_back_to(chunk.index);
            if chunk.shards != holdings.copying || chunk.from != holdings.copied || !is_recent {
                return Ok(ChunkOutcome::Stale);
            }
            // A planted bug: a chunk is imported ahead of the log.
            if chunk.index > snapshot.position().index && !mutant("chunk-imported-ahead-of-log") {
                return Ok(ChunkOutcome::TooNew(chunk.index));
            }
            // The source has left out the history of erased records.
            snapshot.erasures.release();
            match Space::of_newest(chunk.from.table()) {
                Some(space) => chunk.write_cells(space, snapshot, skipped, rewrite),
                None => chunk.write_history(snapshot, rewrite)?,
            }
            Ok(chunk.advance(rewrite))
        })?;
        if outcome == ChunkOutcome::Completed {
            self.persist()?;
        }
        Ok(outcome)
    }
}

impl ShardChunk {
    /// Bytes of its keys and values.
    pub fn bytes(&self) -> usize {
        self.rows.iter().map(|(key, value)| key.len() + value.len()).sum()
    }

    /// Checks that all rows are intact, sorted, and within the chunk's shards and key range.
    fn validate(&self) -> Result<()> {
        let malformed = |detail| Err(Error::corrupt("chunk of shards", detail));
        let ends_well = |until: &Vec<u8>| *until > self.from.key && until.len() <= usize::from(u16::MAX);
        if self.shards.is_empty() || !self.from.is_valid() || !self.until.as_ref().is_none_or(ends_well) {
            return malformed("its bounds are malformed");
        }
        if !self.rows.is_sorted_by(|(one, _), (next, _)| one < next) {
            return malformed("its keys do not ascend");
        }
        let table = self.from.table();
        for (key, value) in &self.rows {
            let row = Bytes::from(&value[..]);
            let is_storable = (1..=usize::from(u16::MAX)).contains(&key.len());
            if !is_storable || !self.spans(key) || matches!(RowOwner::of(table, key)?, RowOwner::Everyone) {
                return malformed("a row is outside its bounds");
            }
            verify_row(table, key, &row)?;
            if restrict_row(table, key, row, self.shards)?.is_none_or(|kept| kept.len() != value.len()) {
                return malformed("a row belongs to another shard");
            }
        }
        Ok(())
    }

    fn spans(&self, key: &[u8]) -> bool {
        *self.from.key <= *key && self.until.as_ref().is_none_or(|until| *key < **until)
    }

    /// Writes its newest cells, with the later writes on top. The history of these writes comes in later chunks.
    fn write_cells(&self, space: Space, snapshot: &Snapshot, skipped: &SkippedWrites, rewrite: &mut Rewrite) {
        let cell = |row: &[u8]| Cell::decode(&row.into()).expect("the chunk was validated");
        let mut cells: BTreeMap<&[u8], Cell> = self.rows.iter().map(|(key, row)| (&key[..], cell(row))).collect();
        // A planted bug: the writes during the round trip of a chunk are lost.
        let later = if mutant("copy-loses-concurrent-writes") { &[] } else { skipped.after(self.index) };
        for SkippedWrite { version, mutation, .. } in later.iter().filter(|write| self.spans(&write.mutation.key)) {
            let key = &*mutation.key;
            // As in every apply, an index entry keeps its version if its value is unchanged: link tombstones compare
            // that version.
            let is_live =
                |cell: &&Cell| snapshot.markers.end_of(space, key, cell.version).is_none_or(|end| end > *version);
            let is_unchanged = |value: &[u8]| cells.get(key).filter(is_live).is_some_and(|cell| *cell.value == *value);
            match mutation.value.as_deref() {
                Some(value) if space == Space::Index && is_unchanged(value) => {}
                Some(value) => drop(cells.insert(key, Cell::for_write(*version, value))),
                None => drop(cells.remove(key)),
            }
        }
        for (key, cell) in cells {
            snapshot.engine.tables.put_prefixed(&mut rewrite.batch, space.newest(), key, &cell.value);
            let is_retired = snapshot.markers.end_of(space, key, cell.version).is_some();
            if space == Space::Document && !crate::key::is_chunk(key) && !is_retired {
                rewrite.count_deltas.record(key, false, true);
            }
        }
    }

    /// Writes its history rows. The store may have written some of them itself, and its change rows already cover its
    /// other shards.
    fn write_history(&self, snapshot: &Snapshot, rewrite: &mut Rewrite) -> Result<()> {
        let (tables, table) = (&snapshot.engine.tables, self.from.table());
        for (key, value) in &self.rows {
            let stored = match RowOwner::of(table, key)? {
                RowOwner::Records => tables.get(&snapshot.view, table, key)?,
                RowOwner::Shard(_) | RowOwner::Everyone => None,
            };
            let merged = stored.map(|stored| merge_change_rows(&stored, &value[..].into())).transpose()?;
            tables.put(&mut rewrite.batch, table, key, merged.as_deref().unwrap_or(value));
        }
        rewrite.header.changes_since = rewrite.header.changes_since.max(self.changes_since);
        Ok(())
    }

    fn advance(&self, rewrite: &mut Rewrite) -> ChunkOutcome {
        let holdings = &mut rewrite.holdings;
        let Some(next) = self.from.advanced(self.until.clone()) else {
            holdings.held = holdings.held | std::mem::take(&mut holdings.copying);
            holdings.copied = Cursor::default();
            return ChunkOutcome::Completed;
        };
        holdings.copied = next;
        ChunkOutcome::Imported
    }
}
