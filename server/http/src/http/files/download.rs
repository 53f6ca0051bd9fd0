//! `GET /files/...`: the bytes of a file, under the caller's rules.
//!
//! Invariant: no file runs a script in this server's origin, which the playground shares.

use super::pieces::Pieces;
use super::range::{self, Wanted};
use super::token::parameter;
use crate::auth::Caller;
use crate::http::context::RequestContext;
use crate::http::execution::Allowance;
use crate::http::response::{HttpError, REQUEST_ID};
use poem::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use poem::{Request, Response, ResponseBuilder};
use vivarium_schema::file::{File, FileAddress, is_inline};
use vivarium_schema::{Code, percent_encode};
use vivarium_storage::Version;
use vivarium_storage::runtime::mutant;

/// Only the caller's browser keeps it, and asks again after five minutes.
const CACHE_CONTROL: &str = "private, max-age=300";
/// In a sandbox, browsers show no PDF, and a player may fail to fetch its file. Sound and video have no scripts, and
/// the viewer of a PDF has an origin of its own.
const UNSANDBOXED: [&str; 3] = ["application/pdf", "audio/mpeg", "video/mp4"];

/// Answers a GET or a HEAD.
pub async fn handle(context: &RequestContext<'_>, caller: &Caller, request: &Request) -> Result<Response, HttpError> {
    let (service, database) = (context.service, context.service.database(caller)?);
    let address = FileAddress::parse(context.route.split(request.uri().path()).1)
        .ok_or_else(|| HttpError::of(Code::NotFound, "This is not the url of a file. Read that from its record."))?;
    let at = parameter(request, "at").map(|text| text.parse().map(Version)).transpose();
    let at =
        at.map_err(|_| HttpError::bad_request("The parameter at is the version in the url of an earlier file."))?;
    let allowance = Allowance::of(service, caller, database);
    let _slots = allowance.admit(service).await?;
    let claim = database.untimed_claim().of_visitor(allowance.visitor_percent);
    let download = claim.scope(database.download(&caller.session, address, at)).await?;

    let (size, tag) = (download.file.size, format!("\"{}\"", download.file.sha256));
    let response =
        head(&download.file, request).header(header::ETAG, tag.as_str()).header(REQUEST_ID, context.request_id);
    let text = |name: HeaderName| request.headers().get(name).and_then(|value| value.to_str().ok());
    let is_expected = |expected: &str| expected.trim() == "*" || expected.trim() == tag;
    if text(header::IF_MATCH).is_some_and(|expected| !expected.split(',').any(is_expected)) {
        let message = "The file's ETag is not in If-Match.";
        return Err(HttpError::new(StatusCode::PRECONDITION_FAILED, Code::PreconditionFailed, message));
    }
    let is_known = |known: &str| known.trim() == "*" || known.trim().trim_start_matches("W/") == tag;
    if text(header::IF_NONE_MATCH).is_some_and(|known| known.split(',').any(is_known)) {
        return Ok(response.status(StatusCode::NOT_MODIFIED).finish());
    }
    let asked = text(header::RANGE).filter(|_| text(header::IF_RANGE).is_none_or(|known| known == tag));
    let (response, range) = match asked.map_or(Wanted::All, |asked| range::wanted(asked, size)) {
        Wanted::All => (response, 0..size),
        Wanted::Part(part) => {
            let content_range = format!("bytes {}-{}/{size}", part.start, part.end - 1);
            (response.status(StatusCode::PARTIAL_CONTENT).header(header::CONTENT_RANGE, content_range), part)
        }
        Wanted::Unsatisfiable => return Err(unsatisfiable(size)),
    };
    let response = response.header(header::CONTENT_LENGTH, range.len());
    if range.is_empty() || request.method() == Method::HEAD {
        return Ok(response.finish());
    }
    Ok(response.body(Pieces::body(context, download, range).await?))
}

/// The headers that do not depend on the request's range or conditions.
fn head(file: &File, request: &Request) -> ResponseBuilder {
    let may_be_shown = is_inline(&file.media_type) || mutant("uploaded-page-is-inline");
    let disposition = if may_be_shown && parameter(request, "download") != Some("1") { "inline" } else { "attachment" };
    let is_plain = |each: char| each == ' ' || each.is_ascii_graphic() && !matches!(each, '"' | '%' | ';');
    let ascii = file.name.replace(|each| !is_plain(each), "_");
    let encoded = percent_encode(file.name.as_bytes());
    let response = Response::builder()
        .header(header::CONTENT_TYPE, file.media_type.as_bytes())
        .header(header::CONTENT_DISPOSITION, format!("{disposition}; filename=\"{ascii}\"; filename*=UTF-8''{encoded}"))
        .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
        // The URL may have a token.
        .header(header::REFERRER_POLICY, "no-referrer")
        .header(header::ACCEPT_RANGES, "bytes")
        .header(header::CACHE_CONTROL, CACHE_CONTROL)
        .header(header::VARY, "Authorization, Vivarium-As");
    if UNSANDBOXED.contains(&file.media_type.as_str()) {
        response
    } else {
        response.header(header::CONTENT_SECURITY_POLICY, "sandbox")
    }
}

fn unsatisfiable(size: usize) -> HttpError {
    let message = format!("The file has {size} bytes, and the range has none of them.");
    let content_range = HeaderValue::try_from(format!("bytes */{size}")).expect("it is ASCII");
    HttpError::new(StatusCode::RANGE_NOT_SATISFIABLE, Code::BadUserInput, message)
        .with_header(header::CONTENT_RANGE, content_range)
}
