//! The output of a group: records to log, entries to apply, and messages to send now or once the records are durable.

use super::coalesce::coalesce;
use super::entry::{self, Committed, Payload};
use super::group::{Group, TakenReady, UnsyncedReady, Withheld};
use super::log;
use super::message::Message;
use super::role::Role;
use protobuf::Message as _;
use raft::Ready as RawReady;
use raft::eraftpb::{Entry, EntryType};
use vivarium_storage::wal::Record;

/// A batch of work for the driver.
#[derive(Debug, Default)]
pub(crate) struct Ready {
    /// Identifies this batch in [`GroupInput::Persisted`].
    pub number: u64,
    /// Records for the log, in order. They must be queued before [`Group::advance`].
    pub records: Vec<Record>,
    /// Messages that may be sent immediately.
    pub messages: Vec<Message>,
    /// The records include a checkpoint record, which commits a snapshot installation. The group must not be used
    /// afterwards.
    pub checkpoint: bool,
    /// Entries to apply, in order.
    pub committed: Vec<Committed>,
    /// Answers to [`GroupInput::ReadIndex`], as (number, index).
    pub reads: Vec<(u64, u64)>,
}

impl Ready {
    /// True if there is no work, as when raft-rs has only withheld entries.
    pub fn is_idle(&self) -> bool {
        let quiet = self.records.is_empty() && self.messages.is_empty() && !self.checkpoint;
        quiet && self.committed.is_empty() && self.reads.is_empty()
    }
}

impl Group {
    /// Converts a raft-rs `Ready`.
    pub(super) fn take(&mut self, mut raw: RawReady) -> Ready {
        let mut ready = Ready { number: raw.number(), ..Ready::default() };
        let mut last_logged = self.raw.store().last.0;
        let mut checkpoint = None;
        if !raw.snapshot().is_empty() {
            let metadata = raw.snapshot().get_metadata();
            let (index, term) = (metadata.index, metadata.term);
            let payload = metadata.get_conf_state().write_to_bytes().expect("a configuration is encoded in memory");
            ready.records.push(Record::Checkpoint { index, term, payload });
            ready.checkpoint = true;
            (checkpoint, last_logged) = (Some((index, term)), index);
        }
        if let Some(state) = raw.hs() {
            self.unsaved = Some(state.clone());
        }
        // A configuration in use must survive a crash: the leader that committed it may be gone.
        let reconfigures = raw.committed_entries().iter().any(|entry| entry.entry_type != EntryType::EntryNormal);
        let hides_commit = self.must_hide_commit();
        if raw.must_sync() || reconfigures || hides_commit {
            ready.records.extend(self.take_unsaved_hard_state());
        }
        if let Some(index) = raw.entries().first().map(|entry| entry.index)
            && index <= last_logged
        {
            ready.records.push(Record::TruncateSuffix { index });
        }
        ready.records.extend(raw.entries().iter().map(|entry| Record::Entry {
            term: entry.term,
            index: entry.index,
            payload: entry::to_log(entry),
        }));
        ready.committed = raw.take_committed_entries().into_iter().map(committed).collect();
        ready.reads = raw
            .take_read_states()
            .iter()
            .filter_map(|read| Some((self.own_read_number(&read.request_ctx)?, read.index)))
            .collect();

        let writes = !ready.records.is_empty();
        // raft-rs delays all follower messages until the fsync, but the leader must hear from a follower with a slow
        // disk.
        let (mut requires_sync, immediate): (Vec<Message>, Vec<Message>) =
            raw.take_persisted_messages().into_iter().map(Message).partition(Message::requires_sync);
        // A sole voter wins without waiting for its disk. After a crash it would lead in the same term again, and its
        // learners would take their entries of that term for the new ones.
        let term = self.term();
        let must_wait = term > self.durable_term;
        let from_leader = if must_wait || hides_commit { &mut requires_sync } else { &mut ready.messages };
        from_leader.extend(raw.take_messages().into_iter().map(Message));
        ready.messages.extend(immediate);
        let durable = !writes && self.unsynced.is_empty();
        if durable {
            ready.messages.extend(requires_sync);
        } else {
            self.unsynced.push_back(UnsyncedReady { number: ready.number, writes, term, messages: requires_sync });
        }
        // Once it is applied, a removed voter is sent away. After a crash that lost the commit index, this node would
        // need that voter for its election.
        if reconfigures && !durable {
            assert!(self.withheld.is_none(), "no entries are fetched while others are withheld");
            self.withheld = Some(Withheld { number: ready.number, entries: std::mem::take(&mut ready.committed) });
        } else if self.can_release() && !ready.checkpoint {
            assert!(ready.committed.is_empty(), "no entries are fetched while others are withheld");
            ready.committed = self.withheld.take().map(|withheld| withheld.entries).unwrap_or_default();
        }
        ready.messages = coalesce(ready.messages, self.raw.raft.max_msg_size);
        let last = raw.entries().last().map(|entry| (entry.index, entry.term));
        self.taken = Some(TakenReady { ready: raw, checkpoint, last, durable });
        ready
    }

    /// Whether this node leads two voters, and has committed a change of them that it has not applied. The other one
    /// may hear of that commit only when it is durable here: a voter that learns of its removal stops by itself.
    fn must_hide_commit(&self) -> bool {
        let raft = &self.raw.raft;
        let is_committed = raft.has_pending_conf() && raft.pending_conf_index <= raft.raft_log.committed;
        self.role() == Role::Leader && is_committed && self.voters().len() == 2
    }

    /// Whether entries are withheld, and their commit index has become durable.
    pub(super) fn can_release(&self) -> bool {
        let is_durable = |number| self.unsynced.front().is_none_or(|unsynced| unsynced.number > number);
        self.withheld.as_ref().is_some_and(|withheld| is_durable(withheld.number))
    }

    /// Takes the hard state that has not been logged yet, as a record.
    pub fn take_unsaved_hard_state(&mut self) -> Option<Record> {
        let state = self.unsaved.take()?;
        Some(Record::HardState { payload: log::encode_hard_state(&state) })
    }
}

fn committed(entry: Entry) -> Committed {
    let bytes = entry.data;
    let payload = match entry.entry_type {
        EntryType::EntryNormal if bytes.is_empty() => Payload::Nothing,
        EntryType::EntryNormal => Payload::Command(bytes),
        EntryType::EntryConfChangeV2 | EntryType::EntryConfChange => Payload::Configuration(bytes.to_vec()),
    };
    Committed { index: entry.index, term: entry.term, payload }
}
