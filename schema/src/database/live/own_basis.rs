//! A subscriber's check that the basis of a shared result is its own too.
//!
//! Invariant: answers that were found at one version count for another only if their watch has been quiet between the two.

use super::message::Interruption;
use super::shared_live_query::pause_after;
use super::subscriber::{Subscriber, retrying};
use crate::commit::OpenTransaction;
use crate::database::access::authorize::{Authorization, Rights};
use crate::database::request::operation;
use crate::shared_pool::Portion;
use crate::view::{Basis, BasisDigest};
use crate::{Code, Database, Request};
use std::sync::Arc;
use std::time::Duration;
use vivarium_consensus::{ReadSet, WatchProbe};
use vivarium_storage::Version;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, BoxFuture, mutant};

/// Watches learn of a commit a moment after it can be read. A subscriber waits this often for that, and then evaluates
/// the query by itself.
const LAG_WAITS_MAX: usize = 50;
const LAG_WAIT: Duration = Duration::from_millis(2);

/// The basis that was last found to hold for a subscriber.
pub(super) struct OwnBasis {
    digest: Option<BasisDigest>,
    /// Set if it has questions, until their answers may have changed.
    watch: Option<Box<AnswersWatch>>,
}

/// The watch of all that a subscriber has read to answer the questions of a basis.
struct AnswersWatch {
    /// The version of the answers.
    found_at: Version,
    /// The watch sees the commits after this version, which is no later.
    since: Version,
    probe: WatchProbe,
    changed: BoxFuture<'static, ()>,
    _memory: Portion,
}

/// What a subscriber has to find out.
pub(super) struct BasisCheck<'a> {
    pub(super) basis: &'a Arc<Basis>,
    /// The version of a result that it is about to deliver; `None` for the present.
    pub(super) at: Option<Version>,
    /// Its rights, which must not have changed, and a version at which it has had them.
    pub(super) rights: &'a Rights,
    pub(super) at_least: Version,
}

impl OwnBasis {
    /// Begins with the basis of the subscriber's first result.
    pub(super) fn new(digest: Option<BasisDigest>) -> OwnBasis {
        OwnBasis { digest, watch: None }
    }

    /// Finds a caller's own rules and answers for the collections and questions of a basis. If they are the same, it
    /// watches the answers from `at` on.
    pub(super) async fn find(
        database: &Database,
        request: &Request,
        caller: &Authorization,
        mut transaction: OpenTransaction,
        basis: &Basis,
        at: Option<Version>,
    ) -> Result<OwnBasis, Interruption> {
        // The user's record has a watch already.
        drop(transaction.take_record_reads());
        let began = runtime::now();
        let limits = &database.inner.limits;
        transaction.limit_reads(limits.read_limit(operation::deadline(limits, request)));
        let digest = caller.view(database, &mut transaction).digest_of(basis).await?;
        if digest != Some(basis.digest) || !basis.has_questions() {
            return Ok(OwnBasis::new(digest));
        }
        let found_at = transaction.version();
        let since = at.map_or(found_at, |at| at.min(found_at));
        let rested = runtime::now() + pause_after((runtime::now() - began).saturating_sub(transaction.remote_wait()));
        let reads =
            if mutant("shared-result-keeps-a-stale-answer") { ReadSet::default() } else { transaction.into_reads() };
        let memory = database.inner.shared.subscriptions.reserve_memory(limits, request, reads.bytes())?;
        let (probe, written) = database.node().probed_watch(reads, since)?;
        let changed = Box::pin(async move {
            written.await;
            if let Some(left) = rested.checked_duration_since(runtime::now()) {
                runtime::sleep(left).await;
            }
        });
        let watch = AnswersWatch { found_at, since, probe, changed, _memory: memory };
        Ok(OwnBasis { digest, watch: Some(Box::new(watch)) })
    }

    pub(super) fn digest(&self) -> Option<BasisDigest> {
        self.digest
    }

    /// Whether the basis is known to hold for the subscriber. That usually takes no transaction.
    pub(super) async fn holds(
        &mut self,
        check: &BasisCheck<'_>,
        subscriber: &Arc<Subscriber>,
        party: &Party,
    ) -> Result<bool, Interruption> {
        if self.is_proved(check) {
            return Ok(true);
        }
        // Boxed, or every waiting subscription would reserve room for it.
        Box::pin(self.prove(check, subscriber, party)).await
    }

    /// Resolves when the subscriber's answers may have changed. Cancelling the call loses nothing.
    pub(super) async fn changed(&mut self) {
        let Some(watch) = &mut self.watch else { return std::future::pending().await };
        watch.changed.as_mut().await;
        self.watch = None;
    }

    async fn prove(
        &mut self,
        check: &BasisCheck<'_>,
        subscriber: &Arc<Subscriber>,
        party: &Party,
    ) -> Result<bool, Interruption> {
        if self.is_proved_soon(check).await {
            return Ok(true);
        }
        let database = &subscriber.database;
        let evaluate = || {
            let work = find_again(subscriber.clone(), check.basis.clone(), *check.rights, check.at, check.at_least);
            let claim = database.claim_for(&subscriber.request);
            database.inner.shared.subscriptions.evaluate(party, claim, Duration::ZERO, work)
        };
        self.watch = None;
        *self = match retrying(evaluate).await {
            Ok(found) => found,
            // Its own evaluation would fail alike, or would find the node just as full.
            Err(failure)
                if failure.is_transient() || failure.failures.iter().any(|it| it.code == Code::RateLimited) =>
            {
                return Err(failure);
            }
            // The subscriber's own evaluation tells whether the failure is its own.
            Err(_) => return Ok(false),
        };
        // If the answers have changed again, `changed` reports that.
        Ok(check.at.is_none() && self.digest == Some(check.basis.digest) || self.is_proved_soon(check).await)
    }

    /// As [`OwnBasis::is_proved`], once the watch has learned of the commits that matter.
    async fn is_proved_soon(&mut self, check: &BasisCheck<'_>) -> bool {
        for _ in 0..LAG_WAITS_MAX {
            if self.is_proved(check) || self.quiet_through(check).is_none() {
                break;
            }
            runtime::sleep(LAG_WAIT).await;
        }
        self.is_proved(check)
    }

    fn is_proved(&self, check: &BasisCheck<'_>) -> bool {
        if self.digest != Some(check.basis.digest) {
            return false;
        }
        let Some(watch) = &self.watch else { return !check.basis.has_questions() };
        let covers = |quiet: Version| check.at.is_none_or(|at| quiet >= at.max(watch.found_at));
        check.at == Some(watch.found_at) || self.quiet_through(check).is_some_and(covers)
    }

    /// How far the answers have not changed; `None` if the watch cannot prove the check.
    fn quiet_through(&self, check: &BasisCheck<'_>) -> Option<Version> {
        let watch = self.watch.as_ref().filter(|watch| check.at.is_none_or(|at| watch.since <= at))?;
        watch.probe.quiet_through().filter(|_| self.digest == Some(check.basis.digest))
    }
}

/// As [`OwnBasis::find`], in a new transaction. It finds no basis if the subscriber's rights have changed.
async fn find_again(
    subscriber: Arc<Subscriber>,
    basis: Arc<Basis>,
    rights: Rights,
    at: Option<Version>,
    at_least: Version,
) -> Result<OwnBasis, Interruption> {
    let (caller, transaction) = subscriber.authorize(at_least).await?;
    if caller.rights() != rights {
        return Ok(OwnBasis::new(None));
    }
    OwnBasis::find(&subscriber.database, &subscriber.request, &caller, transaction, &basis, at).await
}
