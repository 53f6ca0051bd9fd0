//! The locations of peers and shards: the member table, the shard map and the regions as applied locally, plus
//! addresses learned from peers.

use crate::options::VOTERS_MAX;
use crate::shards::{Regions, ShardMap};
use crate::state_machine::{MemberTable, stored_configuration};
use crate::transport::Transport;
use crate::{Result, raft};
use arc_swap::{ArcSwap, ArcSwapOption};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{DataFolder, Error, Replacement, Snapshot};

/// Bound on learned addresses: more than a cluster has nodes.
const LEARNED_MAX: usize = 96;

/// The address book of a node.
pub(crate) struct AddressBook {
    member_table: ArcSwap<MemberTable>,
    shard_map: ArcSwapOption<ShardMap>,
    regions: ArcSwap<Regions>,
    network: Option<Network>,
}

/// The part of the address book that only a clustered node has.
struct Network {
    transport: Transport,
    /// Weak: a detached task may outlive the node, and must not keep its folder locked.
    folder: Weak<DataFolder>,
    own: u64,
    voters_max: usize,
    /// A term, and the same setting of its leader.
    leaders_voters_max: ArcSwapOption<(u64, usize)>,
    /// Addresses that the local member table lacks or has out of date.
    learned: Mutex<BTreeMap<u64, LearnedAddress>>,
    /// The zones that members have reported to this node, while there is no shard map to record them.
    reported_zones: ArcSwap<BTreeMap<u64, String>>,
}

/// An address that overrides the member table until the member's row changes.
struct LearnedAddress {
    address: String,
    /// The member table's address at the time this one was learned.
    registered: Option<String>,
}

impl Network {
    fn folder(&self) -> Result<Arc<DataFolder>> {
        self.folder.upgrade().ok_or_else(|| crate::Error::Stopped("it is closed".to_owned()))
    }

    fn learned(&self) -> MutexGuard<'_, BTreeMap<u64, LearnedAddress>> {
        // Poisoning is harmless: no update leaves the state inconsistent.
        self.learned.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AddressBook {
    /// The address book of a standalone node.
    pub fn standalone() -> AddressBook {
        AddressBook {
            member_table: ArcSwap::default(),
            shard_map: ArcSwapOption::empty(),
            regions: ArcSwap::default(),
            network: None,
        }
    }

    /// The address book of a clustered node.
    pub fn new(transport: Transport, folder: Weak<DataFolder>, own: u64, voters_max: usize) -> AddressBook {
        AddressBook {
            member_table: ArcSwap::default(),
            shard_map: ArcSwapOption::empty(),
            regions: ArcSwap::default(),
            network: Some(Network {
                transport,
                folder,
                own,
                voters_max,
                leaders_voters_max: ArcSwapOption::empty(),
                learned: Mutex::default(),
                reported_zones: ArcSwap::default(),
            }),
        }
    }

    /// The member table as applied locally.
    pub fn member_table(&self) -> Arc<MemberTable> {
        self.member_table.load_full()
    }

    /// The shard map as applied locally; `None` while every node holds all data.
    pub fn shard_map(&self) -> Option<Arc<ShardMap>> {
        self.shard_map.load_full()
    }

    /// The regions as applied locally.
    pub fn regions(&self) -> Arc<Regions> {
        self.regions.load_full()
    }

    /// A timeout for `peer`: `nearby`, or more if the peer is far away.
    pub fn timeout_for(&self, peer: u64, nearby: Duration) -> Duration {
        self.transport().map_or(nearby, |transport| transport.timeout_min(peer).max(nearby))
    }

    /// How many members vote, by this node's settings.
    pub fn voters_max(&self) -> usize {
        self.network.as_ref().map_or(VOTERS_MAX, |network| network.voters_max)
    }

    /// The same by the settings of the leader of `term`, if that is another node and has told.
    pub fn leaders_voters_max(&self, term: u64) -> Option<usize> {
        let (told_in, voters_max) = *self.network.as_ref()?.leaders_voters_max.load_full()?;
        (told_in == term).then_some(voters_max)
    }

    /// Records what the leader of `term` has told.
    pub fn learn_voters_max(&self, term: u64, voters_max: usize) {
        if let Some(network) = &self.network {
            network.leaders_voters_max.store(Some(Arc::new((term, voters_max))));
        }
    }

    /// The zones of the members, as far as they are known.
    pub fn zones(&self) -> Arc<BTreeMap<u64, String>> {
        match self.shard_map() {
            Some(map) => Arc::new(map.members.iter().map(|(node, member)| (*node, member.zone.clone())).collect()),
            None => self.network.as_ref().map(|network| network.reported_zones.load_full()).unwrap_or_default(),
        }
    }

    /// Records the zones that members have reported. A silent member keeps its last one.
    pub fn learn_zones(&self, reported: BTreeMap<u64, String>) {
        let Some(network) = &self.network else { return };
        let (mut zones, member_table) = (BTreeMap::clone(&network.reported_zones.load()), self.member_table());
        zones.extend(reported);
        zones.retain(|node, _| !member_table.is_removed(*node));
        network.reported_zones.store(Arc::new(zones));
    }

    /// True if purging the log must wait for the replicas of shards. A cluster's last node may be served without peers.
    pub fn has_floor(&self) -> bool {
        self.shard_map().is_some_and(|map| self.network.is_some() || map.members.len() > 1)
    }

    /// True if the shard map places some shard only on this node.
    pub fn holds_last_copy(&self) -> bool {
        let Some((network, map)) = self.network.as_ref().zip(self.shard_map()) else { return false };
        map.assignment(network.own).holds.iter().any(|shard| map.holders(shard) == 1)
    }

    /// The transport; `None` on a standalone node.
    pub fn transport(&self) -> Option<&Transport> {
        self.network.as_ref().map(|network| &network.transport)
    }

    /// Connects to the peers saved in the data folder, for a node that cannot read its member table. Returns their ids.
    ///
    /// # Errors
    /// I/O errors on the saved peer list.
    pub fn load_saved(&self) -> Result<Vec<u64>> {
        let peers = self.others()?;
        let ids = peers.keys().copied().collect();
        if let Some(network) = &self.network {
            network.transport.set_peers(peers);
        }
        Ok(ids)
    }

    /// The peers and addresses saved in the data folder.
    ///
    /// # Errors
    /// I/O errors on the saved peer list.
    pub fn others(&self) -> Result<BTreeMap<u64, String>> {
        let Some(network) = &self.network else { return Ok(BTreeMap::new()) };
        let mut peers = network.folder()?.peers()?;
        peers.remove(&network.own);
        Ok(peers)
    }

    /// Marks this node for replacement: at its next start it obtains a new id and fetches all data again. False if no
    /// peer is known that could assign one.
    ///
    /// # Errors
    /// I/O errors on the marker file.
    pub fn begin_replacement(&self, join_id: [u8; 16]) -> Result<bool> {
        let Some(network) = &self.network else { return Ok(false) };
        if self.others()?.is_empty() {
            return Ok(false);
        }
        network.folder()?.begin_replacement(&Replacement { node: network.own, join_id })?;
        Ok(true)
    }

    /// Records an address that the local member table lacks or has out of date. Without it, a lagging node could not
    /// respond to a leader that has since joined or moved, and would never catch up.
    pub fn learn(&self, node: u64, address: &str) {
        let Some(network) = self.network.as_ref().filter(|network| network.own != node) else { return };
        let member_table = self.member_table();
        let row = member_table.get(node);
        let registered = row.map(|row| row.address.clone());
        let mut learned = network.learned();
        let current = learned.get(&node).map_or(registered.as_deref(), |learned| Some(learned.address.as_str()));
        let is_known = current == Some(address);
        // Keep an address that works: the announcement may come from a second process with the same id.
        let is_settled = registered.is_some() && network.transport.is_connected(node);
        if is_known || is_settled || row.is_some_and(|row| row.removed) || learned.len() >= LEARNED_MAX {
            return;
        }
        sometimes("a node is reached at the address that it gave itself");
        tracing::info!(node, address, registered, "using a peer address that is not in the local member table");
        learned.insert(node, LearnedAddress { address: address.to_owned(), registered });
        let mut peers: BTreeMap<u64, String> =
            network.transport.peers().into_iter().map(|peer| (peer.node, peer.address)).collect();
        peers.insert(node, address.to_owned());
        network.transport.set_peers(peers);
    }

    /// Loads the member table, the shard map and the regions from a snapshot. While the table is empty, the saved peers
    /// stay in effect.
    ///
    /// # Errors
    /// Storage errors from reading the table or saving the peer list.
    pub fn refresh(&self, snapshot: &Snapshot) -> Result<()> {
        let member_table = MemberTable::read(snapshot)?;
        self.regions.store(Arc::new(Regions::read(snapshot)?));
        self.shard_map.store(ShardMap::read(snapshot)?.map(Arc::new));
        if let Some(network) = &self.network {
            let configured = configured(snapshot)?;
            let others = member_table.rows().filter(|(node, _)| *node != network.own);
            let (belong, gone): (Vec<_>, Vec<_>) =
                others.partition(|(node, row)| row.belongs(configured.contains(node)));
            // Notify removed nodes immediately; later there may be no peer left for them to ask.
            for (node, _) in gone {
                network.transport.notify_removed(node);
            }
            let reached = belong.into_iter().filter(|(node, _)| !member_table.has_lost_address(*node));
            let mut peers: BTreeMap<u64, String> = reached.map(|(node, row)| (node, row.address.clone())).collect();
            let known = network.folder()?.peers()?;
            if member_table.is_empty() {
                peers = known;
            } else if peers != known {
                network.folder()?.set_peers(&peers)?;
            }
            let mut learned = network.learned();
            learned.retain(|node, learned| match member_table.get(*node) {
                None => learned.registered.is_none(),
                Some(row) => !row.removed && learned.registered.as_ref() == Some(&row.address),
            });
            peers.extend(learned.iter().map(|(node, learned)| (*node, learned.address.clone())));
            network.transport.set_peers(peers);
        }
        self.member_table.store(Arc::new(member_table));
        Ok(())
    }
}

/// The voters and learners as of a snapshot; empty if the configuration never changed.
fn configured(snapshot: &Snapshot) -> Result<Vec<u64>> {
    let Some(configuration) = stored_configuration(snapshot)? else { return Ok(Vec::new()) };
    let (voters, learners) = raft::members_of(&configuration).map_err(|detail| {
        let path = "store".into();
        Error::Corrupt { what: "configuration", path, detail }
    })?;
    Ok([voters, learners].concat())
}

#[cfg(all(test, not(madsim)))]
mod tests {
    use crate::{ClusterOptions, Error, Node, NodeOptions, initialise};
    use vivarium_storage::runtime::Runtime;
    use vivarium_storage::{DataFolder, StoreOptions, WalOptions};

    #[tokio::test]
    async fn an_address_book_that_outlives_its_node_neither_locks_nor_uses_the_folder() {
        let dir = tempfile::tempdir().unwrap();
        let options = NodeOptions {
            dir: dir.path().into(),
            store: StoreOptions::default(),
            wal: WalOptions::default(),
            runtime: Runtime::seeded(1),
            cluster: Some(ClusterOptions::new("127.0.0.1:0")),
        };
        initialise(&options.dir, &options.runtime).unwrap();
        let node = Node::open(options).await.unwrap();
        let address_book = node.running().unwrap().address_book.clone();
        node.close().await.unwrap();
        drop(node);

        DataFolder::open(dir.path()).unwrap();
        assert!(matches!(address_book.begin_replacement([0; 16]), Err(Error::Stopped(_))));
    }
}
