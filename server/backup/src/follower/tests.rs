//! A continuous backup of a real node that is rolled back or copied, in folders whose objects are deleted or refused.

use super::*;
use crate::archive::{Commits, Manifest};
use crate::clock_steps::check_time;
use crate::recovery_point::{LATEST, fork_warning, locate, open_log};
use crate::store::{Existing, MemoryStore, ObjectStore, Outcome, Sizes};
use crate::{Plain, SnapshotEncoder, SnapshotSource, snapshot};
use std::io::Cursor;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use tempfile::TempDir;
use vivarium_consensus::{CommitOptions, Consistency, LogGap, Node, NodeOptions};
use vivarium_storage::runtime::{self, mutation_testing::assert_killed};
use vivarium_storage::{Space, StoreOptions, WalOptions};

const HOUR: i64 = 3_600_000_000;
const MINUTE: i64 = 60_000_000;

/// A node to back up.
pub(crate) struct Source {
    node: Node,
    dir: TempDir,
}

/// A store that refuses the writes and deletions whose verb and key contain a text.
#[derive(Clone, Default)]
struct Refusing {
    store: MemoryStore,
    refused: Arc<Mutex<Option<&'static str>>>,
}

impl Source {
    pub async fn open(seed: u64) -> Source {
        Source::serve(tempfile::tempdir().unwrap(), seed).await
    }

    pub async fn commit(&self) -> Version {
        let deadline = runtime::now() + Duration::from_secs(60);
        let mut transaction = self.node.begin(Consistency::Strong, deadline).await.unwrap();
        transaction.put(Space::Index, [1; 9].into(), vec![1]);
        transaction.commit(CommitOptions::default(), deadline).await.unwrap().version
    }

    /// Answers one request, and runs the tasks that are due then.
    pub async fn step(&self, follower: &mut Follower<Plain>) -> Result<Duration> {
        let pause = follower.receive(self.answer(follower.next_fetch()).await)?;
        while let Some(task) = follower.take_task() {
            self.run(task).await;
        }
        Ok(pause)
    }

    async fn serve(dir: TempDir, seed: u64) -> Source {
        let wal = WalOptions { segment_bytes: 1 << 20, ..WalOptions::default() };
        let (store, runtime) = (StoreOptions::default(), Runtime::seeded(seed));
        let options = NodeOptions { dir: dir.path().join("data"), store, wal, runtime, cluster: None };
        Source { node: Node::open(options).await.unwrap(), dir }
    }

    /// Restarts the node, and also serves a copy of its folder. Both begin the same term at the same index.
    async fn split(self) -> (Source, Source) {
        let dir = self.close().await;
        let image = tempfile::tempdir().unwrap();
        copy_folder(dir.path(), image.path());
        (Source::serve(dir, 5).await, Source::serve(image, 6).await)
    }

    async fn restart(self) -> Source {
        Source::serve(self.close().await, 7).await
    }

    async fn close(self) -> TempDir {
        self.node.close().await.unwrap();
        self.dir
    }

    async fn answer(&self, fetch: Fetch) -> Fetched<Cursor<Vec<u8>>> {
        let mut body = Vec::new();
        match fetch {
            Fetch::Log(request) => body = request.answer(&self.node, None).await?.0.encode(),
            Fetch::Snapshot { .. } => {
                let source = SnapshotSource::open(&self.node, snapshot(&self.node).await.unwrap(), None).await.unwrap();
                let mut encoder = SnapshotEncoder::begin(&self.node, source).unwrap();
                while let Some(piece) = encoder.next_piece().await.unwrap() {
                    body.extend(piece);
                }
            }
        }
        Ok(Cursor::new(body))
    }

    async fn run(&self, task: Task) {
        match task {
            Task::Inspection(inspection) => inspection.run(),
            Task::Snapshot(task) => {
                let response = self.answer(task.fetch()).await;
                task.run(response, &Plain);
            }
        }
    }

    /// Takes enough steps for an inspection, a new generation and another inspection.
    async fn settle(&self, follower: &mut Follower<Plain>) -> Result<BackupStatus> {
        for _ in 0..6 {
            self.step(follower).await?;
        }
        Ok(follower.status())
    }

    /// Begins a generation without asking whether it continues the folder's, as release 0.3.0 does after a rollback.
    async fn take_over(&self, folder: &Location) -> Generation {
        let generation = Generation::next(folder).unwrap();
        let writer = crate::BackupWriter::begin(&generation.snapshot_file(), Existing::Keep, &Plain);
        let mut writer = writer.unwrap();
        let body = self.answer(Fetch::Snapshot { holder: 1 }).await.unwrap();
        let contents = writer.copy(body, |fault, _| panic!("{fault}")).unwrap();
        writer.end(&contents).unwrap();
        let created = self.node.runtime().now_micros();
        let manifest = Manifest { cluster: contents.cluster, created, ..Manifest::default() };
        let mut log = LogWriter::create(generation.log_file(), manifest, contents.position).unwrap();
        log.append(log.request().answer(&self.node, None).await.unwrap().0, &Plain).unwrap();
        generation
    }
}

impl Refusing {
    fn folder(&self) -> Location {
        Location::in_store(Path::new("s3://bucket/backups"), Arc::new(self.clone())).unwrap()
    }

    fn admit(&self, verb: &str, key: &str) -> Result<()> {
        match *self.refused.lock().unwrap() {
            Some(text) if format!("{verb} {key}").contains(text) => Err(Error::new(ErrorKind::StoreRefused, "403.")),
            _ => Ok(()),
        }
    }
}

impl ObjectStore for Refusing {
    fn sizes(&self) -> Sizes {
        self.store.sizes()
    }

    fn get(&self, key: &str) -> Result<Option<Box<dyn Read + Send>>> {
        self.store.get(key)
    }

    fn put(&self, key: &str, bytes: &[u8], existing: Existing) -> Result<Outcome> {
        self.admit("PUT", key).and_then(|()| self.store.put(key, bytes, existing))
    }

    fn list(&self, folder: &str, after: &str, count_max: usize) -> Result<Vec<String>> {
        self.store.list(folder, after, count_max)
    }

    fn delete(&self, key: &str) -> Result<()> {
        self.admit("DELETE", key).and_then(|()| self.store.delete(key))
    }

    fn begin_upload(&self, key: &str) -> Result<String> {
        self.admit("PUT", key).and_then(|()| self.store.begin_upload(key))
    }

    fn put_part(&self, key: &str, upload: &str, number: usize, bytes: &[u8]) -> Result<String> {
        self.store.put_part(key, upload, number, bytes)
    }

    fn complete_upload(&self, key: &str, upload: &str, tags: &[String], existing: Existing) -> Result<Outcome> {
        self.store.complete_upload(key, upload, tags, existing)
    }

    fn abort_upload(&self, key: &str, upload: &str) -> Result<()> {
        self.store.abort_upload(key, upload)
    }
}

/// With `keep`, a snapshot is due after the clock has moved by an hour.
pub(crate) fn follow(folder: &Location, keep: usize, clock: &Runtime) -> Follower<Plain> {
    let snapshot_interval = (keep > 0).then_some(Duration::from_secs(3600));
    let options = FollowOptions { dir: folder.path().into(), nodes: vec!["n1".to_owned()], snapshot_interval };
    let mut follower = Follower::new(options, Plain, clock.clone()).at(folder.clone()).keeping(NonZeroUsize::new(keep));
    follower.resume().unwrap();
    follower
}

fn copy_folder(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(std::io::Result::unwrap) {
        if entry.file_type().unwrap().is_dir() {
            copy_folder(&entry.path(), &to.join(entry.file_name()));
        } else {
            std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap();
        }
    }
}

/// The last commit of a restore.
fn restored(folder: &Location, at: Option<Version>) -> Result<Version> {
    let generation = locate(folder, at)?;
    generation.check_snapshot()?;
    let mut log = open_log(&generation)?;
    let start = log.start.version;
    let last = Commits::new(&mut log, &Plain, at.unwrap_or(LATEST)).try_fold(start, |_, it| it.map(|it| it.version()));
    last.map_err(|fault| Error::unusable(&generation.log(), &fault))
}

fn failing(status: &BackupStatus) -> Vec<Step> {
    status.failures.keys().copied().collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_lacks_stored_commits_is_refused() {
    let (source, local) = (Source::open(1).await, tempfile::tempdir().unwrap());
    let clock = Runtime::seeded(2);
    let folders = [MemoryStore::default().folder(), local.path().into()];
    source.commit().await;
    let (original, mut copy) = source.split().await;
    let lost = original.commit().await;
    // Each log then ends with the empty entry of a new term, which has no version.
    let original = original.restart().await;
    for folder in &folders {
        original.settle(&mut follow(folder, 1, &clock)).await.unwrap();
    }
    // A snapshot is due at once.
    clock.skew(HOUR);
    // The copy is behind the backup's end, then has another commit at the same index and term, and then is beyond it.
    for round in 0..3 {
        for folder in &folders {
            let refusal = copy.settle(&mut follow(folder, 1, &clock)).await.unwrap_err();
            assert!(
                refusal.kind == ErrorKind::Refused && refusal.message.contains("new directory or prefix"),
                "{refusal}"
            );
            assert_eq!(Generation::list(folder).unwrap().len(), 1);
            assert_eq!([Some(lost), None].map(|at| restored(folder, at).unwrap()), [lost; 2]);
        }
        copy.commit().await;
        if round == 0 {
            copy = copy.restart().await;
        }
    }
    for folder in &folders {
        // It stays refused once it has purged the entries that show the difference.
        let Fetch::Log(request) = follow(folder, 1, &clock).next_fetch() else { panic!("it has a log") };
        assert!(request.contested);
        assert_eq!(request.gap_of(LogGap::Purged), LogGap::Diverged);
        assert_eq!(request.gap_of(LogGap::Lost), LogGap::Lost);

        // A deleted snapshot is no reason to skip the question. The original goes on.
        Generation::list(folder).unwrap()[0].snapshot_file().delete().unwrap();
        assert_eq!(copy.settle(&mut follow(folder, 1, &clock)).await.unwrap_err().kind, ErrorKind::Refused);
        let last = original.commit().await;
        assert_eq!(original.settle(&mut follow(folder, 1, &clock)).await.unwrap().problem(), None);
        assert_eq!(restored(folder, None).unwrap(), last);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_with_all_stored_commits_goes_on_after_the_starts_of_another() {
    // With writes, the log of the image is shorter than the backup's, as long, or longer.
    for writes in 0..4 {
        let (source, local) = (Source::open(1).await, tempfile::tempdir().unwrap());
        let clock = Runtime::seeded(2);
        let folders = [MemoryStore::default().folder(), local.path().into()];
        let first = source.commit().await;
        let (started, image) = source.split().await;
        let started = started.restart().await.restart().await;
        for folder in &folders {
            started.settle(&mut follow(folder, 0, &clock)).await.unwrap();
        }
        for _ in 0..writes {
            image.commit().await;
        }

        for folder in &folders {
            assert_eq!(image.settle(&mut follow(folder, 0, &clock)).await.unwrap().problem(), None);
            assert_eq!(BackupStatus::read(folder).unwrap().has_gap, writes > 0);
        }
        let last = image.commit().await;
        for folder in &folders {
            image.settle(&mut follow(folder, 0, &clock)).await.unwrap();
            assert_eq!([Some(first), None].map(|at| restored(folder, at).unwrap()), [first, last]);
            // The other folder now lacks a commit.
            assert_eq!(started.settle(&mut follow(folder, 0, &clock)).await.unwrap_err().kind, ErrorKind::Refused);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rollback_that_an_earlier_server_calls_a_gap_is_refused_by_its_snapshot() {
    let (folder, clock) = (MemoryStore::default().folder(), Runtime::seeded(2));
    let (original, copy) = Source::open(1).await.split().await;
    original.commit().await;
    let mut follower = follow(&folder, 0, &clock);
    original.settle(&mut follower).await.unwrap();
    follower.receive(Err::<&[u8], _>(FetchError::Gap("It was rolled back.".to_owned()))).unwrap();
    assert_eq!(copy.step(&mut follower).await.unwrap_err().kind, ErrorKind::Refused);
    assert_eq!(Generation::list(&folder).unwrap().len(), 1);
    assert!(Generation::without_log(&folder).unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_with_all_stored_commits_and_an_older_one_of_its_own_changes_no_stored_time() {
    let (folder, clock) = (MemoryStore::default().folder(), Runtime::seeded(2));
    let (original, copy) = Source::open(1).await.split().await;
    let late = copy.commit().await;
    let stored = original.settle(&mut follow(&folder, 0, &clock)).await.unwrap().restorable_until.unwrap();
    assert!(stored > late && check_time(&folder, stored).is_ok());
    let last = copy.commit().await;
    copy.settle(&mut follow(&folder, 0, &clock)).await.unwrap();
    let accepted = [Version(late.0 - 1), late, stored, last].map(|time| check_time(&folder, time).is_ok());
    assert_eq!(accepted, [true, false, false, true]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_forked_period_is_refused_and_each_branch_is_restored_by_its_name() {
    let (source, local) = (Source::open(1).await, tempfile::tempdir().unwrap());
    let clock = Runtime::seeded(2);
    let folders = [MemoryStore::default().folder(), local.path().into()];
    let common = source.commit().await;
    let mut followers = folders.each_ref().map(|folder| follow(folder, 0, &clock));
    for follower in &mut followers {
        source.settle(follower).await.unwrap();
    }
    let (original, copy) = source.split().await;
    for follower in &mut followers {
        original.settle(follower).await.unwrap();
    }
    let lost = original.commit().await;
    for (folder, follower) in folders.iter().zip(&mut followers) {
        original.settle(follower).await.unwrap();
        let second = copy.take_over(folder).await;
        let refusal = restored(folder, Some(lost)).unwrap_err();
        assert!(refusal.kind == ErrorKind::Incomplete && refusal.message.contains("two histories"), "{refusal}");
        assert_eq!(restored(&folder.join("000001"), Some(lost)).unwrap(), lost);
        assert_eq!(restored(&folder.join("000002"), Some(lost)).unwrap(), common);
        assert!(folder.join("000001").is_folder().unwrap() && !folder.join("000003").is_folder().unwrap());
        assert_eq!([Some(common), None].map(|at| restored(folder, at).unwrap()), [common; 2]);
        assert!(fork_warning(folder, &second).unwrap().is_some());
        let retention = Retention::new(NonZeroUsize::MIN, None);
        assert_eq!(retention.prune(folder, &Generation::list(folder).unwrap(), clock.now_micros()).unwrap(), 0);
        let status = BackupStatus::read(folder).unwrap();
        assert!(status.has_gap && status.restorable_from > Some(lost), "{status:?}");
    }
    // The original had not stopped, so not even the newest state is known.
    let last = original.commit().await;
    for (folder, follower) in folders.iter().zip(&mut followers) {
        original.step(follower).await.unwrap();
        for at in [Some(lost), Some(last), None] {
            assert!(restored(folder, at).unwrap_err().message.contains("two histories"));
        }
        assert_eq!(restored(&folder.join("000001"), None).unwrap(), last);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_object_is_reported_and_a_new_generation_begins() {
    let source = Source::open(1).await;
    // The first four frames are in a bundle too.
    for name in ["000001.backup", "000001.log", "000001.frames/000000000005", "000001.frames/000000000006"] {
        let (folder, clock) = (MemoryStore::default().folder(), Runtime::seeded(2));
        let mut follower = follow(&folder, 0, &clock);
        let first = source.commit().await;
        for _ in 0..7 {
            source.step(&mut follower).await.unwrap();
            source.commit().await;
        }
        folder.join("000001.frames/000000000002").delete().unwrap();
        clock.skew(MINUTE);
        let inspect = async |follower: &mut Follower<Plain>| {
            source.run(follower.take_task().unwrap()).await;
            follower.collect_inspection().unwrap();
            follower.status()
        };
        let whole = inspect(&mut follower).await;
        assert_eq!((whole.restorable_from, whole.problem()), (Some(first), None));

        folder.join(name).delete().unwrap();
        clock.skew(2 * MINUTE);
        let damaged = inspect(&mut follower).await;
        assert!(damaged.problem().is_some_and(|problem| problem.contains(name)), "{name}: {damaged:?}");
        assert_eq!(damaged.restorable_until, None);
        let last = source.commit().await;
        let mended = source.settle(&mut follower).await.unwrap();
        assert_eq!((mended.restorable_from, mended.problem()), (Some(last), None));
        assert_eq!(restored(&folder, None).unwrap(), last);
        assert_eq!(BackupStatus::read(&folder).unwrap().restorable_from, Some(last));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_emptied_folder_is_a_gap_until_its_past_would_have_been_pruned() {
    let source = Source::open(1).await;
    let folder = MemoryStore::default().folder();
    let clock = Runtime::seeded(2);
    let mut follower = follow(&folder, 2, &clock);
    source.commit().await;
    assert!(!source.settle(&mut follower).await.unwrap().has_gap);

    for name in ["000001.backup", "000001.log"] {
        folder.join(name).delete().unwrap();
    }
    for (time, has_gap) in [(MINUTE, true), (2 * MINUTE, true), (2 * HOUR, true), (4 * HOUR, false)] {
        clock.skew(time);
        source.commit().await;
        let status = source.settle(&mut follower).await.unwrap();
        assert_eq!((status.has_gap, status.problem()), (has_gap, None), "{time}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failing_step_stays_in_the_status_until_it_succeeds() {
    let source = Source::open(1).await;
    for (refused, step) in [("PUT bucket/backups/000002.backup", Step::Snapshot), ("DELETE", Step::Prune)] {
        let (store, clock) = (Refusing::default(), Runtime::seeded(2));
        let mut follower = follow(&store.folder(), 1, &clock);
        let first = source.settle(&mut follower).await.unwrap();
        assert!(first.restorable_from > Some(Version(HOUR.cast_unsigned())), "{first:?}");
        *store.refused.lock().unwrap() = Some(refused);
        clock.skew(HOUR);
        source.settle(&mut follower).await.unwrap();
        for minutes in 1..4 {
            let last = source.commit().await;
            source.step(&mut follower).await.unwrap();
            let status = follower.status();
            assert!(failing(&status) == [step] && status.restorable_until >= Some(last), "{status:?}");
            clock.skew(HOUR + minutes * MINUTE);
        }
        *store.refused.lock().unwrap() = None;
        clock.skew(HOUR + 5 * MINUTE);
        let healed = source.settle(&mut follower).await.unwrap();
        assert!(healed.problem().is_none() && healed.newest_snapshot > first.newest_snapshot, "{healed:?}");
        assert!(!store.folder().list().unwrap().iter().any(|name| name.starts_with("000001")));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_commit_is_stored_at_once_while_a_generation_begins() {
    let (source, local) = (Source::open(1).await, tempfile::tempdir().unwrap());
    for folder in [MemoryStore::default().folder(), local.path().into()] {
        let clock = Runtime::seeded(2);
        let mut follower = follow(&folder, 2, &clock);
        let first = source.commit().await;
        source.settle(&mut follower).await.unwrap();
        clock.skew(HOUR);
        source.run(follower.take_task().unwrap()).await;
        let Some(Task::Snapshot(task)) = follower.take_task() else { panic!("a snapshot is due") };
        let response = source.answer(task.fetch()).await;
        let held = follower.last_frame().unwrap().end.index;
        let mut commits = Vec::new();
        let mut commit_and_step = async |follower: &mut Follower<Plain>| {
            commits.push(source.commit().await);
            source.step(follower).await.unwrap();
            assert_eq!(restored(&folder, None).ok().as_ref(), commits.last());
        };
        for _ in 0..3 {
            commit_and_step(&mut follower).await;
            assert!(matches!(follower.next_fetch(), Fetch::Log(request) if request.hold == Some(held)));
        }
        task.run(response, &Plain);
        commit_and_step(&mut follower).await;

        // The new log has no commit yet. A restart goes on with both.
        assert_eq!(Generation::list(&folder).unwrap().len(), 2);
        let mut follower = follow(&folder, 2, &clock);
        for _ in 0..3 {
            commit_and_step(&mut follower).await;
        }
        assert!(locate(&folder, None).unwrap().log().ends_with("000002.log"));
        let status = BackupStatus::read(&folder).unwrap();
        assert_eq!((status.restorable_from, status.has_gap), (Some(first), false));
        for commit in &commits {
            assert_eq!(restored(&folder, Some(*commit)).unwrap(), *commit);
        }
        // The older generation has the moments of the overlap too.
        locate(&folder, None).unwrap().snapshot_file().delete().unwrap();
        assert_eq!(restored(&folder, Some(commits[2])).unwrap(), commits[2]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_clock_that_was_ahead_ends_neither_snapshots_nor_pruning() {
    let (source, folder, clock) = (Source::open(1).await, MemoryStore::default().folder(), Runtime::seeded(2));
    let mut follower = follow(&folder, 2, &clock);
    for hours in [0, 365 * 24, 0, 2, 4] {
        clock.skew(hours * HOUR);
        source.commit().await;
        source.settle(&mut follower).await.unwrap();
    }
    let logs = Vec::from_iter(Generation::list(&folder).unwrap().iter().map(Generation::log));
    assert_eq!(logs, ["000004.log", "000005.log"].map(|name| folder.path().join(name)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_inspections_of_an_hour_are_cheap_and_find_what_finished_generations_lack() {
    let (source, store, clock) = (Source::open(1).await, MemoryStore::default(), Runtime::seeded(2));
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    // The store asks twice in each request.
    let folder = store.failing(move || counted.fetch_add(1, Ordering::Relaxed) == usize::MAX).folder();
    let mut follower = follow(&folder, 7, &clock);
    for hours in 0..7 {
        clock.skew(hours * HOUR);
        source.settle(&mut follower).await.unwrap();
        source.commit().await;
        source.step(&mut follower).await.unwrap();
    }
    assert_eq!(Generation::list(&folder).unwrap().len(), 7);
    let mut time = 6 * HOUR;
    let mut inspect = |times: usize| {
        for _ in 0..times {
            time += MINUTE / 2;
            clock.skew(time);
            follower.take_inspection().unwrap().run();
            follower.collect_inspection().unwrap();
        }
        follower.status()
    };

    calls.store(0, Ordering::Relaxed);
    let whole = inspect(120);
    // Of 2,000 requests, heartbeats take 720, and two other nodes 500.
    let requests = calls.load(Ordering::Relaxed) / 2;
    assert!(requests <= 700, "{requests}");
    assert!(!whole.has_gap && whole.problem().is_none(), "{whole:?}");

    folder.join("000002.backup").delete().unwrap();
    let without_snapshot = inspect(1);
    assert!(without_snapshot.has_gap && without_snapshot.restorable_from > whole.restorable_from);
    folder.join("000005.frames/000000000001").delete().unwrap();
    assert!(inspect(120).restorable_from > without_snapshot.restorable_from);
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_a_follower_are_detected() {
    for (bug, test) in [
        ("backup-follows-diverged-writer", "a_cluster_that_lacks_stored_commits_is_refused"),
        ("backup-follows-diverged-writer", "a_forked_period_is_refused_and_each_branch_is_restored_by_its_name"),
        ("backup-refuses-undone-start", "a_cluster_with_all_stored_commits_goes_on_after_the_starts_of_another"),
        ("backup-ignores-missing-object", "a_missing_object_is_reported_and_a_new_generation_begins"),
        ("backup-success-clears-problems", "a_failing_step_stays_in_the_status_until_it_succeeds"),
        ("backup-log-waits-for-snapshot", "every_commit_is_stored_at_once_while_a_generation_begins"),
    ] {
        assert_killed(bug, &format!("follower::tests::{test}"));
    }
}
