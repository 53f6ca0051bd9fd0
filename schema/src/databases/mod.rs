//! All databases of a node. Each is opened by a request or by work that is due, and closed when it is idle.

mod alarm;
mod changes;
mod cleanup;
pub(crate) mod copy;
mod directory;
mod first_key;
mod listing;
mod maintenance;
mod needed_keys;
mod restore_marks;
mod waking;

use crate::auth::api_key::KeyRing;
use crate::auth::time::DAY;
use crate::auth::{Installed, KeyInfo, Scope, Secret};
use crate::commit::OpenTransaction;
use crate::control::Keys;
use crate::database::registry::{self, DatabaseInfo, MAIN, MAIN_NAME};
use crate::database::{Database, Error};
use crate::meta::{CLUSTER, Marker};
use crate::plan::Limits;
use crate::{Session, TransactionError, commit};
use alarm::Alarms;
use directory::Directory;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node};
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::{BoxFuture, Task};
use vivarium_storage::{DatabaseId, Version};
use waking::Waking;

pub use copy::{
    BackupDatabase, CopyOptions, CopyProgress, UploadPage, UploadQuota, UploadRequest, UploadState, UploadStep,
};
pub use listing::{DatabasePage, DatabaseSelection, DatabaseStatus};

/// How long a database stays open after a request. Opening it again takes some milliseconds.
const IDLE_TIME: Duration = Duration::from_secs(30);
/// How long before its expiry a key counts as expiring.
const EXPIRY_NOTICE: u64 = 14 * DAY;

/// The databases that a node serves. Cheap to clone; background work ends with the last clone.
#[derive(Clone)]
pub struct Databases {
    hosted: Arc<Hosted>,
    maintenance: Arc<OnceLock<Vec<Task>>>,
}

struct Hosted {
    main: Database,
    directory: Mutex<Directory>,
    /// The databases whose agendas have changed.
    outdated: Arc<Alarms>,
    /// Those with a byte quota whose sizes have changed.
    unmeasured: Arc<Alarms>,
    waking: tokio::sync::Mutex<Waking>,
}

impl Databases {
    /// The databases of a node. Reads nothing, and needs no leader.
    pub fn new(node: Node, limits: Limits) -> Databases {
        let hosted = Hosted {
            main: Database::first(node, MAIN, limits),
            directory: Mutex::default(),
            outdated: Arc::default(),
            unmeasured: Arc::default(),
            waking: Default::default(),
        };
        Databases { hosted: Arc::new(hosted), maintenance: Arc::default() }
    }

    /// The database `main`. Until [`Databases::open_main`] has succeeded, it can only identify callers.
    pub fn main(&self) -> &Database {
        &self.hosted.main
    }

    /// Opens `main` as [`Database::open`] does, and starts the background work for all databases. May be repeated.
    ///
    /// # Errors
    /// Node errors.
    pub fn open_main(&self) -> BoxFuture<'_, Result<Database, Error>> {
        Box::pin(async move {
            self.main().load().await?;
            self.maintenance.get_or_init(|| {
                self.main().spawn_tasks();
                maintenance::spawn(&self.hosted)
            });
            Ok(self.main().clone())
        })
    }

    /// The database of this name. A miss is confirmed at the newest version. A database that was just dropped may still
    /// be returned; it refuses all requests. It stays open while the caller holds it.
    ///
    /// # Errors
    /// Node errors.
    pub fn get<'f>(&'f self, name: &'f str) -> BoxFuture<'f, Result<Option<Database>, TransactionError>> {
        Box::pin(async move {
            if name == MAIN_NAME {
                return Ok(Some(self.main().clone()));
            }
            for consistency in [Consistency::Stale, Consistency::Strong] {
                let version = Marker::Registry.version(&*self.hosted.read(consistency).await?);
                let id = self.hosted.at_least(version)?.live(name).map(|info| info.id);
                if let Some(database) = id.and_then(|id| self.hosted.open(id, IDLE_TIME)) {
                    return Ok(Some(database));
                }
            }
            Ok(None)
        })
    }

    /// The databases that are open on this node with their names, the oldest first.
    pub fn opened(&self) -> Vec<(String, Database)> {
        self.hosted.opened()
    }

    /// Closes the databases that nobody holds and that have no work, without waiting until they count as idle.
    ///
    /// # Errors
    /// Node errors.
    pub fn close_unused(&self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move { self.hosted.waking.lock().await.close_all(&self.hosted).await })
    }

    /// Whether the local store has seen the first API key.
    ///
    /// # Errors
    /// Node errors.
    pub fn is_closed(&self) -> Result<bool, TransactionError> {
        Ok(self.main().node().store()?.snapshot().catalog_version(Marker::Closed.id()) != Version(0))
    }

    /// All databases by id, dropped ones included.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` or `FORBIDDEN` unless the caller is a cluster admin; node errors.
    pub fn list<'f>(&'f self, session: &'f Session) -> BoxFuture<'f, Result<Vec<DatabaseInfo>, TransactionError>> {
        Box::pin(async move {
            let mut attempt = self.main().begin_admin_read(session, Scope::Cluster).await?;
            Ok(registry::all(&mut attempt.transaction).await?)
        })
    }

    /// As [`Databases::list`], from the local store and for the process itself.
    ///
    /// # Errors
    /// Node errors.
    pub fn list_local(&self) -> Result<Vec<DatabaseInfo>, TransactionError> {
        Ok(self.hosted.select(|_| true)?)
    }

    /// Makes a token the cluster admin key of this name, and revokes any other key of that name. Idempotent. A token
    /// that was revoked stays revoked.
    ///
    /// # Errors
    /// `BAD_USER_INPUT`; `PRECONDITION_FAILED` during an upgrade; node errors.
    pub fn install_key<'f>(
        &'f self,
        name: &'f str,
        token: &'f Secret,
    ) -> BoxFuture<'f, Result<Installed, TransactionError>> {
        Box::pin(async move { Keys::of(self.main()).install(name, token).await })
    }

    /// The keys of all scopes that expire within 14 days and have no successor.
    ///
    /// # Errors
    /// Node errors.
    pub fn expiring_keys(&self) -> BoxFuture<'_, Result<Vec<KeyInfo>, TransactionError>> {
        Box::pin(async move { self.hosted.expiring_keys().await })
    }

    /// A master key that this node lacks although a live database seals its writes under it, by the local store.
    ///
    /// # Errors
    /// Node errors.
    pub fn missing_master_key(&self) -> Result<Option<(Fingerprint, String)>, TransactionError> {
        let own = self.main().node().master_keys().fingerprints();
        Ok(self.required_masters()?.into_iter().find(|(master, _)| !own.contains(master)))
    }

    /// Runs the periodic cleanup now: records token use, removes obsolete credentials and purges the dropped databases
    /// that are due.
    ///
    /// # Errors
    /// Node errors.
    pub fn clean_up(&self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move {
            self.hosted.flush_activity().await?;
            self.hosted.expire(self.hosted.now()).await?;
            self.hosted.purge().await
        })
    }
}

impl Hosted {
    fn now(&self) -> u64 {
        self.main.node().runtime().now_micros()
    }

    async fn read(&self, consistency: Consistency) -> Result<OpenTransaction, TransactionError> {
        let mut transaction = commit::begin(self.main.node(), consistency, self.main.default_deadline()).await?;
        transaction.read_only();
        Ok(transaction)
    }

    fn opened(&self) -> Vec<(String, Database)> {
        let directory = self.known();
        let others =
            directory.open.iter().map(|(id, open)| (directory.entries[id].name.clone(), open.database.clone()));
        [(MAIN_NAME.to_owned(), self.main.clone())].into_iter().chain(others).collect()
    }

    /// The owners of keys and audit logs, with their names for the log.
    fn owners(&self) -> Result<BTreeMap<DatabaseId, String>, TransactionError> {
        let live = self.select(DatabaseInfo::is_live)?.into_iter().map(|info| (info.id, info.name));
        Ok(live.chain([(CLUSTER, "(cluster)".to_owned())]).collect())
    }

    async fn expiring_keys(&self) -> Result<Vec<KeyInfo>, TransactionError> {
        let (mut transaction, now) = (self.read(Consistency::Stale).await?, self.now());
        let mut expiring = Vec::new();
        for owner in self.owners()?.into_keys() {
            let mut ring = KeyRing::read(&mut transaction, owner).await?;
            ring.0.retain(|key| key.is_current(now) && key.has_expired(now + EXPIRY_NOTICE));
            expiring.extend(ring.describe(&transaction)?);
            tokio::task::yield_now().await;
        }
        Ok(expiring)
    }
}
