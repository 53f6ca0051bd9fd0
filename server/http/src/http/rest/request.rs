//! A request to `/rest`, decoded as far as possible without a catalog.

use super::parameters::{Parameters, SEARCH};
use crate::auth::Caller;
use crate::http::body::{self, BodyError};
use crate::http::context::RequestContext;
use crate::http::credential::percent_decode;
use crate::http::encoding::Encoding;
use crate::http::execution::Allowance;
use crate::http::files::pace;
use crate::http::graphql::{body_refusal, idempotency_key, is_get, prefer_staleness, prefer_version, require_json};
use crate::http::response::HttpError;
use bytes::Bytes;
use poem::Request;
use poem::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use vivarium_consensus::Consistency;
use vivarium_schema::{Code, untrusted_json};
use vivarium_storage::Version;

static PREFER: HeaderName = HeaderName::from_static("prefer");

/// A request for a collection or one record.
pub struct RestRequest {
    /// `GET` stands for `HEAD` too, and for a search.
    pub method: Method,
    /// `POST` to `search`: a list whose parameters are in the body.
    pub is_search: bool,
    /// The member `search` of its body, if that is an object.
    pub search: Option<Map<String, Value>>,
    pub path: String,
    /// The path up to the collection.
    pub collection_path: String,
    pub plural: String,
    pub id: Option<String>,
    /// The field that follows the id.
    pub relation: Option<String>,
    pub parameters: Parameters,
    pub body: Bytes,
    /// The entity tags of `If-Match`, or `*`.
    pub if_match: Vec<String>,
    /// The entity tags of `If-None-Match`.
    pub if_none_match: Vec<String>,
    /// `Prefer: return=minimal`.
    pub prefers_minimal: bool,
    pub idempotency_key: Option<String>,
    pub at_least: Option<Version>,
    /// `Prefer-Staleness`.
    pub staleness_max: Option<Duration>,
    pub encoding: Encoding,
}

/// The precondition of a write.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Precondition {
    None,
    Absent,
    Present,
    Version(Version),
}

impl RestRequest {
    /// Reads a request with its body.
    ///
    /// # Errors
    /// 404 for a path of another form; 400, 408, 413, 414, 415 and 503.
    pub async fn read(
        context: &RequestContext<'_>,
        caller: &Caller,
        request: &mut Request,
    ) -> Result<RestRequest, HttpError> {
        let (base, below) = context.route.split(request.uri().path());
        let mut segments = below.split('/');
        let (plural, id, relation) = (segments.next().unwrap_or_default(), segments.next(), segments.next());
        // `/rest/orders/` with an accidentally empty id must not become a request for all orders.
        if below.split('/').any(str::is_empty) || segments.next().is_some() {
            let message = "There is no such path below /rest. /openapi.json lists them.";
            return Err(HttpError::of(Code::NotFound, message));
        }
        let headers = request.headers();
        let mut read = RestRequest {
            method: if is_get(request) { Method::GET } else { request.method().clone() },
            is_search: request.method() == Method::POST && id == Some("search") && relation.is_none(),
            search: None,
            path: context.public_path(request.uri().path()),
            collection_path: context.public_path(&format!("{base}/{plural}")),
            relation: relation.map(str::to_owned),
            plural: plural.to_owned(),
            id: id.map(|id| percent_decode(id).unwrap_or_else(|| id.to_owned())),
            parameters: Parameters::parse(request.uri().query().unwrap_or_default())?,
            body: Bytes::new(),
            if_match: tags(headers, &header::IF_MATCH),
            if_none_match: tags(headers, &header::IF_NONE_MATCH),
            prefers_minimal: list(headers, &PREFER).any(|each| each.eq_ignore_ascii_case("return=minimal")),
            idempotency_key: idempotency_key(headers)?.filter(|_| !is_get(request)),
            at_least: prefer_version(headers)?,
            staleness_max: prefer_staleness(headers)?,
            encoding: Encoding::choose(headers),
        };
        if read.method != Method::GET {
            read.body = read_body(context, caller, request).await?;
        }
        if read.is_search {
            let members: Map<String, Value> = parse_object(&read.body)?;
            read.search = members.get(SEARCH).and_then(Value::as_object).cloned();
            read.parameters.extend(members)?;
            (read.method, read.id, read.idempotency_key) = (Method::GET, None, None);
        }
        Ok(read)
    }

    /// The condition of a write.
    ///
    /// # Errors
    /// 400 for one that the write cannot check, because ignoring it could overwrite too much.
    pub fn precondition(&self) -> Result<Precondition, HttpError> {
        let is_of_record = self.id.is_some();
        let precondition = match (&self.if_match[..], &self.if_none_match[..]) {
            ([], []) => Some(Precondition::None),
            ([], [tag]) if tag == "*" && self.method == Method::PUT => Some(Precondition::Absent),
            ([tag], []) if is_of_record && tag == "*" => Some(Precondition::Present),
            ([tag], []) if is_of_record => tag_version(tag).map(Precondition::Version),
            _ => None,
        };
        precondition.ok_or_else(|| {
            HttpError::bad_request("Only a write of one record takes a condition: If-Match with one ETag or *, or If-None-Match: * on PUT.")
        })
    }

    /// The request in a canonical form, which identifies it under its idempotency key. Outcomes are stored with its hash.
    pub fn canonical(&self) -> String {
        let mut body = untrusted_json::from_slice(&self.body).unwrap_or(Value::Null);
        body.sort_all_objects();
        let parameters: BTreeMap<&str, &str> = self.parameters.iter().collect();
        let headers = (&self.if_match, &self.if_none_match, self.prefers_minimal);
        json!([self.method.as_str(), self.plural, self.id, parameters, headers, body]).to_string()
    }
}

/// The body of a request other than GET. Requiring JSON keeps pages of other origins from posting without a preflight.
///
/// # Errors
/// 400, 408, 413, 415 and 503.
pub async fn read_body(
    context: &RequestContext<'_>,
    caller: &Caller,
    request: &mut Request,
) -> Result<Bytes, HttpError> {
    let takes_body = matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH);
    let content_type = request.content_type().unwrap_or_default();
    if let Some(rest) = content_type.strip_prefix("application/merge-patch+json")
        && request.method() == Method::PATCH
        && let Ok(as_json) = HeaderValue::try_from(format!("application/json{rest}"))
    {
        request.headers_mut().insert(header::CONTENT_TYPE, as_json);
    }
    if takes_body {
        require_json(request.headers())?;
    }
    let bytes_max = context.service.options().http.body_bytes_max;
    let is_large = body::announced_bytes(request, bytes_max).is_err();
    let with_files = bytes_max.saturating_add(if is_large { base64_bytes_max(context, caller).await? } else { 0 });
    let body = body::read_counted(context, caller, request, with_files).await;
    let body = body.map_err(|error| match error {
        BodyError::TooLarge if with_files > bytes_max => {
            let message = format!(
                "The body is larger than {with_files} bytes (limits.file_bytes_max in base64, and http.body_bytes_max)."
            );
            HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, Code::BadUserInput, message)
        }
        error => body_refusal(error, bytes_max),
    })?;
    if is_large {
        let encoded_bytes = base64_bytes(&body);
        if body.len() - encoded_bytes > bytes_max {
            return Err(body_refusal(BodyError::TooLarge, bytes_max));
        }
        let database = context.service.database(caller)?;
        let timeout = Allowance::left(context, caller, database).timeout;
        let owner = body::owner(context, caller);
        pace::wait(context.service, database, owner.party(), encoded_bytes / 4 * 3, timeout).await;
    }
    if request.method() == Method::DELETE && !body.is_empty() {
        return Err(HttpError::bad_request("DELETE takes no body. Filters go into the query string."));
    }
    Ok(body)
}

/// What the files of one write take in base64; 0 for a caller that may write none.
async fn base64_bytes_max(context: &RequestContext<'_>, caller: &Caller) -> Result<usize, HttpError> {
    let database = context.service.database(caller)?;
    let catalog = database.catalog_for(&caller.session, Consistency::Strong).await?;
    let mut fields = catalog.collections.iter().flat_map(|collection| collection.file_fields());
    let may_write = fields.any(|field| field.is_created() || field.is_updated());
    Ok(if may_write { database.limits().file_bytes_max.div_ceil(3) * 4 } else { 0 })
}

/// The bytes in the strings of members named `base64`. They cost no more to parse than to copy.
fn base64_bytes(json: &[u8]) -> usize {
    let (mut bytes, mut before) = (0, [&b""[..]; 2]);
    for text in json.split(|byte| *byte == b'"') {
        let is_value = before[0] == b"base64" && before[1].trim_ascii() == b":";
        if is_value && text.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/=\\".contains(byte)) {
            bytes += text.len();
        }
        before = [before[1], text];
    }
    bytes
}

/// Parses a body.
///
/// # Errors
/// 400.
pub fn parse<'a, T: serde::Deserialize<'a>>(body: &'a [u8]) -> Result<T, HttpError> {
    untrusted_json::from_slice(body)
        .map_err(|error| HttpError::bad_request(format!("The body cannot be read: {error}.")))
}

/// Parses a body that must be an object. serde alone would fill a struct from a list too.
///
/// # Errors
/// 400.
pub fn parse_object<'a, T: serde::Deserialize<'a>>(body: &'a [u8]) -> Result<T, HttpError> {
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err(HttpError::bad_request("The body must be a JSON object."));
    }
    parse(body)
}

/// 405.
pub fn wrong_method(allowed: &str) -> HttpError {
    let message = match allowed {
        "" => "This path allows no method for this caller.".to_owned(),
        allowed => format!("This path allows only {allowed} for this caller."),
    };
    HttpError::new(StatusCode::METHOD_NOT_ALLOWED, Code::OperationNotAllowed, message)
        .with_header(header::ALLOW, HeaderValue::from_str(allowed).expect("methods are ASCII"))
}

/// The version in `"VERSION"` or `"VERSION-HASH"`.
pub fn tag_version(tag: &str) -> Option<Version> {
    let text = tag.strip_prefix('"')?.strip_suffix('"')?;
    text.split_once('-').map_or(text, |(version, _)| version).parse().ok().map(Version)
}

/// Weak tags count too: compressing proxies weaken tags, and the version in them is still exact.
fn tags(headers: &HeaderMap, name: &HeaderName) -> Vec<String> {
    list(headers, name).map(|tag| tag.trim_start_matches("W/").to_owned()).collect()
}

fn list<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a str> {
    headers.get_all(name).into_iter().flat_map(|value| value.to_str().unwrap_or_default().split(',')).map(str::trim)
}
