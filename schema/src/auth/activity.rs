//! Token activity that authentication cannot write in a reader's transaction. A background task commits it.
//!
//! A token's last use has a cell of its own that no read set includes, so recording it causes no conflicts.

use super::Digest;
use super::account::SessionToken;
use super::cells::CellKind;
use crate::meta;
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use vivarium_consensus::{Result, Transaction};
use vivarium_storage::DatabaseId;

/// Maximum observations waiting for a commit. Excess ones are dropped; the token's next request repeats them.
const PENDING_MAX: usize = 4_096;

/// An observation about the token with this owner and digest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    /// Its first use today.
    Used(DatabaseId, Digest),
    /// It was presented after a refresh had replaced it, so two parties hold it.
    Reused(DatabaseId, Digest),
}

#[derive(Default)]
pub(crate) struct ActivityQueue(Mutex<BTreeSet<Activity>>);

impl Activity {
    pub(crate) async fn write(self, transaction: &mut Transaction, now: u64) -> Result<()> {
        match self {
            Activity::Used(owner, digest) => meta::put(transaction, CellKind::LastUse.key(owner, &digest.0), &now),
            Activity::Reused(database, digest) => {
                if let Some((token, mut account)) = SessionToken::resolve(transaction, database, digest).await? {
                    account.end_sessions(transaction, |session| session == token.session);
                    account.save(transaction);
                }
            }
        }
        Ok(())
    }
}

impl ActivityQueue {
    /// Returns false if the queue is full.
    pub(super) fn push(&self, activity: Activity) -> bool {
        let mut pending = self.lock();
        let has_room = pending.len() < PENDING_MAX;
        if has_room {
            pending.insert(activity);
        }
        has_room
    }

    pub(crate) fn pending(&self) -> BTreeSet<Activity> {
        self.lock().clone()
    }

    pub(crate) fn remove(&self, committed: &BTreeSet<Activity>) {
        self.lock().retain(|activity| !committed.contains(activity));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<Activity>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn last_use(transaction: &Transaction, owner: DatabaseId, digest: Digest) -> Result<Option<u64>> {
    meta::peek(transaction, &CellKind::LastUse.key(owner, &digest.0))
}
