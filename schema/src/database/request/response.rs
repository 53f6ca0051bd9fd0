//! The response's JSON: errors, data, extensions, in this order.

pub use crate::database::failure::failure;

use super::{Request, Response};
use crate::execute::{Placeholder, ResponseData};
use crate::{ApiError, Code, ErrorKind, ResumeToken, TransactionError, scalar};
use serde_json::{Map, Value, json};
use std::time::Duration;
use vivarium_consensus::Error;
use vivarium_storage::{Version, runtime};

/// The prefix of the data buffer, so that a response without errors is completed in place.
pub(in crate::database) const DATA: &[u8] = b"{\"data\":";
/// The `extensions` of a response.
#[derive(Clone, Debug, Default)]
pub(in crate::database) struct Extensions {
    pub(in crate::database) cost: Option<u64>,
    pub(in crate::database) warnings: Vec<String>,
    /// The plan that `x-explain` requested, as JSON.
    pub(in crate::database) plan: Option<Vec<u8>>,
    /// What a mutation with `@preview` would write, as JSON.
    pub(in crate::database) preview: Option<String>,
    /// Of a message of a change stream. It is written only together with the version.
    pub(in crate::database) token: Option<ResumeToken>,
}

/// The response to a request that was not executed.
pub(in crate::database) fn refused(request: &Request, mutation: bool, failures: Vec<ApiError>) -> Response {
    let code = failures.first().map_or(Code::InternalServerError, |failure| failure.code);
    let mut body = b"{\"errors\":".to_vec();
    write_errors(request, &failures, &mut body);
    body.push(b'}');
    Response {
        body,
        refused: Some(code),
        errors: failures.iter().map(|failure| failure.code).collect(),
        version: None,
        mutation,
        retry_after: retry_after(&failures),
        timing: None,
        pending_action: None,
    }
}

/// The response to a mutation that was rolled back.
pub(in crate::database) fn rolled_back(request: &Request, failures: Vec<ApiError>) -> Response {
    let refused = refused(request, true, failures);
    let mut body = refused.body;
    body.pop();
    body.extend_from_slice(b",\"data\":null}");
    Response { body, refused: None, ..refused }
}

/// The response of an operation that has turned out to be an action, before that begins.
#[cold]
pub(super) fn before_action(request: &Request, mutation: bool) -> Response {
    let failure = ApiError::new(Code::OperationNotAllowed, "An action cannot be called here.");
    Response { pending_action: Some(super::PendingAction::NotBegun), ..refused(request, mutation, vec![failure]) }
}

/// A response with data, which begins with [`DATA`].
pub(in crate::database) fn executed(
    request: &Request,
    answer: ResponseData,
    extensions: &Extensions,
    version: Version,
    mutation: bool,
) -> Response {
    let ResponseData { data, patches, failures, logs, mut warnings } = answer;
    let mut body = if patches.is_empty() { data } else { patched(&data, &patches, version) };
    if !failures.is_empty() {
        let mut errors = b"{\"errors\":".to_vec();
        write_errors(request, &failures, &mut errors);
        errors.push(b',');
        errors.extend_from_slice(&body[1..]);
        body = errors;
    }
    warnings.extend_from_slice(&extensions.warnings);
    super::warning_log::log(request, &warnings);
    write_extensions(extensions, [&warnings, &logs], request.want_version.then_some(version), &mut body);
    body.push(b'}');
    Response {
        body,
        refused: None,
        errors: failures.iter().map(|failure| failure.code).collect(),
        version: Some(version),
        mutation,
        retry_after: None,
        timing: None,
        pending_action: None,
    }
}

/// The plan, without executing it. It has no data, so it is not a GraphQL response.
pub(in crate::database) fn planned(
    request: &Request,
    extensions: &Extensions,
    version: Version,
    mutation: bool,
) -> Response {
    let answer = ResponseData { data: b"{".to_vec(), ..ResponseData::default() };
    let planned = executed(request, answer, extensions, version, mutation);
    let mut body = planned.body;
    assert!(body.starts_with(b"{,"), "a plan stands in extensions, which stand behind data");
    body.remove(1);
    Response { body, ..planned }
}

/// The data with the commit's version and time filled in.
fn patched(data: &[u8], patches: &[(usize, Placeholder)], version: Version) -> Vec<u8> {
    // A version takes 16 bytes, a time 27, the extensions some more.
    let mut out = Vec::with_capacity(data.len() + patches.len() * 27 + 128);
    let mut written = 0;
    for (at, patch) in patches {
        out.extend_from_slice(&data[written..*at]);
        written = *at;
        match patch {
            Placeholder::Version => scalar::write_version(version, &mut out),
            Placeholder::Time => scalar::write_date_time(runtime::micros(version), &mut out),
        }
    }
    out.extend_from_slice(&data[written..]);
    out
}

fn write_extensions(
    extensions: &Extensions,
    [warnings, logs]: [&[String]; 2],
    version: Option<Version>,
    out: &mut Vec<u8>,
) {
    let plain = warnings.is_empty() && extensions.plan.is_none() && extensions.preview.is_none() && logs.is_empty();
    if extensions.cost.is_none() && plain && version.is_none() {
        return;
    }
    out.extend_from_slice(b",\"extensions\":{");
    let mut comma: &[u8] = b"";
    if let Some(cost) = extensions.cost {
        out.extend_from_slice(b"\"cost\":");
        out.extend_from_slice(cost.to_string().as_bytes());
        comma = b",";
    }
    if let Some(version) = version {
        out.extend_from_slice(comma);
        out.extend_from_slice(b"\"version\":\"");
        scalar::write_version(version, out);
        out.push(b'"');
        if let Some(token) = extensions.token {
            out.extend_from_slice(format!(",\"token\":\"{token}\"").as_bytes());
        }
        comma = b",";
    }
    for (name, lines) in [(&b"\"warnings\":"[..], warnings), (b"\"logs\":", logs)] {
        if !lines.is_empty() {
            out.extend_from_slice(comma);
            out.extend_from_slice(name);
            out.extend_from_slice(json!(lines).to_string().as_bytes());
            comma = b",";
        }
    }
    if let Some(preview) = &extensions.preview {
        out.extend_from_slice(comma);
        out.extend_from_slice(b"\"preview\":");
        out.extend_from_slice(preview.as_bytes());
        comma = b",";
    }
    if let Some(plan) = &extensions.plan {
        out.extend_from_slice(comma);
        out.extend_from_slice(b"\"plan\":");
        out.extend_from_slice(plan);
    }
    out.push(b'}');
}

fn write_errors(request: &Request, failures: &[ApiError], out: &mut Vec<u8>) {
    // One by one, because an error takes ten times its JSON as a value.
    out.push(b'[');
    for (at, failure) in failures.iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        serde_json::to_writer(&mut *out, &error(request, failure)).expect("a vector takes everything");
    }
    out.push(b']');
}

fn error(request: &Request, failure: &ApiError) -> Value {
    let mut error = Map::new();
    if failure.code == Code::InternalServerError {
        // The details go to the log only: they may contain what the client must not see.
        tracing::error!(request = %request.request_id, reason = %failure.message, "a request failed with an internal error");
        let message = format!("An internal error occurred. See the server log for request {}.", request.request_id);
        error.insert("message".to_owned(), message.into());
    } else {
        let setting = if request.timeout.is_some() { request.timeout_setting } else { Some("limits.timeout_ms") };
        let message = match setting {
            Some(setting) if failure.is(ErrorKind::OperationTimeout) => naming_timeout(&failure.message, setting),
            _ => failure.message.clone(),
        };
        error.insert("message".to_owned(), message.into());
    }
    let known = |(line, _): &&(u32, u32)| *line > 0;
    let locations: Vec<Value> = failure
        .locations
        .iter()
        .filter(known)
        .map(|(line, column)| json!({ "line": line, "column": column }))
        .collect();
    if !locations.is_empty() {
        error.insert("locations".to_owned(), locations.into());
    }
    if !failure.path.is_empty() {
        error.insert("path".to_owned(), serde_json::to_value(&failure.path).expect("names and numbers are JSON"));
    }
    let mut extensions = Map::new();
    extensions.insert("code".to_owned(), serde_json::to_value(failure.code).expect("a code is JSON"));
    extensions.insert("retryable".to_owned(), retryable(failure).into());
    extensions.insert("requestId".to_owned(), request.request_id.clone().into());
    if failure.code != Code::InternalServerError {
        extensions.extend(failure.extra.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
    }
    error.insert("extensions".to_owned(), extensions.into());
    Value::Object(error)
}

/// Adds `setting` to the message of an [`ErrorKind::OperationTimeout`]. The code that finds a deadline exceeded does not
/// know which setting it comes from.
pub fn naming_timeout(message: &str, setting: &str) -> String {
    format!("{message} The setting {setting} limits its time.")
}

/// Whether the same request may succeed later without a change.
fn retryable(failure: &ApiError) -> bool {
    let transient = matches!(
        failure.code,
        Code::TransactionConflict | Code::DeadlineExceeded | Code::RateLimited | Code::Unavailable
    );
    // A mutation with an unknown outcome is safe to retry only with an idempotency key, and an action never is.
    transient && !failure.extra.iter().any(|(name, _)| *name == "outcome")
}

fn retry_after(failures: &[ApiError]) -> Option<Duration> {
    let millis = |failure: &ApiError| {
        let (_, value) = failure.extra.iter().find(|(name, _)| *name == "retryAfterMs")?;
        value.as_u64().map(Duration::from_millis)
    };
    failures.iter().find_map(millis)
}

/// As [`failure`], for a mutation: it also says that nothing was written, if the error might leave a doubt.
pub fn write_failure(abort: TransactionError) -> ApiError {
    let is_unwritten = matches!(
        abort,
        TransactionError::Consensus(
            Error::Conflict
                | Error::Unavailable { .. }
                | Error::ShardsUnavailable(_)
                | Error::DiskFull { .. }
                | Error::KeyMissing(_)
                | Error::Reopened
                | Error::DeadlineExceeded
                | Error::ReadsTooMuch { .. }
                | Error::HoldsTooMuch
        )
    );
    let mut failure = failure(abort);
    if is_unwritten {
        failure.message.push_str(" Nothing was written.");
    }
    failure
}
