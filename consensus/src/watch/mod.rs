//! Watches: one-shot notifications that a commit has written into a read set.
//!
//! Invariant: a watch that has not fired has missed no published commit after its version. Registration checks the
//! recent writes under the same lock under which the applier publishes new ones.

mod index;
#[cfg(test)]
mod tests;

use crate::conflict_check::ReadSet;
use index::{WatchId, WatchIndex};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;
use vivarium_storage::runtime::{buggify, mutant, sometimes};
use vivarium_storage::{DocumentId, Key, KeyRange, Space, Version};

/// Memory for recent writes: some 15,000 keys, which a registration checks within a millisecond.
const RECENT_BYTES_MAX: usize = 1 << 20;

/// A key that a commit wrote.
#[derive(Debug)]
pub(crate) struct WrittenKey {
    pub version: Version,
    pub space: Space,
    pub key: Key,
}

/// The watches of an open store.
pub(crate) struct WatchTable(Mutex<State>);

#[derive(Default)]
struct State {
    index: WatchIndex,
    /// Every write after `floor`, oldest first.
    recent: VecDeque<WrittenKey>,
    recent_bytes: usize,
    floor: Version,
    /// The writes of all commits up to this one have been published.
    reached: Version,
    is_closed: bool,
}

/// A registered watch. Dropping it removes it from the table.
pub(crate) struct Watch {
    table: Arc<WatchTable>,
    id: WatchId,
    /// Resolves when the table drops the sender.
    fired: oneshot::Receiver<()>,
}

/// Looks at a watch without waiting for it. The default is that of a watch that has fired.
#[derive(Default)]
pub struct WatchProbe(Option<(Arc<WatchTable>, WatchId)>);

impl WatchTable {
    /// The table of a store that is at `version`.
    pub fn new(version: Version) -> WatchTable {
        WatchTable(Mutex::new(State { floor: version, reached: version, ..State::default() }))
    }

    /// Registers a watch; `None` if a commit after `since` may already have written into `reads`.
    pub fn watch(self: Arc<WatchTable>, mut reads: ReadSet, since: Version) -> Option<Watch> {
        reads.coarsen();
        let mut state = self.state();
        if state.is_closed || state.may_have_changed(&reads, since) && !mutant("watch-misses-commit-before-register") {
            sometimes("a read set is written before it is watched");
            return None;
        }
        let (id, fired) = state.index.insert(reads, since);
        drop(state);
        Some(Watch { table: self, id, fired })
    }

    /// Fires the watches that match these writes. The snapshot that contains them must already be published.
    pub fn publish(&self, written: Vec<WrittenKey>) {
        let mut state = self.state();
        debug_assert!(written.first().is_none_or(|write| write.version >= state.reached), "no write is published late");
        let fired =
            if mutant("watch-fires-before-publish") { Vec::new() } else { state.index.remove_matches(&written) };
        state.remember(written);
        drop(state);
        // Wakes the tasks, which take the lock.
        drop(fired);
    }

    /// Notes that the writes of all commits up to `version` have been published.
    pub fn reach(&self, version: Version) {
        let mut state = self.state();
        debug_assert!(
            state.recent.back().is_none_or(|write| write.version <= version),
            "writes are published in order"
        );
        state.reached = version;
    }

    /// The writes into a range of an index after `after` and up to `through`, each with the id at the end of its key;
    /// `None` unless the table has them all.
    pub fn recent_links(
        &self,
        range: &KeyRange,
        after: Version,
        through: Version,
    ) -> Option<Vec<(Version, DocumentId)>> {
        let state = self.state();
        if state.is_closed || after < state.floor || state.reached < through {
            return None;
        }
        let later = state.recent.iter().rev().take_while(|write| write.version > after);
        let within = later.filter(|write| write.version <= through && write.space == Space::Index);
        let links = within.filter(|write| range.covers(&write.key));
        links.map(|write| Some((write.version, DocumentId(*write.key.last_chunk()?)))).collect()
    }

    /// Fires watches for writes that are not applied yet; used only by a planted bug.
    pub fn fire_early(&self, written: &[WrittenKey]) {
        self.state().index.remove_matches(written);
    }

    /// Fires all watches, and every later one immediately: no further commit will be published.
    pub fn close(&self) {
        let open = std::mem::replace(&mut *self.state(), State { is_closed: true, ..State::default() });
        drop(open);
    }

    /// The number of registered watches.
    pub fn count(&self) -> usize {
        self.state().index.count()
    }

    /// The memory of the recent writes.
    pub fn recent_bytes(&self) -> usize {
        self.state().recent_bytes
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // `close` must work while the applier unwinds.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn may_have_changed(&self, reads: &ReadSet, since: Version) -> bool {
        let mut later = self.recent.iter().rev().take_while(|write| write.version > since);
        since < self.floor || later.any(|write| reads.covers(write.space, &write.key))
    }

    fn remember(&mut self, written: Vec<WrittenKey>) {
        let bytes = |write: &WrittenKey| size_of::<WrittenKey>() + write.key.len();
        let bytes_max = if buggify("buggify: the watch table forgets recent writes") { 0 } else { RECENT_BYTES_MAX };
        for write in written {
            self.recent_bytes += bytes(&write);
            self.recent.push_back(write);
            while self.recent_bytes > bytes_max
                && let Some(oldest) = self.recent.pop_front()
            {
                self.recent_bytes -= bytes(&oldest);
                self.floor = oldest.version;
            }
        }
    }
}

impl WatchProbe {
    /// The version up to which no commit has written into the watched reads. `None` once the watch has fired or is
    /// dropped, even if its task has not been woken yet.
    pub fn quiet_through(&self) -> Option<Version> {
        let (table, id) = self.0.as_ref()?;
        let state = table.state();
        state.index.contains(*id).then_some(state.reached)
    }
}

impl Watch {
    /// A probe of this watch.
    pub fn probe(&self) -> WatchProbe {
        WatchProbe(Some((self.table.clone(), self.id)))
    }

    /// Waits until the watch fires.
    pub async fn fired(mut self) {
        // Nothing is ever sent.
        let _ = (&mut self.fired).await;
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.table.state().index.remove(self.id);
    }
}
