//! The answer of a destination, as the queue judges it and as a function gets it.

use super::pace::ASKED_PAUSE_MAX;
use crate::database::functions::{DestinationLimits, header_object};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use std::time::{Duration, UNIX_EPOCH};
use vivarium_storage::meter::BodyClaim;

/// Of the body of a refusal, in a job's error.
const QUOTED_BYTES_MAX: usize = 300;
/// Daily quotas ask for this long. Two more attempts then fit into the three days of a request.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(86_400);

/// The answer of a destination.
pub struct Reply {
    /// Its HTTP status, or the reply code of a mail server.
    pub status: u16,
    /// Whether it is from a mail server, for which 4xx means "try later".
    pub is_smtp: bool,
    /// What a mail server's rejection is about.
    pub scope: RejectionScope,
    /// With names in lower case.
    pub headers: Vec<(String, String)>,
    /// Empty for a 2xx unless it was wanted. The sender may stop reading one byte past the destination's limit.
    pub body: Vec<u8>,
    /// What a large body holds of the node's memory.
    pub memory: Option<BodyClaim>,
}

/// What a mail server's rejection is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectionScope {
    /// This request, so its status decides whether it is retried.
    Request,
    /// The account or the connection. The request is retried, and its lane slows down.
    Service,
    /// Either of them. The request is retried, but must not delay others, because a user may have chosen its recipient.
    Unknown,
}

impl Reply {
    /// An answer without headers.
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Reply {
        Reply {
            status,
            is_smtp: false,
            scope: RejectionScope::Request,
            headers: Vec::new(),
            body: body.into(),
            memory: None,
        }
    }

    /// The answer of a mail server.
    pub fn smtp(code: u16, text: impl Into<Vec<u8>>) -> Reply {
        Reply { is_smtp: true, ..Reply::new(code, text) }
    }

    /// Whether the destination has accepted the request.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether it means "try later".
    pub fn is_temporary(&self) -> bool {
        if self.is_smtp { (400..500).contains(&self.status) } else { matches!(self.status, 408 | 429 | 500..) }
    }

    /// Whether it asks for fewer requests.
    pub(super) fn is_pushback(&self, now_micros: u64) -> bool {
        match self.status {
            _ if self.is_smtp => self.scope == RejectionScope::Service,
            429 => true,
            503 => self.retry_after(now_micros).is_some_and(|pause| pause <= ASKED_PAUSE_MAX),
            _ => false,
        }
    }

    /// Whether the destination has surely not acted. HTTP's 5xx may come from a proxy, behind which the request goes on.
    pub(super) fn is_refusal(&self) -> bool {
        if self.is_smtp { self.status >= 400 } else { (400..500).contains(&self.status) }
    }

    /// Adds a header, whose name is in lower case.
    #[must_use]
    pub fn with_header(mut self, name: &str, value: &str) -> Reply {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// `status`, `headers` and `body`, as the members of a JSON object.
    ///
    /// # Errors
    /// A sentence, if the body is too large.
    pub(in crate::database) fn members(&self, limits: &DestinationLimits) -> Result<String, String> {
        let Reply { status, body, .. } = self;
        if body.len() > limits.answer_bytes_max {
            return Err(format!(
                "The response was HTTP {status}, with more than {} bytes. Request less data, or raise answer_bytes_max \
                 of the destination.",
                limits.answer_bytes_max
            ));
        }

        let headers = json!(header_object(&self.headers));
        let body = serde_json::to_string(&str::from_utf8(body).ok()).expect("a text is JSON");
        Ok(format!(r#""status":{status},"headers":{headers},"body":{body}"#))
    }

    /// As [`Reply::members`], with `base64` for a body that is no text.
    pub(in crate::database) fn members_with_bytes(&self, limits: &DestinationLimits) -> Result<String, String> {
        let members = self.members(limits)?;
        Ok(match str::from_utf8(&self.body) {
            Ok(_) => members,
            Err(_) => format!(r#"{members},"base64":"{}""#, STANDARD.encode(&self.body)),
        })
    }

    /// Its status, with the start of its body on one line: that is where a service says why it refuses.
    pub fn describe(&self) -> String {
        let protocol = if self.is_smtp { "SMTP" } else { "HTTP" };
        let start = String::from_utf8_lossy(&self.body[..self.body.len().min(QUOTED_BYTES_MAX)]);
        let words = start.split(|letter: char| letter.is_whitespace() || letter.is_control());
        match Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ") {
            none if none.is_empty() => format!("The response was {protocol} {}.", self.status),
            reason => format!("The response was {protocol} {}: {reason}", self.status),
        }
    }

    /// The pause that it asks for. A date counts from the answer's own `Date`, since the two clocks may differ.
    pub fn retry_after(&self, now_micros: u64) -> Option<Duration> {
        let asked = self.header("retry-after").filter(|asked| !asked.is_empty())?;
        let pause = if asked.bytes().all(|byte| byte.is_ascii_digit()) {
            asked.parse().map_or(RETRY_AFTER_MAX, Duration::from_secs)
        } else {
            let sent = self.header("date").and_then(|date| httpdate::parse_http_date(date).ok());
            let sent = sent.unwrap_or(UNIX_EPOCH + Duration::from_micros(now_micros));
            httpdate::parse_http_date(asked).ok()?.duration_since(sent).ok()?
        };
        Some(pause.min(RETRY_AFTER_MAX))
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.trim())
    }
}
