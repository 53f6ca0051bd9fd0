//! State shared by all subscriptions on a node: limits, counters, evaluation slots and shared live queries.

use super::message::Interruption;
use super::monitor::Monitor;
use super::race::race;
use super::shared_live_query::SharedLiveQueries;
use super::stream_reader::StreamReaders;
use crate::database::catch_panic::catch_panic;
use crate::plan::Limits;
use crate::shared_pool::{Portion, SharedPool};
use crate::{ApiError, Code, Request};
use std::future::pending;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_consensus::{Error, Node};
use vivarium_storage::fair_queue::{Class, FairQueue, Party, Share};
use vivarium_storage::memory::MemoryBudget;
use vivarium_storage::meter::Claim;
use vivarium_storage::runtime;

/// Concurrent evaluations, each of which holds a snapshot and what it has read.
const SHORT_EVALUATIONS_MAX: usize = 32;
const LONG_EVALUATIONS_MAX: usize = 8;
/// An evaluation that took this long last time uses a separate queue, where it delays no short one.
const LONG_EVALUATION: Duration = Duration::from_millis(20);
/// A short evaluation that has taken this long is waiting, usually for a replica, and gives its slot to the next one.
const WAITING_AFTER: Duration = Duration::from_millis(250);
const WAITING_EVALUATIONS_MAX: usize = 512;
/// The retry hint of a node that is at a limit.
const RETRY_AFTER_MS: u64 = 1_000;
/// What a session, a subscription and a distinct live query hold besides requests, results and their read sets. The
/// test `live::capacity` of the server compares them with the resident size.
pub(super) const SESSION_BYTES: usize = 2 << 10;
const SUBSCRIPTION_BYTES: usize = 3 << 10;
pub(super) const SOURCE_BYTES: usize = 6 << 10;
/// The percentages of the memory up to which a node admits connections and subscriptions. The rest is for callers who
/// are there already: for their further subscriptions, and for results that grow.
const CONNECTIONS_PERCENT: usize = 90;
const SUBSCRIPTIONS_PERCENT: usize = 95;

/// The subscription metrics of a node.
#[derive(Clone, Copy, Debug, Default)]
pub struct LiveMetrics {
    /// Current subscriptions to live queries.
    pub live_queries: u64,
    /// Current change streams.
    pub change_streams: u64,
    /// Current distinct live queries.
    pub sources: u64,
    /// The memory of subscriptions: their connections, requests and latest results.
    pub memory_bytes: u64,
    /// Evaluations of live queries so far.
    pub evaluations: u64,
    /// Batches that change streams have read so far, including empty ones.
    pub stream_batches: u64,
    /// Messages so far.
    pub messages: u64,
    /// Subscriptions rejected or ended by a node limit.
    pub refused: u64,
    /// How often the node has ended its subscriptions because it was cut off.
    pub cut_offs: u64,
}

pub(in crate::database) struct SubscriptionRegistry {
    pub(super) sources: SharedLiveQueries,
    pub(super) evaluations: Counter,
    pub(super) stream_readers: StreamReaders,
    pub(super) stream_batches: Counter,
    pub(super) messages: Counter,
    subscriptions: SharedPool,
    change_streams: SharedPool,
    source_count: SharedPool,
    memory_bytes: SharedPool,
    refused: Counter,
    cut_offs: Counter,
    monitor: Mutex<Weak<Monitor>>,
    short_evaluations: Arc<FairQueue>,
    long_evaluations: Arc<FairQueue>,
    waiting_evaluations: Arc<FairQueue>,
}

#[derive(Clone, Default)]
pub(super) struct Counter(Arc<AtomicU64>);

impl SubscriptionRegistry {
    pub(in crate::database) fn new(limits: &Limits, node: &MemoryBudget) -> SubscriptionRegistry {
        let queue = |slots| FairQueue::new(slots, |class| Share::of(class, slots, limits.public_share_percent));
        SubscriptionRegistry {
            sources: SharedLiveQueries::default(),
            evaluations: Counter::default(),
            stream_readers: StreamReaders::default(),
            stream_batches: Counter::default(),
            messages: Counter::default(),
            subscriptions: SharedPool::default(),
            change_streams: SharedPool::default(),
            source_count: SharedPool::default(),
            memory_bytes: SharedPool::borrowing(limits.subscription_own_bytes, node),
            refused: Counter::default(),
            cut_offs: Counter::default(),
            monitor: Mutex::default(),
            short_evaluations: queue(SHORT_EVALUATIONS_MAX),
            long_evaluations: queue(LONG_EVALUATIONS_MAX),
            waiting_evaluations: queue(WAITING_EVALUATIONS_MAX),
        }
    }

    pub(super) fn metrics(&self) -> LiveMetrics {
        LiveMetrics {
            live_queries: self.subscriptions.total().saturating_sub(self.change_streams.total()) as u64,
            change_streams: self.change_streams.total() as u64,
            sources: self.source_count.total() as u64,
            memory_bytes: self.memory_bytes.total() as u64,
            evaluations: self.evaluations.get(),
            stream_batches: self.stream_batches.get(),
            messages: self.messages.get(),
            refused: self.refused.get(),
            cut_offs: self.cut_offs.get(),
        }
    }

    pub(super) fn admit_subscription(&self, limits: &Limits, request: &Request) -> Result<Portion, ApiError> {
        let what = "subscriptions (limits.subscriptions_max)";
        self.within(limits, self.subscriptions.take(class_of(request), 1), limits.subscriptions_max, what)
    }

    pub(super) fn admit_source(&self, limits: &Limits, request: &Request) -> Result<Portion, ApiError> {
        let what = "distinct live queries (limits.live_queries_max)";
        self.within(limits, self.source_count.take(class_of(request), 1), limits.live_queries_max, what)
    }

    pub(super) fn reserve_memory(&self, limits: &Limits, request: &Request, bytes: usize) -> Result<Portion, ApiError> {
        self.within_memory(limits, self.count_memory(class_of(request), bytes), 100)
    }

    pub(super) fn admit_connection(&self, limits: &Limits, class: Class, bytes: usize) -> Result<Portion, ApiError> {
        self.within_memory(limits, self.count_memory(class, bytes), CONNECTIONS_PERCENT)
    }

    pub(super) fn reserve_subscription(&self, limits: &Limits, request: &Request) -> Result<Portion, ApiError> {
        let portion = self.count_memory(class_of(request), SUBSCRIPTION_BYTES + request.text_bytes());
        self.within_memory(limits, portion, SUBSCRIPTIONS_PERCENT)
    }

    /// Counts memory even beyond the limit.
    pub(super) fn count_memory(&self, class: Class, bytes: usize) -> Portion {
        self.memory_bytes.take(class, bytes)
    }

    pub(super) fn count_change_stream(&self, request: &Request) -> Portion {
        self.change_streams.take(class_of(request), 1)
    }

    /// The node's monitor, which is started if none runs.
    pub(super) fn monitor(&self, node: &Node) -> Arc<Monitor> {
        let mut current = self.monitor.lock().unwrap_or_else(PoisonError::into_inner);
        current.upgrade().filter(|monitor| !monitor.has_failed()).unwrap_or_else(|| {
            let monitor = Arc::new(Monitor::start(node.clone(), self.cut_offs.clone()));
            *current = Arc::downgrade(&monitor);
            monitor
        })
    }

    /// Runs an evaluation in the turn of its party, under a memory claim. It gets a task of its own, so that a
    /// subscriber that is no longer polled holds neither a slot nor a snapshot.
    pub(super) fn evaluate<T: Send + 'static>(
        &self,
        party: &Party,
        claim: Claim,
        expected: Duration,
        work: impl Future<Output = Result<T, Interruption>> + Send + 'static,
    ) -> impl Future<Output = Result<T, Interruption>> {
        let queue = if expected < LONG_EVALUATION { &self.short_evaluations } else { &self.long_evaluations };
        let (turn, granted) = queue.join(party);
        let waiting_evaluations = self.waiting_evaluations.clone();
        let (send, outcome) = oneshot::channel();
        // Boxed here, or every idle subscription would reserve room for it.
        let mut work = Box::pin(work);
        let task = runtime::spawn("subscription", async move {
            granted.await.expect("the ticket is alive");
            let step_aside = async {
                if expected < LONG_EVALUATION {
                    runtime::sleep(WAITING_AFTER).await;
                    let _waiting = waiting_evaluations.acquire(turn.party()).await;
                    drop(turn);
                    pending::<()>().await;
                }
                pending().await
            };
            let claimed = claim.scope(async move { catch_panic(work.as_mut()).await });
            let working = runtime::offload(expected, Box::pin(claimed));
            let caught = race(pin!(working), pin!(step_aside)).await;
            // The subscriber may have left.
            let _ = send.send(caught.unwrap_or_else(|panic| Err(panic.into())));
        });
        async move {
            let _task = task;
            outcome.await.unwrap_or_else(|_| Err(Error::Stopped("its tasks have stopped".to_owned()).into()))
        }
    }

    fn within(&self, limits: &Limits, portion: Portion, limit: usize, what: &str) -> Result<Portion, ApiError> {
        if portion.fits(limit, limits.public_share_percent) {
            return Ok(portion);
        }
        Err(self.refuse(limit, what))
    }

    /// Checks a portion against a percentage of the memory. Visitors borrow nothing from the node's budget.
    fn within_memory(&self, limits: &Limits, portion: Portion, percent: usize) -> Result<Portion, ApiError> {
        let what = "bytes for subscriptions (limits.subscription_memory_bytes_max)";
        let part_of = |bytes: usize| bytes - bytes / 100 * (100 - percent);
        if !portion.fits(part_of(limits.subscription_memory_bytes_max), limits.public_share_percent) {
            return Err(self.refuse(limits.subscription_memory_bytes_max, what));
        }
        if !portion.keeps_visitors_within(part_of(limits.subscription_own_bytes)) {
            return Err(self.refuse(limits.subscription_own_bytes, what));
        }
        Ok(portion)
    }

    fn refuse(&self, limit: usize, what: &str) -> ApiError {
        self.refused.increment();
        let message =
            format!("This node has reached its limit of {limit} {what}: try again later, or at another node.");
        ApiError::new(Code::RateLimited, message).with("limit", limit).with("retryAfterMs", RETRY_AFTER_MS)
    }
}

impl Counter {
    pub(super) fn increment(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Relaxed)
    }
}

/// The request decides, as for its memory claim, because a subscription is counted before its caller is authorized.
pub(super) fn class_of(request: &Request) -> Class {
    if request.visitor_percent.is_some() { Class::Public } else { Class::Client }
}
