//! Draws partitions between clients and nodes.

use super::{Fault, draw_target};
use crate::rng::Rng;

/// The highest client number that a partition may name, whether or not that client exists.
const CLIENTS_MAX: u64 = 12;

/// Some clients do not reach some nodes.
pub fn draw(nodes: u64, rng: &mut Rng) -> Fault {
    let part = rng.between(1, 4);
    let clients = (1..=CLIENTS_MAX).filter(|_| rng.chance(part, 4)).collect();
    Fault::ClientPartition { clients, target: draw_target(nodes, rng), requests: rng.chance(1, 2) }
}
