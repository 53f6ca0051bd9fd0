//! A running node's means of reaching its cluster. They outlive reopening.

use crate::address_book::AddressBook;
use crate::clocks::Clocks;
use crate::conflict_check::WindowLimit;
use crate::disk_health::DiskHealth;
use crate::keyring::NodeKeys;
use crate::options::NodeOptions;
use crate::raft_loop::{MessageSink, NoPeers};
use crate::state_transfer::{SnapshotClient, SnapshotFetcher};
use crate::{Result, recovery};
use std::sync::Arc;
use vivarium_storage::{DataFolder, Identity};

/// The connections and addresses that a node opens with.
#[derive(Clone)]
pub(crate) struct ClusterAccess {
    /// The voters of a new cluster; empty for its first node alone.
    pub initial_voters: Vec<u64>,
    pub sink: Arc<dyn MessageSink>,
    pub address_book: Arc<AddressBook>,
    /// Requests snapshots from peers.
    pub client: Option<SnapshotClient>,
    pub disks: Arc<DiskHealth>,
    pub clocks: Arc<Clocks>,
    pub keys: Arc<NodeKeys>,
    pub window_limit: Arc<WindowLimit>,
}

impl ClusterAccess {
    pub fn none() -> ClusterAccess {
        ClusterAccess {
            initial_voters: Vec::new(),
            sink: Arc::new(NoPeers),
            address_book: Arc::new(AddressBook::standalone()),
            client: None,
            disks: Arc::default(),
            clocks: Arc::default(),
            keys: Arc::default(),
            window_limit: Arc::default(),
        }
    }

    /// A snapshot fetcher; `None` on a standalone node.
    pub fn fetcher(
        &self,
        folder: &Arc<DataFolder>,
        identity: &Identity,
        options: &NodeOptions,
    ) -> Option<SnapshotFetcher> {
        let (folder, options, node) = (folder.clone(), options.store.clone(), identity.node);
        self.client.clone().map(|client| SnapshotFetcher { client, folder, options, node })
    }

    /// Replaces an unusable store with a peer's snapshot. False if that does not apply.
    pub async fn repair(&self, folder: &Arc<DataFolder>, identity: &Identity, options: &NodeOptions) -> Result<bool> {
        match self.fetcher(folder, identity, options) {
            Some(fetcher) => recovery::fetch_store(&fetcher, options, &self.address_book.load_saved()?).await,
            None => Ok(false),
        }
    }
}
