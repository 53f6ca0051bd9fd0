//! Restores a backup as a new single-node cluster.
//!
//! The log starts at the backup's position, so that no node can mistake an empty store for the complete state.

mod replay;

pub use replay::LoggedCommit;

use super::forced_recovery::{check_has_all_shards, write_checkpoint_record};
use crate::Result;
use crate::options::NodeOptions;
use crate::raft::{self, Payload};
use crate::recovery::{self, FIRST_NODE};
use crate::state_machine::{Entry, MemberTable, StateMachine, recovery_commit, watermark};
use serde::Serialize;
use vivarium_storage::engine::{Position, Scan};
use vivarium_storage::key::InCopy;
use vivarium_storage::{
    Key, KeyRange, MetaKind, Mutation, RestoreMarker, Result as StorageResult, Snapshot, Space, Store, Version, Wal,
};

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Restored {
    /// The new cluster's id.
    pub cluster: String,
    /// The oldest readable version: the time of the restore, and in any case later than every commit in the backup.
    pub version: Version,
}

/// Creates the first node of a new cluster from the chunks of a store. The folder must be missing, empty, or left by an
/// interrupted restore. It becomes a valid data folder only on completion; a failure leaves it as it was.
///
/// # Errors
/// Data folder errors; `Corrupt` for a chunk that is damaged, missing or out of order; errors from `chunks`.
pub async fn restore(
    options: &NodeOptions,
    chunks: &mut (dyn Iterator<Item = StorageResult<Vec<u8>>> + Send),
) -> Result<Restored> {
    restore_and_replay(options, chunks, &mut std::iter::empty(), &|_| Ok(Vec::new())).await
}

/// As [`restore`], and applies the commits that followed the snapshot. `marks` gets the resulting state, and returns
/// further writes for the restore's own commit.
///
/// # Errors
/// As [`restore`]; `Corrupt` for commits that are out of order; errors from `commits` and `marks`.
pub async fn restore_and_replay(
    options: &NodeOptions,
    chunks: &mut (dyn Iterator<Item = StorageResult<Vec<u8>>> + Send),
    commits: &mut (dyn Iterator<Item = StorageResult<LoggedCommit>> + Send),
    marks: &(dyn Fn(&Snapshot) -> Result<Vec<Mutation>> + Sync),
) -> Result<Restored> {
    let restoring = RestoreMarker::begin(&options.dir)?;
    let folder = restoring.folder();
    let identity = recovery::identify(folder, &options.runtime)?;
    let store = Store::restore(&folder.store(), options.store.clone(), chunks)?;
    check_has_all_shards(&store)?;
    replay::replay(&store, commits)?;
    let wal = Wal::open(&folder.log(), options.wal.clone(), &options.runtime)?;
    let marked = marks(&store.snapshot())?;
    let position = reset_membership(&store, options, marked)?;
    store.persist()?;
    let closed = store.closed();
    drop(store);
    closed.await;
    write_checkpoint_record(wal, position, raft::configuration_of(vec![FIRST_NODE]), None).await?;
    // Verify that the folder opens before declaring it complete.
    let opened = recovery::recover(folder, options)?;
    assert!(opened.store.position() == position, "the log begins where the store ends");
    opened.wal.close();
    let closed = opened.store.closed();
    drop(opened);
    closed.await;
    restoring.end()?;
    Ok(Restored { cluster: identity.cluster.to_string(), version: position.version })
}

/// Applies synthetic entries that clear the member table, move the watermark to now and make this node the sole voter.
/// New versions are later than all that the source cluster issued.
fn reset_membership(store: &Store, options: &NodeOptions, marks: Vec<Mutation>) -> Result<Position> {
    let Position { index, term, version } = store.position();
    let mut writes = MemberTable::read(&store.snapshot())?.delete_all();
    for key in cells_of_the_original(store)? {
        if writes.iter().all(|write| write.key != key) {
            writes.push(Mutation { space: Space::Meta, key, value: None });
        }
    }
    writes.extend(marks);
    let (version, command) = recovery_commit(version, writes, &options.runtime);
    let payloads = [
        Payload::Command(command.into()),
        Payload::Command(watermark(version, version).into()),
        Payload::Configuration(raft::configuration_of(vec![FIRST_NODE])),
    ];
    let entries = payloads.into_iter().zip(index + 1..);
    let entries = entries.map(|(payload, index)| Entry::without_waiter(index, term + 1, payload));
    StateMachine::new(store.clone()).apply(entries.collect())?;
    Ok(store.position())
}

/// The keys of the cells that a copy must not have.
fn cells_of_the_original(store: &Store) -> Result<Vec<Key>> {
    let (snapshot, mut keys) = (store.snapshot(), Vec::new());
    for kind in MetaKind::ALL.iter().filter(|kind| kind.guards().copy == InCopy::Deleted) {
        let scan = Scan { range: KeyRange::prefix(&[*kind as u8]), reverse: false, limit: usize::MAX };
        for row in snapshot.scan(Space::Meta, &scan, snapshot.version())? {
            keys.push(Key::from(&*row?.0));
        }
    }
    Ok(keys)
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
