//! The others of a node's cluster, as what a node is made of needs them.

use crate::address_book::AddressBook;
use crate::options::NodeOptions;
use crate::raft_loop::{MessageSink, NoPeers};
use crate::state_transfer::{SnapshotClient, SnapshotFetcher};
use crate::{Result, recovery};
use std::sync::Arc;
use vivarium_storage::{DataFolder, Identity};

/// Who else is in the cluster of a node that opens.
#[derive(Clone)]
pub(crate) struct ClusterAccess {
    /// The voters of a new cluster; empty for its first node alone.
    pub initial_voters: Vec<u64>,
    pub sink: Arc<dyn MessageSink>,
    pub address_book: Arc<AddressBook>,
    /// The way to ask them for checkpoints.
    pub client: Option<SnapshotClient>,
}

impl ClusterAccess {
    pub fn none() -> ClusterAccess {
        ClusterAccess {
            initial_voters: Vec::new(),
            sink: Arc::new(NoPeers),
            address_book: Arc::new(AddressBook::alone()),
            client: None,
        }
    }

    /// What fetches checkpoints from them, when there is a way to ask.
    pub fn fetcher(
        &self,
        folder: &Arc<DataFolder>,
        identity: &Identity,
        options: &NodeOptions,
    ) -> Option<SnapshotFetcher> {
        let (folder, options, node) = (folder.clone(), options.store.clone(), identity.node);
        self.client.clone().map(|client| SnapshotFetcher { client, folder, options, node })
    }

    /// Lets one of them make up for a store that cannot be used. False when that cannot be.
    pub async fn repair(&self, folder: &Arc<DataFolder>, identity: &Identity, options: &NodeOptions) -> Result<bool> {
        match self.fetcher(folder, identity, options) {
            Some(fetcher) => recovery::fetch_store(&fetcher, options, &self.address_book.load_saved()?).await,
            None => Ok(false),
        }
    }
}
