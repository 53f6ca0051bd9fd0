//! One database: the entry point for every request and every control-plane call.
//!
//! Its modules are layers, which `tests/database/layers.rs` lists. This file holds the parts of all of them.

pub(crate) mod access;
pub(crate) mod background;
mod catch_panic;
mod expiry;
mod failure;
mod files;
pub(crate) mod functions;
mod hash;
pub(crate) mod jobs;
mod kv;
pub(crate) mod lasting;
mod live;
pub(crate) mod lock;
pub(crate) mod maintenance;
mod member_keys;
mod metered;
mod past;
pub(crate) mod registry;
pub(crate) mod request;
mod retention;
mod sandbox;
pub(crate) mod schema_change;
pub(crate) mod state;
pub(crate) mod transact;
mod words;

use crate::auth::Authenticator;
use crate::catalog::{DeltaLink, EncodedCatalog};
use crate::memory::MemoryBudget;
use crate::plan::Limits;
use crate::sdl::SchemaError;
use crate::stored_catalog::{apply_delta, read_catalog};
use crate::view::VectorCache;
use crate::write::Sequences;
use crate::{ApiError, Catalog, Session, TransactionError, blind_keys, commit};
use arc_swap::ArcSwap;
use lasting::Lasting;
use registry::Registration;
use request::{operation, response};
use schema_change::ActiveChanges;
use state::compiled_schema::CompiledSchema;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;
use vivarium_consensus::{Consistency, Node, ReadSet, Transaction};
use vivarium_storage::engine::catalog_key;
use vivarium_storage::meter::{Claim, ClaimSource, RequestMemory};
use vivarium_storage::runtime::{BoxFuture, Task};
use vivarium_storage::{Cell, DatabaseId, Space, Version, runtime};

pub use crate::plan::as_of::Moment;
pub use access::access_report::AccessReport;
pub use expiry::{ClockJump, ExpiryStatus};
pub use files::{Download, FileToken};
pub use functions::{
    Attachment, DestinationLimits, Endpoints, HookRequest, HookResponse, NamedSecret, ObjectStore, Outgoing, SecretSlot,
};
#[cfg(madsim)]
pub use functions::{Exception, WitnessedCall, WitnessedRead, observe_exceptions, started_exports};
pub use functions::{LogLevel, LogLine, ModuleSource, PAYLOAD_BYTES_MAX, PendingAction};
pub use jobs::{
    Delivery, JobAction, JobInfo, JobKind, JobSelection, JobSet, JobState, JobStatus, MAIL_LANE, MailDelivery,
    MailOutcome, Pause, RejectionScope, Reply, paused_queue_of,
};
#[cfg(madsim)]
pub use jobs::{QueueRow, QueueWrites, begin_queue_journal};
pub use live::{ConnectedSession, EndReason, LiveMetrics, Message, Subscription, SubscriptionEnd};
pub use maintenance::encryption::EncryptionStatus;
pub use maintenance::erasure::ErasureCount;
pub use maintenance::leftovers::{ClearHistory, PurgedCollection, RemovedValues};
pub use maintenance::verify::{IndexInfo, VerifyReport, verify};
pub use registry::{CopyOrigin, CopyState, DatabaseInfo, MAIN, MAIN_NAME, Quotas, backup_filter};
pub use request::response::naming_timeout;
pub use request::warning_log::log_response_warnings;
#[cfg(madsim)]
pub use request::witness::{Draws, Witness, WitnessedCommit};
pub use request::{Cancellation, Explain, OperationKind, Request, Response, Timing, TraceContext, VersionedRecord};
pub use sandbox::{RuleMatch, Sandbox, Writer};
#[doc(hidden)]
pub use schema_change::SchemaChangeStep as Step;
pub use schema_change::{
    Applied, ApplyOptions, Change, MigrationSource, Progress, ProgressReport, RunningChange, Safety, SchemaChangeStep,
    SchemaOwner, SchemaVersion, apply, resume,
};
pub use state::counters::Counters;
pub use state::index_usage::IndexUse;
pub use state::memory_use::{CacheEntries, SharedMemory};
pub use state::size::Size;

/// How long [`Database::catalog`] waits for a leader.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(30);

/// A database served by a node. Cheap to clone.
#[derive(Clone)]
pub struct Database {
    inner: Arc<Inner>,
}

vivarium_storage::thread_safe!(Database: inner);

struct Inner {
    node: Node,
    id: DatabaseId,
    /// Selects its [`Endpoints`]. Empty if it was opened by id, unless it is `main`.
    name: String,
    limits: Limits,
    compiled_schema: ArcSwap<CompiledSchema>,
    /// The last catalog that a transaction of this node has tried to commit, while its session keeps that.
    expected_catalog: Mutex<Weak<EncodedCatalog>>,
    active_changes: ActiveChanges,
    lasting: Arc<Lasting>,
    authenticator: Authenticator,
    registration: Registration,
    shared: Arc<Shared>,
    functions: functions::Functions,
    expiry: expiry::Expiry,
    /// Its background work, which ends with it.
    tasks: OnceLock<[Task; 4]>,
}

/// What all databases of a node share.
struct Shared {
    subscriptions: Arc<live::SubscriptionRegistry>,
    memory: MemoryBudget,
    /// The part of `memory` that running requests hold.
    requests: Arc<RequestMemory>,
    /// The part of `memory` for vector caches.
    vector_memory: MemoryBudget,
    plans: state::plan_cache::PlanMemory,
    engines: functions::Engines,
    outbox: jobs::Outbox,
    failures: background::Failures,
    /// When the node opened its first database.
    started_micros: i64,
    /// See [`Database::trust_clock`].
    trusts_clock: AtomicBool,
    /// See [`Database::skip_schedules`].
    skips_schedules: AtomicBool,
}

/// The errors of control-plane calls.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The SDL has errors.
    #[error("the schema has {}", crate::counted(.0.len(), "error"))]
    Schema(Vec<SchemaError>),
    /// These changes lose data or break clients, and were neither accepted nor forced. Nothing was applied.
    #[error("nothing was applied, because this breaks clients or loses data:{}", lines(.0))]
    Breaking(Vec<Change>),
    /// Existing data violates the change, or is still being deleted. Nothing was applied.
    #[error("{0}")]
    Refused(String),
    /// Another client changed the schema concurrently.
    #[error("the schema is at version {found}, not {expected}: review the diff again")]
    VersionMismatch {
        /// The version that the caller had seen.
        expected: u32,
        /// The version that is applied.
        found: u32,
    },
    /// The SDL is that of an earlier schema version, which has since been replaced.
    #[error("this was version {version} of the schema, which is at version {found}")]
    Outdated {
        /// The version that had this SDL.
        version: u32,
        /// The version that is applied.
        found: u32,
    },
    /// An error from the consensus layer.
    #[error(transparent)]
    Consensus(#[from] vivarium_consensus::Error),
}

fn lines(changes: &[Change]) -> String {
    changes.iter().map(|change| format!("\n{change}")).collect()
}

impl TransactionError {
    /// The error to report. The message of an `INTERNAL_SERVER_ERROR` is for the log, not for the client.
    pub fn into_failure(self) -> ApiError {
        response::failure(self)
    }
}

impl Database {
    /// Opens a database of a node. An interrupted schema change resumes while requests are served. A database without a
    /// catalog is empty, and waits for a schema.
    ///
    /// # Errors
    /// Node errors.
    pub fn open(node: Node, database: DatabaseId, limits: Limits) -> BoxFuture<'static, Result<Database, Error>> {
        Box::pin(async move {
            let opened = Database::first(node, database, limits);
            opened.load().await?;
            opened.spawn_tasks();
            Ok(opened)
        })
    }

    /// Executes one GraphQL request. Never fails: errors are reported in the response.
    pub fn execute(&self, request: Arc<Request>, session: &Session) -> impl Future<Output = Response> + Send + use<> {
        let first = self.execute_unless_action(request.clone(), session);
        let (database, session) = (self.clone(), session.clone());
        async move {
            let response = first.await;
            if response.pending_action.is_none() {
                return response;
            }
            database.execute_action(request.clone(), &session, request.timeout).await
        }
    }

    /// As [`Database::execute`], but an action is not begun: its response has [`PendingAction::NotBegun`]. So a server
    /// may restart any query, and can run an action outside its admission control.
    pub fn execute_unless_action(
        &self,
        request: Arc<Request>,
        session: &Session,
    ) -> impl Future<Output = Response> + Send + use<> {
        // The work is boxed already, and starts at the first poll.
        runtime::offload(operation::preparing(&request), operation::execute(self.clone(), request, session.clone()))
    }

    /// The plan of an operation as human-readable text, without running it.
    ///
    /// # Errors
    /// A response with the errors that would have rejected the operation.
    pub fn explain<'f>(&'f self, request: Request, session: &'f Session) -> BoxFuture<'f, Result<String, Response>> {
        Box::pin(async move {
            runtime::offload(operation::preparing(&request), operation::explain(self.clone(), request, session.clone()))
                .await
        })
    }

    /// The generated SDL and the schema version that it belongs to (an ETag).
    ///
    /// # Errors
    /// Node errors.
    pub fn api(&self) -> BoxFuture<'_, Result<(Arc<str>, u32), Error>> {
        Box::pin(async move {
            let compiled_schema = self.latest_schema().await?;
            Ok((compiled_schema.admin_api.generated().sdl.clone(), compiled_schema.catalog.version))
        })
    }

    /// The newest catalog.
    ///
    /// # Errors
    /// Node errors.
    pub fn catalog(&self) -> BoxFuture<'_, Result<Arc<Catalog>, ApiError>> {
        Box::pin(async move {
            let begun = commit::begin(self.node(), Consistency::Strong, runtime::now() + CATALOG_TIMEOUT).await;
            let mut transaction = begun.map_err(|error| response::failure(error.into()))?;
            transaction.read_only();
            let compiled_schema =
                self.compiled_schema(&mut transaction).await.map_err(|error| response::failure(error.into()))?;
            Ok(compiled_schema.catalog.clone())
        })
    }

    /// Waits until the newest schema has another version than `seen`, and returns that version.
    ///
    /// # Errors
    /// Node errors.
    pub fn next_schema_version(&self, seen: u32) -> BoxFuture<'_, Result<u32, TransactionError>> {
        Box::pin(async move {
            loop {
                let mut transaction = commit::begin(self.node(), Consistency::Strong, self.default_deadline()).await?;
                transaction.read_only();
                let version = self.compiled_schema(&mut transaction).await?.catalog.version;
                if version != seen {
                    return Ok(version);
                }
                let mut reads = ReadSet::default();
                reads.key(Space::Meta, &catalog_key(self.id()));
                // It begins at the snapshot, so it also notices a commit that has come since.
                let changed = self.node().watch(reads, transaction.version())?;
                drop(transaction);
                changed.await;
            }
        })
    }

    /// The version of the schema that it served last; 0 before any.
    pub fn schema_version(&self) -> u32 {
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

    /// The limits of its operations.
    pub fn limits(&self) -> &Limits {
        &self.inner.limits
    }

    /// The memory budget of the node, which all its databases share.
    pub fn memory(&self) -> &MemoryBudget {
        &self.inner.shared.memory
    }

    /// The part of that budget which running requests hold.
    pub fn request_memory(&self) -> &Arc<RequestMemory> {
        &self.inner.shared.requests
    }

    /// The part of that budget which the vector caches of all databases hold.
    pub fn vector_cache_bytes(&self) -> usize {
        self.inner.shared.vector_memory.bytes()
    }

    /// The first handle of a node. It has read nothing yet: the first request loads the catalog.
    pub(crate) fn first(node: Node, id: DatabaseId, limits: Limits) -> Database {
        let memory = MemoryBudget::new(limits.node_memory_bytes_max);
        let shared = Shared {
            subscriptions: Arc::new(live::SubscriptionRegistry::new(&limits, &memory)),
            engines: functions::Engines::new(&limits, &memory),
            requests: Arc::new(RequestMemory::new(&memory)),
            vector_memory: VectorCache::budget(&memory, limits.vector_cache_bytes_max),
            plans: state::plan_cache::PlanMemory::new(&limits),
            memory,
            outbox: jobs::Outbox::default(),
            failures: background::Failures::default(),
            started_micros: i64::try_from(node.runtime().now_micros()).unwrap_or(i64::MAX),
            trusts_clock: AtomicBool::new(false),
            skips_schedules: AtomicBool::new(false),
        };
        node.set_claim_source(ClaimSource { memory: shared.requests.clone(), bytes_max: limits.memory_bytes_max });
        let lasting = Lasting::new(&node, id);
        Database::new(node, lasting, if id == MAIN { MAIN_NAME } else { "" }, limits, Arc::new(shared))
    }

    fn new(node: Node, lasting: Arc<Lasting>, name: &str, limits: Limits, shared: Arc<Shared>) -> Database {
        let id = lasting.id;
        let inner = Inner {
            compiled_schema: ArcSwap::from_pointee(CompiledSchema::new(Version(0), Catalog::default(), &limits)),
            expected_catalog: Mutex::default(),
            active_changes: ActiveChanges::default(),
            lasting,
            authenticator: Authenticator::new(node.runtime().clone()),
            registration: Registration::new(id),
            expiry: expiry::Expiry::default(),
            tasks: OnceLock::new(),
            shared,
            functions: functions::Functions::default(),
            node,
            id,
            name: name.to_owned(),
            limits,
        };
        Database { inner: Arc::new(inner) }
    }

    /// Adopts an older release's pending schema change, and loads the newest catalog.
    pub(crate) async fn load(&self) -> Result<(), Error> {
        schema_change::adopt(self.node(), self.id()).await?;
        self.latest_schema().await?;
        self.expire_overdue().await;
        Ok(())
    }

    /// A database is closed while its [`agenda`] shows no work for these.
    pub(crate) fn spawn_tasks(&self) {
        self.inner.tasks.get_or_init(|| {
            [
                self.repeat(schema_change::Resumption::default()),
                self.repeat(expiry::Deletion),
                self.repeat(jobs::Lanes::default()),
                self.repeat(maintenance::sweep::Sweep),
            ]
        });
    }

    pub(crate) fn sequences(&self) -> &Sequences {
        &self.inner.lasting.sequences
    }

    /// An empty claim on the memory of the node's requests.
    pub(crate) fn claim_memory(&self, deadline: runtime::Instant) -> Claim {
        self.inner.shared.requests.claim(deadline, self.inner.limits.memory_bytes_max)
    }

    /// An empty claim on the memory of the node's requests, for work whose caller keeps track of the time.
    pub fn untimed_claim(&self) -> Claim {
        self.inner.shared.requests.untimed_claim(self.inner.limits.memory_bytes_max)
    }

    pub(crate) fn default_deadline(&self) -> runtime::Instant {
        runtime::now() + Duration::from_millis(self.inner.limits.timeout_ms)
    }

    /// The compiled schema of the newest catalog.
    async fn latest_schema(&self) -> Result<Arc<CompiledSchema>, Error> {
        let mut transaction = commit::begin(self.node(), Consistency::Strong, self.default_deadline()).await?;
        transaction.read_only();
        Ok(self.compiled_schema(&mut transaction).await?)
    }

    /// The compiled schema of a transaction's snapshot. Recompiled when the catalog has changed.
    pub(crate) async fn compiled_schema(
        &self,
        transaction: &mut Transaction,
    ) -> vivarium_consensus::Result<Arc<CompiledSchema>> {
        let current = self.inner.compiled_schema.load_full();
        let version = transaction.catalog_version(self.id());
        let has_key_arrived = || blind_keys::unlock_available(transaction, self.id(), &current.catalog);
        if version == current.version && !(current.is_locked && has_key_arrived()?) {
            return Ok(current);
        }
        if version < current.version {
            // Another request has loaded a catalog that is newer than this snapshot: retry with a new one.
            return Err(vivarium_consensus::Error::Conflict);
        }
        let cells = transaction.get_many(Space::Meta, &[catalog_key(self.id())]).await?;
        let (version, catalog) = match cells.into_iter().next().flatten() {
            None => (version, Arc::default()),
            Some(cell) => (cell.version, self.decode_catalog(transaction, &current, cell)?),
        };
        blind_keys::unlock_available(transaction, self.id(), &catalog)?;
        let mut compiled_schema = CompiledSchema::new(version, catalog, &self.inner.limits);
        compiled_schema.vectors =
            VectorCache::new(compiled_schema.catalog.clone(), version, &self.inner.shared.vector_memory);
        let compiled_schema = Arc::new(compiled_schema);
        if compiled_schema.catalog.version > 0 && !self.inner.lasting.has_warned.swap(true, Relaxed) {
            for warning in crate::sdl::stored_warnings(&compiled_schema.catalog) {
                tracing::warn!(database = self.id().0, warning, "the stored schema needs a correction");
            }
            for warning in compiled_schema.catalog.analyzer_warnings() {
                tracing::warn!(database = self.id().0, warning, "a full-text index can be rebuilt");
            }
        }
        self.inner.compiled_schema.store(compiled_schema.clone());
        Ok(compiled_schema)
    }

    /// Notes a catalog that is about to be committed, so that this node need not decode it.
    fn expect_catalog(&self, encoded: &Arc<EncodedCatalog>) {
        *self.inner.expected_catalog.lock().unwrap_or_else(PoisonError::into_inner) = Arc::downgrade(encoded);
    }

    fn decode_catalog(
        &self,
        transaction: &Transaction,
        current: &CompiledSchema,
        cell: Cell,
    ) -> vivarium_consensus::Result<Arc<Catalog>> {
        if DeltaLink::of(&cell.value).is_some_and(|link| link.after == current.version) {
            return apply_delta(&cell.value, Catalog::clone(&current.catalog)).map(Arc::new);
        }
        let expected = self.inner.expected_catalog.lock().unwrap_or_else(PoisonError::into_inner).upgrade();
        let known = expected.and_then(|expected| expected.decoded(&cell.value));
        known.map_or_else(|| read_catalog(transaction, self.id(), cell).map(Arc::new), Ok)
    }
}
