//! Receives the nodes' Raft events, reads their disks at the same instant, and feeds both to the [`RaftHistory`].

use super::raft_history::CommitClaim;
use super::{Batch, Log, RaftHistory, Record};
use crate::check::Violation;
use crate::simfs::Drive;
use crate::simfs::model::{Content, Disk, FileState, Ino, Op};
use madsim::task::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_consensus::{RaftEvent, set_listener};
use xxhash_rust::xxh3::xxh3_64;

/// Where a node keeps its log.
const LOG_FOLDER: &str = "log";
/// The file with the node's identity.
const IDENTITY: &str = "identity";
/// The first byte of an entry that carries a version.
const COMMAND: u8 = 1;

/// Monitors all nodes of a run. Clones share state.
#[derive(Clone, Debug, Default)]
pub struct RaftMonitor {
    state: Arc<Mutex<MonitorState>>,
}

#[derive(Debug, Default)]
struct MonitorState {
    history: RaftHistory,
    /// By the number of its machine in the simulation.
    machines: BTreeMap<NodeId, Machine>,
    /// The machine on which each node was last seen.
    nodes: BTreeMap<u64, NodeId>,
    /// Machines that lost their log, until their node emits an event again under any number.
    damaged: BTreeSet<NodeId>,
    /// The durable part of each lost log, by node. It counted until it was lost.
    lost: BTreeMap<u64, Log>,
    found: Option<Violation>,
}

/// The log on a machine's disk.
#[derive(Debug)]
struct Machine {
    drive: Drive,
    /// The number of this boot's operations that have been processed.
    seen: usize,
    /// The node that owns the log; 0 while unknown.
    node: u64,
    /// Everything that was written.
    written: Log,
    /// The durable part of `written`.
    durable: Log,
    /// Written, and not durable yet.
    pending: Vec<(Ino, Batch)>,
}

impl RaftMonitor {
    /// A monitor of all nodes of this process.
    pub fn begin() -> RaftMonitor {
        let monitor = RaftMonitor::default();
        let state = Arc::clone(&monitor.state);
        set_listener(move |node, event| locked(&state).on_event(madsim::plugin::node(), node, event));
        monitor
    }

    /// A machine boots on this disk; `drive` records its changes from here on.
    pub fn on_start(&self, machine: NodeId, drive: Drive, disk: &Disk) {
        locked(&self.state).on_start(machine, drive, disk);
    }

    /// A machine goes down; its drive can still be read.
    pub fn on_stop(&self, machine: NodeId) {
        let state = &mut *locked(&self.state);
        let checked = state.read_disk(machine);
        state.note(checked);
    }

    /// The log of a stopped machine was damaged. Its node's votes and acknowledgements still bind it.
    pub fn log_is_lost(&self, machine: NodeId) {
        let state = &mut *locked(&self.state);
        state.damaged.insert(machine);
        let Some(damaged) = state.machines.remove(&machine) else { return };
        state.nodes.remove(&damaged.node);
        state.lost.insert(damaged.node, damaged.durable);
    }

    /// The first violation, if any.
    pub fn violation(&self) -> Option<Violation> {
        locked(&self.state).found.clone()
    }

    /// See [`RaftHistory::shared_version`].
    pub fn shared_version(&self, log: &Log) -> u64 {
        locked(&self.state).history.shared_version(log)
    }

    /// Forgets everything: another timeline begins.
    pub fn forget(&self) {
        *locked(&self.state) = MonitorState::default();
    }
}

fn locked(state: &Mutex<MonitorState>) -> MutexGuard<'_, MonitorState> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

impl MonitorState {
    fn note(&mut self, checked: Result<(), Violation>) {
        if let Err(violation) = checked {
            self.found.get_or_insert(violation);
        }
    }

    fn on_start(&mut self, at: NodeId, drive: Drive, disk: &Disk) {
        let files = disk.files_in(LOG_FOLDER);
        let bytes = |of: fn(&FileState) -> &Content| files.iter().map(|file| of(file).bytes()).collect::<Vec<_>>();
        let (durable, written) = (Log::of(&bytes(|file| &file.durable)), Log::of(&bytes(|file| &file.now)));
        let is_pending = |batch: &Batch| batch.stands_for > durable.through();
        let batches = |file: &FileState| -> Vec<(Ino, Batch)> {
            let all = Batch::all(&file.now.bytes()).into_iter();
            all.filter(is_pending).map(|batch| (file.ino, batch)).collect()
        };
        let pending = files.iter().flat_map(batches).collect();
        let before = self.machines.remove(&at);
        let node = node_of(&disk.root_file(IDENTITY));
        // A damaged log proves nothing: either its node detects the damage too, or the relevant part is intact.
        let is_damaged = self.damaged.contains(&at);
        let goes_on = before.is_some_and(|before| durable.through() >= before.durable.through());
        if goes_on && node > 0 && !is_damaged {
            let checked = self.history.on_hard_state(node, durable.hard_state);
            self.note(checked);
        }
        if !is_damaged {
            self.history.on_restart(node, written.hard_state.term);
        }
        let mut previous = None;
        for (index, (term, hash)) in written.entries.iter().filter(|_| !is_damaged) {
            let checked = self.history.on_append(node, previous, (*index, *term), *hash);
            self.note(checked);
            previous = Some(*term);
        }
        self.machines.insert(at, Machine { drive, seen: 0, node, written, durable, pending });
    }

    /// Processes the operations on a machine's disk since the last call.
    fn read_disk(&mut self, at: NodeId) -> Result<(), Violation> {
        let Some(machine) = self.machines.get_mut(&at) else { return Ok(()) };
        let ops = machine.drive.ops_since(machine.seen);
        machine.seen += ops.len();
        for op in ops {
            match op {
                Op::Write { ino, data, .. } => {
                    let Some(batch) = Batch::read(&data) else { continue };
                    if batch.number == 1 {
                        machine.node = node_of(&machine.drive.root_file(IDENTITY));
                    }
                    machine.on_write(ino, batch, &mut self.history)?;
                }
                Op::Sync { ino } => machine.on_sync(ino, &mut self.history)?,
                // After a failed fsync the batch does not count as durable.
                Op::SyncFailed { ino } => machine.pending.retain(|(file, _)| *file != ino),
                _ => {}
            }
        }
        Ok(())
    }

    fn on_event(&mut self, at: NodeId, node: u64, event: &RaftEvent<'_>) {
        let Some(machine) = self.machines.get_mut(&at) else { return };
        // Events after a power cut reach no peer.
        if machine.drive.is_cut() || self.found.is_some() {
            return;
        }
        machine.node = node;
        self.nodes.retain(|other, place| *place != at || *other == node);
        self.nodes.insert(node, at);
        self.lost.remove(&node);
        self.damaged.remove(&at);
        let checked = self
            .read_disk(at)
            .and_then(|()| self.check_hard_state(at, node))
            .and_then(|()| self.check_event(at, node, event));
        self.note(checked);
    }

    /// An active node must still have its term and vote on disk.
    fn check_hard_state(&mut self, at: NodeId, node: u64) -> Result<(), Violation> {
        let hard_state = self.machines.get(&at).map(|machine| machine.durable.hard_state);
        hard_state.map_or(Ok(()), |hard_state| self.history.on_hard_state(node, hard_state))
    }

    fn check_event(&mut self, at: NodeId, node: u64, event: &RaftEvent<'_>) -> Result<(), Violation> {
        let durable = |state: &MonitorState| state.machines.get(&at).map(|machine| machine.durable.hard_state);
        match event {
            RaftEvent::Voted { term, candidate } => {
                let hard_state = durable(self).unwrap_or_default();
                self.history.on_vote(node, *term, *candidate, hard_state)
            }
            RaftEvent::Persisted { term, index } => self
                .machines
                .get(&at)
                .map_or(Ok(()), |own| self.history.on_persisted(node, *term, *index, &own.durable)),
            RaftEvent::BecameLeader { term, committed, term_of } => {
                self.history.on_leader(node, *term, *committed, term_of)
            }
            RaftEvent::Committed { term, index, entry_term, voters } => {
                let places: Vec<NodeId> = voters.iter().filter_map(|voter| self.nodes.get(voter).copied()).collect();
                for place in places {
                    self.read_disk(place)?;
                }
                let holds = |voter: u64, index: u64, term: u64| {
                    let machine = self.nodes.get(&voter).and_then(|place| self.machines.get(place));
                    machine
                        .map(|machine| &machine.durable)
                        .or(self.lost.get(&voter))
                        .is_some_and(|log| log.holds(index, term))
                };
                let count = CommitClaim { node, term: *term, index: *index, entry_term: *entry_term, voters };
                self.history.on_commit(count, &holds)
            }
            RaftEvent::Reconfigured { before, after } => self.history.on_reconfigure(node, before, after),
            RaftEvent::Applied { index, term, payload } => {
                self.history.record_version(*index, version_of(payload));
                self.history.on_apply(node, (*index, *term), xxh3_64(payload))
            }
        }
    }
}

/// The log on a disk, with all that was written.
pub fn log_of(disk: &Disk) -> Log {
    let files = disk.files_in(LOG_FOLDER);
    Log::of(&files.iter().map(|file| file.now.bytes()).collect::<Vec<_>>())
}

/// The version in the payload of an entry, if there is one: after two bytes, see docs/internals/format.md.
fn version_of(payload: &[u8]) -> Option<u64> {
    let bytes = payload.get(2..10).filter(|_| payload[0] == COMMAND)?;
    Some(u64::from_le_bytes(bytes.try_into().expect("eight bytes")))
}

impl Machine {
    fn on_write(&mut self, file: Ino, batch: Batch, history: &mut RaftHistory) -> Result<(), Violation> {
        if self.written.begin(&batch) {
            for record in &batch.records {
                // Process in order: an entry's predecessor may be in the same batch.
                if let Record::Entry { index, term, hash } = record {
                    let before = index.checked_sub(1).and_then(|before| self.written.term_of(before));
                    history.on_append(self.node, before, (*index, *term), *hash)?;
                }
                self.written.take(*record);
            }
        }
        self.pending.push((file, batch));
        Ok(())
    }

    fn on_sync(&mut self, file: Ino, history: &mut RaftHistory) -> Result<(), Violation> {
        let (synced, pending) = std::mem::take(&mut self.pending).into_iter().partition(|(ino, _)| *ino == file);
        self.pending = pending;
        for (_, batch) in synced {
            self.durable.add(&batch);
            if self.node > 0 {
                history.on_hard_state(self.node, self.durable.hard_state)?;
            }
        }
        Ok(())
    }
}

/// The node that a folder's identity names; 0 when it names none.
fn node_of(identity: &[u8]) -> u64 {
    let text = String::from_utf8_lossy(identity);
    let number = text.lines().find_map(|line| line.strip_prefix("node "));
    number.and_then(|number| number.parse().ok()).unwrap_or(0)
}
