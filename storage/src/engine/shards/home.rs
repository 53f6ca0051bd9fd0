//! Maps a key to its shard through its 16-bit home. Part of the format: docs/internals/format.md, "Shards".
//!
//! It is a function of the key alone, so it needs no catalog and is the same for a key's history and on every node.

use super::set::{Shard, ShardSet};
use crate::key::{self, DocumentId};
use crate::{KeyRange, Space};

const DATABASE_BYTES: usize = 4;
/// A database and an index.
const INDEX_BYTES: usize = 8;
/// The tag and the bytes of a UUID element.
const UUID_ELEMENT_BYTES: usize = 17;
/// The key prefix of link tombstones.
pub(in crate::engine) const NO_DATABASE: [u8; DATABASE_BYTES] = [0; DATABASE_BYTES];
/// The zero and the time that precede the name of a pair in its row of the expiry queue.
const QUEUE_HEAD_BYTES: usize = 9;

impl Shard {
    /// The shard of a key; `None` for metadata and link tombstones, which every node has.
    pub fn of_key(space: Space, key: &[u8]) -> Option<Shard> {
        let home = match space {
            Space::Meta => return None,
            Space::Index if key.starts_with(&NO_DATABASE) => return None,
            Space::Index => entry_home(key.get(INDEX_BYTES..).unwrap_or_default()),
            Space::Document => key.last_chunk().map_or_else(|| hash(key), |id| record_home(DocumentId(*id))),
            Space::KeyValue => pair_home(key.get(DATABASE_BYTES..).unwrap_or_default()),
        };
        Some(Shard::of_home(home))
    }

    /// The shard of a record.
    pub fn of_record(id: DocumentId) -> Shard {
        Shard::of_home(record_home(id))
    }
}

impl ShardSet {
    /// The shards that may have keys of a range: one for the children or the links of a record, otherwise all.
    pub fn of_range(space: Space, range: &KeyRange) -> ShardSet {
        match space {
            _ if range.is_empty() => ShardSet::EMPTY,
            Space::Meta => ShardSet::EMPTY,
            Space::Index if range.start.starts_with(&NO_DATABASE) => {
                if range.is_within_prefix(DATABASE_BYTES) {
                    ShardSet::EMPTY
                } else {
                    ShardSet::ALL
                }
            }
            Space::Index if range.is_within_prefix(INDEX_BYTES + UUID_ELEMENT_BYTES) => {
                key::leading_uuid(&range.start[INDEX_BYTES..]).map_or(ShardSet::ALL, |id| Shard::of_record(id).into())
            }
            Space::Index | Space::Document | Space::KeyValue => ShardSet::ALL,
        }
    }
}

/// A version 8 UUID encodes its home, so that a record can be colocated with another.
fn record_home(DocumentId(id): DocumentId) -> u16 {
    if id[6] >> 4 == 8 { u16::from_be_bytes([id[14], id[15]]) } else { hash(&id) }
}

/// An entry that starts with a reference is colocated with the referenced record, and any other entry with its own
/// record. A unique entry, which has no id in its key, is placed by the hash of its value.
fn entry_home(tuple: &[u8]) -> u16 {
    if let Some(parent) = key::leading_uuid(tuple) {
        return record_home(parent);
    }
    let mut rest = tuple;
    while let Some(direction) = key::leading_direction(rest)
        && key::split(&mut rest, direction).is_ok()
    {
        // The last elements of a unique tuple may have this length too. Such a value still has exactly one home.
        if let Ok(id) = rest.try_into() {
            return record_home(DocumentId(id));
        }
    }
    hash(tuple)
}

/// An expiry queue row is colocated with its pair.
fn pair_home(name: &[u8]) -> u16 {
    hash(if name.first() == Some(&0) { name.get(QUEUE_HEAD_BYTES..).unwrap_or_default() } else { name })
}

fn hash(bytes: &[u8]) -> u16 {
    (crc32c::crc32c(bytes) >> 16) as u16
}
