//! Detects a log that is missing, unreadable or behind its store. Its node may have lost votes and acknowledged
//! entries.
//!
//! Detection only; the consequences are in docs/decisions/clusters.md#lost-logs.

use super::{FIRST_NODE, mismatch};
use crate::Result;
use crate::options::NodeOptions;
use vivarium_storage::runtime::mutant;
use vivarium_storage::wal::GROUP;
use vivarium_storage::{DataFolder, Error, Identity, Store, Wal};

/// Why the log is considered lost; `None` if it appears intact.
///
/// # Errors
/// Storage errors, other than that the log is damaged.
pub(crate) fn lost_log(folder: &DataFolder, options: &NodeOptions) -> Result<Option<String>> {
    let (log, store) = (folder.log(), folder.store());
    if let Some(reason) = missing_log(folder)? {
        return Ok(Some(format!("the log {}: {reason}", log.display())));
    }
    if !Wal::exists(&log)? {
        return Ok(None);
    }
    let wal = match Wal::open(&log, options.wal.clone(), &options.runtime) {
        Ok(wal) => wal,
        Err(error @ Error::Corrupt { .. }) => return Ok(Some(error.to_string())),
        Err(error) => return Err(error.into()),
    };
    let reason = match store.exists().then(|| Store::open(&store, options.store.clone())) {
        // A damaged store is no evidence about the log.
        None | Some(Err(Error::Corrupt { .. })) => None,
        Some(opened) => mismatch(opened?.position(), &wal.recovered(GROUP), &wal),
    };
    wal.close();
    Ok(reason)
}

/// Reports a log that existed and is now missing. A first start that crashed before creating one does not count.
///
/// # Errors
/// Storage errors.
pub(super) fn missing_log(folder: &DataFolder) -> Result<Option<String>> {
    if Wal::exists(&folder.log())? {
        return Ok(None);
    }
    // The log is created before the store and before the start marker.
    if folder.store().exists() {
        return Ok(Some("it is gone, and its store is there: the log was lost or replaced".to_owned()));
    }
    if folder.has_started() {
        return Ok(Some("it is gone, and so is the store, though the node has run in this directory".to_owned()));
    }
    let Some(identity) = folder.identity()? else { return Ok(None) };
    // Earlier releases wrote no founding marker. A first node with a secret and no peers was created by `cluster init`
    // and has not run yet.
    let is_founded =
        identity.node == FIRST_NODE && peer_count(folder, identity.node)? == 0 && folder.secret()?.is_some();
    if folder.awaits_first_log() || is_founded || mutant("wiped-folder-counts-as-first-start") {
        return Ok(None);
    }
    Ok(Some(format!("it is gone, and so is the store: of node {} only its identity is left", identity.node)))
}

/// Refuses a node that lost both its log and its secret. Copying the secret would not restore its votes and entries.
///
/// # Errors
/// `Refused`; storage errors.
pub(crate) fn lost_log_and_secret(folder: &DataFolder, node: u64) -> Result<()> {
    let Some(reason) = missing_log(folder)? else { return Ok(()) };
    Err(crate::Error::Refused(format!(
        "its log, {reason}; so is its secret, which authenticates the nodes of its cluster. Is a disk not mounted? \
         Otherwise no file of another node can replace it: run `vivarium cluster remove {node}` where the cluster is served, \
         and let a new, empty directory join"
    )))
}

/// The number of saved peers.
pub(super) fn peer_count(folder: &DataFolder, node: u64) -> Result<usize> {
    Ok(folder.peers()?.keys().filter(|peer| **peer != node).count())
}

/// Advice to the operator for a missing log that is not replaced automatically.
///
/// # Errors
/// Storage errors.
pub(super) fn missing_log_advice(folder: &DataFolder, identity: Option<Identity>) -> Result<String> {
    let node = identity.map_or(FIRST_NODE, |identity| identity.node);
    Ok(if peer_count(folder, node)? > 0 {
        "The other nodes of its cluster can put a new one in its place: serve it with --cluster-listen".to_owned()
    } else if node > FIRST_NODE {
        format!(
            "Bring it back if it is elsewhere (is a disk not mounted?). Otherwise remove node {node} from its cluster, and \
             let a new, empty directory join"
        )
    } else if !DataFolder::is_vacant(&folder.store())? {
        format!(
            "Bring it back if it is elsewhere (is a disk not mounted?). Otherwise {}",
            super::salvage::advice(folder)
        )
    } else {
        "Bring it back if it is elsewhere (is a disk not mounted?). Otherwise any data not in a backup is lost: choose a new, \
         empty directory, and restore the backup there"
            .to_owned()
    })
}
