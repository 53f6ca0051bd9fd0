//! The master keys of a node and of its peers.

use super::Node;
use crate::Result;
use crate::keyring::{KEYRING_PREFIX, NeededMasters, StoredKeyring};
use crate::membership::{self, Member};
use futures_util::future::join_all;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};
use vivarium_storage::cipher::{Fingerprint, MasterKeys, Sealed};
use vivarium_storage::engine::Scan;
use vivarium_storage::runtime::BoxFuture;
use vivarium_storage::{DatabaseId, KeyRange, Space, Version};

/// The fingerprints of each member's configured master keys; `None` for one that does not answer.
pub type MemberKeys = BTreeMap<u64, Option<Vec<Fingerprint>>>;

impl Node {
    /// Replaces its master keys. It opens with none.
    pub fn set_master_keys(&self, keys: MasterKeys) {
        self.handle.lifecycle.keys().set_masters(keys);
    }

    /// Its master keys.
    pub fn master_keys(&self) -> Arc<MasterKeys> {
        self.handle.lifecycle.keys().masters()
    }

    /// Whether a peer has asked for its master keys since the last call. That peer may be waiting for a new one.
    pub fn take_key_inquiry(&self) -> bool {
        self.handle.lifecycle.keys().is_inquired.swap(false, Ordering::Relaxed)
    }

    /// Whether a database has, or ever had, an encrypted field. True while the node cannot tell.
    pub fn has_keyring(&self, database: DatabaseId) -> bool {
        let marker = StoredKeyring::marker(database);
        !self.running().is_ok_and(|running| running.store.snapshot().catalog_version(marker) == Version(0))
    }

    /// The keyrings of all databases in the local store.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`, `Storage`.
    pub fn keyrings(&self) -> Result<BTreeMap<DatabaseId, StoredKeyring>> {
        let (snapshot, mut keyrings) = (self.running()?.store.snapshot(), BTreeMap::new());
        let scan = Scan { range: KeyRange::prefix(&[KEYRING_PREFIX]), reverse: false, limit: usize::MAX };
        for row in snapshot.scan(Space::Meta, &scan, snapshot.version())? {
            let (key, cell) = row?;
            keyrings.extend(StoredKeyring::from_cell(&key, &cell.value)?);
        }
        Ok(keyrings)
    }

    /// What [`Node::keyrings`] need. They are read again only after a change.
    ///
    /// # Errors
    /// As [`Node::keyrings`].
    pub fn needed_masters(&self) -> Result<Arc<NeededMasters>> {
        let keys = self.handle.lifecycle.keys();
        let mut cached = keys.needed.lock().unwrap_or_else(PoisonError::into_inner);
        let version = self.running()?.store.snapshot().newest_catalog_version();
        if cached.0 != version {
            let mut needed = NeededMasters::default();
            for (database, keyring) in self.keyrings()? {
                needed.all.extend(keyring.masters());
                if let Some(master) = keyring.required_master() {
                    needed.required.entry(master).or_default().push(database);
                }
            }
            *cached = (version, Arc::new(needed));
        }
        Ok(cached.1.clone())
    }

    /// Asks all members at once for their master keys.
    ///
    /// # Errors
    /// `Reopened` while the node reopens, `Stopped`.
    pub fn member_keys(&self) -> BoxFuture<'_, Result<MemberKeys>> {
        Box::pin(async move {
            // Holding the running node meanwhile would block reopening.
            let (leader, members) = self.running().map(|node| (node.leader.clone(), membership::members(&node)))?;
            let others =
                Vec::from_iter(members.iter().map(|Member { node, .. }| *node).filter(|id| *id != leader.node));
            let answers = join_all(others.iter().map(|id| leader.probe_master_keys(*id))).await;
            let own = (leader.node, Some(self.master_keys().configured()));
            Ok(others.into_iter().zip(answers).chain([own]).collect())
        })
    }

    /// What was given to [`crate::Transaction::seal_value`].
    ///
    /// # Errors
    /// `KeyMissing`, `Storage`, `Stopped`; `Reopened` while the local store lacks its generation.
    pub fn open_value<'v>(&self, database: DatabaseId, place: &[u8], stored: &'v [u8]) -> Result<Cow<'v, [u8]>> {
        let Some(sealed) = Sealed::value(stored) else { return Ok(stored.into()) };
        let running = self.running()?;
        // The leader may have sent a value of a commit that is not applied here yet.
        let keyring = running.keys.keyring(&running.store.snapshot(), database)?;
        let keyring = keyring.filter(|it| it.stored().newest() >= sealed.generation()).ok_or(crate::Error::Reopened)?;
        Ok(keyring.open_value(place, sealed)?.into())
    }
}
