//! The settings of a session: `SET`, `SHOW`, and the startup message.
//!
//! Invariant: a value that would change how values are parsed or formatted is honoured or rejected, never ignored.

use super::freshness::MAX_STALENESS;
use super::setting_kind::{Kind, millis};
use crate::port::encoding::Encoding;
use crate::tables::SearchPath;
use sqlparser::ast::{TransactionAccessMode, TransactionIsolationLevel, TransactionMode};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use vivarium_sql_engine::{DateOrder, Error, Result, SqlState, TextStyle, TimeZone, time_zone};

/// The release of PostgreSQL whose protocol and catalogs clients may assume.
pub(crate) const SERVER_VERSION: &str = concat!("15.0 (Vivarium ", env!("CARGO_PKG_VERSION"), ")");
/// The settings that are reported to the client at startup and when they change.
pub(super) const REPORTED: [&str; 13] = [
    "application_name",
    "client_encoding",
    "DateStyle",
    "default_transaction_read_only",
    "in_hot_standby",
    "integer_datetimes",
    "IntervalStyle",
    "is_superuser",
    "server_encoding",
    "server_version",
    "session_authorization",
    "standard_conforming_strings",
    "TimeZone",
];
/// The maximum number of settings in a session, including custom ones.
const VALUES_MAX: usize = 200;
/// Bytes of a setting's name and value.
const BYTES_MAX: usize = 8 << 10;

/// With `replica`, writes check no foreign key.
const REPLICATION_ROLE: &str = "session_replication_role";

const KNOWN: &[(&str, &str, Kind)] = &[
    ("application_name", "", Kind::Free),
    ("bytea_output", "hex", Kind::OneOf(&["hex", "escape"])),
    ("check_function_bodies", "on", Kind::Boolean),
    ("client_encoding", "UTF8", Kind::Encoding),
    ("client_min_messages", "notice", Kind::Free),
    ("DateStyle", "ISO, MDY", Kind::DateStyle),
    ("default_table_access_method", "heap", Kind::Free),
    ("default_tablespace", "", Kind::Free),
    ("default_transaction_deferrable", "off", Kind::Boolean),
    ("default_transaction_isolation", "read committed", Kind::Isolation),
    ("default_transaction_read_only", "off", Kind::Boolean),
    ("escape_string_warning", "on", Kind::Boolean),
    ("extra_float_digits", "1", Kind::FloatDigits),
    ("idle_in_transaction_session_timeout", "0", Kind::Millis),
    ("idle_session_timeout", "0", Kind::Millis),
    ("in_hot_standby", "off", Kind::Fixed),
    ("integer_datetimes", "on", Kind::Fixed),
    ("IntervalStyle", "postgres", Kind::IntervalStyle),
    ("is_superuser", "off", Kind::Fixed),
    ("jit", "off", Kind::Boolean),
    ("lc_collate", "C", Kind::Fixed),
    ("lc_ctype", "C", Kind::Fixed),
    ("lc_messages", "C", Kind::Free),
    ("lock_timeout", "0", Kind::Millis),
    ("max_identifier_length", "63", Kind::Fixed),
    ("max_index_keys", "32", Kind::Fixed),
    ("quote_all_identifiers", "off", Kind::Only(&["off", "false", "0"])),
    ("restrict_nonsystem_relation_kind", "", Kind::Words(&["view", "foreign-table"])),
    ("row_security", "on", Kind::Boolean),
    ("search_path", "\"$user\", public", Kind::Free),
    ("server_encoding", "UTF8", Kind::Fixed),
    ("server_version", SERVER_VERSION, Kind::Fixed),
    ("server_version_num", "150000", Kind::Fixed),
    ("session_authorization", "", Kind::Fixed),
    (REPLICATION_ROLE, "origin", Kind::OneOf(&["origin", "replica", "local"])),
    ("standard_conforming_strings", "on", Kind::Only(&["on", "true", "1"])),
    ("statement_timeout", "0", Kind::Millis),
    ("synchronize_seqscans", "on", Kind::Boolean),
    ("synchronous_commit", "on", Kind::Free),
    ("TimeZone", "UTC", Kind::TimeZone),
    ("transaction_isolation", "read committed", Kind::Isolation),
    ("transaction_read_only", "off", Kind::Boolean),
    ("transaction_timeout", "0", Kind::Millis),
    (MAX_STALENESS, "0", Kind::Millis),
    ("work_mem", "256MB", Kind::Free),
    ("xmloption", "content", Kind::Free),
];

/// Those that tune the planner and the builds of indexes in PostgreSQL and pgvector, with their defaults there. They have no
/// effect.
const TUNING: &[(&str, &str, Kind)] = &[
    ("cpu_index_tuple_cost", "0.005", Kind::Free),
    ("cpu_operator_cost", "0.0025", Kind::Free),
    ("cpu_tuple_cost", "0.01", Kind::Free),
    ("effective_cache_size", "4GB", Kind::Free),
    ("effective_io_concurrency", "1", Kind::Free),
    ("enable_async_append", "on", Kind::Boolean),
    ("enable_bitmapscan", "on", Kind::Boolean),
    ("enable_gathermerge", "on", Kind::Boolean),
    ("enable_hashagg", "on", Kind::Boolean),
    ("enable_hashjoin", "on", Kind::Boolean),
    ("enable_incremental_sort", "on", Kind::Boolean),
    ("enable_indexonlyscan", "on", Kind::Boolean),
    ("enable_indexscan", "on", Kind::Boolean),
    ("enable_material", "on", Kind::Boolean),
    ("enable_memoize", "on", Kind::Boolean),
    ("enable_mergejoin", "on", Kind::Boolean),
    ("enable_nestloop", "on", Kind::Boolean),
    ("enable_parallel_append", "on", Kind::Boolean),
    ("enable_parallel_hash", "on", Kind::Boolean),
    ("enable_partition_pruning", "on", Kind::Boolean),
    ("enable_partitionwise_aggregate", "off", Kind::Boolean),
    ("enable_partitionwise_join", "off", Kind::Boolean),
    ("enable_seqscan", "on", Kind::Boolean),
    ("enable_sort", "on", Kind::Boolean),
    ("enable_tidscan", "on", Kind::Boolean),
    ("hnsw.ef_search", "40", Kind::Free),
    ("hnsw.iterative_scan", "off", Kind::Free),
    ("hnsw.max_scan_tuples", "20000", Kind::Free),
    ("hnsw.scan_mem_multiplier", "1", Kind::Free),
    ("ivfflat.iterative_scan", "off", Kind::Free),
    ("ivfflat.max_probes", "32768", Kind::Free),
    ("ivfflat.probes", "1", Kind::Free),
    ("maintenance_work_mem", "64MB", Kind::Free),
    ("max_parallel_maintenance_workers", "2", Kind::Free),
    ("max_parallel_workers", "8", Kind::Free),
    ("max_parallel_workers_per_gather", "2", Kind::Free),
    ("min_parallel_table_scan_size", "8MB", Kind::Free),
    ("parallel_setup_cost", "1000", Kind::Free),
    ("parallel_tuple_cost", "0.1", Kind::Free),
    ("plan_cache_mode", "auto", Kind::OneOf(&["auto", "force_generic_plan", "force_custom_plan"])),
    ("random_page_cost", "4", Kind::Free),
    ("seq_page_cost", "1", Kind::Free),
];

/// How long a value stays in effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    Session,
    /// Until the transaction ends.
    Local,
}

type Values = Arc<BTreeMap<String, String>>;

/// The values of one session. Cheap to clone, which is how a rollback restores them.
#[derive(Clone)]
pub(crate) struct Settings {
    /// What `RESET` returns to.
    initial: Values,
    session: Values,
    local: Values,
    parsed: Arc<Parsed>,
}

/// The values that each statement needs. They are parsed when a setting changes.
struct Parsed {
    zone: TimeZone,
    style: TextStyle,
    encoding: Encoding,
    search_path: Arc<SearchPath>,
    has_row_security: bool,
    is_replica: bool,
    /// Those that are set.
    timeouts: Vec<(&'static str, Duration)>,
}

impl Settings {
    /// The defaults, overridden by the startup message.
    pub(super) fn new(user: &str, is_admin: bool, given: &[(String, String)]) -> Result<Settings> {
        let empty = Values::default();
        let parsed = Arc::new(Parsed {
            zone: TimeZone::UTC,
            style: TextStyle::default(),
            encoding: Encoding::default(),
            search_path: Arc::default(),
            has_row_security: true,
            is_replica: false,
            timeouts: Vec::new(),
        });
        let mut settings = Settings { initial: empty.clone(), session: empty.clone(), local: empty, parsed };
        for (name, value) in given {
            settings.set(name, Some(value), Scope::Session)?;
        }
        settings.end_transaction();
        let values = Arc::make_mut(&mut settings.session);
        values.insert("session_authorization".to_owned(), user.to_owned());
        values.insert("is_superuser".to_owned(), on_off(is_admin).to_owned());
        settings.initial = settings.session.clone();
        settings.parse();
        Ok(settings)
    }

    /// A setting's name as `SHOW` spells it, and its value.
    pub(super) fn get(&self, name: &str) -> Result<(String, &str)> {
        let known = known(name);
        let name = known.map_or_else(|| name.to_ascii_lowercase(), |(name, ..)| (*name).to_owned());
        let value = match known {
            Some((name, ..)) => self.value(name),
            None => self.given(&name).ok_or_else(|| unrecognized(&name))?,
        };
        Ok((name, value))
    }

    /// The value of one of the server's own settings, as it is shown.
    pub(super) fn value(&self, name: &'static str) -> &str {
        if matches!(name, "transaction_isolation" | "default_transaction_isolation") {
            return "serializable";
        }
        self.given(name).or_else(|| known(name).map(|(_, default, _)| *default)).expect("the table has this setting")
    }

    /// The server's own settings, by name.
    pub(crate) fn all(&self) -> Vec<(String, String)> {
        let mut names = Vec::from_iter(KNOWN.iter().chain(TUNING).map(|(name, ..)| *name));
        names.sort_by_cached_key(|name| name.to_ascii_lowercase());
        names.into_iter().map(|name| (name.to_owned(), self.value(name).to_owned())).collect()
    }

    /// Sets a value; `None` is the initial one.
    pub(super) fn set(&mut self, name: &str, value: Option<&str>, scope: Scope) -> Result<()> {
        if name.len() + value.map_or(0, str::len) > BYTES_MAX || self.session.len() + self.local.len() >= VALUES_MAX {
            return Err(Error::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("a session has at most {VALUES_MAX} settings of {BYTES_MAX} bytes"),
            ));
        }
        let (name, default, kind) = match known(name) {
            Some((name, default, kind)) => ((*name).to_owned(), *default, *kind),
            None if name.contains('.') => (name.to_ascii_lowercase(), "", Kind::Free),
            None => return Err(unrecognized(name)),
        };
        if name == REPLICATION_ROLE && self.given("is_superuser") == Some("off") {
            let message = format!("permission denied to set parameter \"{name}\"");
            return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
        }
        let value = value.or(self.initial.get(&name).map(String::as_str)).unwrap_or(default);
        let value = kind.normalize(&name, value, self.given(&name).unwrap_or(default))?;
        let scope = if default_of(&name).is_some() { Scope::Local } else { scope };
        if scope == Scope::Session && self.local.contains_key(&name) {
            Arc::make_mut(&mut self.local).remove(&name);
        }
        Arc::make_mut(if scope == Scope::Local { &mut self.local } else { &mut self.session }).insert(name, value);
        self.parse();
        Ok(())
    }

    pub(super) fn reset_all(&mut self) {
        self.session = self.initial.clone();
        self.parse();
    }

    /// Forgets the local values.
    pub(super) fn end_transaction(&mut self) {
        if !self.local.is_empty() {
            self.local = Values::default();
            self.parse();
        }
    }

    pub(crate) fn zone(&self) -> TimeZone {
        self.parsed.zone.clone()
    }

    /// The size of the names and values that are set.
    pub(super) fn bytes(&self) -> usize {
        self.session.iter().chain(self.local.iter()).map(|(name, value)| name.len() + value.len()).sum()
    }

    pub(crate) fn style(&self) -> TextStyle {
        self.parsed.style
    }

    pub(super) fn encoding(&self) -> Encoding {
        self.parsed.encoding
    }

    /// The same `Arc` for as long as no setting changes.
    pub(super) fn search_path(&self) -> Arc<SearchPath> {
        Arc::clone(&self.parsed.search_path)
    }

    /// Whether nothing has been set in either since one was cloned from the other.
    pub(super) fn is_clone_of(&self, other: &Settings) -> bool {
        Arc::ptr_eq(&self.session, &other.session) && Arc::ptr_eq(&self.local, &other.local)
    }

    /// Whether a scan may leave out the rows that the caller's rules hide. Otherwise it fails.
    pub(crate) fn has_row_security(&self) -> bool {
        self.parsed.has_row_security
    }

    pub(super) fn is_replica(&self) -> bool {
        self.parsed.is_replica
    }

    /// A timeout, if it is set.
    pub(super) fn timeout(&self, name: &'static str) -> Option<Duration> {
        self.parsed.timeouts.iter().find(|(each, _)| *each == name).map(|(_, timeout)| *timeout)
    }

    /// Whether the transaction may not write.
    pub fn is_read_only(&self) -> bool {
        self.given("transaction_read_only") == Some("on")
    }

    /// Whether the transaction has asked for `REPEATABLE READ` or more, and so expects to miss later commits.
    pub(super) fn asks_for_one_snapshot(&self) -> bool {
        matches!(self.given("transaction_isolation"), Some("repeatable read" | "serializable"))
    }

    /// Whether the transaction has asked for `SERIALIZABLE`, and so expects that of `SKIP LOCKED` too.
    pub fn asks_for_serializable(&self) -> bool {
        self.given("transaction_isolation") == Some("serializable")
    }

    /// The modes of the current transaction, for the next one of a chain.
    pub(super) fn modes(&self) -> [TransactionMode; 2] {
        use TransactionAccessMode::{ReadOnly, ReadWrite};
        use TransactionIsolationLevel::{ReadCommitted, RepeatableRead, Serializable};
        let level = match self.given("transaction_isolation") {
            Some("serializable") => Serializable,
            Some("repeatable read") => RepeatableRead,
            _ => ReadCommitted,
        };
        [
            TransactionMode::AccessMode(if self.is_read_only() { ReadOnly } else { ReadWrite }),
            TransactionMode::IsolationLevel(level),
        ]
    }

    /// Sets the modes of the current transaction, or the defaults of the session.
    pub(super) fn set_modes(&mut self, modes: &[TransactionMode], scope: Scope) -> Result<()> {
        for mode in modes {
            let (name, value) = match mode {
                TransactionMode::AccessMode(mode) => {
                    ("transaction_read_only", on_off(*mode == TransactionAccessMode::ReadOnly))
                }
                TransactionMode::IsolationLevel(
                    TransactionIsolationLevel::ReadCommitted | TransactionIsolationLevel::ReadUncommitted,
                ) => ("transaction_isolation", "read committed"),
                TransactionMode::IsolationLevel(TransactionIsolationLevel::Serializable) => {
                    ("transaction_isolation", "serializable")
                }
                TransactionMode::IsolationLevel(_) => ("transaction_isolation", "repeatable read"),
            };
            match scope {
                Scope::Session => self.set(default_of(name).expect("a mode has a default"), Some(value), scope)?,
                Scope::Local => drop(Arc::make_mut(&mut self.local).insert(name.to_owned(), value.to_owned())),
            }
        }
        Ok(())
    }

    fn given(&self, name: &str) -> Option<&str> {
        let given = self.local.get(name).or(self.session.get(name)).map(String::as_str);
        given.or_else(|| self.given(default_of(name)?))
    }

    fn parse(&mut self) {
        let extra_digits = self.given("extra_float_digits").and_then(|digits| digits.parse::<i8>().ok());
        let style = TextStyle {
            fewer_float_digits: extra_digits.and_then(|digits| u8::try_from(-digits).ok()),
            has_iso_intervals: self.given("IntervalStyle") == Some("iso_8601"),
            has_escaped_bytes: self.given("bytea_output") == Some("escape"),
            date_order: match self.given("DateStyle") {
                Some("ISO, DMY") => DateOrder::DayFirst,
                Some("ISO, YMD") => DateOrder::YearFirst,
                _ => DateOrder::MonthFirst,
            },
        };
        let timeouts = KNOWN.iter().filter(|(.., kind)| matches!(kind, Kind::Millis)).filter_map(|(name, ..)| {
            let millis = self.given(name).and_then(millis).filter(|millis| *millis > 0)?;
            Some((*name, Duration::from_millis(millis)))
        });
        let user = self.initial.get("session_authorization").map_or("", String::as_str);
        self.parsed = Arc::new(Parsed {
            zone: self.given("TimeZone").and_then(|name| time_zone(name).ok()).unwrap_or(TimeZone::UTC),
            style,
            encoding: Encoding::named(self.value("client_encoding")),
            search_path: Arc::new(SearchPath::parse(self.value("search_path"), user)),
            has_row_security: self.given("row_security") != Some("off"),
            is_replica: self.given(REPLICATION_ROLE) == Some("replica"),
            timeouts: timeouts.collect(),
        });
    }
}

fn known(name: &str) -> Option<&'static (&'static str, &'static str, Kind)> {
    KNOWN.iter().chain(TUNING).find(|(known, ..)| known.eq_ignore_ascii_case(name))
}

/// The setting that holds the session's default for a mode of a transaction.
fn default_of(name: &str) -> Option<&'static str> {
    match name {
        "transaction_read_only" => Some("default_transaction_read_only"),
        "transaction_isolation" => Some("default_transaction_isolation"),
        _ => None,
    }
}

fn on_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

fn unrecognized(name: &str) -> Error {
    Error::new(SqlState::UNDEFINED_OBJECT, format!("unrecognized configuration parameter \"{name}\""))
}
