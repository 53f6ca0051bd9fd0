//! Change rows, record versions and retained history against the model, through compactions, restarts and checkpoints.

use super::*;
use crate::runtime::Runtime;
use crate::{DocumentId, IndexId, key};

pub(super) const DATABASE: DatabaseId = DatabaseId(1);
const RECORDS: u8 = 3;
/// Collections 1 and 2 each have the index of their own number, and share this one.
const LINKS: u32 = 3;

pub(super) struct World {
    pub store: Store,
    model: Model,
    /// By collection: its retention, and the oldest version that it was promised when that was set.
    retention: BTreeMap<u32, (u64, u64)>,
    pub dir: tempfile::TempDir,
}

pub(super) fn record_key(group: u32, record: u8) -> Key {
    key::document(DATABASE, CollectionId(group), DocumentId([record; 16]))
}

impl World {
    pub fn new() -> World {
        let dir = scratch();
        World { store: open(dir.path()), model: Model::default(), retention: BTreeMap::new(), dir }
    }

    pub fn reopened(self) -> World {
        drop(self.store);
        World { store: open(self.dir.path()), ..self }
    }

    pub fn restored(self, mut export: Export) -> World {
        let dir = scratch();
        World { store: Store::restore(&dir.path().join("store"), options(), &mut export).unwrap(), dir, ..self }
    }

    /// Takes the position of the next commit.
    pub fn next_position(&mut self) -> Position {
        self.model.index += 1;
        self.model.version += 2;
        Position { index: self.model.index, term: 3, version: Version(self.model.version) }
    }

    pub fn commit(&mut self, space: Space, key: Key, value: Option<Vec<u8>>) -> Version {
        let (position, mutation) = (self.next_position(), Mutation { space, key, value: value.map(Into::into) });
        self.model.put(&mutation);
        self.store.apply(&[Apply { position, mutations: &[mutation] }]).unwrap();
        position.version
    }

    fn set_retention(&mut self, collection: u32, retain: Option<u64>) {
        let (key, snapshot) = (Retention::key(DATABASE, CollectionId(collection)), self.store.snapshot());
        if self.retention.get(&collection).map(|(retain, _)| *retain) == retain {
            return;
        }
        let stored = snapshot.get(Space::Meta, &key, snapshot.version()).unwrap();
        let indexes = vec![IndexId(collection), IndexId(LINKS)];
        let value = retain.map(|retain_micros| Retention { retain_micros, indexes }.encode(stored.as_ref()).unwrap());
        let version = self.commit(Space::Meta, key, value).0;
        let (previous, since) = self.retention.remove(&collection).unwrap_or_default();
        self.retention.extend(retain.map(|retain| (collection, (retain, since.max(version.saturating_sub(previous))))));
    }

    /// Applies a batch of random commits, with a watermark shortly before them.
    fn write(&mut self, runtime: &Runtime) {
        let below = |bound: u8| (runtime.random() % u64::from(bound)) as u8;
        let write = |_| {
            let (space, groups) = [(Space::Document, 2), (Space::Index, 3)][usize::from(below(2))];
            (space, record_key(1 + u32::from(below(groups)), below(RECORDS)).into(), below(4).checked_sub(1))
        };
        let entries: Vec<Writes> = (0..3).map(|_| (0..5).map(write).collect()).collect();
        self.store.set_watermark(Version(self.model.version.saturating_sub(5)));
        apply(&self.store, &mut self.model, &entries);
        self.store.persist().unwrap();
        self.store.maintain().unwrap();
    }

    fn oldest(&self, group: u32) -> u64 {
        let watermark = self.store.snapshot().watermark().0;
        let owners = self.retention.iter().filter(|(collection, _)| group == LINKS || group == **collection);
        owners.map(|(_, (retain, since))| watermark.saturating_sub(*retain).max(*since)).fold(watermark, u64::min)
    }

    /// The changes of a record after `after`, oldest first.
    fn changes(&self, collection: u32, record: u8, after: u64) -> Vec<(Version, Change)> {
        let key = record_key(collection, record);
        let change = |version: u64| {
            let kind = match [version - 1, version].map(|at| self.model.get(Space::Document, &key, at)) {
                [old, new] if old == new => return None,
                [None, _] => ChangeKind::Created,
                [_, None] => ChangeKind::Deleted,
                _ => ChangeKind::Updated,
            };
            Some((Version(version), Change { id: DocumentId([record; 16]), kind }))
        };
        (after + 1..=self.model.version).filter_map(change).collect()
    }

    fn check_reads(&self, space: Space, group: u32) {
        let (snapshot, oldest, key) = (self.store.snapshot(), self.oldest(group), record_key(group, 0));
        let plain = |cell: Cell| (cell.version.0, cell.value.to_vec());
        for at in oldest.saturating_sub(1)..=self.model.version {
            let scan = Scan { range: KeyRange::prefix(&key[..8]), reverse: at % 3 == 0, limit: 9 };
            let (rows, cell) = (snapshot.scan(space, &scan, Version(at)), snapshot.get(space, &key, Version(at)));
            if at < oldest {
                assert_eq!([refused_below(rows), refused_below(cell)], [Version(oldest); 2]);
                continue;
            }
            let rows =
                rows.unwrap().map(Result::unwrap).map(|(key, cell)| (key.to_vec(), cell.version.0, plain(cell).1));
            assert_eq!(rows.collect::<Vec<_>>(), self.model.scan(space, &scan, at), "{space:?} {group} at {at}");
            assert_eq!(cell.unwrap().map(plain), self.model.get(space, &key, at));
        }
    }

    fn check_changes(&self, collection: u32) {
        let (snapshot, oldest) = (self.store.snapshot(), self.oldest(collection));
        let page = |after| snapshot.changes((DATABASE, CollectionId(collection)), after, snapshot.version(), 3);
        if oldest > 0 {
            assert_eq!(refused_below(page(Version(oldest - 1))), Version(oldest));
        }
        let (mut token, mut streamed) = (Version(oldest), Vec::new());
        while token < snapshot.version() {
            let ChangePage { commits, through } = page(token).unwrap();
            assert!(through > token && commits.len() <= 3);
            streamed.extend(flatten(commits));
            token = through;
        }
        let mut expected: Vec<_> = (0..RECORDS).flat_map(|record| self.changes(collection, record, oldest)).collect();
        expected.sort_by_key(|(version, _)| *version);
        assert_eq!(streamed, expected);
        for (back, limit) in [(0, 99), (0, 1), (4, 2), (9, 3)] {
            let through = Version(self.model.version.saturating_sub(back));
            let all = self.changes(collection, 0, oldest).into_iter().rev();
            let expected: Vec<_> = all.filter(|(version, _)| *version <= through).take(limit).collect();
            assert_eq!(flatten(snapshot.versions(&record_key(collection, 0), through, limit).unwrap()), expected);
        }
    }

    fn past_rows(&self) -> u64 {
        self.store.snapshot().verify().tables[Table::Past as usize].rows
    }
}

fn flatten(commits: Vec<CommitChanges>) -> Vec<(Version, Change)> {
    commits.iter().flat_map(|commit| commit.changes.iter().map(|change| (commit.version, *change))).collect()
}

/// The oldest version that a refusal names.
pub(super) fn refused_below<T>(read: crate::Result<T>) -> Version {
    let Err(Error::HistoryGone { watermark, .. }) = read else { panic!("the read was not refused") };
    watermark
}

#[test]
fn the_past_is_read_exactly_or_refused() {
    let (mut world, runtime) = (World::new(), Runtime::seeded(1));
    let retentions = [Some(30), Some(8), Some(60), Some(40), Some(10), None, None, Some(20), Some(50), Some(70)];
    for round in 0..50 {
        world.write(&runtime);
        if round % 5 == 2 {
            world.set_retention(1 + round / 5 % 2, retentions[round as usize / 5]);
        }
        let export = match round % 16 {
            9 => Some(world.store.snapshot().export()),
            14 => Some(world.store.snapshot().export_newest()),
            _ => None,
        };
        world = match export {
            Some(export) => world.restored(export),
            None if round % 16 == 5 => world.reopened(),
            None => world,
        };
        for collection in [1, 2] {
            world.check_reads(Space::Document, collection);
            world.check_reads(Space::Index, collection);
            world.check_changes(collection);
        }
        world.check_reads(Space::Index, LINKS);
        assert_eq!(world.store.snapshot().oldest_database_version(DATABASE).0, world.oldest(LINKS));
    }
    assert!(world.store.snapshot().verify().is_intact());
}

#[test]
#[cfg(debug_assertions)]
#[ignore = "make mutants"]
fn planted_bugs_are_detected() {
    for bug in [
        "batched-changes-share-a-version",
        "expired-feed-token-accepted",
        "compaction-drops-retained-history",
        "retention-promises-dropped-versions",
        "checkpoint-omits-history",
    ] {
        let test = "engine::tests::history::the_past_is_read_exactly_or_refused";
        crate::runtime::mutation_testing::assert_killed(bug, test);
    }
}

fn world_with_a_past() -> World {
    let (mut world, runtime) = (World::new(), Runtime::seeded(2));
    world.set_retention(1, Some(1_000));
    (0..6).for_each(|_| world.write(&runtime));
    assert!(world.past_rows() > 20);
    world
}

#[test]
fn released_history_leaves_the_disk_without_further_writes_to_it() {
    let mut world = world_with_a_past();
    let rows = world.past_rows();
    world.set_retention(1, None);
    world.model.version += 25 * 3_600 * 1_000_000;
    // The snapshot of the first batch predates the compaction.
    (3..5).for_each(|seed| world.write(&Runtime::seeded(seed)));
    assert!(world.past_rows() < rows / 3, "only rows in the memtable are left: {} of {rows}", world.past_rows());
}

#[test]
fn a_filtered_export_has_no_history_of_other_keys() {
    let world = world_with_a_past();
    let export = world.store.snapshot().export_newest().retain(|_, key| !key.starts_with(&DATABASE.0.to_be_bytes()));
    assert_eq!(world.restored(export).past_rows(), 0);
}

#[test]
fn a_scan_beyond_a_retained_collection_is_refused() {
    let world = world_with_a_past();
    let scan = Scan { range: KeyRange { start: record_key(1, 0), end: record_key(2, 9) }, reverse: false, limit: 9 };
    let snapshot = world.store.snapshot();
    assert_eq!(refused_below(snapshot.scan(Space::Document, &scan, Version(4))), snapshot.watermark());
}

#[test]
fn the_layout_of_change_rows_and_retention_is_stable() {
    let mut world = World::new();
    world.set_retention(1, Some(0x30));
    world.set_retention(1, Some(0x40));
    world.commit(Space::Document, record_key(1, 0xAA), Some(document(1)));
    let lost = LostVersions { kept: Version(6), resumed: Version(8) }.mutation();
    world.commit(lost.space, lost.key, lost.value.map(Into::into));
    insta::assert_snapshot!(dump(&world.store, &[Table::Meta, Table::IndexHistory, Table::Past]), @r"
    meta 0001 00000001
    meta 0002 000000000000000400000000000000030000000000000008
    meta 0004 00000000000000000000000000000008
    meta 110000000100000001 0000000000000004010000000000000040000000000000003000000000000000020000000100000003
    meta 130000000000000008 00000000000000080000000000000006
    hidx 00ff00ff00ff0100ff00ff00ff00ff00ff00ff00ff0100000000000000000006 000000000000000601aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    past 0300ff00ff00ff0100ff00ff00ff00ff00ff00ff00ff0100000000000000000006 000000000000000601aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
    ");
    let is_lost = |version| world.store.snapshot().lost_around(Version(version)).unwrap().is_some();
    assert_eq!([6, 7, 8, u64::MAX].map(is_lost), [false, true, false, false]);
}
