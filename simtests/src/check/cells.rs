//! The cells of a database as checkers compare them, and whose they are by docs/internals/format.md.

use std::collections::BTreeMap;
use vivarium_storage::Space;

/// By space and key: the version that wrote a cell, and a hash of its value.
pub type Cells = BTreeMap<(Space, Vec<u8>), (u64, u64)>;

/// The first bytes of keys in the meta space that no database's id follows.
const IDEMPOTENCY: u8 = 0x02;
pub(super) const VOTERS: u8 = 0x03;
pub(super) const MEMBERS: u8 = 0x07;
pub(super) const SHARD_MAP: u8 = 0x0f;
pub(super) const LEVELS: u8 = 0x10;
pub(super) const LOST_VERSIONS: u8 = 0x13;
const AMBIGUOUS_TIMES: u8 = 0x20;
/// The first byte of catalogs and markers.
const CATALOGS: u8 = 0x01;
/// Database ids are below this; markers use the rest.
const DATABASE_ID_END: u32 = 1 << 30;
const CLUSTER_MARKERS: u32 = 1 << 8;

/// The id of the database that a cell belongs to; `None` for the cluster's. It does not ask the product, so that a
/// prefix that a purge or a backup forgets is noticed.
pub fn owner(space: Space, key: &[u8]) -> Option<u32> {
    let number = |at: usize| Some(u32::from_be_bytes(*key.get(at..)?.first_chunk()?));
    let id = match (space, *key.first()?) {
        (Space::Meta, IDEMPOTENCY | VOTERS | MEMBERS | SHARD_MAP | LEVELS | LOST_VERSIONS | AMBIGUOUS_TIMES) => {
            return None;
        }
        (Space::Meta, CATALOGS) => match number(1)? {
            // The markers of revocations, of the cluster and of keyrings, and of link tombstones.
            marker if marker / DATABASE_ID_END == 1 => marker - DATABASE_ID_END,
            marker if marker / DATABASE_ID_END == 2 => (marker % DATABASE_ID_END).checked_sub(CLUSTER_MARKERS)?,
            marker if marker / DATABASE_ID_END == 3 => u32::MAX - marker,
            id => id,
        },
        (Space::Meta, _) => number(1)?,
        // Link tombstones lie in an index of no database, which has their database's id.
        (Space::Index, _) if number(0)? == 0 => number(4)?,
        _ => number(0)?,
    };
    (id > 0).then_some(id)
}

/// A cell's place, for messages.
pub fn describe((space, key): &(Space, Vec<u8>)) -> String {
    format!("{space:?} {}", key.escape_ascii())
}
