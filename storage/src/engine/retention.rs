//! Retention of a collection's history beyond the watermark, in the table `past`.
//!
//! Invariant: `past` has every history row of a retained key that ended after that key's oldest version. The oldest
//! version is a function of the collection's retention cell and the watermark, and never decreases.

use super::cell::{Cell, split_past_key};
use super::changes::change_row_collection;
use super::fjall::{Table, Tables, View};
use super::header::decode_version;
use super::shared_map::SharedMap;
use super::{Snapshot, Space};
use crate::runtime::mutant;
use crate::{CollectionId, DatabaseId, Error, IndexId, Key, MetaKind, Result, Version};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The first byte of the retention cells in [`Space::Meta`]; the database and the collection follow.
pub const RETENTION_PREFIX: u8 = MetaKind::Retention as u8;
const FORMAT: u8 = 1;

/// How long the history of a collection is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Retention {
    /// How far below the watermark it stays readable.
    pub retain_micros: u64,
    /// Its indexes, and both directions of its links.
    pub indexes: Vec<IndexId>,
}

impl Retention {
    /// The key of a collection's retention cell.
    pub fn key(database: DatabaseId, collection: CollectionId) -> Key {
        [&[RETENTION_PREFIX][..], &database.0.to_be_bytes(), &collection.0.to_be_bytes()].concat().into()
    }

    /// The value that replaces the committed cell `stored`; the same value if nothing changes. Indexes are only ever
    /// added, since an old catalog may use one that was dropped.
    ///
    /// # Errors
    /// [`Error::Corrupt`] if `stored` is malformed.
    pub fn encode(&self, stored: Option<&Cell>) -> Result<Vec<u8>> {
        let (previous, mut indexes) = stored.map(decode).transpose()?.unwrap_or_default();
        let is_unchanged =
            previous.retain_micros == self.retain_micros && self.indexes.iter().all(|index| indexes.contains(index));
        if let Some(stored) = stored.filter(|_| is_unchanged) {
            return Ok(stored.value.to_vec());
        }
        indexes.extend(&self.indexes);
        let numbers = [self.retain_micros, previous.retain_micros, previous.floor.0];
        let mut value = vec![FORMAT];
        value.extend(numbers.into_iter().flat_map(u64::to_be_bytes));
        value.extend(indexes.into_iter().flat_map(|index| index.0.to_be_bytes()));
        Ok(value)
    }
}

/// Keeps the watermark from passing a version, for as long as its cell exists: `[11][database] -> [version u64]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryHold {
    /// The database that is being filled from that version.
    pub database: DatabaseId,
    /// What can be read at this version stays readable.
    pub version: Version,
}

impl HistoryHold {
    /// The key of a database's cell.
    pub fn key(database: DatabaseId) -> Key {
        [&[RETENTION_PREFIX][..], &database.0.to_be_bytes()].concat().into()
    }

    /// The value of its cell.
    pub fn encode(self) -> Vec<u8> {
        self.version.0.to_be_bytes().to_vec()
    }
}

impl Snapshot {
    /// All holds, by database. They are in memory.
    pub fn history_holds(&self) -> impl Iterator<Item = HistoryHold> {
        self.retained.holds.iter().map(|(&database, &version)| HistoryHold { database, version })
    }
}

/// The versions of a collection that are retained.
#[derive(Clone, Copy, Default)]
struct Period {
    retain_micros: u64,
    /// History before this was never copied, or was released under an earlier retention.
    floor: Version,
}

/// A space and the two numbers with which its keys begin: a collection, an index, or a database's link tombstones.
pub(super) type KeyGroup = (Space, u32, u32);

/// The retention cells of a snapshot.
#[derive(Clone, Default)]
pub(super) struct Retained {
    /// By the keys that they cover. Links and tombstones belong to several collections.
    groups: SharedMap<KeyGroup, BTreeMap<CollectionId, Period>>,
    holds: BTreeMap<DatabaseId, Version>,
}

impl Retained {
    pub fn load(tables: &Tables, view: &View) -> Result<Arc<Retained>> {
        let mut retained = Arc::new(Retained::default());
        for row in tables.range(view, Table::Meta, &[RETENTION_PREFIX], &[RETENTION_PREFIX + 1]) {
            let (key, row) = row?;
            retained.update(&key, None, Some(&Cell::decode(&row)?))?;
        }
        Ok(retained)
    }

    /// Applies a write to [`Space::Meta`] if its key is that of a retention cell.
    pub fn update(self: &mut Arc<Retained>, key: &[u8], old: Option<&Cell>, new: Option<&Cell>) -> Result<()> {
        if let [RETENTION_PREFIX, a, b, c, d] = *key {
            let (holds, database) = (&mut Arc::make_mut(self).holds, DatabaseId(u32::from_be_bytes([a, b, c, d])));
            let malformed = || Error::corrupt("hold of history", "its version is malformed");
            match new {
                Some(cell) => holds.insert(database, decode_version(&cell.value).ok_or_else(malformed)?),
                None => holds.remove(&database),
            };
            return Ok(());
        }
        let Some((database, number)) = key.strip_prefix(&[RETENTION_PREFIX]).and_then(numbers) else { return Ok(()) };
        let (groups, collection) = (&mut Arc::make_mut(self).groups, CollectionId(number));
        let covered = |indexes: BTreeSet<IndexId>| {
            let indexes = indexes.into_iter().map(|index| (Space::Index, database, index.0));
            indexes.chain([(Space::Document, database, number), tombstone_group(DatabaseId(database))])
        };
        if let Some((_, indexes)) = old.map(decode).transpose()? {
            for group in covered(indexes) {
                groups.update(group, |periods| periods.retain(|other, _| *other != collection));
                if groups.get(&group).is_some_and(BTreeMap::is_empty) {
                    groups.remove(&group);
                }
            }
        }
        if let Some((period, indexes)) = new.map(decode).transpose()? {
            for group in covered(indexes) {
                groups.update(group, |periods| periods.extend([(collection, period)]));
            }
        }
        Ok(())
    }

    /// True if the history rows of `key` are copied to `past`.
    pub fn covers(&self, space: Space, key: &[u8]) -> bool {
        !self.groups.is_empty() && key_group(space, key).is_some_and(|group| self.groups.get(&group).is_some())
    }

    /// The version after which `past` is complete for a group; `None` if the group is not retained.
    pub fn oldest(&self, group: KeyGroup, watermark: Version) -> Option<Version> {
        let oldest = |period: &Period| period.floor.max(Version(watermark.0.saturating_sub(period.retain_micros)));
        self.groups.get(&group)?.values().map(oldest).min()
    }

    /// True if a read can still reach the row of `past` that ended at `end`.
    pub fn needs(&self, space: Space, key: &[u8], end: Version, watermark: Version) -> bool {
        key_group(space, key).and_then(|group| self.oldest(group, watermark)).is_some_and(|oldest| end > oldest)
    }

    /// True if a compaction may drop this row of `past`. Rows above the watermark stay, because they may belong to a
    /// retention cell that is newer than `self`.
    pub fn is_expired(&self, row_key: &[u8], watermark: Version) -> bool {
        let Ok((space, key, end)) = split_past_key(row_key) else { return false };
        end <= watermark && (!self.needs(space, &key, end, watermark) || mutant("compaction-drops-retained-history"))
    }
}

/// The group that decides how long the history of `key` is kept.
pub(super) fn key_group(space: Space, key: &[u8]) -> Option<KeyGroup> {
    let (first, second) = numbers(key)?;
    Some(match change_row_collection(space, key) {
        Some(collection) => (Space::Document, first, collection.0),
        None if space == Space::Document => (space, first, crate::key::document_owner(key)?.collection.0),
        None => (space, first, second),
    })
}

/// The link tombstones of a database, which every retained collection of it needs.
pub(super) fn tombstone_group(database: DatabaseId) -> KeyGroup {
    (Space::Index, 0, database.0)
}

fn numbers(key: &[u8]) -> Option<(u32, u32)> {
    let (first, rest) = key.split_first_chunk()?;
    Some((u32::from_be_bytes(*first), u32::from_be_bytes(*rest.first_chunk()?)))
}

/// `[format][retain u64][previous retain u64][previous floor u64][index u32]*`
fn decode(cell: &Cell) -> Result<(Period, BTreeSet<IndexId>)> {
    let parts = cell.value.strip_prefix(&[FORMAT]).and_then(|rest| rest.split_at_checked(24));
    let Some((&[retain, previous_retain, previous_floor], (indexes, []))) =
        parts.map(|(numbers, indexes)| (numbers.as_chunks().0, indexes.as_chunks()))
    else {
        return Err(Error::corrupt("retention cell", format!("its {} bytes are malformed", cell.value.len())));
    };
    // The watermark was at most the cell's version for as long as the previous retention applied.
    let released = cell.version.0.saturating_sub(u64::from_be_bytes(previous_retain));
    let floor = if mutant("retention-promises-dropped-versions") {
        0
    } else {
        released.max(u64::from_be_bytes(previous_floor))
    };
    let period = Period { retain_micros: u64::from_be_bytes(retain), floor: Version(floor) };
    Ok((period, indexes.iter().map(|index| IndexId(u32::from_be_bytes(*index))).collect()))
}
