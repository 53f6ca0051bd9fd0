//! Server settings. Precedence: command line, environment, configuration file, defaults.
//!
//! A [`Settings`] that exists is valid.

mod auth;
mod backup;
mod cluster;
mod encryption;
mod environment;
mod error;
mod exposure;
mod file;
mod flags;
mod functions;
mod memory;
pub(crate) mod patterns;
mod reload;
mod sql;
mod temporary;
#[cfg(test)]
mod tests;

pub use auth::{AuthSettings, RateLimitSettings};
pub use backup::BackupSettings;
pub use cluster::{PeerTlsFiles, TokenFlags, check_fixed_port, check_region, check_zone, cluster};
pub use encryption::EncryptionFlags;
pub use error::SettingsError;
pub use exposure::{ExposureFlags, TlsFiles};
pub use file::{functions_in, limits_in};
pub use flags::ServeFlags;
pub use memory::{ExplicitMemory, MEMORY_BYTES_MIN, MemoryBudgets};
pub use reload::{ReloadSource, Reloaded};
pub use sql::SqlSettings;
pub use temporary::{Temporary, random_hex};

use crate::functions::FunctionSettings;
use crate::master_keys::KeySource;
use crate::redact;
use cluster::{join_token, with_rate_limit, with_region, with_seeds, with_voters, with_zone};
use file::ConfigFile;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use vivarium_consensus::{CONFLICT_WINDOW_BYTES_MAX, ClusterOptions, NodeOptions, STALL_TIME, Token};
use vivarium_schema::plan::Limits;
use vivarium_storage::runtime::Runtime;
use vivarium_storage::{StoreOptions, WalOptions};

/// The default client address.
const LISTEN_DEFAULT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 4000);

/// Longer than browsers and client libraries keep an idle connection.
const IDLE_MS_DEFAULT: u64 = 75_000;
/// A proxy must close first, or it answers 502 to a request that meets our close. Google's load balancer waits 600 s.
const PROXY_IDLE_MS_DEFAULT: u64 = 620_000;

/// Vivarium's own events, and only actionable ones from libraries.
const LOG_FILTER_DEFAULT: &str = "info,fjall=warn,lsm_tree=warn,poem=warn";
/// `vivarium dev` shares its terminal with the app, so it leaves out the steps of a start and a stop, and the audit.
const PROJECT_LOG_FILTER_DEFAULT: &str = "info,fjall=warn,lsm_tree=warn,poem=warn,vivarium_consensus=warn,\
                                          vivarium::resources=error,vivarium::serve=warn,vivarium::startup_keys=warn,\
                                          vivarium_schema::databases::maintenance=warn,audit=warn";
/// `vivarium demo` also leaves out the steps that create its sample data.
const DEMO_LOG_FILTER_DEFAULT: &str = "info,fjall=warn,lsm_tree=warn,poem=warn,vivarium_consensus=warn,\
                                       vivarium::resources=error,vivarium::serve=warn,vivarium::startup_keys=warn,\
                                       vivarium::schema_file=warn,audit=warn";

/// How the log is written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// Human-readable lines
    #[default]
    Text,
    /// One JSON object per line
    Json,
}

/// Limits that apply to requests before they reach the database.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HttpSettings {
    /// The maximum size of a request body. 1 MiB holds a few thousand records.
    pub body_bytes_max: usize,
    /// Connections held open at once: each costs a file and some buffers.
    pub connections_max: usize,
    /// Operations that one WebSocket may run at once.
    pub socket_operations_max: usize,
    /// Requests executed at once; more wait.
    pub requests_max: usize,
    /// Requests that may wait in each admission queue; more get 503.
    pub requests_waiting_max: usize,
    /// Concurrent long queries; more wait. Default: see [`Settings::fit_memory`].
    pub long_queries_max: Option<usize>,
    /// The idle timeout of a connection, in milliseconds. Default 75 s, or 620 s behind a proxy.
    pub idle_ms_max: Option<u64>,
    /// How long a request may take to arrive in full, in milliseconds.
    pub arrival_ms_max: u64,
    /// How long shutdown waits for in-flight requests, in milliseconds.
    pub drain_ms_max: u64,
    /// Requests slower than this are logged as warnings, in milliseconds.
    pub slow_ms: u64,
    /// Bytes of buffered responses beyond which large ones are refused. Default: up to a quarter of the memory.
    pub answers_bytes_max: Option<u64>,
    /// Names besides localhost and loopback addresses that a `Host` header may hold, with optional ports and wildcards.
    pub hosts: Vec<String>,
    /// Origins whose pages may call the server, with optional wildcards, or `*`.
    pub origins: Vec<String>,
    /// All clients come through a proxy that terminates TLS.
    pub behind_proxy: bool,
    /// The number of chained proxies that append to `X-Forwarded-For`.
    pub proxy_hops: usize,
    /// The path under which a proxy publishes the server, without a final slash; empty for none.
    pub path_prefix: String,
    /// TLS for clients.
    pub tls: TlsFiles,
}

impl Default for HttpSettings {
    fn default() -> HttpSettings {
        HttpSettings {
            body_bytes_max: 1024 * 1024,
            connections_max: 20_000,
            socket_operations_max: 100,
            requests_max: 512,
            requests_waiting_max: 4096,
            long_queries_max: None,
            idle_ms_max: None,
            arrival_ms_max: 30_000,
            drain_ms_max: 10_000,
            slow_ms: 1_000,
            answers_bytes_max: None,
            hosts: Vec::new(),
            origins: Vec::new(),
            behind_proxy: false,
            proxy_hops: 1,
            path_prefix: String::new(),
            tls: TlsFiles::default(),
        }
    }
}

/// Memory, threads and file sizes of the store and the log.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct StorageSettings {
    /// Bytes of documents and blocks kept in memory.
    pub cache_bytes: u64,
    /// Bytes of files for the cached columns that do not fit in memory; 0 writes none.
    pub column_file_bytes_max: u64,
    /// Bytes that a memtable may hold before it is flushed.
    pub memtable_bytes: u64,
    /// Threads for flush and compaction.
    pub workers: usize,
    /// Bytes of newest log entries kept in memory.
    pub log_cache_bytes: usize,
    /// Bytes of a log segment. Default: 64 MiB, or less for a standalone node with a small store.
    pub segment_bytes: Option<u64>,
    /// Newest log segments that are kept for nodes that are behind.
    pub log_segments_kept: u32,
    /// Free bytes below which writes that add data are refused. Default: 1 GiB, or half of a smaller disk.
    pub reserve_bytes: Option<u64>,
    /// How long the disk may make no progress before the process exits, in milliseconds.
    pub stall_ms_max: u64,
    /// Table files kept open between reads; derived from the process's file limit.
    #[serde(skip)]
    pub files_max: usize,
    /// Bytes of the leader's conflict window; derived from the machine's memory.
    #[serde(skip)]
    pub conflict_window_bytes: usize,
}

impl Default for StorageSettings {
    fn default() -> StorageSettings {
        StorageSettings {
            cache_bytes: 256 * 1024 * 1024,
            column_file_bytes_max: StoreOptions::default().column_file_bytes_max,
            memtable_bytes: 32 * 1024 * 1024,
            workers: 2,
            log_cache_bytes: 16 * 1024 * 1024,
            segment_bytes: None,
            log_segments_kept: LOG_SEGMENTS_KEPT,
            reserve_bytes: None,
            stall_ms_max: 60_000,
            files_max: StoreOptions::default().files_max,
            conflict_window_bytes: CONFLICT_WINDOW_BYTES_MAX,
        }
    }
}

impl StorageSettings {
    fn store(&self) -> StoreOptions {
        StoreOptions {
            workers: self.workers,
            cache_bytes: self.cache_bytes,
            column_file_bytes_max: self.column_file_bytes_max,
            memtable_bytes: self.memtable_bytes,
            files_max: self.files_max,
        }
    }

    fn wal(&self) -> WalOptions {
        // An operator who keeps more segments wants a long log.
        let is_growing = self.segment_bytes.is_none() && self.log_segments_kept <= LOG_SEGMENTS_KEPT;
        WalOptions {
            segment_bytes: self.segment_bytes.unwrap_or(SEGMENT_BYTES_MAX),
            segment_bytes_min: is_growing.then_some(SEGMENT_BYTES_MIN),
            segments_kept: self.log_segments_kept,
            cache_bytes: self.log_cache_bytes,
            queue_bytes_max: LOG_QUEUE_BYTES_MAX,
        }
    }
}

/// The default sizes of a log segment. With smaller ones, the store would be synced too often.
const SEGMENT_BYTES_MIN: u64 = 4 * 1024 * 1024;
const SEGMENT_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// With the segment that is being written, a whole one is always kept.
const LOG_SEGMENTS_KEPT: u32 = 2;

/// Four of the largest commits may wait for the disk before the log applies backpressure.
const LOG_QUEUE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The log's format and filter.
#[derive(Clone, Debug)]
pub struct LogSettings {
    /// Text or JSON.
    pub format: LogFormat,
    /// An `EnvFilter`.
    pub filter: String,
}

/// Everything that `serve` needs to know.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The data folder.
    pub data: PathBuf,
    /// Where to listen for clients.
    pub listen: SocketAddr,
    /// Cluster networking; `None` for a standalone node.
    pub cluster: Option<ClusterOptions>,
    /// If set, a new folder joins or founds the cluster at the seed addresses.
    pub join_token: Option<Token>,
    /// A schema to apply before serving.
    pub schema: Option<PathBuf>,
    /// The module to apply with it.
    pub module: Option<PathBuf>,
    /// Schema coordinates at which the schema may break clients or lose data. Not in the configuration file, where a
    /// leftover entry would let later changes through.
    pub accept: Vec<String>,
    /// Apply the schema file and the module again whenever they change.
    pub dev: bool,
    /// A demo that requires a key. It may serve plain HTTP beyond loopback, as it must to leave a container.
    pub is_keyed_demo: bool,
    /// The server of `vivarium dev`. Its module's file may be missing, and programs without a key obey the rules.
    pub is_project: bool,
    /// The server of an app's tests: see [`Settings::make_temporary`].
    pub is_temporary: bool,
    /// Stop when standard input ends.
    pub until_input_ends: bool,
    /// Logging.
    pub log: LogSettings,
    /// Limits that apply to requests before they reach the database.
    pub http: HttpSettings,
    /// The SQL port.
    pub sql: SqlSettings,
    /// Authentication.
    pub auth: AuthSettings,
    /// What functions may reach, by database name or pattern.
    pub functions: BTreeMap<String, FunctionSettings>,
    /// Where the master keys come from.
    pub key_source: Option<KeySource>,
    /// Limits of callers other than admins.
    pub rate_limits: RateLimitSettings,
    /// Limits of operations.
    pub limits: Limits,
    /// Storage resources.
    pub storage: StorageSettings,
    /// The cluster's own backup.
    pub backup: BackupSettings,
    /// The settings that [`Settings::fit_memory`] leaves alone.
    pub explicit_memory: ExplicitMemory,
    /// What SIGHUP reads again.
    pub reload: ReloadSource,
}

impl Settings {
    /// Merges the settings: flags override the file, which overrides the defaults. `data_default` differs between
    /// `serve` and `demo`.
    ///
    /// # Errors
    /// When the file is unreadable or invalid, or an exposed server lacks a safeguard.
    pub fn resolve(flags: ServeFlags, data_default: &str) -> Result<Settings, SettingsError> {
        let file = ConfigFile::load(flags.config.as_deref())?;
        let mut reload = ReloadSource::of(&flags);
        let listen = match flags.listen.or(file.listen) {
            None => LISTEN_DEFAULT,
            Some(text) => parse_address(&text)?,
        };
        let dev = flags.dev || file.dev.unwrap_or(false);
        let auth = AuthSettings {
            dev: dev || flags.dev_access,
            admin_key_file: flags.admin_key_file.or(file.auth.admin_key_file.clone()).map(key_path).transpose()?,
            services: file.auth.services().map_err(SettingsError::invalid)?,
        };
        let cluster = cluster(
            flags.cluster_listen.or(file.cluster.listen),
            flags.advertise.or(file.cluster.advertise),
            &flags.peer_tls.or(file.cluster.tls),
        )?;
        let cluster = with_zone(cluster, flags.zone.or(file.cluster.zone))?;
        let cluster = with_region(cluster, flags.region.or(file.cluster.region))?;
        let cluster =
            cluster.map(|cluster| ClusterOptions { link_delays: flags.delay_link.into_iter().collect(), ..cluster });
        let voters_max = flags.voters_max.or(file.cluster.voters_max);
        let cluster = cluster.map(|cluster| with_voters(cluster, voters_max)).transpose()?;
        let rate = flags.checkpoint_bytes_per_second_max.or(file.cluster.checkpoint_bytes_per_second_max);
        let seeds = if flags.join.is_empty() { file.cluster.join } else { flags.join };
        let cluster = with_seeds(cluster, seeds)?.map(|cluster| with_rate_limit(cluster, rate)).transpose()?;
        let token = TokenFlags { token_file: flags.token.token_file.or(file.cluster.token_file), ..flags.token };
        reload.has_cluster = cluster.is_some();
        let data = expand_home(flags.data.or(file.data).unwrap_or_else(|| PathBuf::from(data_default)))?;
        let settings = Settings {
            key_source: flags.encryption.or(file.encryption).source(&data)?,
            data,
            listen,
            join_token: join_token(cluster.as_ref(), &token)?,
            cluster,
            schema: flags.schema.or(file.schema).map(expand_home).transpose()?,
            module: flags.functions.or(file.functions.module.clone()).map(expand_home).transpose()?,
            functions: file.functions.by_database().map_err(SettingsError::invalid)?,
            accept: flags.accept,
            dev,
            is_keyed_demo: flags.is_keyed_demo,
            is_project: flags.is_project,
            is_temporary: false,
            until_input_ends: flags.until_input_ends,
            log: LogSettings {
                format: flags.log.or(file.log.format).unwrap_or_default(),
                filter: reload.log_filter(file.log.filter),
            },
            http: flags.exposure.apply_to(file.http)?,
            sql: SqlSettings { listen: flags.sql_listen.or(file.sql.listen), ..file.sql },
            auth,
            limits: Limits { public_share_percent: file.rate_limits.public_percent(), ..file.limits },
            rate_limits: file.rate_limits,
            storage: file.storage,
            backup: file.backup,
            explicit_memory: file.explicit_memory,
            reload,
        };
        settings.check()?;
        settings.check_exposure()?;
        Ok(settings)
    }

    /// The options for opening the node.
    pub fn node(&self) -> NodeOptions {
        NodeOptions {
            dir: self.data.clone(),
            store: self.storage.store(),
            wal: self.storage.wal(),
            runtime: Runtime::system(),
            cluster: self.cluster.clone(),
        }
    }

    fn check(&self) -> Result<(), SettingsError> {
        let positive = [
            ("http.body_bytes_max", self.http.body_bytes_max),
            ("http.connections_max", self.http.connections_max),
            ("http.socket_operations_max", self.http.socket_operations_max),
            ("http.requests_max", self.http.requests_max),
            ("http.long_queries_max", self.http.long_queries_max.unwrap_or(1)),
            ("http.proxy_hops", self.http.proxy_hops),
            ("rate_limits.hashes_max", self.rate_limits.hashes_max.map_or(1, usize::from)),
            ("rate_limits.ipv6_prefix_bits", self.rate_limits.ipv6_prefix_bits.into()),
            ("limits.depth_max", self.limits.depth_max),
            ("limits.page_max", self.limits.page_max),
            ("limits.page_default", self.limits.page_default),
            ("limits.plans_max", self.limits.plans_max),
            ("limits.function_interrupts_max", usize::from(self.limits.function_interrupts_max > 0)),
            ("limits.function_time_ms", usize::from(self.limits.function_time_ms > 0)),
            ("limits.function_heap_bytes_max", self.limits.function_heap_bytes_max),
            ("limits.engines_max", self.limits.engines_max),
            ("sql.connections_max", self.sql.connections_max),
            ("limits.node_memory_bytes_max", self.limits.node_memory_bytes_max),
            ("limits.available_memory_bytes", usize::from(self.limits.available_memory_bytes != Some(0))),
            ("sql.memory_percent", self.sql.memory_percent.into()),
            ("sql.database_memory_percent", self.sql.database_memory_percent.into()),
            ("sql.session_memory_percent", self.sql.session_memory_percent.into()),
            ("sql.message_bytes_max", self.sql.message_bytes_max),
            ("sql.idle_ms_max", self.sql.idle_ms_max),
            ("sql.idle_in_transaction_ms_max", self.sql.idle_in_transaction_ms_max),
            ("sql.transaction_ms_max", self.sql.transaction_ms_max),
            ("storage.workers", self.storage.workers),
        ];
        if let Some((name, _)) = positive.iter().find(|(_, value)| *value == 0) {
            return Err(SettingsError::invalid(format!("The setting {name} is 0. It must be at least 1.")));
        }
        if Duration::from_millis(self.storage.stall_ms_max) < STALL_TIME {
            let message = format!("The setting storage.stall_ms_max must be at least {}.", STALL_TIME.as_millis());
            return Err(SettingsError::invalid(message));
        }
        if self.limits.file_bytes_max > vivarium_schema::file::FILE_BYTES_MAX {
            let most = vivarium_schema::file::FILE_BYTES_MAX;
            let message = format!("The setting limits.file_bytes_max must be at most {most}: a commit has 16 MiB.");
            return Err(SettingsError::invalid(message));
        }
        if self.limits.page_default > self.limits.page_max {
            let message = format!(
                "The setting limits.page_default ({}) is larger than limits.page_max ({}).",
                self.limits.page_default, self.limits.page_max
            );
            return Err(SettingsError::invalid(message));
        }
        if !self.accept.is_empty() && self.schema.is_none() {
            let message = "--accept requires a schema file: specify it with --schema FILE.";
            return Err(SettingsError::invalid(message));
        }
        if self.module.is_some() && self.schema.is_none() {
            let message = "--functions (functions.module) requires a schema file: specify it with --schema FILE.";
            return Err(SettingsError::invalid(message));
        }
        if self.dev && self.schema.is_none() {
            let message = "--dev watches a schema file: specify it with --schema FILE.";
            return Err(SettingsError::invalid(message));
        }
        Ok(())
    }
}

impl HttpSettings {
    /// The idle timeout of a connection.
    pub fn idle_max(&self) -> Duration {
        Duration::from_millis(self.idle_ms())
    }
    /// The WebSocket ping interval. The socket closes after three intervals without a pong.
    pub fn ping_interval(&self) -> Duration {
        Duration::from_millis((self.idle_ms() / 3).clamp(1, 25_000))
    }
    /// The keep-alive interval of a streamed response.
    pub fn keep_alive_interval(&self) -> Duration {
        Duration::from_millis((self.idle_ms() / 5).clamp(1, 15_000))
    }
    /// How long a request may take to arrive.
    pub fn arrival_max(&self) -> Duration {
        Duration::from_millis(self.arrival_ms_max)
    }
    /// How long shutdown waits for in-flight requests.
    pub fn drain_max(&self) -> Duration {
        Duration::from_millis(self.drain_ms_max)
    }
    fn idle_ms(&self) -> u64 {
        self.idle_ms_max.unwrap_or(if self.behind_proxy { PROXY_IDLE_MS_DEFAULT } else { IDLE_MS_DEFAULT })
    }
}

/// Refuses a token in place of the admin key's path: the server would create a file of that name.
fn key_path(path: PathBuf) -> Result<PathBuf, SettingsError> {
    if redact::has_secret(&path.to_string_lossy()) {
        let message = "--admin-key-file (auth.admin_key_file) takes a path, not a token. Save the token in a file.";
        return Err(SettingsError::invalid(message));
    }
    expand_home(path)
}

/// Expands a leading `~/`: shells do so, configuration files and service managers do not.
pub(crate) fn expand_home(path: PathBuf) -> Result<PathBuf, SettingsError> {
    let Ok(below) = path.strip_prefix("~") else { return Ok(path) };
    match std::env::home_dir() {
        Some(home) => Ok(home.join(below)),
        None => {
            let message = format!("Cannot expand {} because HOME is not set. Use an absolute path.", path.display());
            Err(SettingsError::invalid(message))
        }
    }
}

fn parse_address(text: &str) -> Result<SocketAddr, SettingsError> {
    let numeric = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    numeric.as_deref().unwrap_or(text).parse().map_err(|_| {
        let message = format!("\"{text}\" is not a valid listen address. Write it as 127.0.0.1:4000 or [::1]:4000.");
        SettingsError::invalid(message)
    })
}
