//! Gaining, transferring and losing leadership.

use super::{Replica, StepResult};
use crate::conflict_check::TermLocks;
use crate::progress::RETRY_WITHOUT_LEADER;
use crate::raft::{self, GroupInput, Role};
use crate::raft_loop::leader_state::LeaderState;
use crate::state_machine::command;
use crate::{Error, Result};
use tokio::sync::oneshot;
use vivarium_storage::Version;
use vivarium_storage::runtime::{mutant, now, sometimes};

/// Bytes of unapplied entries that a new leader reads at once.
const SCAN_BYTES_MAX: u64 = 4 << 20;

impl Replica {
    /// Starts a leadership transfer, and responds without waiting for its completion.
    pub fn transfer(&mut self, to: u64, caller: oneshot::Sender<Result<()>>) -> StepResult {
        let leads = self.group.role() == Role::Leader;
        let answer = if leads { Ok(()) } else { Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }) };
        // The receiver may be dropped.
        let _ = caller.send(answer);
        if leads { self.step(GroupInput::Transfer(to)) } else { Ok(()) }
    }

    /// A sole voter campaigns without a timeout, as soon as all committed entries are applied.
    pub(super) fn campaign_alone(&mut self) -> StepResult<bool> {
        if !self.group.is_sole_voter() || self.group.role() == Role::Leader {
            return Ok(false);
        }
        if self.context.progress.wake_driver_at(self.group.committed_index()) {
            return Ok(false);
        }
        self.step(GroupInput::Applied(self.context.progress.applied()))?;
        self.step(GroupInput::Campaign)?;
        // The campaign is deferred while earlier entries are not yet durable. Their completion wakes the driver.
        Ok(self.group.role() == Role::Leader)
    }

    /// Creates or drops the leader state after a role change.
    pub(super) fn track_leadership(&mut self) -> StepResult {
        let leads = self.group.role() == Role::Leader;
        if leads && (self.leader_state.is_none() || self.leader_term != self.group.term()) {
            let last = self.newest_version()?;
            let window =
                self.leader_state.insert(LeaderState::new(self.group.last_index(), last, now())).shared_window();
            self.leader_term = self.group.term();
            *self.context.locks.term() = Some(TermLocks::new(self.group.node(), self.leader_term, window));
            tracing::info!(group = self.id.0, term = self.leader_term, "this node became leader");
            sometimes("a node begins to lead");
            self.group.trace_became_leader();
        } else if !leads && self.leader_state.take().is_some() {
            *self.context.locks.term() = None;
            self.context.progress.set_sole_leader(false);
            tracing::info!(group = self.id.0, term = self.group.term(), "this node is no longer leader");
        }
        if leads {
            self.group.trace_committed();
        }
        Ok(())
    }

    /// The newest version in the log: the store's, or that of an entry that the store does not have yet.
    fn newest_version(&self) -> StepResult<Version> {
        if mutant("versions-go-back-on-failover") {
            return Ok(self.context.store.position().version.min(Version(1)));
        }
        let mut next = self.context.progress.applied() + 1;
        let mut newest = self.context.store.position().version;
        let end = self.group.last_logged() + 1;
        while next < end {
            let entries =
                self.context.wal.entries(self.id, next..end, SCAN_BYTES_MAX).map_err(|error| error.to_string())?;
            if entries.iter().any(|(_, _, payload)| raft::changes_configuration(payload)) {
                sometimes("a change of the configuration outlives its leader");
            }
            let versions = entries.iter().filter_map(|(_, _, payload)| command::version(payload));
            newest = versions.max().map_or(newest, |version| version.max(newest));
            assert!(!entries.is_empty(), "the log has entries up to {end}, but none at {next}");
            next += entries.len() as u64;
        }
        Ok(newest)
    }

    /// Enables or disables strong reads without a read index. They are unsafe with any follower, even a learner, since
    /// it serves reads too and may have applied more than this node.
    pub(super) fn publish_leadership(&mut self) {
        let is_backpressured = self.is_backpressured();
        let Some(leader_state) = &mut self.leader_state else { return };
        let progress = &self.context.progress;
        if !self.group.is_alone() {
            leader_state.alone_since = None;
            if progress.is_sole_leader() {
                progress.set_sole_leader(false);
            }
            return;
        }
        if progress.is_sole_leader() {
            return;
        }
        let since = *leader_state.alone_since.get_or_insert(leader_state.since.max(self.group.committed_index()));
        if progress.applied() >= since || (!is_backpressured && !progress.wake_driver_at(since)) {
            progress.set_sole_leader(true);
        }
    }
}
