//! An open database's cached view of its own registry entry.

use super::{DatabaseInfo, MAIN, Quotas};
use crate::meta::{self, CLUSTER, Marker};
use crate::{ApiError, Code, TransactionError};
use arc_swap::ArcSwap;
use std::sync::Arc;
use vivarium_consensus::{Error, Node, Transaction};
use vivarium_storage::runtime::mutant;
use vivarium_storage::{Cell, DatabaseId, Key, Space, Version};

pub(crate) struct Registration {
    id: DatabaseId,
    key: Key,
    cached: ArcSwap<State>,
}

/// The default is the state before the registry's first write.
#[derive(Clone, Copy, Default)]
struct State {
    /// The version of the registry's marker.
    version: Version,
    dropped: bool,
    is_closed: bool,
    quotas: Quotas,
}

impl Registration {
    pub(crate) fn new(id: DatabaseId) -> Registration {
        Registration { id, key: super::key(id), cached: ArcSwap::default() }
    }

    /// Fails in a dropped database, and makes the transaction's commit conflict with a drop.
    pub(crate) fn check_live(&self, transaction: &mut Transaction) -> Result<(), TransactionError> {
        if self.id == MAIN {
            return Ok(());
        }
        transaction.depend_on(Space::Meta, &self.key);
        // A planted bug: a node that has the database open goes on serving it.
        if self.state_in(transaction)?.dropped && !mutant("dropped-database-keeps-serving") {
            return Err(ApiError::new(Code::NotFound, "This database was dropped.").into());
        }
        Ok(())
    }

    /// Whether the database is a closed copy. No database is ever closed again, so this does not join the read set.
    pub(crate) fn is_closed(&self, transaction: &Transaction) -> Result<bool, Error> {
        Ok(self.id != MAIN && self.state_in(transaction)?.is_closed)
    }

    pub(crate) fn quotas_in(&self, transaction: &Transaction) -> Result<Quotas, Error> {
        Ok(self.state_in(transaction)?.quotas)
    }

    pub(crate) fn quotas(&self, node: &Node) -> Quotas {
        self.local_state(node).quotas
    }

    pub(crate) fn is_dropped(&self, node: &Node) -> bool {
        self.local_state(node).dropped
    }

    /// The state in the local store; the last known one while that cannot be read.
    fn local_state(&self, node: &Node) -> State {
        let newest = node.store().and_then(|store| {
            let snapshot = store.snapshot();
            self.state(snapshot.catalog_version(Marker::Registry.id()), |key| {
                Ok(snapshot.get_many(Space::Meta, std::slice::from_ref(key), snapshot.version())?.pop().flatten())
            })
        });
        newest.unwrap_or_else(|_| **self.cached.load())
    }

    fn state_in(&self, transaction: &Transaction) -> Result<State, Error> {
        self.state(Marker::Registry.version(transaction), |key| transaction.peek(key))
    }

    fn state(&self, version: Version, read: impl Fn(&Key) -> Result<Option<Cell>, Error>) -> Result<State, Error> {
        let cached = **self.cached.load();
        if cached.version == version {
            return Ok(cached);
        }
        let mut state = State { version, ..State::default() };
        if let Some(cell) = read(&self.key)? {
            let info: DatabaseInfo = meta::decode(&cell.value)?;
            (state.dropped, state.quotas) = (!info.is_live(), info.quotas);
            state.is_closed = info.is_closed();
        } else if let Some(counter) = read(&super::key(CLUSTER))? {
            // An id that was assigned but has no entry belongs to a purged database.
            state.dropped = self.id != MAIN && self.id <= meta::decode(&counter.value)?;
        }
        self.cached.store(Arc::new(state));
        Ok(state)
    }
}
