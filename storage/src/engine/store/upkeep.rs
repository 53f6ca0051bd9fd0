//! The store's background work: its public calls, and the thread that does it. Without workers the caller does it.

use super::Store;
use super::compactor::{Compactor, shorten_journal};
use crate::engine::fjall::closed;
use crate::runtime::{BoxFuture, buggify};
use crate::{Error, Result, Version};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::oneshot;

/// A shorter journal is replayed in less time than a flush takes.
pub(super) const JOURNAL_BYTES_MIN: u64 = 256 << 10;

/// The result of [`Store::compact`].
#[derive(Clone, Copy, Debug)]
pub struct Compaction {
    /// The disk space of the store's folder before.
    pub bytes_before: u64,
    /// Its disk space afterwards, with the files that old snapshots still read.
    pub bytes_after: u64,
    /// False if a part was left as it is, because the disk has no room for its new copy.
    pub is_complete: bool,
    /// The last erasure before it began; 0 if there was none.
    pub last_erasure: Version,
    /// Whether old snapshots have kept rows or files that it would have removed.
    pub is_held: bool,
    /// Whether it could not delete the earlier files of cached columns.
    pub has_old_columns: bool,
}

/// Why the store has become smaller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Shrunk {
    /// It found enough dead rows.
    ByItself,
    /// By [`Store::compact`].
    OnRequest,
}

/// The state of the background work.
#[derive(Default)]
pub(super) struct Upkeep {
    requests: Mutex<Requests>,
    compactor: Mutex<Compactor>,
}

#[derive(Default)]
struct Requests {
    tick: bool,
    sweep: bool,
    journal: bool,
    compactions: VecDeque<oneshot::Sender<Result<Compaction>>>,
    /// What has happened since the last [`Store::tick`].
    shrunk: Option<Shrunk>,
}

/// The thread of a store with workers. It ends with the last handle of the store, and gives up a merge for that.
#[cfg_attr(madsim, allow(dead_code))]
pub(super) struct UpkeepThread {
    is_closing: Arc<AtomicBool>,
    wake: Option<SyncSender<()>>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Store {
    /// Call this once a second. Refreshes the sizes of [`Store::usage`], which may block on an fsync, and begins due
    /// compactions. Returns whether the store has become smaller since the last call.
    ///
    /// # Errors
    /// Only fatal errors, also those of an earlier compaction.
    pub fn tick(&self) -> Result<Option<Shrunk>> {
        self.requests().tick = true;
        self.wake();
        self.measure();
        self.exclusively(|| Ok(self.requests().shrunk.take()))
    }
    /// Has a long journal emptied before the next [`Store::tick`]. Call this after many writes.
    pub fn check_journal(&self) {
        self.requests().journal = true;
        self.wake();
    }
    /// Removes all dead rows and ended history, and empties the journal. Reads and writes go on meanwhile. The future
    /// does not keep the store open.
    ///
    /// # Errors
    /// [`Error::Corrupt`]; [`Error::Stopped`] if the store closes first; otherwise only fatal errors.
    pub fn compact(&self) -> BoxFuture<'static, Result<Compaction>> {
        let (done, result) = oneshot::channel();
        let mut requests = self.requests();
        requests.compactions.retain(|done| !done.is_closed());
        requests.compactions.push_back(done);
        drop(requests);
        self.wake();
        Box::pin(async move { result.await.unwrap_or_else(|_| Err(closed())) })
    }
    /// Makes applied entries durable in a way that leaves nothing for the next start to replay, if the disk has room.
    ///
    /// # Errors
    /// Only fatal errors.
    pub fn close(&self) -> Result<()> {
        let tables = &self.inner.engine.tables;
        tables.is_closing.store(true, Ordering::Relaxed);
        self.inner.engine.caches.segments.delete_files();
        self.sync()?;
        let is_long = tables.journal_bytes() >= JOURNAL_BYTES_MIN || buggify("buggify: a short journal is emptied");
        if is_long && self.has_room_to_flush() {
            self.empty_journal()?;
        }
        Ok(())
    }
    /// False if the workers have not deleted the older journals in time. Applies go on while it waits for them.
    pub(super) fn empty_journal(&self) -> Result<bool> {
        let tables = &self.inner.engine.tables;
        let attempt = || self.exclusively(|| tables.empty_journal());
        let wait = || tables.wait_until(&mut || tables.has_sole_journal());
        Ok(attempt()? || wait()? && attempt()?)
    }
    /// Asks for the compaction of history tables in which enough has ended.
    pub(super) fn sweep_history(&self) {
        self.requests().sweep = true;
        self.wake();
    }
    /// Runs `act` between two applies. Its failure stops the store.
    pub(super) fn exclusively<T>(&self, act: impl FnOnce() -> Result<T>) -> Result<T> {
        let mut applier = self.applier();
        if let Some(reason) = &applier.stopped {
            return Err(Error::Stopped(reason.clone()));
        }
        act().inspect_err(|error| applier.stopped = Some(error.to_string()))
    }
    /// Publishes the same state on the newest files and memtables. Without writes, readers would keep the old ones.
    pub(in crate::engine) fn refresh_view(&self) {
        let applier = self.applier();
        let (before, tables) = (self.snapshot(), &self.inner.engine.tables);
        // After a failed commit the tables may hold a batch that was never published.
        let is_sound = applier.stopped.is_none();
        if is_sound && before.view.sequence() < tables.newest_view() {
            *self.published() = Arc::new(before.on_view(tables.view()));
        }
    }
    fn wake(&self) {
        match self.thread.as_ref().and_then(|thread| thread.wake.as_ref()) {
            // One pending wake-up is enough.
            Some(wake) => wake.try_send(()).unwrap_or_default(),
            None => self.serve_requests(),
        }
    }
    fn serve_requests(&self) {
        let mut compactor = self.inner.upkeep.compactor.lock().unwrap_or_else(PoisonError::into_inner);
        let mut requests = self.requests();
        let (tick, sweep) = (std::mem::take(&mut requests.tick), std::mem::take(&mut requests.sweep));
        let journal = std::mem::take(&mut requests.journal);
        let mut compactions = std::mem::take(&mut requests.compactions);
        drop(requests);
        let (mut shrunk, mut answers) = (None, Vec::new());
        while let Some(done) = compactions.pop_front() {
            answers.push((done, compactor.compact_all(self).inspect_err(|error| self.report(error))));
            shrunk = Some(Shrunk::OnRequest);
        }
        let done = match (tick, sweep) {
            (true, _) => compactor.tick(self),
            (false, true) => compactor.sweep_history(self),
            (false, false) if journal => shorten_journal(self).map(|()| false),
            (false, false) => Ok(false),
        };
        if done.inspect_err(|error| self.report(error)).is_ok_and(|is_smaller| is_smaller) {
            shrunk = shrunk.or(Some(Shrunk::ByItself));
        }
        if shrunk.is_some() {
            self.measure();
            let mut requests = self.requests();
            requests.shrunk = requests.shrunk.max(shrunk);
        }
        for (done, answer) in answers {
            // The caller may have left.
            let _ = done.send(answer);
        }
    }
    /// Stops the store after a failed write, when the list of files on disk is unknown. A corrupt file was only read,
    /// and is treated like one that a query finds.
    fn report(&self, error: &Error) {
        if !matches!(error, Error::Stopped(_)) {
            tracing::error!(%error, "a compaction failed");
        }
        if !matches!(error, Error::Corrupt { .. } | Error::Stopped(_)) {
            self.applier().stopped.get_or_insert_with(|| error.to_string());
        }
    }
    fn requests(&self) -> MutexGuard<'_, Requests> {
        self.inner.upkeep.requests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl UpkeepThread {
    /// Starts the thread. `store` is a handle without one.
    #[cfg(not(madsim))]
    pub fn start(store: Store) -> Option<Arc<UpkeepThread>> {
        let (wake, woken) = std::sync::mpsc::sync_channel(1);
        let is_closing = store.inner.engine.tables.is_closing.clone();
        let thread = crate::runtime::thread("compactor", move || {
            while woken.recv().is_ok() {
                store.serve_requests();
            }
        });
        Some(Arc::new(UpkeepThread { is_closing, wake: Some(wake), thread: Some(thread) }))
    }
    /// Simulation has no threads.
    #[cfg(madsim)]
    pub fn start(_store: Store) -> Option<Arc<UpkeepThread>> {
        None
    }
}

impl Drop for UpkeepThread {
    fn drop(&mut self) {
        self.is_closing.store(true, Ordering::Relaxed);
        self.wake = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
