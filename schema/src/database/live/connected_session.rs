//! The session of one connection, whose subscriptions share one watch of its rights.
//!
//! Invariant: rights are reused without a transaction only up to a version through which that watch has seen no write,
//! and only while the credential has not expired.

use super::message::{Interruption, SubscriptionEnd};
use super::subscriber::{Checked, Subscriber, begin_recent, retrying};
use super::subscription_registry::SESSION_BYTES;
use super::{Subscription, start_or_refuse};
use crate::commit::OpenTransaction;
use crate::database::access::authorize::Authorization;
use crate::database::request::begin::REVOCATION_LAG_MAX;
use crate::database::request::operation;
use crate::shared_pool::Portion;
use crate::{ApiError, Database, Request, Response, Session};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;
use vivarium_consensus::WatchProbe;
use vivarium_storage::Version;
use vivarium_storage::fair_queue::Class;
use vivarium_storage::runtime::{self, BoxFuture, Task, mutant, sometimes};

/// Bounds of the wait for a credential's expiry. Timers do not follow a step of the wall clock.
const RECHECK_MIN: Duration = Duration::from_millis(100);
const RECHECK_MAX: Duration = Duration::from_secs(60);

/// A session that stays connected, and may have several subscriptions.
pub struct ConnectedSession {
    database: Database,
    session: Session,
    watch: Mutex<Option<Arc<RightsWatch>>>,
    _memory: Portion,
}

/// Rights, and the watch of everything that they were derived from.
struct RightsWatch {
    checked: Checked,
    /// The time until which the rights hold if nothing is written, in microseconds.
    fresh_until: Option<u64>,
    /// The record of a user can expire without a write, and only a transaction sees that.
    may_user_expire: bool,
    probe: WatchProbe,
    /// It has no permits, and closes when the rights have to be checked again.
    outdated: Arc<Semaphore>,
    _task: Task,
}

impl Database {
    /// Admits a connection whose transport holds `transport_bytes`. Those count as memory of subscriptions until the
    /// result and its subscriptions are dropped.
    ///
    /// # Errors
    /// `RATE_LIMITED` if the node has no memory for a further connection.
    pub fn connect_session(
        &self,
        session: &Session,
        class: Class,
        transport_bytes: usize,
    ) -> Result<Arc<ConnectedSession>, ApiError> {
        let subscriptions = &self.inner.shared.subscriptions;
        let memory = subscriptions.admit_connection(&self.inner.limits, class, SESSION_BYTES + transport_bytes)?;
        Ok(ConnectedSession::holding(self, session, memory))
    }
}

impl ConnectedSession {
    /// The session of a caller within the process. It counts, but only its subscriptions can be refused.
    pub(super) fn local(database: &Database, session: &Session, class: Class) -> Arc<ConnectedSession> {
        let memory = database.inner.shared.subscriptions.count_memory(class, SESSION_BYTES);
        ConnectedSession::holding(database, session, memory)
    }

    /// As [`Database::subscribe`].
    ///
    /// # Errors
    /// The same.
    pub fn subscribe(self: &Arc<Self>, request: Request) -> BoxFuture<'static, Result<Subscription, Response>> {
        let connected = self.clone();
        Box::pin(async move {
            let preparing = operation::preparing(&request);
            let subscriber = Arc::new(Subscriber::new(&connected.database, request, connected.clone()));
            runtime::offload(preparing, start_or_refuse(subscriber, connected.session.clone())).await
        })
    }

    /// Resolves when the session's credential is revoked or expires, the database is dropped, or the node stops.
    pub fn ended(&self) -> BoxFuture<'_, SubscriptionEnd> {
        Box::pin(async move {
            loop {
                let changed = match self.watch_rights(Version(0)).await {
                    Ok((_, changed)) => changed,
                    Err(interruption) => {
                        return interruption.into_end(&Request { want_version: true, ..Request::default() });
                    }
                };
                changed.await;
            }
        })
    }

    /// Authorizes the session in a recent snapshot that includes `at_least`.
    pub(super) async fn authorize(&self, at_least: Version) -> Result<(Authorization, OpenTransaction), Interruption> {
        let (mut transaction, schema) = begin_recent(&self.database, at_least).await?;
        let session = self.session.clone().established();
        Ok((self.database.authorize_under(schema, &session, &mut transaction).await?, transaction))
    }

    /// The rights at a recent version that includes `at_least`, and a future that resolves when they may have changed.
    pub(super) async fn watch_rights(
        &self,
        at_least: Version,
    ) -> Result<(Checked, impl Future<Output = ()> + use<>), Interruption> {
        let (checked, watch) = match self.reuse(at_least) {
            Some(reused) => reused,
            // Boxed, or every waiting subscription would reserve room for it.
            None => Box::pin(retrying(|| self.check(at_least))).await?,
        };
        Ok((checked, async move { drop(watch.outdated.acquire().await) }))
    }

    /// When to verify the credential again even if nothing is written.
    pub(super) fn recheck_after(&self, caller: &Authorization) -> Option<Duration> {
        let left = caller.fresh_until?.saturating_sub(self.database.node().runtime().now_micros());
        Some(Duration::from_micros(left).clamp(RECHECK_MIN, RECHECK_MAX))
    }

    fn holding(database: &Database, session: &Session, memory: Portion) -> Arc<ConnectedSession> {
        let watch = Mutex::default();
        Arc::new(ConnectedSession { database: database.clone(), session: session.clone(), watch, _memory: memory })
    }

    /// The watched rights, if a transaction that began now would find the same.
    fn reuse(&self, at_least: Version) -> Option<(Checked, Arc<RightsWatch>)> {
        let (watch, quiet_through) = self.standing_watch()?;
        let version = self.database.node().version_within(REVOCATION_LAG_MAX)?;
        let is_covered = (at_least..=quiet_through).contains(&version) && version >= watch.checked.version;
        if !is_covered || watch.may_user_expire {
            return None;
        }
        sometimes("a subscriber is authorized without a transaction");
        Some((Checked { version, ..watch.checked }, watch))
    }

    /// Authorizes the session in a transaction, and watches its reads unless the earlier watch still stands.
    async fn check(&self, at_least: Version) -> Result<(Checked, Arc<RightsWatch>), Interruption> {
        let (caller, transaction) = self.authorize(at_least).await?;
        let checked =
            Checked { rights: caller.rights(), version: transaction.version(), user_version: caller.user_version() };
        if let Some((watch, _)) = self.standing_watch() {
            return Ok((checked, watch));
        }
        let (probe, changed) = self.database.node().probed_watch(transaction.into_reads(), checked.version)?;
        let recheck = self.recheck_after(&caller);
        let outdated = Arc::new(Semaphore::new(0));
        let report = outdated.clone();
        let task = runtime::spawn("watch of rights", async move {
            match recheck {
                Some(wait) => runtime::timeout(wait, changed).await.unwrap_or(()),
                None => changed.await,
            }
            report.close();
        });
        let catalog = &caller.schema.catalog;
        let may_user_expire = caller.user().is_some_and(|user| catalog.may_expire(user.collection));
        let fresh_until = caller.fresh_until;
        let watch = Arc::new(RightsWatch { checked, fresh_until, may_user_expire, probe, outdated, _task: task });
        *self.lock() = Some(watch.clone());
        Ok((checked, watch))
    }

    /// The watch and the version through which it has been quiet, unless it has fired or its time is over.
    fn standing_watch(&self) -> Option<(Arc<RightsWatch>, Version)> {
        let watch = self.lock().clone()?;
        let now = self.database.node().runtime().now_micros();
        if watch.fresh_until.is_some_and(|until| now >= until) && !mutant("watched-rights-outlive-credential") {
            return None;
        }
        let quiet_through =
            if mutant("watched-rights-ignore-writes") { Version(u64::MAX) } else { watch.probe.quiet_through()? };
        Some((watch, quiet_through))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Arc<RightsWatch>>> {
        // Poisoning is harmless: every update is a single assignment.
        self.watch.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
