//! A new cluster of one node that begins with what a backup holds.
//!
//! Its log begins where the backup ends, so that no node ever takes an empty store for all that there was.

use super::forced_recovery::{applier, write_checkpoint_record};
use crate::Result;
use crate::options::NodeOptions;
use crate::raft::{self, Payload};
use crate::raft_loop::ApplyTask;
use crate::recovery::{self, FIRST_NODE};
use crate::state_machine::{MemberTable, watermark};
use serde::Serialize;
use vivarium_storage::engine::Position;
use vivarium_storage::{Restoring, Result as StorageResult, Store, Version, Wal};

/// What a restored data folder is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Restored {
    /// The new cluster's id.
    pub cluster: String,
    /// The newest commit of what it began with: the time of the restore, or later than all that the backup holds. Nothing
    /// older can be read.
    pub version: Version,
}

/// Makes a new data folder, with the chunks of a store, the first node of a new cluster. The folder must be missing, empty,
/// or left by an attempt that was broken off. Until all is there it is no data folder; when this fails it is as it was.
///
/// # Errors
/// Those of the folder; `Corrupt` for a chunk that is damaged, missing or out of order; whatever `chunks` yields.
pub async fn restore(
    options: &NodeOptions,
    chunks: &mut (dyn Iterator<Item = StorageResult<Vec<u8>>> + Send),
) -> Result<Restored> {
    let restoring = Restoring::begin(&options.dir)?;
    let folder = restoring.folder();
    let identity = recovery::identify(folder, &options.runtime)?;
    let store = Store::restore(&folder.store(), options.store.clone(), chunks)?;
    let wal = Wal::open(&folder.log(), options.wal.clone(), &options.runtime)?;
    let position = reset_membership(&store, &wal, options)?;
    store.persist()?;
    let closed = store.closed();
    drop(store);
    closed.await;
    write_checkpoint_record(wal, position, raft::configuration_of(vec![FIRST_NODE]), None).await?;
    // As any start does: what cannot be opened is not handed over.
    let opened = recovery::recover(folder, options)?;
    assert!(opened.store.position() == position, "the log begins where the store ends");
    opened.wal.close();
    let closed = opened.store.closed();
    drop(opened);
    closed.await;
    restoring.end()?;
    Ok(Restored { cluster: identity.cluster.to_string(), version: position.version })
}

/// Entries that are in no log: the nodes of the cluster that was copied are forgotten, this one votes alone, and what was
/// before now cannot be read. Commits and answers from here on are later than whatever that cluster gave out.
fn reset_membership(store: &Store, wal: &Wal, options: &NodeOptions) -> Result<Position> {
    let Position { index, term, version } = store.position();
    let encoded = MemberTable::read(&store.snapshot())?.clear_command(version);
    let version = Version(options.runtime.now_micros().max(version.0 + 1));
    let payloads = [
        Payload::Command(encoded.finish(version)),
        Payload::Command(watermark(version, version)),
        Payload::Configuration(raft::configuration_of(vec![FIRST_NODE])),
    ];
    let tasks = payloads.into_iter().zip(index + 1..);
    let tasks = tasks.map(|(payload, index)| ApplyTask { index, term: term + 1, payload, responder: None });
    applier(store, wal, options).replay(tasks.collect())?;
    Ok(store.position())
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests;
