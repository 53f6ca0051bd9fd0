//! Processes Raft's output: appends records to the log, sends messages and passes committed entries to the applier.

use super::{QUEUED_BYTES_MAX, Replica, StepResult, fatal};
use crate::raft::{Committed, GroupInput, Payload, Ready};
use crate::raft_loop::applier::ApplyTask;
use crate::state_machine::Entry;
use vivarium_storage::runtime::{buggify, mutant, sometimes};
use vivarium_storage::wal::Record;

impl Replica {
    /// Processes Raft's output until none is left.
    pub fn process_ready(&mut self) -> StepResult {
        if self.install_number.is_some() {
            return Ok(());
        }
        self.step(GroupInput::Applied(self.context.progress.applied()))?;
        self.propose_watermark()?;
        self.free_memory_if_idle();
        let is_narrow = buggify("buggify: the queue of the applier is full as soon as something waits");
        self.queued_bytes_max = if is_narrow { 0 } else { QUEUED_BYTES_MAX };
        loop {
            // Messages and log writes continue under backpressure, so that peers do not mistake a slow store for a dead
            // node.
            let is_backpressured = loop {
                let is_backpressured = self.is_backpressured();
                self.group.pause_apply(is_backpressured);
                if !self.handle_ready()? {
                    break is_backpressured;
                }
            };
            // There is only one wake-up index, and it is in use until the applier has caught up.
            if is_backpressured {
                break;
            }
            let campaigned = self.campaign_alone()?;
            if !self.reads.begin_round(&mut self.group).map_err(fatal)? && !campaigned {
                break;
            }
        }
        if self.install_number.is_none() {
            self.publish_leadership();
            self.assert_invariants();
            self.context
                .progress
                .set_window_bytes(self.leader_state.as_ref().map_or(0, |state| state.window().bytes()));
        }
        Ok(())
    }

    /// True while the applier's queue is full. The applier wakes the driver once it is drained.
    pub(super) fn is_backpressured(&self) -> bool {
        let held = self.context.progress.queued_bytes() > self.queued_bytes_max
            && self.context.progress.wake_driver_at(self.dispatched);
        if held {
            sometimes("the driver waits for the applier");
        }
        held
    }

    /// Handles one `Ready`. False if there was no work.
    fn handle_ready(&mut self) -> StepResult<bool> {
        if self.install_number.is_some() {
            return Ok(false);
        }
        let Some(ready) = self.group.ready().map_err(fatal)? else { return Ok(false) };
        let is_idle = ready.is_idle();
        let Ready { number, records, messages, checkpoint, committed, reads } = ready;
        if checkpoint {
            self.install_number = Some(number);
        }
        let writes = !records.is_empty();
        let votes = writes && records.iter().all(|record| matches!(record, Record::HardState { .. }));
        if writes {
            let done = self.context.on_persisted(self.id, number);
            self.context.wal.append(self.id, records, done);
        }
        self.group.advance().map_err(fatal)?;
        if (writes && mutant("commit-acknowledged-before-fsync")) || (votes && mutant("vote-sent-before-fsync")) {
            self.persisted(number)?;
        }
        self.send(messages);
        self.dispatch_committed(committed)?;
        for (number, index) in reads {
            self.reads.answer(number, index);
        }
        self.track_leadership()?;
        Ok(!is_idle)
    }

    fn dispatch_committed(&mut self, committed: Vec<Committed>) -> StepResult {
        if committed.is_empty() {
            return Ok(());
        }
        self.context.snapshot_sender.observe_term(self.group.term());
        let mut batch = Vec::with_capacity(committed.len());
        for entry in committed {
            self.dispatched = entry.index;
            self.group.trace_applied(&entry);
            let responder = self.take_responder(entry.index, entry.term);
            let payload = match entry.payload {
                Payload::Configuration(change) => {
                    let voters = self.group.reconfigure(&change).map_err(fatal)?;
                    Payload::Configuration(voters)
                }
                payload @ (Payload::Nothing | Payload::Command(_)) => payload,
            };
            // Disable the sole-leader read path before a new member can take part.
            self.publish_leadership();
            let entry = Entry { index: entry.index, term: entry.term, payload, is_awaited: responder.is_some() };
            batch.push(ApplyTask { entry, responder });
        }
        let answers = batch.iter().any(|task| task.responder.is_some());
        self.context.progress.queue(batch.iter().map(ApplyTask::bytes).sum());
        self.context.applier.send(batch).map_err(|_| "the applier has stopped".to_owned())?;
        if answers && buggify("buggify: a leader goes between commit and answer") {
            let mut successors =
                self.group.followers().into_iter().filter(|follower| follower.voter && follower.active);
            return successors.next().map_or(Ok(()), |successor| self.step(GroupInput::Transfer(successor.node)));
        }
        Ok(())
    }

    fn assert_invariants(&self) {
        // Read in this order, since each value may grow while the next is read.
        let purged = self.group.first_index();
        let checkpoint = self.context.progress.checkpoint();
        let applied = self.context.progress.applied();
        let (committed, last) = (self.group.committed_index(), self.group.last_index());
        let in_order = purged <= checkpoint && checkpoint <= applied && applied <= committed && committed <= last;
        assert!(in_order, "purged {purged} <= checkpoint {checkpoint} <= {applied} <= {committed} <= last {last}");
    }
}
