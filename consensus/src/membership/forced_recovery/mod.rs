//! Forced recovery from a lost majority: one survivor becomes the sole voter, with the shards and the log entries of
//! all survivors, and the possible data loss is reported.
//!
//! The checkpoint record in the log is the atomic commit point. Rationale: docs/decisions/clusters.md#forced-recovery.

mod history;
mod plan;
mod survivor;

pub use survivor::SurvivorReport;

use crate::options::NodeOptions;
use crate::raft::{self, Payload};
use crate::recovery;
use crate::shards::{Replicas, ShardMap};
use crate::state_machine::{Entry, MemberTable, StateMachine, recovery_commit};
use crate::{Error, Result};
use plan::Plan;
use serde::Serialize;
use std::path::PathBuf;
use survivor::{Log, Survivor};
use tokio::sync::oneshot;
use vivarium_storage::engine::{Position, ShardSet};
use vivarium_storage::runtime::{BoxFuture, mutant};
use vivarium_storage::wal::{GROUP, Record};
use vivarium_storage::{Epoch, Mutation, Space, Store, Version, Wal};

/// The state before a forced recovery, or its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveryReport {
    /// The cluster's id, which is unchanged.
    pub cluster: String,
    /// The survivor that continues.
    pub node: u64,
    /// The previous voters, as far as the survivors know.
    pub voters: Vec<u64>,
    /// The nodes that the recovery removes.
    pub others: Vec<u64>,
    /// The last entry in any survivor's store.
    pub applied_index: u64,
    /// The last entry that is kept. The recovery applies the log up to it.
    pub last_index: u64,
    /// The term of that entry.
    pub last_term: u64,
    /// The newest commit in any survivor's store: before the recovery, or after it if it was performed. Versions are
    /// microseconds since 1970.
    pub version: Version,
    /// False for a dry run.
    pub forced: bool,
    /// Why the log of the survivor that continues is unusable, if it is. Its store and the readable entries after it
    /// are used.
    pub damage: Option<String>,
    /// An upper bound on the entries that this damage has destroyed; `None` if unknown.
    pub entries_lost: Option<u64>,
    /// The entries after `last_index`. They begin with a large transaction whose values no survivor has.
    pub entries_dropped: u64,
    /// The number of replicas, which is kept; `None` if every node holds all data.
    pub replicas: Option<u8>,
    /// The folders, in the order given.
    pub survivors: Vec<SurvivorReport>,
}

/// As [`recover_with`], from one folder.
///
/// # Errors
/// As [`recover_with`].
pub async fn recover(options: &NodeOptions, force: bool) -> Result<RecoveryReport> {
    recover_with(options, &[], force).await
}

/// Makes the node in a closed data folder the sole voter of its cluster; without `force`, only reports the
/// consequences. The closed folders `others` contribute their shards and log entries, and keep them. Writes that none
/// of the folders holds are lost. The other nodes must never restart with their old data: together they could still
/// form the old majority, although the recovered cluster rejects them.
///
/// A node with a damaged log continues from its store. For a single node, that is the whole recovery. A replacement
/// that the node still waits for is cancelled.
///
/// # Errors
/// `Refused` if a folder holds no node, the node is already the sole voter, or the folders lack shards or do not belong
/// together; storage errors.
pub fn recover_with<'f>(
    options: &'f NodeOptions,
    others: &'f [PathBuf],
    force: bool,
) -> BoxFuture<'f, Result<RecoveryReport>> {
    Box::pin(async move {
        let dirs = [&options.dir].into_iter().chain(others);
        let mut survivors = dirs.map(|dir| Survivor::open(dir, options)).collect::<Result<Vec<_>>>()?;
        let (own, plan) = (&survivors[0], Plan::of(&survivors)?);
        let mut report = report(&plan, &survivors, force);
        let is_alone =
            report.others.is_empty() && report.voters == [report.node] && !own.folder.awaits_replacement()?;
        match &own.log {
            Log::Intact { .. } if is_alone => {
                return Err(Error::Refused(format!(
                    "node {} is the only node of its cluster: there is nothing to recover, start it",
                    report.node
                )));
            }
            _ if !force => return Ok(report),
            Log::Damaged { salvage, .. } if is_alone && others.is_empty() && salvage.is_sole_voter(report.node) => {
                recovery::install_salvaged_log(&own.folder, options, salvage)?;
                return Ok(report);
            }
            Log::Intact { .. } | Log::Damaged { .. } => {}
        }
        let epochs = survivors.iter().map(|each| each.identity.epoch.0 + 1);
        let epoch = Epoch(epochs.fold(options.runtime.now_micros(), u64::max));
        let incoming = build_incoming(&plan, &survivors, options).inspect_err(|_| {
            // The disk may be full. A start would delete the unfinished store too.
            let _ = own.folder.discard().and_then(|()| own.folder.remove_leftovers());
        })?;
        drop(plan);
        report.version = install(survivors.swap_remove(0), incoming, epoch, options).await?.version;
        Ok(report)
    })
}

/// Refuses a store that lacks some shards.
pub(super) fn check_has_all_shards(store: &Store) -> Result<()> {
    let missing = ShardSet::ALL - store.snapshot().holdings().held;
    if missing.is_empty() { Ok(()) } else { Err(Error::Refused(format!("only other nodes have {missing}"))) }
}

/// The write that makes every node hold all data again, if there is a shard map.
fn delete_shard_map(store: &Store) -> Result<Option<Mutation>> {
    let delete = |_| Mutation { space: Space::Meta, key: ShardMap::KEY.into(), value: None };
    Ok(ShardMap::read(&store.snapshot())?.map(delete))
}

/// Durably restarts the log at `position`, and closes it.
///
/// # Errors
/// Log I/O errors.
pub(super) async fn write_checkpoint_record(
    wal: Wal,
    position: Position,
    configuration: Vec<u8>,
    hard_state: Option<&[u8]>,
) -> Result<()> {
    let advance_hard_state =
        raft::advance_hard_state(hard_state, position.term, position.index).expect("its term was read from it");
    let records = vec![
        Record::Checkpoint { index: position.index, term: position.term, payload: configuration },
        Record::HardState { payload: advance_hard_state },
    ];
    let (done, durable) = oneshot::channel();
    // The receiver may be dropped; the next start then recovers from what is on disk.
    wal.append(GROUP, records, Box::new(move |written| drop(done.send(written))));
    let written = durable.await;
    wal.close();
    written.map_err(|_| Error::Stopped("the log is closed".to_owned()))??;
    Ok(())
}

fn report(plan: &Plan<'_>, survivors: &[Survivor], forced: bool) -> RecoveryReport {
    let (own, applied) = (&survivors[0], plan.history.furthest.position());
    let (damage, entries_lost) = match &own.log {
        Log::Intact { .. } => (None, Some(0)),
        Log::Damaged { reason, salvage } => (Some(reason.clone()), salvage.lost),
    };
    RecoveryReport {
        cluster: own.identity.cluster.to_string(),
        node: own.identity.node,
        voters: plan.voters.clone(),
        others: plan.nodes.iter().copied().filter(|node| *node != own.identity.node).collect(),
        applied_index: applied.index,
        last_index: plan.end,
        last_term: plan.history.term(plan.end).unwrap_or(applied.term),
        version: applied.version,
        forced,
        damage,
        entries_lost,
        entries_dropped: plan.history.last_index() - plan.end,
        replicas: plan.map.as_ref().filter(|map| map.replicas != Replicas::All).map(|map| map.replicas as u8),
        survivors: survivors.iter().map(Survivor::report).collect(),
    }
}

/// Builds the new store next to that of the first survivor. Two synthetic entries end it: one marks all other members
/// removed, one makes this node the sole voter.
fn build_incoming(plan: &Plan<'_>, survivors: &[Survivor], options: &NodeOptions) -> Result<Store> {
    let (folder, own) = (&survivors[0].folder, survivors[0].identity.node);
    let term = survivors.iter().try_fold(0, |term, each| each.term_max().map(|seen| seen.max(term)))? + 1;
    // A folder with a damaged log may still have the store of an earlier attempt.
    folder.discard()?;
    let store = plan.build(&folder.incoming(), options)?;
    let mut writes = MemberTable::read(&store.snapshot())?.keep_only(own);
    writes.extend(rewrite_shard_map(&store, own)?);
    let (_, command) = recovery_commit(store.position().version, writes, &options.runtime);
    // Empty entries take the place of those that are not kept, so that the checkpoint is beyond the node's own log.
    let empty = (plan.end..survivors[0].last_index()).map(|_| Payload::Nothing);
    let configuration = Payload::Configuration(raft::configuration_of(vec![own]));
    let payloads = empty.chain([Payload::Command(command.into()), configuration]);
    let entries = payloads.zip(plan.end + 1..).map(|(payload, index)| Entry::without_waiter(index, term, payload));
    StateMachine::new(store.clone()).apply(entries.collect())?;
    store.persist()?;
    Ok(store)
}

/// The write that gives all shards to `own`, and keeps the settings for the nodes that will join.
fn rewrite_shard_map(store: &Store, own: u64) -> Result<Option<Mutation>> {
    let is_kept = |map: &ShardMap| map.replicas != Replicas::All;
    let Some(before) = ShardMap::read(&store.snapshot())?.filter(is_kept) else { return delete_shard_map(store) };
    let mut map = ShardMap::fully_replicated([own]);
    (map.replicas, map.is_paused) = (before.replicas, before.is_paused);
    map.members.entry(own).or_default().zone = before.members.get(&own).map(|it| it.zone.clone()).unwrap_or_default();
    Ok(Some(Mutation { space: Space::Meta, key: ShardMap::KEY.into(), value: Some(map.encode().into()) }))
}

/// Commits to the incoming store with a checkpoint record, and installs it.
async fn install(own: Survivor, incoming: Store, epoch: Epoch, options: &NodeOptions) -> Result<Position> {
    let epoch_before = own.epoch()?;
    let Survivor { folder, identity, store, log } = own;
    let (position, closed) = (incoming.position(), [store.closed(), incoming.closed()]);
    drop((store, incoming));
    for store in closed {
        store.await;
    }
    let wal = match log {
        Log::Intact { wal, .. } => wal,
        Log::Damaged { salvage, .. } => {
            recovery::install_salvaged_log(&folder, options, &salvage)?;
            Wal::open(&folder.log(), options.wal.clone(), &options.runtime)?
        }
    };
    folder.begin_recovery(epoch_before, wal.recovered(GROUP).last)?;
    // Before the record: too late, a node that is being removed might be accepted. But no earlier, so that a failed
    // attempt leaves a member of the old cluster.
    if !mutant("forced-recovery-keeps-epoch") {
        folder.raise_epoch(epoch)?;
    }
    let (configuration, hard_state) = (raft::configuration_of(vec![identity.node]), wal.recovered(GROUP).hard_state);
    write_checkpoint_record(wal, position, configuration, hard_state.as_deref()).await?;
    // Ordinary startup recovery installs the new store.
    let recovered = recovery::open_log_and_store(&folder, options)?;
    assert!(recovered.store.position() == position, "the recovered store is installed");
    recovered.wal.close();
    folder.end_recovery()?;
    // Last, so that a crash cannot return the node to its old peers with votes or entries missing.
    folder.cancel_replacement()?;
    Ok(position)
}

#[cfg(test)]
#[cfg(not(madsim))]
mod merge_tests;
#[cfg(test)]
mod tests;
