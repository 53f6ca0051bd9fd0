//! The conflict window: which keys were written recently, by which commit, applied or not.
//!
//! Invariant: it holds every write after its floor, exactly or in a summary. A transaction whose snapshot is below the
//! floor is rejected.

use super::evicted::EvictedWrites;
use super::read_set::ReadSet;
use super::retry_queue::ContendedRange;
use super::write_log::{Geometry, WRITE_BYTES, WriteLog};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::engine::KeyPrefix;
use vivarium_storage::key::DOCUMENT_KEY_BYTES;
use vivarium_storage::{FieldMask, Key, KeyRange, Space, Version};

/// How long writes are remembered. Longer than any request may take.
const WINDOW_MICROS: u64 = 5 * 60 * 1_000_000;
/// The default memory for remembered writes: about six seconds of an import of 10,000 documents per second with five
/// keys each.
pub const CONFLICT_WINDOW_BYTES_MAX: usize = 32 << 20;
/// Memory per commit. The capacity of their list may be twice its length.
const COMMIT_BYTES: usize = 2 * size_of::<Commit>();

/// The update of a document, with the fields that it changes.
pub(crate) type FieldUpdate = ([u8; DOCUMENT_KEY_BYTES], FieldMask);

/// Why a transaction cannot commit.
#[derive(Clone, Debug)]
pub(crate) struct Conflict {
    /// The conflicting commit.
    pub version: Version,
    /// The key or range that the transaction read and that commit wrote, if known.
    pub contended: Option<ContendedRange>,
}

/// The keys that recent commits wrote.
pub(crate) struct ConflictWindow {
    floor: Version,
    /// The last commit whose writes are only in `evicted`.
    evicted_through: Version,
    evicted: EvictedWrites,
    writes: WriteLog,
    commits: VecDeque<Commit>,
    /// The retirements after the floor, oldest first.
    retired: VecDeque<(Version, KeyPrefix)>,
    bytes: usize,
    bytes_max: usize,
}

/// The window of a leader, which requests for row locks read too.
#[derive(Clone)]
pub(crate) struct SharedWindow(Arc<Mutex<ConflictWindow>>);

/// The memory that the windows of a node may take, in every term in which it leads.
pub(crate) struct WindowLimit(AtomicUsize);

struct Commit {
    version: Version,
    /// [`WriteLog::end`] before this commit.
    first_write: u64,
    /// Its other writes of documents count as changes of all fields.
    updates: Box<[FieldUpdate]>,
    bytes: usize,
}

impl SharedWindow {
    pub fn new(window: ConflictWindow) -> SharedWindow {
        SharedWindow(Arc::new(Mutex::new(window)))
    }

    pub fn lock(&self) -> MutexGuard<'_, ConflictWindow> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for WindowLimit {
    fn default() -> WindowLimit {
        WindowLimit(AtomicUsize::new(CONFLICT_WINDOW_BYTES_MAX))
    }
}

impl WindowLimit {
    pub fn set(&self, bytes_max: usize) {
        self.0.store(bytes_max, Relaxed);
    }
}

impl ConflictWindow {
    /// An empty window of a leader whose log ends with `floor`.
    pub fn new(floor: Version) -> ConflictWindow {
        let writes = WriteLog::new(floor.0, Geometry::DEFAULT);
        ConflictWindow {
            floor,
            evicted_through: floor,
            evicted: EvictedWrites::default(),
            writes,
            commits: VecDeque::new(),
            retired: VecDeque::new(),
            bytes: 0,
            bytes_max: CONFLICT_WINDOW_BYTES_MAX,
        }
    }

    /// Finds a read that was overwritten after `snapshot`; `None` guarantees that there is none. The read set must be
    /// normalized.
    pub fn find_conflict(&self, snapshot: Version, read_set: &ReadSet) -> Option<Conflict> {
        if snapshot < self.floor {
            return Some(Conflict { version: self.floor, contended: None });
        }
        if let Some(conflict) =
            self.find_retirement(snapshot, |prefix| read_set.has_read(prefix.space, &prefix.range()))
        {
            return Some(conflict);
        }
        if snapshot < self.evicted_through
            && let Some(version) = read_set
                .with_whole_documents()
                .by_space()
                .find_map(|(space, reads)| self.evicted.find(space, reads, snapshot))
        {
            return Some(Conflict { version, contended: None });
        }
        let since = self.commits.get(self.commits.partition_point(|commit| commit.version <= snapshot))?.first_write;
        let of_whole_reads = read_set.by_space().find_map(|(space, reads)| {
            let (version, range) = self.writes.find(space, reads, since)?;
            Some(Conflict { version, contended: Some(ContendedRange { space, range }) })
        });

        of_whole_reads.or_else(|| {
            read_set.field_reads().iter().find_map(|(key, read)| {
                let mut versions = self.writes.versions_of(Space::Document, key, since);
                let version = versions.find(|version| self.changed_fields(*version, key).meets(*read))?;
                let contended = ContendedRange { space: Space::Document, range: KeyRange::only(key) };
                Some(Conflict { version, contended: Some(contended) })
            })
        })
    }

    /// The fields that a commit of the window may have changed in a document that it has written.
    fn changed_fields(&self, version: Version, key: &[u8]) -> FieldMask {
        let commit = &self.commits[self.commits.partition_point(|commit| commit.version < version)];
        commit.updates.iter().find(|(updated, _)| updated == key).map_or(FieldMask::ALL, |(_, fields)| *fields)
    }

    /// Finds a retirement after `snapshot` of a prefix with one of these keys. Such a key may be missing from the read
    /// set because its row is locked, but a retirement waits for no lock.
    pub fn find_retired_write(&self, snapshot: Version, written: &[(Space, Key)]) -> Option<Conflict> {
        self.find_retirement(snapshot, |prefix| {
            written.iter().any(|(space, key)| KeyPrefix::of(*space, key) == Some(prefix))
        })
    }

    fn find_retirement(&self, snapshot: Version, is_used: impl Fn(KeyPrefix) -> bool) -> Option<Conflict> {
        let mut later = self.retired.iter().rev().take_while(|(version, _)| *version > snapshot);
        let (version, _) = later.find(|(_, prefix)| is_used(*prefix))?;
        Some(Conflict { version: *version, contended: None })
    }

    /// Records a commit. Versions must ascend.
    pub fn add_with_fields(&mut self, version: Version, keys: Vec<(Space, Key)>, updates: Box<[FieldUpdate]>) {
        let newest = self.commits.back().map_or(self.evicted_through, |commit| commit.version);
        assert!(version > newest, "commit {version} follows {newest}");
        let bytes = COMMIT_BYTES
            + size_of_val(&*updates)
            + keys.iter().map(|(_, key)| key.heap_bytes() + WRITE_BYTES).sum::<usize>();
        self.commits.push_back(Commit { version, first_write: self.writes.end(), updates, bytes });
        self.bytes += bytes;
        for (space, key) in keys {
            if space == Space::Meta {
                self.retired.extend(KeyPrefix::retired_by(&key).map(|prefix| (version, prefix)));
            }
            self.writes.push(version, space, key);
        }
        self.evict(Version(version.0.saturating_sub(WINDOW_MICROS)));
    }

    /// Forgets the commits up to `version`, as a much later one would, and frees their memory if none is left.
    pub fn forget_through(&mut self, version: Version) {
        self.evict(Version(version.0 + 1));
        if self.commits.is_empty() {
            self.commits.shrink_to_fit();
            self.writes.shrink_to_fit();
        }
    }

    /// Keeps only the summary of all writes so far, and frees their memory.
    pub fn summarize_all(&mut self) {
        let bytes_max = std::mem::take(&mut self.bytes_max);
        self.forget_through(Version(0));
        self.bytes_max = bytes_max;
    }

    /// Takes over the node's limit, which applies from the next commit on.
    pub fn follow(&mut self, limit: &WindowLimit) {
        self.bytes_max = limit.0.load(Relaxed);
    }

    /// The memory of the writes that it holds exactly.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn evict(&mut self, aged_before: Version) {
        let is_aged = |commit: &Commit| commit.version < aged_before;
        while let Some(oldest) = self.commits.pop_front_if(|oldest| is_aged(oldest) || self.bytes > self.bytes_max) {
            if is_aged(&oldest) {
                self.floor = oldest.version;
                self.evicted.forget_through(self.floor);
            }
            self.evicted_through = oldest.version;
            self.bytes -= oldest.bytes;
        }
        while self.retired.pop_front_if(|(version, _)| *version <= self.floor).is_some() {}
        let kept = self.commits.front().map_or(self.writes.end(), |oldest| oldest.first_write);
        self.writes.before(kept).for_each(|(version, space, key)| self.evicted.add(version, space, key));
        self.writes.truncate_before(kept);
        debug_assert!(self.floor.0 <= self.evicted_through.0, "a write after the floor is kept or summarised");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use vivarium_storage::FieldId;
    use vivarium_storage::runtime::Runtime;

    impl ConflictWindow {
        fn add(&mut self, version: Version, keys: Vec<(Space, Key)>) {
            self.add_with_fields(version, keys, Box::default());
        }

        fn admits(&self, snapshot: Version, read_set: &ReadSet) -> bool {
            self.find_conflict(snapshot, read_set).is_none()
        }
    }

    fn key(number: u8) -> Key {
        [number].into()
    }

    #[derive(Clone, Debug)]
    struct Case {
        writes: Vec<Vec<(bool, u8)>>,
        snapshot: u64,
        keys: Vec<(bool, u8)>,
        ranges: Vec<(bool, u8, u8)>,
    }

    fn case() -> impl Strategy<Value = Case> {
        let spaced = || (any::<bool>(), 0u8..40);
        (
            prop::collection::vec(prop::collection::vec(spaced(), 0..6), 0..30),
            0u64..34,
            prop::collection::vec(spaced(), 0..4),
            prop::collection::vec((any::<bool>(), 0u8..40, 0u8..40), 0..4),
        )
            .prop_map(|(writes, snapshot, keys, ranges)| Case { writes, snapshot, keys, ranges })
    }

    fn space(index: bool) -> Space {
        if index { Space::Index } else { Space::Document }
    }

    fn read_set(case: &Case) -> ReadSet {
        let mut read_set = ReadSet::default();
        for (index, number) in &case.keys {
            read_set.key(space(*index), &key(*number));
        }
        for (index, start, end) in &case.ranges {
            read_set.range(space(*index), KeyRange { start: key(*start), end: key(*end) });
        }
        read_set.normalize();
        read_set
    }

    /// Commit `n` of a case has version `n + 1`.
    fn conflicts(case: &Case) -> bool {
        let after = usize::try_from(case.snapshot).expect("small");
        case.writes.iter().skip(after).flatten().any(|(index, number)| {
            case.keys.contains(&(*index, *number))
                || case.ranges.iter().any(|(of, start, end)| of == index && (*start..*end).contains(number))
        })
    }

    fn filled(case: &Case, mut window: ConflictWindow) -> ConflictWindow {
        for (nth, keys) in case.writes.iter().enumerate() {
            let mut keys: Vec<_> = keys.iter().map(|(index, number)| (space(*index), key(*number))).collect();
            keys.sort();
            keys.dedup();
            window.add(Version(nth as u64 + 1), keys);
        }
        window
    }

    proptest! {
        #[test]
        fn exactly_the_overwritten_reads_conflict(case in case()) {
            let window = filled(&case, ConflictWindow::new(Version(0)));
            prop_assert_eq!(window.admits(Version(case.snapshot), &read_set(&case)), !conflicts(&case));
        }

        #[test]
        fn a_small_window_never_admits_a_conflict(case in case(), bytes_max in 0usize..3000) {
            let window = filled(&case, ConflictWindow { bytes_max, ..ConflictWindow::new(Version(0)) });
            prop_assert!(window.bytes <= bytes_max);
            prop_assert!(window.writes.len() * WRITE_BYTES <= window.bytes);
            let admits = window.admits(Version(case.snapshot), &read_set(&case));
            prop_assert!(!(admits && conflicts(&case)));
            // Each of these short keys is a prefix of its own, so the summary is exact.
            prop_assert_eq!(admits, !conflicts(&case));
        }
    }

    proptest! {
        /// Each commit writes one of two documents: one of its three fields, or all for field 0.
        #[test]
        fn a_read_of_a_field_conflicts_only_with_a_write_that_may_change_it(
            commits in prop::collection::vec((0u8..2, 0u16..4), 0..8),
            (snapshot, read, field) in (0usize..8, 0u8..2, 1u16..4),
            is_summarized in any::<bool>(),
        ) {
            let document = |number: u8| [number; DOCUMENT_KEY_BYTES];
            let mut window = ConflictWindow::new(Version(0));
            for (version, (number, changed)) in (1..).zip(&commits) {
                let update = (*changed > 0).then(|| (document(*number), FieldMask::NONE.with(FieldId(*changed))));
                let keys = vec![(Space::Document, document(*number).into())];
                window.add_with_fields(Version(version), keys, update.into_iter().collect());
            }
            let mut read_set = ReadSet::default();
            read_set.fields(&document(read).into(), FieldMask::EXISTENCE.with(FieldId(field)));
            let forwarded: ReadSet = postcard::from_bytes(&postcard::to_vec(&read_set).unwrap()).unwrap();

            let later = || commits.iter().skip(snapshot).filter(|(number, _)| *number == read);
            let is_unchanged = later().all(|(_, changed)| ![0, field].contains(changed));
            let snapshot = Version(snapshot as u64);
            prop_assert_eq!(window.admits(snapshot, &forwarded), later().next().is_none());
            if is_summarized {
                window.summarize_all();
                prop_assert!(is_unchanged || !window.admits(snapshot, &read_set));
            } else {
                prop_assert_eq!(window.admits(snapshot, &read_set), is_unchanged);
            }
        }
    }

    /// Keys that are prefixes of one another: short ones, and ones that differ near the end of the prefix that the log
    /// compares first.
    fn random_key(runtime: &Runtime) -> Key {
        let padding = std::iter::repeat_n(1, [0, 13][runtime.random() as usize % 2]);
        padding.chain((0..1 + runtime.random() % 4).map(|_| [0, 1, 0xFF][runtime.random() as usize % 3])).collect()
    }

    fn random_reads(runtime: &Runtime) -> ReadSet {
        let mut read_set = ReadSet::default();
        for _ in 0..runtime.random() % 4 {
            let (space, start) = (space(runtime.random().is_multiple_of(2)), random_key(runtime));
            match runtime.random() % 8 {
                0 => read_set.range(space, KeyRange { start, end: random_key(runtime) }),
                1..4 => read_set.range(space, KeyRange::prefix(&start)),
                _ => read_set.key(space, &start),
            }
        }
        read_set.normalize();
        read_set
    }

    #[test]
    fn the_window_agrees_with_a_list_of_all_writes() {
        let mut conflicts = 0;
        for (seed, (buckets, block)) in (0..12).zip([(1, 1), (8, 7), (64, 16), (1 << 10, 512)].into_iter().cycle()) {
            let (runtime, writes) = (Runtime::seeded(seed), WriteLog::new(seed, Geometry { buckets, block }));
            let mut window = ConflictWindow { writes, bytes_max: 8_000, ..ConflictWindow::new(Version(0)) };
            let mut all: Vec<(Version, (Space, Key))> = Vec::new();
            for version in (1..=500).map(Version) {
                let snapshot = Version(version.0.saturating_sub(1 + runtime.random() % 24)).max(window.evicted_through);
                let read_set = random_reads(&runtime);
                let since = &all[all.partition_point(|(version, _)| *version <= snapshot)..];
                let mut expected = since.iter().filter(|(_, (space, key))| read_set.covers(*space, key));
                match window.find_conflict(snapshot, &read_set) {
                    None => assert_eq!(expected.next(), None, "seed {seed}, commit {version}"),
                    Some(Conflict { version, contended }) => {
                        let contended = contended.unwrap();
                        assert!(expected.any(|(at, key)| *at == version && contended.covers(key)), "seed {seed}");
                        conflicts += 1;
                    }
                }
                let write = |_| (space(runtime.random().is_multiple_of(2)), random_key(&runtime));
                let keys: Vec<_> = (0..runtime.random() % 6).map(write).collect();
                all.extend(keys.iter().map(|key| (version, key.clone())));
                window.add(version, keys);
            }
            assert!(window.evicted_through > Version(400), "the window has evicted");
        }
        assert!((1_000..5_000).contains(&conflicts), "{conflicts} of 6,000 commits conflict");
    }

    #[test]
    #[cfg(all(not(madsim), debug_assertions))]
    #[ignore = "make mutants"]
    fn planted_bugs_are_detected() {
        for bug in ["window-write-hides-earlier-ones", "window-block-not-sorted"] {
            let test = "conflict_check::window::tests::the_window_agrees_with_a_list_of_all_writes";
            vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
        }
        let test = "conflict_check::window::tests::an_evicted_load_refuses_only_the_readers_of_what_it_wrote";
        vivarium_storage::runtime::mutation_testing::assert_killed("window-keeps-first-evicted-version", test);
        for bug in ["evicted-range-does-not-grow", "evicted-range-restarts-too-early"] {
            let test = "conflict_check::window::tests::evicted_ranges_hide_no_conflict_of_a_list_of_all_writes";
            vivarium_storage::runtime::mutation_testing::assert_killed(bug, test);
        }
    }

    /// A key of an index of database 1.
    fn entry(index: u8, rest: &[u8]) -> Key {
        [&[0, 0, 0, 1, 0, 0, 0, index], rest].concat().into()
    }

    #[test]
    fn evicted_ranges_hide_no_conflict_of_a_list_of_all_writes() {
        let (mut refused, mut spared) = (0, 0);
        for seed in 0..200 {
            let runtime = Runtime::seeded(seed);
            let below = |bound: u64| runtime.random() % bound;
            // Some keys differ only near the length at which the ends of a range are cut.
            let draw = |index| {
                entry(index, &[&vec![1; [0, 0, 41, 54][below(4) as usize]][..], &random_key(&runtime)].concat())
            };
            let place = || ([Space::Document, Space::Index][below(2) as usize], below(3) as u8);
            let writes = WriteLog::new(seed, Geometry { buckets: 8, block: 7 });
            let mut window =
                ConflictWindow { writes, bytes_max: below(2_000) as usize, ..ConflictWindow::new(Version(0)) };
            let (mut all, mut now) = (Vec::<(Version, Space, Key)>::new(), 0);
            for _ in 0..60 {
                // Pauses age commits, which raises the floor.
                now += if below(10) == 0 { WINDOW_MICROS + 1 } else { 1 };
                let keys = Vec::from_iter((0..below(4)).map(|_| place()).map(|(space, index)| (space, draw(index))));
                all.extend(keys.iter().map(|(space, key)| (Version(now), *space, key.clone())));
                window.add(Version(now), keys);
                for _ in 0..8 {
                    let (snapshot, (space, index)) = (Version(now.saturating_sub(below(16))), place());
                    let mut read_set = ReadSet::default();
                    match below(4) {
                        0 => read_set.range(space, KeyRange { start: draw(index), end: draw(index + below(2) as u8) }),
                        1 => read_set.range(space, KeyRange::prefix(&draw(index))),
                        _ => read_set.key(space, &draw(index)),
                    }
                    read_set.normalize();
                    let since = all.iter().filter(|(version, of, _)| *version > snapshot && *of == space);
                    let conflicts = since.clone().any(|(_, _, key)| read_set.covers(space, key));
                    let admits = window.admits(snapshot, &read_set);
                    assert!(!(admits && conflicts), "seed {seed}: {read_set:?} at {snapshot}");
                    let mut evicted = since.filter(|(version, ..)| *version <= window.evicted_through);
                    refused += usize::from(evicted.clone().any(|(_, _, key)| read_set.covers(space, key)));
                    spared += usize::from(admits && read_set.count() > 0 && evicted.any(|(_, _, key)| key[7] == index));
                }
            }
        }
        assert!(refused > 1_000 && spared > 1_000, "{refused} read an evicted key, {spared} only its index");
    }

    #[test]
    fn an_evicted_load_spares_the_readers_of_older_records_of_its_collection() {
        let mut window = ConflictWindow { bytes_max: 1_000, ..ConflictWindow::new(Version(0)) };
        // The second load lies below the first, whose range no longer counts.
        for (start, ids, admitted) in
            [(0, 150..200, [true, false, true]), (2 * WINDOW_MICROS, 50..100, [false, true, true])]
        {
            for id in ids {
                window.add(Version(start + u64::from(id)), vec![(Space::Document, entry(5, &[id]))]);
            }
            let admits = |id| {
                let mut read_set = ReadSet::default();
                read_set.key(Space::Document, &entry(5, &[id]));
                window.admits(Version(start), &read_set)
            };
            assert_eq!([60, 160, 220].map(admits), admitted);
        }
    }

    #[test]
    fn an_evicted_load_refuses_only_the_readers_of_what_it_wrote() {
        let mut window = ConflictWindow { bytes_max: 1_000, ..ConflictWindow::new(Version(0)) };
        for number in 1..100 {
            window.add(Version(number.into()), vec![(Space::Index, entry(5, &[number]))]);
        }
        assert!(window.evicted_through > Version(50));
        let admits = |space, index| {
            let (mut by_key, mut by_range) = (ReadSet::default(), ReadSet::default());
            by_key.key(space, &entry(index, &[20]));
            by_range.range(space, KeyRange::prefix(&entry(index, &[])));
            [by_key, by_range].map(|read_set| window.admits(Version(10), &read_set))
        };
        assert_eq!(admits(Space::Index, 5), [false; 2]);
        assert_eq!([admits(Space::Index, 4), admits(Space::Index, 6), admits(Space::Document, 5)], [[true; 2]; 3]);
    }

    #[test]
    fn a_new_leader_refuses_snapshots_before_its_last_entry() {
        let window = ConflictWindow::new(Version(9));
        assert!(!window.admits(Version(8), &ReadSet::default()));
        assert!(window.admits(Version(9), &ReadSet::default()));
    }

    #[test]
    fn old_writes_are_forgotten() {
        let mut window = ConflictWindow::new(Version(0));
        window.add(Version(1), vec![(Space::Document, key(1))]);
        window.add(Version(WINDOW_MICROS + 2), vec![(Space::Document, key(2))]);
        assert_eq!((window.floor, window.commits.len()), (Version(1), 1));
        assert_eq!(window.writes.len(), 1);
    }

    #[test]
    fn a_wide_range_over_many_old_keys_looks_at_the_few_new_ones() {
        let mut window = ConflictWindow::new(Version(0));
        for number in 0..200 {
            window.add(Version(u64::from(number) + 1), vec![(Space::Document, key(number))]);
        }
        window.add(Version(300), vec![(Space::Index, key(5))]);
        let mut read_set = ReadSet::default();
        read_set.range(Space::Document, KeyRange { start: key(0), end: key(255) });
        read_set.normalize();
        assert!(window.admits(Version(200), &read_set));
        window.add(Version(301), vec![(Space::Document, key(99))]);
        assert!(!window.admits(Version(200), &read_set));
    }
}
