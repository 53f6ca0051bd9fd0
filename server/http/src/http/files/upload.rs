//! The GraphQL multipart request: the parts `operations` and `map`, and then the files.
//!
//! Invariant: the operation runs only after the last byte has arrived, so a broken upload writes nothing.

use super::file_map::FileMap;
use super::pace;
use crate::auth::Caller;
use crate::http::admission::busy;
use crate::http::body::{self, BodyError};
use crate::http::context::RequestContext;
use crate::http::execution::{self, Allowance};
use crate::http::graphql::{self, body_refusal};
use crate::http::guard;
use crate::http::occupancy::{Holder, HolderSlot};
use crate::http::operation::Operation;
use crate::http::response::{HttpError, retry_after};
use multer::{Constraints, Field, Multipart, SizeLimit};
use poem::Request;
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use serde_json::json;
use std::future::Future;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};
use vivarium_schema::access::USER;
use vivarium_schema::file::{Content, Uploads};
use vivarium_schema::{Code, Database, Response};
use vivarium_storage::meter::BodyClaim;
use vivarium_storage::runtime::mutant;

/// A body counts this many times while it commits: as files, as chunks, as a log entry, and in the store.
const WEIGHT: usize = 4;
/// Beyond the time that any body has, an upload has a second for each so many bytes: a slow mobile network.
const BYTES_PER_SECOND_MIN: usize = 16 << 10;
/// For the map, the boundaries and the headers of all parts.
const FRAMING_BYTES_MAX: usize = 128 << 10;
/// A browser sends these to another origin only after a preflight.
const PREFLIGHT_HEADERS: [&str; 2] = ["idempotency-key", "apollo-require-preflight"];

/// The parts of one body.
struct Parts {
    multipart: Multipart<'static>,
    /// When the next bytes must have arrived. Those before them have moved it.
    deadline: Instant,
    /// The most that the remaining parts can have, for which memory is claimed.
    bytes_left: usize,
}

/// Whether a request is a POST with a multipart body.
pub fn is_upload(request: &Request) -> bool {
    const MEDIA_TYPE: &[u8] = b"multipart/form-data";
    let start = request.headers().get(header::CONTENT_TYPE).and_then(|value| value.as_bytes().get(..MEDIA_TYPE.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(MEDIA_TYPE)) && request.method() == Method::POST
}

/// Reads the request, and runs its mutation.
///
/// # Errors
/// 400, 408, 413, 415, 429 and 503.
pub async fn handle(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &mut Request,
) -> Result<Response, HttpError> {
    let (service, database) = (context.service, context.service.database(caller)?);
    let boundary = boundary(request)?;
    let (text_bytes_max, file_bytes_max) = (service.options().http.body_bytes_max, database.limits().file_bytes_max);
    let bytes_max = text_bytes_max.saturating_add(file_bytes_max + FRAMING_BYTES_MAX);
    let expected =
        body::announced_bytes(request, bytes_max).map_err(|_| too_large(file_bytes_max))?.unwrap_or(bytes_max);
    let _slot = hold(context, caller, database)?;
    let allowance = Allowance::of(service, caller, database);
    let claim = database.request_memory().claim_body(expected, body::sender(caller, &allowance));
    let mut claim: BodyClaim = timeout(allowance.timeout, claim).await.map_err(|_| busy())?;
    let exemptions = service.exemptions();
    let _exemption = context.client.map(|client| exemptions.begin(client));

    let limit = Constraints::new().size_limit(SizeLimit::new().whole_stream(expected as u64));
    let multipart = Multipart::with_constraints(request.take_body().into_bytes_stream(), boundary, limit);
    let mut parts =
        Parts { multipart, deadline: Instant::now() + service.options().http.arrival_max(), bytes_left: expected };
    let text = parts.text("operations", text_bytes_max).await?;
    let mut operation = graphql::prepare(context, caller, request, Operation::from_body(&text)?)?;
    // Its variables are parsed from here on.
    claim.set(expected + text.len() * body::WEIGHT);
    let mut map = FileMap::new(operation.variables.as_deref(), &parts.text("map", FRAMING_BYTES_MAX).await?)?;

    operation.variables = Some(map.variables());
    context.request_id.clone_into(&mut operation.request_id);
    let slots = allowance.admit(service).await?;
    let refusal = database.check_upload(&operation, &caller.session, &map.places()).await;
    drop(slots);
    if let Some(refusal) = refusal {
        service.counters().failed(&refusal.errors);
        execution::audit_errors(context, caller, &refusal.errors);
        return Ok(refusal);
    }

    let files = parts.files(&mut map, file_bytes_max).await?;
    drop(parts);
    let file_bytes: usize = files.iter().map(|file| file.bytes().len()).sum();
    claim.set(file_bytes * WEIGHT + text.len() * body::WEIGHT);
    pace::wait(service, database, file_bytes, allowance.timeout).await;
    operation.variables = Some(map.variables());
    operation.uploads = Uploads::new(files, Some(claim));
    execution::execute_boxed(context, caller, operation, None).await
}

/// The boundary of a request that no page of another origin can have sent without a preflight.
fn boundary(request: &Request) -> Result<String, HttpError> {
    let headers = request.headers();
    // A browser adds other schemes of `Authorization` by itself.
    let scheme = headers.get(header::AUTHORIZATION).and_then(|value| value.as_bytes().get(..6));
    let needs_preflight = scheme.is_some_and(|scheme| scheme.eq_ignore_ascii_case(b"bearer"))
        || PREFLIGHT_HEADERS.iter().any(|name| headers.contains_key(*name));
    if !needs_preflight && !mutant("upload-needs-no-preflight") {
        let message = "A multipart request needs one of the headers Authorization, Idempotency-Key and \
                       Apollo-Require-Preflight, which a form of another site cannot send.";
        let refusal = HttpError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::BadUserInput, message);
        return Err(
            refusal.with_header(HeaderName::from_static("accept-post"), HeaderValue::from_static("application/json"))
        );
    }
    graphql::require_uncompressed(headers)?;
    multer::parse_boundary(request.content_type().unwrap_or_default())
        .map_err(|_| HttpError::bad_request("Content-Type has no boundary. Let the HTTP client set that header."))
}

/// Counts the upload against its caller's limit. A key has none, since it may serve many people.
fn hold(context: &RequestContext<'_>, caller: &Caller, database: &Database) -> Result<Option<HolderSlot>, HttpError> {
    let name = match caller.principal.roles.contains(USER) {
        _ if context.is_unlimited() => return Ok(None),
        true => caller.principal.name.clone(),
        false if guard::is_public(caller) => context.address().to_string(),
        false => return Ok(None),
    };
    let limit = context.service.options().rate_limits.uploads_max;
    context.service.occupancy().hold(Holder::Uploader(database.id(), name), limit).map(Some).ok_or_else(|| {
        context.audit("rate-limited", "uploads_max");
        let message = format!("{limit} uploads are in progress (rate_limits.uploads_max). Wait until one has ended.");
        HttpError::of(Code::RateLimited, message).with_header(header::RETRY_AFTER, retry_after(Duration::from_secs(1)))
    })
}

impl Parts {
    /// The next part, which must have this name.
    async fn text(&mut self, name: &str, bytes_max: usize) -> Result<Vec<u8>, HttpError> {
        let misplaced =
            || HttpError::bad_request("A multipart request has the parts operations and map, and then its files.");
        let part = self.next().await?.filter(|part| part.name() == Some(name)).ok_or_else(misplaced)?;
        self.bytes(part, Vec::new(), bytes_max).await?.ok_or_else(|| body_refusal(BodyError::TooLarge, bytes_max))
    }

    /// The remaining parts, which must be the files of the map.
    async fn files(&mut self, map: &mut FileMap, bytes_max: usize) -> Result<Vec<Content>, HttpError> {
        let (mut files, mut left) = (Vec::new(), bytes_max);
        while let Some(part) = self.next().await? {
            let name = part.name().unwrap_or_default().to_owned();
            if !map.awaits(&name) {
                return Err(HttpError::bad_request(format!(
                    "The part \"{name:.40}\" is not in the map, or comes twice."
                )));
            }
            // Browsers and curl escape a quotation mark so.
            let file_name = part.file_name().unwrap_or_default().replace("%22", "\"");
            let media_type = part.headers().get(header::CONTENT_TYPE).map_or(&[][..], HeaderValue::as_bytes);
            let media_type = String::from_utf8_lossy(media_type).into_owned();
            // Growing would copy the file again and again.
            let buffer = Vec::with_capacity(left.min(self.bytes_left));
            let bytes = self.bytes(part, buffer, left).await?.ok_or_else(|| too_large(bytes_max))?;
            left -= bytes.len();
            let content =
                tokio::task::spawn_blocking(|| Content::new(bytes)).await.map_err(|_| HttpError::stopping())?;
            let size = content.bytes().len();
            map.fill(
                &name,
                &json!({ "name": file_name, "type": media_type, "size": size, "sha256": content.sha256() }),
            );
            files.push(content);
        }
        match map.missing() {
            Some(name) => {
                Err(HttpError::bad_request(format!("The map names the file \"{name:.40}\", which the request lacks.")))
            }
            None => Ok(files),
        }
    }

    async fn next(&mut self) -> Result<Option<Field<'static>>, HttpError> {
        arrival(self.deadline, self.multipart.next_field()).await
    }

    /// Fills the empty `bytes` with the content of a part; `None` if that has more than `bytes_max`.
    async fn bytes(
        &mut self,
        mut part: Field<'static>,
        mut bytes: Vec<u8>,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, HttpError> {
        while let Some(piece) = arrival(self.deadline, part.chunk()).await? {
            if bytes.len() + piece.len() > bytes_max {
                return Ok(None);
            }
            bytes.extend_from_slice(&piece);
            self.deadline += Duration::from_secs_f64(piece.len() as f64 / BYTES_PER_SECOND_MIN as f64);
        }
        bytes.shrink_to_fit();
        self.bytes_left = self.bytes_left.saturating_sub(bytes.len());
        Ok(Some(bytes))
    }
}

async fn arrival<T>(deadline: Instant, read: impl Future<Output = multer::Result<T>>) -> Result<T, HttpError> {
    match timeout_at(deadline, read).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(multer::Error::StreamSizeExceeded { limit })) => {
            let message =
                format!("The body is larger than {limit} bytes (limits.file_bytes_max and http.body_bytes_max).");
            Err(HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, message))
        }
        Ok(Err(error)) => Err(HttpError::bad_request(format!(
            "The multipart body is incomplete or malformed: {:.200}.",
            error.to_string()
        ))),
        Err(_) => Err(body_refusal(BodyError::TooSlow, 0)),
    }
}

fn too_large(file_bytes_max: usize) -> HttpError {
    let message = format!(
        "The files of one mutation have at most {file_bytes_max} bytes (limits.file_bytes_max). Send fewer or smaller files."
    );
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, message)
}
