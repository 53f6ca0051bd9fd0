//! Requests and responses, and the way of one operation from the first to the second.

pub(crate) mod begin;
pub(super) mod bound_mutation;
mod cancellation;
mod effects;
pub(crate) mod execution;
pub(crate) mod fingerprint;
mod freshness;
pub(super) mod mutate;
pub(super) mod operation;
mod operation_kind;
mod outage;
pub(crate) mod prepared_operation;
mod preview;
mod preview_json;
pub(crate) mod response;
pub(super) mod syntax;
mod trace_context;
mod versioned_record;
pub(super) mod warning_log;
#[cfg(madsim)]
pub(super) mod witness;

pub use cancellation::Cancellation;
pub use operation_kind::OperationKind;
pub use trace_context::TraceContext;
pub use versioned_record::VersionedRecord;

use super::PendingAction;
use crate::{Code, ResumeToken, untrusted_json};
use std::time::Duration;
use vivarium_storage::Version;

/// The text up to which the memory of a parsed request is not worth an estimate.
const SHORT_BYTES: usize = 2 << 10;

/// One GraphQL request, independent of its transport.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The document.
    pub query: String,
    /// The operation to run; required if the document has several.
    pub operation_name: Option<String>,
    /// The variables as the JSON text of an object, if any.
    pub variables: Option<String>,
    /// The files that its variables name by their digests.
    pub uploads: crate::file::Uploads,
    /// Set for GET requests: mutations are rejected.
    pub read_only: bool,
    /// The timeout. Defaults to the configured limit.
    pub timeout: Option<Duration>,
    /// The setting that `timeout` comes from, which an error names.
    pub timeout_setting: Option<&'static str>,
    /// Lowers `limits.cost_max` for this request.
    pub cost_max: Option<u64>,
    /// The setting that `cost_max` comes from, which an error names.
    pub cost_setting: Option<&'static str>,
    /// For a request of a visitor: the part of the memory of requests that all visitors may hold.
    pub visitor_percent: Option<usize>,
    /// Wait until this version can be read (`Prefer-Version`).
    pub at_least: Option<Version>,
    /// `Prefer-Staleness`: a query without `@consistency` is a stale read with this `maxStaleness`.
    pub staleness_max: Option<Duration>,
    /// The `Idempotency-Key` header. `@idempotent(key:)` takes precedence.
    pub idempotency_key: Option<String>,
    /// `extensions.ifPreview`: the token of a preview. The mutation commits only if it writes what that showed.
    pub if_preview: Option<String>,
    /// The request that this one was translated from. It identifies the operation under its idempotency key, because a
    /// translation changes with the schema.
    pub original: Option<String>,
    /// For `extensions.requestId` and the log.
    pub request_id: String,
    /// What its functions pass on, in their requests and through their jobs.
    pub trace: Option<Box<TraceContext>>,
    /// Reports the version in `extensions.version` too, for clients that see no headers.
    pub want_version: bool,
    /// `x-explain`: puts the plan into `extensions.plan`.
    pub explain: Option<Explain>,
    /// `Last-Event-ID`: replaces the `after` argument of a change stream.
    pub resume_after: Option<ResumeToken>,
    /// Lets another task stop it.
    pub cancellation: Cancellation,
    /// Lets the simulator find out whether a mutation committed.
    #[cfg(madsim)]
    pub witness: Option<std::sync::Arc<crate::database::Witness>>,
}

impl Request {
    /// The size of its document and its variables.
    pub(super) fn text_bytes(&self) -> usize {
        self.query.len() + self.variables.as_ref().map_or(0, String::len)
    }

    /// An estimate of the memory of its document and its variables once they are parsed.
    pub(super) fn parsed_bytes(&self) -> usize {
        if self.text_bytes() <= SHORT_BYTES {
            return 0;
        }
        let variables = self.variables.as_deref().unwrap_or_default();
        untrusted_json::parsed_bytes(self.query.as_bytes()) + untrusted_json::parsed_bytes(variables.as_bytes())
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

/// A GraphQL response.
#[derive(Clone, Debug)]
pub struct Response {
    /// The whole JSON body.
    pub body: Vec<u8>,
    /// `Some` when nothing was executed (`data` is absent): the code that HTTP maps to a status.
    pub refused: Option<Code>,
    /// The codes of all errors, for metrics.
    pub errors: Vec<Code>,
    /// The snapshot read, or the commit made: `Vivarium-Version`.
    pub version: Option<Version>,
    /// True for a mutation.
    pub mutation: bool,
    /// For `Retry-After`.
    pub retry_after: Option<Duration>,
    /// The time per phase; `None` if nothing was executed.
    pub timing: Option<Timing>,
    /// Set if the operation is an action whose response is still to come.
    pub pending_action: Option<PendingAction>,
}

/// The time per phase of an executed operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timing {
    /// The document was cached, so it was neither parsed nor validated again.
    pub known: bool,
    /// Parsing, validation, planning and binding variables.
    pub prepare: Duration,
    /// Waiting for the read snapshot, including any requests to other nodes.
    pub snapshot: Duration,
    /// Reading, writing, committing and building the response, including retries.
    pub execute: Duration,
}
