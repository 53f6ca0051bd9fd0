//! `/admin/backup` and `/admin/backup/log`: a snapshot of one database or all, and the commits after it. See docs/operating/backups.md.

use super::accept::ResponseMediaType;
use super::response::{HttpError, respond, retry_after};
use super::service::HttpService;
use crate::auth::Caller;
use crate::backup::{self, BackupRefusal, LogRequest};
use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Body, Request, Response};
use serde::Deserialize;
use std::io;
use std::task::Poll;
use std::time::Duration;
use tokio::runtime::Handle;
use vivarium_consensus::{LogGap, LogHolder};
use vivarium_schema::Code;
use vivarium_schema::bulk::Bulk;
use vivarium_storage::{DatabaseId, Version};

const MEDIA: &str = "application/vnd.vivarium.backup";
/// Browsers report a request's origin in this header; other clients omit it.
const SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// About as long as a small backup takes.
const RETRY: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
struct SnapshotRequest {
    /// Set by a continuous backup, which will need the log after the snapshot.
    holder: Option<u64>,
}

/// Streams a backup of every commit acknowledged so far.
pub async fn snapshot(
    service: &HttpService,
    caller: &Caller,
    request: &Request,
    request_id: &str,
) -> Result<Response, HttpError> {
    let only = scope(service, caller, request)?;
    let SnapshotRequest { holder } = request.params().map_err(bad_parameters)?;
    if request.method() == Method::HEAD {
        return Ok(attachment(Body::empty(), request_id));
    }
    let node = service.state().node().clone();
    let hold = move || holder.map_or(Ok(()), |id| node.hold_log(LogHolder { database: only, id }));
    hold().map_err(|error| refusal(&error.into()))?;
    let (server, runtime) = (service.clone(), Handle::current());
    let (database, session) = (service.database(caller)?.clone(), caller.session.clone());
    let may_continue = move || {
        if server.is_stopping() {
            return Err("the server is stopping".to_owned());
        }
        hold().map_err(|error| error.to_string())?;
        runtime.block_on(Bulk::of(&database).recheck_backup(&session)).map_err(|failure| failure.message)
    };
    let (metrics, began) = (service.metrics(), Version(service.state().node().runtime().now_micros()));
    let pieces = backup::send(service.state().node(), only, may_continue).await.map_err(|error| refusal(&error))?;
    // The body is aborted at an error, so only a whole backup gets here.
    let end = stream::poll_fn(move |_| {
        metrics.backups.snapshot_sent(only, began);
        Poll::Ready(None)
    });
    Ok(attachment(fallible_body(pieces.chain(end)), request_id))
}

/// Answers with the next frame of a continuous backup.
pub async fn log(
    service: &HttpService,
    caller: &Caller,
    request: &Request,
    request_id: &str,
) -> Result<Response, HttpError> {
    let only = scope(service, caller, request)?;
    let asked: LogRequest = request.params().map_err(bad_parameters)?;
    let _slot = service.admission().admit().await?;
    let (frame, covered) = asked.answer(service.state().node(), only).await.map_err(|error| refusal(&error))?;
    service.metrics().backups.followed(only, covered);
    Ok(attachment(frame.encode().into(), request_id))
}

/// The only database that the backup may contain; `None` for all.
fn scope(service: &HttpService, caller: &Caller, request: &Request) -> Result<Option<DatabaseId>, HttpError> {
    let database = service.database(caller)?.id();
    let site = request.headers().get(SITE).map(HeaderValue::as_bytes);
    if !matches!(site, None | Some(b"same-origin" | b"none")) {
        // A cross-site page cannot read the response, but could trigger backups repeatedly.
        return Err(HttpError::new(
            StatusCode::FORBIDDEN,
            Code::Forbidden,
            "Cross-site requests for a backup are not allowed.",
        ));
    }
    let is_full = caller.cluster_wide && !request.uri().path().starts_with("/db/");
    Ok((!is_full).then_some(database))
}

fn bad_parameters(error: impl std::fmt::Display) -> HttpError {
    HttpError::bad_request(format!("The query string is invalid: {error}."))
}

fn refusal(error: &BackupRefusal) -> HttpError {
    let refuse = |status, code| HttpError::new(status, code, error.to_string());
    let postpone = |status, code| refuse(status, code).with_header(header::RETRY_AFTER, retry_after(RETRY));
    match error {
        BackupRefusal::Busy => postpone(StatusCode::TOO_MANY_REQUESTS, Code::RateLimited),
        BackupRefusal::Unavailable(_) | BackupRefusal::ShardsUnavailable(_) => {
            postpone(StatusCode::SERVICE_UNAVAILABLE, Code::Unavailable)
        }
        BackupRefusal::OtherSource => refuse(StatusCode::CONFLICT, Code::BadUserInput),
        // Not 410, after which a command of an earlier release would begin a generation.
        BackupRefusal::Gap(LogGap::Diverged) => refuse(StatusCode::CONFLICT, Code::InvalidCursor),
        BackupRefusal::Gap(LogGap::Purged | LogGap::Lost | LogGap::Rewound) => {
            refuse(StatusCode::GONE, Code::InvalidCursor)
        }
    }
}

fn attachment(body: Body, request_id: &str) -> Response {
    let mut response = respond(StatusCode::OK, ResponseMediaType::Json, Vec::new(), request_id);
    response.set_body(body);
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=\"vivarium.backup\""));
    response
}

/// A body that aborts the connection at the stream's first error, by unwinding its task without the panic hook.
///
/// Yielding the error is not enough: poem polls a failed connection again, hyper then writes the final chunk, and the
/// truncated response looks complete.
pub fn fallible_body<T: Into<Bytes> + 'static>(parts: impl Stream<Item = io::Result<T>> + Send + 'static) -> Body {
    Body::from_bytes_stream(parts.map_err(|error| -> io::Error {
        tracing::warn!(%error, "backup download aborted");
        std::panic::resume_unwind(Box::new(error))
    }))
}
