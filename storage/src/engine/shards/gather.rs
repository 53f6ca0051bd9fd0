//! Gathers one export from several stores. Each pins its shards at the same version and returns pages of their rows,
//! which the exporting store merges with its own.
//!
//! Invariant: the result restores to the same store as the export of a store that holds all shards.

use super::pair_history::EarlierPairs;
use super::reader::ShardRefusal;
use super::row::{RowOwner, merge_change_rows, restrict_row};
use super::set::ShardSet;
use crate::engine::cell::history_end;
use crate::engine::fjall::{Bytes, Table};
use crate::engine::{Export, Scan};
use crate::key::KEY_BYTES_MAX;
use crate::{Error, KeyRange, Result, Snapshot, Space, Version};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Bytes of rows that a store reads for one page, those of other shards included.
const PAGE_BYTES: usize = 512 << 10;
/// Bytes of merged rows after which a chunk is closed: one page per node in the largest cluster.
const CHUNK_BYTES: usize = 8 << 20;
/// The sharded tables in an export without recent history.
const TABLES: [Table; 4] = [Table::Document, Table::Index, Table::KeyValue, Table::Past];

/// Shards pinned at one version, readable until this is dropped. Keeps the store's files on disk.
pub struct PinnedShards {
    snapshot: Arc<Snapshot>,
    shards: ShardSet,
    at: Version,
    pairs: EarlierPairs,
}

/// Where a page begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportCursor {
    table: u8,
    key: Vec<u8>,
}

/// The rows of some shards in a key range of one table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportPage {
    rows: Vec<(Vec<u8>, Vec<u8>)>,
    /// The first key after the range; `None` at the end of the table.
    until: Option<Vec<u8>>,
}

/// An export of all shards by a store that lacks some.
pub struct GatheringExport {
    export: Export,
    own: PinnedShards,
    from: Vec<u8>,
}

type Rows<'a> = Box<dyn Iterator<Item = Result<(Bytes, Bytes)>> + 'a>;

impl Snapshot {
    /// Pins `shards` as of version `at`.
    ///
    /// # Errors
    /// [`Error::HistoryGone`].
    pub fn pin_shards(
        self: Arc<Snapshot>,
        shards: ShardSet,
        at: Version,
    ) -> Result<std::result::Result<PinnedShards, ShardRefusal>> {
        if let Err(refusal) = self.read_shards(shards, at) {
            return Ok(Err(refusal));
        }
        self.check(Space::Document, &[], at)?;
        Ok(Ok(PinnedShards { pairs: EarlierPairs::of(&self, at)?, snapshot: self, shards, at }))
    }
}

impl PinnedShards {
    /// The rows of its shards from `cursor` on.
    ///
    /// # Errors
    /// [`Error::Corrupt`], also for a malformed cursor.
    pub fn page(&self, cursor: &ExportCursor) -> Result<ExportPage> {
        let table = TABLES.into_iter().find(|table| table.tag() == cursor.table);
        let table = table.ok_or_else(|| Error::corrupt("request for shards", "its cursor is malformed"))?;
        let mut page = self.page_with_shared_rows(table, &cursor.key)?;
        page.rows.retain(|(key, _)| !matches!(RowOwner::of(table, key), Ok(RowOwner::Everyone)));
        Ok(page)
    }

    fn page_with_shared_rows(&self, table: Table, from: &[u8]) -> Result<ExportPage> {
        let (mut rows, mut bytes) = (Vec::new(), 0);
        for row in self.rows(table, from)? {
            let (key, value) = row?;
            if bytes >= PAGE_BYTES {
                return Ok(ExportPage { rows, until: Some(key.to_vec()) });
            }
            bytes += key.len() + value.len();
            if table != Table::Past || self.has_history(&key, &value) {
                rows.extend(restrict_row(table, &key, value, self.shards)?.map(|value| (key.to_vec(), value.to_vec())));
            }
        }
        Ok(ExportPage { rows, until: None })
    }

    /// Each store leaves out its own erased rows: the exporting one may have compacted, and unloaded their markers.
    fn has_history(&self, key: &[u8], row: &[u8]) -> bool {
        history_end(key).is_some_and(|end| end <= self.at) && !self.snapshot.erasures.covers(Table::Past, key, row)
    }

    fn rows(&self, table: Table, from: &[u8]) -> Result<Rows<'_>> {
        let Some(space) = Space::of_newest(table) else {
            return Ok(Box::new(self.snapshot.engine.tables.range_from(&self.snapshot.view, table, from)));
        };
        let range = KeyRange { start: from.into(), end: vec![0xFF; KEY_BYTES_MAX + 1].into() };
        let scan = Scan { range, reverse: false, limit: usize::MAX };
        let cells = match space {
            Space::KeyValue => self.pairs.scan(&self.snapshot, &scan)?,
            _ => self.snapshot.scan(space, &scan, self.at)?,
        };
        Ok(Box::new(
            cells.map(|row| row.map(|(key, cell)| (key, Bytes::concat(&cell.version.0.to_be_bytes(), &cell.value)))),
        ))
    }
}

impl GatheringExport {
    /// Completes an export of [`Snapshot::export_newest`] with the shards that its snapshot does not hold.
    pub fn new(mut export: Export) -> GatheringExport {
        let snapshot = export.claim_all_shards();
        let (shards, at) = (snapshot.holdings().held, snapshot.version());
        let own = PinnedShards { snapshot, shards, at, pairs: EarlierPairs::default() };
        GatheringExport { export, own, from: Vec::new() }
    }

    /// The snapshot that is exported.
    pub fn snapshot(&self) -> &Snapshot {
        &self.own.snapshot
    }

    /// The shards that other stores must pin as of the snapshot's version.
    pub fn missing(&self) -> ShardSet {
        ShardSet::ALL - self.own.shards
    }

    /// True once the last chunk has been returned.
    pub fn is_over(&self) -> bool {
        self.export.is_over()
    }

    /// The page to request from each of the other stores for the next step, if any.
    pub fn wanted(&self) -> Option<ExportCursor> {
        self.table().map(|table| ExportCursor { table: table.tag(), key: self.from.clone() })
    }

    /// Consumes the requested pages. Not every step yields a chunk.
    ///
    /// # Errors
    /// [`Error::Corrupt`].
    pub fn step(&mut self, mut pages: Vec<ExportPage>) -> Result<Option<Vec<u8>>> {
        let Some(table) = self.table() else { return self.export.step() };
        pages.push(self.own.page_with_shared_rows(table, &self.from)?);
        let mut until = pages.iter().filter_map(|page| page.until.clone()).min();
        let mut merged = BTreeMap::<Vec<u8>, Vec<u8>>::new();
        let rows = pages.into_iter().flat_map(|page| page.rows);
        for (key, mut value) in rows.filter(|(key, _)| until.as_ref().is_none_or(|until| key < until)) {
            // Only a change row comes from several stores.
            if let Some(other) = merged.get(&key) {
                value = merge_change_rows(&other[..].into(), &value[..].into())?.to_vec();
            }
            merged.insert(key, value);
        }
        let (mut rows, mut bytes) = (Vec::new(), 0);
        for (key, value) in merged {
            if bytes >= CHUNK_BYTES {
                until = Some(key);
                break;
            }
            bytes += key.len() + value.len();
            rows.push((key, value));
        }
        let chunk = self.export.chunk_of(table, &rows)?;
        if until.is_none() {
            self.export.end_table();
        }
        self.from = until.unwrap_or_default();
        Ok(chunk)
    }

    fn table(&self) -> Option<Table> {
        self.export.table().filter(|table| TABLES.contains(table))
    }
}
