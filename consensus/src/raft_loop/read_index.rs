//! Batches linearizable reads: one read index round serves all readers that arrived since the previous one.
//!
//! Invariant: no reader is answered by a round that began before it arrived.

use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft::{Group, GroupFailed, GroupInput, Role};
use crate::{Error, Result};
use std::collections::BTreeMap;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{mutant, sometimes};

type Reader = oneshot::Sender<Result<u64>>;

/// The maximum number of waiting readers. More than any server admits at once.
const READERS_MAX: usize = 1 << 16;

/// Ticks after which an unanswered round is retried: messages get lost, and leaders change.
const ROUND_TICKS_MAX: u64 = 4;
/// Ticks that a reader waits for a leader before it gets `Unavailable`: two elections.
const LEADER_TICKS_MAX: u64 = 40;

/// The readers of one group.
#[derive(Default)]
pub(crate) struct PendingReads {
    waiting: Vec<WaitingRead>,
    rounds: BTreeMap<u64, Round>,
    next_round: u64,
    ticks: u64,
}

struct WaitingRead {
    reader: Reader,
    /// The tick of its arrival.
    since: u64,
}

struct Round {
    readers: Vec<WaitingRead>,
    began: u64,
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
        self.waiting.len() + self.rounds.values().map(|round| round.readers.len()).sum::<usize>()
    }

    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) {
        self.ticks += 1;
        let late: Vec<u64> = self
            .rounds
            .iter()
            .filter(|(_, round)| self.ticks - round.began > ROUND_TICKS_MAX)
            .map(|(n, _)| *n)
            .collect();
        for number in late {
            let round = self.rounds.remove(&number).expect("it was just listed");
            self.waiting.extend(round.readers);
        }
        self.waiting.retain(|waiting| !waiting.reader.is_closed());
    }

    /// Starts a round for all waiting readers if a leader can serve it. True if one was started.
    ///
    /// A follower first waits for the answer to its last round, but only until the next tick, since it may be lost. A
    /// leader does not: its group batches these rounds with those of the other nodes.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn begin_round(&mut self, group: &mut Group) -> std::result::Result<bool, GroupFailed> {
        if self.waiting.is_empty() {
            return Ok(false);
        }
        if !group.can_read_index() {
            // A sole voter is about to lead; others may be without a leader for long.
            if !group.is_sole_voter() {
                self.reject_expired();
            }
            return Ok(false);
        }
        if group.role() != Role::Leader
            && let Some(round) = self.rounds.values_mut().next_back().filter(|round| round.began == self.ticks)
        {
            sometimes("a reader waits for the round in flight");
            // A planted bug: readers join a round that began before them.
            if mutant("reader-joins-begun-round") {
                round.readers.append(&mut self.waiting);
            }
            return Ok(false);
        }
        self.next_round += 1;
        let round = Round { readers: std::mem::take(&mut self.waiting), began: self.ticks };
        self.rounds.insert(self.next_round, round);
        // A planted bug: leadership is not confirmed with a quorum.
        if mutant("read-index-skips-quorum") {
            self.answer(self.next_round, group.committed_index());
            return Ok(true);
        }
        group.step(GroupInput::ReadIndex(self.next_round))?;
        Ok(true)
    }

    /// Completes a round with its read index, and the earlier ones, whose readers arrived before it too.
    pub fn answer(&mut self, number: u64, index: u64) {
        let later = self.rounds.split_off(&(number + 1));
        for waiting in std::mem::replace(&mut self.rounds, later).into_values().flat_map(|round| round.readers) {
            // The receiver may be dropped.
            let _ = waiting.reader.send(Ok(index));
        }
    }

    fn reject_expired(&mut self) {
        let now = self.ticks;
        for late in self.waiting.extract_if(.., |waiting| now - waiting.since > LEADER_TICKS_MAX) {
            let _ = late.reader.send(Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
        }
    }
}
