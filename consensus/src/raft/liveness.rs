//! Tracks which peers were heard from recently. The `recent_active` flag of raft-rs is unsuitable, since each quorum
//! check resets it.

use std::collections::BTreeMap;

/// How long a peer counts as live after its last message: one second, or ten heartbeats.
const LIVE_TICKS: u32 = 20;

/// The time since each peer's last message.
#[derive(Default)]
pub(super) struct Liveness {
    /// Ticks of silence, for live peers only.
    silent: BTreeMap<u64, u32>,
}

impl Liveness {
    /// Records a message from `node`.
    pub fn record_message(&mut self, node: u64) {
        self.silent.insert(node, 0);
    }

    /// Advances the logical clock by one tick.
    pub fn tick(&mut self) {
        self.silent.retain(|_, ticks| {
            *ticks += 1;
            *ticks <= LIVE_TICKS
        });
    }

    /// True if the node was heard from within the last second.
    pub fn has(&self, node: u64) -> bool {
        self.silent.contains_key(&node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_is_live_for_a_second_after_each_message() {
        let mut liveness = Liveness::default();
        assert!(!liveness.has(2));
        for _ in 0..3 {
            liveness.record_message(2);
            (0..LIVE_TICKS).for_each(|_| liveness.tick());
            assert!(liveness.has(2));
        }
        liveness.tick();
        assert!(!liveness.has(2));
    }
}
