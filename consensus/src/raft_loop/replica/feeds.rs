//! Tells the group which nodes its leader reaches and where they are, for the choice of sources.

use super::{Replica, StepResult, fatal};
use crate::raft::{FeedPeer, Role};
use crate::raft_loop::TICK;
use std::collections::BTreeMap;

impl Replica {
    /// Begins, moves and ends feeds. A source whose process ends loses its learners with its connection.
    pub(super) fn assign_feeds(&mut self) -> StepResult {
        let Some(transport) = self.context.address_book.transport() else { return Ok(()) };
        let (regions, mut peers) = (self.context.address_book.regions(), BTreeMap::new());
        if self.group.role() == Role::Leader && !self.group.learners().is_empty() {
            for peer in transport.peers().iter().filter(|peer| peer.connected) {
                let distance_ticks = transport.timeout_min(peer.node).div_duration_f32(TICK) as usize;
                peers.insert(peer.node, FeedPeer { region: regions.of(peer.node), distance_ticks });
            }
        }
        self.group.assign_feeds(&peers).map_err(fatal)
    }
}
