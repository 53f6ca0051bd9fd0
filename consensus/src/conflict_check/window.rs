//! The conflict window: which keys were written recently, by which commit, applied or not.
//!
//! Invariant: it holds every write after its floor. A transaction whose snapshot is below the floor is rejected.

use super::read_set::{ReadSet, SPACES, SpaceReads, space_index};
use super::retry_queue::ContendedRange;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use vivarium_storage::key::successor;
use vivarium_storage::{Key, KeyRange, Space, Version};

/// How long writes are remembered. Longer than any request may take.
const WINDOW_MICROS: u64 = 5 * 60 * 1_000_000;
/// Memory for remembered writes: some six seconds of importing 10,000 documents of five keys a second.
const WINDOW_BYTES_MAX: usize = 32 << 20;
/// Memory per key beyond its bytes: two pointers, reference counts, the version and a share of a tree node.
const KEY_OVERHEAD_BYTES: usize = 96;

/// Why a transaction cannot commit.
#[derive(Debug)]
pub(crate) struct Conflict {
    /// The conflicting commit.
    pub version: Version,
    /// The key or range that the transaction read and that commit wrote, if known.
    pub contended: Option<ContendedRange>,
}

/// The keys that recent commits wrote.
pub(crate) struct ConflictWindow {
    floor: Version,
    newest: LastWrites,
    commits: VecDeque<CommitKeys>,
    /// Keys written since the window was opened, forgotten ones included.
    keys_written: u64,
    bytes: usize,
    bytes_max: usize,
}

type LastWrites = [BTreeMap<Arc<[u8]>, Version>; SPACES];

struct CommitKeys {
    version: Version,
    keys: Vec<(Space, Arc<[u8]>)>,
    /// [`ConflictWindow::keys_written`] before this commit.
    written_before: u64,
    bytes: usize,
}

impl ConflictWindow {
    /// An empty window of a leader whose log ends with `floor`.
    pub fn new(floor: Version) -> ConflictWindow {
        ConflictWindow {
            floor,
            newest: Default::default(),
            commits: VecDeque::new(),
            keys_written: 0,
            bytes: 0,
            bytes_max: WINDOW_BYTES_MAX,
        }
    }

    /// Finds a read that was overwritten after `snapshot`; `None` guarantees that there is none. The read set must be
    /// normalized.
    pub fn find_conflict(&self, snapshot: Version, read_set: &ReadSet) -> Option<Conflict> {
        if snapshot < self.floor {
            return Some(Conflict { version: self.floor, contended: None });
        }
        let since = self.commits.partition_point(|commit| commit.version <= snapshot);
        if since == self.commits.len() {
            return None;
        }
        let keys_since = self.keys_written - self.commits[since].written_before;
        let spaces = read_set.by_space().filter(|(_, reads)| !reads.is_empty());
        spaces.into_iter().find_map(|(space, reads)| {
            self.key_written(space, reads, snapshot)
                .or_else(|| self.range_written(space, reads, since, keys_since))
                .map(|(version, range)| Conflict { version, contended: Some(ContendedRange { space, range }) })
        })
    }

    /// Remembers a commit. Versions ascend.
    pub fn add(&mut self, version: Version, keys: Vec<(Space, Key)>) {
        let newest = self.commits.back().map_or(self.floor, |commit| commit.version);
        assert!(version > newest, "commit {version} follows {newest}");
        let mut written = CommitKeys {
            version,
            keys: Vec::with_capacity(keys.len()),
            written_before: self.keys_written,
            bytes: size_of::<CommitKeys>(),
        };
        for (space, key) in keys {
            let key: Arc<[u8]> = key.into();
            written.bytes += key.len() + KEY_OVERHEAD_BYTES;
            self.newest[space_index(space)].insert(key.clone(), version);
            written.keys.push((space, key));
        }
        self.keys_written += written.keys.len() as u64;
        self.bytes += written.bytes;
        self.commits.push_back(written);
        self.evict(version);
    }

    fn key_written(&self, space: Space, reads: &SpaceReads, snapshot: Version) -> Option<(Version, KeyRange)> {
        let newest = &self.newest[space_index(space)];
        reads.keys().iter().find_map(|key| {
            let version = newest.get(&**key).filter(|version| **version > snapshot)?;
            Some((*version, KeyRange { start: key.clone(), end: successor(key) }))
        })
    }

    /// Checks the keys within each range, or the keys written since the snapshot if those are fewer.
    fn range_written(
        &self,
        space: Space,
        reads: &SpaceReads,
        since: usize,
        keys_since: u64,
    ) -> Option<(Version, KeyRange)> {
        let first = self.commits.get(since)?;
        let mut budget = keys_since;
        for range in reads.ranges() {
            let keys = self.newest[space_index(space)]
                .range::<[u8], _>((std::ops::Bound::Included(&*range.start), std::ops::Bound::Excluded(&*range.end)));
            for (_, version) in keys {
                if *version >= first.version {
                    return Some((*version, range.clone()));
                }
                if budget == 0 {
                    return self.written_in_range(space, reads, since);
                }
                budget -= 1;
            }
        }
        None
    }

    fn written_in_range(&self, space: Space, reads: &SpaceReads, since: usize) -> Option<(Version, KeyRange)> {
        let written = self.commits.range(since..).flat_map(|commit| {
            let of_space = commit.keys.iter().filter(move |(of, _)| *of == space);
            of_space.map(|(_, key)| (commit.version, key))
        });
        written.into_iter().find_map(|(version, key)| Some((version, reads.range_over(key)?.clone())))
    }

    fn evict(&mut self, now: Version) {
        while let Some(oldest) = self.commits.front() {
            let aged = oldest.version.0.saturating_add(WINDOW_MICROS) < now.0;
            if !aged && self.bytes <= self.bytes_max {
                return;
            }
            let oldest = self.commits.pop_front().expect("it was looked at");
            self.floor = oldest.version;
            self.bytes -= oldest.bytes;
            for (space, key) in oldest.keys {
                let newest = &mut self.newest[space_index(space)];
                if newest.get(&key) == Some(&oldest.version) {
                    newest.remove(&key);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    impl ConflictWindow {
        fn admits(&self, snapshot: Version, read_set: &ReadSet) -> bool {
            self.find_conflict(snapshot, read_set).is_none()
        }
    }

    fn key(number: u8) -> Key {
        Box::new([number])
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
        fn a_small_window_refuses_more_and_never_admits_a_conflict(case in case(), bytes_max in 0usize..3000) {
            let window = filled(&case, ConflictWindow { bytes_max, ..ConflictWindow::new(Version(0)) });
            prop_assert!(window.bytes <= bytes_max);
            let known: usize = window.newest.iter().map(BTreeMap::len).sum();
            let record: usize = window.commits.iter().map(|commit| commit.keys.len()).sum();
            prop_assert!(known <= record);
            let admits = window.admits(Version(case.snapshot), &read_set(&case));
            prop_assert!(!(admits && conflicts(&case)));
            prop_assert_eq!(admits, Version(case.snapshot) >= window.floor && !conflicts(&case));
        }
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
        assert!(!window.newest[space_index(Space::Document)].contains_key(&*key(1)));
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
