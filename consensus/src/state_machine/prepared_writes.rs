//! The two halves of a two-phase commit: the decision holds every key, and the parts (prepared writes) hold the values
//! of records and pairs. docs/internals/format.md, "Two-phase commits".

use super::command::Commit;
use serde::{Deserialize, Serialize};
use vivarium_storage::engine::{Bytes, Shard, ShardSet};
use vivarium_storage::{Space, Version};

/// Ties a decision to its parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PreparedTransaction {
    /// A hash of the values, so that equal ids mean equal parts.
    pub id: u128,
    /// The leader accepts no decision at or after this version, so a part may be deleted once the log has passed it.
    pub expires: Version,
}

/// All values that a transaction writes into some shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PreparedWrites {
    pub prepared: PreparedTransaction,
    pub shards: ShardSet,
    pub values: Vec<PreparedValue>,
}

/// The value of one write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PreparedValue {
    /// The write's index in the decision.
    pub nth: usize,
    /// The number of its shard.
    pub shard: u8,
    pub value: Bytes,
}

/// A commit in which the values of records and pairs are empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Decision {
    pub prepared: PreparedTransaction,
    pub commit: Commit,
}

/// The shard whose part carries the value of a key; `None` if the value stays in the decision.
pub(crate) fn part_shard(space: Space, key: &[u8]) -> Option<Shard> {
    matches!(space, Space::Document | Space::KeyValue).then(|| Shard::of_key(space, key)).flatten()
}

impl PreparedWrites {
    /// A part with no shards.
    pub fn empty(prepared: PreparedTransaction) -> PreparedWrites {
        PreparedWrites { prepared, shards: ShardSet::EMPTY, values: Vec::new() }
    }

    /// Restricts the part to `shards`.
    pub fn only(&self, shards: ShardSet) -> PreparedWrites {
        let is_wanted = |value: &&PreparedValue| Shard::new(value.shard).is_some_and(|shard| shards.contains(shard));
        let values = self.values.iter().filter(is_wanted).cloned().collect();
        PreparedWrites { prepared: self.prepared, shards: self.shards & shards, values }
    }

    /// Adds the shards of another part of the same transaction.
    pub fn merge(&mut self, other: &PreparedWrites) {
        let PreparedWrites { shards, values, .. } = other.only(ShardSet::ALL - self.shards);
        self.shards = self.shards | shards;
        self.values.extend(values);
    }

    /// Bytes of its values.
    pub fn bytes(&self) -> usize {
        self.values.iter().map(|value| value.value.len()).sum()
    }
}

impl Decision {
    /// The shards that have a part.
    pub fn shards(&self) -> ShardSet {
        let puts = self.commit.mutations.iter().filter(|write| write.value.is_some());
        puts.filter_map(|write| part_shard(write.space, &write.key)).collect()
    }

    /// The commit with the values of `part`. Those of other shards stay empty.
    pub fn complete(mut self, part: &PreparedWrites) -> Commit {
        for PreparedValue { nth, value, .. } in &part.values {
            if let Some(write) = self.commit.mutations.get_mut(*nth) {
                write.value = Some((**value).into());
            }
        }
        self.commit
    }
}
