//! All databases of a node. Each is opened on first use, from the replicated registry.

mod changes;
mod cleanup;
mod maintenance;
mod needed_keys;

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
use arc_swap::ArcSwap;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node};
use vivarium_storage::cipher::Fingerprint;
use vivarium_storage::runtime::{BoxFuture, Task};
use vivarium_storage::{DatabaseId, Version};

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
    others: ArcSwap<NameTable>,
}

/// The live databases other than `main`, as of one version of the registry.
#[derive(Default)]
struct NameTable {
    version: Version,
    slots: BTreeMap<String, Arc<Slot>>,
}

struct Slot {
    id: DatabaseId,
    name: String,
    database: OnceLock<Database>,
}

impl Databases {
    /// The databases of a node. Reads nothing, and needs no leader.
    pub fn new(node: Node, limits: Limits) -> Databases {
        let hosted = Hosted { main: Database::first(node, MAIN, limits), others: ArcSwap::default() };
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
    /// be returned; it refuses all requests.
    ///
    /// # Errors
    /// Node errors.
    pub fn get<'f>(&'f self, name: &'f str) -> BoxFuture<'f, Result<Option<Database>, TransactionError>> {
        Box::pin(async move {
            if name == MAIN_NAME {
                return Ok(Some(self.main().clone()));
            }
            for consistency in [Consistency::Stale, Consistency::Strong] {
                if let Some(slot) = self.hosted.name_table(consistency).await?.slots.get(name) {
                    return Ok(Some(self.hosted.open(slot)));
                }
            }
            Ok(None)
        })
    }

    /// The databases that are open on this node with their names, the oldest first.
    pub fn opened(&self) -> Vec<(String, Database)> {
        let mut opened = vec![(MAIN_NAME.to_owned(), self.main().clone())];
        for (name, slot) in &self.hosted.others.load().slots {
            opened.extend(slot.database.get().map(|database| (name.clone(), database.clone())));
        }
        opened.sort_by_key(|(_, database)| database.id());
        opened
    }

    /// The greatest [`Database::expiry_lag`] of the open databases.
    pub fn expiry_lag(&self) -> Duration {
        self.opened().iter().map(|(_, database)| database.expiry_lag()).max().unwrap_or_default()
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
        self.hosted.list()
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
        for (database, keyring) in self.main().node().keyrings()? {
            if let Some(master) = keyring.required_master().filter(|master| !own.contains(master))
                && let Some(info) = self.list_local()?.into_iter().find(|info| info.id == database && info.is_live())
            {
                return Ok(Some((master, info.name)));
            }
        }
        Ok(None)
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

    fn list(&self) -> Result<Vec<DatabaseInfo>, TransactionError> {
        Ok(registry::all_in(&self.main.node().store()?.snapshot())?)
    }

    async fn name_table(&self, consistency: Consistency) -> Result<Arc<NameTable>, TransactionError> {
        let mut transaction = self.read(consistency).await?;
        let version = Marker::Registry.version(&transaction);
        if self.others.load().version < version {
            let all = registry::all(&mut transaction).await?;
            self.others.rcu(|table| {
                if table.version < version { Arc::new(table.updated(version, &all)) } else { table.clone() }
            });
        }
        Ok(self.others.load_full())
    }

    fn open(&self, slot: &Slot) -> Database {
        let open = || {
            let database = self.main.sibling(slot.id, &slot.name);
            database.spawn_tasks();
            database
        };
        slot.database.get_or_init(open).clone()
    }

    /// All live databases. Opening one resumes its interrupted schema change; its schema is compiled only on demand.
    async fn open_all(&self) -> Result<Vec<Database>, TransactionError> {
        let table = self.name_table(Consistency::Stale).await?;
        Ok([self.main.clone()].into_iter().chain(table.slots.values().map(|slot| self.open(slot))).collect())
    }

    /// The owners of keys and audit logs, with their names for the log.
    fn owners(&self) -> Result<BTreeMap<DatabaseId, String>, TransactionError> {
        let live = self.list()?.into_iter().filter(DatabaseInfo::is_live).map(|info| (info.id, info.name));
        Ok(live.chain([(CLUSTER, "(cluster)".to_owned())]).collect())
    }

    async fn expiring_keys(&self) -> Result<Vec<KeyInfo>, TransactionError> {
        let (mut transaction, now) = (self.read(Consistency::Stale).await?, self.now());
        let mut expiring = Vec::new();
        for owner in self.owners()?.into_keys() {
            let mut ring = KeyRing::read(&mut transaction, owner).await?;
            ring.0.retain(|key| key.is_current(now) && key.has_expired(now + EXPIRY_NOTICE));
            expiring.extend(ring.describe(&transaction)?);
        }
        Ok(expiring)
    }
}

impl NameTable {
    /// The table of a newer registry. Databases that are still live stay open.
    fn updated(&self, version: Version, all: &[DatabaseInfo]) -> NameTable {
        let slot = |info: &DatabaseInfo| match self.slots.get(&info.name) {
            Some(slot) if slot.id == info.id => slot.clone(),
            _ => Arc::new(Slot { id: info.id, name: info.name.clone(), database: OnceLock::new() }),
        };
        let others = all.iter().filter(|info| info.is_live() && info.id != MAIN);
        NameTable { version, slots: others.map(|info| (info.name.clone(), slot(info))).collect() }
    }
}
