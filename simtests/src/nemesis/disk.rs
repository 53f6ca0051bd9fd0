//! Disks that fail a call, are full, or rot. After a failed call a node must stop rather than continue.

use super::Fault;
use crate::rng::Rng;
use crate::simfs::rot::Damage;
use crate::simfs::{Files, IoFault, Kind, Reason};

/// A disk that fails.
pub fn draw(nodes: u64, rng: &mut Rng) -> Fault {
    let node = rng.between(1, nodes);
    match rng.below(10) {
        0..=2 => return draw_rot(nodes, rng),
        3 | 4 => return Fault::FullDisk { node, bytes_more: rng.spread(1, 64 << 10) },
        _ => {}
    }
    // Every message that a node sends relies on its log being durable.
    let of_the_log = |rng: &mut Rng| {
        let nth = rng.spread(1, 8);
        IoFault { kind: Kind::Sync, files: Files::Log, nth, reason: Reason::Io, short_bytes: 0 }
    };
    let fault = if rng.chance(2, 5) { of_the_log(rng) } else { draw_io_fault(rng) };
    Fault::Io { node, fault, power: rng.chance(1, 2).then(|| super::draw_policy(rng)) }
}

/// A disk that corrupts the rows of tables.
pub fn draw_rot_of_tables(nodes: u64, rng: &mut Rng) -> Fault {
    let node = rng.between(1, nodes);
    Fault::Rot { node, damage: *rng.pick(&[Damage::Table, Damage::Rows, Damage::Rows]) }
}

/// A disk that loses what was durable on it.
fn draw_rot(nodes: u64, rng: &mut Rng) -> Fault {
    let node = rng.between(1, nodes);
    use Damage::{ListOfTables, Log, NoLog, NoLogAndStore, Rows, Table};
    let damage = *rng.pick(&[ListOfTables, Table, Rows, Rows, Log, Log, NoLog, NoLogAndStore]);
    Fault::Rot { node, damage }
}

/// A file call that fails.
pub fn draw_io_fault(rng: &mut Rng) -> IoFault {
    let kind = *rng.pick(&[Kind::Read, Kind::Write, Kind::Write, Kind::Sync, Kind::Sync, Kind::Create]);
    let files = *rng.pick(&[Files::Any, Files::Log, Files::Store]);
    let reason = *rng.pick(&[Reason::Io, Reason::Io, Reason::NoSpace]);
    let short_bytes = if kind == Kind::Write && rng.chance(1, 2) { rng.spread(1, 600) } else { 0 };
    IoFault { kind, files, nth: rng.spread(1, 30), reason, short_bytes }
}
