//! Signed requests to an S3-compatible store, with retries.
//!
//! Invariant: only the endpoint is ever asked, without redirects or proxies, and no message has a credential.

use super::xml;
use crate::config::{BackupSettings, expand_home};
use crate::functions::read_secret;
use crate::https;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};
use ureq::http::{Request, Response, Uri};
use ureq::{Agent, Body};
use vivarium_backup::{Error, ErrorKind};
use vivarium_schema::percent_encode;
use vivarium_schema::s3::{self, Signer};

/// The pauses before the further attempts of a request.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(800)];
/// A store that refuses a larger body may close the connection under it, so it is asked first.
const UNANNOUNCED_BYTES_MAX: usize = 256 << 10;
/// Ample for a page of 1,000 keys of 1,024 bytes.
const ANSWER_BYTES_MAX: u64 = 8 << 20;
const QUOTED_CHARACTERS_MAX: usize = 300;

/// An endpoint and its credentials.
#[derive(Clone)]
pub(super) struct Connection {
    agent: Agent,
    /// `None` for Amazon S3.
    endpoint: Option<Uri>,
    signer: Signer,
    session_token: Option<String>,
}

/// A request.
pub(super) struct Call<'a> {
    pub method: &'static str,
    /// With its bucket.
    pub key: &'a str,
    pub query: Vec<(&'static str, String)>,
    pub headers: Vec<(&'static str, String)>,
    pub body: &'a [u8],
}

/// A whole answer of success.
pub(super) struct Answer {
    pub tag: Option<String>,
    pub text: String,
}

/// Why a request has failed.
pub(super) enum Failure {
    /// No complete answer came, for this reason.
    Silent(String),
    Refused {
        status: u16,
        code: String,
        message: String,
    },
    /// The answer is not that of a store.
    Foreign,
}

impl Connection {
    /// `variable` reads the environment. The error is a message fragment.
    pub fn new(settings: &BackupSettings, variable: &dyn Fn(&str) -> Option<String>) -> Result<Connection, String> {
        let either =
            |given: &Option<String>, names: [&str; 2]| given.clone().or_else(|| names.into_iter().find_map(variable));
        let endpoint = either(&settings.endpoint, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        let endpoint = endpoint.map(|text| parse_endpoint(&text)).transpose()?;
        let region =
            either(&settings.region, ["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".into());
        // It may become part of a host's name.
        if region.is_empty() || !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
            return Err("its region is one word, such as us-east-1".to_owned());
        }
        let (access_key_id, secret, session_token) = match (&settings.access_key_id, &settings.secret_file) {
            (Some(id), Some(file)) => (id.clone(), read_secret(file)?, None),
            (None, None) => {
                let (id, secret) = variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY")).ok_or(
                    "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.access_key_id and backup.secret_file",
                )?;
                (id, secret.into_bytes(), variable("AWS_SESSION_TOKEN"))
            }
            _ => return Err("set both backup.access_key_id and backup.secret_file, or neither".to_owned()),
        };
        let is_word = |text: &String| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        if secret.is_empty() || !is_word(&access_key_id) || !session_token.iter().all(is_word) {
            return Err("a credential is empty, or has spaces or letters beyond ASCII".to_owned());
        }
        let timeout = Some(Duration::from_millis(settings.timeout_ms.get().min(u32::MAX.into())));
        let mut config = Agent::config_builder()
            .max_redirects(0)
            .http_status_as_error(false)
            .proxy(None)
            .timeout_resolve(timeout)
            .timeout_connect(timeout)
            .timeout_per_read(timeout)
            .timeout_per_write(timeout)
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")));
        if endpoint.as_ref().is_none_or(|url| url.scheme_str() == Some("https")) {
            let ca_file = settings.ca_file.clone().or_else(|| variable("AWS_CA_BUNDLE").map(PathBuf::from));
            let ca_file = ca_file.map(expand_home).transpose().map_err(|_| "HOME is not set")?;
            config = config.tls_config(https::client_config(ca_file.as_deref())?);
        }
        let signer = Signer { region, access_key_id, secret };
        Ok(Connection { agent: config.build().into(), endpoint, signer, session_token })
    }

    /// The endpoint, if others can read what is sent to it.
    pub fn exposed_endpoint(&self) -> Option<&Uri> {
        self.endpoint.as_ref().filter(|url| !https::is_confidential(url))
    }

    /// Sends a request until its whole answer has come, or trying again is in vain.
    pub fn exchange(&self, call: &Call<'_>) -> Result<Answer, Failure> {
        retry(|| self.exchange_once(call))
    }

    pub fn exchange_once(&self, call: &Call<'_>) -> Result<Answer, Failure> {
        let response = self.open_once(call)?;
        let tag = entity_tag(&response);
        let text = read_text(response)?;
        // The completion of an upload may fail after its status was sent.
        match xml::first(&text, "Error") {
            Some(_) => Err(Failure::of(500, &text)),
            None => Ok(Answer { tag, text }),
        }
    }

    /// As [`Connection::exchange`], but leaves the body of a success unread.
    pub fn open(&self, call: &Call<'_>) -> Result<Response<Body>, Failure> {
        retry(|| self.open_once(call))
    }

    /// The error of a request that was to `action` a key.
    pub fn error(&self, action: &str, key: &str, failure: &Failure) -> Error {
        let (scheme, host, _) = self.address(key);
        let what = match failure {
            Failure::Silent(reason) => {
                format!("gave no complete answer ({reason}). Check the endpoint and the network.")
            }
            Failure::Foreign => "does not answer like an S3-compatible store. Check the endpoint.".to_owned(),
            Failure::Refused { status, code, message } => {
                let said = self.without_credentials(format!("{status} {code} {message}"));
                let said = String::from_iter(said.chars().filter(|it| !it.is_control()).take(QUOTED_CHARACTERS_MAX));
                format!("answered \"{}\".{}", said.trim_end(), advice(*status, code))
            }
        };
        let kind = if failure.is_transient() { ErrorKind::StoreUnavailable } else { ErrorKind::StoreRefused };
        Error::new(kind, format!("Cannot {action} s3://{key}: {scheme}://{host} {what}"))
    }

    /// The scheme, the host and the encoded path of a key.
    pub fn address(&self, key: &str) -> (&str, String, String) {
        let encode = |key: &str| Vec::from_iter(key.split('/').map(|name| percent_encode(name.as_bytes()))).join("/");
        if let Some(url) = &self.endpoint {
            let host = url.authority().map(ToString::to_string).unwrap_or_default();
            let path = format!("{}/{}", url.path().trim_end_matches('/'), encode(key));
            return (url.scheme_str().unwrap_or_default(), host, path);
        }
        let (bucket, rest) = key.split_once('/').unwrap_or((key, ""));
        let host = format!("s3.{}.amazonaws.com", self.signer.region);
        // The certificate has no name for a bucket with a dot.
        match bucket.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-') {
            true => ("https", format!("{bucket}.{host}"), format!("/{}", encode(rest))),
            false => ("https", host, format!("/{}", encode(key))),
        }
    }

    fn open_once(&self, call: &Call<'_>) -> Result<Response<Body>, Failure> {
        let (scheme, host, path) = self.address(call.key);
        let query = call.query.iter().map(|(name, value)| format!("{name}={}", percent_encode(value.as_bytes())));
        let token = self.session_token.iter().map(|token| ("x-amz-security-token", token.clone()));
        let headers = call.headers.iter().cloned().chain(token).map(|(name, value)| (name.to_owned(), value));
        let headers = Vec::from_iter(headers);
        let request = s3::Request {
            method: call.method,
            host: &host,
            target: &format!("{path}?{}", Vec::from_iter(query).join("&")),
            headers: &headers,
            time_seconds: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
        };
        let signed = self.signer.sign(&request, call.body);
        let url = format!("{scheme}://{host}{}", signed.target);
        let mut request = Request::builder().method(call.method).uri(url).header("host", &host);
        for (name, value) in headers.iter().chain(&signed.headers) {
            request = request.header(name, value);
        }
        if call.body.len() > UNANNOUNCED_BYTES_MAX {
            request = request.header("expect", "100-continue");
        }
        let sent = match call.method {
            "GET" | "DELETE" => request.body(()).map(|request| self.agent.run(request)),
            _ => request.body(call.body).map(|request| self.agent.run(request)),
        };
        let response = sent.map_err(|_| Failure::Foreign)?.map_err(|error| Failure::Silent(error.to_string()))?;
        match response.status().as_u16() {
            200..300 => Ok(response),
            status => Err(Failure::of(status, &read_text(response)?)),
        }
    }

    fn without_credentials(&self, text: String) -> String {
        let secret = String::from_utf8_lossy(&self.signer.secret);
        [&*secret].into_iter().chain(self.session_token.as_deref()).fold(text, |text, it| text.replace(it, "[secret]"))
    }
}

impl<'a> Call<'a> {
    pub fn new(method: &'static str, key: &'a str) -> Call<'a> {
        Call { method, key, query: Vec::new(), headers: Vec::new(), body: &[] }
    }
}

impl Failure {
    fn of(status: u16, text: &str) -> Failure {
        let member = |name| xml::first(text, name).map(xml::unescape).unwrap_or_default();
        Failure::Refused { status, code: member("Code"), message: member("Message") }
    }

    pub fn has_code(&self, wanted: &str) -> bool {
        matches!(self, Failure::Refused { code, .. } if code == wanted)
    }

    fn is_transient(&self) -> bool {
        match self {
            Failure::Silent(_) => true,
            Failure::Refused { status: 501, .. } | Failure::Foreign => false,
            // 409: two conditional writes have met.
            Failure::Refused { status, code, .. } => {
                matches!(status, 408 | 409 | 429 | 500..) || code == "RequestTimeout"
            }
        }
    }
}

pub(super) fn entity_tag(response: &Response<Body>) -> Option<String> {
    Some(response.headers().get("etag")?.to_str().ok()?.to_owned())
}

fn read_text(response: Response<Body>) -> Result<String, Failure> {
    let bytes = response.into_body().into_with_config().limit(ANSWER_BYTES_MAX).read_to_vec();
    Ok(String::from_utf8_lossy(&bytes.map_err(|error| Failure::Silent(error.to_string()))?).into_owned())
}

fn retry<T>(attempt: impl Fn() -> Result<T, Failure>) -> Result<T, Failure> {
    for pause in RETRY_PAUSES {
        match attempt() {
            #[expect(clippy::disallowed_methods, reason = "a backup has a thread of its own")]
            Err(failure) if failure.is_transient() => std::thread::sleep(pause),
            ended => return ended,
        }
    }
    attempt()
}

/// The error omits the text, which may have a password.
fn parse_endpoint(text: &str) -> Result<Uri, &'static str> {
    let is_plain = |url: &Uri| {
        let has_user = url.authority().is_none_or(|authority| authority.as_str().contains('@'));
        matches!(url.scheme_str(), Some("http" | "https")) && !has_user && url.query().is_none()
    };
    let reason = "backup.endpoint or AWS_ENDPOINT_URL must begin with https:// or http://, and have no user or query";
    text.parse().ok().filter(is_plain).ok_or(reason)
}

fn advice(status: u16, code: &str) -> &'static str {
    match (status, code) {
        (_, "NoSuchBucket") => " Create the bucket, or correct its name.",
        (_, "NoSuchKey") => " If the endpoint ends in the bucket, remove that.",
        (_, "RequestTimeTooSkewed") => " Correct the clock of this machine.",
        (300..=399, _) | (_, "AuthorizationHeaderMalformed") => " Check the region and the endpoint.",
        (_, "AccessDenied") => " The key must be allowed to read, write, list and delete there.",
        (401 | 403, _) | (_, "ExpiredToken" | "InvalidToken") => " Check the access key and its secret.",
        (507, _) => " The store is full: make room.",
        _ => "",
    }
}
