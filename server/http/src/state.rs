//! State shared by all handlers: the node, and its databases, which open once the node has caught up with its cluster.
//!
//! Invariant: until the main database is open, requests are refused with a reason and a retry hint.

use crate::master_keys::KeyLoader;
use arc_swap::ArcSwapOption;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use vivarium_consensus::{Consistency, Error, Node};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Databases};
use vivarium_storage::runtime;

/// How long a strong read shows that the node is up to date. Probes that come faster cost no further round trips.
const FRESH_FOR: Duration = Duration::from_secs(2);
/// How long a probe waits for the node to catch up: less than the timeout of the probe in `deploy/kubernetes/`.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(3);
/// The timeout of one attempt to raise the feature level.
const FLOOR_TIME_MAX: Duration = Duration::from_secs(10);

/// A node and its databases. Cheap to clone.
#[derive(Clone)]
pub struct AppState {
    node: Node,
    databases: Databases,
    data_dir: Arc<Path>,
    keys: Arc<KeyLoader>,
    database: Arc<OnceLock<Database>>,
    is_seeding: Arc<AtomicBool>,
    /// Why the store does not require the floor of feature levels yet.
    outdated_members: Arc<ArcSwapOption<String>>,
}

impl AppState {
    /// A node whose database is not open yet.
    pub fn new(node: Node, limits: Limits, data_dir: &Path, keys: Arc<KeyLoader>) -> AppState {
        let databases = Databases::new(node.clone(), limits);
        AppState {
            node,
            databases,
            data_dir: data_dir.into(),
            keys,
            database: Arc::default(),
            is_seeding: Arc::default(),
            outdated_members: Arc::default(),
        }
    }

    /// All databases of the cluster.
    pub fn databases(&self) -> &Databases {
        &self.databases
    }

    /// The data folder.
    pub fn data_dir(&self) -> &Path {
        &self.data_dir
    }

    /// The source of the node's master keys.
    pub fn keys(&self) -> &Arc<KeyLoader> {
        &self.keys
    }

    /// The node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// The main database, once it is open.
    pub fn database(&self) -> Option<&Database> {
        self.database.get()
    }

    /// As [`Node::require_floor`]. A refusal becomes the reason why the server is not ready.
    ///
    /// # Errors
    /// The same.
    pub async fn require_floor(&self) -> Result<(), Error> {
        let required = self.node.require_floor(runtime::now() + FLOOR_TIME_MAX).await;
        let reason = if let Err(Error::Refused(reason)) = &required { Some(Arc::new(reason.clone())) } else { None };
        self.outdated_members.store(reason);
        required
    }

    /// Publishes the database to the handlers.
    pub fn open(&self, database: Database) {
        // A repeated call passes an equivalent database.
        let _ = self.database.set(database);
    }

    /// Marks that the server loads its first data. It answers requests meanwhile, since the data arrives through them.
    pub fn begin_seeding(&self) {
        self.is_seeding.store(true, Ordering::Release);
    }

    /// Marks that the first data is there.
    pub fn end_seeding(&self) {
        self.is_seeding.store(false, Ordering::Release);
    }

    /// Whether the server still loads its first data.
    pub fn is_seeding(&self) -> bool {
        self.is_seeding.load(Ordering::Acquire)
    }

    /// Why the next node may not be stopped although this one serves, as a sentence fragment. `None` too while the
    /// database is closed: until then the node's view of its cluster may be out of date.
    pub fn shortfall(&self) -> Option<String> {
        self.database()?;
        match self.node.shortfall() {
            Ok(shortfall) => self.keys.shortfall(&self.databases).or_else(|| Some(shortfall?.to_string())),
            Err(error) => Some(error.to_string()),
        }
    }

    /// Why the server is not ready, as a sentence fragment; `None` when it is.
    pub fn not_ready_reason(&self) -> Option<String> {
        let status = self.node.status();
        if let Some(reason) = status.stopped {
            return Some(format!("stopped: {reason}"));
        }
        if let Some(disk) = status.disk.stalled() {
            return Some(format!("the disk of the {disk} is stalled"));
        }
        if let Some(offset_micros) = self.node.clock_status().outvoted_by_micros(status.node) {
            let (seconds, side) =
                (offset_micros.abs() / 1_000_000, if offset_micros > 0 { "ahead of" } else { "behind" });
            return Some(format!("its clock is {seconds} s {side} most voters' clocks: correct it"));
        }
        if let Some(lost) = self.node.lost_majority() {
            return Some(format!("no leader is known: {lost}"));
        }
        if status.leader.is_none() {
            return Some("no leader is known yet".to_owned());
        }
        if self.node.needs_checkpoint() {
            return Some("this node is far behind its cluster, and fetches a checkpoint".to_owned());
        }
        if let Some(reason) = self.outdated_members.load_full() {
            return Some(reason.to_string());
        }
        self.database().is_none().then(|| "this node has not caught up with its cluster yet".to_owned())
    }

    /// Why the node could not answer a strong read now, as a sentence fragment. Asks the leader, unless a recent read
    /// has.
    pub async fn lag(&self) -> Option<String> {
        match self.node.begin(Consistency::Within(FRESH_FOR), runtime::now() + CATCH_UP_TIME_MAX).await {
            Ok(_) => None,
            Err(Error::DeadlineExceeded) => {
                Some(format!("this node is more than {} s behind its cluster", CATCH_UP_TIME_MAX.as_secs()))
            }
            Err(error) => Some(error.to_string()),
        }
    }
}
