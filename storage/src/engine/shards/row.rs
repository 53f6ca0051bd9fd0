//! The shards of a stored row, in any table. A change row is the only one that belongs to several.

use super::set::{Shard, ShardSet};
use crate::engine::cell::{Cell, split_history_key, split_past_key};
use crate::engine::changes::{Change, change_row_collection, decode_change_row};
use crate::engine::fjall::{Bytes, Table};
use crate::runtime::mutant;
use crate::{Result, Space, Version};

/// The owner of a row.
pub(super) enum RowOwner {
    /// Every node.
    Everyone,
    Shard(Shard),
    /// A change row: each change belongs to the shard of its record.
    Records,
}

impl RowOwner {
    /// # Errors
    /// [`crate::Error::Corrupt`] for a malformed key of a history row.
    pub fn of(table: Table, row_key: &[u8]) -> Result<RowOwner> {
        let owner = |space, key: &[u8]| Shard::of_key(space, key).map_or(RowOwner::Everyone, RowOwner::Shard);
        if let Some(space) = Space::of_newest(table) {
            return Ok(owner(space, row_key));
        }
        let (space, key) = match Space::of_history(table) {
            Some(space) => (space, split_history_key(row_key)?.0),
            None => split_past_key(row_key).map(|(space, key, _)| (space, key))?,
        };
        Ok(if change_row_collection(space, &key).is_some() { RowOwner::Records } else { owner(space, &key) })
    }
}

/// The value of a row in a store that has only `shards`; `None` if that store does not have the row.
///
/// # Errors
/// [`crate::Error::Corrupt`].
pub(in crate::engine) fn restrict_row(
    table: Table,
    key: &[u8],
    value: Bytes,
    shards: ShardSet,
) -> Result<Option<Bytes>> {
    Ok(match RowOwner::of(table, key)? {
        RowOwner::Everyone => Some(value),
        RowOwner::Shard(shard) => shards.contains(shard).then_some(value),
        RowOwner::Records => {
            let mut commit = decode_change_row(&Cell::decode(&value)?)?;
            commit.changes.retain(|change| shards.contains(Shard::of_record(change.id)));
            (!commit.changes.is_empty()).then(|| encode_change_row(commit.version, &commit.changes))
        }
    })
}

/// The union of two change rows of one commit, by id as a transaction writes them.
///
/// # Errors
/// [`crate::Error::Corrupt`].
pub(super) fn merge_change_rows(stored: &Bytes, copied: &Bytes) -> Result<Bytes> {
    let mut commit = decode_change_row(&Cell::decode(copied)?)?;
    // A planted bug: a copied change row replaces the changes of the other shards.
    if !mutant("copied-change-row-overwrites-others") {
        commit.changes.extend(decode_change_row(&Cell::decode(stored)?)?.changes);
    }
    commit.changes.sort_by_key(|change| change.id);
    commit.changes.dedup();
    Ok(encode_change_row(commit.version, &commit.changes))
}

fn encode_change_row(version: Version, changes: &[Change]) -> Bytes {
    let mut row = version.0.to_be_bytes().to_vec();
    for change in changes {
        row.push(change.kind as u8);
        row.extend_from_slice(&change.id.0);
    }
    Bytes::from(&row[..])
}
