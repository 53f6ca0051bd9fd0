//! The HTTP client of the command line. Every failure carries an exit code.

mod access;
mod backup;
mod credential;
mod kept_alive;
mod restore;
mod subscription;
mod target;

pub use credential::Credential;

use crate::local_servers;
use crate::terminal::{CliError, Exit, output};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::io::Read;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;
use target::Target;
use tokio_rustls::rustls;
use ureq::RequestBuilder;
use ureq::config::IpFamily;
use vivarium_http::{admin_key, https, keep_alive};
use vivarium_schema::ErrorKind;
use vivarium_storage::runtime::mutant;

/// The connect timeout.
const CONNECT_MAX: Duration = Duration::from_secs(10);

/// Longer than any operation's timeout, so that the server's own error arrives first.
const ANSWER_MAX: Duration = Duration::from_secs(600);

/// The timeout of a readiness probe: a node that opens its folder answers after two seconds.
const PROBE_MAX: Duration = Duration::from_secs(4);

/// The idle timeout within a response body.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);

/// Enough for an export page of 1,000 large records.
const ANSWER_BYTES_MAX: u64 = 1 << 30;

/// The advice after a lost response, unless the command has better.
const MAY_HAVE_TAKEN_EFFECT: &str = "The request may have taken effect.";

/// A server, by its URL. Cheap to clone; clones share connections.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    target: Target,
    credential: Option<Credential>,
    /// The address of a server on this machine, whose own admin key is used if no credential was given.
    local: Option<SocketAddr>,
    /// A local key was found at the start. Without it a request would get the data of the role `public`.
    needs_key: bool,
    view_as: Option<String>,
}

/// How a client connects. The default is an anonymous client of the database `main`.
#[derive(Default)]
pub struct ClientOptions<'a> {
    /// The database.
    pub database: Option<&'a str>,
    /// The key to send.
    pub credential: Option<Credential>,
    /// Certificate authorities to trust instead of the system's.
    pub ca_file: Option<&'a Path>,
    /// Whether to fall back on a local server's own admin key.
    pub finds_local_key: bool,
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
    #[serde(default)]
    errors: Vec<AdminError>,
}

#[derive(Deserialize)]
struct AdminError {
    message: String,
    #[serde(default)]
    extensions: serde_json::Value,
}

impl Client {
    /// Creates an anonymous client. A trailing `/graphql` in the URL is accepted.
    ///
    /// # Errors
    /// When the URL is invalid.
    pub fn new(url: &str) -> Result<Client, CliError> {
        Client::with_options(url, ClientOptions::default())
    }

    /// Creates a client.
    ///
    /// # Errors
    /// When the URL or the database name is invalid, or the CA file is unusable.
    pub fn with_options(url: &str, options: ClientOptions<'_>) -> Result<Client, CliError> {
        let ClientOptions { database, credential, ca_file, finds_local_key } = options;
        let target = Target::parse(url, database)?;
        let loopback = target.loopback_addresses();
        let local = (finds_local_key && credential.is_none()).then(|| local_server(&loopback)).flatten();
        let mut config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_MAX))
            .timeout_global(Some(ANSWER_MAX))
            .max_redirects(0)
            .proxy(None)
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")));
        if let Some(address) = local {
            // `localhost` has an address in each family, and another program may listen on the other one.
            config = config.ip_family(if address.is_ipv4() { IpFamily::Ipv4Only } else { IpFamily::Ipv6Only });
        }
        if target.is_https() {
            let tls = https::client_config(ca_file)
                .map_err(|reason| CliError::new(Exit::File, format!("--ca-file: {reason}.")))?;
            config = config.tls_config(tls);
        } else if credential.is_some() && loopback.is_empty() {
            output::print_info(&format!("Warning: the key is sent to {} unencrypted. Use https.", target.base));
        }
        let needs_key = local.and_then(Credential::local).is_some();
        Ok(Client { agent: config.build().into(), target, credential, local, needs_key, view_as: None })
    }

    /// The same client as a stand-in for `first`: it sends no request without a key if `first` sends none.
    pub fn replacing(self, first: &Client) -> Client {
        if first.needs_key && self.credential().is_none() {
            let url = self.url();
            output::print_info(&format!(
                "Warning: {url} is skipped while no key is found for it. Pass --key-file FILE."
            ));
        }
        Client { needs_key: self.needs_key || first.needs_key, ..self }
    }

    /// The same client for another database.
    pub fn with_database(mut self, name: Option<&str>) -> Client {
        self.target.database = name.map(str::to_owned);
        self
    }

    /// The same client, sending this `Vivarium-As` header.
    pub fn with_view_as(self, view_as: Option<String>) -> Client {
        Client { view_as, ..self }
    }

    /// The database, if one was selected explicitly.
    pub fn database(&self) -> Option<&str> {
        self.target.database.as_deref()
    }

    /// The server's URL.
    pub fn url(&self) -> &str {
        &self.target.base
    }

    /// Where the server keeps its admin key, if it runs on this machine.
    pub fn local_key_file(&self) -> Option<PathBuf> {
        let address = local_server(&self.target.loopback_addresses())?;
        Some(local_servers::data_folder(address)?.join(admin_key::FILE_NAME))
    }

    /// Sends an operation to the control plane.
    ///
    /// # Errors
    /// When the server is unreachable or returns an error.
    pub fn admin<T: DeserializeOwned>(&self, query: &str, variables: &impl Serialize) -> Result<T, CliError> {
        self.ask((query, variables), Some(ANSWER_MAX), MAY_HAVE_TAKEN_EFFECT)
    }

    /// As [`Client::admin`], returning the value of the operation's only root field.
    ///
    /// # Errors
    /// As [`Client::admin`].
    pub fn admin_field<T: DeserializeOwned>(&self, query: &str, variables: &impl Serialize) -> Result<T, CliError> {
        let fields: BTreeMap<String, T> = self.admin(query, variables)?;
        fields.into_values().next().ok_or_else(|| self.not_vivarium(200))
    }

    /// As [`Client::admin_field`], without variables.
    ///
    /// # Errors
    /// As [`Client::admin`].
    pub fn admin_query<T: DeserializeOwned>(&self, query: &str) -> Result<T, CliError> {
        self.admin_field(query, &serde_json::Map::new())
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
    ) -> Result<T, CliError> {
        self.ask((query, variables), None, advice)
    }

    fn ask<T: DeserializeOwned>(
        &self,
        (query, variables): (&str, &impl Serialize),
        answer_max: Option<Duration>,
        advice: &str,
    ) -> Result<T, CliError> {
        let body = serde_json::to_vec(&Envelope { query, variables }).expect("variables of ours have a JSON form");
        let (status, data) = self.admin_data(&body, answer_max, advice)?;
        serde_json::from_str(&data).map_err(|_| self.not_vivarium(status))
    }

    /// The status and the JSON of `data`. Not generic, so that it is compiled once.
    fn admin_data(&self, body: &[u8], answer_max: Option<Duration>, advice: &str) -> Result<(u16, String), CliError> {
        let answer = self.send("/admin/graphql", body, None, answer_max).map_err(|error| self.lost(&error, advice))?;
        let not_ours = || self.foreign_answer(answer.status, advice);
        let decoded: AdminResponse<'_> = serde_json::from_slice(&answer.body).map_err(|_| not_ours())?;
        if let Some(error) = decoded.errors.first() {
            return Err(self.refused(error));
        }
        let data = decoded.data.ok_or_else(not_ours)?;
        Ok((answer.status, data.get().to_owned()))
    }

    /// Sends a body to the data plane.
    ///
    /// # Errors
    /// When the server is unreachable. Its own errors are in the response.
    pub fn graphql(&self, body: &[u8], idempotency_key: Option<&str>) -> Result<Response, CliError> {
        self.post("/graphql", body, idempotency_key)
    }

    /// Sends a batch of whole records.
    ///
    /// # Errors
    /// When the server is unreachable. Its own errors are in the response.
    pub fn import(&self, body: &[u8]) -> Result<Response, CliError> {
        self.post("/admin/import", body, None)
    }

    /// Begins or ends the import of a file.
    ///
    /// # Errors
    /// As [`Client::import`].
    pub fn import_run(&self, body: &[u8]) -> Result<Response, CliError> {
        self.post("/admin/import/run", body, None)
    }

    /// Sends changes replicated from another database.
    ///
    /// # Errors
    /// As [`Client::import`].
    pub fn import_changes(&self, body: &[u8]) -> Result<Response, CliError> {
        self.post("/admin/import/changes", body, None)
    }

    /// Whether the server's readiness probe succeeds.
    pub fn is_ready(&self) -> bool {
        matches!(self.not_ready_reason(), Ok(None))
    }

    /// Why the server's readiness probe fails; `None` if it succeeds.
    ///
    /// # Errors
    /// When the server is unreachable.
    pub fn not_ready_reason(&self) -> Result<Option<String>, CliError> {
        let request = self.agent.get(format!("{}/health/ready", self.target.base));
        let answer = request.config().timeout_global(Some(PROBE_MAX)).build().call();
        let mut response = answer.map_err(|error| self.unreachable(&error))?;
        let body = response.body_mut().read_to_string().map_err(|error| self.unreachable(&error))?;
        match response.status().as_u16() {
            200 if body.trim() == "ready" => Ok(None),
            // Until its folder is open, a server refuses probes like any other request.
            503 => match (body.trim().strip_prefix("not ready: "), serde_json::from_str(&body)) {
                (Some(reason), _) => Ok(Some(reason.to_owned())),
                (None, Ok(AdminResponse { mut errors, .. })) if !errors.is_empty() => {
                    Ok(Some(errors.remove(0).message))
                }
                _ => Err(self.not_vivarium(503)),
            },
            status => Err(self.not_vivarium(status)),
        }
    }

    /// Streams the response at `path`, with an idle timeout but no limit on its length.
    ///
    /// # Errors
    /// When the server is unreachable or returns an error.
    pub fn download(&self, path: &str) -> Result<impl Read + use<>, CliError> {
        let request = self.authorize(self.agent.get(self.target.url(path)));
        let request = request.map_err(|error| self.unreachable(&error))?.config();
        let request = request.timeout_global(None).timeout_per_read(Some(IDLE_TIMEOUT)).build();
        let mut response = request.call().map_err(|error| self.unreachable(&error))?;
        match response.status().as_u16() {
            200 => {
                if let Some(warning) = response.headers().get("vivarium-warning").and_then(|text| text.to_str().ok()) {
                    output::print_info(&format!("Warning: {warning}"));
                }
                Ok(response.into_body().into_reader())
            }
            status => {
                let body = response.body_mut().read_to_vec().map_err(|error| self.unreachable(&error))?;
                let refusal: AdminResponse<'_> =
                    serde_json::from_slice(&body).map_err(|_| self.not_vivarium(status))?;
                let refusal = refusal.errors.into_iter().next().ok_or_else(|| self.not_vivarium(status))?;
                Err(self.refused(&refusal))
            }
        }
    }

    /// What to do about an error with this code, if the key or its absence may be the cause.
    pub fn advice(&self, code: &str) -> Option<String> {
        credential::advice(code, self.credential().as_ref())
    }

    /// Whether this client has no key although the server has keys, and so gets the role `public`.
    pub fn is_public(&self) -> bool {
        let session = || serde_json::from_reader::<_, serde_json::Value>(self.download("/auth/session").ok()?).ok();
        self.credential().is_none() && session().is_some_and(|session| session["open"] == false)
    }

    /// A local key is looked up for each request: during a long command, another program may take over the address.
    fn credential(&self) -> Option<Credential> {
        self.credential.clone().or_else(|| Credential::local(self.local?))
    }

    /// A server withdraws its key when it begins to stop, and offers it only after it has begun to listen. In both
    /// moments it counts as unreachable.
    fn authorize<B>(&self, mut request: RequestBuilder<B>) -> Result<RequestBuilder<B>, ureq::Error> {
        match self.credential() {
            Some(credential) => request = request.header("authorization", credential.header()),
            None if self.needs_key && !mutant("client-goes-on-without-its-key") => {
                return Err(std::io::Error::other("no server with a local admin key runs there now").into());
            }
            None => {}
        }
        if let Some(view_as) = &self.view_as {
            request = request.header("vivarium-as", view_as);
        }
        Ok(request)
    }

    fn refused(&self, AdminError { message, extensions }: &AdminError) -> CliError {
        let code = extensions["code"].as_str();
        let is_invalid_token = ErrorKind::InvalidToken.matches(extensions.get(ErrorKind::MEMBER));
        let error = match code.and_then(|code| self.advice(code)) {
            // The server's message tells users of apps to sign in, which does not apply to a key.
            Some(advice) if is_invalid_token => CliError::new(Exit::Refused, advice),
            Some(advice) => CliError::new(Exit::Refused, format!("{message}\n{advice}")),
            None => CliError::new(Exit::Refused, message),
        };
        CliError { code: code.map(str::to_owned), ..error }
    }

    fn post(&self, path: &str, body: &[u8], idempotency_key: Option<&str>) -> Result<Response, CliError> {
        self.send(path, body, idempotency_key, Some(ANSWER_MAX))
            .map_err(|error| self.lost(&error, MAY_HAVE_TAKEN_EFFECT))
    }

    fn send(
        &self,
        path: &str,
        body: &[u8],
        idempotency_key: Option<&str>,
        answer_max: Option<Duration>,
    ) -> Result<Response, ureq::Error> {
        let request = self.authorize(self.agent.post(self.target.url(path)))?;
        let request = request.config().timeout_global(answer_max).build();
        let mut request = request
            .content_type("application/json")
            .header("accept", "application/graphql-response+json, application/json;q=0.9")
            .header("prefer", keep_alive::PREFERENCE);
        if let Some(key) = idempotency_key {
            request = request.header("idempotency-key", key.as_bytes());
        }
        let mut response = request.send(body)?;
        let retry_after = response.headers().get("retry-after").and_then(|value| value.to_str().ok()?.parse().ok());
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?;
        if response.body().mime_type() == Some(keep_alive::MEDIA_TYPE) {
            return Ok(kept_alive::unwrap(body)?);
        }
        Ok(Response { status, retry_after, body })
    }

    /// The failure for a server that stopped responding.
    pub fn silent(&self, advice: &str) -> CliError {
        CliError::new(Exit::Unreachable, format!("{} stopped responding. {advice}", self.target.base))
    }

    /// The failure for a request without a response: either it never arrived, or its outcome is unknown.
    fn lost(&self, error: &ureq::Error, advice: &str) -> CliError {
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
        let message =
            format!("The connection to {} closed before the response arrived: {error}. {advice}", self.target.base);
        CliError::new(Exit::Unreachable, message)
    }

    fn unreachable(&self, error: &ureq::Error) -> CliError {
        let exit = if matches!(error, ureq::Error::BadUri(_) | ureq::Error::Http(_)) {
            Exit::Usage
        } else {
            Exit::Unreachable
        };
        let advice = match (tls_error(error), error) {
            // rustls has no variant for this error of its verifier.
            (Some(tls), _) if format!("{tls:?}").contains("CaUsedAsEndEntity") => {
                "The server presents the certificate of a certificate authority. Give it a server certificate: with \
                 `openssl req -x509`, add `-addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:HOST`."
            }
            (Some(rustls::Error::InvalidCertificate(_)), _) => {
                "The certificate must be valid for this host. To trust a private certificate authority, pass --ca-file FILE."
            }
            (Some(_), _) => "If the server does not use TLS, write the URL with http://.",
            (None, ureq::Error::Protocol(_)) => "If the server uses TLS, write the URL with https://.",
            (None, _) => {
                "Is the server running? Start it with `vivarium serve` or `vivarium dev`. If it has another address, \
                 pass --url URL."
            }
        };
        let cause = error.to_string();
        let cause = cause.trim_start_matches("io: ");
        CliError::new(exit, format!("Cannot reach {}: {cause}. {advice}", self.target.base))
    }

    /// The failure for a response that is not ours.
    pub fn not_vivarium(&self, status: u16) -> CliError {
        self.foreign_answer(status, MAY_HAVE_TAKEN_EFFECT)
    }

    /// As [`Client::not_vivarium`]. A proxy's error is a lost connection, and gets the `advice` for one.
    fn foreign_answer(&self, status: u16, advice: &str) -> CliError {
        let url = &self.target.base;
        let message = if status >= 500 {
            format!("A proxy at {url} responded with status {status}: the server behind it is down or slow. {advice}")
        } else {
            format!("{url} returned status {status} and does not look like a Vivarium server.")
        };
        CliError::new(Exit::Unreachable, message)
    }
}

/// The address at which a server is or may later be registered, if a connection in its address family cannot reach any
/// other.
fn local_server(addresses: &[SocketAddr]) -> Option<SocketAddr> {
    if let [only] = addresses {
        return Some(*only);
    }
    let server = addresses.iter().copied().find(|address| local_servers::data_folder(*address).is_some())?;
    addresses.iter().all(|other| *other == server || other.is_ipv4() != server.is_ipv4()).then_some(server)
}

fn tls_error(error: &ureq::Error) -> Option<&rustls::Error> {
    match error {
        ureq::Error::Rustls(error) => Some(error),
        ureq::Error::Io(error) => error.get_ref()?.downcast_ref(),
        _ => None,
    }
}
