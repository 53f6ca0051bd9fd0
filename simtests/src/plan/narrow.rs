//! The clusters of the profiles `lag` and `outage`. Each makes common what takes a coincidence of the other profiles' faults.

use super::cluster::{Cluster, Messages, TimedFault, schedule};
use crate::nemesis::clock::TOLERATED_SKEW_MICROS;
use crate::nemesis::{Fault, Shape, Target};
use crate::rng::Rng;

/// The duration of a fault that only healing ends.
const UNTIL_HEALED_MS: u64 = 30_000;

/// Three nodes whose messages are late and whose clocks differ, while leadership keeps moving.
pub(super) fn draw_lag(rng: &mut Rng) -> Cluster {
    let mut skews_micros = vec![-TOLERATED_SKEW_MICROS, 0, TOLERATED_SKEW_MICROS];
    skews_micros.rotate_left(rng.below(3) as usize);
    let messages = Messages { late: rng.between(100, 400), late_ms_max: rng.between(10, 80), ..Messages::default() };
    let count = rng.between(3, 10);
    let transfers = (0..count).map(|_| (rng.between(50, 3000), 0, Fault::Transfer { to: None })).collect();
    Cluster { nodes: 3, skews_micros, messages, faults: schedule(transfers), ..Cluster::default() }
}

/// One node is away for longer than every timeout: the leader is cut off, or a member dies and is replaced.
pub(super) fn draw_outage(rng: &mut Rng) -> Cluster {
    let nodes = *rng.pick(&[3, 3, 5]);
    let at_ms = rng.below(1000);
    let mut faults: Vec<TimedFault> = Vec::new();
    if rng.chance(1, 2) {
        faults.push((at_ms, rng.between(7000, 9000), Fault::Partition { shape: Shape::Split(Target::Leader) }));
    } else {
        let target = Target::Nodes(vec![rng.between(1, nodes)]);
        faults.push((at_ms, UNTIL_HEALED_MS, Fault::Crash { target: target.clone(), power: None, after_changes: 0 }));
        faults.push((at_ms + rng.between(4000, 7000), 0, Fault::Replace { target }));
    }
    if rng.chance(3, 4) {
        faults.push((rng.below(3000), 0, Fault::Join { machines: 2 }));
    }
    Cluster { nodes, spares: 2, faults: schedule(faults), ..Cluster::default() }
}
