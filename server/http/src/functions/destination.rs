//! The HTTP client of one configured service: a destination of functions, or the mail hook.
//!
//! Invariant: a request goes to the configured host and nowhere else, and no error quotes its URL or a header.

use crate::https;
use ring::hmac;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use tokio::sync::oneshot;
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Uri, header};
use vivarium_schema::database::{DELIVERY_TIMEOUT, Outgoing, PAYLOAD_BYTES_MAX, Reply};

const SIGNATURE: HeaderName = HeaderName::from_static("vivarium-signature");
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
/// As many as the requests that the outbox has in flight to one destination.
const IDLE_CONNECTIONS_MAX: usize = 8;

/// A base URL with its credentials.
pub(crate) struct Destination {
    url: Uri,
    headers: HeaderMap,
    key: Option<hmac::Key>,
    agent: ureq::Agent,
}

/// One attempt at a request.
#[derive(Clone)]
pub(crate) struct Call {
    pub request: Arc<Outgoing>,
    /// The same in every attempt.
    pub idempotency_key: String,
    /// Whether the body of the reply is read.
    pub wants_body: bool,
    /// The time of its signature, in microseconds since 1970.
    pub now_micros: u64,
}

impl Destination {
    /// The caller has checked that `url` is confidential. The error is a message fragment.
    pub(crate) fn new(
        url: Uri,
        headers: HeaderMap,
        key: Option<hmac::Key>,
        ca_file: Option<&Path>,
    ) -> Result<Destination, String> {
        // A redirect or a proxy from the environment would take secrets to a host that the configuration does not name.
        let config = ureq::Agent::config_builder()
            .max_redirects(0)
            .proxy(None)
            .timeout_global(Some(DELIVERY_TIMEOUT))
            .max_idle_connections_per_host(IDLE_CONNECTIONS_MAX)
            .http_status_as_error(false)
            .user_agent(concat!("vivarium/", env!("CARGO_PKG_VERSION")))
            .tls_config(https::client_config(ca_file)?);
        Ok(Destination { url, headers, key, agent: config.build().into() })
    }

    /// Sends a request once. An error means that there is no complete reply; the request may have arrived.
    ///
    /// Each call has a thread of its own, so a service that hangs takes none from a shared pool, and the process exits
    /// without waiting for it. Callers bound their concurrent calls.
    pub(crate) async fn send(self: Arc<Destination>, call: Call) -> Result<Reply, String> {
        let (sender, receiver) = oneshot::channel();
        // The caller may have gone.
        let exchange = move || drop(sender.send(self.exchange(&call)));
        let thread = std::thread::Builder::new().name("destination".to_owned());
        thread.spawn(exchange).map_err(|error| format!("cannot start a thread: {error}"))?;
        receiver.await.map_err(|_| "the HTTP client failed".to_owned())?
    }

    fn exchange(&self, call: &Call) -> Result<Reply, String> {
        let request = self.request(call).map_err(|_| "the method, the path or a header is invalid")?;
        let expects_body = [Method::POST, Method::PUT, Method::PATCH].contains(request.method());
        let response = match call.request.body.as_deref().or(expects_body.then_some("")) {
            Some(body) => self.agent.run(request.map(|()| body)),
            None => self.agent.run(request),
        };
        let response = response.map_err(describe)?;
        let (status, mut body) = (response.status().as_u16(), Vec::new());
        // The extra byte shows the database that the reply is too long.
        let mut reader = response.into_body().into_reader().take(PAYLOAD_BYTES_MAX as u64 + 1);
        if call.wants_body {
            reader.read_to_end(&mut body).map_err(|error| describe(error.into()))?;
        } else if status >= 300 {
            // It only explains the status, so any part will do.
            let _ = reader.read_to_end(&mut body);
        }
        Ok(Reply { status, body })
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
        headers.extend(self.headers.clone());
        headers.insert(IDEMPOTENCY_KEY, HeaderValue::try_from(&call.idempotency_key)?);
        if let Some(key) = &self.key {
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

fn describe(error: ureq::Error) -> String {
    match error {
        ureq::Error::Timeout(_) => format!("no reply within {} s", DELIVERY_TIMEOUT.as_secs()),
        ureq::Error::Io(error) => error.to_string(),
        ureq::Error::BadUri(_) => "the URL is invalid".to_owned(),
        error => error.to_string(),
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
