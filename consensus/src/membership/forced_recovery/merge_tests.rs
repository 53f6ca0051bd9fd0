//! Several survivors whose stores and logs end at chosen entries.

use super::*;
use crate::state_machine::{EncodedCommit, PrepareLog, PreparedTransaction, PreparedValue, PreparedWrites, Write};
use std::collections::BTreeMap;
use tempfile::TempDir;
use vivarium_storage::engine::{Scan, Shard};
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{DataFolder, Identity, KeyRange, StoreOptions, WalOptions};

const LOW: ShardSet = ShardSet(u32::MAX as u64);
const HIGH: ShardSet = ShardSet(!LOW.0);
const KEYS: usize = 16;
const PREPARED: PreparedTransaction = PreparedTransaction { id: 7, expires: Version(1_000) };

/// A node of the voters 1 to 4. Entry 1 is the configuration, entry 2 the shard map, and each later entry writes pairs
/// into all shards: one set that it overwrites, and one of its own.
#[derive(Clone, Copy)]
struct Folder<'a> {
    node: u64,
    held: ShardSet,
    /// The term of each entry, from 1.
    terms: &'a [u64],
    purged: u64,
    applied: u64,
    /// An entry that is a decision, and the shards whose parts the node has.
    decision: (u64, ShardSet),
}

const FIRST: Folder<'static> =
    Folder { node: 1, held: LOW, terms: &[1; 4], purged: 0, applied: 3, decision: (0, ShardSet::EMPTY) };
const SECOND: Folder<'static> = Folder { node: 2, held: HIGH, ..FIRST };

fn pairs(index: u64, term: u64) -> Vec<(Vec<u8>, Vec<u8>)> {
    let keys = [0, index].into_iter().flat_map(|set| (0..KEYS).map(move |nth| format!("\0\0\0\x01{set} {nth}")));
    keys.map(|key| (key.into_bytes(), format!("{index} of {term}").into_bytes())).collect()
}

fn commit(space: Space, pairs: &[(Vec<u8>, Vec<u8>)]) -> EncodedCommit {
    let writes: Vec<_> = pairs.iter().map(|(key, value)| Write { space, key, value: Some(&value[..]) }).collect();
    EncodedCommit::commit(Version(0), &writes, None)
}

fn options(dir: &TempDir, node: u64) -> NodeOptions {
    NodeOptions {
        dir: dir.path().join(node.to_string()),
        store: StoreOptions { workers: 0, ..StoreOptions::default() },
        wal: WalOptions { segment_bytes: 1 << 16, ..WalOptions::default() },
        runtime: Runtime::seeded(node),
        cluster: None,
    }
}

impl Folder<'_> {
    async fn write(self, dir: &TempDir) -> NodeOptions {
        let options = options(dir, self.node);
        let folder = DataFolder::open(&options.dir).unwrap();
        let identity = Identity { cluster: uuid::Uuid::nil(), node: self.node, epoch: Epoch::default() };
        folder.set_identity(&identity).unwrap();
        let wal = Wal::open(&folder.log(), options.wal.clone(), &options.runtime).unwrap();
        let store = Store::open(&folder.store(), options.store.clone()).unwrap();
        store.assign_shards(self.held).unwrap();
        while !store.delete_released(1 << 20).unwrap() {}
        let (mut records, mut entries) = (Vec::new(), Vec::new());
        for (index, &term) in (1..).zip(self.terms) {
            let (applied, logged) = self.entry(index, term, &wal).await;
            if index == self.purged {
                records.push(Record::Checkpoint { index, term, payload: raft::configuration_of(vec![1, 2, 3, 4]) });
            } else if index > self.purged {
                records.push(Record::Entry { term, index, payload: logged.into() });
            }
            if index <= self.applied {
                entries.push(Entry::without_waiter(index, term, applied));
            }
        }
        StateMachine::new(store.clone()).apply(entries).unwrap();
        store.persist().unwrap();
        wal.append(GROUP, records, Box::new(drop));
        wal.close();
        options
    }

    /// An entry as it is applied, and as it is logged. Stores the part of a decision.
    async fn entry(self, index: u64, term: u64, wal: &Wal) -> (Payload, Vec<u8>) {
        if index == 1 {
            let change = Payload::Configuration(raft::promotion_of(2)).to_log();
            return (Payload::Configuration(raft::configuration_of(vec![1, 2, 3, 4])), change);
        }
        let (version, pairs) = (Version(10 * index + term), pairs(index, term));
        let map = ShardMap { replicas: Replicas::Three, ..ShardMap::fully_replicated(1..=4) };
        let whole = match index {
            2 => commit(Space::Meta, &[(ShardMap::KEY.to_vec(), map.encode())]).finish(version),
            _ => commit(Space::KeyValue, &pairs).finish(version),
        };
        if index != self.decision.0 {
            return (Payload::Command(whole.clone().into()), whole);
        }
        let value = |(nth, (key, value)): (usize, &(Vec<u8>, Vec<u8>))| PreparedValue {
            nth,
            shard: Shard::of_key(Space::KeyValue, key).unwrap().number(),
            value: value[..].into(),
        };
        let values = pairs.iter().enumerate().map(value).collect();
        let part = PreparedWrites { prepared: PREPARED, shards: ShardSet::ALL, values }.only(self.decision.1);
        PrepareLog::open(wal.clone()).unwrap().store(&part).await.unwrap();
        let keys: Vec<_> = pairs.into_iter().map(|(key, _)| (key, Vec::new())).collect();
        (Payload::Command(whole.into()), commit(Space::KeyValue, &keys).into_decision(PREPARED).finish(version))
    }
}

/// Asserts that a recovered folder has exactly the writes of entries with these terms, in all shards.
fn assert_has(options: &NodeOptions, terms: &[u64]) {
    let survivor = Survivor::open(&options.dir, options).unwrap();
    let snapshot = survivor.store.snapshot();
    let scan = Scan { range: KeyRange::prefix(&[0, 0, 0, 1]), reverse: false, limit: usize::MAX };
    let rows = snapshot.scan(Space::KeyValue, &scan, snapshot.version()).unwrap().map(|row| row.unwrap());
    let found: BTreeMap<_, _> = rows.map(|(key, cell)| (key.to_vec(), cell.value.to_vec())).collect();
    let expected: BTreeMap<_, _> = (1..).zip(terms).skip(2).flat_map(|(index, term)| pairs(index, *term)).collect();
    assert_eq!((survivor.held(), found), (ShardSet::ALL, expected));
    let (map, own) = (ShardMap::read(&snapshot).unwrap().unwrap(), survivor.identity.node);
    assert_eq!((map.replicas, map.assignment(own).holds, map.members.len()), (Replicas::Three, ShardSet::ALL, 1));
    assert_eq!(survivor.configuration().unwrap().0, [own]);
}

async fn refusal(options: &NodeOptions, others: &[PathBuf]) -> String {
    let Err(Error::Refused(reason)) = recover_with(options, others, true).await else { panic!("it is not refused") };
    let folder = DataFolder::open(&options.dir).unwrap();
    assert!(folder.identity().unwrap().unwrap().epoch == Epoch::default() && !folder.incoming().exists());
    reason
}

#[tokio::test]
async fn stores_at_different_entries_end_at_the_newest_log() {
    let (dir, terms) = (TempDir::new().unwrap(), [1, 1, 1, 1, 1, 2, 2, 2]);
    // Its log is the longest, and ends in entries that were replaced. Only it has entry 4.
    let first = Folder { terms: &[1; 10], ..FIRST }.write(&dir).await;
    let second = Folder { terms: &terms[..7], purged: 4, applied: 6, ..SECOND }.write(&dir).await;
    let third = Folder { node: 3, held: ShardSet(1), terms: &terms, purged: 5, applied: 5, ..FIRST }.write(&dir).await;
    assert!(refusal(&first, std::slice::from_ref(&third.dir)).await.starts_with("only other nodes have shards 32-63"));

    let others = [second.dir.clone(), third.dir.clone()];
    let report = recover_with(&first, &others, true).await.unwrap();
    assert_eq!((report.applied_index, report.last_index, report.last_term), (6, 8, 2));
    assert_eq!((&report.others[..], report.replicas, report.entries_dropped), (&[2, 3, 4][..], Some(3), 0));
    assert_has(&first, &terms);
    assert_eq!(Survivor::open(&second.dir, &second).unwrap().report(), report.survivors[1], "it is unchanged");
    assert!(refusal(&second, std::slice::from_ref(&first.dir)).await.contains("before a recovery"));
}

#[tokio::test]
async fn an_interrupted_recovery_is_repeated_and_another_epoch_is_refused_whatever_the_clock_says() {
    // Before and after every version.
    for raised in [Epoch(1), Epoch(1_000)] {
        let dir = TempDir::new().unwrap();
        let (first, second) = (FIRST.write(&dir).await, SECOND.write(&dir).await);
        let mark = |last| DataFolder::open(&first.dir).unwrap().begin_recovery(Epoch::default(), last).unwrap();
        DataFolder::open(&first.dir).unwrap().raise_epoch(raised).unwrap();
        assert!(refusal(&second, std::slice::from_ref(&first.dir)).await.contains("before a recovery"));
        mark((4, 1));
        recover_with(&first, std::slice::from_ref(&second.dir), true).await.unwrap();
        assert_has(&first, &[1; 4]);
        // As after a crash between the checkpoint record and the deletion of the marker.
        mark((4, 1));
        assert!(refusal(&second, std::slice::from_ref(&first.dir)).await.contains("before a recovery"));
    }
}

#[tokio::test]
async fn a_later_term_does_not_replace_committed_entries() {
    let dir = TempDir::new().unwrap();
    let first = Folder { terms: &[1, 1, 1, 3], ..FIRST }.write(&dir).await;
    let second = Folder { terms: &[1, 1, 1, 2], applied: 4, ..SECOND }.write(&dir).await;
    recover_with(&first, &[second.dir], true).await.unwrap();
    assert_has(&first, &[1, 1, 1, 2]);
}

#[tokio::test]
async fn parts_come_from_any_survivor_and_a_transaction_without_them_is_left_out_whole() {
    let dir = TempDir::new().unwrap();
    let first = Folder { terms: &[1; 5], decision: (4, ShardSet::EMPTY), ..FIRST }.write(&dir).await;
    let second = Folder { decision: (4, HIGH), ..SECOND }.write(&dir).await;
    let third = Folder { node: 3, applied: 2, decision: (4, LOW), ..SECOND }.write(&dir).await;
    let fourth = Folder { node: 4, applied: 4, decision: (4, HIGH), ..SECOND }.write(&dir).await;
    let reason = refusal(&first, &[fourth.dir]).await;
    assert!(reason.starts_with("only other nodes have shards") && reason.contains("as of entry 4"), "{reason}");

    let report = recover_with(&third, &[first.dir.clone(), second.dir.clone()], true).await.unwrap();
    assert_eq!((report.last_index, report.entries_dropped), (5, 0));
    assert_has(&third, &[1; 5]);
    let report = recover_with(&first, &[second.dir], true).await.unwrap();
    assert_eq!((report.last_index, report.entries_dropped), (3, 2));
    assert_has(&first, &[1; 3]);
}

#[tokio::test]
async fn a_gap_and_a_contradiction_are_refused_and_a_lost_log_is_not() {
    let dir = TempDir::new().unwrap();
    let first = FIRST.write(&dir).await;
    let ahead = Folder { terms: &[1; 6], purged: 5, applied: 6, ..SECOND }.write(&dir).await;
    let reason = refusal(&first, &[ahead.dir]).await;
    assert!(reason.starts_with("only other nodes have shards 0-31") && reason.contains("begin at 6"), "{reason}");
    let other = Folder { node: 3, terms: &[1, 1, 2], ..SECOND }.write(&dir).await;
    assert!(refusal(&first, &[other.dir]).await.contains("has committed other writes"));

    let fourth = Folder { node: 4, terms: &[1; 5], ..SECOND }.write(&dir).await;
    std::fs::remove_dir_all(first.dir.join("log")).unwrap();
    assert!(recover_with(&first, &[fourth.dir], true).await.unwrap().damage.is_some());
    assert_has(&first, &[1; 5]);
}

#[tokio::test]
async fn entries_beyond_a_damaged_one_do_not_lead_to_a_newer_log() {
    let dir = TempDir::new().unwrap();
    let first = Folder { terms: &[1; 3], ..FIRST }.write(&dir).await;
    let log = first.dir.join("log");
    // One batch each, so that the damage destroys only entry 4.
    for index in 4..=6 {
        let wal = Wal::open(&log, first.wal.clone(), &first.runtime).unwrap();
        let (_, logged) = FIRST.entry(index, 1, &wal).await;
        wal.append(GROUP, vec![Record::Entry { term: 1, index, payload: logged.into() }], Box::new(drop));
        wal.close();
    }
    for file in std::fs::read_dir(&log).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = bytes.windows(6).position(|window| window == b"4 of 1") {
            bytes[at] ^= 1;
            std::fs::write(&path, bytes).unwrap();
        }
    }
    let ahead = Folder { terms: &[1; 6], purged: 5, applied: 6, ..SECOND }.write(&dir).await;
    let reason = refusal(&first, &[ahead.dir]).await;
    assert!(reason.starts_with("only other nodes have shards 0-31") && reason.contains("begin at 6"), "{reason}");
}
