//! Who was heard of lately, in ticks: what raft-rs calls active is only who answered since it last looked.

use std::collections::BTreeMap;

/// Ticks for which a node counts as there after its last message: a second. A leader asks each ten times meanwhile.
const LIVE_TICKS: u32 = 20;

/// When other nodes were heard last.
#[derive(Default)]
pub(super) struct Liveness {
    /// Ticks since then, for those that are there.
    silent: BTreeMap<u64, u32>,
}

impl Liveness {
    /// A message of a node came.
    pub fn record_message(&mut self, node: u64) {
        self.silent.insert(node, 0);
    }

    /// Time passed.
    pub fn tick(&mut self) {
        self.silent.retain(|_, ticks| {
            *ticks += 1;
            *ticks <= LIVE_TICKS
        });
    }

    /// True when a node was heard within the last second.
    pub fn has(&self, node: u64) -> bool {
        self.silent.contains_key(&node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_there_for_a_second_after_each_message() {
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
