//! The HTTP client of one configured service: a destination of functions, or the mail hook.
//!
//! Invariant: a request goes to the configured host and nowhere else, and no error quotes its URL or a header.

use super::answer::{self, UNCOUNTED_BYTES};
use super::private_network::PrivateResolver;
use crate::https;
use ring::hmac;
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, Uri, header};
use ureq::unversioned::transport::DefaultConnector;
use vivarium_schema::database::{DestinationLimits, Outgoing, Reply};
use vivarium_storage::meter::RequestMemory;

const SIGNATURE: HeaderName = HeaderName::from_static("vivarium-signature");
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// A base URL with its credentials.
pub(crate) struct Destination {
    url: Uri,
    credentials: Credentials,
    pub(super) limits: DestinationLimits,
    agent: ureq::Agent,
}

/// What the sender adds to the requests to one destination.
#[derive(Default)]
pub(crate) struct Credentials {
    pub headers: HeaderMap,
    /// That of `Vivarium-Signature`.
    pub key: Option<hmac::Key>,
    /// The values of the secrets that they may carry.
    pub secrets: BTreeMap<String, String>,
}

/// One attempt at a request.
#[derive(Clone)]
pub(crate) struct Call {
    pub request: Arc<Outgoing>,
    /// The same in every attempt. A request may have its own.
    pub idempotency_key: String,
    /// Whether the body of the reply is read.
    pub wants_body: bool,
    /// The time of its signature, in microseconds since 1970.
    pub now_micros: u64,
    /// Where a large reply is counted.
    pub memory: Arc<RequestMemory>,
}

impl Destination {
    /// A `url` that is not confidential reaches only private addresses. The error is a message fragment.
    pub(crate) fn new(
        url: Uri,
        credentials: Credentials,
        limits: DestinationLimits,
        ca_file: Option<&Path>,
    ) -> Result<Destination, String> {
        // A redirect or a proxy from the environment would take secrets to a host that the configuration does not name.
        let config = ureq::Agent::config_builder()
            .max_redirects(0)
            .proxy(None)
            .timeout_global(Some(limits.timeout))
            .max_idle_connections(limits.concurrency)
            .max_idle_connections_per_host(limits.concurrency)
            .http_status_as_error(false)
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")))
            .tls_config(https::client_config(ca_file)?)
            .build();
        let agent = match https::is_confidential(&url) {
            true => config.into(),
            false => ureq::Agent::with_parts(config, DefaultConnector::default(), PrivateResolver::default()),
        };
        Ok(Destination { url, credentials, limits, agent })
    }

    /// Sends a request once. An error means that there is no complete reply; the request may have arrived.
    ///
    /// Each call has a thread of its own, so a service that hangs takes none from a shared pool, and the process exits
    /// without waiting for it. Callers bound their concurrent calls.
    pub(crate) async fn send(self: Arc<Destination>, call: Call) -> Result<Reply, String> {
        let filled = call.request.with_secrets(|name| self.credentials.secrets.get(name).map(String::as_str));
        let (filled, secrets) =
            filled.map_err(|name| format!("this node's configuration does not let the secret {name:?} go there"))?;
        let call = Call { request: Arc::new(filled), ..call };
        let mut reply = timeout(self.limits.timeout, self.receive(call)).await.map_err(|_| self.too_slow())??;
        // Shortening a body that is too large would hide that it is cut.
        let length = reply.body.len();
        answer::redact(&mut reply, &secrets);
        if length > self.limits.answer_bytes_max {
            reply.body.resize(length, b' ');
        }
        Ok(reply)
    }

    async fn receive(self: &Arc<Destination>, call: Call) -> Result<Reply, String> {
        let (head_sender, head) = oneshot::channel();
        let (part_sender, parts) = mpsc::channel(1);
        let wants_body = call.wants_body;
        let memory = call.memory.clone();
        let destination = Arc::clone(self);
        // The caller may have gone.
        let exchange = move || match destination.exchange(&call).map(Response::into_parts) {
            Ok((head, body)) => {
                let _ = head_sender.send(Ok(head));
                pass_on(body.into_reader(), &part_sender);
            }
            Err(reason) => drop(head_sender.send(Err(reason))),
        };
        let thread = std::thread::Builder::new().name("destination".to_owned());
        thread.spawn(exchange).map_err(|error| format!("cannot start a thread: {error}"))?;
        let head = head.await.map_err(|_| "the HTTP client failed".to_owned())??;
        let mut reply = Reply::new(head.status.as_u16(), "");
        let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        reply.headers.extend(head.headers.iter().map(|(name, value)| (name.to_string(), text(value))));
        if wants_body {
            let collected = answer::collect(&mut reply, parts, self.limits.answer_bytes_max, &memory).await;
            collected.map_err(|error| self.describe(error.into()))?;
        } else if reply.status >= 300 {
            // It only explains the status, so any part will do.
            let _ = answer::collect(&mut reply, parts, UNCOUNTED_BYTES, &memory).await;
        }
        Ok(reply)
    }

    fn exchange(&self, call: &Call) -> Result<Response<ureq::Body>, String> {
        let request = self.request(call).map_err(|_| "the method, the path or a header is invalid")?;
        let expects_body = [Method::POST, Method::PUT, Method::PATCH].contains(request.method());
        let response = match call.request.body.as_deref().or(expects_body.then_some("")) {
            Some(body) => self.agent.run(request.map(|()| body)),
            None => self.agent.run(request),
        };
        response.map_err(|error| self.describe(error))
    }

    fn describe(&self, error: ureq::Error) -> String {
        match error {
            ureq::Error::Timeout(_) => self.too_slow(),
            ureq::Error::Io(error) => error.to_string(),
            ureq::Error::BadUri(_) => "the URL is invalid".to_owned(),
            error => error.to_string(),
        }
    }

    fn too_slow(&self) -> String {
        format!("no reply within {} s", self.limits.timeout.as_secs_f64())
    }

    fn request(&self, call: &Call) -> Result<Request<()>, ureq::http::Error> {
        let Outgoing { method, path, headers: given, body, .. } = &*call.request;
        let mut request = Request::builder().method(method.as_str()).uri(below(&self.url, path)?).body(())?;
        let headers = request.headers_mut();
        for (name, value) in given {
            let name = HeaderName::try_from(name)?;
            if !is_reserved(&name) {
                headers.append(name, HeaderValue::try_from(value)?);
            }
        }
        // This replaces the function's headers of the same names.
        headers.extend(self.credentials.headers.clone());
        let idempotency_key = call.request.idempotency_key().unwrap_or(&call.idempotency_key);
        headers.insert(IDEMPOTENCY_KEY, HeaderValue::try_from(idempotency_key)?);
        if let Some(key) = &self.credentials.key {
            let signed = signature(key, call.now_micros / 1_000_000, body.as_deref().unwrap_or_default());
            headers.insert(SIGNATURE, HeaderValue::try_from(signed)?);
        }
        Ok(request)
    }
}

/// Whether only the client itself sets this header.
pub(super) fn is_reserved(name: &HeaderName) -> bool {
    [header::HOST, header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::CONNECTION, SIGNATURE, IDEMPOTENCY_KEY]
        .contains(name)
}

/// Appends a path to that of `base`, and its query to that of `base`. The scheme and the host cannot change.
fn below(base: &Uri, path: &str) -> Result<Uri, ureq::http::Error> {
    let (path, query) = path.split_once('?').map_or((path, None), |(path, query)| (path, Some(query)));
    let mut target = if path.is_empty() { base.path() } else { base.path().trim_end_matches('/') }.to_owned() + path;
    for (separator, query) in ['?', '&'].into_iter().zip(base.query().into_iter().chain(query)) {
        target.push(separator);
        target.push_str(query);
    }
    let mut parts = base.clone().into_parts();
    parts.path_and_query = Some(target.parse()?);
    Ok(Uri::from_parts(parts)?)
}

fn signature(key: &hmac::Key, seconds: u64, body: &str) -> String {
    let tag = hmac::sign(key, format!("{seconds}.{body}").as_bytes());
    let tag: String = tag.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    format!("t={seconds},v1={tag}")
}

/// Reads a body until it ends, or nobody takes its parts any more.
fn pass_on(mut body: impl Read, parts: &mpsc::Sender<io::Result<Vec<u8>>>) {
    while !parts.is_closed() {
        let mut part = Vec::new();
        let read = body.by_ref().take(UNCOUNTED_BYTES as u64).read_to_end(&mut part);
        let _ = parts.blocking_send(Ok(part));
        match read {
            Ok(UNCOUNTED_BYTES) => {}
            Ok(_) => return,
            Err(error) => return drop(parts.blocking_send(Err(error))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_goes_below_the_base_url() {
        for (base, path, url) in [
            ("https://a.test", "", "https://a.test/"),
            ("https://a.test", "/b", "https://a.test/b"),
            ("https://a.test/v1/", "", "https://a.test/v1/"),
            ("https://a.test/v1/", "/b?c=d", "https://a.test/v1/b?c=d"),
            ("https://a.test/v1", "?c=d", "https://a.test/v1?c=d"),
            ("https://a.test/v1?key=k", "/b?c=d", "https://a.test/v1/b?key=k&c=d"),
            ("https://a.test", "//b.test", "https://a.test//b.test"),
        ] {
            assert_eq!(below(&base.parse().unwrap(), path).unwrap().to_string(), url);
        }
    }
}
