//! One Raft group on this node: takes a [`GroupInput`], yields a [`Ready`], and uses no clock, disk write or network.
//!
//! No entry is applied before it is durable locally, and no vote or acknowledgement is sent before it is durable. A
//! leader sends nothing before its term is durable. A panic inside raft-rs fails the group permanently, but not the
//! process.

use super::batch::Batches;
use super::coalesce::coalesce;
use super::confirmation::Confirmation;
use super::election::{ELECTION_TICKS_MAX, ELECTION_TICKS_MIN, ElectionInput, ElectionPace, HEARTBEAT_TICKS};
use super::entry::Committed;
use super::feed::{Feeds, PAGE, PAGE_REQUEST};
use super::liveness::Liveness;
use super::log::RaftStorage;
use super::logger;
use super::message::Message;
use super::probe::UnansweredProbes;
use super::ready::Ready;
use super::role::Role;
use super::snapshot::SnapshotRequired;
use protobuf::Message as _;
use raft::eraftpb::{ConfState, HardState, MessageType};
use raft::{Config, RawNode, Ready as RawReady, StateRole};
use std::collections::{BTreeMap, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use vivarium_storage::runtime::{buggify_setting, mutant, sometimes};
use vivarium_storage::wal::{GroupId, RecoveredGroup};
use vivarium_storage::{Store, Wal};

/// Bytes of entries in one message to a follower: some 10 ms of a slow link.
const MESSAGE_BYTES_MAX: u64 = 1 << 20;
/// Appends in flight per follower.
pub(super) const MESSAGES_IN_FLIGHT_MAX: usize = 256;
/// Bytes of committed entries that one [`Ready`] carries: the unit in which a restart replays.
const COMMITTED_BYTES_MAX: u64 = 4 << 20;

/// How a group is opened.
pub(crate) struct GroupOptions {
    pub id: GroupId,
    /// This node's Raft id.
    pub node: u64,
    /// Seeds the election timeouts.
    pub seed: u64,
    /// Random per start, so that a read index response meant for an earlier incarnation is not accepted.
    pub incarnation: u64,
    /// The limit on uncommitted bytes. Further proposals are refused, so that a leader without a quorum cannot exhaust
    /// memory.
    pub uncommitted_bytes_max: usize,
    /// The voters of a new group.
    pub initial_voters: Vec<u64>,
    /// The configuration at the store's position, as [`Group::reconfigure`] encoded it; `None` if it is still the
    /// initial one.
    pub configuration: Option<Vec<u8>>,
}

/// An input to a group.
#[derive(Debug)]
pub(crate) enum GroupInput {
    /// One tick of the logical clock.
    Tick,
    /// A tick that passed while the process did not run. It counts towards a heartbeat, but towards no timeout.
    MissedTick,
    /// Start an election without waiting for the timeout.
    Campaign,
    /// A message from a peer.
    Message(Message),
    /// The records of the `Ready` with this number, and of all earlier ones, are durable.
    Persisted(u64),
    /// Entries up to this index are applied.
    Applied(u64),
    /// Requests a read index, tagged with a number that the caller chooses.
    ReadIndex(u64),
    /// Hand leadership to this voter once it has caught up.
    Transfer(u64),
}

/// The index and term of a proposal. Another leader may still overwrite it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntryId {
    pub index: u64,
    pub term: u64,
}

/// An invariant was violated; the group accepts no further input.
#[derive(Clone, Debug, thiserror::Error)]
#[error("raft group {group}: {reason}")]
pub(crate) struct GroupFailed {
    group: u32,
    reason: String,
}

/// A [`Ready`] whose records are not yet durable, with the messages that wait for them.
pub(super) struct UnsyncedReady {
    pub number: u64,
    pub writes: bool,
    /// The node's term when it was taken.
    pub term: u64,
    pub messages: Vec<Message>,
}

/// Committed entries that change the configuration, and wait until the log knows that they are committed.
pub(super) struct Withheld {
    /// The [`Ready`] that must be durable first.
    pub number: u64,
    pub entries: Vec<Committed>,
}

/// One Raft group on this node.
pub(crate) struct Group {
    pub(super) options: GroupOptions,
    pub(super) raw: RawNode<RaftStorage>,
    pub(super) unsynced: VecDeque<UnsyncedReady>,
    /// The highest term that this node cannot campaign for again after a crash.
    pub(super) durable_term: u64,
    /// The raft-rs `Ready` that is held between [`Group::ready`] and [`Group::advance`].
    pub(super) taken: Option<TakenReady>,
    /// A hard state that differs from the logged one only in its commit index, for instance because the store was ahead
    /// of it. It is written with the next records, so it needs no fsync of its own.
    pub(super) unsaved: Option<HardState>,
    /// No further entries are fetched for applying while these wait.
    pub(super) withheld: Option<Withheld>,
    is_apply_paused: bool,
    /// A snapshot notice from the leader that the driver has not yet taken.
    pub(super) required: Option<SnapshotRequired>,
    pub(super) batches: Batches,
    pub(super) liveness: Liveness,
    pub(super) confirmation: Confirmation,
    pub(super) unanswered_probes: UnansweredProbes,
    pub(super) feeds: Feeds,
    election_pace: ElectionPace,
    /// Ticks since each lagging follower was sent a snapshot notice.
    pub(super) snapshot_wait_ticks: BTreeMap<u64, u32>,
    failure: Option<GroupFailed>,
}

pub(super) struct TakenReady {
    pub ready: RawReady,
    pub checkpoint: Option<(u64, u64)>,
    pub last: Option<(u64, u64)>,
    pub durable: bool,
}

impl Group {
    /// Opens a group from its recovered log state.
    ///
    /// # Errors
    /// [`GroupFailed`] when the log's hard state, the configuration or the store's position contradict each other.
    pub fn open(
        wal: Wal,
        store: Store,
        recovered: &RecoveredGroup,
        options: GroupOptions,
    ) -> Result<Group, GroupFailed> {
        let failure = |reason: String| GroupFailed { group: options.id.0, reason };
        let voters = match &options.configuration {
            Some(bytes) => ConfState::parse_from_bytes(bytes).map_err(|error| failure(error.to_string()))?,
            None => ConfState::from((options.initial_voters.clone(), vec![])),
        };
        let applied = store.position().index;
        let group_log = RaftStorage::new(wal, store, options.id, recovered, voters).map_err(failure)?;
        let config = Config {
            id: options.node,
            election_tick: ELECTION_TICKS_MIN,
            min_election_tick: ELECTION_TICKS_MIN,
            max_election_tick: ELECTION_TICKS_MAX,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied,
            max_size_per_msg: if buggify_setting("buggify: an append has one entry") { 0 } else { MESSAGE_BYTES_MAX },
            max_inflight_msgs: MESSAGES_IN_FLIGHT_MAX,
            // Planted bugs: a leader without a quorum does not step down, and a partitioned node disrupts the others.
            check_quorum: !mutant("leader-without-quorum-stays"),
            pre_vote: !mutant("campaign-skips-pre-vote"),
            max_uncommitted_size: options.uncommitted_bytes_max as u64,
            max_committed_size_per_ready: COMMITTED_BYTES_MAX,
            ..Config::default()
        };
        let unsaved = group_log.unsaved();
        let logger = logger::logger(options.id.0);
        let opened = catch_unwind(AssertUnwindSafe(|| RawNode::new(&config, group_log, &logger)));
        let raw = match opened {
            Ok(Ok(raw)) => raw,
            Ok(Err(error)) => return Err(failure(error.to_string())),
            Err(panic) => return Err(failure(panic_text(&*panic))),
        };
        let mut group = Group {
            options,
            durable_term: raw.raft.term,
            raw,
            unsynced: VecDeque::new(),
            taken: None,
            unsaved,
            withheld: None,
            is_apply_paused: false,
            required: None,
            batches: Batches::default(),
            liveness: Liveness::default(),
            confirmation: Confirmation::default(),
            unanswered_probes: UnansweredProbes::default(),
            feeds: Feeds::default(),
            election_pace: ElectionPace::default(),
            snapshot_wait_ticks: BTreeMap::new(),
            failure: None,
        };
        group.set_election_timeout();
        Ok(group)
    }

    /// Processes an input. Returns the messages that it releases for sending.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn step(&mut self, event: GroupInput) -> Result<Vec<Message>, GroupFailed> {
        self.catch_panic(|group| match event {
            GroupInput::Tick => {
                group.liveness.tick();
                group.confirmation = Confirmation::default();
                group.unanswered_probes.tick();
                group.tick();
                group.retry_snapshots();
                Vec::new()
            }
            GroupInput::MissedTick => {
                group.tick_heartbeats();
                Vec::new()
            }
            GroupInput::Campaign => {
                group.campaign();
                Vec::new()
            }
            GroupInput::Message(message) => {
                group.liveness.record_message(message.0.from);
                match message.0.get_msg_type() {
                    MessageType::MsgReadIndex => group.receive_read_request(message.0),
                    MessageType::MsgHeartbeatResponse => group.receive_heartbeat_response(message.0),
                    MessageType::MsgHeartbeat => group.receive_heartbeat(message.0),
                    PAGE_REQUEST => group.receive_page_request(&message.0),
                    PAGE => group.receive_page(message.0),
                    _ => group.receive(message),
                }
                Vec::new()
            }
            GroupInput::Persisted(number) => group.persisted(number),
            GroupInput::Applied(index) => {
                if index > group.raw.raft.raft_log.applied {
                    group.raw.advance_apply_to(index);
                }
                Vec::new()
            }
            GroupInput::ReadIndex(number) => {
                group.ask_for_read_index(group.read_context(number));
                Vec::new()
            }
            GroupInput::Transfer(to) => {
                group.raw.transfer_leader(to);
                Vec::new()
            }
        })
    }

    /// Proposes an entry. `None` when this node does not lead, too much is uncommitted, or the log has no room.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn propose(&mut self, payload: Vec<u8>) -> Result<Option<EntryId>, GroupFailed> {
        if self.admits(payload.len()) { self.propose_admitted(payload) } else { Ok(None) }
    }

    /// The pending output, if any. Must be followed by [`Group::advance`].
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn ready(&mut self) -> Result<Option<Ready>, GroupFailed> {
        self.catch_panic(|group| {
            assert!(group.taken.is_none(), "only one Ready is taken at a time");
            group.send_batch();
            group.confirm_reads();
            group.run_feeds();
            group.raw.mut_store().apply_paused = group.is_apply_paused || group.withheld.is_some();
            if !group.raw.has_ready() && !group.can_release() {
                return None;
            }
            let ready = group.raw.ready();
            Some(group.take(ready))
        })
    }

    /// Makes election timeouts and quorum checks take at least so many ticks.
    pub fn set_election_ticks_min(&mut self, ticks: usize) {
        self.election_pace.ticks_min = ticks;
    }

    /// Pauses or resumes the delivery of committed entries, as backpressure from the applier.
    pub fn pause_apply(&mut self, paused: bool) {
        self.is_apply_paused = paused;
    }

    /// Confirms that the records of the last [`Ready`] are queued in the log and can be read back.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn advance(&mut self) -> Result<(), GroupFailed> {
        self.catch_panic(|group| {
            let taken = group.taken.take().expect("a Ready precedes advance");
            if let Some(checkpoint) = taken.checkpoint {
                (group.raw.mut_store().first, group.raw.mut_store().last) = (checkpoint, checkpoint);
            }
            if let Some(last) = taken.last {
                debug_assert!(
                    group.raw.store().first.0 <= last.0,
                    "no entry is appended in the purged part of the log"
                );
                group.raw.mut_store().last = last;
            }
            let number = taken.ready.number();
            group.raw.advance_append_async(taken.ready);
            if taken.durable {
                group.raw.on_persist_ready(number);
            }
        })
    }

    /// Records that the log is purged up to and including `index`. Returns that entry's term.
    pub fn purged(&mut self, index: u64) -> u64 {
        let term = self.raw.raft.raft_log.term(index).expect("an entry that is purged was in the log");
        debug_assert!((self.raw.store().first.0..=self.raw.store().last.0).contains(&index), "{index} is in the log");
        self.raw.mut_store().first = (index, term);
        term
    }

    /// This node's id.
    pub fn node(&self) -> u64 {
        self.options.node
    }

    /// This node's role.
    pub fn role(&self) -> Role {
        match self.raw.raft.state {
            StateRole::Leader => Role::Leader,
            StateRole::Follower => Role::Follower,
            StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
        }
    }

    /// True while a leadership transfer is under way.
    pub fn is_transferring(&self) -> bool {
        self.raw.raft.lead_transferee.is_some()
    }

    /// The current term.
    pub fn term(&self) -> u64 {
        self.raw.raft.term
    }

    /// The leader that it has heard within an election timeout. raft-rs forgets one only in a campaign, which a learner
    /// never begins.
    pub fn leader(&self) -> Option<u64> {
        let raft = &self.raw.raft;
        let is_recent = raft.election_elapsed < ELECTION_TICKS_MAX || mutant("learner-keeps-silent-leader");
        Some(raft.leader_id).filter(|leader| *leader != 0 && is_recent)
    }

    /// True if this node can serve a [`GroupInput::ReadIndex`]; raft-rs silently drops the request otherwise (raft-rs
    /// #569). A leader that is no longer a voter must serve none: with one voter left, raft-rs 0.7.0 skips the quorum
    /// check even if that voter is another node, which may already be leader.
    pub fn can_read_index(&self) -> bool {
        match self.role() {
            Role::Leader => self.is_voter() && self.raw.raft.commit_to_current_term(),
            Role::Follower => self.leader().is_some(),
            Role::Candidate => false,
        }
    }

    /// The last purged entry.
    pub fn first_index(&self) -> u64 {
        self.raw.store().first.0
    }

    /// The last entry, whether or not it is in the log yet.
    pub fn last_index(&self) -> u64 {
        self.raw.raft.raft_log.last_index()
    }

    /// The last entry that is queued in the log.
    pub fn last_logged(&self) -> u64 {
        self.raw.store().last.0
    }

    /// The last entry that a majority has.
    pub fn committed_index(&self) -> u64 {
        self.raw.raft.raft_log.committed
    }

    /// The context of a read index request, unique across nodes and incarnations.
    fn read_context(&self, number: u64) -> Vec<u8> {
        [self.options.node, self.options.incarnation, number].map(u64::to_le_bytes).concat()
    }

    /// The number in a read index context, if this incarnation issued it.
    pub(super) fn own_read_number(&self, name: &[u8]) -> Option<u64> {
        let number = u64::from_le_bytes(*name.last_chunk()?);
        (name == self.read_context(number)).then_some(number)
    }

    /// Advances the clock, but defers an election while committed entries are unapplied: raft-rs 0.7.0 would read them
    /// all at once (raft-rs #530), and a new leader must apply them before serving anyway.
    fn tick(&mut self) {
        if !self.election_pace.counts_tick() {
            return self.tick_heartbeats();
        }
        let raft = &mut self.raw.raft;
        let is_due = raft.state != StateRole::Leader && raft.election_elapsed + 1 >= raft.randomized_election_timeout();
        if is_due && raft.raft_log.applied < raft.raft_log.committed {
            sometimes("an election waits for the applier");
            // The old leader's lease must still expire.
            raft.election_elapsed += 1;
        } else {
            self.raw.tick();
        }
    }

    fn tick_heartbeats(&mut self) {
        let elapsed = std::mem::take(&mut self.raw.raft.election_elapsed);
        self.raw.tick();
        self.raw.raft.election_elapsed = elapsed;
    }

    fn campaign(&mut self) {
        // As in `tick`. Also, a sole voter wins immediately, for which raft-rs requires a fully durable log.
        let log = &self.raw.raft.raft_log;
        if log.applied == log.committed
            && log.persisted == log.last_index()
            && let Err(error) = self.raw.campaign()
        {
            tracing::warn!(%error, "could not start an election");
        }
    }

    pub(super) fn receive(&mut self, Message(mut message): Message) {
        // Forwarded proposals would carry versions that this leader did not assign.
        if message.get_msg_type() == MessageType::MsgPropose {
            return;
        }
        // As in `can_read_index`, for requests from followers.
        if message.get_msg_type() == MessageType::MsgReadIndex && self.role() == Role::Leader && !self.is_voter() {
            return;
        }
        if self.intercept_snapshot(&message) {
            return;
        }
        self.truncate_append(&mut message);
        if let Err(error) = self.raw.step(message) {
            tracing::debug!(%error, "Raft rejected a message");
        }
        // raft-rs 0.7.0 may set the next entry for a follower at or below one that it is known to have (its #557).
        for (_, progress) in self.raw.raft.mut_prs().iter_mut() {
            progress.next_idx = progress.next_idx.max(progress.matched + 1);
        }
        // A planted bug: an entry on a majority counts as committed regardless of its term.
        if self.role() == Role::Leader && mutant("older-term-entry-committed-by-count") {
            let (index, _) = self.raw.raft.mut_prs().maximal_committed_index();
            self.raw.raft.raft_log.commit_to(index);
        }
        self.resume_replication();
    }

    fn persisted(&mut self, number: u64) -> Vec<Message> {
        let mut messages = Vec::new();
        let mut durable = None;
        while let Some(front) = self.unsynced.front() {
            if front.number > number && front.writes {
                break;
            }
            let front = self.unsynced.pop_front().expect("the entry was just inspected");
            durable = Some(front.number);
            self.durable_term = front.term;
            messages.extend(front.messages);
        }
        if let Some(durable) = durable {
            self.raw.on_persist_ready(durable);
            // A planted bug: an entry that is durable only on the leader counts as committed.
            if self.role() == Role::Leader && mutant("leader-commits-without-majority") {
                let log = &mut self.raw.raft.raft_log;
                log.commit_to(log.persisted);
            }
        }
        coalesce(messages, self.raw.raft.max_msg_size)
    }

    /// Runs a step of raft-rs, which panics on a violated invariant. A panic fails only this group.
    pub(super) fn catch_panic<T>(&mut self, act: impl FnOnce(&mut Group) -> T) -> Result<T, GroupFailed> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let done = catch_unwind(AssertUnwindSafe(|| {
            let done = act(self);
            self.set_election_timeout();
            done
        }));
        done.map_err(|panic| {
            let failure = GroupFailed { group: self.options.id.0, reason: panic_text(&*panic) };
            self.failure = Some(failure.clone());
            failure
        })
    }

    fn set_election_timeout(&mut self) {
        let input = ElectionInput {
            seed: self.options.seed,
            node: self.options.node,
            group: self.options.id,
            term: self.term(),
            role: self.role(),
            last_index: self.last_index(),
        };
        self.raw.raft.set_randomized_election_timeout(input.election_ticks());
    }
}

fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message").to_owned()
}
