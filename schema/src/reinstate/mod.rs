//! Brings collections and fields back from an earlier state of a database: from its history, or from a backup.
//!
//! `declare` adds them closed, `copy` fills them page by page from a [`Source`], and `declare` opens them. Each step
//! commits together with the job's position, so none takes effect twice. See docs/decisions/schema-changes.md#undrop.

mod copy;
mod declare;
mod dropped;
mod fill;
mod job;
mod plan;
mod records;
mod report;
mod source;

pub use dropped::Dropped;
pub(crate) use job::is_unfinished;
pub use report::{Loss, RestoreReport};
pub use source::{Cursor, Origin, Page, Source};
pub(crate) use source::{from_base64, to_base64};

use crate::auth::Scope;
use crate::commit::{OnUnknownOutcome, TransactOptions};
use crate::database::Database;
use crate::database::transact::Attempt;
use crate::{ApiError, Code, Session, TransactionError};
use job::{Job, Stage};
use plan::Plan;
use serde::{Deserialize, Serialize};
use std::time::Duration;
use vivarium_storage::Version;
use vivarium_storage::runtime::{self, BoxFuture};

/// How often an undrop checks whether its node reopens: far below the time that the node waits for its readers.
const REOPEN_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// What to bring back.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Choice {
    /// Collections and fields, by the names that they had: `Tag`, `Post.title`.
    pub names: Vec<String>,
    /// Go on although today's rules may show the data to more callers than the rules of its time.
    pub accept_access: bool,
}

/// One request of a restore whose [`Source`] is in another process.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RestoreStep {
    /// Begins a restore, or resumes the same one.
    Begin(Choice, Box<Origin>),
    /// The page that the last answer asked for.
    Page(Page),
}

/// How far a restore has come.
#[derive(Debug, Serialize, Deserialize)]
pub struct RestoreProgress {
    /// The page that it needs next; `None` when it is complete.
    pub wanted: Option<Cursor>,
    /// What has come back so far.
    pub report: RestoreReport,
}

/// The undrops of a database, and its restores of single collections and fields.
#[derive(Clone, Copy)]
pub struct Restores<'f> {
    database: &'f Database,
}

impl<'f> Restores<'f> {
    /// Those of `database`.
    pub fn of(database: &'f Database) -> Restores<'f> {
        Restores { database }
    }

    /// Brings back dropped collections and fields whose history is retained, or resumes that. `schema_version` is the
    /// schema that dropped them, which is needed only if a name was dropped more than once.
    ///
    /// # Errors
    /// `NOT_FOUND` for a name that [`Restores::dropped`] does not list; those of [`Restores::step`].
    pub fn undrop(
        self,
        session: &'f Session,
        choice: &'f Choice,
        schema_version: Option<u32>,
    ) -> BoxFuture<'f, Result<RestoreReport, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.database.begin_admin_read(session, Scope::Database).await?;
            attempt.transaction.read_only();
            let job = Job::read(&mut attempt.transaction, self.database.id())?.filter(|job| job.is_for(&choice.names));
            let version = match job {
                Some(job) if job.stage != Stage::Done && job.is_undrop => job.version,
                _ => match (dropped::locate(&mut attempt, &choice.names, schema_version).await, job) {
                    // The answer to the call that completed it may have been lost.
                    (Err(TransactionError::Failed(failure)), Some(job))
                        if failure.code == Code::NotFound
                            && job.is_undrop
                            && job.is_still_declared(&attempt.catalog) =>
                    {
                        return Ok(job.report);
                    }
                    (located, _) => located?,
                },
            };
            // The snapshot stays open, and so keeps the history that the copy reads.
            let source = Source::of_history(self.database.node(), self.database.id(), attempt.transaction, version)?;
            let mut restore = self.restore_from(session, choice, (source, version));
            loop {
                if let Ok(report) = runtime::timeout(REOPEN_CHECK_INTERVAL, &mut restore).await {
                    return report;
                }
                // A node that reopens waits for the source, and stops if that takes long. The steps wait for the node.
                drop(self.database.node().store()?);
            }
        })
    }

    /// Begins or resumes a restore from a source in this process, and completes it.
    fn restore_from(
        self,
        session: &'f Session,
        choice: &'f Choice,
        (mut source, version): (Source, Version),
    ) -> BoxFuture<'f, Result<RestoreReport, TransactionError>> {
        Box::pin(async move {
            let mut progress = match self.resume_restore(session, choice, version).await? {
                Some(progress) => progress,
                None => {
                    let origin = source.origin().await?;
                    source.check_key(&origin, choice)?;
                    self.begin_restore(session, choice, origin).await?
                }
            };
            while let Some(cursor) = progress.wanted {
                progress = self.copy_page(session, &source.read(cursor).await?).await?;
            }
            Ok(progress.report)
        })
    }

    /// Takes one step of a restore from a backup. Any step may be repeated.
    ///
    /// # Errors
    /// `BAD_USER_INPUT` if the choice cannot come back, and `PRECONDITION_FAILED` if its access needs accepting or
    /// another restore is unfinished: nothing has changed then. After any other error the restore can be resumed.
    pub fn step(
        self,
        session: &'f Session,
        step: RestoreStep,
    ) -> BoxFuture<'f, Result<RestoreProgress, TransactionError>> {
        Box::pin(async move {
            match step {
                RestoreStep::Begin(choice, origin) => {
                    match self.resume_restore(session, &choice, origin.version).await? {
                        Some(progress) => Ok(progress),
                        None => self.begin_restore(session, &choice, *origin).await,
                    }
                }
                RestoreStep::Page(page) => self.copy_page(session, &page).await,
            }
        })
    }

    /// What the unfinished undrop or restore has brought back so far, if there is one.
    ///
    /// # Errors
    /// The caller is no admin; node errors.
    pub fn unfinished(self, session: &'f Session) -> BoxFuture<'f, Result<Option<RestoreReport>, TransactionError>> {
        Box::pin(
            async move { Ok(self.job(session).await?.filter(|job| job.stage != Stage::Done).map(|job| job.report)) },
        )
    }

    /// Gives up the unfinished undrop or restore. What it has brought back stays, and what it has declared stays
    /// closed. Returns false if there is none.
    ///
    /// # Errors
    /// The caller is no admin; node errors.
    pub fn cancel(self, session: &'f Session) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move {
            let options = self.database.control_options().without_quota();
            let cancelled = self.database.transact(options, |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Database).await?;
                    let job = Job::read(&mut attempt.transaction, self.database.id())?;
                    let Some(mut job) = job.filter(|job| job.stage != Stage::Done) else { return Ok(None) };
                    attempt.audit("restore.cancel", &job.report.names.join(", "))?;
                    job.cancel();
                    job.save(&mut attempt.transaction, self.database.id());
                    Ok(Some(job))
                })
            });
            let Some(job) = cancelled.await? else { return Ok(false) };
            self.clean_up_restore(session, job).await.map(|_| true)
        })
    }

    /// Continues the unfinished job, if there is one and it is the same restore.
    async fn resume_restore(
        self,
        session: &Session,
        choice: &Choice,
        version: Version,
    ) -> Result<Option<RestoreProgress>, TransactionError> {
        match self.job(session).await? {
            Some(job) if job.is_cancelled => self.clean_up_restore(session, job).await.map(|_| None),
            Some(job) if job.stage == Stage::Done => Ok(None),
            Some(job) if job.is_for(&choice.names) && job.version == version => {
                self.advance(session, job).await.map(Some)
            }
            Some(job) => Err(job.obstacle().into()),
            None => Ok(None),
        }
    }

    async fn begin_restore(
        self,
        session: &Session,
        choice: &Choice,
        origin: Origin,
    ) -> Result<RestoreProgress, TransactionError> {
        let (origin, id) = (&origin, self.database.node().runtime().random());
        let begun = self.database.transact(self.restore_options(), |attempt| {
            Box::pin(async move {
                attempt.require_admin(session, Scope::Database).await?;
                match Job::read(&mut attempt.transaction, self.database.id())?.filter(|job| job.stage != Stage::Done) {
                    Some(job) if job.is_for(&choice.names) && job.version == origin.version && !job.is_cancelled => {
                        return Ok(job);
                    }
                    Some(job) => return Err(job.obstacle().into()),
                    None => {}
                }
                let (plan, report) = Plan::make(attempt, choice, origin).await?;
                let mut job = Job::new(id, origin, report);
                attempt
                    .audit("restore.begin", &format!("{} of version {}", choice.names.join(", "), origin.version))?;
                plan.save(&mut attempt.transaction, self.database.id());
                job.save(&mut attempt.transaction, self.database.id());
                Ok(job)
            })
        });
        self.advance(session, begun.await?).await
    }

    /// Runs the stages that need no page.
    fn advance(self, session: &'f Session, mut job: Job) -> BoxFuture<'f, Result<RestoreProgress, TransactionError>> {
        Box::pin(async move {
            let id = job.id;
            loop {
                if job.id != id || job.is_cancelled {
                    return Err(ended().into());
                }
                let next = match &job.stage {
                    Stage::Declare => self.declare_closed(session, &job).await,
                    Stage::Copy(position) => {
                        return Ok(RestoreProgress { wanted: Some(job.cursor(position)), report: job.report.clone() });
                    }
                    Stage::Decide => self.decide_required(session, &job).await,
                    Stage::Open(optional) => self.declare_open(session, &job, optional).await,
                    Stage::Clean => self.clean_up_restore(session, job.clone()).await,
                    Stage::Done => return Ok(RestoreProgress { wanted: None, report: job.report }),
                };
                job = match next {
                    Ok(next) => next,
                    // Another run may have completed the job, and deleted the plan that this step reads.
                    Err(error) => self.job(session).await?.filter(|job| job.stage == Stage::Done).ok_or(error)?,
                };
            }
        })
    }

    /// Deletes the job's marks and its plan.
    async fn clean_up_restore(self, session: &Session, mut job: Job) -> Result<Job, TransactionError> {
        while job.stage == Stage::Clean {
            let seen = &job;
            let cleaned = self.database.transact(self.restore_options(), |attempt| {
                Box::pin(async move {
                    let mut job = current(attempt, session).await?;
                    if job.is_at(seen) {
                        job.clean(attempt).await?;
                        job.save(&mut attempt.transaction, self.database.id());
                    }
                    Ok(job)
                })
            });
            job = cleaned.await?;
        }
        Ok(job)
    }

    /// Changes the job, unless another run has taken this step already. Returns the job as it is stored.
    async fn update_job(
        self,
        session: &Session,
        seen: &Job,
        change: &(dyn Fn(&mut Job) + Sync),
    ) -> Result<Job, TransactionError> {
        let updated = self.database.transact(self.restore_options(), |attempt| {
            Box::pin(async move {
                let mut job = current(attempt, session).await?;
                if job.is_at(seen) {
                    change(&mut job);
                    job.save(&mut attempt.transaction, self.database.id());
                }
                Ok(job)
            })
        });
        updated.await
    }

    async fn job(self, session: &Session) -> Result<Option<Job>, TransactionError> {
        let mut attempt = self.database.begin_admin_read(session, Scope::Database).await?;
        Ok(Job::read(&mut attempt.transaction, self.database.id())?)
    }

    /// Each step first checks that it is still due, so it can run again after an unknown outcome. An undrop holds its
    /// source open meanwhile.
    fn restore_options(self) -> TransactOptions {
        TransactOptions::until(self.database.default_deadline())
            .on_unknown_outcome(OnUnknownOutcome::Retry)
            .nested()
            .without_triggers()
    }
}

/// The stored job, for an admin.
async fn current(attempt: &mut Attempt<'_>, session: &Session) -> Result<Job, TransactionError> {
    attempt.require_admin(session, Scope::Database).await?;
    let database = attempt.database.id();
    Ok(Job::read(&mut attempt.transaction, database)?.ok_or_else(ended)?)
}

fn ended() -> ApiError {
    ApiError::new(Code::PreconditionFailed, "This restore was cancelled, or another run has finished it.")
}

/// The refusal of a choice, before anything is written.
fn refusal(code: Code, reason: &str) -> TransactionError {
    ApiError::new(code, format!("Nothing was restored. {reason}")).into()
}
