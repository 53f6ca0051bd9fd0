//! One database: the way in for every request, and for everything that the control plane does.

mod authenticate;
pub mod bulk;
mod compiled_schema;
mod fingerprint;
mod index_usage;
mod mutate;
mod operation;
mod request;
mod response;
mod schema_change;
mod size;
mod sweep;
mod verify;

use crate::plan::Limits;
use crate::sdl::SchemaError;
use crate::write::Sequences;
use crate::{Catalog, Session};
use arc_swap::ArcSwap;
use compiled_schema::CompiledSchema;
use index_usage::IndexUsage;
use schema_change::ActiveChanges;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tracing::Instrument;
use vivarium_consensus::{Consistency, Node, Transaction};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::{DatabaseId, Error as StorageError, Space, Version, runtime};

pub use index_usage::IndexUse;
pub use request::{Explain, Request, Response, Timing};
pub use schema_change::{
    Applied, ApplyOptions, Change, Progress, ProgressReport, Safety, SchemaVersion, Step, apply, resume,
};
pub use size::Size;
pub use verify::{IndexInfo, VerifyReport, verify};

/// A database served by a node. Cheap to clone.
#[derive(Clone)]
pub struct Database {
    inner: Arc<Inner>,
}

struct Inner {
    node: Node,
    id: DatabaseId,
    limits: Limits,
    sequences: Sequences,
    compiled_schema: ArcSwap<CompiledSchema>,
    active_changes: ActiveChanges,
    uses: IndexUsage,
}

/// The errors of control-plane calls.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The SDL has errors.
    #[error("the schema has {} errors", .0.len())]
    Schema(Vec<SchemaError>),
    /// These changes lose data or break clients, and were neither accepted nor forced. Nothing was applied.
    #[error("nothing was applied, for this breaks clients or loses data:{}", lines(.0))]
    Breaking(Vec<Change>),
    /// The data does not fit the change. Nothing was applied.
    #[error("{0}")]
    Refused(String),
    /// Another client changed the schema in between.
    #[error("the schema is at version {found}, not {expected}: look at the difference again")]
    VersionMismatch {
        /// The version that the caller had seen.
        expected: u32,
        /// The version that is applied.
        found: u32,
    },
    /// The text was the schema once, and another one has taken its place.
    #[error("this was version {version} of the schema, which is at version {found}")]
    Outdated {
        /// The version that it was.
        version: u32,
        /// The version that is applied.
        found: u32,
    },
    /// The layer below.
    #[error(transparent)]
    Consensus(#[from] vivarium_consensus::Error),
}

fn lines(changes: &[Change]) -> String {
    changes.iter().map(|change| format!("\n{change}")).collect()
}

impl Database {
    /// Opens a database of a node. A schema change that was interrupted goes on while requests are answered. A database without
    /// a catalog is empty, and waits for a schema.
    ///
    /// # Errors
    /// Those of the node.
    pub async fn open(node: Node, database: DatabaseId, limits: Limits) -> Result<Database, Error> {
        schema_change::adopt(&node, database).await?;
        let empty = CompiledSchema::new(Version(0), Catalog::default(), &limits);
        let sequences = Sequences::new(node.clone(), database);
        let compiled_schema = ArcSwap::from_pointee(empty);
        let (active_changes, uses) = (ActiveChanges::default(), IndexUsage::default());
        let inner = Inner { node, id: database, limits, sequences, compiled_schema, active_changes, uses };
        let opened = Database { inner: Arc::new(inner) };
        opened.newest().await?;
        runtime::spawn("schema change", schema_change::resume_interrupted(Arc::downgrade(&opened.inner))).detach();
        runtime::spawn("sweep", sweep::run(Arc::downgrade(&opened.inner))).detach();
        Ok(opened)
    }

    /// Answers one GraphQL request. Never fails: what goes wrong is in the answer.
    pub async fn execute(&self, request: Request, session: &Session) -> Response {
        let Session { .. } = session;
        let (database, preparing) = (self.clone(), operation::preparing(&request));
        let answered = async move { operation::execute(&database, &request).await };
        // What it logs belongs to the request, whatever thread it is on.
        runtime::offload(preparing, answered.in_current_span()).await
    }

    /// The plan of an operation without running it, as text for people.
    ///
    /// # Errors
    /// The failures that the operation would have been refused with, as a response.
    pub async fn explain(&self, request: Request, session: &Session) -> Result<String, Response> {
        let Session { .. } = session;
        let (database, preparing) = (self.clone(), operation::preparing(&request));
        runtime::offload(preparing, async move { operation::explain(&database, &request).await }).await
    }

    /// The generated SDL and the schema version that it belongs to (an ETag).
    ///
    /// # Errors
    /// Those of the node.
    pub async fn api(&self) -> Result<(Arc<str>, u32), Error> {
        let compiled_schema = self.newest().await?;
        Ok((compiled_schema.api.clone(), compiled_schema.catalog.version))
    }

    /// The version of the schema that it served last; 0 before any.
    pub fn served(&self) -> u32 {
        self.inner.compiled_schema.load().catalog.version
    }

    /// The node that serves it.
    pub fn node(&self) -> &Node {
        &self.inner.node
    }

    /// Which database of the node it is.
    pub fn id(&self) -> DatabaseId {
        self.inner.id
    }

    /// What the newest catalog serves.
    async fn newest(&self) -> Result<Arc<CompiledSchema>, Error> {
        let deadline = runtime::now() + Duration::from_millis(self.inner.limits.timeout_ms);
        let mut transaction = self.node().begin(Consistency::Strong, deadline).await?;
        transaction.read_only();
        Ok(self.compiled_schema(&mut transaction).await?)
    }

    /// What the catalog of a transaction's snapshot serves. Derived anew when it has changed.
    async fn compiled_schema(&self, transaction: &mut Transaction) -> vivarium_consensus::Result<Arc<CompiledSchema>> {
        let current = self.inner.compiled_schema.load_full();
        let version = transaction.catalog_version(self.id());
        if version == current.version {
            return Ok(current);
        }
        if version < current.version {
            // Another request has loaded a catalog that is newer than this snapshot: retry with a new one.
            return Err(vivarium_consensus::Error::Conflict);
        }
        let cells = transaction.get_many(Space::Meta, &[catalog_key(self.id())]).await?;
        let (version, catalog) = match cells.into_iter().next().flatten() {
            None => (version, Catalog::default()),
            Some(cell) => (cell.version, read_catalog(&cell.value)?),
        };
        let compiled_schema = Arc::new(CompiledSchema::new(version, catalog, &self.inner.limits));
        self.inner.compiled_schema.store(compiled_schema.clone());
        Ok(compiled_schema)
    }
}

fn read_catalog(bytes: &[u8]) -> vivarium_consensus::Result<Catalog> {
    serde_json::from_slice(bytes).map_err(|error| {
        let corrupt = StorageError::Corrupt { what: "catalog", path: PathBuf::new(), detail: error.to_string() };
        vivarium_consensus::Error::Storage(corrupt)
    })
}
