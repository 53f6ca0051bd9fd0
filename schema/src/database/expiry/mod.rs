//! Expiry of records and key-value entries. Only the leader's sweeper reads a clock; readers see its commits.
//!
//! The sweeper deletes the items that are due. If one commit cannot do that, or a shard is missing, it first commits a
//! horizon that hides all of them. Every commit checks its own preconditions, so a round may repeat, crash, or run on a
//! former leader. The sweeper also removes the records that a delete with a large cascade has hidden.

mod clock;
mod commit;
mod deleted;
mod descent;
mod lag;
mod outage;
mod queue;
mod sweeper;

use super::Database;
use super::background::{BackgroundTask, Next, Schedule, TaskKind, counted};
use super::jobs::Control;
use crate::auth::Scope;
use crate::commit::begin;
use crate::horizon::Horizons;
use crate::view::View;
use crate::{Session, TransactionError};
use lag::Lag;
use std::sync::atomic::Ordering;
use std::time::Duration;
use sweeper::{POLL_INTERVAL, Sweeper};
use tokio::sync::Mutex;
use vivarium_consensus::{Consistency, Role};
use vivarium_storage::runtime;
use vivarium_storage::runtime::BoxFuture;

pub(crate) use clock::Clock;
pub use clock::ClockJump;
pub(crate) use clock::OnJump;
pub(super) use clock::STEP_MICROS_MAX;
pub(super) use queue::Queue;

/// Expiries that are closer together than this share a commit.
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// How long the first round may delay the opening of a database.
const FIRST_ROUND_TIME_MAX: Duration = Duration::from_secs(2);

/// The state of expiry in one database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiryStatus {
    /// Set while deletion waits for [`Database::confirm_clock`].
    pub clock_jump: Option<ClockJump>,
    /// Whether expired data, or a large cascade, is hidden but not deleted yet.
    pub has_backlog: bool,
    /// The collections whose records have expired or were deleted, without those that they cascade to.
    pub backlog_collections: Vec<String>,
    /// Whether a restore keeps the expired data until its jobs are resumed.
    pub is_on_hold: bool,
    /// The expired records and entries that this node has deleted since it started, without most cascades.
    pub deleted: u64,
}

/// A node's in-memory expiry state for one database.
#[derive(Default)]
pub(super) struct Expiry {
    sweeper: Mutex<Sweeper>,
    lag: Lag,
}

impl Database {
    /// The state of expiry in this node's newest snapshot.
    ///
    /// # Errors
    /// Node errors, also when a shard is unavailable: expired data is then hidden, but not deleted.
    pub fn expiry_status(&self) -> BoxFuture<'_, Result<ExpiryStatus, TransactionError>> {
        Box::pin(async move {
            let mut transaction = begin(self.node(), Consistency::Stale, self.default_deadline()).await?;
            transaction.read_only();
            let horizons = Horizons::read(&mut transaction, self.id()).await?;
            let now = self.node().runtime().now_micros().cast_signed();
            let is_on_hold = Control::expiry_hold_end(self.node(), self.id(), &mut transaction, now)?.is_some();
            let clock_jump = Clock::read(&mut transaction, self.id())?.and_then(Clock::jump);
            let schema = self.compiled_schema(&mut transaction).await?;
            Sweeper::default()
                .read_heads(&mut View::new(self.node(), self.id(), &schema.catalog, &mut transaction))
                .await?;

            let behind = schema.catalog.collections.iter().filter(|collection| horizons.concerns(collection.id));
            Ok(ExpiryStatus {
                clock_jump,
                has_backlog: !horizons.is_empty(),
                backlog_collections: behind.map(|collection| collection.name.clone()).collect(),
                is_on_hold,
                deleted: self.inner.lasting.expired.load(Ordering::Relaxed),
            })
        })
    }

    /// For how long expired data has been waiting for its deletion, or may have been. Zero unless this node leads.
    pub fn expiry_lag(&self) -> Duration {
        self.inner.expiry.lag.get()
    }

    /// Accepts the time after a clock jump, so that deletion resumes. Returns false if there was no jump.
    ///
    /// # Errors
    /// `FORBIDDEN` unless the caller is an admin; node errors.
    pub fn confirm_clock<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<bool, TransactionError>> {
        Box::pin(async move {
            self.transact(self.control_options(), |attempt| {
                Box::pin(async move {
                    attempt.require_admin(session, Scope::Database).await?;
                    let Some(jump) = Clock::read(&mut attempt.transaction, self.id())?.and_then(Clock::jump) else {
                        return Ok(false);
                    };
                    Clock::write(Some(Clock::trusted(jump.to)), &mut attempt.transaction, self.id());
                    attempt.audit("clock.confirm", &format!("a jump from {} to {}", jump.from, jump.to))?;
                    Ok(true)
                })
            })
            .await
        })
    }

    /// Makes all databases of this node accept any jump of the clock by themselves, as on a developer's machine that
    /// is often off. Call it before the database is opened.
    pub fn trust_clock(&self) {
        self.inner.shared.trusts_clock.store(true, Ordering::Relaxed);
    }

    /// What this node does about a jump of the clock.
    pub(crate) fn on_jump(&self) -> OnJump {
        if self.inner.shared.trusts_clock.load(Ordering::Relaxed) { OnJump::Trust } else { OnJump::Pause }
    }

    /// Sweeps until no more due items can be deleted. The leader also does this automatically.
    ///
    /// # Errors
    /// Node errors.
    pub fn expire(&self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            let mut sweeper = self.inner.expiry.sweeper.lock().await;
            *sweeper = Sweeper::default();
            while let Next::After(Duration::ZERO) = Box::pin(sweeper.round(self)).await? {}
            Ok(())
        })
    }

    /// Hides the data that expired while the node was down, before it serves a request.
    pub(super) async fn expire_overdue(&self) {
        if self.node().status().role == Role::Leader {
            // The background task repeats it, and reports a failure.
            let _ = runtime::timeout(FIRST_ROUND_TIME_MAX, self.expiry_round()).await;
        }
    }

    fn expiry_round(&self) -> BoxFuture<'static, Result<Next, TransactionError>> {
        let database = self.clone();
        Box::pin(async move {
            let round = Box::pin(async { database.inner.expiry.sweeper.lock().await.round(&database).await });
            // The loop sees neither the round at a start, nor one that has moved to another thread.
            counted(TaskKind::Expiry, database.id(), round).await
        })
    }
}

/// Runs the sweeper on the leader.
pub(super) struct Deletion;

impl BackgroundTask for Deletion {
    fn schedule(&self) -> Schedule {
        // A round fails if one of its queues does.
        Schedule { backs_off: false, ..Schedule::on_leader(TaskKind::Expiry, POLL_INTERVAL) }
    }

    fn round<'f>(&'f mut self, database: &'f Database) -> BoxFuture<'f, Result<Next, TransactionError>> {
        Box::pin(async move {
            Ok(match runtime::offload(Duration::ZERO, database.expiry_round()).await? {
                Next::After(pause) => Next::After(pause.max(PAUSE_MIN)),
                idle => idle,
            })
        })
    }

    fn stand_by(&mut self, database: &Database) {
        database.inner.expiry.lag.set(None);
    }
}
