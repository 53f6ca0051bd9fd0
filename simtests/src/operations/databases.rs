//! Further databases beside the workload's: an operator changes the registry, and sessions write to them.
//!
//! A change is retried until it is known to have happened. An earlier attempt then conflicts, since it read the registry.

use super::{Nodes, RETRY_DELAY, note};
use crate::check::Violation;
use crate::check::databases::{DatabaseModel, Life};
use crate::node::NodeHandle;
use crate::plan::DatabaseChange;
use crate::workload::Reply;
use madsim::time::sleep;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use vivarium_schema::database::{ApplyOptions, DatabaseInfo, Quotas};
use vivarium_schema::{Code, Database, Databases, Request, Session, TransactionError};
use vivarium_storage::runtime::sometimes;

/// Its collection has the name and the number of one in many workloads, so only the database keeps them apart.
const SCHEMA: &str = "type Entry @collection { id: ID! number: Int! @unique serial: Int! @autoIncrement }";
const READ: &str = "query { entries(first: 1000) { nodes { number } } }";
/// How often a session looks whether its database is there yet.
const WAITS_MAX: usize = 50;

/// The operator of further databases. Cheap to clone.
#[derive(Clone)]
pub(super) struct Tenants {
    nodes: Nodes,
    model: Model,
}

#[derive(Clone, Default)]
struct Model(Arc<Mutex<DatabaseModel>>);

impl Model {
    fn get(&self) -> MutexGuard<'_, DatabaseModel> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Tenants {
    pub fn new(nodes: Nodes) -> Tenants {
        Tenants { nodes, model: Model::default() }
    }

    /// Makes a change, if it applies. A name has at most one dropped database, so that a retry means the same one.
    pub async fn change(&self, name: u64, change: DatabaseChange) -> Result<(), Violation> {
        let name = name_of(name);
        let find = |life| self.model.get().find(&name, life);
        let (id, life) = match (change, find(Life::Live), find(Life::Dropped)) {
            (DatabaseChange::Create, None, _) => return self.create(&name).await,
            (DatabaseChange::Drop, Some(id), None) => (id, Life::Dropped),
            (DatabaseChange::Undrop, None, Some(id)) => (id, Life::Live),
            (DatabaseChange::Purge, _, Some(id)) => (id, Life::Purged),
            _ => return Ok(()),
        };
        self.move_to(id, &name, change, life).await
    }

    /// Writes and reads in one session, which keeps its database open whatever happens to that.
    pub async fn write(&self, name: u64, records: u64, pause: Duration) -> Result<(), Violation> {
        let name = name_of(name);
        for _ in 0..WAITS_MAX {
            if self.model.get().find(&name, Life::Live).is_some() {
                break;
            }
            sleep(RETRY_DELAY).await;
        }
        let (handle, model) = (self.nodes.any().await, self.model.clone());
        let node = handle.clone();
        let session = handle.run(move |databases| async move {
            let Ok(Some(database)) = databases.get(&name).await else { return Ok(()) };
            for _ in 0..records {
                write(&database, &model, &node).await?;
                read(&database, &model).await?;
                sleep(pause).await;
            }
            Ok(())
        });
        session.await.unwrap_or(Ok(()))
    }

    /// Drops and purges a copy, whole or not. The audit then looks for its remains.
    pub async fn discard(&self, id: u32, name: &str) -> Result<(), Violation> {
        self.send(name, DatabaseChange::Drop).await;
        self.send(name, DatabaseChange::Purge).await;
        self.model.get().discard(id, name)
    }

    /// Waits for the purges, which must leave nothing. Then brings the dropped databases back, for the audit.
    pub async fn finish(&self) -> Result<(), Violation> {
        if !self.model.get().all(Life::Purged).is_empty() {
            while self.registry().await.iter().any(|info| info.purging) {
                sleep(RETRY_DELAY).await;
            }
            sometimes("a purge of a database has ended");
        }
        let dropped = self.model.get().all(Life::Dropped);
        for (id, name) in dropped {
            if self.model.get().find(&name, Life::Live).is_none() {
                self.move_to(id, &name, DatabaseChange::Undrop, Life::Live).await?;
            }
        }
        Ok(())
    }

    /// Reads and verifies each live database through a drawn node, and looks for the remains of purged ones.
    pub async fn audit(&self) -> Result<(), Violation> {
        let (live, purged) = {
            let model = self.model.get();
            (model.all(Life::Live), model.all(Life::Purged))
        };
        if live.is_empty() && purged.is_empty() {
            return Ok(());
        }
        self.check_registry().await?;
        for (id, name) in live {
            let audit = async |handle: NodeHandle| {
                let (name, model) = (name.clone(), self.model.clone());
                handle.run(move |databases| async move { audit(&databases, id, &name, &model).await }).await?
            };
            self.nodes.insist(audit).await?;
        }
        let point = self.nodes.insist(async |handle: NodeHandle| handle.recovery_point(0).await).await;
        self.model.get().check_purged(&point.cells)
    }

    async fn create(&self, name: &str) -> Result<(), Violation> {
        self.send(name, DatabaseChange::Create).await;
        let registry = self.registry().await;
        let created = registry.iter().find(|info| info.name == name && info.dropped_at.is_none());
        let missing = || Violation::new("databases", "registry", format!("{name} was created, and is not listed"));
        let id = created.ok_or_else(missing)?.id.0;
        let declare = async |handle: NodeHandle| {
            let name = name.to_owned();
            let declared = handle.run(move |databases| async move {
                let database = databases.get(&name).await.ok()?.filter(|database| database.id().0 == id)?;
                let applied = database.apply_schema(SCHEMA, ApplyOptions::default()).await;
                applied.inspect_err(|error| note(&format!("{name} has no schema yet: {error:?}"))).ok().map(drop)
            });
            declared.await?
        };
        self.nodes.insist(declare).await;
        if self.model.get().find(name, Life::Dropped).is_some() {
            sometimes("a database takes the name of a dropped one");
        }
        self.model.get().create(id, name)
    }

    async fn move_to(&self, id: u32, name: &str, change: DatabaseChange, life: Life) -> Result<(), Violation> {
        if life == Life::Live {
            sometimes("a dropped database is brought back");
            self.model.get().reopen(id);
        }
        self.send(name, change).await;
        self.model.get().enter(id, life);
        self.check_registry().await
    }

    /// Returns once the change is acknowledged, or refused because it has happened.
    async fn send(&self, name: &str, change: DatabaseChange) {
        let attempt = async |handle: NodeHandle| {
            let name = name.to_owned();
            handle.run(move |databases| async move { send(&databases, &name, change).await }).await?
        };
        self.nodes.insist(attempt).await;
        note(&format!("{change:?} of {name} is done"));
    }

    async fn check_registry(&self) -> Result<(), Violation> {
        // Copies are discarded meanwhile.
        let before = self.model.get().clone();
        before.check_registry(&self.registry().await)
    }

    pub async fn registry(&self) -> Vec<DatabaseInfo> {
        let list = async |handle: NodeHandle| {
            handle.run(|databases| async move { databases.list(&Session::admin()).await.ok() }).await?
        };
        self.nodes.insist(list).await
    }
}

fn name_of(number: u64) -> String {
    format!("tenant-{number}")
}

/// `None` if the change may not have happened.
async fn send(databases: &Databases, name: &str, change: DatabaseChange) -> Option<()> {
    let admin = Session::admin();
    let (changed, repeated) = match change {
        DatabaseChange::Create => (databases.create(&admin, name, Quotas::default()).await, Code::UniqueViolation),
        DatabaseChange::Drop => (databases.drop_database(&admin, name).await, Code::NotFound),
        DatabaseChange::Undrop => (databases.undrop(&admin, name).await, Code::NotFound),
        DatabaseChange::Purge => (databases.purge(&admin, name).await, Code::NotFound),
    };
    match changed {
        Ok(_) => Some(()),
        Err(TransactionError::Failed(failure)) if failure.code == repeated => Some(()),
        Err(_) => None,
    }
}

async fn execute(database: &Database, query: String) -> Result<Reply, Violation> {
    let response = database.execute(Request { query, ..Request::default() }.into(), &Session::admin()).await;
    Reply::parse(&response.body, None).map_err(|error| Violation::new("databases", "malformed-answer", error))
}

async fn write(database: &Database, model: &Model, node: &NodeHandle) -> Result<(), Violation> {
    let Some(write) = model.get().begin_write(database.id().0) else { return Ok(()) };
    let mutation = format!("mutation {{ createEntry(data: {{ number: {} }}) {{ entry {{ id }} }} }}", write.record);
    let reply = execute(database, mutation).await?;
    note(&format!("record {} into database {}: {:?}", write.record, database.id().0, reply.errors));
    match reply.errors.first() {
        // The answer of a node whose power is cut reaches no client.
        None if node.is_off() => Ok(()),
        None => {
            sometimes("a further database takes a write");
            model.get().acknowledge(write)
        }
        Some((code, _)) => {
            if code == "NOT_FOUND" {
                sometimes("a session outlives its database");
            }
            Ok(())
        }
    }
}

/// False if the read was not answered with data.
async fn read(database: &Database, model: &Model) -> Result<bool, Violation> {
    let expected = model.get().acknowledged(database.id().0);
    let reply = execute(database, READ.to_owned()).await?;
    let Some(nodes) = reply.data["entries"]["nodes"].as_array() else { return Ok(false) };
    let found: BTreeSet<u64> = nodes.iter().filter_map(|node| node["number"].as_u64()).collect();
    model.get().check_read(database.id().0, &expected, &found).map(|()| true)
}

/// `None` if the node cannot answer now.
async fn audit(databases: &Databases, id: u32, name: &str, model: &Model) -> Option<Result<(), Violation>> {
    let database = databases.get(name).await.ok()?.filter(|database| database.id().0 == id)?;
    if let Some(problem) = database.verify().await.ok()?.problems.first() {
        return Some(Err(Violation::new("databases", "index-differs", format!("{name}: {problem}"))));
    }
    read(&database, model).await.map(|is_answered| is_answered.then_some(())).transpose()
}
