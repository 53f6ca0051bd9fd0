//! The caller of a subscription, whose rights are checked for every message and whenever they may have changed.

use super::connected_session::ConnectedSession;
use super::message::Interruption;
use super::monitor::CUT_OFF_AFTER;
use crate::commit::OpenTransaction;
use crate::database::access::authorize::{Authorization, Rights};
use crate::database::request::begin::REVOCATION_LAG_MAX;
use crate::database::state::compiled_schema::CompiledSchema;
use crate::{Database, Request};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{Consistency, Error};
use vivarium_storage::Version;
use vivarium_storage::runtime;

const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Subscriber {
    pub(super) database: Database,
    pub(super) request: Request,
    session: Arc<ConnectedSession>,
    /// The last erasure that the node had applied when it subscribed.
    pub(super) last_erasure: Version,
}

/// A subscriber's rights in one snapshot.
#[derive(Clone, Copy)]
pub(super) struct Checked {
    pub(super) rights: Rights,
    pub(super) version: Version,
    /// The commit that last wrote the subscriber's user record. Its rights may have differed before that.
    pub(super) user_version: Option<Version>,
}

impl Subscriber {
    pub(super) fn new(database: &Database, request: Request, session: Arc<ConnectedSession>) -> Subscriber {
        let request = Request { want_version: true, explain: None, idempotency_key: None, ..request };
        let last_erasure = database.node().store().map_or(Version(u64::MAX), |store| store.snapshot().last_erasure());
        Subscriber { database: database.clone(), request, session, last_erasure }
    }

    /// Authorizes the subscriber in a recent snapshot that includes `at_least`.
    pub(super) async fn authorize(&self, at_least: Version) -> Result<(Authorization, OpenTransaction), Interruption> {
        self.session.authorize(at_least).await
    }

    /// The subscriber's rights, and a future that resolves when they may have changed.
    pub(super) async fn watch_rights(
        &self,
        at_least: Version,
    ) -> Result<(Checked, impl Future<Output = ()>), Interruption> {
        self.session.watch_rights(at_least).await
    }

    /// When to verify the credential again even if nothing is written.
    pub(super) fn recheck_after(&self, caller: &Authorization) -> Option<Duration> {
        self.session.recheck_after(caller)
    }
}

/// Begins at a local snapshot that includes `at_least`. The monitor's read indexes normally keep it recent enough.
pub(super) async fn begin_recent(
    database: &Database,
    at_least: Version,
) -> Result<(OpenTransaction, Arc<CompiledSchema>), Error> {
    let mut consistency = Consistency::Within(REVOCATION_LAG_MAX);
    loop {
        match database.begin_with_schema(consistency, database.default_deadline()).await {
            // A store that was rebuilt replays its log from an earlier position.
            Ok((behind, _)) if behind.version() < at_least && consistency != Consistency::Strong => {
                consistency = Consistency::Strong;
            }
            Err(Error::DeadlineExceeded) => return Err(Error::Unavailable { retry_after: RETRY_PAUSE }),
            begun => return begun,
        }
    }
}

/// Retries while the node reopens or lacks a leader: the monitor ends all subscriptions if that lasts. A missing shard
/// concerns only those that read it, so that wait is bounded here.
pub(super) async fn retrying<T, F: Future<Output = Result<T, Interruption>>>(
    attempt: impl Fn() -> F,
) -> Result<T, Interruption> {
    let mut lacks_shards_since = None;
    loop {
        let began = runtime::now();
        match attempt().await {
            Err(interruption) if interruption.lacks_shards => {
                if runtime::now() - *lacks_shards_since.get_or_insert(began) >= CUT_OFF_AFTER {
                    return Err(interruption);
                }
            }
            Err(interruption) if interruption.is_transient() => {}
            outcome => return outcome,
        }
        runtime::sleep(RETRY_PAUSE).await;
    }
}
