//! What a replica does about the network: its election timeout follows the round trips, and once it is cut off it refuses
//! reads at once.

use super::Replica;
use crate::raft_loop::TICK;
use crate::raft_loop::read_index::LEADER_TICKS_MAX;
use vivarium_storage::runtime::sometimes;

impl Replica {
    /// Makes the election timeout suit the farthest voter.
    pub(super) fn follow_round_trips(&mut self) {
        let Some(transport) = self.context.address_book.transport() else { return };
        let longest = self.group.voters().into_iter().map(|voter| transport.timeout_min(voter)).max();
        self.group.set_election_ticks_min(longest.unwrap_or_default().div_duration_f32(TICK).ceil() as usize);
    }

    /// While this node is cut off, refuses the readers that wait for a read index or a version.
    pub(super) fn refuse_reads_if_cut_off(&mut self) {
        self.leaderless_ticks = if self.group.hears_leader() { 0 } else { self.leaderless_ticks + 1 };
        let is_cut_off = self.leaderless_ticks > LEADER_TICKS_MAX && !self.reaches_leader_or_majority();
        self.context.progress.set_cut_off(is_cut_off);
        if is_cut_off && self.reads.len() > 0 {
            sometimes("a node that is cut off refuses reads at once");
            self.reads.reject_all();
        }
    }

    fn reaches_leader_or_majority(&self) -> bool {
        let Some(transport) = self.context.address_book.transport() else { return true };
        let reaches = |node: u64| node == self.group.node() || transport.is_connected(node);
        let voters = self.group.voters();
        self.group.leader().is_some_and(reaches)
            || 2 * voters.iter().filter(|voter| reaches(**voter)).count() > voters.len()
    }
}
