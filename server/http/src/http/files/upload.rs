//! The GraphQL multipart request: the parts `operations` and `map`, and then the files.
//!
//! Invariant: the operation runs only after the last byte has arrived, so a broken upload writes nothing.

use super::arrival::{self, Arrival, Bounds, STEP_BYTES_MIN};
use super::file_map::FileMap;
use super::pace;
use super::part_name::{self, Escaping};
use crate::auth::Caller;
use crate::config::RateLimitSettings;
use crate::http::admission::no_memory;
use crate::http::body::{self, BodyError};
use crate::http::context::RequestContext;
use crate::http::execution::{self, Allowance};
use crate::http::graphql::{self, body_refusal};
use crate::http::operation::Operation;
use crate::http::response::{HttpError, retry_after};
use multer::{Field, Multipart};
use poem::Request;
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, Version, header};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout};
use vivarium_schema::file::{Content, Uploads};
use vivarium_schema::{Code, Response};
use vivarium_storage::fair_queue::{Class, FairQueue, Party, Share, Ticket};
use vivarium_storage::runtime::mutant;

/// A body counts this many times while it commits: as files, as chunks, as a log entry, and in the store.
const WEIGHT: usize = 4;
/// The uploads of one caller that may wait for their turn. Each holds a connection.
const WAITING_MAX: usize = 100;
/// A turn has so many shares, which together stand for the largest upload.
const TURN_SHARES: usize = 16;
const SHARE_BYTES: usize = 1 << 20;
/// For the map, the boundaries and the headers of all parts.
const FRAMING_BYTES_MAX: usize = 128 << 10;
/// A browser sends these to another origin only after a preflight.
const PREFLIGHT_HEADERS: [&str; 2] = ["idempotency-key", "apollo-require-preflight"];

/// The parts of one body.
struct Parts {
    multipart: Multipart<'static>,
    arrival: Arrival,
    /// The bytes of the parts that have been read.
    read_bytes: usize,
}

/// The queue for `rate_limits.uploads_max`. A key has no limit, since it may serve many people.
pub fn queue(limits: &RateLimitSettings) -> Arc<FairQueue> {
    // The queue does not count the largest permit.
    let party_max = limits.uploads_max.checked_sub(1).map_or(usize::MAX, |others| others as usize * TURN_SHARES + 1);
    let limited = Share { party_max, ..Share::UNLIMITED };
    FairQueue::new(usize::MAX, |class| if class == Class::Program { Share::UNLIMITED } else { limited })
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
    let allowance = Allowance::of(service, caller, database);
    let owner = body::owner(context, caller);
    let exemptions = service.exemptions();
    let _exemption = context.client.map(|client| exemptions.begin(client));

    // It may wait for the uploads of its own caller, which come over the same slow link. But the unread bytes of an
    // HTTP/2 request fill the window of their connection, and would stall the uploads that it waits for.
    let shares_connection = request.version() == Version::HTTP_2;
    let link_time = if shares_connection { Duration::ZERO } else { arrival::slowest_time(expected) };
    let wait_max = allowance.timeout.saturating_add(link_time);
    let began = Instant::now();
    let party = Party { database: database.id(), ..owner.party().clone() };
    // Since it cannot wait, it takes only the part of a turn that its size needs.
    let shares = if shares_connection { expected.div_ceil(SHARE_BYTES).clamp(1, TURN_SHARES) } else { TURN_SHARES };
    let _turn = take_turn(context, &party, shares, if shares_connection { Duration::ZERO } else { wait_max }).await?;
    let claim = database.request_memory().claim_body_of(&owner, expected.min(STEP_BYTES_MIN));
    let claim = timeout(wait_max.saturating_sub(began.elapsed()), claim).await.map_err(|_| no_memory())?;
    let bounds = Bounds {
        bytes_max: expected,
        deadline: Instant::now() + service.options().http.arrival_max(),
        wait_max: wait_max.saturating_sub(began.elapsed()),
    };
    let arrival = Arrival::new(request.take_body(), bounds, claim);
    let mut parts = Parts { multipart: arrival.parser(boundary), arrival, read_bytes: 0 };

    let text = parts.text("operations", text_bytes_max).await?;
    parts.arrival.claim_parsed(body::parsed_bytes(&text)).await?;
    let mut operation = graphql::prepare(context, caller, request, Operation::from_body(&text)?)?;
    drop(text);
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

    let files = parts.files(&mut map, Escaping::of(request.headers()), file_bytes_max).await?;
    drop(parts.multipart);
    let file_bytes: usize = files.iter().map(|file| file.bytes().len()).sum();
    pace::wait(service, database, &party, file_bytes, allowance.timeout).await;
    let claim = parts.arrival.into_claim(file_bytes * WEIGHT).await?;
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

/// Waits until so many shares of the caller's `rate_limits.uploads_max` turns are free.
async fn take_turn(
    context: &RequestContext<'_>,
    party: &Party,
    shares: usize,
    wait_max: Duration,
) -> Result<Option<Ticket>, HttpError> {
    if context.is_unlimited() {
        return Ok(None);
    }
    let queue = context.service.uploads();
    let (turn, granted) = queue.join_sized(party, shares);
    if turn.has_permit() || (queue.waiting(party) <= WAITING_MAX && timeout(wait_max, granted).await.is_ok()) {
        return Ok(Some(turn));
    }
    context.audit("rate-limited", "uploads_max");
    let message = "Too many uploads are in progress (rate_limits.uploads_max). Wait until one has finished.";
    Err(HttpError::of(Code::RateLimited, message).with_header(header::RETRY_AFTER, retry_after(Duration::from_secs(1))))
}

impl Parts {
    /// The next part, which must have this name.
    async fn text(&mut self, name: &str, bytes_max: usize) -> Result<Vec<u8>, HttpError> {
        let misplaced =
            || HttpError::bad_request("A multipart request has the parts operations and map, and then its files.");
        let part = self.next().await?.filter(|part| part.name() == Some(name)).ok_or_else(misplaced)?;
        self.bytes(part, bytes_max).await?.ok_or_else(|| body_refusal(BodyError::TooLarge, bytes_max))
    }

    /// The remaining parts, which must be the files of the map.
    async fn files(
        &mut self,
        map: &mut FileMap,
        escaping: Escaping,
        bytes_max: usize,
    ) -> Result<Vec<Content>, HttpError> {
        let (mut files, mut left) = (Vec::new(), bytes_max);
        while let Some(part) = self.next().await? {
            let name = part.name().unwrap_or_default().to_owned();
            if !map.awaits(&name) {
                return Err(HttpError::bad_request(format!(
                    "The part \"{name:.40}\" is not in the map, or comes twice."
                )));
            }
            let header_bytes = |name: HeaderName| part.headers().get(name).map_or(&[][..], HeaderValue::as_bytes);
            let file_name = part_name::file_name(header_bytes(header::CONTENT_DISPOSITION), escaping);
            let file_name = file_name.ok_or_else(|| {
                HttpError::bad_request(format!(
                    "The file name in the part \"{name:.40}\" is not valid text. Send it in UTF-8, or name its \
                     character set in filename*."
                ))
            })?;
            let media_type = String::from_utf8_lossy(header_bytes(header::CONTENT_TYPE)).into_owned();
            let bytes = self.bytes(part, left).await?.ok_or_else(|| too_large(bytes_max))?;
            left -= bytes.len();
            let content =
                tokio::task::spawn_blocking(|| Content::new(bytes)).await.map_err(|_| HttpError::stopping())?;
            map.fill(&name, &content.as_upload(&file_name, &media_type));
            files.push(content);
        }
        match map.missing() {
            Some(name) => Err(HttpError::bad_request(format!(
                "The map references the file \"{name:.40}\", which is missing from the request."
            ))),
            None => Ok(files),
        }
    }

    async fn next(&mut self) -> Result<Option<Field<'static>>, HttpError> {
        self.arrival.read(self.multipart.next_field()).await
    }

    /// The content of a part; `None` if it has more than `bytes_max`.
    async fn bytes(&mut self, mut part: Field<'static>, bytes_max: usize) -> Result<Option<Vec<u8>>, HttpError> {
        let mut bytes: Vec<u8> = Vec::new();
        while let Some(piece) = self.arrival.read(part.chunk()).await? {
            if bytes.len() + piece.len() > bytes_max {
                return Ok(None);
            }
            // The buffer grows in the steps of the claim, so that it takes no memory that is not counted.
            bytes.reserve_exact(self.arrival.claimed_bytes().saturating_sub(self.read_bytes + bytes.len()));
            bytes.extend_from_slice(&piece);
        }
        bytes.shrink_to_fit();
        self.read_bytes += bytes.len();
        Ok(Some(bytes))
    }
}

fn too_large(file_bytes_max: usize) -> HttpError {
    let message = format!(
        "The files of one mutation have at most {file_bytes_max} bytes (limits.file_bytes_max). Send fewer or smaller files."
    );
    HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, message)
}
