//! Shards at rest: each has its replicas, in different zones and equal to each other, and no store has rows of others.

use super::Violation;
use super::cells::Cells;
use std::collections::{BTreeMap, BTreeSet};
use vivarium_consensus::{Node, Result, ShardStatus};
use vivarium_storage::engine::{Holdings, Scan, Shard, ShardSet};
use vivarium_storage::{KeyRange, Space};
use xxhash_rust::xxh3::xxh3_64;

const SHARDED_SPACES: [Space; 3] = [Space::Document, Space::Index, Space::KeyValue];

/// The cells of one store: by shard, space and key, the version that wrote each and a hash of its value.
#[derive(Clone, Debug)]
pub struct StoreDump {
    version: u64,
    holdings: Holdings,
    shards: BTreeMap<Shard, Cells>,
}

impl StoreDump {
    /// What the node's own store has now.
    ///
    /// # Errors
    /// If a read fails.
    pub fn of(node: &Node) -> Result<StoreDump> {
        let (snapshot, mut shards) = (node.store()?.snapshot(), BTreeMap::<Shard, Cells>::new());
        for space in SHARDED_SPACES {
            for row in snapshot.scan(space, &everything(), snapshot.version())? {
                let (key, cell) = row?;
                if let Some(shard) = Shard::of_key(space, &key) {
                    shards
                        .entry(shard)
                        .or_default()
                        .insert((space, key.to_vec()), (cell.version.0, xxh3_64(&cell.value)));
                }
            }
        }
        Ok(StoreDump { version: snapshot.version().0, holdings: snapshot.holdings().clone(), shards })
    }
}

/// Compares the stores that hold the same shard at the same version, and looks for rows that no store should have.
///
/// # Errors
/// The first difference or leftover.
pub fn compare(dumps: &[(String, StoreDump)]) -> std::result::Result<(), Violation> {
    let mut first = BTreeMap::new();
    for (name, StoreDump { version, holdings, shards }) in dumps {
        let leftovers =
            shards.keys().copied().collect::<ShardSet>() - holdings.held - holdings.copying - holdings.released;
        if !leftovers.is_empty() {
            return Err(Violation::new("shards", "leftovers", format!("{name} still has rows of {leftovers}")));
        }
        for shard in holdings.held.iter() {
            let cells = shards.get(&shard);
            let (other, expected) = *first.entry((*version, shard)).or_insert((name, cells));
            if cells != expected {
                let detail =
                    format!("at version {version}, {other} has {expected:?} of {shard:?} and {name} has {cells:?}");
                return Err(Violation::new("shards", "replicas-differ", detail));
            }
        }
    }
    Ok(())
}

/// Checks the placement of a cluster whose shards have stopped moving.
///
/// # Errors
/// The first shard with too few or too many replicas, or with replicas in too few zones.
pub fn check_placement(status: &ShardStatus) -> std::result::Result<(), Violation> {
    let zones: BTreeSet<_> = status.nodes.iter().map(|node| &node.placement.zone).collect();
    let wanted = status.replicas.on(status.nodes.len());
    for shard in ShardSet::ALL.iter() {
        let replicas =
            status.nodes.iter().filter(|node| node.report.as_ref().is_some_and(|it| it.held.contains(shard)));
        let replicas: Vec<_> = replicas.map(|node| (node.node, &node.placement.zone)).collect();
        let spread: BTreeSet<_> = replicas.iter().map(|(_, zone)| zone).collect();
        if replicas.len() != wanted || spread.len() != wanted.min(zones.len()) {
            let detail = format!("{shard:?} is to have {wanted} replicas in {zones:?}, and is on {replicas:?}");
            return Err(Violation::new("shards", "misplaced", detail));
        }
    }
    Ok(())
}

fn everything() -> Scan {
    Scan { range: KeyRange { start: [].into(), end: [0xFF; 64].into() }, reverse: false, limit: usize::MAX }
}
