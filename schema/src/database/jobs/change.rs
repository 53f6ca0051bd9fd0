//! What a function does to the queue, in its own transaction: it adds jobs and requests, and cancels jobs by their keys.

use super::key_index;
use super::row::{Job, Work};
use crate::TransactionError;
use crate::database::request::execution::Execution;
use vivarium_consensus::Transaction;
use vivarium_storage::runtime::{mutant, sometimes};

/// One `tx.later`, `tx.send` or `tx.cancel`.
#[expect(clippy::large_enum_variant, reason = "nearly all are additions")]
pub(in crate::database) enum QueueChange {
    Add(Work, Later),
    Cancel { key: String },
}

/// When a job runs, and which one it replaces. By default now, and none.
#[derive(Debug, Default, PartialEq, Eq)]
pub(in crate::database) struct Later {
    pub(in crate::database) due: Due,
    pub(in crate::database) key: Option<String>,
}

/// In microseconds. What is in the past is due now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::database) enum Due {
    /// After a delay, which begins anew if the clock is set back.
    After(i64),
    /// At a time, whatever the clock does until then.
    At(i64),
}

impl Default for Due {
    fn default() -> Due {
        Due::After(0)
    }
}

impl QueueChange {
    /// # Errors
    /// `KeyMissing`; node errors.
    pub(in crate::database) async fn apply(
        self,
        execution: &mut Execution<'_>,
        transaction: &mut Transaction,
    ) -> Result<(), TransactionError> {
        let database = execution.database;
        match self {
            QueueChange::Cancel { key } => {
                key_index::release(transaction, database.id(), &key).await?;
            }
            QueueChange::Add(work, later) => {
                let mut job = Job { trace: execution.trace.clone(), ..later.job(work, execution.now_micros) };
                if let Some(key) = &job.key {
                    job.digest = Some(key_index::release(transaction, database.id(), key).await?);
                }
                add(execution, transaction, &job);
            }
        }
        Ok(())
    }
}

impl Later {
    fn job(self, work: Work, now: i64) -> Job {
        let (due, at_micros) = match self.due {
            Due::After(delay) => (now.saturating_add(delay), None),
            Due::At(time) => (time, Some(time)),
        };
        Job { at_micros, key: self.key, ..Job::new(work, now, due.max(now)) }
    }
}

fn add(execution: &mut Execution<'_>, transaction: &mut Transaction, job: &Job) {
    let database = execution.database;
    let id = match &mut execution.lineage {
        Some(lineage) if !mutant("replayed-job-draws-ids") => lineage.next_id(&job.work),
        _ => execution.runtime.document_id(),
    };
    if let (Work::Delivery { request, .. }, true) = (&job.work, mutant("request-leaves-before-commit")) {
        drop(database.hand_over(id, request.clone(), false));
    }
    sometimes("a function adds a job");
    job.put_waiting(transaction, database.id(), id, job.since_micros);
}
