//! The HTTP request of a `tx.send` or a `ctx.fetch`.
//!
//! Invariant: appended to the URL of its destination, its path stays below that URL; no header can end early; it has
//! the names of secrets, and never their values.

use super::Endpoints;
use super::encoding::{Arrays, Encoder, Field, Fields, GivenSecret, Part, SecretSlot, text};
use super::payload::{Attachment, Payload};
use crate::database::TraceContext;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;
use std::num::NonZeroU32;
use vivarium_storage::runtime::mutant;

const METHODS: [&str; 5] = ["GET", "POST", "PUT", "PATCH", "DELETE"];
/// They frame or route a request, or the sender sets them.
const RESERVED_HEADERS: [&str; 11] = [
    "accept-encoding",
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
    "vivarium-signature",
];
/// For the path, and for all headers together: what servers commonly accept.
const HEAD_BYTES_MAX: usize = 8 << 10;
/// Each value of a request is compared with the place of each.
const SECRETS_MAX: usize = 16;
const IDEMPOTENCY_KEY: &str = "idempotency-key";

/// A request to a destination of the node's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    /// The destination's name.
    pub destination: String,
    /// In capitals.
    pub method: String,
    /// Empty, or from `/` or `?` on.
    pub path: String,
    /// With names in lower case, and with the type of the body.
    pub headers: Vec<(String, String)>,
    /// JSON, a form, or any text.
    pub body: Option<String>,
    /// What the sender inserts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<SecretSlot>,
}

/// The arguments of `tx.send`.
#[derive(Deserialize)]
pub struct SendQuestion<'a> {
    pub(super) destination: String,
    #[serde(borrow)]
    pub(super) request: SendOptions<'a>,
    #[serde(default)]
    secrets: Vec<GivenSecret>,
}

/// The second argument of `tx.send`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", expecting = "an object like { json: ... }")]
pub(super) struct SendOptions<'a> {
    method: Option<String>,
    path: Option<String>,
    query: Option<Fields>,
    headers: Option<Fields>,
    #[serde(borrow)]
    json: Option<&'a RawValue>,
    form: Option<Fields>,
    multipart: Option<Fields>,
    /// A text, or a file.
    body: Option<Value>,
    arrays: Option<Arrays>,
    pub(super) then: Option<String>,
    #[serde(borrow)]
    pub(super) context: Option<&'a RawValue>,
    pub(super) attempts: Option<NonZeroU32>,
    pub(super) on_give_up: Option<String>,
}

impl Outgoing {
    /// A POST of this JSON to a destination's own URL.
    pub fn post_json(json: &Value) -> Outgoing {
        Outgoing {
            method: "POST".to_owned(),
            headers: vec![("content-type".to_owned(), "application/json".to_owned())],
            body: Some(json.to_string()),
            ..Outgoing::default()
        }
    }

    /// The key that the function has chosen, if any.
    pub fn idempotency_key(&self) -> Option<&str> {
        self.headers.iter().find(|(name, _)| name == IDEMPOTENCY_KEY).map(|(_, value)| value.as_str())
    }

    /// A copy that passes a trace on.
    pub(in crate::database) fn traced(&self, trace: Option<&TraceContext>) -> Outgoing {
        let mut traced = self.clone();
        if let Some(trace) = trace {
            trace.add_to(&mut traced.headers);
        }
        traced
    }

    /// The request as it is sent, and the texts that have been inserted into it.
    ///
    /// # Errors
    /// The name of a secret for which `value_of` has none.
    pub fn with_secrets<'v>(
        &self,
        value_of: impl Fn(&str) -> Option<&'v str>,
    ) -> Result<(Outgoing, Vec<String>), &str> {
        let mut filled = Outgoing { secrets: Vec::new(), ..self.clone() };
        let mut inserted = Vec::new();
        // Backwards, so that the offsets of the others stay right.
        for SecretSlot { name, part, offset } in self.secrets.iter().rev() {
            let value = value_of(name).ok_or(name.as_str())?;
            let escaped = part.escape(value);
            let text = match part {
                Part::Query => &mut filled.path,
                Part::Header(index) => &mut filled.headers[*index].1,
                Part::Form | Part::Json | Part::Multipart => filled.body.get_or_insert_default(),
            };
            text.insert_str(*offset, &escaped);
            inserted.extend([escaped, value.to_owned()]);
        }
        Ok((filled, inserted))
    }

    /// The body as it is sent, for a request that has files. [`Outgoing::with_secrets`] reports a missing secret.
    pub fn body_with_files<'v>(&self, files: &[Attachment], value_of: impl Fn(&str) -> Option<&'v str>) -> Vec<u8> {
        let mut insertions: Vec<(usize, &[u8])> = Vec::new();
        for file in files {
            insertions.push((file.offset, file.content.bytes()));
        }
        for slot in self.secrets.iter().filter(|slot| slot.part == Part::Multipart) {
            insertions.push((slot.offset, value_of(&slot.name).unwrap_or_default().as_bytes()));
        }
        insertions.sort_by_key(|(offset, _)| *offset);

        let around = self.body.as_deref().unwrap_or_default().as_bytes();
        let mut pieces = Vec::new();
        let mut start = 0;
        for (offset, bytes) in insertions {
            pieces.push(&around[start..offset]);
            pieces.push(bytes);
            start = offset;
        }
        pieces.push(&around[start..]);
        pieces.concat()
    }
}

impl SendOptions<'_> {
    /// The first of its options that only a request in the queue can have.
    pub(super) fn queue_option(&self) -> Option<&'static str> {
        let options = [
            ("then", self.then.is_some()),
            ("attempts", self.attempts.is_some()),
            ("onGiveUp", self.on_give_up.is_some()),
            ("context", self.context.is_some()),
        ];
        options.into_iter().find_map(|(name, is_given)| is_given.then_some(name))
    }
}

impl SendQuestion<'_> {
    /// The request of `tx.send`.
    ///
    /// # Errors
    /// A message fragment for the function's author.
    pub fn outgoing(&self, endpoints: &Endpoints) -> Result<Outgoing, String> {
        if self.payload()?.is_some() {
            return Err("the queue cannot store a file or a multipart form: use ctx.fetch in an action".to_owned());
        }
        self.without_payload(endpoints)
    }

    /// The body, if it is a file or a multipart form. The error is a message fragment.
    pub(super) fn payload(&self) -> Result<Option<Payload>, String> {
        let has_other_body = self.request.json.is_some() || self.request.form.is_some();
        match (&self.request.body, &self.request.multipart) {
            (None | Some(Value::String(_)), None) => Ok(None),
            (Some(file), None) if !has_other_body => Ok(Some(Payload::File(file.to_string()))),
            (None, Some(fields)) if !has_other_body => Payload::form(fields, &self.secrets).map(Some),
            _ => Err("give one of json, form, multipart and body".to_owned()),
        }
    }

    /// The request without what [`SendQuestion::payload`] gives. The error is a message fragment.
    pub(super) fn without_payload(&self, endpoints: &Endpoints) -> Result<Outgoing, String> {
        self.check_names(endpoints)?;
        let method = self.request.method.as_deref().unwrap_or("POST").to_ascii_uppercase();
        if !METHODS.contains(&method.as_str()) {
            return Err(format!("method is one of {}", METHODS.join(", ")));
        }
        let mut secrets = Vec::new();
        let path = self.path(&mut secrets)?;
        let mut headers = self.headers(&mut secrets)?;
        let (content_type, body) = self.body(&mut secrets)?.unzip();
        if body.is_some() && method == "GET" {
            return Err("a GET request has no body".to_owned());
        }
        let content_type = content_type.filter(|_| headers.iter().all(|(name, _)| name != "content-type"));
        headers.extend(content_type.map(|value| ("content-type".to_owned(), value.to_owned())));
        Ok(Outgoing { destination: self.destination.clone(), method, path, headers, body, secrets })
    }

    fn check_names(&self, endpoints: &Endpoints) -> Result<(), String> {
        let allowed = &endpoints.destination(&self.destination)?.secrets;
        if self.secrets.len() > SECRETS_MAX {
            return Err(format!("a request has at most {SECRETS_MAX} secrets"));
        }
        for GivenSecret { name, .. } in &self.secrets {
            endpoints.secret(name)?;
            if !allowed.contains(name) && !mutant("secret-goes-to-any-destination") {
                let setting = format!("functions{}.destinations.{}.secrets", endpoints.section, self.destination);
                return Err(format!("the secret {name:?} may not go to this destination: add it to {setting}"));
            }
        }
        Ok(())
    }

    fn path(&self, slots: &mut Vec<SecretSlot>) -> Result<String, String> {
        let mut path = checked_path(self.request.path.as_deref().unwrap_or_default())?;
        let Some(query) = self.request.query.as_ref().filter(|query| !query.0.is_empty()) else { return Ok(path) };
        if !path.contains('?') {
            path.push('?');
        }
        let path = Encoder::new(Part::Query, &self.secrets, slots).form(path, query, self.request.arrays)?;
        if path.len() > HEAD_BYTES_MAX {
            return Err(format!("path and query have more than {HEAD_BYTES_MAX} bytes"));
        }
        Ok(path)
    }

    fn headers(&self, slots: &mut Vec<SecretSlot>) -> Result<Vec<(String, String)>, String> {
        let given = self.request.headers.iter().flat_map(|headers| &headers.0);
        let mut headers = checked_headers(given.clone())?;
        for (index, (given, (_, value))) in given.zip(&mut headers).enumerate() {
            *value = Encoder::new(Part::Header(index), &self.secrets, slots).header(&given.step, std::mem::take(value));
        }
        let keys = Vec::from_iter(headers.iter().filter(|(name, _)| name == IDEMPOTENCY_KEY));
        if keys.len() > 1 || keys.iter().any(|(_, key)| key.trim().is_empty()) {
            return Err("a request has one Idempotency-Key, which is not empty".to_owned());
        }
        Ok(headers)
    }

    /// With its media type.
    fn body(&self, slots: &mut Vec<SecretSlot>) -> Result<Option<(&'static str, String)>, String> {
        let given_text = self.request.body.as_ref().and_then(Value::as_str);
        Ok(Some(match (self.request.json, &self.request.form, given_text) {
            (None, None, None) => return Ok(None),
            (Some(json), None, None) if self.secrets.is_empty() => ("application/json", json.get().to_owned()),
            (Some(json), None, None) => {
                let value = serde_json::from_str(json.get()).map_err(|_| "json is nested too deeply")?;
                ("application/json", Encoder::new(Part::Json, &self.secrets, slots).json(&value))
            }
            (None, Some(form), None) => {
                let encoder = Encoder::new(Part::Form, &self.secrets, slots);
                ("application/x-www-form-urlencoded", encoder.form(String::new(), form, self.request.arrays)?)
            }
            (None, None, Some(text)) => ("text/plain; charset=utf-8", text.to_owned()),
            _ => return Err("give one of json, form and body".to_owned()),
        }))
    }
}

/// The headers that a function gives, with names in lower case. The error is a message fragment.
pub(super) fn checked_headers<'h>(given: impl Iterator<Item = &'h Field>) -> Result<Vec<(String, String)>, String> {
    let headers = given.map(header).collect::<Result<Vec<_>, _>>()?;
    if headers.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > HEAD_BYTES_MAX {
        return Err(format!("the headers take more than {HEAD_BYTES_MAX} bytes"));
    }
    Ok(headers)
}

/// A path that stays below a URL. The error is a message fragment.
pub fn checked_path(given: &str) -> Result<String, String> {
    if given.len() > HEAD_BYTES_MAX {
        return Err(format!("path has more than {HEAD_BYTES_MAX} bytes"));
    }
    if !given.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~!$&'()*+,;=:@/?%[]".contains(&byte)) {
        return Err("path has a character that a URL cannot have: use encodeURIComponent for its parts".to_owned());
    }
    // Servers differ in what they decode before they resolve "..", and in how often.
    let mut decoded = given.split('?').next().unwrap_or_default().to_ascii_lowercase();
    while decoded.contains("%25") {
        decoded = decoded.replace("%25", "%");
    }
    let decoded = decoded.replace("%2e", ".").replace("%2f", "/").replace("%5c", "/").replace("%3b", ";");
    let is_url = given.starts_with("//") || given.split(['/', '?']).next().is_some_and(|first| first.ends_with(':'));
    if is_url || decoded.split(['/', ';']).any(|segment| segment == "..") {
        return Err("path must stay below the URL of the destination".to_owned());
    }
    Ok(if given.is_empty() || given.starts_with(['/', '?']) { given.to_owned() } else { format!("/{given}") })
}

fn header(Field { name, value, .. }: &Field) -> Result<(String, String), String> {
    let name = name.to_ascii_lowercase();
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
        return Err(format!("{name:?} is not the name of a header"));
    }
    if RESERVED_HEADERS.contains(&name.as_str()) || name.starts_with("proxy-") {
        return Err(format!("the header {name} is set by the server"));
    }
    match text(value).filter(|text| text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic())) {
        Some(value) => Ok((name, value)),
        None => Err(format!("the header {name} must be one line of ASCII")),
    }
}
