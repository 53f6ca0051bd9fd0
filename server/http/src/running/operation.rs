//! One operation as operators see it, in the list of running operations and in the slow log.
//!
//! Invariant: a description is bounded, and holds no variable, parameter, string literal, number or token. For a database
//! with encrypted fields, the log has no other literal either.

use crate::auth::Caller;
use crate::metrics::code_name;
use crate::query_stats::{strip_arguments, strip_literals};
use crate::redact;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use vivarium_schema::database::TraceContext;
use vivarium_schema::{Code, Database, Request};
use vivarium_sql::port::{RunningStatement, SqlState};
use vivarium_storage::DatabaseId;
use vivarium_storage::runtime::mutant;

/// Only this much of a document is read to describe it.
const SCANNED_BYTES_MAX: usize = 64 << 10;
/// Longer texts are truncated, so that a line of the log stays below the limits of log collectors.
const TEXT_BYTES_MAX: usize = 2048;
/// The same for the names of operations and callers.
const NAME_BYTES_MAX: usize = 256;

/// An operation and its origin.
pub struct Operation {
    pub began: Instant,
    work: Work,
    database: Option<DatabaseId>,
    database_name: Arc<str>,
    has_ever_encrypted: bool,
    caller: String,
    address: IpAddr,
    request_id: String,
    traceparent: Option<String>,
}

/// What an operation does.
pub enum Work {
    Graphql(Arc<Request>),
    /// The method and the collection's path, and the operation that they were translated to.
    Rest(String, Arc<Request>),
    /// The method and the bucket.
    Kv(String),
    /// The method and the path.
    Hook(String),
    Sql(Arc<RunningStatement>),
}

/// An operation's first error.
#[derive(Clone, Copy)]
pub enum Failure {
    Code(Code),
    Sql(SqlState),
    /// Its transport dropped it. Unlike a cancelled mutation, it may have committed.
    Unanswered,
}

/// How an operation arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// At `/graphql`, over any transport.
    Graphql,
    /// At `/rest`, `/kv` or `/hooks`.
    Rest,
    /// At the SQL port or `/admin/sql`.
    Sql,
}

/// What operators are told about an operation.
pub struct Description {
    /// How it arrived.
    pub protocol: Protocol,
    /// The name of its database.
    pub database: String,
    /// The caller's name, such as `key:importer`, or `anonymous`.
    pub caller: String,
    /// The client's address, as rate limits see it.
    pub address: IpAddr,
    /// The id of its request, or of its SQL connection.
    pub request_id: String,
    /// A GraphQL operation's name, a REST method and path, or an SQL statement's first word. May be empty.
    pub name: String,
    /// The document or statement, without literals and comments.
    pub text: String,
    /// How long it has run.
    pub elapsed: Duration,
    /// It was told to stop.
    pub is_cancelled: bool,
}

impl Protocol {
    /// Its name in the log and in the admin API.
    pub fn name(self) -> &'static str {
        match self {
            Protocol::Graphql => "graphql",
            Protocol::Rest => "rest",
            Protocol::Sql => "sql",
        }
    }
}

impl Operation {
    pub fn new(caller: &Caller, address: IpAddr, request_id: &str, began: Instant, work: Work) -> Operation {
        Operation {
            began,
            work,
            database: caller.database.as_ref().map(Database::id),
            database_name: Arc::clone(&caller.database_name),
            has_ever_encrypted: caller.database.as_ref().is_some_and(Database::has_ever_encrypted),
            caller: caller.loggable_name().into_owned(),
            address,
            request_id: request_id.to_owned(),
            traceparent: None,
        }
    }

    pub fn traced(self, trace: Option<&TraceContext>) -> Operation {
        Operation { traceparent: trace.map(|trace| trace.parent().to_owned()), ..self }
    }

    /// Writes its line of the slow log.
    pub fn log_slow(&self, failure: Option<Failure>) {
        let Description { protocol, database, caller, address, request_id, name, text, elapsed, .. } = self.describe();
        let text = match protocol {
            _ if !self.has_ever_encrypted || mutant("slow-log-keeps-encrypted-enums") => text,
            Protocol::Sql => without_word_literals(&text),
            Protocol::Graphql | Protocol::Rest => strip_arguments(&text),
        };
        let duration_ms = elapsed.as_micros() as f64 / 1e3;
        let message = if protocol == Protocol::Sql { "slow SQL statement" } else { "slow request" };
        let mutation = self.request().map(Request::is_mutation);
        let error_code = failure.map(|failure| match failure {
            Failure::Code(code) => code_name(code),
            Failure::Sql(code) => code.as_str().to_owned(),
            Failure::Unanswered => "UNANSWERED".to_owned(),
        });
        // As strings, these are quoted and escaped: a client's text cannot pass for another field.
        tracing::warn!(
            duration_ms,
            mutation,
            protocol = protocol.name(),
            operation = name.as_str(),
            database = database.as_str(),
            caller = caller.as_str(),
            %address,
            request_id = request_id.as_str(),
            traceparent = self.traceparent.as_deref(),
            error_code = error_code.as_deref(),
            text = text.as_str(),
            "{message}"
        );
    }

    pub fn is_cancelled(&self) -> bool {
        match &self.work {
            Work::Sql(statement) => statement.is_cancelled(),
            _ => self.request().is_some_and(|request| request.cancellation.is_requested()),
        }
    }

    pub(super) fn is_in_database_of(&self, caller: &Caller) -> bool {
        self.database == caller.database.as_ref().map(Database::id)
    }

    pub(super) fn cancel(&self, admin: &Caller) {
        match &self.work {
            Work::Graphql(request) | Work::Rest(_, request) => request.cancellation.cancel(),
            Work::Sql(statement) => statement.cancel(),
            Work::Kv(_) | Work::Hook(_) => unreachable!("calls of buckets and hooks are not listed"),
        }
        let (admin, caller) = (name_of(admin), bounded(&self.caller, NAME_BYTES_MAX));
        let (database, request_id) = (&*self.database_name, self.request_id.as_str());
        tracing::warn!(admin, database, caller, request_id, "an admin cancelled an operation");
    }

    pub(super) fn describe(&self) -> Description {
        let (protocol, name, text) = match &self.work {
            Work::Graphql(request) => {
                let text = document(request);
                let given = request.operation_name.as_deref().filter(|name| !name.is_empty());
                (Protocol::Graphql, given.unwrap_or_else(|| declared_name(&text)).to_owned(), text)
            }
            Work::Rest(route, request) => (Protocol::Rest, route.clone(), document(request)),
            Work::Kv(route) | Work::Hook(route) => (Protocol::Rest, route.clone(), String::new()),
            Work::Sql(statement) => {
                let text = statement.without_literals();
                (Protocol::Sql, first_word(text.trim_start_matches(['(', ' '])).to_ascii_uppercase(), text)
            }
        };
        Description {
            protocol,
            database: self.database_name.to_string(),
            caller: bounded(&self.caller, NAME_BYTES_MAX),
            address: self.address,
            request_id: bounded(&self.request_id, NAME_BYTES_MAX),
            name: bounded(&name, NAME_BYTES_MAX),
            text: bounded(&text, TEXT_BYTES_MAX),
            elapsed: self.began.elapsed(),
            is_cancelled: self.is_cancelled(),
        }
    }

    fn request(&self) -> Option<&Request> {
        match &self.work {
            Work::Graphql(request) | Work::Rest(_, request) => Some(request),
            Work::Kv(_) | Work::Hook(_) | Work::Sql(_) => None,
        }
    }
}

pub(super) fn name_of(caller: &Caller) -> String {
    bounded(&caller.loggable_name(), NAME_BYTES_MAX)
}

/// A statement's text with `?` for the literals that are words.
fn without_word_literals(statement: &str) -> String {
    let replace = |part: &str| {
        let word = first_word(part);
        let is_literal = ["true", "false", "null"].iter().any(|literal| word.eq_ignore_ascii_case(literal));
        format!("{}{}", if is_literal { "?" } else { word }, &part[word.len()..])
    };
    statement.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').map(replace).collect()
}

/// The document on one line, without literals.
fn document(request: &Request) -> String {
    let scanned = &request.query[..request.query.floor_char_boundary(SCANNED_BYTES_MAX)];
    let stripped = strip_literals(scanned);
    Vec::from_iter(stripped.split_whitespace()).join(" ")
}

/// The name of the operation that a document begins with; empty if there is none.
fn declared_name(document: &str) -> &str {
    document.strip_prefix("query ").or_else(|| document.strip_prefix("mutation ")).map_or("", first_word)
}

fn first_word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().unwrap_or_default()
}

/// Redacts before it truncates: the beginning of a token would no longer be recognised.
fn bounded(text: &str, bytes_max: usize) -> String {
    let text = redact::secrets(&text[..text.floor_char_boundary(SCANNED_BYTES_MAX)]);
    if text.len() <= bytes_max {
        text.into_owned()
    } else {
        format!("{}...", &text[..text.floor_char_boundary(bytes_max)])
    }
}
