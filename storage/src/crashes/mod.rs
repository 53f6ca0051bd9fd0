//! Counts the crashes of background work. It resumes at each start, so a record that ends the process would do so forever.
//!
//! 1. While a thread runs such work, a [`Mark`] names the work and its records. Work that only waits has none.
//! 2. A process that finds a mark of its predecessor counts a crash against it. It takes those records one at a time.
//! 3. After a second crash at one of them, the work fails at that record. Work without records pauses instead.
//!
//! So a kill counts twice only if it hits the same few records again, in the moment in which they are processed. The
//! counts belong to one node, and a process that has not called [`count`], such as a simulation, has none.

mod marks;

pub use marks::Mark;

use crate::runtime::{self, Instant};
use crate::{DatabaseId, DocumentId, Result};
use marks::MarkFile;
use serde::{Deserialize, Serialize};
use std::future::poll_fn;
use std::path::Path;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// The file of the marks, in the data folder.
pub const FILE: &str = "crashes";

const CRASHES_MAX: u32 = 2;
/// The records of one mark.
const STEP_RECORDS_MAX: usize = 2_048;
/// The failures that a node remembers.
const FAILURES_MAX: usize = 64;
/// Rounds are marked for so long after a start. By then every task has resumed, and an idle node writes nothing later.
const ROUNDS_MARKED_FOR: Duration = Duration::from_secs(120);
/// The pause of a task whose rounds have crashed twice.
const PAUSE: Duration = Duration::from_secs(3_600);
/// A task has got past its crash after so many commits. Fewer may only prepare its work.
const COMMITS_PAST_CRASH: u32 = 3;

static CRASHES: OnceLock<Crashes> = OnceLock::new();

tokio::task_local! {
    /// The task whose round is running, if it has crashed before.
    static ROUND: (&'static Crashes, Work);
}

/// One piece of background work.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Work {
    database: u32,
    task: String,
    /// Tells it from earlier work of the task on the same records, so that a user can try again.
    number: u64,
}

/// The content of a mark.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Suspect {
    work: Work,
    /// Ascending, and empty for a round.
    records: Vec<[u8; 16]>,
    /// 0 for work that is running.
    crashes: u32,
}

/// A suspect of earlier crashes.
struct Known {
    suspect: Suspect,
    commits: u32,
    _mark: Mark,
}

/// The crashes that a process knows of.
struct Crashes {
    file: Arc<MarkFile>,
    opened: Instant,
    /// The oldest first.
    known: Mutex<Vec<Known>>,
}

/// Records that may be processed together.
pub struct Step {
    /// How many, from the first.
    pub records: usize,
    mark: Option<(Arc<MarkFile>, Vec<u8>)>,
}

/// Makes this process count the crashes of its background work in a data folder that it has locked.
///
/// # Errors
/// If the file of the counts cannot be opened.
pub fn count(dir: &Path) -> Result<()> {
    if CRASHES.get().is_none() {
        let crashes = Crashes::open(dir)?;
        CRASHES.get_or_init(|| crashes);
    }
    Ok(())
}

/// Notes that the current task commits.
pub fn note_commit() {
    // Only a round that has crashed before has the scope.
    let _ = ROUND.try_with(|(crashes, work)| crashes.note_commit(work));
}

impl Work {
    /// The work of a task in a database. Later work on the same records has another `number`.
    pub fn new(database: DatabaseId, task: &str, number: u64) -> Work {
        Work { database: database.0, task: task.to_owned(), number }
    }

    /// Runs a round of a task. `None` while the task pauses, which lasts an hour or until the next start.
    pub async fn round<T>(self, round: impl Future<Output = T> + Unpin) -> Option<T> {
        match CRASHES.get() {
            Some(crashes) => crashes.round(self, round).await,
            None => Some(round.await),
        }
    }

    /// The step that begins with the first of some records. `None` if the process has ended twice at that record.
    pub fn step(&self, ids: &[DocumentId]) -> Option<Step> {
        CRASHES.get().map_or(Some(Step { records: ids.len(), mark: None }), |crashes| crashes.step(self, ids))
    }
}

impl Step {
    /// For synchronous work, which lasts until the result is dropped.
    pub fn mark(&self) -> Option<Mark> {
        self.mark.as_ref().map(|(file, mark)| file.set(mark))
    }

    /// Runs the work on its records.
    pub async fn run<T>(&self, mut work: impl Future<Output = T> + Unpin) -> T {
        poll_fn(|context| {
            let _mark = self.mark();
            Pin::new(&mut work).poll(context)
        })
        .await
    }
}

impl Suspect {
    fn encode(&self) -> Vec<u8> {
        postcard::to_vec(self).expect("a mark is numbers and a name")
    }

    fn has(&self, work: &Work, record: &[u8; 16]) -> bool {
        self.work == *work && self.records.binary_search(record).is_ok()
    }

    fn is_round_of(&self, work: &Work) -> bool {
        self.work == *work && self.records.is_empty()
    }
}

impl Crashes {
    fn open(dir: &Path) -> Result<Crashes> {
        let (file, marks) = MarkFile::open(dir)?;
        let suspects = counted(marks.iter().filter_map(|mark| postcard::from_bytes(mark).ok()).collect());
        let known =
            suspects.into_iter().map(|suspect| Known { _mark: file.set(&suspect.encode()), suspect, commits: 0 });
        Ok(Crashes { known: Mutex::new(known.collect()), file, opened: runtime::now() })
    }

    async fn round<T>(&'static self, work: Work, round: impl Future<Output = T> + Unpin) -> Option<T> {
        let crashes = self.known().iter().find(|it| it.suspect.is_round_of(&work)).map(|it| it.suspect.crashes);
        let age = self.opened.elapsed();
        if crashes.is_some_and(|crashes| crashes >= CRASHES_MAX) && age < PAUSE {
            return None;
        }

        Some(match crashes {
            Some(_) => self.step_of(&work, &[]).run(pin!(ROUND.scope((self, work), round))).await,
            None if age < ROUNDS_MARKED_FOR => self.step_of(&work, &[]).run(round).await,
            None => round.await,
        })
    }

    /// `None` if the work has failed at the first record.
    fn step(&self, work: &Work, ids: &[DocumentId]) -> Option<Step> {
        let known = self.known();
        let ids = &ids[..ids.len().min(STEP_RECORDS_MAX)];
        let crashes = |id: &DocumentId| {
            known.iter().filter(|it| it.suspect.has(work, &id.0)).map(|it| it.suspect.crashes).max().unwrap_or(0)
        };
        match ids.iter().position(|id| crashes(id) > 0) {
            Some(0) if crashes(&ids[0]) >= CRASHES_MAX => None,
            Some(unsuspected) => Some(self.step_of(work, &ids[..unsuspected.max(1)])),
            None if ids.is_empty() => Some(Step { records: 0, mark: None }),
            None => Some(self.step_of(work, ids)),
        }
    }

    fn step_of(&self, work: &Work, ids: &[DocumentId]) -> Step {
        let mut records = Vec::from_iter(ids.iter().map(|id| id.0));
        records.sort_unstable();
        let mark = Suspect { work: work.clone(), records, crashes: 0 }.encode();
        Step { records: ids.len(), mark: Some((self.file.clone(), mark)) }
    }

    fn note_commit(&self, work: &Work) {
        self.known().retain_mut(|known| {
            known.commits += u32::from(known.suspect.is_round_of(work));
            known.commits < COMMITS_PAST_CRASH
        });
    }

    fn known(&self) -> MutexGuard<'_, Vec<Known>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The suspects of a new process, from the marks that the previous one has left.
fn counted(marks: Vec<Suspect>) -> Vec<Suspect> {
    let (mut running, earlier): (Vec<_>, Vec<_>) = marks.into_iter().partition(|mark| mark.crashes == 0);
    // A step runs within its round.
    if running.iter().any(|mark| !mark.records.is_empty()) {
        running.retain(|mark| !mark.records.is_empty());
    }

    // A pause ends at a start that follows no crash. A failed record would crash the node again.
    let stays = |it: &&Suspect| it.crashes >= CRASHES_MAX && !(it.records.is_empty() && running.is_empty());
    let mut suspects = Vec::from_iter(earlier.iter().filter(stays).cloned());
    for mark in running {
        let is_same = |it: &Suspect| match &mark.records[..] {
            [] => it.is_round_of(&mark.work),
            [record] => it.has(&mark.work, record),
            _ => false,
        };
        let crashes = 1 + earlier.iter().filter(|it| is_same(it)).map(|it| it.crashes).max().unwrap_or(0);
        let Work { database, task, .. } = &mark.work;
        tracing::warn!(database, task, crashes, "the last process of this node crashed during background work");
        suspects.retain(|it| !is_same(it));
        suspects.push(Suspect { crashes, ..mark });
    }
    suspects.split_off(suspects.len().saturating_sub(FAILURES_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;
    use tempfile::TempDir;

    /// A node whose process can end at any point: the next one gets a copy of the file as it was then.
    struct Process {
        dir: TempDir,
        crashes: &'static Crashes,
    }

    impl Process {
        fn start(file: &[u8]) -> Process {
            let dir = TempDir::new().unwrap();
            std::fs::write(dir.path().join(FILE), file).unwrap();
            Process { crashes: Box::leak(Box::new(Crashes::open(dir.path()).unwrap())), dir }
        }

        fn file(&self) -> Vec<u8> {
            std::fs::read(self.dir.path().join(FILE)).unwrap()
        }

        /// Ends in the step that begins at the first record, within a round.
        async fn crash_at(&self, ids: &[DocumentId]) -> Process {
            let step = self.crashes.step(&work(1), ids).unwrap();
            let running = pin!(async { step.run(pin!(async { self.file() })).await });
            Process::start(&self.crashes.round(work(0), running).await.unwrap())
        }

        async fn crash_in_round(&self, commits: u32) -> Process {
            let running = pin!(async {
                (0..commits).for_each(|_| note_commit());
                self.file()
            });
            Process::start(&self.crashes.round(work(0), running).await.unwrap())
        }

        fn step_records(&self, ids: &[DocumentId]) -> Option<usize> {
            self.crashes.step(&work(1), ids).map(|step| step.records)
        }

        async fn is_paused(&self) -> bool {
            self.crashes.round(work(0), ready(())).await.is_none()
        }
    }

    fn work(number: u64) -> Work {
        Work::new(DatabaseId(1), "task", number)
    }

    fn ids() -> Vec<DocumentId> {
        Vec::from_iter((0..3_000_u128).map(|number| DocumentId(number.to_be_bytes())))
    }

    #[tokio::test]
    async fn the_second_crash_at_a_record_fails_only_that_record_of_that_work() {
        let ids = ids();
        let first = Process::start(&[]);
        assert_eq!(first.step_records(&ids), Some(STEP_RECORDS_MAX));

        let second = first.crash_at(&ids[10..20]).await;
        assert_eq!([0, 10, 19, 20].map(|at| second.step_records(&ids[at..30])), [10, 1, 1, 10].map(Some));

        let third = second.crash_at(&ids[15..]).await;
        for process in [&third, &Process::start(&third.file())] {
            assert_eq!([10, 15, 16].map(|at| process.step_records(&ids[at..30])), [Some(5), None, Some(14)]);
            assert!(process.crashes.step(&work(2), &ids[15..]).is_some() && !process.is_paused().await);
        }
    }

    #[tokio::test]
    async fn kills_at_other_records_or_after_progress_fail_nothing() {
        let ids = ids();
        let mut process = Process::start(&[]);
        for start in [0, 10, 20, 30] {
            process = process.crash_at(&ids[start..start + 10]).await;
        }
        for _ in 0..4 {
            process = process.crash_in_round(COMMITS_PAST_CRASH).await;
        }
        assert!(!process.is_paused().await);
        assert_eq!(process.step_records(&ids[..40]), Some(40));
    }

    #[tokio::test]
    async fn a_round_that_crashes_twice_pauses_until_a_start_without_a_crash() {
        let second = Process::start(&[]).crash_in_round(0).await;
        assert!(!second.is_paused().await);
        let third = second.crash_in_round(COMMITS_PAST_CRASH - 1).await;
        assert!(third.is_paused().await);
        assert!(third.crashes.round(work(7), ready(())).await.is_some());
        assert!(!Process::start(&third.file()).is_paused().await);
    }

    #[tokio::test]
    async fn work_that_waits_and_a_damaged_mark_count_no_crash() {
        let ids = ids();
        let process = Process::start(&[]);
        let step = process.crashes.step(&work(1), &ids).unwrap();
        let (_, waiting) = tokio::join!(step.run(Box::pin(tokio::task::yield_now())), async { process.file() });
        let mut damaged = step.run(pin!(async { process.file() })).await;
        damaged[100] ^= 1;
        for file in [waiting, damaged] {
            assert_eq!(Process::start(&file).step_records(&ids[..9]), Some(9));
        }
    }
}
