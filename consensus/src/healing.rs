//! A store that turns out to be damaged while its node runs: when the log or others have what it held, it is given up, and the
//! node is opened again with one that is made of that. Otherwise the node goes on with what can be read.

use crate::Result;
use crate::cluster::Book;
use crate::driver::{GROUP, Letter, Mailbox};
use crate::progress::Progress;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use vivarium_storage::runtime::{mutant, sometimes};
use vivarium_storage::{Store, Wal};

/// What gives a node's store up.
pub(crate) struct Healing {
    /// Where the store is. The store itself must be free to close.
    dir: PathBuf,
    book: Arc<Book>,
    progress: Arc<Progress>,
    mailbox: Mailbox,
    wal: Wal,
    /// True when nothing can replace the store. Locked while that is found out: several reads may meet the damage at once.
    is_the_last: Mutex<bool>,
}

impl Healing {
    pub fn new(dir: PathBuf, book: Arc<Book>, progress: Arc<Progress>, mailbox: Mailbox, wal: Wal) -> Healing {
        Healing { dir, book, progress, mailbox, wal, is_the_last: Mutex::new(false) }
    }

    /// Gives the store up if reads found it damaged and it can be replaced. True when the node is about to be opened
    /// again, whatever for: then what was asked of it is asked again.
    pub fn heals(&self, store: &Store) -> bool {
        self.progress.reopens() || store.damage().is_some_and(|damage| self.give_up(&damage))
    }

    fn give_up(&self, damage: &str) -> bool {
        let mut is_the_last = self.is_the_last.lock().unwrap_or_else(PoisonError::into_inner);
        if self.progress.reopens() || *is_the_last {
            return !*is_the_last;
        }
        match mark_corrupt(&self.dir, &self.book, &self.wal, damage) {
            Ok(true) => {}
            Ok(false) => {
                *is_the_last = true;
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
        self.mailbox.tell(Letter::Applied);
        self.progress.reopens()
    }
}

/// Has a damaged store replaced at the next start, if the log or others have what it held. False when they have not: then it
/// stays, since what can be read of it is all that there is.
///
/// # Errors
/// Those of noting it down.
pub(crate) fn mark_corrupt(store: &Path, book: &Book, wal: &Wal, damage: &str) -> Result<bool> {
    if mutant("disk-10") {
        return Ok(false);
    }
    if book.others()?.is_empty() && !is_complete(wal) {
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
pub(crate) async fn watch(healing: Weak<Healing>, damaged: impl Future<Output = Option<String>>) {
    if let (Some(damage), Some(healing)) = (damaged.await, healing.upgrade()) {
        healing.give_up(&damage);
    }
}
