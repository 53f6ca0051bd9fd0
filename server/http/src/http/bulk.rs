//! `/admin/export`, `/admin/import` and `/admin/restore`: bulk transfer of records for the command line, the
//! playground and other programs.
//!
//! The accepted content types cannot be sent by a cross-site form.

use super::accept::ResponseMediaType;
use super::context::RequestContext;
use super::graphql::{body_refusal, require_json};
use super::handlers::Upload;
use super::response::{self, HttpError, respond};
use super::service::HttpService;
use super::{body, export, guard};
use crate::admin_key;
use crate::auth::Caller;
use crate::import_preview::{self, ImportParams};
use crate::schema_proposal::{self, ProposalParams};
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use poem::http::{HeaderValue, Method, StatusCode, header};
use poem::{Request, Response};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_import::read::TreeSize;
use vivarium_schema::bulk::{Bulk, BulkBatch, BulkReadOptions, ChangeBatch, RunRequest};
use vivarium_schema::reinstate::{RestoreStep, Restores};
use vivarium_schema::{ApiError, Code, Database, Session, TransactionError, UploadStep, untrusted_json};
use vivarium_storage::Version;
use vivarium_storage::runtime::offload;

/// A stored record is at most 16 MB; its JSON may be twice as large.
const BATCH_BYTES_MAX: usize = 40 << 20;
/// The upload limit; larger files need the command line.
const FILE_BYTES_MAX: usize = 64 << 20;
/// Estimated time to parse one byte of a body.
const PARSE_TIME_PER_BYTE: Duration = Duration::from_nanos(50);

const LINES: &str = "application/x-ndjson";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Export {
    collection: String,
    #[serde(default)]
    with_ids: bool,
    version: Option<u64>,
    #[serde(default)]
    links_once: bool,
}

/// What the body of a write holds.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Payload {
    /// Records, which become trees of values.
    Records,
    /// A step of a protocol.
    Step,
}

/// Streams all records of a collection as JSON lines.
pub async fn export(
    database: &Database,
    session: &Session,
    request: &Request,
    request_id: &str,
) -> Result<Response, HttpError> {
    let Export { collection, with_ids, version, links_once } =
        request.params().map_err(|error| HttpError::bad_request(format!("Specify the collection: {error}.")))?;
    let options = BulkReadOptions { with_ids, version: version.map(Version), links_once };
    let read = Bulk::of(database).read(&collection, options).await.map_err(refusal)?;
    let version = read.version();
    let warning = read.warning().and_then(|text| HeaderValue::from_str(text).ok());
    let mut parts = Box::pin(export::parts(read, database.clone(), session.clone()));
    // Once the response has begun, an error can only abort the connection. Most errors, such as a missing shard, occur
    // on the first page.
    let first = parts.try_next().await.map_err(refusal)?;
    let parts = stream::iter(first.map(Ok)).chain(parts.map_err(|failure| std::io::Error::other(failure.message)));
    let mut response = respond(StatusCode::OK, ResponseMediaType::Json, Vec::new(), request_id);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(LINES));
    if let Ok(version) = HeaderValue::from_str(&format!("{:016}", version.0)) {
        response.headers_mut().insert(response::VERSION, version);
    }
    response.headers_mut().extend(warning.map(|text| (response::WARNING, text)));
    response.set_body(super::backup::fallible_body(parts));
    Ok(response)
}

/// Writes a batch of records and reports each rejected one.
pub async fn import(context: &RequestContext<'_>, caller: Caller, request: Request) -> Result<Response, HttpError> {
    write(context, caller, request, Payload::Records, |database, batch: BulkBatch| async move {
        Bulk::of(&database).write(&batch).await
    })
    .await
}

/// Begins or ends the import of a file.
pub async fn run(context: &RequestContext<'_>, caller: Caller, request: Request) -> Result<Response, HttpError> {
    write(context, caller, request, Payload::Step, |database, step: RunRequest| async move {
        Bulk::of(&database).run(&step).await
    })
    .await
}

/// Applies changes from another database atomically.
pub async fn change(context: &RequestContext<'_>, caller: Caller, request: Request) -> Result<Response, HttpError> {
    write(context, caller, request, Payload::Records, |database, batch: ChangeBatch| async move {
        Bulk::of(&database).change(&batch).await
    })
    .await
}

/// Takes one step of a restore from a backup.
pub async fn restore(context: &RequestContext<'_>, caller: Caller, request: Request) -> Result<Response, HttpError> {
    // A step may include a schema change, which can outlast the connection's request timeout.
    let (exemptions, client) = (context.service.exemptions(), request.remote_addr().as_socket_addr().copied());
    let _exemption = client.map(|client| exemptions.begin(client));
    let session = caller.session.clone();
    let state = context.service.state().clone();
    write(context, caller, request, Payload::Step, move |database, step: RestoreStep| async move {
        let outcome = Restores::of(&database).step(&session, step).await.map_err(TransactionError::into_failure)?;
        admin_key::create_first_after(&state, &session, database.id()).await.map_err(TransactionError::into_failure)?;
        Ok(outcome)
    })
    .await
}

/// Takes one step of a copy of a database from a backup.
pub async fn restore_database(
    context: &RequestContext<'_>,
    caller: Caller,
    request: Request,
) -> Result<Response, HttpError> {
    // The last step repeats any number of erasures, which can outlast the connection's request timeout.
    let client = request.remote_addr().as_socket_addr().copied();
    let exemptions = context.service.exemptions();
    let _exemption = client.map(|client| exemptions.begin(client));
    let session = caller.session.clone();
    let state = context.service.state().clone();
    let spare_bytes = context.service.metrics().disk.spare_bytes();
    write(context, caller, request, Payload::Step, move |_, step: UploadStep| async move {
        let upload =
            state.databases().upload(&session, &step, spare_bytes).await.map_err(TransactionError::into_failure)?;
        admin_key::create_first_after(&state, &session, upload.copy).await.map_err(TransactionError::into_failure)?;
        Ok(upload)
    })
    .await
}

/// Reads a batch, and answers with the result of writing it.
async fn write<Batch, Written, Work>(
    context: &RequestContext<'_>,
    mut caller: Caller,
    mut request: Request,
    payload: Payload,
    work: impl FnOnce(Database, Batch) -> Work + Send + 'static,
) -> Result<Response, HttpError>
where
    Batch: DeserializeOwned + Send + 'static,
    Written: Serialize + Send + 'static,
    Work: Future<Output = Result<Written, ApiError>> + Send + 'static,
{
    let service = context.service;
    only_post(&request)?;
    require_json(request.headers())?;
    let _slot = service.admission().admit().await?;
    let body = body::read(&mut request, BATCH_BYTES_MAX, service.options().http.arrival_max()).await;
    let body = body.map_err(|error| body_refusal(error, BATCH_BYTES_MAX))?;
    guard::confirm(context, &mut caller).await?;
    let database = service.database(&caller)?.clone();
    let written = offload(
        parse_time(&body),
        Box::pin(async move {
            if payload == Payload::Records {
                let fits = TreeSize::of(&body).check_memory(Some(database.limits().node_memory_bytes_max));
                fits.map_err(|reason| HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, reason))?;
            }
            let batch: Batch = untrusted_json::from_slice(&body)
                .map_err(|error| HttpError::bad_request(format!("The body is not a batch of records: {error}.")))?;
            drop(body);
            work(database, batch).await.map_err(refusal)
        }),
    );
    Ok(response::json(StatusCode::OK, &written.await?, context.request_id))
}

/// Previews an import: columns, first rows and unresolved ambiguities.
pub async fn read(context: &RequestContext<'_>, caller: &Caller, request: Request) -> Result<Response, HttpError> {
    let (file, params) = file(context.service, request).await?;
    let _slot = context.service.admission().admit().await?;
    let database = context.service.database(caller)?;
    let catalog = database.catalog().await.map_err(refusal)?;
    let limits = database.limits().clone();
    let preview =
        offload(parse_time(&file), Box::pin(async move { import_preview::read(file, &catalog, &params, &limits) }))
            .await
            .map_err(HttpError::bad_request)?;
    Ok(response::json(StatusCode::OK, &preview, context.request_id))
}

/// Imports a file and responds with a summary.
pub async fn upload(context: &RequestContext<'_>, mut caller: Caller, request: Request) -> Result<Response, HttpError> {
    let (file, params) = file(context.service, request).await?;
    let _slot = context.service.admission().admit().await?;
    guard::confirm(context, &mut caller).await?;
    let database = context.service.database(&caller)?.clone();
    let catalog = database.catalog().await.map_err(refusal)?;
    let upload = Upload { file, params, database, session: caller.session.clone(), catalog };
    let summary = (context.service.handlers().upload)(upload).await;
    if summary.is_err() {
        // A revocation stops the import, and is reported with its own status.
        guard::try_confirm(context, &mut caller).await?;
    }
    let summary = summary.map_err(|failure| HttpError {
        extra: quota(&failure),
        ..HttpError::of(failure.code, failure.message.clone())
    })?;
    Ok(response::json(StatusCode::OK, &summary, context.request_id))
}

/// Proposes a schema for the start of a file.
pub async fn infer(context: &RequestContext<'_>, mut request: Request) -> Result<Response, HttpError> {
    require_file(&request)?;
    let params: ProposalParams =
        request.params().map_err(|error| HttpError::bad_request(format!("Specify the file: {error}.")))?;
    let file = read_file(context.service, &mut request).await?;
    let _slot = context.service.admission().admit().await?;
    // Even a small file may unpack to the whole bound.
    let proposal = offload(Duration::MAX, Box::pin(async move { schema_proposal::propose(file.into(), &params) }));
    Ok(response::json(StatusCode::OK, &proposal.await.map_err(HttpError::bad_request)?, context.request_id))
}

/// Reads an uploaded file and its parameters.
async fn file(service: &HttpService, mut request: Request) -> Result<(Bytes, ImportParams), HttpError> {
    require_file(&request)?;
    let params = request
        .params()
        .map_err(|error| HttpError::bad_request(format!("Specify the collection and file: {error}.")))?;
    Ok((read_file(service, &mut request).await?, params))
}

async fn read_file(service: &HttpService, request: &mut Request) -> Result<Bytes, HttpError> {
    let body = body::read(request, FILE_BYTES_MAX, service.options().http.arrival_max()).await;
    body.map_err(|error| body_refusal(error, FILE_BYTES_MAX))
}

fn require_file(request: &Request) -> Result<(), HttpError> {
    only_post(request)?;
    let media = request.headers().get(header::CONTENT_TYPE).map(HeaderValue::as_bytes);
    if media != Some(b"application/octet-stream") {
        let message = "The body must be a file. Send it with Content-Type: application/octet-stream.";
        return Err(HttpError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, Code::BadUserInput, message));
    }
    Ok(())
}

fn only_post(request: &Request) -> Result<(), HttpError> {
    if request.method() == Method::POST {
        return Ok(());
    }
    let refusal = HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::BadUserInput, "Send records with POST.");
    Err(refusal.with_header(header::ALLOW, HeaderValue::from_static("POST")))
}

fn parse_time(body: &[u8]) -> Duration {
    PARSE_TIME_PER_BYTE * u32::try_from(body.len()).unwrap_or(u32::MAX)
}

/// Maps a database failure to an HTTP status. A batch is idempotent, so an unknown outcome stays retryable.
fn refusal(failure: ApiError) -> HttpError {
    let status = response::status_of(failure.code, ResponseMediaType::GraphqlResponse);
    HttpError { extra: quota(&failure), ..HttpError::new(status, failure.code, failure.message.clone()) }
}

/// The member of `extensions` that names an exhausted quota, as other writes have it.
fn quota(failure: &ApiError) -> BTreeMap<&'static str, serde_json::Value> {
    failure.extra.iter().filter(|(name, _)| *name == "quota").cloned().collect()
}
