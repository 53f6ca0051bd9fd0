//! The member table: one row for each node that ever belonged to the cluster, written by ordinary commits.
//!
//! Node ids ascend and are never reused, so the row of a removed node is kept.

use super::FeatureLevel;
use crate::{Error, Result};
use std::collections::BTreeMap;
use std::path::PathBuf;
use vivarium_storage::engine::Scan;
use vivarium_storage::{Key, KeyRange, MetaKind, Mutation, Snapshot, Space};

/// The first byte of the rows' keys in [`Space::Meta`]; the node's id follows, big-endian.
pub(crate) const MEMBER_PREFIX: u8 = MetaKind::Member as u8;
const FORMAT: u8 = 1;
const REMOVED_FLAG: u8 = 1;
const REPLACES_FLAG: u8 = 2;
/// Format, flags and join id.
const HEADER_BYTES: usize = 18;
/// Bound on the rows read: more nodes than a cluster will ever have had.
const ROWS_MAX: usize = 10_000;

/// Identifies a join attempt, so that a retry gets the same node id.
pub(crate) type JoinId = [u8; 16];

/// The row of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MemberRecord {
    /// Its peer address.
    pub address: String,
    /// Its join id; zeros for the first node.
    pub join_id: JoinId,
    /// It is marked removed, though it may still be in the Raft configuration.
    pub removed: bool,
    /// The node that it replaced after a log loss.
    pub replaces: Option<u64>,
}

/// All rows, by node id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberTable {
    rows: BTreeMap<u64, MemberRecord>,
}

impl MemberTable {
    /// The member table as of a snapshot.
    ///
    /// # Errors
    /// Storage errors; `Corrupt` for a malformed row.
    pub fn read(snapshot: &Snapshot) -> Result<MemberTable> {
        let rows = snapshot.scan(Space::Meta, &member_scan(), snapshot.version())?;
        let mut member_table = MemberTable::default();
        for row in rows {
            let (key, cell) = row?;
            member_table.add(&key, &cell.value)?;
        }
        Ok(member_table)
    }

    pub fn add(&mut self, key: &[u8], value: &[u8]) -> Result<()> {
        let node = key.get(1..).and_then(|rest| Some(u64::from_be_bytes(rest.try_into().ok()?)));
        let row = node.zip(MemberRecord::decode(value));
        let (node, record) = row.ok_or_else(|| corrupt(key))?;
        self.rows.insert(node, record);
        Ok(())
    }

    /// The row of one member.
    pub fn get(&self, node: u64) -> Option<&MemberRecord> {
        self.rows.get(&node)
    }

    /// True if the node has never been clustered.
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// All nodes that ever belonged to the cluster, in ascending order.
    pub fn rows(&self) -> impl Iterator<Item = (u64, &MemberRecord)> {
        self.rows.iter().map(|(node, row)| (*node, row))
    }

    /// The members that are not marked removed, in ascending order.
    pub fn present(&self) -> impl Iterator<Item = (u64, &MemberRecord)> {
        self.rows().filter(|(_, row)| !row.removed)
    }

    /// True if the node is marked removed.
    pub fn is_removed(&self, node: u64) -> bool {
        self.rows.get(&node).is_some_and(|row| row.removed)
    }

    /// True if the node is marked removed and a later member has taken over its address.
    pub fn has_lost_address(&self, node: u64) -> bool {
        let Some(row) = self.rows.get(&node).filter(|row| row.removed) else { return false };
        self.present().any(|(other, successor)| other > node && successor.address == row.address)
    }

    /// The writes that leave `own` as the only member that is not marked removed.
    pub fn keep_only(&self, own: u64) -> Vec<Mutation> {
        let invert = |(node, row): (u64, &MemberRecord)| {
            let value = MemberRecord { removed: !row.removed, ..row.clone() }.encode();
            Mutation { space: Space::Meta, key: member_key(node), value: Some(value.into()) }
        };
        self.rows().filter(|(node, row)| row.removed == (*node == own)).map(invert).collect()
    }

    /// The writes that delete all members and their feature levels, for a new cluster.
    pub fn delete_all(&self) -> Vec<Mutation> {
        let keys = self.rows.keys().flat_map(|node| [member_key(*node), FeatureLevel::key(*node)]);
        keys.map(|key| Mutation { space: Space::Meta, key, value: None }).collect()
    }

    /// A table from (node id, is removed) pairs.
    #[cfg(test)]
    pub fn of(nodes: &[(u64, bool)]) -> MemberTable {
        let row = |removed| MemberRecord { removed, ..MemberRecord::new(JoinId::default(), "") };
        MemberTable { rows: nodes.iter().map(|(node, removed)| (*node, row(*removed))).collect() }
    }

    pub fn next_id(&self) -> u64 {
        self.rows.keys().next_back().map_or(2, |last| last + 1)
    }

    /// Looks up an earlier attempt with the same join id.
    pub fn prior_join(&self, join_id: JoinId, address: &str) -> Option<PriorJoin> {
        let (id, row) = self.rows.iter().find(|(_, row)| row.join_id == join_id)?;
        if row.removed {
            return Some(PriorJoin::Removed(*id));
        }
        let moved = MemberRecord { address: address.into(), ..row.clone() };
        let rows = if moved == *row { Vec::new() } else { vec![(*id, moved)] };
        Some(PriorJoin::Known(*id, rows))
    }
}

/// The result of an earlier attempt with the same join id.
pub(crate) enum PriorJoin {
    /// The assigned id, and the row to write if the address has changed.
    Known(u64, Vec<(u64, MemberRecord)>),
    /// The assigned id, which has since been removed.
    Removed(u64),
}

impl MemberRecord {
    /// True unless the node is marked removed and has left the Raft configuration. Until then it is needed: with two
    /// voters, both must commit the removal of either.
    pub fn belongs(&self, is_counted: bool) -> bool {
        !self.removed || is_counted
    }

    pub fn new(join_id: JoinId, address: &str) -> MemberRecord {
        MemberRecord { address: address.into(), join_id, removed: false, replaces: None }
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + self.address.len());
        bytes.push(FORMAT);
        bytes.push(
            if self.removed { REMOVED_FLAG } else { 0 } | if self.replaces.is_some() { REPLACES_FLAG } else { 0 },
        );
        bytes.extend_from_slice(&self.join_id);
        if let Some(replaced) = self.replaces {
            bytes.extend_from_slice(&replaced.to_be_bytes());
        }
        bytes.extend_from_slice(self.address.as_bytes());
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<MemberRecord> {
        let (header, rest) = bytes.split_at_checked(HEADER_BYTES)?;
        let flags = header[1];
        if header[0] != FORMAT || flags & !(REMOVED_FLAG | REPLACES_FLAG) != 0 {
            return None;
        }
        let (replaces, address) = if flags & REPLACES_FLAG == 0 {
            (None, rest)
        } else {
            let (id, address) = rest.split_first_chunk()?;
            (Some(u64::from_be_bytes(*id)), address)
        };
        Some(MemberRecord {
            address: String::from_utf8(address.to_vec()).ok()?,
            join_id: header[2..].try_into().expect("the header's length is fixed"),
            removed: flags & REMOVED_FLAG != 0,
            replaces,
        })
    }
}

pub(crate) fn member_key(node: u64) -> Key {
    [&[MEMBER_PREFIX][..], &node.to_be_bytes()].concat().into()
}

pub(crate) fn member_scan() -> Scan {
    Scan {
        range: KeyRange { start: [MEMBER_PREFIX].into(), end: [MEMBER_PREFIX + 1].into() },
        reverse: false,
        limit: ROWS_MAX,
    }
}

fn corrupt(key: &[u8]) -> Error {
    let detail = format!("the row {key:?} was not written by a release that this one knows");
    vivarium_storage::Error::Corrupt { what: "directory", path: PathBuf::from("store"), detail }.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_encoding_is_stable() {
        let row = MemberRecord { removed: true, ..MemberRecord::new([7; 16], "a:1") };
        assert_eq!(row.encode(), [&[1, 1][..], &[7; 16], b"a:1"].concat());
        assert_eq!(MemberRecord::decode(&row.encode()), Some(row.clone()));
        let row = MemberRecord { removed: false, replaces: Some(3), ..row };
        assert_eq!(row.encode(), [&[1, 2][..], &[7; 16], &[0, 0, 0, 0, 0, 0, 0, 3], b"a:1"].concat());
        assert_eq!(MemberRecord::decode(&row.encode()), Some(row));
        for bad in [&[][..], &[1; 17], &[2; 30], &[1, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 65]] {
            assert_eq!(MemberRecord::decode(bad), None, "{bad:?}");
        }
    }

    #[test]
    fn a_removed_node_loses_its_address_to_its_replacement() {
        let row = |removed, address| MemberRecord { removed, ..MemberRecord::new([0; 16], address) };
        let rows = [(1, row(false, "a:1")), (2, row(true, "b:1")), (3, row(true, "c:1")), (4, row(false, "c:1"))];
        let member_table = MemberTable { rows: BTreeMap::from(rows) };
        assert_eq!([1, 2, 3, 4].map(|node| member_table.has_lost_address(node)), [false, false, true, false]);
    }

    #[test]
    fn a_node_id_is_never_reused() {
        let row = |removed| MemberRecord { removed, ..MemberRecord::new([0; 16], "") };
        let mut member_table = MemberTable::default();
        assert_eq!(member_table.next_id(), 2, "the first node needs no row to have its number");
        member_table.rows = BTreeMap::from([(1, row(false)), (4, row(true))]);
        assert_eq!(member_table.next_id(), 5);
        assert_eq!(member_table.present().map(|(node, _)| node).collect::<Vec<_>>(), [1]);
    }
}
