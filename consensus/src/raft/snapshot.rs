//! Raft's side of snapshot transfer. The leader's snapshot message is only a notice; the follower pulls the data.
//!
//! raft-rs pauses replication to that follower until it receives a snapshot status, so a timeout reports one.

use super::group::{Group, GroupFailed};
use super::log;
use raft::eraftpb::{Message, MessageType, Snapshot};
use raft::{Progress, ProgressState, SnapshotStatus};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use vivarium_storage::Position;

/// Ticks after which a snapshot notice is repeated, since it or its response may be lost.
const SNAPSHOT_TICKS_MAX: u32 = 100;

/// The Raft metadata of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotMeta {
    /// The last entry that the snapshot includes.
    pub position: Position,
    /// The configuration as of that entry, as [`crate::raft::Group::reconfigure`] encodes it.
    pub configuration: Vec<u8>,
}

/// A leader's notice that its log no longer reaches back to this node, which needs a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotRequired {
    /// The leader.
    pub from: u64,
    /// The leader's term.
    pub term: u64,
    /// The snapshot must include this entry.
    pub at_least: u64,
}

impl Group {
    /// Takes the pending snapshot notice, if any.
    pub fn take_snapshot_required(&mut self) -> Option<SnapshotRequired> {
        self.required.take()
    }

    /// Offers a fetched snapshot to Raft on behalf of the leader that required it. If accepted, it appears in the next
    /// `Ready`.
    ///
    /// # Errors
    /// [`GroupFailed`].
    pub fn offer_snapshot(&mut self, required: SnapshotRequired, meta: &SnapshotMeta) -> Result<bool, GroupFailed> {
        self.catch_panic(|group| {
            // The notice is from a deposed leader. raft-rs would even treat term 0 as a local message.
            if required.term < group.term() {
                return false;
            }
            let snapshot = match log::snapshot(meta) {
                Ok(snapshot) => snapshot,
                Err(reason) => {
                    tracing::error!(%reason, "a checkpoint has no readable configuration");
                    return false;
                }
            };
            let mut message = Message { from: required.from, term: required.term, ..Default::default() };
            message.set_msg_type(MessageType::MsgSnapshot);
            message.to = group.options.node;
            message.set_snapshot(snapshot);
            if let Err(error) = group.raw.step(message) {
                tracing::debug!(%error, "Raft rejected a checkpoint");
            }
            group.raw.snap().is_some()
        })
    }

    /// Acknowledges the committed entries to the leader of a notice. If it has missed the response to an earlier
    /// snapshot, it would require further ones, although its log may reach back to this node.
    pub fn acknowledge_committed(&mut self, required: SnapshotRequired) {
        if required.term == self.term() {
            let (msg_type, index) = (MessageType::MsgAppendResponse, self.committed_index());
            let (from, to, term) = (self.options.node, required.from, required.term);
            self.raw.raft.msgs.push(Message { msg_type, from, to, term, index, ..Default::default() });
        }
    }

    /// Records a snapshot notice and returns true, because the data must be fetched first. If this node already has the
    /// entry, returns false, so that raft-rs responds and replication continues.
    pub(super) fn intercept_snapshot(&mut self, message: &Message) -> bool {
        let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot && message.term >= self.term();
        if !is_snapshot || self.has(message.get_snapshot()) {
            return false;
        }
        let at_least = message.get_snapshot().get_metadata().index;
        self.required = Some(SnapshotRequired { from: message.from, term: message.term, at_least });
        true
    }

    /// Resumes replication to followers that installed an older snapshot than raft-rs expects, if the log reaches back
    /// to it.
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

    /// The followers that are paused for a snapshot and match `kind`.
    fn awaiting_snapshot(&self, kind: impl Fn(&Progress) -> bool) -> BTreeSet<u64> {
        let waits = |progress: &Progress| progress.state == ProgressState::Snapshot && kind(progress);
        self.raw.raft.prs().iter().filter(|(_, progress)| waits(progress)).map(|(id, _)| *id).collect()
    }

    /// Reports a snapshot failure for followers that have been paused too long, so that raft-rs probes them again.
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
