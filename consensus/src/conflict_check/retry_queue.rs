//! A queue per contended key range, so that conflicting operations retry one at a time. Nodes take turns, and the
//! operations of one node keep their order.
//!
//! Invariant: while an operation is at the front, no other operation of the queue writes its keys. An operation that
//! does not finish in time loses the front to the next one.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;
use vivarium_storage::runtime::{Instant, now, sometimes, timeout};
use vivarium_storage::{Key, KeyRange, Space};

/// How long a local operation may hold the front. It releases the front when it ends, so this only bounds slow ones.
const LOCAL_HOLD_TIME_MAX: Duration = Duration::from_secs(5);
/// The same for an operation of a nearby node, which sends no release if it writes nothing or its node dies.
const REMOTE_HOLD_TIME_MAX: Duration = Duration::from_millis(250);
/// How often a waiter checks whether the holder has timed out.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Bound on queues. Beyond it, operations retry unordered.
const QUEUES_MAX: usize = 1_000;

/// An operation in a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contender {
    /// An operation of this node.
    Local(u64),
    /// A transaction of this node that keeps its row locks between its attempts, and takes its turn all the same.
    Locking(u64),
    /// The operation at the front of another node's own queue.
    Remote(u64),
}

/// Keys that several operations write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContendedRange {
    pub space: Space,
    pub range: KeyRange,
}

/// How an operation accesses a contended range.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AccessMode {
    /// It only reads the range; readers do not conflict with each other.
    Reads,
    Writes,
}

/// The queues of one node.
#[derive(Default)]
pub(crate) struct RetryQueues {
    /// Sorted by range. Each has at least one holder.
    queues: Mutex<Vec<Queue>>,
    next_id: AtomicU64,
}

struct Queue {
    contended: ContendedRange,
    /// One writer, or several readers.
    holders: Vec<Contender>,
    until: Instant,
    waiting: VecDeque<Waiter>,
    /// The nodes that have had the front, the latest last; `None` is this one.
    served: Vec<Option<u64>>,
}

struct Waiter {
    contender: Contender,
    mode: AccessMode,
    wake: oneshot::Sender<()>,
}

impl ContendedRange {
    pub fn covers(&self, (space, key): &(Space, Key)) -> bool {
        *space == self.space && self.range.covers(key)
    }

    fn overlaps(&self, other: &ContendedRange) -> bool {
        self.space == other.space && self.range.start < other.range.end && other.range.start < self.range.end
    }
}

impl RetryQueues {
    /// Allocates an identity for a local operation.
    pub fn contender(&self) -> Contender {
        Contender::Local(self.next_id.fetch_add(1, Ordering::Relaxed))
    }

    /// A range that covers one of the `written` keys and is held by another operation.
    pub fn blocking_range(&self, contender: Contender, written: &[(Space, Key)]) -> Option<ContendedRange> {
        let queues = self.queues();
        let is_held = |queue: &&Queue| {
            !queue.holders.contains(&contender) && written.iter().any(|key| queue.contended.covers(key))
        };
        queues.iter().find(is_held).map(|queue| queue.contended.clone())
    }

    /// True when the operation is at the front of a queue.
    pub fn holds(&self, contender: Contender) -> bool {
        self.queues().iter().any(|queue| queue.holders.contains(&contender))
    }

    /// Waits until `contender` reaches the front, or until the deadline.
    pub async fn wait(&self, contender: Contender, contended: ContendedRange, mode: AccessMode, deadline: Instant) {
        let Some(mut woken) = self.enqueue(contender, contended, mode) else { return };
        sometimes("an operation waits its turn to write what many write");
        while now() < deadline {
            let left = deadline.saturating_duration_since(now()).min(POLL_INTERVAL);
            if timeout(left, &mut woken).await.is_ok() {
                return;
            }
            self.expire_holders();
        }
    }

    /// `None` if `contender` need not wait.
    fn enqueue(
        &self,
        contender: Contender,
        contended: ContendedRange,
        mode: AccessMode,
    ) -> Option<oneshot::Receiver<()>> {
        let mut queues = self.queues();
        debug_assert!(queues.iter().all(|queue| !queue.holders.is_empty()), "some operation is at each front");
        let at = queues.iter().position(|queue| queue.contended.overlaps(&contended));
        let (order, held) = match at {
            Some(at) => (
                (queues[at].contended.space, queues[at].contended.range.start.clone()),
                queues[at].holders.contains(&contender),
            ),
            None => ((contended.space, contended.range.start.clone()), false),
        };
        if held {
            // The holder conflicted with a commit that bypasses the queues.
            return None;
        }
        // Avoid deadlock: release all ranges that sort after the one being entered.
        leave(&mut queues, contender, |contended| (contended.space, &contended.range.start) > (order.0, &order.1));
        let Some(queue) = queues.iter_mut().find(|queue| queue.contended.overlaps(&contended)) else {
            if queues.len() < QUEUES_MAX {
                let at = queues.partition_point(|queue| {
                    (queue.contended.space, &queue.contended.range.start) < (order.0, &order.1)
                });
                let until = now() + contender.hold_time();
                let (holders, served) = (vec![contender], vec![contender.node()]);
                queues.insert(at, Queue { contended, holders, until, waiting: VecDeque::new(), served });
            }
            return None;
        };
        let (wake, woken) = oneshot::channel();
        queue.waiting.push_back(Waiter { contender, mode, wake });
        Some(woken)
    }

    /// Lets `contender` keep the fronts that it has for at least `time` from now.
    pub fn hold_for(&self, contender: Contender, time: Duration) {
        for queue in self.queues().iter_mut().filter(|queue| queue.holders.contains(&contender)) {
            queue.until = queue.until.max(now() + time);
        }
    }

    /// Removes `contender` from all queues.
    pub fn leave(&self, contender: Contender) {
        leave(&mut self.queues(), contender, |_| true);
    }

    /// Advances the queues whose holders have timed out.
    fn expire_holders(&self) {
        let now = now();
        self.queues().retain_mut(|queue| queue.until > now || queue.admit_next());
    }

    fn queues(&self) -> MutexGuard<'_, Vec<Queue>> {
        self.queues.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn leave(queues: &mut Vec<Queue>, contender: Contender, from: impl Fn(&ContendedRange) -> bool) {
    queues.retain_mut(|queue| {
        if !from(&queue.contended) {
            return true;
        }
        queue.waiting.retain(|waiting| waiting.contender != contender);
        let held = queue.holders.len();
        queue.holders.retain(|holder| *holder != contender);
        !queue.holders.is_empty() || held == 0 || queue.admit_next()
    });
}

impl Queue {
    /// Admits the next writer, or the next run of readers. False if the queue is empty.
    fn admit_next(&mut self) -> bool {
        self.holders.clear();
        let mut time = Duration::ZERO;
        while let Some(at) = self.next_waiter() {
            let alone = self.waiting[at].mode == AccessMode::Writes;
            if alone && !self.holders.is_empty() {
                break;
            }
            let next = self.waiting.remove(at).expect("the entry was just inspected");
            // Skip a waiter that has timed out.
            if next.wake.send(()).is_err() {
                continue;
            }
            self.holders.push(next.contender);
            self.served.retain(|node| *node != next.contender.node());
            self.served.push(next.contender.node());
            time = time.max(next.contender.hold_time());
            if alone {
                break;
            }
        }
        self.until = now() + time;
        !self.holders.is_empty()
    }

    /// The first waiter of the node that has gone without the front for longest. A distant node spends a round trip outside
    /// the queue after each commit, so by order of arrival it would get the fewest turns.
    fn next_waiter(&self) -> Option<usize> {
        let last_turn = |at: &usize| self.served.iter().position(|node| *node == self.waiting[*at].contender.node());
        (0..self.waiting.len()).min_by_key(last_turn)
    }
}

impl Contender {
    /// Its node, unless that is this one.
    fn node(self) -> Option<u64> {
        match self {
            Contender::Local(_) | Contender::Locking(_) => None,
            Contender::Remote(node) => Some(node),
        }
    }

    fn hold_time(self) -> Duration {
        match self {
            Contender::Local(_) | Contender::Locking(_) => LOCAL_HOLD_TIME_MAX,
            Contender::Remote(_) => REMOTE_HOLD_TIME_MAX,
        }
    }
}

#[cfg(test)]
#[cfg(not(madsim))]
mod tests {
    use super::*;
    use std::sync::Arc;
    use vivarium_storage::key::successor;

    fn contended(key: u8) -> ContendedRange {
        let key: Key = [key].into();
        ContendedRange { space: Space::Document, range: KeyRange { end: successor(&key), start: key } }
    }

    fn keys(key: u8) -> Vec<(Space, Key)> {
        vec![(Space::Document, [key].into())]
    }

    fn soon() -> Instant {
        now() + Duration::from_secs(20)
    }

    #[tokio::test]
    async fn waiters_are_admitted_in_fifo_order() {
        let retry_queues = Arc::new(RetryQueues::default());
        let first = retry_queues.contender();
        retry_queues.wait(first, contended(1), AccessMode::Writes, soon()).await;
        assert_eq!(
            (retry_queues.blocking_range(first, &keys(1)), retry_queues.blocking_range(first, &keys(2))),
            (None, None)
        );
        let order = Arc::new(Mutex::new(Vec::new()));
        let mut waiting = tokio::task::JoinSet::new();
        for _ in 0..5 {
            let (retry_queues, order, contender) = (retry_queues.clone(), order.clone(), retry_queues.contender());
            assert_eq!(retry_queues.blocking_range(contender, &keys(1)), Some(contended(1)));
            waiting.spawn(async move {
                retry_queues.wait(contender, contended(1), AccessMode::Writes, soon()).await;
                order.lock().unwrap().push(contender);
                tokio::task::yield_now().await;
                retry_queues.leave(contender);
            });
            tokio::task::yield_now().await;
        }
        assert!(order.lock().unwrap().is_empty(), "the first one still holds it");
        retry_queues.leave(first);
        waiting.join_all().await;
        assert_eq!(*order.lock().unwrap(), (1..6).map(Contender::Local).collect::<Vec<_>>());
        assert!(retry_queues.queues().is_empty());
    }

    #[test]
    fn nodes_take_turns_however_many_operations_each_has() {
        let retry_queues = RetryQueues::default();
        let [first, second, third] = [(); 3].map(|()| retry_queues.contender());
        let (near, far) = (Contender::Remote(2), Contender::Remote(3));
        let _woken =
            [first, second, third, near, far].map(|it| retry_queues.enqueue(it, contended(1), AccessMode::Writes));
        for contender in [first, near, far, second, third] {
            assert!(retry_queues.holds(contender), "{contender:?}");
            retry_queues.leave(contender);
        }
    }

    #[test]
    fn a_distant_holder_keeps_the_front_for_longer() {
        let (retry_queues, hour) = (RetryQueues::default(), Duration::from_secs(3_600));
        retry_queues.enqueue(Contender::Remote(2), contended(1), AccessMode::Writes);
        let began = now();
        retry_queues.hold_for(Contender::Remote(3), 2 * hour);
        retry_queues.hold_for(Contender::Remote(2), hour);
        retry_queues.hold_for(Contender::Remote(2), Duration::ZERO);
        assert!((began + hour..began + 2 * hour).contains(&retry_queues.queues()[0].until));
    }

    #[tokio::test]
    async fn readers_are_admitted_together() {
        let retry_queues = Arc::new(RetryQueues::default());
        let writer = retry_queues.contender();
        retry_queues.wait(writer, contended(1), AccessMode::Writes, soon()).await;
        let all = Arc::new(tokio::sync::Barrier::new(3));
        let mut waiting = tokio::task::JoinSet::new();
        for _ in 0..3 {
            let (retry_queues, all, contender) = (retry_queues.clone(), all.clone(), retry_queues.contender());
            waiting.spawn(async move {
                retry_queues.wait(contender, contended(1), AccessMode::Reads, soon()).await;
                all.wait().await;
                retry_queues.leave(contender);
            });
        }
        tokio::task::yield_now().await;
        retry_queues.leave(writer);
        waiting.join_all().await;
        assert!(retry_queues.queues().is_empty());
    }

    #[tokio::test]
    async fn expired_holders_and_timed_out_waiters_are_skipped() {
        let retry_queues = Arc::new(RetryQueues::default());
        retry_queues.wait(Contender::Remote(2), contended(1), AccessMode::Writes, soon()).await;
        let gives_up = retry_queues.contender();
        retry_queues.wait(gives_up, contended(1), AccessMode::Writes, now() + Duration::from_millis(1)).await;
        let patient = retry_queues.contender();
        retry_queues.wait(patient, contended(1), AccessMode::Writes, soon()).await;
        assert_eq!(retry_queues.blocking_range(patient, &keys(1)), None);
        assert_eq!(retry_queues.blocking_range(gives_up, &keys(1)), Some(contended(1)));
    }

    #[tokio::test]
    async fn two_operations_on_two_queues_do_not_deadlock() {
        let retry_queues = Arc::new(RetryQueues::default());
        let (one, other) = (retry_queues.contender(), retry_queues.contender());
        retry_queues.wait(one, contended(1), AccessMode::Writes, soon()).await;
        retry_queues.wait(other, contended(2), AccessMode::Writes, soon()).await;
        let mut first = retry_queues.enqueue(one, contended(2), AccessMode::Writes).unwrap();
        assert!(first.try_recv().is_err());
        let mut second = retry_queues.enqueue(other, contended(1), AccessMode::Writes).unwrap();
        assert!(first.try_recv().is_ok(), "entering the lower range releases the higher one");
        assert!(second.try_recv().is_err());
        retry_queues.leave(one);
        assert!(second.try_recv().is_ok());
    }
}
