//! A continuous backup of a real node in a store whose requests fail.

use super::*;
use crate::archive::{Commits, Generation};
use crate::follower::tests::{Source, follow};
use crate::recovery_point::{LATEST, locate, newest, open_log};
use crate::{Location, Plain, clock_steps};
use std::io::Write;
use std::sync::atomic::{AtomicI64, Ordering};
use vivarium_storage::Version;
use vivarium_storage::runtime::{Runtime, mutation_testing::assert_killed};

/// A connection that fails once, when it is told to.
struct Flaky {
    folder: Location,
    passes: Arc<AtomicI64>,
}

impl Flaky {
    fn of(store: &MemoryStore) -> Flaky {
        let passes = Arc::new(AtomicI64::new(-1));
        let left = passes.clone();
        Flaky { folder: store.failing(move || left.fetch_sub(1, Ordering::Relaxed) == 0).folder(), passes }
    }

    /// 0 loses the next request, 1 its answer, 2 the request after it.
    fn fail_after(&self, passes: i64) {
        self.passes.store(passes, Ordering::Relaxed);
    }

    fn has_failed(&self) -> bool {
        self.passes.load(Ordering::Relaxed) < 0
    }
}

/// The commits of the log that a restore would use.
fn versions(folder: &Location) -> Result<Vec<Version>> {
    let generation = locate(folder, None)?;
    let mut log = open_log(&generation)?;
    let commits = Commits::new(&mut log, &Plain, LATEST);
    commits.map(|commit| Ok(commit.map_err(|fault| Error::unusable(&generation.log(), &fault))?.version())).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_has_each_commit_once_whichever_request_fails() {
    let (source, store, clock) = (Source::open(1).await, MemoryStore::default(), Runtime::seeded(2));
    let (flaky, mut committed) = (Flaky::of(&store), Vec::new());
    let mut follower = follow(&flaky.folder, 0, &clock);
    source.step(&mut follower).await.unwrap();
    for round in 0..20 {
        // A request for a frame or a bundle fails, and then one of the attempt after it.
        for passes in [round % 4, round % 5] {
            committed.push(source.commit().await);
            flaky.fail_after(passes);
            source.step(&mut follower).await.unwrap();
        }
        flaky.fail_after(-1);
        // Restarts after a lost request, and after a lost answer.
        if matches!(round, 15 | 16) {
            follower = follow(&flaky.folder, 0, &clock);
        }
        source.step(&mut follower).await.unwrap();
    }
    let last = *committed.last().unwrap();
    while follower.last_frame().unwrap().end.version < last {
        source.step(&mut follower).await.unwrap();
    }
    let folder = store.folder();
    assert_eq!(versions(&folder).unwrap(), committed);
    assert!(newest(&folder).unwrap() >= Some(last));
    let bundles = folder.join("000001.bundles");
    assert!(!bundles.list().unwrap().is_empty());

    // No reader takes a failure of the store for the end of the log.
    for passes in (0..).step_by(2) {
        flaky.fail_after(passes);
        let read = clock_steps::check_time(&flaky.folder, committed[3]).and_then(|()| versions(&flaky.folder));
        assert_eq!(read.as_ref().is_err_and(Error::is_of_store), flaky.has_failed(), "{passes}: {read:?}");
        if read.is_ok() {
            break;
        }
    }
    bundles.list().unwrap().iter().for_each(|name| bundles.join(name).delete().unwrap());
    assert_eq!(versions(&folder).unwrap(), committed);
    folder.join("000001.frames/000000000002").delete().unwrap();
    assert!(versions(&folder).unwrap_err().message.contains("000000000002 is missing"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_writer_and_another_cluster_are_refused() {
    let (source, folder, clock) = (Source::open(1).await, MemoryStore::default().folder(), Runtime::seeded(2));
    let (mut first, mut stranger) = (follow(&folder, 0, &clock), follow(&folder, 0, &clock));
    source.step(&mut first).await.unwrap();
    let refusal = Source::open(3).await.step(&mut stranger).await.unwrap_err();
    assert!(refusal.message.contains("has the backups of another cluster"), "{refusal}");
    assert_eq!(folder.list().unwrap(), ["000001.backup", "000001.log", "owner"]);

    let mut second = follow(&folder, 0, &clock);
    source.step(&mut first).await.unwrap();
    source.commit().await;
    let refusal = source.step(&mut second).await.unwrap_err();
    assert!(refusal.message.contains("Another continuous backup has written"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pruning_leaves_the_newest_moment_and_nothing_of_older_generations() {
    let (source, local) = (Source::open(1).await, tempfile::tempdir().unwrap());
    for folder in [MemoryStore::default().folder(), local.path().into()] {
        let clock = Runtime::seeded(2);
        let mut follower = follow(&folder, 1, &clock);
        source.step(&mut follower).await.unwrap();
        clock.skew(3_600_000_000);
        for _ in 0..8 {
            let last = source.commit().await;
            source.step(&mut follower).await.unwrap();
            let mut log = open_log(&locate(&folder, None).unwrap()).unwrap();
            log.skip_to(LATEST).unwrap();
            assert_eq!(log.last_version(), last);
        }
        let names = folder.list().unwrap();
        assert!(names.contains(&"000002.log".to_owned()), "{names:?}");
        assert!(!names.iter().any(|name| name.starts_with("000001")), "{names:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn generations_that_began_early_push_no_older_one_out() {
    let (source, folder, clock) = (Source::open(1).await, MemoryStore::default().folder(), Runtime::seeded(2));
    let restart = async || {
        let mut follower = follow(&folder, 2, &clock);
        for _ in 0..4 {
            source.commit().await;
            source.step(&mut follower).await.unwrap();
        }
        Generation::list(&folder).unwrap()
    };
    restart().await;
    for count in 2..=4 {
        // A lost snapshot is a gap.
        locate(&folder, None).unwrap().snapshot_file().delete().unwrap();
        assert_eq!(restart().await.len(), count);
    }
    clock.skew(3_600_000_000);
    // A fifth generation begins.
    assert!(restart().await[0].log().ends_with("000004.log"));
}

#[test]
fn an_upload_is_whole_or_absent_whichever_request_fails() {
    let bytes = Vec::from_iter((0..3 * 4096).map(|at| (at % 251) as u8));
    for passes in 0.. {
        let store = MemoryStore::default();
        let flaky = Flaky::of(&store);
        flaky.fail_after(passes);
        let mut upload = Upload::new(flaky.folder.join("a").object().unwrap().clone(), Existing::Keep);
        let finished = upload.write_all(&bytes).ok().and_then(|()| upload.clone().finish().ok());
        drop(upload);
        let stored = store.folder().join("a").object().unwrap().read(usize::MAX).unwrap();
        assert!(stored.as_ref().map_or(finished.is_none(), |stored| *stored == bytes), "{passes}");
        // Without the first answer, the upload has no name by which to abort it.
        assert_eq!(store.unfinished_uploads(), usize::from(passes == 1), "{passes}");
        if let Some(checksum) = finished {
            // The answer to the completion is lost, and the upload recognizes its object.
            assert_eq!((passes, checksum), (9, crc32c::crc32c(&bytes)));
            break;
        }
    }
}

#[test]
fn an_upload_takes_no_other_object_for_its_own() {
    let store = MemoryStore::default();
    let object = store.folder().join("a").object().unwrap().clone();
    let bytes = vec![1; 4097];
    for other in [[&bytes[..], &[1]].concat(), [&bytes[2..], &[2, 1]].concat(), Vec::new()] {
        store.put(&object.key, &other, Existing::Replace).unwrap();
        let mut upload = Upload::new(object.clone(), Existing::Keep);
        upload.write_all(&bytes).unwrap();
        assert!(upload.finish().unwrap_err().message.contains("was stored meanwhile"));
    }
}

#[test]
#[ignore = "make mutants"]
fn the_planted_bugs_of_a_store_are_detected() {
    let bug = "backup-frame-assumed-stored";
    let test = "a_log_has_each_commit_once_whichever_request_fails";
    assert_killed(bug, &format!("store::tests::{test}"));
}
