//! Where the other nodes are, in memory: the directory as of what is applied here, and the way to each.

use crate::state_machine::{MemberTable, stored_configuration};
use crate::transport::Transport;
use crate::{Result, raft};
use arc_swap::ArcSwap;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use vivarium_storage::runtime::sometimes;
use vivarium_storage::{DataFolder, Error, Replacement, Snapshot};

/// Nodes that are elsewhere than the directory says: more than a cluster has.
const LEARNED_MAX: usize = 16;

/// The address book of a node.
pub(crate) struct AddressBook {
    member_table: ArcSwap<MemberTable>,
    network: Option<Network>,
}

/// The way to others.
struct Network {
    transport: Transport,
    folder: Arc<DataFolder>,
    own: u64,
    /// Where nodes are that the directory here does not have yet, or has elsewhere.
    learned: Mutex<BTreeMap<u64, LearnedAddress>>,
}

/// Where a node is, until the directory says something new.
struct LearnedAddress {
    address: String,
    /// What the directory said then.
    registered: Option<String>,
}

impl Network {
    fn learned(&self) -> MutexGuard<'_, BTreeMap<u64, LearnedAddress>> {
        // Every change is whole before the lock is released, also when its holder panicked.
        self.learned.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AddressBook {
    /// The book of a node that has no way to others.
    pub fn alone() -> AddressBook {
        AddressBook { member_table: ArcSwap::default(), network: None }
    }

    /// The book of a node of a cluster.
    pub fn new(transport: Transport, folder: Arc<DataFolder>, own: u64) -> AddressBook {
        AddressBook {
            member_table: ArcSwap::default(),
            network: Some(Network { transport, folder, own, learned: Mutex::default() }),
        }
    }

    /// The directory as of what is applied here.
    pub fn member_table(&self) -> Arc<MemberTable> {
        self.member_table.load_full()
    }

    /// The way to others, if there is one.
    pub fn transport(&self) -> Option<&Transport> {
        self.network.as_ref().map(|network| &network.transport)
    }

    /// Lets those be reached who were known at the last start, for a node that cannot read its directory. Returns
    /// their numbers.
    ///
    /// # Errors
    /// Those of reading the note of them.
    pub fn load_saved(&self) -> Result<Vec<u64>> {
        let peers = self.others()?;
        let numbers = peers.keys().copied().collect();
        if let Some(network) = &self.network {
            network.transport.set_peers(peers);
        }
        Ok(numbers)
    }

    /// Who else there is in the cluster, and where, by the note for the next start.
    ///
    /// # Errors
    /// Those of reading the note.
    pub fn others(&self) -> Result<BTreeMap<u64, String>> {
        let Some(network) = &self.network else { return Ok(BTreeMap::new()) };
        let mut peers = network.folder.peers()?;
        peers.remove(&network.own);
        Ok(peers)
    }

    /// Notes that this node cannot go on under its number: at its next start it gets another one, and learns everything anew.
    /// False when there is nobody to give it one.
    ///
    /// # Errors
    /// Those of writing the note.
    pub fn begin_replacement(&self, join_id: [u8; 16]) -> Result<bool> {
        let Some(network) = &self.network else { return Ok(false) };
        if self.others()?.is_empty() {
            return Ok(false);
        }
        network.folder.begin_replacement(&Replacement { node: network.own, card: join_id })?;
        Ok(true)
    }

    /// Lets a node be reached where it is, though the directory here does not have it yet, or has it elsewhere: a node that is
    /// behind could not answer a leader that joined or moved meanwhile, and so never get any further.
    pub fn learn(&self, node: u64, address: &str) {
        let Some(network) = self.network.as_ref().filter(|network| network.own != node) else { return };
        let member_table = self.member_table();
        let row = member_table.get(node);
        let registered = row.map(|row| row.address.clone());
        let mut learned = network.learned();
        let current = learned.get(&node).map_or(registered.as_deref(), |learned| Some(learned.address.as_str()));
        let is_known = current == Some(address);
        // One that answers is where it was: another process may run under its number.
        let is_settled = registered.is_some() && network.transport.is_connected(node);
        if is_known || is_settled || row.is_some_and(|row| row.removed) || learned.len() >= LEARNED_MAX {
            return;
        }
        sometimes("a node is reached at the address that it gave itself");
        tracing::info!(node, address, registered, "a node is reached where the directory here does not have it");
        learned.insert(node, LearnedAddress { address: address.to_owned(), registered });
        let mut peers: BTreeMap<u64, String> =
            network.transport.peers().into_iter().map(|peer| (peer.node, peer.address)).collect();
        peers.insert(node, address.to_owned());
        network.transport.set_peers(peers);
    }

    /// Takes over the directory of a snapshot. What a node knew before it had one stays known until it has.
    ///
    /// # Errors
    /// Those of reading it, and of writing the peers down for the next start.
    pub fn refresh(&self, snapshot: &Snapshot) -> Result<()> {
        let member_table = MemberTable::read(snapshot)?;
        if let Some(network) = &self.network {
            let configured = configured(snapshot)?;
            let others = member_table.rows().filter(|(node, _)| *node != network.own);
            let (belong, gone): (Vec<_>, Vec<_>) =
                others.partition(|(node, row)| row.belongs(configured.contains(node)));
            // Who is gone hears so at once: perhaps nobody whom it knows is there any more when it asks.
            for (node, _) in gone {
                network.transport.notify_removed(node);
            }
            let reached = belong.into_iter().filter(|(node, _)| !member_table.has_lost_address(*node));
            let mut peers: BTreeMap<u64, String> = reached.map(|(node, row)| (node, row.address.clone())).collect();
            let known = network.folder.peers()?;
            if member_table.is_empty() {
                peers = known;
            } else if peers != known {
                network.folder.set_peers(&peers)?;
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

/// Who votes or follows, as of a snapshot; nobody while that never changed.
fn configured(snapshot: &Snapshot) -> Result<Vec<u64>> {
    let Some(configuration) = stored_configuration(snapshot)? else { return Ok(Vec::new()) };
    let (voters, learners) = raft::members_of(&configuration).map_err(|detail| {
        let path = "store".into();
        Error::Corrupt { what: "configuration", path, detail }
    })?;
    Ok([voters, learners].concat())
}
