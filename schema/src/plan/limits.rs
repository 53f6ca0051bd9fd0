//! The limits of one request, and their defaults. Documented in docs/reference/limits.md.

use serde::Deserialize;
use vivarium_consensus::ReadLimit;
use vivarium_storage::runtime::Instant;

/// The tokens of a field with three variables and their definitions, white space included.
const WRITE_TOKENS: usize = 100;

/// The limits of one request. Its shape is checked before execution, and its reads during execution.
///
/// Each member is a setting in `[limits]` of the server's configuration, so its name does not change.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Limits {
    /// Field nesting depth.
    pub depth_max: usize,
    /// Aliases in a document.
    pub aliases_max: usize,
    /// Root fields of an operation.
    pub root_fields_max: usize,
    /// Root fields and aliases in a mutation of an admin, if that is more than the two limits above.
    pub admin_writes_max: usize,
    /// Whether `admin_writes_max` has raised other limits. Not a setting.
    #[serde(skip)]
    pub is_for_admin_mutation: bool,
    /// Directives in a document.
    pub directives_max: usize,
    /// Tokens in a document.
    pub tokens_max: usize,
    /// Records that a page may hold.
    pub page_max: usize,
    /// The default size of a page whose end the caller can see, or whose records are ranked.
    pub page_default: usize,
    /// Records that an operation returns: see docs/reference/limits.md.
    pub cost_max: u64,
    /// Time for one operation, retries on conflict included, in milliseconds.
    pub timeout_ms: u64,
    /// Cached prepared plans.
    pub plans_max: usize,
    /// Bytes of a response.
    pub answer_bytes_max: usize,
    /// Bytes of the files of one mutation.
    pub file_bytes_max: usize,
    /// The pace at which a server admits uploads while other writes arrive; 0 for none.
    pub upload_bytes_per_second: u64,
    /// Records and index entries that an operation reads.
    pub rows_read_max: u64,
    /// Further ones that it reads to try an access path whose cost is not known in advance.
    pub speculative_rows_max: u64,
    /// Whether it tries such paths at all. Not a setting: tests compare the answers with and without them.
    #[serde(skip)]
    pub tries_optional_paths: bool,
    /// Bytes of read data that an operation holds in memory.
    pub memory_bytes_max: usize,
    /// Index entries that an unordered access collects before it falls back to an ordered one, if there is one.
    pub gather_max: usize,
    /// Refuse filters that no index serves instead of warning.
    pub refuse_scans: bool,
    /// Subscriptions on one node.
    pub subscriptions_max: usize,
    /// Distinct live queries on one node.
    pub live_queries_max: usize,
    /// Cost of a live query, or of one change of a stream.
    pub subscription_cost_max: u64,
    /// Bytes of a live query's response.
    pub live_answer_bytes_max: usize,
    /// Bytes that all subscriptions on one node hold.
    pub subscription_memory_bytes_max: usize,
    /// The part of them that is set aside. Users and keys borrow the rest from the node's budget. Not a setting.
    #[serde(skip)]
    pub subscription_own_bytes: usize,
    /// The size of the node's [memory budget](crate::memory).
    pub node_memory_bytes_max: usize,
    /// The most of it that cached vectors take; 0 turns their cache off.
    pub vector_cache_bytes_max: usize,
    /// The memory from which the server derives its default budgets. By default the server detects it.
    pub available_memory_bytes: Option<u64>,
    /// Interrupts of the functions of one attempt. One comes after 10,000 calls or loop turns.
    pub function_interrupts_max: u32,
    /// Their CPU time in the engine, in milliseconds.
    pub function_time_ms: u64,
    /// The heap of one engine.
    pub function_heap_bytes_max: usize,
    /// The operations that the functions of one attempt run.
    pub function_operations_max: usize,
    /// Engines at once on one node; further calls wait.
    pub engines_max: usize,
    /// Time for one action, its waits included, in milliseconds.
    pub action_timeout_ms: u64,
    /// Actions at once on one node; further ones are refused.
    pub actions_max: usize,
    /// The part of the engines and of their turns that `public` may take. A server copies it from `[rate_limits]`.
    #[serde(skip)]
    pub public_share_percent: usize,
}

impl Limits {
    /// The default of `page_default`.
    pub const PAGE_DEFAULT: usize = crate::catalog::limits::PAGE_DEFAULT;

    pub(crate) fn read_limit(&self, deadline: Instant) -> ReadLimit {
        ReadLimit {
            rows_max: self.rows_read_max,
            speculative_rows_max: self.speculative_rows_max,
            allows_attempts: self.tries_optional_paths,
            deadline,
        }
    }

    /// The limits of an admin's mutation, which may change many records atomically, each with its own `ifVersion`.
    pub(crate) fn for_admin_mutation(&self) -> Limits {
        Limits {
            is_for_admin_mutation: true,
            aliases_max: self.aliases_max.max(self.admin_writes_max),
            root_fields_max: self.root_fields_max.max(self.admin_writes_max),
            tokens_max: self.tokens_max.max(self.admin_writes_max.saturating_mul(WRITE_TOKENS)),
            ..self.clone()
        }
    }

    /// The setting that has decided a limit of aliases or root fields: its `own`, or that for admins.
    pub(crate) fn setting_of_fields(&self, limit: usize, own: &'static str) -> &'static str {
        if self.is_for_admin_mutation && limit == self.admin_writes_max { "limits.admin_writes_max" } else { own }
    }

    /// The setting that has decided `tokens_max`.
    pub(crate) fn setting_of_tokens(&self) -> &'static str {
        self.setting_of_fields(self.tokens_max / WRITE_TOKENS, "limits.tokens_max")
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            depth_max: 15,
            aliases_max: 30,
            root_fields_max: 20,
            admin_writes_max: 1_000,
            is_for_admin_mutation: false,
            directives_max: 50,
            tokens_max: 15_000,
            page_max: 1_000,
            page_default: Limits::PAGE_DEFAULT,
            // A full page with a full nested page per record: more than any screen shows.
            cost_max: 1_000_000,
            timeout_ms: 30_000,
            plans_max: 1_000,
            answer_bytes_max: 64 << 20,
            file_bytes_max: crate::file::FILE_BYTES_MAX,
            // A mebibyte holds other writes up for about 10 ms, which in each second is the hundredth that a p99 ignores.
            upload_bytes_per_second: 1 << 20,
            // Ten million records, plus the index entries that lead to them.
            rows_read_max: 30_000_000,
            speculative_rows_max: 30_000_000,
            tries_optional_paths: true,
            // A million records of half a kilobyte.
            memory_bytes_max: 512 << 20,
            // About two milliseconds of work: cheap enough to waste on a wrong estimate.
            gather_max: 5_000,
            refuse_scans: false,
            subscriptions_max: 100_000,
            live_queries_max: 100_000,
            subscription_cost_max: 10_000,
            live_answer_bytes_max: 1 << 20,
            subscription_memory_bytes_max: 512 << 20,
            subscription_own_bytes: usize::MAX,
            function_interrupts_max: 1_000,
            function_time_ms: 1_000,
            function_operations_max: 1_000,
            function_heap_bytes_max: 32 << 20,
            engines_max: 64,
            // Two answers of a language model, each at the timeout of its destination.
            action_timeout_ms: 300_000,
            actions_max: 10_000,
            public_share_percent: 25,
            node_memory_bytes_max: usize::MAX,
            vector_cache_bytes_max: 1 << 30,
            available_memory_bytes: None,
        }
    }
}
