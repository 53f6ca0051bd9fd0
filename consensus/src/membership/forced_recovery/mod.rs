//! Forced recovery from a lost majority: one survivor becomes the sole voter, and the possible data loss is reported.
//!
//! The checkpoint record in the log is the atomic commit point. Rationale: docs/decisions/0008.

use crate::options::NodeOptions;
use crate::raft::{self, Payload};
use crate::recovery::{self, Recovery, SalvageAssessment};
use crate::shards::ShardMap;
use crate::state_machine::{
    Entry, MemberTable, PrepareLog, StateMachine, command, recovery_commit, stored_configuration,
};
use crate::{Error, Result};
use serde::Serialize;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::oneshot;
use vivarium_storage::engine::{Position, ShardSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::wal::{GROUP, Record};
use vivarium_storage::{DataFolder, Epoch, Error as StorageError, Identity, Mutation, Space, Store, Version, Wal};

/// The maximum bytes of entries per log read.
const READ_BYTES_MAX: u64 = 4 << 20;

/// The state before a forced recovery, or its result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveryReport {
    /// The cluster's id, which is unchanged.
    pub cluster: String,
    /// The survivor.
    pub node: u64,
    /// The previous voters, as far as the survivor knows.
    pub voters: Vec<u64>,
    /// The nodes that the recovery removes.
    pub others: Vec<u64>,
    /// The last entry in the survivor's store.
    pub applied_index: u64,
    /// The last entry in its log. Those after the one in its store are applied by the recovery.
    pub last_index: u64,
    /// The term of that entry. Survivors are compared by term first, then by index.
    pub last_term: u64,
    /// The newest commit in the survivor's store: before the recovery, or after it if it was performed. Versions are
    /// microseconds since 1970.
    pub version: Version,
    /// False for a dry run.
    pub forced: bool,
    /// Why the log is unusable, if it is. The survivor then continues with its store and the readable entries after it.
    pub damage: Option<String>,
    /// An upper bound on the lost log entries; `None` if unknown.
    pub entries_lost: Option<u64>,
}

/// Makes the node in a closed data folder the sole voter of its cluster; without `force`, only reports the
/// consequences. Writes that only other nodes hold are lost. Those nodes must never restart with their old data:
/// together they could still form the old majority, although the recovered cluster rejects them.
///
/// A node with a damaged log continues from its store. For a single node, that is the whole recovery. A replacement
/// that the node still waits for is cancelled.
///
/// # Errors
/// `Refused` if the folder holds no node, one that is already the sole voter, or one that lacks shards; storage errors.
pub async fn recover(options: &NodeOptions, force: bool) -> Result<RecoveryReport> {
    // Opening it would create a data folder.
    if DataFolder::is_vacant(&options.dir)? {
        return Err(Error::Refused(format!(
            "the folder {} holds no node: it is empty (is a disk not mounted?)",
            options.dir.display()
        )));
    }
    let folder = DataFolder::open(&options.dir)?;
    let Some(identity) = folder.identity()? else {
        return Err(Error::Refused(format!("the folder {} holds no node", options.dir.display())));
    };
    let awaits_replacement = folder.awaits_replacement()?;
    if !awaits_replacement {
        // A replacement that has already reset the folder cannot be cancelled.
        recovery::check_no_replacement(&folder)?;
    }
    let (found, damage) = match recovery::open_log_and_store(&folder, options) {
        Err(Error::Storage(error @ StorageError::Corrupt { .. })) => {
            let Some(salvageable) = recovery::assess_salvage(&folder, options, identity.node)? else {
                return Err(error.into());
            };
            // Omit the error's advice, which is to run this command.
            let reason = recovery::lost_log(&folder, options)?.unwrap_or_else(|| error.to_string());
            check_holdings(salvageable.held)?;
            let damage = LogDamage { reason, lost: salvageable.lost };
            if !force {
                return Ok(damage.report(&identity, &salvageable, false));
            }
            recovery::install_salvaged_log(&folder, options, &salvageable)?;
            if salvageable.is_sole_voter(identity.node) && salvageable.others.is_empty() && !awaits_replacement {
                return Ok(damage.report(&identity, &salvageable, true));
            }
            (recovery::open_log_and_store(&folder, options)?, Some(damage))
        }
        found => (found?, None),
    };
    check_has_all_shards(&found.store)?;
    let snapshot = found.store.snapshot();
    let member_table = MemberTable::read(&snapshot)?;
    let stored = stored_configuration(&snapshot)?.or_else(|| found.recovered.checkpoint.clone());
    // After a crash the store may lag far behind the log, and may not contain any member yet.
    let logged = logged_changes(&found, snapshot.position().index)?;
    let mut named: BTreeSet<u64> = member_table.present().map(|(node, _)| node).collect();
    let (mut voters, mut learners) = match stored {
        Some(bytes) => raft::members_of(&bytes).map_err(|detail| corrupt(&found.store, detail))?,
        None => (vec![recovery::FIRST_NODE], Vec::new()),
    };
    for change in logged {
        named.extend(voters.iter().chain(&learners));
        (voters, learners) =
            raft::apply_change(&change, voters, learners).map_err(|detail| corrupt(&found.store, detail))?;
    }
    named.extend(voters.iter().chain(&learners));
    let others: BTreeSet<u64> = named.into_iter().filter(|node| *node != identity.node).collect();
    if others.is_empty() && voters == [identity.node] && !awaits_replacement {
        return Err(Error::Refused(format!(
            "node {} is the only node of its cluster: there is nothing to recover, start it",
            identity.node
        )));
    }
    let mut report = RecoveryReport {
        cluster: identity.cluster.to_string(),
        node: identity.node,
        voters,
        others: others.into_iter().collect(),
        applied_index: snapshot.position().index,
        last_index: found.recovered.last.0,
        last_term: found.recovered.last.1,
        version: snapshot.version(),
        forced: false,
        entries_lost: damage.as_ref().map_or(Some(0), |damage| damage.lost),
        damage: damage.map(|damage| damage.reason),
    };
    drop(snapshot);
    if force {
        check_has_all_parts(&found)?;
        // Raise the epoch first. Too early, it only cuts off nodes that are being removed anyway; too late, one of them
        // might be accepted.
        let epoch = Epoch(options.runtime.now_micros().max(identity.epoch.0 + 1));
        if !mutant("forced-recovery-keeps-epoch") {
            folder.raise_epoch(epoch)?;
        }
        let position = force_single_voter(&folder, found, options, identity.node).await?;
        // Ordinary startup recovery installs the new store.
        let recovered = recovery::open_log_and_store(&folder, options)?;
        assert!(recovered.store.position() == position, "the recovered store is installed");
        recovered.wal.close();
        // Last, so that a crash cannot return the node to its old peers with votes or entries missing.
        folder.cancel_replacement()?;
        report.forced = true;
        report.version = position.version;
    }
    Ok(report)
}

/// Refuses a store that lacks some shards.
pub(super) fn check_has_all_shards(store: &Store) -> Result<()> {
    check_holdings(store.snapshot().holdings().held)
}

fn check_holdings(held: ShardSet) -> Result<()> {
    if held == ShardSet::ALL {
        return Ok(());
    }
    let missing = ShardSet::ALL - held;
    Err(Error::Refused(format!(
        "only other nodes have {missing}: bring them back, with a majority of the voters, or restore a backup"
    )))
}

/// Refuses a log with a decision whose values only other nodes have.
fn check_has_all_parts(found: &Recovery) -> Result<()> {
    let parts = PrepareLog::open(found.wal.clone())?;
    for index in found.store.position().index + 1..=found.recovered.last.0 {
        let entry = found.wal.entries(GROUP, index..index + 1, 0)?.pop();
        if let Some(decision) = entry.and_then(|(.., payload)| command::decision(&payload)) {
            check_holdings(ShardSet::ALL - (decision.shards() - parts.shards(decision.prepared)))?;
        }
    }
    Ok(())
}

/// The write that makes every node hold all data again, if there is a shard map.
pub(super) fn delete_shard_map(store: &Store) -> Result<Option<Mutation>> {
    let delete = |_| Mutation { space: Space::Meta, key: ShardMap::KEY.into(), value: None };
    Ok(ShardMap::read(&store.snapshot())?.map(delete))
}

/// The configuration changes in the log that the store has not applied, in order.
fn logged_changes(found: &Recovery, applied: u64) -> Result<Vec<Vec<u8>>> {
    let mut changes = Vec::new();
    let (mut next, last) = (applied + 1, found.recovered.last.0);
    while next <= last {
        let entries = found.wal.entries(GROUP, next..last + 1, READ_BYTES_MAX)?;
        assert!(entries.first().is_some_and(|(index, ..)| *index == next), "the log holds what the store lacks");
        next += entries.len() as u64;
        changes.extend(entries.into_iter().filter_map(|(.., bytes)| match raft::payload(bytes) {
            Payload::Configuration(change) => Some(change),
            Payload::Nothing | Payload::Command(_) => None,
        }));
    }
    Ok(changes)
}

/// Builds the new store next to the current one, and commits to it with a checkpoint record.
async fn force_single_voter(folder: &DataFolder, found: Recovery, options: &NodeOptions, own: u64) -> Result<Position> {
    let Recovery { store, wal, recovered } = found;
    let hard_state = recovered.hard_state.as_deref();
    let term = raft::term_of(hard_state).map_err(|detail| corrupt(&store, detail))?.max(recovered.last.1) + 1;
    let mut chunks = store.snapshot().export();
    let incoming = Store::restore(&folder.incoming(), options.store.clone(), &mut chunks)?;
    drop(chunks);
    apply_log(&incoming, &wal, recovered.last.0, options)?;
    let configuration = raft::configuration_of(vec![own]);
    let position = remove_other_members(&incoming, options, Survivor { own, term, configuration: &configuration })?;
    incoming.persist()?;
    let closed = [store.closed(), incoming.closed()];
    drop((store, incoming));
    for store in closed {
        store.await;
    }
    write_checkpoint_record(wal, position, configuration, hard_state).await?;
    Ok(position)
}

/// What is wrong with a survivor's log.
struct LogDamage {
    reason: String,
    lost: Option<u64>,
}

impl LogDamage {
    fn report(self, identity: &Identity, salvageable: &SalvageAssessment, forced: bool) -> RecoveryReport {
        RecoveryReport {
            cluster: identity.cluster.to_string(),
            node: identity.node,
            voters: salvageable.voters.clone(),
            others: salvageable.others.iter().copied().collect(),
            applied_index: salvageable.position.index,
            last_index: salvageable.last,
            last_term: salvageable.last_term(),
            version: salvageable.position.version,
            forced,
            damage: Some(self.reason),
            entries_lost: self.lost,
        }
    }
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

/// Applies the entries that the store lacks, except configuration changes, which would bring the other nodes back.
fn apply_log(store: &Store, wal: &Wal, last: u64, options: &NodeOptions) -> Result<()> {
    let mut machine = StateMachine::new(store.clone()).with_parts(Arc::new(PrepareLog::open(wal.clone())?));
    let mut next = store.position().index + 1;
    while next <= last {
        let entries = wal.entries(GROUP, next..last + 1, READ_BYTES_MAX)?;
        assert!(entries.first().is_some_and(|(index, ..)| *index == next), "the log holds what the store lacks");
        next += entries.len() as u64;
        let entries = entries.into_iter().map(|(index, term, bytes)| {
            let payload = match raft::payload(bytes) {
                Payload::Configuration(_) => Payload::Nothing,
                // A planted bug: unapplied entries are treated as uncommitted.
                Payload::Command(_) if mutant("forced-recovery-drops-log-tail") => Payload::Nothing,
                payload => payload,
            };
            Entry::without_waiter(index, term, payload)
        });
        machine.apply(entries.collect())?;
        if options.store.workers == 0 {
            store.maintain()?;
        }
    }
    Ok(())
}

/// The survivor's id, new term and new configuration.
struct Survivor<'a> {
    own: u64,
    term: u64,
    configuration: &'a [u8],
}

/// Applies two synthetic entries: one marks all other members removed, one makes this node the sole voter.
fn remove_other_members(store: &Store, options: &NodeOptions, alone: Survivor<'_>) -> Result<Position> {
    let Position { index, version, .. } = store.position();
    let Survivor { own, term, configuration } = alone;
    let mut writes = MemberTable::read(&store.snapshot())?.remove_others(own);
    writes.extend(delete_shard_map(store)?);
    let (_, command) = recovery_commit(version, writes, &options.runtime);
    let entries = vec![
        Entry::without_waiter(index + 1, term, Payload::Command(command.into())),
        Entry::without_waiter(index + 2, term, Payload::Configuration(configuration.to_vec())),
    ];
    StateMachine::new(store.clone()).apply(entries)?;
    Ok(store.position())
}

fn corrupt(store: &Store, detail: String) -> Error {
    StorageError::Corrupt { what: "configuration", path: store.dir().into(), detail }.into()
}

#[cfg(test)]
mod tests;
