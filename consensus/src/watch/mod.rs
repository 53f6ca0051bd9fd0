//! Watches: one-shot notifications that a commit has written into a read set. Where they are many, a task of their own
//! matches and wakes them, so that no writer waits for that.
//!
//! Invariant: a watch that has not fired has missed no commit after its version, up to the one that the table has
//! reached. Registration checks the recent writes under the same lock under which new ones are matched.

mod backlog;
mod index;
mod signal;
#[cfg(test)]
mod tests;

use crate::conflict_check::ReadSet;
use backlog::Backlog;
use index::{WatchId, WatchIndex};
use signal::Signal;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::Notify;
use vivarium_storage::runtime::{buggify, mutant, sometimes};
use vivarium_storage::{DocumentId, FieldMask, Key, KeyRange, Space, Version};

/// Memory for recent writes: some 15,000 keys, which a registration checks within a millisecond.
const RECENT_BYTES_MAX: usize = 1 << 20;
/// The applier matches this few watches itself, which is cheaper than waking the matcher. A node without subscribers
/// has a few for each open database.
const INLINE_WATCHES_MAX: usize = 32;
/// The matcher wakes this many watches before it first yields, and twice as many each further time. So the writer's
/// task runs early, and the last watcher does not wait for the work of all the others.
const FIRST_WAKES: usize = 8;

/// A key that a commit wrote.
#[derive(Debug)]
pub(crate) struct WrittenKey {
    pub version: Version,
    pub space: Space,
    pub key: Key,
    /// All, unless it is known to be the update of a record.
    pub fields: FieldMask,
}

/// The watches of an open store.
pub(crate) struct WatchTable {
    state: Mutex<State>,
    /// Locked after `state`, by those who need both.
    backlog: Mutex<Backlog>,
    matcher: Notify,
    /// The index has more than [`INLINE_WATCHES_MAX`] watches.
    is_crowded: AtomicBool,
    /// The writes of all commits up to this version have been matched. It changes under the lock of `state`.
    reached: AtomicU64,
}

#[derive(Default)]
struct State {
    index: WatchIndex,
    /// Every matched write after `floor`, oldest first.
    recent: VecDeque<WrittenKey>,
    recent_bytes: usize,
    floor: Version,
    is_closed: bool,
}

/// A watch that fires once. Dropping it removes it from its table.
pub(crate) struct Watch {
    probe: WatchProbe,
    /// `None` if it fired as it was registered.
    id: Option<WatchId>,
}

/// Tells how far a watch has seen no write.
#[derive(Clone)]
pub struct WatchProbe {
    table: Arc<WatchTable>,
    signal: Arc<Signal>,
}

impl WatchTable {
    /// The table of a store that is at `version`.
    pub fn new(version: Version) -> WatchTable {
        WatchTable {
            state: Mutex::new(State { floor: version, ..State::default() }),
            backlog: Mutex::default(),
            matcher: Notify::new(),
            is_crowded: AtomicBool::new(false),
            reached: AtomicU64::new(version.0),
        }
    }

    /// Registers a watch. It has fired if a commit after `since` may already have written into `reads`.
    pub fn watch(self: Arc<WatchTable>, mut reads: ReadSet, since: Version) -> Watch {
        reads.coarsen();
        let mut state = self.state();
        let signal = Arc::new(Signal::default());
        let mut id = None;
        if state.is_closed || state.may_have_changed(&reads, since) && !mutant("watch-misses-commit-before-register") {
            sometimes("a read set is written before it is watched");
            signal.fire();
        } else {
            id = Some(state.index.insert(reads, since, signal.clone()));
            self.note_count(&state);
        }
        drop(state);
        Watch { probe: WatchProbe { table: self, signal }, id }
    }

    /// Takes the writes of the commits up to `through`. The snapshot that contains them must already be published, and
    /// [`WatchTable::wake_matcher`] must follow.
    pub fn publish(&self, written: Vec<WrittenKey>, through: Version) {
        self.backlog().add(written, through);
        if !self.is_crowded.load(Ordering::Relaxed) && !buggify("buggify: few watches are left to the matcher") {
            self.match_backlog().iter().for_each(|signal| signal.wake());
        }
    }

    /// Wakes the matcher, if writes are left to it.
    pub fn wake_matcher(&self) {
        if self.backlog().through.is_some() {
            self.matcher.notify_one();
        }
    }

    /// Matches the backlog and wakes the watches that it fires, until the table is closed.
    pub async fn run_matcher(self: Arc<WatchTable>) {
        while !self.state().is_closed {
            self.matcher.notified().await;
            let mut fired = VecDeque::from(self.match_backlog());
            let mut portion = FIRST_WAKES;
            while !fired.is_empty() {
                fired.drain(..portion.min(fired.len())).for_each(|signal| signal.wake());
                portion = portion.saturating_mul(2);
                if !fired.is_empty() {
                    tokio::task::yield_now().await;
                    fired.extend(self.match_backlog());
                }
            }
        }
    }

    /// The writes into a range of an index after `after` and up to `through`, each with the id at the end of its key;
    /// `None` unless the table has them all.
    pub fn recent_links(
        &self,
        range: &KeyRange,
        after: Version,
        through: Version,
    ) -> Option<Vec<(Version, DocumentId)>> {
        if self.reached() < through {
            self.match_backlog().iter().for_each(|signal| signal.wake());
        }
        let state = self.state();
        if state.is_closed || after < state.floor || self.reached() < through {
            return None;
        }
        let later = state.recent.iter().rev().take_while(|write| write.version > after);
        let within = later.filter(|write| write.version <= through && write.space == Space::Index);
        let links = within.filter(|write| range.covers(&write.key));
        links.map(|write| Some((write.version, DocumentId(*write.key.last_chunk()?)))).collect()
    }

    /// Fires watches for writes that are not applied yet; used only by a planted bug.
    pub fn fire_early(&self, written: &[WrittenKey]) {
        let mut fired = Vec::new();
        self.state().index.fire_matches(written, &mut fired);
        fired.iter().for_each(|signal| signal.wake());
    }

    /// Fires all watches, and every later one immediately: no further commit will be published.
    pub fn close(&self) {
        let mut state = self.state();
        let fired = state.index.fire_all();
        *state = State { is_closed: true, ..State::default() };
        drop(state);
        fired.iter().for_each(|signal| signal.wake());
        self.matcher.notify_one();
    }

    /// The number of watches that have not fired.
    pub fn count(&self) -> usize {
        self.state().index.count_waiting()
    }

    /// The memory of the recent writes, matched or not.
    pub fn recent_bytes(&self) -> usize {
        self.state().recent_bytes + self.backlog().bytes
    }

    /// Fires the watches that the backlog concerns. The caller wakes them without the lock, which their tasks take.
    fn match_backlog(&self) -> Vec<Arc<Signal>> {
        let mut state = self.state();
        let Backlog { written, through, lost_through, .. } = std::mem::take(&mut *self.backlog());
        let mut fired = Vec::new();
        let Some(through) = through else { return fired };
        if let Some(lost_through) = lost_through {
            fired = state.index.fire_all();
            state.recent.clear();
            state.recent_bytes = 0;
            state.floor = lost_through;
        }
        debug_assert!(
            written.first().is_none_or(|write| write.version >= self.reached()),
            "no write is published late"
        );
        debug_assert!(written.last().is_none_or(|write| write.version <= through), "writes are published in order");
        if !mutant("watch-fires-before-publish") {
            state.index.fire_matches(&written, &mut fired);
        }
        state.remember(written);
        self.reached.store(through.0, Ordering::Release);
        fired
    }

    fn reached(&self) -> Version {
        Version(self.reached.load(Ordering::Acquire))
    }

    fn note_count(&self, state: &State) {
        self.is_crowded.store(state.index.count() > INLINE_WATCHES_MAX, Ordering::Relaxed);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // `close` must work while the applier unwinds.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog> {
        self.backlog.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl WrittenKey {
    fn concerns(&self, reads: &ReadSet) -> bool {
        reads.covers(self.space, &self.key)
            && (self.fields == FieldMask::ALL || reads.watches_any(&self.key, self.fields))
    }

    fn bytes(&self) -> usize {
        size_of::<WrittenKey>() + self.key.heap_bytes()
    }
}

impl State {
    fn may_have_changed(&self, reads: &ReadSet, since: Version) -> bool {
        let mut later = self.recent.iter().rev().take_while(|write| write.version > since);
        since < self.floor || later.any(|write| write.concerns(reads))
    }

    fn remember(&mut self, written: Vec<WrittenKey>) {
        let bytes_max = if buggify("buggify: the watch table forgets recent writes") { 0 } else { RECENT_BYTES_MAX };
        for write in written {
            self.recent_bytes += write.bytes();
            self.recent.push_back(write);
            while self.recent_bytes > bytes_max
                && let Some(oldest) = self.recent.pop_front()
            {
                self.recent_bytes -= oldest.bytes();
                self.floor = oldest.version;
            }
        }
    }
}

impl Watch {
    /// Waits until the watch fires.
    pub async fn fired(self) {
        self.probe.signal.fired().await;
    }

    /// A probe, which does not keep the watch in its table.
    pub fn probe(&self) -> WatchProbe {
        self.probe.clone()
    }
}

impl WatchProbe {
    /// No commit after the watch's version and up to this one has written into its reads. It may lag behind the newest
    /// readable version. `None` once the watch is dropped or has fired, even if its task has not been woken yet.
    pub fn quiet_through(&self) -> Option<Version> {
        // The table fires before it advances, so this order misses nothing.
        let reached = self.table.reached();
        (!self.signal.has_fired()).then_some(reached)
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        let Some(id) = self.id else { return };
        let WatchProbe { table, signal } = &self.probe;
        // Its probes must not take the later commits for quiet.
        signal.fire();
        let mut state = table.state();
        let removed = state.index.remove(id);
        table.note_count(&state);
        drop(state);
        // Its memory is freed without the lock.
        drop(removed);
    }
}
