//! The regions of the members, and those that the leader prefers. One row: docs/internals/format.md, "Shards".
//!
//! Invariant: a region decides where data, votes and the leader are, and never what an answer is.

use crate::encoding;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use vivarium_storage::{Error, MetaKind, Result, Snapshot, Space};

const FORMAT: u8 = 1;

/// The regions of a cluster. Without the row, all nodes are in the region with the empty name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Regions {
    /// The members that have named a region, by id.
    pub members: BTreeMap<u64, String>,
    /// Where the leader is to be, the best first.
    pub preferred: Vec<String>,
}

impl Regions {
    /// The key of its row in [`Space::Meta`], beside that of the shard map.
    pub const KEY: &[u8] = &[MetaKind::ShardMap as u8, 1];

    /// The regions in a snapshot.
    ///
    /// # Errors
    /// Storage errors.
    pub fn read(snapshot: &Snapshot) -> Result<Regions> {
        let cell = snapshot.get_many(Space::Meta, &[Regions::KEY.into()], snapshot.version())?.pop().flatten();
        cell.map_or(Ok(Regions::default()), |cell| Regions::decode(&cell.value))
    }

    /// The region of a node.
    pub fn of(&self, node: u64) -> &str {
        self.members.get(&node).map_or("", String::as_str)
    }

    /// The position of a node's region among the preferred ones. All others share the last.
    pub fn rank(&self, node: u64) -> usize {
        self.preferred.iter().position(|region| region == self.of(node)).unwrap_or(self.preferred.len())
    }

    /// The value of its row.
    ///
    /// # Panics
    /// Never: strings and numbers can always be encoded.
    pub fn encode(&self) -> Vec<u8> {
        encoding::append(vec![FORMAT], self)
    }

    /// Decodes the output of [`Regions::encode`].
    ///
    /// # Errors
    /// `Corrupt`.
    pub fn decode(row: &[u8]) -> Result<Regions> {
        let regions = row.strip_prefix(&[FORMAT]).and_then(|rest| postcard::from_bytes(rest).ok());
        let detail = || format!("{} bytes in format {:?}", row.len(), row.first());
        regions.ok_or_else(|| Error::Corrupt { what: "regions", path: "store".into(), detail: detail() })
    }

    /// Regions named by letters, for the nodes from 1 on.
    #[cfg(test)]
    pub(crate) fn lettered(members: &str, preferred: &str) -> Regions {
        Regions {
            members: (1..).zip(members.chars().map(String::from)).collect(),
            preferred: preferred.chars().map(String::from).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_encoding_is_stable() {
        let regions = Regions::lettered("ab", "b");
        assert_eq!(regions.encode(), [1, 2, 1, 1, b'a', 2, 1, b'b', 1, 1, b'b']);
        assert_eq!(Regions::decode(&regions.encode()).unwrap(), regions);
        assert!(Regions::decode(&[2, 0, 0]).is_err() && Regions::decode(&[1, 1]).is_err());
    }
}
