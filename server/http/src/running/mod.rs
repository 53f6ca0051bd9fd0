//! The operations that are running on this node, for admins to list and cancel.
//!
//! Invariant: an admin of one database can neither see nor cancel the operations of another. The list is bounded by
//! admission control and by the number of SQL sessions.

mod operation;
mod sessions;

pub use operation::{Description, Failure, Operation, Protocol, Work};
pub(crate) use sessions::{ListedSession, SqlSession};
pub use sessions::{SessionDescription, SqlSessions};

use crate::auth::{Caller, Privilege};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_storage::runtime::mutant;

/// Younger operations are not listed, so that short requests need not register.
pub const LISTED_AFTER: Duration = Duration::from_millis(100);
/// How often a waiting operation checks whether it is cancelled.
pub const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// The running operations of a node.
#[derive(Default)]
pub struct RunningOperations {
    operations: Mutex<BTreeMap<String, Arc<Operation>>>,
    /// The open HTTP connections whose clients hung up during a request.
    departed: Mutex<BTreeSet<SocketAddr>>,
}

/// Keeps an operation in the list until it is dropped.
pub(crate) struct Listed {
    running: Arc<RunningOperations>,
    id: String,
    pub operation: Arc<Operation>,
}

impl RunningOperations {
    /// The operations in the caller's database with their ids, the oldest first.
    pub fn in_database(&self, caller: &Caller, limit: usize) -> Vec<(String, Description)> {
        self.oldest(limit, &|operation| operation.is_in_database_of(caller) || mutant("operations-of-all-databases"))
    }

    /// The operations in all databases with their ids, the oldest first.
    pub fn in_all_databases(&self, limit: usize) -> Vec<(String, Description)> {
        self.oldest(limit, &|_| true)
    }

    /// Tells an operation to stop. False if this admin has none with the id.
    pub fn cancel(&self, admin: &Caller, id: &str) -> bool {
        let operation = lock(&self.operations).get(id).cloned();
        let is_allowed =
            |operation: &Arc<Operation>| admin.has(Privilege::ClusterAdmin) || operation.is_in_database_of(admin);
        let Some(operation) = operation.filter(is_allowed) else { return false };
        operation.cancel(admin);
        true
    }

    /// Lists an operation. `id` should be unique in the cluster, so that a cancel at the wrong node finds nothing.
    pub(crate) fn add(self: &Arc<Self>, id: String, operation: Operation) -> Listed {
        let operation = Arc::new(operation);
        lock(&self.operations).insert(id.clone(), Arc::clone(&operation));
        Listed { running: Arc::clone(self), id, operation }
    }

    /// Notes that the client of a connection has hung up.
    pub(crate) fn note_departure(&self, client: SocketAddr) {
        lock(&self.departed).insert(client);
    }

    /// Notes that a connection has ended, or that a new one has its address.
    pub(crate) fn forget_departure(&self, client: SocketAddr) {
        lock(&self.departed).remove(&client);
    }

    pub(crate) fn has_departed(&self, client: SocketAddr) -> bool {
        lock(&self.departed).contains(&client)
    }

    fn oldest(&self, limit: usize, is_wanted: &dyn Fn(&Operation) -> bool) -> Vec<(String, Description)> {
        let mut found = Vec::new();
        for (id, operation) in lock(&self.operations).iter() {
            if operation.began.elapsed() >= LISTED_AFTER && is_wanted(operation) {
                found.push((id.clone(), Arc::clone(operation)));
            }
        }
        found.sort_by_key(|(_, operation)| operation.began);
        // Described outside the lock, which every SQL statement takes.
        found.into_iter().take(limit).map(|(id, operation)| (id, operation.describe())).collect()
    }
}

impl Drop for Listed {
    fn drop(&mut self) {
        lock(&self.running.operations).remove(&self.id);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The collections stay consistent even if a lock holder panics.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
