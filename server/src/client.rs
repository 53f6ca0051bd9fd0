//! The HTTP client of the command line. Every failure carries an exit code.

use crate::terminal::{Exit, Failure};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::io::Read;
use std::time::Duration;

/// The connect timeout.
const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Longer than any operation's timeout, so that the server's own error arrives first.
const ANSWER_MAX: Duration = Duration::from_secs(600);

/// The idle timeout within a response body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// An export's page with 1,000 large records.
const ANSWER_BYTES_MAX: u64 = 1 << 30;

/// A server, by its URL. Cheap to clone; clones share connections.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    base: String,
}

/// An answer of the data plane.
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// `Retry-After`, in seconds.
    pub retry_after: Option<u64>,
    /// The body.
    pub body: Vec<u8>,
}

#[derive(Serialize)]
struct Envelope<'a, V> {
    query: &'a str,
    variables: V,
}

#[derive(Deserialize)]
struct AdminResponse<'a> {
    /// May be partial when there are errors.
    #[serde(borrow, default)]
    data: Option<&'a RawValue>,
    #[serde(borrow, default)]
    errors: Vec<AdminError<'a>>,
}

#[derive(Deserialize)]
struct AdminError<'a> {
    message: String,
    #[serde(borrow, default)]
    #[allow(dead_code, reason = "kept so that an error's shape is checked")]
    extensions: Option<&'a RawValue>,
}

impl Client {
    /// Creates a client. A trailing `/graphql` in the URL is accepted.
    ///
    /// # Errors
    /// When the URL is invalid.
    pub fn new(url: &str) -> Result<Client, Failure> {
        let base = url.trim_end_matches('/').trim_end_matches("/graphql").trim_end_matches("/admin");
        let base = if base.contains("://") { base.to_owned() } else { format!("http://{base}") };
        if base.starts_with("https://") {
            let message = "This command speaks HTTP without TLS. To reach a server elsewhere, forward a port, as with `ssh -L \
                           4000:127.0.0.1:4000 HOST`, and name http://127.0.0.1:4000.";
            return Err(Failure::new(Exit::Usage, message));
        }
        if !base.starts_with("http://") {
            let message = format!("\"{url}\" is not the URL of a server. Write it as http://127.0.0.1:4000.");
            return Err(Failure::new(Exit::Usage, message));
        }
        let agent = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_MAX))
            .timeout_global(Some(ANSWER_MAX))
            .max_redirects(0)
            .proxy(None)
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")))
            .build()
            .into();
        Ok(Client { agent, base })
    }

    /// The server's URL.
    pub fn url(&self) -> &str {
        &self.base
    }

    /// Sends an operation to the control plane.
    ///
    /// # Errors
    /// When the server is unreachable or returns an error.
    pub fn admin<T: DeserializeOwned>(&self, query: &str, variables: &impl Serialize) -> Result<T, Failure> {
        self.ask((query, variables), Some(ANSWER_MAX), "What was asked for may have been done.")
    }

    /// As [`Client::admin`], without a timeout, and with advice for a connection that breaks before the response.
    ///
    /// # Errors
    /// As [`Client::admin`].
    pub fn change<T: DeserializeOwned>(
        &self,
        query: &str,
        variables: &impl Serialize,
        advice: &str,
    ) -> Result<T, Failure> {
        self.ask((query, variables), None, advice)
    }

    fn ask<T: DeserializeOwned>(
        &self,
        (query, variables): (&str, &impl Serialize),
        answer_max: Option<Duration>,
        advice: &str,
    ) -> Result<T, Failure> {
        let body = serde_json::to_vec(&Envelope { query, variables }).expect("variables of ours have a JSON form");
        let answer = self.send("/admin/graphql", &body, None, answer_max).map_err(|error| self.lost(&error, advice))?;
        let decoded: AdminResponse<'_> =
            serde_json::from_slice(&answer.body).map_err(|_| self.not_vivarium(answer.status))?;
        if let Some(error) = decoded.errors.first() {
            return Err(Failure::new(Exit::Refused, error.message.clone()));
        }
        let data = decoded.data.ok_or_else(|| self.not_vivarium(answer.status))?;
        serde_json::from_str(data.get()).map_err(|_| self.not_vivarium(answer.status))
    }

    /// Sends a body to the data plane.
    ///
    /// # Errors
    /// When the server is unreachable. Its own errors are in the response.
    pub fn graphql(&self, body: &[u8], idempotency_key: Option<&str>) -> Result<Response, Failure> {
        self.post("/graphql", body, idempotency_key)
    }

    /// Sends a batch of whole records.
    ///
    /// # Errors
    /// When the server is unreachable. Its own errors are in the response.
    pub fn import(&self, body: &[u8]) -> Result<Response, Failure> {
        self.post("/admin/import", body, None)
    }

    /// Whether the server's readiness probe succeeds.
    pub fn is_ready(&self) -> bool {
        let answer = self.agent.get(format!("{}/health/ready", self.base)).call();
        answer.is_ok_and(|response| response.status().as_u16() == 200)
    }

    /// Streams the response at `path`, with an idle timeout but no limit on its length.
    ///
    /// # Errors
    /// When the server is unreachable or returns an error.
    pub fn download(&self, path: &str) -> Result<impl Read + use<>, Failure> {
        let request = self.agent.get(format!("{}{path}", self.base)).config();
        let request = request.timeout_global(None).timeout_per_read(Some(IDLE_TIMEOUT)).build();
        let mut response = request.call().map_err(|error| self.unreachable(&error))?;
        match response.status().as_u16() {
            200 => Ok(response.into_body().into_reader()),
            status => {
                let body = response.body_mut().read_to_vec().map_err(|error| self.unreachable(&error))?;
                let refusal: AdminResponse<'_> =
                    serde_json::from_slice(&body).map_err(|_| self.not_vivarium(status))?;
                let refusal = refusal.errors.into_iter().next().ok_or_else(|| self.not_vivarium(status))?;
                Err(Failure::new(Exit::Refused, refusal.message))
            }
        }
    }

    fn post(&self, path: &str, body: &[u8], idempotency_key: Option<&str>) -> Result<Response, Failure> {
        self.send(path, body, idempotency_key, Some(ANSWER_MAX))
            .map_err(|error| self.lost(&error, "What was asked for may have been done."))
    }

    fn send(
        &self,
        path: &str,
        body: &[u8],
        idempotency_key: Option<&str>,
        answer_max: Option<Duration>,
    ) -> Result<Response, ureq::Error> {
        let request = self.agent.post(format!("{}{path}", self.base)).config().timeout_global(answer_max).build();
        let mut request = request
            .content_type("application/json")
            .header("accept", "application/graphql-response+json, application/json;q=0.9");
        if let Some(key) = idempotency_key {
            request = request.header("idempotency-key", key);
        }
        let mut response = request.send(body)?;
        let retry_after = response.headers().get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?;
        Ok(Response { status, retry_after, body })
    }

    /// The failure for a server that stopped responding.
    pub fn silent(&self, advice: &str) -> Failure {
        Failure::new(Exit::Unreachable, format!("{} does not answer any more. {advice}", self.base))
    }

    /// The failure for a request without a response: either it never arrived, or its outcome is unknown.
    fn lost(&self, error: &ureq::Error, advice: &str) -> Failure {
        use std::io::ErrorKind;
        let broke = match error {
            ureq::Error::Io(error) => matches!(
                error.kind(),
                ErrorKind::UnexpectedEof
                    | ErrorKind::ConnectionReset
                    | ErrorKind::ConnectionAborted
                    | ErrorKind::BrokenPipe
            ),
            ureq::Error::Timeout(timeout) => !matches!(timeout, ureq::Timeout::Resolve | ureq::Timeout::Connect),
            _ => false,
        };
        if !broke {
            return self.unreachable(error);
        }
        let message = format!("The connection to {} ended before the answer came: {error}. {advice}", self.base);
        Failure::new(Exit::Unreachable, message)
    }

    fn unreachable(&self, error: &ureq::Error) -> Failure {
        let exit = if matches!(error, ureq::Error::BadUri(_) | ureq::Error::Http(_)) {
            Exit::Usage
        } else {
            Exit::Unreachable
        };
        Failure::new(exit, format!("Cannot reach {}: {error}. Is the server running? Name it with --url.", self.base))
    }

    fn not_vivarium(&self, status: u16) -> Failure {
        let message = format!("{} answered with status {status} and not as a Vivarium server does.", self.base);
        Failure::new(Exit::Unreachable, message)
    }
}
