//! What a leader appends to the log: commits that pass the conflict check, empty commits, watermarks and the records of
//! steps of its clock.

use super::{Replica, StepResult, fatal};
use crate::conflict_check::{AccessMode, Conflict, ReadSet};
use crate::progress::{RETRY_WHEN_FULL, RETRY_WITHOUT_LEADER};
use crate::raft::EntryId;
use crate::raft_loop::LogEnd;
use crate::raft_loop::clock_steps::Reading;
use crate::raft_loop::proposal::{CommitRejection, CommitRequest, CommitResponder, Proposal, ReplyAt, SMALL_BYTES_MAX};
use crate::state_machine::{CommitOutcome, EncodedCommit, Write, command};
use crate::{Error, Result};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{buggify, mutant, now, sometimes};
use vivarium_storage::{Key, Space, Version};

/// The limit on unapplied log entries. Beyond it, proposals are refused until the applier catches up.
const UNAPPLIED_MAX: u64 = 16_384;
/// The time without a commit after which a sole voter frees what only busy nodes need.
const IDLE_AFTER: Duration = Duration::from_secs(10);

pub(super) struct PendingCommit {
    term: u64,
    version: Version,
    is_small: bool,
    reply_at: ReplyAt,
    responder: CommitResponder,
}

impl Replica {
    /// Checks a commit for locks and conflicts, assigns its version and proposes it.
    pub fn commit(&mut self, proposal: Proposal) -> StepResult {
        let Proposal { commit, mut responder, reply_at } = proposal;
        if !responder.take() {
            return Ok(());
        }
        self.record_clock_steps()?;
        if self.leader_state.is_some() && self.is_busy(commit.encoded.bytes().len()) {
            responder.busy(commit);
            return Ok(());
        }
        let mut locks = self.context.locks.term();
        match locks.as_ref().map_or(Ok(None), |locks| locks.blocking_row(commit.claim, &commit.written)) {
            Ok(None) => {}
            Ok(Some(row)) => {
                responder.reject(CommitRejection::Locked(Box::new(commit), row));
                return Ok(());
            }
            Err(lost) => {
                responder.respond(Err(lost.into()));
                return Ok(());
            }
        }
        let is_small = commit.is_small();
        let CommitRequest { snapshot, read_set, mut written, updates, encoded, claim, .. } = commit;
        if let Err(rejection) = self.validate_commit(snapshot, &read_set, &written) {
            responder.reject(rejection);
            return Ok(());
        }
        let version = self.next_version();
        // The replicas may have deleted the parts of an expired transaction.
        if encoded.expires().is_some_and(|expires| version >= expires) {
            responder.respond(Err(Error::VersionGone { version: snapshot, oldest: version }));
            return Ok(());
        }
        let entry = self.group.propose_admitted(encoded.finish(version)).map_err(fatal)?;
        match entry {
            None => responder.respond(Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER })),
            Some(entry) => {
                if let Some((claim, locks)) = claim.zip(locks.as_mut()) {
                    responder.successors = locks.finish(claim.holder, &mut written);
                }
                let leader_state = self.leader_state.as_mut().expect("only a leader proposes");
                leader_state.window().follow(&self.context.window_limit);
                leader_state.record_commit(version, written, updates);
                leader_state.idle_at = self.group.is_alone().then(|| now() + IDLE_AFTER);
                let pending = PendingCommit { term: entry.term, version, is_small, reply_at, responder };
                let replaced = self.pending.insert(entry.index, pending);
                replaced.into_iter().for_each(PendingCommit::fail_overwritten);
            }
        }
        drop(locks);
        self.track_leadership()
    }

    /// Whether this is a sole voter with at most one small commit in flight. Nothing then waits for the log's thread.
    pub fn is_quiet(&self) -> bool {
        self.group.is_alone()
            && self.pending.len() <= 1
            && self.pending.values().all(|pending| pending.is_small)
            && self.context.progress.queued_bytes() <= SMALL_BYTES_MAX
    }

    /// Frees the log's cache and the conflict window of an idle sole voter, which no follower or transaction needs.
    pub(super) fn free_memory_if_idle(&mut self) {
        let Some(leader_state) = &mut self.leader_state else { return };
        if leader_state.idle_at.take_if(|idle_at| *idle_at <= now()).is_none() || !self.group.is_alone() {
            return;
        }

        self.context.wal.empty_cache();
        // The summary could report a false conflict to a transaction with an older snapshot.
        if self.context.store.snapshots_held() > 1 {
            leader_state.idle_at = Some(now() + IDLE_AFTER);
        } else {
            leader_state.window().summarize_all();
        }
    }

    /// Commits the periods of ambiguous times that have become known, before any version by the new time is readable. A
    /// refused proposal is repeated at the next call.
    fn record_clock_steps(&mut self) -> StepResult {
        let Some(leader_state) = self.leader_state.as_mut().filter(|_| !self.context.clocks.is_unchecked()) else {
            return Ok(());
        };
        let last = leader_state.last();
        leader_state.clock_steps.observe(Reading { micros: self.context.runtime.now_micros(), at: now() }, last);
        // A planted bug: once the clock is set back, a time names the state of another moment.
        if leader_state.clock_steps.unrecorded.is_empty() || mutant("clock-step-is-not-recorded") {
            return Ok(());
        }
        let mut writes: Vec<Write<'_>> = Vec::new();
        for write in &leader_state.clock_steps.unrecorded {
            writes.retain(|earlier| *earlier.key != *write.key);
            writes.push(Write { space: write.space, key: &write.key, value: write.value.as_deref() });
        }
        let version = leader_state.next_version(&self.context.runtime);
        let command = EncodedCommit::commit(last, &writes, None).finish(version);
        if self.propose(command)?.is_some() {
            let leader_state = self.leader_state.as_mut().expect("only a leader proposes");
            leader_state.clock_steps.unrecorded.clear();
            leader_state.record_commit(version, Vec::new(), Box::default());
        }
        Ok(())
    }

    /// Ensures that no future commit gets `version` or a lower one, so that it can be read. If the log has no such
    /// commit yet, proposes an empty one with a version at least that high.
    pub fn close_version(&mut self, version: Version, reader: oneshot::Sender<Result<()>>) -> StepResult {
        self.record_clock_steps()?;
        let answer = match &self.leader_state {
            // The version may still be in flight from the leader.
            None if self.group.leader().is_some() => Ok(()),
            None => Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }),
            Some(leader_state) if version <= leader_state.last() => Ok(()),
            Some(_) if self.context.clocks.is_unchecked() => Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL }),
            Some(_) if version.0 > self.context.runtime.now_micros() => {
                Err(Error::VersionGone { version, oldest: self.context.store.snapshot().watermark() })
            }
            Some(leader_state) => {
                let next = leader_state.next_version(&self.context.runtime);
                match self.propose(EncodedCommit::commit(next, &[], None).finish(next))? {
                    None => Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL }),
                    Some(_) => {
                        self.leader_state.as_mut().expect("only a leader proposes").record_commit(
                            next,
                            Vec::new(),
                            Box::default(),
                        );
                        Ok(())
                    }
                }
            }
        };
        // The receiver may be dropped.
        let _ = reader.send(answer);
        Ok(())
    }

    /// The end of the log at this moment.
    ///
    /// # Errors
    /// `Unavailable` unless this node leads, and has checked its clock.
    pub fn log_end(&self) -> Result<LogEnd> {
        if self.leader_state.is_none() || self.context.clocks.is_unchecked() {
            return Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER });
        }
        Ok(LogEnd {
            index: self.group.last_index(),
            term: self.group.term(),
            micros: self.context.runtime.now_micros(),
        })
    }

    pub(super) fn propose_watermark(&mut self) -> StepResult {
        let now = now();
        let Some(leader_state) = self.leader_state.as_mut().filter(|leader_state| leader_state.watermark_due() <= now)
        else {
            return Ok(());
        };
        if self.context.clocks.is_unchecked() {
            leader_state.postpone_watermark(now);
            return Ok(());
        }
        let last = leader_state.last();
        let snapshot = self.context.store.snapshot();
        let next = leader_state.next_watermark(now, self.context.runtime.now_micros(), snapshot.version());
        let next = snapshot.history_holds().map(|hold| hold.version).fold(next, Ord::min);
        // A refused proposal is retried at the next check.
        if next > snapshot.watermark() {
            self.propose(command::watermark(last, next))?;
        }
        self.record_clock_steps()
    }

    /// Takes the responder of a committed entry, unless it can respond now, and fails the proposals that it superseded.
    pub(super) fn take_responder(&mut self, index: u64, term: u64) -> Option<CommitResponder> {
        while let Some(first) = self.pending.first_entry().filter(|first| *first.key() <= index) {
            let at = *first.key();
            let pending = first.remove();
            if at == index && pending.term == term {
                // The strong reads of a sole leader rely on its store having all that it acknowledged.
                if pending.reply_at == ReplyAt::Apply || self.group.is_alone() {
                    return Some(pending.responder);
                }
                sometimes("a forwarded commit is answered before it is applied");
                pending.responder.respond(Ok(CommitOutcome { version: pending.version, answer: Vec::new() }));
                return None;
            }
            pending.fail_overwritten();
        }
        None
    }

    /// True if a commit of `bytes` must wait for the applier, the log, the followers or the first comparison of clocks.
    fn is_busy(&self, bytes: usize) -> bool {
        let unapplied = self.group.last_index().saturating_sub(self.context.progress.applied());
        unapplied >= UNAPPLIED_MAX || !self.group.admits(bytes) || self.context.clocks.is_unchecked()
    }

    fn validate_commit(
        &self,
        snapshot: Version,
        read_set: &ReadSet,
        written: &[(Space, Key)],
    ) -> std::result::Result<(), CommitRejection> {
        let Some(leader_state) = &self.leader_state else {
            return Err(CommitRejection::Failed(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
        };
        let forgets = buggify("buggify: the conflict window forgets");
        let window = leader_state.window();
        let found = window.find_conflict(snapshot, read_set).or_else(|| window.find_retired_write(snapshot, written));
        drop(window);
        let conflict = match found {
            None if forgets => Conflict { version: snapshot, contended: None },
            None => return Ok(()),
            Some(_) if mutant("conflict-check-skipped") => return Ok(()),
            Some(conflict) if mutant("batch-skips-own-conflicts") && self.is_in_batch(conflict.version) => {
                return Ok(());
            }
            Some(conflict) => conflict,
        };
        sometimes("a commit conflicts");
        let writes = conflict.contended.as_ref().is_some_and(|range| written.iter().any(|key| range.covers(key)));
        Err(CommitRejection::Conflict(conflict, if writes { AccessMode::Writes } else { AccessMode::Reads }))
    }

    /// Whether the commit of this version was proposed since the last `Ready`; used only by a planted bug.
    fn is_in_batch(&self, version: Version) -> bool {
        self.pending.range(self.group.last_logged() + 1..).any(|(_, pending)| pending.version == version)
    }

    fn next_version(&self) -> Version {
        self.leader_state.as_ref().expect("only a leader chooses versions").next_version(&self.context.runtime)
    }

    fn propose(&mut self, payload: Vec<u8>) -> StepResult<Option<EntryId>> {
        let entry = self.group.propose(payload).map_err(fatal)?;
        self.track_leadership()?;
        Ok(entry)
    }
}

impl PendingCommit {
    /// Fails a proposal that another leader overwrote.
    fn fail_overwritten(self) {
        sometimes("a proposal was overwritten");
        self.responder.respond(Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER }));
    }
}
