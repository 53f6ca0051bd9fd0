//! What a forced recovery keeps: the store that supplies each shard, and the entry at which all shards end.
//!
//! Invariant: every shard can be brought to that entry, and no survivor has applied a later one.

use super::history::{History, diverged};
use super::survivor::Survivor;
use crate::options::NodeOptions;
use crate::raft::{self, Payload};
use crate::shards::ShardMap;
use crate::state_machine::command::{self, Command};
use crate::state_machine::{Decision, Entry, MemberTable, StateMachine};
use crate::{Error, Result};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::Path;
use vivarium_storage::engine::{ChunkOutcome, ShardSet};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Mutation, Space, Store};

/// Bytes of rows that are read for one chunk of a copy.
const CHUNK_BYTES: usize = 1 << 20;

/// The state that the survivors can reach together.
pub(super) struct Plan<'a> {
    pub history: History<'a>,
    survivors: &'a [Survivor],
    /// The stores and the shards that they supply, by ascending position.
    sources: Vec<(&'a Survivor, ShardSet)>,
    /// The last entry that is kept.
    pub end: u64,
    /// The voters as of that entry.
    pub voters: Vec<u64>,
    /// The nodes that the survivors know of.
    pub nodes: BTreeSet<u64>,
    /// The shard map as of that entry.
    pub map: Option<ShardMap>,
}

impl<'a> Plan<'a> {
    /// Plans a recovery. Writes nothing.
    ///
    /// # Errors
    /// `Refused` if the folders do not belong together, or lack shards; storage errors.
    pub fn of(survivors: &'a [Survivor]) -> Result<Plan<'a>> {
        let history = History::of(survivors)?;
        let snapshot = history.furthest.store.snapshot();
        let member_table = MemberTable::read(&snapshot)?;
        let members = member_table.present().map(|(node, _)| node);
        let mut plan = Plan {
            sources: choose_sources(survivors, &history)?,
            survivors,
            end: history.last_index(),
            voters: Vec::new(),
            nodes: members.chain(survivors.iter().map(|each| each.identity.node)).collect(),
            map: ShardMap::read(&snapshot)?,
            history,
        };
        plan.read_log()?;
        Ok(plan)
    }

    /// Creates the store with all shards in `dir`. It begins as the oldest source, and takes in each other one when the
    /// log has brought it to that source's position. So the sources are only read.
    ///
    /// # Errors
    /// Storage errors; `Refused` if a source turns out to have another history.
    pub fn build(&self, dir: &Path, options: &NodeOptions) -> Result<Store> {
        let (oldest, shards) = self.sources[0];
        let mut chunks = oldest.store.snapshot().export().only_shards(shards);
        let store = Store::restore(dir, options.store.clone(), &mut chunks)?;
        drop(chunks);
        for (source, shards) in &self.sources[1..] {
            self.apply_log(&store, source.position().index, options)?;
            if store.position() != source.position() {
                return Err(diverged(source));
            }
            copy_shards(&source.store, &store, *shards, options)?;
        }
        self.apply_log(&store, self.end, options)?;
        assert!(store.snapshot().holdings().is_complete(), "the sources have all shards");
        Ok(store)
    }

    /// Reads the entries that some source lacks. Ends the plan before a transaction whose values are lost.
    fn read_log(&mut self) -> Result<()> {
        let furthest = self.history.furthest;
        let (committed, (mut voters, mut learners)) = (furthest.position().index, furthest.configuration()?);
        let mut read = self.sources[0].0.position().index;
        'log: while read < self.end {
            for (index, _, bytes) in self.history.entries_after(read, self.end)? {
                read = index;
                let lost = command::decision(&bytes).map_or(ShardSet::EMPTY, |it| self.lost_parts(index, &it));
                if !lost.is_empty() && index <= committed {
                    return Err(Error::Refused(format!(
                        "only other nodes have {lost} as of entry {index}, a large transaction that {} has applied: \
                         add the directory of another replica, or restore a backup",
                        furthest.name()
                    )));
                } else if !lost.is_empty() {
                    self.end = index - 1;
                    break 'log;
                }
                // After a crash a store may lag far behind its log, and may not contain any member yet.
                match raft::payload(bytes) {
                    _ if index <= committed => {}
                    Payload::Configuration(change) => {
                        self.nodes.extend(voters.iter().chain(&learners));
                        let changed = raft::apply_change(&change, voters, learners);
                        (voters, learners) = changed.map_err(|detail| furthest.corrupt(detail))?;
                    }
                    Payload::Command(bytes) => {
                        if let Some(write) = shard_map_write(&bytes) {
                            self.map = write.value.as_deref().map(ShardMap::decode).transpose()?;
                        }
                    }
                    Payload::Nothing => {}
                }
            }
        }
        self.nodes.extend(voters.iter().chain(&learners));
        self.voters = voters;
        Ok(())
    }

    /// The shards whose source has not applied a decision, and whose values no survivor has.
    fn lost_parts(&self, index: u64, decision: &Decision) -> ShardSet {
        let behind = self.sources.iter().filter(|(source, _)| source.position().index < index);
        let needed = behind.fold(ShardSet::EMPTY, |all, (_, shards)| all | *shards) & decision.shards();
        let parts = self.survivors.iter().filter_map(Survivor::parts);
        parts.fold(needed, |lost, parts| lost - parts.shards(decision.prepared))
    }

    /// Applies the entries up to `last`, except configuration changes, which would bring the other nodes back.
    fn apply_log(&self, store: &Store, last: u64, options: &NodeOptions) -> Result<()> {
        let parts = self.survivors.iter().filter_map(Survivor::parts).cloned();
        let mut machine = parts.fold(StateMachine::new(store.clone()), StateMachine::with_parts);
        let committed = self.history.furthest.position().index;
        while store.position().index < last {
            let entries = self.history.entries_after(store.position().index, last)?;
            let entries = entries.into_iter().map(|(index, term, bytes)| {
                let payload = match raft::payload(bytes) {
                    Payload::Configuration(_) => Payload::Nothing,
                    // A planted bug: unapplied entries are treated as uncommitted.
                    Payload::Command(_) if index > committed && mutant("forced-recovery-drops-log-tail") => {
                        Payload::Nothing
                    }
                    // A planted bug: what one survivor has applied is assumed to be in the shards of all.
                    Payload::Command(_) if index < committed && mutant("recovery-skips-lagging-entries") => {
                        Payload::Nothing
                    }
                    payload => payload,
                };
                Entry::without_waiter(index, term, payload)
            });
            machine.apply(entries.collect())?;
            maintain(store, options)?;
        }
        Ok(())
    }
}

/// Takes each shard from the store that has applied the most, which needs the fewest entries and parts.
fn choose_sources<'a>(survivors: &'a [Survivor], history: &History<'_>) -> Result<Vec<(&'a Survivor, ShardSet)>> {
    let mut newest_first: Vec<&Survivor> = survivors.iter().collect();
    newest_first.sort_by_key(|each| Reverse((each.position().index, each.held().len())));
    let (mut sources, mut missing, mut outdated) = (Vec::new(), ShardSet::ALL, String::new());
    for survivor in newest_first {
        let (shards, index) = (survivor.held() & missing, survivor.position().index);
        if shards.is_empty() {
            continue;
        }
        if index >= history.first_index() {
            sources.insert(0, (survivor, shards));
            missing = missing - shards;
        } else {
            let (name, first) = (survivor.name(), history.first_index() + 1);
            outdated += &format!(". The store of {name} ends at entry {index}, and the newer logs begin at {first}");
        }
    }
    if missing.is_empty() {
        return Ok(sources);
    }
    Err(Error::Refused(format!(
        "only other nodes have {missing}: add the directories of all survivors, each with --data. If none has them, \
         bring back a majority of the voters, or restore a backup{outdated}"
    )))
}

/// Copies shards between two stores at the same position.
fn copy_shards(source: &Store, target: &Store, shards: ShardSet, options: &NodeOptions) -> Result<()> {
    target.assign_shards(target.snapshot().holdings().held | shards)?;
    let snapshot = source.snapshot();
    while let Some(request) = target.request_chunk()? {
        let chunk = snapshot.export_chunk(&request, CHUNK_BYTES)?.expect("the source holds them at this position");
        let outcome = target.import_chunk(&chunk)?;
        assert!(matches!(outcome, ChunkOutcome::Imported | ChunkOutcome::Completed), "neither store moves");
        maintain(target, options)?;
    }
    Ok(())
}

fn maintain(store: &Store, options: &NodeOptions) -> Result<()> {
    if options.store.workers == 0 {
        store.maintain()?;
    }
    Ok(())
}

/// A command's write of the shard map. A malformed command is reported when it is applied.
fn shard_map_write(bytes: &[u8]) -> Option<Mutation> {
    let Ok(Command::Commit(commit)) = Command::decode(bytes) else { return None };
    commit.mutations.into_iter().find(|write| write.space == Space::Meta && *write.key == *ShardMap::KEY)
}
