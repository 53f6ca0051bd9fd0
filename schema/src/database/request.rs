//! What comes in and what goes out.

use crate::Code;
use std::time::Duration;
use vivarium_storage::Version;

/// One GraphQL request, decoded from whatever brought it.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The document.
    pub query: String,
    /// Which of its operations; needed when there are several.
    pub operation_name: Option<String>,
    /// The variables as JSON text: an object or nothing.
    pub variables: Option<String>,
    /// Came by GET: a mutation is refused.
    pub read_only: bool,
    /// How long it may take; the limit's default when absent.
    pub timeout: Option<Duration>,
    /// Lowers `limits.cost_max` for this request.
    pub cost_max: Option<u64>,
    /// Wait until this version can be read (`Prefer-Version`).
    pub at_least: Option<Version>,
    /// `Idempotency-Key` header: as `@idempotent(key:)`, which wins.
    pub idempotency_key: Option<String>,
    /// The request that this one was translated from. It identifies the operation under its idempotency key, because a
    /// translation changes with the schema.
    pub original: Option<String>,
    /// For `extensions.requestId` and the log.
    pub request_id: String,
    /// Names the version in `extensions.version` too, for clients that see no headers.
    pub want_version: bool,
    /// `x-explain`: puts the plan into `extensions.plan`.
    pub explain: Option<Explain>,
    /// `Last-Event-ID`: replaces the `after` argument of a change stream.
    pub resume_after: Option<Version>,
}

impl Request {
    /// The size of its document and its variables.
    pub(super) fn text_bytes(&self) -> usize {
        self.query.len() + self.variables.as_ref().map_or(0, String::len)
    }
}

/// The EXPLAIN mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Explain {
    /// The plan with its estimates. Nothing runs, and there is no `data`.
    Plan,
    /// The response, and the plan with the actual rows and time of each step.
    Analyze,
}

/// The answer.
#[derive(Clone, Debug)]
pub struct Response {
    /// The whole JSON body.
    pub body: Vec<u8>,
    /// `Some` when nothing was executed (`data` is absent): what HTTP maps to a status.
    pub refused: Option<Code>,
    /// The codes of all errors, for metrics.
    pub errors: Vec<Code>,
    /// The snapshot read, or the commit made: `Vivarium-Version`.
    pub version: Option<Version>,
    /// True for a mutation.
    pub mutation: bool,
    /// For `Retry-After`.
    pub retry_after: Option<Duration>,
    /// Where the time went; `None` when nothing was executed.
    pub timing: Option<Timing>,
}

/// Where the time of an operation that was executed went.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// The document was cached, so it was neither parsed nor validated again.
    pub known: bool,
    /// To parse, validate and plan it, and to fill in its variables.
    pub prepare: Duration,
    /// To wait for the snapshot that it reads, with all that the other nodes are asked for it.
    pub snapshot: Duration,
    /// To read, write, commit and put the answer together, with every further attempt.
    pub execute: Duration,
}
