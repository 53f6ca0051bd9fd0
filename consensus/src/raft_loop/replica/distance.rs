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

    /// Refuses the waiting readers if no leader was heard for as long as a reader waits for one, and this node reaches
    /// neither a leader nor enough voters to elect one.
    pub(super) fn refuse_reads_if_cut_off(&mut self) {
        self.leaderless_ticks = if self.group.hears_leader() { 0 } else { self.leaderless_ticks + 1 };
        let Some(transport) = self.context.address_book.transport() else { return };
        if self.leaderless_ticks <= LEADER_TICKS_MAX || self.reads.len() == 0 {
            return;
        }
        let reaches = |node: u64| node == self.group.node() || transport.is_connected(node);
        let voters = self.group.voters();
        let lacks_majority = 2 * voters.iter().filter(|voter| reaches(**voter)).count() <= voters.len();
        if lacks_majority && !self.group.leader().is_some_and(reaches) {
            sometimes("a node that is cut off refuses reads at once");
            self.reads.reject_all();
        }
    }
}
