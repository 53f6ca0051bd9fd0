//! Probes addresses when the member table is out of date: to detect a second process with this node's id before
//! announcing a new address, and to find peers at seed addresses after all nodes have moved.

use crate::running_node::RunningNode;
use crate::transport::{Endpoint, UNASSIGNED};
use vivarium_storage::runtime::sometimes;

/// Checks whether another process with this node's id runs at its registered address, and returns the reason to stop if
/// so. `known` is the last address probed; each is probed once.
pub(crate) async fn find_duplicate(node: &RunningNode, address: &str, known: &mut Option<String>) -> Option<String> {
    let registered = node.address_book.member_table().get(node.identity.node).map(|row| row.address.clone())?;
    if registered == address || known.as_ref() == Some(&registered) {
        return None;
    }
    let found = node.address_book.transport()?.find(&registered).await;
    *known = Some(registered.clone());
    (found == Ok(Endpoint::Node(node.identity.node))).then(|| duplicate(node.identity.node, &registered))
}

/// Probes the operator's seed addresses for peers while no leader is known. Returns the reason to stop if one of them
/// has this node's id.
pub(crate) async fn discover_peers(node: &RunningNode, addresses: &[String]) -> Option<String> {
    let transport = node.address_book.transport()?;
    for address in addresses {
        if transport.peers().iter().any(|peer| peer.connected && peer.address == *address) {
            continue;
        }
        match transport.find(address).await {
            Ok(Endpoint::Node(id)) if id == node.identity.node => return Some(duplicate(id, address)),
            Ok(Endpoint::Itself | Endpoint::Node(UNASSIGNED)) => {}
            Ok(Endpoint::Node(id)) => {
                sometimes("a node is found at an address that the operator named");
                node.address_book.learn(id, address);
            }
            Err(error) => tracing::debug!(address, error, "no cluster node found at this address"),
        }
    }
    None
}

fn duplicate(id: u64, address: &str) -> String {
    format!(
        "node {id} runs at {address} already, so this data directory is a copy of that node's. Two processes under one \
         number could vote twice: serve only one of them. Move the other directory aside, and keep it until its writes \
         are known to be elsewhere. To add a node, run `vivarium cluster join` with a new, empty directory"
    )
}
