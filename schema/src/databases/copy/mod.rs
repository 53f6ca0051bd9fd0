//! Copies of databases
//! (docs/decisions/backups.md#copies). The leader fills each in small commits, and the last one publishes it.
//! A copy from a backup is filled by the steps of a client instead.
//!
//! Invariant: an unfinished copy has a job and no catalog. Unless it is from a backup, it has a hold on history.

mod backup;
mod begin;
mod finish;
mod guard;
pub(crate) mod job;
mod moment;
mod omissions;
mod pace;
mod receive;
mod records;
mod upload;

use super::Databases;
use crate::auth::Scope;
use crate::auth::account::Account;
use crate::auth::user::User;
use crate::database::background::{BackgroundTask, Next, Schedule, TaskKind};
use crate::database::jobs::transfer::PlannedCalls;
use crate::database::registry::DatabaseInfo;
use crate::database::schema_change::full_disk;
use crate::meta::Marker;
use crate::{Database, Session, TransactionError};
use job::{Copier, Job, Stage};
use pace::Pace;
use std::collections::BTreeSet;
use std::time::Duration;
use vivarium_consensus::{Consistency, DiskSpace, ReadSet};
use vivarium_storage::runtime::{BoxFuture, buggify_setting, sometimes};
use vivarium_storage::{DatabaseId, KeyRange, MetaKind, Space};

pub use backup::BackupDatabase;
pub use begin::CopyOptions;
pub use upload::{UploadPage, UploadQuota, UploadRequest, UploadState, UploadStep};

/// How long one copy runs before the next has its turn.
const TURN: Duration = Duration::from_secs(2);
/// The pause after a failure.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// How far an unfinished copy is, in bytes before compression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopyProgress {
    /// What it has written.
    pub copied_bytes: u64,
    /// An estimate: the size of its source when it was asked for.
    pub total_bytes: u64,
}

/// Works off the unfinished copies.
pub(super) struct Copies;

impl Databases {
    /// The progress of a copy by the local store; `None` unless it is unfinished.
    ///
    /// # Errors
    /// Node errors.
    pub fn copy_progress(&self, copy: DatabaseId) -> BoxFuture<'_, Result<Option<CopyProgress>, TransactionError>> {
        Box::pin(async move {
            let mut transaction = self.hosted.read(Consistency::Stale).await?;
            Ok(Job::read(&mut transaction, copy)?.map(|Job { copied_bytes, total_bytes, .. }| CopyProgress {
                copied_bytes,
                total_bytes: total_bytes.max(copied_bytes),
            }))
        })
    }

    /// The databases that may have records of `source`: those that it has replaced or that have replaced it, and the
    /// copies of all of these and theirs, also unfinished and dropped ones.
    ///
    /// # Errors
    /// The caller is no admin of `source`; node errors.
    pub fn copies_of<'f>(
        &'f self,
        session: &'f Session,
        source: &'f Database,
    ) -> BoxFuture<'f, Result<Vec<DatabaseInfo>, TransactionError>> {
        Box::pin(async move {
            let attempt = source.begin_admin_read(session, Scope::Database).await?;
            let directory = self.hosted.at_least(Marker::Registry.version(&attempt.transaction))?;
            let mut related = BTreeSet::from([source.id()]);
            if let Some(own) = directory.entries.get(&source.id()) {
                // What it has replaced may be purged, and is then known only by its name.
                let is_copy_of_earlier = |info: &DatabaseInfo| {
                    own.is_replacement()
                        && info.origin.iter().any(|it| it.source == own.name && !it.ancestors.is_empty())
                };
                let kin =
                    directory.entries.values().filter(|info| info.is_same_tenant(own) || is_copy_of_earlier(info));
                related.extend(kin.map(|info| info.id));
            }

            let may_have_records = |info: &&DatabaseInfo| {
                let mut ancestors = info.origin.iter().flat_map(|origin| &origin.ancestors);
                related.contains(&info.id) || ancestors.any(|id| related.contains(id))
            };
            let others = directory.entries.values().filter(|info| !info.purging && info.id != source.id());
            Ok(others.filter(may_have_records).cloned().collect())
        })
    }

    /// As [`Databases::copies_of`], without the served copies that lack a user of `source` or have blocked it. `user` is
    /// a global id, a login or a JWT subject.
    ///
    /// # Errors
    /// As [`Databases::copies_of`]; `NOT_FOUND` if `source` has no such user.
    pub fn copies_with_user<'f>(
        &'f self,
        session: &'f Session,
        source: &'f Database,
        user: &'f str,
    ) -> BoxFuture<'f, Result<Vec<DatabaseInfo>, TransactionError>> {
        Box::pin(async move {
            let copies = self.copies_of(session, source).await?;
            let mut attempt = source.begin_admin_read(session, Scope::Database).await?;
            let (directory, transaction) = attempt.directory();
            let id = directory.find(transaction, user).await?.id;
            let mut found = Vec::new();
            for copy in copies {
                // An unfinished copy may get the user yet, and a dropped one may have lost its key.
                if copy.is_live() {
                    let Some(user) = User::read(transaction, copy.id, id).await? else { continue };
                    if Account::of(transaction, user)?.state.blocked {
                        continue;
                    }
                }
                found.push(copy);
            }
            Ok(found)
        })
    }

    /// Takes each unfinished copy one step further, as the leader does by itself. Returns whether there was one.
    ///
    /// # Errors
    /// Node errors.
    pub fn advance_copies(&self) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(advance_all(self.main(), Duration::ZERO))
    }
}

impl BackgroundTask for Copies {
    fn schedule(&self) -> Schedule {
        Schedule { backs_off: false, ..Schedule::on_leader(TaskKind::Copy, RETRY_DELAY) }
    }

    fn round<'f>(&'f mut self, main: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            let since = main.node().store()?.snapshot().version();
            let is_pending = main.node().store()?.snapshot().history_holds().next().is_some();
            // The simulator's databases are so small that few faults would meet a copy otherwise.
            let is_slow = is_pending && buggify_setting("buggify: a copy pauses after each step");
            let (turn, pause) = if is_slow { (Duration::ZERO, RETRY_DELAY) } else { (TURN, Duration::ZERO) };
            if advance_all(main, turn).await? {
                return Ok(Next::After(pause));
            }
            let mut holds = ReadSet::default();
            holds.range(Space::Meta, KeyRange::prefix(&[MetaKind::Retention as u8]));
            Ok(Next::idle(holds, since, Duration::ZERO))
        })
    }
}

/// Gives each copy a turn, also after one has failed.
async fn advance_all(main: &Database, turn: Duration) -> Result<bool, TransactionError> {
    let node = main.node();
    let holds = Vec::from_iter(node.store()?.snapshot().history_holds());
    let mut outcome = Ok(false);
    for hold in holds {
        let Some(mut copier) = Copier::load(node, hold.database).await? else { continue };
        let advanced = match copier.advance(main, &mut Pace::new(node, turn)).await {
            Ok(()) => Ok(()),
            Err(error) => copier.recover(error).await,
        };
        outcome = outcome.and(advanced).map(|()| true);
    }
    outcome
}

impl Copier<'_> {
    fn advance<'f>(
        &'f mut self,
        main: &'f Database,
        pace: &'f mut Pace<'_>,
    ) -> BoxFuture<'f, Result<(), TransactionError>> {
        Box::pin(async move {
            if self.job.step > 0 {
                sometimes("a copy resumes");
            }
            // Also a copy that cannot go on fills the disks, with the history that it holds.
            full_disk(self.node, DiskSpace::BelowReserve).map_or(Ok(()), Err)?;
            loop {
                match self.job.stage.clone() {
                    Stage::Pairs { next } => self.copy_pairs(next, pace).await?,
                    Stage::Moment => self.fix_moment(pace).await?,
                    Stage::Records(position) => self.copy_records(position, pace).await?,
                    Stage::Finish => {
                        if main.serves_tests() && !self.job.is_schema_only {
                            self.copy_planned_calls().await?;
                        }
                        return self.finish().await;
                    }
                }
                if pace.is_over() {
                    return Ok(());
                }
            }
        })
    }

    /// A test's database continues where the seed has ended. Any other copy must not repeat the work of its source.
    async fn copy_planned_calls(&self) -> Result<(), TransactionError> {
        let start_micros = i64::try_from(self.job.version.0).unwrap_or(i64::MAX);
        let mut calls = PlannedCalls::new(self.job.source, self.id, start_micros);
        while !calls.has_ended() {
            let mut transaction = self.begin().await?;
            calls.copy_next(&mut transaction).await?;
            if !transaction.is_read_only() {
                job::submit(transaction).await?;
            }
        }
        Ok(())
    }
}
