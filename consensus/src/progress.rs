//! The node's applied position and run state, and the tasks that wait on them.
//!
//! Written by the applier and the driver, read throughout the node. Positions never decrease.

use crate::{Error, Result};
use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use vivarium_storage::Version;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{Instant, mutant, now, timeout};

/// Requests that may wait for a position. More than any server admits at once.
const WAITERS_MAX: usize = 1 << 16;
/// The retry hint when a queue is full.
pub(crate) const RETRY_WHEN_FULL: Duration = Duration::from_millis(20);
/// The retry hint when there is no leader: about one election.
pub(crate) const RETRY_WITHOUT_LEADER: Duration = Duration::from_millis(500);
/// The retry hint while a node reopens: enough to rename and open two folders.
pub(crate) const RETRY_WHILE_REOPENING: Duration = Duration::from_millis(500);
/// How long clients wait for a checkpoint. That of a small store arrives sooner.
const CHECKPOINT_WAIT_MAX: Duration = Duration::from_secs(2);

/// A shorter bound on staleness is not kept in the background: that would take more than ten read indexes a second.
pub(crate) const RENEWAL_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// A bound is kept for so many times its length after its last read, and for a minute at most.
const BOUNDS_KEPT: u32 = 10;
const BOUND_KEPT_MAX: Duration = Duration::from_secs(60);

/// The applied position and run state of a node.
pub(crate) struct Progress {
    applied: AtomicU64,
    version: AtomicU64,
    checkpoint: AtomicU64,
    checkpoint_version: AtomicU64,
    /// Bytes of entries that are committed and wait for the applier.
    queued_bytes: AtomicUsize,
    /// The size of the conflict window; 0 unless this node leads.
    window_bytes: AtomicUsize,
    /// The applied index at which to wake the driver; `u64::MAX` for none.
    wake_driver_at: AtomicU64,
    /// Wakes the driver when something that it reads from here has changed.
    driver_wakeup: Notify,
    sole_leader: AtomicBool,
    /// The leader that the driver knows of; 0 for none.
    leader: AtomicU64,
    /// The driver has long heard no leader, and reaches too few voters to elect one.
    is_cut_off: AtomicBool,
    /// Mirrors [`NodeState::Reopening`] for reads, which must not take a lock.
    reopening: AtomicBool,
    waiting: Mutex<Waiters>,
}

#[derive(Default)]
struct Waiters {
    state: NodeState,
    /// All commits acknowledged before this instant are readable locally.
    fresh: Option<Instant>,
    /// The least bound on staleness of the recent reads, and until when it is kept.
    bound: Option<(Duration, Instant)>,
    /// The entry that a leader's checkpoint must bring, and since when this node has needed one.
    checkpoint_needed: Option<(u64, Instant)>,
    next_waiter_id: u64,
    indexes: BTreeMap<(u64, u64), oneshot::Sender<()>>,
    versions: BTreeMap<(u64, u64), oneshot::Sender<()>>,
    ends: Vec<oneshot::Sender<()>>,
    elections: Vec<oneshot::Sender<()>>,
}

#[derive(Clone, Default)]
enum NodeState {
    #[default]
    Running,
    Closing,
    Reopening,
    Stopped(String),
}

/// Why a running node ended, other than by being closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Termination {
    /// It stopped by itself, for this reason.
    Stopped(String),
    /// It must reopen to install a snapshot or repair its store.
    Reopening,
}

/// The position that a waiter waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Target {
    Index(u64),
    Version(Version),
}

impl Progress {
    /// A node whose store is at `position`.
    pub fn new(position: Position) -> Progress {
        Progress {
            applied: AtomicU64::new(position.index),
            version: AtomicU64::new(position.version.0),
            // A store syncs what it finds on opening.
            checkpoint: AtomicU64::new(position.index),
            checkpoint_version: AtomicU64::new(position.version.0),
            queued_bytes: AtomicUsize::new(0),
            window_bytes: AtomicUsize::new(0),
            wake_driver_at: AtomicU64::new(u64::MAX),
            driver_wakeup: Notify::new(),
            sole_leader: AtomicBool::new(false),
            leader: AtomicU64::new(0),
            is_cut_off: AtomicBool::new(false),
            reopening: AtomicBool::new(false),
            waiting: Mutex::default(),
        }
    }

    /// The last entry that is applied.
    pub fn applied(&self) -> u64 {
        self.applied.load(Ordering::Acquire)
    }

    /// The newest version that can be read.
    pub fn version(&self) -> Version {
        Version(self.version.load(Ordering::Acquire))
    }

    /// The last entry that is durable in the store.
    pub fn checkpoint(&self) -> u64 {
        self.checkpoint.load(Ordering::Acquire)
    }

    /// The checkpoint, and a version whose commits are all at or before it.
    pub fn checkpoint_with_version(&self) -> (u64, Version) {
        let version = Version(self.checkpoint_version.load(Ordering::Acquire));
        (self.checkpoint(), version)
    }

    /// Publishes the applied position and wakes its waiters. True if the driver asked to be woken.
    pub fn advance(&self, position: Position) -> bool {
        self.version.store(position.version.0, Ordering::Release);
        // Sequentially consistent with `wake_driver_at`; otherwise each could miss the other's write.
        let before = self.applied.swap(position.index, Ordering::SeqCst);
        assert!(before <= position.index, "entries are applied in order");
        let mut waiting = self.waiting();
        wake(&mut waiting.indexes, position.index);
        wake(&mut waiting.versions, position.version.0);
        drop(waiting);
        let wanted = self.wake_driver_at.load(Ordering::SeqCst);
        wanted <= position.index
            && self.wake_driver_at.compare_exchange(wanted, u64::MAX, Ordering::AcqRel, Ordering::Relaxed).is_ok()
    }

    /// Records that the store is durable up to `position`.
    pub fn checkpointed(&self, position: Position) {
        let before = self.checkpoint.swap(position.index, Ordering::AcqRel);
        assert!(before <= position.index, "the checkpoint never decreases");
        self.checkpoint_version.store(position.version.0, Ordering::Release);
    }

    /// Accounts for entries queued for the applier.
    pub fn queue(&self, bytes: usize) {
        self.queued_bytes.fetch_add(bytes, Ordering::AcqRel);
    }

    /// Accounts for entries that the applier has finished.
    pub fn dequeue(&self, bytes: usize) {
        self.queued_bytes.fetch_sub(bytes, Ordering::AcqRel);
    }

    /// The number of tasks waiting for a position to be applied.
    pub fn waiting_count(&self) -> usize {
        let waiting = self.waiting();
        waiting.indexes.len() + waiting.versions.len()
    }

    /// Bytes of entries that wait for the applier.
    pub fn queued_bytes(&self) -> usize {
        self.queued_bytes.load(Ordering::Acquire)
    }

    /// The size of the conflict window, as the driver has last set it.
    pub fn window_bytes(&self) -> usize {
        self.window_bytes.load(Ordering::Relaxed)
    }

    pub fn set_window_bytes(&self, bytes: usize) {
        self.window_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Makes the driver run an iteration. A wake-up while the driver is busy is kept for its next wait.
    pub fn wake_driver(&self) {
        self.driver_wakeup.notify_one();
    }

    /// Resolves after [`Progress::wake_driver`].
    pub async fn driver_woken(&self) {
        self.driver_wakeup.notified().await;
    }

    /// Requests a driver wake-up once `index` is applied. False if it is already applied.
    pub fn wake_driver_at(&self, index: u64) -> bool {
        self.wake_driver_at.store(index, Ordering::SeqCst);
        if self.applied.load(Ordering::SeqCst) < index {
            return true;
        }
        self.wake_driver_at.store(u64::MAX, Ordering::Release);
        false
    }

    /// True while this node is the only member, leads, and has applied all entries of earlier terms. Every acknowledged
    /// commit is then already applied locally.
    pub fn is_sole_leader(&self) -> bool {
        self.sole_leader.load(Ordering::Acquire)
    }

    /// Sets [`Progress::is_sole_leader`].
    pub fn set_sole_leader(&self, alone: bool) {
        // Under the lock, so that a node that has stopped never leads again.
        let waiting = self.waiting();
        self.sole_leader.store(alone && matches!(waiting.state, NodeState::Running), Ordering::Release);
    }

    /// The leader, for the layers that do not see the driver's status.
    pub fn leader(&self) -> Option<u64> {
        Some(self.leader.load(Ordering::Relaxed)).filter(|leader| *leader != 0)
    }

    pub fn set_leader(&self, leader: Option<u64>) {
        self.leader.store(leader.unwrap_or_default(), Ordering::Relaxed);
    }

    pub fn set_cut_off(&self, is_cut_off: bool) {
        self.is_cut_off.store(is_cut_off, Ordering::Relaxed);
    }

    fn is_cut_off(&self) -> bool {
        // The driver names a new leader at once, and clears the flag only with its next tick.
        self.is_cut_off.load(Ordering::Relaxed) && self.leader().is_none()
    }

    /// A channel that closes at the next [`Progress::announce_election`], and when the node stops or reopens.
    ///
    /// # Errors
    /// As [`Progress::check`].
    pub fn next_election(&self) -> Result<oneshot::Receiver<()>> {
        let mut waiting = self.waiting();
        waiting.state.check()?;
        // A task may stop waiting before an election, so the list is swept before it would grow.
        if waiting.elections.len() == waiting.elections.capacity() {
            waiting.elections.retain(|election| !election.is_closed());
        }
        let (wake, elected) = oneshot::channel();
        waiting.elections.push(wake);
        Ok(elected)
    }

    /// Wakes the tasks that only a leader runs. The node's status must already say that it leads.
    pub fn announce_election(&self) {
        self.waiting().elections.clear();
    }

    /// Records that all commits acknowledged before `asked` are readable locally.
    pub fn caught_up(&self, asked: Instant) {
        let mut waiting = self.waiting();
        waiting.fresh = waiting.fresh.max(Some(asked));
    }

    /// True if all commits acknowledged at least `age` ago are readable locally. The driver then tries for a while to
    /// keep that so: see [`Progress::renewal_due`].
    pub fn is_fresh(&self, age: Duration) -> bool {
        if self.is_sole_leader() {
            return true;
        }
        let (mut waiting, now) = (self.waiting(), now());
        if age >= RENEWAL_INTERVAL_MIN && waiting.bound.is_none_or(|(least, until)| age <= least || until <= now) {
            waiting.bound = Some((age, now + age.saturating_mul(BOUNDS_KEPT).min(BOUND_KEPT_MAX)));
        }
        waiting.fresh.is_some_and(|fresh| now.saturating_duration_since(fresh) <= age)
    }

    /// Whether half of the bound of recent reads has passed since a read index was asked for. `renewed_at` is when the
    /// caller last did, which may not be answered yet.
    pub fn renewal_due(&self, renewed_at: Option<Instant>, now: Instant) -> bool {
        let waiting = self.waiting();
        let Some((bound, _)) = waiting.bound.filter(|(_, until)| now < *until) else { return false };
        let interval = RENEWAL_INTERVAL_MIN.max(bound / 2);
        waiting.fresh.max(renewed_at).is_none_or(|asked| now.saturating_duration_since(asked) >= interval)
    }

    /// Records that the leader's log no longer reaches back to this node, which lacks the entry at `index`.
    pub fn need_checkpoint(&self, index: u64) {
        let since = self.checkpoint_needed_since().unwrap_or_else(now);
        self.waiting().checkpoint_needed = Some((index, since));
    }

    /// Since when this node has needed a checkpoint, if it does. The log of a new leader can also end the need.
    pub fn checkpoint_needed_since(&self) -> Option<Instant> {
        let (index, since) = self.waiting().checkpoint_needed?;
        (self.applied() < index).then_some(since)
    }

    /// Sends a client to another node while this one fetches a checkpoint, which can take longer than any deadline.
    ///
    /// # Errors
    /// `Unavailable`.
    pub fn check_checkpoint(&self) -> Result<()> {
        let is_long = self.checkpoint_needed_since().is_some_and(|since| since.elapsed() >= CHECKPOINT_WAIT_MAX);
        if is_long {
            return Err(Error::Unavailable { retry_after: RETRY_WHILE_REOPENING });
        }
        Ok(())
    }

    /// Waits until `target` is applied, for a client that could also turn to another node.
    ///
    /// # Errors
    /// As [`Progress::wait_for_index`] and [`Progress::check_checkpoint`]; `Unavailable` while it is cut off.
    pub async fn wait_or_refuse(&self, target: Target, deadline: Instant) -> Result<()> {
        let mut has_waited = false;
        while !self.has_reached(target) {
            self.check_checkpoint()?;
            // The entries that it has yet to apply get one chance.
            let may_arrive = !has_waited && self.queued_bytes() > 0;
            if self.is_cut_off() && !may_arrive && !mutant("cut-off-node-waits-for-version") {
                return Err(Error::Unavailable { retry_after: RETRY_WITHOUT_LEADER });
            }
            let until = deadline.min(now() + CHECKPOINT_WAIT_MAX);
            match self.wait_for(target, until).await {
                Err(Error::DeadlineExceeded) if until < deadline => has_waited = true,
                waited => return waited,
            }
        }
        self.check()
    }

    fn has_reached(&self, target: Target) -> bool {
        match target {
            Target::Index(index) => index <= self.applied(),
            Target::Version(version) => version <= self.version(),
        }
    }

    /// Waits until the entry at `index` is applied.
    ///
    /// # Errors
    /// `DeadlineExceeded`, `Stopped`, `Unavailable` when too many wait.
    pub async fn wait_for_index(&self, index: u64, deadline: Instant) -> Result<()> {
        self.wait_for(Target::Index(index), deadline).await
    }

    /// Waits until `version` is applied.
    ///
    /// # Errors
    /// As [`Progress::wait_for_index`].
    pub async fn wait_for_version(&self, version: Version, deadline: Instant) -> Result<()> {
        self.wait_for(Target::Version(version), deadline).await
    }

    async fn wait_for(&self, target: Target, deadline: Instant) -> Result<()> {
        let Some((_entry, woken)) = self.register(target)? else { return Ok(()) };
        match with_deadline(deadline, woken).await {
            Some(Ok(())) => Ok(()),
            Some(Err(_)) => Err(self.stop_error()),
            None => Err(Error::DeadlineExceeded),
        }
    }

    fn register(&self, target: Target) -> Result<Option<(Waiter<'_>, oneshot::Receiver<()>)>> {
        let mut waiting = self.waiting();
        waiting.state.check()?;
        if self.has_reached(target) {
            return Ok(None);
        }
        if waiting.indexes.len() + waiting.versions.len() >= WAITERS_MAX {
            return Err(Error::Unavailable { retry_after: RETRY_WHEN_FULL });
        }
        let waiter_id = waiting.next_waiter_id;
        waiting.next_waiter_id += 1;
        let (wake, woken) = oneshot::channel();
        match target {
            Target::Index(index) => waiting.indexes.insert((index, waiter_id), wake),
            Target::Version(version) => waiting.versions.insert((version.0, waiter_id), wake),
        };
        Ok(Some((Waiter { progress: self, target, waiter_id }, woken)))
    }

    /// Stops the node: new work is refused and all waiters fail. The first reason is kept.
    pub fn stop(&self, reason: String) {
        let mut waiting = self.waiting();
        self.sole_leader.store(false, Ordering::Release);
        if !matches!(waiting.state, NodeState::Stopped(_)) {
            tracing::error!(%reason, "stopping the node");
            waiting.state = NodeState::Stopped(reason);
        }
        waiting.end();
    }

    /// Refuses new work from now on.
    pub fn begin_closing(&self) {
        let mut waiting = self.waiting();
        self.sole_leader.store(false, Ordering::Release);
        if matches!(waiting.state, NodeState::Running | NodeState::Reopening) {
            waiting.state = NodeState::Closing;
        }
    }

    /// Refuses work and reads from now on, until the node is open again. A node that closes does not reopen.
    pub fn begin_reopening(&self) {
        let mut waiting = self.waiting();
        self.sole_leader.store(false, Ordering::Release);
        if matches!(waiting.state, NodeState::Running) {
            waiting.state = NodeState::Reopening;
            self.reopening.store(true, Ordering::Release);
            waiting.end();
        }
    }

    /// Why the node stopped by itself, if it did.
    pub fn stop_reason(&self) -> Option<String> {
        match &self.waiting().state {
            NodeState::Stopped(reason) => Some(reason.clone()),
            NodeState::Running | NodeState::Closing | NodeState::Reopening => None,
        }
    }

    /// The error to return for calls on a stopped or closing node.
    pub fn stop_error(&self) -> Error {
        self.check().err().unwrap_or_else(|| Error::Stopped("one of its tasks exited".to_owned()))
    }

    /// # Errors
    /// `Stopped` if the node no longer accepts work.
    pub fn check(&self) -> Result<()> {
        self.waiting().state.check()
    }

    /// True when the node is about to reopen.
    pub fn is_reopening(&self) -> bool {
        self.reopening.load(Ordering::Acquire)
    }

    /// # Errors
    /// `Reopened` if the node is about to reopen: readers must release their snapshots.
    pub fn check_reads(&self) -> Result<()> {
        if self.is_reopening() { Err(Error::Reopened) } else { Ok(()) }
    }

    /// Waits until the node has stopped by itself or must reopen, and returns which.
    pub async fn ended(&self) -> Termination {
        loop {
            let end = {
                let mut waiting = self.waiting();
                match &waiting.state {
                    NodeState::Stopped(reason) => return Termination::Stopped(reason.clone()),
                    NodeState::Reopening => return Termination::Reopening,
                    NodeState::Running | NodeState::Closing => {}
                }
                // Every call to a peer waits here, so the list is swept only before it would grow.
                if waiting.ends.len() == waiting.ends.capacity() {
                    waiting.ends.retain(|end| !end.is_closed());
                }
                let (wake, end) = oneshot::channel();
                waiting.ends.push(wake);
                end
            };
            // The loop rechecks the state in either case.
            let _ = end.await;
        }
    }

    /// Runs `future` unless the node stops or reopens first, so that waiting for a peer cannot keep the store open.
    pub async fn unless_terminated<F: Future>(&self, future: F) -> Option<F::Output> {
        let (mut future, mut ended) = (pin!(future), pin!(self.ended()));
        poll_fn(|context| match future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Some(output)),
            Poll::Pending => ended.as_mut().poll(context).map(|_| None),
        })
        .await
    }

    fn waiting(&self) -> MutexGuard<'_, Waiters> {
        // Poisoning is harmless: every update is a single call.
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiters {
    /// Wakes all waiters: no further position will be reached.
    fn end(&mut self) {
        self.indexes.clear();
        self.versions.clear();
        self.elections.clear();
        for end in self.ends.drain(..) {
            // The receiver may be dropped.
            let _ = end.send(());
        }
    }
}

impl NodeState {
    fn check(&self) -> Result<()> {
        match self {
            NodeState::Running => Ok(()),
            NodeState::Closing => Err(Error::Stopped("it is closing".to_owned())),
            NodeState::Reopening => Err(Error::Reopened),
            NodeState::Stopped(reason) => Err(Error::Stopped(reason.clone())),
        }
    }
}

/// A registration in a waiter list, removed on drop.
struct Waiter<'a> {
    progress: &'a Progress,
    target: Target,
    waiter_id: u64,
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        let mut waiting = self.progress.waiting();
        match self.target {
            Target::Index(index) => waiting.indexes.remove(&(index, self.waiter_id)),
            Target::Version(version) => waiting.versions.remove(&(version.0, self.waiter_id)),
        };
    }
}

fn wake(waiting: &mut BTreeMap<(u64, u64), oneshot::Sender<()>>, reached: u64) {
    while let Some(first) = waiting.first_entry().filter(|first| first.key().0 <= reached) {
        // The receiver may be dropped.
        let _ = first.remove().send(());
    }
}

/// The future's result, unless the deadline passes first.
pub(crate) async fn with_deadline<F: Future>(deadline: Instant, future: F) -> Option<F::Output> {
    timeout(deadline.saturating_duration_since(now()), future).await.ok()
}

/// Stops the node if the owning task panics before [`PanicGuard::disarm`].
pub(crate) struct PanicGuard {
    progress: std::sync::Arc<Progress>,
    task: &'static str,
    disarmed: bool,
}

impl PanicGuard {
    /// Guards the named task.
    pub fn new(progress: std::sync::Arc<Progress>, task: &'static str) -> PanicGuard {
        PanicGuard { progress, task, disarmed: false }
    }

    /// Marks a normal exit.
    pub fn disarm(mut self) {
        self.disarmed = true;
    }
}

impl Drop for PanicGuard {
    fn drop(&mut self) {
        // A task dropped at an await point was cancelled with its node, which is not a failure.
        if !self.disarmed && std::thread::panicking() {
            self.progress.stop(format!("the {} met a broken invariant", self.task));
        }
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use std::sync::Arc;

    fn position(index: u64, version: u64) -> Position {
        Position { index, term: 1, version: Version(version) }
    }

    fn soon() -> Instant {
        now() + Duration::from_secs(20)
    }

    #[tokio::test]
    async fn a_waiter_wakes_exactly_when_its_target_is_applied() {
        let progress = Arc::new(Progress::new(position(1, 10)));
        progress.wait_for_index(1, soon()).await.unwrap();
        progress.wait_for_version(Version(10), soon()).await.unwrap();
        let mut waiting = tokio::task::JoinSet::new();
        for target in [Target::Index(2), Target::Index(3), Target::Version(Version(20))] {
            let progress = progress.clone();
            waiting.spawn(async move {
                progress.wait_for(target, soon()).await.unwrap();
                (progress.applied(), progress.version())
            });
        }
        tokio::task::yield_now().await;
        progress.advance(position(2, 15));
        assert_eq!(waiting.join_next().await.unwrap().unwrap(), (2, Version(15)));
        progress.advance(position(3, 20));
        assert_eq!(waiting.join_all().await, [(3, Version(20)); 2]);
        assert!(progress.waiting().indexes.is_empty() && progress.waiting().versions.is_empty());
    }

    #[tokio::test]
    async fn a_cut_off_node_refuses_a_client_although_its_applier_is_stuck() {
        let progress = Progress::new(position(1, 10));
        progress.set_cut_off(true);
        progress.queue(100);
        let waited = progress.wait_or_refuse(Target::Index(2), now() + 10 * CHECKPOINT_WAIT_MAX).await;
        assert!(matches!(waited, Err(Error::Unavailable { .. })), "{waited:?}");
    }

    #[tokio::test]
    async fn a_client_is_refused_while_a_checkpoint_is_long_in_coming() {
        let progress = Progress::new(position(1, 10));
        progress.need_checkpoint(5);
        progress.check_checkpoint().unwrap();
        let waited = progress.wait_or_refuse(Target::Index(7), now() + 2 * CHECKPOINT_WAIT_MAX).await;
        assert!(matches!(waited, Err(Error::Unavailable { .. })), "{waited:?}");
        progress.wait_or_refuse(Target::Version(Version(10)), soon()).await.unwrap();
        // The leader repeats its notice.
        progress.need_checkpoint(6);
        assert!(progress.check_checkpoint().is_err());
        progress.advance(position(6, 60));
        assert_eq!(progress.checkpoint_needed_since(), None);
    }

    #[tokio::test]
    async fn a_timed_out_waiter_is_deregistered() {
        let progress = Progress::new(position(1, 10));
        let late = progress.wait_for_index(2, now() + Duration::from_millis(5)).await;
        assert!(matches!(late, Err(Error::DeadlineExceeded)));
        assert!(progress.waiting().indexes.is_empty());
    }

    #[tokio::test]
    async fn a_stop_fails_all_waiters_with_the_first_reason() {
        let progress = Arc::new(Progress::new(position(1, 10)));
        progress.set_sole_leader(true);
        let mut waiting = tokio::task::JoinSet::new();
        for _ in 0..2 {
            let progress = progress.clone();
            waiting.spawn(async move {
                let refused = progress.wait_for_index(2, soon()).await;
                assert!(matches!(&refused, Err(Error::Stopped(reason)) if reason == "first"), "{refused:?}");
                progress.ended().await
            });
        }
        tokio::task::yield_now().await;
        progress.stop("first".to_owned());
        progress.stop("second".to_owned());
        assert_eq!(
            waiting.join_all().await,
            [Termination::Stopped("first".to_owned()), Termination::Stopped("first".to_owned())]
        );
        progress.set_sole_leader(true);
        assert!(!progress.is_sole_leader(), "a node that has stopped leads no more");
    }

    #[tokio::test]
    async fn reopening_fails_waiters_with_a_retryable_error() {
        let progress = Arc::new(Progress::new(position(1, 10)));
        let waiting = progress.clone();
        let waiting = tokio::task::JoinSet::from_iter([async move { waiting.wait_for_index(2, soon()).await }]);
        tokio::task::yield_now().await;
        progress.check_reads().unwrap();
        assert_eq!(progress.unless_terminated(std::future::ready(7)).await, Some(7));
        progress.begin_reopening();
        assert_eq!(progress.unless_terminated(std::future::pending::<()>()).await, None);
        assert!(matches!(&waiting.join_all().await[..], [Err(Error::Reopened)]));
        assert!(matches!(progress.check_reads(), Err(Error::Reopened)));
        assert_eq!(progress.ended().await, Termination::Reopening);
        progress.stop("the disk".to_owned());
        assert_eq!(progress.ended().await, Termination::Stopped("the disk".to_owned()));
    }

    #[tokio::test]
    async fn a_node_that_closes_is_not_opened_again() {
        let progress = Progress::new(position(1, 10));
        progress.begin_closing();
        progress.begin_reopening();
        assert!(matches!(progress.check(), Err(Error::Stopped(_))));
        progress.check_reads().unwrap();
    }

    #[test]
    fn the_driver_is_woken_once_and_only_for_what_is_still_to_come() {
        let progress = Progress::new(position(1, 10));
        assert!(!progress.wake_driver_at(1));
        assert!(progress.wake_driver_at(3));
        assert!(!progress.advance(position(2, 11)));
        assert!(progress.advance(position(3, 12)));
        assert!(!progress.advance(position(4, 13)));
    }

    #[test]
    fn a_task_that_panics_stops_the_node() {
        let progress = Arc::new(Progress::new(position(1, 10)));
        let guarded = progress.clone();
        let ended = std::panic::catch_unwind(move || {
            let _panic_guard = PanicGuard::new(guarded, "applier");
            panic!("a broken invariant");
        });
        assert!(ended.is_err());
        assert_eq!(progress.stop_reason().as_deref(), Some("the applier met a broken invariant"));
        drop(PanicGuard::new(Arc::new(Progress::new(position(1, 10))), "driver"));
    }
}
