//! Shards at rest: each has its replicas, in different zones and equal to each other, and no store has rows of others.
//! An export through any node has what a transaction reads.

use super::Violation;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use vivarium_consensus::{Consistency, Node, Result, ShardStatus};
use vivarium_storage::engine::{Chunk, Chunks, Holdings, Scan, Shard, ShardSet};
use vivarium_storage::runtime::{now, sometimes};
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

type Cells = BTreeMap<(Space, Vec<u8>), (u64, u64)>;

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

/// Exports all shards through a node, and compares the cells with those that a transaction reads at the same version.
///
/// # Errors
/// The outer error if a read fails; the inner one is the first difference.
pub async fn check_export(node: &Node) -> Result<std::result::Result<(), Violation>> {
    // Nothing suspends between the two, so both have the same snapshot.
    let mut transaction = node.begin(Consistency::Stale, now()).await?;
    let mut export = node.export_all_shards(node.store()?.snapshot().export_newest()).await?;
    let (mut chunks, mut exported) = (Chunks::new(Path::new("export")), BTreeMap::new());
    while let Some(chunk) = export.next().await? {
        match chunks.take(&chunk) {
            Ok(Chunk::Rows(rows)) => {
                let Some(space) = rows.newest().filter(|space| *space != Space::Meta) else { continue };
                exported.extend(rows.cells().map(|(key, value)| ((space, key.to_vec()), xxh3_64(value))));
            }
            Ok(Chunk::Begin { .. } | Chunk::End) => {}
            Err(error) => return Ok(Err(Violation::new("shards", "export-malformed", error.to_string()))),
        }
    }
    transaction.read_only();
    let mut read = BTreeMap::new();
    for space in SHARDED_SPACES {
        let rows = transaction.scan_many(space, &[everything()]).await?.concat();
        read.extend(rows.into_iter().map(|(key, cell)| ((space, key.to_vec()), xxh3_64(&cell.value))));
    }
    sometimes("an export of all shards is checked");
    let differs = read.keys().chain(exported.keys()).find(|key| read.get(*key) != exported.get(*key));
    Ok(differs.map_or(Ok(()), |key| {
        let detail =
            format!("at {key:?} a transaction reads {:?} and the export has {:?}", read.get(key), exported.get(key));
        Err(Violation::new("shards", "export-differs", detail))
    }))
}

fn everything() -> Scan {
    Scan { range: KeyRange { start: Box::default(), end: [0xFF; 64].into() }, reverse: false, limit: usize::MAX }
}
