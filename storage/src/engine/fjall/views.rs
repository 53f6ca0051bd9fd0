//! Views, and the memtables and files that are kept for them.
//!
//! lsm-tree lists each state of a table, its *super versions*, and frees only those before the oldest view. So one old
//! view would keep every later memtable. Here the list is cut down to the super versions that an open view reads.
//!
//! Invariant: every view is opened by [`Tables::view`]. Any other would read an older super version than its own.

use super::Tables;
use crate::Result;
use fjall::{AbstractTree, Keyspace};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// A consistent view of all tables.
#[derive(Clone)]
pub(in crate::engine) struct View(pub(super) fjall::Snapshot, Arc<Pin>);

/// What the clones of a view share.
struct Pin {
    sequence: u64,
    /// See [`View::memtable_bytes_kept_later`].
    bytes_kept_later: AtomicU64,
}

/// The open views, oldest first.
#[derive(Default)]
pub(super) struct OpenViews(Mutex<Vec<Weak<Pin>>>);

/// Flushed memtables of one table, and the oldest view that reads them.
struct KeptMemtables {
    sequence: u64,
    bytes: u64,
}

impl View {
    /// See [`Tables::newest_view`].
    pub fn sequence(&self) -> u64 {
        self.0.seqno()
    }
    /// The size of the flushed memtables that are kept for newer views, as of the last [`Tables::drop_unread`].
    pub fn memtable_bytes_kept_later(&self) -> u64 {
        self.1.bytes_kept_later.load(Ordering::Relaxed)
    }
}

impl OpenViews {
    fn pins(&self) -> Vec<Arc<Pin>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().filter_map(Weak::upgrade).collect()
    }
}

impl Tables {
    pub fn view(&self) -> View {
        // Held while the snapshot opens, so that no view is both missing from the list and older than a flush.
        let mut open = self.views.0.lock().unwrap_or_else(PoisonError::into_inner);
        let snapshot = self.database.snapshot();
        let pin = Arc::new(Pin { sequence: snapshot.seqno(), bytes_kept_later: AtomicU64::new(0) });
        open.retain(|pin| pin.strong_count() > 0);
        open.push(Arc::downgrade(&pin));
        View(snapshot, pin)
    }
    /// Deletes the replaced memtables and files that no view reads, also those that are newer than the oldest view.
    pub(super) fn drop_unread(&self) -> Result<()> {
        let mut kept = Vec::new();
        for keyspace in self.keyspaces.iter().filter(|keyspace| keyspace.tree.version_free_list_len() > 0) {
            kept.extend(self.keep_only_read(keyspace).map_err(|error| self.translate(error.into()))?);
        }
        for pin in self.views.pins() {
            let later = kept.iter().filter(|memtables| memtables.sequence > pin.sequence);
            pin.bytes_kept_later.store(later.map(|memtables| memtables.bytes).sum(), Ordering::Relaxed);
        }
        Ok(())
    }
    /// The list can only be cut at its front. So it is emptied up to the latest super version, and filled again.
    fn keep_only_read(&self, keyspace: &Keyspace) -> lsm_tree::Result<Vec<KeptMemtables>> {
        let mut list = keyspace.tree.get_version_history_lock();
        // A view that opens from now on reads the latest super version, or a later one.
        let sequences = self.views.pins().into_iter().map(|pin| pin.sequence);
        let (mut read, mut outcome) = (Vec::new(), Ok(()));
        for sequence in sequences.chain([u64::MAX]) {
            let length = list.len();
            if let Err(error) = list.maintenance(keyspace.path(), sequence) {
                // The views need a whole list all the same. In a folder without files there is nothing to delete.
                outcome = list.maintenance(&keyspace.path().join("none"), sequence).and(Err(error));
            }
            let is_new = list.len() < length;
            if list.len() > 1 && (is_new || read.is_empty()) {
                read.push((sequence, list.get_version_for_snapshot(sequence)));
            }
        }
        let latest = list.latest_version();
        let mut counted = latest.active_memtable.id;
        let mut kept = Vec::new();
        for (index, (sequence, version)) in read.into_iter().chain([(u64::MAX, latest.clone())]).enumerate() {
            let memtable = version.active_memtable.id;
            let bytes_before = if index == 0 { 0 } else { list.memtable_size_sum() };
            if index == 0 {
                list.replace_latest_version(version);
            } else {
                list.append_version(version);
            }
            // A merge makes a super version with the same memtables.
            if memtable != counted && memtable != latest.active_memtable.id {
                kept.push(KeptMemtables { sequence, bytes: list.memtable_size_sum().saturating_sub(bytes_before) });
                counted = memtable;
            }
        }
        outcome.map(|()| kept)
    }
}
