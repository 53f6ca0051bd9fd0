//! Admission control: a multi-level feedback queue that keeps long queries from taking the slots of short requests.
//!
//! Every request starts in the first lane. A query that exceeds its lane's work budget moves to the next lane; if that is full,
//! the query is cancelled and restarts when a slot frees up. Invariant: a waiting query holds no slot, snapshot or records.
//! A request that waits for an engine gives up its slot too, unless it is in the last lane, whose slots stand for memory.

use super::response::{HttpError, retry_after};
use crate::config::{HttpSettings, RateLimitSettings};
use poem::http::{StatusCode, header};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};
use vivarium_schema::Code;
use vivarium_schema::memory::MemoryBudget;
use vivarium_schema::shared_pool::SharedPool;
use vivarium_storage::DatabaseId;
use vivarium_storage::fair_queue::Class;
use vivarium_storage::runtime::WorkMeter;

/// Offloaded work after which a query leaves the first and the second lane. The third lane has no budget; the second exists so
/// that a query of a few milliseconds never waits for one of many seconds.
const BUDGETS: [Duration; 2] = [Duration::from_millis(2), Duration::from_millis(100)];
/// The second lane has one slot for this many of the first.
const MEDIUM_SHARE: usize = 8;
/// `Retry-After` when a queue is full: about the time that a full queue of short requests takes.
const BUSY_RETRY: Duration = Duration::from_secs(1);
/// The settings that size the three lanes, for refusals.
const SETTINGS: [&str; 3] = ["http.requests_max", "http.requests_max", "http.long_queries_max"];
/// The same for the shares of public callers.
const PUBLIC_SETTINGS: [&str; 3] = [
    "rate_limits.public_share_percent of http.requests_max",
    "rate_limits.public_share_percent of http.requests_max",
    "rate_limits.public_share_percent of http.long_queries_max",
];

/// The lanes of one server: short requests, medium queries, long queries.
pub struct Admission {
    lanes: [Lane; 3],
    /// The share of each lane that public callers may hold. They need a slot of both.
    public: [Lane; 3],
    /// The places of the requests that wait for an engine.
    engine_queue: Arc<Semaphore>,
    /// Those of public callers.
    public_engine_queue: Arc<Semaphore>,
    /// The lanes of databases with a quota of concurrent operations, by database and quota.
    databases: Mutex<BTreeMap<(DatabaseId, u32), Arc<Quota>>>,
    public_percent: usize,
    /// The node's memory budget, and what a long query counts in it.
    memory: Option<(MemoryBudget, usize)>,
}

/// A slot in a lane, released on drop.
pub struct Slot<'a> {
    _permit: SemaphorePermit<'a>,
    /// Its slot in the narrower lane of its class. In the lanes of the server, only public callers have one.
    share: Option<SemaphorePermit<'a>>,
}

/// A number of slots with a bounded first-in, first-out queue.
pub struct Lane {
    slots: Arc<Semaphore>,
    waiting: AtomicUsize,
    waiting_max: usize,
    /// The setting that its number of slots comes from.
    setting: &'static str,
}

/// A database's quota of concurrent operations. Visitors may use all of it, and so may the other callers. Together they
/// may exceed it by the part that is not the share of visitors, so that neither class keeps the other out.
pub struct Quota {
    visitors: Lane,
    others: Lane,
    together: Lane,
}

/// Counts a request as waiting until it is dropped, which a disconnect also does.
struct QueueEntry<'a>(&'a AtomicUsize);

impl Admission {
    /// Lanes of the configured sizes.
    pub fn new(settings: &HttpSettings, limits: &RateLimitSettings) -> Admission {
        let medium = settings.requests_max.div_ceil(MEDIUM_SHARE);
        let sizes = [settings.requests_max, medium, settings.long_queries_max.unwrap_or(medium)];
        let percent = limits.public_percent();
        let share = |whole: usize| SharedPool::visitor_share(whole, percent);
        let waiting_max = settings.requests_waiting_max;
        let accepted = settings.requests_max.saturating_add(waiting_max);
        let places = |count: usize| Arc::new(Semaphore::new(count.min(Semaphore::MAX_PERMITS)));
        Admission {
            engine_queue: places(accepted),
            public_engine_queue: places(share(accepted)),
            lanes: std::array::from_fn(|level| Lane::new(sizes[level], waiting_max, SETTINGS[level])),
            public: std::array::from_fn(|level| {
                Lane::new(share(sizes[level]), share(waiting_max), PUBLIC_SETTINGS[level])
            }),
            databases: Mutex::default(),
            public_percent: percent,
            memory: None,
        }
    }

    /// Makes each long query count in the node's budget with all that it may take, so that SQL sessions leave it room.
    pub fn with_memory(self, budget: MemoryBudget, query_bytes: usize) -> Admission {
        Admission { memory: Some((budget, query_bytes)), ..self }
    }

    /// The lanes that enforce a database's quota of concurrent operations.
    pub fn database_quota(&self, database: DatabaseId, slots: u32) -> Arc<Quota> {
        let mut lanes = self.databases.lock().unwrap_or_else(PoisonError::into_inner);
        if !lanes.contains_key(&(database, slots)) {
            lanes.retain(|_, lane| Arc::strong_count(lane) > 1);
        }
        let new = || Arc::new(Quota::new(slots as usize, self.lanes[0].waiting_max, self.public_percent));
        Arc::clone(lanes.entry((database, slots)).or_insert_with(new))
    }

    /// Waits for a slot in the first lane.
    ///
    /// # Errors
    /// 503 when the queue is full.
    pub async fn admit(&self) -> Result<Slot<'_>, HttpError> {
        Slot::enter(&self.lanes[0], None).await
    }

    /// As [`Admission::admit`], within the share of public callers.
    ///
    /// # Errors
    /// 503 when the queue is full.
    pub async fn admit_public(&self) -> Result<Slot<'_>, HttpError> {
        Slot::enter(&self.lanes[0], Some(&self.public[0])).await
    }

    /// Runs an admitted request that may write. It stays in the first lane: a restart could repeat its commit.
    pub async fn run_write<F: Future>(&self, slot: Slot<'_>, request: F) -> F::Output {
        let meter = self.meter(&slot);
        tokio::select! {
            biased;
            output = meter.measure(request) => output,
            never = self.hold(slot, 0, &meter) => match never {},
        }
    }

    /// Runs an admitted query. `start` is called again after each cancellation, so the query must have no side effects.
    ///
    /// # Errors
    /// 503 when the next lane's queue is full, or `deadline` passes while waiting.
    pub async fn run_query<'a, F: Future>(
        &'a self,
        mut slot: Slot<'a>,
        deadline: Instant,
        mut start: impl FnMut() -> F,
    ) -> Result<F::Output, HttpError> {
        let is_public = slot.share.is_some();
        let share = |level: usize| is_public.then(|| &self.public[level]);
        let mut level = 0;
        loop {
            {
                let meter = self.meter(&slot);
                let mut query = pin!(meter.measure(start()));
                loop {
                    let Some(&budget) = BUDGETS.get(level) else {
                        let _memory = self.memory.as_ref().map(|(budget, bytes)| {
                            let mut reservation = budget.reserve();
                            reservation.set(*bytes);
                            reservation
                        });
                        return Ok(query.await);
                    };
                    let mut held = pin!(self.hold(slot, level, &meter));
                    tokio::select! {
                        biased;
                        output = &mut query => return Ok(output),
                        () = meter.exceeds(budget) => level += 1,
                        never = &mut held => match never {},
                    }
                    let Some(next) = Slot::try_enter(&self.lanes[level], share(level)) else { break };
                    slot = next;
                }
            }
            let entered = timeout_at(deadline, Slot::enter(&self.lanes[level], share(level))).await;
            slot = entered.map_err(|_| busy(share(level).unwrap_or(&self.lanes[level]).setting))??;
        }
    }

    fn meter(&self, slot: &Slot<'_>) -> WorkMeter {
        let places = if slot.share.is_some() { &self.public_engine_queue } else { &self.engine_queue };
        WorkMeter::with_places(Arc::clone(places))
    }

    /// Holds a slot of the lane `level`, except while the request waits for an engine. Then the request runs on at once,
    /// or its engine would be idle; but it queues for a slot again, and so still keeps newer requests out.
    async fn hold(&self, slot: Slot<'_>, level: usize, meter: &WorkMeter) -> Infallible {
        let share = slot.share.is_some().then(|| &self.public[level]);
        let mut held = Some(slot);
        loop {
            meter.until_queued().await;
            drop(held);
            meter.until_dequeued().await;
            held = Slot::enter(&self.lanes[level], share).await.ok();
        }
    }
}

impl<'a> Slot<'a> {
    async fn enter(lane: &'a Lane, share: Option<&'a Lane>) -> Result<Slot<'a>, HttpError> {
        let share = match share {
            Some(share) => Some(share.enter().await?),
            None => None,
        };
        Ok(Slot { _permit: lane.enter().await?, share })
    }

    fn try_enter(lane: &'a Lane, share: Option<&'a Lane>) -> Option<Slot<'a>> {
        let share = share.map(|share| share.slots.try_acquire()).transpose().ok()?;
        Some(Slot { _permit: lane.slots.try_acquire().ok()?, share })
    }
}

impl Quota {
    fn new(slots: usize, waiting_max: usize, public_percent: usize) -> Quota {
        let setting = "the database's quota of concurrency";
        let beyond = slots - SharedPool::visitor_share(slots, public_percent);
        Quota {
            visitors: Lane::new(slots, waiting_max, setting),
            others: Lane::new(slots, waiting_max, setting),
            // The slots of the other two lanes bound its queue.
            together: Lane::new(slots + beyond, usize::MAX, setting),
        }
    }

    /// The lanes in which a caller needs a slot, in this order.
    pub fn lanes(&self, class: Class) -> [&Lane; 2] {
        [if class == Class::Public { &self.visitors } else { &self.others }, &self.together]
    }

    /// Waits for a slot in each of a caller's lanes.
    ///
    /// # Errors
    /// 503 when the queue is full, or `wait_max` passes while waiting.
    pub async fn enter_within(&self, class: Class, wait_max: Duration) -> Result<Slot<'_>, HttpError> {
        let [own, together] = self.lanes(class);
        timeout(wait_max, Slot::enter(together, Some(own))).await.map_err(|_| busy(own.setting))?
    }
}

impl Lane {
    fn new(slots: usize, waiting_max: usize, setting: &'static str) -> Lane {
        let slots = Arc::new(Semaphore::new(slots.min(Semaphore::MAX_PERMITS)));
        Lane { slots, waiting: AtomicUsize::new(0), waiting_max, setting }
    }

    /// Waits for a slot.
    ///
    /// # Errors
    /// 503 when the queue is full, or `wait_max` passes while waiting.
    pub async fn enter_within(&self, wait_max: Duration) -> Result<SemaphorePermit<'_>, HttpError> {
        timeout(wait_max, self.enter()).await.map_err(|_| busy(self.setting))?
    }

    async fn enter(&self) -> Result<SemaphorePermit<'_>, HttpError> {
        if let Ok(slot) = self.slots.try_acquire() {
            return Ok(slot);
        }
        let _entry = QueueEntry(&self.waiting);
        if self.waiting.fetch_add(1, Ordering::Relaxed) >= self.waiting_max {
            return Err(busy(&format!("{} and http.requests_waiting_max", self.setting)));
        }
        Ok(self.slots.acquire().await.expect("the semaphore is never closed"))
    }
}

impl Drop for QueueEntry<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The slots of SQL statements, which run on threads of their own and cannot be restarted in another lane.
mod held {
    use super::{Admission, Arc, Duration, HttpError, Lane, Semaphore};

    /// An owned slot.
    pub struct HeldSlot(Arc<Semaphore>);

    impl Admission {
        /// The share of public callers in the first lane, and that lane.
        pub fn short_lanes(&self) -> [&Lane; 2] {
            [&self.public[0], &self.lanes[0]]
        }

        /// The same for long queries.
        pub fn long_lanes(&self) -> [&Lane; 2] {
            [&self.public[2], &self.lanes[2]]
        }
    }

    impl Lane {
        /// A slot, if one is free now.
        pub fn try_hold(&self) -> Option<HeldSlot> {
            self.slots.try_acquire().ok()?.forget();
            Some(HeldSlot(Arc::clone(&self.slots)))
        }

        /// As [`Lane::enter_within`].
        pub async fn hold(&self, wait_max: Duration) -> Result<HeldSlot, HttpError> {
            self.enter_within(wait_max).await?.forget();
            Ok(HeldSlot(Arc::clone(&self.slots)))
        }
    }

    impl Drop for HeldSlot {
        fn drop(&mut self) {
            self.0.add_permits(1);
        }
    }
}

/// The refusal of a body that has waited in vain for memory.
pub(super) fn no_memory() -> HttpError {
    busy("the capacity for bodies in limits.node_memory_bytes_max")
}

/// The reason of a WebSocket's close has 123 bytes, so the settings come early.
fn busy(settings: &str) -> HttpError {
    let message = format!("The server is overloaded ({settings}). Try again later.");
    HttpError::new(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable, message)
        .with_header(header::RETRY_AFTER, retry_after(BUSY_RETRY))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::watch;
    use tokio::task::{JoinHandle, yield_now};
    use vivarium_storage::runtime::offload;

    const TIMEOUT: Duration = Duration::from_secs(60);

    /// One slot and one waiting request in each lane.
    fn narrow() -> Arc<Admission> {
        let settings = HttpSettings { requests_max: 1, requests_waiting_max: 1, ..HttpSettings::default() };
        Arc::new(Admission::new(&settings, &RateLimitSettings::default()))
    }

    /// Starts a query that exceeds all budgets and then holds a receiver of `finish` until that is true.
    fn long_query(
        admission: &Arc<Admission>,
        finish: &watch::Sender<bool>,
        timeout: Duration,
    ) -> JoinHandle<Result<(), HttpError>> {
        let (admission, finish) = (Arc::clone(admission), finish.clone());
        let start = move || {
            let mut finish = finish.subscribe();
            offload(
                TIMEOUT,
                Box::pin(async move {
                    #[expect(clippy::disallowed_methods, reason = "stands for work that occupies a thread")]
                    std::thread::sleep(BUDGETS[0] + BUDGETS[1]);
                    finish.wait_for(|finish| *finish).await.unwrap();
                }),
            )
        };
        tokio::spawn(
            async move { admission.run_query(admission.admit().await?, Instant::now() + timeout, start).await },
        )
    }

    async fn until(condition: impl Fn() -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        while !condition() {
            assert!(Instant::now() < deadline);
            yield_now().await;
        }
    }

    #[tokio::test]
    async fn long_queries_queue_without_holding_slots_or_memory() {
        let (admission, finish) = (narrow(), watch::Sender::new(false));
        let free = || admission.lanes.each_ref().map(|lane| lane.slots.available_permits());
        let running = long_query(&admission, &finish, TIMEOUT);
        until(|| free() == [1, 1, 0]).await;
        let queued = long_query(&admission, &finish, TIMEOUT);
        until(|| admission.lanes[2].waiting.load(Ordering::Relaxed) == 1 && finish.receiver_count() == 1).await;
        assert_eq!(free(), [1, 1, 0]);
        let beyond_the_queue = long_query(&admission, &finish, TIMEOUT);
        assert_eq!(beyond_the_queue.await.unwrap().unwrap_err().status, 503);
        finish.send_replace(true);
        running.await.unwrap().unwrap();
        queued.await.unwrap().unwrap();
        assert_eq!(free(), [1, 1, 1]);
    }

    #[tokio::test]
    async fn a_query_leaves_the_queue_at_its_deadline() {
        let (admission, finish) = (narrow(), watch::Sender::new(false));
        let _taken = admission.lanes[2].enter().await.unwrap();
        assert_eq!(long_query(&admission, &finish, Duration::ZERO).await.unwrap().unwrap_err().status, 503);
        assert_eq!(admission.lanes[2].waiting.load(Ordering::Relaxed), 0);
    }

    #[tokio::test]
    async fn public_callers_hold_at_most_their_share() {
        let settings = HttpSettings { requests_max: 4, requests_waiting_max: 0, ..HttpSettings::default() };
        let admission = Admission::new(&settings, &RateLimitSettings::default());
        let _held = admission.admit_public().await.unwrap();
        let refusal = admission.admit_public().await.err().unwrap();
        assert!(refusal.message.contains("public_share_percent of http.requests_max and http.requests_waiting_max"));
        assert!(admission.admit().await.is_ok());
    }

    #[tokio::test]
    async fn a_database_at_its_quota_delays_no_other() {
        let admission = narrow();
        let quota = |id| admission.database_quota(DatabaseId(id), 1);
        let busy = quota(1);
        let _held = busy.enter_within(Class::Client, TIMEOUT).await.unwrap();
        assert!(quota(2).enter_within(Class::Client, Duration::ZERO).await.is_ok());
        assert!(quota(1).enter_within(Class::Client, Duration::ZERO).await.is_err());
    }

    #[tokio::test]
    async fn visitors_at_a_quota_leave_slots_for_other_callers() {
        let quota = narrow().database_quota(DatabaseId(1), 4);
        let mut held = Vec::new();
        for (class, slots) in [(Class::Public, 4), (Class::Client, 3)] {
            for _ in 0..slots {
                held.push(quota.enter_within(class, Duration::ZERO).await.unwrap());
            }
            let refusal = quota.enter_within(class, Duration::ZERO).await.err().unwrap();
            assert!(refusal.message.contains("quota of concurrency"));
        }
    }
}
