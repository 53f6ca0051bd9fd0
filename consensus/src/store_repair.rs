//! Handles store corruption found at run time. If the log or a peer has the data, the store is marked corrupt and the
//! node reopens with a rebuilt one. Otherwise the node keeps serving what is readable.

use crate::Result;
use crate::address_book::AddressBook;
use crate::progress::Progress;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::wal::{GROUP, PARTS};
use vivarium_storage::{Store, Wal};

/// Triggers the replacement of a corrupt store.
pub(crate) struct StoreRepair {
    /// The store's path. Holding the store itself would keep it from closing.
    dir: PathBuf,
    address_book: Arc<AddressBook>,
    progress: Arc<Progress>,
    wal: Wal,
    /// True if nothing can replace the store. Locked during that check, since several reads may hit the damage
    /// concurrently.
    is_only_copy: Mutex<bool>,
}

impl StoreRepair {
    pub fn new(dir: PathBuf, address_book: Arc<AddressBook>, progress: Arc<Progress>, wal: Wal) -> StoreRepair {
        StoreRepair { dir, address_book, progress, wal, is_only_copy: Mutex::new(false) }
    }

    /// Starts a repair if reads found the store corrupt and it can be replaced. True if the node is about to reopen,
    /// for any reason, in which case the caller should retry.
    pub fn repair_if_corrupt(&self, store: &Store) -> bool {
        self.progress.is_reopening() || store.damage().is_some_and(|damage| self.begin_repair(&damage))
    }

    fn begin_repair(&self, damage: &str) -> bool {
        let mut is_only_copy = self.is_only_copy.lock().unwrap_or_else(PoisonError::into_inner);
        if self.progress.is_reopening() || *is_only_copy {
            return !*is_only_copy;
        }
        match mark_corrupt(&self.dir, &self.address_book, &self.wal, damage) {
            Ok(true) => {}
            Ok(false) => {
                *is_only_copy = true;
                return false;
            }
            Err(error) => {
                tracing::error!(damage, %error, "the store is corrupt, and could not be marked for replacement");
                return false;
            }
        }
        sometimes("a store that is damaged is given up");
        self.progress.begin_reopening();
        // The driver may be asleep.
        self.progress.wake_driver();
        self.progress.is_reopening()
    }
}

/// Marks the store for replacement at the next open, if the log or a peer has its data. False if it is the only copy.
///
/// # Errors
/// I/O errors on the marker file.
pub(crate) fn mark_corrupt(store: &Path, address_book: &AddressBook, wal: &Wal, damage: &str) -> Result<bool> {
    if mutant("corrupt-store-never-replaced") {
        return Ok(false);
    }
    if (address_book.others()?.is_empty() || address_book.holds_last_copy()) && !is_complete(wal) {
        tracing::error!(
            damage,
            "the store is corrupt, and neither the log nor another node can replace it: restore a backup, or save the \
             readable data with `vivarium export`"
        );
        return Ok(false);
    }
    Store::mark_corrupt(store, damage)?;
    tracing::error!(damage, "the store is corrupt; replacing it from the log or from another node");
    Ok(true)
}

/// True if the log alone can rebuild the store. Rereads the disk, because the next open will not have the cache.
fn is_complete(wal: &Wal) -> bool {
    match wal.reread(GROUP) {
        Ok(log) => log.damage().is_empty() && log.recovered().first.0 == 0 && wal.recovered(PARTS).first.0 == 0,
        Err(error) => {
            tracing::error!(%error, "the log cannot be read");
            false
        }
    }
}

/// Starts a repair when any read finds corruption. Ends when the store closes, and does not keep it open.
pub(crate) async fn watch(store_repair: Weak<StoreRepair>, damaged: impl Future<Output = Option<String>>) {
    if let Some(damage) = damaged.await
        && let Some(store_repair) = store_repair.upgrade()
    {
        store_repair.begin_repair(&damage);
    }
}
