//! Transactions on the shard map and the regions.

use super::{CommitOptions, Consistency, Transaction};
use crate::running_node::RunningNode;
use crate::shards::{Regions, ShardMap};
use crate::{Error, Result};
use std::sync::Arc;
use vivarium_storage::Space;
use vivarium_storage::runtime::Instant;

impl Transaction {
    /// The shard map, if there is one. It joins the read set.
    pub(crate) fn shard_map(&mut self) -> Result<Option<ShardMap>> {
        let key = ShardMap::KEY.into();
        self.depend_on(Space::Meta, &key);
        Ok(self.peek(&key)?.map(|cell| ShardMap::decode(&cell.value)).transpose()?)
    }

    pub(crate) fn put_shard_map(&mut self, map: &ShardMap) {
        debug_assert!(map.is_consistent(), "a shard has no holder, or its holder copies it: {map:?}");
        self.put(Space::Meta, ShardMap::KEY.into(), map.encode());
    }

    /// The regions. They join the read set.
    pub(crate) fn regions(&mut self) -> Result<Regions> {
        let key = Regions::KEY.into();
        self.depend_on(Space::Meta, &key);
        Ok(self.peek(&key)?.map(|cell| Regions::decode(&cell.value)).transpose()?.unwrap_or_default())
    }

    /// The last entry of the log that its snapshot has.
    pub(crate) fn index(&self) -> u64 {
        self.snapshot.position().index
    }
}

/// Changes the shard map, with retries. `change` must be idempotent.
///
/// # Errors
/// `Refused` if there is no map; errors of `change`; transaction errors.
pub(crate) async fn update_shard_map(
    node: &Arc<RunningNode>,
    deadline: Instant,
    change: impl Fn(&mut ShardMap) -> Result<()>,
) -> Result<()> {
    loop {
        let mut transaction = Transaction::begin(node.clone(), Consistency::Strong, deadline).await?;
        let unsharded = || Error::Refused("every node holds all data, and no shards move".to_owned());
        let before = transaction.shard_map()?.ok_or_else(unsharded)?;
        let mut map = before.clone();
        change(&mut map)?;
        if map == before {
            return Ok(());
        }
        transaction.put_shard_map(&map);
        match transaction.commit(CommitOptions::default(), deadline).await {
            // Reading the map again resolves an unknown outcome.
            Err(Error::Conflict | Error::UnknownOutcome) => {}
            committed => return committed.map(drop),
        }
    }
}
