//! A node's master keys, and the keyrings that it has unwrapped with them.

use super::{Keyring, StoredKeyring};
use crate::Result;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use vivarium_storage::cipher::{Fingerprint, MasterKeys};
use vivarium_storage::{DatabaseId, Snapshot, Space, Version};

/// Shared by all transactions of a node. It outlives reopening.
#[derive(Default)]
pub(crate) struct NodeKeys {
    state: RwLock<State>,
    /// See [`crate::Node::take_key_inquiry`].
    pub is_inquired: AtomicBool,
    /// With the newest catalog version at that time. Each keyring is written with a marker, which has one.
    pub needed: Mutex<(Version, Arc<NeededMasters>)>,
}

/// The master keys that the keyrings of all databases name, dropped ones included.
#[derive(Debug, Default)]
pub struct NeededMasters {
    /// See [`StoredKeyring::masters`].
    pub all: BTreeSet<Fingerprint>,
    /// The databases by their [`StoredKeyring::required_master`].
    pub required: BTreeMap<Fingerprint, Vec<DatabaseId>>,
}

#[derive(Default)]
struct State {
    masters: Arc<MasterKeys>,
    /// The newest of each database that was read, with its version.
    keyrings: BTreeMap<DatabaseId, (Version, Arc<Keyring>)>,
}

impl NodeKeys {
    pub fn masters(&self) -> Arc<MasterKeys> {
        self.state.read().unwrap_or_else(PoisonError::into_inner).masters.clone()
    }

    pub fn set_masters(&self, masters: MasterKeys) {
        let state = State { masters: Arc::new(masters), keyrings: BTreeMap::new() };
        *self.state.write().unwrap_or_else(PoisonError::into_inner) = state;
    }

    /// The keyring of a database in `snapshot`. That there is none takes no read and no lock to find.
    pub fn keyring(&self, snapshot: &Snapshot, database: DatabaseId) -> Result<Option<Arc<Keyring>>> {
        let version = snapshot.catalog_version(StoredKeyring::marker(database));
        if version == Version(0) {
            return Ok(None);
        }
        if let Some((known, keyring)) =
            self.state.read().unwrap_or_else(PoisonError::into_inner).keyrings.get(&database)
            && *known == version
        {
            return Ok(Some(keyring.clone()));
        }
        let mut cells = snapshot.get_many(Space::Meta, &[StoredKeyring::key(database)], snapshot.version())?;
        let (Some(cell), masters) = (cells.pop().flatten(), self.masters()) else { return Ok(None) };
        let keyring = Arc::new(Keyring::unwrap(database, &cell.value, &masters)?);
        let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
        let is_newest = state.keyrings.get(&database).is_none_or(|(known, _)| *known < version);
        if is_newest && Arc::ptr_eq(&state.masters, &masters) {
            state.keyrings.insert(database, (version, keyring.clone()));
        }
        Ok(Some(keyring))
    }
}
