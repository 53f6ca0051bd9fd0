//! Prometheus metrics, plus the per-operation statistics. Recording a request for Prometheus takes no lock shared
//! between queries and mutations.

mod backups;
mod certificates;
mod databases;
mod disk;
mod feeds;
mod functions;
mod live;
pub(crate) mod process;
mod sampled_histogram;
mod shards;

pub use backups::OwnBackupStatus;

use crate::query_stats::QueryStats;
use crate::running::{RunningOperations, SqlSessions};
use backups::BackupGauges;
use certificates::CertificateGauges;
use disk::DiskGauges;
use live::LiveGauges;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::encoding::text::{encode, encode_registry};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use sampled_histogram::SampledHistogram;
use shards::ShardGauges;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering;
use std::time::Duration;
use vivarium_consensus::{Node, Role};
use vivarium_schema::memory::MemoryBudget;
use vivarium_schema::{Code, Databases};

/// From 50 µs, doubling, to about 26 s: beyond the longest operation that is allowed by default.
const DURATION_SECONDS_FIRST: f64 = 50e-6;
const DURATION_BUCKETS: u16 = 20;
/// An upload waits for 10 s at most, so those beyond the last have not had their turn.
const UPLOAD_WAIT_SECONDS: [f64; 5] = [0.125, 0.5, 2.0, 5.0, 10.0];

/// Everything that is counted.
pub struct Metrics {
    registry: Registry,
    /// Requests to the data plane.
    pub requests: Counters,
    /// Connections that are open.
    pub connections: Gauge,
    /// The data folder's disk.
    pub disk: DiskGauges,
    /// Per-operation statistics; too high in cardinality for Prometheus labels.
    pub operations: Arc<QueryStats>,
    /// The operations that have not ended.
    pub running: Arc<RunningOperations>,
    /// The sessions of the SQL port.
    pub sessions: Arc<SqlSessions>,
    /// What is reserved of the node's memory budget.
    pub memory_budget_used_bytes: Gauge,
    /// The size of that budget.
    pub memory_budget_bytes: Gauge,
    /// What the vector cache holds of it.
    pub vector_cache_bytes: Gauge,
    /// The part of that which engines hold between calls of functions.
    pub kept_engine_bytes: Gauge,
    /// How far the deletion of expired data is behind.
    pub expiry_lag_seconds: Gauge,
    /// Subscriptions.
    pub live: LiveGauges,
    /// Backups.
    pub backups: BackupGauges,
    /// TLS certificates.
    pub certificates: CertificateGauges,
    /// The SQL port.
    pub sql: SqlMetrics,
    batch_sizes: SampledHistogram,
    node: NodeGauges,
    raft: RaftGauges,
    feeds: feeds::FeedGauges,
    /// This node's shards, and the state of all.
    pub shards: ShardGauges,
}

/// The metrics with the prefix `vivarium_sql`.
pub struct SqlMetrics {
    /// Connections that are open.
    pub connections: Gauge,
    /// What sessions hold of the node's memory budget.
    memory_bytes: Gauge,
    /// Statement durations, in seconds.
    pub statements: Histogram,
    /// Errors by SQLSTATE.
    pub errors: Family<[(&'static str, &'static str); 1], Counter>,
}

impl SqlMetrics {
    fn registered(registry: &mut Registry) -> SqlMetrics {
        let statements = Histogram::new(exponential_buckets(DURATION_SECONDS_FIRST, 2.0, DURATION_BUCKETS));
        let sql = SqlMetrics {
            connections: Gauge::default(),
            memory_bytes: Gauge::default(),
            statements,
            errors: Family::default(),
        };
        registry.register("connections", "Open SQL connections", sql.connections.clone());
        registry.register("memory_bytes", "What SQL sessions hold of the memory budget", sql.memory_bytes.clone());
        registry.register("statement_duration_seconds", "Time to execute statements", sql.statements.clone());
        registry.register("errors", "Errors of the SQL port, by SQLSTATE", sql.errors.clone());
        sql
    }
}

/// Counts of the data plane.
#[derive(Clone)]
pub struct Counters {
    queries: Histogram,
    mutations: Histogram,
    upload_waits: Histogram,
    errors: Family<ErrorLabels, Counter>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ErrorLabels {
    code: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OperationLabels {
    operation: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BuildLabels {
    version: &'static str,
}

/// Copied from the node's status at each scrape.
#[derive(Default)]
struct NodeGauges {
    leader: Gauge,
    term: Gauge,
    last_index: Gauge,
    committed_index: Gauge,
    applied_index: Gauge,
    row_locks: Gauge,
    row_lock_waiters: Gauge,
    version: Gauge,
    version_ahead_seconds: Gauge,
    clock_offset_seconds: Gauge,
    clocks_disagree: Gauge,
    log_bytes: Gauge,
    log_fsyncs: Counter,
    store_bytes: Gauge,
    journal_bytes: Gauge,
    documents: Gauge,
    cache_hits: Gauge,
    cache_misses: Gauge,
    column_cache_bytes: Gauge,
    column_file_bytes: Gauge,
    column_file_reads: Counter,
    column_file_failures: Counter,
    cache_reads: Family<CacheLabels, Counter>,
    stopped: Gauge,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CacheLabels {
    result: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RoleLabels {
    role: &'static str,
}

/// Replication state, sampled at each scrape.
#[derive(Default)]
struct RaftGauges {
    role: Family<RoleLabels, Gauge>,
    term: Gauge,
    leader_known: Gauge,
    lag_entries: Gauge,
    follower_lag_entries_max: Gauge,
    voters: Gauge,
    peers: Gauge,
    peers_connected: Gauge,
}

impl Default for Metrics {
    fn default() -> Metrics {
        let mut registry = Registry::with_prefix("vivarium");
        let build = Family::<BuildLabels, Gauge>::default();
        build.get_or_create(&BuildLabels { version: env!("CARGO_PKG_VERSION") }).set(1);
        registry.register("build_info", "The running release; always 1", build);

        let durations = Family::<OperationLabels, Histogram>::new_with_constructor(|| {
            Histogram::new(exponential_buckets(DURATION_SECONDS_FIRST, 2.0, DURATION_BUCKETS))
        });
        // Separate statements: the guard from `get_or_create` holds the family's lock until the statement ends.
        let queries = durations.get_or_create_owned(&OperationLabels { operation: "query" });
        let mutations = durations.get_or_create_owned(&OperationLabels { operation: "mutation" });
        let upload_waits = Histogram::new(UPLOAD_WAIT_SECONDS);
        registry.register("upload_wait_seconds", "Waits of uploads beside other writes", upload_waits.clone());
        let requests = Counters { queries, mutations, upload_waits, errors: Family::default() };
        registry.register("request_duration_seconds", "Time to execute operations, by kind", durations);
        registry.register("request_errors", "Errors in responses, by code", requests.errors.clone());

        let connections = Gauge::default();
        registry.register("connections", "Open connections", connections.clone());
        let disk = DiskGauges::default();
        disk.register(&mut registry);
        let expiry_lag_seconds = Gauge::default();
        let help = "For how long expired data has been waiting for its deletion";
        registry.register("expiry_lag_seconds", help, expiry_lag_seconds.clone());
        let (memory_budget_bytes, memory_budget_used_bytes) = (Gauge::default(), Gauge::default());
        let help = "The memory for SQL sessions, long queries and buffered responses";
        registry.register("memory_budget_bytes", help, memory_budget_bytes.clone());
        registry.register("memory_budget_used_bytes", "What is reserved of that", memory_budget_used_bytes.clone());
        let vector_cache_bytes = Gauge::default();
        registry.register("vector_cache_bytes", "What cached vectors take of that", vector_cache_bytes.clone());
        let kept_engine_bytes = Gauge::default();
        registry.register("kept_engine_bytes", "What engines take of that between calls", kept_engine_bytes.clone());
        let live = LiveGauges::default();
        live.register(&mut registry);
        let backups = BackupGauges::default();
        backups.register(&mut registry);
        let certificates = CertificateGauges::default();
        certificates.register(&mut registry);
        let batch_sizes = SampledHistogram::default();
        registry.register("commit_batch_size", "Entries that the leader logs and sends together", batch_sizes.clone());
        let node = NodeGauges::default();
        node.register(registry.sub_registry_with_prefix("node"));
        let raft = RaftGauges::default();
        raft.register(registry.sub_registry_with_prefix("raft"));
        let feeds = feeds::FeedGauges::default();
        feeds.register(registry.sub_registry_with_prefix("feed"));
        let shards = ShardGauges::default();
        shards.register(&mut registry);
        Metrics {
            sql: SqlMetrics::registered(registry.sub_registry_with_prefix("sql")),
            registry,
            requests,
            connections,
            disk,
            operations: Arc::default(),
            running: Arc::default(),
            sessions: Arc::default(),
            memory_budget_used_bytes,
            memory_budget_bytes,
            vector_cache_bytes,
            kept_engine_bytes,
            expiry_lag_seconds,
            live,
            backups,
            certificates,
            batch_sizes,
            node,
            raft,
            feeds,
            shards,
        }
    }
}

impl Metrics {
    /// Samples the node's memory budget.
    pub fn sample_memory(&self, budget: &MemoryBudget, vector_cache_bytes: usize) {
        let number = |bytes: usize| i64::try_from(bytes).unwrap_or(i64::MAX);
        self.memory_budget_bytes.set(number(budget.bytes_max()));
        self.memory_budget_used_bytes.set(number(budget.bytes()));
        self.vector_cache_bytes.set(number(vector_cache_bytes));
        self.sql.memory_bytes.set(number(self.sessions.memory_bytes()));
    }

    /// Samples the node and encodes all metrics.
    pub fn encode(&self, node: &Node) -> String {
        self.backups.sample(vivarium_storage::Version(node.runtime().now_micros()));
        let batch_sizes = node.batch_sizes();
        self.batch_sizes.set(batch_sizes.entries as f64, batch_sizes.buckets());
        self.certificates.sample();
        self.node.sample(node);
        self.disk.sample(node);
        self.raft.sample(node);
        self.feeds.sample(node);
        self.shards.sample(node);
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("a string takes everything");
        text
    }
}

impl Counters {
    /// Counts an operation that was executed or refused by the database.
    pub fn answered(&self, mutation: bool, elapsed: Duration, errors: &[Code]) {
        let histogram = if mutation { &self.mutations } else { &self.queries };
        histogram.observe(elapsed.as_secs_f64());
        self.failed(errors);
    }

    /// Counts an upload that has waited for its turn.
    pub fn upload_waited(&self, elapsed: Duration) {
        self.upload_waits.observe(elapsed.as_secs_f64());
    }

    /// Counts the errors of a response.
    pub fn failed(&self, errors: &[Code]) {
        for code in errors {
            self.refused(*code);
        }
    }

    /// Counts an error.
    pub fn refused(&self, code: Code) {
        self.errors.get_or_create(&ErrorLabels { code: code_name(code) }).inc();
    }
}

/// Adds a series for each connected peer whose round trip is measured.
fn register_round_trips(registry: &mut Registry, node: &Node) {
    let round_trips = Family::<[(&str, String); 1], Gauge<f64, AtomicU64>>::default();
    for member in node.members().unwrap_or_default() {
        if let Some(time) = member.connection.filter(|connection| connection.connected).and_then(|it| it.round_trip) {
            round_trips.get_or_create(&[("peer", member.node.to_string())]).set(time.as_secs_f64());
        }
    }
    registry.register("peer_round_trip_seconds", "The round trip to each connected node of the cluster", round_trips);
}

/// Encodes the metrics whose series come and go, to be put before those of [`Metrics::encode`].
pub async fn encode_transient(all: &Databases) -> String {
    let (mut registry, statuses) = (Registry::with_prefix("vivarium"), all.statuses().await);
    let queues = Vec::from_iter(statuses.iter().map(|status| (status.name.as_str(), status.jobs)));
    let counters = Vec::from_iter(statuses.iter().map(|status| (status.name.as_str(), status.counters())));
    for (name, help, count) in [
        ("databases", "Databases that are served", statuses.len()),
        ("databases_open", "Those of them that this node has open", all.opened().len()),
    ] {
        let gauge: Gauge = Gauge::default();
        gauge.set(i64::try_from(count).unwrap_or(i64::MAX));
        registry.register(name, help, gauge);
    }
    databases::register(&mut registry, &counters);
    functions::register_counters(&mut registry, &counters);
    functions::register_queues(&mut registry, &queues);
    let failures = Family::<[(&str, &str); 1], Counter>::default();
    for (task, count) in all.main().background_failures() {
        failures.get_or_create(&[("task", task)]).inc_by(count);
    }
    registry.register("background_failures", "Rounds of background tasks that failed, by task", failures);
    let overruns: Counter = Counter::default();
    overruns.inc_by(all.main().request_memory().overruns());
    registry.register("memory_overruns", "Operations that held more than twice limits.memory_bytes_max", overruns);
    if let Some(count) = crate::master_keys::missing_count(all.main().node()) {
        let missing: Gauge = Gauge::default();
        missing.set(i64::try_from(count).unwrap_or(i64::MAX));
        registry.register(
            "master_keys_missing",
            "Master keys that the data needs, but that are missing from their source",
            missing,
        );
    }
    register_round_trips(&mut registry, all.main().node());
    process::register(&mut registry);
    let mut text = String::new();
    encode_registry(&mut text, &registry).expect("a string takes everything");
    text
}

/// The code as clients see it.
pub fn code_name(code: Code) -> String {
    match serde_json::to_value(code) {
        Ok(serde_json::Value::String(name)) => name,
        other => unreachable!("a code is written as a string, not as {other:?}"),
    }
}

impl RaftGauges {
    fn register(&self, registry: &mut Registry) {
        registry.register("role", "1 for this node's current role", self.role.clone());
        let gauges = [
            ("term", "The Raft term", &self.term),
            ("leader_known", "1 when this node knows the leader", &self.leader_known),
            ("lag_entries", "Entries known to be committed that are not applied here", &self.lag_entries),
            (
                "follower_lag_entries_max",
                "Entries that the slowest follower is missing; 0 when this node is not the leader",
                &self.follower_lag_entries_max,
            ),
            ("voters", "Voting nodes", &self.voters),
            ("peers", "Other nodes of the cluster", &self.peers),
            ("peers_connected", "Other nodes that this node is connected to", &self.peers_connected),
        ];
        for (name, help, gauge) in gauges {
            registry.register(name, help, gauge.clone());
        }
    }

    fn sample(&self, node: &Node) {
        let status = node.status();
        // Empty while the node reopens.
        let members = node.members().unwrap_or_default();
        let others = || members.iter().filter(|member| member.node != status.node);
        let number = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        for (role, name) in [(Role::Leader, "leader"), (Role::Follower, "follower"), (Role::Candidate, "candidate")] {
            self.role.get_or_create(&RoleLabels { role: name }).set(i64::from(status.role == role));
        }
        self.term.set(number(status.term));
        self.leader_known.set(i64::from(status.leader.is_some()));
        self.lag_entries.set(number(status.committed_index.saturating_sub(status.applied_index)));
        let least = others().filter_map(|member| member.matched_index).min();
        self.follower_lag_entries_max.set(least.map_or(0, |least| number(status.last_index.saturating_sub(least))));
        self.voters.set(number(status.voters.len() as u64));
        self.peers.set(number(others().count() as u64));
        self.peers_connected.set(number(
            others().filter(|member| member.connection.as_ref().is_some_and(|connection| connection.connected)).count()
                as u64,
        ));
    }
}

impl NodeGauges {
    fn register(&self, registry: &mut Registry) {
        registry.register("log_fsyncs", "Fsyncs of the log; concurrent commits share one", self.log_fsyncs.clone());
        registry.register("cache_reads", "Lookups in the document cache, by result", self.cache_reads.clone());
        registry.register(
            "column_file_reads",
            "Files of cached columns that scans read",
            self.column_file_reads.clone(),
        );
        registry.register(
            "column_file_failures",
            "Files of cached columns that could not be written, read or deleted",
            self.column_file_failures.clone(),
        );
        let gauges = [
            ("leader", "1 when this node orders commits", &self.leader),
            ("term", "The Raft term", &self.term),
            ("last_index", "The last entry in the log", &self.last_index),
            ("committed_index", "The last entry that a majority has", &self.committed_index),
            ("applied_index", "The last entry that is applied", &self.applied_index),
            ("row_locks", "Rows that transactions of the cluster have locked, if it leads", &self.row_locks),
            ("row_lock_waiters", "Transactions that wait for a locked row, if it leads", &self.row_lock_waiters),
            ("version", "The newest commit that can be read", &self.version),
            (
                "version_ahead_seconds",
                "How far the newest commit is ahead of this node's clock: a clock was wrong when it was written, or is now",
                &self.version_ahead_seconds,
            ),
            ("clock_offset_seconds", "How far this node's clock is ahead of most voters'", &self.clock_offset_seconds),
            ("clocks_disagree", "1 while no majority of the voters' clocks agrees", &self.clocks_disagree),
            ("log_bytes", "Bytes of log on disk", &self.log_bytes),
            ("store_bytes", "Bytes of store on disk", &self.store_bytes),
            ("journal_bytes", "Bytes of the store's journals, which are replayed at startup", &self.journal_bytes),
            ("documents", "Documents in this node's store, approximately", &self.documents),
            ("cache_hits", "Reads served from memory since startup", &self.cache_hits),
            ("cache_misses", "Reads served from tables since startup", &self.cache_misses),
            ("column_cache_bytes", "Bytes of cached columns", &self.column_cache_bytes),
            ("column_file_bytes", "Bytes of cached columns on disk", &self.column_file_bytes),
            ("stopped", "1 when the node stopped by itself", &self.stopped),
        ];
        for (name, help, gauge) in gauges {
            registry.register(name, help, gauge.clone());
        }
    }

    fn sample(&self, node: &Node) {
        let status = node.status();
        let usage = node.store().map(|store| store.usage()).unwrap_or_default();
        let number = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
        self.leader.set(i64::from(status.role == Role::Leader));
        self.term.set(number(status.term));
        self.last_index.set(number(status.last_index));
        self.committed_index.set(number(status.committed_index));
        self.applied_index.set(number(status.applied_index));
        let locks = node.row_locks();
        self.row_locks.set(number(locks.rows as u64));
        self.row_lock_waiters.set(number(locks.waiters as u64));
        self.version.set(number(status.version.0));
        let ahead_micros = status.version.0.saturating_sub(node.runtime().now_micros());
        self.version_ahead_seconds.set(number(ahead_micros / 1_000_000));
        let clocks = node.clock_status();
        self.clock_offset_seconds.set(clocks.offsets_micros.get(&status.node).map_or(0, |micros| micros / 1_000_000));
        self.clocks_disagree.set(i64::from(clocks.agreement == vivarium_consensus::ClockAgreement::Disputed));
        self.log_bytes.set(number(status.log_bytes));
        self.log_fsyncs.inner().store(status.log_fsyncs, Ordering::Relaxed);
        self.store_bytes.set(number(status.store_bytes));
        self.documents.set(number(usage.documents));
        self.cache_hits.set(number(usage.cache_hits));
        self.cache_misses.set(number(usage.cache_misses));
        self.column_cache_bytes.set(node.store().map_or(0, |store| number(store.snapshot().segments().bytes() as u64)));
        let files = node.store().map(|store| store.snapshot().segments().files()).unwrap_or_default();
        self.column_file_bytes.set(number(files.bytes));
        self.column_file_reads.inner().store(files.reads, Ordering::Relaxed);
        self.column_file_failures.inner().store(files.failures, Ordering::Relaxed);
        self.journal_bytes.set(number(usage.journal_bytes));
        for (result, count) in [("hit", usage.cache_hits), ("miss", usage.cache_misses)] {
            self.cache_reads.get_or_create(&CacheLabels { result }).inner().store(count, Ordering::Relaxed);
        }
        self.stopped.set(i64::from(status.stopped.is_some()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_counted_by_kind_and_code() {
        let metrics = Metrics::default();
        metrics.requests.answered(true, Duration::from_millis(3), &[Code::UniqueViolation]);
        metrics.requests.answered(false, Duration::from_micros(60), &[]);
        let mut text = String::new();
        encode(&mut text, &metrics.registry).unwrap();
        assert!(text.contains("vivarium_request_duration_seconds_count{operation=\"mutation\"} 1"), "{text}");
        assert!(
            text.contains("vivarium_request_duration_seconds_bucket{le=\"0.0001\",operation=\"query\"} 1"),
            "{text}"
        );
        assert!(text.contains("vivarium_request_errors_total{code=\"UNIQUE_VIOLATION\"} 1"), "{text}");
    }
}
