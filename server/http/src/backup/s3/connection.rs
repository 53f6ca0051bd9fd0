//! Signed requests to an S3-compatible store, with retries.
//!
//! Invariant: only the endpoint is ever asked, or without one a regional host of Amazon S3. There are no redirects or
//! proxies, and no message has a credential.

use super::failure::{Failure, is_region};
use super::key::{Credentials, StoreKey};
use super::retries::{Health, Retries};
use super::xml;
use crate::config::{BackupSettings, expand_home};
use crate::https;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};
use ureq::http::{Request, Response, Uri};
use ureq::{Agent, Body};
use vivarium_backup::Error;
use vivarium_schema::percent_encode;
use vivarium_schema::s3::{self, Signer};
use vivarium_storage::runtime::{self, Instant};

/// A store that refuses a larger body may close the connection under it, so it is asked first.
const UNANNOUNCED_BYTES_MAX: usize = 256 << 10;
/// Ample for a page of 1,000 keys of 1,024 bytes.
const ANSWER_BYTES_MAX: u64 = 8 << 20;
/// How often one request takes a new region or a new key. A store that names ever other regions must not hold it.
const CORRECTIONS_MAX: u32 = 3;

/// An endpoint and its credentials.
#[derive(Clone)]
pub(super) struct Connection {
    agent: Agent,
    /// `None` for Amazon S3.
    endpoint: Option<Uri>,
    key: StoreKey,
    /// How long a request is tried again.
    retry_time: Duration,
    learned: Arc<Mutex<Learned>>,
}

/// What the store's answers change.
struct Learned {
    region: String,
    health: Health,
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

impl Connection {
    /// Reads the key again. `variable` reads the environment. The error is a message fragment.
    pub fn new(
        settings: &BackupSettings,
        key: &StoreKey,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Connection, String> {
        let either =
            |given: &Option<String>, names: [&str; 2]| given.clone().or_else(|| names.into_iter().find_map(variable));
        let endpoint = either(&settings.endpoint, ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        let endpoint = endpoint.map(|text| parse_endpoint(&text)).transpose()?;
        let region =
            either(&settings.region, ["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".into());
        if !is_region(&region) {
            return Err("its region is one word, such as us-east-1".to_owned());
        }
        key.renew()?;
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
        Ok(Connection {
            agent: config.build().into(),
            endpoint,
            key: key.clone(),
            retry_time: Duration::from_millis(settings.retry_ms),
            learned: Arc::new(Mutex::new(Learned { region, health: Health::Unknown })),
        })
    }

    /// The same connection, whose requests get only their first few attempts.
    pub fn impatient(&self) -> Connection {
        Connection { retry_time: Duration::ZERO, ..self.clone() }
    }

    /// The endpoint, if others can read what is sent to it.
    pub fn exposed_endpoint(&self) -> Option<&Uri> {
        self.endpoint.as_ref().filter(|url| !https::is_confidential(url))
    }

    /// Sends a request until its whole answer has come, or trying again is in vain.
    pub fn exchange(&self, call: &Call<'_>) -> Result<Answer, Failure> {
        self.retry(|credentials| self.exchange_as(call, credentials))
    }

    pub fn exchange_once(&self, call: &Call<'_>) -> Result<Answer, Failure> {
        self.exchange_as(call, &self.key.current())
    }

    /// As [`Connection::exchange`], but passes a success to `take` with its body unread. A failure of `take` is retried too.
    pub fn open<T>(
        &self,
        call: &Call<'_>,
        mut take: impl FnMut(Response<Body>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.retry(|credentials| take(self.send(call, credentials)?))
    }

    /// The error of a request that was to `action` a key.
    pub fn error(&self, action: &str, key: &str, failure: &Failure) -> Error {
        let (scheme, host, _) = self.address(key);
        Error::new(failure.kind(), format!("Cannot {action} s3://{key}: {scheme}://{host} {}", failure.describe()))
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
        let host = format!("s3.{}.amazonaws.com", self.learned().region);
        // The certificate has no name for a bucket with a dot.
        match bucket.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-') {
            true => ("https", format!("{bucket}.{host}"), format!("/{}", encode(rest))),
            false => ("https", host, format!("/{}", encode(key))),
        }
    }

    /// Signs for the region that a refusal has named. False if that changes nothing, or is not safe.
    pub fn follow_region(&self, region: &str) -> bool {
        let mut learned = self.learned();
        // Other names below amazonaws.com can belong to anybody's bucket.
        if learned.region == region || (self.endpoint.is_none() && !is_amazon_region(region)) {
            return false;
        }
        region.clone_into(&mut learned.region);
        true
    }

    fn retry<T>(&self, mut attempt: impl FnMut(&Credentials) -> Result<T, Failure>) -> Result<T, Failure> {
        let began = runtime::now();
        let mut retries = Retries::new(self.retry_time);
        let mut corrections = 0;
        loop {
            let credentials = self.key.current();
            let failure = match attempt(&credentials) {
                Ok(answer) => {
                    self.learned().health = Health::Answering;
                    return Ok(answer);
                }
                Err(failure) => failure,
            };
            if corrections < CORRECTIONS_MAX && self.correct(&failure, &credentials) {
                corrections += 1;
            } else if !self.wait(&mut retries, &failure, began) {
                return Err(failure);
            }
        }
    }

    /// Takes the region that the store has named, or a renewed key. False if the next attempt would be the same.
    fn correct(&self, failure: &Failure, refused: &Credentials) -> bool {
        match failure {
            Failure::Refused { region: Some(region), .. } => self.follow_region(region),
            _ => failure.is_of_key() && self.key.renew().is_ok_and(|renewed| renewed != *refused),
        }
    }

    /// Pauses before the next attempt. False if there is none.
    fn wait(&self, retries: &mut Retries, failure: &Failure, began: Instant) -> bool {
        let health = self.learned().health;
        let Some(pause) = retries.pause(failure, health, began.elapsed()) else {
            if !failure.is_transient() {
                self.learned().health = Health::Answering;
            } else if !self.retry_time.is_zero() {
                self.learned().health = Health::Down;
            }
            return false;
        };
        if health == Health::Unknown && matches!(failure, Failure::Refused { code, .. } if !code.is_empty()) {
            self.learned().health = Health::Answering;
        }
        #[expect(clippy::disallowed_methods, reason = "a backup has a thread of its own")]
        std::thread::sleep(pause);
        true
    }

    fn exchange_as(&self, call: &Call<'_>, credentials: &Credentials) -> Result<Answer, Failure> {
        let response = self.send(call, credentials)?;
        let tag = header(&response, "etag");
        let text = read_text(response)?;
        // The completion of an upload may fail after its status was sent.
        if xml::parse(&text, "Error").is_some() {
            return Err(Failure::of(500, None, &text, credentials));
        }
        Ok(Answer { tag, text })
    }

    fn send(&self, call: &Call<'_>, credentials: &Credentials) -> Result<Response<Body>, Failure> {
        let (scheme, host, path) = self.address(call.key);
        let query = call.query.iter().map(|(name, value)| format!("{name}={}", percent_encode(value.as_bytes())));
        let token = credentials.token.iter().map(|token| ("x-amz-security-token", token.clone()));
        let headers = call.headers.iter().cloned().chain(token).map(|(name, value)| (name.to_owned(), value));
        let headers = Vec::from_iter(headers);
        let request = s3::Request {
            method: call.method,
            host: &host,
            target: &format!("{path}?{}", Vec::from_iter(query).join("&")),
            headers: &headers,
            time_seconds: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs(),
        };
        let region = self.learned().region.clone();
        let signer = Signer { region, access_key_id: credentials.id.clone(), secret: credentials.secret.clone() };
        let signed = signer.sign(&request, call.body);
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
        let status = response.status().as_u16();
        if (200..300).contains(&status) {
            return Ok(response);
        }
        let region = header(&response, "x-amz-bucket-region");
        Err(Failure::of(status, region.as_deref(), &read_text(response)?, credentials))
    }

    fn learned(&self) -> MutexGuard<'_, Learned> {
        self.learned.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> Call<'a> {
    pub fn new(method: &'static str, key: &'a str) -> Call<'a> {
        Call { method, key, query: Vec::new(), headers: Vec::new(), body: &[] }
    }
}

pub(super) fn header(response: &Response<Body>, name: &str) -> Option<String> {
    Some(response.headers().get(name)?.to_str().ok()?.to_owned())
}

fn read_text(response: Response<Body>) -> Result<String, Failure> {
    let bytes = response.into_body().into_with_config().limit(ANSWER_BYTES_MAX).read_to_vec();
    Ok(String::from_utf8_lossy(&bytes.map_err(|error| Failure::Silent(error.to_string()))?).into_owned())
}

/// Whether a name has the form of `eu-west-1` or `us-gov-east-1`.
fn is_amazon_region(name: &str) -> bool {
    let is_letters = |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
    match Vec::from_iter(name.split('-'))[..] {
        [area, direction, number] | [area @ "us", "gov", direction, number] => {
            area.len() == 2 && is_letters(area) && is_letters(direction) && number.parse::<u8>().is_ok()
        }
        _ => false,
    }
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
