//! Batches linearizable reads: one read index round serves all readers that arrived since the previous one.
//!
//! Invariant: no reader is answered by a round that began before it arrived, and an answer counts however late it is.

use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft::{Group, GroupFailed, GroupInput, Role};
use crate::{Error, Result};
use std::collections::BTreeMap;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{mutant, sometimes};

type Reader = oneshot::Sender<Result<u64>>;

/// The maximum number of waiting readers. More than any server admits at once.
const READERS_MAX: usize = 1 << 16;

/// Ticks after which another round follows an unanswered one: messages get lost, and leaders change.
const ROUND_TICKS_MAX: u64 = 4;
/// Ticks that a reader waits for a leader before it gets `Unavailable`: two elections.
pub(super) const LEADER_TICKS_MAX: u64 = 40;

/// The readers of one group.
#[derive(Default)]
pub(crate) struct PendingReads {
    waiting: Vec<WaitingRead>,
    /// The readers of unanswered rounds, by the first round that began after they arrived.
    rounds: BTreeMap<u64, Vec<WaitingRead>>,
    /// The number of the newest round.
    newest: u64,
    /// The tick at which the newest round began, while it is unanswered.
    in_flight_since: Option<u64>,
    ticks: u64,
}

struct WaitingRead {
    reader: Reader,
    /// The tick of its arrival.
    since: u64,
}

impl PendingReads {
    /// Queues a reader for the next read index round.
    pub fn add(&mut self, reader: Reader) {
        if self.waiting.len() < READERS_MAX {
            self.waiting.push(WaitingRead { reader, since: self.ticks });
        } else {
            // The receiver may be dropped.
            let _ = reader.send(Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL }));
        }
    }

    /// The number of pending readers.
    pub fn len(&self) -> usize {
        self.waiting.len() + self.rounds.values().map(Vec::len).sum::<usize>()
    }

    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) {
        self.ticks += 1;
        self.waiting.retain(|waiting| !waiting.reader.is_closed());
        self.rounds.retain(|_, readers| {
            readers.retain(|waiting| !waiting.reader.is_closed());
            !readers.is_empty()
        });
    }

    /// Starts a round if readers wait for one, or the last is overdue, and a leader can serve it. True if one was started.
    ///
    /// A follower first waits for the answer to its last round, but only until the next tick, since it may be lost. A
    /// leader does not: its group batches these rounds with those of the other nodes.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn begin_round(&mut self, group: &mut Group) -> std::result::Result<bool, GroupFailed> {
        if self.waiting.is_empty() && !self.is_overdue() {
            return Ok(false);
        }
        if !group.can_read_index() {
            // A sole voter is about to lead; others may be without a leader for long.
            if !group.is_sole_voter() {
                self.reject_expired();
            }
            return Ok(false);
        }
        if group.role() != Role::Leader && self.in_flight_since == Some(self.ticks) {
            sometimes("a reader waits for the round in flight");
            // A planted bug: readers join a round that began before them.
            if mutant("reader-joins-begun-round") {
                self.rounds.entry(self.newest).or_default().append(&mut self.waiting);
            }
            return Ok(false);
        }
        self.newest += 1;
        self.in_flight_since = Some(self.ticks);
        self.rounds.insert(self.newest, std::mem::take(&mut self.waiting));
        // A planted bug: leadership is not confirmed with a quorum.
        if mutant("read-index-skips-quorum") {
            self.answer(self.newest, group.committed_index());
            return Ok(true);
        }
        group.step(GroupInput::ReadIndex(self.newest))?;
        Ok(true)
    }

    /// Completes a round with its read index, and the earlier ones, whose readers arrived before it too.
    pub fn answer(&mut self, number: u64, index: u64) {
        if number == self.newest {
            self.in_flight_since = None;
        }
        let later = self.rounds.split_off(&(number + 1));
        for waiting in std::mem::replace(&mut self.rounds, later).into_values().flatten() {
            // The receiver may be dropped.
            let _ = waiting.reader.send(Ok(index));
        }
    }

    /// Answers all readers with `Unavailable`.
    pub fn reject_all(&mut self) {
        for waiting in std::mem::take(&mut self.rounds).into_values().flatten().chain(self.waiting.drain(..)) {
            // The receiver may be dropped.
            let _ = waiting.reader.send(Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
        }
    }

    /// Whether readers have waited so long for the newest round that it may be lost.
    fn is_overdue(&self) -> bool {
        !self.rounds.is_empty() && self.in_flight_since.is_some_and(|began| self.ticks - began > ROUND_TICKS_MAX)
    }

    fn reject_expired(&mut self) {
        let now = self.ticks;
        for readers in self.rounds.values_mut().chain([&mut self.waiting]) {
            for late in readers.extract_if(.., |waiting| now - waiting.since > LEADER_TICKS_MAX) {
                let _ = late.reader.send(Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
            }
        }
    }
}
