//! Draws the faults of ordinary machines: slow disks, file limits, and data folders that are unmounted, wiped or restored.

use super::{Fault, IsolatedFault, draw_target};
use crate::rng::Rng;
use crate::simfs::Files;
use crate::simfs::rot::{Damage, Wipe};

const FILES: [Files; 3] = [Files::Any, Files::Log, Files::Store];

/// A slow or stalled disk, or a full log queue.
pub fn draw_slowdown(nodes: u64, rng: &mut Rng) -> Fault {
    let (target, files) = (draw_target(nodes, rng), *rng.pick(&FILES));
    // From slower than any network hop to longer than an election timeout.
    let latency_ms = *rng.pick(&[20, 60, 200, 400, 1200]);
    match rng.below(5) {
        0 | 1 => Fault::SlowDisk { target, files, latency_ms },
        2 | 3 => Fault::FullLogQueue { target, latency_ms },
        _ => Fault::StalledDisk { target, files },
    }
}

/// A limit of open files that the next flush, compaction or log segment is likely to reach.
pub fn draw_file_limit(nodes: u64, rng: &mut Rng) -> Fault {
    Fault::FileLimit { node: rng.between(1, nodes), files_more: rng.below(4) }
}

/// A data folder that is unmounted, wiped or partly wiped.
pub fn draw_folder_loss(nodes: u64, rng: &mut Rng) -> Fault {
    let node = rng.between(1, nodes);
    match rng.below(4) {
        0 => Fault::Unmount { node },
        1 => Fault::Rot { node, damage: Damage::NoLogStoreAndMarker },
        _ => Fault::Wipe {
            node,
            wipe: *rng.pick(&[Wipe::All, Wipe::AllButFormat, Wipe::AllButIdentity, Wipe::Identity]),
        },
    }
}

/// Each kind of isolated fault, in a third of the draws.
pub fn draw_isolated(rng: &mut Rng) -> Vec<IsolatedFault> {
    let all = [
        IsolatedFault::LeaderStall(*rng.pick(&FILES)),
        IsolatedFault::FollowerStall(*rng.pick(&FILES)),
        IsolatedFault::RestoreOlderCopy,
    ];
    let mut drawn: Vec<IsolatedFault> = all.into_iter().filter(|_| rng.chance(1, 3)).collect();
    if rng.chance(1, 3) {
        drawn.push(IsolatedFault::EndlessStall(*rng.pick(&FILES)));
    }
    if rng.chance(1, 2) {
        drawn.push(IsolatedFault::ThrottledLeader);
    }
    drawn
}
