//! A cluster client's choice of node, timeouts and failover, all drawn from its seed.

use crate::rng::Rng;
use std::time::Duration;

/// The maximum number of attempts of a cluster client's call.
pub const ATTEMPTS_MAX: u32 = 12;

/// How a client of several nodes behaves.
#[derive(Clone, Debug)]
pub struct ClientPolicy {
    rng: Rng,
    /// How many nodes there are.
    nodes: u64,
    /// The node that it is connected to, from 0.
    at: usize,
}

impl ClientPolicy {
    /// The policy of one client of `nodes` nodes.
    pub fn new(number: u64, nodes: u64, seed: u64) -> ClientPolicy {
        let mut rng = Rng::stream(seed, &format!("client/c{number}"));
        let at = rng.below(nodes) as usize;
        ClientPolicy { rng, nodes, at }
    }

    /// The policy of a second instance of the same client, possibly at another node.
    pub fn twin(&mut self) -> ClientPolicy {
        let rng = Rng::stream(self.rng.next(), "twin");
        ClientPolicy { rng, nodes: self.nodes, at: self.rng.below(self.nodes) as usize }
    }

    /// The node to call next: mostly the one that answered last.
    pub fn choose(&mut self) -> usize {
        if self.rng.chance(1, 8) {
            self.at = self.rng.below(self.nodes) as usize;
        }
        self.at
    }

    /// Switches to a random node, possibly the same.
    pub fn move_on(&mut self) {
        self.at = self.rng.below(self.nodes) as usize;
    }

    /// The timeout for a response.
    pub fn patience(&mut self) -> Duration {
        Duration::from_millis(self.rng.spread(100, 40_000))
    }

    /// Switches to another node, and returns the delay before the next attempt.
    pub fn fail_over(&mut self) -> Duration {
        self.move_on();
        Duration::from_millis(self.rng.spread(1, 1000))
    }
}
