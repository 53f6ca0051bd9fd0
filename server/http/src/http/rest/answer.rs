//! Converts the data of a GraphQL response to a REST response. Records are copied verbatim, without parsing.

use super::operation::{Action, missing_record};
use super::parameters;
use super::request::{RestRequest, tag_version};
use crate::http::accept::ResponseMediaType;
use crate::http::encoding::Encoding;
use crate::http::response::{self, HttpError};
use poem::Response;
use poem::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use sha2::{Digest, Sha256};
use vivarium_schema::Code;
use vivarium_schema::database::VersionedRecord;

/// Proxies refuse responses whose headers exceed 4 KiB.
const LINK_BYTES_MAX: usize = 2_000;

/// A response with its body in memory.
pub struct Answer {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

#[derive(Deserialize)]
struct Envelope<T> {
    data: Roots<T>,
}

#[derive(Deserialize)]
struct Roots<T> {
    result: Option<T>,
    created: Option<T>,
}

#[derive(Deserialize)]
struct Parent<'a> {
    #[serde(borrow)]
    related: Page<'a>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Page<'a> {
    #[serde(borrow)]
    nodes: &'a RawValue,
    page_info: PageInfo,
    #[serde(skip_serializing_if = "Option::is_none")]
    total_count: Option<u64>,
    /// The score of each node in a search, and its distance if the order or the search has one.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    edges: Option<&'a RawValue>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct PageInfo {
    has_next_page: bool,
    has_previous_page: bool,
    start_cursor: Option<String>,
    end_cursor: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Payload<'a> {
    #[serde(borrow)]
    records: Option<&'a RawValue>,
    affected_count: Option<u64>,
}

impl Answer {
    pub fn new(status: StatusCode, body: impl Into<Vec<u8>>) -> Answer {
        Answer { status, headers: HeaderMap::new(), body: body.into() }
    }

    /// The response to a successful operation.
    ///
    /// # Errors
    /// 404 and 412 of a read.
    pub fn of(
        request: &RestRequest,
        action: Action,
        type_name: &str,
        response: &vivarium_schema::Response,
    ) -> Result<Answer, HttpError> {
        let body = &response.body;
        let missing = || missing_record(type_name, format!("There is no {type_name} with this id."));
        match action {
            Action::ListRelated => {
                let Parent { related } = roots(body).result.ok_or_else(missing)?;
                Ok(page(request, &related))
            }
            Action::List => Ok(page(request, &roots(body).result.expect("a connection is never null"))),
            Action::Get => {
                conditional(request, record(request, StatusCode::OK, response.record(&["result"]).ok_or_else(missing)?))
            }
            _ => Ok(written(request, response)),
        }
    }

    pub fn with(mut self, name: header::HeaderName, text: &str) -> Answer {
        self.headers.extend(HeaderValue::from_bytes(text.as_bytes()).ok().map(|value| (name, value)));
        self
    }

    pub fn into_response(self, request_id: &str) -> Response {
        let is_empty = self.body.is_empty();
        let mut response = response::respond(self.status, ResponseMediaType::Json, self.body, request_id);
        if is_empty {
            response.headers_mut().remove(header::CONTENT_TYPE);
        }
        response.headers_mut().extend(self.headers);
        response
    }
}

/// A version and a hash of the body: a record's version misses changes of the schema, of the caller's rights and of
/// related records. A strong tag identifies bytes, so each encoding has its own.
pub fn entity_tag(version: impl std::fmt::Display, body: &[u8], encoding: Encoding) -> String {
    let digest = Sha256::new_with_prefix(encoding.for_bytes(body.len()).name().unwrap_or_default())
        .chain_update(body)
        .finalize();
    format!("\"{version}-{:016x}\"", u64::from_be_bytes(*digest.first_chunk().expect("a digest has 32 bytes")))
}

fn roots<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Roots<T> {
    serde_json::from_slice::<Envelope<T>>(body).expect("an answer has the shape of its operation").data
}

fn page(request: &RestRequest, page: &Page<'_>) -> Answer {
    let (info, parameters) = (&page.page_info, &request.parameters);
    let size = parameters.get("first").or(parameters.get("last"));
    let link = |relation: &str, (size_name, cursor_name), cursor: &str| {
        let kept = parameters.iter().filter(|(name, _)| !["first", "after", "last", "before", "offset"].contains(name));
        let query = parameters::encode(kept.chain(size.map(|size| (size_name, size))).chain([(cursor_name, cursor)]));
        let url = format!("{}?{query}", request.path);
        (url.len() <= LINK_BYTES_MAX).then(|| format!("<{url}>; rel=\"{relation}\""))
    };
    let next = info.end_cursor.as_deref().filter(|_| info.has_next_page);
    let previous = info.start_cursor.as_deref().filter(|_| info.has_previous_page);
    let links = [
        next.and_then(|cursor| link("next", ("first", "after"), cursor)),
        previous.and_then(|cursor| link("prev", ("last", "before"), cursor)),
    ];
    let links = Vec::from_iter(links.into_iter().flatten()).join(", ");
    let answer = Answer::new(StatusCode::OK, serde_json::to_vec(page).expect("a page has a JSON form"));
    if links.is_empty() || request.is_search { answer } else { answer.with(header::LINK, &links) }
}

/// The payload decides the status, not the action: a replayed `PUT` may have taken the other branch (insert or
/// replace).
fn written(request: &RestRequest, response: &vivarium_schema::Response) -> Answer {
    let roots: Roots<Payload<'_>> = roots(&response.body);
    let (status, root) =
        if roots.created.is_some() { (StatusCode::CREATED, "created") } else { (StatusCode::OK, "result") };
    if let Some(one) = response.record(&[root, "record"]) {
        return record(request, status, one);
    }
    match roots.created.or(roots.result).expect("a payload is never null") {
        Payload { records: Some(many), .. } => Answer::new(status, many.get()),
        Payload { affected_count: Some(count), .. } => Answer::new(status, format!("{{\"affectedCount\":{count}}}")),
        _ if request.prefers_minimal && request.method != Method::DELETE => {
            let applied = header::HeaderName::from_static("preference-applied");
            Answer::new(StatusCode::NO_CONTENT, "").with(applied, "return=minimal")
        }
        _ => Answer::new(StatusCode::NO_CONTENT, ""),
    }
}

fn record(request: &RestRequest, status: StatusCode, record: VersionedRecord) -> Answer {
    let tag = entity_tag(format_args!("{:016}", record.version.0), record.json.as_bytes(), request.encoding);
    let answer = Answer::new(status, record.json).with(header::ETAG, &tag);
    match record.id.filter(|_| status == StatusCode::CREATED) {
        Some(id) => answer.with(header::LOCATION, &format!("{}/{id}", request.collection_path)),
        None => answer,
    }
}

fn conditional(request: &RestRequest, answer: Answer) -> Result<Answer, HttpError> {
    let tag = answer.headers[header::ETAG].to_str().expect("a tag is ASCII");
    let version = tag_version(tag).expect("a tag begins with the version");
    let has_version = |given: &String| given == "*" || tag_version(given) == Some(version);
    if !request.if_match.is_empty() && !request.if_match.iter().any(has_version) {
        let message = "The record's version does not match.";
        let mut refusal = HttpError::new(StatusCode::PRECONDITION_FAILED, Code::PreconditionFailed, message);
        refusal.extra.insert("currentVersion", format!("{:016}", version.0).into());
        return Err(refusal);
    }
    if request.if_none_match.iter().any(|given| given == "*" || given == tag) {
        return Ok(Answer { status: StatusCode::NOT_MODIFIED, body: Vec::new(), ..answer });
    }
    Ok(answer)
}
