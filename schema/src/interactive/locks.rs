//! Advisory locks: replicated grants that expire unless their holder renews them, so they exclude on every node.
//!
//! Invariant: two holders never have conflicting grants, and a holder whose grant was taken away commits nothing more.
//! Clocks only decide when that may happen.

use super::Interactive;
use crate::commit::{InternalAttempt, OnUnknownOutcome, TransactOptions, begin, transact_internal};
use crate::database::Database;
use crate::{TransactionError, meta};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;
use tokio::sync::Mutex;
use vivarium_consensus::{Consistency, Error, Node, Transaction};
use vivarium_storage::runtime::{self, BoxFuture, Instant, Task, mutant};
use vivarium_storage::{DatabaseId, Key, KeyRange, MetaKind, Space};

/// How long the locks of a holder that has crashed or is cut off stay taken.
const LEASE: Duration = Duration::from_secs(10);
/// Several renewals in a row may fail, as during an election.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// An expired grant that nobody wants is kept this long, for a holder that comes back after an outage.
const EXPIRED_MICROS_MAX: u64 = 3_600_000_000;
/// Earlier evictions that each of the 256 cells keeps. A holder notices its own at its next renewal, long before thousands
/// of others have displaced it.
const EVICTED_MAX: usize = 64;

/// A lock, in the mode in which it is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AdvisoryLock {
    /// The number that the clients have agreed on.
    pub key: i64,
    /// The key was given as two halves. Such keys name other locks.
    pub is_pair: bool,
    /// Others may hold it too, if they share it.
    pub is_shared: bool,
}

/// Where an operator finds the holder of a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockOwner {
    /// The id of its node.
    pub node: u64,
    /// The id of its session there.
    pub session: u32,
}

/// Holds locks of one database. Once it is dropped, those that it has not released expire.
pub struct LockHolder {
    holder: Arc<Holder>,
    _renewal: Task,
}

struct Holder {
    node: Node,
    database: DatabaseId,
    id: u64,
    owner: LockOwner,
    /// Locked during each change of the grants.
    held: Mutex<BTreeSet<AdvisoryLock>>,
    is_evicted: AtomicBool,
}

#[derive(Serialize, Deserialize)]
struct Grant {
    holder: u64,
    #[serde(default)]
    owner: LockOwner,
    lock: AdvisoryLock,
    expires_micros: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Granted,
    Taken,
    Evicted,
}

impl AdvisoryLock {
    /// The advisory locks that are held now, on all nodes.
    ///
    /// # Errors
    /// Node errors.
    pub fn held(
        database: &Database,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Vec<(AdvisoryLock, LockOwner)>, TransactionError>> {
        Box::pin(async move {
            let mut transaction = begin(database.node(), Consistency::Strong, deadline).await?;
            let range = KeyRange::prefix(&meta::key(MetaKind::AdvisoryLock, database.id(), &[0]));
            let cells: Vec<Vec<Grant>> = meta::get_all(&mut transaction, range).await?;
            let now = database.node().runtime().now_micros();
            let held = cells.into_iter().flatten().filter(|grant| now <= grant.expires_micros);
            Ok(held.map(|grant| (grant.lock, grant.owner)).collect())
        })
    }
}

impl LockOwner {
    /// The owner of the locks that a session of this node takes.
    pub fn of(database: &Database, session: u32) -> LockOwner {
        LockOwner { node: database.node().status().node, session }
    }
}

impl LockHolder {
    /// A holder without locks. Must be called inside the runtime.
    pub fn new(database: &Database, session: u32) -> LockHolder {
        let (node, owner) = (database.node().clone(), LockOwner::of(database, session));
        let (id, held, is_evicted) = (node.runtime().random(), Mutex::default(), AtomicBool::new(false));
        let holder = Arc::new(Holder { node, database: database.id(), id, owner, held, is_evicted });
        LockHolder { _renewal: runtime::spawn("advisory-locks", holder.clone().renew()), holder }
    }

    /// Makes these its locks. Returns false and changes nothing if another holder has one of them, or if it is evicted.
    ///
    /// # Errors
    /// Node errors. It then has no new lock, and those that it gave up expire.
    pub fn hold(&self, wanted: BTreeSet<AdvisoryLock>) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let mut held = self.holder.held.lock().await;
            if *held == wanted {
                return Ok(true);
            }
            let outcome = self.holder.replace(&held, &wanted).await;
            held.retain(|lock| wanted.contains(lock));
            if outcome? != Outcome::Granted {
                return Ok(false);
            }
            *held = wanted;
            Ok(true)
        })
    }

    /// Whether it has found that another holder has taken one of its locks, after the grant had expired.
    pub fn is_evicted(&self) -> bool {
        self.holder.is_evicted.load(SeqCst)
    }
}

impl Interactive {
    /// Makes the commit fail if the holder is evicted before it.
    ///
    /// # Errors
    /// `Conflict` if it is evicted already; storage errors.
    pub fn depend_on_locks(&mut self, locks: &LockHolder) -> Result<(), TransactionError> {
        let holder = &locks.holder;
        let key = holder.eviction_key(holder.id);
        let evicted: Option<Vec<u64>> = if mutant("evicted-holder-commits") {
            meta::peek(&self.transaction, &key)?
        } else {
            meta::get(&mut self.transaction, &key)?
        };
        if evicted.is_some_and(|evicted| evicted.contains(&holder.id)) {
            holder.is_evicted.store(true, SeqCst);
            return Err(Error::Conflict.into());
        }
        Ok(())
    }

    /// Gives it the start time of a transaction that it replaces.
    pub fn backdate(&mut self, now_micros: i64) {
        self.now_micros = now_micros;
    }
}

impl Holder {
    async fn renew(self: Arc<Holder>) {
        while !self.is_evicted.load(SeqCst) {
            runtime::sleep(RENEWAL_INTERVAL).await;
            let held = self.held.lock().await;
            if !held.is_empty()
                && let Err(error) = self.replace(&held, &held).await
            {
                tracing::warn!(%error, "cannot renew advisory locks");
            }
        }
    }

    /// Replaces its grants of `held` by new ones of `wanted`.
    fn replace<'f>(
        &'f self,
        held: &'f BTreeSet<AdvisoryLock>,
        wanted: &'f BTreeSet<AdvisoryLock>,
    ) -> BoxFuture<'f, Result<Outcome, Error>> {
        Box::pin(async move {
            let options =
                TransactOptions::until(runtime::now() + LEASE).on_unknown_outcome(OnUnknownOutcome::Retry).nested();
            let outcome = transact_internal(&self.node, options, |InternalAttempt { transaction, .. }| {
                Box::pin(async move { self.write_grants(transaction, held, wanted) })
            });
            let outcome = outcome.await?;
            self.is_evicted.fetch_or(outcome == Outcome::Evicted, SeqCst);
            Ok(outcome)
        })
    }

    fn write_grants(
        &self,
        transaction: &mut Transaction,
        held: &BTreeSet<AdvisoryLock>,
        wanted: &BTreeSet<AdvisoryLock>,
    ) -> Result<Outcome, Error> {
        let (now, mut cells) = (self.node.runtime().now_micros(), BTreeMap::new());
        for key in BTreeSet::from_iter(held.union(wanted).map(|lock| self.grants_key(lock))) {
            let grants: Vec<Grant> = meta::get(transaction, &key)?.unwrap_or_default();
            cells.insert(key, grants);
        }
        let grants = || cells.values().flatten();
        let is_granted = |lock: &AdvisoryLock| grants().any(|grant| grant.holder == self.id && grant.lock == *lock);
        let is_rival = |grant: &Grant| grant.holder != self.id && wanted.iter().any(|lock| lock.excludes(&grant.lock));
        if !held.intersection(wanted).all(is_granted) {
            return Ok(Outcome::Evicted);
        }
        if grants().any(|grant| is_rival(grant) && now <= grant.expires_micros) && !mutant("advisory-lock-is-stolen") {
            return Ok(Outcome::Taken);
        }
        let expires_micros = now + LEASE.as_secs() * 1_000_000;
        let mut evicted: BTreeMap<Key, BTreeSet<u64>> = BTreeMap::new();
        for (key, mut grants) in cells {
            grants.retain(|grant| grant.holder != self.id);
            for grant in
                grants.extract_if(.., |grant| is_rival(grant) || now > grant.expires_micros + EXPIRED_MICROS_MAX)
            {
                evicted.entry(self.eviction_key(grant.holder)).or_default().insert(grant.holder);
            }
            let own = wanted.iter().filter(|lock| self.grants_key(lock) == key);
            grants.extend(own.map(|lock| Grant { holder: self.id, owner: self.owner, lock: *lock, expires_micros }));
            if grants.is_empty() {
                transaction.delete(Space::Meta, key);
            } else {
                meta::put(transaction, key, &grants);
            }
        }
        for (key, holders) in evicted {
            let mut all: Vec<u64> = meta::get(transaction, &key)?.unwrap_or_default();
            all.drain(..all.len().saturating_sub(EVICTED_MAX));
            all.extend(holders);
            meta::put(transaction, key, &all);
        }
        Ok(Outcome::Granted)
    }

    /// Locks share 256 cells, so that crashed holders leave a bounded number behind.
    fn grants_key(&self, lock: &AdvisoryLock) -> Key {
        let slot = lock.key.to_be_bytes().into_iter().fold(0, u8::wrapping_add);
        meta::key(MetaKind::AdvisoryLock, self.database, &[0, slot])
    }

    /// The cell that lists a holder once it is evicted. Renewals do not write it, so commits can depend on it.
    fn eviction_key(&self, holder: u64) -> Key {
        meta::key(MetaKind::AdvisoryLock, self.database, &[1, holder.to_le_bytes()[0]])
    }
}

impl AdvisoryLock {
    fn excludes(&self, other: &AdvisoryLock) -> bool {
        (self.key, self.is_pair) == (other.key, other.is_pair) && !(self.is_shared && other.is_shared)
    }
}
