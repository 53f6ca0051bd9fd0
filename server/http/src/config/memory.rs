//! Divides the memory among the settings that bound its use.
//!
//! Invariant: an explicit setting is never changed, and the defaults together fit into [`MEMORY_BYTES_MIN`] or more.

use super::Settings;
use vivarium_consensus::CONFLICT_WINDOW_BYTES_MAX;

/// The least memory that the defaults fit into. They shrink no further.
pub const MEMORY_BYTES_MIN: u64 = 256 << 20;
/// What no setting bounds: the program, the log's queue, the conflict window, plain connections and short requests.
const OTHER_BYTES: u64 = 128 << 20;
/// A memtable for each of the store's seven keyspaces, and two that are being flushed.
const MEMTABLES: u64 = 9;
/// The store's caches get what the other defaults leave, up to this part of the memory.
const CACHE_SHARE: u64 = 8;
/// The conflict window gets this part of the memory, up to its default size.
const CONFLICT_WINDOW_SHARE: u64 = 32;
/// The percentage of the node's budget that subscriptions may borrow by default, and the most that they may borrow.
const SUBSCRIPTIONS_LOAN_PERCENT: usize = 75;
const SUBSCRIPTIONS_LOAN_BYTES_MAX: usize = 1536 << 20;
/// The memory of one password hash.
const HASH_BYTES: u64 = 19 << 20;
/// The lower bound of the default for concurrent long queries: a single one must not block all others.
const LONG_QUERIES_MIN: u64 = 2;
/// The upper bound of the default for concurrent long queries: more would only compete for the cores.
const LONG_QUERIES_MAX: u64 = 64;

const CACHE: &str = "storage.cache_bytes";
const MEMTABLE: &str = "storage.memtable_bytes";
const LOG_CACHE: &str = "storage.log_cache_bytes";
const QUERY: &str = "limits.memory_bytes_max";
const SUBSCRIPTIONS: &str = "limits.subscription_memory_bytes_max";
const NODE: &str = "limits.node_memory_bytes_max";

/// Which of the settings whose defaults follow the memory were given by the user.
#[derive(Clone, Debug, Default)]
pub struct ExplicitMemory(Vec<&'static str>);

impl ExplicitMemory {
    /// Those in the configuration, which includes the environment.
    pub(super) fn of(file: &toml::Table) -> ExplicitMemory {
        let is_given = |name: &&str| {
            name.split_once('.').is_some_and(|(section, key)| file.get(section).and_then(|it| it.get(key)).is_some())
        };
        ExplicitMemory([CACHE, MEMTABLE, LOG_CACHE, QUERY, SUBSCRIPTIONS, NODE].into_iter().filter(is_given).collect())
    }
}

/// The most that each component may take, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudgets {
    /// The store's caches.
    pub cache: u64,
    /// All memtables.
    pub memtables: u64,
    /// The log's cache.
    pub log_cache: u64,
    /// Buffered responses.
    pub answers: u64,
    /// All long queries.
    pub long_queries: u64,
    /// All subscriptions, without what they borrow from responses and long queries.
    pub subscriptions: u64,
    /// All password hashes.
    pub hashes: u64,
    /// The conflict window. It is a part of the fixed amount in [`MemoryBudgets::total`].
    pub conflict_window: u64,
}

impl MemoryBudgets {
    /// The memory that the process needs if all are used up at once.
    pub fn total(self) -> u64 {
        let MemoryBudgets { cache, memtables, log_cache, answers, long_queries, subscriptions, hashes, .. } = self;
        let budgets = [cache, memtables, log_cache, answers, long_queries, subscriptions, hashes];
        budgets.into_iter().fold(OTHER_BYTES, u64::saturating_add)
    }

    /// The defaults. Where those of a large machine do not fit, all shrink by one factor.
    fn default_for(memory_bytes: u64, cores: u64) -> MemoryBudgets {
        let (memory, storage) = (memory_bytes.max(MEMORY_BYTES_MIN), super::StorageSettings::default());
        let limits = super::Limits::default();
        let query = limits.memory_bytes_max as u64;
        let large = MemoryBudgets {
            cache: storage.cache_bytes,
            memtables: MEMTABLES * storage.memtable_bytes,
            log_cache: storage.log_cache_bytes as u64,
            answers: memory / 4,
            long_queries: query * (memory / 2 / query).clamp(LONG_QUERIES_MIN, LONG_QUERIES_MAX),
            subscriptions: limits.subscription_memory_bytes_max as u64,
            hashes: HASH_BYTES * (cores / 2).min(memory / 16 / HASH_BYTES).max(1),
            conflict_window: (memory / CONFLICT_WINDOW_SHARE).min(CONFLICT_WINDOW_BYTES_MAX as u64),
        };
        // A margin lets the user raise one setting without lowering another.
        let available = memory - OTHER_BYTES - memory / 16 - large.hashes;
        let wanted = large.total() - OTHER_BYTES - large.hashes;
        if wanted <= available {
            let spare = available.saturating_sub(wanted);
            return MemoryBudgets { cache: (memory / CACHE_SHARE).clamp(large.cache, large.cache + spare), ..large };
        }
        let share = |bytes: u64| {
            u64::try_from(u128::from(bytes) * u128::from(available) / u128::from(wanted)).expect("it has shrunk")
        };
        MemoryBudgets {
            cache: share(large.cache),
            memtables: share(large.memtables),
            log_cache: share(large.log_cache),
            answers: share(large.answers),
            long_queries: share(large.long_queries),
            subscriptions: share(large.subscriptions),
            ..large
        }
    }
}

impl Settings {
    /// Gives every memory setting that the user has not set its default for this machine. Returns the budgets.
    pub fn fit_memory(&mut self, memory_bytes: u64, cores: u64) -> MemoryBudgets {
        let defaults = MemoryBudgets::default_for(memory_bytes, cores);
        let Settings { storage, limits, http, rate_limits, explicit_memory, .. } = self;
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        // The settings hold the defaults of a large machine so far.
        let fit = |name: &str, bytes: u64, default: u64| {
            if explicit_memory.0.contains(&name) { bytes } else { bytes.min(default) }
        };
        if !explicit_memory.0.contains(&CACHE) {
            storage.cache_bytes = defaults.cache;
        }
        storage.memtable_bytes = fit(MEMTABLE, storage.memtable_bytes, defaults.memtables / MEMTABLES);
        storage.log_cache_bytes = size(fit(LOG_CACHE, storage.log_cache_bytes as u64, defaults.log_cache));
        storage.conflict_window_bytes = size(defaults.conflict_window);
        let subscriptions = fit(SUBSCRIPTIONS, limits.subscription_memory_bytes_max as u64, defaults.subscriptions);
        let query = fit(QUERY, limits.memory_bytes_max as u64, defaults.long_queries / LONG_QUERIES_MIN);
        (limits.subscription_memory_bytes_max, limits.memory_bytes_max) = (size(subscriptions), size(query));
        let fitting = (defaults.long_queries / query.max(1)).clamp(LONG_QUERIES_MIN, LONG_QUERIES_MAX);
        let hashes = u16::try_from(defaults.hashes / HASH_BYTES).unwrap_or(u16::MAX);
        let budgets = MemoryBudgets {
            cache: storage.cache_bytes,
            memtables: storage.memtable_bytes.saturating_mul(MEMTABLES),
            log_cache: storage.log_cache_bytes as u64,
            answers: *http.answers_bytes_max.get_or_insert(defaults.answers),
            long_queries: query.saturating_mul(*http.long_queries_max.get_or_insert(size(fitting)) as u64),
            subscriptions,
            hashes: HASH_BYTES * u64::from(*rate_limits.hashes_max.get_or_insert(hashes)),
            conflict_window: defaults.conflict_window,
        };
        // SQL sessions draw on what responses and long queries leave. Lowering a limit of those takes nothing from them.
        if !explicit_memory.0.contains(&NODE) {
            let long_queries = budgets.long_queries.max(defaults.long_queries);
            limits.node_memory_bytes_max = size(budgets.answers.max(defaults.answers).saturating_add(long_queries));
        }
        // A node with many subscribers needs most of its memory for them, and a node without any needs none.
        if !explicit_memory.0.contains(&SUBSCRIPTIONS) {
            let lender = limits.node_memory_bytes_max.min(size(defaults.answers + defaults.long_queries));
            let loan = (lender / 100 * SUBSCRIPTIONS_LOAN_PERCENT).min(SUBSCRIPTIONS_LOAN_BYTES_MAX);
            limits.subscription_own_bytes = size(subscriptions);
            limits.subscription_memory_bytes_max = size(subscriptions) + loan;
        }
        budgets
    }
}
