//! A store that turns out to be damaged while its node runs: when the log or others have what it held, it is given up, and the
//! node is opened again with one that is made of that. Otherwise the node goes on with what can be read.

use crate::Result;
use crate::address_book::AddressBook;
use crate::progress::Progress;
use crate::raft_loop::{DriverHandle, DriverMessage};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::wal::GROUP;
use vivarium_storage::{Store, Wal};

/// What gives a node's store up.
pub(crate) struct StoreRepair {
    /// Where the store is. The store itself must be free to close.
    dir: PathBuf,
    address_book: Arc<AddressBook>,
    progress: Arc<Progress>,
    driver_handle: DriverHandle,
    wal: Wal,
    /// True when nothing can replace the store. Locked while that is found out: several reads may meet the damage at once.
    is_only_copy: Mutex<bool>,
}

impl StoreRepair {
    pub fn new(
        dir: PathBuf,
        address_book: Arc<AddressBook>,
        progress: Arc<Progress>,
        driver_handle: DriverHandle,
        wal: Wal,
    ) -> StoreRepair {
        StoreRepair { dir, address_book, progress, driver_handle, wal, is_only_copy: Mutex::new(false) }
    }

    /// Gives the store up if reads found it damaged and it can be replaced. True when the node is about to be opened
    /// again, whatever for: then what was asked of it is asked again.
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
                tracing::error!(damage, %error, "the store is damaged, and cannot be given up");
                return false;
            }
        }
        sometimes("a store that is damaged is given up");
        self.progress.begin_reopening();
        // Whoever drives the group may sleep.
        self.driver_handle.notify(DriverMessage::Applied);
        self.progress.is_reopening()
    }
}

/// Has a damaged store replaced at the next start, if the log or others have what it held. False when they have not: then it
/// stays, since what can be read of it is all that there is.
///
/// # Errors
/// Those of noting it down.
pub(crate) fn mark_corrupt(store: &Path, address_book: &AddressBook, wal: &Wal, damage: &str) -> Result<bool> {
    if mutant("disk-10") {
        return Ok(false);
    }
    if address_book.others()?.is_empty() && !is_complete(wal) {
        tracing::error!(
            damage,
            "the store is damaged, and neither the log nor another node can replace it: restore a backup, or write what can be read \
             with `vivarium export`"
        );
        return Ok(false);
    }
    Store::mark_corrupt(store, damage)?;
    tracing::error!(damage, "the store is damaged and is replaced: from the log, or by another node's");
    Ok(true)
}

/// True when a store can be built of the log alone. It is read from the disk: the next opening will find no more than that.
fn is_complete(wal: &Wal) -> bool {
    match wal.reread(GROUP) {
        Ok(log) => log.damage().is_empty() && log.recovered().first.0 == 0,
        Err(error) => {
            tracing::error!(%error, "the log cannot be read");
            false
        }
    }
}

/// Gives the store up when damage is found, by whomever. Ends when the store is closed, and keeps nothing open until then.
pub(crate) async fn watch(store_repair: Weak<StoreRepair>, damaged: impl Future<Output = Option<String>>) {
    if let (Some(damage), Some(store_repair)) = (damaged.await, store_repair.upgrade()) {
        store_repair.begin_repair(&damage);
    }
}
