//! Converts GraphQL errors to `application/problem+json` (RFC 9457), with locations in the REST request.

use super::filter::Origin;
use super::input::pointer_step;
use super::parameters::Parameters;
use crate::http::accept::ResponseMediaType;
use crate::http::response::{self, HttpError};
use poem::Response;
use poem::http::{HeaderValue, StatusCode, header};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use vivarium_schema::{Code, ErrorKind, untrusted_json};

pub const MEDIA_TYPE: &str = "application/problem+json";

/// The errors of one response; there is at least one.
pub struct Problem {
    pub status: StatusCode,
    errors: Vec<Error>,
}

#[derive(Deserialize)]
struct Errors {
    errors: Vec<Error>,
}

#[derive(Deserialize)]
struct Error {
    message: String,
    extensions: Map<String, Value>,
}

/// A refusal as a response.
pub fn refuse(refusal: HttpError, request_id: &str) -> Response {
    let mut response = Problem::parse(refusal.status, &refusal.body(request_id)).into_response(request_id);
    response.headers_mut().extend(refusal.header.map(|header| *header));
    response
}

impl Problem {
    /// The errors of an operation; `None` if it has none.
    pub fn of(answer: &vivarium_schema::Response) -> Option<Problem> {
        let code = *answer.errors.first()?;
        let mut problem = Problem::parse(StatusCode::CONFLICT, &answer.body);
        problem.status = match code {
            Code::NotFound if problem.is_at(&["by"]) || problem.errors[0].input_path().is_empty() => {
                StatusCode::NOT_FOUND
            }
            Code::NotFound | Code::CheckViolation | Code::Rejected => StatusCode::UNPROCESSABLE_ENTITY,
            Code::PreconditionFailed if problem.is_at(&["ifVersion"]) => StatusCode::PRECONDITION_FAILED,
            code => HttpError::of(code, "").status,
        };
        Some(problem)
    }

    /// Whether the first error is at this argument path.
    pub fn is_at(&self, path: &[&str]) -> bool {
        self.errors[0].input_path() == path
    }

    /// Rewrites GraphQL argument paths to locations in the request.
    pub fn locate(&mut self, body: &[u8], parameters: &Parameters, origins: &[Origin]) {
        let body = untrusted_json::from_slice(body).unwrap_or(Value::Null);
        self.errors.iter_mut().for_each(|error| error.locate(&body, parameters, origins));
    }

    pub fn into_response(self, request_id: &str) -> Response {
        let mut errors: Vec<Map<String, Value>> = self.errors.into_iter().map(Error::into_members).collect();
        let mut problem = Map::new();
        problem
            .insert("type".into(), format!("urn:vivarium:{}", errors[0]["code"].as_str().unwrap_or_default()).into());
        problem.insert("title".into(), self.status.canonical_reason().into());
        problem.insert("status".into(), self.status.as_u16().into());
        problem.extend(errors[0].clone());
        if errors.len() > 1 {
            errors.iter_mut().for_each(|error| error.retain(|name, _| name != "requestId" && name != "retryable"));
            problem.insert("errors".into(), json!(errors));
        }
        let body = Value::Object(problem).to_string().into_bytes();
        let mut response = response::respond(self.status, ResponseMediaType::Json, body, request_id);
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
        response
    }

    fn parse(status: StatusCode, body: &[u8]) -> Problem {
        let Errors { errors } = serde_json::from_slice(body).expect("the server wrote these errors");
        Problem { status, errors }
    }
}

impl Error {
    fn input_path(&self) -> &[Value] {
        self.extensions.get("inputPath").and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    fn is(&self, kind: ErrorKind) -> bool {
        kind.matches(self.extensions.get(ErrorKind::MEMBER))
    }

    fn text(&self, member: &str) -> &str {
        self.extensions.get(member).and_then(Value::as_str).unwrap_or_default()
    }

    /// Replaces a message whose advice applies only to GraphQL.
    fn advise(&mut self) {
        let name = self.text("type");
        if self.is(ErrorKind::HiddenPayload) {
            self.message = format!(
                "You may not read this {name} as written, so nothing was written: send Prefer: return=minimal instead."
            );
        } else if self.is(ErrorKind::HiddenMerge) {
            self.message.push_str(" PUT replaces a value, and PATCH merges into it.");
        }
    }

    fn locate(&mut self, body: &Value, parameters: &Parameters, origins: &[Origin]) {
        self.advise();

        let path = self.input_path().to_vec();
        let Some((argument, below)) = path.split_first() else { return };
        let variable = dotted(&path);
        let (member, place, subject) = match argument.as_str().unwrap_or_default() {
            "by" | "ifVersion" => return,
            "data" | "merge" => {
                let pointer = pointer(body, below);
                let subject = if pointer.is_empty() { "The body".to_owned() } else { format!("The member {pointer}") };
                ("pointer", pointer, subject)
            }
            "where" => {
                let related = |origin: &&Origin| below.starts_with(&origin.path) || origin.path.starts_with(below);
                let Some(Origin { path, parameter }) = origins.iter().find(related) else { return };
                let inside = match parameter.as_str() {
                    "where" => below.get(path.len()..).unwrap_or_default(),
                    "filter" => below,
                    _ => &[],
                };
                let name = dotted(&[&[json!(parameter)], inside].concat());
                ("parameter", parameter.clone(), format!("The parameter {name}"))
            }
            name => ("parameter", name.to_owned(), format!("The parameter {variable}")),
        };

        if self.is(ErrorKind::InvalidVariable) {
            self.message = format!("{subject} {}", self.text("problem"));
        } else if self.is(ErrorKind::MatchesEverything) {
            self.message = format!(
                "{subject} is empty, which matches every record: give it a value, or leave it out. For all records, \
                 send id.isNull=false."
            );
        }

        let is_bad_parameter = member == "parameter" && self.text("code") == "BAD_USER_INPUT";
        if is_bad_parameter && parameters.get(&place).is_some_and(has_lost_plus) {
            self.message.push_str(" In a query string, + stands for a space: write it as %2B.");
        }
        self.extensions.insert(member.to_owned(), place.into());
    }

    fn into_members(self) -> Map<String, Value> {
        let renamed = self.extensions.into_iter().filter_map(|(name, value)| match name.as_str() {
            "inputPath" | "variable" | "problem" => None,
            // A problem has a `type` of its own.
            "type" => Some(("typeName".to_owned(), value)),
            _ => Some((name, value)),
        });
        [("detail".to_owned(), self.message.into())].into_iter().chain(renamed).collect()
    }
}

/// Whether a parameter has the end of a time, a space and an offset: `14:30:00+02:00` after the `+` was decoded.
fn has_lost_plus(value: &str) -> bool {
    value.match_indices(' ').any(|(at, _)| {
        let time = &value[..at];
        let offset = &value[at + 1..];
        time.contains(':')
            && time.ends_with(|last: char| last.is_ascii_digit())
            && offset.starts_with(|first: char| first.is_ascii_digit())
    })
}

/// A path as the database's messages write it: `data.items[0].price`.
fn dotted(path: &[Value]) -> String {
    let step = |(position, step): (usize, &Value)| match step.as_str() {
        Some(name) if position == 0 => name.to_owned(),
        Some(name) => format!(".{name}"),
        None => format!("[{step}]"),
    };
    path.iter().enumerate().map(step).collect()
}

/// Follows an input path through the body, skipping the steps that the conversion added.
fn pointer(body: &Value, path: &[Value]) -> String {
    let (mut pointer, mut value) = (String::new(), body);
    for (position, step) in path.iter().enumerate() {
        let name = step.as_str().map_or_else(|| step.to_string(), str::to_owned);
        let below =
            if step.is_string() { value.get(&name) } else { step.as_u64().and_then(|at| value.get(at as usize)) };
        let is_missing_member =
            value.is_object() && step.is_string() && name != "connect" && position + 1 == path.len();
        if below.is_some() || is_missing_member {
            pointer.push_str(&pointer_step(&name));
        }
        value = below.unwrap_or(value);
    }
    pointer
}
