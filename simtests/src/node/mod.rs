//! A whole node without HTTP inside the simulation: opened on a folder as the server opens it, with the maintenance
//! tasks of its [`Databases`], and called through a [`NodeHandle`].
//!
//! The node dies with its simulated machine; the handle then returns no responses.

mod access;
mod backup;
mod deliveries;
mod encryption;
mod handle;
mod interactive;
mod ledger;
mod notes;
mod schema_edit;
mod shards;
mod shop;
mod sign_in;
mod visits;

pub use encryption::{MASTER_KEYS, master_keys};
pub use handle::{AdminResult, NodeHandle};
pub use notes::Pull;
pub use shop::relabel_lines;

use crate::check::replica::Dump;
use crate::check::resources::Held;
use crate::destinations;
use crate::plan::Knobs;
use crate::releases;
use crate::simfs::Drive;
use crate::timeline;
use crate::trace;
use crate::workload::schema_change;
use crate::workload::{Reply, Workloads};
use handle::NodeRequest;
use madsim::time::sleep;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use vivarium_consensus::{
    ClusterOptions, Consistency, Error as NodeError, Node, NodeOptions, NodeStatus, Role, Token, TwoPhaseOptions,
};
use vivarium_schema::bulk::{Bulk, BulkBatch};
use vivarium_schema::database::{ApplyOptions, Error};
use vivarium_schema::plan::Limits;
use vivarium_schema::{Database, Databases, Session};
use vivarium_storage::runtime::{Runtime, now};
use vivarium_storage::{StoreOptions, WalOptions};

/// The limit of the log's queue: far more than the workload has in flight.
const QUEUE_BYTES_MAX: usize = 8 << 20;
/// After this much virtual time without a response, a call counts as hung.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// How often a node publishes its status.
const STATUS_INTERVAL: Duration = Duration::from_millis(10);
/// The delay between attempts to open the database of a node that cannot read yet, or to read from one that is
/// reopening.
const RETRY: Duration = Duration::from_millis(50);

/// After this a joining node tries another member.
const JOIN_TIME_MAX: Duration = Duration::from_secs(5);
/// How long raising the feature level may take.
const FLOOR_TIME_MAX: Duration = Duration::from_secs(30);
/// The pause before that next attempt.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The deadline of a membership change or leadership transfer.
pub const CHANGE_TIME_MAX: Duration = Duration::from_secs(10);

/// How a node is opened.
#[derive(Clone, Debug)]
pub struct StartOptions {
    /// The number of its machine; 0 when it opens a crash image.
    pub number: u64,
    /// Its data folder.
    pub dir: PathBuf,
    /// Sizes.
    pub knobs: Knobs,
    /// The seed of its runtime.
    pub seed: u64,
    /// How far its wall clock is off.
    pub skew_micros: i64,
    /// Its role at startup.
    pub start: Start,
    /// The recorder of its folder, if there is one.
    pub drive: Option<Drive>,
    /// The store was corrupted on purpose, so it may be rebuilt. A crash alone must never cause that.
    pub is_rotten: bool,
    /// Where the node publishes its status.
    pub status: SharedStatus,
}

/// The latest status of a node; `None` while it is not running.
pub type SharedStatus = Arc<Mutex<Option<NodeStatus>>>;

/// The role in which a node starts.
#[derive(Clone, Debug)]
pub enum Start {
    /// A standalone node.
    Alone {
        /// Declares the schema when there is none.
        declares: bool,
    },
    /// The first node of a new cluster.
    Founder {
        /// Where it listens for others.
        address: String,
    },
    /// A new node of an existing cluster.
    Joiner {
        /// Where it listens for others.
        address: String,
        /// The join token.
        token: Token,
        /// The members that it tries in turn.
        members: Vec<String>,
    },
    /// A node that decides by itself whether to found, join or resume, as with `serve --join` and a token.
    Listed {
        /// Where it listens for others.
        address: String,
        /// The join token.
        token: Token,
        /// The addresses of all nodes.
        seeds: Vec<String>,
    },
    /// An existing member of a cluster.
    Member {
        /// Where it listens for others.
        address: String,
    },
}

impl Start {
    fn address(&self) -> Option<&String> {
        match self {
            Start::Alone { .. } => None,
            Start::Founder { address }
            | Start::Joiner { address, .. }
            | Start::Listed { address, .. }
            | Start::Member { address } => Some(address),
        }
    }

    fn cluster(&self) -> Option<ClusterOptions> {
        let others = if let Start::Listed { seeds, .. } = self { seeds.clone() } else { Vec::new() };
        self.address().map(|address| ClusterOptions { others, ..ClusterOptions::new(address.clone()) })
    }
}

/// Opens a node and serves it until the simulated machine goes down.
pub async fn run_node(start_options: StartOptions, ready: oneshot::Sender<Result<NodeHandle, String>>) {
    let runtime = Runtime::seeded(start_options.seed);
    runtime.skew(start_options.skew_micros);
    timeline::machine(start_options.number, timeline::State::Opening, "");
    match open(&start_options, runtime).await {
        Ok(opened) => serve(opened, &start_options, ready).await,
        Err(reason) => {
            let _ = ready.send(Err(reason));
        }
    }
}

/// Makes the node in a folder the only voter of its cluster, as `cluster recover --force` does with the folders
/// `others`. "Nothing to recover", or that they are from before a recovery, means that an earlier attempt succeeded.
pub async fn recover(start_options: StartOptions, others: Vec<PathBuf>, result: oneshot::Sender<Result<(), String>>) {
    let runtime = Runtime::seeded(start_options.seed);
    runtime.skew(start_options.skew_micros);
    let options = start_options.options(runtime);
    let is_done = |reason: &str| reason.contains("nothing to recover") || reason.contains("before a recovery");
    let answer = match vivarium_consensus::recover_with(&options, &others, true).await {
        Ok(report) => {
            trace::event("node", &format!("recovered: {report:?}"), &[]);
            Ok(())
        }
        Err(vivarium_consensus::Error::Refused(reason)) if is_done(&reason) => Ok(()),
        Err(error) => Err(error.to_string()),
    };
    // The receiver is dropped after a power failure.
    let _ = result.send(answer);
}

impl StartOptions {
    /// Adds the number of voters, the machine's region, and the links to the machines of the other regions.
    fn placed(&self, cluster: ClusterOptions) -> ClusterOptions {
        let cluster = ClusterOptions { voters_max: self.knobs.voters_max.unwrap_or(cluster.voters_max), ..cluster };
        let Some(geography) = self.knobs.geography else { return cluster };
        let port = cluster.listen.rsplit_once(':').map_or("", |(_, port)| port);
        let link = |machine: u64| {
            let round_trip = geography.round_trip(self.number, machine);
            let delay = vivarium_consensus::LinkDelay { round_trip, bytes_per_second: geography.bytes_per_second };
            (!round_trip.is_zero()).then(|| (format!("10.0.0.{machine}:{port}"), delay))
        };
        let link_delays = (1..=vivarium_consensus::NODES_MAX as u64).filter_map(link).collect();
        ClusterOptions { region: geography.region(self.number), link_delays, ..cluster }
    }

    fn options(&self, runtime: Runtime) -> NodeOptions {
        let knobs = self.knobs;
        let bytes = |bytes: u64| usize::try_from(bytes).expect("knobs are small");
        NodeOptions {
            dir: self.dir.clone(),
            store: StoreOptions {
                workers: 0,
                cache_bytes: knobs.cache_bytes,
                memtable_bytes: knobs.memtable_bytes,
                ..StoreOptions::default()
            },
            wal: WalOptions {
                segment_bytes: knobs.segment_bytes,
                segment_bytes_min: knobs.segment_bytes_min,
                segments_kept: knobs.segments_kept,
                cache_bytes: bytes(knobs.log_cache_bytes),
                queue_bytes_max: QUEUE_BYTES_MAX,
            },
            runtime,
            cluster: self.start.cluster().map(|cluster| self.placed(cluster)).map(|cluster| match knobs.sharding {
                Some(sharding) => ClusterOptions {
                    zone: format!("zone-{}", self.number % sharding.zones),
                    two_phase: TwoPhaseOptions {
                        surplus_bytes_max: bytes(sharding.surplus_bytes_max),
                        lifetime_micros: sharding.lifetime_ms * 1000,
                    },
                    ..cluster
                },
                None => cluster,
            }),
        }
    }
}

/// What was opened.
struct OpenedNode {
    /// Its maintenance tasks end when it is dropped.
    databases: Databases,
    declared: bool,
    token: Option<Token>,
    stopped: Arc<Mutex<Option<String>>>,
}

async fn serve(opened: OpenedNode, start_options: &StartOptions, ready: oneshot::Sender<Result<NodeHandle, String>>) {
    let OpenedNode { databases, declared, token, stopped } = opened;
    let (requests, mut inbox) = mpsc::unbounded_channel();
    let rebuilt = !start_options.is_rotten && is_rebuilt(&start_options.dir);
    let workload = start_options.knobs.workload;
    let drive = start_options.drive;
    let number = start_options.number;
    timeline::machine(number, timeline::State::Up, "");
    timeline::schema(number, databases.main().schema_version());
    let runtime = databases.main().node().runtime().clone();
    let _ =
        ready.send(Ok(NodeHandle { number, requests, stopped, drive, declared, token, rebuilt, workload, runtime }));
    while let Some(ask) = inbox.recv().await {
        madsim::task::spawn(respond(databases.clone(), number, workload, ask));
    }
}

/// Answers one request to the node on machine `number`.
async fn respond(databases: Databases, number: u64, workload: Workloads, ask: NodeRequest) {
    let database = databases.main().clone();
    match ask {
        NodeRequest::Execute(request, answer) => {
            let response = database.execute((*request).into(), &Session::admin()).await;
            timeline::schema(number, database.schema_version());
            let _ = answer.send(response);
        }
        NodeRequest::Import(batch, answer) => {
            let _ = answer.send(import(&database, &batch).await);
        }
        NodeRequest::Access(task, request, answer) => {
            let _ = answer.send(Box::pin(access::run(&database, &task, *request)).await);
        }
        NodeRequest::Block(parts, key, answer) => {
            let reply = Box::pin(interactive::run(&database, &parts, key.as_deref(), &answer)).await;
            let _ = answer.send(reply);
        }
        NodeRequest::Ledger(task, answer) => {
            let reply = Box::pin(ledger::run(&database, task, &answer)).await;
            let _ = answer.send(reply);
        }
        NodeRequest::Notes(task, request, answer) => {
            let _ = answer.send(Box::pin(notes::run(&database, &task, *request)).await);
        }
        NodeRequest::Subscribe(viewer, request, pulls) => {
            Box::pin(notes::serve(&database, viewer, *request, pulls)).await
        }
        NodeRequest::Verify(answer) => {
            let report = database.verify().await.map_err(|error| match error {
                // Other readers hold up the reopening that it has waited for.
                Error::Consensus(NodeError::Unavailable { .. }) if database.node().is_reopening() => {
                    NodeError::Reopened.to_string()
                }
                error => error.to_string(),
            });
            let _ = answer.send(report);
        }
        NodeRequest::Declare(answer) => {
            let _ = answer.send(declare(&database, workload).await);
        }
        NodeRequest::Schema(answer) => {
            let schema = database.schema().await;
            let _ = answer.send(schema.map(|(sdl, _)| encryption::unmarked(&sdl)).map_err(|error| error.to_string()));
        }
        NodeRequest::Revise(declaration, answer) => {
            let _ = answer.send(schema_change::declared(schema_edit::declare(&database, declaration).await));
        }
        NodeRequest::Dump(answer) => {
            let _ = answer.send(Dump::of(database.node()).await.map_err(|error| error.to_string()));
        }
        NodeRequest::Held(answer) => {
            let counted = database.node().begin(Consistency::Stale, now()).await;
            let further_databases = databases.opened().len() - 1;
            let counted =
                counted.map(|transaction| Held { snapshots: transaction.snapshots_held(), further_databases });
            let _ = answer.send(counted.map_err(|error| error.to_string()));
        }
        NodeRequest::QueueDepths(answer) => {
            let counted = database.node().queues(now() + ANSWER_TIME_MAX).await;
            let _ = answer.send(counted.map_err(|error| error.to_string()));
        }
        NodeRequest::Unready(answer) => {
            let indexes = database.indexes().await;
            let unready = indexes.map(|all| all.iter().filter(|index| !index.ready).count());
            let _ = answer.send(unready.map_err(|error| error.to_string()));
        }
        NodeRequest::Close(answer) => {
            timeline::machine(number, timeline::State::Closing, "");
            let _ = answer.send(database.node().close().await.map_err(|error| error.to_string()));
        }
        NodeRequest::Remove(number, answer) => {
            let removed = database.node().remove_member(number, now() + CHANGE_TIME_MAX).await;
            let _ = answer.send(AdminResult::of(removed));
        }
        NodeRequest::Transfer(to, answer) => {
            let handed = database.node().transfer_leadership(to, now() + CHANGE_TIME_MAX).await;
            let _ = answer.send(AdminResult::of(handed));
        }
        NodeRequest::Shards(request) => Box::pin(shards::respond(database.node(), request)).await,
        NodeRequest::Run(work) => work(databases).await,
        NodeRequest::Skew(micros) => database.node().runtime().skew(micros),
    }
}

fn is_rebuilt(dir: &Path) -> bool {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.into_iter().any(|entry| entry.file_name().to_string_lossy().contains(".damaged"))
}

async fn open(start_options: &StartOptions, runtime: Runtime) -> Result<OpenedNode, String> {
    let knobs = start_options.knobs;
    let token = init_or_join(start_options, &runtime).await?;
    let options = start_options.options(runtime);
    let node = Node::open(options).await.map_err(|error| format!("the node does not open: {error}"))?;
    node.set_master_keys(master_keys(MASTER_KEYS));
    encryption::set_draw(knobs.encrypted);
    let stopped = Arc::new(Mutex::new(None));
    let (watched, noted) = (node.clone(), Arc::clone(&stopped));
    madsim::task::spawn(async move {
        let reason = watched.stopped().await;
        *noted.lock().unwrap_or_else(PoisonError::into_inner) = Some(reason);
    });
    let databases = Databases::new(node.clone(), Limits::default());
    destinations::connect(databases.main(), start_options.drive);
    let Start::Alone { declares } = start_options.start else {
        madsim::task::spawn(releases::watch(node.clone()));
        madsim::task::spawn(publish_status(node.clone(), Arc::clone(&start_options.status)));
        while matches!(start_options.start, Start::Listed { .. }) && !vivarium_consensus::is_replicated(&node.status())
        {
            sleep(RETRY).await;
        }
        // Its database opens once the cluster lets it read.
        while let Err(error) = databases.open_main().await {
            trace::event("node", &format!("the database does not open yet: {error}"), &[]);
            sleep(RETRY).await;
        }
        return Ok(OpenedNode { databases, declared: true, token, stopped });
    };
    let database = databases.open_main().await.map_err(|error| format!("the database does not open: {error}"))?;
    let read = |error| format!("the schema is not read: {error}");
    let (_, mut version) = database.schema().await.map_err(read)?;
    if declares && version == 0 {
        declare(&database, knobs.workload).await?;
        (_, version) = database.schema().await.map_err(read)?;
    }
    Ok(OpenedNode { databases, declared: version > 0, token, stopped })
}

/// Initialises the folder as a founder or a joiner, if required. Returns the token of a new cluster.
async fn init_or_join(start_options: &StartOptions, runtime: &Runtime) -> Result<Option<Token>, String> {
    match &start_options.start {
        Start::Founder { .. } => {
            let token = vivarium_consensus::initialise(&start_options.dir, runtime);
            token.map(Some).map_err(|error| format!("no cluster begins: {error}"))
        }
        Start::Joiner { address, token, members } => {
            let options = ClusterOptions::new(address.clone());
            for member in members.iter().cycle() {
                let deadline = now() + JOIN_TIME_MAX;
                match vivarium_consensus::join(&start_options.dir, &options, token, member, runtime, deadline).await {
                    Ok(_) => break,
                    Err(error) => trace::event("node", &format!("{member} does not let it join yet: {error}"), &[]),
                }
                sleep(RETRY_DELAY).await;
            }
            Ok(None)
        }
        start @ Start::Listed { token, .. } => {
            let options = start.cluster().expect("it has an address");
            let joined = vivarium_consensus::found_or_join(&start_options.dir, &options, token, runtime).await;
            joined.map(|()| None).map_err(|error| format!("it neither founds nor joins: {error}"))
        }
        Start::Alone { .. } | Start::Member { .. } => Ok(None),
    }
}

/// Publishes the node's status periodically.
async fn publish_status(node: Node, published: SharedStatus) {
    loop {
        let status = node.status();
        let role = match status.role {
            Role::Leader => "leader",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
        };
        timeline::status(status.node, (role, status.term), status.leader, &status.voters);
        *published.lock().unwrap_or_else(PoisonError::into_inner) = Some(status);
        sleep(STATUS_INTERVAL).await;
    }
}

async fn declare(database: &Database, workload: Workloads) -> Result<(), String> {
    // A run with older releases raises the level by its operations.
    if !releases::are_mixed() {
        let required = database.node().require_floor(now() + FLOOR_TIME_MAX).await;
        required.map_err(|error| format!("the feature level is not raised: {error}"))?;
    }

    let sdl = encryption::marked(&workload.schema());
    let applied = database.apply_schema(&sdl, ApplyOptions::default()).await;
    applied.map(|_| ()).map_err(|error| format!("the schema is not applied: {error:?}"))
}

/// Writes records as `/admin/import` does: `data` is the answer.
async fn import(database: &Database, batch: &BulkBatch) -> Reply {
    let written = Bulk::of(database).write(batch).await;
    let errors = written.as_ref().err().map(|failure| (json!(failure.code), failure.message.clone()));
    let errors = errors.into_iter().map(|(code, message)| (code.as_str().unwrap_or_default().to_owned(), message));
    Reply { data: written.map_or(Value::Null, |written| json!(written)), errors: errors.collect(), version: None }
}
