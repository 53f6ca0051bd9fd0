//! A store as a stream of chunks, the format of Raft snapshots and backups.
//!
//! A stream restores exactly the cells and history of its snapshot, or fails: every chunk has a checksum chained to the
//! previous one, and the last chunk holds the row count.

use super::cell::{history_end, split_past_key};
use super::chunks::{Chunk, Chunks, HEADER, KIND_BEGIN, KIND_END, KIND_ROWS, Row, TableRows, chunk_crc};
use super::fjall::{Rows, Table};
use super::header::{KEY_CHANGE_COVERAGE, REQUIRED_LEVEL_KEY, encode_position, put_position};
use super::shards::{Holdings, KEY_HOLDINGS, ShardSet, restrict_row};
use super::snapshot::Snapshot;
use super::store::{StagedTables, Store};
use super::{META_INTERNAL_END, Position, Space, StoreOptions};
use crate::key::InBackup;
use crate::runtime::{buggify, mutant};
use crate::{Error, MetaKind, Result, Version};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Bytes of rows after which a chunk is closed.
const CHUNK_BYTES: usize = 256 << 10;
/// Bytes of rows that are buffered in memory before they are written to a table.
const WRITE_BYTES: usize = 8 << 20;

/// The chunks of a snapshot, in order. Concatenated, they form a file; [`Store::restore`] consumes them one by one.
pub struct Export {
    snapshot: Arc<Snapshot>,
    /// The oldest readable version of the export.
    watermark: Version,
    next: Next,
    rows: Option<Rows>,
    filter: Option<CellFilter>,
    shards: ShardSet,
    /// The row that names the shards has been written, or is not needed.
    has_named_shards: bool,
    number: u32,
    chain: u32,
    count: u64,
}

type CellFilter = Box<dyn Fn(Space, &[u8]) -> bool + Send + Sync>;

/// The content of the next chunk.
#[derive(Clone, Copy)]
enum Next {
    Begin,
    Table(usize),
    End,
    Nothing,
}

impl Snapshot {
    /// Exports this snapshot's shards and their readable history as chunks.
    pub fn export(self: Arc<Snapshot>) -> Export {
        Export {
            watermark: self.watermark(),
            next: Next::Begin,
            rows: None,
            filter: None,
            shards: self.holdings.held,
            has_named_shards: self.holdings.is_complete(),
            number: 0,
            chain: 0,
            count: 0,
            snapshot: self,
        }
    }
    /// Exports the snapshot without recent history: after a restore, only its own version and the history of
    /// collections with a [`super::Retention`] are readable.
    pub fn export_newest(self: Arc<Snapshot>) -> Export {
        let watermark = self.watermark().max(self.version());
        Export { watermark, ..self.export() }
    }
    /// True if this history row is readable in a store with the given watermark.
    pub(super) fn needs_history(&self, table: Table, row_key: &[u8], watermark: Version) -> Result<bool> {
        if table != Table::Past {
            return Ok(history_end(row_key).is_none_or(|end| end > watermark));
        }
        let (space, key, end) = split_past_key(row_key)?;
        Ok(self.retained.needs(space, &key, end, watermark))
    }
}

impl Iterator for Export {
    type Item = Result<Vec<u8>>;
    fn next(&mut self) -> Option<Self::Item> {
        let chunk = self.chunk();
        if chunk.is_err() {
            self.next = Next::Nothing;
        }
        chunk.transpose()
    }
}

impl Export {
    /// Exports only the cells whose space and key `keep` accepts, and their retained history. The required feature
    /// level and the kinds of [`InBackup::Always`] are exported in any case.
    ///
    /// # Panics
    /// If the export includes recent history: use [`Snapshot::export_newest`].
    pub fn retain(self, keep: impl Fn(Space, &[u8]) -> bool + Send + Sync + 'static) -> Export {
        assert!(self.watermark >= self.snapshot.version(), "a filtered export has no history");
        Export { filter: Some(Box::new(keep)), ..self }
    }
    /// Restricts the export to the `wanted` shards. The restored store holds those of them that the snapshot holds.
    ///
    /// # Panics
    /// If a chunk was already produced.
    pub fn only_shards(self, wanted: ShardSet) -> Export {
        assert!(self.number == 0, "the shards are chosen before the export begins");
        let shards = self.shards & wanted;
        Export { shards, has_named_shards: shards == ShardSet::ALL, ..self }
    }
    /// True once the last chunk has been returned.
    pub fn is_over(&self) -> bool {
        matches!(self.next, Next::Nothing)
    }
    /// Makes it an export of all shards, whose rows the caller supplies, and returns its snapshot.
    ///
    /// # Panics
    /// If a chunk was already produced, or the export includes recent history.
    pub(super) fn claim_all_shards(&mut self) -> Arc<Snapshot> {
        assert!(self.number == 0 && self.watermark >= self.snapshot.version(), "it is new, and has no history");
        (self.shards, self.has_named_shards) = (ShardSet::ALL, true);
        self.snapshot.clone()
    }
    /// The table whose rows come next.
    pub(super) fn table(&self) -> Option<Table> {
        let Next::Table(nth) = self.next else { return None };
        Table::ALL.get(nth).copied()
    }
    pub(super) fn end_table(&mut self) {
        if let Next::Table(nth) = self.next {
            (self.rows, self.next) = (None, if nth + 1 < Table::ALL.len() { Next::Table(nth + 1) } else { Next::End });
        }
    }
    /// Builds a chunk of those `rows` that the export includes; `None` if there are none.
    pub(super) fn chunk_of(&mut self, table: Table, rows: &[(Vec<u8>, Vec<u8>)]) -> Result<Option<Vec<u8>>> {
        let mut body = vec![table.tag()];
        for (key, value) in rows {
            if self.includes(table, key, value)? {
                self.push_row(&mut body, key, value);
            }
        }
        Ok((body.len() > 1).then(|| self.close(KIND_ROWS, &body)))
    }
    fn chunk(&mut self) -> Result<Option<Vec<u8>>> {
        while !self.is_over() {
            if let Some(chunk) = self.step()? {
                return Ok(Some(chunk));
            }
        }
        Ok(None)
    }
    /// Builds the next chunk, or advances to the next table.
    pub(super) fn step(&mut self) -> Result<Option<Vec<u8>>> {
        match self.next {
            Next::Begin => {
                let mut body = self.snapshot.header.format.to_le_bytes().to_vec();
                body.extend_from_slice(&encode_position(self.snapshot.position()));
                body.extend_from_slice(&self.watermark.0.to_be_bytes());
                self.next = Next::Table(0);
                Ok(Some(self.close(KIND_BEGIN, &body)))
            }
            Next::Table(nth) => {
                let table = Table::ALL[nth];
                // All recent history may be at or below the watermark.
                if Space::of_history(table).is_none() || self.watermark < self.snapshot.version() {
                    let body = self.rows(table)?;
                    if body.len() > 1 {
                        return Ok(Some(self.close(KIND_ROWS, &body)));
                    }
                }
                self.end_table();
                Ok(None)
            }
            Next::End => {
                self.next = Next::Nothing;
                Ok(Some(self.close(KIND_END, &self.count.to_le_bytes())))
            }
            Next::Nothing => Ok(None),
        }
    }
    /// The table's tag and as many of its next rows as fit into a chunk.
    fn rows(&mut self, table: Table) -> Result<Vec<u8>> {
        let snapshot = &self.snapshot;
        let mut rows = self.rows.take().unwrap_or_else(|| snapshot.engine.tables.all(&snapshot.view, table));
        let mut body = vec![table.tag()];
        let enough = if buggify("buggify: a chunk of a checkpoint is tiny") { body.len() + 1 } else { CHUNK_BYTES };
        while body.len() < enough {
            let row = rows.next().transpose()?;
            // The row belongs in `meta`, the first table, in key order.
            if !self.has_named_shards && row.as_ref().is_none_or(|(key, _)| **key >= *KEY_HOLDINGS) {
                self.has_named_shards = true;
                self.push_row(&mut body, KEY_HOLDINGS, &Holdings::only(self.shards).encode());
            }
            let Some((key, value)) = row else { break };
            if !self.includes(table, &key, &value)? {
                continue;
            }
            if self.shards == ShardSet::ALL || table == Table::Meta {
                let value = self.snapshot.erasures.redact_row(table, &key, &value);
                self.push_row(&mut body, &key, value);
            } else if let Some(value) = restrict_row(table, &key, value, self.shards)? {
                self.push_row(&mut body, &key, &value);
            }
        }
        self.rows = Some(rows);
        Ok(body)
    }
    fn push_row(&mut self, body: &mut Vec<u8>, key: &[u8], value: &[u8]) {
        let key_bytes = u16::try_from(key.len()).expect("a key is below 64 KiB");
        let value_bytes = u32::try_from(value.len()).expect("a value is below 4 GiB");
        body.extend_from_slice(&key_bytes.to_le_bytes());
        body.extend_from_slice(&value_bytes.to_le_bytes());
        body.extend_from_slice(key);
        body.extend_from_slice(value);
        self.count += 1;
    }
    /// Expired and erased history, retired rows included, is omitted whether or not it was compacted, so the stream depends only on the log.
    fn includes(&self, table: Table, key: &[u8], value: &[u8]) -> Result<bool> {
        let keeps = |space, key: &[u8]| self.filter.as_ref().is_none_or(|keep| keep(space, key));
        let is_always_kept = || MetaKind::of(key).is_some_and(|kind| kind.guards().backup == InBackup::Always);
        Ok(match Space::of_newest(table) {
            // The rest of the store's header is in the first chunk.
            Some(Space::Meta) if key < META_INTERNAL_END => {
                key == KEY_CHANGE_COVERAGE && value == self.snapshot.header.change_coverage()
            }
            Some(Space::Meta) if key == REQUIRED_LEVEL_KEY || is_always_kept() => true,
            Some(space) => {
                let Snapshot { markers, erasures, .. } = &*self.snapshot;
                keeps(space, key) && !markers.hides(erasures, space, key, value, self.watermark)
            }
            None if self.snapshot.erasures.covers(table, key, value) => false,
            None if table == Table::Past => {
                let (space, key, end) = split_past_key(key)?;
                self.snapshot.retained.needs(space, &key, end, self.watermark)
                    && keeps(space, &key)
                    && !mutant("checkpoint-omits-history")
            }
            None => self.snapshot.needs_history(table, key, self.watermark)?,
        })
    }
    fn close(&mut self, kind: u8, body: &[u8]) -> Vec<u8> {
        let mut chunk = Vec::with_capacity(HEADER + body.len());
        let bytes = u32::try_from(HEADER + body.len()).expect("a chunk is far below 4 GiB");
        chunk.extend_from_slice(&bytes.to_le_bytes());
        chunk.extend_from_slice(&[0; 4]);
        chunk.extend_from_slice(&self.number.to_le_bytes());
        chunk.push(kind);
        chunk.extend_from_slice(body);
        self.chain = chunk_crc(self.chain, &chunk);
        chunk[4..8].copy_from_slice(&self.chain.to_le_bytes());
        self.number += 1;
        chunk
    }
}

/// Builds a store from the chunks of an [`Export`]. Dropping it leaves only a staging folder, which is never opened.
pub struct Restore {
    dir: PathBuf,
    staged: StagedTables,
    chunks: Chunks,
    watermark: Version,
    /// Rows of one table that are not written yet.
    rows: Vec<Row>,
    rows_bytes: usize,
    table: Option<Table>,
}

impl Store {
    /// Creates a store in `dir`, which must not exist, from the chunks of [`Snapshot::export`]. After any failure,
    /// `dir` is either absent or complete.
    ///
    /// # Errors
    /// [`Error::Corrupt`] for a chunk that is damaged, missing or out of order; errors from `chunks`; [`Error::Io`].
    pub fn restore(
        dir: &Path,
        options: StoreOptions,
        chunks: &mut dyn Iterator<Item = Result<Vec<u8>>>,
    ) -> Result<Store> {
        let mut restore = Store::begin_restore(dir, &options)?;
        for chunk in chunks {
            restore.take(&chunk?)?;
        }
        restore.finish()?;
        Store::open(dir, options)
    }
    /// Starts an incremental restore into `dir`, which must not exist.
    ///
    /// # Errors
    /// [`Error::Foreign`] when `dir` exists; [`Error::Io`].
    pub fn begin_restore(dir: &Path, options: &StoreOptions) -> Result<Restore> {
        if dir.exists() {
            let detail = "the destination of a checkpoint must not exist; set the store aside first".into();
            return Err(Error::Foreign { path: dir.into(), detail });
        }
        Ok(Restore {
            dir: dir.into(),
            staged: StagedTables::begin(dir, options)?,
            chunks: Chunks::new(dir),
            watermark: Version::default(),
            rows: Vec::new(),
            rows_bytes: 0,
            table: None,
        })
    }
}

impl Restore {
    /// The number of the next expected chunk.
    pub fn next_number(&self) -> u32 {
        self.chunks.next_number()
    }
    /// The store's log position, known after the first chunk.
    pub fn position(&self) -> Option<Position> {
        self.chunks.position()
    }
    /// True once the last chunk has been added.
    pub fn is_complete(&self) -> bool {
        self.chunks.is_complete()
    }
    /// Adds the next chunk.
    ///
    /// # Errors
    /// [`Error::Corrupt`] for a damaged or out-of-order chunk: nothing has changed, and the caller may retry with the
    /// correct one. All other errors are final.
    pub fn take(&mut self, chunk: &[u8]) -> Result<()> {
        match self.chunks.take(chunk)? {
            Chunk::Begin { watermark, .. } => self.watermark = watermark,
            Chunk::Rows(TableRows { table, mut rows }) => {
                // A planted bug: half of a key range is dropped.
                if mutant("installed-snapshot-loses-keys") && table != Table::Meta {
                    rows.truncate(rows.len() / 2);
                }
                if self.table != Some(table) {
                    self.write()?;
                    self.table = Some(table);
                }
                self.rows_bytes += chunk.len() - HEADER;
                self.rows.extend(rows);
                if self.rows_bytes >= WRITE_BYTES {
                    self.write()?;
                }
            }
            Chunk::End => self.write()?,
        }
        Ok(())
    }
    /// Syncs the store and moves it into place. Returns its log position.
    ///
    /// # Errors
    /// [`Error::Corrupt`] when chunks are missing at the end; [`Error::Io`].
    pub fn finish(self) -> Result<Position> {
        let Some(position) = self.position().filter(|_| self.is_complete()) else {
            return Err(self.chunks.corrupt("the stream ends before it"));
        };
        put_position(&self.staged.tables, position, self.watermark)?;
        self.staged.finish(&self.dir)?;
        Ok(position)
    }
    /// Writes the buffered rows.
    fn write(&mut self) -> Result<()> {
        let rows = std::mem::take(&mut self.rows);
        self.rows_bytes = 0;
        if let Some(table) = self.table.filter(|_| !rows.is_empty()) {
            self.staged.tables.fill(table, &mut rows.into_iter())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{applied, open, options};
    use super::*;
    use crate::disk::scratch;
    use crate::engine::{Scan, Space};
    use crate::{KeyRange, Version};

    /// Everything that can be read, at every version.
    fn all(store: &Store) -> Vec<String> {
        let snapshot = store.snapshot();
        let range = KeyRange { start: [0].into(), end: [0xFF; 8].into() };
        let scan = Scan { range, reverse: false, limit: usize::MAX };
        let mut rows = vec![format!("{:?} {:?}", snapshot.position(), snapshot.watermark())];
        for at in snapshot.watermark().0..=snapshot.version().0 {
            for space in [Space::Meta, Space::Document, Space::Index, Space::KeyValue] {
                let found = snapshot.scan(space, &scan, Version(at)).unwrap();
                rows.extend(found.map(|row| format!("{at} {space:?} {:?}", row.unwrap())));
            }
        }
        rows
    }

    fn export(store: &Store) -> Vec<Vec<u8>> {
        store.snapshot().export().collect::<Result<_>>().unwrap()
    }

    fn restore(chunks: &[Vec<u8>]) -> (tempfile::TempDir, Result<Store>) {
        let dir = scratch();
        let store =
            Store::restore(&dir.path().join("store"), options(), &mut chunks.iter().map(|chunk| Ok(chunk.clone())));
        (dir, store)
    }

    #[test]
    fn a_checkpoint_restores_to_the_same_cells_and_history() {
        for seed in 0..4 {
            let dir = scratch();
            let store = open(dir.path());
            applied(&store, seed, 60);
            let chunks = export(&store);
            // The export does not depend on whether compaction has dropped history.
            store.persist().unwrap();
            store.maintain().unwrap();
            assert_eq!(export(&store), chunks);
            let (copy_dir, copy) = restore(&chunks);
            let copy = copy.unwrap();
            assert_eq!(all(&copy), all(&store));
            assert_eq!(export(&copy), chunks);
            drop(copy);
            let copy = open(copy_dir.path());
            assert_eq!(all(&copy), all(&store));
            // Both stores evolve identically.
            applied(&copy, seed + 100, 20);
            applied(&store, seed + 100, 20);
            assert_eq!(all(&copy), all(&store));
        }
    }

    #[test]
    fn an_export_without_history_has_only_its_own_version() {
        let dir = scratch();
        let store = open(dir.path());
        applied(&store, 5, 60);
        let newest: Vec<Vec<u8>> = store.snapshot().export_newest().collect::<Result<_>>().unwrap();
        let bytes = |chunks: &[Vec<u8>]| chunks.iter().map(Vec::len).sum::<usize>();
        assert!(bytes(&newest) < bytes(&export(&store)), "the store has history");
        let (_dir, copy) = restore(&newest);
        let copy = copy.unwrap();
        assert_eq!((copy.position(), copy.snapshot().watermark()), (store.position(), store.position().version));
        // The cells of the last version, after the line with position and watermark.
        let last = |store: &Store| -> Vec<String> {
            let begins = format!("{} ", store.position().version.0);
            all(store).into_iter().skip(1).filter(|row| row.starts_with(&begins)).collect()
        };
        assert!(!last(&store).is_empty());
        assert_eq!(last(&copy), last(&store));
        assert_eq!(all(&copy).len(), 1 + last(&copy).len());
    }

    #[test]
    fn an_empty_store_is_a_checkpoint_too() {
        let dir = scratch();
        let store = open(dir.path());
        let chunks = export(&store);
        insta::assert_snapshot!(
            chunks.iter().map(|chunk| chunk.iter().map(|byte| format!("{byte:02x}")).collect()).collect::<Vec<String>>().join("\n"),
            @r"
        310000006b721bf60000000001010000000000000000000000000000000000000000000000000000000000000000000000
        150000005ec277ec01000000030000000000000000
        "
        );
        let (_dir, copy) = restore(&chunks);
        assert_eq!(copy.unwrap().position(), Position::default());
    }

    #[test]
    fn a_damaged_stream_leaves_no_store() {
        let dir = scratch();
        let store = open(dir.path());
        applied(&store, 1, 60);
        let chunks = export(&store);
        let mut damaged = Vec::new();
        for (nth, chunk) in chunks.iter().enumerate() {
            for at in (0..chunk.len()).step_by(chunk.len() / 9 + 1) {
                let mut other = chunks.clone();
                other[nth][at] ^= 0x10;
                damaged.push(other);
            }
            let mut other = chunks.clone();
            other.remove(nth);
            damaged.push(other);
            let mut other = chunks.clone();
            other.insert(nth, chunk.clone());
            damaged.push(other);
            damaged.push(chunks[..nth].to_vec());
        }
        for stream in damaged {
            let (dir, outcome) = restore(&stream);
            assert!(matches!(outcome, Err(Error::Corrupt { .. })));
            assert!(!dir.path().join("store").exists());
        }
        let (dir, outcome) = restore(&chunks);
        outcome.unwrap();
        let again = Store::restore(&dir.path().join("store"), options(), &mut std::iter::empty());
        assert!(matches!(again, Err(Error::Foreign { .. })));
    }

    #[test]
    fn a_chunk_that_came_damaged_or_twice_is_refused_and_the_right_one_taken() {
        let dir = scratch();
        let store = open(dir.path());
        applied(&store, 3, 60);
        let chunks = export(&store);
        let copy = dir.path().join("copy");
        let mut restore = Store::begin_restore(&copy, &options()).unwrap();
        for (nth, chunk) in chunks.iter().enumerate() {
            assert_eq!(restore.next_number() as usize, nth);
            let mut damaged = chunk.clone();
            damaged[chunk.len() / 2] ^= 1;
            assert!(matches!(restore.take(&damaged), Err(Error::Corrupt { .. })));
            assert!(matches!(restore.take(&chunks[(nth + 1) % chunks.len()]), Err(Error::Corrupt { .. })));
            assert!(!restore.is_complete());
            restore.take(chunk).unwrap();
            assert!(matches!(restore.take(chunk), Err(Error::Corrupt { .. })));
            assert_eq!(restore.position(), Some(store.position()));
        }
        assert!(restore.is_complete());
        assert_eq!(restore.finish().unwrap(), store.position());
        assert_eq!(all(&open_at(&copy)), all(&store));
    }

    #[test]
    fn a_store_larger_than_the_write_buffer_is_restored() {
        let dir = scratch();
        let store = open(dir.path());
        for index in 1..=40 {
            let value = vec![index as u8; WRITE_BYTES / 16];
            let mutations = [super::super::Mutation {
                space: Space::KeyValue,
                key: [100, index as u8].into(),
                value: Some(value.into()),
            }];
            let position = Position { index, term: 1, version: Version(index) };
            store.apply(&[super::super::Apply { position, mutations: &mutations }]).unwrap();
        }
        let chunks = export(&store);
        let (_dir, copy) = restore(&chunks);
        assert_eq!(export(&copy.unwrap()), chunks);
    }

    fn open_at(dir: &Path) -> Store {
        Store::open(dir, options()).unwrap()
    }
}
