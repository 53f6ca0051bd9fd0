//! Keeps a leader from repeating a large probe that is still under way.
//!
//! A probe is the one append that a follower gets while its position is unknown. raft-rs repeats it after each answer to a
//! heartbeat, and heartbeats overtake it. On a slow link, the copies would delay the entries behind them by seconds.

use super::group::Group;
use super::message::Message;
use raft::ProgressState;
use raft::eraftpb::{self, MessageType};
use std::collections::BTreeMap;

/// What the slowest link that the transport allows for, of 1 MiB/s, carries in one tick.
const BYTES_PER_TICK: usize = 50 << 10;
/// After five seconds any probe is repeated: it may be lost.
const WAIT_TICKS_MAX: usize = 100;

/// For each follower, the entry that its unanswered probe follows, and the ticks since a repetition was first held back.
#[derive(Default)]
pub(super) struct UnansweredProbes(BTreeMap<u64, (u64, usize)>);

impl UnansweredProbes {
    pub fn tick(&mut self) {
        self.0.values_mut().for_each(|(_, ticks)| *ticks = ticks.saturating_add(1));
    }

    /// Whether the earlier copy of `probe` has had the time to arrive.
    fn may_repeat(&mut self, probe: &eraftpb::Message) -> bool {
        let bytes: usize = probe.entries.iter().map(|entry| entry.data.len()).sum();
        let waited = self.0.remove(&probe.to).filter(|(index, _)| *index == probe.index).map_or(0, |(_, ticks)| ticks);
        let is_due = waited >= WAIT_TICKS_MAX.min(bytes / BYTES_PER_TICK);
        if !is_due {
            self.0.insert(probe.to, (probe.index, waited));
        }
        is_due
    }
}

impl Group {
    /// Steps the answer to a heartbeat.
    pub(super) fn receive_heartbeat_response(&mut self, response: eraftpb::Message) {
        self.receive_feed_report(&response);
        let progress = self.raw.raft.prs().get(response.from);
        let is_probed = progress.is_some_and(|progress| progress.state == ProgressState::Probe && progress.paused);
        let earlier = self.raw.raft.msgs.len();
        let context = response.context.clone();
        self.record_confirmation(&response);
        self.receive(Message(response));
        if is_probed {
            let probes = &mut self.unanswered_probes;
            let is_early = |message: &mut eraftpb::Message| {
                message.get_msg_type() == MessageType::MsgAppend && !probes.may_repeat(message)
            };
            self.raw.raft.msgs.extract_if(earlier.., is_early).for_each(drop);
        }
        self.answer_askers(&context);
    }
}
