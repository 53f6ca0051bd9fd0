//! A view of the store at one position, including all retained earlier versions.

use super::cache::Caches;
use super::catalog_versions::CatalogVersions;
use super::cell::{Cell, history_key, past_key};
use super::counts::{BaseCounts, CountDeltas};
use super::earlier::{HistoryRows, Merged};
use super::erasure::{Erasures, KeptRows};
use super::fjall::{BATCH_KEYS_MIN, Bytes, Table, Tables, View};
use super::gaps::Gaps;
use super::header::Header;
use super::live_rows::{LiveRows, ScanSamples};
use super::new_records::TombstonesSeen;
use super::prefix_markers::PrefixMarkers;
use super::retention::{KeyGroup, Retained, key_group, tombstone_group};
use super::shards::{Holdings, PairHistory, Shard};
use super::{META_INTERNAL_END, Position, Scan, Space};
use crate::runtime::sometimes;
use crate::{CollectionId, DatabaseId, Document, Error, Key, KeyRange, Result, Version};
use std::sync::Arc;
use tokio::sync::watch;

/// The state shared by snapshots and the applier.
pub(super) struct Engine {
    pub tables: Tables,
    pub caches: Caches,
    pub base_counts: BaseCounts,
    pub pair_history: PairHistory,
    pub scan_samples: ScanSamples,
    pub tombstones_seen: TombstonesSeen,
    /// Declared last, so that it drops after the tables close: see [`super::Store::closed`].
    pub closed: watch::Sender<()>,
}

/// A lazy iterator over the keys and cells of a scan.
pub type ScanRows<'a> = Box<dyn Iterator<Item = Result<(Bytes, Cell)>> + Send + 'a>;

/// A view of the store at one version. Reads never block writes.
pub struct Snapshot {
    pub(super) engine: Arc<Engine>,
    pub(super) view: View,
    pub(super) header: Header,
    pub(super) retained: Arc<Retained>,
    pub(super) erasures: Erasures,
    pub(super) markers: PrefixMarkers,
    pub(super) catalogs: CatalogVersions,
    pub(super) count_deltas: CountDeltas,
    pub(super) holdings: Arc<Holdings>,
    pub(super) gaps: Gaps,
}

crate::thread_safe!(Snapshot: engine, view, header, retained, erasures, markers, catalogs, count_deltas, holdings, gaps);

impl Snapshot {
    /// The newest commit that it sees.
    pub fn version(&self) -> Version {
        self.header.position.version
    }
    /// Its log position.
    pub fn position(&self) -> Position {
        self.header.position
    }
    /// The approximate number of documents in all shards. Deleted documents count until they are compacted.
    pub fn documents(&self) -> u64 {
        self.engine.tables.approximate_rows(Table::Document) * Shard::COUNT as u64
            / self.holdings.held.len().max(1) as u64
    }
    /// The size of the flushed memtables that stay in memory for newer snapshots. Each snapshot keeps those that it reads,
    /// so the oldest have to end when this is too much.
    pub fn memtable_bytes_kept_later(&self) -> u64 {
        self.view.memtable_bytes_kept_later()
    }
    /// The oldest version at which everything can be read.
    pub fn watermark(&self) -> Version {
        self.header.watermark
    }
    /// The oldest version at which a collection can be read: the watermark, unless it has a [`super::Retention`].
    pub fn oldest_version(&self, database: DatabaseId, collection: CollectionId) -> Version {
        self.oldest_of((Space::Document, database.0, collection.0))
    }
    /// The oldest version at which some collection of a database can be read.
    pub fn oldest_database_version(&self, database: DatabaseId) -> Version {
        self.oldest_of(tombstone_group(database))
    }
    /// The oldest version at which a key can be read. Metadata has no such limit: it is always the newest.
    pub fn oldest_readable(&self, space: Space, key: &[u8]) -> Version {
        match space {
            Space::Meta => Version::default(),
            _ => key_group(space, key).map_or(self.watermark(), |group| self.oldest_of(group)),
        }
    }
    fn oldest_of(&self, group: KeyGroup) -> Version {
        let watermark = self.watermark();
        self.retained.oldest(group, watermark).map_or(watermark, |oldest| oldest.min(watermark))
    }
    /// The cells of `keys` as of version `at`, in the order of `keys`. Spaces without history return their newest
    /// cells. Plain documents have passed [`Document::open`].
    ///
    /// # Errors
    /// [`Error::HistoryGone`] when `at` is below [`Snapshot::oldest_readable`]; [`Error::Corrupt`].
    pub fn get_many(&self, space: Space, keys: &[Key], at: Version) -> Result<Vec<Option<Cell>>> {
        self.get_first(space, keys, at, usize::MAX)
    }
    /// As [`Snapshot::get_many`], but the cells may end before the keys once they have more than `bytes_max` bytes. They
    /// always cover the first key.
    ///
    /// # Errors
    /// As [`Snapshot::get_many`].
    pub fn get_first(&self, space: Space, keys: &[Key], at: Version, bytes_max: usize) -> Result<Vec<Option<Cell>>> {
        if keys.len() >= BATCH_KEYS_MIN
            && let Some(cells) = self.get_batch(space, keys, at, bytes_max)?
        {
            return Ok(cells);
        }
        let mut cells = Vec::with_capacity(keys.len());
        let mut bytes = 0;
        for key in keys {
            let cell = self.get(space, key, at)?;
            bytes += cell.as_ref().map_or(0, |cell| cell.value.len());
            cells.push(cell);
            if bytes > bytes_max {
                break;
            }
        }
        Ok(cells)
    }
    /// Rows of a range as of version `at`, in key order (or reversed). The iterator is lazy.
    ///
    /// # Errors
    /// As [`Snapshot::get_many`], on opening or from any item.
    pub fn scan<'a>(&'a self, space: Space, scan: &Scan, at: Version) -> Result<ScanRows<'a>> {
        self.check_range(space, &scan.range, at)?;
        let mut range = scan.range.clone();
        if space == Space::Meta && *range.start < *META_INTERNAL_END {
            range.start = META_INTERNAL_END.into();
        }
        if range.is_empty() || scan.limit == 0 {
            return Ok(Box::new(std::iter::empty()));
        }
        let newest = self.newest_rows(space, &range, scan.reverse, at);
        match space.history().filter(|_| at < self.version()) {
            None if space == Space::Meta && !self.erasures.is_empty() => {
                let redact = move |(key, cell): (Bytes, Cell)| (key.clone(), self.erasures.redact(&key, cell));
                Ok(Box::new(newest.take(scan.limit).map(move |row| row.map(redact))))
            }
            None => Ok(Box::new(newest.take(scan.limit))),
            Some(_) => {
                let newest = newest.map(move |row| row.map(|(key, cell)| (key, (cell.version <= at).then_some(cell))));
                let (start, end) = self.gaps.trim(space, (&range.start, &range.end), at);
                if (start, end) != (&*range.start, &*range.end) {
                    range = KeyRange { start: start.into(), end: end.into() };
                }
                let earlier = HistoryRows::new(self, space, range, scan.reverse, at);
                Ok(Box::new(Merged::new(newest, earlier, scan.reverse).take(scan.limit)))
            }
        }
    }
    /// Calls `visit` with each key of a scan as of version `at`. Returns the last key if the scan hit its limit.
    /// Several times faster than a scan that decodes values.
    ///
    /// # Errors
    /// As [`Snapshot::get_many`].
    pub fn visit_keys(
        &self,
        space: Space,
        scan: &Scan,
        at: Version,
        visit: &mut dyn FnMut(&[u8]),
    ) -> Result<Option<Bytes>> {
        let newest = space != Space::Meta && (at >= self.version() || space.history().is_none());
        let mut visited = 0;
        if !newest || scan.reverse || scan.range.is_empty() {
            let mut last = None;
            for row in self.scan(space, scan, at)? {
                let (key, _) = row?;
                visit(&key);
                visited += 1;
                last = Some(key);
            }
            return Ok(last.filter(|_| visited == scan.limit));
        }
        self.check_range(space, &scan.range, at)?;
        let mut rows = LiveRows::new(self, space, (&scan.range.start, &scan.range.end), false);
        while visited < scan.limit {
            let Some((key, _)) = rows.next().transpose()? else { return Ok(None) };
            visit(&key);
            visited += 1;
            if visited == scan.limit {
                return Ok(Some(key));
            }
        }
        Ok(None)
    }
    /// The same state, read through another view.
    pub(super) fn on_view(&self, view: View) -> Snapshot {
        Snapshot {
            engine: self.engine.clone(),
            view,
            header: self.header,
            retained: self.retained.clone(),
            erasures: self.erasures.clone(),
            markers: self.markers.clone(),
            catalogs: self.catalogs.clone(),
            count_deltas: self.count_deltas.clone(),
            holdings: self.holdings.clone(),
            gaps: self.gaps.clone(),
        }
    }
    /// Fails unless `key` can be read as of `at`.
    pub(super) fn check(&self, space: Space, key: &[u8], at: Version) -> Result<()> {
        if at >= self.watermark() {
            return Ok(());
        }
        let oldest = self.oldest_readable(space, key);
        if at < oldest { Err(Error::HistoryGone { version: at, watermark: oldest }) } else { Ok(()) }
    }
    pub(super) fn check_range(&self, space: Space, range: &KeyRange, at: Version) -> Result<()> {
        // Retention is per collection or index, so a wider range has none.
        let is_narrow = || range.start.get(..8).is_some_and(|group| range.end <= KeyRange::prefix(group).end);
        self.check(space, if at < self.watermark() && is_narrow() { &range.start } else { &[] }, at)
    }
    /// The rows between two history keys, from the table that has all history after `at`.
    pub(super) fn history_rows(&self, space: Space, (start, end): (Vec<u8>, Vec<u8>), at: Version) -> KeptRows {
        let tables = &self.engine.tables;
        if at >= self.watermark() {
            let table = space.history().expect("the space has history");
            return self.erasures.filter(table, tables.range(&self.view, table, &start, &end), at);
        }
        sometimes("history is read below the watermark");
        let rows = tables.range(&self.view, Table::Past, &past_key(space, &start), &past_key(space, &end));
        self.erasures.filter(Table::Past, rows, at)
    }
    /// The history rows of `key` that ended after `after` and up to `through`.
    pub(super) fn ended_between(&self, space: Space, key: &[u8], after: Version, through: Version) -> KeptRows {
        let beyond = |end| {
            let mut bound = history_key(key, end);
            bound.push(0);
            bound
        };
        self.history_rows(space, (beyond(after), beyond(through)), after)
    }
    pub(super) fn get(&self, space: Space, key: &[u8], at: Version) -> Result<Option<Cell>> {
        self.check(space, key, at)?;
        // The tables lack the rows of other shards, or have outdated ones.
        if self.holdings.holds(space, key)
            && let Some(cell) = self.cached_cell(space, key, at)
        {
            return Ok(Some(cell));
        }
        self.as_of(space, key, self.newest(space.newest(), key)?, at)
    }
    /// The cell of `key` as of `at`, given its newest one in the tables, which it validates and caches.
    pub(super) fn as_of(
        &self,
        space: Space,
        key: &[u8],
        mut newest: Option<Cell>,
        at: Version,
    ) -> Result<Option<Cell>> {
        if let (Some(cell), Space::Document) = (&newest, space) {
            Document::check_stored(&cell.value)?;
        }
        newest = newest.map(|cell| self.markers.fill(space, key, cell)).transpose()?;
        if let Some(cell) = &newest
            && let Some(end) = self.markers.end_of(space, key, cell.version)
        {
            let is_hidden = end <= at || self.erasures.covers_cell(space, key, cell.version, &cell.value);
            return if cell.version <= at { Ok(newest.filter(|_| !is_hidden)) } else { self.earlier(space, key, at) };
        }
        if self.holdings.holds(space, key) {
            newest = newest.map(|cell| self.cache_cell(space, key, cell, self.version()));
        }
        match (newest, space.history()) {
            (Some(cell), Some(_)) if cell.version <= at => Ok(Some(cell)),
            (_, Some(_)) if at < self.version() => self.earlier(space, key, at),
            (Some(cell), _) if space == Space::Meta => Ok(Some(self.erasures.redact(key, cell))),
            (newest, _) => Ok(newest),
        }
    }
    /// The versions that wrote and that retired the newest cell of `key`, unless it is erased.
    pub(super) fn retired_cell(&self, space: Space, key: &[u8]) -> Result<Option<(Version, Version)>> {
        if self.markers.retirements(space, key).is_empty() {
            return Ok(None);
        }

        let cell = self.newest(space.newest(), key)?;
        let cell = cell.filter(|cell| !self.erasures.covers_cell(space, key, cell.version, &cell.value));
        Ok(cell.and_then(|cell| Some((cell.version, self.markers.end_of(space, key, cell.version)?))))
    }
    fn newest(&self, table: Table, key: &[u8]) -> Result<Option<Cell>> {
        self.engine.tables.get(&self.view, table, key)?.map(|row| Cell::decode(&row)).transpose()
    }
    /// The newest cell, for an apply that overwrites it. Does not fill the cache, since no client read it.
    pub(super) fn newest_for_apply(&self, space: Space, key: &[u8]) -> Result<Option<Cell>> {
        match self.peek_document(space, key) {
            Some(cell) => Ok(Some(cell)),
            // A chunk of a file would displace many blocks of records.
            None if space == Space::Document && crate::key::is_chunk(key) => {
                let row = self.engine.tables.get_once(&self.view, Table::Document, key)?;
                row.as_ref().map(Cell::decode).transpose()
            }
            None => self.newest(space.newest(), key),
        }
    }
    pub(super) fn peek_document(&self, space: Space, key: &[u8]) -> Option<Cell> {
        let may_be_cached = space == Space::Document && self.holdings.holds(space, key);
        if may_be_cached { self.engine.caches.documents.peek(key) } else { None }
    }
    /// The cell of `key` as of `at`, which is no longer the newest: the first one that ended after `at`.
    fn earlier(&self, space: Space, key: &[u8], at: Version) -> Result<Option<Cell>> {
        let Some(row) = self.ended_between(space, key, at, Version(u64::MAX)).next() else { return Ok(None) };
        let cell = Cell::decode(&row?.1)?;
        if space == Space::Document {
            Document::check_stored(&cell.value)?;
        }
        (cell.version <= at).then(|| self.markers.fill(space, key, cell)).transpose()
    }
    /// The newest cells of a range, without those that were retired up to `at`.
    pub(super) fn newest_rows(&self, space: Space, range: &KeyRange, reverse: bool, at: Version) -> NewestRows<'_> {
        NewestRows { rows: LiveRows::new(self, space, (&range.start, &range.end), reverse).reading_at(at) }
    }
}

/// Iterates over rows in ascending or descending order.
pub(super) struct DirectedIter {
    pub rows: KeptRows,
    pub reverse: bool,
}

impl Iterator for DirectedIter {
    type Item = Result<(Bytes, Bytes)>;
    fn next(&mut self) -> Option<Self::Item> {
        if self.reverse { self.rows.next_back() } else { self.rows.next() }
    }
}

/// The newest cells of a range.
pub(super) struct NewestRows<'a> {
    rows: LiveRows<'a>,
}

impl Iterator for NewestRows<'_> {
    type Item = Result<(Bytes, Cell)>;
    fn next(&mut self) -> Option<Self::Item> {
        let row = self.rows.next()?;
        Some(row.and_then(|(key, row)| Ok((key, Cell::decode(&row)?))))
    }
}
