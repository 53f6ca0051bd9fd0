//! Crash images of a backup being restored: the power may fail at any disk change.
//!
//! Every image either holds the whole backup, or is not a data folder and accepts a new restore. Once the restore has
//! finished, it holds the backup.

use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::runtime::{Builder, Runtime as Tokio};
use vivarium_consensus::{Consistency, Error, Node, NodeOptions, restore};
use vivarium_simtests::rng::Rng;
use vivarium_simtests::simfs::{Disk, Drive, Policy, interpose};
use vivarium_storage::engine::{Apply, Position, Scan};
use vivarium_storage::runtime::{self, Runtime};
use vivarium_storage::{Error as Storage, Key, KeyRange, Mutation, Space, Store, StoreOptions, Version, WalOptions};

const IMAGES: usize = 300;
const ROWS: u8 = 60;

type Contents = Vec<(Vec<u8>, Vec<u8>)>;

fn tokio() -> Tokio {
    Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap()
}

fn options(dir: &Path) -> NodeOptions {
    NodeOptions {
        dir: dir.to_owned(),
        store: StoreOptions { workers: 1, cache_bytes: 1 << 20, memtable_bytes: 64 << 10, ..StoreOptions::default() },
        wal: WalOptions {
            segment_bytes: 256 << 10,
            segment_bytes_min: None,
            segments_kept: 0,
            cache_bytes: 1 << 10,
            queue_bytes_max: 16 << 20,
        },
        runtime: Runtime::seeded(1),
        cluster: None,
    }
}

/// The chunks of a store whose rows a seed draws, and those rows.
fn backup(dir: &Path) -> (Vec<Vec<u8>>, Contents) {
    let store = Store::open(dir, options(dir).store).unwrap();
    let mut rng = Rng::stream(3, "rows");
    let row = |nth| (vec![100, nth], (0..rng.between(1, 2000)).flat_map(|_| rng.next().to_le_bytes()).collect());
    let rows: Contents = (0..ROWS).map(row).collect();
    let write = |(key, value): &(Vec<u8>, Vec<u8>)| Mutation {
        space: Space::KeyValue,
        key: key.clone().into(),
        value: Some(value.clone().into()),
    };
    let mutations: Vec<Mutation> = rows.iter().map(write).collect();
    let position = Position { index: 70, term: 4, version: Version(50) };
    store.apply(&[Apply { position, mutations: &mutations }]).unwrap();
    (store.snapshot().export_newest().collect::<vivarium_storage::Result<_>>().unwrap(), rows)
}

/// The contents of a node that opens this folder; `None` if it is not a data folder.
fn contents(dir: &Path) -> Result<Option<Contents>, String> {
    tokio().block_on(async {
        let node = match Node::open(options(dir)).await {
            Err(Error::Storage(Storage::Foreign { .. })) => return Ok(None),
            opened => opened.map_err(|error| format!("does not open: {error}"))?,
        };
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut transaction = node.begin(Consistency::Strong, deadline).await.map_err(|error| error.to_string())?;
        let range = KeyRange { start: Key::from([0]), end: Key::from([255]) };
        let scan = Scan { range, reverse: false, limit: usize::MAX };
        let rows = transaction.scan_many(Space::KeyValue, &[scan]).await.map_err(|error| error.to_string())?;
        let rows = rows[0].iter().map(|(key, cell)| (key.to_vec(), cell.value.to_vec())).collect();
        drop(transaction);
        node.close().await.map_err(|error| format!("does not close: {error}"))?;
        Ok(Some(rows))
    })
}

fn restored(dir: &Path, chunks: &[Vec<u8>]) {
    tokio().block_on(restore(&options(dir), &mut chunks.iter().cloned().map(Ok))).unwrap();
}

#[test]
fn no_image_of_a_restore_is_half_a_database() {
    let base = PathBuf::from(format!("/dev/shm/vivarium-restore-images-{}", std::process::id()));
    let _ = std::fs::remove_dir_all(&base);
    let root = base.join("node");
    std::fs::create_dir_all(&root).unwrap();
    let (chunks, rows) = backup(&base.join("copied"));
    let drive = Drive::start("disk", &root, Disk::default());
    restored(&root, &chunks);
    let ended = interpose::stamp();
    // Nothing that is written after the end may be needed.
    assert_eq!(contents(&root).unwrap(), Some(rows.clone()));
    drive.cut();
    let recording = drive.stop().unwrap();
    assert_eq!(recording.escaped, Vec::<String>::new());
    let count = recording.ops.len();
    let turning = recording.stamps.iter().position(|stamp| *stamp >= ended).unwrap_or(count);
    let mut rng = Rng::stream(7, "restore");
    // Test every position around the end, and a sample elsewhere.
    let mut places: Vec<usize> = (turning.saturating_sub(60)..count.min(turning + 60)).collect();
    places.extend((places.len()..IMAGES).map(|_| usize::try_from(rng.below(count as u64)).unwrap()));
    places.sort_unstable();
    let (mut disk, mut played, mut seen) = (recording.before.clone(), 0, [0, 0]);
    for (number, place) in places.into_iter().enumerate() {
        for op in recording.ops.iter().take(place + 1).skip(played) {
            disk.apply(op);
        }
        played = place + 1;
        let policy = *rng.pick(&Policy::ALL);
        let dir = base.join(format!("image{number}"));
        disk.image(policy, &mut rng).put(&dir).unwrap();
        let words = format!("image {number}, {policy:?}, after change {place} of {count}");
        // An empty folder is as good as none, and opening it would make one.
        let is_empty = !["FORMAT", "RESTORING"].iter().any(|name| dir.join(name).exists());
        let found = if is_empty { Ok(None) } else { contents(&dir) };
        match found {
            Ok(None) => {
                assert!(recording.stamps[place] < ended, "{words}: what has ended is undone");
                seen[0] += 1;
                restored(&dir, &chunks);
                assert_eq!(contents(&dir).unwrap().as_ref(), Some(&rows), "{words}: restored again");
            }
            Ok(Some(found)) => {
                assert!(found == rows, "{words}: {} rows", found.len());
                seen[1] += 1;
            }
            Err(error) => panic!("{words}: {error}"),
        }
        std::fs::remove_dir_all(&dir).unwrap();
    }
    assert!(seen[0] > 20 && seen[1] > 20, "{seen:?}");
    std::fs::remove_dir_all(&base).unwrap();
}
