//! Keeps a node's master keys equal to what their source has.
//!
//! Invariant: a running node forgets no key that its data needs, so that a rotation can still move the data off it.

mod source;

pub use source::KeySource;

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use vivarium_consensus::{Node, Role};
use vivarium_schema::Databases;
use vivarium_storage::cipher::{Fingerprint, MasterKeys};

/// How often a file is read again.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How often a command runs again while it fails or a key is missing, and a leader without its key tries to hand over.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// How long a report waits for a source that has failed before. A command that hangs would hold it up for a minute.
const FAILED_SOURCE_WAIT_MAX: Duration = Duration::from_secs(3);

/// The source of a node's keys, and how its last reading went.
pub struct KeyLoader {
    source: Option<KeySource>,
    /// A sentence fragment.
    problem: Mutex<Option<String>>,
    loading: tokio::sync::Mutex<()>,
}

impl KeyLoader {
    /// A loader that has read nothing yet.
    pub fn new(source: Option<KeySource>) -> Arc<KeyLoader> {
        Arc::new(KeyLoader { source, problem: Mutex::default(), loading: tokio::sync::Mutex::default() })
    }

    /// Reads the source, and gives its keys to the node.
    ///
    /// # Errors
    /// A sentence fragment if the source is unusable. The node then keeps its keys.
    pub async fn load(&self, node: &Node) -> Result<(), String> {
        let Some(source) = self.source.clone() else { return Ok(()) };
        let _loading = self.loading.lock().await;
        if self.problem().is_none() && node.master_keys().fingerprints().is_empty() {
            tracing::info!(%source, "waiting for the master keys");
        }
        let read =
            tokio::task::spawn_blocking(move || source.read()).await.unwrap_or_else(|error| Err(error.to_string()));
        let kept = read.map(|keys| install(node, keys)).inspect_err(|_| keep_all(node));
        let problem = match &kept {
            Ok(kept) => kept.map(|master| {
                format!(
                    "the master key {master} is in use, but no longer among the configured keys, and a restart would \
                     lose it: put it back, or run `vivarium encryption rotate` for each database. A dropped one \
                     needs the key until it is purged"
                )
            }),
            Err(problem) => Some(problem.clone()),
        };
        let mut known = self.problem.lock().unwrap_or_else(PoisonError::into_inner);
        if problem.is_some() && *known != problem {
            tracing::error!(problem, "the master keys need attention");
        }
        *known = problem;
        kept.map(drop)
    }

    /// Reads the source for a report, which finds any error in [`KeyLoader::problem`].
    pub async fn refresh(self: &Arc<KeyLoader>, node: &Node) {
        if self.problem().is_none() {
            // A reading that is under way may be about to fail.
            drop(self.loading.lock().await);
        }
        let (loader, node, has_failed) = (Arc::clone(self), node.clone(), self.problem().is_some());
        let load = async move { drop(loader.load(&node).await) };
        if !has_failed {
            return load.await;
        }
        let retry = async {
            drop(self.loading.lock().await);
            // A task of its own, so that a slow command's keys are still installed.
            tokio::spawn(load).await
        };
        let _ = tokio::time::timeout(FAILED_SOURCE_WAIT_MAX, retry).await;
    }

    /// What is wrong with the source, as a sentence fragment.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Why the node cannot serve some encrypted data, as a sentence fragment.
    pub fn shortfall(&self, databases: &Databases) -> Option<String> {
        let (master, database) = databases.missing_master_key().ok()??;
        let own = Vec::from_iter(databases.main().node().master_keys().fingerprints().iter().map(ToString::to_string));
        let cause = self.problem().unwrap_or_else(|| match &self.source {
            Some(source) => format!("{source} has only {}", own.join(", ")),
            None => "neither --encryption-key-file nor --encryption-key-command is set".to_owned(),
        });
        Some(format!("this node is missing the master key {master} of the database {database}: {cause}"))
    }

    /// Follows the source until the task is dropped.
    pub async fn watch(self: Arc<KeyLoader>, databases: Databases) {
        let (node, mut retry_at, mut reported) = (databases.main().node().clone(), Instant::now(), None);
        loop {
            let is_due = Instant::now() >= retry_at;
            if is_due {
                let shortfall = self.shortfall(&databases);
                if shortfall.is_some() && shortfall != reported {
                    tracing::error!(reason = shortfall, "encrypted data cannot be served");
                }
                reported = shortfall;
                hand_over(&node, &databases).await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            let is_retried = is_due && (reported.is_some() || self.problem().is_some());
            if node.take_key_inquiry() || is_retried || matches!(self.source, Some(KeySource::File(_))) {
                // It has logged its error.
                let _ = self.load(&node).await;
            }
            if is_due {
                retry_at = Instant::now() + RETRY_INTERVAL;
            }
        }
    }
}

/// How many master keys the stored data needs that the node would lack after a restart.
pub fn missing_count(node: &Node) -> Option<usize> {
    let configured = node.master_keys().configured();
    Some(node.needed_masters().ok()?.all.iter().filter(|master| !configured.contains(master)).count())
}

/// Replaces the node's keys. Returns one that it keeps although `keys` lacks it.
fn install(node: &Node, mut keys: MasterKeys) -> Option<Fingerprint> {
    let earlier = node.master_keys();
    let mut needed = match node.needed_masters() {
        Ok(needed) => Vec::from_iter(needed.all.iter().copied()),
        Err(_) => earlier.fingerprints(),
    };
    needed.retain(|master| keys.adopt(&earlier, *master));
    if (keys.fingerprints(), keys.configured()) != (earlier.fingerprints(), earlier.configured()) {
        let fingerprints = Vec::from_iter(keys.fingerprints().iter().map(ToString::to_string)).join(", ");
        tracing::info!(fingerprints, "master keys loaded");
        node.set_master_keys(keys);
    }
    needed.pop()
}

/// Keeps the node's keys, but no longer as configured ones, so that its peers learn that a restart would lose them.
fn keep_all(node: &Node) {
    let (earlier, mut kept) = (node.master_keys(), MasterKeys::default());
    if !earlier.configured().is_empty() {
        for master in earlier.fingerprints() {
            kept.adopt(&earlier, master);
        }
        node.set_master_keys(kept);
    }
}

/// The leader deletes expired records and takes over schema changes, for which it has to read them.
async fn hand_over(node: &Node, databases: &Databases) {
    let Ok(Some((master, _))) = databases.missing_master_key() else { return };
    let status = node.status();
    if status.role != Role::Leader {
        return;
    }
    let members = node.member_keys().await.unwrap_or_default();
    let has_key = |voter: &u64| members.get(voter).and_then(Option::as_ref).is_some_and(|keys| keys.contains(&master));
    if let Some(successor) = status.voters.into_iter().find(has_key)
        && let Err(error) = node.transfer_leadership(Some(successor), Instant::now() + RETRY_INTERVAL).await
    {
        tracing::warn!(%error, successor, "leadership could not be handed to a node that has the master key");
    }
}
