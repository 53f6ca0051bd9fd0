//! Which shards a store holds, copies and deletes, and the progress of copying and deletion.
//!
//! Invariant: the three sets are disjoint, and the store has no row of any other shard.

use super::set::{Shard, ShardSet};
use crate::engine::fjall::{Batch, Rows, Table, Tables, View};
use crate::runtime::mutant;
use crate::{Error, MetaKind, Result, Snapshot, Space, Store};
use serde::{Deserialize, Serialize};

/// The key of the holdings in `meta`. A store with all shards has no such row.
pub(in crate::engine) const KEY_HOLDINGS: &[u8] = &[MetaKind::Store as u8, 5];

/// The sharded tables, in copy order. History comes last: once the newest cells are copied, the store writes all
/// further history itself, so the history that it copies is immutable.
const TABLES: [Table; 6] =
    [Table::Document, Table::Index, Table::KeyValue, Table::DocumentHistory, Table::IndexHistory, Table::Past];

/// The shards of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holdings {
    /// Complete and readable.
    pub held: ShardSet,
    /// Being copied from another store.
    pub copying: ShardSet,
    /// Released, with rows still to delete.
    pub released: ShardSet,
    /// The rows of `copying` before this cursor have been copied.
    pub(super) copied: Cursor,
    /// The rows of `released` before this cursor have been deleted.
    pub(super) deleted: Cursor,
}

/// A position in [`TABLES`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    step: u8,
    pub key: Vec<u8>,
}

impl Store {
    /// Moves the store towards holding exactly `wanted`. Releases all other shards immediately, for
    /// [`Store::delete_released`]. Starts copying the missing ones, unless a copy is in progress or their old rows
    /// remain: call it again when either has finished. Not durable by itself, so also call it after every start.
    ///
    /// The data must already require a feature level that supports stores with missing shards.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn assign_shards(&self, wanted: ShardSet) -> Result<()> {
        self.rewrite(|_, _, rewrite| {
            rewrite.holdings.assign(wanted);
            Ok(())
        })
    }
}

impl Snapshot {
    /// The shards of the store at this snapshot.
    pub fn holdings(&self) -> &Holdings {
        &self.holdings
    }
}

impl Holdings {
    /// A store that holds `held` and has no other rows.
    pub(in crate::engine) fn only(held: ShardSet) -> Holdings {
        let (copying, released) = (ShardSet::EMPTY, ShardSet::EMPTY);
        Holdings { held, copying, released, copied: Cursor::default(), deleted: Cursor::default() }
    }

    /// True if the store holds every shard.
    #[inline]
    pub fn is_complete(&self) -> bool {
        self.held == ShardSet::ALL
    }

    /// True if the store serves reads of this key.
    #[inline]
    pub fn holds(&self, space: Space, key: &[u8]) -> bool {
        self.is_complete() || Shard::of_key(space, key).is_none_or(|shard| self.held.contains(shard))
    }

    /// True if the store applies a write of this key.
    #[inline]
    pub(in crate::engine) fn applies(&self, space: Space, key: &[u8]) -> bool {
        self.is_complete()
            || Shard::of_key(space, key).is_none_or(|shard| {
                self.held.contains(shard) || self.copying.contains(shard) && self.copied.is_after(space.newest(), key)
            })
    }

    fn assign(&mut self, wanted: ShardSet) {
        let unwanted = (self.held | self.copying) - wanted;
        if !unwanted.is_empty() {
            (self.held, self.copying) = (self.held & wanted, self.copying & wanted);
            (self.released, self.deleted) = (self.released | unwanted, Cursor::default());
        }
        if self.copying.is_empty() {
            // A planted bug: a shard is copied over its own leftovers.
            if mutant("released-shard-rows-not-deleted") {
                self.released = self.released - wanted;
            }
            (self.copying, self.copied) = (wanted - self.held - self.released, Cursor::default());
        }
    }

    pub(in crate::engine) fn load(tables: &Tables, view: &View) -> Result<Holdings> {
        let Some(row) = tables.get(view, Table::Meta, KEY_HOLDINGS)? else { return Ok(Holdings::only(ShardSet::ALL)) };
        Holdings::decode(&row).ok_or_else(|| Error::corrupt("store", "its list of shards is malformed"))
    }

    pub(in crate::engine) fn write(&self, tables: &Tables, batch: &mut Batch) {
        debug_assert!(self.is_disjoint(), "a shard is in several sets of {self:?}");
        if self.is_complete() {
            tables.remove(batch, Table::Meta, KEY_HOLDINGS);
        } else {
            tables.put(batch, Table::Meta, KEY_HOLDINGS, &self.encode());
        }
    }

    /// `[held u64][copying u64][released u64]`, then `[table u8][key bytes u16][key]` for each cursor.
    pub(in crate::engine) fn encode(&self) -> Vec<u8> {
        let mut row = [self.held, self.copying, self.released].map(|set| set.0.to_be_bytes()).concat();
        for cursor in [&self.copied, &self.deleted] {
            row.push(cursor.table().tag());
            row.extend(u16::try_from(cursor.key.len()).expect("a key is below 64 KiB").to_be_bytes());
            row.extend(&cursor.key);
        }
        row
    }

    pub(super) fn decode(row: &[u8]) -> Option<Holdings> {
        let (sets, mut rest) = row.split_at_checked(24)?;
        let &[held, copying, released] = sets.as_chunks().0 else { return None };
        let [held, copying, released] = [held, copying, released].map(|bits| ShardSet(u64::from_be_bytes(bits)));
        let mut cursor = || {
            let (&[tag, high, low], after) = rest.split_first_chunk()?;
            let (key, after) = after.split_at_checked(u16::from_be_bytes([high, low]).into())?;
            rest = after;
            Some(Cursor { step: TABLES.iter().position(|table| table.tag() == tag)? as u8, key: key.to_vec() })
        };
        let (copied, deleted) = (cursor()?, cursor()?);
        let holdings = Holdings { held, copying, released, copied, deleted };
        (rest.is_empty() && holdings.is_disjoint()).then_some(holdings)
    }

    fn is_disjoint(&self) -> bool {
        let Holdings { held, copying, released, .. } = *self;
        (held | copying | released).len() == held.len() + copying.len() + released.len()
    }
}

impl Cursor {
    /// False for a cursor from another node that names no table.
    pub fn is_valid(&self) -> bool {
        usize::from(self.step) < TABLES.len() && self.key.len() <= usize::from(u16::MAX)
    }

    pub fn table(&self) -> Table {
        TABLES[usize::from(self.step)]
    }

    /// The rows of its table, starting at the cursor.
    pub fn rows(&self, snapshot: &Snapshot) -> Rows {
        snapshot.engine.tables.range_from(&snapshot.view, self.table(), &self.key)
    }

    /// The cursor at `key` of its table or, without a key, at the start of the next table; `None` after the last.
    pub fn advanced(&self, key: Option<Vec<u8>>) -> Option<Cursor> {
        let next = Cursor { step: self.step + u8::from(key.is_none()), key: key.unwrap_or_default() };
        (usize::from(next.step) < TABLES.len()).then_some(next)
    }

    fn is_after(&self, table: Table, key: &[u8]) -> bool {
        if table == self.table() { *key < *self.key } else { TABLES[..usize::from(self.step)].contains(&table) }
    }
}
