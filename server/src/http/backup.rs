//! `/admin/backup`: one database or all as a stream, see docs/backups.md.

use super::accept::ResponseMediaType;
use super::response::{REQUEST_ID, Refusal, respond, retry_after};
use super::service::HttpService;
use crate::auth::{Caller, Privilege};
use crate::backup::{self, BackupRefusal};
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Body, Request, Response};
use std::time::Duration;
use vivarium_schema::Code;

const MEDIA: &str = "application/vnd.vivarium.backup";
/// Browsers report a request's origin in this header; other clients omit it.
const SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
/// About as long as a small backup takes.
const RETRY: Duration = Duration::from_secs(30);

/// Answers with a backup of all that was acknowledged until now.
pub async fn handle(service: &HttpService, caller: &Caller, request: &Request, request_id: &str) -> Response {
    let is_full = caller.has(Privilege::ClusterAdmin) && !request.uri().path().starts_with("/db/");
    let only = match service.database(caller) {
        Ok(database) => (!is_full).then(|| database.id()),
        Err(refusal) => return refusal.into_response(ResponseMediaType::Json, request_id),
    };
    let site = request.headers().get(SITE).map(HeaderValue::as_bytes);
    if !matches!(site, None | Some(b"same-origin" | b"none")) {
        // A cross-site page cannot read the response, but could trigger backups repeatedly.
        let refusal = Refusal::new(StatusCode::FORBIDDEN, Code::Forbidden, "A page of another site asks for a backup.");
        return refusal.into_response(ResponseMediaType::Json, request_id);
    }
    if request.method() == Method::HEAD {
        return with_headers(respond(StatusCode::OK, ResponseMediaType::Json, Vec::new(), request_id));
    }
    let stopping = service.clone();
    match backup::send(service.state().node(), only, move || stopping.is_stopping()).await {
        Ok(stream) => {
            let mut response = Response::builder().status(StatusCode::OK).body(Body::from_bytes_stream(stream));
            if let Ok(id) = HeaderValue::from_str(request_id) {
                response.headers_mut().insert(REQUEST_ID, id);
            }
            with_headers(response)
        }
        Err(refused) => {
            let status = match refused {
                BackupRefusal::Busy => StatusCode::TOO_MANY_REQUESTS,
                BackupRefusal::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
            };
            let code = if status == StatusCode::TOO_MANY_REQUESTS { Code::RateLimited } else { Code::Unavailable };
            let refusal = Refusal::new(status, code, refused.to_string());
            refusal
                .with_header(header::RETRY_AFTER, retry_after(RETRY))
                .into_response(ResponseMediaType::Json, request_id)
        }
    }
}

fn with_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=\"vivarium.backup\""));
    response
}
