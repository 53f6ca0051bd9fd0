//! Followers that the log left behind: the leader's word that they need a checkpoint, and what comes of it.
//!
//! raft-rs sends a follower nothing from its word until it hears what became of it, so it is made to look again.

use super::group::{Group, GroupFailed};
use super::log;
use raft::eraftpb::{Message, MessageType, Snapshot};
use raft::{Progress, ProgressState, SnapshotStatus};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vivarium_storage::Position;

/// Ticks after which a follower that needs a checkpoint is told so again: the word, or the answer, may be lost.
const SNAPSHOT_TICKS_MAX: u32 = 100;

/// What Raft must know of a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotMeta {
    /// The last entry that is in it.
    pub position: Position,
    /// The configuration as of that entry, as [`crate::raft::Group::reconfigure`] gives it.
    pub configuration: Vec<u8>,
}

/// A leader's word that this node needs a checkpoint: the log that it has begins too late.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotRequired {
    /// Who says so.
    pub from: u64,
    /// In which term it leads.
    pub term: u64,
    /// The checkpoint has this entry, or a later one.
    pub at_least: u64,
}

impl Group {
    /// A leader's word that this node needs a checkpoint, unless it was taken already.
    pub fn take_snapshot_required(&mut self) -> Option<SnapshotRequired> {
        self.required.take()
    }

    /// Offers a checkpoint in the name of the leader that asked for it. True when it is taken: then it is among
    /// the next effects.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn offer_snapshot(&mut self, required: SnapshotRequired, meta: &SnapshotMeta) -> Result<bool, GroupFailed> {
        self.catch_panic(|group| {
            // A leader that was replaced. In raft-rs's words term 0 would even be this node itself.
            if required.term < group.term() {
                return false;
            }
            let snapshot = match log::snapshot(meta) {
                Ok(snapshot) => snapshot,
                Err(reason) => {
                    tracing::error!(%reason, "a checkpoint has no configuration that can be read");
                    return false;
                }
            };
            let mut message = Message { from: required.from, term: required.term, ..Default::default() };
            message.set_msg_type(MessageType::MsgSnapshot);
            message.to = group.options.node;
            message.set_snapshot(snapshot);
            if let Err(error) = group.raw.step(message) {
                tracing::debug!(%error, "a checkpoint was not taken");
            }
            group.raw.snap().is_some()
        })
    }

    /// True for a leader's word that this node needs a checkpoint, which is noted. What this node has already is
    /// answered by raft-rs at once, so that the leader goes on from there. Otherwise the data must come first.
    pub(super) fn intercept_snapshot(&mut self, message: &Message) -> bool {
        let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot && message.term >= self.term();
        if !is_snapshot || self.has(message.get_snapshot()) {
            return false;
        }
        let at_least = message.get_snapshot().get_metadata().index;
        self.required = Some(SnapshotRequired { from: message.from, term: message.term, at_least });
        true
    }

    /// A follower may take a checkpoint that is older than the one that raft-rs waits for. Then the log goes on.
    pub(super) fn resume_replication(&mut self) {
        let first = self.raw.store().first.0;
        for id in self.awaiting_snapshot(|progress| progress.matched >= first) {
            self.raw.report_snapshot(id, SnapshotStatus::Failure);
        }
    }

    fn has(&self, snapshot: &Snapshot) -> bool {
        let (log, metadata) = (&self.raw.raft.raft_log, snapshot.get_metadata());
        metadata.index <= log.committed || log.match_term(metadata.index, metadata.term)
    }

    /// The followers that raft-rs sends nothing until it hears that they have a checkpoint, those of a kind.
    fn awaiting_snapshot(&self, kind: impl Fn(&Progress) -> bool) -> BTreeSet<u64> {
        let waits = |progress: &Progress| progress.state == ProgressState::Snapshot && kind(progress);
        self.raw.raft.prs().iter().filter(|(_, progress)| waits(progress)).map(|(id, _)| *id).collect()
    }

    /// Lets raft-rs look again at followers that were told long ago that they need a checkpoint: it sends them
    /// nothing until it hears what became of it.
    pub(super) fn retry_snapshots(&mut self) {
        let lagging = self.awaiting_snapshot(|_| true);
        self.snapshot_wait_ticks.retain(|id, _| lagging.contains(id));
        for id in lagging {
            let ticks = self.snapshot_wait_ticks.entry(id).or_default();
            *ticks += 1;
            if *ticks >= SNAPSHOT_TICKS_MAX {
                self.snapshot_wait_ticks.remove(&id);
                self.raw.report_snapshot(id, SnapshotStatus::Failure);
            }
        }
    }
}
