//! Startup recovery: opens the log and the store, and checks that they are consistent.
//!
//! The log is the source of truth. The store is written without an fsync, so after a crash it reflects a prefix of the
//! log.
//!
//! 1. `identify` reads the folder's identity. Only a folder that no node has used becomes a new cluster.
//! 2. `open_log_and_store` opens the log. A bad last batch is a write that the crash has torn, and is dropped. A bad
//!    batch before a later one is corruption.
//! 3. `roll_forward` installs a snapshot that was received from a peer, if its checkpoint record is in the log and the
//!    store is older. It discards any other snapshot.
//! 4. The store is opened, and `check_consistency` compares its position with the log.
//! 5. `open_group` starts Raft at that position. The applier then replays the committed entries that the store lacks.
//!
//! After step 4, the store's position is at most the log's last entry, the log holds every entry after that position,
//! and both agree on the term of the entry at that position.
//!
//! A store can be made again, but a log cannot, because it holds the node's votes and the entries that it has
//! acknowledged. So the remedy depends on which of the two is damaged:
//!
//! - A corrupt store is set aside, and rebuilt from the log if that still begins with the first entry.
//! - Otherwise, and if the store ends before the log begins, a member of a cluster keeps its log and fetches a snapshot
//!   from a peer (`fetch_store.rs`). A node without peers refuses to start, and needs a backup.
//! - A sole voter with a corrupt log writes a new log, if its store has every acknowledged commit (`salvage.rs`). If a
//!   commit may be lost, the node refuses to start until an operator accepts that with `vivarium cluster recover
//!   --force`.
//! - A member whose log is missing, corrupt or behind its store (`log_loss.rs`) must not vote under its number again.
//!   It asks its cluster for a new number, and starts empty (`membership/replace/`).
//!
//! This module recovers one node. `membership/forced_recovery/` recovers a cluster that has lost its majority.

mod fetch_store;
mod inspect;
mod log_loss;
mod salvage;
#[cfg(test)]
mod tests;

pub(crate) use fetch_store::fetch_store;
pub use inspect::inspect;
pub(crate) use log_loss::{lost_log, lost_log_and_secret};
pub(crate) use salvage::{SalvageAssessment, assess_salvage, install_salvaged_log};

use crate::Result;
use crate::options::NodeOptions;
use crate::raft::{Group, GroupOptions};
use crate::state_machine::stored_configuration;
use std::path::Path;
use vivarium_storage::engine::Position;
use vivarium_storage::runtime::{Runtime, mutant, sometimes};
use vivarium_storage::wal::{GROUP, RecoveredGroup};
use vivarium_storage::{DataFolder, Epoch, Error, Identity, Leftovers, Store, StoreOptions, Wal};

/// The opened store and log.
pub(crate) struct Recovery {
    pub store: Store,
    pub wal: Wal,
    pub recovered: RecoveredGroup,
}

/// The number of the first node of a cluster.
pub(crate) const FIRST_NODE: u64 = 1;

/// The folder's identity. A new folder becomes a new single-node cluster.
///
/// # Errors
/// Storage errors; `Corrupt` if there is node data without an identity, `Refused` if a join is incomplete.
pub(crate) fn identify(folder: &DataFolder, runtime: &Runtime) -> Result<Identity> {
    if let Some(identity) = folder.identity()? {
        return Ok(identity);
    }
    match folder.leftovers() {
        None => {}
        // The identity is written before these.
        Some(Leftovers::Node(path)) => {
            let detail = format!(
                "it is missing, although {} shows that a node has used the directory. For a member of a cluster, run \
                 `vivarium cluster remove` with its number, move this directory aside, and let a new one join. For a \
                 node that never had peers, run `vivarium cluster init` on a new directory, and copy the file \
                 `identity` from there",
                path.display()
            );
            return Err(Error::Corrupt { what: "identity", path: folder.identity_file(), detail }.into());
        }
        Some(Leftovers::Joining) => {
            return Err(crate::Error::Refused(
                "it has not finished joining a cluster: run `vivarium cluster join` with it again, or choose another \
                 directory"
                    .to_owned(),
            ));
        }
    }
    let cluster = uuid::Uuid::from_bytes(runtime.document_id().0);
    let identity = Identity { cluster, node: FIRST_NODE, epoch: Epoch::default() };
    folder.begin_bootstrap()?;
    folder.set_identity(&identity)?;
    Ok(identity)
}

/// Refuses an empty folder where a member is expected, so that an unmounted disk does not become a new cluster. Creates
/// nothing.
///
/// # Errors
/// `Refused`; storage errors for a folder of a release that this one cannot read.
pub(crate) fn expect_node(dir: &Path) -> Result<()> {
    let is_empty = match DataFolder::inspect(dir)? {
        Some(folder) => folder.identity()?.is_none() && folder.leftovers().is_none(),
        None => DataFolder::is_vacant(dir)?,
    };
    if !is_empty || mutant("unmounted-member-founds-cluster") {
        return Ok(());
    }
    let dir = dir.display();
    Err(crate::Error::Refused(format!(
        "it is empty, and --cluster-listen is for a node of a cluster. Is its disk not mounted? A new cluster begins with \
         `vivarium cluster init --data {dir}`, and a new node of an existing one with `vivarium cluster join --data {dir}`. \
         If a member's data was here and is lost, first run `vivarium cluster remove` with its number, or it still counts as a voter"
    )))
}

/// Opens the log and the store. A corrupt store is set aside and rebuilt if the log is complete. A sole voter replaces
/// a damaged log if its store covers the damage.
///
/// # Errors
/// Storage errors; `Corrupt` when the log and the store contradict each other, or the log begins too late.
pub(crate) fn recover(folder: &DataFolder, options: &NodeOptions) -> Result<Recovery> {
    check_no_replacement(folder)?;
    open_log_and_store(folder, options)
}

/// Refuses a folder that has a replacement marker.
///
/// # Errors
/// `Corrupt`, with recovery advice; storage errors.
pub(crate) fn check_no_replacement(folder: &DataFolder) -> Result<()> {
    if let Some(replacement) = folder.replacement()? {
        let detail = format!(
            "that of node {} was lost, and the node waits to be replaced by its cluster: serve it with --cluster-listen. If \
             the cluster has no majority left, compare the directories of all nodes with `vivarium cluster recover`",
            replacement.node
        );
        return Err(Error::Corrupt { what: "log", path: folder.log(), detail }.into());
    }
    Ok(())
}

/// As [`recover`], but ignores a replacement marker. For forced recovery, which contacts no peer.
///
/// # Errors
/// As [`recover`].
pub(crate) fn open_log_and_store(folder: &DataFolder, options: &NodeOptions) -> Result<Recovery> {
    let NodeOptions { store, wal, runtime, .. } = options;
    folder.complete_log()?;
    let identity = folder.identity()?;
    if let Some(detail) = log_loss::missing_log(folder)? {
        let detail = format!("{detail}. {}", log_loss::missing_log_advice(folder, identity)?);
        return Err(Error::Corrupt { what: "log", path: folder.log(), detail }.into());
    }
    let wal = match Wal::open(&folder.log(), wal.clone(), runtime) {
        Err(damage @ Error::Corrupt { .. }) => {
            salvage::salvage_if_lossless(
                folder,
                options,
                identity.map_or(FIRST_NODE, |identity| identity.node),
                damage,
            )?;
            Wal::open(&folder.log(), wal.clone(), runtime)?
        }
        opened => opened?,
    };
    if let Some(identity) = identity {
        // From now on the log may hold votes and acknowledgements, so its loss must be detectable.
        folder.mark_started(identity.node)?;
    }
    let recovered = wal.recovered(GROUP);
    roll_forward(folder, store, &recovered)?;
    let dir = folder.store();
    let store = match Store::open(&dir, store.clone()) {
        Err(error @ Error::Corrupt { .. }) => rebuild(&dir, store, &recovered, error)?,
        opened => opened?,
    };
    check_consistency(folder, store.position(), &recovered, &wal)?;
    Ok(Recovery { store, wal, recovered })
}

/// Opens the Raft group from the recovered state. A new group has `initial_voters`, or only the first node if that is
/// empty.
///
/// # Errors
/// Storage errors; `Corrupt` if the state is inconsistent.
pub(crate) fn open_group(
    identity: &Identity,
    found: &Recovery,
    options: &NodeOptions,
    initial_voters: Vec<u64>,
) -> Result<Group> {
    let options = GroupOptions {
        id: GROUP,
        node: identity.node,
        seed: options.runtime.random(),
        incarnation: options.runtime.random(),
        // Half of the log queue's capacity, so that a leader with slow followers does not fill it.
        uncommitted_bytes_max: options.wal.queue_bytes_max / 2,
        // Every cluster starts as one node. Later members replay the same log from the same initial configuration.
        initial_voters: if initial_voters.is_empty() { vec![FIRST_NODE] } else { initial_voters },
        // The checkpoint record's configuration applies unless the store holds one.
        configuration: match stored_configuration(&found.store.snapshot())? {
            None => found.recovered.checkpoint.clone(),
            stored => stored,
        },
    };
    Group::open(found.wal.clone(), found.store.clone(), &found.recovered, options)
        .map_err(|broken| corrupt(found.store.dir(), broken.to_string()))
}

/// Completes a snapshot installation whose checkpoint record is in the log, and discards any other.
fn roll_forward(folder: &DataFolder, options: &StoreOptions, recovered: &RecoveredGroup) -> Result<()> {
    let incoming = folder.incoming();
    if incoming.exists() {
        match Store::open(&incoming, options.clone()).map(|store| store.position()) {
            Ok(position)
                if (position.index, position.term) == recovered.first && is_behind(folder, options, position)? =>
            {
                folder.install()?;
                tracing::info!(index = position.index, "a checkpoint is installed");
            }
            Ok(_) => folder.discard()?,
            Err(error @ Error::Corrupt { .. }) => {
                // If it had a checkpoint record, the consistency check will find the store behind the log.
                let aside = Store::set_aside(&incoming)?;
                tracing::error!(%error, aside = %aside.display(), "a received checkpoint is corrupt");
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(folder.remove_leftovers()?)
}

/// True if the store is older than the incoming snapshot, or unusable.
fn is_behind(folder: &DataFolder, options: &StoreOptions, checkpoint: Position) -> Result<bool> {
    let dir = folder.store();
    if !dir.exists() {
        return Ok(true);
    }
    match Store::open(&dir, options.clone()) {
        Ok(store) => {
            let position = store.position();
            if position.index > 0 && position.index < checkpoint.index {
                sometimes("a checkpoint is installed over a store that was not empty");
            }
            Ok(position.index < checkpoint.index)
        }
        Err(Error::Corrupt { .. }) => Ok(true),
        Err(error) => Err(error.into()),
    }
}

fn rebuild(dir: &Path, options: &StoreOptions, recovered: &RecoveredGroup, error: Error) -> Result<Store> {
    if recovered.first.0 > 0 {
        return Err(corrupt(
            dir,
            format!(
                "{error}; it cannot be rebuilt, since the log begins at entry {}: restore a backup",
                recovered.first.0 + 1
            ),
        ));
    }
    let aside = Store::set_aside(dir)?;
    tracing::warn!(%error, aside = %aside.display(), "the store is corrupt; rebuilding it from the log");
    Ok(Store::open(dir, options.clone())?)
}

fn check_consistency(folder: &DataFolder, position: Position, recovered: &RecoveredGroup, wal: &Wal) -> Result<()> {
    let (dir, first, last) = (folder.store(), recovered.first.0, recovered.last.0);
    if position.index < first {
        let detail =
            format!("it ends at entry {}, and the log begins at {}: restore a backup", position.index, first + 1);
        return Err(corrupt(&dir, detail));
    }
    let Some(detail) = mismatch(position, recovered, wal) else { return Ok(()) };
    let detail = if position.index > last {
        format!(
            "{detail}, or the directory is a copy that was made while a server used it (`vivarium backup` copies a \
             running server). {}",
            log_loss::missing_log_advice(folder, folder.identity()?)?
        )
    } else {
        detail
    };
    Err(corrupt(&dir, detail))
}

/// Describes how the store contradicts the log, which must cover every applied entry.
fn mismatch(position: Position, recovered: &RecoveredGroup, wal: &Wal) -> Option<String> {
    let (at, last) = (position.index, recovered.last.0);
    if at > last {
        return Some(format!("it ends at entry {at}, and the log at {last}: the log was lost or replaced"));
    }
    let term = wal.term(GROUP, at).filter(|term| *term != position.term)?;
    Some(format!("its entry {at} is of term {}, the log's of term {term}", position.term))
}

fn corrupt(dir: &Path, detail: String) -> crate::Error {
    Error::Corrupt { what: "store", path: dir.into(), detail }.into()
}
