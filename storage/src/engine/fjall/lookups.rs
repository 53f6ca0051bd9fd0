//! Looks many keys up in one pass over each source. Neighbouring keys share a search of the memtable, and a block.

use super::sources::{File, Sources, files_from, live_value};
use super::{Bytes, Table, Tables, View};
use crate::Result;
use crate::runtime::{buggify, mutant};
use fjall::Slice;
use lsm_tree::table::DataBlock;
use lsm_tree::table::filter::standard_bloom::Builder as Filter;
use std::ops::Bound;

/// Fewer keys are not worth finding the sources.
pub(in crate::engine) const BATCH_KEYS_MIN: usize = 4;
/// Rows of the memtable to pass before searching instead. Halved whenever that fails to reach the next key.
const STEPS_MAX: usize = 4;
/// After this many blocks in a row that served only one key, a file's keys are looked up singly.
const SPARSE_BLOCKS_MAX: usize = 2;

struct Lookup<'a> {
    key: &'a [u8],
    /// The key's position among those that were asked for.
    position: usize,
    /// The newest row, once a source has one. `Some(None)` is a tombstone.
    row: Option<Option<Slice>>,
}

/// The size of the rows that a batch has read from files.
struct Loaded {
    bytes: usize,
    bytes_max: usize,
}

impl Loaded {
    fn add(&mut self, lookup: &Lookup<'_>) {
        if let Some(Some(row)) = &lookup.row {
            self.bytes += row.len();
        }
    }

    fn is_too_much(&self) -> bool {
        self.bytes > self.bytes_max
    }
}

impl Tables {
    /// The rows of `keys`, in the order of `keys`. `None` as soon as it has read more than `bytes_max` bytes of rows.
    pub fn get_many(
        &self,
        view: &View,
        table: Table,
        keys: &[&[u8]],
        bytes_max: usize,
    ) -> Result<Option<Vec<Option<Bytes>>>> {
        if (keys.len() >= BATCH_KEYS_MIN || buggify("buggify: few keys are looked up together"))
            && let Some(rows) = self.read_sources(view, table, |sources| sources.look_up(keys, bytes_max))?
        {
            return Ok(rows);
        }
        let mut rows = Vec::with_capacity(keys.len());
        let mut bytes = 0;
        for key in keys {
            let row = self.get(view, table, key)?;
            bytes += row.as_ref().map_or(0, |row| row.len());
            if bytes > bytes_max {
                return Ok(None);
            }
            rows.push(row);
        }
        Ok(Some(rows))
    }

    /// As [`Tables::get`], for a large row that nobody will read again. Its block stays out of the cache, except during a
    /// flush.
    pub fn get_once(&self, view: &View, table: Table, key: &[u8]) -> Result<Option<Bytes>> {
        match self.read_sources(view, table, |sources| sources.look_up_once(key))? {
            Some(row) => Ok(row.map(Bytes::from)),
            None => self.get(view, table, key),
        }
    }
}

impl Sources<'_> {
    fn look_up_once(&self, key: &[u8]) -> lsm_tree::Result<Option<Slice>> {
        if let Some(row) = self.memtable.get(key, self.sequence) {
            return Ok(live_value(row));
        }
        for file in self.runs.iter().filter_map(|run| files_from(run, key).first()) {
            if file.metadata.key_range.contains_key(key)
                && self.may_contain(file, key)?
                && let Some(handle) = self.find_block(file, key)?
                && let Some(row) = Self::uncached_data_block(file, &handle)?.point_read(key, self.sequence)
            {
                return Ok(live_value(row));
            }
        }
        Ok(None)
    }

    fn look_up(&self, keys: &[&[u8]], bytes_max: usize) -> lsm_tree::Result<Option<Vec<Option<Bytes>>>> {
        let lookups = keys.iter().enumerate().map(|(position, &key)| Lookup { key, position, row: None });
        let mut open = Vec::from_iter(lookups);
        open.sort_unstable_by_key(|lookup| lookup.key);
        let mut rows = vec![None; keys.len()];
        let mut close_found = |open: &mut Vec<Lookup<'_>>| {
            open.retain_mut(|lookup| {
                let Some(row) = lookup.row.take() else { return true };
                let is_deleted = row.is_none();
                rows[lookup.position] = row.map(Bytes::from);
                is_deleted && mutant("lookup-passes-a-tombstone")
            });
        };
        self.look_up_in_memtable(&mut open);
        close_found(&mut open);
        let mut loaded = Loaded { bytes: 0, bytes_max };
        for run in &self.runs {
            self.look_up_in_run(run, &mut open, &mut loaded)?;
            if loaded.is_too_much() {
                return Ok(None);
            }
            close_found(&mut open);
        }
        Ok(Some(rows))
    }

    fn look_up_in_memtable(&self, lookups: &mut [Lookup<'_>]) {
        let rows = &self.memtable.items;
        // The type of these keys is private, so the bound is made from one of them. A key's newer versions come first.
        let Some(mut bound) = rows.front().map(|row| row.key().clone()) else { return };
        let Some(newest) = self.sequence.checked_sub(1) else { return };
        let newest = if mutant("lookup-sees-later-commits") { u64::MAX } else { newest };
        bound.seqno = newest;
        let mut steps_max = STEPS_MAX;
        let mut search = |key: &[u8]| {
            bound.user_key = key.into();
            rows.lower_bound(Bound::Included(&bound))
        };
        // The first row that is not before the visible version of the last key.
        let mut next = lookups.first().and_then(|lookup| search(lookup.key));
        for lookup in lookups {
            let mut steps = 0;
            while let Some(row) = &next {
                let order = row.key().user_key[..].cmp(lookup.key);
                if order.is_gt() || order.is_eq() && row.key().seqno <= newest {
                    break;
                }
                steps += 1;
                next = if steps <= steps_max { row.next() } else { search(lookup.key) };
            }
            let Some(row) = &next else { return };
            if row.key().user_key[..] == *lookup.key {
                lookup.row = Some((!row.key().is_tombstone()).then(|| row.value().clone()));
            }
            match steps {
                0 => {}
                _ if steps <= steps_max => steps_max = STEPS_MAX,
                _ => steps_max /= 2,
            }
        }
    }

    fn look_up_in_run(
        &self,
        run: &[File],
        mut lookups: &mut [Lookup<'_>],
        loaded: &mut Loaded,
    ) -> lsm_tree::Result<()> {
        while let Some(file) = lookups.first().and_then(|lookup| files_from(run, lookup.key).first()) {
            let covered = &file.metadata.key_range;
            let count = count_through(lookups, covered.max());
            let (reached, rest) = lookups.split_at_mut(count);
            let before = reached.partition_point(|lookup| *lookup.key < covered.min()[..]);
            self.look_up_in_file(file, &mut reached[before..], loaded)?;
            lookups = rest;
        }
        Ok(())
    }

    /// A key asks the file's filter first. Once it is found, its block is cached, and serves the keys that follow.
    fn look_up_in_file(
        &self,
        file: &File,
        mut lookups: &mut [Lookup<'_>],
        loaded: &mut Loaded,
    ) -> lsm_tree::Result<()> {
        let mut sparse_blocks = 0;
        while let Some((first, rest)) = lookups.split_first_mut()
            && !loaded.is_too_much()
        {
            first.row = file.get(first.key, self.sequence, Filter::get_hash(first.key))?.map(live_value);
            loaded.add(first);
            let mut served = 0;
            if first.row.is_some()
                && !rest.is_empty()
                && sparse_blocks < SPARSE_BLOCKS_MAX
                && let Some(handle) = self.find_block(file, first.key)?
            {
                served = count_through(rest, handle.end_key());
                sparse_blocks = if served == 0 { sparse_blocks + 1 } else { 0 };
                if served > 0 {
                    self.look_up_in_block(&self.data_block(file, &handle)?, &mut rest[..served]);
                    rest[..served].iter().for_each(|lookup| loaded.add(lookup));
                }
            }
            lookups = &mut rest[served..];
        }
        Ok(())
    }

    fn look_up_in_block(&self, block: &DataBlock, lookups: &mut [Lookup<'_>]) {
        for lookup in lookups {
            lookup.row = block.point_read(lookup.key, self.sequence).map(live_value);
        }
    }
}

/// How many of the sorted lookups have a key up to and including `last`.
fn count_through(lookups: &[Lookup<'_>], last: &[u8]) -> usize {
    lookups.partition_point(|lookup| lookup.key <= last)
}
