//! The structure of the TOML configuration file.

use super::auth::AuthFile;
use super::environment;
use super::functions::FunctionsFile;
use super::memory::ExplicitMemory;
use super::{
    EncryptionFlags, HttpSettings, LogFormat, PeerTlsFiles, RateLimitSettings, SettingsError, SqlSettings,
    StorageSettings,
};
use serde::Deserialize;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use vivarium_schema::plan::Limits;

/// The configuration file. Unknown keys are errors, so that a typo does not silently select a default.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ConfigFile {
    pub data: Option<PathBuf>,
    pub listen: Option<String>,
    pub schema: Option<PathBuf>,
    pub dev: Option<bool>,
    pub cluster: ClusterFile,
    pub log: LogFile,
    pub http: HttpSettings,
    pub sql: SqlSettings,
    pub auth: AuthFile,
    pub functions: FunctionsFile,
    pub encryption: EncryptionFlags,
    pub rate_limits: RateLimitSettings,
    pub limits: LimitsFile,
    pub storage: StorageSettings,
    #[serde(skip)]
    pub explicit_memory: ExplicitMemory,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct ClusterFile {
    pub listen: Option<String>,
    pub advertise: Option<String>,
    pub zone: Option<String>,
    pub voters_max: Option<usize>,
    pub join: Vec<String>,
    pub token_file: Option<PathBuf>,
    pub checkpoint_bytes_per_second_max: Option<u64>,
    pub tls: PeerTlsFiles,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LogFile {
    pub format: Option<LogFormat>,
    pub filter: Option<String>,
}

impl ConfigFile {
    /// Reads the file, if there is one, and overrides it with the environment's settings.
    pub(super) fn load(path: Option<&Path>) -> Result<ConfigFile, SettingsError> {
        let mut table = path.map(ConfigFile::read).transpose()?.unwrap_or_default();
        for name in environment::overlay(&mut table, std::env::vars_os())? {
            // The log is not installed yet, and standard error may be closed.
            let _ = writeln!(io::stderr(), "Warning: ignoring unknown setting {name}.");
        }
        let explicit_memory = ExplicitMemory::of(&table);
        let invalid = |error: toml::de::Error| SettingsError::invalid(format!("The configuration is invalid: {error}"));
        let file: ConfigFile = table.try_into().map_err(invalid)?;
        Ok(ConfigFile { explicit_memory, ..file })
    }

    fn read(path: &Path) -> Result<toml::Table, SettingsError> {
        let text = std::fs::read_to_string(path).map_err(|error| SettingsError::unreadable(path, &error))?;
        // Only an error in the text has a line and a column.
        toml::from_str::<ConfigFile>(&text).and_then(|_| toml::from_str(&text)).map_err(|error| {
            SettingsError::invalid(format!("The configuration file {} is invalid:\n{error}", path.display()))
        })
    }
}

/// Per-request limits. An omitted limit takes the database's default.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct LimitsFile {
    depth_max: Option<usize>,
    aliases_max: Option<usize>,
    root_fields_max: Option<usize>,
    admin_writes_max: Option<usize>,
    directives_max: Option<usize>,
    tokens_max: Option<usize>,
    page_max: Option<usize>,
    page_default: Option<usize>,
    cost_max: Option<u64>,
    timeout_ms: Option<u64>,
    plans_max: Option<usize>,
    answer_bytes_max: Option<usize>,
    rows_read_max: Option<u64>,
    memory_bytes_max: Option<usize>,
    gather_max: Option<usize>,
    refuse_scans: Option<bool>,
    subscriptions_max: Option<usize>,
    live_queries_max: Option<usize>,
    subscription_cost_max: Option<u64>,
    live_answer_bytes_max: Option<usize>,
    subscription_memory_bytes_max: Option<usize>,
    node_memory_bytes_max: Option<usize>,
    vector_cache_bytes_max: Option<usize>,
    function_interrupts_max: Option<u32>,
    function_time_ms: Option<u64>,
    function_heap_bytes_max: Option<usize>,
    function_operations_max: Option<usize>,
    engines_max: Option<usize>,
}

impl LimitsFile {
    pub(super) fn apply_to(self, mut limits: Limits) -> Limits {
        fn set<T>(place: &mut T, value: Option<T>) {
            if let Some(value) = value {
                *place = value;
            }
        }
        set(&mut limits.depth_max, self.depth_max);
        set(&mut limits.aliases_max, self.aliases_max);
        set(&mut limits.root_fields_max, self.root_fields_max);
        set(&mut limits.admin_writes_max, self.admin_writes_max);
        set(&mut limits.directives_max, self.directives_max);
        set(&mut limits.tokens_max, self.tokens_max);
        set(&mut limits.page_max, self.page_max);
        set(&mut limits.page_default, self.page_default);
        set(&mut limits.cost_max, self.cost_max);
        set(&mut limits.timeout_ms, self.timeout_ms);
        set(&mut limits.plans_max, self.plans_max);
        set(&mut limits.answer_bytes_max, self.answer_bytes_max);
        set(&mut limits.rows_read_max, self.rows_read_max);
        set(&mut limits.memory_bytes_max, self.memory_bytes_max);
        set(&mut limits.gather_max, self.gather_max);
        set(&mut limits.refuse_scans, self.refuse_scans);
        set(&mut limits.subscriptions_max, self.subscriptions_max);
        set(&mut limits.live_queries_max, self.live_queries_max);
        set(&mut limits.subscription_cost_max, self.subscription_cost_max);
        set(&mut limits.live_answer_bytes_max, self.live_answer_bytes_max);
        set(&mut limits.subscription_memory_bytes_max, self.subscription_memory_bytes_max);
        set(&mut limits.node_memory_bytes_max, self.node_memory_bytes_max);
        set(&mut limits.vector_cache_bytes_max, self.vector_cache_bytes_max);
        set(&mut limits.function_interrupts_max, self.function_interrupts_max);
        set(&mut limits.function_time_ms, self.function_time_ms);
        set(&mut limits.function_heap_bytes_max, self.function_heap_bytes_max);
        set(&mut limits.function_operations_max, self.function_operations_max);
        set(&mut limits.engines_max, self.engines_max);
        limits
    }
}
