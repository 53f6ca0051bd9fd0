//! Backup files, and the restores by which all backups are judged.
//!
//! A backup may fail under faults. One that is complete has every acknowledged commit, and restores to what the cluster held.

use super::{Nodes, RETRY_DELAY, note};
use crate::check::backups::{self, RecoveryPoint};
use crate::check::replica::Dump;
use crate::check::{Violation, canary};
use crate::node::NodeHandle;
use crate::plan::Plan;
use madsim::time::sleep;
use std::cell::Cell;
use std::path::PathBuf;
use std::rc::Rc;
use vivarium_backup::{BackupWriter, DecodeError, Error, ErrorKind, Plain, restore_file};
use vivarium_consensus::{Node, NodeOptions};
use vivarium_storage::runtime::{Runtime, sometimes};
use vivarium_storage::{DatabaseId, StoreOptions, WalOptions};

/// The log's segments in a restored folder: small, since they are allocated in full.
const SEGMENT_BYTES: u64 = 16 << 10;

/// The operator of backup files. Cheap to clone.
#[derive(Clone)]
pub(super) struct Backups {
    nodes: Nodes,
    dir: PathBuf,
    /// The files and folders so far, which numbers the next.
    paths: Rc<Cell<u64>>,
    /// A backup of the healed cluster is still to be made.
    is_wanted: Rc<Cell<bool>>,
}

impl Backups {
    pub fn new(nodes: Nodes, dir: PathBuf, plan: &Plan) -> Backups {
        let has_shards = plan.cluster.as_ref().is_some_and(|cluster| cluster.sharding.is_some());
        Backups { nodes, dir, paths: Rc::default(), is_wanted: Rc::new(Cell::new(has_shards)) }
    }

    /// Asks the node of a machine for a backup. If that fails, the healed cluster must make up for it.
    pub async fn try_through(&self, machine: usize) -> Result<(), Violation> {
        let acknowledged = self.nodes.insist(async |handle: NodeHandle| handle.newest_version().await).await;
        let is_made = match self.nodes.shared.handle(machine) {
            Some(handle) => self.make(&handle, acknowledged).await?,
            None => false,
        };
        if !is_made {
            sometimes("a backup fails, and is repeated after healing");
            self.is_wanted.set(true);
        }
        Ok(())
    }

    /// Returns once a backup has succeeded, if one is wanted.
    pub async fn insist(&self) -> Result<(), Violation> {
        if self.is_wanted.take() {
            let acknowledged = self.nodes.insist(async |handle: NodeHandle| handle.newest_version().await).await;
            while !self.make(&self.nodes.any().await, acknowledged).await? {
                sleep(RETRY_DELAY).await;
            }
        }
        Ok(())
    }

    /// A path that nothing has used yet.
    pub fn new_path(&self) -> Result<PathBuf, Violation> {
        std::fs::create_dir_all(&self.dir).map_err(|error| Violation::new("harness", "disk", error.to_string()))?;
        Ok(self.dir.join(self.paths.replace(self.paths.get() + 1).to_string()))
    }

    /// The options of a folder to restore into.
    pub fn new_folder(&self) -> Result<NodeOptions, Violation> {
        Ok(NodeOptions {
            dir: self.new_path()?,
            store: StoreOptions { workers: 0, ..StoreOptions::default() },
            wal: WalOptions { segment_bytes: SEGMENT_BYTES, ..WalOptions::default() },
            runtime: Runtime::seeded(self.nodes.rng.borrow_mut().next()),
            cluster: None,
        })
    }

    /// Saves a backup, restores it, and compares. False if the node gave none, or broke it off.
    async fn make(&self, handle: &NodeHandle, acknowledged: u64) -> Result<bool, Violation> {
        let Some((folder, point)) = self.restore(handle, acknowledged).await? else { return Ok(false) };
        compare(folder, &point, None).await.map(|()| true)
    }

    /// Saves a backup that must have the version `acknowledged`, and restores it into a new folder.
    pub async fn restore(
        &self,
        handle: &NodeHandle,
        acknowledged: u64,
    ) -> Result<Option<(NodeOptions, RecoveryPoint)>, Violation> {
        let made = handle.back_up().await;
        let Ok((bytes, point)) = made.inspect_err(|reason| note(&format!("no backup of n{}: {reason}", handle.number)))
        else {
            return Ok(None);
        };
        let path = self.new_path()?;
        let mut writer = BackupWriter::to_file(&path, &Plain).map_err(unusable)?;
        let copied = writer.copy(&bytes[..], |fault, _| match fault {
            DecodeError::Truncated { .. } => Error::new(ErrorKind::Unreachable, "it was broken off"),
            fault => Error::unusable(&path, &fault),
        });
        let contents = match copied {
            Err(Error { kind: ErrorKind::Unreachable, .. }) => return Ok(None),
            copied => copied.map_err(unusable)?,
        };
        note(&writer.end(&contents).map_err(unusable)?);
        if contents.version.0 < acknowledged {
            let detail =
                format!("n{} sent version {} after {acknowledged} was read", handle.number, contents.version.0);
            return Err(Violation::new("backup", "stale", detail));
        }
        let folder = self.new_folder()?;
        restore_file(&folder, &path, &Plain).await.map_err(unusable)?;
        sometimes("a backup file is restored");
        Ok(Some((folder, point)))
    }
}

/// Opens a restored folder, compares it with a point, and deletes it.
pub(super) async fn compare(
    folder: NodeOptions,
    point: &RecoveryPoint,
    only: Option<DatabaseId>,
) -> Result<(), Violation> {
    let (dir, failed) = (folder.dir.clone(), |error| Violation::new("backup", "does-not-open", format!("{error}")));
    let node = Node::open(folder).await.map_err(failed)?;
    let dump = Dump::of(&node).await.map_err(failed)?;
    node.store().map_err(failed)?.snapshot().export().flatten().for_each(|chunk| canary::inspect("a backup", &chunk));
    node.close().await.map_err(failed)?;
    drop(node);
    std::fs::remove_dir_all(dir).map_err(|error| Violation::new("harness", "disk", error.to_string()))?;
    note(&format!("restored {} cells as of {}", dump.len(), point.version));
    backups::compare(point, &dump.cells, only.map(|database| database.0))
}

/// The violation for a backup that the product cannot write or read.
pub(super) fn unusable(error: Error) -> Violation {
    Violation::new("backup", "unusable", error.message)
}
