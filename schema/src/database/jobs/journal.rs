//! For the simulator: which commit took which row from the queue, and which rows it put there.
//!
//! The queue keeps no history. So each attempt that writes to it is noted in memory, and also writes an empty cell
//! `[1e][database][ff][number]`. That cell exists if the attempt has committed, and has the version of the commit.

use super::admin::JobInfo;
use super::row::{Job, JobState, Place, Work};
use crate::{Database, meta};
use std::sync::{Mutex, MutexGuard, PoisonError};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::{self, Instant};
use vivarium_storage::{Key, KeyRange, MetaKind, Space, Version};

/// No [`JobState`] has this byte.
const JOURNAL: u8 = 0xff;

/// The attempts of all nodes, by their numbers. `None` until the journal is begun.
static ATTEMPTS: Mutex<Option<Vec<QueueWrites>>> = Mutex::new(None);

/// What one transaction did to the queue.
#[derive(Clone, Debug)]
pub struct QueueWrites {
    /// When it was submitted.
    pub submitted: Instant,
    /// The row that it deleted or moved.
    pub taken: Option<QueueRow>,
    /// The rows that it wrote.
    pub put: Vec<QueueRow>,
}

/// A job, a request or the next run of a schedule.
#[derive(Clone, Debug)]
pub struct QueueRow {
    /// As admins see it.
    pub job: JobInfo,
    /// Of a request, the export that gets its answer, and the context.
    pub then: Option<(String, String)>,
}

/// From now on, the nodes of this process keep the journal.
pub fn begin_queue_journal() {
    *attempts() = Some(Vec::new());
}

impl Database {
    /// The commits that wrote to the queue since [`begin_queue_journal`], by version.
    ///
    /// # Errors
    /// Those of reading the snapshot.
    pub async fn queue_journal(&self, snapshot: &mut Transaction) -> Result<Vec<(Version, QueueWrites)>> {
        let scan = Scan { range: KeyRange::prefix(&self.journal_key(&[])), reverse: false, limit: usize::MAX };
        let rows = snapshot.scan_rows(Space::Meta, &scan).await?;
        let attempts = attempts();
        let commits = rows.iter().filter_map(|(key, cell)| {
            let number = usize::from_be_bytes(*key.last_chunk()?);
            Some((cell.version, attempts.as_ref()?.get(number)?.clone()))
        });
        let mut commits = Vec::from_iter(commits);
        commits.sort_by_key(|(version, _)| *version);
        Ok(commits)
    }

    /// Call it after the last write of a transaction.
    pub(in crate::database) fn note_queue_writes(&self, transaction: &mut Transaction) -> Result<()> {
        if attempts().is_none() {
            return Ok(());
        }
        let mut writes = QueueWrites { submitted: runtime::now(), taken: None, put: Vec::new() };
        let mut places = Vec::from_iter(transaction.written(Space::Meta).iter().filter_map(|key| Place::parse(key)));
        // A deleted row that has a key may be one that the running job has cancelled.
        places.sort_by_key(|place| place.digest.is_some());
        for place in places {
            let key = place.key(self.id());
            if place.state == JobState::Waiting && writes.taken.is_none() {
                let before = transaction.at(transaction.version())?;
                writes.taken = QueueRow::read(&before, &key, &place);
            }
            writes.put.extend(QueueRow::read(transaction, &key, &place));
        }
        if writes.taken.is_none() && writes.put.is_empty() {
            return Ok(());
        }
        // The mark of an attempt changes nothing that admins see of a row.
        if matches!((&writes.taken, &writes.put[..]), (Some(taken), [put]) if taken.job == put.job) {
            return Ok(());
        }
        self.note(transaction, writes);
        Ok(())
    }

    /// Lets [`Database::marked_version`] tell whether a transaction has committed. `None` without a journal.
    pub(in crate::database) fn mark_commit(&self, transaction: &mut Transaction) -> Option<usize> {
        self.note(transaction, QueueWrites { submitted: runtime::now(), taken: None, put: Vec::new() })
    }

    pub(in crate::database) async fn marked_version(
        &self,
        snapshot: &mut Transaction,
        mark: usize,
    ) -> Result<Option<Version>> {
        let mut cells = snapshot.get_many(Space::Meta, &[self.journal_key(&mark.to_be_bytes())]).await?;
        Ok(cells.pop().flatten().map(|cell| cell.version))
    }

    fn note(&self, transaction: &mut Transaction, writes: QueueWrites) -> Option<usize> {
        let mut attempts = attempts();
        let attempts = attempts.as_mut()?;
        let key = self.journal_key(&attempts.len().to_be_bytes());
        attempts.push(writes);
        transaction.put(Space::Meta, key.clone(), Vec::new());
        transaction.exempt(key);
        Some(attempts.len() - 1)
    }

    fn journal_key(&self, number: &[u8]) -> Key {
        meta::key(MetaKind::Job, self.id(), &[&[JOURNAL], number].concat())
    }
}

impl QueueRow {
    /// `None` also for a row that cannot be read: the journal must not fail a commit.
    fn read(transaction: &Transaction, key: &Key, place: &Place) -> Option<QueueRow> {
        let job: Job = meta::peek(transaction, key).ok()??;
        let then = match &job.work {
            Work::Delivery { then: Some(then), context, .. } => Some((then.clone(), context.clone())),
            _ => None,
        };
        Some(QueueRow { job: JobInfo::of(place, job), then })
    }
}

fn attempts() -> MutexGuard<'static, Option<Vec<QueueWrites>>> {
    ATTEMPTS.lock().unwrap_or_else(PoisonError::into_inner)
}
