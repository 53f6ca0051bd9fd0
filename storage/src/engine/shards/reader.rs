//! Reads some shards of a store at one version. By contrast, plain snapshot reads see every stored row.
//!
//! A reader returns no row of another shard, so the readers of disjoint sets together return each row exactly once.

use super::pair_history::EarlierPairs;
use super::set::{Shard, ShardSet};
use super::stretch::{Reach, Stretch};
use crate::engine::{Bytes, Cell, ChangePage, CommitChanges, Scan};
use crate::runtime::mutant;
use crate::{CollectionId, DatabaseId, Key, KeyRange, Result, Snapshot, Space, Version, key};
use serde::{Deserialize, Serialize};

/// What passing a stored row counts towards the size of a page.
const PASSED_ROW_BYTES: usize = 64;
/// The stored rows of a scan's first stretch: few, because they are read ahead of a scan that may need only one.
const FIRST_STRETCH_ROWS: usize = 32;

/// Why a store cannot serve a read of some shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardRefusal {
    /// It does not hold these shards: try another replica.
    NotHeld(ShardSet),
    /// It has not applied enough of the log yet.
    Behind,
}

/// Shards that a snapshot holds, at a version that it has applied. Old key-value pairs are readable for only a few
/// seconds, and not at versions before the store was opened or last gained a shard.
pub struct ShardReader<'a> {
    snapshot: &'a Snapshot,
    shards: ShardSet,
    at: Version,
}

/// One page of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanPage {
    /// In scan order. May be empty even if more rows follow.
    pub rows: Vec<(Bytes, Cell)>,
    /// Bytes that were read for it, those of other shards and of skipped rows included.
    pub bytes_read: usize,
    /// The scan for the remaining rows; `None` at the end of the range or at the limit.
    pub rest: Option<Scan>,
}

impl Snapshot {
    /// A reader of `shards` as of version `at`.
    ///
    /// # Errors
    /// Why this store cannot serve the read.
    pub fn read_shards(&self, shards: ShardSet, at: Version) -> std::result::Result<ShardReader<'_>, ShardRefusal> {
        self.check_held(shards)?;
        // A planted bug: a replica serves a read before it has applied the version.
        if at > self.version() && !mutant("replica-reads-before-applying") {
            return Err(ShardRefusal::Behind);
        }
        // A planted bug: a replica returns its newest rows.
        let at = if mutant("replica-returns-newest-rows") { self.version() } else { at };
        Ok(ShardReader { snapshot: self, shards, at })
    }

    pub(super) fn check_held(&self, shards: ShardSet) -> std::result::Result<(), ShardRefusal> {
        let mut missing = shards - self.holdings.held;
        // Planted bugs: a store serves shards that it is deleting or still copying.
        if mutant("store-serves-released-shards") {
            missing = missing - self.holdings.released;
        }
        if mutant("store-serves-shards-being-copied") {
            missing = missing - self.holdings.copying;
        }
        if missing.is_empty() { Ok(()) } else { Err(ShardRefusal::NotHeld(missing)) }
    }
}

impl ShardReader<'_> {
    /// As [`Snapshot::get_many`].
    ///
    /// # Errors
    /// As [`Snapshot::get_many`].
    ///
    /// # Panics
    /// If a key is outside the reader's shards.
    pub fn get_many(&self, space: Space, keys: &[Key]) -> Result<Vec<Option<Cell>>> {
        assert!(keys.iter().all(|key| self.has(space, key)), "a reader is opened with the shards of its keys");
        let cells = self.snapshot.get_many(space, keys, self.at)?;
        let Some(pairs) = self.earlier_pairs(space)? else { return Ok(cells) };
        Ok(keys.iter().zip(cells).map(|(key, cell)| pairs.get(key, cell)).collect())
    }

    /// The first rows of a scan that belong to the reader's shards; only those count towards its limit. Reads about
    /// `bytes_max` bytes of rows, and at least one row. Rows of other shards, deleted rows and history count too.
    ///
    /// # Errors
    /// As [`Snapshot::scan`].
    pub fn scan(&self, space: Space, scan: &Scan, bytes_max: usize) -> Result<ScanPage> {
        // A planted bug: rows of other shards count towards the limit.
        let limit = if scan.limit == 0 || mutant("other-shards-count-toward-limit") { scan.limit } else { usize::MAX };
        let (mut rows, mut bytes, bytes_max) = (Vec::new(), 0, bytes_max.max(1));
        let (mut left, pairs) = (Scan { limit, ..scan.clone() }, self.earlier_pairs(space)?);
        self.snapshot.check_range(space, &scan.range, self.at)?;
        let (page_rows, mut stretch_rows) = (bytes_max.div_ceil(PASSED_ROW_BYTES), FIRST_STRETCH_ROWS);
        while rows.len() < scan.limit && !left.range.is_empty() && bytes < bytes_max {
            let affordable = (bytes_max - bytes).div_ceil(PASSED_ROW_BYTES);
            let reach = Reach { rows: stretch_rows.min(affordable), dead_rows_min: page_rows };
            let mut stretch = Stretch::first(self.snapshot, space, &left, self.at, reach)?;
            let stored = match &pairs {
                Some(pairs) => pairs.scan(self.snapshot, &stretch.scan)?,
                None => stretch.rows(self.snapshot, space, self.at)?,
            };
            for row in stored {
                let (key, cell) = row?;
                if bytes >= bytes_max {
                    stretch.rest = match scan.reverse {
                        false => KeyRange { start: (*key).into(), end: scan.range.end.clone() },
                        true => KeyRange { start: scan.range.start.clone(), end: key::successor(&key) },
                    };
                    break;
                }
                bytes += key.len() + cell.value.len();
                if self.has(space, &key) {
                    rows.push((key, cell));
                    if rows.len() == scan.limit {
                        break;
                    }
                }
            }
            bytes += stretch.passed * PASSED_ROW_BYTES;
            (left.range, stretch_rows) = (stretch.rest, stretch_rows.saturating_mul(4));
        }
        let rest = Scan { limit: scan.limit - rows.len(), ..left };
        Ok(ScanPage { rows, bytes_read: bytes, rest: (rest.limit > 0 && !rest.range.is_empty()).then_some(rest) })
    }

    /// As [`Snapshot::changes`], up to the reader's version. Changes of other shards count towards `limit`.
    ///
    /// # Errors
    /// As [`Snapshot::changes`].
    pub fn changes(&self, collection: (DatabaseId, CollectionId), after: Version, limit: usize) -> Result<ChangePage> {
        let mut page = self.snapshot.changes(collection, after, self.at, limit)?;
        page.commits.retain_mut(|commit| {
            commit.changes.retain(|change| self.shards.contains(Shard::of_record(change.id)));
            !commit.changes.is_empty()
        });
        Ok(page)
    }

    /// The commits after `after` that wrote links or link tombstones in the first part of a range of one index, and the
    /// rest of the range. See [`ChangePage::of_links`].
    ///
    /// # Errors
    /// As [`Snapshot::scan`] at `after`.
    pub fn link_changes(
        &self,
        range: &KeyRange,
        after: Version,
        limit: usize,
    ) -> Result<(ChangePage, Option<KeyRange>)> {
        let (writes, rest) = self.snapshot.link_writes(range, after, self.at)?;
        let mut own = Vec::new();
        for (version, key, id) in writes {
            if Shard::of_key(Space::Index, &key).is_none_or(|shard| self.shards.contains(shard)) {
                own.push((version, id.map_or_else(|| key::document_id(&key), Ok)?));
            }
        }
        Ok((ChangePage::of_links(own, self.at, limit), rest))
    }

    /// As [`Snapshot::versions`], up to the reader's version.
    ///
    /// # Errors
    /// As [`Snapshot::versions`].
    ///
    /// # Panics
    /// If the document is outside the reader's shards.
    pub fn versions(&self, key: &[u8], limit: usize) -> Result<Vec<CommitChanges>> {
        assert!(self.has(Space::Document, key), "a reader is opened with the shards of its keys");
        self.snapshot.versions(key, self.at, limit)
    }

    fn earlier_pairs(&self, space: Space) -> Result<Option<EarlierPairs>> {
        (space == Space::KeyValue).then(|| EarlierPairs::of(self.snapshot, self.at)).transpose()
    }

    fn has(&self, space: Space, key: &[u8]) -> bool {
        Shard::of_key(space, key).is_some_and(|shard| self.shards.contains(shard))
    }
}
