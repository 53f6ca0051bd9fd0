//! Random moves of shards between lagging stores, with delayed and repeated chunks, restarts and checkpoints.

use super::*;
use crate::Snapshot;

const STEPS: u64 = 900;

struct Cluster {
    runtime: Runtime,
    log: Log,
    /// Has all shards and the whole log.
    reference: Replica,
    nodes: Vec<Node>,
    outcomes: BTreeMap<&'static str, u64>,
}

struct Node {
    replica: Replica,
    wanted: ShardSet,
    /// Responses in flight, which arrive in any order and any number of times.
    chunks: Vec<ShardChunk>,
}

impl Cluster {
    fn new(seed: u64) -> Cluster {
        let node = |_| Node { replica: Replica::new(), wanted: ShardSet::ALL, chunks: Vec::new() };
        let (nodes, log): (Vec<_>, _) = ((0..2).map(node).collect(), Log::new());
        nodes.iter().for_each(|node| node.replica.store.snapshot().cache_count(DATABASE, COLLECTION, 0));
        let reference = Replica::new();
        log.apply(&reference.store, log.last());
        Cluster { runtime: Runtime::seeded(seed), log, reference, nodes, outcomes: BTreeMap::new() }
    }

    fn below(&self, bound: u64) -> u64 {
        self.runtime.random() % bound
    }

    fn step(&mut self) {
        let nth = self.below(2) as usize;
        let store = self.nodes[nth].replica.store.clone();
        match self.below(100) {
            0..16 => self.write(),
            16..32 => self.log.apply(&store, self.log.last().min(store.position().index + 1 + self.below(6))),
            32..54 => self.fetch(nth),
            54..80 => self.deliver(nth),
            80..92 => drop(store.delete_released(100 << self.below(8)).unwrap()),
            92..95 => self.check_reads(&store.snapshot()),
            95..98 => self.reassign(nth),
            98 => store.persist().and_then(|_| store.maintain()).unwrap(),
            _ => {
                drop(store);
                let Node { replica, wanted, chunks } = self.nodes.remove(nth);
                let is_lost = self.below(4) == 0;
                let replica =
                    if is_lost { Replica::restored(replica.store.snapshot().export()) } else { replica.reopened() };
                self.nodes.insert(nth, Node { replica, wanted, chunks });
            }
        }
        self.nodes[nth].replica.store.assign_shards(self.nodes[nth].wanted).unwrap();
    }

    fn write(&mut self) {
        self.log.append_random(&self.runtime);
        self.log.apply(&self.reference.store, self.log.last());
    }

    fn reassign(&mut self, nth: usize) {
        // Most copies get the time to finish.
        if self.nodes[nth].replica.holdings().copying.is_empty() || self.below(6) == 0 {
            let some = ShardSet(self.runtime.random());
            self.nodes[nth].wanted = [some, ShardSet::ALL, self.nodes[nth].wanted & some][self.below(3) as usize];
        }
    }

    fn fetch(&mut self, nth: usize) {
        let Some(request) = self.nodes[nth].replica.store.request_chunk().unwrap() else { return };
        let bytes_max = 300 << self.below(8);
        let answer = |source: &Replica| source.store.snapshot().export_chunk(&request, bytes_max).unwrap();
        let chunk = answer(&self.nodes[1 - nth].replica).or_else(|_| answer(&self.reference)).unwrap();
        let chunk = postcard::from_bytes(&postcard::to_vec(&chunk).unwrap()).unwrap();
        self.nodes[nth].chunks.insert(0, chunk);
        self.nodes[nth].chunks.truncate(3);
        (0..self.below(3)).for_each(|_| self.write());
        if self.below(3) > 0 {
            self.log.apply(&self.nodes[nth].replica.store, self.log.last());
        }
    }

    fn deliver(&mut self, nth: usize) {
        let node = &self.nodes[nth];
        let Some(chunk) = node.chunks.get(self.below(6).saturating_sub(3) as usize) else { return };
        let outcome = match node.replica.store.import_chunk(chunk).unwrap() {
            ChunkOutcome::Imported => "imported",
            ChunkOutcome::TooNew(_) => "too new",
            ChunkOutcome::Stale => "stale",
            ChunkOutcome::Completed => {
                self.check_rows(nth);
                "completed"
            }
        };
        *self.outcomes.entry(outcome).or_default() += 1;
    }

    /// Compares all rows of the shards that a node holds, history included.
    fn check_rows(&self, nth: usize) {
        let replica = &self.nodes[nth].replica;
        self.log.apply(&replica.store, self.log.last());
        let (snapshot, reference) = (replica.store.snapshot(), self.reference.store.snapshot());
        let expected = bytes_of(reference.clone().export().only_shards(replica.holdings().held));
        assert!(bytes_of(snapshot.clone().export()) == expected, "the rows differ at {:?}", snapshot.position());
        replica.assert_no_leftovers();
        self.check_reads(&snapshot);
        if let Some(count) = snapshot.known_count(DATABASE, COLLECTION) {
            let all = everything(key::documents(DATABASE, COLLECTION));
            assert_eq!(count as usize, reference.scan(Space::Document, &all, reference.version()).unwrap().count());
        }
    }

    /// Compares the reads of some shards with the reference, at a version that may be below the watermark.
    fn check_reads(&self, snapshot: &Snapshot) {
        let (reference, held) = (self.reference.store.snapshot(), snapshot.holdings().held);
        let shards = held & ShardSet(self.runtime.random() | self.runtime.random());
        for missing in (ShardSet::ALL - held).iter().map(ShardSet::from) {
            assert_eq!(snapshot.read_shards(shards | missing, Version(0)).err(), Some(ShardRefusal::NotHeld(missing)));
        }
        assert_eq!(snapshot.read_shards(shards, Version(snapshot.version().0 + 1)).err(), Some(ShardRefusal::Behind));
        let is_read = |space, key: &[u8]| Shard::of_key(space, key).is_some_and(|shard| shards.contains(shard));
        for at in [snapshot.version(), Version(snapshot.version().0.saturating_sub(self.below(2 * HISTORY)))] {
            let reader = snapshot.read_shards(shards, at).unwrap();
            let is_kept = |space, key: &[u8]| match space {
                Space::KeyValue => at == reference.version(),
                _ => at >= reference.oldest_readable(space, key),
            };
            for (space, key) in self.log.keys.iter().filter(|(space, key)| is_read(*space, key) && is_kept(*space, key))
            {
                let keys = std::slice::from_ref(key);
                assert_eq!(reader.get_many(*space, keys).unwrap(), reference.get_many(*space, keys, at).unwrap());
            }
            let documents = key::documents(DATABASE, COLLECTION);
            if !is_kept(Space::Document, &documents.start) {
                continue;
            }
            for (space, range) in
                [(Space::Document, documents), (Space::Index, KeyRange::prefix(&entry(LINKS, &[], None)))]
            {
                let all = Scan { reverse: self.below(2) == 0, ..everything(range) };
                let expected = reference.scan(space, &all, at).unwrap().map(Result::unwrap);
                let (limit, mut rows) = (self.below(6) as usize, Vec::new());
                let mut rest = Some(Scan { limit, ..all });
                // The number of pages depends on the store's files, and must not change the later steps.
                let sizes = Runtime::seeded(self.runtime.random());
                while let Some(scan) = rest {
                    let page = reader.scan(space, &scan, sizes.random() as usize % 400).unwrap();
                    rows.extend(page.rows);
                    rest = page.rest;
                }
                assert_eq!(rows, expected.filter(|(key, _)| is_read(space, key)).take(limit).collect::<Vec<_>>());
            }
            self.check_changes(&reader, shards, at);
        }
    }

    fn check_changes(&self, reader: &ShardReader<'_>, shards: ShardSet, at: Version) {
        let reference = self.reference.store.snapshot();
        let (after, collection) = (reference.oldest_version(DATABASE, COLLECTION), (DATABASE, COLLECTION));
        let flat = |page: crate::engine::ChangePage| {
            page.commits.into_iter().flat_map(|commit| commit.changes.into_iter().map(move |one| (commit.version, one)))
        };
        let expected = flat(reference.changes(collection, after, at, usize::MAX).unwrap());
        let expected: Vec<_> = expected.filter(|(_, change)| shards.contains(Shard::of_record(change.id))).collect();
        assert_eq!(flat(reader.changes(collection, after, usize::MAX).unwrap()).collect::<Vec<_>>(), expected);
        for id in (0..RECORDS).map(id).filter(|id| shards.contains(Shard::of_record(*id))) {
            let key = key::document(DATABASE, COLLECTION, id);
            let mut versions = reader.versions(&key, 3).unwrap();
            versions.retain(|commit| commit.version > after);
            assert_eq!(versions, reference.versions(&key, at, 3).unwrap());
        }
    }
}

#[test]
fn moved_shards_equal_those_of_a_store_with_all_shards() {
    let mut outcomes = BTreeMap::<_, u64>::new();
    let has_enough =
        |outcomes: &BTreeMap<&str, u64>| outcomes.len() == 4 && outcomes.values().all(|count| *count >= 10);
    for seed in 0..12 {
        if seed >= 6 && has_enough(&outcomes) {
            break;
        }
        let mut cluster = Cluster::new(seed);
        (0..STEPS).for_each(|_| cluster.step());
        for (nth, wanted) in [ShardSet(0x00FF_00FF_00FF_00FF), ShardSet::ALL].into_iter().enumerate() {
            let replica = &cluster.nodes[nth].replica;
            cluster.log.apply(&replica.store, cluster.log.last());
            replica.settle(wanted, &cluster.reference.store);
            cluster.check_rows(nth);
            assert!(replica.store.snapshot().verify().is_intact());
        }
        cluster.outcomes.into_iter().for_each(|(outcome, count)| *outcomes.entry(outcome).or_default() += count);
    }
    assert!(has_enough(&outcomes), "{outcomes:?}");
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    let test = "engine::shards::tests::moves::moved_shards_equal_those_of_a_store_with_all_shards";
    let copying = [
        "copy-loses-concurrent-writes",
        "chunk-imported-ahead-of-log",
        "shard-copy-omits-history",
        "released-shard-rows-not-deleted",
        "copied-change-row-overwrites-others",
        "remote-row-not-evicted",
    ];
    for bug in copying.into_iter().chain([
        "replica-reads-before-applying",
        "store-serves-released-shards",
        "store-serves-shards-being-copied",
        "other-shards-count-toward-limit",
    ]) {
        crate::runtime::mutation_testing::assert_killed(bug, test);
    }
}
