//! The client of one configured service: a destination of functions, or the mail hook.
//!
//! Invariant: a request goes to the configured host and nowhere else, and no error quotes its URL or a header.

use super::answer::{self, UNCOUNTED_BYTES};
use super::exchange::Client;
use super::smtp::MailServer;
use ring::hmac;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use tokio::time::timeout;
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Uri, header};
use vivarium_schema::database::{Attachment, DestinationLimits, NamedSecret, ObjectStore, Outgoing, Reply};
use vivarium_schema::{Database, hex, s3};
use vivarium_storage::meter::RequestMemory;

const SIGNATURE: HeaderName = HeaderName::from_static("vivarium-signature");
const IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");
const WEBHOOK_ID: HeaderName = HeaderName::from_static("webhook-id");
const WEBHOOK_TIMESTAMP: HeaderName = HeaderName::from_static("webhook-timestamp");
const WEBHOOK_SIGNATURE: HeaderName = HeaderName::from_static("webhook-signature");

/// A base URL with its credentials.
pub(crate) struct Destination {
    url: Uri,
    credentials: Credentials,
    pub(super) limits: DestinationLimits,
    transport: Transport,
}

enum Transport {
    Http(Client),
    Smtp(MailServer),
}

/// What the sender adds to the requests to one destination.
#[derive(Default)]
pub(crate) struct Credentials {
    pub headers: HeaderMap,
    /// That of `Vivarium-Signature`.
    pub key: Option<hmac::Key>,
    /// It signs each attempt as a Standard Webhook.
    pub webhook_secret: Option<NamedSecret>,
    /// The values of the secrets that they may carry.
    pub secrets: BTreeMap<String, String>,
    /// It signs each attempt as S3 wants it.
    pub store: Option<ObjectStore>,
}

/// One attempt at a request.
#[derive(Clone)]
pub(crate) struct Call {
    pub request: Arc<Outgoing>,
    /// The files in its body.
    pub files: Vec<Attachment>,
    /// The same in every attempt. A request may have its own.
    pub idempotency_key: String,
    /// Whether the body of the reply is read.
    pub wants_body: bool,
    /// The time of its signature, in microseconds since 1970.
    pub now_micros: u64,
    /// Where a large reply is counted.
    pub memory: Arc<RequestMemory>,
}

impl Call {
    /// For a request that is in no queue, with a new key. The body of a 2xx is not read.
    pub(crate) fn new(database: &Database, request: Outgoing) -> Call {
        let runtime = database.node().runtime();
        Call {
            request: Arc::new(request),
            files: Vec::new(),
            idempotency_key: format!("{:016x}{:016x}", runtime.random(), runtime.random()),
            wants_body: false,
            now_micros: runtime.now_micros(),
            memory: database.request_memory().clone(),
        }
    }
}

impl Destination {
    /// A `url` that is not confidential reaches only private addresses. The error is a message fragment.
    pub(crate) fn new(
        url: Uri,
        credentials: Credentials,
        limits: DestinationLimits,
        ca_file: Option<&Path>,
    ) -> Result<Destination, String> {
        let client = Client::new(url.clone(), ca_file, limits.concurrency)?;
        Ok(Destination { url, credentials, limits, transport: Transport::Http(client) })
    }

    /// One that takes its requests as mails. Of the credentials, only the secrets count.
    pub(super) fn smtp(
        url: Uri,
        credentials: Credentials,
        limits: DestinationLimits,
        server: MailServer,
    ) -> Destination {
        Destination { url, credentials, limits, transport: Transport::Smtp(server) }
    }

    pub(super) fn store(&self) -> Option<&ObjectStore> {
        self.credentials.store.as_ref()
    }

    pub(super) fn mail_server(&self) -> Option<&MailServer> {
        match &self.transport {
            Transport::Smtp(server) => Some(server),
            Transport::Http(_) => None,
        }
    }

    /// Sends a request once. An error means that there is no complete reply; the request may have arrived.
    pub(crate) async fn send(self: Arc<Destination>, call: Call) -> Result<Reply, String> {
        let filled = call.request.with_secrets(|name| self.secret(name));
        let (mut filled, secrets) =
            filled.map_err(|name| format!("this node's configuration does not let the secret {name:?} go there"))?;
        let body = if call.files.is_empty() {
            filled.body.take().map(String::into_bytes)
        } else {
            Some(call.request.body_with_files(&call.files, |name| self.secret(name)))
        };
        let call = Call { request: Arc::new(filled), ..call };
        let mut reply = timeout(self.limits.timeout, self.receive(call, body)).await.map_err(|_| self.too_slow())??;
        // Shortening a body that is too large would hide that it is cut.
        let length = reply.body.len();
        answer::redact(&mut reply, &secrets);
        if length > self.limits.answer_bytes_max {
            reply.body.resize(length, b' ');
        }
        Ok(reply)
    }

    fn secret(&self, name: &str) -> Option<&str> {
        self.credentials.secrets.get(name).map(String::as_str)
    }

    async fn receive(&self, call: Call, body: Option<Vec<u8>>) -> Result<Reply, String> {
        let bytes = body.as_deref().unwrap_or_default();
        let client = match &self.transport {
            Transport::Http(client) => client,
            Transport::Smtp(server) => return server.send(&call, bytes).await,
        };
        let request = self.request(&call, bytes).map_err(|_| "the method, the path or a header is invalid")?;
        let expects_body = [Method::POST, Method::PUT, Method::PATCH].contains(request.method());
        let sent = (body.is_some() || expects_body).then_some(bytes);
        let (head, parts) = client.send(request, sent).await.map_err(|error| error.to_string())?.into_parts();
        let mut reply = Reply::new(head.status.as_u16(), "");
        let text = |value: &HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
        reply.headers.extend(head.headers.iter().map(|(name, value)| (name.to_string(), text(value))));
        if call.wants_body {
            let collected = answer::collect(&mut reply, parts, self.limits.answer_bytes_max, &call.memory).await;
            collected.map_err(|error| error.to_string())?;
        } else if reply.status >= 300 {
            // It only explains the status, so any part will do.
            let _ = answer::collect(&mut reply, parts, UNCOUNTED_BYTES, &call.memory).await;
        }
        Ok(reply)
    }

    fn too_slow(&self) -> String {
        format!("no reply within {} s", self.limits.timeout.as_secs_f64())
    }

    fn request(&self, call: &Call, body: &[u8]) -> Result<Request<()>, ureq::http::Error> {
        let Outgoing { method, path, headers: given, .. } = &*call.request;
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
        headers.insert(IDEMPOTENCY_KEY, HeaderValue::from_bytes(idempotency_key.as_bytes())?);
        let seconds = call.now_micros / 1_000_000;
        if let Some(key) = &self.credentials.key {
            headers.insert(SIGNATURE, HeaderValue::try_from(signature(key, seconds, body))?);
        }
        if let Some(secret) = &self.credentials.webhook_secret {
            let id = headers.get(WEBHOOK_ID).unwrap_or(&headers[IDEMPOTENCY_KEY]).clone();
            let start = format!("{}.{seconds}.", String::from_utf8_lossy(id.as_bytes()));
            let text = [start.as_bytes(), body].concat();
            let signed = secret.webhook_signature(text).expect("the secret was checked with the settings");
            headers.insert(WEBHOOK_ID, id);
            headers.insert(WEBHOOK_TIMESTAMP, HeaderValue::from(seconds));
            headers.insert(WEBHOOK_SIGNATURE, HeaderValue::try_from(signed)?);
        }
        if let Some(store) = self.store() {
            sign_for_store(store, &mut request, body, seconds)?;
        }
        Ok(request)
    }
}

/// Signs the type and all `x-amz-` headers of a request, as a store demands.
fn sign_for_store(
    store: &ObjectStore,
    request: &mut Request<()>,
    body: &[u8],
    seconds: u64,
) -> Result<(), ureq::http::Error> {
    for own in ["x-amz-date", "x-amz-content-sha256"] {
        request.headers_mut().remove(own);
    }
    let is_signed = |name: &str| name.starts_with("x-amz-") || matches!(name, "content-type" | "content-md5");
    let headers = request.headers().iter().filter(|(name, _)| is_signed(name.as_str()));
    let headers =
        headers.map(|(name, value)| (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
    let unsigned = s3::Request {
        method: request.method().as_str(),
        host: &store.host,
        target: request.uri().path_and_query().map_or("/", |target| target.as_str()),
        headers: &Vec::from_iter(headers),
        time_seconds: seconds,
    };
    let signed = store.signer.sign(&unsigned, body);
    *request.uri_mut() = format!("{}://{}{}", store.scheme, store.host, signed.target).parse()?;
    request.headers_mut().insert(header::HOST, HeaderValue::try_from(&store.host)?);
    for (name, value) in signed.headers {
        request.headers_mut().insert(HeaderName::try_from(name)?, HeaderValue::try_from(value)?);
    }
    Ok(())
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

fn signature(key: &hmac::Key, seconds: u64, body: &[u8]) -> String {
    let tag = hmac::sign(key, &[format!("{seconds}.").as_bytes(), body].concat());
    format!("t={seconds},v1={}", hex(tag.as_ref()))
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
