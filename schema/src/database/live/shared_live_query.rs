//! Evaluates one live query for all subscribers who get the same result, whenever a commit writes into its read set or
//! its clock takes a step.
//!
//! Such a shared evaluation is a *source*. Callers with equal rights share a source. So do callers whose rules differ
//! only in values such as `$user.id`, if a *stand-in* policy can evaluate the query for all of them. The rules and
//! answers on which its result depends are the result's *basis* (`view/stand_in.rs`).
//!
//! 1. `join` looks for a source of the same request, rights and basis. The subscriber takes that source's result if it
//!    is recent enough, and no newer than the snapshot in which the subscriber was authorized.
//! 2. Otherwise `join` evaluates the query, with a stand-in if that works, and else under the caller's own rules. The
//!    subscriber gets that result, and joins or starts the source for it.
//! 3. The source's task, `follow`, waits for a commit after the result's version that writes into its read set, or for
//!    the clock's next step. It also rests for `pause_after` the last evaluation, so one evaluation may cover many
//!    commits.
//! 4. `refresh` plans and evaluates the query at a newer snapshot. The result replaces the previous one. It wakes the
//!    subscribers if its data or its basis differs, or if one of them has joined with a result of its own meanwhile.
//! 5. Each subscriber checks its credential in a snapshot that includes the result, and checks that the result's basis
//!    is its own (`live_query.rs`). Only then does it send the result, unless that equals the last one that it has
//!    sent.
//!
//! A source holds no credential, so step 5 is what keeps a result from a caller who may not see it. A source keeps only
//! its latest result, so a slow subscriber skips results and delays no other. It ends with its last subscriber.
//!
//! When a step fails:
//!
//! - A subscriber whose rights or basis have changed leaves the source, and begins again at step 1.
//! - All subscribers begin again if the source becomes `Outdated`: the schema has changed, the stand-in has given up,
//!   or another source has the same basis now. So they do after an error under a stand-in, which may concern only some
//!   of them.
//! - A transient error, such as a missing leader, is retried (`retrying` in `subscriber.rs`). Any other error makes the
//!   source `Failed`, and ends its subscriptions with that error.

use super::clock_step::ClockStep;
use super::message::{Interruption, Message};
use super::own_basis::OwnBasis;
use super::race::race;
use super::subscriber::{begin_recent, retrying};
use super::subscription_registry::SubscriptionRegistry;
use crate::commit::OpenTransaction;
use crate::database::access::authorize::{Authorization, Rights};
use crate::database::hash::{Fingerprint, hash};
use crate::database::request::fingerprint;
use crate::database::request::prepared_operation::PreparedOperation;
use crate::database::request::{operation, response};
use crate::plan::bound::BoundSlot;
use crate::query::SelectPlan;
use crate::shared_pool::Portion;
use crate::view::{Basis, BasisDigest, Policy, Sharing, StandIn};
use crate::{ApiError, Database, Request};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::watch;
use vivarium_consensus::ReadSet;
use vivarium_storage::fair_queue::Party;
use vivarium_storage::runtime::{self, Instant, Task, mutant, sometimes};
use vivarium_storage::{DatabaseId, Version};

/// A query pauses this many times as long as it ran, which bounds it to a tenth of a core.
const PAUSE_FACTOR: u32 = 10;
const PAUSE_MIN: Duration = Duration::from_millis(10);
/// An evaluation also takes long when the whole process stalls.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// The sources of a node. Each lives as long as it has subscribers.
#[derive(Default)]
pub(super) struct SharedLiveQueries(Mutex<BTreeMap<LiveQueryKey, Weak<SharedLiveQuery>>>);

/// Everything that a result depends on besides the data.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LiveQueryKey {
    request: Fingerprint,
    database: DatabaseId,
    rights: Rights,
    /// Visitors may have the rights of a user, but their evaluations wait in another share.
    is_public: bool,
    diagnostics: bool,
    cost_max: Option<u64>,
    cost_setting: Option<&'static str>,
    /// Set if a stand-in evaluates it, and `rights` cover only roles. It is last, so that all bases of a query adjoin.
    basis: Option<BasisDigest>,
}

pub(super) struct SharedLiveQuery {
    pub(super) state: Arc<watch::Sender<LiveQueryState>>,
    /// It changes with the basis, under the lock of [`SharedLiveQueries`].
    key: Mutex<LiveQueryKey>,
    subscriptions: Arc<SubscriptionRegistry>,
    _task: Task,
    _reserved: [Portion; 2],
}

#[derive(Clone)]
pub(super) enum LiveQueryState {
    Running {
        answer: LiveResult,
        /// The newest version at which a subscriber has evaluated the query by itself. That result may differ from
        /// `answer`, so the subscriber has to be woken even if the next one does not.
        joined_at: Version,
        /// The same for the steps of a clock: when the latest such evaluation began.
        joined_when: Instant,
    },
    /// The schema has changed, or it can no longer be shared: subscribers move to another source.
    Outdated,
    Failed(Interruption),
}

#[derive(Clone)]
pub(super) struct LiveResult {
    pub(super) message: Message,
    /// Covers only the data and the messages of errors.
    pub(super) digest: Fingerprint,
    /// How long the evaluation took.
    pub(super) took: Duration,
    /// When it began, which orders the results of two steps. Their versions may be equal.
    pub(super) began: Instant,
    /// The times for which it holds; `None` for all.
    pub(super) step: Option<ClockStep>,
    /// The callers for whom it holds; `None` for all with the rights of its source.
    pub(super) basis: Option<Arc<Basis>>,
}

/// What a subscriber begins with.
pub(super) struct Joined {
    pub(super) source: Arc<SharedLiveQuery>,
    pub(super) answer: LiveResult,
    pub(super) own_basis: OwnBasis,
}

/// A live query with the rights under which it is evaluated.
struct Query {
    database: Database,
    caller: Authorization,
    /// A shared query takes the turns of the subscriber that started it.
    party: Party,
    request: Request,
}

impl SharedLiveQuery {
    /// The source of an operation, and a result that includes `at_least`. Unless the source has such a result, the
    /// operation is evaluated in `transaction`.
    pub(super) async fn join(
        database: &Database,
        (request, ready): (&Request, Box<PreparedOperation>),
        at_least: Version,
        transaction: OpenTransaction,
    ) -> Result<Joined, Interruption> {
        let sources = &database.inner.shared.subscriptions.sources;
        let private = LiveQueryKey::new(database, request, &ready);
        let sharings = sharings(&ready);
        let shared = LiveQueryKey { rights: ready.caller.shared_rights(), ..private };
        // The caller's evaluation is likely to reach the same rules, and to ask the same questions, as any other.
        let other = sources.first_result(shared).filter(|other| other.can_be_checked_at(transaction.version()));
        let mut own = OwnBasis::new(None);
        if let Some(basis) = other.and_then(|other| other.basis).filter(|_| !sharings.is_empty()) {
            let finding = OwnBasis::find(database, request, &ready.caller, transaction.duplicate(), &basis, None);
            // After a failure the caller evaluates the query, which reports it.
            own = Box::pin(finding).await.unwrap_or(own);
        }
        let likely = own.digest().map_or(private, |digest| LiveQueryKey { basis: Some(digest), ..shared });
        let known = sources.lock().get(&likely).and_then(Weak::upgrade);
        // The caller is not authorized beyond the transaction's snapshot.
        let usable = at_least..=transaction.version();
        let current = known.and_then(|source| Some((source.answer()?, source)));
        if let Some((answer, source)) = current
            && answer.basis_digest() == likely.basis
            && usable.contains(&answer.message.version)
            && answer.can_be_checked_at(transaction.version())
            && answer.step.is_none_or(|step| step.is_present(database))
        {
            sometimes("a subscriber takes the current result of a live query");
            return Ok(Joined { source, answer, own_basis: own });
        }
        drop(own);
        // Field errors name a request, which must not be another subscriber's.
        let request_id = format!("live-{}", crate::hex(&private.request[..8]));
        let request = Request { request_id, ..request.clone() };
        let party = ready.caller.party(database.id());
        let mut query = Query { database: database.clone(), caller: ready.caller.clone(), party, request };
        for sharing in sharings {
            query.caller = ready.caller.shared(*sharing).expect("an admin has no rules to share");
            let evaluating = query.evaluate_first(&ready.bound.warnings, transaction.duplicate());
            if let Some((answer, reads)) = Box::pin(evaluating).await? {
                let key = LiveQueryKey { basis: answer.basis_digest(), ..shared };
                let own_basis = OwnBasis::new(key.basis);
                return Ok(Joined {
                    source: sources.get_or_start(key, query, answer.clone(), reads)?,
                    answer,
                    own_basis,
                });
            }
        }
        query.caller = ready.caller.clone();
        let evaluated = query.evaluate(ready, transaction).await?;
        let (answer, reads) = evaluated.expect("only a stand-in gives up");
        let source = sources.get_or_start(private, query, answer.clone(), reads)?;
        Ok(Joined { source, answer, own_basis: OwnBasis::new(None) })
    }

    fn start(
        key: LiveQueryKey,
        query: Query,
        answer: LiveResult,
        reads: ReadSet,
    ) -> Result<Arc<SharedLiveQuery>, ApiError> {
        let (subscriptions, limits) = (query.database.inner.shared.subscriptions.clone(), &query.database.inner.limits);
        let reserved = [
            subscriptions.admit_source(limits, &query.request)?,
            subscriptions.reserve_memory(
                limits,
                &query.request,
                super::subscription_registry::SOURCE_BYTES + query.request.text_bytes(),
            )?,
        ];
        let memory = query.reserve_memory(&answer, &reads)?;
        let running =
            LiveQueryState::Running { answer: answer.clone(), joined_at: Version(0), joined_when: answer.began };
        let state = Arc::new(watch::channel(running).0);
        let (query, published) = (Arc::new(query), state.clone());
        Ok(Arc::new_cyclic(|source| {
            let source = source.clone();
            let task = runtime::spawn("live query", async move {
                let end = query.follow(&source, &published, (answer, reads), memory).await;
                published.send_replace(end.map_or_else(LiveQueryState::Failed, |()| LiveQueryState::Outdated));
            });
            SharedLiveQuery { state, key: Mutex::new(key), subscriptions, _task: task, _reserved: reserved }
        }))
    }

    fn key(&self) -> MutexGuard<'_, LiveQueryKey> {
        self.key.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn answer(&self) -> Option<LiveResult> {
        if let LiveQueryState::Running { answer, .. } = &*self.state.borrow() { Some(answer.clone()) } else { None }
    }
}

impl Drop for SharedLiveQuery {
    fn drop(&mut self) {
        let mut sources = self.subscriptions.sources.lock();
        let key = *self.key();
        // A source that had failed may have been replaced.
        if sources.get(&key).is_some_and(|source| source.strong_count() == 0) {
            sources.remove(&key);
        }
    }
}

impl LiveResult {
    pub(super) fn basis_digest(&self) -> Option<BasisDigest> {
        self.basis.as_ref().map(|basis| basis.digest)
    }

    /// Whether a caller's basis in a snapshot tells if this result is its own. Answers hold only for their version.
    fn can_be_checked_at(&self, version: Version) -> bool {
        self.message.version == version || !self.basis.as_deref().is_some_and(Basis::has_questions)
    }
}

impl LiveQueryKey {
    /// The key of an evaluation under the caller's own policy.
    fn new(database: &Database, request: &Request, ready: &PreparedOperation) -> LiveQueryKey {
        let (caller, mut rights) = (&ready.caller, ready.caller.rights());
        rights.user.take_if(|_| !ready.names_user() || mutant("live-result-shared-across-users"));
        rights.identity.take_if(|_| !ready.plan.calls_function());
        if ready.plan.calls_function() && mutant("live-function-shared-across-users") {
            rights = Rights { policy: None, user: None, identity: None, ..rights };
        }
        LiveQueryKey {
            request: fingerprint::verbatim(request),
            database: database.id(),
            rights: if mutant("live-result-shared-across-rights") { Rights { policy: None, ..rights } } else { rights },
            is_public: caller.principal.is_public() && !mutant("live-result-shared-across-rights"),
            diagnostics: caller.has_diagnostics() || mutant("live-result-shared-across-rights"),
            cost_max: request.cost_max,
            cost_setting: request.cost_setting,
            basis: None,
        }
    }
}

impl SharedLiveQueries {
    /// The result of some source of a query that a stand-in evaluates.
    fn first_result(&self, shared: LiveQueryKey) -> Option<LiveResult> {
        let is_of_query = |key: &LiveQueryKey| LiveQueryKey { basis: None, ..*key } == shared;
        let source = self.lock().range(shared..).next().filter(|(key, _)| is_of_query(key))?.1.upgrade()?;
        source.answer()
    }

    /// Lists a source under its latest basis. False if it should end, because a larger one has the same results.
    fn relist(&self, moving: &Weak<SharedLiveQuery>, basis: BasisDigest) -> bool {
        // Both are declared first, so that they are dropped after the lock: dropping a source takes that lock.
        let source;
        let other;
        let mut sources = self.lock();
        source = moving.upgrade();
        let Some(source) = &source else { return false };
        let old = *source.key();
        let new = LiveQueryKey { basis: Some(basis), ..old };
        other = sources.get(&new).filter(|listed| !listed.ptr_eq(moving)).and_then(Weak::upgrade);
        if other
            .as_ref()
            .is_some_and(|other| other.answer().is_some() && Arc::strong_count(other) >= moving.strong_count())
        {
            return false;
        }
        if sources.get(&old).is_some_and(|listed| listed.ptr_eq(moving)) {
            sources.remove(&old);
        }
        *source.key() = new;
        sources.insert(new, moving.clone());
        true
    }

    fn get_or_start(
        &self,
        key: LiveQueryKey,
        query: Query,
        own: LiveResult,
        reads: ReadSet,
    ) -> Result<Arc<SharedLiveQuery>, ApiError> {
        // Declared first, so that it is dropped after the lock: dropping a source takes that lock.
        let known;
        let mut sources = self.lock();
        known = sources.get(&key).and_then(Weak::upgrade);
        if let Some(source) = known.as_ref().filter(|source| source.answer().is_some()) {
            sometimes("a subscriber joins a live query with a newer result of its own");
            source.state.send_if_modified(|state| {
                if let LiveQueryState::Running { joined_at, joined_when, .. } = state {
                    *joined_when = own.began.max(*joined_when);
                    *joined_at = own.message.version.max(*joined_at);
                }
                false
            });
            return Ok(source.clone());
        }
        let source = SharedLiveQuery::start(key, query, own, reads)?;
        sources.insert(key, Arc::downgrade(&source));
        Ok(source)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<LiveQueryKey, Weak<SharedLiveQuery>>> {
        // Poisoning is harmless: every update is a single call.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Query {
    /// Publishes results until its subscribers have to move to other sources.
    async fn follow(
        self: &Arc<Query>,
        source: &Weak<SharedLiveQuery>,
        state: &watch::Sender<LiveQueryState>,
        (mut latest, mut reads): (LiveResult, ReadSet),
        mut memory: Portion,
    ) -> Result<(), Interruption> {
        let (node, subscriptions) = (self.database.node(), &self.database.inner.shared.subscriptions);
        loop {
            let (mut since, rested) = (latest.message.version, runtime::now() + pause_after(latest.took));
            if mutant("paused-live-query-misses-commit") {
                runtime::sleep(pause_after(latest.took)).await;
                since = node.store().map_or(since, |store| store.position().version);
            }
            race(pin!(node.changed(reads, since)), pin!(ClockStep::left(latest.step, &self.database))).await;
            if let Some(left) = rested.checked_duration_since(runtime::now()) {
                sometimes("a commit concerns a live query during its pause");
                runtime::sleep(left).await;
            }
            let evaluate = || {
                let claim = self.database.claim_for(&self.request);
                subscriptions.evaluate(&self.party, claim, latest.took, self.clone().refresh(since))
            };
            let evaluated = retrying(evaluate).await?;
            let Some(evaluated) = evaluated else { return Ok(()) };
            (latest, reads) = evaluated;
            if latest.basis_digest().is_some_and(|basis| !subscriptions.sources.relist(source, basis)) {
                return Ok(());
            }
            drop(memory);
            memory = self.reserve_memory(&latest, &reads)?;
            state.send_if_modified(|state| {
                let LiveQueryState::Running { answer, joined_at, joined_when } = state else {
                    unreachable!("only this task ends a source")
                };
                let previous = std::mem::replace(answer, latest.clone());
                let has_joined_in_step = previous.step != latest.step && *joined_when > previous.began;
                // Under another basis, an equal result may no longer be that of every subscriber.
                let differs = previous.digest != latest.digest || previous.basis_digest() != latest.basis_digest();
                differs || *joined_at > previous.message.version || has_joined_in_step
            });
        }
    }

    /// Plans the query again, since the best index changes with the data, and evaluates it. `None` under a new schema,
    /// and if each subscriber has to evaluate it by itself.
    async fn refresh(self: Arc<Query>, at_least: Version) -> Result<Option<(LiveResult, ReadSet)>, Interruption> {
        let (transaction, schema) = begin_recent(&self.database, at_least).await?;
        if schema.version != self.caller.schema.version {
            return Ok(None);
        }
        let evaluated = match PreparedOperation::new(&self.database, self.caller.clone(), &self.request) {
            Ok(ready) => self.evaluate(ready, transaction).await,
            Err(failures) => Err(failures.into()),
        };
        match evaluated {
            // A failure has no basis, so it may be that of only some subscribers.
            Err(failure) if self.stand_in().is_some_and(|it| it.has_given_up() || !failure.is_transient()) => Ok(None),
            evaluated => evaluated,
        }
    }

    /// The first result of a stand-in, which is that of its own caller; `None` if it gives up. `warnings` are those of
    /// the caller's own plan.
    async fn evaluate_first(
        &self,
        warnings: &[String],
        transaction: OpenTransaction,
    ) -> Result<Option<(LiveResult, ReadSet)>, Interruption> {
        let Ok(ready) = PreparedOperation::new(&self.database, self.caller.clone(), &self.request) else {
            return Ok(None);
        };
        // It would scan a collection in which the caller's own plan finds the records by a rule.
        if ready.bound.warnings != warnings {
            return Ok(None);
        }
        let may_not_be_own = |failure: &Interruption| {
            self.stand_in().is_some_and(|it| it.has_given_up() || it.asks() && !failure.is_transient())
        };
        match self.evaluate(ready, transaction).await {
            Err(failure) if may_not_be_own(&failure) => Ok(None),
            evaluated => evaluated,
        }
    }

    /// `None` if its stand-in gives up.
    async fn evaluate(
        &self,
        ready: Box<PreparedOperation>,
        mut transaction: OpenTransaction,
    ) -> Result<Option<(LiveResult, ReadSet)>, Interruption> {
        let (database, began, version) = (&self.database, runtime::now(), transaction.version());
        // Taken before the functions read the clock. If it takes a step in between, the query runs again at once.
        let step = ClockStep::of(database, &ready);
        database.inner.shared.subscriptions.evaluations.increment();
        let ready = ready.with_history(database, &self.request, &mut transaction).await?;
        let deadline = operation::deadline(database.limits(), &self.request);
        let data = operation::query(database, (&self.request, &ready), &mut transaction, deadline).await?;
        super::read_fields::watch_only(&mut transaction, database, &ready, &self.request);
        let messages = data.failures.iter().map(|failure| failure.message.as_bytes());
        let digest = hash([data.data.as_slice()].into_iter().chain(messages));
        // Under the caller's own plan, other values may fail.
        if !data.failures.is_empty() && self.stand_in().is_some_and(StandIn::asks) {
            return Ok(None);
        }
        let body = response::executed(&self.request, data, &ready.extensions(&self.request), version, false).body;
        // The pause bounds work, so a slow network or an outage of a replica must not lengthen it.
        let took = ready.prepare + (runtime::now() - began).saturating_sub(transaction.remote_wait());
        let message = Message { body: body.into(), version, event_id: version.into() };
        let basis = match self.stand_in().map(StandIn::conclude) {
            Some(None) => return Ok(None),
            concluded => concluded.flatten().map(Arc::new),
        };
        Ok(Some((LiveResult { message, digest, took, began, step, basis }, transaction.into_reads())))
    }

    fn stand_in(&self) -> Option<&StandIn> {
        self.caller.policy()?.stand_in()
    }

    fn reserve_memory(&self, answer: &LiveResult, reads: &ReadSet) -> Result<Portion, ApiError> {
        let inner = &self.database.inner;
        let basis_bytes = answer.basis.as_deref().map_or(0, Basis::bytes);
        // Each source of a caller counts the caller's rules, because any of them may be the last that keeps those.
        let rules_bytes = self.caller.policy().map_or(0, Policy::bytes);
        let bytes = answer.message.body.len() + reads.bytes() + basis_bytes + rules_bytes;
        inner.shared.subscriptions.reserve_memory(&inner.limits, &self.request, bytes)
    }
}

/// The ways in which a stand-in tries to evaluate an operation, the widest first. With none, or if all give up, only
/// callers with equal rights share a result.
fn sharings(ready: &PreparedOperation) -> &'static [Sharing] {
    let uses_caller = ready.names_user() || ready.plan.calls_function() || ready.plan.reads_past;
    let has_values = ready.caller.policy().is_some_and(|policy| !policy.arguments().is_empty());
    if uses_caller || !has_values || mutant("live-result-shared-across-rights") {
        return &[];
    }
    // Questions change the plan, on which warnings depend.
    if !ready.has_diagnostics() && ready.bound.slots.iter().all(is_same_under_any_plan) {
        return &[Sharing::Answers, Sharing::Values];
    }
    &[Sharing::Values]
}

fn is_same_under_any_plan(slot: &BoundSlot) -> bool {
    let is_plain = |select: &SelectPlan| select.search.is_none() && !select.order.has_distance();
    match slot {
        BoundSlot::List(select) => is_plain(select),
        BoundSlot::AbstractType(members) => members.lists.iter().all(is_plain),
        BoundSlot::Order(order) => !order.has_distance(),
        BoundSlot::Aggregate { .. } | BoundSlot::Key(_) | BoundSlot::Ids(_) | BoundSlot::Path(_) | BoundSlot::Null => {
            true
        }
        _ => false,
    }
}

/// The least time between an evaluation that took this long and the next.
pub(super) fn pause_after(took: Duration) -> Duration {
    (took * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)
}
